use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Level, Lint};
use crate::words::fold_names;

/// Lint for a host that comes too late for `hosts_matching` or `hosts_in`.
pub static SELECTION_MISSES_HOST: Lint = Lint {
    name: "selection-misses-host",
    level: Level::Warning,
    summary: "a host matches a selection that comes before its declaration",
    page: include_str!("../pages/selection-misses-host.md"),
};

lint_rule!(check_selections => [&SELECTION_MISSES_HOST]);

fn check_selections(cx: &LintCx<'_>) {
    for (at, hosts) in &cx.cluster().missed_hosts {
        let message = format!(
            "{at}: the selection also matches {}, but comes before that declaration",
            fold_names(hosts)
        );
        let hint = "move the selection below `.hosts(…)`, or narrow it so that it leaves these hosts out";
        cx.report(SELECTION_MISSES_HOST.finding(message).hint(hint));
    }
}
