use super::ansible::{self, JsonForm};
use super::cache::render_cached;
use super::deferred::serializing_variable;
use crate::model::define::member_data::MemberData;
use crate::model::{Content, Error, HostView, Result};
use crate::words::Location;
use crate::words::secret::OWN_FIELDS;
use serde::Serialize;

/// A template with the templates that it includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TemplateSource {
    /// The template's name, as shown in error messages.
    pub name: &'static str,
    /// The source text of the template.
    pub text: &'static str,
    /// The names and texts of all templates that this one includes, imports or extends, directly or indirectly.
    pub includes: &'static [(&'static str, &'static str)],
}

/// The identity of a template: the memory addresses and lengths of its name, text and includes. The addresses never
/// change, because all three are `'static`.
pub(super) type SourceKey = [(usize, usize); 3];

/// The entry of [`TemplateSource::includes`] that selects Ansible's dialect.
pub const ANSIBLE_DIALECT: (&str, &str) = ("mesos_iac.dialect", "ansible");

/// The name of the entry of [`TemplateSource::includes`] whose text identifies the filters of the user.
pub const FILTER_OWNER: &str = "mesos_iac.filters";

/// The name of the entry of [`TemplateSource::includes`] that gives a template all variables of its host. The text is the
/// name of the role of Ansible that has the template.
pub const ALL_VARIABLES: &str = "mesos_iac.variables";

/// The start of the name of an entry of [`TemplateSource::includes`] that has a file for `lookup('file', …)`.
const EMBEDDED_FILE: &str = "mesos_iac.file:";

/// The only key of the value that stands for an undefined variable.
const ABSENT_FIELD: &str = "mesos_iac.absent";

/// The only key of the value that stands for an attribute without a value. A template fails if it reads that.
pub(super) const UNSET_FIELD: &str = "mesos_iac.unset";

pub(super) fn describe_unset(field: &str) -> String {
    format!("the attribute `{field}` is not set")
}

pub(super) fn absent() -> serde_json::Value {
    serde_json::json!({ ABSENT_FIELD: true })
}

pub(crate) fn is_absent(json: &serde_json::Value) -> bool {
    json.get(ABSENT_FIELD).is_some()
}

/// Returns the value of a variable for which the structs of a `template!` have no field.
///
/// # Errors
/// None. The signature is that of [`AttributeTemplate::field`].
pub fn absent_field(_: &HostView<'_>, _: &str, _: JsonForm) -> Result<serde_json::Value> {
    Ok(absent())
}

impl TemplateSource {
    pub(crate) fn is_ansible(&self) -> bool {
        self.includes.contains(&ANSIBLE_DIALECT)
    }

    /// Returns the names and texts of the main template and of its includes, without the entries that hold options.
    pub(in crate::model) fn templates(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let includes = self.includes.iter().filter(|(name, _)| !name.starts_with(OWN_FIELDS));
        std::iter::once((self.name, self.text)).chain(includes.copied())
    }

    pub(super) fn role_with_variables(&self) -> Option<&'static str> {
        self.includes
            .iter()
            .find(|(name, _)| *name == ALL_VARIABLES)
            .map(|(_, role)| *role)
    }

    pub(in crate::model) fn embedded_file(&self, name: &str) -> Option<&'static str> {
        let found = self
            .includes
            .iter()
            .find(|(known, _)| known.strip_prefix(EMBEDDED_FILE) == Some(name));
        found.map(|(_, text)| *text)
    }

    pub(super) fn key(&self) -> SourceKey {
        [
            (self.name.as_ptr().addr(), self.name.len()),
            (self.text.as_ptr().addr(), self.text.len()),
            (self.includes.as_ptr().addr(), self.includes.len()),
        ]
    }
}

/// A struct whose fields are the variables of a template. Implemented by
/// `#[derive(Template)] #[template("zoo.cfg.j2")]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a template context",
    label = "not a template context",
    note = "add `#[derive(Template)] #[template(\"file.j2\")]`"
)]
pub trait Template {
    /// The template that uses this struct's fields as variables.
    const SOURCE: TemplateSource;

    /// Returns the template's variables: the name and JSON value of each field of the struct.
    ///
    /// # Errors
    /// A field can't be serialized.
    fn context(&self) -> Result<Vec<(&'static str, serde_json::Value)>>;

    /// Renders the template.
    ///
    /// # Errors
    /// A variable is undefined, or another error occurs in the template.
    fn render(&self) -> Result<Content> {
        let context = serializing_variable(|| self.context())?;
        match ansible::host_variables(&Self::SOURCE, &context).first() {
            Some(name) => Err(Error::message(format!(
                "cannot render template {} without a host: it uses `{name}`; pass the struct as the content of a resource",
                Self::SOURCE.name
            ))),
            None => Ok(render_cached(&Self::SOURCE, &context)?),
        }
    }
}

/// A template whose variables are host attributes. Only the attributes that the template uses are read. Create one with
/// `template!("zk.j2", Lab)`.
#[derive(Debug, Clone, Copy)]
pub struct AttributeTemplate {
    /// The template's name, text and included templates.
    pub source: TemplateSource,
    /// The names of the attributes that the template uses.
    pub fields: &'static [&'static str],
    /// The function that reads a host's attribute by name and returns it as JSON.
    pub field: fn(&HostView<'_>, &str, JsonForm) -> Result<serde_json::Value>,
}

/// The variables that are available in every [`AttributeTemplate`], in addition to the attributes.
pub const BUILT_INS: [&str; 2] = ["host", "cluster"];

impl AttributeTemplate {
    /// Renders the template for a host.
    ///
    /// # Errors
    /// An attribute is not set, or the template fails.
    pub fn render(&self, host: &HostView<'_>) -> Result<Content> {
        self.render_with(host, &[])
    }

    /// Renders the template with values that are no attributes.
    pub(super) fn render_with(
        &self,
        host: &HostView<'_>,
        values: &[(&'static str, serde_json::Value)],
    ) -> Result<Content> {
        if self.source.is_ansible() {
            let read = |name: &&'static str| match ansible::attribute_variable(|form| (self.field)(host, name, form))? {
                json if is_absent(&json) && host.has_null_variable(name) => Ok((*name, serde_json::Value::Null)),
                json => Ok((*name, json)),
            };
            let mut context = self.fields.iter().map(read).collect::<Result<Vec<_>>>()?;
            context.extend_from_slice(values);
            return ansible::render_for_host(&self.source, &context, host, self.field);
        }

        // Read all fields before the first error, so that each counts as read.
        let read: Vec<_> = self
            .fields
            .iter()
            .map(|field| (*field, (self.field)(host, field, JsonForm::Plain)))
            .collect();
        let (mut context, mut unset, mut required) = (Vec::new(), Vec::new(), Vec::new());
        for (field, result) in read {
            match result {
                Err(error) if is_unset_option(&error, host) => {
                    context.push((field, serde_json::Value::Null));
                    unset.push(error);
                }
                // The template may read the attribute only in a branch that it skips.
                Err(error) if unset_attribute(&error).is_some() => {
                    context.push((field, serde_json::json!({ UNSET_FIELD: true })));
                    required.push((field, error));
                }
                result => context.push((field, result?)),
            }
        }
        if let Some((_, facts)) = context.iter_mut().find(|(_, value)| is_absent(value)) {
            *facts = self.facts_variable(host)?;
        }
        context.push(("host", host.template_value()));
        context.push(("cluster", serde_json::json!({ "name": host.cluster_name() })));
        context.extend_from_slice(values);
        if !unset.is_empty() {
            let nones: usize = context.iter().map(|(_, value)| count_nulls(value)).sum();
            context.push((super::filters::NONE_IS_UNDEFINED, (nones == unset.len()).into()));
        }

        render_cached(&self.source, &context).map_err(|error| {
            let message = error.to_string();
            if let Some((_, error)) = required
                .iter()
                .find(|(field, _)| message.contains(&describe_unset(field)))
            {
                return error.clone();
            }

            let lacks = |field: &str| {
                let spellings = [format!("`host.{field}`"), format!("`host['{field}']`")];
                host.host().is_pool() && spellings.iter().any(|path| message.contains(path.as_str()))
            };
            match (lacks("name"), lacks("address")) {
                (true, _) => MemberData::Name.to_error(None),
                (_, true) => MemberData::Address.to_error(None),
                _ if unset.len() == 1 && message.contains("the value is none") => unset.remove(0),
                _ => Error::from(error),
            }
        })
    }

    /// Returns the variable `facts`. It has only the facts that the template names, because a run verifies all that it has.
    fn facts_variable(&self, host: &HostView<'_>) -> Result<serde_json::Value> {
        if host.host().is_pool() {
            return Err(MemberData::Facts.to_error(None));
        }
        let words = |text: &'static str| text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '.');
        let tags = self
            .source
            .templates()
            .flat_map(|(_, text)| super::stand_ins::tag_contents(text));
        let paths = tags.flat_map(words).map(|path| path.split('.'));
        let named: Vec<_> = paths
            .filter_map(|mut path| (path.next() == Some("facts")).then(|| path.next()))
            .collect();
        let is_used = |name: &str| named.contains(&None) || named.contains(&Some(name));
        Ok(host.facts()?.to_json(is_used))
    }
}

/// A template that gets values besides the attributes, such as the item of a loop. Create one with
/// `template!("site.j2", Web, item = site)`.
#[derive(Debug, Clone)]
pub struct TemplateWithValues {
    pub(in crate::model) template: AttributeTemplate,
    pub(in crate::model) values: Result<Vec<(&'static str, serde_json::Value)>>,
}

impl TemplateWithValues {
    /// Renders the template for a host.
    ///
    /// # Errors
    /// A value cannot be serialized, an attribute is not set, or the template fails.
    pub fn render(&self, host: &HostView<'_>) -> Result<Content> {
        self.template
            .render_with(host, self.values.as_ref().map_err(Clone::clone)?)
    }
}

/// Converts a value of a `template!` call.
///
/// # Errors
/// The value can't be serialized.
pub fn given_value<T: Serialize + ?Sized>(
    source: &TemplateSource,
    name: &'static str,
    value: &T,
) -> Result<(&'static str, serde_json::Value)> {
    match source.is_ansible() {
        true => ansible::serialize_variable(name, value),
        false => typed_value(name, value),
    }
    .map(|json| (name, json))
}

/// Joins a template with the results of [`given_value`].
#[must_use]
pub fn with_values(
    template: AttributeTemplate,
    values: Vec<Result<(&'static str, serde_json::Value)>>,
) -> TemplateWithValues {
    TemplateWithValues {
        template,
        values: values.into_iter().collect(),
    }
}

/// Converts a template variable to JSON.
///
/// # Errors
/// The value can't be serialized.
pub fn template_value<T: Serialize + ?Sized>(field: &str, value: &T) -> Result<serde_json::Value> {
    serde_json::to_value(value).map_err(|error| Error::message(format!("cannot serialise field `{field}`: {error}")))
}

/// Converts a value to JSON in which each observed value carries its type.
pub(crate) fn typed_value<T: Serialize + ?Sized>(field: &str, value: &T) -> Result<serde_json::Value> {
    serializing_variable(|| template_value(field, value))
}

/// An entry in the registry of all templates in a program. `testing::render_every_template` finds the templates through
/// this registry.
#[derive(Debug, Clone)]
pub struct TemplateRegistration {
    /// The registered template.
    pub source: TemplateSource,
    /// The names of the template's variables.
    pub fields: &'static [&'static str],
    /// The source file that declares the template.
    pub file: &'static str,
    /// The line number of the declaration in `file`.
    pub line: u32,
}

impl TemplateRegistration {
    /// Returns the location of the template's declaration.
    #[must_use]
    pub fn at(&self) -> Location {
        Location {
            file: self.file.to_owned(),
            line: self.line,
            column: 1,
        }
    }
}

inventory::collect!(TemplateRegistration);

fn count_nulls(value: &serde_json::Value) -> usize {
    match value {
        serde_json::Value::Array(items) => items.iter().map(count_nulls).sum(),
        serde_json::Value::Object(fields) => fields.values().map(count_nulls).sum(),
        _ => value.is_null().into(),
    }
}

/// Returns the attribute, if an error only means that it has no value.
fn unset_attribute(error: &Error) -> Option<&str> {
    let Error::Attribute(error) = error else { return None };
    match &**error {
        crate::model::AttributeError::Unset { key, .. } => Some(key),
        _ => None,
    }
}

/// Returns whether an error only means that an attribute of the type `Option` has no value.
fn is_unset_option(error: &Error, host: &HostView<'_>) -> bool {
    let spec = unset_attribute(error).and_then(|key| host.cluster().attributes().get(key));
    spec.is_some_and(|spec| spec.type_name().starts_with("Option<"))
}
