//! Detects conflicts in which two apt source files configure the same repository differently. Such a conflict makes
//! every apt command fail.

use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;
use std::collections::BTreeMap;

const SOURCES_DIRECTORY: &str = "/etc/apt/sources.list.d";

/// Options that must have the same value in all entries for a repository. apt rejects the entries otherwise.
const MUST_MATCH_OPTIONS: [&str; 2] = ["trusted", "check-valid-until"];

/// An entry in an apt source file.
#[derive(Debug, PartialEq)]
struct SourceEntry {
    /// The URI and the suite of the repository. The URI always ends in a slash, because apt appends a missing slash
    /// before it compares URIs.
    repository: (String, String),
    /// The options of the entry, such as `signed-by`. Their names are converted to lower case.
    options: BTreeMap<String, String>,
}

/// Checks that a managed source file does not conflict with the host's other source files. `own` is the path of the
/// managed file, and `text` is its content.
///
/// # Errors
/// Another file configures the same repository with a different key or different options.
pub(super) fn reject_conflicts(system: &dyn ReadSystem, own: &AbsPath, text: &str) -> Result<()> {
    let directory = AbsPath::new(SOURCES_DIRECTORY)?;
    let mut files = vec![(AbsPath::new("/etc/apt/sources.list")?, None)];
    for name in system.list(&directory)?.unwrap_or_default() {
        let path = directory.join(&name)?;
        if path != *own && is_read_by_apt(&name) {
            files.push((path, None));
        }
    }
    files.push((own.clone(), Some(text.to_owned())));
    // Use the same order as apt: `sources.list` stays first, and the other files follow alphabetically.
    files[1..].order();
    let mut sources = Vec::new();
    for (path, text) in files {
        let text = match text {
            Some(text) => text,
            None => String::from_utf8_lossy(&system.read(&path)?.unwrap_or_default()).into_owned(),
        };
        let found = match path.as_str().ends_with(".sources") {
            true => parse_sources_format(&text),
            false => parse_list_format(&text),
        };
        sources.extend(found.into_iter().map(|source| (path.clone(), source)));
    }
    match find_conflict(own, &sources) {
        Some(reason) => Err(Error::message(reason)),
        None => Ok(()),
    }
}

/// Returns whether apt reads a file with this name in `sources.list.d`.
fn is_read_by_apt(name: &str) -> bool {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    [".list", ".sources"].iter().any(|end| name.ends_with(end)) && name.chars().all(is_valid)
}

/// Describes the first conflict between an entry in the managed file (at the path `own`) and an entry in another file.
fn find_conflict(own: &AbsPath, sources: &[(AbsPath, SourceEntry)]) -> Option<String> {
    for (index, (file, source)) in sources.iter().enumerate() {
        let earlier = sources[..index].iter();
        for (other_file, other) in earlier.filter(|(_, other)| other.repository == source.repository) {
            if (file == own) == (other_file == own) {
                continue;
            }
            let (conflicting_file, conflicting_options) = match file == own {
                true => (other_file, &other.options),
                false => (file, &source.options),
            };
            let (uri, suite) = &source.repository;
            let removal = match conflicting_file.as_str().starts_with(SOURCES_DIRECTORY) {
                true => format!("declare `file(\"{conflicting_file}\").absent()`"),
                false => "remove it there".to_owned(),
            };
            let rejection = |reason: String, hint: String| {
                format!(
                    "cannot use {uri} {suite}: {conflicting_file} configures the same repository {reason}, which \
                     apt rejects; {removal}{hint}"
                )
            };
            let key = |source: &SourceEntry| source.options.get("signed-by").cloned();
            // The entry `other` comes before `source` and configures the same repository. If `other` sets a signing
            // key, apt requires `source` to set the same key.
            if key(other).is_some() && key(other) != key(source) {
                let conflicting_key = conflicting_options.get("signed-by");
                let key_path = conflicting_key.filter(|key| key.starts_with('/') && !key.contains([',', ' ']));
                return Some(rejection(
                    match conflicting_key {
                        Some(key) => format!("with the key {}", key.lines().next().unwrap_or_default()),
                        None => "without a key".to_owned(),
                    },
                    key_path.map_or_else(String::new, |key| {
                        format!(", or use its key with `.signed_by_file(\"{key}\")`")
                    }),
                ));
            }
            let differs = |option: &&&str| source.options.get(**option) != other.options.get(**option);
            if let Some(option) = MUST_MATCH_OPTIONS.iter().find(differs) {
                return Some(rejection(format!("with another value of `{option}`"), String::new()));
            }
        }
    }
    None
}

/// Parses the `.list` format, which has one entry per line:
/// `deb [signed-by=/key.gpg] https://example.com/debian bookworm main`.
fn parse_list_format(text: &str) -> Vec<SourceEntry> {
    let parse = |line: &str| {
        let line = line.split('#').next().unwrap_or_default().trim();
        let rest = line.strip_prefix("deb-src").or_else(|| line.strip_prefix("deb"))?;
        let rest = rest
            .strip_prefix([' ', '\t', '['].as_slice())
            .map(|_| rest.trim_start())?;
        let (options, rest) = match rest.strip_prefix('[') {
            Some(rest) => rest.split_once(']')?,
            None => ("", rest),
        };
        let options = options.split_whitespace().filter_map(|option| option.split_once('='));
        let mut words = rest.split_whitespace();
        Some(SourceEntry {
            repository: normalize_repository(words.next()?, words.next()?),
            options: options
                .map(|(name, value)| normalize_option(name, value))
                .collect_tree(),
        })
    };
    text.lines().filter_map(parse).collect()
}

/// Parses the `.sources` format: stanzas of fields, such as `URIs: https://example.com/debian`.
fn parse_sources_format(text: &str) -> Vec<SourceEntry> {
    let mut sources = Vec::new();
    let text: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
    for stanza in text.split(|line| line.trim().is_empty()) {
        let mut options = BTreeMap::<String, String>::new();
        let mut last = None;
        for line in stanza {
            if line.starts_with([' ', '\t']) {
                if let Some(value) = last.as_ref().and_then(|name| options.get_mut(name)) {
                    value.push('\n');
                    value.push_str(line.trim());
                }
            } else if let Some((name, value)) = line.split_once(':') {
                let (name, value) = normalize_option(name.trim(), value.trim());
                last = Some(name.clone());
                options.insert(name, value);
            }
        }
        let mut take = |name: &str| options.remove(name).unwrap_or_default();
        let (uris, suites, enabled) = (take("uris"), take("suites"), take("enabled"));
        if ["no", "false", "without", "off", "disable", "0"].contains(&enabled.to_lowercase().as_str()) {
            continue;
        }
        for uri in uris.split_whitespace() {
            sources.extend(suites.split_whitespace().map(|suite| SourceEntry {
                repository: normalize_repository(uri, suite),
                options: options.clone(),
            }));
        }
    }
    sources
}

fn normalize_repository(uri: &str, suite: &str) -> (String, String) {
    let slash = if uri.ends_with('/') { "" } else { "/" };
    (format!("{uri}{slash}"), suite.to_owned())
}

fn normalize_option(name: &str, value: &str) -> (String, String) {
    (name.to_lowercase(), value.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::local::LocalSystem;
    use crate::system::local::prerequisites::has_program;
    use std::path::Path;
    use std::process::Command;

    const MANAGED_SOURCES: &str = "Types: deb\nURIs: https://example.com/debian\nSuites: stable\nComponents: main\n\
                       Signed-By: /etc/apt/keyrings/own.asc\n";

    /// Test cases. Each has the name and content of a source file that exists alongside `MANAGED_SOURCES`, and the
    /// expected error text (`None` if the two do not conflict).
    const CASES: [(&str, &str, Option<&str>); 13] = [
        (
            "vendor.list",
            "deb [arch=amd64 signed-by=/usr/share/keyrings/vendor.gpg] https://example.com/debian/ stable main\n",
            Some("with the key /usr/share/keyrings/vendor.gpg"),
        ),
        (
            "vendor.list",
            "deb-src [signed-by=/usr/share/keyrings/vendor.gpg] https://example.com/debian stable main\n",
            Some("with the key /usr/share/keyrings/vendor.gpg"),
        ),
        (
            "vendor.list",
            "deb https://example.com/debian stable main\n",
            Some("without a key"),
        ),
        ("early.list", "deb https://example.com/debian stable main\n", None),
        ("vendor.list", "# deb https://example.com/debian stable main\n", None),
        ("vendor.list", "deb https://example.com/debian testing main\n", None),
        ("vendor.list", "deb https://example.com/ubuntu stable main\n", None),
        ("vendor.list.old", "deb https://example.com/debian stable main\n", None),
        (
            "vendor.list",
            "deb [signed-by=/etc/apt/keyrings/own.asc] https://example.com/debian stable contrib # more\n",
            None,
        ),
        (
            "vendor.list",
            "deb [trusted=yes signed-by=/etc/apt/keyrings/own.asc] https://example.com/debian stable main\n",
            Some("with another value of `trusted`"),
        ),
        (
            "vendor.sources",
            "Types: deb\nURIs: https://example.com/debian/\nSuites: testing stable\nComponents: main\n\
             Signed-By:\n -----BEGIN PGP PUBLIC KEY BLOCK-----\n .\n abc\n",
            Some("with the key "),
        ),
        (
            "vendor.sources",
            "Enabled: no\nTypes: deb\nURIs: https://example.com/debian/\nSuites: stable\nComponents: main\n",
            None,
        ),
        (
            "vendor.sources",
            "Types: deb\nURIs: https://example.com/x\nSuites: x\nComponents: main\n\n# other\nTypes: deb\n\
             URIs: https://example.com/debian/\nSuites: stable\nComponents: main\nSigned-By: /etc/apt/keyrings/own.asc\n",
            None,
        ),
    ];

    /// Returns whether the real apt accepts the sources.
    fn apt_accepts(root: &Path) -> bool {
        let options = ["Dir", "Dir::State", "Dir::Cache"].map(|name| format!("{name}={}", root.display()));
        let options = options.iter().flat_map(|option| ["-o", option]);
        let mut apt = Command::new("apt-get");
        apt.args(options).args(["indextargets", "--format", "$(SITE)"]);
        apt.env("APT_CONFIG", "/dev/null").output().unwrap().status.success()
    }

    #[test]
    fn rejects_the_same_conflicts_as_apt() {
        for (name, other, expected) in CASES {
            let directory = tempfile::tempdir().unwrap();
            let sources = directory.path().join("etc/apt/sources.list.d");
            std::fs::create_dir_all(&sources).unwrap();
            std::fs::write(sources.join(name), other).unwrap();
            let own = AbsPath::new(format!("{SOURCES_DIRECTORY}/own.sources")).unwrap();
            let system = LocalSystem::with_root(directory.path()).unwrap();
            let error = reject_conflicts(&system, &own, MANAGED_SOURCES)
                .err()
                .map(|error| error.to_string());
            assert_eq!(error.is_some(), expected.is_some(), "{other}: {error:?}");
            if let (Some(error), Some(expected)) = (error, expected) {
                assert!(
                    error.contains(expected) && error.contains(&format!("{SOURCES_DIRECTORY}/{name}")),
                    "{error}"
                );
            }
            std::fs::write(sources.join("own.sources"), MANAGED_SOURCES).unwrap();
            if has_program("apt-get") {
                assert_eq!(apt_accepts(directory.path()), expected.is_none(), "apt: {other}");
            }
        }
    }
}
