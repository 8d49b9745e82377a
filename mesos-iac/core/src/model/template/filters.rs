//! Wraps minijinja's filters, tests and functions, so that templates cannot inspect secrets.

use super::environment::GuardSlot;
use super::error::StopReason;
use super::limits::{MAX_ITEMS, filter_call_exceeds_limits, text_limit_message};
use super::secret_guard::RenderGuard;
use super::{TemplateSource, custom_filters};
use mesos_iac_jinja as jinja;
use minijinja::value::{Kwargs, Rest, ValueOrKwargs};
use minijinja::{Environment, Error, State, Value, filters, functions, tests};
use std::sync::LazyLock;

/// Filters that only select, count or concatenate the items of a list, without inspecting them. The list may contain
/// secrets, because a secret that passes through such a filter is still checked wherever it is used next.
const PASS_THROUGH_FILTERS: [&str; 21] = [
    "attr",
    "batch",
    "chain",
    "count",
    "d",
    "default",
    "first",
    "items",
    "join",
    "last",
    "length",
    "list",
    "map",
    "reject",
    "rejectattr",
    "reverse",
    "select",
    "selectattr",
    "slice",
    "zip",
    "dictsort",
];

/// Filters that compare items, optionally by an attribute.
const COMPARING_FILTERS: [&str; 5] = ["groupby", "max", "min", "sort", "unique"];

/// Filters and tests that only check whether a value is present, and can therefore accept secrets.
const PRESENCE_CHECKS: [&str; 5] = ["d", "default", "defined", "none", "undefined"];

/// A variable that no template can name. It exists if the template uses an `Option` without a value and without a
/// default, and is true if no other value is `none`. Those stay defined, because released files depend on that.
pub(super) const NONE_IS_UNDEFINED: &str = "none is undefined";

type NamedFunctions = Vec<(&'static str, Value)>;

macro_rules! named {
    ($($name:literal => $function:path),* $(,)?) => {
        LazyLock::new(|| vec![$(($name, Value::from_function($function))),*])
    };
}

static FILTERS: LazyLock<NamedFunctions> = named! {
    "abs" => filters::abs, "attr" => filters::attr, "batch" => filters::batch, "bool" => to_bool,
    "capitalize" => filters::capitalize, "chain" => filters::chain, "count" => filters::length, "d" => filters::default,
    "default" => filters::default, "dictsort" => filters::dictsort, "e" => filters::escape,
    "escape" => filters::escape, "first" => filters::first, "float" => filters::float, "format" => filters::format,
    "groupby" => filters::groupby, "indent" => filters::indent, "int" => filters::int, "items" => filters::items,
    "join" => filters::join, "last" => filters::last, "length" => filters::length, "lines" => filters::lines,
    "list" => filters::list, "lower" => filters::lower, "map" => filters::map, "max" => filters::max,
    "min" => filters::min, "pprint" => filters::pprint, "reject" => filters::reject,
    "rejectattr" => filters::rejectattr, "replace" => filters::replace, "reverse" => filters::reverse,
    "round" => filters::round, "safe" => filters::safe, "select" => filters::select,
    "selectattr" => filters::selectattr, "slice" => filters::slice, "sort" => filters::sort, "split" => filters::split,
    "string" => filters::string, "sum" => filters::sum, "title" => filters::title, "tojson" => filters::tojson,
    "trim" => filters::trim, "unique" => filters::unique, "upper" => filters::upper,
    "urlencode" => filters::urlencode, "zip" => filters::zip,
};

static JINJA_TESTS: LazyLock<NamedFunctions> = named! {
    "!=" => tests::is_ne, "<" => tests::is_lt, "<=" => tests::is_le, "==" => tests::is_eq, ">" => tests::is_gt,
    ">=" => tests::is_ge, "boolean" => tests::is_boolean, "defined" => tests::is_defined,
    "divisibleby" => tests::is_divisibleby, "endingwith" => tests::is_endingwith, "eq" => tests::is_eq,
    "equalto" => tests::is_eq, "escaped" => tests::is_safe, "even" => tests::is_even, "false" => tests::is_false,
    "filter" => tests::is_filter, "float" => tests::is_float, "ge" => tests::is_ge, "greaterthan" => tests::is_gt,
    "gt" => tests::is_gt, "in" => tests::is_in, "int" => tests::is_integer, "integer" => tests::is_integer,
    "iterable" => tests::is_iterable, "le" => tests::is_le, "lessthan" => tests::is_lt, "lower" => tests::is_lower,
    "lt" => tests::is_lt, "mapping" => tests::is_mapping, "ne" => tests::is_ne, "none" => tests::is_none,
    "number" => tests::is_number, "odd" => tests::is_odd, "safe" => tests::is_safe, "sameas" => tests::is_sameas,
    "sequence" => tests::is_sequence, "startingwith" => tests::is_startingwith, "string" => tests::is_string,
    "test" => tests::is_test, "true" => tests::is_true, "undefined" => tests::is_undefined,
    "upper" => tests::is_upper,
};

/// Adds minijinja's filters, tests and functions to `environment`. Omits the function `debug`, to leave that name free
/// for a template variable.
pub(super) fn add_built_ins(environment: &mut Environment<'_>, guard_slot: &GuardSlot) {
    for (name, filter) in FILTERS.iter() {
        let guard_slot = guard_slot.clone();
        let call_kind = move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let (guard, arguments) = (guard_slot.guard(), arguments.into_values());
            check_filter_call(&guard, name, state, &arguments)?;
            let arguments = hide_none(name, state, arguments)?;
            filter.call(state, &arguments)
        };
        environment.add_filter(*name, call_kind);
    }
    for (name, test) in JINJA_TESTS.iter() {
        let guard_slot = guard_slot.clone();
        let call_kind = move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let (guard, arguments) = (guard_slot.guard(), arguments.into_values());
            if !PRESENCE_CHECKS.contains(name)
                && let Some(secret) = arguments.iter().find_map(|value| guard.find_secret_in(value))
            {
                return Err(guard.stop(StopReason::Secret(format!("test `{name}` is applied to {secret}"))));
            }
            guard.check_namespace_size()?;
            let arguments = hide_none(name, state, arguments)?;
            test.call(state, &arguments)
        };
        environment.add_test(*name, call_kind);
    }
    environment.add_function("dict", functions::dict);
    let range_slot = guard_slot.clone();
    environment.add_function("range", move |state: &mut State<'_, '_>, arguments: Rest<Value>| {
        let range = Value::from_function(functions::range).call(state, &arguments)?;
        Ok::<_, Error>(range_slot.guard().wrap_list(range.try_iter()?.collect()))
    });
    let namespace_slot = guard_slot.clone();
    environment.add_function(
        "namespace",
        move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let namespace = Value::from_function(functions::namespace).call(state, &arguments.into_values())?;
            namespace_slot.guard().track_namespace(&namespace);
            Ok::<_, Error>(namespace)
        },
    );
}

/// Lets `default` and `is defined` take an `Option` without a value for an undefined variable.
fn hide_none(function: &str, state: &State<'_, '_>, mut arguments: Vec<Value>) -> Result<Vec<Value>, Error> {
    // `default(…, true)` replaces both.
    if matches!(function, "d" | "default" | "defined" | "undefined")
        && let [first] | [first, _] = &mut arguments[..]
        && first.is_none()
        && let Some(flag) = state.lookup(NONE_IS_UNDEFINED).filter(|flag| !flag.is_undefined())
    {
        if !flag.is_true() {
            let reason =
                format!("`{function}` is ambiguous beside an explicit `None`: write `is none` or `default(…, true)`");
            return Err(Error::new(minijinja::ErrorKind::InvalidOperation, reason));
        }
        *first = Value::UNDEFINED;
    }
    Ok(arguments)
}

/// Converts a value to a boolean. Text is true only if it is a word such as `yes`, as in Ansible.
fn to_bool(state: &State<'_, '_>, value: &Value) -> Result<bool, Error> {
    match value.as_str() {
        Some(_) => Ok(jinja::apply_filter("bool", &[], std::slice::from_ref(value))?.is_true()),
        None => filters::bool(state, value),
    }
}

/// Adds the user's filters, Python's methods, and the filters and tests of Ansible's dialect that minijinja lacks.
pub(super) fn add_extensions(environment: &mut Environment<'_>, guard_slot: &GuardSlot, source: &TemplateSource) {
    let custom = custom_filters::of_template(source);
    let lacks = |known: &NamedFunctions, name: &str| known.iter().all(|(known, _)| *known != name);
    let names = jinja::filter_names().filter(|name| lacks(&FILTERS, name));
    for name in names.chain(custom.iter().map(|(name, _)| *name)) {
        let (guard_slot, custom) = (guard_slot.clone(), custom.clone());
        environment.add_filter(name, move |arguments: Rest<ValueOrKwargs>| {
            let arguments = check_arguments(&guard_slot.guard(), "filter", name, arguments.into_values())?;
            match arguments.first().filter(|_| guard_slot.guard().has_sample_values) {
                Some(sample) => Ok(sample.clone()),
                None => jinja::apply_filter(name, &custom, &arguments),
            }
        });
    }
    for name in jinja::jinja_test_names().filter(|name| lacks(&JINJA_TESTS, name)) {
        let guard_slot = guard_slot.clone();
        environment.add_test(name, move |arguments: Rest<ValueOrKwargs>| {
            let arguments = check_arguments(&guard_slot.guard(), "test", name, arguments.into_values())?;
            if guard_slot.guard().has_sample_values {
                Ok(true.into())
            } else {
                jinja::perform_test(name, &arguments)
            }
        });
    }
    let guard_slot = guard_slot.clone();
    environment.set_unknown_method_callback(move |state, value, name, arguments| {
        let guard = guard_slot.guard();
        if guard.has_sample_values && jinja::is_method(name) && name != "items" {
            return Ok(value.clone());
        }
        let passes_on = ["get", "items", "keys", "values"].contains(&name) && guard.describe_if_secret(value).is_none();
        let inspected = arguments.iter().chain((!passes_on).then_some(value));
        check_arguments(&guard, "method", name, inspected.cloned().collect())?;
        jinja::call_method(state, value, name, arguments)
    });
}

/// Returns the arguments of a call, unless one of them contains a secret.
fn check_arguments(
    guard: &RenderGuard,
    category: &str,
    name: &str,
    arguments: Vec<Value>,
) -> Result<Vec<Value>, Error> {
    guard.check_namespace_size()?;
    match arguments.iter().find_map(|value| guard.find_secret_in(value)) {
        Some(secret) => Err(guard.stop(StopReason::Secret(format!(
            "{category} `{name}` is applied to {secret}"
        )))),
        None => Ok(arguments),
    }
}

/// Checks that a filter call neither inspects a secret nor exceeds a size limit.
///
/// # Errors
/// The filter would inspect a secret or exceed a limit.
fn check_filter_call(
    guard: &RenderGuard,
    name: &str,
    state: &mut State<'_, '_>,
    arguments: &[Value],
) -> Result<(), Error> {
    guard.check_namespace_size()?;
    if filter_call_exceeds_limits(name, arguments) {
        let reason = format!(
            "{} or {MAX_ITEMS} list items",
            text_limit_message(&format!("filter `{name}` processes"))
        );
        return Err(guard.stop(StopReason::Limit(reason)));
    }
    if let Some(secret) = find_inspected_secret(guard, name, state, arguments)? {
        return Err(guard.stop(StopReason::Secret(format!("filter `{name}` is applied to {secret}"))));
    }
    Ok(())
}

/// Returns a description of the secret that the filter would inspect, or `None` if the call is safe.
fn find_inspected_secret(
    guard: &RenderGuard,
    name: &str,
    state: &mut State<'_, '_>,
    arguments: &[Value],
) -> Result<Option<String>, Error> {
    let passes_on = PASS_THROUGH_FILTERS.contains(&name) && !(name == "dictsort" && sorts_by_value(arguments));
    if PRESENCE_CHECKS.contains(&name) {
        // These filters normally test only whether a value is present. But `default(…, true)` also tests whether the
        // value is true, which is not allowed for a secret. A secret object reports that misuse itself, but a plain
        // string cannot. So report a string here if it contains a secret.
        let text = arguments.first().filter(|value| value.as_str().is_some());
        return Ok(text.and_then(|text| guard.describe_if_secret(text)));
    }
    if passes_on {
        return Ok(arguments.iter().find_map(|value| guard.describe_if_secret(value)));
    }
    if COMPARING_FILTERS.contains(&name)
        && guard.holds_secrets()
        && let Some(attribute) = find_attribute_argument(arguments)
        && let Some(list) = arguments.first()
    {
        let mut secret = None;
        for part in attribute.split(',') {
            let by = Kwargs::from_iter([("attribute", Value::from(part.trim())), ("default", Value::from(()))]);
            let compared = state.apply_filter("map", &[list.clone(), Value::from(by)])?;
            secret = secret.or_else(|| guard.find_secret_in(&compared));
        }
        return Ok(secret);
    }
    Ok(arguments.iter().find_map(|value| guard.find_secret_in(value)))
}

fn find_attribute_argument(arguments: &[Value]) -> Option<String> {
    if let Some(attribute) = arguments.get(1).and_then(Value::as_str) {
        return Some(attribute.to_owned());
    }
    let named = Kwargs::try_from(arguments.last()?.clone()).ok()?;
    named.peek("attribute").ok()
}

fn sorts_by_value(arguments: &[Value]) -> bool {
    let named = arguments.last().and_then(|last| Kwargs::try_from(last.clone()).ok());
    named.is_some_and(|named| named.peek::<&str>("by").is_ok_and(|by| by == "value"))
}
