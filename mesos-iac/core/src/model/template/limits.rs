//! Size limits for the output of a template and for the strings and lists that it uses.

use minijinja::Value;
use minijinja::value::{Kwargs, ValueKind};

pub(super) use mesos_iac_jinja::{MAX_ITEMS, MAX_TEXT_BYTES};

/// The budget in bytes for static text (the text outside tags) that a template prints repeatedly. The output of a `set`
/// block can't be measured while it grows, so [`compute_step_limit`] converts this budget to a limit on evaluation
/// steps.
const MAX_REPEATED_BYTES: usize = 1 << 30;

/// Returns the error message for exceeding [`MAX_TEXT_BYTES`]. `action` is the start of the message, such as
/// `the template prints`.
pub(super) fn text_limit_message(action: &str) -> String {
    format!("{action} more than the allowed {} MiB of text", MAX_TEXT_BYTES >> 20)
}

/// Returns the maximum number of evaluation steps (minijinja's fuel) for the templates in `texts`. The limit allows
/// several megabytes of output, but stops endless loops. One step can print a whole piece of static text, so templates
/// with long pieces get fewer steps.
pub(super) fn compute_step_limit<'t>(texts: impl Iterator<Item = &'t str>) -> u64 {
    let longest = texts.map(longest_static_text_length).max().unwrap_or_default();
    let steps = MAX_REPEATED_BYTES / longest.max(1);
    u64::try_from(steps.clamp(1_000_000, 50_000_000)).unwrap_or(u64::MAX)
}

fn longest_static_text_length(text: &str) -> usize {
    // Inside `{% raw %}`, the delimiters `{{` and `{%` are static text, so splitting at them would underestimate the
    // length. For such a template, use its whole length as an upper bound.
    if text.contains("endraw") {
        return text.len();
    }
    text.split("{{")
        .flat_map(|part| part.split("{%"))
        .map(str::len)
        .max()
        .unwrap_or_default()
}

/// Returns whether a filter's arguments or its result would exceed the size limits. The size of the result is
/// estimated, and the estimate may be too high.
pub(super) fn filter_call_exceeds_limits(filter: &str, arguments: &[Value]) -> bool {
    if arguments
        .iter()
        .any(|value| text_length(value) > MAX_TEXT_BYTES || count_items(value) > MAX_ITEMS)
    {
        return true;
    }
    let first = arguments.first();
    let length = first.map_or(0, text_length);
    let estimate = match filter {
        "indent" => {
            let lines = first.and_then(Value::as_str).map_or(1, |text| text.split('\n').count());
            lines
                .saturating_mul(number_argument(arguments, 1, "width").saturating_add(1))
                .saturating_add(length)
        }
        "replace" => {
            let from = string_argument(arguments, 1).unwrap_or_default();
            let to = string_argument(arguments, 2).unwrap_or_default();
            let times = first
                .and_then(Value::as_str)
                .map_or(0, |text| text.matches(from).count());
            times.saturating_mul(to.len()).saturating_add(length)
        }
        "join" => {
            let separator_length = string_argument(arguments, 1).map_or_else(
                || keyword_argument(arguments, "d").map_or(0, |d| text_length(&d)),
                str::len,
            );
            let list = first.and_then(|list| list.try_iter().ok());
            let texts = list.into_iter().flatten().take(MAX_ITEMS);
            texts.fold(0_usize, |sum, item| {
                sum.saturating_add(text_length(&item)).saturating_add(separator_length)
            })
        }
        "format" => estimate_formatted_length(arguments),
        "tojson" => number_argument(arguments, 1, "indent").saturating_mul(1 << 12),
        "batch" | "slice" => return number_argument(arguments, 1, "") > MAX_ITEMS,
        _ => return false,
    };
    estimate > MAX_TEXT_BYTES
}

/// Estimates the length of a formatted string as the sum of all widths, precisions and argument lengths.
fn estimate_formatted_length(arguments: &[Value]) -> usize {
    let format = string_argument(arguments, 0).unwrap_or_default();
    let widths = format
        .split(|c: char| !c.is_ascii_digit())
        .filter(|digits| !digits.is_empty())
        .map(|digits| digits.parse().unwrap_or(usize::MAX));
    let computed = format.contains('*');
    let values = arguments.iter().map(|value| match value.as_usize() {
        Some(width) if computed => width,
        _ => text_length(value),
    });
    widths.chain(values).fold(0, usize::saturating_add)
}

fn string_argument(arguments: &[Value], index: usize) -> Option<&str> {
    arguments.get(index)?.as_str()
}

/// Returns a numeric argument of a filter, passed either at position `index` or as the keyword `name`. Returns 0 if the
/// argument is missing or not a number.
fn number_argument(arguments: &[Value], index: usize, name: &str) -> usize {
    let value = arguments.get(index).and_then(Value::as_usize);
    value
        .or_else(|| keyword_argument(arguments, name)?.as_usize())
        .unwrap_or_default()
}

fn keyword_argument(arguments: &[Value], name: &str) -> Option<Value> {
    let named = Kwargs::try_from(arguments.last()?.clone()).ok()?;
    named.peek::<Option<Value>>(name).ok()?
}

/// Returns the length of a string or byte string in bytes, or 0 for other values.
pub(super) fn text_length(value: &Value) -> usize {
    match value.kind() {
        ValueKind::String | ValueKind::Bytes => value.as_bytes().map_or(0, <[u8]>::len),
        _ => 0,
    }
}

fn count_items(value: &Value) -> usize {
    match value.kind() {
        ValueKind::Seq | ValueKind::Iterable => value.len().unwrap_or_default(),
        _ => 0,
    }
}
