use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use base64::Engine as _;

/// Name of the diff property that shows whether the system's CA bundle contains the certificate.
const TRUSTED_PROPERTY: &str = "trusted";

/// The layout of the system's trust store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum TrustStore {
    Debian,
    RedHat,
    Suse,
}

impl TrustStore {
    const fn directory(self) -> &'static str {
        match self {
            Self::Debian => "/usr/local/share/ca-certificates",
            Self::RedHat => "/etc/pki/ca-trust/source/anchors",
            Self::Suse => "/etc/pki/trust/anchors",
        }
    }

    const fn bundle_path(self) -> &'static str {
        match self {
            Self::Debian => "/etc/ssl/certs/ca-certificates.crt",
            Self::RedHat => "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            Self::Suse => "/var/lib/ca-certificates/ca-bundle.pem",
        }
    }

    const fn update_program_name(self) -> &'static str {
        match self {
            Self::Debian | Self::Suse => "update-ca-certificates",
            Self::RedHat => "update-ca-trust",
        }
    }
}

/// A trusted certificate authority; see [`ca_certificate()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.ca-certificate", key = name)]
pub struct CaCertificate {
    name: String,
    store: TrustStore,
    file: File,
}

/// Ensures that the programs of a host trust a certificate authority.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>, pem: &str) -> Result<()> {
/// cx.add(package("ca-certificates"));
/// let authority = cx.add(ca_certificate("example-root").content(pem));
/// cx.add(service("docker").restart_on(authority));
/// # Ok(())
/// # }
/// ```
///
/// The host must declare an operating system of the Debian, Red Hat or SUSE family. The certificate is stored as
/// `NAME.crt` in that family's directory for CA certificates. The system's CA bundle is rebuilt when the file changes,
/// and whenever the bundle lacks the certificate. In a sandbox, the file is written but the bundle is not rebuilt.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(ca_certificate, standalone)]
pub struct CaCertificateBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the certificate with this name is removed from the trust store.
    #[param(absent)]
    present: bool,
    /// Sets the content, which must be exactly one certificate in PEM format.
    content: Option<ContentSource>,
}

impl Declare for CaCertificateBuilder {
    type Out = CaCertificate;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.ca-certificate", &*self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<CaCertificate> {
        let name = self.name;
        validate_config_file_name("CA certificate", &name, "-_.")?;
        let invalid = |problem: &str| Error::message(format!("invalid CA certificate {name}: {problem}"));
        let store = match host.require_family()? {
            Family::Debian => TrustStore::Debian,
            Family::RedHat => TrustStore::RedHat,
            Family::Suse => TrustStore::Suse,
            family => {
                return Err(invalid(&format!(
                    "the trust store of the family {family} is not supported"
                )));
            }
        };
        let path = format!("{}/{name}.crt", store.directory());
        let file = match self.content {
            _ if !self.present => File::absent_at(AbsPath::new(path)?),
            Some(content) => root_owned_file(&path).content(content.resolve(host)?).build(host)?,
            None => return Err(invalid("`.content(…)` is required")),
        };
        let certificate = CaCertificate { name, store, file };
        certificate.validate()?;
        Ok(certificate)
    }
}

fn remove_whitespace(text: &str) -> String {
    text.split_ascii_whitespace().collect()
}

impl CaCertificate {
    /// Returns the Base64 text of a PEM file, which must contain exactly one certificate. Errors omit the content,
    /// which may be a private key.
    fn parse_pem_body<'t>(&self, pem: &'t str) -> Result<&'t str> {
        let rest = pem.split_once("-----BEGIN CERTIFICATE-----");
        let body = rest.and_then(|(_, rest)| Some(rest.split_once("-----END CERTIFICATE-----")?.0));
        let is_der = |body: &str| {
            let decoded = base64::engine::general_purpose::STANDARD.decode(remove_whitespace(body));
            decoded.is_ok_and(|bytes| bytes.first() == Some(&0x30))
        };
        let problem = match body {
            _ if pem.contains("PRIVATE KEY-----") => "it contains a private key; pass only the certificate",
            _ if pem.matches("-----BEGIN ").count() > 1 => "it has several parts; declare each certificate separately",
            Some(body) if is_der(body) => return Ok(body),
            _ => "expected PEM format, starting with `-----BEGIN CERTIFICATE-----`",
        };
        Err(Error::message(format!(
            "invalid CA certificate {}: {problem}",
            self.name
        )))
    }

    fn is_trusted(&self, system: &dyn ReadSystem) -> Result<bool> {
        let pem = String::from_utf8_lossy(&self.file.reveal_content(system)?).into_owned();
        let (body, bundle) = (
            self.parse_pem_body(&pem)?,
            read_text(system, self.store.bundle_path())?.unwrap_or_default(),
        );
        Ok(bundle.contains(body) || remove_whitespace(&bundle).contains(&remove_whitespace(body)))
    }
}

impl CaCertificate {
    /// Returns whether the trust store may still have the certificate, although its file is gone.
    fn has_outdated_bundle(&self, system: &dyn ReadSystem) -> Result<bool> {
        if self.store == TrustStore::Debian {
            let link = system.entry(&AbsPath::new(format!("/etc/ssl/certs/{}.pem", self.name))?)?;
            return Ok(link.is_some_and(|link| link.kind == PathKind::Symlink(self.file.path().to_string())));
        }
        // The other stores keep no trace of the file's name. But deleting the file has changed the time of its
        // directory.
        let is_newer = run_read_only(
            system,
            &["test", self.store.directory(), "-nt", self.store.bundle_path()],
        )?;
        Ok(is_newer.ended == Ended::Exit(0))
    }
}

impl Converge for CaCertificate {
    fn validate(&self) -> Result<()> {
        let Some(bytes) = self.file.content().and_then(Content::plain_bytes) else {
            return Ok(());
        };
        let pem = String::from_utf8_lossy(&bytes);
        if find_placeholders(&pem).next().is_none() {
            self.parse_pem_body(&pem)?;
        }
        Ok(())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        multi_file::compare(&self.file, &mut diff, system)?;
        if self.file.is_present() && is_real_host(system)? {
            diff.compare(TRUSTED_PROPERTY, Some(self.is_trusted(system)?), Some(true));
        } else if diff.is_empty() && is_real_host(system)? && self.has_outdated_bundle(system)? {
            diff.push(TRUSTED_PROPERTY, true, false);
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let mut update = vec![self.store.update_program_name()];
        // If the certificate file already exists, this method is about to replace or remove it. Debian's
        // `update-ca-certificates` keeps its links to the old certificate unless it runs with `--fresh`.
        if self.store == TrustStore::Debian && (!self.file.is_present() || exists(system, self.file.path().as_str())?) {
            update.push("--fresh");
        }
        create_parents(system, self.file.path())?;
        multi_file::revert_on_error(std::iter::once(&self.file), system, || {
            multi_file::apply(&self.file, diff, system)?;
            if !is_real_host(system)? {
                return Ok(());
            }
            run(system, &update)?;
            if self.file.is_present() && !self.is_trusted(system)? {
                return Err(Error::message(format!(
                    "cannot trust {}: `{}` did not add it to {}; expected the certificate of an authority",
                    self.name,
                    self.store.update_program_name(),
                    self.store.bundle_path()
                )));
            }
            Ok(())
        })
    }

    /// Returns `true` to mark the change as irreversible. A revert could undo the change to the certificate file, but
    /// would not rebuild the system's CA bundle.
    fn lasts(&self) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            file: File::absent_at(self.file.path().clone()),
            ..self.clone()
        };
        self.file.is_present().then(|| Box::new(absent) as _)
    }

    fn programs(&self) -> Vec<&str> {
        vec![self.store.update_program_name()]
    }

    fn effects(&self) -> Effects {
        self.file.effects().read(Effect::Package("ca-certificates".to_owned()))
    }
}
