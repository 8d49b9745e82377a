use crate::kinds::downloads::curl::{Request, RequestOutcome};
use crate::kinds::files::file::{File, path_digest, resolve_location};
use crate::kinds::prelude::*;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use sha1::{Digest as _, Sha1};

const PUBLIC_KEY_TAG: u8 = 6;

/// Ensures that a keyring holds the `OpenPGP` key with a fingerprint, from a key server.
///
/// Pass the path to `.signed_by_file(…)` of `apt_repository`. A response with any other key is rejected.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let key = key_server_key("/usr/share/keyrings/shop.gpg", "0123 4567 89AB CDEF 0123 4567 89AB CDEF 0123 4567");
/// ```
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.key-server-key", key = path)]
#[builder(key_server_key, check = validate)]
pub struct KeyServerKey {
    #[param(argument)]
    path: AbsPath,
    #[param(argument, map = |text: String| text.replace(' ', "").to_ascii_lowercase())]
    fingerprint: String,
    /// Sets the URL of the server. The default is `https://keyserver.ubuntu.com`.
    #[param(method = server(url), default = "https://keyserver.ubuntu.com".to_owned())]
    server: String,
}

impl KeyServerKey {
    fn request(&self) -> Request {
        let server = self.server.trim_end_matches('/');
        Request::new(format!(
            "{server}/pks/lookup?op=get&options=mr&search=0x{}",
            self.fingerprint
        ))
    }

    fn is_only_key_in(&self, keyring: &[u8]) -> bool {
        primary_fingerprints(keyring).is_some_and(|found| found == [self.fingerprint.as_str()])
    }
}

/// Decodes the first block of ASCII armor, without its headers and its checksum.
fn remove_armor(text: &str) -> Option<Vec<u8>> {
    let block = text
        .split_once("-----BEGIN PGP PUBLIC KEY BLOCK-----")?
        .1
        .split_once("-----END")?
        .0;
    let lines = block
        .lines()
        .map(str::trim)
        .filter(|line| !(line.contains(':') || line.len() == 5 && line.starts_with('=')));
    BASE64.decode(lines.collect::<String>()).ok()
}

/// Returns the version 4 fingerprint of each primary key, or `None` unless the keyring consists of whole packets and
/// starts with a public key.
fn primary_fingerprints(mut rest: &[u8]) -> Option<Vec<String>> {
    let mut fingerprints = Vec::new();
    let number = |bytes: &[u8]| bytes.iter().fold(0_usize, |sum, byte| sum << 8 | usize::from(*byte));
    while let [header, after @ ..] = rest {
        // RFC 4880, section 4.2, describes the new and the old form of a header.
        let (tag, length, after) = match (header >> 6, after) {
            (3, [length @ ..192, after @ ..]) => (header & 63, usize::from(*length), after),
            (3, [high @ 192..224, low, after @ ..]) => (header & 63, number(&[high - 192, *low]) + 192, after),
            (3, [255, after @ ..]) => (header & 63, number(after.get(..4)?), after.get(4..)?),
            (2, _) if header & 3 < 3 => {
                let (length, after) = after.split_at_checked(1 << (header & 3))?;
                (header >> 2 & 15, number(length), after)
            }
            _ => return None,
        };
        let body;
        (body, rest) = after.split_at_checked(length)?;
        match tag {
            PUBLIC_KEY_TAG => fingerprints.push(hex(&Sha1::digest(
                [&[0x99], &u16::try_from(length).ok()?.to_be_bytes()[..], body].concat(),
            ))),
            // Signatures, user IDs, subkeys and user attributes belong to the key before them.
            2 | 13 | 14 | 17 if !fingerprints.is_empty() => {}
            _ => return None,
        }
    }
    Some(fingerprints)
}

impl Converge for KeyServerKey {
    fn validate(&self) -> Result<()> {
        let is_fingerprint = self.fingerprint.len() == 40 && self.fingerprint.chars().all(|c| c.is_ascii_hexdigit());
        require_valid(
            is_fingerprint,
            "fingerprint",
            &self.fingerprint,
            "all 40 hexadecimal digits, because a key ID can be forged",
        )?;
        require_valid(
            self.path.as_str().strip_suffix(".gpg").is_some(),
            "keyring",
            self.path.as_str(),
            "the suffix `.gpg`",
        )?;
        self.request().validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let current = system.read(&self.path)?;
        let mut diff = Diff::new();
        if !current.as_ref().is_some_and(|keyring| self.is_only_key_in(keyring)) {
            if system.is_simulated() {
                return Err(unknowable_error(format!("the response of {}", self.server)));
            }
            // A single key is the one before a rotation.
            if current
                .as_ref()
                .is_some_and(|keyring| primary_fingerprints(keyring).is_none_or(|keys| keys.len() > 1))
            {
                return Err(Error::message(format!(
                    "cannot write the keyring {}: it has other content than one key, which would be lost; give the key its own file",
                    self.path
                )));
            }
            diff.push("key", current.map(|_| "other"), self.fingerprint.as_str());
            system.require_changeable(&self.path, PathChange::Write)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let request = self.request();
        let keyring = match request.send_read_only(system)? {
            RequestOutcome::Expected(body) => remove_armor(&body).filter(|keyring| self.is_only_key_in(keyring)),
            RequestOutcome::Unexpected { description, .. } | RequestOutcome::Missing(description) => {
                return Err(request.mismatch_error(&description));
            }
        };
        let keyring = keyring.ok_or_else(|| {
            Error::message(format!(
                "invalid response of {}: expected only the key {}",
                self.server, self.fingerprint
            ))
        })?;
        let attributes = PathAttributes {
            mode: Some(Mode::FILE),
            ..PathAttributes::UNMANAGED
        };
        Ok(system.write_file(
            &self.path,
            &FileWrite {
                attributes: &attributes,
                ..FileWrite::new(&keyring)
            },
        )?)
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, &self.path).map(Some)
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, true)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(File::absent_at(self.path.clone())))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["curl"]
    }

    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Path(self.path.clone()))
    }
}
