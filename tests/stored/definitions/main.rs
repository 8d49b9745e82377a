//! The definitions of the data of releases 0.1.0 and 0.1.1. The variable `DEFINITION` selects one.

mod kinds;
mod machines;
mod rolling_apps;
mod rpm_settings;
mod site;
mod stacki_mesos;

use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "unrelated")]
#[resource(file("/etc/unrelated").content(""))]
struct Unrelated;

/// Returns a cluster in which each managed resource is an orphan. `names` has the name of the
/// cluster, and then those of its hosts.
fn emptied(names: &str) -> Result<Cluster> {
    let mut names = names.split(' ');
    let cluster = Cluster::new(names.next().unwrap_or_default()).role(Unrelated);
    names.fold(cluster, |cluster, name| cluster.hosts(host(name))).build()
}

fn main() -> std::process::ExitCode {
    let name = std::env::var("DEFINITION").unwrap_or_else(|_| "stacki_mesos".to_owned());
    mesos_iac::main(|| match name.as_str() {
        "kinds" => kinds::cluster(),
        "launched" => machines::launched(),
        "providers" => machines::providers(),
        "rolling_apps" => rolling_apps::cluster(),
        "rpm_settings" => rpm_settings::cluster(),
        "site" => site::cluster(),
        "stacki_mesos" => stacki_mesos::cluster(),
        names => emptied(names),
    })
}
