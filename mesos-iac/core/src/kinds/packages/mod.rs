//! Packages of the operating system, of Python and of Node.js, with their repositories and settings.

mod alternative;
mod apt_pin;
mod apt_repository;
mod apt_sources;
mod debconf;
pub(super) mod dpkg_divert;
mod key_server_key;
mod npm_package;
mod openpgp_key;
mod package;
mod package_autoremove;
mod package_lists;
mod package_set;
mod package_upgrade;
mod pip_package;
mod yum_repository;

pub use alternative::{Alternative, AlternativeBuilder, alternative};
pub use apt_pin::{AptPinBuilder, apt_pin};
pub use apt_repository::{AptRepository, AptRepositoryBuilder, apt_repository};
pub use debconf::{Debconf, DebconfBuilder, debconf};
pub use dpkg_divert::{DpkgDivert, DpkgDivertBuilder, dpkg_divert};
pub use key_server_key::{KeyServerKey, KeyServerKeyBuilder, key_server_key};
pub use npm_package::{NpmPackage, NpmPackageBuilder, npm_package};
pub use package::{Package, PackageBuilder, PackageName, package};
pub use package_autoremove::{PackageAutoremove, PackageAutoremoveBuilder, package_autoremove};
pub use package_lists::{PackageLists, PackageListsBuilder, package_lists};
pub use package_set::{Packages, packages};
pub use package_upgrade::{PackageUpgrade, PackageUpgradeBuilder, package_upgrade};
pub use pip_package::{PipPackage, PipPackageBuilder, pip_package};
pub use yum_repository::{YumRepository, YumRepositoryBuilder, yum_repository};
