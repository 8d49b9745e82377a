//! The values of variables. They cannot change, so hosts can share them. Their expressions are evaluated on first use.

use crate::error::{Result, Stop, check_item_count, invalid};
use crate::scope::{LazyMap, Scope};
use crate::values::{self, Dict, List, MAX_DEPTH, Missing, Omit, dict, is_list, is_map, list, lock, missing, none};
use crate::{MAX_ITEMS, ORDER_FIELD, Program, SyntaxError};
use minijinja::Value;
use minijinja::value::{Object, ObjectRepr};
use serde_json::Value as Json;
use std::sync::{Arc, OnceLock};

/// The value of a variable, or a part of it.
#[derive(Debug, Clone)]
pub enum Node {
    /// `None`, a boolean, a number or text.
    Scalar(Value),
    /// A list.
    List(Arc<[Self]>),
    /// A map, in the order of its keys.
    Map(Arc<[(Value, Self)]>),
    /// A text with `{{ … }}` that is not evaluated yet.
    Expression(Arc<Expression>),
    /// A map whose entries are below this path in the [`Scope`], such as `hostvars`.
    Lazy(Arc<[String]>),
    /// An undefined value, with its description.
    Undefined(Arc<str>),
    /// The value of `omit`.
    Omitted,
    /// A value that cannot be determined.
    Failed(Stop),
}

/// A text with `{{ … }}` in a variable.
#[derive(Debug)]
pub struct Expression {
    /// The text as it is written.
    pub text: String,
    /// The variable and the place, for messages: `` `port` at all.yml:3 ``.
    pub origin: String,
    /// The index of another host and its expression, which this one stands for.
    pub elsewhere: Option<(usize, Arc<Self>)>,
    program: OnceLock<std::result::Result<Program, SyntaxError>>,
}

impl Expression {
    /// Creates an expression. It is translated on its first use.
    pub const fn new(text: String, origin: String) -> Self {
        Self {
            text,
            origin,
            elsewhere: None,
            program: OnceLock::new(),
        }
    }

    /// Creates an expression that has the value of `original` on another host.
    pub fn on_host(host: usize, original: &Arc<Self>) -> Self {
        Self {
            elsewhere: Some((host, Arc::clone(original))),
            ..Self::new(original.text.clone(), original.origin.clone())
        }
    }

    /// Returns the translation.
    ///
    /// # Errors
    /// The text is invalid.
    pub fn program(&self) -> std::result::Result<&Program, &SyntaxError> {
        self.program.get_or_init(|| Program::of_variable(&self.text)).as_ref()
    }
}

impl Node {
    /// Creates a value that fails with a message.
    pub fn failed(message: impl Into<String>) -> Self {
        Self::Failed(Stop::Variable(message.into()))
    }

    /// Converts JSON, in which objects may record the order of their keys.
    pub fn from_json(json: &Json) -> Self {
        Self::from_json_with(json, &|_| None)
    }

    /// Converts JSON. `replace` can convert an object in another way.
    pub fn from_json_with(json: &Json, replace: &dyn Fn(&Json) -> Option<Self>) -> Self {
        let convert = |json| Self::from_json_with(json, replace);
        match json {
            Json::Array(items) => Self::List(items.iter().map(convert).collect()),
            Json::Object(map) => replace(json).unwrap_or_else(|| {
                let ordered = |key| Some((scalar(key), convert(map.get(&crate::ordered_json::key_text(key))?)));
                Self::Map(match map.get(ORDER_FIELD).and_then(Json::as_array) {
                    Some(keys) => keys.iter().filter_map(ordered).collect(),
                    None => map.iter().map(|(key, item)| (key.into(), convert(item))).collect(),
                })
            }),
            _ => Self::Scalar(scalar(json)),
        }
    }

    /// Calls `visit` for each expression in the value.
    pub fn visit_expressions<'n>(&'n self, visit: &mut dyn FnMut(&'n Arc<Expression>)) {
        match self {
            Self::Expression(expression) => visit(expression),
            Self::List(items) => items.iter().for_each(|item| item.visit_expressions(visit)),
            Self::Map(entries) => entries.iter().for_each(|(_, item)| item.visit_expressions(visit)),
            _ => {}
        }
    }

    /// Evaluates all expressions in the value. A part that fails stays in its place, because it may never be used.
    #[must_use]
    pub fn resolve(&self, scope: &dyn Scope) -> Self {
        self.resolve_within(scope, 0, &mut 0).unwrap_or_else(Self::Failed)
    }

    fn resolve_within(&self, scope: &dyn Scope, depth: usize, count: &mut usize) -> std::result::Result<Self, Stop> {
        *count += 1;
        if *count > MAX_ITEMS {
            return Err(Stop::too_many_items());
        }
        let mut below = |node: &Self| node.resolve_within(scope, depth + 1, count);
        Ok(match self {
            Self::Expression(expression) if depth > MAX_DEPTH => {
                return Err(Stop::Variable(format!("{} contains itself", expression.origin)));
            }
            Self::Expression(expression) => scope.evaluate(expression).resolve_within(scope, depth, count)?,
            Self::List(items) => Self::List(items.iter().map(below).collect::<std::result::Result<_, _>>()?),
            Self::Map(entries) => {
                let entries = entries.iter().map(|(key, item)| Ok((key.clone(), below(item)?)));
                Self::Map(entries.collect::<std::result::Result<_, _>>()?)
            }
            other => other.clone(),
        })
    }

    /// Returns the value for a template, which may change it. Nested lists, maps and expressions stay deferred.
    pub(crate) fn to_value(&self, scope: &Arc<dyn Scope>) -> Result<Value> {
        let defer = |node: &Self| match node {
            Self::Scalar(value) => value.clone(),
            _ => Value::from_object(Deferred {
                node: node.clone(),
                scope: Arc::clone(scope),
                value: OnceLock::new(),
            }),
        };
        Ok(match self {
            Self::Scalar(value) => value.clone(),
            Self::List(items) => list(items.iter().map(defer)),
            Self::Map(entries) => dict(entries.iter().map(|(key, item)| (key.clone(), defer(item)))),
            Self::Expression(expression) => scope.evaluate(expression).to_value(scope)?,
            Self::Lazy(path) => Value::from_object(LazyMap {
                scope: Arc::clone(scope),
                path: Arc::clone(path),
            }),
            Self::Undefined(description) => missing(description.to_string()),
            Self::Omitted => Value::from_object(Omit),
            Self::Failed(stop) => return Err(stop.clone().into()),
        })
    }

    /// Converts the value of a template. Its unused parts stay unevaluated.
    pub(crate) fn from_value(value: &Value) -> Result<Self> {
        Self::from_value_within(value, 0, &mut 0)
    }

    fn from_value_within(value: &Value, depth: usize, count: &mut usize) -> Result<Self> {
        *count += 1;
        check_item_count(*count)?;
        if depth > MAX_DEPTH {
            return Err(Stop::too_many_levels().into());
        }
        let mut below = |value: &Value| Self::from_value_within(value, depth + 1, count);
        if let Some(deferred) = value.downcast_object_ref::<Deferred>() {
            let used = deferred
                .value
                .get()
                .map(|value| Self::from_value_within(value, depth, count));
            return used.unwrap_or_else(|| Ok(deferred.node.clone()));
        }
        if let Some(map) = value.downcast_object_ref::<LazyMap>() {
            return Ok(Self::Lazy(Arc::clone(&map.path)));
        }
        Ok(match value.downcast_object_ref() {
            Some(Missing::Named(description)) => Self::Undefined(description.as_str().into()),
            Some(Missing::Blank) => Self::Scalar("".into()),
            None if value.is_undefined() => Self::Undefined("a value is undefined".into()),
            None if values::is_omitted(value) => Self::Omitted,
            None if is_list(value) => {
                let own = value
                    .downcast_object_ref::<List>()
                    .map(|list| lock(&list.items).clone());
                let items = own.map_or_else(|| values::items(value), Ok)?;
                Self::List(items.iter().map(below).collect::<Result<_>>()?)
            }
            None if is_map(value) => {
                let own = value
                    .downcast_object_ref::<Dict>()
                    .map(|dict| lock(&dict.entries).clone());
                let entries = own.map_or_else(|| values::entries(value), |own| Ok(Vec::from_iter(own)))?;
                let entries = entries.into_iter().map(|(key, item)| Ok((key, below(&item)?)));
                Self::Map(entries.collect::<Result<_>>()?)
            }
            None if value.as_object().is_none() || crate::large_integers::is_large(value) => {
                Self::Scalar(value.clone())
            }
            None => return Err(invalid("a variable cannot hold a function or macro")),
        })
    }
}

fn scalar(json: &Json) -> Value {
    match json {
        Json::Bool(truth) => Value::from(*truth),
        Json::Number(number) => number
            .as_i128()
            .map_or_else(|| number.as_f64().unwrap_or(f64::NAN).into(), values::integer),
        Json::String(text) => Value::from(text.as_str()),
        _ => none(),
    }
}

/// An item of a list or map that no operation has read yet.
#[derive(Debug)]
struct Deferred {
    node: Node,
    scope: Arc<dyn Scope>,
    value: OnceLock<Value>,
}

impl Object for Deferred {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }
}

/// Returns the value of a deferred item. Each read of an item must pass through this function.
pub(crate) fn force(item: Value) -> Result<Value> {
    let Some(deferred) = item.downcast_object_ref::<Deferred>() else {
        return Ok(item);
    };
    if let Some(value) = deferred.value.get() {
        return Ok(value.clone());
    }
    let value = deferred.node.to_value(&deferred.scope)?;
    Ok(deferred.value.get_or_init(|| value).clone())
}
