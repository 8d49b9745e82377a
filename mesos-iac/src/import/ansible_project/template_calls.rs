//! Finds the `template` tasks for which `template!(PATH, ..)` would give another file. That call has the variables at
//! the end of its role, and none of a task.

use super::search::Search;
use super::tasks::Task;
use super::tree::{Tree, child, is_listed, split_name};
use super::yaml;
use crate::import::{Data, decode_text};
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
        .filter(|word| !word.is_empty())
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

/// For each name, the variables anywhere in the project whose expressions have that name.
#[derive(Default)]
pub(super) struct Readers(BTreeMap<String, BTreeSet<String>>);

impl Readers {
    fn find(tree: &Tree) -> Self {
        let mut readers = Self::default();
        for path in tree.peek_files() {
            if !is_listed(" ini json yaml yml", split_name(&path).1) && !path.contains("_vars/") {
                continue;
            }
            let text = tree
                .load(&path)
                .ok()
                .and_then(|(content, _)| decode_text(&content).ok())
                .unwrap_or_default();
            if !yaml::is_template(&text) {
                continue;
            }

            match tree.peek_yaml(&path) {
                Ok(data @ (Data::Map(_) | Data::List(_))) => readers.add_data(&data, matches!(data, Data::Map(_))),
                _ => text.lines().for_each(|line| readers.add_inventory_line(line)),
            }
        }
        readers
    }

    fn add(&mut self, variable: &str, expression: &str) {
        for name in words(expression) {
            self.0.entry(name).or_default().insert(variable.to_owned());
        }
    }

    fn add_inventory_line(&mut self, line: &str) {
        for (position, _) in line.match_indices('=') {
            let (start, value) = line.split_at(position);
            self.add(start.split_whitespace().next_back().unwrap_or_default(), value);
        }
    }

    /// In plays and tasks, only the keys below `vars` and `roles` are variables.
    fn add_data(&mut self, data: &Data, has_variables: bool) {
        if let Data::List(items) = data {
            items.iter().for_each(|item| self.add_data(&item.value, has_variables));
        }
        for entry in yaml::entries(data) {
            if has_variables {
                self.add(&entry.name, &yaml::to_line(&entry.value).replace("\\n", " "));
            }
            self.add_data(&entry.value, has_variables || is_listed("roles vars", &entry.name));
        }
    }

    /// Returns a name, and the variables that may change with it.
    fn affected_by(&self, name: &str) -> BTreeSet<String> {
        let (mut affected, mut open) = (BTreeSet::new(), vec![name]);
        while let Some(name) = open.pop() {
            if affected.insert(name.to_owned()) {
                open.extend(self.0.get(name).into_iter().flatten().map(String::as_str));
            }
        }
        affected
    }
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
        if reads_others {
            names.extend(words_below(tree, &child(search.directory, "templates")));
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
    pub(super) fn set_later(
        &mut self,
        tree: &Tree,
        readers: &mut Option<Readers>,
        names: &BTreeSet<String>,
        at: &Location,
    ) {
        if self.earlier.is_empty() {
            return;
        }

        for name in names {
            let changed = readers.get_or_insert_with(|| Readers::find(tree)).affected_by(name);
            for (task, _) in self.earlier.iter().filter(|(_, read)| !read.is_disjoint(&changed)) {
                let reason = format!("{at} sets `{name}` later; pass its earlier value after `..`");
                self.incomplete.entry(task.clone()).or_insert(reason);
            }
        }
    }
}
