//! Human-readable output of the command `status`.

use super::detail::Detail;
use super::groups::group_hosts;
use super::paint::Paint;
use super::plan::format_change;
use super::results::{HostMessage, host_states};
use super::state::pending_refreshes;
use crate::fleet::verdict::{HostState, ResourceState, Verdicts};
use crate::model::{Change, Shown};
use crate::plan::{Plan, Planned, PlannedResource};
use crate::words::{HostName, fold_names, join_list, visible};
use std::collections::HashMap;
use std::io::{self, Write};

/// Number of findings with the same label that a group of hosts lists without `-v`.
const MAX_FINDINGS: usize = 5;

/// Maximum length of the host names that widen their column.
pub(super) const MAX_ALIGNED_WIDTH: usize = 40;

/// A resource or restart that needs attention.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Finding {
    label: &'static str,
    text: String,
    details: Vec<String>,
}

/// Writes each group of equal hosts with its findings. The worst group comes last, where a terminal still shows it.
pub(super) fn write_status(
    out: &mut dyn Write,
    paint: Paint,
    plans: &[(HostName, Plan)],
    messages: &[(HostName, HostMessage)],
    verdicts: &Verdicts,
    verbose: bool,
) -> io::Result<()> {
    let plan_of: HashMap<_, _> = plans.iter().map(|(host, plan)| (host, plan)).collect();
    let (reasons, mut subjects) = (verdicts.reasons(), HashMap::<_, Vec<_>>::new());
    for (host, message) in messages.iter().filter(|(_, message)| message.state.is_some()) {
        subjects.entry(host).or_default().push(message.subject);
    }
    let mut groups = group_hosts(host_states(plans, messages).into_iter().map(|(host, state)| {
        let plan = plan_of.get(host).copied();
        let error = subjects.remove(host).map(|mut subjects| {
            subjects.dedup();
            subjects.join(", ")
        });
        let summary: Vec<_> = error.into_iter().chain(plan.and_then(count_differences)).collect();
        let mut findings = plan.map(|plan| list_findings(plan, verbose)).unwrap_or_default();
        findings.extend(reasons.get(host).into_iter().flatten().map(|reason| Finding {
            label: "reason",
            text: reason.text.clone(),
            details: Vec::new(),
        }));
        (host, (state, summary.join("; "), findings))
    }));
    groups.sort_by_key(|((state, ..), _)| *state);
    let names: Vec<_> = groups
        .iter()
        .map(|(_, hosts)| fold_names(hosts.iter().copied()))
        .collect();
    let width = names
        .iter()
        .map(String::len)
        .filter(|width| *width <= MAX_ALIGNED_WIDTH)
        .max()
        .unwrap_or(0);
    for (((state, summary, findings), _), names) in groups.iter().zip(names) {
        let summary = match state {
            HostState::UpToDate => paint.green("up to date"),
            HostState::Unknown => paint.cyan(summary),
            HostState::Outdated | HostState::Pending => paint.yellow(summary),
            HostState::Drifted | HostState::Unhealthy | HostState::Failed | HostState::Unreachable => {
                paint.red(summary)
            }
        };
        writeln!(out, "{names:width$}  {summary}")?;
        write_findings(out, paint, findings, verbose, Detail::Full)?;
    }
    Ok(())
}

pub(super) fn write_findings(
    out: &mut dyn Write,
    paint: Paint,
    findings: &[Finding],
    verbose: bool,
    detail: Detail,
) -> io::Result<()> {
    let limit = if verbose { usize::MAX } else { MAX_FINDINGS };
    for similar in findings.chunk_by(|a, b| a.label == b.label) {
        for Finding { label, text, details } in similar.iter().take(limit) {
            writeln!(out, "    {label:8}  {}", detail.cut_line(&visible(text)))?;
            for line in details {
                writeln!(out, "        {}", paint.diff_line(line))?;
            }
        }
        if let Some(Finding { label, .. }) = similar.get(limit) {
            writeln!(out, "    {label:8}  {} more; `-v` lists all", similar.len() - limit)?;
        }
    }
    Ok(())
}

pub(super) fn count_differences(plan: &Plan) -> Option<String> {
    let count = |state| {
        plan.resources
            .iter()
            .filter(|one| ResourceState::of(one) == state)
            .count()
    };
    let drifted = count(ResourceState::Drifted);
    let counts = [
        (count(ResourceState::Outdated) + drifted, "would change"),
        (drifted, "drifted"),
        (count(ResourceState::Unknown), "unknown"),
        (count(ResourceState::Failed), "cannot be planned"),
        (count(ResourceState::Skipped), "would be skipped"),
        (pending_refreshes(plan).count(), "awaiting refresh"),
        (plan.orphans.len(), "orphaned"),
    ];
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let parts: Vec<_> = counts.map(|(count, label)| format!("{count} {label}")).collect();
    let suffix = if plan.generation == 0 { "; never applied" } else { "" };
    (!parts.is_empty()).then(|| parts.join(", ") + suffix)
}

pub(super) fn list_findings(plan: &Plan, verbose: bool) -> Vec<Finding> {
    let brief = |label, text| Finding {
        label,
        text,
        details: Vec::new(),
    };
    let mut findings: Vec<_> = plan
        .orphans
        .iter()
        .map(|orphan| brief("orphaned", orphan.id.to_string()))
        .collect();
    findings.extend(
        pending_refreshes(plan).map(|refresh| brief("pending", format!("{} {}", refresh.action, refresh.target))),
    );
    for state in ResourceState::ALL
        .into_iter()
        .filter(|state| *state != ResourceState::Unchanged)
    {
        let resources = plan.resources.iter().filter(|one| ResourceState::of(one) == state);
        findings.extend(resources.map(|resource| {
            match verbose {
                true => Finding {
                    details: format_change(resource, true)
                        .map(|change| change.lines)
                        .unwrap_or_default(),
                    ..brief(state.name(), resource.id.to_string())
                },
                false => brief(state.name(), describe_briefly(resource, state)),
            }
        }));
    }
    findings
}

/// Describes a resource in one line. Only drift gets values, because declared values often differ between hosts.
fn describe_briefly(resource: &PlannedResource, state: ResourceState) -> String {
    let describe = |Change { property, from, to }: &Change| match (from, to) {
        (Shown::Value(from), Shown::Value(to)) if state == ResourceState::Drifted => {
            format!("{property}: {from} → {to}")
        }
        _ => property.clone(),
    };
    let detail = match &resource.planned {
        Planned::WouldChange(diff) => join_list(diff.changes.iter().map(describe)),
        Planned::Failed(error) => error.lines().next().unwrap_or_default().to_owned(),
        Planned::Unknown { because, .. } => because.to_string(),
        Planned::NoChange | Planned::Skipped { .. } => return resource.id.to_string(),
    };
    format!("{}  {detail}", resource.id)
}
