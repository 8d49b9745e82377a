//! Tests on other Linux families and releases. The definitions are in `tests/clusters/families`.

mod debian;
mod docker_engine;
mod limited;
mod mirror;
mod mixed;
mod order;
mod roles;
mod rpm_host;
mod rpm_packages;
mod rpm_random;
mod selinux;
mod server_roles;
mod systems;
pub(crate) mod upstream;
mod web_shop;

use crate::group::Group;
use crate::host::Cases;
use crate::program::Program;

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "families"),
    selector: "families.case",
};

pub(crate) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("dnf4", &["dnf4:rocky9"], rpm_packages::TESTS)
            .quick_tests(&[
                "install_pins_versions_and_starts_nothing",
                "unknown_package_or_version_is_explained",
                "removal_keeps_other_packages",
            ]),
        CASES.group("dnf4-random", &["dnf4-random:rocky9"], rpm_random::TESTS),
        CASES.group("dnf5", &["dnf5:fedora41"], rpm_packages::TESTS),
        CASES.group("dnf5-random", &["dnf5-random:fedora41"], rpm_random::TESTS),
        CASES.group("zypper", &["zypper:opensuse15"], rpm_packages::TESTS),
        CASES.group("zypper-random", &["zypper-random:opensuse15"], rpm_random::TESTS),
        CASES.group(
            "mixed",
            &["web-1:debian12", "web-2:debian13", "web-3:rocky9", "web-4:opensuse15"],
            mixed::TESTS,
        ),
        // Debian 11 has an older C library, so it needs the static agent.
        CASES.group("debian11", &["debian11:debian11"], debian::TESTS),
        CASES.group("debian13", &["debian13:debian13"], debian::TESTS),
        CASES.group("debian13-ssh", &["socket:debian13"], debian::SOCKET_TESTS),
        CASES.group("limited", &["limited"], limited::TESTS),
        CASES.group(
            "mirror",
            &["m-dnf:rocky9", "m-zypper:opensuse15", "m-apt", "m-depot"],
            mirror::TESTS,
        ),
        CASES.group(
            "mirror-local",
            &["l-dnf:rocky9", "l-zypper:opensuse15", "l-apt"],
            mirror::LOCAL_MIRROR_TESTS,
        ),
        CASES.group(
            "mirror-new",
            &["n-dnf:rocky9", "n-dnf5:fedora41", "n-apt:debian13", "n-depot:rocky9"],
            mirror::TESTS,
        ),
        CASES.group("order", &["order:rocky9"], order::TESTS),
        CASES.group("selinux", &["selinux"], selinux::TESTS),
        CASES.group("roles", &["roles:rocky9"], roles::TESTS),
        CASES.group("suse-roles", &["suse-roles:opensuse15"], roles::TESTS),
        CASES.group("photon-roles", &["photon-roles:photon5"], roles::TESTS),
        CASES.group("stacki-example", &["backend-0-0:centos7"], roles::STACKI_TESTS),
        CASES.group("photon-example", &["photon-1:photon5"], roles::PHOTON_TESTS),
        CASES.group(
            "server-roles",
            &["server-debian", "server-rocky:rocky9"],
            server_roles::TESTS,
        ),
        CASES.group("web-shop", web_shop::HOSTS, web_shop::TESTS),
        CASES.group("docker-engine", &["debian", "rocky:rocky9"], docker_engine::TESTS),
        CASES.group("systems", &["rocky:rocky9", "suse:opensuse15"], systems::TESTS),
    ]
}
