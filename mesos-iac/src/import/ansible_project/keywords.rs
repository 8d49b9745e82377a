//! Converts the keywords that plays, roles and tasks share: `when`, `tags` and `vars`.

use super::plays::PlayReader;
use super::steps::{Step, StepOption};
use super::tree::{is_listed, split_name};
use super::yaml;
use crate::import::code::{make_unique_name, to_identifier};
use crate::import::{Data, Variable};
use crate::words::Location;

/// A file with variables that stand in a playbook or a task.
pub(super) struct WrittenFile {
    pub(super) source: String,
    pub(super) text: String,
    pub(super) names: Vec<String>,
}

pub(super) fn read_vars(data: &Data) -> Vec<Variable> {
    let maps = yaml::get(data, "vars").map(yaml::one_or_many).unwrap_or_default();
    maps.into_iter().flat_map(yaml::entries).cloned().collect()
}

pub(super) fn read_conditions(data: &Data) -> Vec<StepOption> {
    let convert = |condition: &Data| {
        let text = match condition {
            Data::Scalar { value, .. } => value.to_string(),
            other => yaml::text(other).map_or_else(|| yaml::to_line(other), |text| text.trim().to_owned()),
        };
        let inner = text
            .strip_prefix("{{")
            .and_then(|rest| rest.strip_suffix("}}"))
            .unwrap_or(&text);
        match yaml::is_template(inner) {
            true => StepOption::Unsupported(format!("the condition `{text}` has braces; write it without them")),
            false => StepOption::When(inner.trim().to_owned()),
        }
    };
    let mut conditions: Vec<_> = yaml::get(data, "when")
        .into_iter()
        .flat_map(yaml::one_or_many)
        .map(convert)
        .collect();

    let has_tag = |wanted| {
        yaml::texts(data, "tags")
            .iter()
            .flat_map(|tags| tags.split(','))
            .any(|tag| tag.trim() == wanted)
    };
    if has_tag("never") && !has_tag("always") {
        conditions.push(StepOption::When("runs_tag_never | default(false)".to_owned()));
    }
    conditions
}

/// Returns the first keyword that repeats a role or task, or changes its hosts.
pub(super) fn find_unsupported(data: &Data, keywords: &str) -> Option<StepOption> {
    let mut entries = yaml::entries(data)
        .iter()
        .filter(|entry| entry.value.to_json() != false);
    let entry = entries.find(|entry| super::tasks::is_loop(&entry.name) || is_listed(keywords, &entry.name))?;
    Some(StepOption::Unsupported(format!(
        "{}: `{}` is not converted",
        entry.at, entry.name
    )))
}

impl PlayReader<'_> {
    /// Gives a step the file with some variables, if there are any.
    pub(super) fn with_variables(
        &mut self,
        step: Step,
        variables: &[Variable],
        option: fn(String) -> StepOption,
    ) -> Step {
        step.with(self.write_variables(variables).map(option))
    }

    /// Moves variables to a file of their own, and returns its path.
    pub(super) fn write_variables(&mut self, variables: &[Variable]) -> Option<String> {
        let (at, mut lines) = (&variables.first()?.at, Vec::<(String, String)>::new());
        for variable in variables {
            let Variable { name, at, .. } = variable;
            if yaml::has_encrypted_value(&variable.value) {
                let reason = format!("`{name}` has an encrypted value; copy it to the file in `playbook_vars`");
                self.found.undecided.push(Step::undecided(at, &reason));
                continue;
            }
            if name.starts_with("ansible_") && name != "ansible_python_interpreter" {
                self.tree.report.leave(
                    at,
                    name,
                    "a play or role cannot change a setting of Ansible; set the connection in the inventory",
                );
            }
            lines.retain(|(earlier, _)| earlier != name);
            lines.push((name.clone(), yaml::entry_to_line(variable)));
        }
        Some(self.write_lines(at, lines))
    }

    /// Returns the path of a file with these names and lines. The name of the file tells their place.
    pub(super) fn write_lines(&mut self, at: &Location, lines: Vec<(String, String)>) -> String {
        let place = at
            .file
            .rsplit("roles/")
            .next()
            .unwrap_or_default()
            .replace("/tasks/", "/")
            .replace('/', "-");
        let stem: String = split_name(&place).0.chars().take(80).collect();
        let stem = format!("playbook_vars/{}-{}-", to_identifier(&stem, "-"), at.line);
        let path_of = |stem: &str| format!("{}.yml", stem.trim_end_matches('-'));

        let (names, text): (Vec<_>, String) = lines.into_iter().map(|(name, line)| (name, line + "\n")).unzip();
        let is_taken = |stem: &str| {
            self.found
                .files
                .get(&path_of(stem))
                .is_some_and(|file| file.text != text)
        };
        let path = path_of(&make_unique_name(&stem, is_taken));
        self.found.files.insert(
            path.clone(),
            WrittenFile {
                source: at.file.clone(),
                text,
                names,
            },
        );
        path
    }
}
