//! Runs the frozen definition that the environment variable `RELEASED_PROGRAM` names. It holds the definitions that
//! have no `main`, and those whose stored data contains the name of this target.

#[allow(warnings, clippy::all, reason = "frozen code")]
mod programs {
    pub(crate) mod stacki_mesos;
}

#[allow(warnings, clippy::all, reason = "frozen code")]
#[rustfmt::skip]
mod cf2cff53 {
    pub(crate) mod examples {
        pub(crate) mod k3s_join_token;
        pub(crate) mod rolling_apps;
    }
    pub(crate) mod programs {
        pub(crate) mod kinds;
        pub(crate) mod machines;
        pub(crate) mod macros;
        pub(crate) mod roles;
        pub(crate) mod site;
    }
}

use cf2cff53::examples::{k3s_join_token, rolling_apps};
use cf2cff53::programs::{kinds, machines, macros, roles, site};
use mesos_iac::lint::{Level, Lint, LintCx};
use std::process::ExitCode;

fn main() -> ExitCode {
    let name = std::env::var("RELEASED_PROGRAM").unwrap_or_else(|_| "137d23b/stacki_mesos".to_owned());
    if name == "mesos-iac" {
        // This call is the whole `main` of the program `mesos-iac`, which Cargo does not build for these tests.
        return mesos_iac::cli::main_without_cluster();
    }
    mesos_iac::main(|| match name.as_str() {
        "137d23b/stacki_mesos" => programs::stacki_mesos::cluster(),
        "cf2cff53/k3s_join_token" => k3s_join_token::cluster(),
        "cf2cff53/kinds" => kinds::cluster(),
        "cf2cff53/kinds_emptied" => kinds::emptied(),
        "cf2cff53/launched" => machines::launched(),
        "cf2cff53/macros" => macros::cluster(),
        "cf2cff53/mirror" => roles::mirror(),
        "cf2cff53/providers" => machines::providers(),
        "cf2cff53/rolling_apps" => rolling_apps::cluster(),
        "cf2cff53/site" => site::cluster(),
        "cf2cff53/workloads" => roles::workloads(),
        _ => {
            let mut layouts = roles::layouts().into_iter();
            match layouts.find(|(layout, _)| name.strip_prefix("cf2cff53/roles-") == Some(layout)) {
                Some((_, cluster)) => cluster,
                None => Err(mesos_iac::Error::message(format!("unknown program `{name}`"))),
            }
        }
    })
}

static NEW_ERROR: Lint = new_lint("new-error", Level::Error);
static NEW_WARNING: Lint = new_lint("new-warning", Level::Warning);

const fn new_lint(name: &'static str, level: Level) -> Lint {
    Lint {
        name,
        level,
        summary: "stands for a lint that a later release adds",
        page: "The variable `NEW_LINT` turns it on.",
    }
}

fn report_new_lint(cx: &LintCx<'_>) {
    match std::env::var("NEW_LINT").as_deref() {
        Ok("error") => cx.report(NEW_ERROR.finding("a new finding")),
        Ok("warning") => cx.report(NEW_WARNING.finding("a new finding")),
        _ => {}
    }
}

mesos_iac::lint_rule!(report_new_lint => [&NEW_ERROR, &NEW_WARNING]);
