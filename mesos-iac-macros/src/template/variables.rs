//! Detection of the variables that a template takes from its context.
//!
//! minijinja's `undeclared_variables` should list these variables, but it misses some, and it wrongly lists some names
//! that the templates define themselves. This module corrects both errors.

use super::scan::{Tag, Token, Word, scan_tags};
use super::syntax::environment;
use std::collections::BTreeSet;

/// Variable that a template takes from its context.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Variable {
    /// Name of the template that uses the variable.
    pub(crate) template: String,
    pub(crate) line: usize,
    pub(crate) name: String,
}

/// Returns the variables that the templates take from their context. `templates` holds the name and text of the main
/// template and of each included template.
pub(crate) fn find_variables(templates: &[(&str, &str)]) -> Vec<Variable> {
    let environment = environment();
    let globals: BTreeSet<String> = environment.globals().map(|(name, _)| name.to_owned()).collect();
    let tags: Vec<Vec<Tag<'_>>> = templates.iter().map(|(_, text)| scan_tags(text)).collect();
    let definitions: Vec<DefinedNames<'_>> = tags.iter().map(|tags| find_defined_names(tags)).collect();
    let mut variables = Vec::new();
    for (index, (name, text)) in templates.iter().enumerate() {
        let analyzable = expose_overlooked_variables(text);
        let template = environment
            .template_from_named_str(name, &analyzable)
            .or_else(|_| environment.template_from_named_str(name, text));
        let Ok(template) = template else { continue };
        let is_defined = |name: &str| {
            definitions.iter().enumerate().any(|(other, definitions)| {
                definitions.global.contains(name) || other != index && definitions.local.contains(name)
            })
        };
        let mut found: Vec<Variable> = template
            .undeclared_variables(false)
            .into_iter()
            .filter(|variable| !globals.contains(variable) && !is_defined(variable))
            .map(|variable| Variable {
                template: (*name).to_owned(),
                line: line_of_first_use(&variable, &tags[index]),
                name: variable,
            })
            .collect();
        found.sort_by(|a, b| (a.line, &a.name).cmp(&(b.line, &b.name)));
        variables.extend(found);
    }
    variables
}

/// Names that a template defines itself, but that minijinja's `undeclared_variables` may report as undeclared.
#[derive(Debug, Default)]
struct DefinedNames<'t> {
    /// Names that stay defined after their block ends, such as a variable that is `set` inside an `if`. A template that
    /// includes the defining template can use these names too.
    global: BTreeSet<&'t str>,
    /// Names that are only defined inside a block, such as loop variables. A template that is included inside the block
    /// can use these names too.
    local: BTreeSet<&'t str>,
}

/// Returns the names that the tags define. In unclear cases a name counts as defined, because an undefined name would
/// make the macro reject a template that may be valid.
fn find_defined_names<'t>(tags: &[Tag<'t>]) -> DefinedNames<'t> {
    let mut definitions = DefinedNames::default();
    let DefinedNames { global, local } = &mut definitions;
    for tag in tags {
        let rest = tag.tokens.get(1..).unwrap_or_default();
        match tag.keyword() {
            Some("set") => global.extend(names_in_tokens(tokens_before(
                rest,
                &[Word::Symbol("="), Word::Symbol("|")],
            ))),
            Some("import" | "from") => global.extend(names_in_tokens(rest)),
            Some("macro") => {
                global.extend(names_in_tokens(rest).next());
                local.extend(names_in_tokens(rest));
            }
            Some("for") => {
                local.extend(names_in_tokens(tokens_before(rest, &[Word::Name("in")])));
                local.insert("loop");
            }
            Some("with") => local.extend(names_in_tokens(rest)),
            Some("call") => {
                local.extend(names_in_tokens(tokens_before(rest, &[Word::Symbol(")")])));
                local.insert("caller");
            }
            Some("block") => {
                local.insert("super");
            }
            _ => {}
        }
    }
    definitions
}

fn names_in_tokens<'a, 't: 'a>(tokens: &'a [Token<'t>]) -> impl Iterator<Item = &'t str> + 'a {
    tokens.iter().filter_map(|token| match token.word {
        Word::Name(name) => Some(name),
        _ => None,
    })
}

/// Returns the tokens before the first occurrence of any of `words`.
fn tokens_before<'a, 't>(tokens: &'a [Token<'t>], words: &[Word<'_>]) -> &'a [Token<'t>] {
    let end = tokens.iter().position(|token| words.contains(&token.word));
    &tokens[..end.unwrap_or(tokens.len())]
}

/// Returns the line of the first use of a variable, or 1 if it cannot be determined.
fn line_of_first_use(variable: &str, tags: &[Tag<'_>]) -> usize {
    let uses = tags.iter().flat_map(|tag| {
        tag.tokens.iter().enumerate().filter(move |(index, token)| {
            let previous = index.checked_sub(1).and_then(|previous| tag.tokens.get(previous));
            let next = tag.tokens.get(index + 1);
            // Skip occurrences that are not variables. After `.`, `|` or `is`, the name is a property, a filter or a
            // test. Before `=`, the name is a keyword argument.
            token.word == Word::Name(variable)
                && !previous.is_some_and(|t| matches!(t.word, Word::Symbol("." | "|") | Word::Name("is")))
                && !next.is_some_and(|t| t.word == Word::Symbol("="))
        })
    });
    uses.map(|(_, token)| token.line).next().unwrap_or(1)
}

/// Rewrites a template so that minijinja's `undeclared_variables` finds all of its variables. The result is only for
/// that analysis, not for rendering.
///
/// minijinja overlooks variables in three places: in slices (`a[x:]`), in the filter arguments of block tags
/// (`{% filter indent(x) %}`), and in `{% autoescape x %}`. The rewrite puts these variables into ordinary expressions
/// in the same scope.
fn expose_overlooked_variables(text: &str) -> String {
    let edits = scan_tags(text)
        .iter()
        .filter_map(|tag| copy_argument_into_expression(text, tag))
        .collect();
    let with_arguments = apply_edits(text, edits);
    let edits = scan_tags(&with_arguments).iter().flat_map(replace_slices).collect();
    apply_edits(&with_arguments, edits)
}

/// A text edit that replaces the bytes from `start` to `end`.
struct Edit {
    start: usize,
    end: usize,
    replacement: String,
}

fn apply_edits(text: &str, mut edits: Vec<Edit>) -> String {
    edits.sort_by_key(|edit| edit.start);
    let mut result = String::new();
    let mut copied = 0;
    for edit in edits {
        result.push_str(text.get(copied..edit.start).unwrap_or_default());
        result.push_str(&edit.replacement);
        copied = edit.end;
    }
    result.push_str(text.get(copied..).unwrap_or_default());
    result
}

/// Returns an edit that copies the expression of a `filter`, `autoescape` or `set` tag to a place where minijinja finds
/// its variables. For example, the edit inserts `{{ x }}` before `{% autoescape x %}`.
fn copy_argument_into_expression(text: &str, tag: &Tag<'_>) -> Option<Edit> {
    let (first, prefix) = match tag.keyword()? {
        "filter" => (tag.tokens.get(1)?, "''|"),
        "autoescape" => (tag.tokens.get(1)?, ""),
        // Handle only the block form `{% set x | filter %}`. In an assignment (`{% set x = … %}`), minijinja finds the
        // variables without help.
        "set" if !has_assignment(tag) => {
            let pipe = tag.tokens.iter().find(|token| token.word == Word::Symbol("|"));
            (pipe?, "''")
        }
        _ => return None,
    };
    let expression = text.get(first.start..tag.tokens.last()?.end)?;
    Some(Edit {
        start: tag.start,
        end: tag.start,
        replacement: format!("{{{{ {prefix}{expression} }}}}"),
    })
}

/// Returns whether the tag contains an assignment, which is a `=` outside of brackets. A `=` inside brackets belongs to
/// a keyword argument.
fn has_assignment(tag: &Tag<'_>) -> bool {
    let mut depth = 0_isize;
    for token in &tag.tokens {
        match token.word {
            Word::Symbol("(" | "[" | "{") => depth += 1,
            Word::Symbol(")" | "]" | "}") => depth -= 1,
            Word::Symbol("=") if depth <= 0 => return true,
            _ => {}
        }
    }
    false
}

/// Returns edits that rewrite each slice as a list index: `a[b:]` becomes `a[[b,0]]`. minijinja overlooks the variables
/// in a slice, but finds those in a list.
fn replace_slices(tag: &Tag<'_>) -> Vec<Edit> {
    let replace = |index: usize, replacement: String| {
        let Token { start, end, .. } = tag.tokens[index];
        Edit {
            start,
            end,
            replacement,
        }
    };
    let mut edits = Vec::new();
    // Stack of open brackets. Each entry holds the token index of a bracket and the indices of the colons inside it.
    let mut open: Vec<(usize, Vec<usize>)> = Vec::new();
    for (index, token) in tag.tokens.iter().enumerate() {
        match token.word {
            Word::Symbol("(" | "[" | "{") => open.push((index, Vec::new())),
            Word::Symbol(":") => {
                if let Some((_, colons)) = open.last_mut() {
                    colons.push(index);
                }
            }
            Word::Symbol(")" | "]" | "}") => {
                let Some((bracket, colons)) = open.pop() else { continue };
                if token.word != Word::Symbol("]") || colons.is_empty() {
                    continue;
                }
                // The slice becomes a list, which cannot have empty elements. Write 0 for an omitted bound: `a[b:]`
                // becomes `a[[b,0]]`.
                let bound_after = |index: usize| match tag.tokens.get(index + 1).map(|next| next.word) {
                    Some(Word::Symbol(":" | "]")) => "0",
                    _ => "",
                };
                edits.push(replace(bracket, format!("[[{}", bound_after(bracket))));
                for colon in colons {
                    edits.push(replace(colon, format!(",{}", bound_after(colon))));
                }
                edits.push(replace(index, "]]".to_owned()));
            }
            _ => {}
        }
    }
    edits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separates_local_names_from_lasting_names() {
        let text = "{% set a, b = c %}{% set d | upper %}{% endset %}{% for e, f in g %}{% endfor %}{% with h = 1 %}\
                    {% import 'x' as i %}{% from 'y' import j as k %}{% macro l(m) %}{% endmacro %}{% call(n) l() %}";
        let tags = scan_tags(text);
        let definitions = find_defined_names(&tags);
        for name in ["a", "b", "d", "i", "j", "k", "l"] {
            assert!(definitions.global.contains(name), "{name}");
        }
        for name in ["e", "f", "h", "m", "n", "loop", "caller"] {
            assert!(definitions.local.contains(name), "{name}");
        }
        for name in ["c", "g", "upper"] {
            assert!(
                !definitions.global.contains(name) && !definitions.local.contains(name),
                "{name}"
            );
        }
    }

    #[test]
    fn returns_the_line_of_the_first_use() {
        let text = "a {{ b.a }}\n{{ 1|a }}{{ f(a=1) }}\n{{ 1 is a }}\n{{ a }}\n{{ a }}";
        let tags = scan_tags(text);
        assert_eq!(line_of_first_use("a", &tags), 4);
        assert_eq!(line_of_first_use("f", &tags), 2);
        assert_eq!(line_of_first_use("nowhere", &tags), 1);
    }

    #[test]
    fn replaces_slices_by_subscripts() {
        for (text, expected) in [
            ("{{ a[1:] }}", "{{ a[[1,0]] }}"),
            ("{{ a[:] }}{{ a[::b] }}", "{{ a[[0,0]] }}{{ a[[0,0,b]] }}"),
            ("{{ a[b[1:]:c[0]][d:'e:f'] }}", "{{ a[[b[[1,0]],c[0]]][[d,'e:f']] }}"),
            (
                "{{ {'a': [1]}['a'] }} a[1:] {# a[1:] #}",
                "{{ {'a': [1]}['a'] }} a[1:] {# a[1:] #}",
            ),
        ] {
            assert_eq!(expose_overlooked_variables(text), expected);
        }
    }

    #[test]
    fn copies_block_tag_arguments_into_expressions() {
        assert_eq!(
            expose_overlooked_variables("x{%- filter replace(a, b[1:]) %}"),
            "x{{ ''|replace(a, b[[1,0]]) }}{%- filter replace(a, b[[1,0]]) %}"
        );
        assert_eq!(
            expose_overlooked_variables("{% set x | indent(width=a) %}{% set y = b|upper %}"),
            "{{ ''| indent(width=a) }}{% set x | indent(width=a) %}{% set y = b|upper %}"
        );
    }
}
