//! Tests the evaluation of Stacki's conditions, which are Python expressions. `tests/imported/conditions/record.py`
//! recorded the expected results from a real Python interpreter.

use super::read_fixture;
use mesos_iac::import::stacki::{Cond, CondError, CondValue, Release};
use serde_json::Value as Json;

fn evaluate(text: &str, release: Release) -> Result<bool, CondError> {
    let attributes: Json = serde_json::from_str(&read_fixture("conditions/attributes.json")).unwrap();
    Cond::parse(text, release)?.evaluate(|name| match attributes.get(name)? {
        Json::String(text) => Some(text.as_str().into()),
        list => Some(CondValue::List(serde_json::from_value(list.clone()).unwrap())),
    })
}

#[test]
fn conditions_evaluate_as_in_python() {
    let rows: Vec<(String, Option<bool>, Option<bool>)> =
        serde_json::from_str(&read_fixture("conditions/answers.json")).unwrap();
    assert!(rows.len() >= 150);
    let mut differences = Vec::new();
    for (text, old, new) in rows {
        for (release, expected) in [(Release::Stacki4, old), (Release::Stacki5, new)] {
            let found = evaluate(&text, release);
            if matches!(found, Err(CondError::Unsupported(_))) || found.clone().ok() != expected {
                differences.push(format!("{text:?} in {release:?}: {found:?}, expected {expected:?}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn unsupported_python_is_an_error() {
    let (deep, long) = ("(".repeat(10_000), "not ".repeat(10_000));
    for text in [
        "[x for x in pallets]",
        "os in {'a'}",
        "lambda: 0",
        "r'a'",
        "0x10",
        "4 / 2",
        "'%s' % os",
        "hostname is 'backend-0-1'",
        &deep,
        &long,
    ] {
        assert!(
            matches!(evaluate(text, Release::Stacki5), Err(CondError::Unsupported(_))),
            "{text}"
        );
    }
}

#[test]
fn rocks_does_not_rewrite_dots_or_operators() {
    for (text, expected) in [
        ("hostaddr == '10.1.0.5'", Ok(true)),
        ("ratio >= 1.2 and rank == 10", Ok(true)),
        ("hostname != 'backend-0-1'", Ok(false)),
        ("master == True", Ok(false)),
        ("", Ok(true)),
        ("master && yes", Err(CondError::Syntax)),
        (
            "os.version",
            Err(CondError::Unsupported("the dot in `os.version`".into())),
        ),
    ] {
        assert_eq!(evaluate(text, Release::Rocks), expected, "{text}");
    }
}

#[test]
fn xml_entity_with_list_value_acts_as_a_list() {
    assert_eq!(evaluate("'os-7.6' in &pallets;", Release::Stacki5), Ok(true));
    assert_eq!(evaluate("'os' in &pallets;", Release::Stacki5), Ok(false));
}
