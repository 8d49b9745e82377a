//! Tests web servers with a certificate or PHP, servers of mirrors, the metrics for alerts, and surveys.

use super::site::{Site, json_events};
use super::{Test, tests};
use crate::deb;
use crate::rolling::php::{assert_serves_during, serves};
use std::fs;

pub(super) const TESTS: &[Test] = tests![
    metrics_for_alerts_follow_the_agent,
    reports_contain_unmanaged_items,
    mirror_server_changes_before_its_client,
    check_for_drift_renews_a_certificate,
    package_comes_from_the_url_of_a_mirror,
    fatal_reload_halts_the_rollout,
];

const CLIENT: &str = "node-01";
const SERVER: &str = "node-02";

fn metrics_for_alerts_follow_the_agent(site: &mut Site<'_>) {
    let script = include_str!("../../../mesos-iac/src/servers/scripts/pull-metrics.sh");
    let has = |metric: &str| format!("({script}) | grep -x 'mesos_iac_agent_{metric}'");
    for metric in ["differences 0", "is_pulling 1", "has_failed 0"] {
        site.await_success(CLIENT, &has(metric));
    }
    site.bed.run_on(CLIENT, "systemctl stop mesos-iac-pull.timer");
    site.await_success(CLIENT, &has("is_pulling 0"));
    site.bed.run_on(CLIENT, "systemctl start mesos-iac-pull.timer");
}

fn reports_contain_unmanaged_items(site: &mut Site<'_>) {
    site.run("unmanaged --from=store", 4)
        .assert_output_contains(".report_unmanaged()");
    site.bed.run_on(CLIENT, "useradd contractor");
    site.set("CASE", "unmanaged");
    site.publish("", 0);
    let text = site.run("unmanaged --from=store --detailed-exitcode", 2).stdout;
    assert!(
        text.starts_with("node-01  user  contractor") && text.contains("2 hosts: 1 item"),
        "{text}"
    );
}

fn lock_package(site: &Site<'_>, version: &str) {
    fs::remove_dir_all(site.bed.path("packages")).ok();
    deb::build(&site.bed.path("packages"), "pulled", version, "", "none");
    site.run("mirror lock packages", 0);
}

#[track_caller]
fn assert_downloaded(site: &Site<'_>, version: &str) {
    site.assert_file(site.nodes, "/opt/pulled", &version.repeat(50_000));
    let stored = "find /var/lib/mesos-iac* -name '*.deb'";
    assert_eq!(site.bed.run_on(CLIENT, stored), "");
}

fn mirror_server_changes_before_its_client(site: &mut Site<'_>) {
    site.set("CASE", "mirror-server");
    for version in ["1.0", "1.1"] {
        lock_package(site, version);
        let waves = json_events(&site.publish("", 0), "wave_opened");
        assert_eq!(waves[0]["hosts"], serde_json::json!([SERVER]));
        assert_downloaded(site, version);
    }
    // The repair needs the package from the store again.
    site.bed
        .run_on(SERVER, "rm -r /var/lib/mesos-iac-mirrors/site && mesos-iac-agent pull");
    site.bed
        .run_on(CLIENT, "dpkg --purge pulled && apt-get clean && mesos-iac-agent pull");
    assert_downloaded(site, "1.1");
}

fn check_for_drift_renews_a_certificate(site: &mut Site<'_>) {
    site.set("CASE", "certificate");
    site.publish("--prune", 0);
    site.enroll(&[SERVER], "--drift-every=2s");
    site.await_tick(&[SERVER]);
    // Without ticks, the test has time to see that nginx serves the old certificate.
    site.await_success(
        SERVER,
        "systemctl stop mesos-iac-pull.timer && ! systemctl is-active mesos-iac-pull",
    );
    let served = "openssl s_client -connect 127.0.0.1:443 -servername shop.test </dev/null |
        openssl x509 -noout -checkend $((300 * 86400))";
    let identity = "systemctl show -P MainPID nginx && sha256sum /etc/shop.key /mnt/store/head";
    let before = site.bed.run_on(SERVER, identity);
    site.bed.run_on(
        SERVER,
        "cd /etc && openssl x509 -in shop.crt -signkey shop.key -days 2 -out shop.crt && systemctl reload nginx",
    );
    site.await_success(SERVER, &format!("{served} | grep 'will expire'"));

    site.bed.run_on(SERVER, "systemctl start mesos-iac-pull.timer");
    site.await_success(SERVER, served);
    assert_eq!(site.bed.run_on(SERVER, identity), before);
    site.await_tick(&[SERVER]);
    site.run("history --from=store --person=mesos-iac-pull.service -v", 0)
        .assert_output_contains("expiry");
    site.await_state(site.nodes, "current");
    site.enroll(&[SERVER], "");
}

fn package_comes_from_the_url_of_a_mirror(site: &mut Site<'_>) {
    lock_package(site, "2.0");
    site.run("mirror build packages -o share/mirror", 0);
    // `publish` needs only the lock file.
    fs::remove_dir_all(site.bed.path("packages")).unwrap();
    site.bed.run_on(
        SERVER,
        "{ command -v nginx || DEBIAN_FRONTEND=noninteractive apt-get install -qy nginx-light; } &&
        echo 'pid /run/mirror.pid; events {} http { server { listen 8080; root /mnt/share/mirror; } }' >/run/mirror.conf &&
        systemd-run -p Type=forking nginx -c /run/mirror.conf",
    );
    site.set("CASE", "mirror-url");
    site.set("MIRROR_URL", &format!("http://{}:8080", site.bed.address(SERVER)));
    site.publish("", 0);
    assert_downloaded(site, "2.0");
}

fn fatal_reload_halts_the_rollout(site: &mut Site<'_>) {
    site.set("CASE", "php-rolling");
    site.bed
        .run_on(SERVER, "! test -e /run/mirror.pid || nginx -c /run/mirror.conf -s stop");
    site.publish("", 0);
    assert!(serves(site.bed, "node-01", 8080));
    site.set("CASE", "php-rolling-broken");
    assert_serves_during(site.bed, "node-02", || {
        site.publish("", 4).assert_output_contains("service[php8.2-fpm]");
    });
    site.discard();
}
