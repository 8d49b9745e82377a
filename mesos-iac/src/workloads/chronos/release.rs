//! Differences between the releases of Chronos, after `JobDeserializer` and `JobUtils` of 2.3.2 to 3.0.2.

use super::job::Job;
use crate::kinds::chronos_mark::MARK_VARIABLE;
use crate::roles::Version;
use serde_json::Value as Json;

const V2_3_4: Version = Version::new(2, 3, 4);
const V2_4: Version = Version::new(2, 4, 0);
const V2_5: Version = Version::new(2, 5, 0);
const V3: Version = Version::new(3, 0, 0);

impl Job {
    pub(super) fn to_json_for(&self, version: Version) -> Json {
        let mut json = self.to_json();
        if let Json::Object(fields) = &mut json
            && version < V2_5
            && !self.fetch.is_empty()
        {
            fields.remove("fetch");
            fields.insert("uris".to_owned(), self.fetch.clone().into());
        }
        json
    }

    /// Returns why a release would drop or reject a setting of the job, and what to do.
    pub(crate) fn find_refusal(&self, version: Version) -> Option<(String, String)> {
        if self.env.contains_key(MARK_VARIABLE) {
            return Some((
                format!("`deploy` needs the variable `{MARK_VARIABLE}`"),
                "use another name".to_owned(),
            ));
        }
        if self.epsilon.is_some() && version >= V3 {
            let hint = "remove it; this release starts a late run in any case";
            return Some((
                format!("Chronos {version} does not support `.epsilon(…)`"),
                hint.to_owned(),
            ));
        }

        let has_operator = |name: &str| self.constraints.iter().any(|one| one.to_json()[1] == name);
        let settings = [
            (
                self.description.as_ref().is_some_and(|text| !text.is_empty()),
                V2_3_4,
                "`.description(…)`",
            ),
            (has_operator("EQUALS"), V2_3_4, "constraints"),
            (has_operator("LIKE"), V2_4, "the operator `LIKE`"),
            (
                self.container.as_ref().is_some_and(|own| own.force_pull),
                V2_4,
                "`.force_pull()`",
            ),
            (has_operator("UNLIKE"), V2_5, "the operator `UNLIKE`"),
            (self.name.contains('.'), V2_5, "a dot in a name"),
            (self.concurrent.is_some(), V3, "`.concurrent()`"),
        ];
        let (_, first, name) = settings
            .into_iter()
            .find(|(is_set, first, _)| *is_set && version < *first)?;
        Some((
            format!("Chronos {version} does not support {name}"),
            format!("remove it, or use Chronos {first} or later"),
        ))
    }

    /// Returns why the runs of a stored job would not execute the intended command.
    pub(crate) fn find_command_fault(&self) -> Option<&'static str> {
        let is_invalid = |c: char| matches!(c, '/' | '\\') || c.is_control();
        if self.arguments.iter().any(|word| word.contains(is_invalid)) {
            Some("Chronos puts the arguments into the task ID, where Mesos allows no slash or control character")
        } else if !self.arguments.is_empty() {
            Some("Chronos appends the arguments to the name of the program")
        } else {
            self.command
                .is_none()
                .then_some("Chronos runs an empty shell command instead of the command of the image")
        }
    }
}
