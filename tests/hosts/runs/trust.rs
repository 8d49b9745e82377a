//! Tests of SSH host keys. If a host presents an unexpected key, the program must not log in.

use super::{LAB_HOSTS, lab_program};
use crate::bed::Bed;
use crate::program::{Program, TRANSPORTS};
use mesos_iac::lab::Lab;

const HOST: &str = LAB_HOSTS[0];

/// The entries that sshd has logged on `HOST` since the call to `start`. They include every login attempt.
struct SshdLog<'s> {
    bed: &'s Bed,
    cursor: String,
}

impl<'s> SshdLog<'s> {
    fn start(bed: &'s Bed) -> Self {
        let output = bed.run_on(
            HOST,
            "echo LogLevel DEBUG1 >/etc/ssh/sshd_config.d/loud.conf && systemctl reload ssh && journalctl --sync
             journalctl --identifier sshd --lines 0 --show-cursor",
        );
        let cursor = output
            .lines()
            .find_map(|line| line.strip_prefix("-- cursor: "))
            .expect("a journal has a cursor");
        Self {
            bed,
            cursor: cursor.to_owned(),
        }
    }

    /// Returns the number of connections and the number of login attempts that the log has recorded since `start`.
    fn count_connections_and_logins(&self) -> (usize, usize) {
        let script = format!(
            "journalctl --sync; journalctl --identifier sshd --output cat --after-cursor '{}'",
            self.cursor
        );
        let log = self.bed.run_on(HOST, &script);
        let count = |word: &str| log.lines().filter(|line| line.contains(word)).count();
        (count("Connection from "), count("userauth-request for user"))
    }
}

pub(crate) fn changed_host_key_prevents_login(bed: &Bed) -> String {
    let old = bed.write_temp_file("known_hosts.old", std::fs::read(bed.known_hosts()).unwrap());
    bed.operate(Lab::rekey, &[HOST]);
    let log = SshdLog::start(bed);
    for transport in TRANSPORTS {
        let lab = lab_program(bed)
            .limit(&[HOST])
            .with_transport(transport)
            .with_known_hosts(&old);
        lab.run(&["apply"], 5)
            .assert_output_contains("differs from the known key")
            .assert_output_contains(&format!("trust {HOST}"))
            .assert_no_control_characters();
        lab.run(&["run", "--", "true"], 5)
            .assert_output_contains("differs from the known key");
        // `trust` accepts the keys of new hosts, but not changed keys.
        trust_program(bed, transport, &old)
            .run(&["trust", HOST, "--yes"], 4)
            .assert_output_contains("differs from the known key");
    }
    let (connections, logins) = log.count_connections_and_logins();
    assert!(connections >= 2 * TRANSPORTS.len(), "the log contains no connections");
    assert_eq!(logins, 0);
    format!("changed key: exit 5 over both transports, {connections} connections, {logins} login attempts")
}

/// Returns a program for running the subcommand `trust`. The program has no `--limit` option, because `trust` takes its
/// hosts as arguments.
fn trust_program<'s>(bed: &'s Bed, (transport, _): (&str, &str), known_hosts: &str) -> Program<'s> {
    lab_program(bed)
        .with_options(["--transport", transport])
        .with_known_hosts(known_hosts)
}

pub(crate) fn unknown_host_key_prevents_login_until_trusted(bed: &Bed) -> String {
    let log = SshdLog::start(bed);
    for (number, transport) in TRANSPORTS.into_iter().enumerate() {
        let file = bed.write_temp_file(&format!("known_hosts.{number}"), "");
        let lab = lab_program(bed)
            .limit(&[HOST])
            .with_transport(transport)
            .with_known_hosts(&file);
        let (_, logins_before) = log.count_connections_and_logins();
        lab.run(&["apply"], 5)
            .assert_output_contains("unknown host key")
            .assert_output_contains(&format!("trust {HOST}"))
            .assert_no_control_characters();
        // Without a terminal, `trust` cannot ask for confirmation.
        trust_program(bed, transport, &file)
            .run(&["trust", HOST], 4)
            .assert_output_contains("not added");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "");
        assert_eq!(log.count_connections_and_logins().1, logins_before);

        let key = bed.run_on(HOST, "ssh-keygen -l -f /etc/ssh/ssh_host_ed25519_key.pub");
        let fingerprint = key.split(' ').nth(1).unwrap();
        trust_program(bed, transport, &file)
            .run(&["trust", HOST, "--yes"], 0)
            .assert_output_contains(fingerprint)
            .assert_output_contains("added");
        lab.run(&["apply"], 0);
        assert!(
            log.count_connections_and_logins().1 > logins_before,
            "the log contains no logins"
        );
    }
    "unknown key: exit 5 and 0 login attempts over both transports; exit 0 after `trust`".to_owned()
}

pub(crate) fn pinned_host_key_overrides_known_hosts(bed: &Bed) -> String {
    let key = bed.run_on(HOST, "ssh-keygen -l -f /etc/ssh/ssh_host_ed25519_key.pub");
    let right = key.split(' ').nth(1).unwrap();
    let wrong = "SHA256:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    let unknown = bed.write_temp_file("known_hosts.none", "");
    let log = SshdLog::start(bed);
    for transport in TRANSPORTS {
        let lab = lab_program(bed).limit(&[HOST]).with_transport(transport);
        // `LAB_HOST_KEY` pins a host key in the definition, and that key overrides the known-hosts file. A wrong key
        // must therefore fail the run, even though the file has the right one.
        lab.clone()
            .with_env_var("LAB_HOST_KEY", wrong)
            .run(&["apply"], 5)
            .assert_output_contains("differs from the definition")
            .assert_no_control_characters();
    }
    let (connections, logins) = log.count_connections_and_logins();
    assert!(connections >= TRANSPORTS.len(), "the log contains no connections");
    assert_eq!(logins, 0);
    for transport in TRANSPORTS {
        let lab = lab_program(bed).limit(&[HOST]).with_transport(transport);
        lab.with_known_hosts(&unknown)
            .with_env_var("LAB_HOST_KEY", right)
            .run(&["apply"], 0);
    }
    "pinned key: a wrong one causes exit 5 and 0 login attempts, the correct one needs no known-hosts file".to_owned()
}
