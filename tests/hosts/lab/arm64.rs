//! Builds the agent for arm64, and applies a definition to a test host that runs this agent with qemu-user. Needs Linux
//! 6.7 or newer.

use crate::bed::Bed;
use crate::builds;
use crate::program::Program;
use crate::support::repository;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const HOST: &str = "login";

/// Script that makes the test host look like an arm64 machine to SSH logins. The logins enter a user namespace, in which
/// `binfmt_misc` runs arm64 programs with qemu. Without that namespace, the entry would affect the whole machine. The
/// host's own programs stay native, so a fake `uname` has to report aarch64.
const EMULATE_ARM64: &str = r#"set -e
systemd-run --quiet --unit=emulation unshare --user --mount sleep infinity
pid=$(systemctl show --value --property=MainPID emulation)
timeout 30 sh -c "until grep -qx sleep /proc/$pid/comm; do sleep 0.1; done"
echo '0 0 65536' >/proc/$pid/uid_map
echo '0 0 65536' >/proc/$pid/gid_map
# Bytes 18 to 23 of an ELF file contain its machine and its version.
printf %s ':arm64:M:18:\xb7\x00\x01\x00\x00\x00::/opt/qemu:F' |
    nsenter --target $pid --user --mount sh -ec 'mount -t binfmt_misc none /mnt; cat >/mnt/register'
printf '#!/bin/sh\n/usr/bin/uname "$@" | sed s/x86_64/aarch64/g\n' >/opt/fake-uname
chmod 755 /opt/fake-uname
ln -s /opt/fake-uname /usr/local/bin/uname
echo "ForceCommand exec nsenter --target $pid --user sh -c \"\$SSH_ORIGINAL_COMMAND\"" >>/etc/ssh/sshd_config
systemctl restart ssh"#;

fn tools_directory() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("arm64")
}

/// Returns the cache directory of the cluster program, in which `build-agent` stores the agent.
fn cache() -> String {
    tools_directory().join("cache").display().to_string()
}

pub(super) fn build_agent() {
    let mut install = Command::new(repository().join("tests/hosts/lab/arm64-tools.sh"));
    let installed = install
        .arg(tools_directory())
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    assert!(installed.status.success(), "cannot install the tools for arm64");
    let cross_compiler = String::from_utf8(installed.stdout).unwrap();
    for (architecture, compiler) in [("x86_64", "rustc"), ("aarch64", &cross_compiler)] {
        // Build the agent without optimization to save time.
        let built = Command::new(builds::clusters())
            .args(["build-agent", "--arch", architecture])
            .current_dir(repository())
            .env("CLUSTER", "ordinary")
            .env("XDG_CACHE_HOME", cache())
            .env("RUSTC", compiler)
            .env("CARGO_PROFILE_AGENT_OPT_LEVEL", "0")
            .env("CARGO_PROFILE_AGENT_LTO", "off")
            .env("CARGO_PROFILE_AGENT_CODEGEN_UNITS", "16")
            .output()
            .unwrap();
        assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    }
}

pub(super) fn agent_applies_a_definition_under_qemu(bed: &Bed) {
    let qemu = std::fs::read(tools_directory().join("usr/bin/qemu-aarch64-static")).unwrap();
    bed.write_file(HOST, "/opt/qemu", "755", &qemu);
    bed.run_on(HOST, EMULATE_ARM64);

    // The definition declares no architecture, so the cluster program must ask the host for it to choose an agent. The
    // native agent is the preferred one, so that simply taking the first agent fails the test.
    let native_only = Program::cluster(bed, "ordinary")
        .with_options([
            "--inputs",
            &bed.inputs_file(),
            "--set",
            "ordinary.case=server",
            "--format",
            "json",
        ])
        .limit(&[HOST]);
    native_only
        .run(&["plan"], 4)
        .assert_output_contains("no mesos-iac agent for aarch64")
        .assert_output_contains("`build-agent --arch aarch64`");
    let program = native_only.without_agent().with_env_var("XDG_CACHE_HOME", &cache());
    program
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("agent_uploaded");
    // The agent reads the architecture with a system call, not with the fake `uname`, so this output proves that the
    // arm64 agent ran.
    program
        .run(&["apply", "--detailed-exitcode"], 2)
        .assert_output_contains(r#""arch":"aarch64""#);
    assert_eq!(
        bed.run_on(HOST, "hello; stat -c %U /etc/greeting; systemctl is-active greeter"),
        "Hello, world!\ngreeter\nactive\n"
    );
    let again = program.run(&["apply", "--detailed-exitcode"], 0);
    again.assert_output_contains("converged");
    assert!(!again.stdout.contains("agent_uploaded"), "{}", again.stdout);
}
