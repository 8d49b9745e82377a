//! Tests a Debian host and a Rocky host with nginx in front of a directory.

use super::seaweed::{HOST_LOGIN, NEXT_HOST_LOGIN};
use super::site::{CANARY, Site};
use super::{Test, tests};
use std::fs;

pub(super) const TESTS: &[Test] = tests![
    idle_tick_is_one_request_and_writes_nothing,
    hosts_follow_each_new_key,
    hosts_switch_to_a_new_login,
];

pub(super) fn start_nginx(site: &Site<'_>) {
    accept_logins(site, &[HOST_LOGIN]);
    site.bed.run_on(
        "server",
        "DEBIAN_FRONTEND=noninteractive apt-get install -qy nginx-light",
    );
    site.bed
        .write_file("server", "/etc/nginx/nginx.conf", "644", include_bytes!("nginx.conf"));
    site.bed.run_on("server", "nginx -t && systemctl restart nginx");
}

fn accept_logins(site: &Site<'_>, logins: &[&str]) {
    let lines: String = logins
        .iter()
        .map(|login| login.replace(':', ":{PLAIN}") + "\n")
        .collect();
    fs::rename(site.bed.write_temp_file("logins", lines), site.shared("logins")).unwrap();
}

/// Returns the requests of a host in the log of nginx, each as `USER METHOD PATH STATUS`.
fn requests_of(site: &Site<'_>, host: &str) -> Vec<String> {
    let (log, prefix) = (
        fs::read_to_string(site.shared("requests")).unwrap(),
        format!("{} ", site.bed.address(host)),
    );
    log.lines()
        .filter_map(|line| line.strip_prefix(&prefix))
        .map(str::to_owned)
        .collect()
}

fn clear_requests(site: &Site<'_>) {
    fs::write(site.shared("requests"), "").unwrap();
}

fn idle_tick_is_one_request_and_writes_nothing(site: &mut Site<'_>) {
    const TICK: &str = "systemctl start --wait mesos-iac-pull.service";
    // A temporary file would change the time of its directory.
    const TRACES: &str =
        "find /etc /var /root /tmp /run/mesos-iac* -printf '%C@ %p\\n'; journalctl -q -u mesos-iac-pull";
    site.await_tick(site.nodes);
    for host in site.nodes {
        // Without the timer, the number of ticks is exact.
        site.bed.run_on(host, "systemctl stop mesos-iac-pull.timer");
        site.await_success(host, "systemctl is-active mesos-iac-pull.service | grep -x inactive");
        let before = site.bed.run_on(host, TRACES);
        clear_requests(site);
        site.bed.run_on(host, &[TICK; 5].join(" && "));
        let after = site.bed.run_on(host, TRACES);
        assert_eq!(requests_of(site, host), ["host GET /head 200"; 5]);
        assert!(
            after == before,
            "{host} wrote {:?}",
            after.lines().filter(|line| !before.contains(line)).collect::<Vec<_>>()
        );
        site.bed.run_on(host, "systemctl start mesos-iac-pull.timer");
    }
}

fn hosts_follow_each_new_key(site: &mut Site<'_>) {
    for (key, list) in [("root", 2), ("publish", 3), ("read", 4), ("publish --keep-release", 5)] {
        let old_head = fs::read(site.shared("store/head")).unwrap();
        let before = site.apps(site.nodes);
        site.run(&format!("store rotate {key}"), 0);
        site.await_tick(site.nodes);
        assert_eq!(site.apps(site.nodes), before, "after a new {key} key");
        site.roll_out("");
        site.await_state(site.nodes, "current");

        // A store that is restored from a backup takes no host back.
        let head = fs::read(site.shared("store/head")).unwrap();
        fs::rename(site.bed.write_temp_file("head", old_head), site.shared("store/head")).unwrap();
        for host in site.nodes {
            assert!(
                requests_of(site, host).contains(&format!("host GET /keys/{list} 200")),
                "{host} lacks list {list}"
            );
            site.await_local_status(host, "invalid head");
        }
        site.assert_rolled_out(site.nodes);
        fs::rename(site.bed.write_temp_file("head", head), site.shared("store/head")).unwrap();
    }
}

fn hosts_switch_to_a_new_login(site: &mut Site<'_>) {
    accept_logins(site, &[HOST_LOGIN, NEXT_HOST_LOGIN]);
    site.run("store rotate login --host-login=env:NEXT", 0);
    site.publish("", 0);
    site.assert_rolled_out(&[]);
    accept_logins(site, &[NEXT_HOST_LOGIN]);
    clear_requests(site);
    site.roll_out("");
    for host in site.nodes {
        let requests = requests_of(site, host);
        assert!(
            !requests.is_empty() && requests.iter().all(|line| line.starts_with("next ")),
            "{requests:?}"
        );
        site.bed
            .run_on(host, &format!("! journalctl -o export | grep -aF -e {CANARY}"));
    }
    site.discard();
}
