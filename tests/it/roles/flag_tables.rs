//! Compares the library's tables of Mesos flags with `mesos-flags.txt`, which was extracted from the Mesos
//! sources.

use mesos_iac::model::Problem;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::{self, Agent, Basis, Chronos, Flags, Form, Marathon, Master, Program};
use std::collections::{BTreeMap, BTreeSet};

const MESOS_FLAGS_TEXT: &str = include_str!("mesos-flags.txt");

/// Meaning of a flag name in one release.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Meaning {
    /// The name belongs to a flag. Holds the flag's type in the Mesos sources.
    Flag(String),
    /// The name is a deprecated alias. Holds the current name of the flag.
    Alias(String),
}

/// Content of `mesos-flags.txt`: the flag names of each program, and the meaning of each name in each release.
struct MesosFlagFacts {
    releases: Vec<Version>,
    meanings: BTreeMap<(String, String, Version), Meaning>,
    names: BTreeSet<(String, String)>,
}

/// Parses the version of a release. The unreleased branch `main` counts as 1.12.0, as in the flag tables.
fn parse_release(text: &str) -> Version {
    if text == "main" {
        Version::new(1, 12, 0)
    } else {
        text.parse().unwrap()
    }
}

fn parse_facts() -> MesosFlagFacts {
    let mut lines = MESOS_FLAGS_TEXT.lines().filter(|line| !line.starts_with('#'));
    let releases: Vec<Version> = lines.next().unwrap().split(' ').skip(1).map(parse_release).collect();
    let mut facts = MesosFlagFacts {
        releases,
        meanings: BTreeMap::new(),
        names: BTreeSet::new(),
    };
    for line in lines {
        let mut words = line.split(' ');
        let (program, name, declared) = (words.next().unwrap(), words.next().unwrap(), words.next().unwrap());
        let name = (program.to_owned(), name.to_owned());
        facts.names.insert(name.clone());
        for run in words {
            let (first, last) = run.split_once('-').unwrap();
            let run = parse_release(first)..=parse_release(last);
            for version in facts.releases.iter().filter(|version| run.contains(version)) {
                let meaning = match declared.strip_prefix("alias:") {
                    Some(of) => Meaning::Alias(of.to_owned()),
                    None => Meaning::Flag(type_in_release(declared, *version)),
                };
                let before = facts
                    .meanings
                    .insert((name.0.clone(), name.1.clone(), *version), meaning);
                assert_eq!(before, None, "{line}");
            }
        }
    }
    facts
}

/// Returns the type of a flag in the release `version`. `declared` lists the flag's types: for example,
/// `string@0.19.0,path@0.22.0` means `string` before 0.22.0 and `path` from then on.
fn type_in_release(declared: &str, version: Version) -> String {
    let parts = declared
        .split(',')
        .map(|part| part.split_once('@').unwrap_or((part, "0.0")));
    let applicable = parts.filter(|(_, since)| parse_release(since) <= version);
    applicable
        .max_by_key(|(_, since)| parse_release(since))
        .unwrap()
        .0
        .to_owned()
}

/// Returns the value formats that are compatible with `declared`, which is a flag's type in the Mesos sources. For
/// example, a `string` flag may hold a path, an IP address or a list.
fn allowed_forms(declared: &str) -> Vec<Form> {
    use Form::*;
    let texts = vec![
        Text, Path, Ip, Port, List, Rate, Percent, Choice, Zk, Master, Role, Attributes, Resources,
    ];
    match declared {
        "bool" => vec![Bool],
        "duration" => vec![Duration],
        "bytes" => vec![Bytes],
        "int" => vec![Int],
        "uint" => vec![Uint],
        "uint16" => vec![Port],
        "double" => vec![Double],
        "path" => vec![Path],
        "path-or-value" => vec![Zk, Master],
        "uint-list" => vec![UintList],
        "string-set" => vec![List],
        json if json.starts_with("json") => vec![Json],
        "string" => texts,
        other => panic!("unknown type {other}"),
    }
}

/// Returns sample values in the format `form`. Each flag with this format accepts at least one of the values.
fn sample_values(form: Form) -> &'static [&'static str] {
    match form {
        Form::Bool => &["false"],
        Form::Duration => &["10secs", "10mins"],
        Form::Bytes => &["1GB"],
        Form::Int | Form::Uint | Form::Milliseconds | Form::Seconds | Form::Port | Form::UintList => &["1"],
        Form::Double => &["0.5"],
        Form::Path => &["/x"],
        Form::Ip => &["10.0.0.1", "::1"],
        Form::Json => &[
            "{}",
            r#"{"fault_domain":{"region":{"name":"a"},"zone":{"name":"b"}}}"#,
            r#"{"type":"MESOS"}"#,
            "file:///x",
        ],
        Form::List => &["posix/cpu", "mesos", "DOCKER", "x"],
        Form::Rate => &["1/10mins"],
        Form::Percent => &["50%"],
        Form::Choice => &[
            "drf",
            "INFO",
            "replicated_log",
            "reconnect",
            "equal",
            "linux",
            "overlay",
        ],
        Form::Zk | Form::Master => &["zk://a:2181/m"],
        Form::Attributes => &["rack:r1"],
        Form::Resources => &["cpus:1"],
        _ => &["x", "1", "a=1", "cpus:1", "[1-2]"],
    }
}

/// Pairs of flags in which the first flag requires the second.
const DEPENDENT_FLAGS: [(&str, &str); 2] = [
    ("master_contender", "master_detector"),
    ("master_detector", "master_contender"),
];

/// Validates the flag `name` for `version` with sample values. Returns the flag's value format if a sample is accepted,
/// and otherwise the last validation error.
fn validate_flag_with_samples<P: Program>(name: &str, version: Version) -> Result<Form, Problem> {
    let facts = flags::facts::<P>().find(|facts| {
        let others = [facts.former(), facts.deprecated_name()].into_iter().flatten();
        facts.name() == name || others.map(|(other, _)| other).any(|other| other == name)
    });
    let form = facts.map_or(Form::Text, flags::Facts::form);
    let mut rejected = None;
    for value in sample_values(form) {
        let flags = Flags::<P>::new().set_text(name, *value);
        let flags = DEPENDENT_FLAGS
            .iter()
            .filter(|(flag, needed)| *flag == name && flags::facts::<P>().any(|facts| facts.name() == *needed))
            .fold(flags, |flags, (_, needed)| flags.set_text(*needed, "x"));
        match flags.checked(version) {
            Ok(checked) => {
                let checked = checked.iter().find(|flag| flag.name() == name).unwrap();
                assert_eq!(checked.basis(), Basis::Known, "{name} {version}");
                return Ok(form);
            }
            Err(problems) => rejected = problems.into_iter().next(),
        }
    }
    Err(rejected.unwrap())
}

#[test]
fn flag_tables_match_mesos_sources() {
    let facts = parse_facts();
    let mut names = facts.names.clone();
    // The set `names` holds the flag names found in the Mesos sources. Adding the names from the flag tables must leave
    // the set unchanged. Otherwise a table lists a flag that Mesos never had.
    for (program, flags) in [
        ("master", flags::facts::<Master>().collect::<Vec<_>>()),
        ("agent", flags::facts::<Agent>().collect()),
    ] {
        for flag in flags.iter().filter(|flag| flag.build_option() != Some("ClusterD")) {
            let others = [flag.former(), flag.deprecated_name()].into_iter().flatten();
            for name in others.map(|(name, _)| name).chain([flag.name()]) {
                names.insert((program.to_owned(), name.to_owned()));
            }
        }
    }
    assert_eq!(names, facts.names);

    let (mut known, mut deprecated, mut absent) = (0, 0, 0);
    for (program, name) in &names {
        for version in &facts.releases {
            let checked = match program.as_str() {
                "master" => validate_flag_with_samples::<Master>(name, *version),
                _ => validate_flag_with_samples::<Agent>(name, *version),
            };
            match (facts.meanings.get(&(program.clone(), name.clone(), *version)), checked) {
                (Some(Meaning::Flag(declared)), Ok(form)) => {
                    assert!(
                        allowed_forms(declared).contains(&form),
                        "{program} {name} {version}: {declared} as {form:?}"
                    );
                    known += 1;
                }
                (Some(Meaning::Alias(of)), Err(problem)) => {
                    assert!(
                        problem.message.contains("is deprecated"),
                        "{program} {name} {version}: {problem}"
                    );
                    assert_eq!(problem.hint, Some(format!("write `{of}`")));
                    deprecated += 1;
                }
                (None, Err(problem)) => {
                    assert!(
                        problem.message.contains("unknown flag"),
                        "{program} {name} {version}: {problem}"
                    );
                    absent += 1;
                }
                (meaning, checked) => {
                    panic!("{program} {name} {version}: expected {meaning:?}, but the table has {checked:?}")
                }
            }
        }
    }
    println!(
        "flags: {} names in {} releases of Mesos: accepted {known} times, deprecated with a hint {deprecated} times, rejected \
         {absent} times",
        names.len(),
        facts.releases.len()
    );
}

#[test]
fn defaults_in_flag_tables_are_valid() {
    fn check_defaults<P: Program>(versions: &[&str]) -> usize {
        let rows: Vec<_> = flags::facts::<P>().collect();
        let names: BTreeSet<_> = rows.iter().map(|facts| facts.name()).collect();
        assert_eq!(names.len(), rows.len());
        let mut defaults = 0;
        for (facts, version) in rows
            .iter()
            .flat_map(|facts| versions.iter().map(move |version| (facts, version)))
        {
            let version: Version = version.parse().unwrap();
            // Skip `local`, the default of Chronos's `--master` flag. It is not a master address: it makes Chronos run
            // jobs inside its own process.
            let Some(default) = facts.default_in(version).filter(|default| *default != "local") else {
                continue;
            };
            defaults += 1;
            let Err(problems) = Flags::<P>::new().set_text(facts.name(), default).checked(version) else {
                continue;
            };
            let names = [
                "unknown flag",
                "cannot turn off",
                "is deprecated",
                "roles are sorted by",
            ];
            let invalid = problems
                .iter()
                .find(|problem| !names.iter().any(|name| problem.message.contains(name)));
            assert!(
                invalid.is_none() || default.is_empty(),
                "{}: {default}: {problems}",
                facts.name()
            );
        }
        assert!(defaults > 10, "{defaults} defaults");
        rows.len()
    }
    let mesos = ["0.19.0", "0.22.1", "0.28.3", "1.0.0", "1.4.3", "1.11.0", "1.12.0"];
    assert_eq!(check_defaults::<Master>(&mesos), 79);
    assert!(check_defaults::<Agent>(&mesos) > 170);
    assert!(
        check_defaults::<Marathon>(&[
            "0.8.2", "0.15.3", "1.1.7", "1.4.13", "1.5.15", "1.8.244", "1.10.26", "1.12.0"
        ]) > 150
    );
    assert!(check_defaults::<Chronos>(&["3.0.2"]) > 49);
}
