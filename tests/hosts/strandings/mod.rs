//! Tests that no run with default options leaves a host without a login, a service or the rest of a change. The
//! definition is `tests/clusters/strandings.rs`.

mod harmless;
mod seeded;
mod server;
mod unfinished;

use crate::group::{Group, with_tests};
use std::ops::Range;

const HOST: &[&str] = &["lab-0-0"];

/// The seeds of each host. `STRANDING_SEED=N` plays only that seed.
const SEEDS: [(&str, Range<u64>); 4] = [
    ("seeds_0", 0..55),
    ("seeds_55", 55..110),
    ("seeds_110", 110..165),
    ("seeds_165", 165..220),
];

pub(crate) fn groups() -> Vec<Group> {
    let mut groups = vec![
        with_tests!(Group::new("mistakes", HOST), on seeded: each_mistake_is_taken_back).quick(),
        with_tests!(Group::new("last_release", HOST), on seeded: seeds_strand_a_host_with_0_1_4).prepare(|| {
            seeded::earlier_program();
        }),
        with_tests!(Group::new("upgrade", HOST), on unfinished: unconfirmed_run_of_0_1_4_is_reverted).prepare(|| {
            seeded::earlier_program();
        }),
        with_tests!(Group::new("harmless", HOST), on harmless:
            declared_login_replaces_that_of_the_run,
            mode_of_a_large_file_changes,
            large_file_is_sent_only_once,
            byte_order_mark_is_no_part_of_a_secret,
            interrupt_keeps_a_harmless_change,
            allowed_lockout_stays,
            older_checkout_needs_undo,
        )
        .quick(),
        with_tests!(Group::new("password", HOST), on harmless: login_is_tested_with_its_new_password).quick(),
        with_tests!(Group::new("login", HOST), on harmless:
            file_follows_the_password_of_the_login,
            login_is_tested_before_a_reboot,
            port_in_use_fails_a_reload,
            late_failure_of_a_restart_is_restored,
            plan_names_what_keeps_a_directory,
        ),
        with_tests!(Group::new("colleagues", HOST), on harmless: unmerged_work_needs_undo),
        with_tests!(Group::new("database", HOST), on harmless: password_of_an_account_is_not_restored),
        with_tests!(Group::new("ufw", HOST), on harmless: rate_limit_of_ufw_reverts_nothing),
        with_tests!(Group::new("unfinished", HOST), on unfinished:
            failed_command_runs_again,
            retry_repeats_a_half_command,
            commands_share_no_mark,
            only_if_still_prevents_a_command,
            killed_command_runs_again,
            service_survives_a_kill_during_its_restart,
            second_interrupt_ends_a_command,
            lost_connection_ends_a_command_in_time,
            interrupt_ends_the_wait_for_dpkg,
            checkout_is_finished_after_a_full_disk,
        )
        .quick_tests(&["failed_command_runs_again", "second_interrupt_ends_a_command"]),
    ];
    let seeds = SEEDS.map(|(name, seeds)| {
        Group::new(name, HOST).test("host_stays_usable", move |bed| seeded::play_all(bed, seeds.clone()))
    });
    groups.extend(seeds);
    groups
}
