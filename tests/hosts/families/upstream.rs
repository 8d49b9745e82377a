//! Helpers for the tests of roles that install upstream packages; see `upstream-packages.sh`.

use crate::host::Host;
use crate::program::Program;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

/// Runs steps of `upstream-packages.sh` on several hosts at once.
pub(super) fn prepare(steps: &[(&Host<'_>, &str)]) {
    std::thread::scope(|scope| {
        for (host, steps) in steps {
            scope.spawn(move || {
                let script = include_bytes!("upstream-packages.sh");
                host.bed.write_file(host.name, "/root/prepare", "755", script);
                host.sh(&format!("/root/prepare {steps}"));
            });
        }
    });
}

/// Returns the URL and the SHA-256 digest of a file on the fake download site of `host`.
pub(super) fn download(host: &Host<'_>, path: &str) -> (String, String) {
    let digest = host.sh(&format!("sha256sum /srv/mirror/{path}"))[..64].to_owned();
    (format!("http://{}:8000/{path}", host.bed.address(host.name)), digest)
}

/// Applies the definition, and asserts that the next run changes nothing.
#[track_caller]
pub(crate) fn converge(program: &Program<'_>) {
    let first = program.start(&["apply", "--detailed-exitcode"]);
    first.wait_at_most(Duration::from_secs(900)).expect(2);
    let second = program.run_and_parse_report(&["apply"], 0);
    for host in second.results_by_host().keys() {
        let changed = [second.changed_resources(host), second.refreshed_resources(host)].concat();
        assert!(changed.is_empty(), "a second run changes {changed:?} on {host}");
    }
}

/// Logs in to the host with the `ssh` program and the key of the testbed, and runs a command.
pub(crate) fn run_over_ssh(host: &Host<'_>, options: &[&str], command: &str) -> Output {
    let bed = host.bed;
    let known_hosts = format!("-oUserKnownHostsFile={}", bed.known_hosts().display());
    let alias = format!("-oHostKeyAlias={}", bed.address(host.name));
    let mut ssh = bed.controller_command(Path::new("ssh"));
    ssh.args([
        "-F/dev/null",
        "-oBatchMode=yes",
        "-oConnectTimeout=5",
        &known_hosts,
        &alias,
    ]);
    ssh.args(["-i", bed.private_key_path()]).args(options);
    ssh.args([bed.address(host.name), command]).output().unwrap()
}

#[track_caller]
pub(crate) fn run_as(host: &Host<'_>, user: &str, command: &str) -> String {
    let output = run_over_ssh(host, &["-l", user], command);
    assert!(output.status.success(), "{}: {output:?}", host.name);
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the answer to an HTTP request that `from` sends, or nothing if the request fails within three seconds.
pub(super) fn get(from: &Host<'_>, to: &Host<'_>, port: u16, path: &str) -> String {
    let address = to.bed.address(to.name);
    let request =
        format!("exec 3<>/dev/tcp/{address}/{port} && printf 'GET {path} HTTP/1.0\\r\\n\\r\\n' >&3 && cat <&3");
    from.sh(&format!("timeout 3 bash -c \"{request}\" || true"))
}

/// Returns whether a TCP connection from one host to another succeeds within two seconds.
pub(crate) fn can_connect(from: &Host<'_>, to: &Host<'_>, port: u16) -> bool {
    from.succeeds(&format!(
        "timeout 2 bash -c ': </dev/tcp/{}/{port}'",
        to.bed.address(to.name)
    ))
}
