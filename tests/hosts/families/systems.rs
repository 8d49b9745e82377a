//! Checks that each test host matches its declared operating system.

use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "declared_systems_converge_in_one_run",
        declared_systems_converge_in_one_run,
    ),
    (
        "each_system_has_only_its_package_manager",
        each_system_has_only_its_package_manager,
    ),
];

fn declared_systems_converge_in_one_run(first: &Host<'_>) {
    let report = first.program_for_all("notice").run_and_parse_report(&["apply"], 0);
    assert_eq!(report.summary_number("changed"), 2);
    first
        .all_in_group()
        .iter()
        .for_each(|host| host.assert_converged("notice"));
}

fn each_system_has_only_its_package_manager(first: &Host<'_>) {
    for (host, tool) in first.all_in_group().iter().zip(["dnf", "zypper"]) {
        let found = host.sh("for tool in apt-get dpkg dnf zypper; do command -v $tool || true; done");
        assert_eq!(found, format!("/usr/bin/{tool}\n"));
        host.sh(&format!("{tool} install -y mod-like && rpm -q mod-like"));
        assert!(!host.succeeds(&format!("{tool} install -y unsigned-like")));
    }
}
