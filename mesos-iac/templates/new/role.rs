//! Roles for mesos-iac clusters.

use mesos_iac::prelude::*;

const CONFIG: &str = "/etc/@NAME@.conf";

/// Settings that a cluster can change for each host.
#[derive(Attributes)]
#[attributes(prefix = "@CRATE@")]
pub struct Settings {
    /// Greeting in the configuration file.
    #[attr(default = "hello")]
    pub greeting: String,
}

/// Writes the configuration file from `templates/config.j2`.
#[derive(Role, Clone)]
#[role(name = "@ROLE@", attributes = Settings)]
#[resource(file(CONFIG).content(template!("config.j2", Settings)))]
pub struct Server;

#[cfg(test)]
mod tests {
    use super::*;

    /// After an intended change, run `INSTA_UPDATE=always cargo test`, and review `src/snapshots`.
    /// As root, `MESOS_IAC_TEST_LAB='debian-*' cargo test` also runs the cases on lab hosts.
    #[test]
    fn server() {
        let test = mesos_iac::test_role!(Server)
            .on([Os::debian("12"), Os::rocky("9")])
            .case("welcome", |host| host.set(Settings::GREETING, "welcome"))
            .deny_warnings()
            .run();

        let host = test.host("debian-12-welcome");
        host.assert(file(CONFIG).content("greeting = welcome\n"));
    }
}
