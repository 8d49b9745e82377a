//! Computes and verifies the hashes that database servers store instead of passwords. The server receives only the
//! hash, so the password cannot end up in a log.

use crate::kinds::prelude::*;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest as _, Sha256};

const SCRAM_PREFIX: &str = "SCRAM-SHA-256$";
const SCRAM_ITERATIONS: u32 = 4096;

/// Maximum iteration count of a stored hash that this module verifies. A database user can store a hash with any count,
/// and verifying a hash with a huge count would block the run.
const MAX_ITERATIONS: u32 = 1_000_000;

const CRYPT_BASE64_ALPHABET: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// A password in plain text.
pub(in crate::kinds) struct Password(String);

impl Password {
    pub(in crate::kinds) fn reveal(system: &dyn ReadSystem, secret: &Secret) -> Result<Self> {
        let value = system.reveal(secret.source())?;
        match std::str::from_utf8(value.expose()) {
            Ok(text) if (1..=256).contains(&text.len()) && !text.contains(char::is_control) => {
                Ok(Self(text.to_owned()))
            }
            _ => Err(Error::message(format!(
                "invalid password in {}: expected 1 to 256 bytes of UTF-8 without control characters",
                secret.source()
            ))),
        }
    }

    /// Like [`Self::reveal`], but rejects passwords that Unicode normalization (RFC 4013) might alter. PostgreSQL
    /// clients normalize a password before hashing it, and this module does not, so the hashes would differ.
    pub(super) fn reveal_for_postgres(system: &dyn ReadSystem, secret: &Secret) -> Result<Self> {
        let password = Self::reveal(system, secret)?;
        match password.0.chars().all(|c| c.is_ascii() || ('À'..='ÿ').contains(&c)) {
            true => Ok(password),
            false => Err(Error::message(format!(
                "invalid password in {}: expected ASCII characters and Latin-1 letters; for other characters, put the \
                 SCRAM verifier into the secret",
                secret.source()
            ))),
        }
    }

    /// Returns whether PostgreSQL would treat this password as an already computed hash (a verifier).
    pub(super) fn is_verifier(&self) -> bool {
        let is_md5 = |digits: &str| digits.len() == 32 && digits.bytes().all(|c| b"0123456789abcdef".contains(&c));
        scram_parameters(&self.0).is_some() || self.0.strip_prefix("md5").is_some_and(is_md5)
    }

    pub(super) fn matches_postgres_hash(&self, user: &str, stored: &str) -> Result<bool> {
        Ok(match scram_parameters(stored) {
            _ if self.is_verifier() => self.0 == stored,
            Some((iterations, salt)) => {
                iterations <= MAX_ITERATIONS && self.scram_verifier(iterations, &salt)? == stored
            }
            None => self.postgres_md5(user) == stored,
        })
    }

    /// Returns the password hash (verifier) for PostgreSQL to store. `encryption` is the server's setting
    /// `password_encryption`. A password that is already a verifier is returned unchanged.
    pub(super) fn postgres_verifier(&self, user: &str, encryption: &str) -> Result<String> {
        match encryption {
            _ if self.is_verifier() => Ok(self.0.clone()),
            "md5" => Ok(self.postgres_md5(user)),
            _ => self.scram_verifier(SCRAM_ITERATIONS, &random_bytes::<16>()?),
        }
    }

    fn postgres_md5(&self, user: &str) -> String {
        format!("md5{}", hex(&Md5::digest(format!("{}{user}", self.0))))
    }

    /// Computes the SCRAM-SHA-256 verifier of the password (RFC 5802), in the storage format of RFC 5803.
    fn scram_verifier(&self, iterations: u32, salt: &[u8]) -> Result<String> {
        let keyed = |key: &[u8]| Hmac::<Sha256>::new_from_slice(key).map_err(|error| Error::message(error.to_string()));
        let sign = |key: &Hmac<Sha256>, data: &[u8]| key.clone().chain_update(data).finalize().into_bytes();
        let key = keyed(&pbkdf2::pbkdf2_hmac_array::<Sha256, 32>(
            self.0.as_bytes(),
            salt,
            iterations,
        ))?;
        Ok(format!(
            "{SCRAM_PREFIX}{iterations}:{}${}:{}",
            STANDARD.encode(salt),
            STANDARD.encode(Sha256::digest(sign(&key, b"Client Key"))),
            STANDARD.encode(sign(&key, b"Server Key")),
        ))
    }

    /// Hashes the password for the plugin `mysql_native_password`.
    pub(super) fn mysql_native_hash(&self) -> String {
        format!("*{}", hex(&Sha1::digest(Sha1::digest(&self.0))).to_uppercase())
    }

    /// Hashes the password with a new salt for the plugin `caching_sha2_password`.
    pub(super) fn mysql_sha2_hash(&self) -> Result<String> {
        let salt = STANDARD.encode(random_bytes::<15>()?);
        Ok(format!(
            "$A$005${salt}{}",
            sha256_crypt(self.0.as_bytes(), salt.as_bytes(), 5000)
        ))
    }

    /// Returns whether the password matches a stored `mysql_native_password` or `caching_sha2_password` hash. The
    /// latter consists of `$A$`, the number of rounds in thousands, `$`, the salt and the digest.
    pub(super) fn matches_mysql_hash(&self, stored: &[u8]) -> bool {
        let matches_sha2 = || {
            let (rounds, rest) = stored.strip_prefix(b"$A$")?.split_at_checked(3)?;
            let rounds = u32::from_str_radix(std::str::from_utf8(rounds).ok()?, 16).ok()? * 1000;
            let (salt, digest) = rest.strip_prefix(b"$")?.split_at_checked(20)?;
            Some(rounds <= MAX_ITERATIONS && sha256_crypt(self.0.as_bytes(), salt, rounds).as_bytes() == digest)
        };
        matches_sha2().unwrap_or_else(|| stored.eq_ignore_ascii_case(self.mysql_native_hash().as_bytes()))
    }
}

/// Removes the password hash from an error message, because the server may quote the hash there.
pub(super) fn redact_hash(error: Error, hash: Option<&str>) -> Error {
    match (error, hash) {
        (Error::Message(text), Some(hash)) => Error::Message(text.replace(hash, "(secret)")),
        (error, _) => error,
    }
}

fn random_bytes<const N: usize>() -> Result<[u8; N]> {
    crate::random::bytes().map_err(|error| Error::message(format!("cannot create a random salt: {error}")))
}

/// Returns the iteration count and the salt of a SCRAM verifier, or `None` if the verifier is malformed.
fn scram_parameters(verifier: &str) -> Option<(u32, Vec<u8>)> {
    let (parameters, keys) = verifier.strip_prefix(SCRAM_PREFIX)?.split_once('$')?;
    let ((iterations, salt), keys) = (parameters.split_once(':')?, keys.split_once(':')?);
    let is_key = |key: &str| STANDARD.decode(key).is_ok_and(|key| key.len() == 32);
    (is_key(keys.0) && is_key(keys.1)).then_some((iterations.parse().ok()?, STANDARD.decode(salt).ok()?))
}

/// Computes the SHA-256 variant of the SHA-crypt digest. Unlike `crypt(3)`, this function does not truncate the salt.
fn sha256_crypt(password: &[u8], salt: &[u8], rounds: u32) -> String {
    let stretch = |digest: &[u8], length: usize| digest.iter().copied().cycle().take(length).collect::<Vec<_>>();
    let alternate = Sha256::digest([password, salt, password].concat());
    let mut start = [password, salt, &stretch(&alternate, password.len())].concat();
    let mut bits = password.len();
    while bits > 0 {
        start.extend(if bits & 1 == 1 { &alternate[..] } else { password });
        bits >>= 1;
    }
    let mut digest = Sha256::digest(start);
    let password = stretch(&Sha256::digest(password.repeat(password.len())), password.len());
    let salt = stretch(&Sha256::digest(salt.repeat(16 + usize::from(digest[0]))), salt.len());
    for round in 0..rounds {
        let (first, last) = match round % 2 {
            1 => (&password[..], &digest[..]),
            _ => (&digest[..], &password[..]),
        };
        let salt = if round % 3 == 0 { &[] } else { &salt[..] };
        let middle = if round % 7 == 0 { &[] } else { &password[..] };
        digest = Sha256::digest([first, salt, middle, last].concat());
    }
    let mut text = String::new();
    let mut encode = |[high, middle, low]: [u8; 3], digits: usize| {
        let bits = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
        text.extend((0..digits).map(|digit| char::from(CRYPT_BASE64_ALPHABET[bits >> (6 * digit) & 63])));
    };
    for group in 0..10 {
        encode([0, 10, 20].map(|offset| digest[(group * 21 + offset) % 30]), 4);
    }
    encode([0, digest[31], digest[30]], 3);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_reference_values() {
        assert_eq!(
            sha256_crypt(b"Hello world!", b"saltstring", 5000),
            "5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5"
        );
    }

    #[test]
    fn new_hashes_match_only_their_password() {
        let (right, wrong) = (Password("right".into()), Password("wrong".into()));
        for encryption in ["md5", "scram-sha-256"] {
            let stored = right.postgres_verifier("app", encryption).unwrap();
            assert!(right.matches_postgres_hash("app", &stored).unwrap());
            assert!(!wrong.matches_postgres_hash("app", &stored).unwrap());
            let verifier = Password(stored.clone());
            assert!(verifier.matches_postgres_hash("app", &stored).unwrap());
            assert_eq!(verifier.postgres_verifier("app", "scram-sha-256").unwrap(), stored);
        }
        for stored in [right.mysql_native_hash(), right.mysql_sha2_hash().unwrap()] {
            assert!(right.matches_mysql_hash(stored.as_bytes()) && !wrong.matches_mysql_hash(stored.as_bytes()));
        }
    }

    #[test]
    fn damaged_hashes_do_not_match() {
        let password = Password("right".into());
        let slow = password
            .scram_verifier(1, b"salt")
            .unwrap()
            .replace("$1:", "$4000000000:");
        for stored in ["", "invalid", "$A$005$short", "SCRAM-SHA-256$1:", &slow] {
            assert!(
                !password.matches_postgres_hash("app", stored).unwrap()
                    && !password.matches_mysql_hash(stored.as_bytes())
            );
        }
    }
}
