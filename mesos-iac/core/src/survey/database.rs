//! The knowledge of the package manager, in one form for dpkg and rpm.

use super::disk::{Disk, Time};
use super::item::Permissions;
use super::names::ancestors;
use crate::words::LONGEST_PATH;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Package {
    pub(super) name: String,
    pub(super) source: String,
    /// True if every installation has the package.
    pub(super) is_essential: bool,
    /// True if most installers add the package.
    pub(super) is_usual: bool,
    pub(super) is_held: bool,
    pub(super) has_alternatives: bool,
    /// True if a script may disable the units of the package.
    pub(super) disables_units: bool,
    /// Time of the latest installation or upgrade.
    pub(super) unpacked: Time,
    /// Time of the first installation, if the log has it.
    pub(super) added: Option<Time>,
    /// True if the log shows that the package is older than the log.
    pub(super) is_older_than_log: bool,
    pub(super) depends: Vec<String>,
    pub(super) recommends: Vec<String>,
    pub(super) provides: Vec<String>,
}

/// A path that a package owns.
#[derive(Debug, Clone, Default)]
pub(super) struct OwnedPath {
    /// Index of the package.
    pub(super) package: usize,
    /// True if packages of several sources own the path.
    pub(super) is_shared: bool,
    pub(super) digest: Option<String>,
    pub(super) target: Option<String>,
    pub(super) permissions: Option<Permissions>,
    pub(super) origin: Origin,
    pub(super) is_optional: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Origin {
    #[default]
    Unpacked,
    Configuration,
    /// A script of the package has copied the file, by itself or with ucf.
    Copied,
    /// The package only claims the path.
    Ghost,
}

/// A time in which the package manager ran. Logs have only seconds, so the window has a certain core.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) possible: (Time, Time),
    pub(super) certain: (Time, Time),
}

#[derive(Debug, Default)]
pub(super) struct Database {
    pub(super) tool: &'static str,
    pub(super) packages: Vec<Package>,
    pub(super) paths: HashMap<String, OwnedPath>,
    /// The entries that packages own in the places for logs, queues and caches.
    pub(super) work_directories: HashSet<String>,
    pub(super) windows: Vec<Window>,
    /// Packages that a person has removed by name, with the time.
    pub(super) removed: BTreeMap<String, Time>,
    /// Paths that a diversion has moved away or filled.
    pub(super) diverted: HashSet<String>,
    pub(super) local_diversions: BTreeMap<String, String>,
    /// The words of all scripts, each with the first package that has it.
    pub(super) words: HashMap<String, usize>,
    /// The words of the scripts that create accounts.
    pub(super) account_words: HashMap<String, usize>,
    /// Links that scripts create, with their targets and packages.
    pub(super) scripted_links: BTreeMap<String, (String, usize)>,
    /// Units that scripts enable with `systemctl`, which leaves no record.
    pub(super) scripted_units: BTreeSet<String>,
    /// Files that scripts copy, with their sources and packages.
    scripted_copies: BTreeMap<String, (String, usize)>,
    real_directories: HashMap<String, String>,
}

impl Database {
    pub(super) fn new(tool: &'static str) -> Self {
        Self {
            tool,
            ..Self::default()
        }
    }

    /// Resolves the links above a path. A package may list `/bin/ls` for `/usr/bin/ls`.
    pub(super) fn real_path(&mut self, disk: &Disk, path: &str) -> String {
        // Only a damaged database has such a path, and each of its directories would take a level of recursion.
        if path.len() > LONGEST_PATH {
            return path.to_owned();
        }

        let Some((directory, name)) = path.rsplit_once('/').filter(|(directory, _)| !directory.is_empty()) else {
            return path.to_owned();
        };
        if !self.real_directories.contains_key(directory) {
            let real = disk
                .resolve(directory)
                .unwrap_or_else(|| self.real_path(disk, directory));
            self.real_directories.insert(directory.to_owned(), real);
        }
        [self.real_directories[directory].trim_end_matches('/'), "/", name].concat()
    }

    /// Records that a package owns a path.
    pub(super) fn own(&mut self, disk: &Disk, path: &str, package: usize) -> &mut OwnedPath {
        let path = self.real_path(disk, path);
        let owned = self.paths.entry(path).or_insert_with(|| OwnedPath {
            package,
            ..OwnedPath::default()
        });
        owned.is_shared |= self.packages[owned.package].source != self.packages[package].source;
        owned
    }

    pub(super) fn add_script(&mut self, package: usize, text: &str) {
        self.packages[package].has_alternatives |= text.contains("alternatives");
        let makes_accounts = ["adduser", "addgroup", "useradd", "groupadd"]
            .iter()
            .any(|tool| text.contains(tool));
        for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
            let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"/._-+@".contains(c);
            let words = line.split(is_separator).filter(|word| !word.is_empty());
            for word in words.map(|word| word.trim_end_matches('/')) {
                if !self.words.contains_key(word) {
                    self.words.insert(word.to_owned(), package);
                }
                if makes_accounts && !line.starts_with("echo") && !self.account_words.contains_key(word) {
                    self.account_words.insert(word.to_owned(), package);
                }
            }
            self.packages[package].disables_units |= line.contains("\"disable\"");
            if let Some((_, rest)) = line.split_once(" enable ").filter(|_| line.starts_with("systemctl ")) {
                self.scripted_units.extend(rest.split(' ').next().map(str::to_owned));
            }
            let mut operands = line.split_whitespace().filter(|word| !word.starts_with('-'));
            let is_literal = |word: &str| word.starts_with('/') && !word.contains(['$', '*', '"', ';']);
            if let (Some(program @ ("cp" | "ln")), Some(from), Some(to)) =
                (operands.next(), operands.next(), operands.next())
                && is_literal(from)
                && is_literal(to)
                && to.starts_with("/etc/")
            {
                let found = if program == "cp" {
                    &mut self.scripted_copies
                } else {
                    &mut self.scripted_links
                };
                found.insert(to.to_owned(), (from.to_owned(), package));
            }
        }
    }

    /// Gives the files that scripts have copied the digests of their sources.
    pub(super) fn add_scripted_copies(&mut self) {
        for (copy, (source, package)) in std::mem::take(&mut self.scripted_copies) {
            let Some(digest) = self.paths.get(&source).and_then(|owned| owned.digest.clone()) else {
                continue;
            };
            self.paths.entry(copy).or_insert(OwnedPath {
                package,
                digest: Some(digest),
                origin: Origin::Copied,
                is_optional: true,
                ..OwnedPath::default()
            });
        }
    }

    pub(super) fn index_of(&self, name: &str) -> Option<usize> {
        self.packages.iter().position(|package| package.name == name)
    }

    /// Returns whether a package has a path in or below a directory. Some packages do not list their directories.
    pub(super) fn has_paths_below(&self, directory: &str) -> bool {
        self.real_directories
            .values()
            .any(|used| super::names::is_at_or_below(directory, used))
    }

    /// Returns whether a script names a path.
    pub(super) fn mentions(&self, path: &str) -> bool {
        self.words.contains_key(path) || self.words.contains_key(super::names::file_name(path))
    }

    /// Returns the package to which a path or the nearest directory above it belongs.
    pub(super) fn find_provider(&self, path: &str) -> Option<usize> {
        for candidate in std::iter::once(path).chain(ancestors(path)) {
            match self.paths.get(candidate) {
                Some(owned) if !owned.is_shared => return Some(owned.package),
                // Many packages add files to `/etc/rsyslog.d`.
                Some(_) => {
                    let top = candidate.strip_prefix("/etc/")?.split('/').next()?;
                    return self.index_of(top.strip_suffix(".d").unwrap_or(top));
                }
                None if self.words.contains_key(candidate) && !super::known::is_frame(candidate) => {
                    return self.words.get(candidate).copied();
                }
                None => {}
            }
        }
        None
    }

    /// Returns `roots` and the packages that they need, each with the nearest root.
    pub(super) fn with_dependencies(&self, roots: &[usize], with_recommends: bool) -> BTreeMap<usize, usize> {
        let mut providers = HashMap::<&str, BTreeSet<usize>>::new();
        for (index, package) in self.packages.iter().enumerate() {
            for name in package.provides.iter().chain([&package.name]) {
                providers.entry(name).or_default().insert(index);
            }
        }
        let (mut found, mut queue) = (BTreeMap::new(), std::collections::VecDeque::new());
        queue.extend(roots.iter().map(|root| (*root, *root)));
        while let Some((index, root)) = queue.pop_front() {
            if found.contains_key(&index) {
                continue;
            }
            found.insert(index, root);
            let package = &self.packages[index];
            let names = package
                .depends
                .iter()
                .chain(package.recommends.iter().filter(|_| with_recommends));
            let needed = names.filter_map(|name| providers.get(name.as_str())).flatten();
            queue.extend(needed.map(|next| (*next, root)));
        }
        found
    }
}
