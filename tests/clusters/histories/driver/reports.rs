//! Reads the JSON of `plan`, `diff`, `apply` and `history`.

use super::project::Output;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn lines(output: &Output) -> Vec<Value> {
    // A kill can cut the last line.
    let parsed = output.stdout.lines().map(serde_json::from_str);
    parsed
        .filter(|line| line.is_ok() || output.status.is_some())
        .map(Result::unwrap)
        .collect()
}

#[track_caller]
fn list(value: &Value) -> &[Value] {
    value.as_array().expect("missing list in a report")
}

#[track_caller]
fn text(value: &Value) -> &str {
    value.as_str().expect("missing text in a report")
}

fn id(value: &Value) -> String {
    format!(
        "{}[{}]",
        text(&value["kind"]).trim_start_matches("core."),
        text(&value["key"])
    )
}

/// The resources that a plan or a diff names for one host.
#[derive(Debug, Default)]
pub(super) struct Forecast {
    /// Certain and possible changes.
    pub(super) changes: BTreeSet<String>,
    /// Certain changes and failures.
    pub(super) differences: BTreeSet<String>,
    pub(super) refreshes: BTreeSet<String>,
    pub(super) orphans: BTreeSet<String>,
}

impl Forecast {
    pub(super) fn of_plan(output: &Output, host: &str) -> Self {
        let line = lines(output)
            .into_iter()
            .find(|line| line["type"] == "host_finished" && line["host"] == host);
        let mut forecast = Self::default();
        forecast.add(&line.expect("missing host in a plan")["plan"]);
        forecast
    }

    pub(super) fn add(&mut self, plan: &Value) {
        for resource in list(&plan["resources"]).iter().filter(|it| it["planned"] != "NoChange") {
            self.changes.insert(id(&resource["id"]));
            if resource["planned"].get("Unknown").is_none() {
                self.differences.insert(id(&resource["id"]));
            }
        }
        self.refreshes
            .extend(list(&plan["refreshes"]).iter().map(|it| id(&it["target"])));
        self.orphans
            .extend(list(&plan["orphans"]).iter().map(|it| id(&it["id"])));
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &String> {
        self.changes.iter().chain(&self.refreshes).chain(&self.orphans)
    }
}

/// The resources that `apply` reports for one host.
#[derive(Debug, Default)]
pub(super) struct Results {
    /// Changed, refreshed and removed resources.
    pub(super) touched: BTreeSet<String>,
    /// Orphans that stay on the host.
    pub(super) kept: BTreeSet<String>,
    /// Orphans that the host still manages.
    pub(super) orphans: BTreeSet<String>,
    /// Resources that a sandbox cannot apply, or whose condition is false.
    pub(super) omitted: BTreeSet<String>,
}

impl Results {
    pub(super) fn of(lines: &[Value], host: &str) -> Self {
        let mut results = Self::default();
        let events = lines
            .iter()
            .filter(|line| line["host"] == host)
            .filter_map(|line| line["event"].as_object());
        for (name, event) in events.flatten() {
            let outcome = &event["outcome"];
            let outcome = outcome.as_str().or_else(|| Some(outcome.as_object()?.keys().next()?));
            match (name.as_str(), outcome.unwrap_or_default()) {
                ("ResourceFinished", "Changed") | ("OrphanFinished", "Removed") => {
                    results.touched.insert(id(&event["id"]))
                }
                ("ResourceFinished", "Unknown" | "ConditionFalse") => results.omitted.insert(id(&event["id"])),
                ("RefreshFinished", "Done") => results.touched.insert(id(&event["target"])),
                ("OrphanFinished", outcome) => {
                    results
                        .orphans
                        .extend((outcome != "Released").then(|| id(&event["id"])));
                    results.kept.insert(id(&event["id"]))
                }
                _ => continue,
            };
        }
        results
    }
}

/// Number of entries in the history that may stand for a change, by resource.
pub(super) type Records = BTreeMap<String, u64>;

pub(super) fn records(history: &Value, host: &str) -> Records {
    let groups = list(&history["runs"]).iter().flat_map(|run| list(&run["groups"]));
    let groups = groups.filter(|group| list(&group["hosts"]).iter().any(|it| it["host"] == host));
    let mut records = Records::new();
    for change in groups.flat_map(|group| list(&group["changes"])) {
        if !matches!(text(&change["action"]), "pending" | "released") {
            *records.entry(text(&change["resource"]).to_owned()).or_default() += 1;
        }
    }
    records
}
