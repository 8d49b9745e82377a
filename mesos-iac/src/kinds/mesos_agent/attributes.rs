use super::{GrammarError, Value};
use std::fmt;
use std::str::FromStr;

/// Attributes that describe an agent to frameworks. Each value is a text, a number or a list of ranges.
///
/// ```
/// use mesos_iac::kinds::mesos_agent::{Attributes, Scalar};
///
/// let attributes = Attributes::new().with("rack", "r1").with("ssd", true).with("level", 3);
/// assert_eq!(attributes.to_string(), "rack:r1;ssd:true;level:3");
/// assert_eq!("rack:r1;ssd:true;level:3".parse::<Attributes>()?, attributes);
///
/// // Mesos would parse this text as a number.
/// assert!(Attributes::new().with("rack", "12").check().is_err());
/// # Ok::<(), mesos_iac::kinds::mesos_agent::GrammarError>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Attributes(Vec<(String, Value)>);

impl Attributes {
    /// Creates an empty list of attributes.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds an attribute without validating it. Call [`check`](Self::check) afterwards to make sure that Mesos parses
    /// the attribute as intended.
    #[must_use]
    pub fn with(mut self, key: impl Into<String>, value: impl Into<Value>) -> Self {
        self.0.push((key.into(), value.into()));
        self
    }

    /// Returns the keys and values in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value))
    }

    /// Returns the value of the first attribute named `key`.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Returns whether there are no attributes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Checks that Mesos reads every attribute as intended.
    ///
    /// # Errors
    /// A key is empty, occurs twice, or contains `:`, `;` or white space. The check also fails if a value is a set, or
    /// if Mesos would misread a value. For example, Mesos would read the string `"12"` as a number.
    pub fn check(&self) -> Result<(), GrammarError> {
        for (index, (key, value)) in self.0.iter().enumerate() {
            let invalid = |reason: &str| Err(GrammarError::new(format!("invalid attribute `{key}`: {reason}")));
            if key.is_empty() || key.contains([':', ';']) || key.contains(|c: char| c.is_whitespace() || c.is_control())
            {
                return invalid("the key cannot contain `:`, `;` or white space");
            }
            if self.0[..index].iter().any(|(earlier, _)| earlier == key) {
                return invalid("the key is used twice, and each framework would see only one of the values");
            }
            if matches!(value, Value::Set(_)) {
                return invalid("attributes cannot be sets; use ranges, or give each item its own attribute");
            }
            value.check_round_trip().or_else(|error| invalid(&error.to_string()))?;
        }
        Ok(())
    }

    /// Returns a file name and file content for each attribute. The files belong in a directory such as
    /// `/etc/mesos-slave/attributes`, where the init scripts of the Mesos packages read them.
    ///
    /// # Errors
    /// [`check`](Self::check) fails. It is also an error if a key contains `/` or starts with `.`, because the init
    /// scripts would not find that key's file.
    pub fn files(&self) -> Result<Vec<(String, String)>, GrammarError> {
        self.check()?;
        self.iter()
            .map(|(key, value)| to_file_name_and_content(key, value))
            .collect()
    }
}

/// Returns the name and content of the file for one attribute or resource. For example, the init scripts of the Mesos
/// packages read a file `rack` that contains `r1` as `rack:r1`.
pub(super) fn to_file_name_and_content(key: &str, value: &Value) -> Result<(String, String), GrammarError> {
    if key.contains('/') || key.starts_with('.') {
        return Err(GrammarError::new(format!(
            "invalid file name `{key}`: the Mesos packages only read files without `/` and without a leading `.` in \
             their names"
        )));
    }
    Ok((key.to_owned(), format!("{value}\n")))
}

impl fmt::Display for Attributes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items: Vec<String> = self.0.iter().map(|(key, value)| format!("{key}:{value}")).collect();
        f.write_str(&items.join(";"))
    }
}

impl FromStr for Attributes {
    type Err = GrammarError;

    /// Parses `key:value` pairs separated by `;` or line feeds. Values may contain `:`, and keys may repeat.
    fn from_str(text: &str) -> Result<Self, GrammarError> {
        let mut attributes = Self::new();
        for item in text.split([';', '\n']).filter(|item| !item.is_empty()) {
            let invalid = |reason: &str| GrammarError::new(format!("invalid attribute `{item}`: {reason}"));
            let (key, value) = item.split_once(':').ok_or_else(|| invalid("expected `key:value`"))?;
            let value = Value::read(value).map_err(|error| invalid(&error.to_string()))?;
            match value {
                _ if key.is_empty() => return Err(invalid("the key is empty")),
                Value::Set(_) => return Err(invalid("attributes cannot be sets")),
                value => attributes.0.push((key.to_owned(), value)),
            }
        }
        Ok(attributes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_attributes_like_mesos() {
        let attributes: Attributes = "rack:r1;level:3\nports:[1-2,3-4];url:http://a".parse().unwrap();
        assert_eq!(attributes.to_string(), "rack:r1;level:3;ports:[1-4];url:http://a");
        assert_eq!(attributes.get("level").unwrap().kind(), "scalar");
        assert!("a:1;a:2".parse::<Attributes>().is_ok());
        assert!("a:1;a:2".parse::<Attributes>().unwrap().check().is_err());
        for text in ["rack", ":r1", "rack:", "s:{a,b}", "a:x[1-2]"] {
            assert!(text.parse::<Attributes>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn creates_one_file_per_attribute() {
        let files = Attributes::new().with("rack", "r1").with("level", 3).files().unwrap();
        let files: Vec<_> = files
            .iter()
            .map(|(name, content)| (name.as_str(), content.clone()))
            .collect();
        assert_eq!(files, [("rack", "r1\n".to_owned()), ("level", "3\n".to_owned())]);
        assert!(Attributes::new().with(".rack", "r1").files().is_err());
        assert!(Attributes::new().with("a/b", "r1").files().is_err());
    }
}
