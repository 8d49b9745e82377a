use super::http_api::{HttpApi, expect_json};
use super::marathon_app::MarathonApp;
use crate::model::{Check, Converge, Diff, Error, ReadSystem, Result, Shown, System};
use crate::words::HumanDuration;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// Ensures that apps with a given label are removed from Marathon, unless they are on a list of apps to keep.
///
/// Use this resource to remove apps that are no longer in the definition. Apps without the label are never changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.marathon-leftovers", key = value)]
pub struct MarathonLeftovers {
    label: String,
    value: String,
    api: HttpApi,
    keep: BTreeSet<String>,
    within: HumanDuration,
}

impl MarathonLeftovers {
    /// Creates a resource that removes every app whose `label` equals `value`, unless the app's ID is in `keep`.
    /// `within` is the time limit for each removal.
    #[must_use]
    pub fn new(
        (label, value): (impl Into<String>, impl Into<String>),
        api: HttpApi,
        keep: BTreeSet<String>,
        within: Duration,
    ) -> Self {
        Self {
            label: label.into(),
            value: value.into(),
            api,
            keep,
            within: HumanDuration(within),
        }
    }
}

impl Converge for MarathonLeftovers {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let response = self.api.get(system, "/v2/apps")?;
        let body = expect_json(&response, "Marathon", "list apps", system)?;
        let Some(apps) = body["apps"].as_array() else {
            return Err(Error::message(
                "cannot list apps: missing `apps` in the response of Marathon",
            ));
        };
        let leftovers: BTreeSet<&str> = apps
            .iter()
            .filter(|app| app["labels"][&self.label].as_str() == Some(self.value.as_str()))
            .filter_map(|app| app["id"].as_str())
            .filter(|id| !self.keep.contains(*id))
            .collect_tree();
        let mut diff = Diff::new();
        for id in leftovers {
            diff.push(id, "running", Shown::Absent);
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        for change in &diff.changes {
            let app = MarathonApp::absent(&change.property, self.api.clone(), self.within.0);
            if let Check::Change(diff) = app.check(system)? {
                app.apply(system, &diff)?;
            }
        }
        Ok(())
    }
}
