use super::openssl::{self, PROGRAM};
use crate::kinds::files::file::{File, FileBuilder, file, file_methods};
use crate::kinds::files::generated::{self, converge_methods};
use crate::kinds::prelude::*;
use std::fmt;

/// A private key that the host generates; see [`private_key()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.private-key", key = path)]
pub struct PrivateKey {
    path: AbsPath,
    file: File,
    algorithm: Option<Algorithm>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Algorithm {
    Rsa(u16),
    Ecdsa(u16),
    Ed25519,
}

impl Algorithm {
    /// Parses the output of `openssl pkey -text_pub`.
    fn parse(text: &str) -> Option<Self> {
        let after = |start: &str| text.split_once(start)?.1.split_whitespace().next()?.parse().ok();
        match text.starts_with("ED25519") {
            true => Some(Self::Ed25519),
            false if text.contains("Modulus:") => after("Public-Key: (").map(Self::Rsa),
            false => after("NIST CURVE: P-").map(Self::Ecdsa),
        }
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rsa(bits) => write!(f, "RSA {bits}"),
            Self::Ecdsa(bits) => write!(f, "ECDSA P-{bits}"),
            Self::Ed25519 => f.write_str("Ed25519"),
        }
    }
}

/// Builder for a [`PrivateKey`]; see [`private_key()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct PrivateKeyBuilder {
    path: String,
    file: FileBuilder,
    algorithm: Option<Algorithm>,
}

/// Ensures that a private key for TLS exists. The host generates the key once with `openssl`, and the key never leaves
/// the host.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(private_key("/etc/ssl/private/shop.key").rsa(3072).group("ssl-cert").mode(0o640));
/// # Ok(())
/// # }
/// ```
///
/// The key has no passphrase. By default, it uses ECDSA with the curve P-256, and its file has mode 0600.
///
/// An existing file is never replaced. The resource fails if the file is not a key, or if an algorithm is declared and
/// the key uses a different one. To rotate a key, rename the old file or declare another path. Neither `--prune` nor a
/// revert of the run removes the key.
#[reference]
pub fn private_key(path: impl Into<String>) -> PrivateKeyBuilder {
    let path = path.into();
    PrivateKeyBuilder {
        file: file(&path).mode(0o600),
        path,
        algorithm: None,
    }
}

#[reference]
impl PrivateKeyBuilder {
    /// Requires an RSA key with 2048 to 8192 bits.
    pub const fn rsa(mut self, bits: u16) -> Self {
        self.algorithm = Some(Algorithm::Rsa(bits));
        self
    }

    /// Requires an ECDSA key on the NIST curve with 256, 384 or 521 bits.
    pub const fn ecdsa(mut self, bits: u16) -> Self {
        self.algorithm = Some(Algorithm::Ecdsa(bits));
        self
    }

    /// Requires an Ed25519 key.
    pub const fn ed25519(mut self) -> Self {
        self.algorithm = Some(Algorithm::Ed25519);
        self
    }
}

file_methods!(PrivateKeyBuilder);

impl Declare for PrivateKeyBuilder {
    type Out = PrivateKey;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.private-key", AbsPath::new(&self.path)?.as_str())?)
    }

    fn build(self, host: &HostView<'_>) -> Result<PrivateKey> {
        let file = self.file.build(host)?;
        if let Some(mode) = file.attributes().mode {
            let expected = "no permissions for other users; grant access with `.group(…)`";
            require_valid(
                mode.bits().trailing_zeros() >= 3,
                "mode of a private key",
                &mode.to_string(),
                expected,
            )?;
        }
        let (bits, is_valid, expected) = match self.algorithm {
            Some(Algorithm::Rsa(bits)) => (
                bits,
                (2048..=8192).contains(&bits) && bits % 8 == 0,
                "a multiple of 8 from 2048 to 8192",
            ),
            Some(Algorithm::Ecdsa(bits)) => (bits, matches!(bits, 256 | 384 | 521), "256, 384 or 521"),
            _ => (0, true, ""),
        };
        require_valid(is_valid, "key size", &bits.to_string(), expected)?;
        Ok(PrivateKey {
            path: file.path().clone(),
            file,
            algorithm: self.algorithm,
        })
    }
}

impl PrivateKey {
    fn algorithm_for_new_key(&self) -> Algorithm {
        self.algorithm.unwrap_or(Algorithm::Ecdsa(256))
    }
}

impl Converge for PrivateKey {
    merge_method!({
        path: equal, file: equal, algorithm: either,
    });

    converge_methods!();

    fn validate(&self) -> Result<()> {
        self.file.validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !exists(system, &self.path)? {
            diff.push("key", Shown::Absent, self.algorithm_for_new_key().to_string());
            return generated::add_attribute_differences(&self.file, diff, system);
        }
        let attributes = generated::add_attribute_differences(&self.file, diff, system)?;
        let current = Algorithm::parse(&openssl::read_key(system, &self.path, &["-noout", "-text_pub"])?);
        match self.algorithm.filter(|desired| current != Some(*desired)) {
            Some(desired) => Err(Error::message(format!(
                "cannot change the private key {}: it uses {}; expected {desired}; move it away to get a new key",
                self.path,
                current.map_or_else(|| "another algorithm".to_owned(), |current| current.to_string())
            ))),
            None => Ok(attributes),
        }
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if generated::needs_new_content(diff) {
            let options = match self.algorithm_for_new_key() {
                Algorithm::Rsa(bits) => format!("RSA -pkeyopt rsa_keygen_bits:{bits}"),
                Algorithm::Ecdsa(bits) => format!("EC -pkeyopt ec_paramgen_curve:P-{bits}"),
                Algorithm::Ed25519 => "ED25519".to_owned(),
            };
            let arguments: Vec<_> = ["genpkey", "-algorithm"]
                .into_iter()
                .chain(options.split(' '))
                .collect();
            let key = openssl::run_and_capture(system, &arguments, &PrivateData::default())?;
            // Check the path again, because generating a key takes seconds, and a service may have created its own key
            // meanwhile.
            if !exists(system, &self.path)? {
                return Ok(system.write_file(&self.path, &generated::write_request(&self.file, &key))?);
            }
        }
        generated::set_attributes(&self.file, system)
    }

    /// Returns `true`, so that a run never reverts a change to the key. A revert would either need a saved copy
    /// of the private key, or delete a new key that is already in use.
    fn lasts(&self) -> bool {
        true
    }

    fn programs(&self) -> Vec<&str> {
        vec![PROGRAM]
    }

    fn effects(&self) -> Effects {
        openssl::depend_on_openssl(self.file.effects())
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for PrivateKey {
    fn mode(&self) -> Option<Mode> {
        self.file.attributes().mode
    }
}
