//! Tests which files the built-in roles write and which settings they reject.

mod agent_identity;
mod capabilities;
mod chronos;
mod docker;
mod docker_engine;
mod flag_tables;
mod flags;
mod haproxy;
mod marathon;
mod mesos;
mod rendered;
mod rpm;
mod server_findings;
mod servers;
mod settings;
mod updates;
mod zookeeper;

use mesos_iac::File;
use mesos_iac::prelude::*;

/// Returns the text of a managed file.
fn managed_file_text(cluster: &Cluster, host: &str, path: &str) -> String {
    let compiled = cluster.compile().expect("the cluster compiles");
    let host = compiled.host(host).expect("the host exists");
    let file = host.catalog.get::<File>(path).expect("the file is managed");
    file.text().expect("the file contains text")
}

/// Returns the errors of an invalid cluster.
fn compile_errors(cluster: &ClusterBuilder) -> String {
    let cluster = cluster.clone().build().expect("the definition is buildable");
    cluster.compile().expect_err("the cluster is invalid").to_string()
}
