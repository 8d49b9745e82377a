//! Compares a plan with the run that follows it.

use crate::program::Report;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// Counts of resources and their outcomes, summed over all comparisons of `plan` with `apply`.
#[derive(Default)]
pub(crate) struct Totals {
    catalogs: usize,
    resources: usize,
    changes: usize,
    packages: usize,
    failures: usize,
    unknown: usize,
    refreshes: usize,
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let per_mille = self.unknown * 1000 / self.resources;
        write!(
            f,
            "{} random catalogs, planned and applied: {} resources, {} changes ({} of packages, to the exact \
         version), {} failures predicted, {} refreshes; {} unknown in first plans ({}.{} %), 0 in second plans",
            self.catalogs,
            self.resources,
            self.changes,
            self.packages,
            self.failures,
            self.refreshes,
            self.unknown,
            per_mille / 10,
            per_mille % 10
        )
    }
}

pub(crate) fn plan_of<'r>(report: &'r Report, host: &str) -> &'r Value {
    let hosts = report.results_by_host();
    let line = hosts[host];
    assert_eq!(line["result"], "planned", "{line}");
    &line["plan"]
}

/// The results of running `plan`, `apply`, and `plan` again.
pub(crate) struct Comparison<'h> {
    pub(crate) seed: u32,
    pub(crate) host: &'h str,
    pub(crate) planned: Report,
    pub(crate) applied: Report,
    pub(crate) again: Report,
}

impl Comparison<'_> {
    #[track_caller]
    pub(crate) fn assert_run_matches_plan(&self, totals: &mut Totals) {
        let outcomes: BTreeMap<String, &Value> = self
            .applied
            .events(self.host, "ResourceFinished")
            .map(|event| (event["id"].to_string(), &event["outcome"]))
            .collect();
        let place = |id: &Value| format!("catalog {} on {}: {id}", self.seed, self.host);
        let plan = plan_of(&self.planned, self.host);
        totals.catalogs += 1;
        for resource in plan["resources"].as_array().expect("a plan has resources") {
            totals.resources += 1;
            let (id, planned) = (&resource["id"], &resource["planned"]);
            let outcome = *outcomes
                .get(&id.to_string())
                .unwrap_or_else(|| panic!("{}: no outcome", place(id)));
            if let Some(diff) = planned.get("WouldChange") {
                // Only a plan repeats the hidden content of a private file in a masked form.
                let mut diff = diff.clone();
                let changes = diff["changes"].as_array_mut().expect("a diff has changes");
                changes.retain(|change| change["property"] != "masked content");
                assert_eq!(
                    outcome["Changed"],
                    diff,
                    "{}: planned {planned}, but was {outcome}",
                    place(id)
                );
                totals.changes += 1;
                totals.packages += usize::from(id["kind"] == "core.package");
            } else if let Some(unknown) = planned.get("Unknown") {
                totals.unknown += 1;
                let is_change_certain = unknown["doubt"] == "How";
                assert!(
                    !is_change_certain || outcome.get("Changed").is_some(),
                    "{}: {outcome}",
                    place(id)
                );
            } else if let Some(skipped) = planned.get("Skipped") {
                // Check only that `apply` also skipped the resource, because the reported reasons can differ. Suppose
                // that C depends on B, B depends on A, and A fails. As the reason for skipping C, `plan` names B, but
                // `apply` names A.
                assert!(
                    outcome.get("Skipped").is_some(),
                    "{}: planned {skipped}, but was {outcome}",
                    place(id)
                );
            } else {
                totals.failures += usize::from(planned.get("Failed").is_some());
                assert_eq!(outcome, planned, "{}", place(id));
            }
        }
        totals.refreshes += self.check_refreshes(plan);

        let again = plan_of(&self.again, self.host);
        for resource in again["resources"].as_array().expect("a plan has resources") {
            let (id, planned) = (&resource["id"], &resource["planned"]);
            let outcome = *outcomes
                .get(&id.to_string())
                .unwrap_or_else(|| panic!("{}: no outcome", place(id)));
            let is_failed_or_skipped = outcome.get("Failed").is_some() || outcome.get("Skipped").is_some();
            assert!(
                planned == "NoChange" || is_failed_or_skipped && planned.get("Unknown").is_none(),
                "{}: second plan is {planned} after {outcome}",
                place(id)
            );
        }
    }

    /// Checks the run's refreshes (restarts and reloads) against the plan, and returns the number of refreshes in the
    /// run. Each refresh that the plan marks as certain must have happened. Refreshes that the plan postpones or omits
    /// must not have happened.
    #[track_caller]
    fn check_refreshes(&self, plan: &Value) -> usize {
        let actual: BTreeMap<String, &Value> = self
            .applied
            .events(self.host, "RefreshFinished")
            .filter(|event| event["outcome"] != "Satisfied")
            .map(|event| (event["target"].to_string(), &event["outcome"]))
            .collect();
        let planned: BTreeMap<String, &Value> = plan["refreshes"]
            .as_array()
            .expect("a plan has refreshes")
            .iter()
            .map(|refresh| (refresh["target"].to_string(), refresh))
            .collect();
        let place = format!("catalog {} on {}", self.seed, self.host);
        for (target, refresh) in &planned {
            let outcome = actual.get(target);
            if !refresh["held"].is_null() {
                let is_held = outcome.is_none_or(|outcome| outcome.get("Held").is_some());
                assert!(is_held, "{place}: planned {refresh}, but was {outcome:?}");
            } else if refresh["certainty"] == "Certain" {
                assert_eq!(
                    outcome.map(|outcome| *outcome == "Done"),
                    Some(true),
                    "{place}: planned {refresh}, but was {outcome:?}"
                );
            }
        }
        for (target, outcome) in &actual {
            assert!(
                planned.contains_key(target),
                "{place}: {target} was {outcome}, but was not planned"
            );
        }
        actual.len()
    }
}
