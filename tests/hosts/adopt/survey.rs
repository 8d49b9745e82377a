//! Reads the JSON of `unmanaged`.

use crate::program::Program;
use serde_json::Value;
use std::collections::BTreeMap;

/// The result for one host.
#[derive(Debug)]
pub(super) struct Survey {
    /// The items, in the notation of the lists in `planted`.
    pub(super) items: Vec<String>,
    pub(super) json: Value,
}

fn describe(item: &Value) -> String {
    let [sort, name, change] = ["sort", "name", "change"].map(|field| item[field].as_str().unwrap());
    let class = match sort {
        "sudo" | "file" | "link" | "directory" | "data" | "diversion" => "path",
        "membership" => "member",
        "unit" => change,
        "mount" => "fstab",
        "hosts_entry" => "hosts",
        other => other,
    };
    format!("{class}:{name}")
}

#[track_caller]
pub(super) fn survey(program: &Program<'_>, options: &[&str]) -> BTreeMap<String, Survey> {
    let report = program.run_and_parse_report(&[&["unmanaged"], options].concat(), 0);
    let read = |json: &Value| Survey {
        items: json["items"].as_array().unwrap().iter().map(describe).collect(),
        json: json.clone(),
    };
    report
        .results_by_host()
        .into_iter()
        .map(|(host, json)| (host, read(json)))
        .collect()
}

/// Asserts that each host has exactly these items, and that its survey is complete.
#[track_caller]
pub(super) fn assert_items(program: &Program<'_>, expected: &[&str]) {
    for (host, survey) in survey(program, &[]) {
        assert_eq!(survey.items, expected, "{host}: {}", survey.json);
        assert_eq!(survey.json["gaps"], serde_json::json!([]), "{host}");
    }
}
