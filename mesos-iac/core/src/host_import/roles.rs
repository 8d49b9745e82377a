//! Groups the declarations of all hosts into roles, and writes the statements of a role.

use super::declaration::{Link, Section, Statement, short_unit};
use super::draft::Draft;
use super::{SurveyedHost, free_name};
use crate::survey::names::is_listed;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Number of resources from which the special part of a topic is a role.
const MIN_SHARED_RESOURCES: usize = 5;

/// Size of the largest tuple of dependencies.
const MAX_TUPLE: usize = 8;

/// Daemons that cannot test one of their files alone, each with the call that tests all files. A reload of PostgreSQL
/// succeeds even with rules that prevent its next start. That of a firewall can delete the rules of Docker or fail2ban.
const TESTS: [(&str, &str); 4] = [
    (
        "nftables",
        r##".script(r#"files=$(grep -rhsv '^ *#' --include='*.conf' --include='*.nft' /etc/nftables* /etc/sysconfig/nftables*)
                { echo "$files"; systemctl show -p ExecReload nftables; } | grep -q 'flush ruleset' || exit 0
                nft list chains | grep -Eo 'chain (DOCKER|f2b-|KUBE-|LIBVIRT_|NETAVARK)[^ ]*' |
                    sed 's/$/ belongs to another program, and would be deleted/' | grep . && status=1
                ! nft list tables | while read -r _ family name; do
                    echo "$files" | grep -Eq "table +($family +)?$name\b" ||
                        echo "'flush ruleset' would delete the table $family $name; in the files and in ExecReload," \
                            "replace it with 'table FAMILY NAME' and 'delete table FAMILY NAME' for tables that only you use"
                done | grep . && exit "${status-0}" || exit 1"#)"##,
    ),
    (
        "netfilter-persistent",
        r##".script(r#"! iptables-save | grep -Eo '^:(DOCKER|f2b-|KUBE-|LIBVIRT_|NETAVARK)[^ ]*' |
                sed 's/^:/a restart would reset the chain /; s/$/; if you accept that, restart its program after each change/' | grep ."#)"##,
    ),
    ("nginx", r#".command(["nginx", "-t"])"#),
    (
        "postgresql",
        r##".script(r#"cd /; for socket in /run/postgresql/.s.PGSQL.*[0-9]; do
                    [ -S "$socket" ] || continue
                    errors=$(runuser -u postgres -- psql -XAtw -p "${socket##*.}" -c "
                        SELECT format('pg_hba.conf:%s: %s', line_number, error)
                        FROM pg_hba_file_rules WHERE type IS NULL") || continue
                    [ -z "$errors" ] || { echo "$errors"; exit 1; }
                done"#)"##,
    ),
];

/// Indices of hosts.
pub(super) type HostSet = BTreeSet<usize>;

pub(super) struct DraftedRole<'d> {
    /// The name of the module.
    pub(super) name: String,
    pub(super) hosts: HostSet,
    pub(super) statements: BTreeSet<&'d Statement>,
}

/// Returns each statement with the hosts that have it.
pub(super) fn find_hosts(drafts: &[Draft]) -> BTreeMap<&Statement, HostSet> {
    let mut hosts = BTreeMap::<_, HostSet>::new();
    for (index, draft) in drafts.iter().enumerate() {
        for declaration in &draft.declarations {
            hosts.entry(&declaration.statement).or_default().insert(index);
        }
    }
    hosts
}

/// Gives each topic a role for the most hosts that share a part of it. The small rests go to a role for each host.
pub(super) fn find_roles<'d>(hosts: &[SurveyedHost], drafts: &'d [Draft]) -> Vec<DraftedRole<'d>> {
    let mut topics = BTreeMap::<&str, BTreeMap<HostSet, BTreeSet<&Statement>>>::new();
    for (statement, having) in find_hosts(drafts) {
        topics
            .entry(&statement.topic)
            .or_default()
            .entry(having)
            .or_default()
            .insert(statement);
    }
    let (mut roles, mut own) = (
        Vec::<DraftedRole<'_>>::new(),
        BTreeMap::<usize, BTreeSet<&Statement>>::new(),
    );
    let mut add = |name: &str, hosts: HostSet, statements| {
        let type_of = |name: &str| name.replace('_', "");
        let name = free_name(name, "role", |name| {
            roles.iter().any(|role| type_of(&role.name) == type_of(name))
        });
        roles.push(DraftedRole {
            name,
            hosts,
            statements,
        });
    };
    let mut topics: Vec<_> = topics.into_iter().collect();
    topics.sort_by_key(|(topic, _)| *topic != "accounts");
    for (topic, parts) in topics {
        let main = parts
            .iter()
            .max_by_key(|(having, statements)| (having.len(), statements.len()));
        let main = main.map(|(having, _)| having.clone());
        for (having, statements) in parts {
            let first = having.first().map_or("", |index| hosts[*index].name.as_str());
            if Some(&having) == main.as_ref() {
                add(topic, having, statements);
            } else if statements.len() >= MIN_SHARED_RESOURCES || statements.iter().any(|it| it.reserves_id()) {
                let word = if having.len() > 1 { "like" } else { "of" };
                add(&format!("{topic} {word} {first}"), having, statements);
            } else {
                having
                    .iter()
                    .for_each(|index| own.entry(*index).or_default().extend(&statements));
            }
        }
    }
    for (index, statements) in own {
        add(
            &format!("only {}", hosts[index].name),
            HostSet::from([index]),
            statements,
        );
    }
    roles
}

/// Returns the words from which a variable for a resource can take its name, the most specific one last.
fn words_of(statement: &Statement) -> Vec<&str> {
    let names = statement.name.split('/').filter(|name| !is_listed("conf.d etc", name));
    let words = names.map(|name| name.trim_start_matches(|c: char| !c.is_alphabetic()));
    words.filter(|word| !word.is_empty()).collect()
}

/// Returns the shortest end of a path that no other statement has: `fpm php.ini`.
fn variable_stem(statement: &Statement, all: &BTreeSet<&Statement>) -> String {
    let words = words_of(statement);
    let is_vague = statement.section == Section::Files && words.last().is_some_and(|last| !last.contains(['.', '_']));
    let others: Vec<_> = all
        .iter()
        .filter(|other| **other != statement && other.section != Section::Services)
        .map(|other| words_of(other))
        .collect();
    let ends = (1 + usize::from(is_vague)..words.len()).map(|length| &words[words.len() - length..]);
    let mut unique = ends.filter(|end| others.iter().all(|other| !other.ends_with(end)));
    unique.next().unwrap_or(&words).join(" ")
}

/// Writes the statements of a role, in paragraphs. `marks_files` adds a comment to those that restart nothing.
pub(super) fn write_body(statements: &BTreeSet<&Statement>, marks_files: bool) -> String {
    let mut variables = BTreeMap::<&Statement, String>::new();
    let mut links = BTreeMap::<&str, BTreeMap<Link, Vec<String>>>::new();
    for statement in statements {
        let is_awaited = statement.section == Section::Packages
            && statements
                .iter()
                .any(|other| other.package.as_ref() == Some(&statement.name));
        if is_awaited || !statement.services.is_empty() {
            let name = free_name(&variable_stem(statement, statements), "resource", |name| {
                variables.values().any(|taken| taken == name)
            });
            for (unit, link) in &statement.services {
                links
                    .entry(unit)
                    .or_default()
                    .entry(*link)
                    .or_default()
                    .push(name.clone());
            }
            variables.insert(statement, name);
        }
    }
    let (mut sections, mut packages) = (BTreeMap::<Section, String>::new(), BTreeMap::<&str, Vec<&str>>::new());
    for statement in statements {
        let (mut code, variable) = (statement.code.clone(), variables.get(statement));
        if statement.section == Section::Packages && variable.is_none() && statement.earlier.is_empty() {
            let options = statement.code.split_once(')').map_or("", |(_, options)| options);
            packages.entry(options).or_default().push(&statement.name);
            continue;
        }
        if let Some(package) = &statement.package {
            let own = variables
                .iter()
                .find(|(other, _)| other.section == Section::Packages && other.name == *package);
            let package = own.map_or_else(
                || format!("resource::<Package>({package:?})"),
                |(_, variable)| variable.clone(),
            );
            code.extend([".after(", &package, ")"]);
        }
        let _infallible = match &statement.tools[..] {
            [] => Ok(()),
            [name] => write!(code, ".after(resource::<Package>({name:?}))"),
            names => write!(code, ".after({names:?}.map(resource::<Package>))"),
        };
        for earlier in &statement.earlier {
            code.extend([".after(", &earlier.to_code(), ")"]);
        }
        if statement.section == Section::Services {
            code += &write_links(&links.remove(statement.name.as_str()).unwrap_or_default());
        }
        let binding = variable.map(|name| format!("let {name} = ")).unwrap_or_default();
        let remark = if code.contains(").only_if_missing()") {
            "// A program may renew this file. To replace it from here, remove `.only_if_missing()`.\n"
        } else if !marks_files && statement.section == Section::Services && code.contains(".running()") {
            "// Add `.restart_on(…)` for each file of this service that the definition already has.\n"
        } else if marks_files && statement.restarts_nothing() {
            "// A change restarts nothing.\n"
        } else {
            ""
        };
        let _infallible = writeln!(
            sections.entry(statement.section).or_default(),
            "{remark}{binding}cx.add({code});"
        );
    }
    for (options, names) in packages {
        let code = match (&names[..], options) {
            ([name], _) => format!("package({name:?}){options}"),
            (_, "") => format!("packages({names:?})"),
            _ => format!("packages({names:?}).each(|it| it{options})"),
        };
        let _infallible = writeln!(sections.entry(Section::Packages).or_default(), "cx.add({code});");
    }
    for (unit, links) in links {
        let text = sections.entry(Section::Services).or_default();
        let target = match links.contains_key(&Link::Rerun) {
            true => format!("command({:?}).refresh_only()", unit.split(' ').collect::<Vec<_>>()),
            false => format!("service({:?})", short_unit(unit)),
        };
        let _infallible = writeln!(text, "cx.add({target}{});", write_links(&links));
    }
    sections.into_values().collect::<Vec<_>>().join("\n")
}

/// Writes a safeguard for each restarted service that can test its files, so that a mistake does not stop it.
pub(super) fn write_safeguards(role: &DraftedRole<'_>) -> String {
    let links = role.statements.iter().flat_map(|statement| &statement.services);
    let units = links
        .filter(|(_, link)| matches!(link, Link::Reload | Link::Restart))
        .map(|(unit, _)| short_unit(unit));

    let write = |unit: &str| {
        let name = format!("{}/{unit}", role.name.replace('_', "-"));
        let stem = unit
            .split('@')
            .next()
            .unwrap_or(unit)
            .trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
        let (_, test) = TESTS.iter().find(|(daemon, _)| stem == *daemon)?;
        Some(format!(
            "cx.add(safeguard({name:?}){test}.tests_files().before(resource::<Service>({unit:?})));\n"
        ))
    };
    units.collect::<BTreeSet<_>>().into_iter().filter_map(write).collect()
}

fn write_links(links: &BTreeMap<Link, Vec<String>>) -> String {
    let calls = links.iter().flat_map(|(link, variables)| {
        variables.chunks(MAX_TUPLE).map(|chunk| match chunk {
            [one] => format!(".{}({one})", link.method()),
            several => format!(".{}(({}))", link.method(), several.join(", ")),
        })
    });
    calls.collect()
}
