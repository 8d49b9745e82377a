//! Tests on real hosts, which run as containers. First run `testbed.sh install` to install the required packages, then
//! `cargo test --test testbed` as root on Debian. Arguments after `--` filter tests by name; `--list` lists all tests.
//!
//! The suite builds the cluster programs, creates the hosts with `testbed.sh`, runs the tests, and always removes the
//! hosts at the end. Each test prints a line with its measurements. A failed test does not stop the others. Two groups
//! of tests run in parallel, each on its own hosts. Tests that depend on timeouts run afterward, one at a time. The
//! cluster programs are isolated and can reach only the test hosts.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and the suite prints its own report"
)]

mod bed;
mod builds;
mod canary;
mod commands;
mod comparison;
mod connections;
mod examples;
#[expect(dead_code, reason = "only the tests in `it` simulate failures")]
#[path = "../it/fake_marathon.rs"]
mod fake_marathon;
mod haproxy;
mod hostile;
mod hosts;
mod kills;
mod kinds;
mod lockout;
mod losses;
mod marathon;
mod mesos_updates;
mod mismatches;
mod packages;
mod plans;
mod program;
mod stage;
mod states;
mod suite;
mod trust;
mod uploads;
mod yum;

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;
use suite::Suite;

/// Name and function of a test. The function returns a summary of its measurements, or panics.
type Test = (&'static str, fn(&Suite) -> String);

macro_rules! tests {
    ($($module:ident: $($name:ident),+;)+) => {
        &[$($((concat!(stringify!($module), "::", stringify!($name)), $module::$name)),+),+]
    };
}

/// Tests that run on the `STACKI_HOSTS` and `LAB_HOSTS` hosts. The order matters: later tests use what earlier ones
/// install.
const LAB_TESTS: &[Test] = tests![
    hosts:
        first_apply_starts_the_cluster,
        package_installation_does_not_start_zookeeper,
        second_apply_changes_nothing,
        cluster_survives_reboot,
        apply_reverts_manual_edit,
        edited_definition_uploads_no_agent,
        cluster_converges_over_openssh_with_sudo;
    trust:
        changed_host_key_prevents_login,
        unknown_host_key_prevents_login_until_trusted,
        pinned_host_key_overrides_known_hosts;
    uploads:
        program_without_agent_uploads_itself,
        agent_of_other_version_is_not_selected,
        edited_program_uploads_no_agent,
        concurrent_uploads_leave_one_complete_agent,
        upload_skips_noexec_directory,
        upload_to_full_disk_fails_cleanly,
        upload_ignores_login_messages,
        upload_fails_without_sudo_rights;
    commands:
        run_passes_arguments_without_a_shell,
        facts_command_ignores_the_declared_os;
    states:
        second_apply_is_locked_out_by_the_first,
        foreign_state_is_rejected_with_its_reason,
        truncated_journal_is_recovered,
        full_state_disk_prevents_changes;
    connections:
        concurrent_first_connections_do_not_crash;
    canary:
        secrets_appear_only_in_their_file,
        aborted_agent_leaves_no_core_dump;
    kills:
        apply_recovers_from_killed_agent,
        apply_stops_processes_of_killed_run,
        apply_recovers_from_network_failure;
    lockout:
        lockout_is_reverted,
        lockout_is_reverted_by_reboot,
        confirmed_run_is_kept,
        killed_run_is_reverted;
    kinds:
        resource_kinds_converge_on_a_host;
    plans:
        plan_matches_apply,
        saved_plan_rejects_edited_host,
        first_apply_keeps_matching_host_unchanged,
        plan_calls_apt_only_for_package_changes;
];

/// Tests on the `STAGE_HOSTS` hosts. They run in parallel with [`LAB_TESTS`].
const STAGE_TESTS: &[Test] = tests![
    examples:
        storage_profiles_survive_upgrade_and_failover,
        zookeeper_accepts_every_setting,
        ansible_mesos_is_updated_and_deploys_an_app,
        cloud_native_stack_separates_tenants,
        photon_agents_start_without_packages,
        stacki_appliances_converge,
        web_shop_upgrades_its_app;
    yum:
        dnf_installs_from_declared_repository;
    haproxy:
        haproxy_serves_apps_while_marathon_is_down;
];

/// Tests that depend on timeouts. They run last, one at a time, because load from other tests would disturb their
/// timing.
const EXCLUSIVE_TESTS: &[Test] = tests![
    hostile:
        other_agent_protocol_is_rejected,
        invalid_agent_output_is_reported_and_escaped,
        agent_messages_are_escaped;
    mismatches:
        host_with_other_os_is_not_changed,
        host_with_other_address_is_not_changed;
    losses:
        unreachable_host_does_not_stop_others,
        silent_host_is_reported_as_unreachable,
        hang_during_upload_is_reported,
        slow_upload_does_not_time_out,
        agent_stops_after_losing_its_controller,
        agent_stops_after_interrupt;
];

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.split_first() {
        Some((first, rest)) if first == haproxy::SIMULATE_OPTION => return haproxy::simulate_marathon_or_tasks(rest),
        Some((first, rest)) if first == examples::SIMULATE_OPTION => return examples::simulate_marathon(rest),
        _ => {}
    }
    let mut filters = Vec::new();
    for argument in std::env::args().skip(1) {
        match argument.as_str() {
            "--list" => {
                [LAB_TESTS, STAGE_TESTS, EXCLUSIVE_TESTS]
                    .iter()
                    .copied()
                    .flatten()
                    .for_each(|(name, _)| println!("{name}"));
                return ExitCode::SUCCESS;
            }
            // Accept this standard test option. It has no effect, because the suite never captures output.
            "--nocapture" => {}
            option if option.starts_with('-') => {
                eprintln!("testbed: unknown option {option}: expected parts of test names, or `--list`");
                return ExitCode::FAILURE;
            }
            _ => filters.push(argument),
        }
    }
    let is_chosen = |(name, _): &&Test| filters.is_empty() || filters.iter().any(|word| name.contains(word.as_str()));
    let chosen =
        [LAB_TESTS, STAGE_TESTS, EXCLUSIVE_TESTS].map(|tests| tests.iter().filter(is_chosen).collect::<Vec<_>>());
    if chosen.iter().all(Vec::is_empty) {
        eprintln!("testbed: no test name contains {}; see `--list`", filters.join(" or "));
        return ExitCode::FAILURE;
    }
    match Suite::prepare() {
        Ok(suite) => run_all_test_groups(&suite, &chosen),
        Err(error) => {
            eprintln!("testbed: no test was run: {error}");
            ExitCode::FAILURE
        }
    }
}

thread_local! {
    /// Name of the test that this thread runs.
    static CURRENT_TEST: Cell<&'static str> = const { Cell::new("") };
}

/// Panic messages of the failed tests. They are printed again after the last test, because often only the end of a long
/// log is read or kept.
static PANIC_MESSAGES: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn record_panic(panic: &PanicHookInfo<'_>) {
    // Record no backtrace, because it would show only test code, not the program under test.
    let panic = format!("  {}: {panic}", CURRENT_TEST.get());
    println!("{panic}");
    PANIC_MESSAGES
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(panic);
}

/// Runs tests one after the other and returns the names of those that failed.
fn run_tests(suite: &Suite, chosen: &[&Test]) -> Vec<&'static str> {
    let mut failed = Vec::new();
    for (name, test) in chosen {
        CURRENT_TEST.set(name);
        // Print the name first, so that a hanging test can be identified.
        eprintln!("testbed: running {name}");
        let started = Instant::now();
        let figures = catch_unwind(AssertUnwindSafe(|| test(suite)));
        let (title, seconds) = (
            name.replace("::", ": ").replace('_', " "),
            started.elapsed().as_secs_f64(),
        );
        match figures {
            Ok(figures) => println!("{title}\n  passed: {figures}  ({seconds:.1} s)"),
            Err(_) => {
                println!("{title}\n  FAILED  ({seconds:.1} s)");
                failed.push(*name);
            }
        }
    }
    failed
}

fn run_all_test_groups(suite: &Suite, [lab, stage, alone]: &[Vec<&Test>; 3]) -> ExitCode {
    std::panic::set_hook(Box::new(record_panic));
    let started = Instant::now();
    let rows = std::thread::scope(|scope| {
        let stage = scope.spawn(|| run_tests(suite, stage));
        [run_tests(suite, lab), stage.join().expect("panics of tests are caught")]
    });
    if !alone.is_empty() && !lab.is_empty() {
        // The tests in the list `alone` reuse `LAB_HOSTS`, so remove the state that the `lab` tests left on those
        // hosts.
        suite.bed.reset(&suite::LAB_HOSTS);
    }
    let failed = [rows.concat(), run_tests(suite, alone)].concat();
    let all = lab.len() + stage.len() + alone.len();
    let (passed, seconds) = (all - failed.len(), started.elapsed().as_secs_f64());
    // Omit the summary for a single test, which prints its own result.
    if all > 1 {
        println!("testbed: {passed} of {all} tests passed in {seconds:.0} s");
    }
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("testbed: failed: {}", failed.join(", "));
    let panics = PANIC_MESSAGES.lock().unwrap_or_else(PoisonError::into_inner);
    panics.iter().for_each(|panic| println!("{panic}"));
    ExitCode::FAILURE
}
