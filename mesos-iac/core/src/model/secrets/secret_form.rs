use crate::words::{Secret, SecretSource, SecretText};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The name of the JSON field in which a serialized [`FormedSecret`] lists its formats. Any JSON object with this field
/// is treated as a `FormedSecret`.
pub(crate) const FORMS_FIELD: &str = "mesos_iac.secret_forms";

/// Defines the enum `SecretForm`, and the constant `SecretForm::ALL` that lists its variants.
macro_rules! forms {
    ($(#[$about:meta])* pub enum SecretForm { $($(#[$doc:meta])* $name:ident,)+ }) => {
        $(#[$about])*
        pub enum SecretForm {
            $($(#[$doc])* $name,)+
        }

        impl SecretForm {
            /// Every variant of the enum.
            pub(super) const ALL: &[Self] = &[$(Self::$name),+];
        }
    };
}

forms! {
    /// The format in which a secret is written into a file. The format ensures that the file's parser reads back
    /// exactly the secret's value.
    ///
    /// The secret's value is known only at run time. If the format can't represent the value, the run fails before it
    /// changes any host. The formats for quoted strings escape special characters.
    ///
    /// ```
    /// use mesos_iac::prelude::*;
    ///
    /// let token: Secret = Secret::from_env("TOKEN");
    /// let content = Content::text("{\"token\":\"").and(SecretForm::Json.of(&token)).and(Content::text("\"}\n"));
    /// assert_eq!(content.to_string(), "{\"token\":\"«env:TOKEN»\"}\n");
    /// ```
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    #[non_exhaustive]
    pub enum SecretForm {
        /// A single word in a file that separates words by white space. The value must not contain white space.
        Word,
        /// A line or a part of one, without control characters.
        Line,
        /// `NAME:PASSWORD` on one line.
        NameAndPassword,
        /// The password in a ZooKeeper URL. It must not contain `@`, `/` or white space.
        ZooKeeperPassword,
        /// A value in a Java properties file, such as `zoo.cfg`: one ASCII word without backslashes.
        JavaProperty,
        /// Text between the double quotes of a JSON string. Special characters are escaped.
        Json,
        /// A double-quoted value in a shell script or a systemd `EnvironmentFile`. Special characters are escaped;
        /// control characters other than line feeds are not allowed.
        EnvironmentFile,
        /// Text between single quotes in an HAProxy configuration. Quotes are escaped; control characters are not
        /// allowed.
        HaProxyWord,
        /// Text between single quotes in standard SQL, such as that of PostgreSQL. Quotes are doubled.
        Sql,
        /// Text between single quotes in MySQL or MariaDB. Quotes and backslashes are doubled.
        MySql,
        /// Text between double quotes in YAML or TOML. Special characters are escaped.
        Yaml,
        /// A value in an INI file, which has no escapes: one line without `#`, `;`, `\`, surrounding spaces or a first quote.
        Ini,
    }
}

/// The error for a secret whose value can't be written in the required format. The error doesn't contain the value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("cannot write {} as {form}: expected {}; choose another value", .secret.describe(), .form.describe_valid_values())]
pub struct UnfitSecret {
    /// The source of the rejected secret.
    pub secret: SecretSource,
    /// The required format.
    pub form: SecretForm,
}

impl SecretForm {
    /// Wraps a secret, so that its value is written in this format.
    #[must_use]
    pub fn of<T>(self, secret: &Secret<T>) -> FormedSecret {
        FormedSecret {
            secret: Secret::from_source(secret.source().clone()),
            forms: vec![self],
        }
    }

    /// Returns a description of the values that the format can represent, for error messages.
    const fn describe_valid_values(self) -> &'static str {
        match self {
            Self::Word => "one word without white space or control characters",
            Self::Line | Self::HaProxyWord => "one line without control characters",
            Self::EnvironmentFile => "text without control characters, except line feeds",
            Self::NameAndPassword => "`NAME:PASSWORD` on one line",
            Self::ZooKeeperPassword => "text without `@`, `/`, white space or control characters",
            Self::JavaProperty => "one ASCII word without `\\`",
            Self::Json | Self::Yaml => "UTF-8 text",
            Self::Ini => "one line without `#`, `;`, `\\`, surrounding spaces or a first quote",
            Self::Sql | Self::MySql => "UTF-8 text without NUL characters",
        }
    }

    /// Returns whether the format can represent the text.
    fn accepts(self, text: &str) -> bool {
        let is_word = || !text.contains(|c: char| c.is_whitespace() || c.is_control());
        let is_line = || !text.contains(char::is_control);
        match self {
            Self::Word => is_word(),
            Self::Line | Self::HaProxyWord => is_line(),
            Self::EnvironmentFile => !text.contains(|c: char| c.is_control() && c != '\n'),
            Self::NameAndPassword => is_line() && text.find(':').is_some_and(|at| at > 0),
            Self::ZooKeeperPassword => is_word() && !text.contains(['@', '/']),
            Self::JavaProperty => is_word() && text.is_ascii() && !text.contains('\\'),
            Self::Json | Self::Yaml => true,
            // Some readers of INI files take these characters for a comment, an escape or a quoted value.
            Self::Ini => {
                is_line() && text.trim() == text && !text.contains(['#', ';', '\\']) && !text.starts_with(['"', '\''])
            }
            Self::Sql | Self::MySql => !text.contains('\0'),
        }
    }

    /// Returns the text in this format, or `None` if the format can't represent it.
    pub(crate) fn try_escape(self, text: &str) -> Option<String> {
        self.accepts(text).then(|| self.escaped(text))
    }

    /// Escapes text for this format. The caller must make sure that the format can represent it.
    #[doc(hidden)]
    #[must_use]
    pub fn escaped(self, text: &str) -> String {
        match self {
            Self::Word
            | Self::Line
            | Self::NameAndPassword
            | Self::ZooKeeperPassword
            | Self::JavaProperty
            | Self::Ini => text.to_owned(),
            Self::Yaml => Self::Json.escaped(text).chars().map(escape_for_yaml).collect(),
            Self::Json => {
                let quoted = serde_json::Value::from(text).to_string();
                let within = quoted.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
                within.unwrap_or(&quoted).to_owned()
            }
            Self::EnvironmentFile => {
                let mut escaped = String::new();
                for c in text.chars() {
                    if matches!(c, '"' | '\\' | '$' | '`') {
                        escaped.push('\\');
                    }
                    escaped.push(c);
                }
                escaped
            }
            // Escape only the single quote, because HAProxy treats every other character in a single-quoted string as
            // literal.
            Self::HaProxyWord => text.replace('\'', r"'\''"),
            Self::Sql => text.replace('\'', "''"),
            Self::MySql => text.replace('\\', r"\\").replace('\'', "''"),
        }
    }
}

/// Returns whether JSON allows the character in text, but YAML rejects it or reads it as a line break.
const fn is_special_in_yaml(c: char) -> bool {
    matches!(
        c,
        '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
    )
}

fn escape_for_yaml(c: char) -> String {
    match is_special_in_yaml(c) {
        true => format!("\\u{:04x}", u32::from(c)),
        false => c.to_string(),
    }
}

impl fmt::Display for SecretForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Word => "a word",
            Self::Line => "a line",
            Self::NameAndPassword => "a name with a password",
            Self::ZooKeeperPassword => "the password of a ZooKeeper URL",
            Self::JavaProperty => "a Java property",
            Self::Json => "a JSON string",
            Self::EnvironmentFile => "a value of an environment file",
            Self::HaProxyWord => "an HAProxy argument",
            Self::Sql => "an SQL string",
            Self::MySql => "a MySQL string",
            Self::Yaml => "a YAML or TOML string",
            Self::Ini => "a value of an INI file",
        })
    }
}

/// A secret with the formats in which its value is written. The formats are applied in order. Created by
/// [`SecretForm::of`].
///
/// Use a `FormedSecret` as the content of a file or as a field of a template.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FormedSecret {
    secret: Secret<String>,
    #[serde(rename = "mesos_iac.secret_forms")]
    forms: Vec<SecretForm>,
}

impl FormedSecret {
    /// Adds an outer format, which is applied after the existing formats. For example, a secret in a URL within a JSON
    /// string needs two formats.
    #[must_use]
    pub fn within(mut self, form: SecretForm) -> Self {
        self.forms.push(form);
        self
    }

    /// Returns the source of the secret's value.
    #[must_use]
    pub const fn source(&self) -> &SecretSource {
        self.secret.source()
    }

    /// Escapes `value` for each format in turn, and returns the bytes to write to the file.
    ///
    /// # Errors
    /// A format can't represent the value.
    pub fn written(&self, value: &SecretText) -> Result<Vec<u8>, UnfitSecret> {
        let error = |form: SecretForm| UnfitSecret {
            secret: self.source().clone(),
            form,
        };
        let mut text = value.expose().to_vec();
        for form in &self.forms {
            let unescaped = std::str::from_utf8(&text).map_err(|_| error(*form))?;
            text = form.try_escape(unescaped).ok_or_else(|| error(*form))?.into_bytes();
        }
        Ok(text)
    }
}

/// Appends every [`FormedSecret`] in `json` to `secrets`. The JSON is typically a serialized resource.
pub(crate) fn collect_formed_secrets(json: &serde_json::Value, secrets: &mut Vec<FormedSecret>) {
    match json {
        serde_json::Value::Object(map) if map.contains_key(FORMS_FIELD) => {
            secrets.extend(serde_json::from_value::<FormedSecret>(json.clone()));
        }
        serde_json::Value::Object(map) => map.values().for_each(|value| collect_formed_secrets(value, secrets)),
        serde_json::Value::Array(items) => items.iter().for_each(|value| collect_formed_secrets(value, secrets)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_in_form(form: SecretForm, value: &str) -> Option<String> {
        let secret = form.of(&Secret::from_env("TOKEN"));
        let written = secret.written(&SecretText::new(value.into())).ok()?;
        String::from_utf8(written).ok()
    }

    #[test]
    fn rejects_values_that_a_form_cannot_represent() {
        use SecretForm::{
            EnvironmentFile, HaProxyWord, JavaProperty, Json, Line, NameAndPassword, Word, ZooKeeperPassword,
        };
        for (form, valid, invalid) in [
            (Word, "a@/'\"\\:", &["a b", "a\n", "a\tb"][..]),
            (Line, "a b'\"\\", &["a\nb", "a\r", "a\0"]),
            (NameAndPassword, "anna:hun:ter 2", &["hunter2", ":hunter2", "a:b\n"]),
            (ZooKeeperPassword, "a:'\"\\,", &["a@b", "a/b", "a b", "a\n"]),
            (JavaProperty, "super:dGVzdA==", &["a\\", "a b", "ä", "a\n"]),
            (Json, "a\n", &[]),
            (EnvironmentFile, "ä\nb", &["a\rb", "a\0"]),
            (HaProxyWord, "a \"b\"", &["a\nb"]),
        ] {
            assert!(write_in_form(form, valid).is_some(), "{form:?}");
            for value in invalid {
                assert_eq!(write_in_form(form, value), None, "{form:?} {value:?}");
            }
        }
    }

    #[test]
    fn escapes_quotes_and_special_characters() {
        assert_eq!(write_in_form(SecretForm::Json, "a\"\\\n").unwrap(), r#"a\"\\\n"#);
        assert_eq!(
            write_in_form(SecretForm::EnvironmentFile, "'\"\\$`").unwrap(),
            "'\\\"\\\\\\$\\`"
        );
        assert_eq!(write_in_form(SecretForm::HaProxyWord, "a'b\\").unwrap(), r"a'\''b\");
        assert_eq!(write_in_form(SecretForm::Sql, r"a'b\").unwrap(), r"a''b\");
        assert_eq!(write_in_form(SecretForm::MySql, r"a'b\").unwrap(), r"a''b\\");
    }

    #[test]
    fn applies_nested_forms_in_order() {
        let secret = SecretForm::ZooKeeperPassword
            .of(&Secret::from_env("PW"))
            .within(SecretForm::EnvironmentFile);
        let written = |value: &str| secret.written(&SecretText::new(value.into()));
        assert_eq!(written("a$").unwrap(), b"a\\$");
        let error = written("hunter@2").unwrap_err();
        assert_eq!(error.form, SecretForm::ZooKeeperPassword);
        assert!(!error.to_string().contains("hunter"), "{error}");
        assert!(secret.written(&SecretText::new(vec![0xff])).is_err());
    }

    #[test]
    fn finds_secrets_in_nested_data() {
        let secret = SecretForm::Json.of(&Secret::from_env("PW"));
        let json = serde_json::json!({ "a": [{ "b": secret }] });
        assert_eq!(
            json.to_string(),
            r#"{"a":[{"b":{"mesos_iac.secret_forms":["json"],"secret":{"mesos_iac.secret":{"environment":"PW"}}}}]}"#
        );
        let mut secrets = Vec::new();
        collect_formed_secrets(&json, &mut secrets);
        assert_eq!(secrets, [secret]);
        assert!(FORMS_FIELD.starts_with(crate::words::secret::OWN_FIELDS));
    }
}
