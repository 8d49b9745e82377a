//! Lints, which find likely mistakes in a valid definition before any host is contacted.
//!
//! A [`Lint`] describes one mistake. A [`Rule`] searches the rendered files and resources of all hosts for one or more
//! such mistakes. A rule sees the resources of every role, and both generated and hand-written files. A role can also
//! report a finding without a rule, by calling [`Cx::report`](crate::Cx::report). In that case, register the lint with
//! `lint_rule!([&LINT])`.
//!
//! The `check` command shows all findings. Findings of level [`Level::Error`] prevent `plan` and `apply`. The `lints`
//! command lists all lints, and `lints NAME` describes one. To suppress a finding, pass its lint and a reason to
//! [`ClusterBuilder::allow`](crate::ClusterBuilder::allow) or [`Host::allow`](crate::Host::allow).
//!
//! # Custom rules
//!
//! ```
//! use mesos_iac::lint::{Level, Lint, LintCx};
//!
//! pub static MOTD_TOO_LONG: Lint = Lint {
//!     name: "motd-too-long",
//!     level: Level::Warning,
//!     summary: "the message of the day does not fit on a screen",
//!     page: "A long message hides the time of the last login. Keep it under 24 lines.",
//! };
//!
//! fn motd(cx: &LintCx<'_>) {
//!     for host in cx.hosts() {
//!         if let Some(file) = host.file("/etc/motd")
//!             && file.text.lines().count() > 24
//!         {
//!             cx.report(MOTD_TOO_LONG.finding("/etc/motd has more than 24 lines").on(host.name()).of(file.id));
//!         }
//!     }
//! }
//!
//! mesos_iac::lint_rule!(motd => [&MOTD_TOO_LONG]);
//! ```

#[cfg(feature = "controller")]
pub(crate) mod chunks;
mod context;
mod findings;
pub(crate) mod rules;

pub use crate::model::{Allowance, Finding, Level, Lint};
pub use context::{LintCx, LintHost, RenderedFile};
#[cfg(feature = "testing")]
pub(crate) use findings::find_errors;
pub use findings::{Allowed, Findings, UNUSED_ALLOWANCE, check};
pub use rules::*;

/// A function that checks a cluster for one or more lints. Register a rule with [`lint_rule!`](crate::lint_rule).
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// Lints that the rule can report.
    pub lints: &'static [&'static Lint],
    /// Checks the cluster and reports findings.
    pub look: fn(&LintCx<'_>),
}

inventory::collect!(Rule);

/// Registers a [`Rule`]: its function and the lints that it can report. If the function is omitted, only the lints are
/// registered. Use that form for roles that report findings themselves ([`Cx::report`](crate::Cx::report)).
///
/// ```
/// use mesos_iac::lint::{Level, Lint};
///
/// pub static TOO_OLD: Lint = Lint {
///     name: "too-old",
///     level: Level::Warning,
///     summary: "the broker is older than its clients",
///     page: "Raise the version of the role.",
/// };
///
/// mesos_iac::lint_rule!([&TOO_OLD]);
/// assert!(mesos_iac::lint::all().contains(&&TOO_OLD));
/// ```
#[macro_export]
macro_rules! lint_rule {
    ([$($lint:expr),+ $(,)?]) => {
        $crate::__private::omit_from_agent! {
            $crate::__private::inventory::submit! { $crate::lint::Rule { lints: &[$($lint),+], look: |_| {} } }
        }
    };
    ($look:path => [$($lint:expr),+ $(,)?]) => {
        $crate::__private::omit_from_agent! {
            $crate::__private::inventory::submit! { $crate::lint::Rule { lints: &[$($lint),+], look: $look } }
        }
    };
}

/// Returns all lints of the program, including those of other crates, sorted by name.
#[must_use]
pub fn all() -> Vec<&'static Lint> {
    let mut all: Vec<&'static Lint> = inventory::iter::<Rule>()
        .flat_map(|rule| rule.lints.iter().copied())
        .chain(findings::LINTS_WITHOUT_RULE.iter().copied())
        .collect();
    all.sort_by_key(|lint| lint.name);
    all.dedup_by(|one, two| std::ptr::eq(*one, *two));
    all
}
