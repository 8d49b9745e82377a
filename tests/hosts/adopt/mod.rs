//! Tests of `unmanaged` and `import hosts`. `planted` has scripts that turn a test host into an old server, each with a list
//! of its changes.

mod living;
mod old_servers;
mod planting;
mod project;
mod reports;
mod survey;

use crate::group::Group;
use crate::host::Cases;
use crate::program::Program;

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "unmanaged"),
    selector: "unmanaged.case",
};

pub(crate) fn groups() -> Vec<Group> {
    let old = old_servers::GROUPS
        .iter()
        .map(|(name, hosts, tests)| CASES.group(name, hosts, tests));
    let ansible = std::env::var_os(old_servers::ROLES_VARIABLE);
    let old = old.chain(ansible.map(|_| CASES.group("ansible", &["old:servers12"], old_servers::ANSIBLE_TESTS)));
    let mut groups: Vec<Group> = old.map(|group| group.prepare(project::prepare)).collect();
    groups.extend([
        CASES
            .group("reports", &["web-1", "web-2"], reports::TESTS)
            .quick_tests(reports::QUICK_TESTS),
        CASES.group("definitions", &["server:servers12"], reports::DEFINITION_TESTS),
        CASES.group("definitions", &["server:servers13"], reports::DEFINITION_TESTS),
        CASES.group("limits", &["limits"], reports::LIMIT_TESTS).timed(),
    ]);
    groups
}
