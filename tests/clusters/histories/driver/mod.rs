//! Plays seeded histories through the command line, and shrinks those that break a promise. Sandboxes and test hosts
//! share this module.

mod checks;
#[path = "../definition.rs"]
pub(crate) mod definition;
mod history;
mod player;
mod project;
mod reports;

pub(crate) use history::History;
pub(crate) use project::Project;

use checks::Fault;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The hosts of a history.
pub(crate) trait Target {
    fn has_real_hosts(&self) -> bool;

    /// Replaces the hosts with new ones, and returns an empty directory for the project.
    fn reset(&self) -> PathBuf;

    /// Returns a command with these arguments, and with the options that lead to the hosts if `connects` is set.
    fn command(&self, program: &Path, words: &[&str], connects: bool) -> Command;

    /// Runs a script in the root directory of a host, and returns its output. `$STATE` names the stored state.
    fn sh(&self, host: &str, script: &str) -> String;

    fn stop_app(&self, host: &str);

    /// Looks at a host, without the help of mesos-iac.
    fn inspect(&self, host: &str) -> HostState;
}

#[derive(Debug, Default)]
pub(crate) struct HostState {
    /// The state of each path, and of other objects by the ID of their resource. Lacks services that do not run.
    pub(crate) objects: BTreeMap<String, String>,
    /// The owner of each path.
    pub(crate) owners: BTreeMap<String, String>,
    /// Number of starts and reloads of the app.
    pub(crate) app_loads: u64,
}

/// Number of times that each command, exit code and check occurred.
pub(crate) type Tally = BTreeMap<String, usize>;

/// Returns the seeds that `HISTORIES_SEED` and `HISTORIES_COUNT` select.
pub(crate) fn seeds(default_count: usize) -> Range<usize> {
    let number = |name, default| {
        let value = std::env::var(name).map_or(Ok(default), |text| text.parse());
        value.unwrap_or_else(|_| panic!("invalid {name}: expected a number"))
    };
    let first = number("HISTORIES_SEED", 0);
    first..first + number("HISTORIES_COUNT", default_count)
}

/// Plays the history of each seed. With `pulls`, most runs go through a store.
pub(crate) fn play_seeds(target: &dyn Target, seeds: impl Iterator<Item = usize>, pulls: bool) -> Tally {
    let generators: Vec<_> = Project::create(target).ask("generators").unwrap();
    let draw = |seed| History::draw(seed, &generators, target.has_real_hosts(), pulls);
    play_all(target, seeds.map(|seed| (format!("seed {seed}"), draw(seed))))
}

/// Asserts that the histories did not skip a check. A few histories may, so they are exempt.
pub(crate) fn assert_all_checks_applied(tallies: &[Tally]) {
    let count = |name: &str| tallies.iter().filter_map(|tally| tally.get(name)).sum::<usize>();
    for check in ["1 of a run", "1 of status", "2", "3 of diff", "3 of history", "4"] {
        let is_applied = count(&format!("check {check}")) > 0;
        assert!(is_applied || count("histories") < 8, "check {check} never applied");
    }
}

/// Plays the histories of a JSON object, or else the one in `HISTORIES_REPLAY`.
pub(crate) fn play_stored(target: &dyn Target, json: &str) {
    let json =
        std::env::var("HISTORIES_REPLAY").map_or(json.to_owned(), |history| format!("{{\"replay\": {history}}}"));
    let histories: BTreeMap<String, History> = serde_json::from_str(&json).expect("invalid history");
    play_all(target, histories.into_iter());
}

fn play_all(target: &dyn Target, histories: impl Iterator<Item = (String, History)>) -> Tally {
    let (mut tally, mut failed, mut rules) = (Tally::new(), Vec::new(), BTreeSet::new());
    for (name, mut history) in histories {
        let Err(mut fault) = player::play(target, &mut history, &mut tally) else {
            continue;
        };
        // Shrinking is slow, and one cause often fails many histories.
        if rules.insert(fault.rule) && std::env::var_os("HISTORIES_NO_SHRINKING").is_none() {
            shrink(target, &mut history, &mut fault);
        }
        let json = serde_json::to_string(&history).unwrap();
        println!("{name}: {}: {}\n  HISTORIES_REPLAY='{json}'", fault.rule, fault.details);
        failed.push(name);
    }
    println!("{tally:?}");
    assert!(failed.is_empty(), "{failed:?} break these rules: {rules:#?}");
    tally
}

/// Simplifies a history until each further simplification would lose the fault.
fn shrink(target: &dyn Target, history: &mut History, fault: &mut Fault) {
    let mut confirm = |mut candidate: History| {
        let found = player::play(target, &mut candidate, &mut Tally::new()).err();
        *fault = found.filter(|found| found.rule == fault.rule)?;
        Some(candidate)
    };
    loop {
        let start = history.clone();
        for index in (0..start.steps.len()).rev() {
            if index < history.steps.len()
                && let Some(simpler) = history.simplify(index).into_iter().find_map(&mut confirm)
            {
                *history = simpler;
            }
        }
        if *history == start {
            return;
        }
    }
}
