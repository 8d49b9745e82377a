//! Rules for combinations of flags, and for flags that a program requires.

use super::program::Known;
use super::{FlagText, MesosDuration, mesos_requirements};
use crate::model::{Code, Problem, Problems};
use crate::roles::Version;
use crate::words::Location;

/// Validation rules that consider all flags of a program together.
#[derive(Debug)]
pub(super) struct Rules {
    /// Reports combinations that the program rejects.
    pub(super) forbidden: fn(&FlagSettings<'_>, &mut Problems),
    /// Reports flags that lack another flag. Unlike `forbidden`, this needs the complete set of flags.
    pub(super) unmet: fn(&FlagSettings<'_>, &mut Problems),
    /// Reports missing flags that the program needs in order to start.
    pub(super) missing: fn(&FlagSettings<'_>, &mut Problems),
}

/// A flag that is set, with its value and the source location that set it.
pub(super) struct FlagSetting {
    /// Name of the flag in the program's latest version. Rules look up flags by this name.
    pub(super) identity: String,
    /// Name of the flag in the version that is being validated.
    pub(super) name: String,
    pub(super) value: FlagText,
    pub(super) location: Location,
}

/// Input of the validation rules: all flags that are set, with the program and its version.
pub(super) struct FlagSettings<'a> {
    known: &'a Known,
    version: Version,
    settings: &'a [FlagSetting],
}

impl<'a> FlagSettings<'a> {
    pub(super) const fn new(known: &'a Known, version: Version, settings: &'a [FlagSetting]) -> Self {
        Self {
            known,
            version,
            settings,
        }
    }

    pub(super) fn get(&self, identity: &str) -> Option<&'a FlagSetting> {
        self.settings.iter().find(|setting| setting.identity == identity)
    }

    /// Returns the value of a flag as text. Returns `None` if the flag is a switch or a secret, is read from a
    /// file, or is not set.
    pub(super) fn value_as_text(&self, identity: &str) -> Option<&'a str> {
        match &self.get(identity)?.value {
            FlagText::Text(text) if !text.starts_with("file://") => Some(text),
            _ => None,
        }
    }

    fn text_or_default(&self, identity: &str) -> Option<&'a str> {
        match self.get(identity) {
            Some(_) => self.value_as_text(identity),
            None => self.default_of(identity),
        }
    }

    pub(super) fn default_of(&self, identity: &str) -> Option<&'static str> {
        let facts = self.known.flags().find(|facts| facts.name == identity)?;
        facts.default_in(self.version)
    }

    pub(super) fn is_on(&self, identity: &str) -> bool {
        matches!(self.value_as_text(identity), Some("true" | "1" | ""))
            || self
                .get(identity)
                .is_some_and(|setting| setting.value == FlagText::Switch(true))
    }

    /// Returns whether a list or its default contains `item`. Returns `None` if the list is unknown.
    pub(super) fn has_item(&self, identity: &str, item: &str) -> Option<bool> {
        Some(self.text_or_default(identity)?.split(',').any(|own| own == item))
    }

    pub(super) fn is_since(&self, major: u16, minor: u16) -> bool {
        self.version >= Version::new(major, minor, 0)
    }

    fn invalid_flag_problem(&self, message: String) -> Problem {
        Problem::new(
            Code::InvalidFlag,
            format!("{} {}: {message}", self.known.name, self.version),
        )
    }

    /// Reports an error if the flags `a` and `b` are both set.
    pub(super) fn reject_combination(&self, a: &str, b: &str, problems: &mut Problems) {
        if let (Some(a), Some(b)) = (self.get(a), self.get(b)) {
            let problem =
                self.invalid_flag_problem(format!("`--{}` and `--{}` cannot be used together", a.name, b.name));
            problems.push(
                problem
                    .at("set here", a.location.clone())
                    .at("and here", b.location.clone())
                    .hint("remove one of them"),
            );
        }
    }

    /// Reports an error if `flag` is set but `other` is not.
    pub(super) fn require_other_flag(&self, flag: &str, other: &str, problems: &mut Problems) {
        if let (Some(flag), None) = (self.get(flag), self.get(other)) {
            let problem = self.invalid_flag_problem(format!("`--{}` requires `--{other}`", flag.name));
            problems.push(
                problem
                    .at("set here", flag.location.clone())
                    .hint(format!("set `--{other}` too")),
            );
        }
    }

    /// Reports an error with `reason` and `hint` if `flag` is set.
    pub(super) fn reject_if_set(&self, flag: &str, reason: &str, hint: &str, problems: &mut Problems) {
        if let Some(flag) = self.get(flag) {
            let problem = self.invalid_flag_problem(format!("`--{}` {reason}", flag.name));
            problems.push(problem.at("set here", flag.location.clone()).hint(hint));
        }
    }

    /// Reports an error if a required flag is not set.
    fn require_flag(&self, flag: &str, reason: &str, problems: &mut Problems) {
        if self.get(flag).is_none() {
            let problem = self.invalid_flag_problem(format!("missing flag `--{flag}`: {reason}"));
            problems.push(problem.hint(format!("set `--{flag}`")));
        }
    }
}

pub(super) const MASTER_RULES: Rules = Rules {
    forbidden: |flags, problems| {
        reject_common_conflicts(flags, problems);
        flags.reject_combination("zk", "master_contender", problems);
        flags.reject_combination("zk", "master_detector", problems);
        flags.require_other_flag("master_contender", "master_detector", problems);
        flags.require_other_flag("master_detector", "master_contender", problems);
        if flags
            .value_as_text("authorizers")
            .is_some_and(|names| names.contains(','))
        {
            flags.reject_if_set("authorizers", "accepts only one authorizer", "keep one", problems);
        }
        let is_strict = flags
            .get("registry_strict")
            .is_some_and(|setting| setting.value == FlagText::Switch(true));
        if is_strict && flags.version >= Version::new(1, 0, 0) {
            flags.reject_if_set("registry_strict", "is not supported since 1.0", "remove it", problems);
        }
        reject_different_sorters(flags, problems);
    },
    unmet: mesos_requirements::check_master,
    missing: |flags, problems| {
        let is_replicated = flags.text_or_default("registry") == Some("replicated_log");
        if is_replicated {
            flags.require_flag("work_dir", "the replicated log is stored there", problems);
        }
        if is_replicated && flags.get("zk").is_some() {
            let reason = "with ZooKeeper, the replicated log requires the number of masters that form a majority";
            flags.require_flag("quorum", reason, problems);
        }
    },
};

/// Reports an error if `--role_sorter` and `--framework_sorter` have different values. Older Mesos versions call the
/// first flag `--user_sorter` and accept only `drf` for it, so any other value is an error there.
fn reject_different_sorters(flags: &FlagSettings<'_>, problems: &mut Problems) {
    let roles = flags.text_or_default("role_sorter");
    let frameworks = flags.text_or_default("framework_sorter");
    if let Some(setting) = flags.get("role_sorter")
        && setting.name == "user_sorter"
        && roles != Some("drf")
    {
        flags.reject_if_set("role_sorter", "accepts only `drf`", "write `drf`", problems);
        return;
    }
    if roles == frameworks {
        return;
    }
    let mut problem = flags.invalid_flag_problem(format!(
        "roles are sorted by `{}`, but frameworks by `{}`",
        roles.unwrap_or("drf"),
        frameworks.unwrap_or("drf")
    ));
    for setting in ["role_sorter", "framework_sorter"]
        .into_iter()
        .filter_map(|flag| flags.get(flag))
    {
        problem = problem.at("set here", setting.location.clone());
    }
    problems.push(problem.hint("set both to `drf` or both to `random`"));
}

pub(super) const AGENT_RULES: Rules = Rules {
    forbidden: |flags, problems| {
        reject_common_conflicts(flags, problems);
        flags.reject_combination("ip6", "ip6_discovery_command", problems);
        flags.reject_combination("master", "master_detector", problems);
        if flags
            .value_as_text("domain_socket_location")
            .is_some_and(|path| path.len() >= 108)
        {
            let reason = "is too long: the path of a socket must be shorter than 108 bytes";
            flags.reject_if_set("domain_socket_location", reason, "choose a shorter path", problems);
        }
        let duration = |flag| {
            flags
                .text_or_default(flag)
                .and_then(|text| text.parse::<MesosDuration>().ok())
        };
        if let (Some(duration), Some(interval)) = (duration("perf_duration"), duration("perf_interval"))
            && duration > interval
            && (["cgroups/perf_event", "cgroups/all"].iter())
                .any(|name| flags.has_item("isolation", name) == Some(true))
        {
            let is_set = flags.get("perf_duration").is_some();
            let flag = if is_set { "perf_duration" } else { "perf_interval" };
            let reason = format!("makes perf samples overlap: they take {duration} and start every {interval}");
            let hint = "set `perf_duration` to at most `perf_interval`";
            flags.reject_if_set(flag, &reason, hint, problems);
        }
    },
    unmet: mesos_requirements::check_agent,
    missing: |flags, problems| {
        if flags.get("master_detector").is_none() {
            flags.require_flag("master", "the agent requires the address of the masters", problems);
        }
        if flags.version >= Version::new(1, 0, 0) {
            flags.require_flag("work_dir", "it has no default since 1.0", problems);
        }
    },
};

/// Reports the flag combinations that both masters and agents reject.
fn reject_common_conflicts(flags: &FlagSettings<'_>, problems: &mut Problems) {
    flags.reject_combination("modules", "modules_dir", problems);
    flags.reject_combination("ip", "ip_discovery_command", problems);
}

pub(super) const MARATHON_RULES: Rules = Rules {
    forbidden: |flags, problems| {
        let chunks = "metrics_histogram_reservoir_resetting_chunks";
        if flags.value_as_text(chunks) == Some("1") {
            flags.reject_if_set(chunks, "must be 0 or at least 2", "write 0 or 2", problems);
        }
        let has_path = |text: &str| {
            text.strip_prefix("zk://")
                .map(|rest| rest.find('/').is_some_and(|index| index + 1 < rest.len()))
        };
        if flags.value_as_text("zk").and_then(has_path) == Some(false) {
            let hint = "write `zk://host:port/marathon`";
            flags.reject_if_set("zk", "requires a path", hint, problems);
        }
    },
    unmet: |_, _| {},
    missing: |flags, problems| flags.require_flag("master", "Marathon requires the address of the masters", problems),
};

pub(super) const CHRONOS_RULES: Rules = Rules {
    forbidden: |_, _| {},
    unmet: |_, _| {},
    missing: |flags, problems| flags.require_flag("master", "Chronos requires the address of the masters", problems),
};
