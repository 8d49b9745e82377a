use super::dpkg_divert::require_dpkg;
use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

const ANSWERS_FILE: &str = "/var/cache/debconf/config.dat";
const PASSWORDS_FILE: &str = "/var/cache/debconf/passwords.dat";

/// Ensures that debconf has answers to a Debian package's questions. The answers are stored before the package is
/// installed.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(debconf("slapd").string("slapd/domain", "example.com").password("slapd/password1", Secret::from_env("LDAP")));
/// cx.add(package("slapd"));
/// # Ok(())
/// # }
/// ```
///
/// A package that is already installed reads changed answers only when it is upgraded or reconfigured.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.debconf", key = package)]
#[resource(keep = "the earlier answers are not known; purging the package removes its answers")]
#[builder(debconf, finish)]
pub struct Debconf {
    #[param(argument)]
    package: String,
    #[param(skip)]
    answers: Vec<Answer>,
    #[param(skip)]
    passwords: Vec<(String, Secret)>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Answer {
    question: String,
    /// The debconf type of the question, such as `select`.
    kind: String,
    value: String,
}

#[reference]
impl DebconfBuilder {
    /// Answers a question with free text.
    pub fn string<D>(self, question: impl Text<D>, value: impl Into<String>) -> Self {
        let question = question.as_text();
        self.add_answer(question, "string", value.into())
    }

    /// Answers a yes-or-no question.
    pub fn boolean<D>(self, question: impl Text<D>, value: bool) -> Self {
        let question = question.as_text();
        self.add_answer(question, "boolean", value.to_string())
    }

    /// Answers a question with one of its choices.
    pub fn select<D>(self, question: impl Text<D>, choice: impl Into<String>) -> Self {
        let question = question.as_text();
        self.add_answer(question, "select", choice.into())
    }

    /// Answers a question with several of its choices.
    pub fn multiselect<C: AsRef<str>>(self, question: impl AsRef<str>, choices: impl IntoIterator<Item = C>) -> Self {
        let question = question.as_ref();
        let choices = choices.into_iter().map(|choice| choice.as_ref().replace(',', "\\,"));
        self.add_answer(question, "multiselect", choices.collect::<Vec<_>>().join(", "))
    }

    /// Answers a password question with a secret. A package may erase the password from debconf after using it. If the
    /// package is already installed, a missing password is therefore not stored again.
    pub fn password<D>(mut self, question: impl Text<D>, password: Secret) -> Self {
        let question = question.as_text();
        self.resource.passwords.push((question.to_owned(), password));
        self
    }

    fn add_answer(mut self, question: &str, kind: &str, value: String) -> Self {
        let (question, kind) = (question.to_owned(), kind.to_owned());
        self.resource.answers.push(Answer { question, kind, value });
        self
    }

    fn finish(self, host: &HostView<'_>) -> Result<Debconf> {
        let debconf = self.resource;
        check_package_name(&debconf.package)?;
        let subject = format!("debconf answers of {}", debconf.package);
        require_dpkg(host, &subject)?;
        let invalid = |problem: &str| Err(Error::message(format!("invalid {subject}: {problem}")));
        let mut seen = BTreeSet::new();
        let questions = debconf.answers.iter().map(|answer| &answer.question);
        for question in questions.chain(debconf.passwords.iter().map(|(question, _)| question)) {
            if question.is_empty() || !question.bytes().all(|byte| byte.is_ascii_graphic()) {
                return invalid(&format!(
                    "{question:?} is not a question; expected a name such as `postfix/mailname`"
                ));
            }
            if !seen.insert(question) {
                return invalid(&format!("{question} has two answers; expected one"));
            }
        }
        if seen.is_empty() {
            return invalid("no question is answered; add an answer such as `.string(…)`");
        }
        debconf.validate()?;
        Ok(debconf)
    }
}

/// Rejects a value that debconf would alter when storing it. The error omits the value, which may be a secret.
fn validate_answer(question: &str, value: &str) -> Result<()> {
    match value.contains(['\n', '\r', '\0']) || value.contains("\\n") || value.ends_with('\\') {
        false => Ok(()),
        true => Err(Error::message(format!(
            "invalid answer to {question}: expected one line without `\\n` and without a final backslash"
        ))),
    }
}

/// The answers in a debconf database, keyed by question.
struct Database(HashMap<String, String>);

impl Database {
    fn read(system: &dyn ReadSystem, file: &str) -> Result<Arc<Self>> {
        system.read_once(file, || {
            let content = system.read(&AbsPath::new(file)?)?.unwrap_or_default();
            Ok(Self::parse(&String::from_utf8_lossy(&content)))
        })
    }

    fn parse(text: &str) -> Self {
        let answers = text.split("\n\n").filter_map(|record| {
            let field = |name| record.lines().find_map(|line| line.strip_prefix(name));
            let (question, value) = (field("Name: ")?, field("Value:")?);
            Some((question.to_owned(), value.strip_prefix(' ').unwrap_or(value).to_owned()))
        });
        Self(answers.collect())
    }

    fn find_answer(&self, question: &str) -> Option<&str> {
        self.0.get(question).map(String::as_str)
    }
}

fn reveal_password(system: &dyn ReadSystem, question: &str, password: &Secret) -> Result<String> {
    let value = String::from_utf8(system.reveal(password.source())?.expose().to_vec());
    let value = value.map_err(|_| Error::message(format!("invalid answer to {question}: expected UTF-8")))?;
    validate_answer(question, &value)?;
    Ok(value)
}

impl Converge for Debconf {
    fn merged_with(&self, other: &dyn Resource, host: &HostView<'_>) -> Option<Result<Box<dyn Resource>>> {
        let other: &Self = (other as &dyn std::any::Any).downcast_ref()?;
        let mut merged = self.clone();
        merged.answers.extend(other.answers.iter().cloned());
        merged.answers.order_by(|one, two| one.question.cmp(&two.question));
        merged.answers.dedup();
        merged.passwords.extend(other.passwords.iter().cloned());
        merged.passwords.order_by(|one, two| one.0.cmp(&two.0));
        merged.passwords.dedup();
        // The builder rejects a question that has two answers.
        let builder = DebconfBuilder {
            resource: merged,
            ..debconf("")
        };
        Some(builder.build(host).map(|merged| Box::new(merged) as _))
    }

    fn validate(&self) -> Result<()> {
        self.answers
            .iter()
            .try_for_each(|answer| validate_answer(&answer.question, &answer.value))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let database = Database::read(system, ANSWERS_FILE)?;
        for Answer { question, value, .. } in &self.answers {
            diff.compare(question, database.find_answer(question), Some(value));
        }
        for (question, password) in &self.passwords {
            let (database, desired) = (
                Database::read(system, PASSWORDS_FILE)?,
                reveal_password(system, question, password)?,
            );
            match database.find_answer(question) {
                Some(stored) if stored == desired => {}
                // Packages erase a password from the debconf database after using it. If the package is already
                // installed, a missing password is therefore expected and needs no change.
                None | Some("") if system.package(&self.package)?.is_some() => {}
                stored => diff.push(question, stored.map(|_| Shown::Secret), Shown::Secret),
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let line = |question: &str, kind: &str, value: &str| format!("{} {question} {kind} {value}\n", self.package);
        let mut input = String::new();
        for answer in self.answers.iter().filter(|answer| diff.has(&answer.question)) {
            input += &line(&answer.question, &answer.kind, &answer.value);
        }
        for (question, password) in self.passwords.iter().filter(|(question, _)| diff.has(question)) {
            input += &line(question, "password", &reveal_password(system, question, password)?);
        }
        let data = PrivateData {
            input: Some(input.into_bytes()),
            ..PrivateData::default()
        };
        system.run_checked_with(&invoke(["debconf-set-selections"])?, &data)?;
        Ok(())
    }

    fn programs(&self) -> Vec<&str> {
        vec!["debconf-set-selections"]
    }

    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Debconf(self.package.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_found_by_exact_question_name() {
        let database =
            "Name: a/b\nValue:  x\n\nName: a/unset\nOwners: a\n\nName: a/empty\nValue: \nVariables:\n v = 1\n";
        let database = Database::parse(database);
        let answers = ["a/b", "a/unset", "a/empty", "a"].map(|question| database.find_answer(question));
        assert_eq!(answers, [Some(" x"), None, Some(""), None]);
    }
}
