//! Stories in which a real tool judges the result of a run. The cluster program takes the definitions from here, and
//! the tests in `tests/hosts/verdicts` run the steps. The scripts can use the functions of `prelude.sh` in that folder.

/// Returns a [`Step::Define`] with these resources.
macro_rules! define {
    ($($resource:expr),* $(,)?) => {
        super::Step::Define(|cx| { $(cx.add($resource);)* })
    };
}

mod access;
mod commands;
mod containers;
mod databases;
mod existing_data;
mod files;
mod followers;
mod health;
mod liveness;
mod neighbors;
mod network;
mod options;
pub(crate) mod prunable;
mod releases;
mod removals;
mod revocations;
mod secrets;
mod services;
mod software;
mod survivors;
mod upkeep;

use mesos_iac::prelude::*;

pub(crate) type Definition = fn(&mut Cx<'_>);

pub(crate) enum Step {
    /// Sets the definition of the following steps.
    Define(Definition),
    /// Runs a script on the host, with `set -e`.
    Sh(&'static str),
    /// Applies the definition. The host must change, and a second run must change nothing.
    Apply,
    /// Requires that neither `plan` nor `apply` changes anything.
    Unchanged,
    /// Runs a command line, and requires an exit status and a text in the output.
    Run(&'static str, i32, &'static str),
    /// Requires that the output of the last [`Step::Run`] lacks a text.
    Lacks(&'static str),
    /// Starts `apply`, and kills the agent as soon as a script succeeds.
    KillWhen(&'static str),
}

/// The definition without resources.
const NOTHING: Step = Step::Define(|_| {});

const PRUNE: Step = Step::Run("apply --prune", 0, "");

/// The name of a test, and its steps.
pub(crate) type Story = (&'static str, &'static [Step]);

/// The stories, in groups that share a host.
pub(crate) const GROUPS: &[(&str, &[Story])] = &[
    ("containers", containers::STORIES),
    ("databases", databases::DEBIAN),
    ("new_databases", databases::NEWEST),
    ("software", software::STORIES),
    ("access", access::STORIES),
    ("files", files::STORIES),
    ("neighbors", neighbors::STORIES),
    ("network", network::STORIES),
    ("services", services::STORIES),
    ("liveness", liveness::STORIES),
    ("health", health::STORIES),
    ("removals", removals::STORIES),
    ("upkeep", upkeep::STORIES),
    ("commands", commands::STORIES),
    ("options", options::STORIES),
    ("existing_data", existing_data::STORIES),
    ("revocations", revocations::STORIES),
    ("followers", followers::STORIES),
    ("releases", releases::STORIES),
    ("survivors", survivors::STORIES),
    ("secrets", secrets::STORIES),
];

/// Returns the definition that is in force at a step.
pub(crate) fn definition_at(steps: &[Step], index: usize) -> Option<Definition> {
    steps.iter().take(index + 1).rev().find_map(|step| match step {
        Step::Define(definition) => Some(*definition),
        _ => None,
    })
}

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";

/// A well-formed SHA-256 digest of no known file.
const WRONG_DIGEST: &str = "1111111111111111111111111111111111111111111111111111111111111111";

fn password() -> Secret {
    Secret::from_env("PASSWORD")
}
