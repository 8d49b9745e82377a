//! Syntax and reserved names of templates.

use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment};

/// Creates the `minijinja::Environment` that checks templates at compile time. Its syntax settings must match those
/// that `mesos-iac` uses for rendering, in `model/template/environment.rs`.
pub(crate) fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    if let Ok(syntax) = SyntaxConfig::builder().keep_trailing_newline(true).build() {
        environment.set_syntax(syntax);
    }
    // Remove minijinja's built-in function `debug`, so that a template's struct can have a field named `debug`.
    environment.remove_global("debug");
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment
}

/// Variables that every `template!` can use in addition to the attributes. Must match `BUILT_INS` in `mesos-iac`.
pub(crate) const BUILT_INS: [&str; 2] = ["host", "cluster"];

/// Variables that minijinja defines inside loops and macros, where they shadow a struct field of the same name.
const LOCAL_VARIABLES: [&str; 2] = ["loop", "caller"];

/// Returns whether `name` is a Jinja keyword or built-in variable. A template could not reliably read a struct field
/// with such a name.
pub(crate) fn is_reserved(name: &str) -> bool {
    let environment = environment();
    let is_variable = environment
        .template_from_str(&format!("{{{{ {name} }}}}"))
        .is_ok_and(|template| template.undeclared_variables(false).contains(name));
    !is_variable || LOCAL_VARIABLES.contains(&name) || environment.globals().any(|(global, _)| global == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builtin_jinja_names_are_reserved() {
        for name in [
            "range",
            "dict",
            "namespace",
            "loop",
            "caller",
            "self",
            "none",
            "true",
            "False",
            "not",
        ] {
            assert!(is_reserved(name), "{name}");
        }
        for name in ["debug", "host", "is", "item", "ranges", "set"] {
            assert!(!is_reserved(name), "{name}");
        }
    }
}
