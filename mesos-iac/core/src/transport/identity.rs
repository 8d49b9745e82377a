//! Reads the private key files that are used to log in.

use std::path::{Path, PathBuf};

use ssh_key::{PrivateKey, PublicKey};

use super::certificate::{Certificate, is_certificate_for};

/// Maximum size of a key file in bytes. Without a limit, a path such as `/dev/zero` would fill the memory.
const MAX_FILE_SIZE: u64 = 1024 * 1024;

/// A private key file.
pub(super) struct Identity {
    pub(super) path: PathBuf,
    /// Public key in wire format, if known. Identifies the key in the SSH agent.
    pub(super) public: Option<Vec<u8>>,
    /// Certificate for this key, read from `KEY-cert.pub`, where `KEY` is the path of the key file.
    pub(super) certificate: Option<Certificate>,
    /// Private key for libssh2, or the reason why the file cannot be used.
    pub(super) private: Result<String, String>,
}

impl Identity {
    /// Returns whether `blob` is this identity's public key, or a certificate for that key. `blob` comes from the SSH
    /// agent's key list.
    pub(super) fn matches_agent_key(&self, blob: &[u8]) -> bool {
        let public = self.public.as_deref();
        public.is_some_and(|public| public == blob || is_certificate_for(blob, public))
    }
}

/// Reads private key files. An unusable file is not an error here, because the SSH agent or another file may provide a
/// key.
///
/// This function blocks while it reads from disk.
pub(super) fn read(paths: &[PathBuf]) -> Vec<Identity> {
    paths
        .iter()
        .map(|path| {
            let private = read_text(path);
            let public = private.as_deref().ok().and_then(parse_public_key);
            let public = public.or_else(|| read_public_key_file(path));
            Identity {
                certificate: public.as_deref().and_then(|public| read_certificate(path, public)),
                public,
                private: private.and_then(|text| check_usable(&text).map(|()| text)),
                path: path.clone(),
            }
        })
        .collect()
}

fn read_text(path: &Path) -> Result<String, String> {
    use std::io::Read as _;
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_SIZE).read_to_string(&mut text))
        .map_err(|error| error.to_string())?;
    Ok(text)
}

/// Checks that libssh2 can use a private key without a passphrase.
fn check_usable(text: &str) -> Result<(), String> {
    const ENCRYPTED_MESSAGE: &str = "encrypted: a passphrase is required";
    if text.contains("-----BEGIN OPENSSH PRIVATE KEY-----") {
        return match PrivateKey::from_openssh(text.trim_start()) {
            Ok(key) if key.is_encrypted() => Err(ENCRYPTED_MESSAGE.to_owned()),
            // Accept the key even if the ssh-key crate cannot parse it, because libssh2 may support more key types.
            Ok(_) | Err(_) => Ok(()),
        };
    }
    if text.contains("-----BEGIN ENCRYPTED PRIVATE KEY-----") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(ENCRYPTED_MESSAGE.to_owned());
    }
    if text.contains("PRIVATE KEY-----") {
        return Ok(());
    }
    if PublicKey::from_openssh(text.trim()).is_ok() {
        return Err("a public key: its private key is not in the SSH agent".to_owned());
    }
    Err("not a private key".to_owned())
}

/// Extracts the public key from a private or public OpenSSH key file. As in OpenSSH, either kind of file can identify a
/// key in the SSH agent. A private key file needs no passphrase here, because its public part is never encrypted.
fn parse_public_key(text: &str) -> Option<Vec<u8>> {
    match PrivateKey::from_openssh(text.trim_start()) {
        Ok(key) => key.public_key().to_bytes().ok(),
        Err(_) => PublicKey::from_openssh(text.trim()).ok()?.to_bytes().ok(),
    }
}

/// Reads the public key that `ssh-keygen` writes next to the private key.
fn read_public_key_file(path: &Path) -> Option<Vec<u8>> {
    let text = read_text(&with_suffix(path, ".pub")).ok()?;
    PublicKey::from_openssh(text.trim()).ok()?.to_bytes().ok()
}

fn read_certificate(path: &Path, public: &[u8]) -> Option<Certificate> {
    let text = read_text(&certificate_path(path)).ok()?;
    Certificate::parse(&text, public)
}

/// Returns the path at which OpenSSH looks for the certificate of a key.
pub(super) fn certificate_path(key: &Path) -> PathBuf {
    with_suffix(key, "-cert.pub")
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
