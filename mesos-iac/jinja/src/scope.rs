//! The source of the variables and files of a rendering.

use crate::error::{Result, invalid};
use crate::node::{Expression, Node};
use minijinja::Value;
use minijinja::value::{Enumerator, Object};
use serde_json::Value as Json;
use std::fmt;
use std::sync::Arc;

/// A filter of the user that may capture values. It gets the value, followed by the arguments.
pub type SharedFilter = Arc<dyn Fn(&[Json]) -> std::result::Result<Json, String> + Send + Sync>;

/// Variables and files that are looked up only when a template reads them.
pub trait Scope: fmt::Debug + Send + Sync {
    /// Returns a variable, or an entry of a [`Node::Lazy`]. Returns `None` if there is none.
    fn get(&self, path: &[String]) -> Option<Node>;

    /// Returns the keys of a [`Node::Lazy`].
    ///
    /// # Errors
    /// The map cannot be listed.
    fn keys(&self, path: &[String]) -> std::result::Result<Vec<String>, String>;

    /// Evaluates an expression in a variable. The result is no expression, but its items may be.
    fn evaluate(&self, expression: &Arc<Expression>) -> Node;

    /// Returns the result of a lookup. Returns `None` if there is no such file.
    fn look_up(&self, lookup: FileLookup<'_>) -> Option<Node>;

    /// Returns a filter of the user.
    fn filter(&self, name: &str) -> Option<SharedFilter>;
}

/// A lookup that needs a file.
#[derive(Debug)]
pub enum FileLookup<'l> {
    /// The path of the file.
    Path(&'l str),
    /// The text of the file.
    Text(&'l str),
    /// The result of the template, which gets further variables.
    Template(&'l str, Vec<(String, Node)>),
}

/// The scope of a rendering whose variables are all given.
#[derive(Debug)]
pub(crate) struct EmptyScope;

impl Scope for EmptyScope {
    fn get(&self, _: &[String]) -> Option<Node> {
        None
    }

    fn keys(&self, _: &[String]) -> std::result::Result<Vec<String>, String> {
        Ok(Vec::new())
    }

    fn evaluate(&self, expression: &Arc<Expression>) -> Node {
        Node::failed(format!("cannot evaluate {} without a host", expression.origin))
    }

    fn look_up(&self, _: FileLookup<'_>) -> Option<Node> {
        None
    }

    fn filter(&self, _: &str) -> Option<SharedFilter> {
        None
    }
}

/// The value of a [`Node::Lazy`].
#[derive(Debug)]
pub(crate) struct LazyMap {
    pub(crate) scope: Arc<dyn Scope>,
    pub(crate) path: Arc<[String]>,
}

impl LazyMap {
    pub(crate) fn get(&self, key: &Value) -> Result<Option<Value>> {
        let Some(key) = key.as_str() else { return Ok(None) };
        let found = self.scope.get(&[&self.path[..], &[key.to_owned()]].concat());
        found.map(|node| node.to_value(&self.scope)).transpose()
    }

    pub(crate) fn keys(&self) -> Result<Vec<Value>> {
        let keys = self.scope.keys(&self.path).map_err(invalid)?;
        Ok(keys.into_iter().map(Value::from).collect())
    }
}

impl Object for LazyMap {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.get(key).unwrap_or_else(|error| Some(error.into()))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.keys().unwrap_or_default())
    }

    fn is_true(self: &Arc<Self>) -> bool {
        true
    }
}
