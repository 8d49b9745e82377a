//! Tests changes that fail or are cut off halfway.

use super::HOST;
use super::seeded::earlier_program;
use super::server::{PATIENCE, Server};
use crate::bed::{Bed, CUT, MEND};
use crate::builds;
use crate::program::{Program, RunningProgram};
use std::time::Duration;

const KILL_AGENT: &str = "pkill -KILL -f '^/var/lib/mesos-iac/agents/.* agent$'";

fn start_hanging_dump(server: &Server<'_>, changes: &str, words: &[&str]) -> RunningProgram {
    server.sh("echo 'touch /run/started; sleep 300' >/opt/step");
    let running = server.changed(changes, 0).start(words);
    server.wait_until("test -e /run/started");
    running
}

#[track_caller]
fn assert_next_run_finishes_the_dump(server: &Server<'_>) {
    server.wait_until_idle();
    assert_eq!(server.sh("echo true >/opt/step; cat /opt/dump"), "half\n");
    server.changed("dump", 0).run(&["plan", "--detailed-exitcode"], 2);
    server.changed("dump", 0).run(&["apply"], 0);
    assert_eq!(server.sh("cat /opt/dump; ! pgrep -f 'sleep 30[0]'"), "whole\n");
    server.changed("dump", 0).run(&["apply", "--detailed-exitcode"], 0);
}

pub(super) fn failed_command_runs_again(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("echo false >/opt/step");
    for _ in 0..2 {
        server.changed("dump", 0).run(&["apply"], 4);
    }
    assert_next_run_finishes_the_dump(&server);
}

pub(super) fn retry_repeats_a_half_command(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("echo 'echo x >>/run/tries; test $(wc -l </run/tries) = 3' >/opt/step");
    server.changed("retried-dump", 0).run(&["apply"], 0);
    assert_eq!(server.sh("cat /opt/dump"), "whole\n");
}

pub(super) fn commands_share_no_mark(bed: &Bed) {
    let server = Server::new(bed);
    server.sh("echo false >/opt/step");
    for _ in 0..2 {
        server.changed("shared-guard", 0).run(&["apply"], 4);
    }
    server.sh("test $(cat /run/second | wc -l) -le 1 && echo true >/opt/step");
    server
        .changed("shared-guard", 0)
        .run(&["apply", "--detailed-exitcode"], 2);
}

pub(super) fn only_if_still_prevents_a_command(bed: &Bed) {
    let server = Server::new(bed);
    let program = server.changed("on-primary", 0);
    server.sh("echo false >/opt/step; touch /run/primary");
    program.run(&["apply"], 4);
    server.sh("echo 'touch /run/started' >/opt/step; rm /run/primary");
    program
        .run(&["apply"], 4)
        .assert_output_contains("`.only_if(…)` now prevents it");
    program.run(&["forget", "command[on-primary]"], 0);
    program.run(&["apply", "--detailed-exitcode"], 0);
    assert!(!server.succeeds("test -e /run/started"));
}

pub(super) fn killed_command_runs_again(bed: &Bed) {
    let server = Server::new(bed);
    let running = start_hanging_dump(&server, "dump", &["apply"]);
    server.sh(KILL_AGENT);
    running.wait();
    assert_next_run_finishes_the_dump(&server);
}

pub(super) fn service_survives_a_kill_during_its_restart(bed: &Bed) {
    let server = Server::new(bed);
    server.sh(
        "mkdir -p /run/systemd/system/nginx.service.d; cd /run/systemd/system/nginx.service.d
        printf '[Service]\nExecStopPost=sh -c \"[ -e /run/started ] || { touch /run/started; sleep 2; }\"\n' >slow.conf
        systemctl daemon-reload",
    );
    for (changes, version, served) in [("site-typo", 1, 0), ("restart", 2, 2)] {
        server.sh("rm -f /run/started; systemctl reset-failed nginx");
        let running = server.changed(changes, version).start(&["apply"]);
        server.wait_until("test -e /run/started");
        server.sh(KILL_AGENT);
        running.wait();
        server.wait_until_idle();
        server.wait_until("systemctl is-active nginx");
        assert_eq!(server.served_version(), Some(served));
    }
    server.sh("rm -r /run/systemd/system/nginx.service.d; systemctl daemon-reload");
}

pub(super) fn unconfirmed_run_of_0_1_4_is_reverted(bed: &Bed) {
    let program = Program::new(bed, earlier_program()).with_agent(&builds::earlier_release().agent);
    let earlier = Server::with_program(bed, program);
    let running = start_hanging_dump(&earlier, "keys+dump", &["apply", "--confirm=10m"]);
    earlier.sh(&format!("systemctl stop 'mesos-iac-undo-*'; {KILL_AGENT}"));
    running.kill();
    earlier.sh("cd /var/lib/mesos-iac/undo; grep token armed.json && test -s steps");
    assert!(!earlier.admits_operator());

    let today = Program::cluster(bed, "strandings").with_options(["--inputs", &bed.inputs_file()]);
    let ran = today.limit(HOST).run(&["apply", "--prune", "--user=root"], 0);
    ran.assert_output_contains("so it was reverted");
    ran.assert_output_contains("restored /home/deploy/.ssh/authorized_keys");
    assert!(earlier.admits_operator());
}

pub(super) fn second_interrupt_ends_a_command(bed: &Bed) {
    let server = Server::new(bed);
    let running = start_hanging_dump(&server, "dump", &["apply", "--confirm=10m"]);
    running.interrupt();
    running.wait_for_output("Ctrl-C", PATIENCE);
    running.interrupt();
    running.wait_at_most(PATIENCE);
    assert_next_run_finishes_the_dump(&server);
}

pub(super) fn lost_connection_ends_a_command_in_time(bed: &Bed) {
    let server = Server::new(bed);
    let running = start_hanging_dump(&server, "keys+dump", &["apply", "--confirm=5s"]);
    assert!(!server.admits_operator());
    let cut = bed.disrupt(CUT, MEND, HOST[0]);
    server.wait_until_idle();
    drop((cut, running));
    assert!(server.admits_operator());
    assert_next_run_finishes_the_dump(&server);
}

pub(super) fn interrupt_ends_the_wait_for_dpkg(bed: &Bed) {
    let server = Server::new(bed);
    // dpkg holds its lock while it waits for input.
    server.sh("systemd-run --unit slow-dpkg sh -c 'sleep 200 | dpkg --set-selections'");
    server.wait_until("grep -q \" $(pgrep -x dpkg) \" /proc/locks && pgrep -x dpkg");
    let running = server.changed("package", 0).start(&["apply"]);
    running.wait_for_output("lock", PATIENCE);
    running.interrupt();
    running.wait_at_most(Duration::from_secs(30));
    server.sh("systemctl stop slow-dpkg");
    server.wait_until_idle();
    assert!(!server.succeeds("dpkg -s hello"));
}

pub(super) fn checkout_is_finished_after_a_full_disk(bed: &Bed) {
    let server = Server::new(bed);
    server.sh(
        "set -e; apt-get install -qq --no-install-recommends git; git init -q /opt/origin; cd /opt/origin
        for tag in 1 2; do
            for name in $(seq 20); do yes $tag$name | head -c $((tag * tag * 50000)) >f$name; done
            git add .; git -c user.name=a -c user.email=a@b commit -qm $tag; git tag v$tag
        done
        mkdir /srv/code; mount -t tmpfs tmpfs /srv/code",
    );
    let resize = |size| server.sh(&format!("mount -o remount,size={size} /srv/code"));
    for target in [1, 2] {
        server.changed("checkout", 1).run(&["apply"], 0);
        resize("2m");
        server.changed("checkout", 2).run(&["apply"], 4);
        resize("20m");
        // A reboot leaves this file too.
        server.sh("touch /srv/code/app/.git/index.lock");
        server
            .changed("checkout", target)
            .run(&["apply", "--detailed-exitcode"], 2);
        server.sh(&format!(
            "cd /srv/code/app && git diff --exit-code --stat v{target} && test -z \"$(git status -s)\""
        ));
    }
}
