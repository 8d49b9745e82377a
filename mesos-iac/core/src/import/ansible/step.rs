//! The builder for the parts of a play that decide roles and variables.

use crate::model::variables::Rank;
use crate::model::{Role, RoleInstance};
use crate::words::Location;
use std::fmt;
use std::path::PathBuf;

/// A part of a [play](super::VariableFiles::play) that gives its hosts a role or variables.
///
/// ```no_run
/// use mesos_iac::import::ansible::{self, Step};
/// use mesos_iac::prelude::*;
///
/// #[derive(Role, Clone)]
/// #[role(name = "nginx")]
/// #[resource(package("nginx"))]
/// struct Nginx;
///
/// let inventory = ansible::read("hosts")?;
/// let nginx = Step::role(Nginx).directory("roles/nginx").when("serves_pages");
/// let cluster = Cluster::new("shop").hosts(inventory.group("all")).build()?;
/// let cluster = inventory.variable_files().play("web", [Step::vars_file("vars/web.yml"), nginx]).apply_to(cluster)?;
/// # Ok::<(), mesos_iac::Error>(())
/// ```
#[derive(Clone)]
#[must_use = "a step has no effect until it is passed to `.play(…)`"]
pub struct Step(pub(super) Box<Settings>);

#[derive(Clone)]
pub(super) struct Settings {
    pub(super) action: Action,
    pub(super) at: Location,
    pub(super) directory: Option<PathBuf>,
    /// The files that only this step and its inner steps see.
    pub(super) files: Vec<(PathBuf, Rank)>,
    pub(super) conditions: Vec<(String, Location)>,
    pub(super) unsupported: Option<(String, Location)>,
    pub(super) dependencies: Vec<Step>,
    pub(super) steps: Vec<Step>,
    pub(super) is_private: bool,
    pub(super) runs_once: bool,
    pub(super) is_optional: bool,
}

#[derive(Clone)]
pub(super) enum Action {
    Group,
    Role(RoleInstance),
    Set(PathBuf, Rank),
    Unknown(Vec<String>),
    FirstFound(Vec<String>, Vec<(String, Step)>),
    Undecided,
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Step").field("at", &self.0.at).finish_non_exhaustive()
    }
}

impl Step {
    #[track_caller]
    fn new(action: Action) -> Self {
        Self(Box::new(Settings {
            action,
            at: Location::caller(),
            directory: None,
            files: Vec::new(),
            conditions: Vec::new(),
            unsupported: None,
            dependencies: Vec::new(),
            steps: Vec::new(),
            is_private: false,
            runs_once: false,
            is_optional: false,
        }))
    }

    /// Gives the hosts a role. Its `declare` runs once for each such use, with the variables at the end of that use.
    #[track_caller]
    pub fn role(role: impl Role) -> Self {
        Self::new(Action::Role(RoleInstance::assigned_at(role, Location::caller())))
    }

    /// Joins steps that share conditions or variables.
    #[track_caller]
    pub fn group(steps: impl IntoIterator<Item = Self>) -> Self {
        Self::new(Action::Group).steps(steps)
    }

    /// Sets variables for the rest of the play, as its `vars` and `vars_files` do.
    #[track_caller]
    pub fn vars_file(path: impl Into<PathBuf>) -> Self {
        Self::new(Action::Set(path.into(), Rank::PlayFile))
    }

    /// Sets variables for all later steps of the host, also in other plays.
    #[track_caller]
    pub fn include_vars(path: impl Into<PathBuf>) -> Self {
        Self::new(Action::Set(path.into(), Rank::IncludedFile))
    }

    /// Sets variables for all later steps of the host, and evaluates their expressions with the variables of this step.
    #[track_caller]
    pub fn set_fact(path: impl Into<PathBuf>) -> Self {
        Self::new(Action::Set(path.into(), Rank::Fact))
    }

    /// Makes it an error for later steps to read variables that only a run of Ansible has, such as those of `register`.
    #[track_caller]
    pub fn unknown<N: Into<String>>(names: impl IntoIterator<Item = N>) -> Self {
        Self::new(Action::Unknown(names.into_iter().map(Into::into).collect()))
    }

    /// Evaluates names such as `{{ ansible_os_family }}.yml`, and takes the step of the first one that is a case.
    #[track_caller]
    pub fn first_found<N: Into<String>>(
        names: impl IntoIterator<Item = N>,
        cases: impl IntoIterator<Item = (N, Self)>,
    ) -> Self {
        let cases = cases.into_iter().map(|(name, step)| (name.into(), step));
        Self::new(Action::FirstFound(
            names.into_iter().map(Into::into).collect(),
            cases.collect(),
        ))
    }

    /// Makes `check` fail if a host may reach this step.
    #[track_caller]
    pub fn undecided(reason: impl Into<String>) -> Self {
        Self::new(Action::Undecided).unsupported(reason)
    }

    /// Reads the `defaults` and `vars` of a role of Ansible. The whole play sees them.
    pub fn directory(mut self, path: impl Into<PathBuf>) -> Self {
        self.0.directory = Some(path.into());
        self
    }

    /// Adds the roles that come first, and whose `defaults` and `vars` this role sees.
    pub fn dependencies(mut self, steps: impl IntoIterator<Item = Self>) -> Self {
        self.0.dependencies.extend(steps);
        self
    }

    /// Adds inner steps, such as the `include_vars` of a role.
    pub fn steps(mut self, steps: impl IntoIterator<Item = Self>) -> Self {
        self.0.steps.extend(steps);
        self
    }

    /// Adds the file with the keyword `vars` of a role, block or task.
    pub fn vars(mut self, path: impl Into<PathBuf>) -> Self {
        let rank = if matches!(self.0.action, Action::Role(_)) {
            Rank::RoleVariable
        } else {
            Rank::Task
        };
        self.0.files.push((path.into(), rank));
        self
    }

    /// Adds the file with the parameters of a role or an include. Only `.extra(…)` and inputs override them.
    pub fn parameters(mut self, path: impl Into<PathBuf>) -> Self {
        self.0.files.push((path.into(), Rank::Parameter));
        self
    }

    /// Skips the step on the hosts for which a condition is false at its start. The condition has no braces.
    #[track_caller]
    pub fn when(mut self, condition: impl Into<String>) -> Self {
        self.0.conditions.push((condition.into(), Location::caller()));
        self
    }

    /// Makes each role of the step an error of `check`, and each of its variables an error for a reader.
    #[track_caller]
    pub fn unsupported(mut self, reason: impl Into<String>) -> Self {
        self.0.unsupported = Some((reason.into(), Location::caller()));
        self
    }

    /// Hides the `defaults` and `vars` of the step's roles from the rest of the play, as `include_role` does.
    pub const fn private(mut self) -> Self {
        self.0.is_private = true;
        self
    }

    /// Skips a role after an earlier use in the play that has this option too, as Ansible does with a shared dependency.
    pub const fn once(mut self) -> Self {
        self.0.runs_once = true;
        self
    }

    /// Lets [`Self::first_found`] find nothing.
    pub const fn optional(mut self) -> Self {
        self.0.is_optional = true;
        self
    }
}
