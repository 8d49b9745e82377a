//! Tests that `apply` does not change a host whose operating system or address differs from the definition.

use super::{LAB_HOSTS, lab_program};
use crate::bed::Bed;
use crate::program::{Program, TRANSPORTS};

/// Test host for which the tests declare a wrong operating system or address.
const HOST: &str = LAB_HOSTS[9];

/// Asserts that the host `name` is rejected with `reason` and stays unchanged, while another host converges.
#[track_caller]
fn assert_rejected(bed: &Bed, lab: &Program<'_>, name: &str, reason: &str) {
    let other = LAB_HOSTS[1];
    bed.run_on(HOST, "touch /run/before && rm -rf /etc/lab");
    for (number, transport) in TRANSPORTS.into_iter().enumerate() {
        let greeting = format!("lab.greeting=not {name} {number}");
        let report = lab
            .clone()
            .limit(&[name, other])
            .with_options(["--set", &greeting])
            .with_transport(transport)
            .run_and_parse_report(&["apply"], 4);
        assert_eq!(
            (
                report.results_by_host().len(),
                report.result(name),
                report.result(other)
            ),
            (2, "refused", "converged")
        );
        assert_eq!(
            bed.run_on(other, "cat /etc/lab/greeting"),
            format!("not {name} {number}\n")
        );
        lab.clone()
            .limit(&[name])
            .with_transport(transport)
            .run(&["plan"], 4)
            .assert_output_contains(reason)
            .assert_output_contains("correct the definition, or the host");
    }
    // Check that no file has changed, except for the uploaded agent and the system logs, which record each login.
    let script = "find /etc /usr /opt /srv /root /home /var -newer /run/before ! -type d \
        ! -path '/var/lib/mesos-iac/*' ! -path '/var/log/*'; test ! -e /etc/lab || echo /etc/lab";
    assert_eq!(bed.run_on(HOST, script), "", "files on {HOST} were changed");
}

pub(crate) fn host_with_other_os_is_not_changed(bed: &Bed) -> String {
    // The definition declares Ubuntu for the host `foreign`. Give `foreign` the address of `HOST`, which runs Debian.
    // Two hosts must not share an address, so give `HOST` a dummy address.
    let inputs = format!(
        "[host.foreign]\naddress = \"{}\"\n[host.{HOST}]\naddress = \"198.18.99.99\"\n",
        bed.address(HOST)
    );
    let lab = lab_program(bed).with_options(["--inputs", &bed.write_temp_file("foreign.toml", inputs)]);
    assert_rejected(
        bed,
        &lab,
        "foreign",
        "the definition declares the operating system ubuntu 24.04, but the host runs debian",
    );
    "a host of another operating system: exit 4, 0 files changed, the other host converged".to_owned()
}

pub(crate) fn host_with_other_address_is_not_changed(bed: &Bed) -> String {
    let inputs = format!(
        "[host.{HOST}]\naddress = \"198.18.99.99\"\nconnect = \"{}\"\n",
        bed.address(HOST)
    );
    let lab = lab_program(bed).with_options(["--inputs", &bed.write_temp_file("moved.toml", inputs)]);
    assert_rejected(
        bed,
        &lab,
        HOST,
        "the definition declares the address 198.18.99.99, but no network interface of the host has it",
    );
    "a host of another address: exit 4, 0 files changed, the other host converged".to_owned()
}
