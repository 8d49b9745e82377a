//! Prometheus, its node exporter and Alertmanager that were set up by hand, and the rules for alerts.

use super::outside::{await_alert, start_receivers};
use super::{Runs as _, Server as _};
use crate::bed::eventually;
use crate::families::upstream::can_connect;
use crate::host::{Host, Test};
use std::time::Duration;

pub(super) const TESTS: &[Test] = &[
    (
        "prometheus_keeps_samples_and_address",
        prometheus_keeps_samples_and_address,
    ),
    ("problems_of_a_host_raise_alerts", problems_of_a_host_raise_alerts),
];

/// A test for `promtool`: a disk with a fifth free fills within a day, and another one stays as it is.
const FILLING_DISK: &str = r#"
rule_files: [/etc/prometheus/rules/mesos-iac.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'node_filesystem_size_bytes{host="server",mountpoint="/a"}', values: 10000+0x60}
      - {series: 'node_filesystem_size_bytes{host="server",mountpoint="/b"}', values: 10000+0x60}
      - {series: 'node_filesystem_avail_bytes{host="server",mountpoint="/a"}', values: 2000-2x60}
      - {series: 'node_filesystem_avail_bytes{host="server",mountpoint="/b"}', values: 2000+0x60}
    alert_rule_test:
      - eval_time: 1h
        alertname: DiskFills
        exp_alerts:
          - exp_labels: {host: server, mountpoint: /a}
            exp_annotations: {summary: "server: /a will be full within a day"}
"#;

fn prometheus_keeps_samples_and_address(host: &Host<'_>) {
    host.start_with("prometheus prometheus-node-exporter curl");
    host.sh(r#"set -e; systemctl stop prometheus; cd /tmp
        for days in 300 200 100 1; do echo "orders $days $(date +%s -d "$days days ago")"; done >samples; echo '# EOF' >>samples
        runuser -u prometheus -- promtool tsdb create-blocks-from openmetrics --max-block-duration=2160h samples /var/lib/prometheus/metrics2
        echo 'ARGS="--storage.tsdb.retention.time 1y --web.listen-address=127.0.0.1:9090 --web.enable-admin-api"' >/etc/default/prometheus
        echo 'ARGS="--collector.processes"' >/etc/default/prometheus-node-exporter
        systemctl restart prometheus prometheus-node-exporter"#);
    let works = || {
        eventually("all samples", Duration::from_secs(30), || {
            host.succeeds(
                r#"curl -s 127.0.0.1:9090/api/v1/query -d 'query=sum(count_over_time(orders[1y]))' | grep -F '"4"]'"#,
            )
        });
        assert!(!can_connect(&host.outside(), host, 9090));
    };
    let pid = host.pid_of("prometheus");
    host.roles("prometheus exporter")
        .stops("--storage.tsdb.retention.time=1y --web.listen-address=127.0.0.1:9090 --web.enable-admin-api")
        .assert_output_contains("older samples would be deleted")
        .assert_output_contains("--collector.processes");
    assert_eq!(host.pid_of("prometheus"), pid);
    let program = host
        .roles("prometheus exporter")
        .set("prometheus.retention=1y")
        .set("prometheus.address=127.0.0.1");
    let program = program.set(r#"node_exporter.flags=["--collector.processes"]"#);
    let flags = |flag: &str| program.set(&format!("prometheus.flags=[\"{flag}\"]"));
    host.sh("cp /etc/prometheus/prometheus.yml /srv && echo '  - job_name: own' >>/etc/prometheus/prometheus.yml");
    flags("--web.enable-admin-api").stops("prometheus.yml has settings of its own");
    host.sh("cp /srv/prometheus.yml /etc/prometheus");
    flags("--web.enable-admin-api")
        .set("prometheus.config=  - job_name: own")
        .converge();
    works();
    host.sh("install -m 600 /dev/null /etc/prometheus/rules/own.yml");
    let changed = flags("--web.enable-admin-api").set("prometheus.config=  - job_name: other");
    changed.fails("Prometheus has rejected its files");
    host.sh("rm /etc/prometheus/rules/own.yml");
    changed.set("node_exporter.address=127.0.0.1").converge();
    assert!(can_connect(&host.outside(), host, 22) && !can_connect(&host.outside(), host, 9100));
    flags("--no-such-flag").fails("runs with its previous settings");
    works();

    // The unit of the package would now delete the samples.
    host.sh(": >/etc/default/prometheus");
    host.prune();
    host.sh("systemctl restart prometheus");
    works();
}

fn problems_of_a_host_raise_alerts(host: &Host<'_>) {
    host.start_with("prometheus-alertmanager openssl");
    let outside = host.outside();
    let hook = start_receivers(&outside);
    host.sh(
        "mkdir /srv/a /mnt/backups; echo '# our receivers' >>/etc/prometheus/alertmanager.yml
        openssl req -x509 -newkey ed25519 -nodes -days 5 -subj /CN=a.test -keyout /srv/key -out /srv/crt",
    );
    let program = |roles: &str| {
        let settings = [
            "alerts.delay=1s",
            "alerts.long_delay=1s",
            "alerts.group_wait=1s",
            "prometheus.scrape_interval=2s",
        ];
        let program = settings
            .iter()
            .fold(host.roles(roles), |program, pair| program.set(pair));
        program
            .set(r#"alerts.webhooks=["env:HOOK", "env:DEAD_HOOK"]"#)
            .set(r#"alerts.flags=["--web.external-url=https://monitor.test/alerts"]"#)
            .set("backups.repository=/mnt/backups")
            .with_env_var("HOOK", &hook)
            .with_env_var("DEAD_HOOK", &format!("{hook}-missing"))
            .with_env_var("CERTIFICATE", &host.sh("cat /srv/crt"))
            .with_env_var("TLS_KEY", &host.sh("cat /srv/key"))
    };
    let roles = "firewall exporter prometheus alertmanager backups tls";
    program(roles).stops("alertmanager.yml has settings of its own");
    program(&format!("{roles} without-alertmanager-config")).converge();

    // This agent is a fake with the answer of a real one. The area `pull` compares them.
    host.sh(r#"set -e; touch /etc/systemd/system/mesos-iac-pull.timer
        printf '%s\n' '#!/bin/sh' "echo '{\"differences\":2,\"problem\":null,\"state\":\"failed\"}'" >/usr/local/sbin/mesos-iac-agent
        chmod 755 /usr/local/sbin/mesos-iac-agent
        rmdir /srv/a; ! systemctl start host-backup; mv /mnt/backups/server /srv; ! systemctl start host-backup-trial
        cd /var/lib/node-exporter; echo 'no metrics' >broken.prom
        printf '%s 1\n' 'mesos_iac_host_state{host="far",state="drifted"}' 'mesos_iac_pull_host_state{host="far",state="silent"}' >status.prom
        printf 'mesos_iac_%s 1\n' 'pull_host_state{host="bad",state="failed"}' 'host_state{host="bad",state="failed"}' pull_check_incomplete \
            'pull_rollout_state{state="halted"}' 'status_timestamp_seconds{host="far"}' pull_head_expiry_timestamp_seconds \
            'pull_pool_overfull{pool="a"}' 'pull_pool_absent_members{pool="b"}' >>status.prom
        echo 'mesos_iac_pull_pool_members{pool="b"} 0' >>status.prom
        date +%s -d '2 days ago' >/var/lib/host-backup/prepared; systemctl start host-metrics; systemctl stop nginx"#);
    for summary in [
        "server: nginx.service is not running",
        "server: host-backup.service has failed",
        "server: the latest backup is 2d",
        "server: the certificate of a.test has 4d",
        "server: the host differs from its release",
        "server: the host no longer pulls",
        "server: the host cannot apply its release",
        "server: host-backup-trial.service has failed",
        "server: the metrics of backups and certificates are old or invalid",
        "server: alerts cannot be sent by webhook",
        "far: `status` finds drift",
        "far: the store has no recent report",
        "bad: `status` finds the host failed",
        "server: the metrics of `status` are old",
        "server: `status` has not checked all selected hosts",
        "server: the rollout is halted",
        "server: the release expires",
        "server: all members of b have left",
        "server: a has more members than its limit",
    ] {
        await_alert(&outside, summary);
    }
    // The exporter skips overlays by default, and a test host has no other file system.
    let with_overlays = program(roles).set(r#"node_exporter.flags=["--collector.filesystem.fs-types-exclude=^proc$"]"#);
    host.sh("systemd-run -q -u crashing -p Restart=always -p RestartSec=1 sh -c 'sleep 2; exit 1'");
    await_alert(&outside, "crashing.service crashes");
    with_overlays
        .set("alerts.min_free_percent=100")
        .set("prometheus.config=  - {job_name: own, static_configs: [{targets: ['127.0.0.1:9'], labels: {host: server}}]}")
        .apply()
        .assert_output_contains("the latest run of host-backup failed");
    for summary in ["free space", "free inodes", "server: the job own does not answer"] {
        await_alert(&outside, summary);
    }
    host.bed
        .write_file(host.name, "/srv/test.yml", "644", FILLING_DISK.as_bytes());
    host.sh("promtool test rules /srv/test.yml");
    host.sh("systemctl stop prometheus-node-exporter");
    await_alert(&outside, "server: the host does not answer");

    host.sh("systemctl start prometheus-node-exporter; amtool silence add -c holidays alertname=Test");
    host.roles("").run(&["apply", "--prune"], 4);
    host.sh("systemctl restart prometheus-alertmanager && sleep 2 && amtool silence query | grep holidays");
}
