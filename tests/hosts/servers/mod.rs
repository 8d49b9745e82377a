//! Tests of the server roles on hosts with a past, and of the example `php_company`, on Debian 12 and 13. The definition
//! is `tests/clusters/servers.rs`.

mod access;
mod backups;
mod company;
mod company_life;
mod databases;
mod monitoring;
mod outside;
mod private_files;
mod restores;
mod results;
mod system;
mod upkeep;
mod web;

use crate::families::upstream::converge;
use crate::group::Group;
use crate::host::{Cases, Host, Test};
use crate::program::{FinishedRun, Program};
use mesos_iac::lab::Lab;
use std::time::Duration;

const PASSWORD: &str = r#"it's a "$ecret\"#;
const OTHER_PASSWORD: &str = "another-password";

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "servers"),
    selector: "",
};

pub(crate) fn groups() -> Vec<Group> {
    let single: [(&str, &str, &[Test]); 9] = [
        ("access-12", "access-13", access::TESTS),
        ("databases-12", "databases-13", databases::TESTS),
        ("web-12", "web-13", web::TESTS),
        ("private-12", "private-13", private_files::TESTS),
        ("results-12", "results-13", results::TESTS),
        ("monitoring-12", "monitoring-13", monitoring::TESTS),
        ("system-12", "system-13", system::TESTS),
        ("backups-12", "backups-13", backups::TESTS),
        ("restores-12", "restores-13", restores::TESTS),
    ];
    let mut groups = vec![
        CASES.group("company-12", company::HOSTS_12, company::TESTS).timed(),
        CASES.group("company-13", company::HOSTS_13, company::TESTS).timed(),
        Group::without_hosts("company_life").test("company_loses_no_order", company_life::company_loses_no_order),
        CASES.group("upkeep-13", &["server:servers13"], upkeep::TESTS),
    ];
    for (old, new, tests) in single {
        groups.push(CASES.group(old, &["server:servers12", "outside:servers12"], tests));
        groups.push(CASES.group(new, &["server:servers13", "outside:servers12"], tests));
    }
    groups
}

/// Operations of these tests on a host.
trait Server<'b> {
    /// Resets all hosts of the group, and installs packages by hand on this one.
    fn start_with(&self, packages: &str);

    fn install(&self, packages: &str);

    /// Returns the program for all hosts that have these roles.
    fn cluster(&self, roles: &str) -> Program<'b>;

    /// Returns the program that gives these roles to this host.
    fn roles(&self, roles: &str) -> Program<'b>;

    /// Returns the last host of the group, which no definition manages.
    fn outside(&self) -> Self;

    fn address(&self) -> &'b str;

    /// Returns the ID of the main process of a service, which must run.
    fn pid_of(&self, service: &str) -> String;

    /// Removes all roles, and prunes twice, because the first time releases the services.
    fn prune(&self);
}

impl<'b> Server<'b> for Host<'b> {
    fn start_with(&self, packages: &str) {
        let names: Vec<_> = self.all_in_group().iter().map(|host| host.name).collect();
        self.bed.operate(Lab::reset, &names);
        self.install(packages);
    }

    #[track_caller]
    fn install(&self, packages: &str) {
        if !packages.is_empty() {
            self.sh(&format!(
                "DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends {packages}"
            ));
        }
    }

    fn cluster(&self, roles: &str) -> Program<'b> {
        let key = std::fs::read_to_string(format!("{}.pub", self.bed.private_key_path())).unwrap();
        let names: Vec<_> = self.all_in_group().iter().map(|host| host.name).collect();
        Program::cluster(self.bed, "servers")
            .with_env_var("TESTBED_HOSTS", &names.join(" "))
            .with_env_var("DEBIAN", &self.sh("cat /etc/debian_version")[..2])
            .with_env_var("ROLES", roles)
            .with_env_var("PUBLIC_KEY", &key)
            .with_env_var("PASSWORD", PASSWORD)
            .with_env_var("OTHER_PASSWORD", OTHER_PASSWORD)
    }

    fn roles(&self, roles: &str) -> Program<'b> {
        let inputs = format!("[host.{}]\naddress = '{}'\n", self.name, self.address());
        let program = self.cluster(roles).with_env_var("TESTBED_HOSTS", self.name);
        program.with_options(["--inputs", &self.bed.write_temp_file("inputs.toml", inputs)])
    }

    fn outside(&self) -> Self {
        self.all_in_group().pop().unwrap()
    }

    fn address(&self) -> &'b str {
        self.bed.address(self.name)
    }

    #[track_caller]
    fn pid_of(&self, service: &str) -> String {
        self.sh(&format!(
            "systemctl -q is-active {service} && systemctl show -p MainPID --value {service}"
        ))
    }

    #[track_caller]
    fn prune(&self) {
        for _ in 0..2 {
            self.roles("").run(&["apply", "--prune"], 0);
        }
    }
}

/// Operations of these tests on a program.
trait Runs: Sized {
    /// Sets an attribute. `pair` is `NAME=VALUE`, without the prefix `servers.`.
    fn set(&self, pair: &str) -> Self;

    /// Sets options, one `MAP NAME=VALUE` a line.
    fn entries(&self, lines: &str) -> Self;

    /// Applies the definition, and asserts that the next run changes nothing.
    fn converge(&self);

    fn apply(&self) -> FinishedRun;

    /// Asserts that `apply` fails with a text.
    fn fails(&self, text: &str) -> FinishedRun;

    /// Asserts that both `plan` and `apply` fail with a text.
    fn stops(&self, text: &str) -> FinishedRun;
}

impl Runs for Program<'_> {
    fn set(&self, pair: &str) -> Self {
        self.clone().with_options(["--set", &format!("servers.{pair}")])
    }

    fn entries(&self, lines: &str) -> Self {
        self.clone().with_env_var("ENTRIES", lines)
    }

    #[track_caller]
    fn converge(&self) {
        converge(self);
    }

    #[track_caller]
    fn apply(&self) -> FinishedRun {
        self.start(&["apply"]).wait_at_most(Duration::from_secs(900)).expect(0)
    }

    #[track_caller]
    fn fails(&self, text: &str) -> FinishedRun {
        let run = self.start(&["apply"]).wait_at_most(Duration::from_secs(900)).expect(4);
        run.assert_output_contains(text);
        run
    }

    #[track_caller]
    fn stops(&self, text: &str) -> FinishedRun {
        self.run(&["plan"], 4).assert_output_contains(text);
        self.fails(text)
    }
}
