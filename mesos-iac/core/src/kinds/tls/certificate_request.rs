use super::openssl::{self, Description, PROGRAM, Profile, profile_methods};
use crate::kinds::files::file::{File, FileBuilder, file, file_methods};
use crate::kinds::files::generated::{self, converge_methods};
use crate::kinds::files::tree::missing_path_error;
use crate::kinds::prelude::*;

/// A certificate signing request; see [`certificate_request()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.certificate-request", key = path)]
pub struct CertificateRequest {
    path: AbsPath,
    file: File,
    key: AbsPath,
    profile: Profile,
}

/// Builder for a [`CertificateRequest`]; see [`certificate_request()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct CertificateRequestBuilder {
    path: String,
    file: FileBuilder,
    key: Option<AbsPath>,
    profile: Profile,
    deferred_error: DeferredError,
}

/// Ensures that a certificate signing request exists for a private key of the host.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(private_key("/etc/shop/tls.key"));
/// cx.add(certificate_request("/etc/shop/tls.csr").key("/etc/shop/tls.key").names(["shop.example.org"]));
/// # Ok(())
/// # }
/// ```
///
/// The host needs OpenSSL 1.1.1 or later. The request is replaced if its key, subject or names differ from the
/// declaration. To avoid data loss, the resource fails if the existing file contains a private key, or has content but
/// no PEM request. A [`certificate`](crate::kinds::certificate()) needs no request if its private key is on the same
/// host.
#[reference]
pub fn certificate_request(path: impl Into<String>) -> CertificateRequestBuilder {
    let path = path.into();
    CertificateRequestBuilder {
        file: file(&path),
        path,
        key: None,
        profile: Profile::default(),
        deferred_error: DeferredError::default(),
    }
}

profile_methods!(CertificateRequestBuilder);
file_methods!(CertificateRequestBuilder);

impl Declare for CertificateRequestBuilder {
    type Out = CertificateRequest;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new(
            "core.certificate-request",
            AbsPath::new(&self.path)?.as_str(),
        )?)
    }

    fn build(self, host: &HostView<'_>) -> Result<CertificateRequest> {
        self.deferred_error.check()?;
        self.profile.validate()?;
        let path = AbsPath::new(&self.path)?;
        let Some(key) = self.key.filter(|key| *key != path) else {
            return Err(Error::message(format!(
                "invalid certificate request {path}: expected `.key(…)` with another path"
            )));
        };
        Ok(CertificateRequest {
            path,
            file: self.file.build(host)?,
            key,
            profile: self.profile,
        })
    }
}

impl Converge for CertificateRequest {
    converge_methods!();

    fn validate(&self) -> Result<()> {
        self.file.validate()?;
        self.profile.validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if let Some(current) = Description::read_existing(system, "req", &self.path, &mut diff)? {
            if !exists(system, &self.key)? {
                return Err(missing_path_error(&self.key, system));
            }
            let public_key = openssl::extract_public_key(&openssl::read_key(system, &self.key, &["-pubout"])?);
            current.compare(&self.profile.desired_description(public_key), &mut diff);
        }
        generated::add_attribute_differences(&self.file, diff, system)
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !generated::needs_new_content(diff) {
            return generated::set_attributes(&self.file, system);
        }
        let request = self.profile.create_signing_request(system, &self.key)?;
        Ok(system.write_file(&self.path, &generated::write_request(&self.file, &request))?)
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.key)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.file.inverse()
    }

    fn programs(&self) -> Vec<&str> {
        vec![PROGRAM]
    }

    fn effects(&self) -> Effects {
        openssl::depend_on_openssl(self.file.effects()).read(Effect::Path(self.key.clone()))
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for CertificateRequest {
    fn mode(&self) -> Option<Mode> {
        self.file.attributes().mode
    }
}
