//! Decides which hosts of an inventory each play has.

use super::environments::Environment;
use super::patterns::select;
use super::plays::{Play, Plays};
use super::report::Report;
use super::steps::Step;
use super::tree::parent;
use crate::import::ansible::Inventory;

/// A play in one environment.
pub(super) struct Assignment {
    pub(super) play: usize,
    pub(super) pattern: String,
}

/// Returns the plays that can have hosts, and the steps for what a person has to decide.
pub(super) fn assign(
    plays: &Plays,
    environment: &Environment,
    inventory: &Inventory,
    report: &mut Report,
) -> (Vec<Assignment>, Vec<Step>) {
    let (mut assignments, mut undecided) = (Vec::new(), plays.undecided.clone());
    for (index, play) in plays
        .plays
        .iter()
        .enumerate()
        .filter(|(_, play)| !play.steps.is_empty())
    {
        match environment.fill(&play.pattern, play) {
            Some(pattern) => {
                let pattern = convert_pattern(&pattern, play, (environment, inventory), report);
                assignments.extend(pattern.map(|pattern| Assignment { play: index, pattern }));
            }
            None => {
                let reason = format!(
                    "the hosts `{}` depend on a variable; import again with `--extra-vars NAME=VALUE`",
                    play.pattern
                );
                undecided.push(Step::undecided(&play.at, &reason));
            }
        }
    }
    (assignments, undecided)
}

fn convert_pattern(
    pattern: &str,
    play: &Play,
    (environment, inventory): (&Environment, &Inventory),
    report: &mut Report,
) -> Option<String> {
    let selection = select(inventory, pattern);
    for name in &selection.unknown {
        let reason = "an inventory lacks this group or host of a play; if the play needs it, add it, and import again";
        report.leave(&play.at, &format!("{name}, in {}", environment.path), reason);
    }
    if selection.is_expanded {
        report.add_todo(format!(
            "keep the hosts of the play at {} current: src/main.rs lists those of {pattern}",
            play.at
        ));
    }

    let directory = parent(&play.at.file);
    if play.at.line > 0 && !directory.is_empty() {
        report.add_todo(format!(
            "add `{directory}/` to lookups of files in that directory, and to paths that start with `playbook_dir`: \
             both now start at the top of the project"
        ));
    }
    selection.pattern
}
