//! Writes secrets to configuration files. Output and stored state show a secret's source, never its value. Only the
//! hosts that use a secret receive its value. `check`, `render` and snapshot tests work without the values.
//!
//! ```text
//! cargo run --example secrets -- render
//! DATABASE_PASSWORD=hunter2 cargo run --example secrets -- apply --sandbox target/lab
//! ```

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use std::process::ExitCode;

/// Settings of the application.
#[derive(Attributes)]
struct AppSettings {
    /// Database password, read from this program's environment. A secret can also come from a file or a command.
    #[attr(default = Secret::from_env("DATABASE_PASSWORD"))]
    database_password: Secret<String>,
    #[attr(default = "db.internal")]
    database_host: String,
}

/// An application with a password in its configuration. By default, only the owner can read files that contain secrets.
#[derive(Role, Clone)]
#[role(name = "app", attributes = AppSettings)]
#[resource(directory("/etc/app"))]
#[resource(file("/etc/app/database.conf").content(template!(
    source = "host = {{ database_host }}\npassword = {{ database_password }}\n",
    AppSettings
)))]
struct Application;

/// Builds the cluster. The host `proxy` does not use the database password and never receives it.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("app")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(hosts("app-[1-2]").role(Application))
        .hosts(host("proxy"))
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
