//! Lints for the declarations and values of attributes.

use crate::collect::CollectTree as _;
use crate::lint::{DEPRECATED_ATTRIBUTE, Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::{BUILT_INS, Origin, Value, registry};
use std::collections::BTreeSet;

/// Lint for an attribute that two crates declare, probably without knowing of each other.
pub static ATTRIBUTE_CLASH: Lint = Lint {
    name: "attribute-clash",
    level: Level::Warning,
    summary: "two crates declare an attribute of the same name",
    page: include_str!("../pages/attribute-clash.md"),
};

/// Lint for an attribute value that refers to another attribute in the syntax of templates.
pub static TEMPLATE_IN_ATTRIBUTE: Lint = Lint {
    name: "template-in-attribute",
    level: Level::Warning,
    summary: "the value of an attribute contains `{{ … }}`, which is not expanded",
    page: include_str!("../pages/template-in-attribute.md"),
};

lint_rule!(check_declarations => [&ATTRIBUTE_CLASH]);
lint_rule!(check_values => [&TEMPLATE_IN_ATTRIBUTE]);
lint_rule!(check_deprecations => [&DEPRECATED_ATTRIBUTE]);

fn check_deprecations(cx: &LintCx<'_>) {
    let (cluster, notes) = (cx.cluster(), registry::deprecations());
    let variables = cluster.variable_definitions();
    let mut former_names = cluster.former_names.clone();
    for variable in variables
        .iter()
        .filter(|it| registry::current_name(&it.name) != it.name)
    {
        former_names
            .entry(variable.name.clone())
            .or_insert_with(|| variable.at.to_string());
    }

    for (former, place) in former_names {
        let name = registry::current_name(&former);
        let finding = DEPRECATED_ATTRIBUTE.finding(format!("{place}: `{former}` is renamed to `{name}`"));
        cx.report(finding.hint(format!("write `{name}`")));
    }

    let report = |attribute: &str, place: &dyn std::fmt::Display| {
        let Some(note) = notes.get(attribute) else { return };
        let finding = DEPRECATED_ATTRIBUTE.finding(format!("{place}: `{attribute}` is deprecated"));
        cx.report(finding.hint(if note.is_empty() {
            "see the documentation of its role"
        } else {
            note
        }));
    };
    cluster.all_assignments().for_each(|one| report(&one.key, &one.origin));
    cluster
        .role_defaults()
        .values()
        .flatten()
        .for_each(|one| report(one.attribute, &one.at));
    variables.iter().for_each(|one| report(&one.name, &one.at));
}

fn check_declarations(cx: &LintCx<'_>) {
    for all in registry::attribute_declarations().chunk_by(|one, two| one.name == two.name) {
        let mut unaware = all.iter().filter(|spec| !spec.is_shared);
        let Some(first) = unaware.next() else { continue };
        let Some(second) = unaware.find(|spec| spec.crate_name() != first.crate_name()) else {
            continue;
        };
        let (name, one, two) = (&first.name, first.crate_name(), second.crate_name());
        let message =
            format!("the crates {one} and {two} both declare `{name}`, so setting it for one sets it for both");
        let finding = ATTRIBUTE_CLASH.finding(message).at("declared", first.at.clone());
        cx.report(finding.at("declared again", second.at.clone()).hint(
            "rename one with `#[attributes(prefix = \"…\")]`; if they are one setting, add `#[attr(shared = true)]` to one",
        ));
    }
}

fn check_values(cx: &LintCx<'_>) {
    let attributes = cx.cluster().attributes();
    // Other programs, such as Prometheus and Docker, have templates too. Report only the names that this program knows.
    let names = attributes.values().filter(|spec| !spec.is_own());
    let names = names.filter_map(|spec| spec.name.rsplit('.').next());
    let names: BTreeSet<String> = names.chain(BUILT_INS).map(|name| name.replace('-', "_")).collect_tree();
    let report = |key: &str, value: &Value, origin: &Origin| {
        let text = value.to_string();
        let is_end = |c: char| !c.is_ascii_alphanumeric() && c != '_';
        let expressions = text.split("{{").skip(1).filter(|rest| rest.contains("}}"));
        let mut variables = expressions.filter_map(|rest| rest.trim_start_matches(['-', ' ']).split(is_end).next());
        let Some(variable) = variables.find(|variable| names.contains(*variable)) else {
            return;
        };
        let message = format!("the value of `{key}` contains `{{{{ {variable} }}}}`, which stays as it is");
        let finding = match origin {
            Origin::Source(at) => TEMPLATE_IN_ATTRIBUTE.finding(message).at("set", at.clone()),
            Origin::Input(input) => TEMPLATE_IN_ATTRIBUTE.finding(format!("{input}: {message}")),
        };
        cx.report(
            finding.hint("compute the value: `#[attr(default_with = |host| Ok(format!(\"{}\", host.get(KEY)?)))]`"),
        );
    };
    for spec in attributes.values() {
        if let Some(default) = &spec.default {
            report(&spec.name, default, &Origin::Source(spec.at.clone()));
        }
    }
    for assignment in cx.cluster().all_assignments() {
        report(&assignment.key, &assignment.value, &assignment.origin);
    }
}
