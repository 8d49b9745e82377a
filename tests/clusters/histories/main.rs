//! The test of histories in sandboxes; see `README.md`. `tests/hosts/histories` runs it on test hosts.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test fails by panicking, and prints its findings"
)]

mod driver;
mod sandboxes;
mod snapshots;
#[expect(dead_code, reason = "the tests in `it` use the rest")]
#[path = "../../it/support.rs"]
mod support;

use sandboxes::Sandboxes;
use std::num::NonZeroUsize;
use std::thread;

#[test]
fn every_kind_and_role_has_a_generator() {
    let gaps: Vec<String> = driver::Project::create(&Sandboxes::new()).ask("gaps").unwrap();
    assert!(gaps.is_empty(), "{}", gaps.join("\n"));
}

#[test]
fn stored_histories_keep_the_promises() {
    driver::play_stored(&Sandboxes::new(), include_str!("stored.json"));
}

#[test]
fn seeded_histories_keep_the_promises() {
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let play = |first| driver::play_seeds(&Sandboxes::new(), driver::seeds(8).skip(first).step_by(threads), false);
    let tallies: Vec<_> = thread::scope(|scope| {
        let players: Vec<_> = (0..threads).map(|first| scope.spawn(move || play(first))).collect();
        players.into_iter().map(|player| player.join().unwrap()).collect()
    });
    driver::assert_all_checks_applied(&tallies);
}
