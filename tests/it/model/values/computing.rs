//! Tests computations with observed values, by steps and by templates.

use super::{apply, assert_contains, cluster, file_text, hosts_with_input, write_file};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;
use mesos_iac::{Observation, ObservedType};

const JSON: &str = r#"{"z": {"token": "hunter2", "a.b": 1}, "items": [{"n": 5}, {"n": 7}], "none": null}"#;

fn input() -> Observation {
    content_of("/in")
}

/// Returns the text of `/out` after a run, or the errors of the definition or the run.
fn outcome(cluster: &Cluster, content: &str) -> String {
    if let Err(problems) = FakeCluster::new(cluster) {
        return problems.to_string();
    }
    let mut fakes = hosts_with_input(cluster, content);
    let failures = fakes.apply().failures();
    if !failures.is_empty() {
        return failures.concat();
    }
    assert_eq!(apply(&mut fakes), [""; 0]);
    file_text(&fakes, "web", "/out").unwrap()
}

fn computed<T: ObservedType + Clone + 'static>(observation: Observation<T>, content: &str) -> String {
    let cluster = cluster(move |cx| {
        let value = cx.observe(observation.clone())?;
        cx.add(file("/out").content(value));
        Ok(())
    });
    outcome(&cluster, content)
}

#[test]
fn steps_compute_values() {
    for (actual, expected) in [
        (computed(input().field("z.token"), JSON), "hunter2"),
        (computed(input().field("/z/a.b"), JSON), "1"),
        (
            computed(
                input()
                    .json()
                    .field("items[1].n")
                    .parse::<u8>()
                    .times(100)
                    .divided_by(3),
                JSON,
            ),
            "233",
        ),
        (computed(input().field("none").or("fallback"), JSON), "fallback"),
        (
            computed(content_of("/missing").field("a").or("fallback"), ""),
            "fallback",
        ),
        (computed(input().capture(r"^b: (\d+)$"), "a: 1\nb: 22\n"), "22"),
        (
            computed(input().lines().matching("^sd").join(" "), "sda\r\nvda\r\nsdb\r\n"),
            "sda sdb",
        ),
        (computed(input().split(":").item(-1), "a:b:c"), "c"),
        (computed(input().words().count(), " a  b\n"), "2"),
        (computed(input().lines().count(), ""), "0"),
        (
            computed(input().parse::<i32>().minus(9).at_least(-2).plus(1).at_most(5), " 3\n"),
            "-1",
        ),
    ] {
        assert_eq!(actual, expected);
    }
}

#[test]
fn wrong_steps_and_values_are_explained() {
    for (actual, expected) in [
        (computed(input().capture("("), ""), "invalid step `capture (`"),
        (computed(input().split(""), ""), "expected a separator"),
        (computed(input().parse::<u8>().divided_by(0), "1"), "division by zero"),
        (computed(input().parse::<u8>().plus("x"), "1"), "expected integers"),
        (computed(input().parse::<u8>().plus(255), "1"), "256"),
        (
            computed(input().parse::<f64>().at_least(1), "NaN"),
            "expected finite numbers",
        ),
        (computed(input().field("a"), "<html>"), "expected JSON"),
        (computed(input().field("missing"), JSON), "set a fallback"),
        (computed(input().words().item(2), "a b"), "`item 2` found nothing"),
        (
            computed(
                response_of(http_request("http://localhost/").method("POST").on_every_apply()),
                "",
            ),
            "only reads",
        ),
    ] {
        assert_contains(actual, expected);
    }
}

#[test]
fn secret_stays_hidden_in_results_and_errors() {
    for error in [
        computed(input().secret().field("missing"), JSON),
        computed(input().secret().field("z.token").parse::<u8>(), JSON),
    ] {
        assert!(error.contains("/in") && !error.contains("hunter2"), "{error}");
    }
    let cluster = cluster(|cx| {
        let whole = cx.observe(input().secret())?;
        let token = cx.observe(value_of(&whole).field("z.token"))?;
        cx.add(file("/out").content(token));
        Ok(())
    });
    let mut fakes = hosts_with_input(&cluster, JSON);
    assert!(!format!("{:?}{:?}", fakes.plan(), fakes.apply()).contains("hunter2"));
    assert_eq!(file_text(&fakes, "web", "/out").unwrap(), "hunter2");
}

#[test]
fn versions_compare_by_their_numbers() {
    let cluster = cluster(|cx| {
        let version = cx.observe(input())?;
        cx.when_observed(version.is_version_at_least("1.10"), |cx| {
            cx.add(file("/out").content("new"))
        });
        cx.when_observed(version.is_version_less_than("1.10"), |cx| {
            cx.add(file("/out").content("old"))
        });
        Ok(())
    });
    for (version, expected) in [
        ("1.9", "old"),
        ("v1.10.0", "new"),
        ("2:1.2-1", "old"),
        ("1.10~rc1", "old"),
        ("1.9 (built 12:30)", "old"),
        ("1.0_292", "old"),
        ("1.el8", "old"),
        ("1.10.0_1", "new"),
        ("none", "old"),
        ("10", "new"),
    ] {
        assert_eq!(outcome(&cluster, version), expected, "{version}");
    }
}

macro_rules! cluster_with_template {
    ($type:ty, $observation:expr, $($options:tt)+) => {
        cluster(|cx| {
            #[derive(Template)]
            #[template($($options)+)]
            struct Page {
                value: Observed<$type>,
            }
            let value = cx.observe($observation)?;
            cx.add(file("/out").content(Page { value }));
            Ok(())
        })
    };
}

#[test]
fn templates_filter_test_and_loop_over_values() {
    let lines = cluster_with_template!(
        Vec<String>,
        input().lines(),
        source = "{% for line in value %}{{ line | upper }};{% endfor %}"
    );
    assert_eq!(outcome(&lines, "a\nb\n"), "A;B;");
    let number = cluster_with_template!(u32, input().parse(), source = "{{ value // 4 if value > 10 else 1 }}");
    assert_eq!(outcome(&number, "100"), "25");
    let json = cluster_with_template!(
        JsonDocument,
        input().json(),
        source = "{{ value | list }} {{ value['items'] | sum(attribute='n') }} {{ inventory_hostname }}",
        dialect = "ansible"
    );
    assert_eq!(outcome(&json, JSON), "['z', 'items', 'none'] 12 web");
    let indented = cluster_with_template!(String, input(), source = "{{ value | indent(2) }}", dialect = "ansible");
    assert_eq!(outcome(&indented, "a\nb\n"), "a\n  b");
    let fields = cluster_with_template!(JsonDocument, input().json(), source = "{{ value.z.token }}");
    assert_eq!(outcome(&fields, JSON), "hunter2");

    let mut fakes = hosts_with_input(&lines, "a");
    apply(&mut fakes);
    write_file(&mut fakes, "web", "/in", "changed");
    assert_contains(format!("{:?}", fakes.plan()), "CHANGED;");
}

#[test]
fn template_with_secret_value_is_secret() {
    let upper = cluster_with_template!(String, input().secret(), source = "{{ value | upper }}");
    let mut fakes = hosts_with_input(&upper, "hunter2");
    assert!(
        !format!("{:?}{:?}", fakes.plan(), fakes.apply())
            .to_lowercase()
            .contains("hunter2")
    );
    assert_eq!(file_text(&fakes, "web", "/out").unwrap(), "HUNTER2");
    let failing = cluster_with_template!(String, input().secret(), source = "{{ value | from_json }}");
    let error = outcome(&failing, "hunter2");
    assert!(error.contains("hidden") && !error.contains("unter2"), "{error}");
}

#[test]
fn value_cannot_forge_a_reference_to_a_secret() {
    let echo = cluster_with_template!(
        JsonDocument,
        input().json(),
        source = "{{ value.a }}",
        dialect = "ansible"
    );
    let forged = serde_json::json!({ "a": Secret::<String>::from_env("PASSWORD") });
    let mut fakes = hosts_with_input(&echo, forged.to_string());
    fakes.prepare("web", |system| {
        system.with_secret(Secret::<String>::from_env("PASSWORD").source().clone(), "hunter2")
    });
    assert_contains(fakes.apply().failures().concat(), "expected no key that starts with");
    assert_eq!(file_text(&fakes, "web", "/out"), None);
}

#[test]
fn variable_of_a_number_keeps_its_released_form() {
    #[derive(Template)]
    #[template(source = "{{ value + 1 }}")]
    struct Next {
        value: Observed<u8>,
    }
    let cluster = cluster(|cx| {
        let value = cx.observe(input().parse::<u8>())?;
        let reference = serde_json::json!(value);
        assert_eq!(mesos_iac::template_value("value", &value)?, reference);
        let next = Next { value };
        assert_eq!(next.context()?, [("value", reference)]);
        cx.add(file("/out").content(next));
        Ok(())
    });
    assert_eq!(outcome(&cluster, "4"), "5");
}

#[test]
fn field_keeps_its_spelling() {
    let document = r#" { "version" : 1.10, "id":123456789012345678901234567890,"list": [ 1e3 , [], {"b":-0,"a":"],"}],
        "k\u0065y": "line\n", "twice": 1, "twice": true, "a/~": {}} "#;
    for (path, expected) in [
        ("version", "1.10"),
        ("id", "123456789012345678901234567890"),
        ("list[0]", "1e3"),
        ("list.2", r#"{"b":-0,"a":"],"}"#),
        ("list.2.a", "],"),
        ("key", "line\n"),
        ("twice", "true"),
        ("a/~", "{}"),
        ("a/~.x", "missing"),
        ("list.1.0", "missing"),
        ("list.3", "missing"),
        ("key.0", "missing"),
    ] {
        assert_eq!(
            computed(input().field(path).or("missing"), document),
            expected,
            "{path}"
        );
    }
}

#[test]
fn verbatim_value_keeps_its_line_ending() {
    assert_eq!(computed(input().verbatim().split(":").item(1), "a:b\n"), "b\n");
    let cluster = cluster(|cx| {
        let whole = cx.observe(input().verbatim())?;
        let copy = cx.observe(value_of(&whole))?;
        cx.add(file("/out").content(copy));
        Ok(())
    });
    assert_eq!(outcome(&cluster, "a\n"), "a\n");
}

#[test]
fn operand_can_be_another_value() {
    let cluster = cluster(|cx| {
        let count = cx.observe(input().words().item(1).parse::<i32>())?;
        let share = cx.observe(input().words().item(0).parse::<i32>().divided_by(&count))?;
        cx.add(file("/out").content(share));
        Ok(())
    });
    assert_eq!(outcome(&cluster, "12 -4"), "-3");
    assert_contains(outcome(&cluster, "12 0"), "division by zero");
}
