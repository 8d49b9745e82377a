//! Renders templates in Ansible's dialect.

use super::cache::render_cached;
use super::deferred;
use super::error::{StopReason, convert_render_error};
use super::inventory::{FieldReader, HostVariables};
use super::render::is_out_of_fuel;
use super::secret_guard::{PrintableSecret, RenderGuard};
use super::source::{SourceKey, absent, is_absent};
use super::{TemplateError, TemplateSource, custom_filters};
use crate::model::define::member_data::rejecting_member_data;
use crate::model::{AttributeError, Content, Error, HostView, Result};
use mesos_iac_jinja::{Answer, Context, LazyVariables, Program, Stop, is_host_variable};
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

const STACK_BYTES: usize = 16 << 20;

static PROGRAMS: LazyLock<Mutex<HashMap<SourceKey, Arc<Program>>>> = LazyLock::new(Mutex::default);

/// Converts a field of a template's struct to JSON. An `Option` without a value is undefined.
///
/// # Errors
/// The value can't be serialized.
pub fn ansible_value<T: Serialize + ?Sized>(field: &str, value: &T) -> Result<Json> {
    Ok(mesos_iac_jinja::to_ordered_json(value)
        .map_err(|error| Error::message(format!("cannot serialize field `{field}`: {error}")))?
        .unwrap_or_else(absent))
}

/// Converts the value of an attribute. An attribute that is not set is undefined, and so is each `None` in a struct.
pub(super) fn attribute_variable(value: Result<Json>) -> Result<Json> {
    fn remove_nulls(json: &mut Json) {
        match json {
            Json::Object(map) if PrintableSecret::from_json(&Json::Object(map.clone())).is_none() => {
                map.retain(|_, item| !item.is_null());
                map.values_mut().for_each(remove_nulls);
            }
            Json::Array(items) => items.iter_mut().for_each(remove_nulls),
            _ => {}
        }
    }
    match value {
        Ok(Json::Null) => Ok(absent()),
        Ok(mut json) => {
            remove_nulls(&mut json);
            Ok(json)
        }
        Err(Error::Attribute(error)) if matches!(*error, AttributeError::Unset { .. }) => Ok(absent()),
        Err(error) => Err(error),
    }
}

fn translate(source: &TemplateSource) -> std::result::Result<Arc<Program>, TemplateError> {
    let mut programs = PROGRAMS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(program) = programs.get(&source.key()) {
        return Ok(Arc::clone(program));
    }
    let program =
        Program::new(&source.templates().collect::<Vec<_>>()).map_err(|(template, error)| TemplateError::Render {
            template,
            line: Some(error.line),
            why: error.reason,
        })?;
    Ok(Arc::clone(programs.entry(source.key()).or_insert(Arc::new(program))))
}

/// Returns the variables that a template takes from its host, because `context` lacks them.
pub(super) fn host_variables(source: &TemplateSource, context: &[(&str, Json)]) -> Result<Vec<String>> {
    if !source.is_ansible() {
        return Ok(Vec::new());
    }
    let is_given = |name: &str| context.iter().any(|(given, value)| *given == name && !is_absent(value));
    let program = translate(source)?;
    Ok(program
        .variables()
        .filter(|name| is_host_variable(name) && !is_given(name))
        .map(ToOwned::to_owned)
        .collect())
}

/// Replaces each secret in a variable with its placeholder.
fn with_placeholders(json: &Json, guard: &Arc<RenderGuard>) -> Json {
    match (PrintableSecret::from_json(json), json) {
        (Some(secret), _) => guard.wrap_secret(secret).to_string().into(),
        (None, Json::Object(map)) => map
            .iter()
            .map(|(key, item)| (key.clone(), with_placeholders(item, guard)))
            .collect(),
        (None, Json::Array(items)) => items.iter().map(|item| with_placeholders(item, guard)).collect(),
        (None, _) => json.clone(),
    }
}

pub(super) fn render(
    source: &TemplateSource,
    context: &[(&'static str, Json)],
    guard: &Arc<RenderGuard>,
    lazy: Option<Arc<dyn LazyVariables>>,
) -> std::result::Result<Content, TemplateError> {
    let given = context.iter().filter(|(_, value)| !is_absent(value));
    let variables = given
        .map(|(name, value)| ((*name).to_owned(), with_placeholders(value, guard)))
        .collect();
    let mut context = Context::default();
    context.variables = variables;
    context.lazy = lazy;
    context.filters = custom_filters::of_template(source);
    context.on_print = Some(super::derived_secrets::record_printed);
    let text = mesos_iac_jinja::render(&*translate(source)?, context).map_err(|error| {
        let first: &(dyn std::error::Error + 'static) = &error;
        let stop =
            match std::iter::successors(Some(first), |error| error.source()).find_map(|cause| cause.downcast_ref()) {
                Some(Stop::Secret { operation, text }) => StopReason::Secret(format!(
                    "{operation} is applied to {}",
                    guard.describe_first_secret(text)
                )),
                Some(Stop::Limit(reason)) => StopReason::Limit(reason.clone()),
                None if is_out_of_fuel(&error) => {
                    StopReason::Limit("the template exceeds the limit of steps: check it for endless loops".to_owned())
                }
                None => return convert_render_error(source, &error),
            };
        stop.into_error(source, Some(&error))
    })?;
    guard
        .split_at_placeholders(&text)
        .map(|(content, _)| content)
        .map_err(|stop| stop.into_error(source, None))
}

/// A lookup that the rendering thread asks the thread of the definition to perform.
type Question = Box<dyn FnOnce(&HostVariables<'_>) + Send>;

#[derive(Debug)]
struct RemoteVariables {
    questions: Mutex<Option<Sender<Question>>>,
    guard: Arc<RenderGuard>,
}

impl RemoteVariables {
    fn ask<T: Send + 'static>(
        &self,
        path: &[String],
        look_up: fn(&HostVariables<'_>, &[&str]) -> Result<T>,
    ) -> std::result::Result<T, String> {
        let (path, (sender, answer)) = (path.to_vec(), channel());
        let question: Question = Box::new(move |variables| {
            let result = look_up(variables, &path.iter().map(String::as_str).collect::<Vec<_>>());
            sender.send(result.map_err(|error| error.to_string())).ok();
        });
        let questions = self.questions.lock().unwrap_or_else(PoisonError::into_inner).clone();
        questions.and_then(|questions| questions.send(question).ok());
        answer.recv().map_err(|error| error.to_string())?
    }
}

impl LazyVariables for RemoteVariables {
    #[expect(
        clippy::redundant_closure_for_method_calls,
        reason = "the method alone would fix the lifetime"
    )]
    fn get(&self, path: &[String]) -> std::result::Result<Answer, String> {
        Ok(match self.ask(path, |variables, path| variables.get(path))? {
            Answer::Value(json) => Answer::Value(with_placeholders(&json, &self.guard)),
            other => other,
        })
    }

    #[expect(
        clippy::redundant_closure_for_method_calls,
        reason = "the method alone would fix the lifetime"
    )]
    fn keys(&self, path: &[String]) -> std::result::Result<Vec<String>, String> {
        self.ask(path, |variables, path| variables.keys(path))
    }
}

/// Renders a template that may read the inventory, the attributes of other hosts, and facts.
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
    let needed = host_variables(source, context)?;
    if needed.is_empty() {
        return Ok(render_cached(source, context)?);
    }
    let variables = HostVariables { host: *host, field };
    if deferred::has_observed_values(context) && !needed.iter().any(|name| name == "hostvars") {
        // The host may have to render the template, and cannot look up anything then.
        let mut complete = context.to_vec();
        for name in needed {
            complete.push((deferred::intern(&name), variables.complete_value(&[&name])?));
        }
        return Ok(render_cached(source, &complete)?);
    }
    // The values of minijinja cannot borrow the cluster, and copying all of `hostvars` for each host would take
    // quadratic time. So another thread renders, and this one answers its lookups.
    let guard = Arc::new(RenderGuard::new(true));
    let (questions, asked) = channel::<Question>();
    let lazy = Arc::new(RemoteVariables {
        questions: Mutex::new(Some(questions)),
        guard: Arc::clone(&guard),
    });
    std::thread::scope(|scope| {
        let renderer = std::thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, || {
                let _open = HangUp(&lazy);
                render(source, context, &guard, Some(Arc::clone(&lazy) as _))
            });
        let renderer = renderer.map_err(|error| Error::message(format!("cannot start a thread: {error}")))?;
        asked.into_iter().for_each(|question| question(&variables));
        match renderer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
            Ok(content) if deferred::needs_values(source, context, &Ok(content.clone())) => {
                Err(deferred::cannot_defer(source).into())
            }
            rendered => Ok(rendered?),
        }
    })
}

/// Ends the questions of a rendering. A value that contains itself may keep the [`RemoteVariables`] alive forever.
struct HangUp<'a>(&'a RemoteVariables);

impl Drop for HangUp<'_> {
    fn drop(&mut self) {
        self.0.questions.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}
