//! Detects unknown Jinja filters and tests at compile time. minijinja itself reports them only when it renders a
//! template.

use super::options::TemplateOptions;
use super::scan::{Tag, Token, Word};
use super::syntax::environment;
use crate::names::find_closest;
use mesos_iac_jinja::{filter_names, jinja_test_names};
use minijinja::{Environment, ErrorKind};

/// Filter names to suggest for a misspelled filter. The list is not used for validation: minijinja determines whether a
/// filter exists.
const SUGGESTED_FILTERS: &str = "abs attr batch bool capitalize chain count d default dictsort e escape first float format groupby indent \
    int items join last length lines list lower map max min pprint reject rejectattr replace reverse round \
    safe select selectattr slice sort split string sum title trim unique upper zip tojson urlencode";

/// Names of Jinja tests, such as `odd` in `x is odd`. They are suggested when a test name is misspelled.
const SUGGESTED_JINJA_TESTS: &str = "boolean defined divisibleby endingwith eq equalto escaped even false filter float ge greaterthan gt in \
    int integer iterable le lessthan lower lt mapping ne none number odd safe sameas sequence startingwith \
    string test true undefined upper";

/// Keywords after which `is` is an ordinary name, as in `{% if is %}`. The test operator `is` needs a value on its
/// left, and a keyword is not a value.
const KEYWORDS: &str = "if elif else in not and or is for as import set with do call recursive";

/// Returns the line number and an error message for each unknown Jinja filter or test in the tags.
pub(crate) fn find_unknown_filters_and_tests(tags: &[Tag<'_>], options: &TemplateOptions) -> Vec<(usize, String)> {
    let environment = environment();
    let mut errors = Vec::new();
    for tag in tags {
        for (index, token) in tag.tokens.iter().enumerate() {
            if let Some(name) = filter_name_after(tag, index)
                && !options.has_filter(&name)
                && !filter_names().any(|known| known == name)
                && rendering_fails_with(&environment, &format!("{{{{ 0|{name} }}}}"), ErrorKind::UnknownFilter)
            {
                let hint = typo_hint(&name, SUGGESTED_FILTERS, filter_names());
                errors.push((token.line, format!("unknown filter `{name}`{hint}")));
            }
            if let Some(name) = jinja_test_name_after(tag, index)
                && !jinja_test_names().any(|known| known == name)
                && rendering_fails_with(&environment, &format!("{{{{ 0 is {name} }}}}"), ErrorKind::UnknownTest)
            {
                let hint = typo_hint(&name, SUGGESTED_JINJA_TESTS, jinja_test_names());
                errors.push((token.line, format!("unknown test `{name}`{hint}")));
            }
        }
    }
    errors
}

fn typo_hint(name: &str, known: &'static str, more: impl Iterator<Item = &'static str>) -> String {
    find_closest(name, known.split_whitespace().chain(more))
        .map_or_else(String::new, |known| format!(": did you mean `{known}`?"))
}

/// Returns whether rendering `template` fails with an error of the given `kind`. Returns `false` for any other error.
fn rendering_fails_with(environment: &Environment<'_>, template: &str, kind: ErrorKind) -> bool {
    environment
        .render_str(template, ())
        .is_err_and(|error| error.kind() == kind)
}

/// If the token at `index` is `|` or the keyword `filter`, returns the name of the Jinja filter after it.
fn filter_name_after(tag: &Tag<'_>, index: usize) -> Option<String> {
    let is_filter_block = index == 0 && tag.keyword() == Some("filter");
    let is_pipe = tag.tokens.get(index)?.word == Word::Symbol("|");
    if is_filter_block || is_pipe {
        dotted_name(tag.tokens.get(index + 1..)?)
    } else {
        None
    }
}

/// If the token at `index` is the operator `is`, returns the name of the Jinja test after it, such as `defined`.
fn jinja_test_name_after(tag: &Tag<'_>, index: usize) -> Option<String> {
    if tag.tokens.get(index)?.word != Word::Name("is") || !is_end_of_operand(tag, index.checked_sub(1)?) {
        return None;
    }
    let rest = tag.tokens.get(index + 1..)?;
    let rest = match rest.first()?.word {
        Word::Name("not") => rest.get(1..)?,
        _ => rest,
    };
    dotted_name(rest)
}

fn is_end_of_operand(tag: &Tag<'_>, index: usize) -> bool {
    let Some(token) = tag.tokens.get(index) else {
        return false;
    };
    let follows_dot = index
        .checked_sub(1)
        .is_some_and(|previous| tag.tokens[previous].word == Word::Symbol("."));
    match token.word {
        Word::Name(_) if follows_dot => true,
        Word::Name(name) => !(KEYWORDS.split(' ').any(|keyword| keyword == name) || tag.is_block && index == 0),
        Word::Text(_) | Word::Number(_) | Word::Symbol(")" | "]" | "}") => true,
        Word::Symbol(_) => false,
    }
}

/// Returns the name that `tokens` start with. The name may have several parts, such as `a.b.c`.
fn dotted_name(tokens: &[Token<'_>]) -> Option<String> {
    let mut words = tokens.iter().map(|token| token.word);
    let Word::Name(first) = words.next()? else { return None };
    let mut name = first.to_owned();
    while let (Some(Word::Symbol(".")), Some(Word::Name(next))) = (words.next(), words.next()) {
        name = format!("{name}.{next}");
    }
    Some(name)
}

#[cfg(test)]
mod tests {
    use super::super::scan::scan_tags;
    use super::*;

    fn error_messages(text: &str) -> Vec<String> {
        find_unknown_filters_and_tests(&scan_tags(text), &TemplateOptions::default())
            .into_iter()
            .map(|(line, error)| format!("{line}: {error}"))
            .collect()
    }

    #[test]
    fn reports_unknown_filters_and_tests() {
        assert_eq!(
            error_messages(
                "{{ a|uper }}\n{{ a|join(',')|nothing_like_it }}\n{% if a is od and b is not evn %}{% endif %}"
            ),
            [
                "1: unknown filter `uper`: did you mean `upper`?",
                "2: unknown filter `nothing_like_it`",
                "3: unknown test `od`: did you mean `odd`?",
                "3: unknown test `evn`: did you mean `even`?",
            ]
        );
        assert_eq!(
            error_messages("{% filter uper %}x{% endfilter %}{% set x | a.b %}{% endset %}").len(),
            2
        );
    }

    #[test]
    fn accepts_valid_filters_and_tests() {
        for text in [
            "{{ a|upper|d('x')|join }}{% filter lower|trim %}X{% endfilter %}",
            "{{ a is defined }}{{ a is not none }}{{ a is divisibleby 3 }}{{ 2 is in [1, 2] }}{{ a is eq 3 }}",
            "{{ a|tojson }}{{ a|urlencode }}",
            "{{ is }}{{ a.is }}{{ f(is=1) }}{{ 'x | y is z' }}{% set is = 1 %}{% if is %}{% endif %}",
            "{% for is in a %}{{ is }}{% endfor %}{% if not is %}{% endif %}{{ a if is else b }}{# a|nope #}",
        ] {
            assert_eq!(error_messages(text), [""; 0], "{text}");
        }
    }

    #[test]
    fn suggests_only_names_that_exist() {
        for filter in SUGGESTED_FILTERS.split_whitespace() {
            assert_eq!(error_messages(&format!("{{{{ a|{filter} }}}}")), [""; 0]);
        }
        for test in SUGGESTED_JINJA_TESTS.split_whitespace() {
            assert_eq!(error_messages(&format!("{{{{ a is {test} }}}}")), [""; 0]);
        }
    }
}
