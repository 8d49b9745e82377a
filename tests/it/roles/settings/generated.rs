//! Generates valid and invalid settings of Mesos 1.11.0, and reads the answers that its daemons gave to them.

use std::collections::BTreeMap;
use std::path::PathBuf;

/// Files that the settings refer to.
pub(crate) const FILES: [(&str, &str); 6] = [
    ("/etc/mesos/list", r#"{"credentials":[{"principal":"a","secret":"b"}]}"#),
    ("/etc/mesos/one", r#"{"principal":"a","secret":"b"}"#),
    ("/etc/mesos/text", "a b\n"),
    ("/etc/mesos/broken", r#"{"credentials":["#),
    ("/etc/mesos/nameless", r#"{"credentials":[{"secret":"b"}]}"#),
    ("/etc/mesos/empty-object", "{}"),
];

/// Flags that the recording sets itself, or that the roles set with methods.
const FIXED_FLAGS: [&str; 3] = ["port", "quorum", "systemd_enable_support"];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Setting {
    /// `master` or `agent`.
    pub(crate) daemon: &'static str,
    /// Flags as `NAME=VALUE`, separated by ` && `.
    pub(crate) text: String,
}

impl Setting {
    pub(crate) fn flags(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text.split(" && ").map(|flag| flag.split_once('=').unwrap())
    }
}

impl std::fmt::Display for Setting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.daemon, self.text)
    }
}

fn values_of_type(name: &str) -> &'static [&'static str] {
    match name {
        "bool" => &["true", "yes"],
        "int" | "uint" => &["0", "7", "1.5", "99999999999"],
        "duration" => &["0secs", "1.5secs", "2hrs", "30", "5min"],
        "bytes" => &["0B", "2MB", "1.5MB", "10"],
        _ => &[],
    }
}

/// Returns several values for each flag with a simple type, and the settings of `values.txt`.
pub(crate) fn generate() -> Vec<Setting> {
    let mut settings = Vec::new();
    for daemon in ["master", "agent"] {
        let table = format!("tests/hosts/images/fixtures/mesos/root/usr/share/mesos/fixture/flags-{daemon}");
        let table = std::fs::read_to_string(crate::support::repository().join(table)).unwrap();
        let rows = table.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        let mut texts = Vec::new();
        for row in rows.filter(|row| !FIXED_FLAGS.contains(&row[0])) {
            texts.extend(values_of_type(row[1]).iter().map(|value| format!("{}={value}", row[0])));
        }
        for (daemons, rest) in include_str!("values.txt")
            .lines()
            .filter_map(|line| line.split_once(' '))
        {
            if [daemon, "both"].contains(&daemons) {
                let (start, values) = rest.split_once(" = ").unwrap();
                texts.extend(values.split(" | ").map(|value| format!("{start}={value}")));
            }
        }
        // The master starts or exits, depending on whether its first write is faster than the timer.
        texts.retain(|text| text != "registry_store_timeout=0secs");
        settings.extend(texts.into_iter().map(|text| Setting { daemon, text }));
    }
    settings.sort();
    settings.dedup();
    settings
}

pub(crate) fn recording_path() -> PathBuf {
    crate::support::repository().join("tests/it/roles/settings/answers.tsv")
}

/// Returns the answer for each setting: `starts`, or `exits` with the reason.
pub(crate) fn read_recording() -> BTreeMap<String, String> {
    let text = std::fs::read_to_string(recording_path()).unwrap();
    let rows = text.lines().map(|line| line.split_once('\t').unwrap());
    rows.map(|(setting, answer)| (setting.to_owned(), answer.to_owned()))
        .collect()
}
