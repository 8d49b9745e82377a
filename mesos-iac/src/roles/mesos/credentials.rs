use super::GrammarError;
use crate::kinds::mesos_secret::MesosSecret;
use crate::model::{Content, SecretForm};
use crate::roles::Version;
use crate::words::Secret;

/// A principal and its secret. Use it for an agent's `--credential`, or add it to a master's [`Credentials`].
///
/// Plans and other output show the source of the secret, never its value. Write credential files with mode 0400.
///
/// ```
/// use mesos_iac::Secret;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::mesos::Credential;
///
/// let credential = Credential::new("agent", Secret::from_env("AGENT_SECRET"))?;
/// let file = |version| credential.content(version).to_string();
/// assert_eq!(file(Version::new(1, 11, 0)), "{\"principal\":\"agent\",\"secret\":\"«env:AGENT_SECRET»\"}\n");
/// assert_eq!(file(Version::new(0, 22, 1)), "agent «env:AGENT_SECRET»\n");
/// # Ok::<(), mesos_iac::roles::mesos::GrammarError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credential {
    principal: String,
    secret: Secret,
}

impl Credential {
    /// Creates a credential.
    ///
    /// Since Mesos 1.0, the secret can be any text. For older versions, the secret must not contain white space.
    /// mesos-iac checks this rule later, when it reads the secret's value.
    ///
    /// # Errors
    /// The principal is empty or contains white space, control characters, `"` or `\`.
    pub fn new(principal: impl Into<String>, secret: Secret) -> Result<Self, GrammarError> {
        let principal = principal.into();
        let is_invalid = |c: char| matches!(c, '"' | '\\') || c.is_whitespace() || c.is_control();
        if principal.is_empty() || principal.contains(is_invalid) {
            return Err(GrammarError::new(format!(
                "invalid principal {principal:?}: expected a name without white space, `\"` and `\\`"
            )));
        }
        Ok(Self { principal, secret })
    }

    /// Returns the principal.
    #[must_use]
    pub fn principal(&self) -> &str {
        &self.principal
    }

    /// Renders the file for an agent's `--credential`. The file is JSON since Mesos 1.0, and plain text for older
    /// versions.
    #[must_use]
    pub fn content(&self, version: Version) -> Content {
        let entry = if uses_json(version) {
            self.json_entry()
        } else {
            self.plain_text_entry()
        };
        entry.and(Content::text("\n"))
    }

    /// Renders the file for `--mesos_authentication_secret_file` of Marathon and Chronos. The file contains only the
    /// secret. It has no trailing newline, because a newline would be read as part of the secret. Pass the principal as
    /// `--mesos_authentication_principal`.
    #[must_use]
    pub fn secret_content(&self) -> Content {
        Content::secret(self.secret.source().clone())
    }

    /// Renders `PRINCIPAL:SECRET` for HTTP basic authentication.
    pub(super) fn http_login(&self) -> Content {
        Content::text(format!("{}:", self.principal)).and(self.secret_content())
    }

    fn json_entry(&self) -> Content {
        Content::text(format!(r#"{{"principal":"{}","secret":""#, self.principal))
            .and(SecretForm::Json.of(&self.secret))
            .and(Content::text(r#""}"#))
    }

    fn plain_text_entry(&self) -> Content {
        Content::text(format!("{} ", self.principal)).and(SecretForm::Word.of(&self.secret))
    }
}

/// Returns whether credentials files use JSON. The older plain-text format is deprecated since Mesos 1.0.
fn uses_json(version: Version) -> bool {
    version >= Version::new(1, 0, 0)
}

/// The credentials that a daemon accepts: `--credentials` of a master, or `--http_credentials` of an agent. Use mode
/// 0400 for the file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Credentials(Vec<Credential>);

impl Credentials {
    /// Returns a check that these credentials accept the secret of `agent`, if that secret has another source.
    pub(super) fn secret_check(&self, agent: &Credential) -> Option<MesosSecret> {
        let own = self
            .0
            .iter()
            .find(|own| own.principal == agent.principal && own.secret != agent.secret)?;
        Some(MesosSecret {
            principal: agent.principal.clone(),
            of_agent: agent.secret_content(),
            of_master: own.secret_content(),
        })
    }

    /// Creates an empty list.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a credential.
    ///
    /// # Errors
    /// The list already contains a credential with the same principal.
    pub fn with(mut self, credential: Credential) -> Result<Self, GrammarError> {
        if self.0.iter().any(|other| other.principal == credential.principal) {
            return Err(GrammarError::new(format!(
                "duplicate principal `{}`",
                credential.principal
            )));
        }
        self.0.push(credential);
        Ok(self)
    }

    /// Returns the principals in the order in which they were added.
    pub fn principals(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(Credential::principal)
    }

    /// Renders the credentials file. Mesos 1.0 and later get JSON; older versions get plain text with one line per
    /// credential.
    #[must_use]
    pub fn content(&self, version: Version) -> Content {
        if !uses_json(version) {
            let lines = self.0.iter().map(|credential| credential.content(version));
            return lines.fold(Content::empty(), Content::and);
        }
        let mut content = Content::text(r#"{"credentials":["#);
        for (index, credential) in self.0.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            content = content.and(Content::text(comma)).and(credential.json_entry());
        }
        content.and(Content::text("]}\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credential(principal: &str) -> Credential {
        Credential::new(principal, Secret::from_env("SECRET")).unwrap()
    }

    #[test]
    fn files_are_json_since_mesos_1_0() {
        let both = Credentials::new()
            .with(credential("a"))
            .unwrap()
            .with(credential("b"))
            .unwrap();
        let new = both.content(Version::new(1, 0, 0));
        assert!(new.is_secret());
        let json: serde_json::Value = serde_json::from_str(&new.to_string()).unwrap();
        assert_eq!(json["credentials"][1]["principal"], "b");
        assert_eq!(json["credentials"][0]["secret"], "«env:SECRET»");
        assert_eq!(
            both.content(Version::new(0, 28, 3)).to_string(),
            "a «env:SECRET»\nb «env:SECRET»\n"
        );
        assert_eq!(
            Credentials::new().content(Version::new(1, 0, 0)).to_string(),
            "{\"credentials\":[]}\n"
        );
    }

    #[test]
    fn rejects_invalid_and_duplicate_principals() {
        for principal in ["", "a b", "a\"", "a\\", "a\n"] {
            assert!(
                Credential::new(principal, Secret::from_env("SECRET")).is_err(),
                "{principal:?}"
            );
        }
        assert!(
            Credentials::new()
                .with(credential("a"))
                .unwrap()
                .with(credential("a"))
                .is_err()
        );
        assert_eq!(credential("a").secret_content().to_string(), "«env:SECRET»");
        // Cargo sets `CARGO_MANIFEST_DIR` for tests, so the secret has a value that could leak.
        let credential = Credential::new("a", Secret::from_env("CARGO_MANIFEST_DIR")).unwrap();
        assert!(!format!("{credential:?}").contains(env!("CARGO_MANIFEST_DIR")));
    }
}
