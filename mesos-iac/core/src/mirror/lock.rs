//! The lock file of a mirror, which records the identity, digest and dependencies of each package.

use super::needs_no_escaping;
use crate::model::Sha256Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Version of the lock file format.
const FORMAT_VERSION: u32 = 1;

/// The content of a lock file.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Lock {
    format: u32,
    /// Packages, sorted by [`LockedPackage::identity`].
    pub(crate) packages: Vec<LockedPackage>,
}

/// The reason why a lock file is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LockError {
    #[error("expected the JSON that `mirror lock` writes: {0}")]
    Syntax(#[from] serde_json::Error),
    #[error("unknown format {0}: expected {FORMAT_VERSION}; upgrade mesos-iac")]
    Format(u32),
    #[error("no packages: expected files whose names end in .deb or .rpm")]
    Empty,
    #[error("invalid text {text:?} in the package {file:?}")]
    Text { file: String, text: String },
    #[error("duplicate package {package}: remove either {first} or {second}")]
    Duplicate {
        package: String,
        first: String,
        second: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PackageFormat {
    Deb,
    Rpm,
}

impl fmt::Display for PackageFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Deb => "deb",
            Self::Rpm => "rpm",
        })
    }
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LockedPackage {
    pub(crate) name: String,
    /// Full version, with epoch and release.
    pub(crate) version: String,
    pub(crate) architecture: String,
    pub(crate) format: PackageFormat,
    /// Path of the package file, relative to the package directory.
    pub(crate) file: String,
    pub(crate) size: u64,
    pub(crate) sha256: Sha256Digest,
    /// Single-value metadata fields that are copied to the repository index, such as `Installed-Size`.
    pub(super) properties: BTreeMap<String, String>,
    /// List-valued metadata fields that are copied to the repository index, such as `Depends`.
    pub(super) relations: BTreeMap<String, Vec<String>>,
}

impl Lock {
    /// Creates a `Lock` with `packages` in sorted order. Rejects an empty list, invalid fields and duplicate packages.
    pub(super) fn new(mut packages: Vec<LockedPackage>) -> Result<Self, LockError> {
        if packages.is_empty() {
            return Err(LockError::Empty);
        }
        packages.iter().try_for_each(LockedPackage::validate)?;
        packages.sort_by(|a, b| a.identity().cmp(&b.identity()));
        if let Some([first, second]) = packages
            .windows(2)
            .find(|pair| pair[0].identity() == pair[1].identity())
        {
            return Err(LockError::Duplicate {
                package: first.to_string(),
                first: first.file.clone(),
                second: second.file.clone(),
            });
        }
        Ok(Self {
            format: FORMAT_VERSION,
            packages,
        })
    }

    pub(crate) fn parse(text: &str) -> Result<Self, LockError> {
        #[derive(Deserialize)]
        struct FormatField {
            format: u32,
        }
        let text = text.trim_start_matches('\u{feff}');
        match serde_json::from_str::<FormatField>(text)?.format {
            FORMAT_VERSION => Self::new(serde_json::from_str::<Self>(text)?.packages),
            other => Err(LockError::Format(other)),
        }
    }

    pub(super) fn packages_of(&self, format: PackageFormat) -> impl Iterator<Item = &LockedPackage> + Clone {
        self.packages.iter().filter(move |package| package.format == format)
    }
}

impl LockedPackage {
    /// Returns the fields that uniquely identify a package to the package manager.
    pub(crate) fn identity(&self) -> (PackageFormat, &str, &str, &str) {
        (self.format, &self.name, &self.version, &self.architecture)
    }

    /// Returns the package's file name in a repository. The name includes part of the package's digest. A rebuilt
    /// package therefore gets a new URL, and an HTTP cache cannot serve the old file in its place.
    pub(super) fn repository_file_name(&self) -> String {
        let Self {
            name,
            version,
            architecture,
            format,
            ..
        } = self;
        let digest = self.sha256.to_string();
        format!("{name}_{version}_{architecture}_{digest:.12}.{format}").replace(|c| !needs_no_escaping(c), "-")
    }

    /// Returns whether `name` refers to this package. The name may end with an architecture, as in `curl:amd64` (deb)
    /// or `curl.x86_64` (rpm).
    pub(super) fn has_name(&self, name: &str) -> bool {
        let separator = if self.format == PackageFormat::Deb { ':' } else { '.' };
        name == self.name || name.rsplit_once(separator) == Some((&self.name, &self.architecture))
    }

    /// Returns whether this package has the requested `version`. For an rpm package, `version` may omit the epoch and
    /// the release: `1.2` matches `3:1.2-4`.
    pub(super) fn has_version(&self, version: &str) -> bool {
        if self.format == PackageFormat::Deb {
            return version == self.version;
        }
        let (own, other) = (RpmVersion::split(&self.version), RpmVersion::split(version));
        own.version == other.version
            && other.epoch.is_none_or(|epoch| epoch == own.epoch.unwrap_or("0"))
            && other.release.is_none_or(|release| Some(release) == own.release)
    }

    /// Rejects field values that would corrupt an index.
    fn validate(&self) -> Result<(), LockError> {
        let keys = self.properties.keys().chain(self.relations.keys());
        let mut words = [&self.name, &self.version, &self.architecture].into_iter().chain(keys);
        let mut lines = self.properties.values().chain(self.relations.values().flatten());
        let is_word = |word: &str| {
            word.starts_with(|c: char| c.is_ascii_alphanumeric())
                && word.chars().all(|c| needs_no_escaping(c) || "+~^:".contains(c))
        };
        let invalid = words.find(|word| !is_word(word));
        match invalid.or_else(|| lines.find(|line| line.contains(char::is_control))) {
            Some(text) => Err(LockError::Text {
                file: self.file.clone(),
                text: text.clone(),
            }),
            None => Ok(()),
        }
    }
}

impl fmt::Display for LockedPackage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {} ({}, {})",
            self.name, self.version, self.format, self.architecture
        )
    }
}

/// The parts of an rpm version, which has the form `[EPOCH:]VERSION[-RELEASE]`.
pub(super) struct RpmVersion<'t> {
    pub(super) epoch: Option<&'t str>,
    pub(super) version: &'t str,
    pub(super) release: Option<&'t str>,
}

impl<'t> RpmVersion<'t> {
    pub(super) fn split(text: &'t str) -> Self {
        let (epoch, rest) = text
            .split_once(':')
            .map_or((None, text), |(epoch, rest)| (Some(epoch), rest));
        let (version, release) = rest
            .rsplit_once('-')
            .map_or((rest, None), |(version, release)| (version, Some(release)));
        Self {
            epoch,
            version,
            release,
        }
    }
}
