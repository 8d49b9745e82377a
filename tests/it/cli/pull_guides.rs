//! Checks the output that the guides quote from a store with simulated hosts. `tests/hosts/pull/guide.rs` checks the
//! output that only real hosts give.

use super::transcript::{Shell, Transcript};
use crate::support::example_program_path;
use mesos_iac::testing::simulated_hosts::SimulatedFleet;

fn shell() -> Shell {
    let mut shell = Shell::new(&example_program_path("clusters"));
    // Simulated hosts run no agent, so a small program saves the time of compressing one.
    shell.set("MESOS_IAC_AGENT", "/bin/true");
    shell
}

/// Enrolls the hosts, and publishes the first release.
fn start_pulling(shell: &Shell) -> SimulatedFleet {
    shell.run("shop store init", 0);
    let names: Vec<_> = (1..=4).map(|number| format!("web-{number}")).collect();
    let fleet = SimulatedFleet::enroll(&shell.path(".machines"), "shop", None, &names).unwrap();
    fleet.follow(|| shell.run("shop publish", 0)).unwrap();
    fleet
}

#[test]
fn rotation_guide_is_current() {
    let mut page = Transcript::open("guide/rotating-secrets.md", false);
    let (mut pushing, mut pulling) = (Shell::new(&example_program_path("clusters")), shell());
    for shell in [&mut pushing, &mut pulling] {
        shell.set("CLUSTER", "shop_with_checkout");
        shell.set("CHECKOUT_PASSWORD", "old-q7Zk2mVx9Lr4");
    }
    pushing.run("shop apply", 0);
    let fleet = start_pulling(&pulling);
    page.run(&pushing, "secrets list", 0);
    for shell in [&mut pushing, &mut pulling] {
        shell.set("CHECKOUT_PASSWORD", "new-h3Tn8wBc5Yd1");
    }
    for command in ["plan", "apply", "status"] {
        page.run(&pushing, command, 0);
    }
    assert_eq!(
        pushing.run("cat hosts/web-4/etc/checkout.password", 0),
        "new-h3Tn8wBc5Yd1"
    );
    fleet.follow(|| page.run(&pulling, "publish", 0)).unwrap();
    assert!(pulling.run("shop status --from store", 0).contains("hosts: 4 current"));
    page.finish();
}

#[test]
fn rollouts_guide_is_current() {
    let (shell, mut page) = (shell(), Transcript::open("guide/rollouts.md", false));
    let fleet = start_pulling(&shell);
    page.run(&shell, "publish --plan", 0);
    fleet
        .follow(|| shell.run("shop publish --set shop.greeting=Hello --no-wait", 3))
        .unwrap();
    fleet.tick().unwrap();
    assert!(shell.run("shop status --from store", 0).contains("1 current"));
    let publish = || shell.run("shop publish --set shop.greeting=Hello", 0);
    let continued = fleet.follow(publish).unwrap();
    for text in ["equals the unfinished release 2", "wave 2: web-2", "applied on 4 of 4"] {
        assert!(continued.contains(text), "{continued}");
    }
    page.run(&shell, "pause", 0);
    fleet.tick().unwrap();
    assert!(shell.run("shop status --from store", 0).contains("1 paused"));
    shell.run("shop resume web-3", 0);
    page.finish();
}

#[test]
fn on_call_guide_is_current() {
    let (mut shell, mut page) = (shell(), Transcript::open("guide/on-call.md", false));
    let fleet = start_pulling(&shell);
    // Fixed dates give the commits the same IDs in each run.
    for name in ["GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"] {
        shell.set(name, "2027-01-01T00:00:00Z");
    }
    let commit = "git init -q && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m";
    let publish = |value: &str, hosts: &str| {
        let line = format!("{commit} {value} && shop publish --set shop.greeting={value} --to {hosts}");
        fleet.follow(|| shell.run(&line, 0)).unwrap();
    };
    publish("Bad", "'*'");
    publish("Next", "web-1");

    for command in ["status", "halt", "rollback"] {
        fleet.follow(|| page.run(&shell, command, 0)).unwrap();
    }
    page.finish();

    shell.run("git switch -qc hotfix HEAD~", 0);
    publish("Fixed", "'not web-1' --undo rollback");
    shell.run("git switch -q -", 0);
    publish("Later", "web-1");
    assert!(shell.run("shop promote '*'", 1).contains("lacks release 5"));
}

#[test]
fn approvals_guide_is_current() {
    let (mut shell, mut page) = (shell(), Transcript::open("guide/approvals.md", false));
    let word_after = |text: String, start: &str| {
        let (_, rest) = text.split_once(start).unwrap();
        rest.split(['\n', '`']).next().unwrap().to_owned()
    };
    let fleet = start_pulling(&shell);
    shell.set("BEN", word_after(page.run(&shell, "--new-key", 0), "public key: "));
    page.run(&shell, "store approvals", 0);
    fleet.follow(|| shell.run("shop publish", 3)).unwrap();
    let first = word_after(shell.run("shop approve", 3), "run `approve ");
    fleet
        .follow(|| shell.run(&format!("shop approve {first} && shop promote '*'"), 0))
        .unwrap();
    fleet
        .follow(|| shell.run("shop publish --set shop.greeting=Hello", 3))
        .unwrap();
    shell.set("CODE", word_after(page.run(&shell, "approve", 3), "run `approve "));
    page.run(&shell, "approve $CODE", 0);
    fleet.follow(|| shell.run("shop promote '*'", 0)).unwrap();
    page.finish();
}
