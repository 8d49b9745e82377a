//! Converts the tasks that decide roles or variables to steps.

use super::keywords::{find_unsupported, read_conditions, read_vars};
use super::kinds::short_name;
use super::plays::{PlayReader, read_variable_file};
use super::search::{Search, split_anchor};
use super::steps::{Action, Step, StepOption};
use super::tasks::{Task, show_text};
use super::template_calls::TemplateCalls;
use super::tree::{child, is_listed, parent};
use super::yaml;
use crate::import::{Data, Item};
use std::collections::{BTreeMap, BTreeSet};

const MAX_DEPTH: usize = 32;

/// Limit on the tasks of one role, with each inclusion counted.
const MAX_TASKS: usize = 20_000;

/// Reads the tasks of one role, or of a part of a play.
pub(super) struct TaskReader<'r, 'a> {
    reader: &'r mut PlayReader<'a>,
    /// Directory of the role or of the playbook.
    directory: &'r str,
    open_files: Vec<String>,
    /// The names in the `vars` and loops of the enclosing tasks.
    local_names: Vec<String>,
    /// The names of `register`. One step at the start serves all that no earlier task has set.
    registered: BTreeSet<String>,
    set_names: BTreeSet<String>,
    templates: TemplateCalls,
    is_in_choice: bool,
    count: usize,
}

/// The names among which a task takes the first existing file.
struct Candidates {
    names: Vec<String>,
    is_optional: bool,
    /// True if the loop of the task only selects the file.
    uses_loop: bool,
}

impl Candidates {
    fn of(task: &Task<'_>) -> Self {
        let name = task.option(&["file", ""]);
        let compact = name.replace([' ', '"', '\''], "").replace("ansible.builtin.", "");
        let of_loop = task.get("with_first_found").filter(|_| compact == "{{item}}");
        let variable = compact
            .strip_prefix("{{lookup(first_found,")
            .and_then(|rest| rest.strip_suffix(")}}"));
        let terms = of_loop.or_else(|| yaml::get(task.get("vars")?, variable?));

        let mut all = Self {
            names: Vec::new(),
            is_optional: false,
            uses_loop: of_loop.is_some(),
        };
        all.names.extend(terms.is_none().then(|| name.to_owned()));
        for term in terms.into_iter().flat_map(yaml::one_or_many) {
            let paths = Some(yaml::texts(term, "paths"))
                .filter(|paths| !paths.is_empty())
                .unwrap_or_else(|| vec![""]);
            for path in paths {
                let files = yaml::texts(term, "files").into_iter().chain(yaml::text(term));
                all.names.extend(files.map(|file| {
                    if path.is_empty() {
                        file.to_owned()
                    } else {
                        format!("{}/{file}", path.trim_end_matches('/'))
                    }
                }));
            }
            all.is_optional |= yaml::get(term, "skip").is_some_and(|skip| skip.to_json() == true);
        }
        all.is_optional |= task.get("ignore_errors").is_some_and(|value| value.to_json() == true);
        all
    }
}

/// Returns the step for the first of `names` that exists. `cases` has the step for each file.
fn choose(names: &[String], mut cases: BTreeMap<String, Step>, is_optional: bool) -> Option<Step> {
    let names: Vec<_> = names.iter().map(|name| split_anchor(name).1.to_owned()).collect();
    let first = names
        .iter()
        .find(|name| yaml::is_template(name) || cases.contains_key(*name))?;

    cases.remove(first).or_else(|| {
        let step =
            (!cases.is_empty()).then(|| Step::from(Action::FirstFound(names.clone(), cases.into_iter().collect())))?;
        Some(step.with(is_optional.then_some(StepOption::Optional)))
    })
}

impl PlayReader<'_> {
    /// Returns the step for an entry of `vars_files`, or for an `include_vars`.
    pub(super) fn choose_variables(
        &mut self,
        search: Search<'_>,
        names: &[String],
        is_optional: bool,
        action: fn(String) -> Action,
    ) -> Step {
        let mut cases = BTreeMap::new();
        for name in names {
            for (value, path) in search.find_all(self.tree, name) {
                // As a case, this file would make each variable of its role wait for the facts in the name.
                if names.len() == 1
                    && !is_optional
                    && yaml::is_template(split_anchor(name).1)
                    && path.ends_with("vars/main.yml")
                {
                    continue;
                }

                self.tree.copy(&path);
                let step = match read_variable_file(self.tree, &path) {
                    Some(variables) => {
                        self.names_in_files
                            .insert(path.clone(), variables.into_iter().map(|one| one.name).collect());
                        action(path).into()
                    }
                    None => Step::undecided(search.at, &format!("the new project lacks the variables of {path}")),
                };
                cases.entry(value).or_insert(step);
            }
        }

        let reason = format!("no file of variables is found for {}", show_text(&names.join(", ")));
        choose(names, cases, is_optional).unwrap_or_else(|| Step::undecided(search.at, &reason))
    }
}

impl<'r, 'a> TaskReader<'r, 'a> {
    pub(super) fn read(reader: &'r mut PlayReader<'a>, directory: &'r str, file: &str, tasks: &[Item]) -> Vec<Step> {
        let mut this = Self {
            reader,
            directory,
            open_files: vec![file.to_owned()],
            local_names: Vec::new(),
            registered: BTreeSet::new(),
            set_names: BTreeSet::new(),
            templates: TemplateCalls::default(),
            is_in_choice: false,
            count: 0,
        };
        let steps = this.read_tasks(tasks);

        this.reader.incomplete_calls.extend(this.templates.incomplete);
        let unknown = (!this.registered.is_empty()).then(|| Action::Unknown(this.registered).into());
        unknown.into_iter().chain(steps).collect()
    }

    fn read_tasks(&mut self, tasks: &[Item]) -> Vec<Step> {
        let mut steps = Vec::new();
        for item in tasks {
            let outer = self.local_names.len();
            self.local_names
                .extend(read_vars(&item.value).into_iter().map(|variable| variable.name));
            let task = Task::parse(item);
            self.local_names.extend(task.loop_names_beyond_call());

            steps.extend(self.read_task(&task));
            self.local_names.truncate(outer);
        }
        steps
    }

    fn read_task(&mut self, task: &Task<'_>) -> Vec<Step> {
        let Item { at, value, .. } = task.item;
        let (module, directory) = (short_name(task.module), self.directory);
        let search = |folder| Search { directory, at, folder };
        let unconverted = |subject: &str| Step::undecided(at, &format!("{subject} is not converted"));
        self.registered
            .extend(task.get("register").and_then(Data::text).map(str::to_owned));
        self.count += 1;

        let candidates = Candidates::of(task);
        let step = match module {
            "block" => {
                let [block, rescue, always] =
                    ["block", "rescue", "always"].map(|section| self.read_tasks(yaml::list(value, section)));
                let reason = StepOption::Unsupported(format!("{at}: `rescue` runs only after a failure"));
                let rescue = Step::group(rescue).map(|step| step.with([reason]));
                let steps = block.into_iter().chain(rescue).chain(always).collect();
                return self.with_keywords(steps, task, false);
            }
            "import_tasks" | "include" | "include_tasks" => {
                let mut steps = self.read_included_tasks(search("tasks"), &candidates);
                for step in steps.iter_mut().filter(|_| task.changes_scope_with("apply")) {
                    step.options
                        .push(StepOption::Unsupported(format!("{at}: `apply` is not converted")));
                }
                return self.with_keywords(steps, task, candidates.uses_loop);
            }
            "template" => {
                self.templates
                    .add(self.reader.tree, search("templates"), task, &self.local_names);
                return Vec::new();
            }
            "import_role" | "include_role" => match ["apply", "defaults_from", "public", "vars_from"]
                .iter()
                .find(|name| task.changes_scope_with(name))
            {
                Some(name) => unconverted(&format!("`{name}` of `{module}`")),
                None => self.reader.use_role(
                    task.option(&["name", "role"]),
                    task.option(&["tasks_from"]),
                    at,
                    parent(directory),
                ),
            },
            "include_vars" => match ["dir", "hash_behaviour", "name"]
                .iter()
                .find(|name| task.options.contains_key(**name))
            {
                Some(name) => unconverted(&format!("`{name}` of `include_vars`")),
                None => self.reader.choose_variables(
                    search("vars"),
                    &candidates.names,
                    candidates.is_optional,
                    Action::IncludeVars,
                ),
            },
            "set_fact" => self
                .read_facts(task)
                .unwrap_or_else(|| unconverted("a computed name in `set_fact`")),
            "add_host" | "group_by" => Step::undecided(
                at,
                &format!("`{module}` is not converted; put the hosts into that group of the inventory"),
            ),
            "meta" if task.option(&[""]).starts_with("end_") => unconverted(&format!("`meta: {}`", task.option(&[""]))),
            _ => match task
                .get("register")
                .and_then(Data::text)
                .filter(|name| self.set_names.contains(*name))
            {
                Some(name) => return vec![Action::Unknown([name.to_owned()].into()).into()],
                None => return Vec::new(),
            },
        };

        let names = self.reader.names_set_by(&step);
        self.templates
            .set_later(self.reader.tree, &mut self.reader.readers, &names, at);
        self.set_names.extend(names);
        self.with_keywords(vec![step], task, candidates.uses_loop)
    }

    /// Applies `when`, `vars` and loops. An include tests its condition once, but other tasks pass it on to each inner one.
    fn with_keywords(&mut self, mut steps: Vec<Step>, task: &Task<'_>, uses_loop: bool) -> Vec<Step> {
        let (value, module) = (&task.item.value, short_name(task.module));
        let is_include = is_listed("include_role include_tasks", module);
        let mut options = read_conditions(value);
        let keywords = if module.ends_with("_role") {
            "delegate_to run_once"
        } else {
            "delegate_facts run_once"
        };
        options.extend(find_unsupported(value, keywords).filter(|_| !uses_loop));

        let mut has_role = false;
        steps.iter().for_each(|step| {
            step.visit(&self.reader.found.entries, &mut |action| {
                has_role |= matches!(action, Action::Role(_));
            });
        });
        options.extend((is_include && has_role).then_some(StepOption::Private));

        // The condition of an include does not see the `defaults` of its role.
        let variables = read_vars(value);
        if is_include && options.iter().any(|option| matches!(option, StepOption::When(_))) {
            steps = Vec::from_iter(Step::group(steps));
        }
        for step in &mut steps {
            step.options.splice(..0, options.clone());
        }

        match Step::group(steps.clone()).filter(|_| !variables.is_empty()) {
            Some(group) => vec![self.reader.with_variables(
                group,
                &variables,
                if is_include {
                    StepOption::Parameters
                } else {
                    StepOption::Vars
                },
            )],
            None => steps,
        }
    }

    fn read_included_tasks(&mut self, search: Search<'_>, candidates: &Candidates) -> Vec<Step> {
        let names = &candidates.names;
        let mut files: BTreeMap<_, _> = names
            .iter()
            .rev()
            .flat_map(|name| search.find_all(self.reader.tree, name))
            .collect();
        let is_computed = names.iter().any(|name| yaml::is_template(split_anchor(name).1));
        files.retain(|_, path| {
            !is_computed || !self.open_files.contains(path) && *path != child(self.directory, "tasks/main.yml")
        });

        // Files that may each include all others would multiply without end.
        if is_computed && self.is_in_choice && !files.is_empty() {
            return vec![Step::undecided(
                search.at,
                "a computed include within another one is not converted",
            )];
        }
        let was_in_choice = self.is_in_choice;
        self.is_in_choice |= is_computed;

        // The cases exclude each other, so none sets a variable for the templates of another.
        let (mut cases, mut templates, known) = (BTreeMap::new(), Vec::new(), self.templates.earlier.len());
        for (name, path) in files {
            cases.insert(name, self.read_file(search, path));
            templates.extend(self.templates.earlier.drain(known..));
        }
        self.templates.earlier.extend(templates);
        self.is_in_choice = was_in_choice;

        if cases.values().all(Vec::is_empty) && (!cases.is_empty() || candidates.is_optional) {
            return Vec::new();
        }

        let cases = cases
            .into_iter()
            .map(|(name, steps)| (name, Action::Group(steps).into()));
        match choose(names, cases.collect(), candidates.is_optional) {
            Some(Step {
                action: Action::Group(steps),
                ..
            }) => steps,
            Some(choice) => vec![choice],
            None => vec![Step::undecided(
                search.at,
                &format!("no file of tasks is found for {}", show_text(&names.join(", "))),
            )],
        }
    }

    fn read_file(&mut self, search: Search<'_>, path: String) -> Vec<Step> {
        let undecided = |problem| vec![Step::undecided(search.at, &format!("{path} {problem}"))];
        if self.open_files.contains(&path) || self.open_files.len() > MAX_DEPTH || self.count > MAX_TASKS {
            return undecided("includes itself, or too many tasks");
        }

        match self.reader.tree.read_yaml(&path) {
            Some(Data::List(tasks)) => {
                self.open_files.push(path);
                let steps = self.read_tasks(&tasks);
                self.open_files.pop();
                steps
            }
            Some(Data::Null) => Vec::new(),
            _ => undecided("is no list of tasks"),
        }
    }

    fn read_facts(&mut self, task: &Task<'_>) -> Option<Step> {
        let mut variables = task.get(task.module).map(yaml::entries).unwrap_or_default().to_vec();
        variables.retain(|variable| variable.name != "cacheable");
        if task.options.contains_key("") || variables.iter().any(|variable| yaml::is_template(&variable.name)) {
            return None;
        }

        // In the form `name=value`, releases of Ansible disagree about the type of a word such as `true`.
        let is_plain = |value: &String| !is_listed("false no true yes", &value.to_lowercase()) && !value.contains('\\');
        let path = match self.reader.write_variables(&variables) {
            Some(path) => path,
            None if task.options.values().all(is_plain) => {
                let line = |(name, value): (&String, &String)| {
                    (name.clone(), format!("{}: {}", yaml::quote(name), yaml::quote(value)))
                };
                self.reader
                    .write_lines(&task.item.at, task.options.iter().map(line).collect())
            }
            None => return Some(Action::Unknown(task.options.keys().cloned().collect()).into()),
        };
        Some(Action::SetFact(path).into())
    }
}
