//! Roles for mesos-iac clusters.

use mesos_iac::prelude::*;

const CONFIG: &str = "/etc/new_role.conf";

/// Settings that a cluster can change for each host.
#[derive(Attributes)]
#[attributes(prefix = "new_role")]
pub struct Settings {
    /// Greeting in the configuration file.
    #[attr(default = "hello")]
    pub greeting: String,
}

/// Writes the configuration file from `templates/config.j2`.
#[derive(Role, Clone)]
#[role(name = "new-role", attributes = Settings)]
#[resource(file(CONFIG).content(template!("config.j2", Settings)))]
pub struct Server;

#[cfg(test)]
mod tests {
    use super::*;
    use mesos_iac::testing::{FakeHost, one_host_per_family};

    fn cluster() -> Result<Cluster> {
        one_host_per_family([Family::Debian, Family::RedHat])
            .role(Server)
            .set(Settings::GREETING, "welcome")
            .build()
    }

    #[test]
    fn file_has_the_greeting_of_the_cluster() {
        let compiled = cluster().unwrap().compile().unwrap();
        let host = FakeHost::converged(compiled.host("debian").unwrap());
        assert_eq!(host.system().text(CONFIG).unwrap(), "greeting = welcome\n");
    }

    /// After an intended change, run `INSTA_UPDATE=always cargo test`, and review `src/snapshots`.
    #[test]
    fn hosts_match_the_snapshot() {
        mesos_iac::assert_grouped_snapshot!("cluster", cluster());
    }

    #[test]
    fn second_run_changes_nothing() {
        mesos_iac::assert_idempotent!(cluster());
    }
}
