use super::cache::render_cached;
use crate::model::{Content, Error, HostView, Result};
use crate::words::Location;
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

impl TemplateSource {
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
        Ok(render_cached(&Self::SOURCE, &self.context()?)?)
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
    pub field: fn(&HostView<'_>, &str) -> Result<serde_json::Value>,
}

/// The variables that are available in every [`AttributeTemplate`], in addition to the attributes.
pub const BUILT_INS: [&str; 2] = ["host", "cluster"];

impl AttributeTemplate {
    /// Renders the template for a host.
    ///
    /// # Errors
    /// An attribute is not set, or the template fails.
    pub fn render(&self, host: &HostView<'_>) -> Result<Content> {
        let mut context = self
            .fields
            .iter()
            .map(|field| Ok((*field, (self.field)(host, field)?)))
            .collect::<Result<Vec<_>>>()?;
        context.push(("host", host.template_value()));
        context.push(("cluster", serde_json::json!({ "name": host.cluster_name() })));
        Ok(render_cached(&self.source, &context)?)
    }
}

/// Converts a template variable to JSON.
///
/// # Errors
/// The value can't be serialized.
pub fn template_value<T: Serialize + ?Sized>(field: &str, value: &T) -> Result<serde_json::Value> {
    serde_json::to_value(value).map_err(|error| Error::message(format!("cannot serialise field `{field}`: {error}")))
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
