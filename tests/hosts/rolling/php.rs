//! Tests reloads and removals with real PHP-FPM behind nginx. The judge is the page that a host serves.

use super::example::repeat_during;
use crate::bed::{Bed, eventually};
use crate::host::{Cases, Host, Test};
use crate::program::Program;
use std::time::Duration;

pub(super) const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "php").with_env_var("PASSWORD", "Xk3vq8Tz-71"),
    selector: "php.case",
};

pub(super) const TESTS: &[Test] = &[
    ("fatal_reload_fails_apply", fatal_reload_fails_apply),
    (
        "fatal_reload_fails_apply_on_a_busy_host",
        fatal_reload_fails_apply_on_a_busy_host,
    ),
    (
        "rolling_update_stops_at_the_first_host",
        rolling_update_stops_at_the_first_host,
    ),
    (
        "one_good_answer_does_not_end_a_turn",
        one_good_answer_does_not_end_a_turn,
    ),
    (
        "failed_start_shows_the_cause_from_the_journal",
        failed_start_shows_the_cause_from_the_journal,
    ),
    ("failed_turn_gets_its_archive_back", failed_turn_gets_its_archive_back),
    ("ten_reloads_run_together", ten_reloads_run_together),
    ("pruned_site_no_longer_answers", pruned_site_no_longer_answers),
    ("refused_database_keeps_its_server", refused_database_keeps_its_server),
    (
        "edited_file_has_a_first_version_and_a_history",
        edited_file_has_a_first_version_and_a_history,
    ),
];

/// The words with which PHP-FPM exits.
const COMPLAINT: &str = "pm.start_servers(8) must not be less than";

pub(crate) fn serves(bed: &Bed, host: &str, port: u16) -> bool {
    bed.http_request((host, port), "/", "", "").ends_with("answer 42")
}

/// Asserts that a host answers every request during `work`.
pub(crate) fn assert_serves_during(bed: &Bed, host: &str, work: impl FnOnce()) {
    repeat_during(|| assert!(serves(bed, host, 8080), "{host} is down"), work);
}

#[track_caller]
fn install(host: &Host<'_>, case: &str) {
    host.program(case).run(&["apply"], 0);
    assert!(serves(host.bed, host.name, 8080));
}

fn fatal_reload_fails_apply(host: &Host<'_>) {
    for case in ["broken", "broken-command"] {
        install(host, "good");
        host.assert_apply_fails(case, COMPLAINT);
        assert!(serves(host.bed, host.name, 8080), "{case}");
    }
}

fn fatal_reload_fails_apply_on_a_busy_host(host: &Host<'_>) {
    install(host, "good");
    // The daemon shares one processor with forty loops in its own cgroup, which end with it. With its low
    // priority, the reload outlasts the five seconds that a watch adds for a working process.
    host.sh(r#"main=$(systemctl show -P MainPID php8.2-fpm)
        processor=$(taskset -cp $main | sed 's/.*: //; s/[-,].*//')
        mkdir -p /run/systemd/system/php8.2-fpm.service.d
        echo 'for loop in $(seq 40); do
            timeout 120 sh -c "until grep -q ^pm.start_servers.=.8 /etc/php/8.2/fpm/pool.d/www.conf; do sleep 0.2; done
                while :; do :; done" &
        done
        exec nice -n 5 /usr/sbin/php-fpm8.2 --nodaemonize' >/run/busy
        printf '[Service]\nCPUAffinity=%s\nExecStart=\nExecStart=/bin/sh /run/busy\n' $processor \
            >/run/systemd/system/php8.2-fpm.service.d/busy.conf
        systemctl daemon-reload && systemctl restart php8.2-fpm"#);
    let ran = host.program("broken").start(&["apply"]).wait();
    host.sh("systemctl stop php8.2-fpm && rm -r /run/systemd/system/php8.2-fpm.service.d && systemctl daemon-reload");
    ran.expect(4).assert_output_contains(COMPLAINT);
}

fn rolling_update_stops_at_the_first_host(host: &Host<'_>) {
    host.program_for_all("rolling").run(&["apply"], 0);
    assert_serves_during(host.bed, "web-2", || {
        for case in ["rolling-broken", "rolling-broken-command"] {
            host.program_for_all(case)
                .run(&["apply"], 4)
                .assert_output_contains(COMPLAINT);
            assert!(serves(host.bed, "web-1", 8080), "{case}");
        }
    });
}

fn one_good_answer_does_not_end_a_turn(host: &Host<'_>) {
    host.program_for_all("rolling").run(&["apply"], 0);
    host.program_for_all("rolling-relapse").run(&["apply"], 4);
    host.sh("rmdir /run/passed");
    host.bed.run_on("web-2", "! test -e /etc/relapse");
}

fn failed_turn_gets_its_archive_back(host: &Host<'_>) {
    let pack = "cd /run; for name in good faulty; do echo $name >version; tar -cf /srv/$name.tar version; done";
    host.sh(pack);
    host.bed.run_on("web-2", pack);
    host.program_for_all("rolling-archive").run(&["apply"], 0);

    host.sh("echo photo >/opt/site/upload");
    host.program_for_all("rolling-archive-faulty")
        .run(&["apply"], 4)
        .assert_output_contains("restored /opt/site");
    assert_eq!(host.sh("cat /opt/site/version /opt/site/upload"), "good\nphoto\n");
    host.program_for_all("rolling-archive")
        .run(&["apply", "--detailed-exitcode"], 0);
}

fn failed_start_shows_the_cause_from_the_journal(host: &Host<'_>) {
    install(host, "good");
    host.sh("systemctl stop nginx");
    host.assert_apply_fails("typo", r#"unknown directive "htp2""#);
}

fn ten_reloads_run_together(host: &Host<'_>) {
    install(host, "workers-1");
    host.sh("mkdir /run/met");
    assert_eq!(host.apply("workers-2").refreshed_resources(host.name).len(), 10);
}

fn pruned_site_no_longer_answers(host: &Host<'_>) {
    install(host, "second");
    install(host, "good");
    assert!(serves(host.bed, host.name, 8081));
    host.program("good")
        .run(&["plan"], 0)
        .assert_output_contains("removes it, then reloads service[nginx]");
    host.program("good").run(&["apply", "--prune"], 0);
    eventually("the site ends", Duration::from_secs(30), || {
        !serves(host.bed, host.name, 8081)
    });
    assert!(serves(host.bed, host.name, 8080));
}

fn refused_database_keeps_its_server(host: &Host<'_>) {
    install(host, "database");
    host.sh("runuser -u postgres -- psql shop -c 'CREATE TABLE orders ()'");
    let works = "PGPASSWORD=Xk3vq8Tz-71 psql -h 127.0.0.1 shop shop -c 'SELECT 1' &&
        systemctl is-active postgres-backup-shop.timer && systemctl start postgres-backup-shop";
    let program = host.program("good");
    program.run(&["plan"], 0).assert_output_contains("stays, and needs it");
    program.run(&["apply", "--prune"], 4);
    host.sh(works);
    program.run(&["forget", "postgres-database[shop]", "postgres-user[shop]"], 0);
    program.run(&["apply", "--prune"], 0);
    host.sh(works);
}

fn edited_file_has_a_first_version_and_a_history(host: &Host<'_>) {
    host.sh("echo 'by hand' >/etc/motd");
    install(host, "edits");
    let (program, output) = (host.program("edits"), host.bed.path("old"));
    program
        .run(&["originals"], 0)
        .assert_output_contains("web-1  /etc/motd\n");
    let fetch = |path, status| {
        program.run(
            &["fetch", path, "--original", "--output", output.to_str().unwrap()],
            status,
        )
    };
    fetch("/etc/motd", 0);
    assert_eq!(std::fs::read_to_string(output.join("web-1/motd")).unwrap(), "by hand\n");
    fetch("/srv/index.php", 4).assert_output_contains("keeps no first version");
    for path in ["/etc/motd", "/etc/sudoers.d/reload"] {
        program
            .run(&["history", "--resource", path], 0)
            .assert_output_contains("    changed ");
    }
}
