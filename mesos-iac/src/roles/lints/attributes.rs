use super::finding;
use super::read::mesos::{Daemon, Setting, read_mesos};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::flags::find_closest_word;
use crate::roles::mesos::{AgentResource, Attributes, GrammarError, Resources, Value};
use std::collections::BTreeSet;

lints! {
    ATTRIBUTE_GRAMMAR = Error "attribute-grammar": "a Mesos agent has invalid attributes and doesn't start";
    ATTRIBUTE_SPACES = Warning "attribute-spaces": "an attribute value contains spaces, which the Mesos agent removes";
    ATTRIBUTE_GIVEN_TWICE = Warning "attribute-given-twice": "a Mesos agent has two values for one attribute";
    RESOURCE_GRAMMAR = Error "resource-grammar": "a Mesos agent has invalid resources and doesn't start";
    RESOURCE_NAME = Warning "resource-name": "a resource of a Mesos agent has a misspelled standard name";
}

lint_rule!(check_attributes_and_resources => [
    &ATTRIBUTE_GRAMMAR, &ATTRIBUTE_SPACES, &ATTRIBUTE_GIVEN_TWICE, &RESOURCE_GRAMMAR, &RESOURCE_NAME
]);

fn check_attributes_and_resources(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let Some(agent) = read_mesos(host, Daemon::Agent) else {
            continue;
        };
        let get_static = |flag| {
            agent
                .get(flag)
                .filter(|setting| !setting.is_dynamic() && !setting.value.starts_with("file://"))
        };
        if let Some(setting) = get_static("attributes") {
            check_attributes(cx, host, setting);
        }
        // Skip the value if it is JSON or the path of a JSON file, because `check_resources` handles only the text
        // format.
        if let Some(setting) =
            get_static("resources").filter(|setting| !setting.value.trim_start().starts_with(['[', '{', '/']))
        {
            check_resources(cx, host, setting);
        }
        if let Some(setting) = get_static("resources") {
            check_resource_names(cx, host, setting);
        }
    }
}

fn check_resource_names(cx: &LintCx<'_>, host: &LintHost<'_>, setting: &Setting<'_>) {
    const NAMES: [&str; 5] = ["cpus", "mem", "disk", "gpus", "ports"];
    let resources: Resources = setting.value.trim().parse().unwrap_or_default();
    for name in resources
        .iter()
        .map(AgentResource::name)
        .filter(|name| !NAMES.contains(name))
    {
        let standard = match name.to_lowercase().as_str() {
            "cpu" | "cores" | "vcpus" => Some("cpus"),
            "memory" | "ram" => Some("mem"),
            "tpus" | "npus" | "dpus" => None,
            _ => find_closest_word(name, &NAMES),
        };
        if let Some(standard) = standard {
            let message = format!(
                "`{name}` is a custom resource, not `{standard}` (set by {})",
                setting.source
            );
            cx.report(finding(&RESOURCE_NAME, host, setting.id, message).hint(format!("write `{standard}`")));
        }
    }
}

fn check_attributes(cx: &LintCx<'_>, host: &LintHost<'_>, setting: &Setting<'_>) {
    let mut names = BTreeSet::new();
    for item in setting.value.split([';', '\n']).filter(|item| !item.is_empty()) {
        let attributes: Attributes = match item.parse() {
            Ok(attributes) => attributes,
            Err(error) => {
                let message = format!("{error} (set by {})", setting.source);
                cx.report(finding(&ATTRIBUTE_GRAMMAR, host, setting.id, message).hint(
                    "write `name:value` pairs, separated by semicolons or line breaks; a value is a number, a range \
                     such as `[1-9]`, or text (allowed characters: letters, digits and `_/.-`)",
                ));
                continue;
            }
        };
        for (name, value) in attributes.iter() {
            if !names.insert(name.to_owned()) {
                let message = format!("attribute `{name}` has two values (set by {})", setting.source);
                cx.report(
                    finding(&ATTRIBUTE_GIVEN_TWICE, host, setting.id, message).hint("give each attribute one value"),
                );
            }
            let text = item.split_once(':').map_or("", |(_, text)| text.trim());
            if text.contains(' ') && matches!(value, Value::Text(_) | Value::Scalar(_)) {
                let message = format!(
                    "value `{text}` of attribute `{name}` contains spaces, and the Mesos agent reads it as `{value}` \
                     (set by {})",
                    setting.source
                );
                cx.report(
                    finding(&ATTRIBUTE_SPACES, host, setting.id, message)
                        .hint(format!("write the value without spaces: `{value}`")),
                );
            }
        }
    }
}

fn check_resources(cx: &LintCx<'_>, host: &LintHost<'_>, setting: &Setting<'_>) {
    let items = setting.value.split(';');
    let mut errors: Vec<GrammarError> = items.filter_map(|item| item.parse::<Resources>().err()).collect();
    // Parse the whole list only if each resource is valid on its own. Otherwise the same error would be reported twice.
    if errors.is_empty() {
        errors.extend(setting.value.parse::<Resources>().err());
    }
    for error in errors {
        let message = format!("{error} (set by {})", setting.source);
        cx.report(
            finding(&RESOURCE_GRAMMAR, host, setting.id, message).hint(
                "write `cpus:4;mem:8192;ports:[31000-32000]`, with an optional role after the name: `cpus(role):4`",
            ),
        );
    }
}
