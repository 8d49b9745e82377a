//! Reads the answers that people have given to debconf. The scripts of a package write files from them.

use super::disk::Disk;
use super::dpkg::field;
use super::item::Answer;
use super::secrets::find_secrets;
use crate::model::password_clues::is_secret_name;
use std::collections::HashMap;

/// Returns each answer with the package that has asked. Omits secrets.
pub(super) fn read_answers(disk: &Disk) -> Vec<(String, Answer)> {
    let [answers, templates] = ["config", "templates"].map(|name| disk.text(&format!("/var/cache/debconf/{name}.dat")));
    parse_answers(&answers, &templates)
}

fn parse_answers(answers: &str, templates: &str) -> Vec<(String, Answer)> {
    let templates = templates.split("\n\n");
    let kinds: HashMap<_, _> = templates.map(|it| (field(it, "Name"), field(it, "Type"))).collect();
    let answered = answers.split("\n\n").filter_map(|stanza| {
        let [question, value, flags, owners] = ["Name", "Value", "Flags", "Owners"].map(|name| field(stanza, name));
        let is_secret = is_secret_name(question) || !find_secrets(value).is_empty();
        let answer = Answer {
            question: question.to_owned(),
            kind: (*kinds.get(field(stanza, "Template"))?).to_owned(),
            value: value.to_owned(),
        };
        let owner = owners.split([',', ':']).next()?.to_owned();
        // Without the flag, the value is a default, or a copy of the package's settings.
        (flags.contains("seen") && !is_secret && !value.is_empty() && !value.contains('\\')).then_some((owner, answer))
    });
    answered.collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_given_answers_without_secrets_count() {
        let stanza =
            |name, value, flags| format!("Name: {name}\nTemplate: t\nValue: {value}\nOwners: a:amd64, b\n{flags}\n");
        let answers = [
            stanza("a/name", "shop", "Flags: seen\n"),
            stanza("a/size", "1", ""),
            stanza("a/admin_password", "hunter", "Flags: seen\n"),
            stanza("a/proxy", "http://anna:hunter@a.test/", "Flags: seen\n"),
        ];
        let found = super::parse_answers(&answers.concat(), "Name: t\nType: string\n");
        let found: Vec<_> = found
            .iter()
            .map(|(owner, it)| [owner, &it.question, &it.kind, &it.value])
            .collect();
        assert_eq!(found, [["a", "a/name", "string", "shop"]]);
    }
}
