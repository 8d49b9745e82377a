use crate::Test;
use crate::host::Host;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

#[path = "../../sshd/agent.rs"]
mod agent;

use agent::Agent;

pub(crate) const TESTS: &[Test] = &[
    ("encrypted_identity_comes_from_the_agent", encrypted_identity),
    ("identity_excludes_other_keys_of_the_agent", other_keys),
    ("sudo_that_requires_a_terminal_is_named", requiretty),
    ("run_outlasts_the_idle_limit_of_logins", idle_limit),
];

fn ssh_keygen(arguments: &[&str], key: &Path) {
    let status = Command::new("ssh-keygen")
        .arg("-q")
        .args(arguments)
        .arg("-f")
        .arg(key)
        .stdout(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success());
}

/// Creates a directory for keys.
fn directory(host: &Host<'_>, name: &str) -> PathBuf {
    let directory = host.bed.path(name);
    std::fs::create_dir(&directory).unwrap();
    directory
}

fn encrypted_identity(host: &Host<'_>) {
    let directory = directory(host, "encrypted");
    let agent = Agent::start(&directory);
    agent.add(Path::new(host.bed.key()));
    let key = directory.join("key");
    std::fs::copy(host.bed.key(), &key).unwrap();
    ssh_keygen(&["-p", "-P", "", "-N", "a passphrase"], &key);
    let mut program = host.program("notice");
    program.identity = key;
    program.run(&["run", "--", "true"], 5).says("a passphrase is required");
    let program = program.variable("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    for transport in ["libssh2", "openssh"] {
        program.run(&["run", "--transport", transport, "--", "true"], 0);
    }
}

fn other_keys(host: &Host<'_>) {
    let directory = directory(host, "others");
    let agent = Agent::start(&directory);
    for number in 0..7 {
        let key = directory.join(number.to_string());
        ssh_keygen(&["-t", "ed25519", "-N", ""], &key);
        agent.add(&key);
    }
    let mut program = host
        .program("notice")
        .variable("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    for transport in ["libssh2", "openssh"] {
        program.run(&["run", "--transport", transport, "--", "true"], 0);
    }
    // The login must fail if `--identity` selects a wrong key, even though the SSH agent holds the right one.
    agent.add(Path::new(host.bed.key()));
    program.identity = directory.join("0");
    for transport in ["libssh2", "openssh"] {
        program.run(&["run", "--transport", transport, "--", "true"], 5);
    }
}

fn requiretty(host: &Host<'_>) {
    let file = "/etc/sudoers.d/terminal";
    host.sh(&format!("echo 'Defaults requiretty' >{file} && chmod 440 {file}"));
    let ran = host.program("notice").run(&["plan", "--user", "deploy"], 5);
    host.sh(&format!("rm {file}"));
    ran.says("!requiretty");
    host.program("notice")
        .run(&["run", "--user", "deploy", "--", "true"], 0);
}

fn idle_limit(host: &Host<'_>) {
    host.sh("ln -sf bash /usr/bin/sh && echo TMOUT=1 >>/etc/environment");
    let ran = host.program("notice").start(&["run", "--", "sleep", "2"]).wait();
    host.sh("ln -sf dash /usr/bin/sh && sed -i /TMOUT/d /etc/environment");
    ran.expect(0);
}
