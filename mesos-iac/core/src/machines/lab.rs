//! Providers that create machines as lab containers, by running the cluster program's `lab up` and `lab down`.

use super::error::Result;
use super::seed::RELOAD_SSHD;
use super::terraform::Target;
use super::tool::Tool;
use super::{Addresses, Files, Provider, Request, Terraform};
use crate::collect::CollectTree as _;
use crate::lab::Lab;
use crate::words::HostName;
use crate::words::shell::quote;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// A provider that creates hosts as containers in the cluster's local test lab; see [`Lab::here`]. The provider's name
/// is `lab`.
#[derive(Debug, Clone)]
#[must_use]
pub struct LabHosts {
    /// Options of `lab up`, quoted for the shell.
    options: Vec<String>,
}

/// One row in the output of `lab list`.
#[derive(Deserialize)]
struct ListedHost {
    host: HostName,
    address: String,
}

impl Lab {
    /// Returns a provider that creates each host as a container on the local machine. The provider ignores the images
    /// and sizes that the hosts declare.
    pub fn here() -> LabHosts {
        LabHosts { options: Vec::new() }
    }
}

impl Terraform<LabHosts> {
    /// Creates lab hosts with Terraform: `Terraform::lab(Lab::here())`. No Terraform provider plugin has to be
    /// downloaded.
    pub fn lab(lab: LabHosts) -> Self {
        Self::for_target(lab)
    }
}

impl LabHosts {
    /// Adds options for `lab up`, such as `["--image", "/srv/rocky"]`.
    pub fn options<S: AsRef<str>>(mut self, options: impl IntoIterator<Item = S>) -> Self {
        self.options
            .extend(options.into_iter().map(|option| quote(option.as_ref())));
        self
    }

    /// Returns the shell script `lab.sh`. The providers `Lab::here` and `Terraform::lab` run this script to create,
    /// list and remove lab hosts.
    fn script(&self, request: &Request) -> String {
        format!(
            r#"# usage: sh lab.sh up HOST... | down [HOST...] | list
set -e
umask 022
lab() ({program} lab "$@")
action=$1
shift
case $action in
    up)
        lab up "$@" {options}
        for host; do lab exec "$host" sh <"hosts/$host/seed.sh"; done
        ;;
    down) lab down "$@" ;;
    list) lab list --format json ;;
esac
"#,
            program = request.own_command,
            options = self.options.join(" "),
        )
    }
}

impl Provider for LabHosts {
    fn name(&self) -> &'static str {
        "lab"
    }

    fn files(&self, request: &Request) -> Result<Files> {
        Ok(self.seed_files(request))
    }

    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
        destroy_removed_hosts(request)?;
        run_lab_command("up", request.added.iter(), request)?;
        list_hosts_and_remove_empty_lab(request)
    }

    fn is_lab(&self) -> bool {
        true
    }
}

impl Target for LabHosts {
    const IS_LAB: bool = true;

    fn configuration(&self, request: &Request) -> Result<Json> {
        // Terraform runs a destroy provisioner only if its resource block is still in the configuration. With one block
        // per host, removing a host would also remove its block, and `lab.sh down` would never run. Therefore all hosts
        // share one block with `for_each`.
        let hosts: Map<String, Json> = request
            .specs()
            .map(|machine| (machine.name.to_string(), json!(true)))
            .collect();
        Ok(json!({ "resource": { "terraform_data": { "host": {
            "for_each": hosts,
            "provisioner": [
                { "local-exec": { "command": "sh lab.sh up ${each.key}" } },
                // Ignore a failure of `lab.sh down`, because the host may already be gone. If the host still exists,
                // `Self::addresses` tries again to remove it and reports any error.
                { "local-exec": { "command": "sh lab.sh down ${each.key}", "when": "destroy", "on_failure": "continue" } },
            ],
        } } } }))
    }

    fn seed_files(&self, request: &Request) -> Files {
        let seeds = request
            .machines
            .iter()
            .map(|(machine, seed)| (machine.file("seed.sh"), seed.script(machine) + RELOAD_SSHD));
        seeds
            .chain([("lab.sh".to_owned(), self.script(request))])
            .collect_tree()
    }

    fn addresses(&self, request: &Request, _terraform: &Tool<'_>) -> Result<BTreeMap<HostName, Addresses>> {
        // Terraform skips `lab.sh down` for a host whose creation failed, so a host that should be removed may still
        // exist. Destroy such hosts now.
        destroy_removed_hosts(request)?;
        list_hosts_and_remove_empty_lab(request)
    }
}

fn shell_tool(request: &Request) -> Tool<'_> {
    Tool {
        program: "sh",
        fallback: None,
        directory: &request.directory,
    }
}

/// Runs the `lab` subcommand `action` for `hosts`. Does nothing if `hosts` is empty, because `lab` would then act on
/// all hosts.
fn run_lab_command<'h>(action: &str, hosts: impl Iterator<Item = &'h HostName>, request: &Request) -> Result<()> {
    let hosts: Vec<&str> = hosts.map(HostName::as_str).collect();
    if !hosts.is_empty() {
        shell_tool(request).run(&[&["lab.sh", action], hosts.as_slice()].concat())?;
    }
    Ok(())
}

fn list_lab_hosts(request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
    let rows: Vec<ListedHost> = shell_tool(request).run_for_json(&["lab.sh", "list"])?;
    let entry = |row: ListedHost| {
        (
            row.host,
            Addresses {
                address: Some(row.address),
                connect: None,
            },
        )
    };
    Ok(rows.into_iter().map(entry).collect_tree())
}

/// Destroys each lab host that is listed in `request.removed` and still exists.
fn destroy_removed_hosts(request: &Request) -> Result<()> {
    run_lab_command(
        "down",
        list_lab_hosts(request)?
            .keys()
            .filter(|host| request.removed.contains(host)),
        request,
    )
}

/// Returns the addresses of all hosts. Removes the lab if no host is left.
fn list_hosts_and_remove_empty_lab(request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
    let hosts = list_lab_hosts(request)?;
    if hosts.is_empty() {
        shell_tool(request).run(&["lab.sh", "down"])?;
    }
    Ok(hosts)
}
