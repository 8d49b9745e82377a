use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::program::{Program, RunningProgram};
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    (
        "hosts_swap_secrets_without_parallelism",
        hosts_swap_secrets_without_parallelism,
    ),
    (
        "value_exchange_needs_one_login_per_host",
        value_exchange_needs_one_login_per_host,
    ),
    (
        "limited_plan_leaves_other_host_unchanged",
        limited_plan_leaves_other_host_unchanged,
    ),
    (
        "consumer_is_skipped_when_producer_dies",
        consumer_is_skipped_when_producer_dies,
    ),
    (
        "interrupt_ends_the_wait_for_a_value",
        interrupt_ends_the_wait_for_a_value,
    ),
    ("fail_fast_stops_the_other_host", fail_fast_stops_the_other_host),
    (
        "unselected_peer_is_contacted_only_for_update",
        unselected_peer_is_contacted_only_for_update,
    ),
];

const TIME_LIMIT: Duration = Duration::from_secs(60);

/// Writes a different token to each of the two peer hosts, removes the files of earlier tests, and returns both hosts.
fn prepare_peers<'b>(host: &Host<'b>) -> [Host<'b>; 2] {
    [0, 1].map(|index| {
        let peer = host.all_in_group().remove(index);
        peer.sh(&format!(
            "echo xyzzy-{index} >/etc/own-token; rm -f /etc/peer-token /etc/independent /run/gate /run/agent"
        ));
        peer
    })
}

fn program_for_both_peers<'b>(host: &Host<'b>, case: &str) -> Program<'b> {
    host.program_for_all(case).limit(&["peer-*"])
}

/// Starts a run, and blocks until `consumer` is waiting for the token of `producer`.
fn start_run_that_awaits_token(producer: &Host<'_>, consumer: &Host<'_>, words: &[&str]) -> RunningProgram {
    producer.sh("touch /run/gate");
    let running = program_for_both_peers(producer, "gated").start(words);
    eventually("the consumer waits", TIME_LIMIT, || {
        producer.succeeds("test -s /run/agent") && consumer.succeeds("test -s /run/agent -a -e /etc/independent")
    });
    running
}

fn await_agent_exit(host: &Host<'_>) {
    eventually("the agent exits", TIME_LIMIT, || {
        !host.succeeds("test -e /proc/$(cat /run/agent)")
    });
}

fn unselected_peer_is_contacted_only_for_update(host: &Host<'_>) {
    program_for_both_peers(host, "release-1").run(&["apply"], 0);
    for (case, has_turn) in [("release-1", false), ("release-2", true)] {
        let ran = host.program_for_all(case).limit(&["peer-1"]).run(&["apply"], 0);
        assert_eq!(ran.stdout.contains("peer-2"), has_turn, "{}", ran.stdout);
    }
}

fn hosts_swap_secrets_without_parallelism(host: &Host<'_>) {
    for option in ["--confirm=60s", "--transport=openssh"] {
        let [first, second] = prepare_peers(host);
        let program = program_for_both_peers(host, "tokens").with_env_var("MESOS_IAC_LOG", "trace");
        let ran = program.run(&["apply", "--parallel=1", "--format=json", option], 0);
        assert_eq!(first.sh("cat /etc/peer-token"), "xyzzy-1");
        assert_eq!(second.sh("cat /etc/peer-token"), "xyzzy-0");
        // The tokens must not leak into the output or the stored state. Search for their common prefix both as plain
        // text and in Base64, because the agent protocol sends the tokens in Base64.
        for secret in ["xyzzy", "eHl6enkt"] {
            assert!(!ran.stdout.contains(secret) && !ran.stderr.contains(secret));
            assert!(!first.succeeds(&format!("grep -r --exclude-dir=agents {secret} /var/lib/mesos-iac")));
        }
    }
    host.program("tokens")
        .run(&["secrets", "held"], 0)
        .assert_output_contains("] of peer-2");
    program_for_both_peers(host, "tokens").run(&["plan", "--parallel=1", "--detailed-exitcode"], 0);
}

fn value_exchange_needs_one_login_per_host(host: &Host<'_>) {
    const COUNT_LOGINS: &str = "journalctl --sync; journalctl --identifier sshd --output cat | grep -c '^Accepted '";
    // Run `apply` once before counting logins, because uploading the agent may need additional logins.
    let program = program_for_both_peers(host, "tokens");
    drop(prepare_peers(host));
    program.run(&["apply"], 0);
    let peers = prepare_peers(host);
    let count = |peer: &Host<'_>| peer.sh(COUNT_LOGINS).trim().parse::<usize>().unwrap();
    let logins = || peers.each_ref().map(count);
    let before = logins();
    program.run(&["apply", "--parallel=1"], 0);
    // The second login is the test after the changes.
    assert_eq!(logins(), before.map(|count| count + 2));
    assert_eq!(peers[0].sh("cat /etc/peer-token"), "xyzzy-1");
}

fn limited_plan_leaves_other_host_unchanged(host: &Host<'_>) {
    const LIST_STATE_FILES: &str = "find /var/lib/mesos-iac -name agents -prune -o -type f -printf '%p %T@\\n'";
    let [first, second] = prepare_peers(host);
    let (program, plan) = (first.program("tokens"), host.bed.path("tokens.plan"));
    program.run(&["plan", "-o", plan.to_str().unwrap()], 0);
    let state = second.sh(LIST_STATE_FILES);
    let report = program.run_and_parse_report(&["apply", plan.to_str().unwrap()], 0);
    assert_eq!(report.results_by_host().keys().collect::<Vec<_>>(), [first.name]);
    assert_eq!(first.sh("cat /etc/peer-token"), "xyzzy-1");
    assert!(!second.succeeds("test -e /etc/independent"));
    assert_eq!(second.sh(LIST_STATE_FILES), state);
}

fn consumer_is_skipped_when_producer_dies(host: &Host<'_>) {
    let [first, second] = prepare_peers(host);
    let running = start_run_that_awaits_token(&first, &second, &["apply"]);
    first.sh("kill -9 $(cat /run/agent); rm /run/gate");
    running
        .wait()
        .expect(5)
        .assert_output_contains("no value from peer-1: disconnected");
    assert!(!second.succeeds("test -e /etc/peer-token"));
}

fn interrupt_ends_the_wait_for_a_value(host: &Host<'_>) {
    let [first, second] = prepare_peers(host);
    let running = start_run_that_awaits_token(&first, &second, &["apply"]);
    running.interrupt();
    await_agent_exit(&second);
    first.sh("rm /run/gate");
    running.wait().expect(130);
    assert!(!second.succeeds("test -e /etc/peer-token"));
}

fn fail_fast_stops_the_other_host(host: &Host<'_>) {
    let [first, second] = prepare_peers(host);
    let running = start_run_that_awaits_token(&first, &second, &["apply", "--fail-fast", "--format=json"]);
    first.sh("kill -9 $(cat /run/agent); rm /run/gate");
    let report = running.wait().expect(5).parse_report();
    // The first host failed before it sent its token. Without `--fail-fast`, the second host would skip the file that
    // needs the token, and continue. With `--fail-fast`, it must stop and report its remaining resources as
    // `NotReached`.
    let events = report.events(second.name, "ResourceFinished");
    assert_eq!(events.filter(|event| event["outcome"] == "NotReached").count(), 2);
}
