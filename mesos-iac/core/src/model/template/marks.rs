//! Converts between secrets and the marks that stand for them in Ansible's dialect.

use super::secret_guard::PrintableSecret;
use crate::model::Content;
use crate::sort::OrderBy as _;
use crate::words::{Secret, SecretSource};
use mesos_iac_jinja::{Knowledge, Mark, Node, Part, Piece, split_at_marks};
use serde_json::Value as Json;

const DAMAGED: &str = "a text that contains a secret was split or changed";

/// Converts the JSON of a variable, with a mark in place of each secret.
pub(crate) fn to_node(json: &Json) -> Node {
    Node::from_json_with(json, &|object| {
        PrintableSecret::from_json(object).map(|secret| node_of(&secret))
    })
}

pub(crate) fn secret_node(source: SecretSource) -> Node {
    node_of(&PrintableSecret::Plain(source))
}

/// Returns a secret whose text is a number or a boolean.
pub(crate) fn scalar_secret_node(source: SecretSource) -> Node {
    let parts = vec![
        Part::Source(to_json(&PrintableSecret::Plain(source))),
        Part::Code(" | from_yaml".to_owned()),
    ];
    let knowledge = Knowledge::Scalar;
    Node::Scalar(Mark { knowledge, parts }.to_text().into())
}

fn to_json(secret: &PrintableSecret) -> Json {
    match secret {
        PrintableSecret::Plain(source) => serde_json::json!(Secret::<String>::from_source(source.clone())),
        PrintableSecret::Formed(secret) => serde_json::json!(secret),
    }
}

fn node_of(secret: &PrintableSecret) -> Node {
    let knowledge = match secret {
        // Only the host has these values in their final form.
        PrintableSecret::Plain(SecretSource::Observed(_)) | PrintableSecret::Formed(_) => Knowledge::Nothing,
        PrintableSecret::Plain(source @ SecretSource::Derived { is_text: false, .. }) => {
            return scalar_secret_node(source.clone());
        }
        PrintableSecret::Plain(_) => Knowledge::FilledText,
    };
    let parts = vec![Part::Source(to_json(secret))];
    Node::Scalar(Mark { knowledge, parts }.to_text().into())
}

fn secret_of(mark: &Mark) -> Option<PrintableSecret> {
    if let [Part::Source(json)] = &mark.parts[..] {
        return PrintableSecret::from_json(json);
    }
    let (mut expression, mut sources) = (String::new(), Vec::new());
    for part in &mark.parts {
        match part {
            Part::Code(code) => expression.push_str(code),
            Part::Source(json) => {
                expression.extend(["secret[", &sources.len().to_string(), "]"]);
                sources.push(PrintableSecret::from_json(json)?.source().clone());
            }
        }
    }
    Some(PrintableSecret::Plain(SecretSource::Derived {
        expression,
        sources,
        is_text: !matches!(mark.knowledge, Knowledge::Scalar | Knowledge::Length),
    }))
}

/// Returns one serialized secret for a text that contains secrets.
pub(in crate::model) fn secret_json_of_text(text: &str) -> Result<Json, String> {
    let secret = Mark::of_text(text).and_then(|mark| secret_of(&mark));
    let unsupported = "only the content of a file can join text with an observed value or a `FormedSecret`";
    secret
        .map(|secret| to_json(&secret))
        .ok_or_else(|| unsupported.to_owned())
}

/// Returns the content that a rendered text stands for.
pub(super) fn to_content(text: &str) -> Result<Content, String> {
    let mut content = Content::empty();
    for piece in split_at_marks(text).ok_or(DAMAGED)? {
        match piece {
            Piece::Text(text) => content.push_text(text.to_owned()),
            Piece::Mark(mark) => content = content.and(secret_of(&mark).ok_or(DAMAGED)?.into_content()),
        }
    }
    Ok(content)
}

pub(super) fn describe_first_secret(text: &str) -> String {
    let secrets = split_at_marks(text)
        .into_iter()
        .flatten()
        .filter_map(|piece| match piece {
            Piece::Mark(mark) => secret_of(&mark),
            Piece::Text(_) => None,
        });
    let mut secrets: Vec<_> = secrets.collect();
    // An observed value decides where the template is rendered, and so which hint applies.
    secrets.order_by_key(|secret| secret.source().as_observed_value().is_none());
    secrets
        .first()
        .map_or_else(|| "a secret".to_owned(), |secret| secret.source().describe())
}
