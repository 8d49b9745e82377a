use super::error::failed;
use super::guard::Guard;
use super::limits::fuel;
use super::source::SourceKey;
use super::{TemplateError, TemplateSource, filters, render};
use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

/// Idle environments for each template. Creating one with its hundred filters and tests takes longer than rendering most
/// templates.
static READY: LazyLock<Mutex<HashMap<SourceKey, Vec<Watched>>>> = LazyLock::new(Mutex::default);

/// An environment with access to the guard of the current rendering.
struct Watched {
    environment: Environment<'static>,
    watch: Watch,
}

/// The guard of the current rendering.
#[derive(Clone)]
pub(super) struct Watch(Arc<Mutex<Arc<Guard>>>);

impl Watch {
    pub(super) fn guard(&self) -> Arc<Guard> {
        Arc::clone(&self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, Arc<Guard>> {
        // Ignore lock poisoning: a panic can't leave this single value in an invalid state.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn ready() -> MutexGuard<'static, HashMap<SourceKey, Vec<Watched>>> {
    READY.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `work` with the minijinja environment of a template. `guard` enforces the limits and protects secrets during
/// the call.
///
/// # Errors
/// An included template is invalid, or the closure fails.
pub(super) fn with_environment<T>(
    source: &TemplateSource,
    guard: &Arc<Guard>,
    work: impl FnOnce(&Environment<'static>) -> Result<T, TemplateError>,
) -> Result<T, TemplateError> {
    let key = source.key();
    let idle = ready().get_mut(&key).and_then(Vec::pop);
    let watched = match idle {
        Some(watched) => {
            *watched.watch.lock() = Arc::clone(guard);
            watched
        }
        None => {
            let watch = Watch(Arc::new(Mutex::new(Arc::clone(guard))));
            let environment = environment(source, &watch)?;
            Watched { environment, watch }
        }
    };
    let result = work(&watched.environment);
    ready().entry(key).or_default().push(watched);
    result
}

/// Creates the environment of a template. The macros check templates with the same syntax options.
pub(super) fn environment(source: &TemplateSource, watch: &Watch) -> Result<Environment<'static>, TemplateError> {
    // Start empty, so that every filter, test and function can be added with a check for secrets.
    let mut environment = Environment::empty();
    // Files should end with the newline of their template. The macros use the same option.
    if let Ok(syntax) = SyntaxConfig::builder().keep_trailing_newline(true).build() {
        environment.set_syntax(syntax);
    }
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    // Never apply HTML escaping, even if the name of the template ends in `.html`.
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    filters::add(&mut environment, watch);
    let printing = watch.clone();
    environment.set_formatter(move |out, state, value| render::print(&printing.guard(), out, state, value));
    let texts = source.includes.iter().map(|(_, text)| *text);
    environment.set_fuel(Some(fuel(texts.chain([source.text]))));
    for (name, text) in source.includes {
        let added = environment.add_template(name, text);
        added.map_err(|error| failed(source, &error))?;
    }
    Ok(environment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provides_all_filters_and_tests_of_minijinja() {
        let source = TemplateSource {
            name: "",
            text: "",
            includes: &[],
        };
        let watch = Watch(Arc::new(Mutex::new(Arc::new(Guard::new(false)))));
        let environment = environment(&source, &watch).unwrap();
        let names = |environment: &Environment<'_>| {
            let debug = format!("{environment:?}");
            let (_, tests) = debug.split_once("tests: ").unwrap();
            tests.split_once("templates: ").unwrap().0.to_owned()
        };
        assert_eq!(names(&environment), names(&Environment::new()));
    }
}
