//! Pins the command line: JSON fields, metrics, and the names of kinds, lints and attributes.

use super::stored_data::{PUBLISH, restored_site};
use crate::cf2cff53::command_line::Fields;
use crate::frozen::Frozen;
use crate::pins::assert_kept;
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews};
use serde_json::Value;
use std::collections::BTreeSet;

#[test]
fn kinds_lints_and_attributes_keep_names() {
    assert_kept(
        "1ed8d685/pins/names.txt",
        &list_names(&Frozen::listed("1ed8d685/servers")),
    );
}

pub(crate) fn list_names(program: &Frozen) -> BTreeSet<String> {
    let parse = |line: &str| serde_json::from_str::<Value>(&program.expect(0, line).stdout).unwrap();
    let mut lines = BTreeSet::new();
    for (name, version) in parse("kinds").as_object().unwrap() {
        lines.insert(format!("kind {name}, version {version}"));
    }
    for lint in parse("lints --format json").as_array().unwrap() {
        lines.insert(format!("lint {}", lint["name"].as_str().unwrap()));
    }
    for attribute in parse("list attributes --all --format json").as_array().unwrap() {
        let (name, kind, default) = (&attribute["attribute"], &attribute["type"], &attribute["default"]);
        lines.insert(format!(
            "attribute {}, type {kind}, default {default}",
            name.as_str().unwrap()
        ));
    }
    lines
}

#[test]
fn reviews_keep_json_fields_and_exit_codes() {
    let mut fields = Fields::default();
    let shop = Frozen::listed("1ed8d685/shop").with("1ed8d685/stored/sandbox");
    for line in ["list kinds", "list hosts", "list roles", "secrets list", "check"] {
        fields.record(&shop, 0, line);
    }
    shop.expect(0, "diff --save old.json");
    let changed = "diff --against-file old.json --set pulled.release=2 --limit web-1";
    fields.record(&shop, 2, &format!("{changed} --detailed-exitcode"));
    fields.record(&shop, 4, &format!("{changed} --fail-on restart"));
    for line in ["history --all", "secrets held", "status --metrics drift.prom"] {
        fields.record(&shop, 0, &format!("{line} --sandbox sandbox --limit web-1"));
    }
    fields.record(&shop, 2, "status --drift-exitcode --sandbox sandbox --limit web-1");
    fields.0.extend(name_metrics(&shop.read("drift.prom")));
    assert_kept("1ed8d685/pins/json/reviews.txt", &fields.0);
}

/// Returns the name of each metric with the names of its labels.
fn name_metrics(text: &str) -> impl Iterator<Item = String> {
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    samples.flat_map(|line| {
        let (name, rest) = line.split_once(['{', ' ']).unwrap();
        let labels = rest.split("\",").filter_map(|pair| Some(pair.split_once("=\"")?.0));
        labels
            .chain([""])
            .map(move |label| format!("metric {name} {label}").trim_end().to_owned())
    })
}

#[test]
fn pulling_keeps_json_fields_and_exit_codes() {
    let mut fields = Fields::default();
    let shop = Frozen::listed("1ed8d685/shop");
    fields.record(&shop, 0, "store policy s3://bucket/shop");
    fields.record(&shop, 0, "store init");
    let hosts = ["web-1", "web-2", "web-3"].map(str::to_owned);
    let mut fleet = SimulatedFleet::enroll(&shop.path(".machines"), "shop", None, &hosts).unwrap();
    fields.record(&shop, 0, "enroll --pool workers -o join.sh");
    fleet.join("workers", &["one"]).unwrap();
    fields.record(&shop, 0, &format!("{PUBLISH} --plan"));
    fleet.follow(|| fields.record(&shop, 0, PUBLISH)).unwrap();
    fields.record(&shop, 0, "status --from store");
    fields.record(&shop, 0, "pause web-2 --for 1h --reason repair");
    fields.record(&shop, 0, "resume web-2");
    fields.record(&shop, 0, "publish --renew");

    let changed = format!("{PUBLISH} --set pulled.release=2");
    let first_wave = format!("{changed} --no-wait");
    fleet.follow(|| fields.record(&shop, 3, &first_wave)).unwrap();
    fleet.failure = Some("no space".to_owned());
    fleet.follow(|| fields.record(&shop, 4, &changed)).unwrap();
    fleet.report(2, SimulatedNews::PushBy("anna")).unwrap();
    fields.record(&shop, 4, "status --from store --metrics pull.prom");
    fields.0.extend(name_metrics(&shop.read("pull.prom")));
    fields.record(&shop, 0, "store rotate read");
    fields.record(&shop, 0, "store clean");
    fields.record(&restored_site(), 0, "history --from store --since 36500d");
    // `waiting` depends on the speed of the simulated hosts, and only the benchmark reads `cpu`.
    fields
        .0
        .retain(|line| !line.contains("(waiting)") && !line.contains(" .cpu"));
    assert_kept("1ed8d685/pins/json/pull.txt", &fields.0);
}
