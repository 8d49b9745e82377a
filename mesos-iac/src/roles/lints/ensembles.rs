use super::read::commands::read_commands;
use super::read::zoo_cfg::{Server, ZooCfg, read_configs};
use super::{add_host_locations, finding};
use crate::kinds::{File, Symlink};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::common::uses_rpm;
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet, HashMap};

lints! {
    EVEN_ENSEMBLE = Warning "even-ensemble": "a ZooKeeper ensemble has an even number of voting servers";
    ENSEMBLE_DIFFERS = Error "ensemble-differs": "the ZooKeeper servers of one ensemble have different server lists";
    ZOOKEEPER_ID_NOT_IN_ENSEMBLE = Error "zookeeper-id-not-in-ensemble": "the ID of a ZooKeeper server is missing from `zoo.cfg` or belongs to another host";
    ZOOKEEPER_DUPLICATE_ID = Error "zookeeper-duplicate-id": "two ZooKeeper servers of one ensemble have the same ID";
    ZOOKEEPER_ID_RANGE = Error "zookeeper-id-range": "the ID of a ZooKeeper server is not a number from 1 to 255";
    ZOOKEEPER_ID_MISSING = Warning "zookeeper-id-missing": "a ZooKeeper server of an ensemble has no ID";
    ZOOKEEPER_SERVER_LINE = Error "zookeeper-server-line": "`zoo.cfg` has an invalid `server` line";
    OBSERVERS_ONLY = Error "observers-only": "all servers of a ZooKeeper ensemble are observers, which have no vote";
}

lint_rule!(check_ensembles => [
    &EVEN_ENSEMBLE, &ENSEMBLE_DIFFERS, &ZOOKEEPER_ID_NOT_IN_ENSEMBLE, &ZOOKEEPER_DUPLICATE_ID, &ZOOKEEPER_ID_RANGE,
    &ZOOKEEPER_ID_MISSING, &ZOOKEEPER_SERVER_LINE, &OBSERVERS_ONLY
]);

/// A host and the configuration of the ZooKeeper server that runs on it.
type EnsembleMember<'a, 'c> = (&'a LintHost<'c>, ZooCfg<'a, 'c>);

fn check_ensembles(cx: &LintCx<'_>) {
    let members: Vec<EnsembleMember<'_, '_>> = cx
        .hosts()
        .iter()
        .flat_map(|host| read_configs(host).map(move |config| (host, config)))
        .collect();
    for (host, config) in &members {
        check_server_lines(cx, host, config);
        check_myid_file(cx, host, config);
    }
    let mut members_by_address: HashMap<&str, usize> = HashMap::new();
    for (index, (host, _)) in members.iter().enumerate() {
        members_by_address.insert(host.name().as_str(), index);
        members_by_address.extend(host.view().addr().ok().map(|address| (address, index)));
    }
    check_voter_counts(cx, &members);
    let mut owners: BTreeMap<(Vec<&str>, u64), &LintHost<'_>> = BTreeMap::new();
    for (index, (host, config)) in members.iter().enumerate() {
        let Some(id) = config.id().filter(|_| !config.servers.is_empty()) else {
            continue;
        };
        check_own_server_entry(cx, host, config, id, &members_by_address, index);
        let mut addresses: Vec<&str> = config.servers.iter().map(|server| server.address).collect();
        addresses.sort_unstable();
        if let Some(other) = owners.insert((addresses, id), host) {
            let message = format!(
                "the servers on {} and {} have the same ID {id}",
                other.name(),
                host.name()
            );
            let file = config.my_id.map(|file| file.id);
            cx.report(
                finding(&ZOOKEEPER_DUPLICATE_ID, host, file, message)
                    .hint("give each server its own ID, and do not reuse the ID of a removed server"),
            );
        }
    }
    for (index, (host, config)) in members.iter().enumerate() {
        let others = config
            .servers
            .iter()
            .filter_map(|server| members_by_address.get(server.address));
        let different = others.filter(|other| **other != index).find_map(|other| {
            let other = &members[*other];
            (!has_same_servers(config, &other.1)).then_some(other)
        });
        if let Some((other_host, other_config)) = different {
            let message = format!(
                "{} has the server list {}, but {} has {}",
                host.name(),
                format_servers(&config.servers),
                other_host.name(),
                format_servers(&other_config.servers)
            );
            cx.report(
                finding(&ENSEMBLE_DIFFERS, host, Some(config.file.id), message)
                    .hint("use the same list on every server"),
            );
        }
    }
}

fn check_server_lines(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    for (number, line, error) in &config.invalid_servers {
        let message = format!(
            "invalid server `{line}` in line {number} of {}: {error}",
            config.file.path
        );
        cx.report(
            finding(&ZOOKEEPER_SERVER_LINE, host, Some(config.file.id), message)
                .hint("write `server.1=HOST:2888:3888`, or remove the line if there is only one server"),
        );
    }
    let mut addresses = BTreeMap::new();
    for server in &config.servers {
        if !(1..=255).contains(&server.id) {
            let message = format!(
                "invalid server ID {} in line {} of {}: expected 1-255",
                server.id, server.line, config.file.path
            );
            cx.report(
                finding(&ZOOKEEPER_ID_RANGE, host, Some(config.file.id), message).hint("use an ID from 1 to 255"),
            );
        }
        if let Some(other) = addresses.insert(server.id, server.address) {
            let message = format!(
                "servers {other} and {} have the same ID {} in {}",
                server.address, server.id, config.file.path
            );
            cx.report(
                finding(&ZOOKEEPER_DUPLICATE_ID, host, Some(config.file.id), message)
                    .hint("give each server its own ID"),
            );
        }
    }
    if !config.servers.is_empty() && config.voter_count() == 0 {
        let message = format!(
            "all servers in {} are observers, so none can become the leader",
            config.file.path
        );
        cx.report(
            finding(&OBSERVERS_ONLY, host, Some(config.file.id), message)
                .hint("give three or five servers a vote by removing `:observer` from their lines"),
        );
    }
}

fn check_myid_file(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    match config.my_id {
        Some(file) if !config.id().is_some_and(|id| (1..=255).contains(&id)) && !file.text.contains('«') => {
            let message = format!(
                "invalid server ID `{}` in {}: expected 1-255",
                file.text.trim(),
                file.path
            );
            cx.report(
                finding(&ZOOKEEPER_ID_RANGE, host, Some(file.id), message)
                    .hint("write a number from 1 to 255 and nothing else"),
            );
        }
        _ if config.is_replicated(host) => check_missing_myid(cx, host, config),
        _ => {}
    }
}

/// Reports a server whose data directory gets no `myid`. ZooKeeper reads the file only there.
fn check_missing_myid(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    let Some((data, _)) = config.get("dataDir") else { return };
    let data = data.trim_end_matches('/');
    let path = format!("{data}/myid");
    // Debian's package links `myid` in its own data directory to the file next to `zoo.cfg`.
    let has_link = data == "/var/lib/zookeeper" && !uses_rpm(&host.view()) || host.get::<Symlink>(data).is_some();
    let exists = config.my_id.is_some_and(|file| file.path == path || has_link)
        || host.get::<File>(&path).is_some_and(File::is_present)
        || host.get::<Symlink>(&path).is_some()
        || (read_commands(host).iter()).any(|command| command.words.iter().any(|word| word.contains("myid")));
    if exists {
        return;
    }
    let reason = match (config.my_id, config.servers.len()) {
        (Some(other), _) => format!("ZooKeeper reads its ID from this file, not from {}", other.path),
        (None, 1) => "with `standaloneEnabled=false`, the server needs this file with its ID".to_owned(),
        (None, count) => format!("each of the {count} servers needs this file with its own ID"),
    };
    let hint =
        "find the line `server.N=…` with the address of this host, and declare the file `myid` with the number N";
    cx.report(
        finding(
            &ZOOKEEPER_ID_MISSING,
            host,
            Some(config.file.id),
            format!("missing {path}: {reason}"),
        )
        .hint(hint),
    );
}

/// Checks that `zoo.cfg` has a `server.ID` line for this host's `id`. Also checks that the address in that line does
/// not belong to another host of the ensemble.
fn check_own_server_entry(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    config: &ZooCfg<'_, '_>,
    id: u64,
    members_by_address: &HashMap<&str, usize>,
    index: usize,
) {
    let file = config.my_id.map(|file| file.id);
    let message = match config.servers.iter().find(|server| server.id == id) {
        None => format!(
            "the server on {} has the unknown ID {id}: expected one of {}",
            host.name(),
            format_servers(&config.servers)
        ),
        Some(server) => match members_by_address.get(server.address) {
            // If `zoo.cfg` assigns this ID to the address of another host, this host has the wrong ID. But report
            // nothing if both hosts have that address, because the lint `address-twice` reports the duplicate.
            Some(other) if *other != index && host.view().addr().ok() != Some(server.address) => {
                format!(
                    "the server on {} has the ID {id}, which belongs to {} in {}",
                    host.name(),
                    server.address,
                    config.file.path
                )
            }
            _ => return,
        },
    };
    cx.report(
        finding(&ZOOKEEPER_ID_NOT_IN_ENSEMBLE, host, file, message)
            .hint("find the line `server.N=…` with the address of this host, and write the number N to `myid`"),
    );
}

fn check_voter_counts(cx: &LintCx<'_>, members: &[EnsembleMember<'_, '_>]) {
    let addresses = |config: &ZooCfg<'_, '_>| -> BTreeSet<String> {
        config
            .servers
            .iter()
            .map(|server| server.address.to_owned())
            .collect_tree()
    };
    let mut ensembles: BTreeMap<BTreeSet<String>, Vec<&EnsembleMember<'_, '_>>> = BTreeMap::new();
    for member in members {
        ensembles.entry(addresses(&member.1)).or_default().push(member);
    }
    for members in ensembles.values() {
        let voters = members.first().map_or(0, |(_, config)| config.voter_count());
        if voters < 2 || voters % 2 == 1 {
            continue;
        }
        let hosts = members.iter().map(|(host, _)| *host);
        let names: Vec<&str> = hosts.clone().map(|host| host.name().as_str()).collect();
        let message = format!(
            "{voters} voting servers ({}) are no safer than {}: in both cases, the ensemble tolerates the loss of {}",
            names.join(", "),
            voters - 1,
            (voters - 1) / 2
        );
        let finding = EVEN_ENSEMBLE
            .finding(message)
            .hint("use three or five voting servers, and make any other servers observers");
        cx.report(add_host_locations(finding, hosts));
    }
}

/// Returns whether two `zoo.cfg` files list the same servers. The addresses `0.0.0.0` and `::` match any address,
/// because a server may use a wildcard address in its own entry.
fn has_same_servers(one: &ZooCfg<'_, '_>, other: &ZooCfg<'_, '_>) -> bool {
    let by_id = |config: &ZooCfg<'_, '_>| -> BTreeMap<u64, (String, (u16, u16), bool)> {
        let entry = |server: &Server<'_>| (server.id, (server.address.to_owned(), server.ports, server.is_observer));
        config.servers.iter().map(entry).collect_tree()
    };
    let (one, other) = (by_id(one), by_id(other));
    let is_unspecified = |address: &str| matches!(address, "0.0.0.0" | "::");
    one.len() == other.len()
        && one.iter().all(|(id, (address, ports, is_observer))| {
            other
                .get(id)
                .is_some_and(|(other_address, other_ports, is_other_observer)| {
                    (address == other_address || is_unspecified(address) || is_unspecified(other_address))
                        && ports == other_ports
                        && is_observer == is_other_observer
                })
        })
}

fn format_servers(servers: &[Server<'_>]) -> String {
    let format = |server: &Server<'_>| format!("{}={}", server.id, server.address);
    let mut items: Vec<String> = servers.iter().take(5).map(format).collect();
    if servers.len() > items.len() {
        items.push("…".to_owned());
    }
    items.join(" ")
}
