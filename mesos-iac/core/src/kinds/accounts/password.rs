//! Passwords of local users, in `/etc/shadow`.

use crate::kinds::prelude::*;
use crate::words::SecretSource;

/// Name of the diff property for the password.
pub(super) const PASSWORD_PROPERTY: &str = "password";

/// The desired password of a user.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::kinds) enum Password {
    Hash(Secret),
    /// A hash that is set only if the user has no password yet.
    InitialHash(Secret),
    Locked,
}

impl Password {
    /// Compares the password in `/etc/shadow` with the desired one, and adds any difference to `diff`. `exists` is
    /// false if the user has not been created yet.
    pub(in crate::kinds) fn compare(
        &self,
        diff: &mut Diff,
        user: &str,
        exists: bool,
        system: &dyn ReadSystem,
    ) -> Result<()> {
        let shadow = system.read(&AbsPath::new("/etc/shadow")?)?;
        if shadow.is_none() && system.is_simulated() {
            return Ok(());
        }
        let shadow = shadow.unwrap_or_default();
        let shadow = String::from_utf8_lossy(&shadow);
        let hash_in = |line| str::strip_prefix(line, user)?.strip_prefix(':')?.split(':').next();
        let current = match shadow.lines().find_map(hash_in) {
            // A user who does not exist yet counts as locked, because `useradd` locks the password of a new user.
            _ if !exists => "!",
            Some(current) => current,
            None => {
                return Err(Error::message(format!(
                    "cannot manage the password of user {user}: expected a local user with an entry in /etc/shadow"
                )));
            }
        };
        match self {
            Self::Locked if !current.starts_with(['!', '*']) => diff.push(PASSWORD_PROPERTY, "not locked", "locked"),
            Self::Locked => {}
            Self::InitialHash(_) if !current.trim_start_matches(['!', '*']).is_empty() => {}
            Self::Hash(secret) | Self::InitialHash(secret) => {
                if reveal_hash(secret, user, system)? != current {
                    diff.push(PASSWORD_PROPERTY, Shown::Secret, Shown::Secret);
                }
            }
        }
        Ok(())
    }

    pub(in crate::kinds) fn apply(&self, user: &str, system: &dyn System) -> Result<()> {
        match self {
            Self::Locked => system.run_checked(&invoke(["usermod", "--lock", "--", user])?)?,
            Self::Hash(secret) | Self::InitialHash(secret) => {
                let data = PrivateData {
                    input: Some(format!("{user}:{}\n", reveal_hash(secret, user, system)?).into_bytes()),
                    ..PrivateData::default()
                };
                system.run_checked_with(&invoke(["chpasswd", "--encrypted"])?, &data)?
            }
        };
        Ok(())
    }
}

/// Returns the secret whose value is the hash of `password`.
pub(super) fn hash_of(password: &Secret, user: &str) -> Secret {
    Secret::from_source(SecretSource::PasswordHash(
        user.to_owned(),
        Box::new(password.source().clone()),
    ))
}

/// Returns the password hash that `secret` contains. Rejects a plain-text password. Also rejects text that would inject
/// fields or lines into the input of `chpasswd`.
fn reveal_hash(secret: &Secret, user: &str, system: &dyn ReadSystem) -> Result<String> {
    let value = system.reveal(secret.source())?;
    let hash = String::from_utf8_lossy(value.expose()).trim().to_owned();
    let unlocked = hash.trim_start_matches(['!', '*']);
    let is_hash = unlocked.starts_with('$') && unlocked.matches('$').count() >= 3;
    let is_lock = unlocked.is_empty() && !hash.is_empty();
    if (is_hash || is_lock) && hash.bytes().all(|byte| byte.is_ascii_graphic() && byte != b':') {
        return Ok(hash);
    }
    Err(Error::message(format!(
        "invalid password hash of user {user} in {}: expected a hash such as `$6$SALT$HASH`; create one with \
         `openssl passwd -6`, or use `.password(…)`",
        secret.source()
    )))
}
