//! Finds the `template` tasks for which `template!(PATH, ..)` would give another file. That call has the variables at
//! the end of its role, and none of a task.

use super::search::Search;
use super::tasks::Task;
use super::tree::{Tree, child, is_listed};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};

/// Options of the module that change the text.
const TEXT_OPTIONS: &str = "block_end_string block_start_string comment_end_string comment_start_string lstrip_blocks \
    newline_sequence output_encoding trim_blocks variable_end_string variable_start_string";

#[derive(Default)]
pub(super) struct TemplateCalls {
    /// The tasks so far, each with the names that its template may read.
    pub(super) earlier: Vec<(Location, BTreeSet<String>)>,
    /// The reason for each task that gets no call.
    pub(super) incomplete: BTreeMap<Location, String>,
}

/// Returns the words in the tags of a text.
fn words(text: &str) -> impl Iterator<Item = String> {
    let between = |[start, end]: [&'static str; 2]| {
        text.split(start)
            .skip(1)
            .filter_map(move |rest| Some(rest.rsplit_once(end)?.0))
    };
    let tags = [["{{", "}}"], ["{%", "%}"]].into_iter().flat_map(between);
    tags.flat_map(|tag| tag.split(|c: char| !c.is_alphanumeric() && c != '_'))
        .map(str::to_owned)
}

fn words_below(tree: &Tree, directory: &str) -> Vec<String> {
    let prefix = format!("{directory}/");
    let files = tree
        .copies
        .range(prefix.clone()..)
        .take_while(|(path, _)| path.starts_with(&prefix));
    files
        .flat_map(|(_, file)| words(&String::from_utf8_lossy(&file.content)).collect::<Vec<_>>())
        .collect()
}

impl TemplateCalls {
    /// Adds a task. `local_names` are the `vars` of the task, and of its blocks and includes.
    pub(super) fn add(&mut self, tree: &mut Tree, search: Search<'_>, task: &Task<'_>, local_names: &[String]) {
        let text = search
            .find(tree, task.option(&["src"]))
            .and_then(|path| tree.read_text(&path));
        let mut names: BTreeSet<_> = text.iter().flat_map(|text| words(text)).collect();
        let reads_others = text.is_none()
            || ["extends", "import", "include", "lookup"]
                .iter()
                .any(|word| names.contains(*word));
        for folder in ["defaults", "vars"]
            .into_iter()
            .chain(reads_others.then_some("templates"))
        {
            names.extend(words_below(tree, &child(search.directory, folder)));
        }
        for folder in ["group_vars", "vars"] {
            names.extend(words_below(tree, &child(&tree.playbook_directory, folder)));
        }

        if let Some(option) = task.options.keys().find(|name| is_listed(TEXT_OPTIONS, name)) {
            self.incomplete.insert(
                search.at.clone(),
                format!("`{option}` changes the text; move it to a first line `#jinja2: …` of the template"),
            );
        } else if !local_names.is_empty() {
            self.incomplete.insert(
                search.at.clone(),
                format!(
                    "pass these variables after `..`, as `NAME = VALUE`: {}",
                    local_names.join(", ")
                ),
            );
        }
        self.earlier.push((search.at.clone(), names));
    }

    /// Records that the task at `at` sets variables.
    pub(super) fn set_later(&mut self, names: &BTreeSet<String>, at: &Location) {
        for (task, read) in &self.earlier {
            if let Some(name) = names.intersection(read).next() {
                let reason = format!("{at} sets `{name}` later; pass its earlier value after `..`");
                self.incomplete.entry(task.clone()).or_insert(reason);
            }
        }
    }
}
