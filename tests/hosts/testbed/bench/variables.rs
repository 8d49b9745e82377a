//! Times `check` with 2,000 variables on each host: `cargo bench --bench variables`. It compares expressions with the
//! same values without expressions, and 10,000 hosts with 1,000. With `-- expressions`, it only compares the former.
//! Exits with 1 if a ratio exceeds its budget. Each case runs in a process of its own, which is this program again.
//!
//! Each host has 20 roles with 100 defaults each, one of four groups that override 40 of them, and two variables of its
//! own. In each role, 31 variables are references and 15 use filters; three of these 46 depend on the host. Templates
//! print all variables, and attributes read six. Without expressions, `group_vars` and `host_vars` have the results.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark fails by panicking, and prints its results"
)]

use mesos_iac::import::ansible;
use mesos_iac::prelude::*;
use serde_json::{Value as Json, json};
use std::net::IpAddr;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;
use tempfile::TempDir;

const ROUNDS: usize = 3;
const ROLES: usize = 20;
const VARIABLES_PER_ROLE: usize = 100;
const GROUPS: usize = 4;

/// Indexes of the variables of each role that depend on the host.
const HOST_DEPENDENT: [usize; 3] = [54, 55, 85];

#[derive(Attributes)]
struct Frontend {
    #[attr(name = "service0_39")]
    is_public: bool,
    #[attr(name = "service0_54")]
    listen_address: IpAddr,
    #[attr(name = "service0_55")]
    url: String,
    #[attr(name = "service0_75")]
    settings_path: String,
    #[attr(name = "service0_89")]
    connections: u32,
    #[attr(name = "service0_98")]
    modules: Vec<String>,
}

#[derive(Role, Clone)]
#[role(name = "services")]
struct Services;

impl Declares for Services {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for role in 0..ROLES {
            cx.add(file(format!("/etc/service{role}.conf")).content(template!(
                source = "# {{ private_address }} in {{ rack }}\n\
                          {% for index in range(100) %}{{ index }} = {{ lookup('vars', prefix ~ index) }}\n{% endfor %}",
                ..,
                prefix = format!("service{role}_")
            )));
        }
        let frontend = format!(
            "{} {} {} {} {} {}\n",
            cx.get(Frontend::IS_PUBLIC)?,
            cx.get(Frontend::LISTEN_ADDRESS)?,
            cx.get(Frontend::URL)?,
            cx.get(Frontend::SETTINGS_PATH)?,
            cx.get(Frontend::CONNECTIONS)?,
            cx.get(Frontend::MODULES)?.join(",")
        );
        cx.add(file("/etc/frontend.conf").content(frontend));
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let inventory = ansible::read("hosts")?;
    let cluster = Cluster::new("variables")
        .hosts(inventory.group("all").role(Services))
        .build()?;
    (0..ROLES)
        .fold(inventory.variable_files(), |files, role| {
            files.role(format!("roles/service{role}"))
        })
        .apply_to(cluster)
}

/// The group and the host for which a variable is written.
#[derive(Clone, Copy, Default)]
struct Place {
    group: Option<usize>,
    host: usize,
}

impl Place {
    fn address(self) -> String {
        format!("10.0.{}.{}", self.host / 250, self.host % 250 + 1)
    }

    fn rack(self) -> String {
        format!("rack{}", self.host / 40)
    }

    /// Returns the expression of a variable, if it has one, and its value.
    fn variable(self, role: usize, index: usize) -> (Option<String>, Json) {
        let name = |index: usize| format!("service{role}_{index}");
        let value = |index| self.variable(role, index).1;
        let text = |index| value(index).as_str().unwrap().to_owned();
        let list = |index| serde_json::from_value::<Vec<String>>(value(index)).unwrap();
        let filtered = |index, filters: &str| format!("{{{{ {} | {filters} }}}}", name(index));
        let (expression, result) = match (index, self.group) {
            (0, Some(group)) => return (None, json!(format!("zone{group}-{role}"))),
            (24, Some(group)) => return (None, json!(8000 + 100 * group + role)),
            (0..24, _) => return (None, json!(format!("part{role}-{index}"))),
            (24..39, _) => return (None, json!(1000 + 100 * role + index)),
            (39..48, _) => return (None, json!((role + index).is_multiple_of(2))),
            (48..54, _) => return (None, json!(["core", format!("module{role}"), format!("plugin{index}")])),
            (54, _) => ("{{ private_address }}".to_owned(), json!(self.address())),
            (55, _) => (
                format!("https://{{{{ {} }}}}:{{{{ {} }}}}", name(54), name(24)),
                json!(format!("https://{}:{}", text(54), value(24))),
            ),
            (56..65, _) => (format!("{{{{ {} }}}}", name((index - 56) * 6)), value((index - 56) * 6)),
            (65..75, _) => (
                format!("/srv/{{{{ {} }}}}", name(index - 65)),
                json!(format!("/srv/{}", text(index - 65))),
            ),
            (75..85, _) => {
                let (next_role, part) = ((role + 1) % ROLES, index - 74);
                let file = self.variable(next_role, part).1;
                (
                    format!("{{{{ {} }}}}/{{{{ service{next_role}_{part} }}}}", name(index - 10)),
                    json!(format!("{}/{}", text(index - 10), file.as_str().unwrap())),
                )
            }
            (85, _) => (
                format!("{{{{ inventory_hostname | upper }}}}-{{{{ rack | default('none') }}}}-{role}"),
                json!(format!("NODE-{}-{}-{role}", self.host, self.rack())),
            ),
            (86..89, _) => (
                filtered(index - 86, "upper | replace('-', '_')"),
                json!(text(index - 86).to_uppercase().replace('-', "_")),
            ),
            (89..92, _) => (
                filtered(index - 65, "int * 2"),
                json!(value(index - 65).as_u64().unwrap() * 2),
            ),
            (92..95, _) => (
                filtered(index - 53, "bool | ternary('open', 'closed')"),
                json!(if value(index - 53) == true { "open" } else { "closed" }),
            ),
            (95..98, _) => (filtered(index - 47, "join(',')"), json!(list(index - 47).join(","))),
            _ => (
                filtered(index - 47, "reject('eq', 'core') | unique | list"),
                json!(list(index - 47)[1..]),
            ),
        };
        (Some(expression), result)
    }

    /// Returns the line of a variable in a YAML file.
    fn line(self, role: usize, index: usize, has_expressions: bool) -> String {
        let (expression, value) = self.variable(role, index);
        let written = expression.filter(|_| has_expressions).map_or(value, Json::from);
        format!("service{role}_{index}: {written}\n")
    }
}

/// Writes the inventory and the variable files.
fn write_project(host_count: usize, has_expressions: bool) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let write = |path: String, lines: Vec<String>| {
        let path = directory.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, lines.concat()).unwrap();
    };
    let default = |role, index| Place::default().line(role, index, has_expressions);
    for role in 0..ROLES {
        let lines = (0..VARIABLES_PER_ROLE).map(|index| default(role, index));
        write(format!("roles/service{role}/defaults/main.yml"), lines.collect());
    }
    let mut inventory = Vec::new();
    for group in 0..GROUPS {
        let place = |host| Place {
            group: Some(group),
            host,
        };
        let mut overrides = Vec::new();
        for role in 0..ROLES {
            for index in (0..VARIABLES_PER_ROLE).filter(|index| !HOST_DEPENDENT.contains(index)) {
                let line = place(0).line(role, index, has_expressions);
                overrides.extend((line != default(role, index)).then_some(line));
            }
        }
        write(format!("group_vars/zone{group}.yml"), overrides);
        inventory.push(format!("[zone{group}]\n"));
        for host in (group..host_count).step_by(GROUPS).map(place) {
            inventory.push(format!("node-{}\n", host.host));
            let mut lines = vec![format!("private_address: {}\nrack: {}\n", host.address(), host.rack())];
            if !has_expressions {
                lines.extend((0..ROLES).flat_map(|role| HOST_DEPENDENT.map(|index| host.line(role, index, false))));
            }
            write(format!("host_vars/node-{}.yml", host.host), lines);
        }
    }
    write("hosts".to_owned(), inventory);
    directory
}

/// Runs this program in a project, and returns its output.
fn run(project: &Path, argument: &str) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output = command.arg(argument).current_dir(project).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success(), "{argument}: {stdout}{stderr}");
    stdout
}

/// Times `check` in both projects in turn. Prints the best times, and returns whether their ratio is within the budget.
fn compare(title: &str, projects: [&TempDir; 2], budget: f64) -> bool {
    let mut best = [f64::MAX; 2];
    for (index, project) in projects.iter().enumerate().cycle().take(2 * ROUNDS) {
        let started = Instant::now();
        run(project.path(), "check");
        best[index] = best[index].min(started.elapsed().as_secs_f64());
    }
    let ratio = best[0] / best[1];
    println!(
        "{title}: {:.2} s and {:.2} s, {ratio:.2} times as long; budget {budget}",
        best[0], best[1]
    );
    ratio <= budget
}

fn measure(includes_growth: bool) -> ExitCode {
    let (with, without) = (write_project(1000, true), write_project(1000, false));
    let digests = run(with.path(), "digests");
    assert_eq!(digests.lines().count(), 1000);
    assert!(
        digests == run(without.path(), "digests"),
        "the definitions render different files"
    );
    let mut is_within_budget = compare("1,000 hosts with and without expressions", [&with, &without], 2.0);
    if includes_growth {
        is_within_budget &= compare("10,000 and 1,000 hosts", [&write_project(10_000, true), &with], 12.0);
    }
    ExitCode::from(u8::from(!is_within_budget))
}

/// Prints a digest of the resources of each host, which covers the content of its files.
fn print_digests() -> ExitCode {
    for host in cluster().unwrap().compile().unwrap().hosts {
        println!("{}", host.catalog.digest().unwrap());
    }
    ExitCode::SUCCESS
}

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        None | Some("--bench") => measure(true),
        Some("expressions") => measure(false),
        Some("digests") => print_digests(),
        Some(_) => mesos_iac::main(cluster),
    }
}
