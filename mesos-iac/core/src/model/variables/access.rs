//! Reads variables from Rust.

use super::definitions::{Definition, Viewpoint};
use super::evaluation::{collecting_reads, lock, record};
use super::free_value::FreeValue;
use super::plays::Winner;
use super::reader::{Conversion, ConversionError, TextOrigin};
use super::scope::{Found, VariableScope};
use crate::model::define::member_data::rejecting_member_data;
use crate::model::template::{is_absent, serialize_variable, to_node};
use crate::model::{Code, Error, HostView, Origin, Problem, Problems, Result, nearest};
use crate::words::Location;
use mesos_iac_jinja::{Expression, Node, Scope as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// The variables of a host, as a template with `..` sees them. Created by [`HostView::variables`].
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// for site in cx.variables().evaluate::<Vec<FreeValue>>("{{ sites | dict2items }}")? {
///     let variables = cx.variables().role("nginx").with("item", &site);
///     if variables.is_true("item.value.enabled | default(true)")? {
///         let path: String = variables.evaluate("/etc/nginx/sites-enabled/{{ item.key }}")?;
///         cx.add(file(path).content(template!(source = "root {{ www_root }}/{{ item.key }};\n", .., item = site)));
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use = "call `.get(…)`, `.evaluate(…)` or `.is_true(…)`"]
pub struct Variables<'w> {
    host: HostView<'w>,
    role: Option<String>,
    given: Result<Vec<(String, Node)>>,
}

/// A value whose expressions are evaluated.
struct Evaluated {
    value: FreeValue,
    origin: TextOrigin,
}

/// A function that converts a value to the type `T`.
type Convert<'c, T> = &'c dyn Fn(&FreeValue, TextOrigin) -> std::result::Result<(T, Conversion), ConversionError>;

/// The name of a Rust type, and whether its values can contain secrets.
type Target = (&'static str, bool);

impl Evaluated {
    /// Evaluates a value. Returns `None` for `omit`.
    fn of(host: &HostView<'_>, scope: &VariableScope, find: impl FnOnce() -> Option<Node>) -> Result<Option<Self>> {
        let evaluate = || {
            let node = find()?.resolve(scope);
            (!matches!(node, Node::Omitted)).then(|| FreeValue::from_node(&node, scope))
        };
        let (value, reads) = rejecting_member_data(|| Ok(VariableScope::enter(host, || collecting_reads(evaluate))))?;
        record(reads);
        let origin = if reads.is_untrusted {
            TextOrigin::Untrusted
        } else {
            TextOrigin::Trusted
        };
        Ok(value.map(|value| Self { value, origin }))
    }

    fn convert<T>(
        &self,
        name: &str,
        definition: Option<&Definition>,
        target: Target,
        convert: Convert<'_, T>,
    ) -> Result<T> {
        match convert(&self.value, self.origin) {
            Ok((value, conversion)) => {
                definition.inspect(|definition| definition.uses.record_typed(target.0, conversion.skipped));
                Ok(value)
            }
            Err(error) => {
                let problem = Problem::new(Code::InvalidValue, error.describe(name, target.1));
                let place = definition.map(|definition| definition.place_of(&error.path));
                Err(Problems::from(place.into_iter().fold(problem, |problem, at| problem.at("found", at))).into())
            }
        }
    }
}

impl<'w> HostView<'w> {
    /// Returns the variables of the host: those that `Inventory::variable_files` has read, the
    /// attributes, the inventory and the facts.
    pub const fn variables(&self) -> Variables<'w> {
        Variables {
            host: *self,
            role: None,
            given: Ok(Vec::new()),
        }
    }

    /// Returns the definition of the variable that an attribute takes.
    pub(crate) fn variable_for(&self, attribute: &str) -> Option<&'w Definition> {
        Some(self.winner_for(attribute)?.definition)
    }

    /// Returns the definitions of a variable that the running code sees. The first overrides the others.
    #[cfg(feature = "controller")]
    pub(crate) fn definitions_of(&self, name: &str) -> Vec<&'w Definition> {
        let viewpoint = self.viewpoint(None, false);
        let winner = self.find_winner(name, &viewpoint).map(|winner| &**winner.definition);
        let fixed = self
            .host()
            .variables
            .iter()
            .flat_map(|all| all.all_of(name, &viewpoint));

        let others = fixed.filter(|other| winner.is_none_or(|winner| !std::ptr::eq(winner, *other)));
        winner.into_iter().chain(others).collect()
    }

    fn winner_for(&self, attribute: &str) -> Option<Winner<'w>> {
        let definitions = self.host().variables.as_ref()?;
        self.find_winner(definitions.variable_of(attribute), &self.viewpoint(None, false))
    }

    /// Returns whether an attribute has no value because its variable is `null`.
    pub(in crate::model) fn has_null_variable(&self, attribute: &str) -> bool {
        let is_null = |definition: &Definition| matches!(&definition.value, Node::Scalar(value) if value.is_none());
        match self.cluster().assignments(self.index(), attribute).last() {
            // An import names the file and the line.
            Some((_, assignment)) => matches!(&assignment.origin, Origin::Input(place) if !place.starts_with("--")),
            None => self.variable_for(attribute).is_some_and(is_null),
        }
    }

    /// Returns the value of the variable that an attribute takes, or `None` if there is none.
    pub(in crate::model) fn read_variable_for<T>(
        &self,
        attribute: &str,
        target: Target,
        convert: Convert<'_, T>,
    ) -> Result<Option<T>> {
        let (winner, reads) = collecting_reads(|| self.winner_for(attribute));
        record(reads);
        let Some(Winner { definition, value }) = winner else {
            return Ok(None);
        };
        let read = || {
            record(reads);
            value.or_else(|| Some(VariableScope::read(definition)))
        };
        let scope = VariableScope::of_host(self, None, None, Vec::new());
        let evaluated = Evaluated::of(self, &scope, read)?;
        evaluated
            .map(|value| value.convert(&definition.name, Some(definition), target, convert))
            .transpose()
    }
}

impl Variables<'_> {
    /// Reads the variables as a role of Ansible does, whose `defaults` and `vars` override those of other roles.
    /// `name` is the end of the role's path, such as `nginx`.
    pub fn role(mut self, name: impl Into<String>) -> Self {
        self.role = Some(name.into());
        self
    }

    /// Adds a value, such as the `item` of a loop. It overrides a variable, and is never evaluated.
    pub fn with<T: Serialize + ?Sized>(mut self, name: &str, value: &T) -> Self {
        self.given = self.given.and_then(|mut given| {
            let json = serialize_variable(name, value)?;
            given.extend((!is_absent(&json)).then(|| (name.to_owned(), to_node(&json))));
            Ok(given)
        });
        self
    }

    fn scope(&self) -> Result<VariableScope> {
        if let Some((name, definitions)) = self.role.as_ref().zip(self.host.host().variables.as_ref())
            && definitions.role(&Viewpoint::Role(name.clone())).is_none()
        {
            let known = definitions.class.roles.iter().map(|role| role.name.as_str());
            let problem = Problem::new(
                Code::UnknownName,
                format!("the host has no variables of the role `{name}`"),
            );
            return Err(Problems::from(problem.hint(nearest(name, known, "add them with `.role_for(…)`"))).into());
        }
        Ok(VariableScope::of_host(
            &self.host,
            self.role.as_deref(),
            None,
            self.given.clone()?,
        ))
    }

    /// Returns the value of a variable. An `Option` is `None` if no file has the variable.
    ///
    /// # Errors
    /// The variable is missing, cannot be evaluated, or does not fit the type.
    #[track_caller]
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        let (at, scope, mut definition) = (Location::caller(), self.scope()?, None);
        let find = || {
            scope.given(name).or_else(|| match scope.find(&self.host, name)? {
                Found::Definition(found) => Some(VariableScope::read(definition.insert(found))),
                Found::Value(value) => Some(value),
            })
        };
        if let Some(value) = Evaluated::of(&self.host, &scope, find)? {
            return value.convert(
                name,
                definition.as_deref(),
                (std::any::type_name::<T>(), false),
                &Conversion::run,
            );
        }
        let none = serde::de::value::UnitDeserializer::<serde::de::value::Error>::new();
        let is_option = std::any::type_name::<T>().starts_with("core::option::Option<");
        T::deserialize(none)
            .ok()
            .filter(|_| is_option)
            .ok_or_else(|| self.missing(name, at))
    }

    /// Returns the sorted names that the files define, for suggestions.
    pub(crate) fn names(&self) -> Vec<&str> {
        let definitions = self.host.host().variables.iter();
        let known = definitions.flat_map(|all| all.class.set.definitions.keys().chain(all.own.keys()));
        let mut known: Vec<&str> = known.map(String::as_str).collect();
        known.sort_unstable();
        known
    }

    fn missing(&self, name: &str, at: Location) -> Error {
        let hint = nearest(
            name,
            self.names().into_iter().filter(|known| *known != name),
            "set it for this host, or read it as an `Option`",
        );
        let problem = Problem::new(Code::UnsetAttribute, format!("missing variable `{name}`"));
        Problems::from(problem.at("used", at).hint(hint)).into()
    }

    /// Evaluates a text with `{{ … }}`, as if a variable had it. The text is a template, so pass data with
    /// [`Self::with`] instead of formatting it into the text.
    ///
    /// # Errors
    /// The text cannot be evaluated, or the result does not fit the type.
    #[track_caller]
    pub fn evaluate<T: DeserializeOwned>(&self, text: &str) -> Result<T> {
        self.evaluate_as(text, text)
    }

    /// Evaluates a condition, as in Ansible's `when`. It has no braces.
    ///
    /// # Errors
    /// The condition cannot be evaluated.
    #[track_caller]
    pub fn is_true(&self, condition: &str) -> Result<bool> {
        if condition.trim_start().starts_with("{{") {
            return Err(Error::message(format!(
                "invalid condition `{condition}`: write it without `{{{{ }}}}`"
            )));
        }
        self.evaluate_as(condition, &format!("{{{{ true if ({condition}) else false }}}}"))
    }

    #[track_caller]
    fn evaluate_as<T: DeserializeOwned>(&self, shown: &str, text: &str) -> Result<T> {
        let (scope, origin) = (self.scope()?, format!("the expression at {}", Location::caller()));
        let create = || Arc::new(Expression::new(text.to_owned(), origin.clone()));
        let expression = scope.0.memos.as_ref().map_or_else(create, |memos| {
            Arc::clone(
                lock(&memos.results.expressions)
                    .entry(format!("{origin} {text}"))
                    .or_insert_with(create),
            )
        });
        let value = Evaluated::of(&self.host, &scope, || Some(scope.evaluate(&expression)))?.unwrap_or(Evaluated {
            value: FreeValue::default(),
            origin: TextOrigin::Untrusted,
        });
        value.convert(shown, None, ("", false), &Conversion::run)
    }

    /// Returns a value with its expressions, for `explain`.
    #[cfg(feature = "controller")]
    pub(crate) fn show_written(&self, node: &Node) -> String {
        let scope = VariableScope::of_host(&self.host, None, None, Vec::new());
        FreeValue::from_node(node, &scope)
            .show()
            .unwrap_or_else(|reason| format!("({reason})"))
    }

    /// Returns the result of a value, for `explain`.
    #[cfg(feature = "controller")]
    pub(crate) fn show_evaluated(&self, node: &Node) -> String {
        let evaluated = self
            .scope()
            .and_then(|scope| Evaluated::of(&self.host, &scope, || Some(node.clone())));
        let shown = evaluated.map_err(|error| error.to_string()).and_then(|evaluated| {
            evaluated.map_or_else(|| Ok("(omitted)".to_owned()), |evaluated| evaluated.value.show())
        });
        shown.unwrap_or_else(|reason| format!("(cannot be evaluated: {reason})"))
    }

    /// Returns a variable before its expressions are evaluated.
    #[cfg(feature = "controller")]
    pub(crate) fn find(&self, name: &str) -> Option<Node> {
        let scope = self.scope().ok()?;
        VariableScope::enter(&self.host, || scope.get(&[name.to_owned()]))
    }
}
