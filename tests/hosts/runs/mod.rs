//! Tests of whole runs: host keys, uploads, state, secrets, plans, and runs that are killed or lose their hosts.

mod canary;
mod commands;
mod connections;
mod hostile;
mod kills;
mod kinds;
mod linked;
mod lockout;
mod losses;
mod mismatches;
mod plans;
mod sources;
mod states;
mod trust;
mod uploads;

use crate::bed::Bed;
use crate::builds;
use crate::group::{Group, measured_group, with_tests};
use crate::program::Program;

/// Hosts of the definitions that these tests apply. A group creates only those that its tests use.
const LAB_HOSTS: [&str; 10] = [
    "lab-0-0", "lab-0-1", "lab-0-2", "lab-0-3", "lab-0-4", "lab-0-5", "lab-0-6", "lab-0-7", "lab-0-8", "lab-0-9",
];

/// Returns the program of `tests/clusters/lab.rs`, set up to use the test hosts.
fn lab_program(bed: &Bed) -> Program<'_> {
    Program::cluster(bed, "lab").with_hosts()
}

fn build_variants() {
    builds::edited_clusters();
    builds::static_clusters();
}

pub(crate) fn groups() -> Vec<Group> {
    let some = |indexes: &[usize]| indexes.iter().map(|index| LAB_HOSTS[*index]).collect::<Vec<_>>();
    let groups = [
        measured_group!(&LAB_HOSTS[5..], kills:
            apply_recovers_from_killed_agent,
            apply_stops_processes_of_killed_run,
            apply_recovers_from_network_failure,
        ),
        measured_group!(&LAB_HOSTS[7..9], lockout:
            lockout_is_reverted_by_reboot,
            confirmed_run_is_kept,
            killed_run_is_reverted,
        )
        .quick_tests(&["killed_run_is_reverted", "confirmed_run_is_kept"]),
        measured_group!(&LAB_HOSTS[..5], plans: plan_matches_apply),
        measured_group!(&LAB_HOSTS[9..], kinds: resource_kinds_converge_on_a_host),
        measured_group!(&LAB_HOSTS[..1], trust:
            changed_host_key_prevents_login,
            unknown_host_key_prevents_login_until_trusted,
            pinned_host_key_overrides_known_hosts,
        )
        .quick(),
        measured_group!(&LAB_HOSTS[1..8], uploads:
            agent_of_other_version_gets_a_warning,
            concurrent_uploads_leave_one_complete_agent,
            upload_skips_noexec_directory,
            upload_to_full_disk_fails_cleanly,
            upload_ignores_login_messages,
            upload_fails_without_sudo_rights,
        )
        .quick(),
        measured_group!(&some(&[1, 2, 6]), uploads:
            edited_program_uploads_no_agent,
        )
        .prepare(build_variants),
        with_tests!(Group::new("linked", &["web-1", "web-2", "web-3", "web-4"]), on linked: agent_has_no_string_of_the_definition).quick(),
        with_tests!(Group::new("linked_kinds", &LAB_HOSTS[..2]), on linked: agent_has_the_kinds_of_main),
        measured_group!(&LAB_HOSTS[1..4], commands:
            run_passes_arguments_without_a_shell,
            facts_command_ignores_the_declared_os,
        )
        .quick(),
        measured_group!(&LAB_HOSTS[6..8], states:
            second_apply_is_locked_out_by_the_first,
            foreign_state_is_rejected_with_its_reason,
            truncated_journal_is_recovered,
            full_state_disk_prevents_changes,
        )
        .quick(),
        measured_group!(&LAB_HOSTS[9..], canary: secrets_appear_only_in_their_file, aborted_agent_leaves_no_core_dump)
            .quick(),
        measured_group!(&LAB_HOSTS, plans:
            saved_plan_rejects_edited_host,
            first_apply_keeps_matching_host_unchanged,
            plan_calls_apt_only_for_package_changes,
        ),
        measured_group!(&LAB_HOSTS, connections: concurrent_first_connections_do_not_crash).prepare(build_variants),
        measured_group!(&some(&[2, 4]), losses: agent_stops_after_losing_its_controller, agent_stops_after_interrupt)
            .timed(),
        measured_group!(&LAB_HOSTS[1..5], losses:
            unreachable_host_does_not_stop_others,
            silent_host_is_reported_as_unreachable,
        )
        .timed()
        .quick_tests(&["unreachable_host_does_not_stop_others"]),
        measured_group!(&some(&[1, 5]), losses: hang_during_upload_is_reported, slow_upload_does_not_time_out).timed(),
        measured_group!(&LAB_HOSTS[8..9], hostile:
            other_agent_protocol_is_rejected,
            invalid_agent_output_is_reported_and_escaped,
            agent_messages_are_escaped,
        )
        .timed()
        .quick(),
        measured_group!(&some(&[1, 9]), mismatches:
            host_with_other_os_is_not_changed,
            host_with_other_address_is_not_changed,
        )
        .timed()
        .quick(),
        with_tests!(Group::without_hosts("sources"), sources: digest_covers_each_source_of_the_agent).quick(),
    ];
    groups.into()
}
