//! Tests that earlier secrets stay on a real host.

use crate::host::{Host, Test};
use crate::program::{FinishedRun, Program};

pub(super) const TESTS: &[Test] = &[
    ("recorded_secrets_stay_hidden", |host| rotate_secrets(host, "true")),
    // Earlier releases leave the same state, but no digests.
    ("unrecorded_secrets_stay_hidden", |host| {
        rotate_secrets(host, "rm -r /var/lib/mesos-iac/secrets");
    }),
    ("secret_of_killed_run_stays_hidden", secret_of_killed_run_stays_hidden),
];

fn with_secrets<'b>(host: &Host<'b>, case: &str, age: &str) -> Program<'b> {
    let names = ["JSON", "URL", "TREE", "COPY", "LINK", "PART"].into_iter();
    names.fold(host.program(case), |program, name| {
        program.with_env_var(name, &format!("{age}{name}qzx"))
    })
}

#[track_caller]
fn assert_hidden(ran: &FinishedRun) {
    let output = format!("{}{}", ran.stdout, ran.stderr);
    assert!(
        output.contains("«earlier secret»") && !output.contains("qzx"),
        "{output}"
    );
}

fn rotate_secrets(host: &Host<'_>, script: &str) {
    host.sh("rm -f /srv/app.json /srv/url");
    with_secrets(host, "secrets", "old").run(&["apply"], 0);
    assert_eq!(host.sh("find /var/lib/mesos-iac/secrets -perm /077"), "");
    host.sh(script);
    assert_hidden(&host.program("no-secrets").run(&["plan", "--without-secrets"], 0));
    let rotated = with_secrets(host, "new-neighbors", "new");
    assert_hidden(&rotated.run(&["plan", "--format=json"], 0));
    let failed = with_secrets(host, "printing-tools", "new").run(&["apply"], 4);
    assert_hidden(
        failed
            .assert_output_contains("rejects it")
            .assert_output_contains("service[printer]"),
    );
    assert_hidden(&rotated.run(&["apply", "-v"], 0));
    assert!(!host.succeeds("grep -r qzx /var/lib/mesos-iac/history /var/lib/mesos-iac/secrets"));
    assert!(!host.succeeds("journalctl -t mesos-iac -o export | grep -a qzx"));
}

fn secret_of_killed_run_stays_hidden(host: &Host<'_>) {
    with_secrets(host, "secrets", "old").run(&["apply"], 0);
    with_secrets(host, "killed-writer", "killed").run(&["apply"], 5);
    host.sh("grep -q killed /srv/copy");
    assert_hidden(&host.program("no-secrets").run(&["plan"], 0));
}
