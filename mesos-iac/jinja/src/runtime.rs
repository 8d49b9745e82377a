//! Renders translated templates, and provides the helper filters that they call.

use crate::arguments::Arguments;
use crate::error::{Result, Stop, check_item_count, check_text_size, invalid};
use crate::values::{
    self, Missing, Omit, check_defined, check_key, check_public, check_readable, dict, entries, is_missing, items,
    list, lock, missing, tuple,
};
use crate::variables::{LazyMap, LazyVariables, from_json, to_json};
use crate::{Options, SyntaxError, filters, functions, jinja_tests, methods, operators, spelling, translate};
use minijinja::{AutoEscape, Environment, State, Value};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

/// Maximum number of evaluation steps.
const MAX_STEPS: u64 = 50_000_000;

/// Budget for all texts and lists that the operations of one rendering create.
const MAX_CREATED_BYTES: usize = 1 << 30;

/// A filter of the user. It gets the value, followed by the arguments.
pub type CustomFilter = fn(&[Json]) -> std::result::Result<Json, String>;

/// A translated template with the templates that it includes.
#[derive(Debug)]
pub struct Program {
    /// Names and texts. The main template is the first.
    templates: Vec<(String, String)>,
    variables: BTreeSet<String>,
    /// Number of line breaks at the end of the main template.
    final_line_breaks: usize,
}

impl Program {
    /// Translates templates, given by name and text. The first is the main template.
    ///
    /// # Errors
    /// A template is invalid. The error has its name.
    pub fn new(templates: &[(&str, &str)]) -> std::result::Result<Self, (String, SyntaxError)> {
        let (main, text) = templates.first().copied().unwrap_or_default();
        let (options, body, first_line) = Options::split_from(text).map_err(|error| (main.to_owned(), error))?;
        let mut program = Self {
            templates: Vec::new(),
            variables: BTreeSet::new(),
            final_line_breaks: count_final_line_breaks(body),
        };
        let includes = templates.iter().skip(1).map(|(name, text)| (*name, *text, 1));
        for (name, text, line) in [(main, body, first_line)].into_iter().chain(includes) {
            let translation = translate(text, &options, line).map_err(|error| (name.to_owned(), error))?;
            let variables = translation.variables.into_iter().map(|usage| usage.name);
            program
                .variables
                .extend(variables.chain(translation.optional_variables));
            program.templates.push((name.to_owned(), translation.text));
        }
        Ok(program)
    }

    /// Returns the variables that the templates may read.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(String::as_str)
    }
}

/// The input of a rendering.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Context {
    /// Names and values of the variables.
    pub variables: Vec<(String, Json)>,
    /// The source of the variables that are not in `variables`.
    pub lazy: Option<Arc<dyn LazyVariables>>,
    /// Filters that add to or override the built-in ones.
    pub filters: Vec<(&'static str, CustomFilter)>,
    /// A function that gets each printed text.
    pub on_print: Option<fn(&str)>,
}

#[derive(Default)]
pub(crate) struct Runtime {
    custom_filters: Vec<(&'static str, CustomFilter)>,
    on_print: Option<fn(&str)>,
    created_bytes: AtomicUsize,
    printed_bytes: AtomicUsize,
    /// The last printed value that is not text, as it was printed.
    last_object: Mutex<Option<String>>,
    prints: AtomicUsize,
}

impl Runtime {
    pub(crate) fn filter(&self, name: &str, value: &Value, arguments: Arguments) -> Result<Value> {
        let result = match self.custom_filters.iter().find(|(known, _)| *known == name) {
            Some((_, filter)) => call_custom_filter(*filter, name, value, &arguments),
            None => {
                let filter = filters::find(name).ok_or_else(|| invalid(format!("unknown filter `{name}`")))?;
                filter.call(self, "filter", filters::short_name(name), value, arguments)
            }
        };
        self.account(result?)
    }

    pub(crate) fn test(&self, name: &str, value: &Value, arguments: Arguments) -> Result<Value> {
        let test = jinja_tests::find(name).ok_or_else(|| invalid(format!("unknown test `{name}`")))?;
        test.call(self, "test", filters::short_name(name), value, arguments)
    }

    /// Checks the size of the result of an operation.
    fn account(&self, result: Value) -> Result<Value> {
        let bytes = match result.as_str() {
            Some(text) => check_text_size(text.len()).map(|()| text.len())?,
            None if values::is_list(&result) => {
                let count = result.len().unwrap_or_default();
                check_item_count(count).map(|()| count)?
            }
            None => 0,
        };
        match self.created_bytes.fetch_add(bytes, Ordering::Relaxed) <= MAX_CREATED_BYTES {
            true => Ok(result),
            false => Err(Stop::Limit("the template computes more than the allowed 1 GiB of values".to_owned()).into()),
        }
    }

    fn spell(&self, value: &Value) -> Result<String> {
        let text = spelling::printed(value)?;
        if let Some(on_print) = self.on_print {
            on_print(&text);
        }
        Ok(text)
    }

    fn print(&self, value: &Value) -> Result<String> {
        let text = self.spell(value)?;
        check_text_size(self.printed_bytes.fetch_add(text.len(), Ordering::Relaxed) + text.len())?;
        self.prints.fetch_add(1, Ordering::Relaxed);
        *lock(&self.last_object) = value.as_str().is_none().then(|| text.clone());
        Ok(text)
    }

    fn method(&self, state: &mut State<'_, '_>, value: &Value, name: &str, arguments: Arguments) -> Result<Value> {
        match methods::call(self, state, value, name, &arguments) {
            Some(result) => self.account(result?),
            None if is_missing(value) => Ok(value.clone()),
            None if value.as_object().is_some() && !values::is_list(value) && !methods::is_dict(value) => {
                value.call_method(state, name, &arguments.for_minijinja())
            }
            None => Ok(missing(format!(
                "the `{}` has no method `{name}`",
                values::type_name(value)
            ))),
        }
    }
}

fn call_custom_filter(filter: CustomFilter, name: &str, value: &Value, arguments: &Arguments) -> Result<Value> {
    let mut converted = Vec::new();
    for argument in [value].into_iter().chain(&arguments.positional) {
        if is_missing(argument) {
            return Ok(argument.clone());
        }
        check_readable(argument, &format_args!("filter `{name}`"))?;
        converted.push(to_json(argument)?);
    }
    if !arguments.named.is_empty() {
        let named = dict(arguments.named.iter().cloned());
        check_readable(&named, &format_args!("filter `{name}`"))?;
        converted.push(to_json(&named)?);
    }
    filter(&converted)
        .map(|json| from_json(&json))
        .map_err(|reason| invalid(format!("filter `{name}`: {reason}")))
}

fn count_final_line_breaks(text: &str) -> usize {
    text.len() - text.trim_end_matches('\n').len()
}

/// Renders a template as Ansible's module `template` does.
///
/// # Errors
/// The template fails. If it inspects a secret or exceeds a limit, a source of the error is a [`Stop`].
pub fn render(program: &Program, context: Context) -> Result<String> {
    let mut variables: Vec<_> = context
        .variables
        .iter()
        .map(|(name, json)| (name.as_str(), from_json(json)))
        .collect();
    let lazy = context.lazy.map(|source| {
        Value::from_object(LazyMap {
            source,
            path: Vec::new(),
        })
    });
    let defaults = [
        ("ansible_managed", "Ansible managed".into()),
        ("omit", Value::from_object(Omit)),
    ];
    variables.splice(..0, defaults);
    let runtime = Arc::new(Runtime {
        custom_filters: context.filters,
        on_print: context.on_print,
        ..Runtime::default()
    });
    let mut environment = Environment::empty();
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_fuel(Some(MAX_STEPS));
    add_helpers(&mut environment, &runtime);
    environment.add_filter("_variable", move |value: Value, name: Value| -> Result<Value> {
        let value = match &lazy {
            Some(lazy) if value.is_undefined() => values::item(lazy, &name)?,
            _ if value.is_undefined() => value,
            _ => return Ok(value),
        };
        Ok(if is_missing(&value) {
            missing(format!("`{name}` is undefined"))
        } else {
            value
        })
    });
    for (name, text) in program.templates.iter().skip(1) {
        environment.add_template(name, text)?;
    }
    let (name, text) = &program.templates[0];
    let output = environment
        .template_from_named_str(name, text)?
        .render(Value::from_pairs(variables))?;
    // Ansible restores the template's final line breaks, unless the result is nothing or a single value that is no text.
    let is_text = match runtime.prints.load(Ordering::Relaxed) {
        0 => text.is_empty(),
        1 => lock(&runtime.last_object).is_none(),
        _ => true,
    };
    let lost = program
        .final_line_breaks
        .saturating_sub(count_final_line_breaks(&output));
    Ok(output + &"\n".repeat(if is_text { lost } else { 0 }))
}

fn collect_arguments(positional: &Value, named: &Value) -> Result<Arguments> {
    Ok(Arguments {
        positional: items(positional)?,
        named: entries(named)?
            .into_iter()
            .map(|(name, value)| (name.to_string(), value))
            .collect(),
    })
}

pub(crate) fn is_true(value: &Value) -> Result<bool> {
    check_defined(value)?;
    check_public(value, &"a condition").map(|()| value.is_true())
}

fn add_helpers(environment: &mut Environment<'_>, runtime: &Arc<Runtime>) {
    environment.add_filter("_blank", |_: Value| Value::from_object(Missing::Blank));
    environment.add_filter("_list", |value: Value| items(&value).map(list));
    environment.add_filter("_tuple", |value: Value| items(&value).map(tuple));
    environment.add_filter("_dict", |value: Value| -> Result<Value> {
        let items = items(&value)?;
        items.iter().step_by(2).try_for_each(check_key)?;
        Ok(dict(
            items.chunks_exact(2).map(|pair| (pair[0].clone(), pair[1].clone())),
        ))
    });
    environment.add_filter("_spread", |own: Value, more: Value| -> Result<Value> {
        Ok(match values::is_map(&own) {
            true => dict([entries(&own)?, entries(&more)?].concat()),
            false => list([items(&own)?, items(&more)?].concat()),
        })
    });
    environment.add_filter("_iterate", |value: Value| items(&value).map(list));
    let shared = Arc::clone(runtime);
    environment.add_filter("_text", move |value: Value| shared.spell(&value));
    environment.add_filter("_condition", |value: Value| is_true(&value).map(|_| value));
    environment.add_filter("_not", |value: Value| is_true(&value).map(|is_true| !is_true));
    environment.add_filter("_item", |value: Value, key: Value| values::item(&value, &key));
    environment.add_filter("_slice", |value: Value, bounds: Value| {
        operators::slice(&value, &items(&bounds)?)
    });
    environment.add_filter("_compare", |mut left: Value, rest: Value| -> Result<bool> {
        for pair in items(&rest)?.chunks_exact(2) {
            if !operators::compare(&left, values::as_text(&pair[0])?, &pair[1])? {
                return Ok(false);
            }
            left = pair[1].clone();
        }
        Ok(true)
    });
    environment.add_filter(
        "_call",
        |state: &mut State<'_, '_>, value: Value, positional: Value, named: Value| {
            check_defined(&value)?;
            value.call(state, &collect_arguments(&positional, &named)?.for_minijinja())
        },
    );
    let shared = Arc::clone(runtime);
    environment.add_filter("_print", move |value: Value| shared.print(&value));
    let shared = Arc::clone(runtime);
    environment.add_filter("_operate", move |one: Value, operator: &str, two: Value| {
        shared.account(operators::operate(&one, operator, &two)?)
    });
    let shared = Arc::clone(runtime);
    environment.add_filter(
        "_filter",
        move |value: Value, name: &str, positional: Value, named: Value| {
            shared.filter(name, &value, collect_arguments(&positional, &named)?)
        },
    );
    let shared = Arc::clone(runtime);
    environment.add_filter(
        "_test",
        move |value: Value, name: &str, positional: Value, named: Value| {
            shared.test(name, &value, collect_arguments(&positional, &named)?)
        },
    );
    let shared = Arc::clone(runtime);
    environment.add_filter(
        "_method",
        move |state: &mut State<'_, '_>, value: Value, name: &str, positional: Value, named: Value| {
            shared.method(state, &value, name, collect_arguments(&positional, &named)?)
        },
    );
    let shared = Arc::clone(runtime);
    environment.add_filter(
        "_function",
        move |state: &mut State<'_, '_>, name: &str, positional: Value, named: Value| {
            shared.account(functions::call(
                &shared,
                state,
                name,
                collect_arguments(&positional, &named)?,
            )?)
        },
    );
}

/// Splits the arguments of a filter or test of minijinja into the value and the further arguments.
fn split_arguments(all: &[Value]) -> Result<(Value, Arguments)> {
    let (positional, named) = match all {
        [positional @ .., named] if named.is_kwargs() => (positional, named.clone()),
        _ => (all, dict::<Value, Value>([])),
    };
    let (value, rest) = positional.split_first().ok_or_else(|| invalid("missing value"))?;
    Ok((value.clone(), collect_arguments(&list(rest.to_vec()), &named)?))
}

/// Converts an undefined result to an error, because plain minijinja would not recognize it.
fn defined(result: Value) -> Result<Value> {
    check_defined(&result).map(|()| result)
}

/// Applies a filter of this crate, or one of `custom_filters`, in a template of plain minijinja.
///
/// # Errors
/// The filter is unknown, or fails.
pub fn apply_filter(name: &str, custom_filters: &[(&'static str, CustomFilter)], arguments: &[Value]) -> Result<Value> {
    let (value, arguments) = split_arguments(arguments)?;
    let runtime = Runtime {
        custom_filters: custom_filters.to_vec(),
        ..Runtime::default()
    };
    defined(runtime.filter(name, &value, arguments)?)
}

/// Performs a test of this crate in a template of plain minijinja.
///
/// # Errors
/// The test is unknown, or fails.
pub fn perform_test(name: &str, arguments: &[Value]) -> Result<Value> {
    let (value, arguments) = split_arguments(arguments)?;
    defined(Runtime::default().test(name, &value, arguments)?)
}

/// Calls a Python method in a template of plain minijinja.
///
/// # Errors
/// The method is unknown, or fails.
pub fn call_method(state: &mut State<'_, '_>, value: &Value, name: &str, arguments: &[Value]) -> Result<Value> {
    let (value, arguments) = split_arguments(&[std::slice::from_ref(value), arguments].concat())?;
    let result = methods::call(&Runtime::default(), state, &value, name, &arguments);
    defined(result.unwrap_or_else(|| Err(minijinja::ErrorKind::UnknownMethod.into()))?)
}
