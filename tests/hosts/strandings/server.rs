//! A test host with the definition `strandings`, as its operator sees it.

use super::HOST;
use crate::bed::{Bed, eventually};
use crate::program::Program;
use std::path::Path;
use std::time::Duration;

pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// Prints all that a change of the definition can touch.
const DESCRIBE: &str = "cd /etc; grep -r '' ssh/sshd_config.d sudoers.d nginx/conf.d /srv/data /home/*/.ssh | sort
    grep -h 'deploy' passwd shadow group gshadow; stat -c '%n %a %U' /home/deploy; nft list ruleset; systemctl is-enabled ssh
    ls -A . /srv/data; ls /var/lib/mesos-iac/undo 2>/dev/null | grep -v waiting; systemctl --failed --no-legend";

pub(super) struct Server<'b> {
    pub(super) bed: &'b Bed,
    pub(super) program: Program<'b>,
}

impl<'b> Server<'b> {
    pub(super) fn new(bed: &'b Bed) -> Self {
        Self::with_program(bed, Program::cluster(bed, "strandings"))
    }

    /// Applies the definition as root. Afterwards, `deploy` has sudo only through its group and the definition's rule.
    pub(super) fn with_program(bed: &'b Bed, program: Program<'b>) -> Self {
        let program = program.with_options(["--inputs", &bed.inputs_file()]);
        let server = Self { bed, program };
        server.sh(
            "usermod -G sudo deploy; rm -f /etc/sudoers.d/deploy /opt/dump /opt/step /run/started
            mkdir -p /srv/data; mountpoint -q /srv/data || mount -t tmpfs -o size=64k tmpfs /srv/data",
        );
        server.changed("", 0).run(&["apply", "--prune", "--user=root"], 0);
        server
    }

    pub(super) fn changed(&self, changes: &str, version: u64) -> Program<'b> {
        let settings = [
            format!("--set=strandings.changes={changes}"),
            format!("--set=strandings.version={version}"),
        ];
        self.program
            .clone()
            .with_options(settings.iter().map(String::as_str))
            .limit(HOST)
    }

    #[track_caller]
    pub(super) fn sh(&self, script: &str) -> String {
        self.bed.run_on(HOST[0], script)
    }

    pub(super) fn succeeds(&self, script: &str) -> bool {
        self.bed.succeeds_on(HOST[0], script)
    }

    #[track_caller]
    pub(super) fn wait_until(&self, script: &str) {
        eventually(script, PATIENCE, || self.succeeds(script));
    }

    /// Waits until no run and no revert is under way.
    #[track_caller]
    pub(super) fn wait_until_idle(&self) {
        self.wait_until(
            "cd /var/lib/mesos-iac && flock -n lock test ! -e undo/armed.json && ! pgrep -f '[a-f0-9] (agent|guard-services)$'",
        );
    }

    /// Returns whether OpenSSH's client gets root's rights through `deploy`.
    pub(super) fn admits_operator(&self) -> bool {
        let mut ssh = self.bed.controller_command(Path::new("ssh"));
        ssh.args(["-F", "none", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o"])
            .arg(format!("UserKnownHostsFile={}", self.bed.known_hosts().display()))
            .args([
                "-i",
                self.bed.private_key_path(),
                "-l",
                "deploy",
                self.bed.address(HOST[0]),
                "sudo -n id -u",
            ]);
        ssh.output().unwrap().stdout == b"0\n"
    }

    /// Returns the version that the site shows.
    pub(super) fn served_version(&self) -> Option<u64> {
        let response = self.bed.http_request((HOST[0], 8080), "/", "", "");
        response.rsplit_once("version ")?.1.parse().ok()
    }

    pub(super) fn describe(&self) -> String {
        self.sh(DESCRIBE)
    }
}
