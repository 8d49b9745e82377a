//! Imported from an Ansible project. `import-notes.txt` lists the parts that were left over.

mod roles;

use mesos_iac::import::ansible;
use mesos_iac::lint;
use mesos_iac::prelude::*;
use std::process::ExitCode;

/// Returns the cluster of the inventory that the environment variable `INVENTORY` names.
fn cluster() -> Result<Cluster> {
    cluster_of(std::env::var("INVENTORY").as_deref().unwrap_or("staging"))
}

fn cluster_of(name: &str) -> Result<Cluster> {
    let inventory = match name {
        "staging" => ansible::read("hosts/staging")?.with_variables_from(".")?,
        "production" => ansible::read("hosts/production")?.with_variables_from(".")?,
        _ => {
            return Err(Error::message(format!(
                "unknown INVENTORY {name:?}: expected staging, production"
            )));
        }
    };
    let mut cluster = Cluster::new(format!("from_ansible-{name}")).hosts(inventory.group("all"));
    let mut variables = inventory.variable_files();

    variables = variables.extra("env", name);
    if name == "staging" {
        cluster = cluster.allow(
            &lint::SUSPICIOUS_IMPORT,
            "some variable files belong to other inventories",
        );
    }

    // site.yml:1: Web servers
    let hosts = &format!("web:&{name}");
    cluster = cluster.hosts_in(inventory.group(hosts), |host| {
        host.role(roles::common::CommonRole)
            .role(roles::nginx::NginxRole)
    });
    variables = variables
        .file_for(hosts, "playbook_vars/site-4.yml")
        .role_for(hosts, "vendor/common")
        .role_for(hosts, "roles/nginx")
        .included_file_for(hosts, "playbook_vars/site-6.yml");

    // databases.yml:1: Databases
    let hosts = "db";
    cluster = cluster.hosts_in(inventory.group(hosts), |host| {
        host.role(roles::common::CommonRole)
    });
    variables = variables.role_for(hosts, "vendor/common");

    variables.apply_to(cluster.build()?)
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}

/// After an intended change, run `INSTA_UPDATE=always cargo test`, and review `src/snapshots`.
#[cfg(test)]
mod tests {
    #[test]
    fn staging_matches_the_snapshot() {
        mesos_iac::assert_grouped_snapshot!("staging", super::cluster_of("staging"));
    }

    #[test]
    fn production_matches_the_snapshot() {
        mesos_iac::assert_grouped_snapshot!("production", super::cluster_of("production"));
    }
}
