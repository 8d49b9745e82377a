use super::changes::{SharedChange, Urgency, group_changes};
use super::groups::group_hosts;
use super::paint::Paint;
use super::results::list_messages;
use super::state::describe_prune_effect;
use crate::fleet::verdict::Verdicts;
use crate::kinds::swept_paths;
use crate::model::{ChangeCause, PackageChange};
use crate::plan::{
    Because, Certainty, Doubt, Plan, Planned, PlannedRefresh, PlannedResource, PlannedTransaction, change_text,
};
use crate::words::{HostName, ResourceId, fold_names, join_list, visible};
use std::collections::BTreeMap;
use std::io::{self, Write};

/// A planned change of one resource, formatted for output. A change that is the same on several hosts is printed only
/// once.
#[derive(PartialEq, Eq, Hash, Clone)]
pub(super) struct FormattedChange {
    pub(super) id: ResourceId,
    pub(super) mark: char,
    /// True if the resource has drifted: it was changed outside of a run.
    pub(super) has_drifted: bool,
    pub(super) lines: Vec<String>,
}

/// Writes the plans of many hosts. Each distinct change is printed once, with its hosts.
///
/// # Errors
/// The output cannot be written.
pub fn write_plans(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)], verbose: bool) -> io::Result<()> {
    write_inspected_plans(out, paint, plans, &Verdicts::new(), verbose)
}

/// Writes failures, takeovers, removals and restarts, and then the other changes.
pub(crate) fn write_inspected_plans(
    out: &mut dyn Write,
    paint: Paint,
    plans: &[(HostName, Plan)],
    verdicts: &Verdicts,
    verbose: bool,
) -> io::Result<()> {
    let changes = group_changes(plans, verdicts, verbose);
    let write_changes = |out: &mut dyn Write, urgency| {
        let mut selected = changes.iter().filter(|shared| shared.urgency == urgency);
        selected.try_for_each(|shared| write_change(out, paint, shared))
    };
    write_reasons(out, paint, verdicts)?;
    for urgency in [Urgency::Failure, Urgency::Takeover, Urgency::Removal] {
        write_changes(out, urgency)?;
    }
    write_transactions(out, paint, plans, true)?;
    write_orphans(out, paint, plans)?;
    write_refreshes(out, paint, plans)?;
    write_changes(out, Urgency::Routine)?;
    for (waiting, on) in group_package_waits(plans) {
        let line = format!("? unknown until the packages are installed: {}", join_list(waiting));
        write_heading(out, paint, &paint.cyan(&line), &on)?;
    }
    write_transactions(out, paint, plans, false)
}

/// Writes the findings outside the plans, such as open turns.
pub(super) fn write_reasons(out: &mut dyn Write, paint: Paint, verdicts: &Verdicts) -> io::Result<()> {
    let messages = list_messages(verdicts);
    for (message, on) in group_hosts(messages.iter().map(|(host, message)| (host, message))) {
        write_heading(out, paint, &paint.red(&format!("! {}", message.subject)), &on)?;
        for line in message.text.lines() {
            writeln!(out, "    {}", visible(line))?;
        }
    }
    Ok(())
}

fn write_change(out: &mut dyn Write, paint: Paint, shared: &SharedChange<'_>) -> io::Result<()> {
    let shown = &shared.change;
    let cause = match shared.urgency {
        Urgency::Takeover => ", takeover",
        _ if shown.has_drifted => ", drifted",
        _ => "",
    };
    let heading = format!("{} {}{cause}", shown.mark, shown.id);
    let heading = match shown.mark {
        '~' => paint.yellow(&heading),
        '!' => paint.red(&heading),
        '?' => paint.cyan(&heading),
        _ => paint.dim(&heading),
    };
    write_heading(out, paint, &heading, &shared.hosts)?;
    shown
        .lines
        .iter()
        .try_for_each(|line| writeln!(out, "    {}", paint.diff_line(line)))
}

fn write_transactions(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)], removes: bool) -> io::Result<()> {
    for (lines, on) in group_transactions(plans, removes) {
        let heading = paint.dim("  packages");
        write_heading(out, paint, &heading, &on)?;
        for line in lines {
            writeln!(out, "    {line}")?;
        }
    }
    Ok(())
}

fn write_heading(out: &mut dyn Write, paint: Paint, heading: &str, hosts: &[&HostName]) -> io::Result<()> {
    writeln!(out, "{heading}  {}", paint.dim(&format_host_names(hosts)))
}

/// Returns the resources that wait for packages. Hosts with equal lists are grouped.
pub(super) fn group_package_waits(plans: &[(HostName, Plan)]) -> Vec<(Vec<&ResourceId>, Vec<&HostName>)> {
    let waits = |resource: &&PlannedResource| matches!(&resource.planned, Planned::Unknown { because, .. } if *because == Because::Packages);
    group_hosts(plans.iter().filter_map(|(host, plan)| {
        let waiting: Vec<_> = plan
            .resources
            .iter()
            .filter(waits)
            .map(|resource| &resource.id)
            .collect();
        (!waiting.is_empty()).then_some((host, waiting))
    }))
}

/// Returns the side effects of package transactions: changes to dependencies and other undeclared packages. Hosts with
/// equal changes are grouped. `removes` selects the transactions that remove such a package, or the others.
pub(super) fn group_transactions(plans: &[(HostName, Plan)], removes: bool) -> Vec<(Vec<String>, Vec<&HostName>)> {
    group_hosts(plans.iter().flat_map(|(host, plan)| {
        let effects = plan
            .transactions
            .iter()
            .filter(move |transaction| transaction.along.iter().any(|change| change.to.is_none()) == removes)
            .map(transaction_lines);
        effects
            .filter(|lines| !lines.is_empty())
            .map(move |lines| (host, lines))
    }))
}

fn transaction_lines(transaction: &PlannedTransaction) -> Vec<String> {
    let line = |predicate: fn(&PackageChange) -> bool, label: &str| {
        let changes: Vec<String> = transaction
            .along
            .iter()
            .filter(|change| predicate(change))
            .map(|change| visible(&change.to_string()))
            .collect();
        (!changes.is_empty()).then(|| format!("{label}: {}", changes.join(", ")))
    };
    let unknown = transaction.unknown.as_ref();
    [
        unknown.map(|reason| format!("unknown: {}", visible(reason))),
        line(|change| change.from.is_none() && change.to.is_some(), "also installs"),
        line(|change| change.from.is_some() && change.to.is_some(), "also changes"),
        line(|change| change.to.is_none(), "also removes"),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns each orphan with the effect of pruning, and its hosts.
pub(super) fn group_orphans(plans: &[(HostName, Plan)]) -> Vec<((&ResourceId, String), Vec<&HostName>)> {
    group_hosts(plans.iter().flat_map(|(host, plan)| {
        let mut sweepers = BTreeMap::new();
        for resource in plan.resources.iter().filter(|_| !plan.orphans.is_empty()) {
            if let Planned::WouldChange(diff) = &resource.planned {
                sweepers.extend(
                    swept_paths(&resource.id, diff)
                        .iter()
                        .map(|path| (path.to_string(), &resource.id)),
                );
            }
        }

        plan.orphans.iter().map(move |orphan| {
            let effect = sweepers.get(&orphan.id.key).map_or_else(
                || describe_prune_effect(orphan),
                |directory| format!("{directory} is exclusive, so `apply` removes it even without `--prune`"),
            );
            (host, (&orphan.id, effect))
        })
    }))
}

fn write_orphans(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)]) -> io::Result<()> {
    for ((id, effect), on) in group_orphans(plans) {
        let heading = format!("- {id}");
        write_heading(out, paint, &paint.yellow(&heading), &on)?;
        writeln!(out, "    removed from the definition; {effect}")?;
    }
    Ok(())
}

pub(super) fn format_change(resource: &PlannedResource, verbose: bool) -> Option<FormattedChange> {
    let shown = |mark, lines| {
        Some(FormattedChange {
            id: resource.id.clone(),
            mark,
            has_drifted: resource.cause == Some(ChangeCause::Drift),
            lines,
        })
    };
    match &resource.planned {
        Planned::NoChange if verbose => shown(' ', Vec::new()),
        Planned::NoChange => None,
        Planned::WouldChange(diff) => shown('~', change_text(diff).lines),
        // One line explains all these resources; see `group_package_waits`.
        Planned::Unknown {
            because: Because::Packages,
            as_it_stands,
            ..
        } => match as_it_stands {
            Some(diff) => shown('?', change_text(diff).lines),
            None if verbose => shown('?', Vec::new()),
            None => None,
        },
        Planned::Unknown {
            doubt,
            because,
            as_it_stands,
        } => {
            let unknown = match doubt {
                Doubt::Whether => "unknown",
                Doubt::How => "would change, details unknown",
            };
            let mut lines = vec![format!("{unknown}: {}", visible(&because.to_string()))];
            if let Some(diff) = as_it_stands {
                lines.push("based on the current state:".to_owned());
                lines.extend(change_text(diff).lines.into_iter().map(|line| format!("  {line}")));
            }
            shown('?', lines)
        }
        Planned::Failed(error) => shown(
            '!',
            format!("cannot be planned: {error}").lines().map(visible).collect(),
        ),
        Planned::Skipped { because } => shown('!', vec![format!("would be skipped: {because} cannot be planned")]),
    }
}

/// A planned refresh, formatted for output.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct FormattedRefresh<'p> {
    pub(super) action: String,
    pub(super) target: &'p ResourceId,
    pub(super) lines: Vec<String>,
}

/// Returns each distinct refresh once, with its hosts.
pub(super) fn group_refreshes(plans: &[(HostName, Plan)]) -> Vec<(FormattedRefresh<'_>, Vec<&HostName>)> {
    group_hosts(plans.iter().flat_map(|(host, plan)| {
        plan.refreshes
            .iter()
            .map(move |refresh| (host, format_refresh(refresh)))
    }))
}

fn format_refresh(refresh: &PlannedRefresh) -> FormattedRefresh<'_> {
    let when = match refresh.certainty {
        Certainty::Pending => "pending since an earlier run, because of",
        Certainty::Certain => "because of",
        Certainty::IfChanged => "if one of these changes:",
        Certainty::IfNeeded => "if still needed, because of",
    };
    let mut lines = vec![format!("{when} {}", join_list(&refresh.because))];
    lines.extend(
        refresh
            .held
            .iter()
            .map(|failed| format!("postponed: {failed} cannot be planned")),
    );
    FormattedRefresh {
        action: refresh.action.to_string(),
        target: &refresh.target,
        lines,
    }
}

fn write_refreshes(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)]) -> io::Result<()> {
    for (refresh, on) in group_refreshes(plans) {
        let heading = format!("↻ {} {}", refresh.action, refresh.target);
        write_heading(out, paint, &paint.yellow(&heading), &on)?;
        for line in refresh.lines {
            writeln!(out, "    {line}")?;
        }
    }
    Ok(())
}

/// Formats host names: `backend-0-0`, or `5 hosts: backend-0-[0-4]`.
pub(super) fn format_host_names(hosts: &[&HostName]) -> String {
    let folded = fold_names(hosts.iter().copied());
    match hosts.len() {
        1 => folded,
        many => format!("{many} hosts: {folded}"),
    }
}
