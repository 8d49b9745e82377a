//! Tests on other Linux families and releases. Run `cargo test --test families` as root on Debian, after
//! `testbed.sh install`. Arguments after `--` filter tests by name. `--list` prints all names, and `--all` includes the
//! areas that are skipped by default.
//!
//! The cluster definitions for these tests are in `../definitions/families`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and this program prints its own results"
)]

#[expect(dead_code, reason = "the suite for ordinary hosts uses the rest")]
#[path = "../ordinary/packages.rs"]
mod apt_packages;
#[path = "../area_modules.rs"]
mod area_modules;
#[path = "../comparison.rs"]
mod comparison;
#[path = "../deb.rs"]
mod deb;
mod debian;
mod limited;
mod mirror;
mod mixed;
mod roles;
mod rpm_host;
mod rpm_packages;
mod rpm_random;
mod selinux;
mod server_roles;
mod systems;

use area_modules::{areas, bed, host, program};
use areas::{Area, Test};
use std::process::ExitCode;

const AREAS: &[Area] = &[
    Area::new("dnf4", &["dnf4:rocky9"], rpm_packages::TESTS),
    Area::new("dnf4-random", &["dnf4-random:rocky9"], rpm_random::TESTS),
    Area::new("dnf5", &["dnf5:fedora41"], rpm_packages::TESTS).on_request(),
    Area::new("dnf5-random", &["dnf5-random:fedora41"], rpm_random::TESTS).on_request(),
    Area::new("zypper", &["zypper:opensuse15"], rpm_packages::TESTS),
    Area::new("zypper-random", &["zypper-random:opensuse15"], rpm_random::TESTS),
    Area::new(
        "mixed",
        &["web-1:debian12", "web-2:debian13", "web-3:rocky9", "web-4:opensuse15"],
        mixed::TESTS,
    ),
    // Debian 11 has an older C library, so it needs the static agent from `cargo agent`.
    Area::new("debian11", &["debian11:debian11"], debian::TESTS).on_request(),
    Area::new("debian13", &["debian13:debian13"], debian::TESTS),
    Area::new("debian13-ssh", &["socket:debian13"], debian::SOCKET_TESTS),
    Area::new("limited", &["limited"], limited::TESTS),
    Area::new(
        "mirror",
        &["m-dnf:rocky9", "m-zypper:opensuse15", "m-apt", "m-depot"],
        mirror::TESTS,
    ),
    Area::new(
        "mirror-local",
        &["l-dnf:rocky9", "l-zypper:opensuse15", "l-apt"],
        mirror::LOCAL_MIRROR_TESTS,
    ),
    Area::new(
        "mirror-new",
        &["n-dnf:rocky9", "n-dnf5:fedora41", "n-apt:debian13", "n-depot:rocky9"],
        mirror::TESTS,
    )
    .on_request(),
    Area::new("selinux", &["selinux"], selinux::TESTS),
    Area::new("roles", &["roles:rocky9"], roles::TESTS),
    Area::new("suse-roles", &["suse-roles:opensuse15"], roles::TESTS).on_request(),
    Area::new("photon-roles", &["photon-roles:photon5"], roles::TESTS).on_request(),
    Area::new("stacki-example", &["backend-0-0:centos7"], roles::STACKI_TESTS).on_request(),
    Area::new("photon-example", &["photon-1:photon5"], roles::PHOTON_TESTS).on_request(),
    Area::new(
        "server-roles",
        &["server-debian", "server-rocky:rocky9"],
        server_roles::TESTS,
    ),
    Area::new("systems", &["rocky:rocky9", "suse:opensuse15"], systems::TESTS),
];

fn main() -> ExitCode {
    areas::main("families", "families.case", AREAS)
}
