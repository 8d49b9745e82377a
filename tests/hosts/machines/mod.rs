//! Tests `launch` and `terminate` with real tools and test hosts.

mod commands;
mod files;
mod first_login;
mod lab;
mod project;

use crate::group::{Group, with_tests};
use project::{install_aws_provider, install_tools};

pub(crate) fn groups() -> Vec<Group> {
    let group = |name| Group::without_hosts(name).prepare(install_tools);
    let first_login = || Group::new("first_login", &["first"]).prepare(install_tools);
    vec![
        with_tests!(group("lab"), lab: directory_example_converges_in_a_new_lab),
        with_tests!(group("lab"), lab: terraform_launches_and_terminates_five_hosts),
        // These tests use only the lab's own provider, so they need none of the tools.
        with_tests!(Group::without_hosts("lab"), lab:
            sysctls_converge_without_changing_this_machine,
            lab_provider_needs_no_user_ssh_key,
        )
        .quick_tests(&["lab_provider_needs_no_user_ssh_key"]),
        with_tests!(first_login(), on first_login: seeded_key_is_valid_only_for_first_login),
        with_tests!(first_login(), on first_login: launch_continues_after_a_kill_at_each_step),
        with_tests!(group("commands"), commands:
            invalid_machines_are_rejected_before_any_tool_runs,
            machines_are_added_and_removed_by_name,
            failed_launch_does_not_print_user_data,
            unlaunched_machines_require_the_lab_option,
            missing_terraform_state_is_an_error,
            git_ignores_seeds_in_a_copied_directory,
            missing_machine_records_are_an_error,
            openstack_client_manages_fake_heat_stack,
        ),
        with_tests!(Group::without_hosts("files"), files:
            cloud_files_match_snapshots,
            each_host_gets_its_own_image_and_login,
        )
        .quick(),
        with_tests!(group("files"), files:
            heat_accepts_examples_and_rejects_wrong_fields,
            cloud_init_accepts_generated_seeds,
            ksvalidator_accepts_generated_kickstart_files,
        ),
        with_tests!(group("files"), files: aws_provider_accepts_generated_json).prepare(install_aws_provider),
    ]
}
