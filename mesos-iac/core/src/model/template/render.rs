use super::derived_secrets::{is_recording, record_printed};
use super::environment::with_environment;
use super::error::{StopReason, convert_render_error};
use super::limits::{MAX_TEXT_BYTES, text_length, text_limit_message};
use super::secret_guard::{PrintableSecret, RenderGuard};
use super::source::{UNSET_FIELD, describe_unset};
use super::stand_ins::{numeric_stand_ins, string_stand_ins};
use super::{TemplateError, TemplateSource};

use crate::model::{Content, observed_value_references};
use crate::words::SECRET_FIELD;
use crate::words::secret::OBSERVED_VALUE_PREFIX;
use minijinja::value::{Object, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, Output, State, Value};
use std::io;
use std::sync::Arc;

/// Prints a value. Booleans are printed in lower case, as in most configuration files. Printing `none` is an error.
pub(super) fn print_value(
    guard: &RenderGuard,
    out: &mut Output<'_>,
    state: &mut State<'_, '_>,
    value: &Value,
) -> Result<(), Error> {
    guard.count_printed_bytes(text_length(value))?;
    // Spelling a secret would add a placeholder that the output lacks.
    if is_recording() && !guard.has_stand_in() && (value.as_str().is_some() || guard.find_secret_in(value).is_none()) {
        record_printed(&value.to_string());
    }
    match value.kind() {
        ValueKind::Bool => Ok(out.write_str(if value.is_true() { "true" } else { "false" })?),
        ValueKind::None => {
            let reason = "the value is none: test it with `is none`, or replace it with `| default('…', true)`";
            Err(Error::new(ErrorKind::BadSerialization, reason))
        }
        // Reject functions. minijinja would print their Rust name, which is of no use in a file.
        ValueKind::Plain => {
            let reason = "functions and similar objects cannot be printed";
            Err(Error::new(ErrorKind::BadSerialization, reason))
        }
        _ => {
            if *state.auto_escape() != AutoEscape::None
                && let Some(secret) = guard.find_secret_in(value)
            {
                return Err(guard.stop(StopReason::Secret(format!("{secret} is escaped"))));
            }
            minijinja::escape_formatter(out, state, value)
        }
    }
}

/// Renders a template. The result contains references to secrets, not their values.
///
/// # Errors
/// The template fails, exceeds a limit, or inspects or transforms a secret.
pub(super) fn render(
    source: &TemplateSource,
    context: &[(&'static str, serde_json::Value)],
) -> Result<Content, TemplateError> {
    if source.is_ansible() {
        return super::ansible::render(source, context);
    }
    let holds_secrets = context.iter().any(|(_, json)| holds_secret(json));
    let guard = Arc::new(RenderGuard::new(holds_secrets));
    let text =
        render_with_guard(source, &guard, context_to_template_value(context, &guard)).map_err(|error| match error {
            // minijinja sees a secret as a map. If a template uses a secret in arithmetic, for example, the error
            // therefore mentions a "map" that the template does not have. Append an explanation.
            TemplateError::Render { template, line, why }
                if holds_secrets && why.contains("unsupported types") && why.contains(" map") =>
            {
                let why = format!("{why}; secrets and observed values count as maps, and can only be printed");
                TemplateError::Render { template, line, why }
            }
            error => error,
        })?;
    if !holds_secrets {
        return Ok(Content::text(text));
    }
    let content = guard
        .replace_placeholders_with_references(&text)
        .map_err(|stop| stop.into_error(source, None))?;
    let texts = string_stand_ins(source, context).into_iter().map(Value::from);
    for stand_in in texts.chain(numeric_stand_ins(source, context)) {
        let is_text = stand_in.kind() == ValueKind::String;
        let expected = content.text_with_secrets_replaced(&stand_in.to_string());
        // Each iteration renders the template again, with the test value `stand_in` in place of every secret. Skip a
        // test value if the output would be so long that rendering could hit the size limit.
        if expected.len() > MAX_TEXT_BYTES / 4 {
            continue;
        }
        let guard = Arc::new(RenderGuard::with_stand_in(stand_in));
        // If the output differs from `expected`, the template inspects a secret. A rendering error proves the same, but
        // only if the test value is a string, because even a valid template may fail on a number.
        if render_with_guard(source, &guard, context_to_template_value(context, &guard))
            .map_or(is_text, |text| text != expected)
        {
            let is_observed = |(_, json): &(_, _)| observed_value_references(json).next().is_some();
            let subject = match context.iter().any(is_observed) {
                true => format!("{OBSERVED_VALUE_PREFIX} or secret that the template gets"),
                false => "the value of a secret".to_owned(),
            };
            let reason = format!("the output depends on {subject}: it is compared, tested or split");
            return Err(StopReason::Secret(reason).into_error(source, None));
        }
    }
    Ok(content)
}

/// Renders a template with the variables in `values`, which must not contain secrets.
///
/// # Errors
/// The template fails or exceeds a limit.
#[cfg(feature = "testing")]
pub(crate) fn render_values(source: &TemplateSource, values: Vec<(&str, Value)>) -> Result<String, TemplateError> {
    let mut guard = RenderGuard::new(false);
    guard.has_sample_values = true;
    render_with_guard(source, &Arc::new(guard), Value::from_pairs(values))
}

fn render_with_guard(
    source: &TemplateSource,
    guard: &Arc<RenderGuard>,
    context: Value,
) -> Result<String, TemplateError> {
    with_environment(source, guard, |environment| {
        render_in_environment(environment, source, guard, context)
    })
}

fn render_in_environment(
    environment: &Environment<'static>,
    source: &TemplateSource,
    guard: &RenderGuard,
    context: Value,
) -> Result<String, TemplateError> {
    let template = environment.template_from_named_str(source.name, source.text);
    let template = template.map_err(|error| convert_render_error(source, &error))?;
    let mut file = OutputBuffer {
        bytes: Vec::new(),
        guard,
    };
    let rendered = template.render_captured_to(context, &mut file).map(drop);
    if let Some(stop) = guard.stop_reason() {
        return Err(stop.into_error(source, rendered.as_ref().err()));
    }
    match rendered {
        Ok(()) => Ok(String::from_utf8_lossy(&file.bytes).into_owned()),
        Err(error) if is_out_of_fuel(&error) => {
            let steps = environment.fuel().unwrap_or_default();
            let reason = format!("the template exceeds the limit of {steps} steps: check it for endless loops");
            Err(StopReason::Limit(reason).into_error(source, Some(&error)))
        }
        Err(error) => Err(convert_render_error(source, &error)),
    }
}

/// Returns whether `error` or one of its causes reports that the template ran out of evaluation steps (minijinja's
/// fuel).
pub(super) fn is_out_of_fuel(error: &Error) -> bool {
    let first: &(dyn std::error::Error + 'static) = error;
    std::iter::successors(Some(first), |error| error.source())
        .filter_map(|error| error.downcast_ref::<Error>())
        .any(|error| error.kind() == ErrorKind::OutOfFuel)
}

/// A buffer for the rendered output. It rejects writes beyond the size limit.
struct OutputBuffer<'a> {
    bytes: Vec<u8>,
    guard: &'a RenderGuard,
}

impl io::Write for OutputBuffer<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len().saturating_add(bytes.len()) > MAX_TEXT_BYTES {
            return Err(io::Error::other(
                self.guard
                    .stop(StopReason::Limit(text_limit_message("the template prints"))),
            ));
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn holds_secret(json: &serde_json::Value) -> bool {
    match json {
        serde_json::Value::Object(map) => map.contains_key(SECRET_FIELD) || map.values().any(holds_secret),
        serde_json::Value::Array(items) => items.iter().any(holds_secret),
        _ => false,
    }
}

/// The variables of a template, of which some have no value.
#[derive(Debug)]
struct IncompleteContext {
    values: Value,
    unset: Vec<&'static str>,
    guard: Arc<RenderGuard>,
}

impl Object for IncompleteContext {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        match self.unset.iter().find(|name| key.as_str() == Some(name)) {
            Some(name) => Some(self.guard.stop(StopReason::Unset(describe_unset(name))).into()),
            None => self.values.get_item(key).ok().filter(|value| !value.is_undefined()),
        }
    }
}

fn context_to_template_value(context: &[(&'static str, serde_json::Value)], guard: &Arc<RenderGuard>) -> Value {
    let values = Value::from_pairs(
        context
            .iter()
            .map(|(name, json)| (*name, json_to_template_value(json, guard))),
    );

    let unset = context.iter().filter(|(_, json)| json.get(UNSET_FIELD).is_some());
    let unset: Vec<_> = unset.map(|(name, _)| *name).collect();
    match unset.is_empty() {
        true => values,
        false => Value::from_object(IncompleteContext {
            values,
            unset,
            guard: Arc::clone(guard),
        }),
    }
}

fn json_to_template_value(json: &serde_json::Value, guard: &Arc<RenderGuard>) -> Value {
    if let Some(secret) = PrintableSecret::from_json(json) {
        return guard.wrap_secret(secret);
    }
    match json {
        serde_json::Value::Object(map) => Value::from_pairs(
            map.iter()
                .map(|(name, json)| (name.as_str(), json_to_template_value(json, guard))),
        ),
        serde_json::Value::Array(items) => {
            guard.wrap_list(items.iter().map(|json| json_to_template_value(json, guard)).collect())
        }
        serde_json::Value::String(text) => Value::from(text.as_str()),
        serde_json::Value::Bool(truth) => Value::from(*truth),
        serde_json::Value::Number(number) => {
            if let Some(n) = number.as_u64() {
                Value::from(n)
            } else if let Some(n) = number.as_i64() {
                Value::from(n)
            } else {
                Value::from(number.as_f64().unwrap_or(f64::NAN))
            }
        }
        serde_json::Value::Null => Value::from(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::local::prerequisites::short_or_long;
    use crate::words::Secret;

    fn render_with_context(text: &'static str, context: serde_json::Value) -> Result<Content, TemplateError> {
        let source = TemplateSource {
            name: "test.j2",
            text,
            includes: &[("part.j2", "part of {{ name }}\n")],
        };
        let serde_json::Value::Object(map) = context else {
            panic!("a map")
        };
        let context: Vec<(&str, serde_json::Value)> = map.into_iter().map(|(k, v)| (&*k.leak(), v)).collect();
        render(&source, &context)
    }

    #[test]
    fn keeps_the_last_newline() {
        let content = render_with_context(
            "zk://{{ ip }}:2181/mesos\n",
            serde_json::json!({ "ip": "10.1.255.254" }),
        );
        assert_eq!(content.unwrap().redacted().unwrap(), "zk://10.1.255.254:2181/mesos\n");
    }

    #[test]
    fn reports_undefined_names_with_their_line() {
        let error = render_with_context("a\n{{ b.c }}\n", serde_json::json!({})).unwrap_err();
        assert!(
            error
                .to_string()
                .starts_with("cannot render template test.j2:2: undefined"),
            "{error}"
        );
    }

    #[test]
    fn never_interprets_values_as_templates() {
        for hostile in [
            "{{ 7 * 7 }}",
            "{% for x in range(9) %}x{% endfor %}",
            "{# x #}",
            "&<>\"'",
        ] {
            let content = render_with_context("{{ a }}", serde_json::json!({ "a": hostile })).unwrap();
            assert_eq!(content.redacted().unwrap(), hostile);
        }
    }

    #[test]
    fn prints_booleans_and_rejects_missing_values() {
        let content = render_with_context("{{ a }} {{ not a }}", serde_json::json!({ "a": true }));
        assert_eq!(content.unwrap().redacted().unwrap(), "true false");
        assert!(render_with_context("{{ range }}", serde_json::json!({})).is_err());
        assert_eq!(
            render_with_context("{{ debug }}", serde_json::json!({ "debug": 1 }))
                .unwrap()
                .redacted()
                .unwrap(),
            "1"
        );
        let error = render_with_context("{{ a }}", serde_json::json!({ "a": null })).unwrap_err();
        assert!(error.to_string().contains("the value is none"), "{error}");
        let content = render_with_context("{{ a|tojson }}", serde_json::json!({ "a": [1, null] }));
        assert_eq!(content.unwrap().redacted().unwrap(), "[1, null]");
    }

    #[test]
    fn renders_included_templates() {
        let content = render_with_context("{% include 'part.j2' %}.", serde_json::json!({ "name": "x" })).unwrap();
        assert_eq!(content.redacted().unwrap(), "part of x\n.");
    }

    #[test]
    fn prints_secrets_by_reference() {
        let secret: Secret = Secret::from_env("DB");
        let content = render_with_context(
            "p={{ p }};{% for x in [p, p] %}{{ x }}{% endfor %}",
            serde_json::json!({ "p": secret }),
        )
        .unwrap();
        assert!(content.is_secret());
        assert_eq!(content.redacted().unwrap(), "p=«env:DB»;«env:DB»«env:DB»");
    }

    #[test]
    fn secret_cannot_be_compared_with_number_or_bool() {
        let context = || serde_json::json!({ "p": Secret::from_env("PORT"), "limit": 7 });
        for text in [
            "{% if p > 1024 %}high{% endif %}",
            "{% if p <= limit %}low{% endif %}",
            "{% if p == 80 %}plain{% endif %}",
            "{% if p != limit %}other{% endif %}",
            "{% if p == true %}on{% endif %}",
        ] {
            let result = render_with_context(text, context());
            assert!(matches!(result, Err(TemplateError::SecretTransformed { .. })), "{text}");
        }
        assert!(render_with_context("{{ 'p=' ~ p }}{% if limit > 5 %} {{ p }}{% endif %}", context()).is_ok());
        let error = render_with_context("{{ p + 1 }}", context()).unwrap_err().to_string();
        assert!(error.contains("can only be printed"), "{error}");
    }

    fn render_with_secrets(text: &'static str) -> Result<Content, TemplateError> {
        let context = serde_json::json!({
            "p": Secret::from_env("DB"),
            "q": Secret::from_env("OTHER"),
            "users": [
                { "name": "zoe", "password": Secret::from_env("ZOE") },
                { "name": "Abe", "password": Secret::from_env("ABE") },
            ],
            "nobody": null,
            "guess": "abc",
        });
        render_with_context(text, context)
    }

    #[test]
    fn secrets_survive_allowed_operations() {
        for (text, expected) in [
            ("{{ p }}", "«env:DB»"),
            ("{{ 'a' ~ p ~ 'b' }}", "a«env:DB»b"),
            ("{% set t = 'a' ~ p %}{{ t }}{{ t }}", "a«env:DB»a«env:DB»"),
            ("{% set t %}x{{ p }}{% endset %}{{ t + 'y' }}", "x«env:DB»y"),
            (
                "{% macro m(x) %}<{{ x }}>{% endmacro %}{{ m(p) }}{{ m(x=q) }}",
                "<«env:DB»><«env:OTHER»>",
            ),
            (
                "{% macro m() %}[{{ caller() }}]{% endmacro %}{% call m() %}{{ p }}{% endcall %}",
                "[«env:DB»]",
            ),
            (
                "{% for u in users|sort(attribute='name') %}{{ u.name }}={{ u.password }};{% endfor %}",
                "Abe=«env:ABE»;zoe=«env:ZOE»;",
            ),
            ("{{ users|map(attribute='password')|join(',') }}", "«env:ZOE»,«env:ABE»"),
            (
                "{{ (users|selectattr('name', 'eq', 'zoe')|first).password }}",
                "«env:ZOE»",
            ),
            ("{{ users|length }}{{ users|map(attribute='name')|join }}", "2zoeAbe"),
            (
                "{{ p if p is defined and p is not none }}{{ nobody is none }}",
                "«env:DB»true",
            ),
            ("{{ p|default('none') }}{{ absent|d(p) }}", "«env:DB»«env:DB»"),
            (
                "{% set ns = namespace(x=p) %}{{ ns.x }}{{ dict(a=p).a }}{{ loop is defined }}",
                "«env:DB»«env:DB»false",
            ),
            (
                "{% with name = p %}{% include 'part.j2' %}{% endwith %}",
                "part of «env:DB»\n",
            ),
            (
                "{% for x in [p, q] if guess == 'abc' %}{{ x }}{% endfor %}{{ (p ~ '') * 2 }}",
                "«env:DB»«env:OTHER»«env:DB»«env:DB»",
            ),
        ] {
            let content = render_with_secrets(text).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(content.redacted().unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn secrets_cannot_be_transformed() {
        for text in [
            "{{ p|upper }}",
            "{{ p|length }}",
            "{{ p|reverse }}",
            "{{ p|string }}",
            "{{ p|bool }}",
            "{{ p ~ 'x'|upper }}{{ (p ~ 'x')|length }}",
            "{{ p|replace('e', 'f') }}",
            "{{ (p ~ 'x')|replace('DB', 'OTHER') }}",
            "{{ 'x'|replace('x', p) }}",
            "{{ p|tojson|length }}",
            "{{ p|tojson }}",
            "{{ [p]|tojson }}",
            "{{ {'a': 'x' ~ p}|tojson }}",
            "{{ p|urlencode }}",
            "{{ '%10s'|format(p) }}",
            "{{ [p, q]|sort|join }}",
            "{{ [p ~ 'x', 'y']|sort|join }}",
            "{{ users|sort(attribute='password')|map(attribute='name')|join }}",
            "{{ users|sort(attribute='name,password')|map(attribute='name')|join }}",
            "{{ [p, 'x']|unique|length }}",
            "{{ users|groupby('password')|length }}",
            "{{ users|map(attribute='password')|map('upper')|join }}",
            "{{ users|selectattr('password', 'eq', 'x')|length }}",
            "{{ users|selectattr('password')|length }}",
            "{{ dict(a=p)|dictsort(by='value') }}",
            "{{ [p] }}",
            "{% filter upper %}{{ p }}{% endfilter %}",
            "{% macro m() %}{{ p }}{% endmacro %}{{ m()|indent(4) }}",
            "{% autoescape 'html' %}{{ p }}{% endautoescape %}",
            "{% autoescape 'json' %}{{ 'a' ~ p }}{% endautoescape %}",
            "{{ (p ~ '')[1:] }}",
            "{{ (p ~ '')[:-1] }}",
            "{{ (p ~ '')[1:-1] }}",
            "{{ (p ~ '')[5:9] }}{{ p }}",
            "{{ (p ~ '')[::-1] }}",
            "{{ p[0] }}",
            "{% for c in p %}{{ c }}{% endfor %}",
            "{% for c in p ~ '' %}{{ c }},{% endfor %}",
            "{% for c in p ~ '' %}x{% endfor %}{{ p }}",
        ] {
            let error = render_with_secrets(text).expect_err(text);
            assert!(
                matches!(error, TemplateError::SecretTransformed { .. }),
                "{text}: {error}"
            );
        }
    }

    #[test]
    fn secrets_cannot_be_compared() {
        for text in [
            "{% if p == 'x' %}a{% else %}b{% endif %}",
            "{% if 'x' != p %}a{% endif %}",
            "{{ p == guess }}",
            "{% if p %}a{% endif %}",
            "{{ not p }}",
            "{{ p or 'x' }}",
            "{{ p|default('x', true) }}",
            "{{ 'x' in p }}",
            "{{ p in ['x'] }}",
            "{{ p in 'some text' }}",
            "{{ p == q }}",
            "{{ p < 'x' }}{{ p }}",
            "{{ p is eq 'x' }}",
            "{{ p is string }}",
            "{{ p is in ['x'] }}",
            "{{ {'x': 1}[p] is defined }}",
            "{% set t = 'a' ~ p %}{{ t }}{% if t == 'ax' %}same{% endif %}",
            "{% set t %}{{ p }}{% endset %}{{ t }}{% if t %}some{% endif %}",
            "{% set t %}{{ p }}{% endset %}{{ t }}{% if 'word' in t %}weak{% endif %}",
            "{% set t %}{{ p }}{% endset %}{{ t }}{% if t < 'm' %}early{% endif %}",
            "{% macro m() %}{{ p }}{% endmacro %}{{ m() }}{{ m() == guess }}",
        ] {
            let error = render_with_secrets(text).expect_err(text);
            assert!(
                matches!(error, TemplateError::SecretTransformed { .. }),
                "{text}: {error}"
            );
        }
        for text in [
            "{{ p + 1 }}",
            "{{ p * 2 }}",
            "{{ -p }}",
            "{{ p / 2 }}",
            "{{ p() }}",
            "{{ p.x() }}",
        ] {
            assert!(render_with_secrets(text).is_err(), "{text}");
        }
    }

    #[test]
    fn errors_mention_the_secret_and_its_location() {
        let error = render_with_secrets("a\n{{ p|upper }}").unwrap_err().to_string();
        assert!(
            error.starts_with(
                "cannot render template test.j2:2: filter `upper` is applied to the secret env:DB; templates cannot see"
            ),
            "{error}"
        );
        let error = render_with_secrets("{% if p %}{% endif %}").unwrap_err().to_string();
        assert!(error.contains("the secret env:DB is used as a condition"), "{error}");
    }

    #[test]
    fn text_cannot_forge_secret_placeholders() {
        for text in ["{{ a }}{{ p }}", "{{ '\u{10FFFF}' }}{{ p }}"] {
            let context =
                serde_json::json!({ "p": Secret::from_env("DB"), "a": "\u{10FFFF}<\"Secret 0.0\">\u{10FFFF}" });
            assert!(render_with_context(text, context).is_err(), "{text}");
        }
        let context = serde_json::json!({ "a": "\u{10FFFF}{\"Environment\":\"X\"}\u{10FFFF}" });
        assert!(!render_with_context("{{ a }}", context).unwrap().is_secret());
    }

    #[test]
    fn stops_endless_templates() {
        let loops = "{% for a in range(99999) %}{% for b in range(99999) %}{% for c in range(9999) %}{% endfor %}{% endfor %}{% endfor %}";
        // A long static text lowers the limit from 50 million steps to one million.
        let text = loops.to_owned() + &"x".repeat(short_or_long(2000, 0));
        let error = render_with_context(text.leak(), serde_json::json!({}));
        let error = error.unwrap_err();
        assert!(matches!(error, TemplateError::TooLarge { .. }), "{error}");
        assert!(
            error
                .to_string()
                .starts_with("cannot render template test.j2:1: the template exceeds the limit of "),
            "{error}"
        );
    }

    #[test]
    fn rejects_oversized_output_and_strings() {
        for text in [
            "{{ 'a'|indent(1000000000000) }}",
            "{{ 'a\nb'|indent(width=1000000000000, first=true) }}",
            "{{ '%1000000000d'|format(1) }}",
            "{{ '%.1000000000f'|format(1) }}",
            "{{ '%*d'|format(1000000000, 1) }}",
            "{{ [1]|batch(1000000000000, 'x') }}",
            "{{ [1]|slice(1000000000000) }}",
            "{{ [1]|tojson(indent=1000000000000) }}",
            "{{ ('a' * 1000000)|replace('a', 'b' * 1000000)|length }}",
            "{{ range(90000)|join('b' * 1000000)|length }}",
            "{{ 'a' * 90000000 }}",
            "{% set ns = namespace(x='ab') %}{% for i in range(60) %}{% set ns.x = ns.x ~ ns.x %}{% endfor %}",
            "{% set ns = namespace(x='ab') %}{% for i in list %}{% set ns.x = ns.x + ns.x %}{% endfor %}",
            "{% set ns = namespace(x='ab') %}{% for i in [0] * 60 %}{% set ns.x = ns.x ~ ns.x %}{{ i }}{% endfor %}",
            "{% set x %}{% for i in range(99999) %}{{ 'a' * 10000 }}{% endfor %}{% endset %}",
            "{% for i in range(99999) %}{{ 'a' * 10000 }}{% endfor %}",
        ] {
            let error = render_with_context(text, serde_json::json!({ "list": vec![0; 60] })).expect_err(text);
            assert!(matches!(error, TemplateError::TooLarge { .. }), "{text}: {error}");
            let error = error.to_string();
            assert!(
                error.starts_with("cannot render template test.j2") && error.contains("64 MiB"),
                "{error}"
            );
        }
        let text = "{% for i in range(50000) %}{{ '%08d'|format(i) }} a line of some length\n{% endfor %}";
        assert!(render_with_context(text, serde_json::json!({})).is_ok());
    }

    #[test]
    fn errors_mention_the_included_template_and_line() {
        let error = render_with_context("a\n{% include 'part.j2' %}", serde_json::json!({})).unwrap_err();
        assert_eq!(
            error.to_string(),
            "cannot render template part.j2:1: undefined value: `name` is undefined (included by test.j2:2)"
        );
        let error = render_with_context("{% include 'part.j2' %}", serde_json::json!({ "name": null })).unwrap_err();
        assert!(error.to_string().contains("the value is none"), "{error}");
    }
}
