use crate::Test;
use crate::bed::eventually;
use crate::host::Host;
use crate::program::{Program, Running};
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    ("hosts_swap_secrets_with_one_place", swap),
    ("values_need_one_login_per_host", one_login),
    ("saved_plan_with_limit_only_reads_the_other_host", supporting),
    ("dying_host_skips_only_its_consumers", dying),
    ("interrupt_ends_a_wait", interrupt),
    ("fail_fast_stops_the_other_host", fail_fast),
    ("unselected_peer_is_contacted_only_for_a_turn", standby),
];

const LIMIT: Duration = Duration::from_secs(60);

/// Gives each host its token, and removes the results of earlier tests.
fn peers<'b>(host: &Host<'b>) -> [Host<'b>; 2] {
    [0, 1].map(|index| {
        let peer = host.all().remove(index);
        peer.sh(&format!(
            "echo xyzzy-{index} >/etc/own-token; rm -f /etc/peer-token /etc/independent /run/gate /run/agent"
        ));
        peer
    })
}

fn both<'b>(host: &Host<'b>, case: &str) -> Program<'b> {
    host.program_for_all(case).limit(&["peer-*"])
}

/// Starts a run, and returns when `consumer` waits for the token of `producer`.
fn start_waiting(producer: &Host<'_>, consumer: &Host<'_>, words: &[&str]) -> Running {
    producer.sh("touch /run/gate");
    let running = both(producer, "gated").start(words);
    eventually("the consumer waits", LIMIT, || {
        producer.succeeds("test -s /run/agent") && consumer.succeeds("test -s /run/agent -a -e /etc/independent")
    });
    running
}

fn await_agent_exit(host: &Host<'_>) {
    eventually("the agent exits", LIMIT, || {
        !host.succeeds("test -e /proc/$(cat /run/agent)")
    });
}

fn standby(host: &Host<'_>) {
    both(host, "release-1").run(&["apply"], 0);
    for (case, has_turn) in [("release-1", false), ("release-2", true)] {
        let ran = host.program_for_all(case).limit(&["peer-1"]).run(&["apply"], 0);
        assert_eq!(ran.stdout.contains("peer-2"), has_turn, "{}", ran.stdout);
    }
}

fn swap(host: &Host<'_>) {
    for option in ["--confirm=60s", "--transport=openssh"] {
        let [first, second] = peers(host);
        let program = both(host, "tokens").variable("MESOS_IAC_LOG", "trace");
        let ran = program.run(&["apply", "--parallel=1", "--format=json", option], 0);
        assert_eq!(first.sh("cat /etc/peer-token"), "xyzzy-1");
        assert_eq!(second.sh("cat /etc/peer-token"), "xyzzy-0");
        // The second form is base64, as on the wire.
        for secret in ["xyzzy", "eHl6enkt"] {
            assert!(!ran.stdout.contains(secret) && !ran.stderr.contains(secret));
            assert!(!first.succeeds(&format!("grep -r --exclude-dir=agents {secret} /var/lib/mesos-iac")));
        }
    }
    both(host, "tokens").run(&["plan", "--parallel=1", "--detailed-exitcode"], 0);
}

fn one_login(host: &Host<'_>) {
    const LOGINS: &str = "journalctl --sync; journalctl --identifier sshd --output cat | grep -c '^Accepted '";
    // The first run uploads the agent.
    let program = both(host, "tokens");
    drop(peers(host));
    program.run(&["apply"], 0);
    let peers = peers(host);
    let count = |peer: &Host<'_>| peer.sh(LOGINS).trim().parse::<usize>().unwrap();
    let logins = || peers.each_ref().map(count);
    let before = logins();
    program.run(&["apply", "--parallel=1"], 0);
    assert_eq!(logins(), before.map(|count| count + 1));
    assert_eq!(peers[0].sh("cat /etc/peer-token"), "xyzzy-1");
}

fn supporting(host: &Host<'_>) {
    const STATE: &str = "find /var/lib/mesos-iac -name agents -prune -o -type f -printf '%p %T@\\n'";
    let [first, second] = peers(host);
    let (program, plan) = (first.program("tokens"), host.bed.path("tokens.plan"));
    program.run(&["plan", "-o", plan.to_str().unwrap()], 0);
    let state = second.sh(STATE);
    let report = program.report(&["apply", plan.to_str().unwrap()], 0);
    assert_eq!(report.hosts().keys().collect::<Vec<_>>(), [first.name]);
    assert_eq!(first.sh("cat /etc/peer-token"), "xyzzy-1");
    assert!(!second.succeeds("test -e /etc/independent"));
    assert_eq!(second.sh(STATE), state);
}

fn dying(host: &Host<'_>) {
    let [first, second] = peers(host);
    let running = start_waiting(&first, &second, &["apply"]);
    first.sh("kill -9 $(cat /run/agent); rm /run/gate");
    running.wait().expect(5).says("no value from peer-1: disconnected");
    assert!(!second.succeeds("test -e /etc/peer-token"));
}

fn interrupt(host: &Host<'_>) {
    let [first, second] = peers(host);
    let running = start_waiting(&first, &second, &["apply"]);
    running.interrupt();
    await_agent_exit(&second);
    first.sh("rm /run/gate");
    running.wait().expect(130);
    assert!(!second.succeeds("test -e /etc/peer-token"));
}

fn fail_fast(host: &Host<'_>) {
    let [first, second] = peers(host);
    let running = start_waiting(&first, &second, &["apply", "--fail-fast", "--format=json"]);
    first.sh("kill -9 $(cat /run/agent); rm /run/gate");
    let report = running.wait().expect(5).report();
    // Without `--fail-fast`, the peer's value would be missing, and the file that uses it would be skipped.
    let events = report.events(second.name, "ResourceFinished");
    assert_eq!(events.filter(|event| event["outcome"] == "NotReached").count(), 2);
}
