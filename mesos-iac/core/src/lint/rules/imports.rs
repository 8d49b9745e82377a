//! Warnings about imported inventories and tables.

use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use std::collections::BTreeMap;

/// Part of an imported file has no effect or an unexpected value.
pub static SUSPICIOUS_IMPORT: Lint = Lint {
    name: "suspicious-import",
    level: Level::Warning,
    summary: "part of an imported inventory or table has no effect or an unexpected value",
    page: include_str!("../pages/suspicious-import.md"),
};

lint_rule!(imports => [&SUSPICIOUS_IMPORT]);

fn imports(cx: &LintCx<'_>) {
    // `report` keeps one finding per message, so that finding lists all lines with the same mistake.
    let mut findings = BTreeMap::new();
    for warning in cx.cluster().import_warnings().iter() {
        let finding = findings
            .entry(&warning.message)
            .or_insert_with(|| SUSPICIOUS_IMPORT.finding(&warning.message));
        finding.problem.places.extend_from_slice(&warning.places);
        finding.problem.hint.clone_from(&warning.hint);
    }
    findings.into_values().for_each(|finding| cx.report(finding));
}
