use crate::model::{BUILT_INS, registry, render_values};
use minijinja::Value;
use minijinja::value::{Enumerator, Object, ObjectRepr};
use std::fmt;
use std::sync::Arc;

/// Renders all templates of the program with placeholder values, to find errors that occur only during rendering, such
/// as an unknown filter.
///
/// A placeholder prints as `1`. A template can also read any field of a placeholder, or loop over it as a list or a map
/// with one element.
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
        let render = |is_map| {
            let names = template.fields.iter().chain(&BUILT_INS);
            let values = names.map(|name| (*name, Value::from_object(PlaceholderValue { is_map })));
            render_values(&template.source, values.collect())
        };
        if let Err(error) = render(false).or_else(|error| render(true).map_err(|_| error)) {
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
#[derive(Debug, Clone, Copy)]
struct PlaceholderValue {
    /// Filters such as `items` accept only maps, and others only lists.
    is_map: bool,
}

impl Object for PlaceholderValue {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        if self.is_map { ObjectRepr::Map } else { ObjectRepr::Seq }
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        // Return another placeholder for index 0 and for any field name. The placeholder thus works both as a list with
        // one element and as a map that has every field.
        match key.as_usize() {
            Some(0) | None => Some(Value::from_object(**self)),
            Some(_) => None,
        }
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        match self.is_map {
            true => Enumerator::Values(vec![Value::from_object(**self)]),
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
