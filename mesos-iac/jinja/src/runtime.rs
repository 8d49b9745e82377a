//! Renders translated templates, and provides the helper filters that they call.

use crate::arguments::Arguments;
use crate::error::{Result, Stop, check_item_count, check_text_size, invalid};
use crate::node::{Node, force};
use crate::program::{Program, count_final_line_breaks};
use crate::scope::{EmptyScope, Scope};
use crate::values::{
    self, Missing, Omit, check_defined, check_key, check_public, check_readable, dict, entries, is_missing, items,
    list, literal_dict, literal_list, lock, missing, pass, tuple,
};
use crate::variables::{from_json, to_json};
use crate::{filters, functions, jinja_tests, methods, operators, secrets, spelling, yaml};
use minijinja::{AutoEscape, Environment, State, Value};
use serde_json::Value as Json;
use std::cell::Cell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex};

/// Maximum number of evaluation steps.
const MAX_STEPS: u64 = 50_000_000;

/// Size of the stack from which no further variable or lookup starts. minijinja limits only the depth of one template.
const MAX_STACK_BYTES: usize = 3 << 20;

thread_local! {
    /// The address of the stack in the outermost rendering.
    static STACK_START: Cell<usize> = const { Cell::new(0) };
    /// The steps of the variables and lookups that the outermost rendering has evaluated.
    static NESTED_STEPS: Cell<u64> = const { Cell::new(0) };
}

/// Budget for all texts and lists that the operations of one rendering create.
const MAX_CREATED_BYTES: usize = 1 << 30;

/// A filter of the user. It gets the value, followed by the arguments.
pub type CustomFilter = fn(&[Json]) -> std::result::Result<Json, String>;

/// The output for a value that keeps its type if the expression has no other output. It is a Unicode noncharacter.
const HELD: &str = "\u{10FFFE}";

// The helper filters belong to a compiled template, which all renderings share.
scoped_tls::scoped_thread_local!(static RUNTIME: Runtime);

/// The input of a rendering.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Context {
    /// Names and values of the variables.
    pub variables: Vec<(String, Json)>,
    /// The source of files, and of the variables that are not in `variables`.
    pub scope: Option<Arc<dyn Scope>>,
    /// Filters that add to or override the built-in ones.
    pub filters: Vec<(&'static str, CustomFilter)>,
    /// A function that gets each printed text.
    pub on_print: Option<fn(&str)>,
    /// Set if `indent` also indents the lines of the secrets within a longer text.
    pub indents_secrets: bool,
}

pub(crate) struct Runtime {
    pub(crate) scope: Arc<dyn Scope>,
    pub(crate) indents_secrets: bool,
    /// The variables that are given or have been read. A change to a list or map lasts until the rendering ends.
    variables: Mutex<HashMap<String, Value>>,
    custom_filters: Vec<(&'static str, CustomFilter)>,
    on_print: Option<fn(&str)>,
    created_bytes: AtomicUsize,
    printed_bytes: AtomicUsize,
    /// Set if the last printed value is not text.
    has_printed_object: AtomicBool,
    prints: AtomicUsize,
    /// The output of an expression. `None` while a file is rendered.
    output: Option<Mutex<Output>>,
}

#[derive(Default)]
struct Output {
    /// The value for which [`HELD`] stands.
    held: Option<Value>,
    values: usize,
}

impl Runtime {
    fn new(context: Context) -> Self {
        let variables = context.variables.into_iter();
        Self {
            scope: context.scope.unwrap_or_else(|| Arc::new(EmptyScope)),
            indents_secrets: context.indents_secrets,
            variables: Mutex::new(variables.map(|(name, json)| (name, from_json(&json))).collect()),
            custom_filters: context.filters,
            on_print: context.on_print,
            created_bytes: AtomicUsize::new(0),
            printed_bytes: AtomicUsize::new(0),
            has_printed_object: AtomicBool::new(false),
            prints: AtomicUsize::new(0),
            output: None,
        }
    }

    fn run(&self, program: &Program) -> Result<String> {
        let template = program.environment.get_template(&program.name)?;
        let stack = (&raw const template).addr();
        if !RUNTIME.is_set() {
            NESTED_STEPS.set(0);
            STACK_START.set(stack);
            return RUNTIME.set(self, || template.render(()));
        }
        if STACK_START.get().abs_diff(stack) > MAX_STACK_BYTES {
            let message = "macros, variables and lookups nest deeper than the allowed 3 MiB of stack";
            return Err(Stop::Limit(message.to_owned()).into());
        }
        if NESTED_STEPS.get() > MAX_STEPS {
            let message = "variables and lookups take more than the allowed 50 million steps together";
            return Err(Stop::Limit(message.to_owned()).into());
        }
        let captured = RUNTIME.set(self, || template.render_captured(()))?;
        let (steps, _) = captured.state().fuel_levels().unwrap_or_default();
        NESTED_STEPS.set(NESTED_STEPS.get() + steps);
        Ok(captured.into_output())
    }

    pub(crate) fn variable(&self, name: &str) -> Result<Value> {
        if let Some(value) = lock(&self.variables).get(name) {
            return Ok(value.clone());
        }
        let value = match (self.scope.get(&[name.to_owned()]), name) {
            (Some(node), _) => node.to_value(&self.scope)?,
            (None, "ansible_managed") => "Ansible managed".into(),
            (None, "omit") => Value::from_object(Omit),
            (None, _) => missing(format!("`{name}` is undefined")),
        };
        if value.as_object().is_some() {
            lock(&self.variables).insert(name.to_owned(), value.clone());
        }
        Ok(value)
    }

    pub(crate) fn filter(&self, name: &str, value: &Value, arguments: Arguments) -> Result<Value> {
        let result = if let Some((_, filter)) = self.custom_filters.iter().find(|(known, _)| *known == name) {
            call_custom_filter(filter, name, value, &arguments)
        } else if let Some(filter) = self.scope.filter(name) {
            call_custom_filter(&*filter, name, value, &arguments)
        } else {
            let hint = match filters::short_name(name) {
                "password_hash" => crate::PASSWORD_HASH_HINT,
                _ => "write it in Rust, and add it to the variable files with `.filter(…)`",
            };
            let filter = filters::find(name).ok_or_else(|| invalid(format!("unknown filter `{name}`: {hint}")))?;
            let name = filters::short_name(name);
            match filter.call(self, "filter", name, value, arguments.clone()) {
                Err(error) if matches!(Stop::of(&error), Some(Stop::Secret { .. })) => {
                    secrets::derive(name, value, &arguments)?.ok_or(error)
                }
                result => result,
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
        self.has_printed_object
            .store(value.as_str().is_none(), Ordering::Relaxed);
        Ok(text)
    }

    /// Prints a value that becomes a part of the output.
    fn output(&self, value: &Value) -> Result<String> {
        let Some(output) = &self.output else {
            return self.print(value);
        };
        let mut output = lock(output);
        output.values += usize::from(!value.is_none());
        if output.values == 1 && !value.is_none() && (value.as_str().is_none() || yaml::is_marked_date(value)) {
            output.held = Some(value.clone());
            return Ok(HELD.to_owned());
        }
        drop(output);
        self.print(value)
    }

    fn method(&self, state: &mut State<'_, '_>, value: &Value, name: &str, arguments: Arguments) -> Result<Value> {
        match methods::call(self, state, value, name, &arguments) {
            Some(result) if values::is_literal(value) => self.account(pass(&as_literal(force(result?)?, name)?)?),
            Some(result) => self.account(force(result?)?),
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

/// Marks the new list or map of a method as literal, so that [`pass`] also copies its items.
fn as_literal(result: Value, method: &str) -> Result<Value> {
    Ok(match method {
        "copy" if values::is_map(&result) => literal_dict(entries(&result)?.into_iter().collect()),
        "copy" | "items" | "values" => literal_list(items(&result)?),
        _ => result,
    })
}

fn call_custom_filter(
    filter: &dyn Fn(&[Json]) -> std::result::Result<Json, String>,
    name: &str,
    value: &Value,
    arguments: &Arguments,
) -> Result<Value> {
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

/// Renders a template as Ansible's module `template` does.
///
/// # Errors
/// The template fails. If it inspects a secret or exceeds a limit, a source of the error is a [`Stop`].
pub fn render(program: &Program, context: Context) -> Result<String> {
    let runtime = Runtime::new(context);
    let output = runtime.run(program)?;
    // Ansible restores the template's final line breaks, unless the result is nothing or a single value that is no text.
    let is_text = match runtime.prints.load(Ordering::Relaxed) {
        0 => program.is_empty,
        1 => !runtime.has_printed_object.load(Ordering::Relaxed),
        _ => true,
    };
    Ok(if is_text {
        with_final_line_breaks(output, program)
    } else {
        output
    })
}

/// Evaluates a template as Ansible evaluates a variable: if the output is a single value, that value keeps its type.
///
/// # Errors
/// The same as for [`render`].
pub fn evaluate(program: &Program, context: Context) -> Result<Node> {
    let mut runtime = Runtime::new(context);
    runtime.output = Some(Mutex::default());
    let text = runtime.run(program)?;
    let output = runtime.output.as_ref().map(|output| std::mem::take(&mut *lock(output)));
    let text = match output.unwrap_or_default() {
        Output {
            held: Some(value),
            values: 1,
        } if text == HELD => return Node::from_value(&value),
        Output { held: Some(value), .. } => text.replacen(HELD, &runtime.print(&value)?, 1),
        Output { values: 0, .. } if text.is_empty() && !program.is_blank => return Ok(Node::Scalar(values::none())),
        Output { values: 1, .. } => return Ok(Node::Scalar(with_final_line_breaks(text, program).into())),
        Output { .. } => text,
    };
    Ok(Node::Scalar(secrets::joined(with_final_line_breaks(text, program))))
}

fn with_final_line_breaks(output: String, program: &Program) -> String {
    let lost = program
        .final_line_breaks
        .saturating_sub(count_final_line_breaks(&output) + usize::from(secrets::ends_with_yaml(&output)));
    output + &"\n".repeat(lost)
}

fn collect_arguments(positional: &Value, named: &Value) -> Result<Arguments> {
    Ok(Arguments {
        positional: items(positional)?.iter().map(pass).collect::<Result<_>>()?,
        named: entries(named)?
            .into_iter()
            .map(|(name, value)| Ok((name.to_string(), pass(&value)?)))
            .collect::<Result<_>>()?,
    })
}

pub(crate) fn is_true(value: &Value) -> Result<bool> {
    check_defined(value)?;
    if secrets::is_filled(value) {
        return Ok(true);
    }
    check_public(value, &"a condition").map(|()| value.is_true())
}

/// Returns an environment with the helper filters.
pub(crate) fn environment() -> Environment<'static> {
    static EMPTY: LazyLock<Environment<'static>> = LazyLock::new(|| {
        let mut environment = Environment::empty();
        environment.set_auto_escape_callback(|_| AutoEscape::None);
        environment.set_fuel(Some(MAX_STEPS));
        add_helpers(&mut environment);
        environment
    });
    EMPTY.clone()
}

fn add_helpers(environment: &mut Environment<'_>) {
    environment.add_filter("_variable", |value: Value, name: &str| match value.is_undefined() {
        true => RUNTIME.with(|runtime| runtime.variable(name)),
        false => force(value),
    });
    environment.add_filter("_pass", |value: Value| pass(&value));
    environment.add_filter("_blank", |_: Value| Value::from_object(Missing::Blank));
    environment.add_filter("_list", |value: Value| items(&value).map(literal_list));
    environment.add_filter("_tuple", |value: Value| items(&value).map(tuple));
    environment.add_filter("_dict", |value: Value| -> Result<Value> {
        let items = items(&value)?;
        items.iter().step_by(2).try_for_each(check_key)?;
        Ok(literal_dict(
            items
                .chunks_exact(2)
                .map(|pair| (pair[0].clone(), pair[1].clone()))
                .collect(),
        ))
    });
    environment.add_filter("_spread", |own: Value, more: Value| -> Result<Value> {
        Ok(match values::is_map(&own) {
            true => dict([entries(&own)?, entries(&more)?].concat()),
            false => list([items(&own)?, items(&more)?].concat()),
        })
    });
    environment.add_filter("_iterate", |value: Value| items(&value).map(list));
    environment.add_filter("_text", |value: Value| RUNTIME.with(|runtime| runtime.spell(&value)));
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
    environment.add_filter("_print", |value: Value| RUNTIME.with(|runtime| runtime.print(&value)));
    environment.add_filter("_output", |value: Value| RUNTIME.with(|runtime| runtime.output(&value)));
    environment.add_filter("_operate", |one: Value, operator: &str, two: Value| {
        RUNTIME.with(|runtime| runtime.account(operators::operate(&one, operator, &two)?))
    });
    environment.add_filter(
        "_filter",
        |value: Value, name: &str, positional: Value, named: Value| {
            RUNTIME.with(|runtime| runtime.filter(name, &pass(&value)?, collect_arguments(&positional, &named)?))
        },
    );
    environment.add_filter("_test", |value: Value, name: &str, positional: Value, named: Value| {
        RUNTIME.with(|runtime| runtime.test(name, &value, collect_arguments(&positional, &named)?))
    });
    environment.add_filter(
        "_method",
        |state: &mut State<'_, '_>, value: Value, name: &str, positional: Value, named: Value| {
            RUNTIME.with(|runtime| runtime.method(state, &value, name, collect_arguments(&positional, &named)?))
        },
    );
    environment.add_filter(
        "_function",
        |state: &mut State<'_, '_>, name: &str, positional: Value, named: Value| {
            let arguments = collect_arguments(&positional, &named)?;
            RUNTIME.with(|runtime| runtime.account(functions::call(runtime, state, name, arguments)?))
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
    let runtime = Runtime::new(Context {
        filters: custom_filters.to_vec(),
        ..Context::default()
    });
    defined(runtime.filter(name, &value, arguments)?)
}

/// Performs a test of this crate in a template of plain minijinja.
///
/// # Errors
/// The test is unknown, or fails.
pub fn perform_test(name: &str, arguments: &[Value]) -> Result<Value> {
    let (value, arguments) = split_arguments(arguments)?;
    defined(Runtime::new(Context::default()).test(name, &value, arguments)?)
}

/// Calls a Python method in a template of plain minijinja.
///
/// # Errors
/// The method is unknown, or fails.
pub fn call_method(state: &mut State<'_, '_>, value: &Value, name: &str, arguments: &[Value]) -> Result<Value> {
    let (value, arguments) = split_arguments(&[std::slice::from_ref(value), arguments].concat())?;
    let result = methods::call(&Runtime::new(Context::default()), state, &value, name, &arguments);
    defined(result.unwrap_or_else(|| Err(minijinja::ErrorKind::UnknownMethod.into()))?)
}
