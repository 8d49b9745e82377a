//! Lints for settings of the Mesos roles. Such a setting ends up in none of the host's resources, and
//! ordinary lints see only resources. The roles therefore report these lints themselves.

use crate::lint_rule;
use crate::model::{Finding, Level, Lint};

/// `undrained-agent`: rolling updates cannot use the Mesos HTTP API, so they restart an agent without draining it
/// first.
pub static UNDRAINED_AGENT: Lint = Lint {
    name: "undrained-agent",
    level: Level::Warning,
    summary: "rolling updates restart a Mesos agent without a drain, because they cannot use the HTTP API",
    page: include_str!("../lints/pages/undrained-agent.md"),
};

/// `ignored-unit-setting`: a Mesos agent has settings for a systemd unit, but its layout does not use systemd.
pub static IGNORED_UNIT_SETTING: Lint = Lint {
    name: "ignored-unit-setting",
    level: Level::Warning,
    summary: "a Mesos agent has settings for a systemd unit, but its layout has another init system",
    page: include_str!("../lints/pages/ignored-unit-setting.md"),
};

/// `uncounted-masters`: the number in `.changing_from(…)` omits retired masters.
pub static UNCOUNTED_MASTERS: Lint = Lint {
    name: "uncounted-masters",
    level: Level::Warning,
    summary: "the number in `.changing_from(…)` omits retired masters, which may still run",
    page: include_str!("../lints/pages/uncounted-masters.md"),
};

lint_rule!([&UNCOUNTED_MASTERS, &UNDRAINED_AGENT, &IGNORED_UNIT_SETTING]);

/// The reason why rolling updates cannot use the HTTP API of a daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ApiObstacle {
    OnlyTls,
    MissingLogin,
}

impl ApiObstacle {
    /// Creates the `undrained-agent` finding for this obstacle. `daemon` names the daemon whose API cannot be used.
    pub(super) fn to_finding(self, daemon: &str) -> Finding {
        let (problem, remedy) = match self {
            Self::OnlyTls => (
                "accepts only TLS, and drains use plain HTTP",
                "allow plain HTTP with `Tls::support_downgrade(true)`",
            ),
            Self::MissingLogin => (
                "requires a login that the definition lacks",
                "set the login with `Mesos::http_login(…)`",
            ),
        };
        let message = format!("rolling updates restart the Mesos agent without a drain: {daemon} {problem}");
        let hint = format!("{remedy}, or accept such restarts with `.without_drain()`");
        UNDRAINED_AGENT.finding(message).hint(hint)
    }
}
