//! Shows the change of a file that holds secrets.
//!
//! The file may hold a secret that the run does not know, such as the previous password. So no text is taken from the
//! file. Each of its lines is looked up among the declared lines, and is hidden if it is not one of them.

use crate::kinds::File;
use crate::model::{Content, Diff, ReadSystem, Shown};
use crate::sort::OrderBy as _;
use std::collections::HashMap;

const HIDDEN_LINES: &str = "(hidden: an earlier secret, or lines that no known declaration has)\n";

/// Replaces the hidden content in the diff of a file by masked text. `applied` is the content that a run wrote last.
pub(crate) fn add_masked_content(file: &File, applied: Option<&Content>, system: &dyn ReadSystem, diff: &mut Diff) {
    let Some(index) = diff.changes.iter().position(|change| change.property == "content") else {
        return;
    };
    let change = &mut diff.changes[index];
    let Some(content) = file.content().filter(|content| content.plain_length() > 0) else {
        return;
    };
    if change.from != Shown::Secret && change.to != Shown::Secret || content.lines().is_none() {
        return;
    }
    let to @ Shown::Text(_) = Shown::content(content.to_string().as_bytes()) else {
        return;
    };
    if change.from == Shown::Absent {
        change.to = to;
        return;
    }
    let Ok(Some(current)) = system.read(file.path()) else {
        return;
    };
    let masked = mask(&current, [content].into_iter().chain(applied), system);
    let from = Shown::content(masked.as_bytes());
    if masked.contains(HIDDEN_LINES) || from == to {
        diff.push("masked content", from, to);
    } else {
        (change.from, change.to) = (from, to);
    }
}

fn first_line(bytes: &[u8]) -> &[u8] {
    bytes.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default()
}

/// Returns `current` with each line replaced by its declaration, in which secrets are names.
fn mask<'c>(mut current: &[u8], declared: impl Iterator<Item = &'c Content>, system: &dyn ReadSystem) -> String {
    let mut lines: Vec<Content> = declared.filter_map(Content::lines).flatten().collect();
    // If a line can be read with or without a secret, the masked reading must win.
    lines.order_by_key(|line| !line.is_secret());
    // A secret can have several lines, so the key is only the first line of the bytes.
    let mut known = HashMap::<Vec<u8>, Vec<(Vec<u8>, String)>>::new();
    for line in lines {
        if let Ok(bytes) = line.reveal(system) {
            known
                .entry(first_line(&bytes).to_vec())
                .or_default()
                .push((bytes, line.to_string()));
        }
    }
    let mut masked = String::new();
    while !current.is_empty() {
        let mut candidates = known.get(first_line(current)).into_iter().flatten();
        let found = candidates.find(|(bytes, _)| current.starts_with(bytes));
        match found {
            Some((_, text)) => masked.push_str(text),
            None if masked.ends_with(HIDDEN_LINES) => {}
            None => masked.push_str(HIDDEN_LINES),
        }
        current = &current[found.map_or(first_line(current).len(), |(bytes, _)| bytes.len())..];
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::FakeSystem;
    use crate::words::SecretSource;

    proptest::proptest! {
        #[test]
        fn masked_text_has_no_part_of_any_secret(new in "Q[QX\n]{0,8}", old in "Z[ZX\n]{0,8}") {
            let source = SecretSource::Environment("db".into());
            let content = Content::text("a = 1\nkey = ").and(Content::secret(source.clone())).and(Content::text(";\nb\n"));
            let system = FakeSystem::new().with_secret(source, &new);
            let masked = |key: &str| mask(format!("a = 1\nkey = {key};\nb\n").as_bytes(), [&content].into_iter(), &system);
            assert_eq!(masked(&new), "a = 1\nkey = «env:db»;\nb\n");
            assert_eq!(masked(&old), format!("a = 1\n{HIDDEN_LINES}b\n"));
        }
    }
}
