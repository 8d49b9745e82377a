//! Helpers that run `openssl`. This module also has the types that describe the subject and extensions of a certificate
//! or signing request.

use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

pub(super) const PROGRAM: &str = "openssl";

const MAX_COMMON_NAME_BYTES: usize = 64;

/// Options for `openssl x509` and `openssl req` that print the fields of a [`Description`].
const PRINT_OPTIONS: [&str; 6] = [
    "-noout",
    "-text",
    "-pubkey",
    "-subject",
    "-nameopt",
    "utf8,sep_comma_plus,sname",
];

/// The subject fields other than the common name, each with its maximum length.
const SUBJECT_FIELDS: [(&str, usize); 6] = [
    ("C", 2),
    ("ST", 128),
    ("L", 128),
    ("O", 64),
    ("OU", 64),
    ("emailAddress", 128),
];

/// Runs a read-only `openssl` command and returns its output. Returns `None` if `openssl` rejects the input.
pub(in crate::kinds) fn query(system: &dyn ReadSystem, arguments: &[&str]) -> Result<Option<String>> {
    let probe = probe([PROGRAM].iter().chain(arguments).copied())?.read_only();
    let output = system.probe_with(&probe, &PrivateData::default())?;
    match output.ended {
        Ended::Exit(0) => Ok(Some(String::from_utf8_lossy(&output.stdout).into_owned())),
        Ended::Exit(1 | 2) => Ok(None),
        ended => Err(Error::message(format!(
            "`{}` failed: {ended}",
            probe.invocation.command
        ))),
    }
}

/// Runs an `openssl` command that must succeed, and returns its standard output. Error messages never include the
/// standard output, because it may contain a private key.
pub(super) fn run_and_capture(system: &dyn System, arguments: &[&str], data: &PrivateData) -> Result<Vec<u8>> {
    let invocation = invoke([PROGRAM].iter().chain(arguments).copied())?;
    let output = system.run_with(&invocation, data)?;
    if output.ended == Ended::Exit(0) {
        return Ok(output.stdout);
    }
    // Include all of stderr in the message, because OpenSSL's last line does not give the reason for the failure.
    let stderr = String::from_utf8_lossy(&output.stderr);
    let reason = stderr.lines().collect::<Vec<_>>().join("; ");
    Err(Error::message(format!(
        "`{}`: {}: {reason}",
        invocation.command, output.ended
    )))
}

/// Runs `openssl pkey` with `options` on a private key, and returns the output. Passes an empty passphrase, so that
/// `openssl` never prompts for one.
pub(super) fn read_key(system: &dyn ReadSystem, key: &AbsPath, options: &[&str]) -> Result<String> {
    let arguments = [&["pkey", "-passin", "pass:", "-in", key.as_str()], options].concat();
    query(system, &arguments)?.ok_or_else(|| {
        Error::message(format!(
            "invalid private key {key}: expected a key in PEM format without a passphrase; repair the file or move it away"
        ))
    })
}

pub(super) fn depend_on_openssl(effects: Effects) -> Effects {
    effects.read(Effect::Package(PROGRAM.to_owned()))
}

/// Properties of a certificate or signing request. The check compares them with the declared values.
#[derive(Default)]
pub(in crate::kinds) struct Description {
    pub(super) subject: String,
    pub(super) public_key: String,
    names: BTreeSet<String>,
    is_authority: bool,
    pub(super) expiry: Option<String>,
    /// The start of the certificate's validity, as OpenSSL prints it.
    pub(super) start: String,
    /// The key usages and the extended ones, as OpenSSL prints them. `None` accepts any.
    usages: [Option<BTreeSet<String>>; 2],
}

impl Description {
    /// Reads a certificate (`subcommand` is `x509`) or a signing request (`req`). Returns `None` if the file is
    /// invalid.
    pub(in crate::kinds) fn read(system: &dyn ReadSystem, subcommand: &str, path: &AbsPath) -> Result<Option<Self>> {
        let text = query(
            system,
            &[&[subcommand, "-in", path.as_str()][..], &PRINT_OPTIONS].concat(),
        )?;
        Ok(text.as_deref().map(Self::parse))
    }

    /// Reads the existing request or certificate at `path`. If the file is missing, blank or damaged, records that
    /// difference in `diff` and returns `None`. Fails if the file contains unrelated data, so that this data is not
    /// overwritten.
    pub(super) fn read_existing(
        system: &dyn ReadSystem,
        subcommand: &str,
        path: &AbsPath,
        diff: &mut Diff,
    ) -> Result<Option<Self>> {
        let content = system.read(path)?;
        if content
            .as_ref()
            .is_some_and(|bytes| memchr::memmem::find(bytes, b"PRIVATE KEY").is_some())
        {
            return Err(Error::message(format!(
                "cannot manage {path}: it contains a private key, which would be lost; choose another path"
            )));
        }
        let (noun, marker) = match subcommand {
            "req" => ("certificate request", "CERTIFICATE REQUEST-----"),
            _ => ("certificate", "-----BEGIN CERTIFICATE-----"),
        };
        let text = content.as_deref().unwrap_or_default().trim_ascii();
        if !text.is_empty() && memchr::memmem::find(text, marker.as_bytes()).is_none() {
            return Err(Error::message(format!(
                "cannot manage {path}: it contains other data, which would be lost; expected a {noun} in PEM format; \
                 move the file away or choose another path"
            )));
        }
        let current = match content {
            Some(_) => Self::read(system, subcommand, path)?,
            None => None,
        };
        if current.is_none() {
            diff.push("content", content.map(|_| "invalid"), "new");
        }
        Ok(current)
    }

    fn parse(text: &str) -> Self {
        let after = |start: &str| {
            text.lines()
                .find_map(|line| Some(line.trim().strip_prefix(start)?.trim().to_owned()))
        };
        let extension = |name: &str| text.lines().skip_while(|line| !line.trim().starts_with(name)).nth(1);
        let names = extension("X509v3 Subject Alternative Name:").map(|line| line.trim().split(", "));
        let name = |name: &str| normalize_host_name(name.trim_start_matches("DNS:").trim_start_matches("IP Address:"));
        Self {
            subject: after("subject=").unwrap_or_default(),
            public_key: extract_public_key(text),
            names: names.into_iter().flatten().map(name).collect_tree(),
            is_authority: extension("X509v3 Basic Constraints:").is_some_and(|line| line.contains("CA:TRUE")),
            expiry: after("Not After :"),
            start: after("Not Before:").unwrap_or_default(),
            usages: ["X509v3 Key Usage:", "X509v3 Extended Key Usage:"].map(|name| {
                Some(
                    extension(name)
                        .into_iter()
                        .flat_map(|line| line.trim().split(", "))
                        .map(ToOwned::to_owned)
                        .collect_tree(),
                )
            }),
        }
    }

    pub(in crate::kinds) fn compare(&self, desired: &Self, diff: &mut Diff) {
        let names = |of: &Self| Some(of.names.iter().cloned().collect::<Vec<_>>().join(", "));
        diff.compare("subject", Some(self.subject.as_str()), Some(desired.subject.as_str()));
        diff.compare("names", names(self), names(desired));
        diff.compare("authority", Some(self.is_authority), Some(desired.is_authority));
        for (index, property) in ["key usage", "extended key usage"].into_iter().enumerate() {
            let usages = |of: &Self| of.usages[index].clone().map(|usages| Vec::from_iter(usages).join(", "));
            diff.compare(property, usages(self), usages(desired));
        }
        if self.public_key != desired.public_key {
            diff.push("public key", "other", "declared");
        }
    }
}

/// Extracts the Base64 text of the public key from the output of `openssl`.
pub(super) fn extract_public_key(text: &str) -> String {
    let block = text.lines().skip_while(|line| *line != "-----BEGIN PUBLIC KEY-----");
    block.skip(1).take_while(|line| !line.starts_with('-')).collect()
}

fn normalize_host_name(name: &str) -> String {
    name.parse::<IpAddr>()
        .map_or_else(|_| name.to_ascii_lowercase(), |address| address.to_string())
}

/// The declared subject and extensions of a certificate or signing request.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Profile {
    pub(super) common_name: Option<String>,
    pub(super) fields: Vec<(String, String)>,
    pub(in crate::kinds) names: Vec<String>,
    pub(super) is_authority: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) key_usage: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) extended_key_usage: Option<Vec<String>>,
}

/// The key usages, each with its name in OpenSSL's output.
const KEY_USAGES: &[(&str, &str)] = &[
    ("digitalSignature", "Digital Signature"),
    ("nonRepudiation", "Non Repudiation"),
    ("keyEncipherment", "Key Encipherment"),
    ("dataEncipherment", "Data Encipherment"),
    ("keyAgreement", "Key Agreement"),
    ("keyCertSign", "Certificate Sign"),
    ("cRLSign", "CRL Sign"),
];

const EXTENDED_KEY_USAGES: &[(&str, &str)] = &[
    ("serverAuth", "TLS Web Server Authentication"),
    ("clientAuth", "TLS Web Client Authentication"),
    ("codeSigning", "Code Signing"),
    ("emailProtection", "E-mail Protection"),
    ("timeStamping", "Time Stamping"),
    ("OCSPSigning", "OCSP Signing"),
];

/// Declared usages, with the table of the known ones.
type Usages<'p> = (Option<&'p Vec<String>>, &'static [(&'static str, &'static str)]);

impl Profile {
    fn usages(&self) -> [Usages<'_>; 2] {
        [
            (self.key_usage.as_ref(), KEY_USAGES),
            (self.extended_key_usage.as_ref(), EXTENDED_KEY_USAGES),
        ]
    }

    /// Returns the fields of the subject. The common name comes last.
    fn subject(&self) -> impl Iterator<Item = (&str, &str)> {
        let common_name = self.common_name.as_ref().or(self
            .names
            .iter()
            .find(|name| name.len() <= MAX_COMMON_NAME_BYTES || name.contains('«')));
        let fields = self
            .fields
            .iter()
            .map(|(field, value)| (field.as_str(), value.as_str()));
        fields.chain(common_name.map(|name| ("CN", name.as_str())))
    }

    pub(super) fn validate_names(&self) -> Result<()> {
        for (declared, known) in self.usages() {
            let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
            declared
                .into_iter()
                .flatten()
                .try_for_each(|usage| validate_one_of("certificate usage", usage, &names).map(drop))?;
        }
        if self.is_authority
            && self
                .key_usage
                .as_ref()
                .is_some_and(|usages| usages.iter().all(|usage| usage != "keyCertSign"))
        {
            return Err(Error::message("invalid key usage: an authority needs `keyCertSign`"));
        }
        self.names.iter().try_for_each(|name| {
            let mut labels = name.strip_prefix("*.").unwrap_or(name).split('.');
            let is_valid =
                name.parse::<IpAddr>().is_ok() || labels.all(|label| is_word(label, "-_") && label.len() < 64);
            require_valid(
                is_valid,
                "name in a certificate",
                name,
                "an IP address or an ASCII host name, which may start with `*.`",
            )
        })
    }

    pub(super) fn validate(&self) -> Result<()> {
        self.validate_names()?;
        if self.common_name.is_none() && self.names.is_empty() {
            return Err(Error::message(
                "missing subject: expected `.names(…)` or `.common_name(…)`",
            ));
        }
        if self.subject().all(|(field, _)| field != "CN") {
            return Err(Error::message(format!(
                "missing subject: a common name has at most {MAX_COMMON_NAME_BYTES} \
                 characters, so no name fits; add `.common_name(…)`"
            )));
        }
        for (field, _) in &self.fields {
            let is_known = SUBJECT_FIELDS.iter().any(|(known, _)| known == field);
            require_valid(
                is_known,
                "subject field",
                field,
                "one of C, ST, L, O, OU and emailAddress",
            )?;
        }
        self.subject().try_for_each(|(field, value)| {
            let max = SUBJECT_FIELDS
                .iter()
                .find(|(known, _)| *known == field)
                .map_or(64, |found| found.1);
            let min = if field == "C" { 2 } else { 1 };
            let is_plain = value.trim() == value && !value.contains(char::is_control) && !value.contains("{}");
            let expected =
                format!("{min} to {max} characters, without control characters, `{{}}` and spaces at the ends");
            require_valid(
                is_plain && (min..=max).contains(&value.chars().count()),
                &format!("subject field {field}"),
                value,
                &expected,
            )
        })
    }

    /// Returns the desired properties of a request or certificate that has this profile and `public_key`.
    pub(super) fn desired_description(&self, public_key: String) -> Description {
        let subject: Vec<_> = self
            .subject()
            .map(|(field, value)| format!("{field}={value}"))
            .collect();
        Description {
            subject: subject.join(","),
            public_key,
            names: self.names.iter().map(|name| normalize_host_name(name)).collect_tree(),
            is_authority: self.is_authority,
            expiry: None,
            start: String::new(),
            usages: self.usages().map(|(declared, known)| {
                let is_declared =
                    |name: &str| declared.is_some_and(|declared| declared.iter().any(|usage| usage == name));
                declared.map(|_| {
                    known
                        .iter()
                        .filter(|(name, _)| is_declared(name))
                        .map(|(_, printed)| (*printed).to_owned())
                        .collect_tree()
                })
            }),
        }
    }

    /// Returns an OpenSSL configuration with the section `extensions`. `more` contains extra lines for that section.
    pub(super) fn openssl_config(&self, more: &str) -> PrivateData {
        let defaults = match self.is_authority {
            true => "basicConstraints = critical,CA:TRUE\nkeyUsage = critical,keyCertSign,cRLSign",
            false => "basicConstraints = critical,CA:FALSE\nextendedKeyUsage = serverAuth,clientAuth",
        };
        let mut lines: Vec<String> = defaults.lines().map(ToOwned::to_owned).collect();
        for (start, (declared, _)) in ["keyUsage = critical,", "extendedKeyUsage = "]
            .into_iter()
            .zip(self.usages())
        {
            if let Some(names) = declared {
                lines.retain(|line| !line.starts_with(start));
                lines.extend((!names.is_empty()).then(|| [start, &names.join(",")].concat()));
            }
        }
        let usage = lines.join("\n");
        let tagged = |name: &String| format!("{}:{name}", if name.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" });
        let names = match self.names.iter().map(tagged).collect::<Vec<_>>().join(",") {
            names if names.is_empty() => names,
            names => format!("subjectAltName = {names}\n"),
        };
        let request = "[req]\ndistinguished_name = subject\nstring_mask = utf8only\n[subject]";
        PrivateData {
            file: Some(format!("{request}\n[extensions]\n{usage}\n{names}{more}").into_bytes()),
            ..PrivateData::default()
        }
    }

    /// Creates a certificate signing request, and returns it in PEM format.
    pub(super) fn create_signing_request(&self, system: &dyn System, key: &AbsPath) -> Result<Vec<u8>> {
        let escaped = |value: &str| value.replace('\\', "\\\\").replace('/', "\\/").replace('+', "\\+");
        let subject: Vec<_> = self
            .subject()
            .map(|(field, value)| format!("/{field}={}", escaped(value)))
            .collect();
        let subject = subject.concat();
        let mut arguments: Vec<_> = "req -new -utf8 -config {} -reqexts extensions -passin pass:"
            .split(' ')
            .collect();
        arguments.extend(["-key", key.as_str(), "-subj", &subject]);
        run_and_capture(system, &arguments, &self.openssl_config(""))
    }
}

/// Defines the methods that certificates and certificate requests share. The builder needs the fields `profile`, `key`
/// and `deferred_error`.
macro_rules! profile_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the path of the private key on the host.
            pub fn key<D>(mut self, path: impl Text<D>) -> Self {
                let path = path.as_text();
                self.key = self.deferred_error.catch(AbsPath::new(path));
                self
            }

            /// Adds host names and IP addresses as subject alternative names.
            pub fn names<N: Into<String>>(mut self, names: impl IntoIterator<Item = N>) -> Self {
                self.profile.names.extend(names.into_iter().map(Into::into));
                self
            }

            /// Sets the common name of the subject. Defaults to the first name passed to `.names(…)`.
            pub fn common_name(mut self, name: impl Into<String>) -> Self {
                self.profile.common_name = Some(name.into());
                self
            }

            /// Adds a field to the subject: `C`, `ST`, `L`, `O`, `OU` or `emailAddress`.
            pub fn subject<D>(mut self, field: impl Text<D>, value: impl Into<String>) -> Self {
                let field = field.as_text();
                self.profile.fields.push((field.to_owned(), value.into()));
                self
            }

            /// Allows the key to sign certificates. By default, the key authenticates TLS servers and clients.
            pub const fn authority(mut self) -> Self {
                self.profile.is_authority = true;
                self
            }

            /// Sets the key usages, such as `digitalSignature`. By default, only an authority has some.
            pub fn key_usage<N: Into<String>>(mut self, usages: impl IntoIterator<Item = N>) -> Self {
                self.profile.key_usage = Some(usages.into_iter().map(Into::into).collect());
                self
            }

            /// Sets the extended key usages. The default is `serverAuth` and `clientAuth`, and none for an authority.
            pub fn extended_key_usage<N: Into<String>>(mut self, usages: impl IntoIterator<Item = N>) -> Self {
                self.profile.extended_key_usage = Some(usages.into_iter().map(Into::into).collect());
                self
            }
        }
    };
}
pub(super) use profile_methods;

/// Returns whether a certificate expires within some days. OpenSSL 3.6.0 reports that only in its output.
pub(super) fn expires_within(system: &dyn ReadSystem, path: &str, days: u16) -> Result<bool> {
    let seconds = (u32::from(days) * 24 * 3600).to_string();
    Ok(query(system, &["x509", "-noout", "-in", path, "-checkend", &seconds])?
        .is_none_or(|text| text.contains("will expire")))
}
