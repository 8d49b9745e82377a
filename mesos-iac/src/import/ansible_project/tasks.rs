//! Lists the tasks and handlers of a role or a play as text for comments.

use super::kinds::{describe_difference, describe_kind, short_name};
use super::search::Search;
use super::tree::{Tree, child, is_listed, split_name};
use super::yaml;
use crate::import::passwords::hide_passwords;
use crate::import::{Data, Item};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};

/// Keywords of a task that the list shows with their values.
const SHOWN_KEYWORDS: &str = "become become_user changed_when delegate_to failed_when ignore_errors listen loop no_log notify \
    register run_once until when";
/// All other keywords. The remaining key of a task is its module.
const OTHER_KEYWORDS: &str = "always any_errors_fatal args async become_exe become_flags become_method check_mode \
    collections connection debugger delay delegate_facts diff environment ignore_unreachable loop_control module_defaults \
    name poll port remote_user rescue retries static sudo sudo_user tags throttle timeout vars";
const MAX_DEPTH: usize = 64;
const MAX_SHOWN_CHARACTERS: usize = 300;

#[derive(Default)]
pub(super) struct Listing {
    pub(super) lines: Vec<String>,
    pub(super) count: usize,
}

pub(super) struct Lister<'a> {
    tree: &'a mut Tree,
    /// Directory of the role or of the playbook.
    directory: &'a str,
    listing: Listing,
    listed_files: BTreeSet<String>,
    /// The reason for each `template` task that no call can replace.
    incomplete_calls: &'a BTreeMap<Location, String>,
}

/// The position of a task in includes and blocks.
#[derive(Clone, Copy, Default)]
struct Nesting {
    depth: usize,
}

pub(super) struct Task<'t> {
    pub(super) item: &'t Item,
    pub(super) module: &'t str,
    /// Options that are single values. A value without a name has the empty name.
    pub(super) options: BTreeMap<String, String>,
}

impl<'t> Task<'t> {
    pub(super) fn parse(item: &'t Item) -> Self {
        let is_keyword = |name: &str| is_shown(name) || is_listed(OTHER_KEYWORDS, name);
        let action = yaml::entries(&item.value).iter().find(|entry| !is_keyword(&entry.name));
        let (mut module, mut options) = (action.map_or("", |action| &action.name), BTreeMap::new());
        let value = action.map(|action| &action.value);
        let mut words = value.and_then(yaml::text).unwrap_or_default().trim();
        if is_listed("action local_action", module) {
            let named = value.and_then(|value| yaml::text(yaml::get(value, "module")?));
            let (first, rest) = words.split_once(char::is_whitespace).unwrap_or((words, ""));
            (module, words) = (named.unwrap_or(first), rest);
        }
        for word in split_words(words) {
            let (name, value) = word
                .split_once('=')
                .filter(|(name, _)| !yaml::is_template(name))
                .unwrap_or(("", word));
            options
                .entry(name.to_owned())
                .or_insert_with(|| value.trim_matches(['"', '\'']).to_owned());
        }
        for entry in yaml::get(&item.value, "args")
            .into_iter()
            .chain(value)
            .flat_map(yaml::entries)
        {
            options.extend(yaml::text(&entry.value).map(|text| (entry.name.clone(), text.to_owned())));
        }
        Self { item, module, options }
    }

    pub(super) fn option(&self, names: &[&str]) -> &str {
        names
            .iter()
            .find_map(|name| self.options.get(*name))
            .map_or("", String::as_str)
    }

    pub(super) fn get(&self, keyword: &str) -> Option<&'t Data> {
        yaml::get(&self.item.value, keyword)
    }

    /// Returns whether an option of an include changes the variables or the hosts of its tasks.
    pub(super) fn changes_scope_with(&self, option: &str) -> bool {
        let value = self.get(self.module).and_then(|options| yaml::get(options, option));
        let mut applied = value.into_iter().flat_map(yaml::entries);
        self.options.contains_key(option)
            || applied.any(|keyword| is_listed("delegate_to run_once vars when", &keyword.name))
    }

    /// Returns the variables of the loop, except the item of a `template`, which its call passes.
    pub(super) fn loop_names_beyond_call(&self) -> Vec<String> {
        let control = |name| yaml::get(self.get("loop_control")?, name)?.text();
        let passes_on =
            self.has_loop() && short_name(self.module) != "template" && self.get("with_first_found").is_none();

        let item = passes_on.then(|| control("loop_var").unwrap_or("item"));
        [item, control("index_var"), control("extended").map(|_| "ansible_loop")]
            .into_iter()
            .flatten()
            .map(str::to_owned)
            .collect()
    }

    /// Returns whether the option `force` may be false.
    fn keeps_existing_file(&self) -> bool {
        self.options.get("force").is_some_and(|value| !is_true(value))
    }

    fn has_loop(&self) -> bool {
        yaml::entries(&self.item.value).iter().any(|entry| is_loop(&entry.name))
    }
}

pub(super) fn is_loop(keyword: &str) -> bool {
    keyword == "loop" || keyword.starts_with("with_")
}

fn is_true(text: &str) -> bool {
    is_listed("1 on true yes", &text.to_lowercase())
}

fn is_shown(keyword: &str) -> bool {
    is_loop(keyword) || is_listed(SHOWN_KEYWORDS, keyword)
}

/// Splits `src=a dest="{{ b }}"` at the spaces outside quotes and braces.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let (mut quote, mut braces) = (None, 0_usize);
    let words = text.split(move |c: char| {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '{') => braces += 1,
            (None, '}') => braces = braces.saturating_sub(1),
            _ => {}
        }
        c.is_whitespace() && quote.is_none() && braces == 0
    });
    words.filter(|word| !word.is_empty())
}

/// Returns a text on one line, without passwords, and of limited length.
pub(super) fn show_text(text: &str) -> String {
    let start: String = text.chars().take(10 * MAX_SHOWN_CHARACTERS).collect();
    let line = hide_passwords(&start).split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(MAX_SHOWN_CHARACTERS) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

/// Returns the value of a keyword for a comment. A list of conditions becomes one condition.
pub(super) fn show(keyword: &str, value: &Data) -> String {
    let one = |data: &Data| yaml::text(data).map_or_else(|| yaml::to_line(data), str::to_owned);
    show_text(&match (keyword.ends_with("when"), &yaml::one_or_many(value)[..]) {
        (true, [only]) => one(only),
        (true, all) => all
            .iter()
            .map(|part| format!("({})", one(part)))
            .collect::<Vec<_>>()
            .join(" and "),
        (false, _) => one(value),
    })
}

/// Returns the file `main` in a directory of a role.
pub(super) fn find_main(tree: &Tree, directory: &str) -> Option<String> {
    let paths = ["main.yml", "main.yaml", "main.json", "main"].map(|name| child(directory, name));
    paths.into_iter().find(|path| tree.real(path).is_some())
}

impl<'a> Lister<'a> {
    pub(super) fn new(
        tree: &'a mut Tree,
        directory: &'a str,
        incomplete_calls: &'a BTreeMap<Location, String>,
    ) -> Self {
        Self {
            tree,
            directory,
            listing: Listing::default(),
            listed_files: BTreeSet::new(),
            incomplete_calls,
        }
    }

    pub(super) fn list_play(mut self, play: &Data, sections: &[&str]) -> Listing {
        for section in sections {
            if let tasks @ [_, ..] = yaml::list(play, section) {
                self.add_heading(section);
                self.add_tasks(tasks, Nesting::default());
            }
        }
        self.listing
    }

    pub(super) fn list_role(mut self) -> Listing {
        for section in ["tasks", "handlers"] {
            let directory = child(self.directory, section);
            let main = find_main(self.tree, &directory).filter(|path| self.tree.is_file(path));
            if let Some(main) = &main {
                self.add_heading(section);
                self.add_file(main, Nesting::default());
            }
            for path in self.tree.files(&directory) {
                if is_listed("yaml yml", split_name(&path).1) && !self.listed_files.contains(&path) {
                    self.add_heading(&format!("{path}, which no task above includes by name"));
                    self.add_file(&path, Nesting::default());
                }
            }
        }
        self.listing
    }

    fn add_heading(&mut self, text: &str) {
        self.listing.lines.extend([String::new(), format!("==== {text} ====")]);
    }

    fn add_line(&mut self, nesting: Nesting, text: &str) {
        self.listing.lines.push(format!("{}{text}", "| ".repeat(nesting.depth)));
    }

    fn add_file(&mut self, path: &str, nesting: Nesting) {
        if !self.listed_files.insert(path.to_owned()) {
            return self.add_line(nesting, "the tasks of this file are listed above");
        }
        match self.tree.read_yaml(path) {
            Some(Data::List(tasks)) => self.add_tasks(&tasks, nesting),
            Some(Data::Null) => {}
            Some(_) => self.tree.leave(path, "", "the file is not a list of tasks"),
            None => self.add_line(nesting, &format!("{path} is unreadable or invalid")),
        }
    }

    fn add_tasks(&mut self, tasks: &[Item], nesting: Nesting) {
        for item in tasks {
            self.add_task(&Task::parse(item), nesting);
        }
    }

    fn add_task(&mut self, task: &Task<'_>, nesting: Nesting) {
        let (at, module) = (&task.item.at, short_name(task.module));
        let name = task.get("name").map(|name| format!(": {}", show("name", name)));
        self.add_line(nesting, "");
        self.add_line(nesting, &format!("{at}{}", name.unwrap_or_default()));
        let is_include = is_listed("import_tasks include include_tasks", module);
        let is_role = is_listed("import_role include_role", module);
        let action = match module {
            "block" => "block".to_owned(),
            _ if is_include => show_text(&format!("{module}: {}", task.option(&["file", ""]))),
            _ if is_role => show_text(&format!(
                "{module}: {} {}",
                task.option(&["name", "role"]),
                task.option(&["tasks_from"])
            )),
            _ => {
                self.listing.count += 1;
                format!("module: {}; kind: {}", show_text(task.module), describe_kind(module))
            }
        };
        self.add_line(nesting, &format!("  {action}"));
        if let Some(difference) = describe_difference(module).filter(|_| task.option(&["state"]) != "absent") {
            self.add_line(nesting, &format!("  note: {difference}"));
        }
        let has_other_user = task.get("become_user").is_some_and(|user| user.text() != Some("root"))
            || task
                .get("become")
                .and_then(yaml::text)
                .is_some_and(|value| !is_true(value));
        if has_other_user && !module.contains("sql_") {
            self.add_line(
                nesting,
                "  note: resources run as root; add `.owner(…)` and `.group(…)`, or `.user(…)`",
            );
        }
        if module == "copy" && task.keeps_existing_file() {
            self.add_line(
                nesting,
                "  note: with `force: false`, write `file(…).only_if_missing()`",
            );
        }
        self.add_keywords(task, nesting);
        let inner = Nesting {
            depth: nesting.depth + 1,
        };
        match module {
            "block" => {
                self.add_tasks(yaml::list(&task.item.value, "block"), inner);
                for section in ["rescue", "always"]
                    .into_iter()
                    .filter(|section| task.get(section).is_some())
                {
                    self.add_line(nesting, &format!("  {section}"));
                    self.add_tasks(yaml::list(&task.item.value, section), inner);
                }
            }
            "template" => self.add_template_call(task, nesting),
            "copy" if !task.options.contains_key("remote_src") => {
                self.copy_source(at, "files", task.option(&["src"]));
            }
            "set_fact" => {
                let nested = task
                    .get(task.module)
                    .into_iter()
                    .flat_map(yaml::entries)
                    .map(|entry| &entry.name);
                let names: BTreeSet<_> = nested.chain(task.options.keys()).map(String::as_str).collect();
                self.add_line(
                    nesting,
                    &format!("  sets: {}", show_text(&Vec::from_iter(names).join(", "))),
                );
            }
            _ if is_include => {
                let name = task.option(&["file", ""]);
                match self.find(at, "tasks", name).filter(|_| inner.depth < MAX_DEPTH) {
                    Some(path) => self.add_file(&path, inner),
                    None => {
                        let reason =
                            "the included file is computed or missing, so its tasks are not listed in this place";
                        self.tree.report.leave(at, &show_text(name), reason);
                    }
                }
            }
            _ => {}
        }
    }

    fn add_keywords(&mut self, task: &Task<'_>, nesting: Nesting) {
        let is_hidden = task.get("no_log").is_some_and(|value| value.to_json() != false);
        for entry in yaml::entries(&task.item.value) {
            let value = match entry.name.as_str() {
                "vars" if is_hidden => "<hidden>".to_owned(),
                "vars" => show("vars", &entry.value),
                name if is_hidden && is_loop(name) && !matches!(entry.value, Data::Template(_)) => {
                    "<hidden>".to_owned()
                }
                name if is_shown(name) => show(name, &entry.value),
                _ => continue,
            };
            self.add_line(nesting, &format!("  {}: {value}", entry.name));
        }
    }

    fn add_template_call(&mut self, task: &Task<'_>, nesting: Nesting) {
        let found = self.copy_source(&task.item.at, "templates", task.option(&["src"]));
        let destination = Some(task.option(&["dest"])).filter(|path| !path.is_empty() && !yaml::is_template(path));
        let is_in_call = |name: &str| name == "src" && found.is_some() || name == "dest" && destination.is_some();
        let obstacle = self.incomplete_calls.get(&task.item.at);
        for (name, value) in task
            .options
            .iter()
            .filter(|(name, _)| obstacle.is_some() || !is_in_call(name))
        {
            self.add_line(nesting, &format!("  {}", show_text(&format!("{name}: {value}"))));
        }
        if let Some(reason) = obstacle {
            return self.add_line(nesting, &format!("  call `template!(PATH, ..)` yourself: {reason}"));
        }

        let variable = task
            .get("loop_control")
            .and_then(|control| yaml::get(control, "loop_var")?.text());
        let item = task
            .has_loop()
            .then(|| format!(", {} = item", show_text(variable.unwrap_or("item"))));
        let computed = r#"source = "{{ lookup('template', src) }}", .., src = src"#;
        let source = found.map_or_else(|| computed.to_owned(), |path| format!("{path:?}, .."));
        let path = destination.map_or_else(|| "dest".to_owned(), |path| format!("{path:?}"));
        let item = item.unwrap_or_default();
        let rest = if task.keeps_existing_file() {
            ".only_if_missing()"
        } else {
            ""
        };
        self.add_line(
            nesting,
            &format!("  write: file({path}).content(template!({source}{item})){rest}"),
        );
    }

    /// Finds a file that a task names, and adds it to the new project.
    fn copy_source(&mut self, at: &Location, folder: &str, name: &str) -> Option<String> {
        let path = self.find(at, folder, name)?;
        self.tree.copy(&path);
        Some(path)
    }

    fn find(&self, at: &Location, folder: &str, name: &str) -> Option<String> {
        let directory = self.directory;
        Search { directory, at, folder }.find(self.tree, name)
    }
}
