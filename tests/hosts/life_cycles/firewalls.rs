//! Life cycle tests for nftables, firewalld and ufw.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning, assert_drift_is_repaired};
use crate::group::Group;
use crate::host::{Host, Test};
use mesos_iac::lab::Lab;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("firewalls-nftables", &["firewalls-1"], NFTABLES_TESTS)
            .quick_tests(&["life_cycle"]),
        CASES.group("firewalls-ufw", &["firewalls-2"], UFW_TESTS),
        CASES.group("firewalls-firewalld", &["firewalls-3"], FIREWALLD_TESTS),
    ]
}

const NFTABLES_TESTS: &[Test] = &[
    ("life_cycle", nftables_life_cycle),
    (
        "nftables_table_survives_bad_runs_and_reboot",
        nftables_table_survives_bad_runs_and_reboot,
    ),
];

const UFW_TESTS: &[Test] = &[
    ("life_cycle", ufw_life_cycle),
    ("lockouts_are_reverted", ufw_lockouts_are_reverted),
];

const FIREWALLD_TESTS: &[Test] = &[
    ("life_cycle_while_stopped", firewalld_life_cycle_while_stopped),
    ("life_cycle_while_running", firewalld_life_cycle_while_running),
    ("default_zone_life_cycle", default_zone_life_cycle),
    ("lockouts_are_reverted", firewalld_lockouts_are_reverted),
    (
        "default_zone_is_set_only_after_its_rules",
        default_zone_is_set_only_after_its_rules,
    ),
];

/// Packages to install for firewalld. firewalld needs the file `/etc/protocols` from `netbase`, but declares no
/// dependency on `netbase`.
const FIREWALLD_PACKAGES: &str = "firewalld netbase";

fn install_packages(host: &Host<'_>, package: &str) {
    host.sh(&format!(
        "dpkg -s {package} || DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends {package}"
    ));
}

/// Applies a definition that blocks new SSH connections, and asserts that the host reverts the run. The script passed
/// as `state` must print the same text after the revert as before the run.
#[track_caller]
pub(crate) fn assert_lockout_is_reverted(host: &Host<'_>, case: &str, state: &str) {
    let before = host.sh(state);
    let program = host.program(case).with_options(["--connect-timeout", "2s"]);
    let ran = program.run(&["apply", "--confirm", "6s"], 4);
    ran.assert_output_contains("a new login works again");
    assert!(!ran.stdout.contains("cannot revert"), "{}", ran.stdout);
    assert_eq!(host.sh(state), before);
}

const CHECK_NFTABLES_TABLE_SCRIPT: &str = "nft list table inet host | grep 'tcp dport { 22, 443 } accept' &&
    ! nft list table inet host | grep 'dport 23'";

fn nftables_life_cycle(host: &Host<'_>) {
    install_packages(host, "nftables");
    host.sh("nft add table ip other");
    LifeCycle {
        case: "nftables",
        is_applied: CHECK_NFTABLES_TABLE_SCRIPT,
        drift: "nft add rule inet host input tcp dport 23 accept",
        pruning: Pruning::Undoes(
            "nft list table ip other && ! nft list table inet host && ! find /etc | grep inet-host",
        ),
    }
    .verify(host);
}

fn nftables_table_survives_bad_runs_and_reboot(host: &Host<'_>) {
    install_packages(host, "nftables");
    host.apply("nftables");
    host.assert_apply_fails("nftables-invalid", "99999");
    let state = "nft --stateless --terse list table inet host && cat /etc/mesos-iac-nftables/*";
    assert_lockout_is_reverted(host, "nftables-lockout", state);
    for action in ["start", "restart", "reload"] {
        host.sh(&format!("systemctl {action} nftables"));
        host.sh(CHECK_NFTABLES_TABLE_SCRIPT);
    }
    host.bed.operate(Lab::reboot, &[host.name]);
    host.sh(CHECK_NFTABLES_TABLE_SCRIPT);
    host.assert_converged("nftables");
}

fn ufw_life_cycle(host: &Host<'_>) {
    host.program("ufw-package").run(&["plan"], 0);
    host.apply("ufw-package");
    // The life cycle test below ends with `apply --prune`, which would also remove the resources of the case
    // `ufw-package`. To keep those resources, stop managing them.
    host.program("empty").run(
        &[
            "forget",
            "package[ufw]",
            "ufw[firewall]",
            "ufw-rule[in from any to any port 23]",
        ],
        0,
    );
    LifeCycle {
        case: "ufw",
        is_applied:
            "ufw status verbose | grep 'reject (incoming)' && ufw status | grep '^22/tcp .*ALLOW.*SSH for all' &&
            iptables -S ufw-user-input | sed -n 2p | grep 203.0.113.7 && ! ufw status | grep '^23 ' &&
            iptables -S ufw-user-input | grep 80,443,6000:6007 && ufw status | grep 'WWW Full on eth9 .*LIMIT' &&
            ip6tables -S ufw6-user-output | grep 2001:db8:: && iptables -S ufw-user-forward | grep 192.0.2.1",
        drift: "ufw limit 22/tcp && ufw allow log 23 && ufw delete deny from 203.0.113.7 && ufw default allow &&
            /lib/ufw/ufw-init force-stop",
        pruning: Pruning::Undoes("ufw status | grep inactive && ! grep tuple /etc/ufw/user.rules /etc/ufw/user6.rules"),
    }
    .verify(host);
}

fn ufw_lockouts_are_reverted(host: &Host<'_>) {
    install_packages(host, "ufw");
    let state = "ufw status verbose && cat /etc/ufw/user.rules /etc/default/ufw";
    assert_lockout_is_reverted(host, "ufw-lockout", state);
    host.sh("ufw allow 22/tcp && ufw --force enable");
    assert_lockout_is_reverted(host, "ufw-lockout", state);
    // Stop the firewall, but leave it enabled for the next boot. After the lockout is reverted, the firewall must again
    // be stopped but enabled.
    host.sh("/lib/ufw/ufw-init force-stop && grep -x ENABLED=yes /etc/ufw/ufw.conf");
    assert_lockout_is_reverted(host, "ufw-lockout", &format!("{state} /etc/ufw/ufw.conf"));
}

/// Returns a script that verifies the declared rules. `command` is the firewalld client that the script uses.
fn rules_present_script(command: &str) -> String {
    format!(
        "public=$({command} --zone public --list-all) && cluster=$({command} --zone cluster --list-all) &&
        echo $public | grep 'services: https ssh ports:.*8080.*8081.*203.0.113.7' &&
        echo $cluster | grep 'target: %%REJECT%%.*sources: 192.0.2.0/24.*masquerade: yes'"
    )
}

fn rules_absent_script(command: &str) -> String {
    format!(
        "{command} --list-all | xargs | grep 'services: ssh ports: protocols:.*rich rules:$' &&
        ! {command} --get-zones | grep cluster"
    )
}

fn firewalld_life_cycle_while_stopped(host: &Host<'_>) {
    install_packages(host, FIREWALLD_PACKAGES);
    host.sh("systemctl stop firewalld");
    LifeCycle {
        case: "firewalld",
        is_applied: &rules_present_script("firewall-offline-cmd"),
        drift: "firewall-offline-cmd --zone public --remove-port 8081/tcp &&
            firewall-offline-cmd --zone cluster --set-target ACCEPT",
        pruning: Pruning::Undoes(&rules_absent_script("firewall-offline-cmd")),
    }
    .verify(host);
}

fn firewalld_life_cycle_while_running(host: &Host<'_>) {
    install_packages(host, FIREWALLD_PACKAGES);
    host.sh("systemctl start firewalld && firewall-cmd --add-service dhcpv6-client");
    // Let only rules drift, not zones. To repair a zone, `apply` reloads firewalld. That reload would bring back the
    // `https` service from the permanent configuration, and so hide a bug in the repair of rules.
    let both = |script: fn(&str) -> String| script("firewall-cmd") + " && " + &script("firewall-cmd --permanent");
    LifeCycle {
        case: "firewalld",
        is_applied: &both(rules_present_script),
        drift: "firewall-cmd --remove-service https && firewall-cmd --permanent --remove-port 8081/tcp",
        pruning: Pruning::Undoes(&both(rules_absent_script)),
    }
    .verify_except(host, &["firewalld-zone"]);
}

fn default_zone_life_cycle(host: &Host<'_>) {
    install_packages(host, FIREWALLD_PACKAGES);
    host.sh("systemctl start firewalld");
    let select_public = "firewall-cmd --set-default-zone public";
    LifeCycle {
        case: "firewalld-default-built-in",
        is_applied: "firewall-cmd --get-default-zone | grep -x work &&
            grep -x DefaultZone=work /etc/firewalld/firewalld.conf",
        drift: select_public,
        pruning: Pruning::Keeps("it existed before"),
    }
    .verify(host);
    host.sh(select_public);
}

fn firewalld_lockouts_are_reverted(host: &Host<'_>) {
    install_packages(host, FIREWALLD_PACKAGES);
    host.sh("systemctl start firewalld");
    for case in ["firewalld-lockout", "firewalld-default-lockout"] {
        let state = "firewall-cmd --list-all && firewall-cmd --permanent --list-all && firewall-cmd --get-zones";
        assert_lockout_is_reverted(host, case, state);
    }
}

fn default_zone_is_set_only_after_its_rules(host: &Host<'_>) {
    install_packages(host, FIREWALLD_PACKAGES);
    host.sh("systemctl start firewalld");
    host.assert_apply_fails("firewalld-default-mistyped", "shs");
    host.sh("grep -x DefaultZone=public /etc/firewalld/firewalld.conf");
    host.apply("firewalld-default");
    let is_applied = "firewall-cmd --list-all | xargs | grep '^edge .*target: DROP.*services: ssh ports'";
    host.sh(is_applied);
    let drift = "firewall-cmd --permanent --zone edge --set-target ACCEPT && firewall-cmd --reload";
    assert_drift_is_repaired(host, "firewalld-default", "firewalld-zone", drift);
    host.sh(is_applied);
}
