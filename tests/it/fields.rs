//! Collects the names of JSON fields and metrics for a snapshot.

use crate::support::assert_snapshot;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The names of the fields in each object, by its command, its event and its path.
#[derive(Default)]
pub(crate) struct Fields(BTreeMap<String, BTreeSet<String>>);

impl Fields {
    /// Records the fields that a command has printed.
    #[track_caller]
    pub(crate) fn record_output(&mut self, command: &str, stdout: &str) {
        assert!(!stdout.is_empty(), "`{command}` printed nothing");
        for value in serde_json::Deserializer::from_str(stdout).into_iter::<Value>() {
            let value = value.unwrap();
            // Events that only a slow run has would make the snapshot unstable.
            match value["type"].as_str().or(value["event"].as_str()) {
                Some("waiting" | "host_alive") => {}
                Some(event) => self.add(event, &value),
                None => self.add(command, &value),
            }
        }
    }

    fn add(&mut self, path: &str, value: &Value) {
        for item in value.as_array().into_iter().flatten() {
            self.add(path, item);
        }
        for (name, field) in value.as_object().into_iter().flatten() {
            self.0.entry(path.to_owned()).or_default().insert(name.clone());
            // The tests of stored formats have the fields of plans and resources, and snapshots those of workloads.
            if !["plan", "resource", "json", "cpu"].contains(&name.as_str()) {
                self.add(&format!("{path}.{name}"), field);
            }
        }
    }

    pub(crate) fn record_metrics(&mut self, text: &str) {
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (name, rest) = line.split_once(['{', ' ']).unwrap();
            let labels = rest
                .split("\",")
                .filter_map(|pair| Some(pair.split_once("=\"")?.0.to_owned()));
            self.0.entry(format!("metric {name}")).or_default().extend(labels);
        }
    }

    #[track_caller]
    pub(crate) fn assert_snapshot(self, name: &str) {
        let lines = self
            .0
            .into_iter()
            .map(|(path, names)| format!("{path}: {}", Vec::from_iter(names).join(" ")));
        assert_snapshot(&format!("json_fields__{name}"), lines.collect::<Vec<_>>().join("\n"));
    }
}
