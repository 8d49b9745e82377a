//! Groups the planned changes of many hosts, and sorts them by their urgency for a reviewer.

use super::groups::Pool;
use super::page::unindent_lines;
use super::plan::{FormattedChange, format_change};
use crate::fleet::verdict::Verdicts;
use crate::model::Shown;
use crate::plan::{Plan, Planned};
use crate::words::HostName;

/// The sections that hold changes, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Urgency {
    Failure,
    Takeover,
    Removal,
    Routine,
}

/// A change whose changed lines are equal on some hosts.
pub(super) struct SharedChange<'p> {
    pub(super) urgency: Urgency,
    pub(super) change: FormattedChange,
    pub(super) hosts: Vec<&'p HostName>,
    has_other_context: bool,
}

/// Returns each distinct change once. Only with `verbose` do unchanged lines and line numbers tell changes apart.
pub(super) fn group_changes<'p>(
    plans: &'p [(HostName, Plan)],
    verdicts: &Verdicts,
    verbose: bool,
) -> Vec<SharedChange<'p>> {
    let (mut pool, mut groups) = (Pool::default(), Vec::<SharedChange<'p>>::new());
    for (host, plan) in plans {
        for resource in &plan.resources {
            let is_takeover = verdicts.is_takeover(host, &resource.id);
            let Some(change) = format_change(resource, verbose || is_takeover) else {
                continue;
            };
            let urgency = match change.mark {
                '!' => Urgency::Failure,
                _ if is_takeover => Urgency::Takeover,
                _ if removes(&resource.planned) => Urgency::Removal,
                _ => Urgency::Routine,
            };
            let lines = match verbose || urgency == Urgency::Failure {
                true => change.lines.clone(),
                false => without_context(&change.lines),
            };
            match groups.get_mut(pool.add((&resource.id, urgency, change.mark, change.has_drifted, lines))) {
                Some(group) => {
                    group.has_other_context |= group.change.lines != change.lines;
                    group.hosts.extend((group.hosts.last() != Some(&host)).then_some(host));
                }
                None => groups.push(SharedChange {
                    urgency,
                    change,
                    hosts: vec![host],
                    has_other_context: false,
                }),
            }
        }
    }
    for group in groups.iter_mut().filter(|group| group.has_other_context) {
        let remark = format!("unchanged lines and line numbers are those of {}", group.hosts[0]);
        group.change.lines.push(remark);
    }
    groups
}

/// Returns whether a change deletes something other than lines of a file.
fn removes(planned: &Planned) -> bool {
    let (Planned::WouldChange(diff)
    | Planned::Unknown {
        as_it_stands: Some(diff),
        ..
    }) = planned
    else {
        return false;
    };
    let mut changes = diff.changes.iter();
    changes.any(|change| match change.property.as_str() {
        property if property.ends_with("exists") && change.to == Shown::from(false) => true,
        property => change.to == Shown::Absent && !property.starts_with("line "),
    })
}

fn without_context(lines: &[String]) -> Vec<String> {
    let kept = unindent_lines(lines).filter(|(line, is_diff)| !(*is_diff && line.starts_with([' ', '@'])));
    // An edit names its properties `line NUMBER`.
    kept.map(|(line, _)| match line.trim_start().strip_prefix("line ") {
        Some(rest) => format!("line {}", rest.trim_start_matches(|c: char| c.is_ascii_digit())),
        None => line.to_owned(),
    })
    .collect()
}
