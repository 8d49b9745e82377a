use super::cache::{FileFingerprint, file_fingerprint};
use super::convert::{join, path};
use super::dpkg_status::{PackageRecord, PackageState, Packages};
use super::root::{Root, TrailingLink};
use crate::model::SystemError;
use crate::words::AbsPath;
use std::sync::{Arc, Mutex, PoisonError};

type Result<T> = std::result::Result<T, SystemError>;

const STATUS_FILE: &str = "/var/lib/dpkg/status";
const JOURNAL_DIRECTORY: &str = "/var/lib/dpkg/updates";

/// A cached view of dpkg's database. The database is read again when it has changed.
#[derive(Debug)]
pub(super) struct Dpkg {
    root: Arc<Root>,
    cached: Mutex<Option<(DatabaseFingerprint, Arc<Packages>)>>,
}

/// Fingerprints of dpkg's status file and journal directory. The journal files need no fingerprints: dpkg renames each
/// new file into place, which changes the directory's fingerprint.
type DatabaseFingerprint = (FileFingerprint, FileFingerprint);

impl Dpkg {
    pub(super) const fn new(root: Arc<Root>) -> Self {
        Self {
            root,
            cached: Mutex::new(None),
        }
    }

    /// Returns the record of a package, or `None` if it is unknown.
    pub(super) fn record(&self, name: &str) -> Result<Option<PackageRecord>> {
        Ok(self.packages()?.find(name).cloned())
    }

    /// Returns the version of a package, or `None` if it isn't fully installed.
    pub(super) fn version(&self, name: &str) -> Result<Option<String>> {
        let packages = self.packages()?;
        let installed = packages
            .find(name)
            .filter(|record| record.state == PackageState::Installed);
        Ok(installed.map(|record| record.version.clone()))
    }

    /// Returns an installed package that provides the virtual package `name`. If `version` is given, the package must
    /// provide exactly that version.
    pub(super) fn provider(&self, name: &str, version: Option<&str>) -> Result<Option<String>> {
        Ok(self.packages()?.find_provider(name, version).map(str::to_owned))
    }

    pub(super) fn is_held(&self, name: &str) -> Result<bool> {
        Ok(self.packages()?.has_status(name, "hold"))
    }

    /// Returns whether the configuration files of a removed package are still on the host.
    pub(super) fn has_residual_config(&self, name: &str) -> Result<bool> {
        Ok(self.packages()?.has_status(name, "config-files"))
    }

    /// Returns the native architecture, such as `amd64`.
    pub(super) fn architecture(&self) -> Result<Option<String>> {
        Ok(self.packages()?.native_architecture().map(str::to_owned))
    }

    /// Returns the sorted names of packages with an interrupted installation.
    pub(super) fn unfinished_packages(&self) -> Result<Vec<String>> {
        Ok(self
            .packages()?
            .unfinished_packages()
            .into_iter()
            .map(str::to_owned)
            .collect())
    }

    /// Returns the packages that dpkg began to unpack, but did not finish.
    pub(super) fn broken_packages(&self) -> Result<Vec<String>> {
        let packages = self.packages()?;
        let is_broken = |name: &&str| {
            packages
                .find(name)
                .is_some_and(|record| record.state == PackageState::Broken)
        };
        Ok(packages
            .unfinished_packages()
            .into_iter()
            .filter(is_broken)
            .map(str::to_owned)
            .collect())
    }

    fn packages(&self) -> Result<Arc<Packages>> {
        let (status, journal) = (path(STATUS_FILE)?, path(JOURNAL_DIRECTORY)?);
        let stamp = (self.fingerprint_of(&status)?, self.fingerprint_of(&journal)?);
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((cached_stamp, packages)) = &*cached
            && *cached_stamp == stamp
        {
            return Ok(Arc::clone(packages));
        }
        let Some(content) = self.root.read(&status)? else {
            return Err(SystemError::Unsupported {
                what: "a package database".into(),
                why: "packages require dpkg or rpm".into(),
            });
        };
        let mut parts = vec![content];
        let names = self.root.list(&journal)?.unwrap_or_default();
        for name in names
            .iter()
            .filter(|name| name.bytes().all(|byte| byte.is_ascii_digit()))
        {
            let entry = join(&journal, name)?;
            parts.extend(self.root.read(&entry)?);
        }
        let packages = Arc::new(Packages::parse(parts.iter().map(Vec::as_slice)));
        *cached = Some((stamp, Arc::clone(&packages)));
        drop(cached);
        Ok(packages)
    }

    fn fingerprint_of(&self, path: &AbsPath) -> Result<FileFingerprint> {
        let dir_entry = self.root.look_up_to_read(path, TrailingLink::Follow)?;
        Ok(dir_entry
            .and_then(|dir_entry| dir_entry.stat)
            .as_ref()
            .map(file_fingerprint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_database_again_after_changes() {
        let directory = tempfile::tempdir().unwrap();
        let dpkg = || Dpkg::new(Arc::new(Root::below(directory.path()).unwrap()));
        assert!(matches!(dpkg().version("mesos"), Err(SystemError::Unsupported { .. })));
        let database = directory.path().join("var/lib/dpkg");
        std::fs::create_dir_all(database.join("updates")).unwrap();
        let stanza = |version: &str, state: &str| {
            format!("Package: mesos\nStatus: install ok {state}\nArchitecture: amd64\nVersion: {version}\n\n")
        };
        std::fs::write(database.join("status"), stanza("1.10", "installed")).unwrap();
        let dpkg = dpkg();
        assert_eq!(dpkg.version("mesos").unwrap().as_deref(), Some("1.10"));
        std::fs::write(database.join("status"), stanza("1.11.0", "unpacked")).unwrap();
        assert_eq!(dpkg.version("mesos").unwrap(), None);
        assert_eq!(dpkg.unfinished_packages().unwrap(), ["mesos"]);
        std::fs::write(database.join("updates/tmp.i"), "garbage").unwrap();
        std::fs::write(database.join("updates/0001"), stanza("1.11.1", "half-configured")).unwrap();
        std::fs::write(database.join("updates/0002"), stanza("1.11.1", "installed")).unwrap();
        assert_eq!(dpkg.version("mesos").unwrap().as_deref(), Some("1.11.1"));
        assert!(dpkg.unfinished_packages().unwrap().is_empty());
    }
}
