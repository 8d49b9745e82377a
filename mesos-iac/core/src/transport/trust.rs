//! Adds host keys to a known-hosts file after the user has verified each key's fingerprint.

use crate::os;
use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use super::error::TransportError;
use super::host_key::HostKey;
use super::known_hosts::{KnownHosts, KnownHostsError, entry_name};
use super::target::Target;

/// Adds `key` for the address and port of `target` to a known-hosts file. Returns `false` without writing if the file
/// already has the key for this target.
///
/// Creates the file with mode 0600 and its directory with mode 0700 if they are missing. Never removes a line. If a
/// host's key has changed, the user has to remove the old key.
///
/// # Errors
/// [`TransportError::Target`] for an invalid address, and [`TransportError::KnownHosts`] if the file cannot be read or
/// written.
pub fn append(file: &Path, target: &Target, key: &HostKey) -> Result<bool, TransportError> {
    target.validate()?;
    if KnownHosts::read(&[PathBuf::from(file)])?.lookup(target)?.contains(key) {
        return Ok(false);
    }
    append_line(file, &entry(target, key)).map_err(|error| KnownHostsError::Unwritable {
        file: file.to_owned(),
        why: error.to_string(),
    })?;
    Ok(true)
}

/// Returns the known-hosts line that [`append`] writes, without a line feed.
#[must_use]
pub fn entry(target: &Target, key: &HostKey) -> String {
    format!("{} {} {}", entry_name(target), key.key_type(), key.base64())
}

fn append_line(file: &Path, line: &str) -> io::Result<()> {
    if let Some(directory) = file.parent().filter(|directory| !directory.as_os_str().is_empty()) {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    }
    let mut file = OpenOptions::new()
        .read(true)
        .append(true)
        .create(true)
        .mode(0o600)
        .open(file)?;
    let mut text = String::new();
    if file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        let mut last = [0];
        file.read_exact(&mut last)?;
        if last != *b"\n" {
            text.push('\n');
        }
    }
    text.push_str(line);
    text.push('\n');
    // Write the line with a single call in append mode, so that concurrent runs don't mix their lines.
    file.write_all(text.as_bytes())?;
    os::sync_all(&file)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::super::host_key::tests::key;
    use super::super::target::tests::target;
    use super::*;

    /// A temporary directory, removed on drop.
    struct ScratchDirectory(PathBuf);

    impl ScratchDirectory {
        fn new(name: &str) -> Self {
            let path = std::env::temp_dir().join(format!("trust-{name}-{}", std::process::id()));
            fs::create_dir(&path).unwrap();
            Self(path)
        }
    }

    impl Drop for ScratchDirectory {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).ok();
        }
    }

    fn permission_bits(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn creates_a_private_file() {
        let scratch = ScratchDirectory::new("new");
        let file = scratch.0.join("a/.ssh/known_hosts");
        let target = target("zk1", "2001:DB8::1", 2222);
        let key = key("ssh-ed25519", 1);
        assert!(append(&file, &target, &key).unwrap());
        assert_eq!(permission_bits(&file), 0o600);
        assert_eq!(permission_bits(file.parent().unwrap()), 0o700);
        let text = fs::read_to_string(&file).unwrap();
        assert_eq!(text, format!("[2001:db8::1]:2222 ssh-ed25519 {}\n", key.base64()));
        let records = KnownHosts::read(&[file]).unwrap().lookup(&target).unwrap();
        records.verify(&target, &key).unwrap();
    }

    #[test]
    fn does_not_add_a_key_twice() {
        let scratch = ScratchDirectory::new("twice");
        let file = scratch.0.join("known_hosts");
        let target = target("zk1", "192.0.2.1", 22);
        assert!(append(&file, &target, &key("ssh-ed25519", 1)).unwrap());
        assert!(!append(&file, &target, &key("ssh-ed25519", 1)).unwrap());
        assert!(append(&file, &target, &key("ssh-rsa", 1)).unwrap());
        assert_eq!(fs::read_to_string(&file).unwrap().lines().count(), 2);
    }

    #[test]
    fn adds_missing_line_feed_before_the_new_key() {
        let scratch = ScratchDirectory::new("feed");
        let file = scratch.0.join("known_hosts");
        fs::write(&file, "# mine").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
        let target = target("zk1", "192.0.2.1", 22);
        append(&file, &target, &key("ssh-ed25519", 1)).unwrap();
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.starts_with("# mine\n192.0.2.1 ssh-ed25519 ") && text.ends_with('\n'));
        assert_eq!(permission_bits(&file), 0o644);
    }

    #[test]
    fn rejects_an_address_with_a_line_feed() {
        let scratch = ScratchDirectory::new("name");
        let file = scratch.0.join("known_hosts");
        let target = target("zk1", "192.0.2.1\n* ssh-ed25519 AAAA", 22);
        assert!(append(&file, &target, &key("ssh-ed25519", 1)).is_err());
        assert!(!file.exists());
    }

    #[test]
    fn unwritable_file_is_an_error() {
        let target = target("zk1", "192.0.2.1", 22);
        for file in ["/dev/null/known_hosts", "/proc/known_hosts", "/"] {
            let error = append(Path::new(file), &target, &key("ssh-ed25519", 1)).unwrap_err();
            assert_eq!(error.kind(), "known-hosts", "{file}");
        }
    }
}
