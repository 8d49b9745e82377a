//! Collects the parts of an Ansible project that the new project lacks, and the assumptions of the import.

use crate::import::passwords::hide_passwords;
use crate::import::{Outcome, SourceItem};
use crate::words::Location;
use mesos_iac_core::internal::visible;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Report {
    /// File, line and text of the items for each reason. The line of a whole file is 0.
    left_over: BTreeMap<&'static str, BTreeSet<(String, u32, String)>>,
    pub(super) todos: Vec<String>,
    /// Errors that `check` reports for the new project.
    pub(super) errors: BTreeSet<String>,
    /// The errors of the lint `undecided-import`.
    pub(super) decisions: BTreeSet<String>,
}

impl Report {
    pub(super) fn leave(&mut self, at: &Location, text: &str, reason: &'static str) {
        let item = (at.file.clone(), at.line, hide_passwords(text));
        self.left_over.entry(reason).or_default().insert(item);
    }

    pub(super) fn leave_file(&mut self, path: &str, text: &str, reason: &'static str) {
        let item = (path.to_owned(), 0, hide_passwords(text));
        self.left_over.entry(reason).or_default().insert(item);
    }

    pub(super) fn add_todo(&mut self, text: impl Into<String>) {
        let text = text.into();
        if !self.todos.contains(&text) {
            self.todos.push(text);
        }
    }

    pub(super) fn items(&self) -> Vec<SourceItem> {
        let mut all = Vec::new();
        for (reason, items) in &self.left_over {
            all.extend(items.iter().map(|(file, line, text)| SourceItem {
                file: file.clone(),
                line: *line as usize,
                text: text.clone(),
                outcome: Outcome::LeftOver((*reason).to_owned()),
            }));
        }
        all
    }

    pub(super) fn to_text(&self) -> String {
        let mut lines = Vec::new();
        for (reason, items) in &self.left_over {
            lines.push(format!("left over: {reason}"));
            lines.extend(items.iter().map(|(file, line, text)| match (line, text.as_str()) {
                (0, "") => format!("  {file}"),
                (0, _) => format!("  {file}: {text}"),
                _ => format!("  {file}:{line}: {text}"),
            }));
        }
        lines.extend(self.todos.iter().map(|todo| format!("to do: {todo}")));
        lines.extend(
            (!self.decisions.is_empty())
                .then(|| "undecided: `check` fails until you have dealt with these steps".to_owned()),
        );
        lines.extend(self.decisions.iter().map(|decision| format!("  {decision}")));
        let errors = self.errors.iter();
        lines.extend(errors.map(|error| format!("to do: correct this error of `check`: {error}")));
        lines.iter().map(|line| visible(line) + "\n").collect()
    }
}
