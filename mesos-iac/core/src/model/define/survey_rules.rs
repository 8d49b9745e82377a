//! Carries the settings of surveys to a host.

use super::HostView;
use super::ignore::IgnoreRule;
use crate::model::{Catalog, Check, Converge, Diff, Entry, ReadSystem, Resource as _, Result, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// The entry of a catalog with the settings of surveys. It changes nothing, and snapshots and digests omit it.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.survey", key = name)]
pub(crate) struct SurveyRules {
    name: String,
    pub(crate) rules: Vec<IgnoreRule>,
    /// True if a host that pulls adds a survey to its reports.
    pub(crate) is_reported: bool,
}

impl SurveyRules {
    pub(crate) fn of(catalog: &Catalog) -> Option<&Self> {
        catalog.all::<Self>().next().map(|(_, rules)| rules)
    }

    /// Adds the entry to the catalog of a host, unless the definition has no settings. `exposed` has the rules of roles.
    pub(crate) fn add_to(catalog: &mut Catalog, host: &HostView<'_>, exposed: Vec<IgnoreRule>) -> Result<()> {
        let cluster = host.cluster();
        let mut rules = [&cluster.ignored[..], &host.host().ignored, &exposed].concat();
        rules.iter().try_for_each(IgnoreRule::validate)?;
        rules.dedup();
        if rules.is_empty() && !cluster.reports_unmanaged {
            return Ok(());
        }
        let resource = Self {
            name: "rules".to_owned(),
            rules,
            is_reported: cluster.reports_unmanaged,
        };
        catalog.entries.push(Entry {
            id: resource.id()?,
            resource: Box::new(resource),
            after: Vec::new(),
            refresh_on: Vec::new(),
            retry: None,
        });
        Ok(())
    }
}

impl Converge for SurveyRules {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}
