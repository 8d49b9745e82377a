//! Shortens the notes of `apply --confirm`, which list every package and command of a new host.

use crate::plan::{CANNOT_REVERT, CHANGES_STAY, COMMANDS_RERUN};

const MAX_LISTED_RESOURCES: usize = 3;

/// Replaces a long list of resources with their number. Returns `None` for all other notes.
pub(super) fn shorten_note(text: &str) -> Option<String> {
    let (subject, list) = text.split_once(": ")?;
    // A key can contain a comma too, so count only the parts that begin like `kind[`.
    let starts_id = |part: &&str| {
        part.split_once('[')
            .is_some_and(|(kind, _)| !kind.is_empty() && !kind.contains(' '))
    };
    let count = list.split(", ").filter(starts_id).count();
    ([CANNOT_REVERT, CHANGES_STAY, COMMANDS_RERUN].contains(&subject) && count > MAX_LISTED_RESOURCES)
        .then(|| format!("{subject}: {count} resources; `-v` lists them"))
}
