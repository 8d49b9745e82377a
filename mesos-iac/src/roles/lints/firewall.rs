use super::finding;
use super::read::commands::{CommandRunner, HostCommand, read_commands};
use super::read::shell;
use crate::kinds::{NftablesTable, Service, Ufw};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::words::ResourceId;
use std::any::Any;

lints! {
    FIREWALL_OFF = Warning "firewall-off": "the firewall of a host is flushed or stopped";
}

lint_rule!(check_firewalls => [&FIREWALL_OFF]);

const FIREWALL_SERVICES: [&str; 7] = [
    "iptables",
    "ip6tables",
    "firewalld",
    "ufw",
    "nftables",
    "netfilter-persistent",
    "iptables-persistent",
];

const FIREWALL_HINT: &str = "open only the necessary ports, for the hosts that need them: 2181, 2888 and 3888 for ZooKeeper, 5050 and 5051 \
                    for Mesos, 8080 for Marathon, 31000 to 32000 for tasks";

fn check_firewalls(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let commands = read_commands(host);
        for command in &commands {
            let is_refilled = || {
                let mut others = commands.iter().filter(|other| is_in_same_job(command, other));
                flushes_rules(command.program_and_arguments())
                    && others.any(|other| {
                        adds_rules_to_flushed_firewall(command.program_and_arguments(), other.program_and_arguments())
                    })
            };
            if opens_all_ports(command.program_and_arguments()) && !is_refilled() {
                let message = format!("{} opens all ports of the host", command.location);
                cx.report(finding(&FIREWALL_OFF, host, Some(command.id), message).hint(FIREWALL_HINT));
            }
        }
        let find_service = |is_running: bool| {
            FIREWALL_SERVICES.into_iter().find(|name| {
                host.get::<Service>(name)
                    .is_some_and(|service| service.is_running() == Some(is_running))
            })
        };
        // Report a stopped firewall service only if no other firewall replaces it.
        if let Some(name) = find_service(false).filter(|_| find_service(true).is_none() && !has_firewall_resource(host))
        {
            let message = format!("the definition stops the firewall {name} and starts no other one");
            let id = ResourceId::new("core.service", name).ok();
            cx.report(finding(&FIREWALL_OFF, host, id.as_ref(), message).hint(FIREWALL_HINT));
        }
    }
}

/// Returns whether the host declares an nftables table or enables ufw. In both cases the host has a firewall, even if
/// it declares no firewall service.
fn has_firewall_resource(host: &LintHost<'_>) -> bool {
    host.catalog().resources().any(|entry| {
        let resource: &dyn Any = &*entry.resource;
        let ufw = resource.downcast_ref::<Ufw>();
        resource.is::<NftablesTable>() && !entry.resource.behavior().effects().removes
            || ufw.is_some_and(|ufw| ufw.is_enabled() == Some(true))
    })
}

/// Returns whether two commands are part of the same script, unit or cron job. Each line of a cron table is a separate
/// job.
fn is_in_same_job(command: &HostCommand<'_>, other: &HostCommand<'_>) -> bool {
    command.id == other.id && (command.runner != CommandRunner::Cron || command.location == other.location)
}

/// Returns whether a command deletes all firewall rules, as `iptables -F` does.
fn flushes_rules(words: &[String]) -> bool {
    let [program, arguments @ ..] = words else { return false };
    let has = |word: &str| arguments.iter().any(|argument| argument == word);
    match shell::program_name(program) {
        // `-F` flushes all chains only if no chain name follows it. Ignore `-F CHAIN`, because scripts often flush a
        // single chain just to replace its rules.
        "iptables" | "ip6tables" => {
            arguments.last().is_some_and(|last| last == "-F" || last == "--flush") && !has("-t")
        }
        "nft" => has("flush") && has("ruleset"),
        _ => false,
    }
}

/// Returns whether the command in `words` adds filtering rules to the same firewall that the command in `flush`
/// cleared.
fn adds_rules_to_flushed_firewall(flush: &[String], words: &[String]) -> bool {
    let ([flushed, ..], [program, arguments @ ..]) = (flush, words) else {
        return false;
    };
    let has = |names: &[&str]| arguments.iter().any(|argument| names.contains(&argument.as_str()));
    let (flushed, program) = (shell::program_name(flushed), shell::program_name(program));
    if program == "nft" {
        return flushed == "nft" && has(&["add", "insert", "-f", "--file"]);
    }
    if program.strip_suffix("-restore") == Some(flushed) {
        return true;
    }
    // Ignore rules in other iptables tables, such as `nat`, because only the table `filter` blocks connections.
    let is_other_table = arguments
        .windows(2)
        .any(|pair| matches!(pair[0].as_str(), "-t" | "--table") && pair[1] != "filter");
    let drops_by_default = has(&["-P", "--policy"]) && has(&["INPUT"]) && has(&["DROP"]);
    program == flushed && !is_other_table && (drops_by_default || has(&["-A", "--append", "-I", "--insert"]))
}

fn opens_all_ports(words: &[String]) -> bool {
    let [program, arguments @ ..] = words else { return false };
    let has = |word: &str| arguments.iter().any(|argument| argument == word);
    match shell::program_name(program) {
        "iptables" | "ip6tables" | "nft" => flushes_rules(words),
        "ufw" => has("disable"),
        "systemctl" => {
            (has("stop") || has("disable") || has("mask"))
                && FIREWALL_SERVICES
                    .iter()
                    .any(|name| has(name) || has(&format!("{name}.service")))
        }
        "service" => {
            arguments
                .first()
                .is_some_and(|name| FIREWALL_SERVICES.contains(&name.as_str()))
                && has("stop")
        }
        "chkconfig" => FIREWALL_SERVICES.iter().any(|name| has(name)) && has("off"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_commands_that_add_rules() {
        let adds_rules = |flush: &str, line: &str| {
            adds_rules_to_flushed_firewall(&shell::split_words(flush), &shell::split_words(line))
        };
        for line in [
            "/sbin/iptables -P INPUT DROP",
            "iptables -A INPUT -p tcp --dport 22 -j ACCEPT",
            "iptables -t filter -I INPUT -j DROP",
            "iptables-restore /etc/iptables.rules",
        ] {
            assert!(adds_rules("iptables -F", line), "{line}");
            assert!(!adds_rules("ip6tables -F", line), "{line}");
        }
        for line in [
            "iptables -P INPUT ACCEPT",
            "iptables -P FORWARD DROP",
            "iptables -t nat -A POSTROUTING -j MASQUERADE",
            "iptables -X",
        ] {
            assert!(!adds_rules("iptables -F", line), "{line}");
        }
        assert!(adds_rules("nft flush ruleset", "nft -f /etc/nftables.conf"));
    }

    #[test]
    fn recognizes_commands_that_open_all_ports() {
        let opens_all_ports = |line: &str| opens_all_ports(&shell::split_words(line));
        for line in [
            "iptables -F",
            "/sbin/iptables --flush",
            "service iptables stop",
            "systemctl disable --now firewalld",
            "ufw disable",
        ] {
            assert!(opens_all_ports(line), "{line}");
        }
        for line in [
            "iptables -F DOCKER",
            "iptables -t nat -F",
            "iptables -A INPUT -j DROP",
            "systemctl restart firewalld",
            "ufw enable",
        ] {
            assert!(!opens_all_ports(line), "{line}");
        }
    }
}
