use crate::model::{BUILT_INS, registry, render_values};
use minijinja::Value;
use minijinja::value::{Enumerator, Object, ObjectRepr};
use std::fmt;
use std::sync::Arc;

/// Renders all templates of the program with placeholder values, to find errors that occur only during rendering, such
/// as an unknown filter.
///
/// A placeholder prints as `1`. A template can also read any field of a placeholder, or loop over it as a list with one
/// element.
///
/// Returns the number of templates. Only the branches that a template takes with the placeholder values are checked. To
/// check another branch, render a cluster whose values lead to that branch.
///
/// # Errors
/// Returns a message that lists the failing templates with their source locations.
pub fn render_every_template() -> Result<usize, String> {
    let mut failures = Vec::new();
    let templates = registry::templates();
    for template in &templates {
        // Provide the built-in variables (`host` and `cluster`) even to templates that are not allowed to use them.
        // This hides no errors: if such a template used one, it would already fail to compile.
        let names = template.fields.iter().chain(&BUILT_INS);
        let values = names.map(|name| (*name, Value::from_object(PlaceholderValue)));
        if let Err(error) = render_values(&template.source, values.collect()) {
            failures.push(format!("{error} (declared at {})", template.at()));
        }
    }
    if failures.is_empty() {
        Ok(templates.len())
    } else {
        Err(failures.join("\n"))
    }
}

/// A template value that can substitute for a variable of any type.
#[derive(Debug)]
struct PlaceholderValue;

impl Object for PlaceholderValue {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        // Return another placeholder for index 0 and for any field name. The placeholder thus works both as a list with
        // one element and as a map that has every field.
        match key.as_usize() {
            Some(0) | None => Some(Value::from_object(Self)),
            Some(_) => None,
        }
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(1)
    }

    fn is_true(self: &Arc<Self>) -> bool {
        true
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("1")
    }
}
