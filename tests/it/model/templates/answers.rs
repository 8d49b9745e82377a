//! Compares the dialect with the answers that `tests/imported/templates/compare.py --record` got from Ansible.

use mesos_iac_jinja::{Context, Program, filter_names, jinja_test_names, parse_ordered_json, render};
use std::collections::{BTreeMap, BTreeSet};

const CASES: &str = include_str!("../../../imported/templates/cases.txt");

fn cases() -> impl Iterator<Item = &'static str> {
    CASES.lines().filter(|line| !line.is_empty() && !line.starts_with("# "))
}

/// Returns the output of each case, or `None` if Ansible fails.
fn answers() -> BTreeMap<String, Option<String>> {
    serde_json::from_str(include_str!("../../../imported/templates/answers.json")).unwrap()
}

fn render_case(case: &str) -> Result<String, String> {
    let variables = parse_ordered_json(include_str!("../../../imported/templates/variables.json"), true).unwrap();
    let program = Program::new(&[("case", &case.replace('¶', "\n"))]).map_err(|(_, error)| error.reason)?;
    let mut context = Context::default();
    context.variables = variables.as_object().unwrap().clone().into_iter().collect();
    render(&program, context).map_err(|error| error.to_string())
}

#[test]
fn each_case_gives_the_answer_of_ansible() {
    let answers = answers();
    let differences = cases().filter_map(|case| {
        let (ours, theirs) = (render_case(case), answers.get(case).expect("the answers are recorded"));
        (ours.as_ref().ok() != theirs.as_ref()).then(|| format!("{case}\n  ours: {ours:?}\n  Ansible: {theirs:?}\n"))
    });
    let differences: String = differences.collect();
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn each_filter_and_test_has_an_answer() {
    let answers = answers();
    let answered = cases().filter(|case| answers[*case].is_some());
    let words: BTreeSet<&str> = answered
        .flat_map(|case| case.split([' ', '(', ')', '\'', '.', ',', ']']))
        .collect();
    let missing: Vec<_> = filter_names()
        .chain(jinja_test_names())
        .filter(|name| !words.contains(name))
        .collect();
    assert_eq!(missing, [""; 0]);
}

#[test]
fn manual_lists_each_filter_and_test() {
    let page = include_str!("../../../../docs/reference/ansible-templates.md");
    let missing: Vec<_> = filter_names()
        .chain(jinja_test_names())
        .filter(|name| !page.contains(&format!("`{name}`")))
        .collect();
    assert_eq!(missing, [""; 0]);
}
