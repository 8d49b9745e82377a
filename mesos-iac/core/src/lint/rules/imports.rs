//! Lints for imported inventories and tables.

use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::{HostView, UnappliedImport};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// Lint for a part of an imported file that has no effect or has an unexpected value.
pub static SUSPICIOUS_IMPORT: Lint = Lint {
    name: "suspicious-import",
    level: Level::Warning,
    summary: "part of an imported inventory or table has no effect or an unexpected value",
    page: include_str!("../pages/suspicious-import.md"),
};

/// Lint for hosts that are imported without their variables.
pub static UNAPPLIED_IMPORT: Lint = Lint {
    name: "unapplied-import",
    level: Level::Error,
    summary: "the definition imports hosts without their variables",
    page: include_str!("../pages/unapplied-import.md"),
};

lint_rule!(check_imports => [&SUSPICIOUS_IMPORT, &UNAPPLIED_IMPORT]);

fn check_imports(cx: &LintCx<'_>) {
    let hosts = cx.cluster().hosts().iter();
    let mut unapplied: Vec<_> = hosts.filter_map(|host| host.unapplied_import.as_ref()).collect();
    unapplied.dedup_by(|a, b| Arc::ptr_eq(a, b));
    let mut warnings = cx.cluster().import_warnings().clone();
    for import in unapplied {
        warnings.extend(import.warnings.clone());
        report_unapplied_import(cx, import);
    }
    // Several lines can cause warnings with the same message, but `cx.report` would keep only the first warning. Merge
    // such warnings into one finding that lists all the lines.
    let mut findings = BTreeMap::new();
    for warning in warnings
        .iter()
        .filter(|warning| warning.code.as_str() != super::UNUSED_KEY.name)
    {
        let finding = findings
            .entry(&warning.message)
            .or_insert_with(|| SUSPICIOUS_IMPORT.finding(&warning.message));
        finding.problem.places.extend_from_slice(&warning.places);
        finding.problem.hint.clone_from(&warning.hint);
    }
    findings.into_values().for_each(|finding| cx.report(finding));
}

fn report_unapplied_import(cx: &LintCx<'_>, import: &UnappliedImport) {
    let (message, at) = match (import.variables.first_key_value(), import.encrypted_files.first()) {
        (Some((name, at)), _) => (format!("imported variables such as `{name}` have no effect"), at),
        (None, Some(at)) => ("imported variables in an encrypted file have no effect".to_owned(), at),
        (None, None) => return,
    };
    let hint = "call `.attributes().apply_to(cluster)` on the inventory or table; to use only its hosts, add `.ignore([\"*\"])`";
    cx.report(UNAPPLIED_IMPORT.finding(message).at("found", at.clone()).hint(hint));
}

/// Lint for a step of an imported play that decides a role or a value, and has no result.
pub static UNDECIDED_IMPORT: Lint = Lint {
    name: "undecided-import",
    level: Level::Error,
    summary: "a step of an imported play needs facts or a decision",
    page: include_str!("../pages/undecided-import.md"),
};

lint_rule!(check_steps => [&UNDECIDED_IMPORT]);

fn check_steps(cx: &LintCx<'_>) {
    let mut reported = HashSet::new();
    for (index, host) in cx.cluster().hosts().iter().enumerate() {
        let Some(definitions) = &host.variables else { continue };
        let (plays, view) = (definitions.plays(), HostView::new(cx.cluster(), index));
        let doubt = |position: &usize| Some((*position, view.reaches(*position).err()?));

        let deciding = plays.uses.iter().map(|(position, _)| position).chain(&plays.undecided);
        let choices = plays
            .choices
            .iter()
            .filter_map(doubt)
            .filter(|(_, doubt)| doubt.lacks_case);
        for (position, doubt) in deciding.filter_map(doubt).chain(choices) {
            // All hosts of a play usually fail for one reason.
            if reported.insert((std::ptr::from_ref(plays), position)) {
                let finding = UNDECIDED_IMPORT
                    .finding(doubt.reason)
                    .on(host.name())
                    .at("declared", doubt.at);
                cx.report(finding.hint("supply what is missing, or change or remove the step"));
            }
        }
    }
}
