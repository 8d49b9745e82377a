//! Renders templates in Ansible's dialect.

use super::cache::{render_cached, unless_endless};
use super::deferred::{self, serializing_variable};
use super::error::{StopReason, convert_render_error, describe_cause};
use super::inventory::{FieldReader, HostVariables};
use super::marks::{describe_first_secret, to_content, to_node};
use super::render::is_out_of_fuel;
use super::source::{SourceKey, absent, absent_field, is_absent};
use super::{TemplateError, TemplateSource, custom_filters};
use crate::model::define::member_data::rejecting_member_data;
use crate::model::variables::VariableScope;
use crate::model::{AttributeError, Content, Error, HostView, Result};
use crate::sort::OrderBy as _;
use mesos_iac_jinja::{Node, Program, Scope as _, Stop, is_built_in_variable, is_host_variable};
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// The programs by their source and by the name of the template in it.
type Programs = HashMap<(SourceKey, &'static str), Arc<Program>>;

static PROGRAMS: LazyLock<Mutex<Programs>> = LazyLock::new(Mutex::default);

/// Converts a field of a template's struct to JSON. An `Option` without a value is undefined.
///
/// # Errors
/// The value can't be serialized.
pub fn ansible_value<T: Serialize + ?Sized>(field: &str, value: &T) -> Result<Json> {
    Ok(mesos_iac_jinja::to_ordered_json(value)
        .map_err(|error| Error::message(format!("cannot serialize field `{field}`: {error}")))?
        .unwrap_or_else(absent))
}

/// Converts a value that a role passes to a template or an expression.
pub(crate) fn serialize_variable<T: Serialize + ?Sized>(name: &str, value: &T) -> Result<Json> {
    serializing_variable(|| ansible_value(name, value))
}

/// The form in which a template gets the value of an attribute.
#[derive(Debug, Clone, Copy)]
pub enum JsonForm {
    /// The form of `serde_json`.
    Plain,
    /// Each `None` is undefined, and a free value keeps its order.
    Ansible,
}

impl JsonForm {
    pub(in crate::model) fn convert<T: Serialize>(self, value: &T) -> serde_json::Result<Json> {
        match self {
            Self::Plain => serde_json::to_value(value),
            Self::Ansible => mesos_iac_jinja::to_sorted_json(value).map(|json| json.unwrap_or_else(absent)),
        }
    }
}

/// Reads the value of an attribute. An attribute that is not set is undefined.
pub(super) fn attribute_variable(read: impl FnOnce(JsonForm) -> Result<Json>) -> Result<Json> {
    match read(JsonForm::Ansible) {
        Err(Error::Attribute(error)) if matches!(*error, AttributeError::Unset { .. }) => Ok(absent()),
        result => result,
    }
}

/// Returns the program of one of the templates of `source`, or `None` if there is no such template.
pub(in crate::model) fn embedded_program(
    source: &TemplateSource,
    name: &str,
) -> Option<std::result::Result<Arc<Program>, TemplateError>> {
    let find = |wanted: &str| source.templates().find(|(name, _)| *name == wanted);
    find(name).map(|(name, text)| {
        let mut programs = PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = programs.get(&(source.key(), name)) {
            return Ok(Arc::clone(program));
        }
        let program = Program::load(name, text, &mut |wanted| find(wanted).map(|(_, text)| text.to_owned()));
        let program = program.map_err(|(template, error)| TemplateError::Render {
            template,
            line: Some(error.line),
            why: error.reason,
        })?;
        Ok(Arc::clone(
            programs.entry((source.key(), name)).or_insert(Arc::new(program)),
        ))
    })
}

/// Returns the variables that a template takes from its host, because `context` lacks them.
pub(super) fn host_variables(source: &TemplateSource, context: &[(&str, Json)]) -> Vec<String> {
    if !source.is_ansible() {
        return Vec::new();
    }
    let is_given = |name: &str| context.iter().any(|(given, value)| *given == name && !is_absent(value));
    let mut names = Vec::new();
    // A lookup renders one of the other templates. Those that are only included may need the options of the first.
    let programs = source
        .templates()
        .filter_map(|(name, _)| embedded_program(source, name)?.ok());
    for program in programs {
        names.extend(
            program
                .variables()
                .filter(|name| is_host_variable(name) && !is_given(name))
                .map(ToOwned::to_owned),
        );
    }
    names.order();
    names.dedup();
    names
}

fn given_values(context: &[(&'static str, Json)]) -> Vec<(String, Node)> {
    let given = context.iter().filter(|(_, value)| !is_absent(value));
    given
        .map(|(name, value)| ((*name).to_owned(), to_node(value)))
        .collect()
}

/// Renders a template that has all its variables in `context`.
pub(super) fn render(
    source: &TemplateSource,
    context: &[(&'static str, Json)],
) -> std::result::Result<Content, TemplateError> {
    render_in(
        source,
        &VariableScope::of_fields(None, source, given_values(context), absent_field),
    )
}

fn render_in(source: &TemplateSource, scope: &VariableScope) -> std::result::Result<Content, TemplateError> {
    let text = scope.share(source, || {
        let program = embedded_program(source, source.name).transpose()?;
        let Some(program) = program else {
            return Ok(String::new());
        };
        let mut context = scope.context();
        context.filters = custom_filters::of_template(source);
        context.on_print = Some(super::derived_secrets::record_printed);
        mesos_iac_jinja::render(&program, context).map_err(|error| match stop_reason(&error) {
            Some(stop) => stop.into_error(source, Some(&error)),
            None => with_missing_variables(convert_render_error(source, &error), &error, &program, scope),
        })
    })?;
    to_content(&text).map_err(|reason| StopReason::Secret(reason).into_error(source, None))
}

fn stop_reason(error: &minijinja::Error) -> Option<StopReason> {
    Some(match Stop::of(error) {
        Some(Stop::Secret { operation, text }) => {
            let secret = describe_first_secret(text);
            let hint = if secret.contains("ansible-vault:") {
                "; if its key is no secret, list it in `.plain_text(…)`"
            } else {
                ""
            };
            StopReason::Secret(format!("{operation} is applied to {secret}{hint}"))
        }
        Some(Stop::Limit(reason)) => StopReason::Limit(reason.clone()),
        None if is_out_of_fuel(error) => {
            StopReason::Limit("the template exceeds the limit of steps: check it for endless loops".to_owned())
        }
        Some(Stop::Variable(_)) | None => return None,
    })
}

/// Returns the value of an expression that has failed. As in Ansible, `default` can replace an undefined one.
pub(in crate::model) fn describe_failure(error: &minijinja::Error) -> Node {
    match stop_reason(error) {
        Some(StopReason::Limit(reason)) => Node::Failed(Stop::Limit(reason)),
        Some(StopReason::Secret(reason) | StopReason::Unset(reason)) => Node::failed(reason),
        None if error.kind() == minijinja::ErrorKind::UndefinedError => {
            Node::Undefined(error.detail().unwrap_or("a value is undefined").into())
        }
        None => Node::failed(describe_cause(error)),
    }
}

/// Adds the other names that the template needs and no variable has, because a rendering stops at the first.
fn with_missing_variables(
    error: TemplateError,
    cause: &minijinja::Error,
    program: &Program,
    scope: &VariableScope,
) -> TemplateError {
    match error {
        TemplateError::Render {
            template,
            line,
            mut why,
        } if cause.kind() == minijinja::ErrorKind::UndefinedError && scope.has_all_variables() => {
            let required = program.required_variables().iter();
            let missing = required.filter(|(_, usage)| {
                !is_built_in_variable(&usage.name) && scope.get(std::slice::from_ref(&usage.name)).is_none()
            });
            let missing: Vec<_> = missing
                .map(|(template, usage)| format!("`{}` ({template}:{})", usage.name, usage.line))
                .collect();
            if missing.len() > usize::from(!why.contains("; in ")) {
                why = format!("{why}; no variable has these names: {}", missing.join(", "));
            }
            TemplateError::Render { template, line, why }
        }
        error => error,
    }
}

/// Renders a template that may read the variables of its host, the inventory, the attributes of other hosts, and facts.
pub(super) fn render_for_host(
    source: &TemplateSource,
    context: &[(&'static str, Json)],
    host: &HostView<'_>,
    field: FieldReader,
) -> Result<Content> {
    rejecting_member_data(|| render_with_lookups(source, context, host, field))
}

fn render_with_lookups(
    source: &TemplateSource,
    context: &[(&'static str, Json)],
    host: &HostView<'_>,
    field: FieldReader,
) -> Result<Content> {
    let scope = if let Some(role) = source.role_with_variables() {
        VariableScope::of_host(host, Some(role), Some(source), given_values(context))
    } else {
        let needed = host_variables(source, context);
        if needed.is_empty() {
            return Ok(render_cached(source, context)?);
        }
        if deferred::has_observed_values(context) && !needed.iter().any(|name| name == "hostvars") {
            // The host may have to render the template, and cannot look up anything then.
            let (variables, mut complete) = (HostVariables { host: *host, field }, context.to_vec());
            for name in needed {
                complete.push((deferred::intern(&name), variables.complete_value(&[&name])?));
            }
            return Ok(render_cached(source, &complete)?);
        }
        VariableScope::of_fields(Some(host), source, given_values(context), field)
    };
    match unless_endless(source, || VariableScope::enter(host, || render_in(source, &scope))) {
        Ok(content) if deferred::needs_values(source, context, &Ok(content.clone())) => {
            Err(deferred::cannot_defer(source).into())
        }
        rendered => Ok(rendered?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_text;

    #[test]
    fn damaged_template_causes_no_panic() {
        let samples = [
            r"größe {{ a.b[1:-1] | default('é\x41\u00e9\101\n') ~ 1.5e-3 if c is not none else {'k': (1,)} }}",
            "{% for k, (a, b) in x.items() if k not in y -%}\n{{ loop.index ** 2 }}{% else %}€{%+ endfor %}",
            "{% if a is divisibleby 3 %}{# é -#}{% elif not b or c %}{% raw %}{{ é{% endraw %}{% endif %}",
            "{% macro m(a, b=1) %}{{ caller() }}{% endmacro %}{% call m(*c, b=2) %}é{% endcall %}",
            "{% set a | trim %}é{% endset %}{% filter upper %}{% with b = 1, c = 2 %}{% endwith %}{% endfilter %}",
            "{% include ['a', 'b'] ignore missing %}{% from 'c' import d as e with context %}{{ q('file', 'f') }}",
            "#jinja2: variable_start_string: '«', variable_end_string: '»', lstrip_blocks: True\r\n «- a -» {# b #}",
        ];
        check_text(&samples, |text| Program::new(&[("main", text)]));
    }
}
