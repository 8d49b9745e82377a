//! Test values that replace secrets. Rendering with them reveals whether a template depends on the value of a secret.

use super::TemplateSource;
use minijinja::Value;
use std::collections::BTreeSet;

/// The maximum number of stand-ins (test values that replace a secret) of each type: string or number.
const MAX_STAND_INS: usize = 100;

/// Returns test strings to substitute for a secret, in order to detect whether the template compares the secret with
/// another string.
///
/// The result includes an empty string, a long string that sorts last, the strings in `context`, and the template's
/// string literals. If one literal starts or ends with another, the result also includes the rest. For example,
/// `'x' ~ secret == 'xy'` yields `y`.
pub(super) fn string_stand_ins(
    source: &TemplateSource,
    context: &[(&'static str, serde_json::Value)],
) -> BTreeSet<String> {
    let mut quoted = BTreeSet::new();
    for text in source.includes.iter().map(|(_, text)| *text).chain([source.text]) {
        quoted.extend(tag_contents(text).flat_map(string_literals));
    }
    let remainders = quoted.iter().flat_map(|text| {
        quoted
            .iter()
            .filter(|part| !part.is_empty())
            .flat_map(|part| [text.strip_prefix(part), text.strip_suffix(part)])
            .flatten()
    });
    let mut context_texts = BTreeSet::new();
    for (_, json) in context {
        collect_strings(json, &mut context_texts);
    }
    let mut stand_ins = BTreeSet::from([String::new(), "\u{10FFFD}".repeat(1 << 10)]);
    for text in quoted.iter().copied().chain(remainders).chain(context_texts) {
        if stand_ins.len() == MAX_STAND_INS {
            break;
        }
        stand_ins.insert(text.to_owned());
    }
    stand_ins
}

/// Returns test numbers to substitute for a secret, in order to detect whether the template compares the secret with a
/// number. Test strings would not reveal that.
///
/// The result includes `i64::MIN` and the integers in the template and in `context`. It also includes `0` and `1`,
/// which compare equal to `false` and `true`.
pub(super) fn numeric_stand_ins(source: &TemplateSource, context: &[(&'static str, serde_json::Value)]) -> Vec<Value> {
    let sources = source.includes.iter().map(|(_, text)| *text).chain([source.text]);
    let context: Vec<String> = context.iter().map(|(_, json)| json.to_string()).collect();
    let texts = sources.flat_map(tag_contents).chain(context.iter().map(String::as_str));
    let words = texts.flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric()));
    let mut numbers = BTreeSet::from([i64::MIN, 0, 1]);
    for number in words.filter_map(|word| word.parse().ok()) {
        if numbers.len() < MAX_STAND_INS {
            numbers.insert(number);
        }
    }
    numbers.into_iter().map(Value::from).collect()
}

/// Returns the content of all tags, `{{ … }}` and `{% … %}`.
pub(super) fn tag_contents(text: &str) -> impl Iterator<Item = &str> {
    let opened = text.split("{{").flat_map(|part| part.split("{%")).skip(1);
    opened.filter_map(|part| part.split("}}").next()?.split("%}").next())
}

fn string_literals(tag: &str) -> impl Iterator<Item = &str> {
    let between = |quote: char| tag.split(quote).skip(1).step_by(2);
    between('\'').chain(between('"'))
}

fn collect_strings<'j>(json: &'j serde_json::Value, strings: &mut BTreeSet<&'j str>) {
    match json {
        serde_json::Value::String(text) => {
            strings.insert(text);
        }
        serde_json::Value::Array(items) => items.iter().for_each(|item| collect_strings(item, strings)),
        serde_json::Value::Object(map) => {
            for (name, item) in map {
                strings.insert(name);
                collect_strings(item, strings);
            }
        }
        _ => {}
    }
}
