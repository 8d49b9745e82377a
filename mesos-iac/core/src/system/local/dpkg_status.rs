//! Parses dpkg's package database.

use crate::sort::OrderBy as _;
use std::collections::{BTreeMap, HashMap};

/// A package in dpkg's database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageRecord {
    /// Architecture, or `all` for architecture-independent packages.
    pub architecture: String,
    /// Version on disk. For a removed package, the version that was last installed.
    pub version: String,
    /// Installation state.
    pub state: PackageState,
}

/// Installation state of a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageState {
    /// The package is fully installed.
    Installed,
    /// The installation was interrupted, for example before the package was configured. `dpkg --configure -a` may
    /// finish the installation.
    Unfinished,
    /// The package is broken and must be installed again.
    Broken,
    /// The package isn't installed. Its configuration files may still exist.
    Absent,
}

/// The parsed content of dpkg's package database.
#[derive(Debug, Default)]
pub(super) struct Packages {
    names: HashMap<String, Vec<PackageRecord>>,
    /// The `Provides` field of each installed package, by package name and architecture.
    provided: BTreeMap<(String, String), String>,
    /// The `Status` field of each package that is held, or that was removed but still has configuration files. The key
    /// is the package's name and architecture.
    special: BTreeMap<(String, String), String>,
    native: Option<String>,
}

impl Packages {
    /// Parses `parts`, which holds the status file and then the journal files, oldest first. Later records replace
    /// earlier ones.
    pub(super) fn parse<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut packages = Self::default();
        for part in parts {
            let mut stanza = Stanza::default();
            for line in part.split(|byte| *byte == b'\n') {
                if line.is_empty() {
                    packages.add(&stanza);
                    stanza = Stanza::default();
                } else {
                    stanza.parse_line(line);
                }
            }
            packages.add(&stanza);
        }
        // Take the native architecture from the package `dpkg`, which is always native.
        packages.native = packages
            .names
            .get("dpkg")
            .and_then(|records| records.iter().find(|record| record.state != PackageState::Absent))
            .map(|record| record.architecture.clone());
        packages
    }

    fn add(&mut self, stanza: &Stanza<'_>) {
        if stanza.name.is_empty() {
            return;
        }
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let key = (text(stanza.name), text(stanza.architecture));
        if !stanza.provides.is_empty() && parse_state(stanza.status) == PackageState::Installed {
            self.provided.insert(key.clone(), text(stanza.provides));
        } else {
            self.provided.remove(&key);
        }
        let record = PackageRecord {
            architecture: text(stanza.architecture),
            version: text(stanza.version),
            state: parse_state(stanza.status),
        };
        if stanza.status.starts_with(b"hold ") || stanza.status.ends_with(b" config-files") {
            self.special.insert(key, text(stanza.status));
        } else {
            self.special.remove(&key);
        }
        let records = self.names.entry(text(stanza.name)).or_default();
        match records
            .iter_mut()
            .find(|known| known.architecture == record.architecture)
        {
            Some(known) => *known = record,
            None => records.push(record),
        }
    }

    /// Returns the record of a package. `name` may end in `:architecture`. Without that suffix, several records may
    /// match. Installed packages then take precedence, and the native architecture breaks a tie.
    pub(super) fn find(&self, name: &str) -> Option<&PackageRecord> {
        let (name, requested) = name
            .split_once(':')
            .map_or((name, None), |(name, requested)| (name, Some(requested)));
        let records = self.names.get(name)?;
        match requested {
            Some("any") | None => {}
            Some(requested) => {
                let is_requested = |record: &&PackageRecord| {
                    let is_native = requested == "native" || Some(requested) == self.native.as_deref();
                    record.architecture == requested || (is_native && self.is_native(record))
                };
                return records.iter().find(is_requested);
            }
        }
        // Prefer an installed package. Break ties in favor of the native architecture.
        records
            .iter()
            .min_by_key(|record| (record.state == PackageState::Absent, !self.is_native(record)))
    }

    /// Returns an installed package that provides the virtual package `name`. If `version` is given, the package must
    /// provide exactly that version.
    pub(super) fn find_provider(&self, name: &str, version: Option<&str>) -> Option<&str> {
        let name = name.split(':').next().unwrap_or_default();
        let provides = |relation: &str| {
            let (provided, provided_version) = relation.split_once('(').unwrap_or((relation, ""));
            let provided_version = provided_version.trim_matches(['=', ')', ' ']);
            provided.trim() == name && version.is_none_or(|version| version == provided_version)
        };
        let mut providers = self.provided.iter();
        let ((provider, _), _) = providers.find(|(_, relations)| relations.split(',').any(provides))?;
        Some(provider)
    }

    /// Returns whether the `Status` field of a package contains `word`. `word` must be `hold` or `config-files`.
    pub(super) fn has_status(&self, name: &str, word: &str) -> bool {
        let base = name.split(':').next().unwrap_or_default();
        let key = self
            .find(name)
            .map(|record| (base.to_owned(), record.architecture.clone()));
        let status = key.and_then(|key| self.special.get(&key));
        status.is_some_and(|status| status.split(' ').any(|part| part == word))
    }

    /// Returns the native architecture.
    pub(super) fn native_architecture(&self) -> Option<&str> {
        self.native.as_deref()
    }

    fn is_native(&self, record: &PackageRecord) -> bool {
        record.architecture == "all" || Some(&record.architecture) == self.native.as_ref()
    }

    /// Returns the sorted names of packages with an interrupted installation.
    pub(super) fn unfinished_packages(&self) -> Vec<&str> {
        let is_unfinished =
            |record: &PackageRecord| matches!(record.state, PackageState::Unfinished | PackageState::Broken);
        let packages = self
            .names
            .iter()
            .filter(|(_, records)| records.iter().any(is_unfinished));
        let mut names: Vec<&str> = packages.map(|(name, _)| name.as_str()).collect();
        names.order();
        names
    }
}

/// The relevant fields of one package entry (stanza) in dpkg's status file.
#[derive(Debug, Default)]
struct Stanza<'a> {
    name: &'a [u8],
    architecture: &'a [u8],
    version: &'a [u8],
    status: &'a [u8],
    provides: &'a [u8],
}

impl<'a> Stanza<'a> {
    fn parse_line(&mut self, line: &'a [u8]) {
        // Match on the first letter, to skip the many irrelevant lines quickly.
        let (field, label): (&mut &[u8], &[u8]) = match line.first() {
            Some(b'P' | b'p') if matches!(line.get(1), Some(b'r' | b'R')) => (&mut self.provides, b"Provides:"),
            Some(b'P' | b'p') => (&mut self.name, b"Package:"),
            Some(b'A' | b'a') => (&mut self.architecture, b"Architecture:"),
            Some(b'V' | b'v') => (&mut self.version, b"Version:"),
            Some(b'S' | b's') => (&mut self.status, b"Status:"),
            _ => return,
        };
        if let Some((start, value)) = line.split_at_checked(label.len())
            && start.eq_ignore_ascii_case(label)
        {
            *field = value.trim_ascii();
        }
    }
}

/// Parses a `Status` field, which has three words: desired action, error flag and state.
fn parse_state(status: &[u8]) -> PackageState {
    let mut words = status.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let (_action, flag, progress) = (words.next(), words.next(), words.next());
    match (flag, progress) {
        (_, None | Some(b"not-installed" | b"config-files")) => PackageState::Absent,
        (Some(b"ok"), Some(b"installed")) => PackageState::Installed,
        (Some(b"ok"), Some(b"half-installed")) => PackageState::Broken,
        (Some(b"ok"), _) => PackageState::Unfinished,
        _ => PackageState::Broken,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_STATUS_FILE: &str = "\
Package: dpkg
Status: install ok installed
Priority: required
Architecture: amd64
Version: 1.21.22
Description: Debian package management system
 This package provides
 .
 Package: not-a-package

Package: libc6
Status: install ok installed
Architecture: i386
Multi-Arch: same
Version: 2.36-9+deb12u9

Package: libc6
Status: install ok installed
Architecture: amd64
Multi-Arch: same
Version: 2.36-9+deb12u10

Package: mesos
Status: hold ok installed
Architecture: amd64
Version: 1.11.0-2.0.1

Package: gone
Status: deinstall ok config-files
Architecture: all
Version: 1

Package: selected
Status: install ok not-installed
Architecture: all

Package: zookeeperd
Status: install ok half-configured
Architecture: all
Version: 3.8.0-11+deb12u2

Package: broken
Status: install reinstreq half-installed
Architecture: all
Version: 1

Package: steam
Status: install ok installed
Architecture: i386
Version: 1:1.0";

    fn version_and_state(packages: &Packages, name: &str) -> Option<(String, PackageState)> {
        packages.find(name).map(|record| (record.version.clone(), record.state))
    }

    #[test]
    fn distinguishes_package_states() {
        let packages = Packages::parse([SAMPLE_STATUS_FILE.as_bytes()]);
        let version = |name| version_and_state(&packages, name).unwrap();
        assert_eq!(version("mesos"), ("1.11.0-2.0.1".into(), PackageState::Installed));
        assert_eq!(version("gone").1, PackageState::Absent);
        assert_eq!(version("selected").1, PackageState::Absent);
        assert_eq!(version("zookeeperd").1, PackageState::Unfinished);
        assert_eq!(version("broken").1, PackageState::Broken);
        assert_eq!(packages.unfinished_packages(), ["broken", "zookeeperd"]);
        assert_eq!(version_and_state(&packages, "not-a-package"), None);
    }

    #[test]
    fn prefers_the_native_architecture() {
        let packages = Packages::parse([SAMPLE_STATUS_FILE.as_bytes()]);
        let version = |name| version_and_state(&packages, name).map(|(version, _)| version);
        assert_eq!(version("libc6").as_deref(), Some("2.36-9+deb12u10"));
        assert_eq!(version("libc6:i386").as_deref(), Some("2.36-9+deb12u9"));
        assert_eq!(version("libc6:amd64").as_deref(), Some("2.36-9+deb12u10"));
        assert_eq!(version("libc6:arm64"), None);
        assert_eq!(version("steam").as_deref(), Some("1:1.0"));
        assert_eq!(version("gone:amd64").as_deref(), Some("1"));
    }

    #[test]
    fn journal_overrides_the_status_file() {
        let journal =
            "Package: zookeeperd\nStatus: install ok installed\nArchitecture: all\nVersion: 3.8.0-11+deb12u3\n";
        let packages = Packages::parse([SAMPLE_STATUS_FILE.as_bytes(), journal.as_bytes()]);
        let (version, state) = version_and_state(&packages, "zookeeperd").unwrap();
        assert_eq!((version.as_str(), state), ("3.8.0-11+deb12u3", PackageState::Installed));
        assert_eq!(packages.unfinished_packages(), ["broken"]);
    }

    #[test]
    fn finds_installed_providers() {
        let status = |state: &str| {
            format!(
                "Package: libcurl4t64\nStatus: install ok {state}\nArchitecture: amd64\nVersion: 8.14.1\n\
                 Provides: libcurl4 (= 8.14.1-2), curl-library\n"
            )
        };
        let (installed, removed) = (status("installed"), status("config-files"));
        let packages = Packages::parse([installed.as_bytes()]);
        for (name, version, provider) in [
            ("libcurl4", None, Some("libcurl4t64")),
            ("libcurl4:amd64", None, Some("libcurl4t64")),
            ("libcurl4", Some("8.14.1-2"), Some("libcurl4t64")),
            ("libcurl4", Some("8.14.1"), None),
            ("curl-library", None, Some("libcurl4t64")),
            ("curl-library", Some("1"), None),
            ("libcurl", None, None),
        ] {
            assert_eq!(packages.find_provider(name, version), provider, "{name} {version:?}");
        }
        let packages = Packages::parse([installed.as_bytes(), removed.as_bytes()]);
        assert_eq!(packages.find_provider("libcurl4", None), None);
    }

    #[test]
    fn removed_architecture_hides_no_provider() {
        let status = "Package: libcurl4t64\nStatus: install ok installed\nArchitecture: amd64\nProvides: libcurl4\n\n\
                      Package: libcurl4t64\nStatus: deinstall ok config-files\nArchitecture: i386\n";
        let packages = Packages::parse([status.as_bytes()]);
        assert_eq!(packages.find_provider("libcurl4", None), Some("libcurl4t64"));
    }

    #[test]
    fn ignores_damaged_records() {
        for text in [
            "",
            "\n\n\n",
            "Package:\nStatus: install ok installed\n",
            "\u{0}\u{1}",
            ": :\nVersion: 1",
        ] {
            assert!(Packages::parse([text.as_bytes()]).names.is_empty(), "{text:?}");
        }
    }
}
