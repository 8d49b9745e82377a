use super::shared::Shared;
use crate::model::{
    AttributeTemplate, DeferredTemplate, Error, FormedSecret, HostView, MOST_BYTES, ReadSystem, Result, Template,
    TemplateWithValues,
};
use crate::words::{Secret, SecretSource};

use serde::{Deserialize, Serialize};
use std::fmt;

/// The content of a file, as a sequence of parts. Each part is text, bytes, or a reference to a secret or an observed
/// value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Content(Vec<Segment>);

/// The only key of the JSON of content within [`tagging_content`].
pub(crate) const CONTENT_FIELD: &str = "mesos_iac.content";

scoped_tls::scoped_thread_local!(static TAGS_CONTENT: ());

/// Runs `serialize` so that its result tells content from a user's lists.
pub(crate) fn tagging_content<T>(serialize: impl FnOnce() -> T) -> T {
    TAGS_CONTENT.set(&(), serialize)
}

impl Serialize for Content {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match TAGS_CONTENT.is_set() {
            true => serializer.collect_map([(CONTENT_FIELD, &self.0)]),
            false => serializer.serialize_newtype_struct("Content", &self.0),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Segment {
    Text(Shared<String>),
    #[serde(rename = "base64")]
    Bytes(Shared<Vec<u8>>),
    Secret(Secret<String>),
    Formed(FormedSecret),
    /// A template that the host renders.
    Template(Box<DeferredTemplate>),
}

impl From<DeferredTemplate> for Content {
    fn from(template: DeferredTemplate) -> Self {
        Self(vec![Segment::Template(Box::new(template))])
    }
}

impl Content {
    /// Creates the content of an empty file.
    #[must_use]
    pub const fn empty() -> Self {
        Self(Vec::new())
    }

    /// Creates content from text.
    #[must_use]
    pub fn text(text: impl Into<String>) -> Self {
        let mut content = Self::empty();
        content.push_text(text.into());
        content
    }

    /// Creates content from bytes.
    #[must_use]
    pub fn bytes(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::text(text),
            Err(_) => Self(vec![Segment::Bytes(bytes.to_vec().into())]),
        }
    }

    /// Returns the secret, if the content is nothing else.
    #[must_use]
    #[doc(hidden)]
    pub fn as_secret(&self) -> Option<&SecretSource> {
        match &self.0[..] {
            [Segment::Secret(secret)] => Some(secret.source()),
            [Segment::Formed(secret)] => Some(secret.source()),
            _ => None,
        }
    }

    /// Creates content that consists of the value of a secret.
    #[must_use]
    pub fn secret(secret: SecretSource) -> Self {
        let mut content = Self::empty();
        content.push_secret(secret);
        content
    }

    pub(crate) fn push_text(&mut self, text: String) {
        if !text.is_empty() {
            self.0.push(Segment::Text(text.into()));
        }
    }

    pub(crate) fn push_secret(&mut self, secret: SecretSource) {
        self.0.push(Segment::Secret(Secret::from_source(secret)));
    }

    pub(crate) fn push_formed_secret(&mut self, secret: FormedSecret) {
        self.0.push(Segment::Formed(secret));
    }

    /// Appends text, more content, a secret, an observed value or a [`FormedSecret`] (a secret with its output format).
    #[must_use]
    pub fn and(mut self, other: impl Into<Self>) -> Self {
        self.0.extend(other.into().0);
        self
    }

    /// Escapes the content for the output format `form`, such as a JSON string. Text is escaped now. Secrets are
    /// escaped later, when their values are filled in.
    ///
    /// The caller must make sure that `form` can represent the text, and that the content has no binary parts.
    #[doc(hidden)]
    #[must_use]
    pub fn within(self, form: crate::model::SecretForm) -> Self {
        let escape = |segment| match segment {
            Segment::Text(text) => Segment::Text(form.escaped(&text).into()),
            Segment::Secret(secret) => Segment::Formed(form.of(&secret)),
            Segment::Formed(secret) => Segment::Formed(secret.within(form)),
            Segment::Bytes(bytes) => Segment::Bytes(bytes),
            Segment::Template(mut template) => {
                template.forms.push(form);
                Segment::Template(template)
            }
        };
        Self(self.0.into_iter().map(escape).collect())
    }

    /// Returns whether the content refers to a secret.
    #[must_use]
    pub fn is_secret(&self) -> bool {
        self.0.iter().any(|segment| match segment {
            Segment::Secret(secret) => secret.source().is_secret(),
            Segment::Formed(secret) => secret.source().is_secret(),
            Segment::Template(template) => template.is_secret(),
            Segment::Text(_) | Segment::Bytes(_) => false,
        })
    }

    /// Returns whether the content has a derived secret that is not among `known`.
    pub(in crate::model) fn has_derived_secret_beyond(&self, known: &std::collections::BTreeSet<SecretSource>) -> bool {
        let is_new = |source: &SecretSource| matches!(source, SecretSource::Derived { .. }) && !known.contains(source);
        self.0
            .iter()
            .any(|segment| matches!(segment, Segment::Secret(secret) if is_new(secret.source())))
    }

    /// Returns the length in bytes. Secrets are not counted, because their values are known only on the host.
    #[must_use]
    pub fn plain_length(&self) -> u64 {
        let lengths = self.0.iter().map(|segment| match segment {
            Segment::Text(text) => text.len(),
            Segment::Bytes(bytes) => bytes.len(),
            Segment::Secret(_) | Segment::Formed(_) | Segment::Template(_) => 0,
        });
        lengths.sum::<usize>() as u64
    }

    /// Returns the final content of a file. A secret has lost its trailing newline, which this function restores where
    /// a key is invalid without it: between two PEM blocks, and after an OpenSSH key.
    pub(crate) fn reveal_as_file(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        let bytes = self.reveal(system)?;
        if !self.is_secret() {
            return Ok(bytes);
        }
        let mut file = Vec::with_capacity(bytes.len() + 1);
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let next_block = line
                .starts_with(b"-----END ")
                .then(|| memchr::memmem::find(line, b"-----BEGIN "));
            match next_block.flatten().map(|start| line.split_at(start)) {
                Some((end, begin)) if end.ends_with(b"-----") => file.extend([end, begin].join(&b'\n')),
                _ => file.extend(line),
            }
        }
        if file.ends_with(b"\n-----END OPENSSH PRIVATE KEY-----") {
            file.push(b'\n');
        }
        Ok(file)
    }

    /// Returns the final content, with the values of all secrets filled in.
    ///
    /// # Errors
    /// A secret has no value in this run, a secret's value does not fit its output format, or
    /// the final content is longer than [`MOST_BYTES`].
    pub fn reveal(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for segment in &self.0 {
            match segment {
                Segment::Text(text) => bytes.extend_from_slice(text.as_bytes()),
                Segment::Bytes(part) => bytes.extend_from_slice(part),
                Segment::Template(template) => bytes.extend(template.render_on(system)?.reveal(system)?),
                Segment::Secret(secret) => bytes.extend_from_slice(system.reveal(secret.source())?.expose()),
                Segment::Formed(secret) => {
                    let written = secret.written(&system.reveal(secret.source())?);
                    bytes.extend(written.map_err(|error| Error::message(error.to_string()))?);
                }
            }
        }
        check_content_length(bytes.len() as u64)
            .map_err(|reason| Error::message(format!("cannot insert secrets into the content: {reason}")))?;
        Ok(bytes)
    }

    /// Like [`Content::reveal`], but doubles each backslash in secrets and observed values. Use this for the
    /// replacement text of a regular expression, where a single backslash would start a back reference.
    pub(crate) fn reveal_with_doubled_backslashes(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for segment in &self.0 {
            let is_value = matches!(segment, Segment::Secret(_) | Segment::Formed(_) | Segment::Template(_));
            for byte in Self(vec![segment.clone()]).reveal(system)? {
                bytes.extend(std::iter::repeat_n(byte, 1 + usize::from(is_value && byte == b'\\')));
            }
        }
        Ok(bytes)
    }

    /// Returns the content as bytes, or `None` if it refers to a secret or an observed value.
    #[must_use]
    pub fn plain_bytes(&self) -> Option<Vec<u8>> {
        let parts = self.0.iter().map(|segment| match segment {
            Segment::Text(text) => Some(text.as_bytes().to_vec()),
            Segment::Bytes(bytes) => Some(bytes.to_vec()),
            Segment::Secret(_) | Segment::Formed(_) | Segment::Template(_) => None,
        });
        Some(parts.collect::<Option<Vec<_>>>()?.concat())
    }

    /// Returns a value that is the same for two contents if they share their memory.
    #[cfg(feature = "lint")]
    pub(crate) fn shared_address(&self) -> Option<*const String> {
        match &self.0[..] {
            [Segment::Text(text)] => Some(std::sync::Arc::as_ptr(&text.0)),
            _ => None,
        }
    }

    /// Splits the content after each line break of its text. Returns `None` for binary content, and for a template that
    /// the host renders.
    pub(crate) fn lines(&self) -> Option<Vec<Self>> {
        let (mut lines, mut line) = (Vec::new(), Self::empty());
        for segment in &self.0 {
            match segment {
                Segment::Text(text) => text.split_inclusive('\n').for_each(|part| {
                    line.push_text(part.to_owned());
                    lines.extend(part.ends_with('\n').then(|| std::mem::take(&mut line)));
                }),
                Segment::Secret(_) | Segment::Formed(_) => line.0.push(segment.clone()),
                Segment::Bytes(_) | Segment::Template(_) => return None,
            }
        }
        lines.extend((!line.0.is_empty()).then_some(line));
        Some(lines)
    }

    /// Returns the text, with the result of `replace` in place of each secret and observed value. Returns `None` for
    /// binary content, and for a template that the host renders.
    pub(super) fn replace_values(&self, mut replace: impl FnMut(Self) -> Option<char>) -> Option<String> {
        let parts = self.0.iter().map(|segment| match segment {
            Segment::Text(text) => Some(text.to_string()),
            Segment::Secret(_) | Segment::Formed(_) => replace(Self(vec![segment.clone()])).map(String::from),
            Segment::Bytes(_) | Segment::Template(_) => None,
        });
        parts.collect()
    }

    /// Returns the text with each secret replaced by `stand_in`. Omits binary parts.
    pub(crate) fn text_with_secrets_replaced(&self, stand_in: &str) -> String {
        let parts = self.0.iter().map(|segment| match segment {
            Segment::Text(part) => part.as_str(),
            Segment::Secret(_) | Segment::Formed(_) | Segment::Template(_) => stand_in,
            Segment::Bytes(_) => "",
        });
        parts.collect()
    }

    /// Returns the text with each secret replaced by its source, as in `«env:DB»`. Returns `None` if any part of the
    /// content is binary.
    #[must_use]
    pub fn redacted(&self) -> Option<String> {
        let parts = self.0.iter().map(|segment| match segment {
            Segment::Text(part) => Some(part.to_string()),
            Segment::Secret(secret) => Some(format!("«{}»", secret.source())),
            Segment::Formed(secret) => Some(format!("«{}»", secret.source())),
            Segment::Template(template) => Some(template.to_string()),
            Segment::Bytes(_) => None,
        });
        parts.collect()
    }
}

/// Returns an error message if `length` exceeds [`MOST_BYTES`].
pub(crate) fn check_content_length(length: u64) -> std::result::Result<(), String> {
    if length <= MOST_BYTES {
        return Ok(());
    }
    let mebibytes = MOST_BYTES / 1024 / 1024;
    Err(format!(
        "{length} bytes exceed the limit of {MOST_BYTES} bytes ({mebibytes} MiB)"
    ))
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.redacted() {
            Some(text) => f.write_str(&text),
            None => f.write_str("(binary content)"),
        }
    }
}

/// An argument of `.content(…)`: text, bytes, a secret, a `template!(…)` that reads attributes, or a value that derives
/// `Template`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not file content",
    label = "expected text, bytes, a `Secret`, `template!(…)`, or a value that derives `Template`"
)]
pub trait IntoContent {
    /// Converts this value to content, or to a template that is rendered for each host.
    fn into_content(self) -> ContentSource;
}

/// Content that may depend on the host.
#[derive(Debug, Clone)]
pub enum ContentSource {
    /// Content that is the same for all hosts.
    Ready(Content),
    /// A template that reads attributes of the host.
    Attributes(AttributeTemplate),
    /// An error from creating the content. It is reported when the resource is built.
    Failed(Error),
}

impl ContentSource {
    /// Returns the content for a host.
    ///
    /// # Errors
    /// The template cannot be rendered.
    pub fn resolve(self, host: &HostView<'_>) -> Result<Content> {
        match self {
            Self::Ready(content) => match &content.0[..] {
                [Segment::Template(template)] => template.complete(host).unwrap_or(Ok(content)),
                _ => Ok(content),
            },
            Self::Attributes(template) => template.render(host),
            Self::Failed(error) => Err(error),
        }
    }
}

impl IntoContent for Content {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(self)
    }
}

impl IntoContent for &str {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::text(self))
    }
}

impl IntoContent for String {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::text(self))
    }
}

impl IntoContent for Vec<u8> {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::bytes(&self))
    }
}

impl IntoContent for &[u8] {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::bytes(self))
    }
}

impl<const N: usize> IntoContent for &[u8; N] {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::bytes(self))
    }
}

impl<T> IntoContent for Secret<T> {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(Content::secret(self.source().clone()))
    }
}

impl From<&str> for Content {
    fn from(text: &str) -> Self {
        Self::text(text)
    }
}

impl From<&String> for Content {
    fn from(text: &String) -> Self {
        Self::text(text)
    }
}

impl From<String> for Content {
    fn from(text: String) -> Self {
        Self::text(text)
    }
}

impl<T> From<&Secret<T>> for Content {
    fn from(secret: &Secret<T>) -> Self {
        Self::secret(secret.source().clone())
    }
}

impl<T> From<Secret<T>> for Content {
    fn from(secret: Secret<T>) -> Self {
        Self::from(&secret)
    }
}

impl From<FormedSecret> for Content {
    fn from(secret: FormedSecret) -> Self {
        let mut content = Self::empty();
        content.push_formed_secret(secret);
        content
    }
}

impl IntoContent for FormedSecret {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(self.into())
    }
}

impl IntoContent for AttributeTemplate {
    fn into_content(self) -> ContentSource {
        ContentSource::Attributes(self)
    }
}

#[diagnostic::do_not_recommend]
impl IntoContent for TemplateWithValues {
    fn into_content(self) -> ContentSource {
        match self.values {
            Ok(values) => ContentSource::Ready(DeferredTemplate::awaiting_host(self.template, &values).into()),
            Err(error) => ContentSource::Failed(error),
        }
    }
}

#[diagnostic::do_not_recommend]
impl<T: Template> IntoContent for T {
    fn into_content(self) -> ContentSource {
        match DeferredTemplate::render_struct(&self) {
            Ok(content) => ContentSource::Ready(content),
            Err(error) => ContentSource::Failed(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::SecretForm;
    use crate::system::FakeSystem;

    #[test]
    fn serializes_secrets_by_reference() {
        let mut content = Content::text("password = ");
        content.push_secret(SecretSource::Environment("DB".into()));
        content.push_text("\n".into());
        assert!(content.is_secret());
        assert_eq!(content.redacted().unwrap(), "password = «env:DB»\n");
        let json = serde_json::to_string(&content).unwrap();
        assert_eq!(serde_json::from_str::<Content>(&json).unwrap(), content);
    }

    #[test]
    fn text_and_secrets_are_escaped_for_json() {
        let secret = Content::secret(SecretSource::Environment("DB".into()));
        let content = Content::text("a\"").and(secret).within(SecretForm::Json);
        let system = FakeSystem::new().with_secret(SecretSource::Environment("DB".into()), "b\"");
        assert_eq!(content.reveal(&system).unwrap(), br#"a\"b\""#);
        assert_eq!(content.redacted().unwrap(), "a\\\"«env:DB»");
        assert!(content.is_secret());
        let json = serde_json::to_string(&content).unwrap();
        assert_eq!(serde_json::from_str::<Content>(&json).unwrap(), content);
        // Older versions stored a secret without a `SecretForm`. Such JSON must still be readable.
        let old = r#"[{"text":"x"},{"secret":{"mesos_iac.secret":{"environment":"DB"}}}]"#;
        assert_eq!(
            serde_json::from_str::<Content>(old).unwrap().reveal(&system).unwrap(),
            b"xb\""
        );
        let error = content.within(SecretForm::Word).within(SecretForm::Line);
        let system = FakeSystem::new().with_secret(SecretSource::Environment("DB".into()), "hunter 2");
        let error = error.reveal(&system).unwrap_err().to_string();
        assert!(
            error.contains("env:DB") && error.contains("white space") && !error.contains("hunter"),
            "{error}"
        );
    }

    #[test]
    fn plain_length_counts_decoded_bytes() {
        for length in 0..7 {
            assert_eq!(Content::bytes(&vec![0xff; length]).plain_length(), length as u64);
            assert_eq!(Content::text("x".repeat(length)).plain_length(), length as u64);
        }
    }

    #[test]
    fn serializes_binary_content() {
        let content = Content::bytes(&[0xff, 0xfe]);
        assert_eq!(content.redacted(), None);
        let json = serde_json::to_string(&content).unwrap();
        assert_eq!(serde_json::from_str::<Content>(&json).unwrap(), content);
    }
}
