//! Runs the frozen cluster program that the environment variable `RELEASED_PROGRAM` names. One executable holds all of
//! them, because each target costs link time.

mod rpm_settings;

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

use std::process::ExitCode;

fn main() -> ExitCode {
    let name = std::env::var("RELEASED_PROGRAM").unwrap_or_else(|_| "137d23b/stacki_mesos".to_owned());
    if name == "mesos-iac" {
        // This call is the whole `main` of the program `mesos-iac`, which Cargo does not build for these tests.
        return mesos_iac::cli::main_without_cluster();
    }
    mesos_iac::main(|| match name.as_str() {
        "137d23b/stacki_mesos" => programs::stacki_mesos::cluster(),
        "137d23b/rpm_settings" => rpm_settings::cluster(),
        _ => Err(mesos_iac::Error::message(format!("unknown program `{name}`"))),
    })
}
