//! Lab hosts that are members of a pool. They run the same join script as real machines.

use crate::cli::commands::enroll::find_pool;
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::in_lab::{allow_resources, assign_lab_addresses, join_script_in_lab, pool_of_member};
use crate::lab::Lab;
use crate::model::{Cluster, Host};
use crate::pull::site::Site;
use crate::words::{HostName, visible};
use std::fs::File;
use std::process::Stdio;

/// Returns a host with the system of the pool, and the first free name `POOL-NUMBER`.
pub(super) fn describe_new_member(lab: &Lab, cluster: &Cluster, pool: &HostName) -> Result<Host, CliError> {
    let mut member = find_pool(cluster, pool)?.clone();
    lab.namespace()?;
    open_join_script(lab, cluster, pool)?;
    let existing = lab.hosts()?;
    let mut names = (1..=u16::MAX).map_while(|number| HostName::new(&format!("{pool}-{number}")).ok());
    let name =
        names.find(|name| pool_of_member(cluster, name).is_some() && existing.iter().all(|host| host.name != *name));
    member.name = name.ok_or_else(|| {
        CliError::usage(format!("no name is free for a member of {pool}")).with_hint("give the pool another name")
    })?;
    Ok(member)
}

/// Runs the join script on the members among `hosts`.
pub(super) fn join(lab: &Lab, cluster: &Cluster, hosts: &[HostName]) -> Result<(), CliError> {
    let members: Vec<_> = hosts
        .iter()
        .filter_map(|host| Some((host, pool_of_member(cluster, host)?)))
        .collect();
    if members.is_empty() {
        return Ok(());
    }
    let mut in_lab = cluster.clone();
    assign_lab_addresses(lab, &mut in_lab)?;
    // A member gets the published release, so a later error in the definition must not stop it.
    if let Ok(compiled) = in_lab.compile() {
        allow_resources(lab, cluster, &compiled)?;
    }
    for (host, pool) in members {
        let script = open_join_script(lab, cluster, pool)?;
        run(lab, host, "MESOS_IAC_JOIN_ATTEMPTS=1 sh", script.into()).map_err(|reason| {
            CliError::failed(format!("the join script has failed on {host}"))
                .with_details(&reason)
                .with_hint(format!(
                    "`lab reset {host}` tries again, and `lab down {host}` removes the host"
                ))
        })?;
        Environment::print_to_stderr(&format!("{host} has joined the pool; `lab down {host}` removes it\n"));
    }
    Ok(())
}

/// Lets the members among `hosts` send their farewell, because the lab stops hosts without a shutdown.
pub(super) fn leave(lab: &Lab, cluster: &Cluster, hosts: &[HostName]) {
    const SCRIPT: &str = "a=/var/lib/mesos-iac/pull/current; [ ! -e $a ] || timeout 60 $a --pull-client leave";
    for host in hosts.iter().filter(|host| pool_of_member(cluster, host).is_some()) {
        if let Err(reason) = run(lab, host, SCRIPT, Stdio::null()) {
            Environment::print_to_stderr(&format!(
                "warning: {host} sends no farewell, and may count as a member for three more hours: {}\n",
                visible(&reason)
            ));
        }
    }
}

fn open_join_script(lab: &Lab, cluster: &Cluster, pool: &HostName) -> Result<File, CliError> {
    let site = Site::new(&lab.machines_directory(), cluster.name());
    File::open(join_script_in_lab(&site, pool)).map_err(|error| {
        CliError::usage(format!("cannot read the lab's join script of {pool}: {error}")).with_hint(format!(
            "run `store init --lab`, `enroll --lab --pool {pool}` and `publish --lab`"
        ))
    })
}

fn run(lab: &Lab, host: &HostName, script: &str, input: Stdio) -> Result<(), String> {
    let mut command = lab.command(host).map_err(|error| error.to_string())?;
    let output = command
        .args(["sh", "-c", script])
        .stdin(input)
        .output()
        .map_err(|error| format!("cannot start nsenter: {error}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(format!(
            "{} ({})",
            String::from_utf8_lossy(&output.stderr).trim(),
            output.status
        )),
    }
}
