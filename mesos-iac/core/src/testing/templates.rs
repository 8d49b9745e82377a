use crate::model::{BUILT_INS, TemplateError, registry, render_values};
use minijinja::value::{Enumerator, Object, ObjectRepr};
use minijinja::{ErrorKind, Value};
use std::fmt;
use std::sync::Arc;

/// Renders all templates of the program with placeholder values, to find errors that occur only during rendering, such
/// as an unknown filter.
///
/// A placeholder prints as `1`. A template can also read any field of a placeholder, or loop over it as a list or a map
/// with one element. Ansible's filters and your own return it unchanged. For arithmetic, numbers are tried too.
/// An error that only the type of a placeholder causes does not count, and ends the check of that template.
///
/// Templates in Ansible's dialect are only counted. They check the types of values, so a placeholder would fail.
///
/// Returns the number of templates. Only the branches that a template takes with the placeholder values are checked. To
/// check another branch, render a cluster whose values lead to that branch.
///
/// # Errors
/// Returns a message that lists the failing templates with their source locations.
pub fn render_every_template() -> Result<usize, String> {
    let mut failures = Vec::new();
    let templates = registry::templates();
    for template in templates.iter().filter(|template| !template.source.is_ansible()) {
        // Provide the built-in variables (`host` and `cluster`) even to templates that are not allowed to use them.
        // This hides no errors: if such a template used one, it would already fail to compile.
        let render = |(is_map, levels)| {
            let names = template.fields.iter().chain(&BUILT_INS);
            let values = names.map(|name| (*name, placeholder(is_map, levels)));
            render_values(&template.source, values.collect())
        };
        let shapes = [
            (false, MAX_LEVELS),
            (true, MAX_LEVELS),
            (false, 0),
            (false, 1),
            (false, 2),
        ];
        let errors: Option<Vec<_>> = shapes.into_iter().map(|shape| render(shape).err()).collect();
        if let Some(error) = errors.into_iter().flatten().find(|error| !depends_on_values(error)) {
            failures.push(format!("{error} (declared at {})", template.at()));
        }
    }
    if failures.is_empty() {
        Ok(templates.len())
    } else {
        Err(failures.join("\n"))
    }
}

/// Returns whether a real value could avoid the error, because it has another type, length or size than a placeholder.
fn depends_on_values(error: &TemplateError) -> bool {
    use ErrorKind::{BadSerialization, CannotUnpack, InvalidOperation, NonKey, NonPrimitive, UndefinedError};

    let TemplateError::Render { why, .. } = error else {
        return false;
    };
    let kinds = [
        BadSerialization,
        CannotUnpack,
        InvalidOperation,
        NonKey,
        NonPrimitive,
        UndefinedError,
    ];
    let method = why
        .split_once("no method named ")
        .and_then(|(_, rest)| rest.split(' ').next());
    kinds.iter().any(|kind| why.starts_with(&kind.to_string())) || method.is_some_and(mesos_iac_jinja::is_method)
}

const MAX_LEVELS: u8 = 12;

/// Returns a value whose fields and items are placeholders down to `levels`, and the number 1 below.
fn placeholder(is_map: bool, levels: u8) -> Value {
    levels.checked_sub(1).map_or_else(
        || Value::from(1),
        |levels| Value::from_object(PlaceholderValue { is_map, levels }),
    )
}

/// A template value that can substitute for a variable of any type.
#[derive(Debug, Clone, Copy)]
struct PlaceholderValue {
    /// Filters such as `items` accept only maps, and others only lists.
    is_map: bool,
    levels: u8,
}

impl Object for PlaceholderValue {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        if self.is_map { ObjectRepr::Map } else { ObjectRepr::Seq }
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        // Return another placeholder for index 0 and for any field name. The placeholder thus works both as a list with
        // one element and as a map that has every field.
        match key.as_usize() {
            Some(0) | None => Some(placeholder(self.is_map, self.levels)),
            Some(_) => None,
        }
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        match self.is_map {
            true => Enumerator::Values(vec![placeholder(true, self.levels)]),
            false => Enumerator::Seq(1),
        }
    }

    fn is_true(self: &Arc<Self>) -> bool {
        true
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("1")
    }
}
