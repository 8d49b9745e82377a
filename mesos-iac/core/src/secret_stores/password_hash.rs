//! Hashes passwords for `/etc/shadow` with SHA-512 crypt, which all supported systems accept.

use super::Result;
use crate::words::SecretSource;
use sha_crypt::{Params, PasswordHasher as _, ShaCrypt};
use sha2::{Digest as _, Sha256};

/// A change of this number or of the salt rewrites the passwords on all hosts.
const ROUNDS: u32 = 100_000;
/// The limit of PAM and libxcrypt in bytes.
const MAX_LENGTH: usize = 511;

/// Returns the same hash in every run. The salt does not depend on the password, because it would then allow testing
/// guesses without the rounds.
pub(crate) fn hash_password(password: &[u8], user: &str, source: &SecretSource) -> Result<Vec<u8>> {
    if password.len() > MAX_LENGTH || password.iter().any(u8::is_ascii_control) {
        return Err(format!(
            "invalid password: expected at most {MAX_LENGTH} bytes without control characters"
        ));
    }
    let fields: Vec<&[u8]> = password.split(|byte| *byte == b'$').collect();
    if matches!(fields[..], [b"", b"1" | b"5" | b"6" | b"y" | b"2a" | b"2b" | b"2y", _, .., digest] if digest.len() >= 22)
    {
        return Err("the value is already a hash: expected a password; use `.password_hash(…)`".into());
    }
    let salt = Sha256::digest(format!("{user}:{source}"));
    let hasher = ShaCrypt::new(
        sha_crypt::Algorithm::Sha512Crypt,
        Params::new(ROUNDS).map_err(|error| error.to_string())?,
    );
    let hash = hasher
        .hash_password_with_salt(password, &salt[..12])
        .map_err(|error| error.to_string())?;
    Ok(hash.to_string().into_bytes())
}
