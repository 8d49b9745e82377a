//! Pins the results of the frozen definitions, the output of Ansible's dialect, and the texts for real hosts.

use super::programs;
use crate::cf2cff53::catalogs::{compile, describe_compiled, describe_tree};
use crate::cf2cff53::literals::TEXTS_IN_SOURCES;
use crate::pins::{self, ADVICE, assert_kept, assert_unchanged};
use mesos_iac::testing::{FakeHost, grouped_snapshot_text};
use mesos_iac_jinja::{Context, Program, parse_ordered_json, render};
use std::collections::BTreeMap;

#[test]
fn programs_keep_snapshots_and_digests() {
    let clusters = [
        ("kinds", programs::kinds::cluster()),
        ("modules", programs::modules::cluster()),
        ("servers", programs::servers::cluster()),
    ];
    assert_unchanged(clusters.into_iter().flat_map(|(name, cluster)| {
        let compiled = compile(name, cluster);
        [
            (
                format!("1ed8d685/pins/catalogs/{name}.txt"),
                describe_compiled(&compiled),
            ),
            (
                format!("1ed8d685/pins/grouped/{name}.txt"),
                grouped_snapshot_text(&compiled),
            ),
        ]
    }));
}

/// Covers the kinds that render their text only when they are applied.
#[test]
fn kinds_write_the_same_files() {
    let (compiled, mut text) = (compile("kinds", programs::kinds::cluster()), String::new());
    // The other hosts need real programs.
    for name in ["documents", "files", "values"] {
        let host = compiled.host(name).unwrap();
        let mut fake = FakeHost::new(host);
        assert_eq!(fake.converge(host).failed, 0, "{name}: {:#?}", fake.events());
        describe_tree(fake.system(), name, "/", &mut text);
    }
    assert_unchanged([("1ed8d685/pins/files.txt".to_owned(), text)]);
}

/// The pin has a template for each filter and test, in which `¶` stands for a line break. A template without an output
/// was rejected, and may be accepted later.
#[test]
fn dialect_renders_the_same_text() {
    let answers: BTreeMap<String, Option<String>> =
        serde_json::from_str(&pins::read("1ed8d685/pins/dialect/answers.json")).unwrap();
    let variables = parse_ordered_json(&pins::read("1ed8d685/pins/dialect/variables.json"), true).unwrap();
    let accepted: Vec<_> = answers.iter().filter(|(_, answer)| answer.is_some()).collect();
    assert!(!accepted.is_empty());
    for (case, answer) in accepted {
        let program = Program::new(&[("case", &case.replace('¶', "\n"))]).ok();
        let mut context = Context::default();
        context.variables = variables.as_object().unwrap().clone().into_iter().collect();
        let text = program.and_then(|program| render(&program, context).ok());
        assert_eq!(&text, answer, "{case}\n{ADVICE}");
    }
}

#[test]
fn sources_keep_the_texts_for_real_hosts() {
    assert_kept("1ed8d685/pins/literals.txt", &TEXTS_IN_SOURCES);
}
