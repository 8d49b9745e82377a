//! Queries rpm's database of installed packages.

use super::sqlite::{Row, Sqlite, read_big_endian};
use super::{Result, version};
use crate::model::{Ended, Output, PackageRequest, SystemError};
use crate::sort::OrderBy as _;
use crate::system::local::cache::DerivedCache;
use crate::system::local::convert::{command, path};
use crate::system::local::process::Call;
use crate::system::local::proxies::read_proxy_variables;
use crate::system::local::root::Root;
use std::sync::Arc;
use std::time::Duration;

const DATABASE_DIRECTORIES: [&str; 3] = ["/usr/lib/sysimage/rpm", "/var/lib/rpm", "/usr/share/rpm"];

/// The name of the main database file in each format: `SQLite`, ndb and Berkeley DB.
const DATABASE_FILES: [&str; 3] = [SQLITE_FILE, "Packages.db", "Packages"];
const SQLITE_FILE: &str = "rpmdb.sqlite";

/// Number of bytes to read from the start of a package header. These bytes nearly always contain the name, version and
/// architecture.
const HEADER_START_BYTES: usize = 4096;

/// Timeout for rpm. It is long, because rpm waits for other programs' transactions.
const TIMEOUT: Duration = Duration::from_secs(600);
const MAX_OUTPUT_BYTES: usize = 256 * 1024 * 1024;

/// One version of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Package {
    pub(super) name: String,
    pub(super) arch: String,
    pub(super) version: String,
}

/// Cached view of the rpm database, reloaded whenever the database changes.
#[derive(Debug)]
pub(super) struct Database {
    root: Arc<Root>,
    file: String,
    packages: DerivedCache<Vec<Package>>,
    /// Cached rpm output that lists the capabilities (names that packages provide). Each line has a capability, its
    /// version, and the package that provides it.
    capabilities: DerivedCache<String>,
}

impl Database {
    /// Locates the host's rpm database, if it exists.
    pub(super) fn find(root: &Arc<Root>) -> Option<Self> {
        let candidates = DATABASE_FILES.map(|file| DATABASE_DIRECTORIES.map(|directory| format!("{directory}/{file}")));
        Some(Self {
            file: candidates.into_iter().flatten().find(|file| root.has_content(file))?,
            root: Arc::clone(root),
            packages: DerivedCache::default(),
            capabilities: DerivedCache::default(),
        })
    }

    pub(super) fn packages(&self) -> Result<Arc<Vec<Package>>> {
        let read = || self.list_from_sqlite().map_or_else(|| self.list_with_rpm(), Ok);
        self.packages.get(&self.root, &database_and_log_paths(&self.file), read)
    }

    /// Returns the installed versions of a package, oldest first. `name` is `NAME` or `NAME.ARCH`. Kernel packages can
    /// have several versions installed.
    pub(super) fn versions(&self, name: &str) -> Result<Vec<String>> {
        let packages = self.packages()?;
        let named = packages
            .iter()
            .filter(|package| is_named(&package.name, &package.arch, name));
        let mut versions: Vec<String> = named.map(|package| package.version.clone()).collect();
        versions.order_by(|left, right| version::compare(left, right));
        Ok(versions)
    }

    /// Returns whether a package is installed under exactly this name, and in the requested version.
    pub(super) fn is_installed(&self, name: &str, requested: Option<&str>) -> Result<bool> {
        Ok(self
            .versions(name)?
            .iter()
            .any(|actual| version::satisfies(actual, requested)))
    }

    /// Returns the name of an installed package that provides the capability or file in `request`. A package does not
    /// count as the provider of its own name.
    pub(super) fn provider(&self, request: &PackageRequest) -> Result<Option<String>> {
        let requested = request.version.as_deref();
        if request.name.starts_with('/') {
            let output = self.run_rpm(&["--query", "--queryformat", "%{NAME}\n", "--whatprovides", &request.name])?;
            let names = String::from_utf8_lossy(&output.stdout);
            return Ok(match names.lines().next().filter(|_| output.ended == Ended::Exit(0)) {
                Some(name) if self.is_installed(name, requested)? => Some(name.to_owned()),
                _ => None,
            });
        }
        let capabilities = self.capabilities()?;
        let providers = capabilities.lines().filter_map(|line| {
            let (version, name) = line.strip_prefix(&request.name)?.strip_prefix('\t')?.split_once('\t')?;
            (name != request.name && version::satisfies(version, requested)).then_some(name)
        });
        Ok(providers.min().map(str::to_owned))
    }

    /// Returns whether several versions of a package may be installed at the same time, as for kernels.
    pub(super) fn allows_several_versions(&self, name: &str) -> Result<bool> {
        // Recognize kernels by name: `kernel…` on most systems, and `linux` or `linux-FLAVOR` on Photon OS.
        if name.starts_with("kernel") || name.split('-').next() == Some("linux") {
            return Ok(true);
        }
        let is_marker = |line: &&str| line.starts_with("installonlypkg(") || line.starts_with("multiversion(");
        Ok(self
            .capabilities()?
            .lines()
            .filter(is_marker)
            .any(|line| line.rsplit('\t').next() == Some(name)))
    }

    /// Fails if an unfinished upgrade left two versions of a package in the database, because the installed files could
    /// belong to either version. Packages that allow several versions, such as kernels, are exempt.
    pub(super) fn reject_duplicates(&self, name: &str) -> Result<()> {
        for package in self
            .packages()?
            .iter()
            .filter(|package| is_named(&package.name, &package.arch, name))
        {
            let versions = self.versions(&format!("{}.{}", package.name, package.arch))?;
            if versions.len() > 1 && !self.allows_several_versions(&package.name)? {
                return Err(SystemError::Other(format!(
                    "an unfinished upgrade left several versions of {name} in rpm's database: {}; remove the old one \
                     with `dnf remove --duplicates` or `rpm --erase --noscripts NAME-VERSION`",
                    versions.join(", ")
                )));
            }
        }
        Ok(())
    }

    fn capabilities(&self) -> Result<Arc<String>> {
        let format = "[%{PROVIDENAME}\t%{PROVIDEVERSION}\t%{=NAME}\n]";
        let read = || self.run_rpm_checked(&["--query", "--all", "--queryformat", format]);
        self.capabilities
            .get(&self.root, &database_and_log_paths(&self.file), read)
    }

    /// Lists the files of the named packages. Skips packages that are not installed. `selection` is `--list` or
    /// `--configfiles`.
    pub(super) fn files(&self, selection: &str, names: &[String]) -> Result<Vec<String>> {
        let mut arguments = vec!["--query", selection];
        for name in names {
            arguments.extend(self.is_installed(name, None)?.then_some(name.as_str()));
        }
        if arguments.last() == Some(&selection) {
            return Ok(Vec::new());
        }
        let listing = self.run_rpm_checked(&arguments)?;
        Ok(listing
            .lines()
            .filter(|line| line.starts_with('/'))
            .map(str::to_owned)
            .collect())
    }

    /// Runs rpm, requires success, and returns its output.
    pub(super) fn run_rpm_checked(&self, arguments: &[&str]) -> Result<String> {
        let output = self.run_rpm(arguments)?;
        // rpm exits with 0 even if it cannot open the database. So the call also counts as failed if rpm prints an
        // error and no regular output.
        if output.ended != Ended::Exit(0) || output.stdout.is_empty() && output.stderr.starts_with(b"error:") {
            let command = command(["rpm"].iter().chain(arguments.iter().take(2)).copied())?;
            return Err(Call::new(&command, TIMEOUT).exit_error(&output));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn run_rpm(&self, arguments: &[&str]) -> Result<Output> {
        if self.root.place().is_some() {
            return Err(SystemError::Unknowable {
                system: "a host that isn't running".into(),
                what: "the content of rpm's database".into(),
            });
        }
        // In queries, skip the digest and signature checks of each package header. These checks would take most of the
        // query's time.
        let unverified = ["--nodigest", "--nosignature"]
            .iter()
            .filter(|_| arguments.contains(&"--query"));
        let command = command(["rpm"].iter().chain(unverified).chain(arguments).copied())?;
        let proxies = read_proxy_variables(&self.root)?;
        let mut call = Call::new(&command, TIMEOUT);
        call.environment
            .extend(proxies.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        call.kept = MAX_OUTPUT_BYTES;
        call.run()
    }

    fn list_from_sqlite(&self) -> Option<Vec<Package>> {
        let sqlite = open_sqlite(&self.root, &self.file)?;
        let read = |max_bytes| sqlite.rows("Packages", max_bytes, parse_header);
        read(HEADER_START_BYTES).or_else(|| read(4 * HEADER_START_BYTES))
    }

    fn list_with_rpm(&self) -> Result<Vec<Package>> {
        let format = "%{NAME} %{ARCH} %|EPOCH?{%{EPOCH}:}|%{VERSION}-%{RELEASE}\n";
        let listing = self.run_rpm_checked(&["--query", "--all", "--queryformat", format])?;
        let packages = listing.lines().filter_map(|line| {
            let mut words = line.split(' ');
            Some(Package::new(words.next()?, words.next()?, words.next()?))
        });
        Ok(packages.collect())
    }
}

impl Package {
    pub(super) fn new(name: &str, arch: &str, version: &str) -> Self {
        Self {
            name: name.to_owned(),
            arch: arch.to_owned(),
            version: version::strip_zero_epoch(version),
        }
    }
}

/// Returns whether `requested` equals `name`, or `name` and `arch` joined by a dot.
pub(super) fn is_named(name: &str, arch: &str, requested: &str) -> bool {
    requested == name || requested.rsplit_once('.') == Some((name, arch))
}

/// Returns the paths of an `SQLite` file and its write-ahead log.
pub(super) fn database_and_log_paths(file: &str) -> [String; 2] {
    [file.to_owned(), format!("{file}-wal")]
}

pub(super) fn open_sqlite(root: &Root, file: &str) -> Option<Sqlite> {
    let [file, log] = database_and_log_paths(file);
    let log = root.read(&path(log).ok()?).ok()?.unwrap_or_default();
    Sqlite::new(root.open_file(&path(file).ok()?).ok()??, log)
}

/// Parses a package header. A header consists of two 4-byte counts, an index with 16 bytes per field, and the values of
/// the fields. A numeric tag identifies each field.
fn parse_header(row: &Row) -> Option<Package> {
    const NAME_TAG: usize = 1000;
    const VERSION_TAG: usize = 1001;
    const RELEASE_TAG: usize = 1002;
    const EPOCH_TAG: usize = 1003;
    const ARCH_TAG: usize = 1022;
    let header = row.bytes(1)?;
    let (index, values) = header
        .get(8..)?
        .split_at_checked(read_big_endian(header, 0, 4)?.checked_mul(16)?)?;
    let offset = |tag| {
        let entry = index
            .chunks(16)
            .find(|entry| read_big_endian(entry, 0, 4) == Some(tag))?;
        read_big_endian(entry, 8, 4)
    };
    let text_at = |offset: usize| {
        std::ffi::CStr::from_bytes_until_nul(values.get(offset..)?)
            .ok()?
            .to_str()
            .ok()
    };
    let epoch = offset(EPOCH_TAG).map_or(Some(0), |offset| read_big_endian(values, offset, 4))?;
    let version = format!(
        "{epoch}:{}-{}",
        text_at(offset(VERSION_TAG)?)?,
        text_at(offset(RELEASE_TAG)?)?
    );
    // rpm stores each signing key as a package that has no architecture. Use `(none)` in that case, as rpm does.
    let arch = offset(ARCH_TAG).map_or(Some("(none)"), text_at)?;
    Some(Package::new(text_at(offset(NAME_TAG)?)?, arch, &version))
}
