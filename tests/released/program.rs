//! Runs the frozen cluster program that the environment variable `RELEASED_PROGRAM` names. One executable holds all of
//! them, because each target costs link time.

/// The examples of 137d23b. Their role names are also those of later examples, so the test executable cannot hold them.
#[allow(warnings, clippy::all, reason = "frozen code")]
mod programs {
    mod ansible_mesos;
    mod cloud_native_stack;
    mod marathon_apps;
    mod photon_agents;
    mod secrets;
    mod stacki_appliances;
    pub(crate) mod stacki_mesos;
    mod storage_profiles;
}

#[allow(warnings, clippy::all, reason = "frozen code")]
#[rustfmt::skip]
mod cf2cff53 {
    pub(crate) mod examples {
        pub(crate) mod k3s_join_token;
        pub(crate) mod rolling_apps;
    }
    pub(crate) mod programs {
        pub(crate) mod kinds;
        pub(crate) mod machines;
        pub(crate) mod roles;
        pub(crate) mod site;
    }
}

use cf2cff53::examples::{k3s_join_token, rolling_apps};
use cf2cff53::programs::{kinds, machines, roles, site};
use std::process::ExitCode;

fn main() -> ExitCode {
    let name = std::env::var("RELEASED_PROGRAM").unwrap_or_else(|_| "137d23b/stacki_mesos".to_owned());
    if name == "mesos-iac" {
        // This call is the whole `main` of the program `mesos-iac`, which Cargo does not build for these tests.
        return mesos_iac::cli::main_without_cluster();
    }
    mesos_iac::main(|| match name.as_str() {
        "137d23b/stacki_mesos" => programs::stacki_mesos::cluster(),
        "cf2cff53/k3s_join_token" => k3s_join_token::cluster(),
        "cf2cff53/kinds" => kinds::cluster(),
        "cf2cff53/kinds_emptied" => kinds::emptied(),
        "cf2cff53/launched" => machines::launched(),
        "cf2cff53/mirror" => roles::mirror(),
        "cf2cff53/providers" => machines::providers(),
        "cf2cff53/rolling_apps" => rolling_apps::cluster(),
        "cf2cff53/site" => site::cluster(),
        "cf2cff53/workloads" => roles::workloads(),
        _ => Err(mesos_iac::Error::message(format!("unknown program `{name}`"))),
    })
}
