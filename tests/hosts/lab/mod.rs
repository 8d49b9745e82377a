//! Tests the lab and the testbed that run the test hosts, the command `lab` of cluster programs, and the agent on an
//! emulated arm64 host.

mod arm64;
mod command;
mod fixtures;
mod hosts;
mod manual;
mod role_test;
mod testbed_command;

use crate::group::{Group, with_tests};
use mesos_iac::lab::Lab;
use std::process::Command;

pub(crate) fn groups() -> Vec<Group> {
    vec![
        with_tests!(Group::new("fixtures", &["fixtures"]), on fixtures:
            zookeeper_installs_and_starts_at_boot,
            mesos_and_marathon_start_with_their_flags,
            mesos_rejects_duplicate_and_unknown_flags,
        ),
        with_tests!(Group::new("hosts", &hosts::HOSTS), on hosts:
            users_log_in_with_the_key_only,
            hosts_are_separate_and_have_no_other_route,
            reboot_keeps_files_and_changes_the_boot_id,
            powered_off_host_starts_with_its_files,
            disconnected_host_keeps_running,
            reset_restores_files_and_keeps_host_keys,
            reimage_and_rekey_replace_host_keys,
        )
        .quick_tests(&[
            "users_log_in_with_the_key_only",
            "hosts_are_separate_and_have_no_other_route",
        ]),
        with_tests!(Group::without_hosts("command"), command:
            bad_input_changes_nothing,
            five_hosts_converge,
            proxy_reaches_only_allowed_servers,
            single_hosts_are_reset_and_removed,
            hosts_and_members_pull_from_the_lab_store,
            down_leaves_nothing,
            killed_up_leaves_nothing,
            killed_up_can_be_repeated,
        )
        .quick_tests(&["bad_input_changes_nothing", "proxy_reaches_only_allowed_servers"]),
        with_tests!(Group::without_hosts("testbed_command"), testbed_command:
            bad_arguments_are_rejected,
            destroy_keeps_other_files,
            subcommands_operate_hosts,
            subcommands_renew_different_parts,
            down_leaves_nothing_after_a_crash,
        ),
        with_tests!(Group::new("arm64", &["login"]), on arm64: agent_applies_a_definition_under_qemu)
            .prepare(arm64::build_agent),
        with_tests!(Group::without_hosts("role_test"), role_test: cases_run_on_lab_hosts),
        with_tests!(Group::without_hosts("manual"), manual: commands_name_existing_tests).quick(),
    ]
}

/// Returns which traces of a lab exist on this machine, separated by spaces: `mounts namespaces cgroups processes files`.
pub(crate) fn traces_of(lab: &Lab) -> String {
    const SCRIPT: &str = r#"
        if grep -qe "$DIRECTORY/" -e "$NAME" /proc/self/mounts; then echo mounts; fi
        if ls /run/netns | grep -q "^$NAME"; then echo namespaces; fi
        if find /sys/fs/cgroup -maxdepth 2 -name "$NAME" | grep -q .; then echo cgroups; fi
        if pgrep --full "$DIRECTORY(/| |\$)" >/dev/null; then echo processes; fi
        if ls -d "$DIRECTORY" /run/systemd/nspawn/*/"$NAME"* | grep -q .; then echo files; fi"#;
    let mut command = Command::new("sh");
    command.args(["-c", SCRIPT]).env("DIRECTORY", lab.directory());
    let output = command
        .env("NAME", lab.namespace_file().file_name().unwrap())
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap().trim().replace('\n', " ")
}
