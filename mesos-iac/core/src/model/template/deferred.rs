//! Templates that compute with observed values. The host renders them, because only the host knows these values.

use super::ansible::host_variables;
use super::derived_secrets::{lines_in, recording_printed_lines};
use super::render::render;
use super::secret_guard::{PrintableSecret, without_order};
use super::source::is_absent;
use super::{AttributeTemplate, FILTER_OWNER, Template, TemplateError, TemplateSource, absent_field};
use crate::model::{Content, Error, HostView, ReadSystem, Result, SecretForm, hex};
use crate::words::secret::{OBSERVED_VALUE_PREFIX, OWN_FIELDS};
use crate::words::{SecretSource, SecretText, ValueRef};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};
use std::cell::Cell;
use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::hash::Hash;
use std::sync::{LazyLock, Mutex, PoisonError};

/// The only key of an object around an observed value that is JSON, such as a number or a list.
pub(crate) const PARSED_FIELD: &str = "mesos_iac.parsed";

type Variables = Vec<(&'static str, Json)>;

thread_local! {
    static IS_SERIALIZING_VARIABLE: Cell<bool> = const { Cell::new(false) };
}

/// Serializes the variable of a template. Only there does an observed value carry its type, so that digests stay.
pub(super) fn serializing_variable<T>(serialize: impl FnOnce() -> T) -> T {
    let outer = IS_SERIALIZING_VARIABLE.replace(true);
    let result = serialize();
    IS_SERIALIZING_VARIABLE.set(outer);
    result
}

pub(crate) fn is_serializing_variable() -> bool {
    IS_SERIALIZING_VARIABLE.get()
}

/// Returns a copy of `value` that lives as long as the program. Equal values share one copy.
fn intern_in<T: Eq + Hash + ?Sized>(known: &Mutex<HashSet<&'static T>>, value: &T) -> &'static T
where
    for<'a> Box<T>: From<&'a T>,
{
    let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
    let copy = known.get(value).copied().unwrap_or_else(|| Box::leak(value.into()));
    known.insert(copy);
    copy
}

pub(super) fn intern(text: &str) -> &'static str {
    static TEXTS: LazyLock<Mutex<HashSet<&'static str>>> = LazyLock::new(Mutex::default);
    intern_in(&TEXTS, text)
}

/// A template with its variables, which is rendered later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeferredTemplate {
    name: String,
    text: String,
    includes: Vec<(String, String)>,
    variables: Vec<(String, Json)>,
    /// The formats for which the result is escaped.
    pub(crate) forms: Vec<SecretForm>,
    /// The template, until the declaration is built, if it reads attributes or variables of its host.
    #[serde(skip)]
    awaits_host: Option<AwaitingHost>,
}

#[derive(Debug, Clone)]
struct AwaitingHost(AttributeTemplate);

impl PartialEq for AwaitingHost {
    fn eq(&self, other: &Self) -> bool {
        (self.0.source, self.0.fields) == (other.0.source, other.0.fields)
    }
}

impl Eq for AwaitingHost {}

impl DeferredTemplate {
    fn new(source: &TemplateSource, context: &[(&'static str, Json)]) -> Self {
        let mut variables: Vec<_> = context
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.clone()))
            .collect();
        // The catalog finds secrets and observed values by their plain form.
        variables.iter_mut().for_each(|(_, value)| {
            visit_secrets(value, &mut |json, _| {
                json.as_object_mut().into_iter().for_each(without_order);
            });
        });
        Self {
            name: source.name.to_owned(),
            text: source.text.to_owned(),
            includes: source
                .includes
                .iter()
                .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
                .collect(),
            variables,
            forms: Vec::new(),
            awaits_host: None,
        }
    }

    /// Keeps a template with the values that it gets, until [`Self::complete`] has its host.
    pub(crate) fn awaiting_host(template: AttributeTemplate, values: &[(&'static str, Json)]) -> Self {
        Self {
            awaits_host: Some(AwaitingHost(template)),
            ..Self::new(&template.source, values)
        }
    }

    /// Renders the struct of a template, unless it needs the host that it is declared for.
    pub(crate) fn render_struct<T: Template>(template: &T) -> Result<Content> {
        if T::SOURCE.is_ansible() {
            let context = serializing_variable(|| template.context())?;
            if !host_variables(&T::SOURCE, &context).is_empty() {
                let template = AttributeTemplate {
                    source: T::SOURCE,
                    fields: &[],
                    field: absent_field,
                };
                return Ok(Self::awaiting_host(template, &context).into());
            }
        }
        template.render()
    }

    /// Renders a result of [`Self::awaiting_host`].
    pub(crate) fn complete(&self, host: &HostView<'_>) -> Option<Result<Content>> {
        let AwaitingHost(template) = self.awaits_host.as_ref()?;
        Some(template.render_with(host, &self.context()))
    }

    fn source(&self) -> TemplateSource {
        type Includes = &'static [(&'static str, &'static str)];
        static INCLUDES: LazyLock<Mutex<HashSet<Includes>>> = LazyLock::new(Mutex::default);
        let includes: Vec<_> = self
            .includes
            .iter()
            .map(|(name, text)| (intern(name), intern(text)))
            .collect();
        TemplateSource {
            name: intern(&self.name),
            text: intern(&self.text),
            includes: intern_in(&INCLUDES, &includes[..]),
        }
    }

    fn context(&self) -> Variables {
        self.variables
            .iter()
            .map(|(name, value)| (intern(name), value.clone()))
            .collect()
    }

    fn sources(&self) -> BTreeSet<SecretSource> {
        sources_in(&self.context())
    }

    pub(crate) fn is_secret(&self) -> bool {
        self.sources().iter().any(SecretSource::is_secret)
    }

    pub(crate) fn observed_values(&self) -> Vec<ValueRef> {
        self.sources()
            .iter()
            .filter_map(SecretSource::as_observed_value)
            .cloned()
            .collect()
    }

    fn digest(&self) -> String {
        hex(&Sha256::digest(serde_json::to_vec(self).unwrap_or_default()))
    }

    /// Returns the templates in a serialized resource.
    pub(crate) fn all_in(json: &Json) -> Vec<Self> {
        match json {
            Json::Object(map) => match map.get("includes").and_then(|_| Self::deserialize(json).ok()) {
                Some(template) => vec![template],
                None => map.values().flat_map(Self::all_in).collect(),
            },
            Json::Array(items) => items.iter().flat_map(Self::all_in).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the texts that the template computes from secret values, as the lines of one further secret value.
    pub(crate) fn derived_secret(&self, system: &dyn ReadSystem) -> Option<(ValueRef, SecretText)> {
        let values = self.observed_values();
        let mut derived = values.iter().find(|value| value.is_secret)?.clone();
        derived.name = format!("{} | template {:.8}", derived.name, self.digest());
        let (content, mut lines) = recording_printed_lines(|| self.render_on(system));
        let output = content.ok()?.redacted()?;
        let mut public: HashSet<_> = self.variables.iter().flat_map(|(_, json)| lines_in(json)).collect();
        let mut fields = BTreeSet::new();
        for value in values {
            let bytes = system.reveal(&SecretSource::Observed(value.clone())).ok()?;
            let text = String::from_utf8_lossy(bytes.expose());
            let found = lines_in(&serde_json::from_str(&text).unwrap_or_else(|_| Json::from(&*text)));
            match value.is_secret {
                true => fields.extend(found),
                false => public.extend(found),
            }
        }
        let source = self.source();
        lines.retain(|line| !public.contains(line) && !source.templates().any(|(_, text)| text.contains(line)));
        // An expression may print a field together with other text, and a tool may then quote only the field.
        fields.retain(|field| !lines.contains(field) && output.contains(field));
        let lines: Vec<_> = lines.into_iter().chain(fields).collect();
        Some((derived, SecretText::new(lines.join("\n").into())))
    }

    /// Renders the template with the values that the host has observed. Secrets stay references.
    pub(crate) fn render_on(&self, system: &dyn ReadSystem) -> Result<Content> {
        let (mut context, mut failure) = (self.context(), None);
        replace_observed_values(&mut context, |secret, is_json| {
            let name = secret.source().describe();
            let value = secret.into_content().reveal(system).and_then(|bytes| {
                let text = String::from_utf8(bytes)
                    .map_err(|_| Error::message(format!("invalid {name}: expected UTF-8 text")))?;
                // With such a key, the data would pass for a reference to a secret, and the file would get that secret.
                if is_json && serde_json::from_str(&text).is_ok_and(|json| has_reserved_key(&json)) {
                    return Err(Error::message(format!(
                        "invalid {name}: expected no key that starts with `{OWN_FIELDS}`"
                    )));
                }
                Ok(is_json
                    .then(|| mesos_iac_jinja::parse_ordered_json(&text, self.source().is_ansible()))
                    .flatten()
                    .unwrap_or_else(|| text.into()))
            });
            value.unwrap_or_else(|error| {
                failure = Some(error);
                Json::Null
            })
        });
        failure.map_or(Ok(()), Err)?;
        let has_secret_values = self.observed_values().iter().any(|value| value.is_secret);
        let content = render(&self.source(), &context).map_err(|error| match error {
            // The reason can quote a part of a value, which no redaction would recognize.
            TemplateError::Render { template, line, .. } if has_secret_values => TemplateError::Render {
                template,
                line,
                why: "the reason is hidden, because a value is secret".to_owned(),
            },
            error => error,
        })?;
        Ok(self.forms.iter().fold(content, |content, form| content.within(*form)))
    }
}

impl fmt::Display for DeferredTemplate {
    /// Names the template and its observed values. The digest makes each change visible in snapshots.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digest = self.digest();
        let sources: Vec<_> = self.sources().iter().map(ToString::to_string).collect();
        write!(f, "«template {} {digest:.8} with {}»", self.name, sources.join(", "))
    }
}

fn has_reserved_key(json: &Json) -> bool {
    match json {
        Json::Object(map) => map
            .iter()
            .any(|(key, item)| key.starts_with(OWN_FIELDS) || has_reserved_key(item)),
        Json::Array(items) => items.iter().any(has_reserved_key),
        _ => false,
    }
}

fn visit_secrets(json: &mut Json, visit: &mut impl FnMut(&mut Json, PrintableSecret)) {
    match (PrintableSecret::from_json(json), json) {
        (Some(secret), json) => visit(json, secret),
        (None, Json::Object(map)) => map.values_mut().for_each(|item| visit_secrets(item, visit)),
        (None, Json::Array(items)) => items.iter_mut().for_each(|item| visit_secrets(item, visit)),
        _ => {}
    }
}

/// Replaces each observed value. The second argument of `replace` is set if the value is JSON.
fn replace_observed_values(context: &mut Variables, mut replace: impl FnMut(PrintableSecret, bool) -> Json) {
    for (_, value) in context {
        visit_secrets(value, &mut |json, secret| {
            if secret.source().as_observed_value().is_some() {
                *json = replace(secret, json.get(PARSED_FIELD).is_some());
            }
        });
    }
}

fn any_secret(json: &Json, matches: &mut impl FnMut(&Json, &SecretSource) -> bool) -> bool {
    match (PrintableSecret::from_json(json), json) {
        (Some(secret), _) => matches(json, secret.source()),
        (None, Json::Object(map)) => map.values().any(|item| any_secret(item, matches)),
        (None, Json::Array(items)) => items.iter().any(|item| any_secret(item, matches)),
        _ => false,
    }
}

fn sources_in(context: &[(&str, Json)]) -> BTreeSet<SecretSource> {
    let mut sources = BTreeSet::new();
    for (_, value) in context {
        any_secret(value, &mut |_, source| {
            sources.insert(source.clone());
            false
        });
    }
    sources
}

pub(super) fn has_observed_values(context: &[(&str, Json)]) -> bool {
    sources_in(context)
        .iter()
        .any(|source| source.as_observed_value().is_some())
}

/// Returns whether the result of a rendering with placeholders is no use, because the template computes with
/// observed values.
pub(super) fn needs_values(
    source: &TemplateSource,
    context: &[(&str, Json)],
    result: &std::result::Result<Content, TemplateError>,
) -> bool {
    // In Ansible's dialect a placeholder is text, so a test for a type or a key would give a wrong answer.
    let has_json = || {
        context
            .iter()
            .any(|(_, value)| any_secret(value, &mut |json, _| json.get(PARSED_FIELD).is_some()))
    };
    match result {
        Ok(_) => source.is_ansible() && has_json(),
        Err(TemplateError::TooLarge { .. }) => false,
        Err(_) => has_observed_values(context),
    }
}

/// Returns the error for a template that needs observed values, but that its host cannot render.
pub(super) fn cannot_defer(source: &TemplateSource) -> TemplateError {
    let why = format!("the template needs {OBSERVED_VALUE_PREFIX} that it gets");
    TemplateError::SecretTransformed {
        template: source.name.to_owned(),
        line: None,
        why,
    }
}

/// Renders a template, or leaves that to the host if the template computes with observed values.
pub(super) fn render_or_defer(
    source: &TemplateSource,
    context: &[(&'static str, Json)],
) -> std::result::Result<Content, TemplateError> {
    let result = render(source, context);
    if !needs_values(source, context, &result) {
        return result;
    }
    // An error that also occurs with a sample in place of each value is a mistake in the template.
    let mut sample = context.to_vec();
    replace_observed_values(&mut sample, |_, is_json| if is_json { 1.into() } else { "1".into() });
    match render(source, &sample) {
        Err(error)
            if matches!(error, TemplateError::SecretTransformed { .. })
                || result.as_ref().err() == Some(&error) && is_independent_of_samples(&error) =>
        {
            Err(error)
        }
        // The host gets only the secrets that are known before.
        Ok(content) if content.has_derived_secret_beyond(&sources_in(context)) => Err(cannot_defer(source)),
        _ if source.includes.iter().any(|(name, _)| *name == FILTER_OWNER) => Err(cannot_defer(source)),
        _ => {
            let given: Variables = context.iter().filter(|(_, value)| !is_absent(value)).cloned().collect();
            Ok(DeferredTemplate::new(source, &given).into())
        }
    }
}

/// Returns whether an error is independent of the structure of the samples, which have no keys or items.
fn is_independent_of_samples(error: &TemplateError) -> bool {
    let text = error.to_string();
    !text.contains("the `str` has no")
}
