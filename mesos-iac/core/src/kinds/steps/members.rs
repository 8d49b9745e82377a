//! The members of a clustered service, which join and leave through its own tools.

use super::guard::{Guard, IntoGuard, RenderedGuard};
use crate::collect::CollectTree as _;
use crate::kinds::downloads::curl::format_error_suffix;
use crate::kinds::prelude::*;
use std::collections::BTreeSet;

/// Size limit of the list of members.
const MAX_LIST_BYTES: usize = 1 << 20;

/// The members that a clustered service should have, with the commands that change them; see
/// [`RollingUpdate::members`](crate::RollingUpdate::members).
///
/// One healthy host runs the commands, first for the members that leave. The run fails instead if those that stay are
/// no majority, or if several members would join.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let members = Members::new(["10.0.0.1", "10.0.0.2", "10.0.0.4"])
///     .list(["storectl", "members"])
///     .join(["storectl", "add-member"])
///     .leave(["storectl", "remove-member"]);
/// let update = RollingUpdate::new(MaxUnavailable::OneWithQuorum).members(members);
/// ```
#[derive(Debug, Clone)]
#[must_use = "members have no effect until they are passed to `RollingUpdate::members`"]
#[non_exhaustive]
pub struct Members {
    names: BTreeSet<String>,
    list: Option<Result<Guard>>,
    join: Option<Result<Guard>>,
    leave: Option<Result<Guard>>,
}

impl Members {
    /// Starts with the names or addresses of all members, as the service lists them.
    pub fn new(names: impl IntoIterator<Item: ToString>) -> Self {
        Self {
            names: names.into_iter().map(|name| name.to_string()).collect_tree(),
            list: None,
            join: None,
            leave: None,
        }
    }

    /// Sets the command that prints each current member on a line. Plans run it too.
    pub fn list(mut self, command: impl IntoGuard) -> Self {
        self.list = Some(command.into_guard());
        self
    }

    /// Sets the command that adds a member. It gets the name as its last argument. Omit it if a member joins by starting.
    pub fn join(mut self, command: impl IntoGuard) -> Self {
        self.join = Some(command.into_guard());
        self
    }

    /// Sets the command that removes a member. It gets the name as its last argument.
    pub fn leave(mut self, command: impl IntoGuard) -> Self {
        self.leave = Some(command.into_guard());
        self
    }

    pub(crate) fn build(self, role: &str, host: &HostView<'_>) -> Result<MemberList> {
        let (Some(list), Some(leave)) = (self.list, self.leave) else {
            return Err(Error::message(
                "incomplete members: expected `.list(…)` and `.leave(…)`",
            ));
        };
        let is_invalid = |name: &&String| name.is_empty() || name.trim() != *name || name.contains(char::is_control);
        if let Some(name) = self.names.iter().find(is_invalid) {
            return Err(invalid_error("member", name, "one line without surrounding spaces"));
        }

        let mut list = list?.render(host)?;
        list.probe.read_only = true;
        Ok(MemberList {
            role: role.to_owned(),
            members: self.names,
            list,
            join: self.join.map(|join| join?.render(host)).transpose()?,
            leave: leave?.render(host)?,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.members", key = role)]
pub(crate) struct MemberList {
    role: String,
    members: BTreeSet<String>,
    list: RenderedGuard,
    join: Option<RenderedGuard>,
    leave: RenderedGuard,
}

impl MemberList {
    fn read_current(&self, system: &dyn ReadSystem) -> Result<BTreeSet<String>> {
        let data = self.list.private.reveal(system)?;
        let output = system.capture_with(&self.list.probe.invocation, &data, MAX_LIST_BYTES)?;
        let text = String::from_utf8_lossy(&output.stdout);
        let names = text.lines().map(str::trim).filter(|name| !name.is_empty());
        let names: BTreeSet<String> = names.map(str::to_owned).collect_tree();

        let stderr = format_error_suffix(&String::from_utf8_lossy(&output.stderr), system);
        match output.ended {
            Ended::Exit(0) if names.is_empty() => Err(Error::message(format!("the list of members is empty{stderr}"))),
            Ended::Exit(0) => Ok(names),
            ended => Err(Error::message(format!("cannot list the members: {ended}{stderr}"))),
        }
    }
}

impl Converge for MemberList {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let current = self.read_current(system)?;
        let leaving: Vec<_> = current.difference(&self.members).collect();
        let staying = current.len() - leaving.len();
        // Two members have no majority to lose, so one of them may leave.
        if staying == 0 || current.len() > 2 && staying <= current.len() / 2 {
            return Err(Error::message(format!(
                "{} would leave, and the {staying} of {} members that stay are no majority; replace one member at a time",
                crate::words::join_list(leaving),
                current.len()
            )));
        }

        // A new member counts for the majority before it runs.
        let joining: Vec<_> = self
            .members
            .difference(&current)
            .filter(|_| self.join.is_some())
            .collect();
        if joining.len() > 1 {
            return Err(Error::message(format!(
                "{} would join at once, which endangers the majority; add one member at a time",
                crate::words::join_list(joining)
            )));
        }

        let mut diff = Diff::new();
        for name in leaving {
            diff.push(name, "member", Shown::Absent);
        }
        for name in joining {
            diff.push(name, Shown::Absent, "member");
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        for name in diff.changes.iter().map(|change| &change.property) {
            let join = self.join.as_ref().filter(|_| self.members.contains(name));
            let command = join.unwrap_or(&self.leave);
            let mut data = command.private.reveal(system)?;
            data.arguments.push(name.clone().into());
            system.run_checked_with(&command.probe.invocation, &data)?;
        }

        let current = self.read_current(system)?;
        let mut names = diff.changes.iter().map(|change| &change.property);
        match names.find(|name| current.contains(*name) != self.members.contains(*name)) {
            Some(name) => Err(Error::message(format!(
                "the commands have succeeded, but the list of members still differs in {name}"
            ))),
            None => Ok(()),
        }
    }

    fn programs(&self) -> Vec<&str> {
        let commands = [&self.list, &self.leave].into_iter().chain(&self.join);
        commands.map(RenderedGuard::program).collect()
    }

    fn lasts(&self) -> bool {
        true
    }
}
