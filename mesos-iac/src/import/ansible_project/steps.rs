//! The steps of the imported plays, as code for the new program and as values for its trial.

use super::plays::Plays;
use crate::import::ansible;
use crate::model::{Cx, Declares, Result, Role};
use crate::words::Location;
use std::collections::BTreeSet;
use std::path::Path;

/// A call of [`ansible::Step`] with its methods.
#[derive(Clone)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) options: Vec<StepOption>,
}

#[derive(Clone)]
pub(super) enum Action {
    /// The index of an [`Entry`].
    Role(usize),
    Group(Vec<Step>),
    VarsFile(String),
    IncludeVars(String),
    SetFact(String),
    Unknown(BTreeSet<String>),
    FirstFound(Vec<String>, Vec<(String, Step)>),
    Undecided(String),
}

#[derive(Clone)]
pub(super) enum StepOption {
    When(String),
    Vars(String),
    Parameters(String),
    Unsupported(String),
    Private,
    Once,
    Optional,
}

/// A role with one of its files of tasks. It becomes a function in the module of the role.
pub(super) struct Entry {
    pub(super) role: usize,
    pub(super) function: String,
    pub(super) dependencies: Vec<Step>,
    pub(super) steps: Vec<Step>,
}

impl From<Action> for Step {
    fn from(action: Action) -> Self {
        Self {
            action,
            options: Vec::new(),
        }
    }
}

impl Step {
    pub(super) fn undecided(at: &Location, reason: &str) -> Self {
        Action::Undecided(format!("{at}: {reason}")).into()
    }

    /// Joins steps. Returns `None` if there are none.
    pub(super) fn group(steps: Vec<Self>) -> Option<Self> {
        (!steps.is_empty()).then(|| Action::Group(steps).into())
    }

    pub(super) fn with(mut self, options: impl IntoIterator<Item = StepOption>) -> Self {
        self.options.extend(options);
        self
    }

    /// Calls `visit` for this step and each inner one, also in roles.
    pub(super) fn visit(&self, entries: &[Entry], visit: &mut dyn FnMut(&Action)) {
        visit(&self.action);
        let inner: Vec<_> = match &self.action {
            Action::Role(index) => entries[*index]
                .dependencies
                .iter()
                .chain(&entries[*index].steps)
                .collect(),
            Action::Group(steps) => steps.iter().collect(),
            Action::FirstFound(_, cases) => cases.iter().map(|(_, step)| step).collect(),
            _ => Vec::new(),
        };
        inner.into_iter().for_each(|step| step.visit(entries, visit));
    }
}

/// Returns an array of steps. `parent` is the path of the module with the roles. rustfmt cannot split a line with a long
/// literal, so each step gets its own line.
pub(super) fn to_code(steps: &[Step], plays: &Plays, parent: &str) -> String {
    array(steps.iter().map(|step| step_to_code(step, plays, parent)))
}

fn array(items: impl Iterator<Item = String>) -> String {
    match items.collect::<Vec<_>>().join(",\n").as_str() {
        "" => "[]".to_owned(),
        lines => format!("[\n{},\n]", crate::import::code::indent(lines)),
    }
}

fn step_to_code(step: &Step, plays: &Plays, parent: &str) -> String {
    let start = match &step.action {
        Action::Role(index) => {
            let entry = &plays.entries[*index];
            format!("{parent}::{}::{}()", plays.roles[entry.role].module, entry.function)
        }
        Action::Group(steps) => format!("Step::group({})", to_code(steps, plays, parent)),
        Action::VarsFile(path) => format!("Step::vars_file({path:?})"),
        Action::IncludeVars(path) => format!("Step::include_vars({path:?})"),
        Action::SetFact(path) => format!("Step::set_fact({path:?})"),
        Action::Unknown(names) => format!("Step::unknown({:?})", Vec::from_iter(names)),
        Action::Undecided(reason) => format!("Step::undecided({reason:?})"),
        Action::FirstFound(names, cases) => {
            let cases = cases
                .iter()
                .map(|(name, step)| format!("({name:?}, {})", step_to_code(step, plays, parent)));
            format!("Step::first_found({names:?}, {})", array(cases))
        }
    };

    let calls = step.options.iter().map(|option| match option {
        StepOption::When(condition) => format!(".when({condition:?})"),
        StepOption::Vars(path) => format!(".vars({path:?})"),
        StepOption::Parameters(path) => format!(".parameters({path:?})"),
        StepOption::Unsupported(reason) => format!(".unsupported({reason:?})"),
        StepOption::Private => ".private()".to_owned(),
        StepOption::Once => ".once()".to_owned(),
        StepOption::Optional => ".optional()".to_owned(),
    });
    [start].into_iter().chain(calls).collect()
}

/// A role of the new program, which has no resources yet. A derived role would be registered in every program.
#[derive(Clone)]
struct EmptyRole(&'static str);

impl Role for EmptyRole {
    fn name(&self) -> &'static str {
        self.0
    }

    fn equals(&self, other: &dyn Role) -> bool {
        other.name() == self.0
    }

    fn behavior(&self) -> &dyn Declares {
        self
    }
}

impl Declares for EmptyRole {
    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

/// Returns the value that the code of a step has in the directory `project`.
pub(super) fn to_value(step: &Step, plays: &Plays, project: &Path) -> ansible::Step {
    let convert = |step| to_value(step, plays, project);
    let start = match &step.action {
        Action::Role(index) => {
            let entry = &plays.entries[*index];
            let role = &plays.roles[entry.role];
            let own = ansible::Step::role(EmptyRole(format!("imported.{}", role.name()).leak()));
            let own = if role.has_files {
                own.directory(project.join(&role.origin))
            } else {
                own
            };
            own.dependencies(entry.dependencies.iter().map(convert))
                .steps(entry.steps.iter().map(convert))
        }
        Action::Group(steps) => ansible::Step::group(steps.iter().map(convert)),
        Action::VarsFile(path) => ansible::Step::vars_file(project.join(path)),
        Action::IncludeVars(path) => ansible::Step::include_vars(project.join(path)),
        Action::SetFact(path) => ansible::Step::set_fact(project.join(path)),
        Action::Unknown(names) => ansible::Step::unknown(names),
        Action::Undecided(reason) => ansible::Step::undecided(reason),
        Action::FirstFound(names, cases) => {
            ansible::Step::first_found(names, cases.iter().map(|(name, step)| (name, convert(step))))
        }
    };

    step.options.iter().fold(start, |step, option| match option {
        StepOption::When(condition) => step.when(condition),
        StepOption::Vars(path) => step.vars(project.join(path)),
        StepOption::Parameters(path) => step.parameters(project.join(path)),
        StepOption::Unsupported(reason) => step.unsupported(reason),
        StepOption::Private => step.private(),
        StepOption::Once => step.once(),
        StepOption::Optional => step.optional(),
    })
}
