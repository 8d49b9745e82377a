//! Checks templates in Ansible's dialect.

use super::options::TemplateOptions;
use super::variables::Variable;
use crate::names::find_closest;
use mesos_iac_jinja::{
    Translation, Usage, filter_names, is_built_in_variable, is_method, jinja_test_names, short_name,
};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Returns the directories in which Ansible looks for included templates, after `dirs`: the role of the main template,
/// and the directory of that template.
pub(crate) fn search_dirs(dirs: &[PathBuf], main: Option<&Path>) -> Vec<PathBuf> {
    let own = main.and_then(Path::parent);
    let role = own.and_then(|own| own.ancestors().find(|dir| dir.ends_with("templates")));
    let mut all: Vec<PathBuf> = [role, role.and_then(Path::parent), own]
        .into_iter()
        .flatten()
        .map(Path::to_owned)
        .collect();
    all.extend(dirs.iter().cloned());
    let mut seen = BTreeSet::new();
    all.retain(|dir| seen.insert(dir.clone()));
    all
}

/// Returns the directory whose folder `templates` has a template.
pub(crate) fn role_directory(template: &Path) -> Option<&Path> {
    template
        .ancestors()
        .skip(1)
        .find(|dir| dir.ends_with("templates"))?
        .parent()
}

/// Returns the line and the error message of each unknown filter, test and method in one of the translations `all`.
pub(crate) fn find_unknown_names(
    translation: &Translation,
    all: &[Translation],
    options: &TemplateOptions,
) -> BTreeSet<(usize, String)> {
    let mut errors = BTreeSet::new();
    let mut check = |category: &str, usages: &[Usage], known: &[&str], other_hint: &str| {
        for Usage { line, name, .. } in usages {
            if !known.contains(&short_name(name)) && (category != "filter" || !options.has_filter(name)) {
                let closest = find_closest(name, known.iter().copied());
                let hint = match short_name(name) {
                    "password_hash" => format!(": {}", mesos_iac_jinja::PASSWORD_HASH_HINT),
                    _ => closest.map_or_else(|| other_hint.to_owned(), |known| format!(": did you mean `{known}`?")),
                };
                errors.insert((*line, format!("unknown {category} `{name}`{hint}")));
            }
        }
    };
    check(
        "filter",
        &translation.filters,
        &filter_names().collect::<Vec<_>>(),
        ": write it in Rust, and add it with `filters(…)`",
    );
    check("test", &translation.tests, &jinja_test_names().collect::<Vec<_>>(), "");
    for Usage { line, name, .. } in &translation.methods {
        // The macros of an imported template are called like methods.
        if !is_method(name) && !all.iter().any(|other| other.definitions.contains(name)) {
            errors.insert((*line, format!("unknown method `{name}`")));
        }
    }
    errors
}

/// Returns the variables that need a field, and the names of the variables that may have one.
pub(crate) fn find_variables(names: &[&str], translations: &[Translation]) -> (Vec<Variable>, BTreeSet<String>) {
    let (mut required, mut optional) = (Vec::new(), BTreeSet::new());
    // The names in `template_vars` are unknown until the template renders.
    let has_template_variables = translations
        .iter()
        .flat_map(|one| &one.lookups)
        .any(|lookup| lookup.has_variables);
    for (index, (template, translation)) in names.iter().zip(translations).enumerate() {
        optional.extend(translation.optional_variables.iter().cloned());
        for Usage { line, name, .. } in translation.variables.iter().cloned() {
            let mut others = translations.iter().enumerate().filter(|(other, _)| *other != index);
            if is_built_in_variable(&name)
                || index > 0 && has_template_variables
                || others.any(|(_, other)| other.definitions.contains(&name))
            {
                optional.insert(name);
            } else {
                required.push(Variable {
                    template: (*template).to_owned(),
                    line,
                    name,
                });
            }
        }
    }
    (required, optional)
}
