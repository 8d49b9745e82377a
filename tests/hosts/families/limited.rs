//! Tests on hosts with limitations. Some hosts imitate old systems like CentOS 7, which lack newer system calls and
//! command-line options. Others refuse to start the agent.

use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "run_works_with_fake_old_kernel_and_tools",
        run_works_with_fake_old_kernel_and_tools,
    ),
    ("fake_fapolicyd_denial_gets_a_hint", fake_fapolicyd_denial_gets_a_hint),
];

/// Makes system calls fail by running all SSH commands under `strace`. `options` selects the calls and errors.
fn inject_system_call_errors(host: &Host<'_>, options: &str) {
    let setting = format!("ForceCommand exec strace -f -A -o /run/calls {options} sh -c \"$SSH_ORIGINAL_COMMAND\"\n");
    host.bed.write_file(
        host.name,
        "/etc/ssh/sshd_config.d/errors.conf",
        "0644",
        setting.as_bytes(),
    );
    host.sh("apt-get -qq install strace && systemctl restart ssh");
}

/// Shadows `program` with a wrapper that rejects `option`, as an old version would.
fn install_fake_old_tool(host: &Host<'_>, program: &str, option: &str) {
    let script = format!(
        r#"#!/bin/sh
case "$*" in
    --help) /usr/bin/{program} --help | grep -ve {option} ;;
    *{option}*) echo "{program}: unrecognized option '{option}'" >&2; exit 1 ;;
    *) touch /run/used-{program}; exec /usr/bin/{program} "$@" ;;
esac
"#
    );
    host.bed.write_file(
        host.name,
        &format!("/usr/local/bin/{program}"),
        "0755",
        script.as_bytes(),
    );
}

fn run_works_with_fake_old_kernel_and_tools(host: &Host<'_>) {
    const MISSING_SYSTEM_CALLS: &str =
        "getrandom,memfd_create,statx,openat2,pidfd_open,renameat2,copy_file_range,clone3,faccessat2";
    inject_system_call_errors(
        host,
        &format!(
            "--seccomp-bpf -e trace={MISSING_SYSTEM_CALLS},fstatfs -e inject={MISSING_SYSTEM_CALLS}:error=ENOSYS -e inject=fstatfs:error=EBADF"
        ),
    );
    install_fake_old_tool(host, "setpriv", "--init-groups");
    install_fake_old_tool(host, "systemd-run", "--collect");
    host.sh("usermod --append --groups adm nosudo");
    host.program("mixed").run(&["apply"], 0);
    assert_eq!(host.sh("cat /home/nosudo/output"), "input\nfile\nnosudo adm\n");
    host.sh("hello && ls /run/used-setpriv /run/used-systemd-run && grep 'memfd_create.*private' /run/calls");
    assert_eq!(host.sh("ls -A /dev/shm"), "");
    host.assert_converged("mixed");
}

fn fake_fapolicyd_denial_gets_a_hint(host: &Host<'_>) {
    host.program("mixed").run(&["plan"], 0);
    inject_system_call_errors(
        host,
        "-P /var/lib/mesos-iac/agents/* -e trace=execve -e inject=execve:error=EPERM",
    );
    host.program("mixed")
        .run(&["plan"], 5)
        .assert_output_contains("fagenrules --load");
}
