//! Removes the jobs that `deploy` has marked, and that are no longer in the definition.

use super::chronos_job::{ChronosJob, list_jobs};
use super::chronos_mark::JobMark;
use super::http_api::{HttpApi, MAX_ITEMS_IN_ERROR, redact_and_shorten};
use crate::model::hooks::Verification;
use crate::model::{Check, Converge, Diff, Error, ReadSystem, Result, Shown, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.chronos-leftovers", key = cluster)]
pub(crate) struct ChronosLeftovers {
    pub(crate) cluster: String,
    pub(crate) api: HttpApi,
    /// Names of the declared jobs.
    pub(crate) keep: BTreeSet<String>,
}

impl ChronosLeftovers {
    /// Returns the undeclared jobs of a cluster, or with `None` those without a mark.
    fn find_undeclared(&self, system: &dyn ReadSystem, cluster: Option<&str>) -> Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for mut job in list_jobs(&self.api, system, "list jobs")?.1 {
            let owner = JobMark::take(&mut job).map(|mark| mark.cluster);
            if owner.as_deref() == cluster && !self.keep.contains(name_of(&job)) {
                names.insert(name_of(&job).to_owned());
            }
        }
        Ok(names)
    }
}

fn name_of(job: &Json) -> &str {
    job["name"].as_str().unwrap_or_default()
}

fn find_child<'j>(jobs: &'j [Json], parent: &str) -> Option<&'j str> {
    let is_child = |job: &&Json| {
        job["parents"]
            .as_array()
            .is_some_and(|all| all.iter().any(|own| own == parent))
    };
    jobs.iter().find(is_child).map(name_of)
}

impl Converge for ChronosLeftovers {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        for name in self.find_undeclared(system, Some(&self.cluster))? {
            diff.push(&name, "present", Shown::Absent);
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let (_, mut jobs) = list_jobs(&self.api, system, "list jobs")?;
        let mut names: Vec<&str> = diff.changes.iter().map(|change| &*change.property).collect();

        // Chronos gives the schedule of a deleted job to its children, and drops their containers and users.
        while let Some(index) = names.iter().position(|name| find_child(&jobs, name).is_none()) {
            let name = names.remove(index);
            ChronosJob::absent(name, self.api.clone()).apply(system, &Diff::new())?;
            jobs.retain(|job| name_of(job) != name);
        }

        jobs.retain(|job| !names.contains(&name_of(job)));
        match names.iter().find_map(|name| Some((name, find_child(&jobs, name)?))) {
            None => Ok(()),
            Some((name, child)) => Err(Error::message(format!(
                "cannot remove job {name}: Chronos would rewrite the job {}, which runs after it; change or remove that job first",
                redact_and_shorten(child, system)
            ))),
        }
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }
}

impl Verification for ChronosLeftovers {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let names = self.find_undeclared(system, None)?;
        let shown: Vec<&str> = names.iter().take(MAX_ITEMS_IN_ERROR).map(String::as_str).collect();

        Ok(Vec::from_iter((!names.is_empty()).then(|| {
            format!(
                "undeclared jobs without a mark stay, {} in all: {}; remove those of mesos-iac before 0.1.4 in Chronos",
                names.len(),
                redact_and_shorten(&shown.join(", "), system)
            )
        })))
    }
}
