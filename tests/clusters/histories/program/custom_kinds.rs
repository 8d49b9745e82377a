//! Kinds that the engine does not know. Only sandboxes get them, so that test hosts can use the standard agent.

use mesos_iac::kinds::support::{read_text, set_line};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Ensures that a file has a line. Its diff carelessly quotes the whole file.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "histories.remark", key = path)]
#[builder(remark)]
pub(crate) struct Remark {
    #[param(argument)]
    path: String,
    #[param(argument)]
    line: String,
}

impl Converge for Remark {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let text = read_text(system, &self.path)?.unwrap_or_default();
        let found = text.lines().find(|line| *line == self.line).unwrap_or(&text);
        Ok(Diff::of("remark", Some(found), &self.line).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        set_line(
            system,
            &self.path,
            &|line: &str| line.starts_with("# remark"),
            Some(&self.line),
        )
    }

    fn effects(&self) -> Effects {
        Effects::editing(&self.path, "remark")
    }
}

/// Kills the run if a file is missing.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "histories.tripwire", key = path)]
#[builder(tripwire)]
pub(crate) struct Tripwire {
    #[param(argument)]
    path: String,
}

impl Converge for Tripwire {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        Ok(Diff::of("content", read_text(system, &self.path)?.as_deref(), "").into())
    }

    fn repeats_unfinished(&self) -> bool {
        false
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL).map_err(crate::to_error)
    }

    fn effects(&self) -> Effects {
        Effects::editing(&self.path, "content")
    }
}
