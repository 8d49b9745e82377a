use super::GrammarError;
use std::fmt;
use std::str::FromStr;

/// Name of a Mesos role, such as `*` or `prod`. Resources can be reserved for a role. Hierarchical names such as
/// `prod/web` require Mesos 1.3.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RoleName(String);

impl RoleName {
    /// Returns `*`, the role of unreserved resources.
    #[must_use]
    pub fn any() -> Self {
        Self("*".to_owned())
    }

    /// Returns the name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the name contains `/`, as in `prod/web`. Such names require Mesos 1.3.
    #[must_use]
    pub fn is_hierarchical(&self) -> bool {
        self.0.contains('/')
    }
}

impl fmt::Display for RoleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for RoleName {
    type Err = GrammarError;

    fn from_str(text: &str) -> Result<Self, GrammarError> {
        let invalid = |reason: &str| Err(GrammarError::new(format!("invalid role name `{text}`: {reason}")));
        if text == "*" {
            return Ok(Self::any());
        }
        for part in text.split('/') {
            match part {
                "" if text.is_empty() => return invalid("expected at least one character"),
                "" => return invalid("unexpected `/` at the start, at the end or next to another `/`"),
                "." | ".." | "*" => return invalid("a component of a role name cannot be `.`, `..` or `*`"),
                part if part.starts_with('-') => return invalid("a component of a role name cannot start with `-`"),
                part if part.contains(|c: char| c.is_whitespace() || c.is_control()) => {
                    return invalid("white space and control characters are not allowed");
                }
                _ => {}
            }
        }
        Ok(Self(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_the_same_names_as_mesos() {
        for text in ["*", "prod", "slave_public", "prod/web", "a-b"] {
            assert_eq!(text.parse::<RoleName>().unwrap().as_str(), text);
        }
        for text in [
            "", ".", "..", "-a", "a/-b", "a b", "a\tb", "a\x7fb", "/a", "a/", "a//b", "a/*",
        ] {
            assert!(text.parse::<RoleName>().is_err(), "{text:?}");
        }
    }
}
