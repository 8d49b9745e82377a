//! Translates a template in Ansible's dialect into a template for minijinja, line for line.

mod expression;
mod lexer;
mod options;
mod statement;

pub use options::Options;

use crate::SyntaxError;
use lexer::{Lexer, Piece};
use statement::Scope;
use std::collections::BTreeSet;

type Result<T> = std::result::Result<T, SyntaxError>;

/// A name that a template uses.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Usage {
    /// Line number, starting at 1.
    pub line: usize,
    /// The name.
    pub name: String,
}

/// An `include`, `extends`, `import` or `from` tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Include {
    /// Line number, starting at 1.
    pub line: usize,
    /// Names of the candidate templates. The first template that exists is used.
    pub names: Vec<String>,
    /// Set by `ignore missing`.
    pub may_be_missing: bool,
}

/// A call of `lookup`, `query` or `q`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lookup {
    /// Line number, starting at 1.
    pub line: usize,
    /// The name of the lookup, followed by the other arguments. An argument that is not in quotes is `None`.
    pub arguments: Vec<Option<String>>,
    /// Set by the option `errors`.
    pub may_be_missing: bool,
    /// Set by the option `template_vars`.
    pub has_variables: bool,
}

/// A translated template, and the names that it uses.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Translation {
    /// The template for minijinja.
    pub text: String,
    /// Variables that the template reads, but has not set.
    pub variables: Vec<Usage>,
    /// Variables that the template reads, and has set only under a condition or in another place.
    pub optional_variables: BTreeSet<String>,
    /// All names that the template defines. The templates that it includes or extends can read them.
    pub definitions: BTreeSet<String>,
    /// Filters, including those that `map` applies.
    pub filters: Vec<Usage>,
    /// Tests, including those that filters such as `select` apply.
    pub tests: Vec<Usage>,
    /// Methods, and macros of imported templates.
    pub methods: Vec<Usage>,
    /// Other templates.
    pub includes: Vec<Include>,
    /// Lookups.
    pub lookups: Vec<Lookup>,
    /// Variables to which the template applies `default`, `is defined` or `is undefined`.
    pub guarded_variables: BTreeSet<String>,
}

/// Translates a template. An included template has the `options` of the main template.
///
/// # Errors
/// The template has a syntax error, or uses a construct that the dialect lacks.
pub fn translate(text: &str, options: &Options, first_line: usize) -> Result<Translation> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let text = text
        .strip_suffix('\n')
        .filter(|_| !options.keep_trailing_newline)
        .unwrap_or(&text);
    let mut translator = Translator {
        scopes: vec![Scope::default()],
        ..Translator::default()
    };
    let mut output_line = 1;
    for (line, piece) in Lexer::new(text, options, first_line).split()? {
        // Errors of minijinja then have the line numbers of the original.
        if line > output_line {
            translator
                .result
                .text
                .extend(["{#", &"\n".repeat(line - output_line), "#}"]);
            output_line = line;
        }
        translator.line = line;
        let translated = match piece {
            Piece::Text(text) => format!(
                "{{{{{}|_print}}}}",
                quote(&text.replace('\n', &options.newline_sequence))
            ),
            Piece::Expression(tokens) => {
                let helper = if translator.is_captured() { "_print" } else { "_output" };
                format!(
                    "{{{{ {}|{helper} }}}}",
                    translator.parse_tag(tokens, Translator::tuple)?
                )
            }
            Piece::Statement(tokens) => format!("{{% {} %}}", translator.parse_tag(tokens, Translator::statement)?),
        };
        translator.result.text.push_str(&translated);
    }
    let result = translator.finish();
    // minijinja checks that the statements nest.
    minijinja::Environment::empty()
        .template_from_str(&result.text)
        .map_err(|error| SyntaxError::from_minijinja(&error))?;
    Ok(result)
}

#[derive(Default)]
struct Translator {
    result: Translation,
    /// Line of the current tag.
    line: usize,
    /// The unread tokens of the current tag, in reverse order.
    tokens: Vec<lexer::Token>,
    /// Nesting of the current expression.
    depth: usize,
    scopes: Vec<Scope>,
    /// Variables that macros and blocks read. They run later, so they also see names that are set after them.
    late_variables: Vec<Usage>,
}

/// Writes a string literal for minijinja, on one line.
fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
