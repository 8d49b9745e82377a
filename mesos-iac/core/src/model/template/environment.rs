use super::error::convert_render_error;
use super::limits::compute_step_limit;
use super::secret_guard::RenderGuard;
use super::source::SourceKey;
use super::{TemplateError, TemplateSource, filters, render};
use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

/// A pool of unused minijinja environments for each template. Environments are reused, because registering about a
/// hundred filters and tests takes longer than rendering most templates.
static IDLE_ENVIRONMENTS: LazyLock<Mutex<HashMap<SourceKey, Vec<GuardedEnvironment>>>> = LazyLock::new(Mutex::default);

/// A reusable minijinja environment. Its filters get the [`RenderGuard`] of the current rendering from `guard_slot`.
struct GuardedEnvironment {
    environment: Environment<'static>,
    guard_slot: GuardSlot,
}

/// A shared slot that holds the [`RenderGuard`] of the current rendering. A minijinja environment is reused for many
/// renderings, and each rendering puts its own guard into the slot.
#[derive(Clone)]
pub(super) struct GuardSlot(Arc<Mutex<Arc<RenderGuard>>>);

impl GuardSlot {
    pub(super) fn guard(&self) -> Arc<RenderGuard> {
        Arc::clone(&self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, Arc<RenderGuard>> {
        // Ignore lock poisoning: a panic can't leave this single value in an invalid state.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn lock_idle_environments() -> MutexGuard<'static, HashMap<SourceKey, Vec<GuardedEnvironment>>> {
    IDLE_ENVIRONMENTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `work` with the minijinja environment of a template. During the call, `guard` stops the rendering if the
/// template exceeds a size limit or inspects a secret.
///
/// # Errors
/// An included template is invalid, or `work` fails.
pub(super) fn with_environment<T>(
    source: &TemplateSource,
    guard: &Arc<RenderGuard>,
    work: impl FnOnce(&Environment<'static>) -> Result<T, TemplateError>,
) -> Result<T, TemplateError> {
    let key = source.key();
    let idle = lock_idle_environments().get_mut(&key).and_then(Vec::pop);
    let guarded = match idle {
        Some(guarded) => {
            *guarded.guard_slot.lock() = Arc::clone(guard);
            guarded
        }
        None => {
            let guard_slot = GuardSlot(Arc::new(Mutex::new(Arc::clone(guard))));
            let environment = create_environment(source, &guard_slot)?;
            GuardedEnvironment {
                environment,
                guard_slot,
            }
        }
    };
    let result = work(&guarded.environment);
    lock_idle_environments().entry(key).or_default().push(guarded);
    result
}

/// Creates the minijinja environment of a template. Its syntax options match those of the proc macros that check
/// templates at compile time.
pub(super) fn create_environment(
    source: &TemplateSource,
    guard_slot: &GuardSlot,
) -> Result<Environment<'static>, TemplateError> {
    // Start without minijinja's built-in filters, tests and functions. `add_built_ins` adds them below, with checks
    // that stop a template from inspecting a secret.
    let mut environment = Environment::empty();
    // Keep the template's trailing newline in the rendered file. The macros that check templates at compile time parse
    // them with the same option.
    if let Ok(syntax) = SyntaxConfig::builder().keep_trailing_newline(true).build() {
        environment.set_syntax(syntax);
    }
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    // Turn on debug mode, so that errors name the undefined variable. By default, minijinja turns this mode off in
    // release builds.
    environment.set_debug(true);
    // Never apply HTML escaping, even if the name of the template ends in `.html`.
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    filters::add_built_ins(&mut environment, guard_slot);
    filters::add_extensions(&mut environment, guard_slot, source);
    let formatter_slot = guard_slot.clone();
    environment.set_formatter(move |out, state, value| render::print_value(&formatter_slot.guard(), out, state, value));
    let texts = source.includes.iter().map(|(_, text)| *text);
    environment.set_fuel(Some(compute_step_limit(texts.chain([source.text]))));
    for (name, text) in source.templates().skip(1) {
        let added = environment.add_template(name, text);
        added.map_err(|error| convert_render_error(source, &error))?;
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
        let guard_slot = GuardSlot(Arc::new(Mutex::new(Arc::new(RenderGuard::new(false)))));
        let environment = create_environment(&source, &guard_slot).unwrap();
        let names = |environment: &Environment<'_>| {
            let debug = format!("{environment:?}");
            let (_, tests) = debug.split_once("tests: ").unwrap();
            let (tests, filters) = tests
                .split_once("templates: ")
                .unwrap()
                .0
                .split_once("filters: ")
                .unwrap();
            [tests, filters].map(|list| {
                list.split('"')
                    .skip(1)
                    .step_by(2)
                    .map(ToOwned::to_owned)
                    .collect::<Vec<_>>()
            })
        };
        for (own, original) in names(&environment).iter().zip(names(&Environment::new())) {
            assert!(
                !original.is_empty() && original.iter().all(|name| own.contains(name)),
                "{original:?}"
            );
        }
    }
}
