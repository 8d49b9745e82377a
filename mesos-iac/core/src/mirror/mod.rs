//! Package repositories for hosts without internet access. Each repository, called a mirror, is a directory of
//! packages. A lock file records the exact version and digest of each package.
//!
//! The repository index is generated from the lock file alone. Each host receives the index in its catalog, not from
//! the server that has the packages. The package manager verifies every package against the digests in the index, so a
//! mirror needs no signing key and its server need not be trusted.

// The agent needs only `packages` and `serve`, so all other modules are behind a feature. The modules for cluster
// definitions are behind `lint`, because every build that compiles definitions enables that feature.
#[cfg(feature = "controller")]
mod deb;
#[cfg(feature = "lint")]
mod definition;
#[cfg(feature = "controller")]
pub(crate) mod directory;
#[cfg(feature = "lint")]
mod index;
#[cfg(feature = "lint")]
pub(crate) mod lock;
mod packages;
#[cfg(feature = "controller")]
mod rpm;
mod serve;

#[cfg(feature = "controller")]
pub(crate) use definition::SOCKET_UNIT;
#[cfg(feature = "lint")]
pub use definition::{Mirror, MirrorClient, MirrorServer};
pub use packages::MirrorPackages;

/// Directory in which a host stores its mirrors, each in its own subdirectory.
pub(crate) const MIRRORS_DIRECTORY: &str = "/var/lib/mesos-iac-mirrors";

/// Name of the subdirectory in which a repository stores its packages.
const PACKAGES_DIRECTORY: &str = "packages";

/// Returns whether a character needs no escaping in paths, URLs and indexes.
const fn needs_no_escaping(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '-' | '_' | '.')
}

/// Returns whether `name` is a valid name for a mirror or for a package file in [`PACKAGES_DIRECTORY`].
fn is_plain_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(needs_no_escaping)
}
