//! Tests single resources under conditions found on ordinary hosts. The definitions are in `tests/clusters/ordinary`.

mod accounts;
mod exchange;
mod files;
mod history;
mod login;
pub(crate) mod order;
pub(crate) mod packages;
mod reboots;
mod secrets;
mod systemd;

use crate::group::Group;
use crate::host::Cases;
use crate::program::Program;

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "ordinary"),
    selector: "ordinary.case",
};

pub(crate) fn groups() -> Vec<Group> {
    vec![
        CASES.group("systemd", &["systemd"], systemd::TESTS).quick(),
        CASES.group("slow_loops", &["systemd"], systemd::SLOW_LOOP_TESTS),
        CASES.group("packages", &["packages"], packages::TESTS).quick(),
        CASES.group("login", &["login"], login::TESTS).quick(),
        CASES.group("reboots", &["node-1", "node-2"], reboots::TESTS).quick(),
        history::CASES
            .group("history", &["web-1", "web-2"], history::TESTS)
            .quick(),
        CASES.group("accounts", &["accounts"], accounts::TESTS).quick(),
        CASES.group("exchange", &["peer-1", "peer-2"], exchange::TESTS).quick(),
        CASES.group("secrets", &["secrets"], secrets::TESTS).quick(),
        CASES.group("order", &["order"], order::TESTS).quick(),
        CASES.group("files", &["files"], files::TESTS).quick(),
    ]
}
