//! Tests the agent that a program links for itself.

use super::LAB_HOSTS;
use crate::bed::Bed;
use crate::program::Program;
use crate::support::{example_program_path, repository};
use std::path::Path;

/// Returns a program that runs in Cargo's directory and can call Cargo, as after `cargo run`.
fn program_of_cargo<'b>(bed: &'b Bed, name: &str) -> Program<'b> {
    let home = std::env::var("HOME").unwrap();
    let mut program = Program::new(bed, &example_program_path(name))
        .with_hosts()
        .without_agent()
        .with_env_var("CARGO_HOME", &format!("{home}/.cargo"))
        .with_env_var("RUSTUP_HOME", &format!("{home}/.rustup"))
        .with_env_var("CARGO_MANIFEST_DIR", repository().to_str().unwrap());
    for name in [
        "PATH",
        "CARGO",
        "CARGO_HOME",
        "RUSTUP_HOME",
        "RUSTUP_TOOLCHAIN",
        "CARGO_INCREMENTAL",
        "CARGO_PROFILE_DEV_DEBUG",
    ] {
        if let Ok(value) = std::env::var(name) {
            program = program.with_env_var(name, &value);
        }
    }
    program
}

/// Asserts that the program has each of the `literals`, and that no file which runs have left on the host has one.
#[track_caller]
fn assert_host_lacks(bed: &Bed, host: &str, program: &Path, literals: &[&str]) {
    for literal in literals {
        let mut grep = std::process::Command::new("grep");
        assert!(
            grep.args(["-qF", literal]).arg(program).status().unwrap().success(),
            "{literal}"
        );
        let script =
            format!("test -s /var/lib/mesos-iac/agents/* && ! grep -rlF '{literal}' /var/lib/mesos-iac /etc /opt");
        assert!(bed.succeeds_on(host, &script), "{literal}");
    }
}

pub(super) fn agent_has_no_string_of_the_definition(bed: &Bed) {
    let program = program_of_cargo(bed, "shop")
        .with_env_var("PASSWORD", "Xk3vq8Tz-71")
        .with_options(["--limit=web-1", "--allow-down=3"]);
    let copy = bed.path("copied");
    std::fs::hard_link(&program.file, &copy)
        .or_else(|_| std::fs::copy(&program.file, &copy).map(drop))
        .unwrap();
    let copied = program.clone().with_executable(&copy);
    copied.run(&["apply"], 1).assert_output_contains("`build-agent`");

    program
        .run(&["apply"], 0)
        .assert_output_contains("linking the mesos-iac agent");
    let literals = ["operators edit it", "/var/lib/wiki", "Release of the app."];
    assert_host_lacks(bed, "web-1", &program.file, &literals);
    bed.run_on("web-1", "! ldd /var/lib/mesos-iac/agents/*");
    for program in [program, copied] {
        let again = program.run(&["apply", "--format=json"], 0);
        assert!(!again.stderr.contains("linking") && again.parse_report().summary_number("agent_bytes") == 0);
    }
}

/// Slow, because Cargo builds the crates of the workspace again. Here, these include mesos-iac.
pub(super) fn agent_has_the_kinds_of_main(bed: &Bed) {
    let program = program_of_cargo(bed, "own_kind").limit(&LAB_HOSTS[..1]);
    program.run(&["apply"], 0);
    assert_eq!(bed.run_on(LAB_HOSTS[0], "cat /srv/mark"), "marked\n");
    let literals = [
        "literal-of-a-role",
        "literal-of-a-default",
        "literal-template",
        "literal-of-a-lint",
        "literal-of-main",
    ];
    assert_host_lacks(bed, LAB_HOSTS[0], &program.file, &literals);
}
