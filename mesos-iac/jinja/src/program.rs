//! Translates and compiles a template with the templates that it includes.

use crate::{Options, SyntaxError, Usage, translate};
use minijinja::Environment;
use std::collections::BTreeSet;

/// The name of a template, with its error.
type Failure = (String, SyntaxError);

/// Maximum number of templates that one template includes.
const MAX_INCLUDES: usize = 1000;

/// A compiled template with the templates that it includes.
#[derive(Debug)]
pub struct Program {
    pub(crate) environment: Environment<'static>,
    pub(crate) name: String,
    variables: BTreeSet<String>,
    required: Vec<(String, Usage)>,
    /// Set if the main template has at most comments.
    pub(crate) is_empty: bool,
    /// Set if the main template has only line breaks.
    pub(crate) is_blank: bool,
    /// Number of line breaks at the end of the main template.
    pub(crate) final_line_breaks: usize,
}

impl Program {
    /// Translates templates, given by name and text. The first is the main template.
    ///
    /// # Errors
    /// A template is invalid. The error has its name.
    pub fn new(templates: &[(&str, &str)]) -> Result<Self, Failure> {
        let (name, text) = templates.first().copied().unwrap_or_default();
        Self::load(name, text, &mut |wanted| {
            let found = templates.iter().skip(1).find(|(name, _)| *name == wanted);
            found.map(|(_, text)| (*text).to_owned())
        })
    }

    /// Translates a template. `find` returns the text of a template that it includes.
    ///
    /// # Errors
    /// A template is invalid. The error has its name.
    pub fn load(name: &str, text: &str, find: &mut dyn FnMut(&str) -> Option<String>) -> Result<Self, Failure> {
        Self::compile(name, text, false, find)
    }

    pub(crate) fn of_variable(text: &str) -> Result<Self, SyntaxError> {
        Self::compile("expression", text, true, &mut |_| None).map_err(|(_, error)| error)
    }

    fn compile(
        name: &str,
        text: &str,
        is_variable: bool,
        find: &mut dyn FnMut(&str) -> Option<String>,
    ) -> Result<Self, Failure> {
        let (mut options, body, first_line) = Options::split_from(text).map_err(|error| (name.to_owned(), error))?;
        options.keeps_backslashes = is_variable;
        let mut program = Self {
            environment: crate::runtime::environment(),
            name: name.to_owned(),
            variables: BTreeSet::new(),
            required: Vec::new(),
            is_empty: false,
            is_blank: count_final_line_breaks(body) == body.len(),
            final_line_breaks: count_final_line_breaks(body),
        };
        let (mut open, mut seen) = (vec![(name.to_owned(), body.to_owned(), first_line)], BTreeSet::new());
        let mut optional = BTreeSet::new();
        while let Some((name, text, line)) = open.pop() {
            let translation = translate(&text, &options, line).map_err(|error| (name.clone(), error))?;
            program.is_empty |= seen.is_empty() && translation.text.is_empty();
            for wanted in translation.includes.into_iter().flat_map(|include| include.names) {
                if wanted != program.name && seen.len() < MAX_INCLUDES && seen.insert(wanted.clone()) {
                    open.extend(find(&wanted).map(|text| (wanted, text, 1)));
                }
            }
            let names = translation.variables.iter().map(|usage| usage.name.clone());
            program.variables.extend(names.chain(translation.optional_variables));
            program
                .required
                .extend(translation.variables.into_iter().map(|usage| (name.clone(), usage)));
            optional.extend(translation.definitions.into_iter().chain(translation.guarded_variables));
            let added = program.environment.add_template_owned(name.clone(), translation.text);
            added.map_err(|error| (name, SyntaxError::from_minijinja(&error)))?;
        }
        program.required.retain(|(_, usage)| !optional.contains(&usage.name));
        Ok(program)
    }

    /// Returns the variables that the templates may read.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(String::as_str)
    }

    /// Returns the variables that the templates read without ever testing or setting them, each with its template.
    pub fn required_variables(&self) -> &[(String, Usage)] {
        &self.required
    }
}

pub(crate) fn count_final_line_breaks(text: &str) -> usize {
    text.len() - text.trim_end_matches('\n').len()
}
