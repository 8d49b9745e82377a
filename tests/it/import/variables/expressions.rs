//! The values of expressions, their errors and their limits.

use super::{Project, assert_contains, x_as_json, x_printed};
use mesos_iac::prelude::*;
use std::fmt::Write as _;

fn x(variables: &str) -> String {
    Project::with_variables(variables).run(x_as_json)
}

/// `tests/imported/templates/compare.py` checks the same constructs against Ansible, in `tests/imported/variables/cases`.
#[test]
fn expression_keeps_the_type_of_its_only_value() {
    for (variables, expected) in [
        ("x: '{{ n }}'\nn: 8", "8"),
        ("x: '{{ n }}'\nn: '8'", "\"8\""),
        ("x: '{{ n }}{{ n }}'\nn: 8", "\"88\""),
        ("x: '{{ n > 9 }}'\nn: 8", "false"),
        (
            "x: '{{ m }}'\nm: {b: null, a: [1.5, no]}",
            r#"{"b":null,"a":[1.5,false]}"#,
        ),
        ("x: '{% if true %}{{ [1] }}{% endif %}'", "[1]"),
        ("x: '{% set t %}a{% endset %}{{ [t] }}'", "[\"a\"]"),
        ("x: '{% if false %}a{% endif %}'", "null"),
        ("x: 'a {{ [1] }}'", "\"a [1]\""),
        ("x: '{{ m[80] }}'\nm: {80: http}", "\"http\""),
        ("x: {a: '{{ omit }}', b: 1}", r#"{"b":1}"#),
        ("x: |\n  {{ 'a' }}\n", r#""a\n""#),
        (r#"x: '{{ "a.b" | regex_replace("(a)\.", "\1") }}'"#, "\"ab\""),
        ("x: !unsafe '{{ n }}'", "\"{{ n }}\""),
    ] {
        assert_eq!(x(variables), expected, "{variables}");
    }
}

#[test]
fn unused_mistakes_are_no_errors() {
    let mistakes = "a: '{{ b }}'\nb: '{{ a }}'\nc: '{{ nothing }}'\nd: '{{ 1 +'\nm: {bad: '{{ 1 / 0 }}', good: 1}\n";
    assert_eq!(
        x(&format!("{mistakes}x: '{{{{ [m.good, c | default(2)] }}}}'")),
        "[1,2]"
    );
}

#[test]
fn map_refers_to_its_own_keys() {
    assert_eq!(
        x("x: {a: 1, b: '{{ x.c + 1 }}', c: '{{ x.a + 1 }}'}"),
        r#"{"a":1,"b":3,"c":2}"#
    );
}

#[test]
fn circle_names_each_place() {
    let errors = x("x: '{{ a }}'\na: '{{ b }}'\nb: 'b{{ a | default(1) }}'");
    assert_contains(
        &errors,
        &[
            "circle of references: `a` at group_vars/all.yml:2",
            "`b` at group_vars/all.yml:3",
        ],
    );
    assert_contains(&x("x: ['{{ x }}', '{{ x }}']"), &["contains itself"]);
}

#[test]
fn undefined_name_has_its_chain() {
    let errors = Project::with_variables("x: '{{ m.url }}'\nm:\n  url: 'http://{{ domain }}'").run(x_printed);
    assert_contains(
        &errors,
        &["`domain` is undefined; in `m.url` at group_vars/all.yml:3; in `x` at group_vars/all.yml:1"],
    );
}

#[test]
fn unsupported_construct_is_named() {
    for (value, construct) in [
        ("\"{{ lookup('env', 'HOME') }}\"", "unsupported lookup `env`"),
        (
            "\"{{ lookup('pipe', 'id') | default('') }}\"",
            "unsupported lookup `pipe`",
        ),
        ("'{{ 1 | unheard_of }}'", "unknown filter `unheard_of`"),
        ("'{{ now() }}'", "unsupported function `now`"),
        ("'{{ role_names | default(1) }}'", "unsupported variable `role_names`"),
        ("2026-01-02 03:04:05", "a timestamp"),
    ] {
        assert_contains(&x(&format!("x: {value}")), &[construct, "group_vars/all.yml:1"]);
    }
}

/// Returns variables in which each refers to the next, and the last is `a`.
fn chain(length: usize, value: &str) -> String {
    let mut text = format!("x: '{{{{ v0 }}}}'\nv{length}: a\n");
    for index in 0..length {
        writeln!(text, "v{index}: {}", value.replace("NEXT", &format!("v{}", index + 1))).unwrap();
    }
    text
}

#[test]
fn longest_chain_fits_the_stack_of_a_thread() {
    let nested = "\"{% macro m() %}{{ lookup('vars', 'NEXT') }}{% endmacro %}{{ m() }}\"";
    assert_eq!(x(&chain(38, "'{{ NEXT | lower }}'")), "\"a\"");
    assert_eq!(x(&chain(38, nested)), "\"a\"");
    assert_contains(&x(&chain(500, "'{{ NEXT }}'")), &["more than the allowed 40 levels"]);
}

#[test]
fn recursive_macros_share_their_limit_across_variables() {
    let recursive = "\"{% macro m(n) %}{{ m(n - 1) if n else NEXT }}{% endmacro %}{{ m(70) }}\"";
    let like_main = std::thread::Builder::new().stack_size(8 << 20);
    let results = like_main.spawn(|| [1, 38].map(|length| x(&chain(length, recursive))));
    let [short, long] = results.unwrap().join().unwrap();
    assert_eq!(short, "\"a\"");
    assert_contains(&long, &["deeper than the allowed 3 MiB of stack"]);
}

#[test]
fn yaml_quotes_a_date_only_if_it_had_quotes() {
    let variables = "d: &d 2020-10-24\nm: {a: 2020-10-24, b: [2020-10-24, '2020-10-24', '{{ d }}', *d, '{{ d | trim }}']}\n\
                     x: '{{ m | to_yaml(width=200) }}'";
    assert_eq!(
        x(variables),
        r#""a: 2020-10-24\nb: [2020-10-24, '2020-10-24', 2020-10-24, 2020-10-24, '2020-10-24']\n""#
    );
}

#[test]
fn growing_values_are_stopped() {
    assert_contains(
        &x(&chain(35, "'{{ NEXT }}{{ NEXT }}'")),
        &["more than the allowed 64 MiB"],
    );
    assert_contains(
        &x(&chain(35, "['{{ NEXT }}', '{{ NEXT }}']")),
        &["more than the allowed 1000000 items"],
    );
}

#[test]
fn change_to_a_list_ends_with_its_expression() {
    let variables = "l: [1]\nm: '{% set _ = l.append(2) %}{{ l }}'\nx: '{{ [m, l] }}'";
    assert_eq!(x(variables), "[[1,2],[1]]");
}

#[test]
fn filter_in_rust_works_in_variables() {
    let project = Project::with_variables("x: '{{ 4 | acme.times(3) }}'");
    let cluster = project.cluster(x_as_json, |files| {
        files.filter("acme.times", |one: u32, two: u32| Ok(one * two))
    });
    assert_eq!(project.results(&cluster), "12");
}

#[test]
fn roles_evaluate_texts_and_conditions() {
    let result = Project::with_variables("path: '/srv/{{ item.name }}'").run(|host| {
        let item = std::collections::BTreeMap::from([("name", "{{ kept }}")]);
        let variables = host.variables().with("item", &item);
        let (path, missing) = (
            variables.evaluate::<String>("{{ path }}/logs")?,
            variables.get::<Option<u8>>("missing")?,
        );
        Ok(Content::text(format!(
            "{path} {} {missing:?}",
            variables.is_true("path is search('srv') and item")?
        )))
    });
    assert_eq!(result, "/srv/{{ kept }}/logs true None");
    assert_contains(&x("xx: 1"), &["missing variable `x`"]);
}

#[test]
fn long_chain_of_terms_is_refused() {
    let chain = |term: &str, count| x(&format!("x: '{{{{ 1{} }}}}'", term.repeat(count)));

    assert_eq!(chain(" + 1", 999), "1000");
    for term in [" + 1", " | int", " or 1", "[0]"] {
        assert_contains(&chain(term, 50_000), &["more than the allowed 2000 terms"]);
    }
}
