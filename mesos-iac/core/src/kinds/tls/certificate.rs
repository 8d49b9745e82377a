use super::openssl::{self, Description, PROGRAM, Profile, profile_methods};
use crate::kinds::files::file::{File, FileBuilder, file, file_methods};
use crate::kinds::files::generated::{self, converge_methods};
use crate::kinds::files::tree::missing_path_error;
use crate::kinds::prelude::*;

/// An X.509 certificate that the host signs; see [`certificate()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.certificate", key = path)]
pub struct Certificate {
    path: AbsPath,
    file: File,
    /// The path of the private key, or of the signing request if `is_requested` is set.
    source: AbsPath,
    is_requested: bool,
    /// Paths of the signing authority's certificate and private key. `None` for a self-signed certificate.
    issuer: Option<(AbsPath, AbsPath)>,
    profile: Profile,
    valid_days: u16,
    renewal_days: u16,
}

/// Builder for a [`Certificate`]; see [`certificate()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct CertificateBuilder {
    path: String,
    file: FileBuilder,
    key: Option<AbsPath>,
    request: Option<AbsPath>,
    issuer: Option<(AbsPath, AbsPath)>,
    profile: Profile,
    valid_days: u16,
    renewal_days: Option<u16>,
    deferred_error: DeferredError,
}

/// Ensures that a TLS certificate exists and is up to date. The certificate is self-signed, or signed by an authority
/// on the same host.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(private_key("/etc/shop/ca.key"));
/// cx.add(certificate("/etc/shop/ca.crt").key("/etc/shop/ca.key").common_name("Shop CA").authority().valid_days(3650));
/// cx.add(private_key("/etc/shop/tls.key"));
/// let tls = certificate("/etc/shop/tls.crt").key("/etc/shop/tls.key").names(["shop.example.org", "10.0.0.9"]);
/// let tls = cx.add(tls.signed_by("/etc/shop/ca.crt", "/etc/shop/ca.key"));
/// cx.add(service("shop").running().reload_on(tls));
/// # Ok(())
/// # }
/// ```
///
/// The certificate is renewed if it expires soon, or if its key, subject or names differ from the declaration. It is
/// also renewed if the issuer's key or subject has changed. Renewal happens only during a run, so the time between runs
/// must be shorter than the renewal period. The new certificate is verified before it replaces the old one. To avoid
/// data loss, the resource fails if the existing file contains a private key, or has content but no PEM certificate.
///
/// By default, a certificate is valid for 365 days, and is renewed in its last 30 days.
///
/// The host needs OpenSSL 1.1.1 or later. To make a host trust an authority, use
/// [`ca_certificate`](crate::kinds::ca_certificate()).
#[reference]
pub fn certificate(path: impl Into<String>) -> CertificateBuilder {
    let path = path.into();
    CertificateBuilder {
        file: file(&path),
        path,
        key: None,
        request: None,
        issuer: None,
        profile: Profile::default(),
        valid_days: 365,
        renewal_days: None,
        deferred_error: DeferredError::default(),
    }
}

#[reference]
impl CertificateBuilder {
    /// Takes the public key and the subject from a certificate signing request. Use this if the private key is on
    /// another host. The names and extensions of the request are ignored. Requires `.signed_by(…)`.
    pub fn request<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.request = self.deferred_error.catch(AbsPath::new(path));
        self
    }

    /// Sets the paths of the signing authority's certificate and private key. By default, the certificate is
    /// self-signed.
    pub fn signed_by<D, E>(mut self, certificate: impl Text<D>, key: impl Text<E>) -> Self {
        let certificate = certificate.as_text();
        let key = key.as_text();
        let certificate = self.deferred_error.catch(AbsPath::new(certificate));
        self.issuer = certificate.zip(self.deferred_error.catch(AbsPath::new(key)));
        self
    }

    /// Sets the lifetime of new certificates. Defaults to 365 days. Changing the lifetime does not renew the
    /// certificate.
    pub const fn valid_days(mut self, days: u16) -> Self {
        self.valid_days = days;
        self
    }

    /// Renews the certificate if it expires within this number of days. Defaults to 30 days or a third of the lifetime,
    /// whichever is shorter.
    pub const fn renew_within_days(mut self, days: u16) -> Self {
        self.renewal_days = Some(days);
        self
    }
}

profile_methods!(CertificateBuilder);
file_methods!(CertificateBuilder);

impl Declare for CertificateBuilder {
    type Out = Certificate;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.certificate", AbsPath::new(&self.path)?.as_str())?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Certificate> {
        self.deferred_error.check()?;
        let path = AbsPath::new(&self.path)?;
        let invalid = |expected: &str| Error::message(format!("invalid certificate {path}: expected {expected}"));
        let has_subject = self.profile.common_name.is_some() || !self.profile.fields.is_empty();
        let (source, is_requested) = match (self.key, self.request) {
            (Some(key), None) => (key, false),
            (None, Some(_)) if has_subject => return Err(invalid("no subject, because the request has one")),
            (None, Some(request)) if self.issuer.is_some() => (request, true),
            _ => return Err(invalid("either `.key(…)`, or `.request(…)` with `.signed_by(…)`")),
        };
        let renewal_days = self.renewal_days.unwrap_or((self.valid_days / 3).min(30));
        if renewal_days >= self.valid_days || renewal_days > 3650 {
            return Err(invalid(
                "a renewal period that is shorter than the lifetime, and at most 3650 days",
            ));
        }
        let certificate = Certificate {
            path: path.clone(),
            file: self.file.build(host)?,
            source,
            is_requested,
            issuer: self.issuer,
            profile: self.profile,
            valid_days: self.valid_days,
            renewal_days,
        };
        if certificate.input_paths().any(|input| *input == path) {
            return Err(invalid("other paths for its key, request and issuer"));
        }
        certificate.validate()?;
        Ok(certificate)
    }
}

impl Certificate {
    fn input_paths(&self) -> impl Iterator<Item = &AbsPath> {
        let issuer = self.issuer.iter().flat_map(|(certificate, key)| [certificate, key]);
        std::iter::once(&self.source).chain(issuer)
    }

    /// Returns the arguments for `openssl` that verify the certificate. If an issuer is declared, `openssl` trusts only
    /// that issuer, even if it is not a root authority. Without an issuer, `openssl` trusts the self-signed certificate
    /// at `path`.
    fn verification_arguments<'a>(&'a self, path: &'a str) -> [&'a str; 4] {
        match &self.issuer {
            Some((issuer, _)) => ["verify", "-partial_chain", "-trusted", issuer.as_str()],
            None => ["verify", "-check_ss_sig", "-trusted", path],
        }
    }

    fn desired_description(&self, system: &dyn ReadSystem) -> Result<Description> {
        if !self.is_requested {
            let text = openssl::read_key(system, &self.source, &["-pubout"])?;
            return Ok(self.profile.desired_description(openssl::extract_public_key(&text)));
        }
        let request = Description::read(system, "req", &self.source)?.ok_or_else(|| {
            Error::message(format!(
                "invalid certificate request {}: expected PEM format",
                self.source
            ))
        })?;
        let mut desired = self.profile.desired_description(request.public_key);
        desired.subject = request.subject;
        Ok(desired)
    }

    fn sign(&self, system: &dyn System) -> Result<Vec<u8>> {
        let identifiers = match self.issuer {
            Some(_) => "subjectKeyIdentifier = hash\nauthorityKeyIdentifier = keyid\n",
            None => "subjectKeyIdentifier = hash\n",
        };
        let mut data = self.profile.openssl_config(identifiers);
        data.input = Some(match self.is_requested {
            true => system
                .read(&self.source)?
                .ok_or_else(|| missing_path_error(&self.source, system))?,
            false => self.profile.create_signing_request(system, &self.source)?,
        });
        let serial = crate::random::bytes::<16>().map_err(|error| Error::message(error.to_string()))?;
        let (serial, days) = (format!("0x{}", hex(&serial)), self.valid_days.to_string());
        let mut arguments: Vec<_> = "x509 -req -extfile {} -extensions extensions -passin pass:"
            .split(' ')
            .collect();
        arguments.extend(["-set_serial", &serial, "-days", &days]);
        match &self.issuer {
            Some((certificate, key)) => arguments.extend(["-CA", certificate.as_str(), "-CAkey", key.as_str()]),
            None => arguments.extend(["-signkey", self.source.as_str()]),
        }
        openssl::run_and_capture(system, &arguments, &data)
    }
}

impl Certificate {
    /// Returns the text that follows the certificate in its file, such as the certificate of the issuer.
    fn appended_text(&self, system: &dyn ReadSystem) -> Result<String> {
        let text = read_text(system, &self.path)?.unwrap_or_default();
        Ok(text
            .split_once("-----END CERTIFICATE-----")
            .unwrap_or_default()
            .1
            .trim_start()
            .to_owned())
    }

    /// Returns whether the declared issuer signed the certificate, even if one of the two has expired.
    fn has_declared_issuer(&self, current: &Description, system: &dyn ReadSystem) -> Result<bool> {
        let path = self.path.as_str();
        let verify = |time: &[&str]| {
            run_read_only(
                system,
                &[&[PROGRAM], &self.verification_arguments(path)[..], time, &[path]].concat(),
            )
        };
        let is_usage = |output: &Output| {
            String::from_utf8_lossy(&output.stderr)
                .to_lowercase()
                .contains("usage: verify")
        };
        let mut output = verify(&["-no_check_time"])?;
        // OpenSSL 1.0.2 lacks that option. Ask about the first second of the certificate instead.
        if is_usage(&output) {
            let start = query(system, &["date", "-d", &format!("{} + 1 second", current.start), "+%s"])?;
            output = verify(&["-attime", start.trim()])?;
        }
        match output.ended {
            Ended::Exit(status @ 0..=2) if !is_usage(&output) => Ok(status == 0),
            _ => stdout_or_error(&[PROGRAM, "verify", path], output).map(|_| false),
        }
    }
}

impl Verification for Certificate {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let Some((issuer, _)) = &self.issuer else {
            return Ok(Vec::new());
        };
        let has_expired = system.ask_once(&format!("expiry of {issuer}"), || {
            openssl::expires_within(system, issuer.as_str(), 0)
        })?;
        Ok(Vec::from_iter(has_expired.then(|| {
            format!("clients reject it, because its issuer {issuer} has expired; renew the issuer")
        })))
    }
}

impl Converge for Certificate {
    converge_methods!();

    fn validate(&self) -> Result<()> {
        self.file.validate()?;
        match self.is_requested {
            true => self.profile.validate_names(),
            false => self.profile.validate(),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (mut diff, path) = (Diff::new(), self.path.as_str());
        let current = Description::read_existing(system, "x509", &self.path, &mut diff)?;
        // Both the certificate and `source` (its key or signing request) are missing. Do not fail here, because an
        // earlier resource may still create `source`. If none does, `Self::requires` makes the plan fail.
        if current.is_none() && !exists(system, &self.source)? {
            return generated::add_attribute_differences(&self.file, diff, system);
        }
        let require = |input: &AbsPath| match exists(system, input)? {
            true => Ok(()),
            false => Err(missing_path_error(input, system)),
        };
        // The input files are `source` (the key or signing request), the issuer's certificate, and the issuer's private
        // key. Require only the first two, because the issuer's private key may be kept offline between renewals.
        self.input_paths().take(2).try_for_each(require)?;
        if let Some(current) = current {
            current.compare(&self.desired_description(system)?, &mut diff);
            if !self.has_declared_issuer(&current, system)? {
                if !self.appended_text(system)?.trim().is_empty() {
                    return Err(Error::message(format!(
                        "cannot change the issuer of {path}: the certificates that are appended \
                         to it would be lost or wrong; remove them"
                    )));
                }
                let issuer = self
                    .issuer
                    .as_ref()
                    .map_or("self-signed", |(issuer, _)| issuer.as_str());
                diff.push("issuer", "other", issuer);
            }
            if openssl::expires_within(system, path, self.renewal_days)? {
                diff.push(
                    "expiry",
                    current.expiry.unwrap_or_default(),
                    format!("in {} days", self.valid_days),
                );
            }
        }
        if !diff.is_empty() {
            self.input_paths().skip(2).try_for_each(require)?;
        }
        generated::add_attribute_differences(&self.file, diff, system)
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !generated::needs_new_content(diff) {
            return generated::set_attributes(&self.file, system);
        }
        let content = self.sign(system)?;
        // Verify the new certificate before writing it. OpenSSL signs without an error even if the issuer's certificate
        // has expired or does not belong to a certificate authority.
        let data = PrivateData {
            input: Some(content.clone()),
            file: self.issuer.is_none().then(|| content.clone()),
            ..PrivateData::default()
        };
        openssl::run_and_capture(system, &self.verification_arguments("{}"), &data)?;
        let content = [content, self.appended_text(system)?.into_bytes()].concat();
        Ok(system.write_file(&self.path, &generated::write_request(&self.file, &content))?)
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.source)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.file.inverse()
    }

    fn programs(&self) -> Vec<&str> {
        vec![PROGRAM]
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let inputs = self.input_paths().cloned().map(Effect::Path);
        inputs.fold(openssl::depend_on_openssl(self.file.effects()), Effects::read)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for Certificate {
    fn mode(&self) -> Option<Mode> {
        self.file.attributes().mode
    }
}
