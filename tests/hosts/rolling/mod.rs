//! Tests the examples that demonstrate observed values and rolling updates.

mod apps;
mod database;
mod example;
pub(crate) mod php;
mod values;
mod zookeeper;

use crate::group::Group;
use crate::host::Cases;
use crate::program::Program;

const CASES: Cases = Cases {
    program: |bed| Program::example(bed, "rolling_apps"),
    selector: "demo.release",
};

pub(crate) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("apps", &apps::HOSTS, apps::TESTS)
            .quick_tests(&["no_request_fails_during_a_release"]),
        CASES
            .group("values", &["values-1", "values-2", "values-3"], values::TESTS)
            .quick_tests(&["agents_join_fake_k3s_with_its_token"]),
        php::CASES
            .group("php", &["web-1", "web-2"], php::TESTS)
            .quick_tests(&["fatal_reload_fails_apply"]),
        CASES.group("database", &database::HOSTS, database::TESTS).timed(),
        CASES.group("zookeeper", &["zk-1:java", "zk-2:java", "zk-3:java"], zookeeper::TESTS),
    ]
}
