//! Writes the plans of many hosts as one document.

use super::batches::format_remarks;
use super::changes::{SharedChange, Urgency, group_changes};
use super::detail::Detail;
use super::groups::group_hosts;
use super::markdown::write_review;
use super::overview::Overview;
use super::page::{Page, PageEntry, Tone};
use super::paint::Paint;
use super::plan::{
    format_host_names, group_orphans, group_package_waits, group_refreshes, group_transactions, write_plans,
};
use super::results::{HostMessage, PROBLEMS, host_states};
use crate::fleet::verdict::{HostState, Verdicts};
use crate::model::Catalog;
use crate::plan::{Plan, PlannedBatch, Stamp};
use crate::words::{HostName, visible};
use std::cmp::Reverse;
use std::io::{self, Write};

/// The format of a document.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Language {
    #[default]
    Text,
    /// Markdown, suitable for pull request comments
    Markdown,
    /// One web page that needs no server or network
    Html,
}

const FAILURES: &str = "Failures";
const TAKEOVERS: &str = "Takeovers";
const REMOVALS: &str = "Removals";
const ORPHANS: &str = "Removed from the definition";
const REFRESHES: &str = "Restarts and reloads";
pub(super) const BATCHES: &str = "Rolling updates";
const CHANGES: &str = "Changes";
const PACKAGES: &str = "Packages";

/// Order of the sections. All others follow by name.
const SECTIONS: [&str; 9] = [
    PROBLEMS, FAILURES, TAKEOVERS, REMOVALS, ORPHANS, REFRESHES, BATCHES, CHANGES, PACKAGES,
];
pub(super) const SECTIONS_WITH_DIFFS: [&str; 4] = [FAILURES, TAKEOVERS, REMOVALS, CHANGES];

/// The plans of many hosts, with everything else that a reviewer needs. All texts are plain.
#[derive(Default)]
pub(crate) struct Review<'r> {
    /// Start of the heading `TITLE for CLUSTER`.
    pub(crate) title: &'r str,
    pub(crate) cluster: &'r str,
    pub(crate) stamp: Option<&'r Stamp>,
    /// Source of the takeovers. `None` if no host was asked.
    pub(crate) verdicts: Option<&'r Verdicts>,
    pub(crate) notes: &'r [String],
    pub(crate) plans: &'r [(HostName, Plan)],
    pub(crate) batches: &'r [PlannedBatch],
    /// Catalogs for the resource graphs of the HTML page.
    pub(crate) catalogs: &'r [&'r Catalog],
    pub(crate) messages: &'r [(HostName, HostMessage)],
    /// Values of `--only`.
    pub(crate) only: &'r [String],
}

impl<'r> Review<'r> {
    /// Writes and flushes the document. Only text uses `paint` and `verbose`.
    pub(crate) fn write(&self, out: &mut dyn Write, language: Language, paint: Paint, verbose: bool) -> io::Result<()> {
        let out = &mut io::BufWriter::new(out);
        match language {
            Language::Text => self.write_text(out, paint, verbose)?,
            Language::Markdown => write_review(out, self, &self.summary())?,
            Language::Html => self.page().write_html(out)?,
        }
        out.flush()
    }

    fn write_text(&self, out: &mut dyn Write, paint: Paint, verbose: bool) -> io::Result<()> {
        write_plans(out, paint, self.plans, verbose)?;
        self.overview().write_text(out, paint)?;
        for (message, hosts) in self.group_messages() {
            writeln!(
                out,
                "{}: {}  {}",
                message.subject,
                visible(&message.text),
                paint.dim(&format_host_names(&hosts))
            )?;
        }
        for note in self.notes {
            writeln!(out, "{} {}", paint.cyan("note:"), visible(note))?;
        }
        writeln!(
            out,
            "{}",
            paint.bold(&format!("{}: {}", visible(self.title), self.summary()))
        )
    }

    pub(super) fn overview(&self) -> Overview {
        Overview::new(self.only.to_vec(), None).with_batches(self.batches.to_vec())
    }

    pub(super) fn summary(&self) -> String {
        let count = |is_counted: fn(&Plan) -> bool| self.plans.iter().filter(|(_, plan)| is_counted(plan)).count();
        let states = host_states(self.plans, self.messages);
        let (hosts, takeovers) = (states.len(), self.verdicts.map_or(0, Verdicts::count_takeovers));
        let mut parts = vec![format!(
            "{} of {hosts} hosts would change",
            count(Plan::changes_anything)
        )];
        let others = [
            (
                count(|plan| plan.is_uncertain() && !plan.changes_anything()),
                "may change",
            ),
            (count(Plan::fails), "would fail"),
            (hosts.saturating_sub(self.plans.len()), "could not be checked"),
            (
                states.values().filter(|state| **state == HostState::Unhealthy).count(),
                "unhealthy",
            ),
            (takeovers, if takeovers == 1 { "takeover" } else { "takeovers" }),
        ];
        parts.extend(
            others
                .iter()
                .filter(|(count, _)| *count > 0)
                .map(|(count, text)| format!("{count} {text}")),
        );
        parts.join(", ")
    }

    pub(super) fn page(&self) -> Page<'r> {
        let partial =
            (!self.only.is_empty()).then(|| format!("Partial plan: {}", self.overview().describe_selection(visible)));
        let states = host_states(self.plans, self.messages).into_iter();
        Page {
            title: format!("{} for {}", self.title, self.cluster),
            summary: self.summary(),
            notes: self.notes.iter().cloned().chain(partial).collect(),
            hosts: states
                .map(|(host, state)| (host, state.within(self.only).label()))
                .collect(),
            entries: self.entries(),
            stamp: self.stamp,
            catalogs: self.catalogs,
            names: Detail::Full,
        }
    }

    fn group_messages(&self) -> Vec<(&'r HostMessage, Vec<&'r HostName>)> {
        group_hosts(self.messages.iter().map(|(host, message)| (host, message)))
    }

    /// Returns all entries, the most urgent first.
    pub(super) fn entries(&self) -> Vec<PageEntry<'r>> {
        let (mut entries, mut messages) = (Vec::new(), self.group_messages());
        messages.sort_by_key(|(message, _)| Reverse(message.state));
        for (message, hosts) in messages {
            let tone = message.state.map_or(Tone::Neutral, |state| state.label().tone);
            let mut lines = message.text.lines().map(visible);
            entries.push(PageEntry {
                section: message.section,
                heading: lines.next().unwrap_or_default(),
                tags: vec![tone.label(message.subject)],
                hosts,
                lines: lines
                    .chain(message.hint.iter().map(|hint| format!("hint: {hint}")))
                    .collect(),
                resource: None,
            });
        }
        let changes = group_changes(self.plans, self.verdicts.unwrap_or(&Verdicts::new()), false);
        entries.extend(changes.into_iter().map(describe_change));
        entries.extend(
            group_package_waits(self.plans)
                .into_iter()
                .map(|(waiting, hosts)| PageEntry {
                    section: PACKAGES,
                    heading: "until the packages are installed".to_owned(),
                    tags: vec![Tone::Unknown.label("unknown")],
                    hosts,
                    lines: waiting.iter().map(ToString::to_string).collect(),
                    resource: None,
                }),
        );
        for (section, removes) in [(REMOVALS, true), (PACKAGES, false)] {
            entries.extend(
                group_transactions(self.plans, removes)
                    .into_iter()
                    .map(|(lines, hosts)| PageEntry {
                        section,
                        heading: "undeclared packages".to_owned(),
                        tags: vec![Tone::Change.label("would change")],
                        hosts,
                        lines,
                        resource: None,
                    }),
            );
        }
        entries.extend(
            group_refreshes(self.plans)
                .into_iter()
                .map(|(refresh, hosts)| PageEntry {
                    section: REFRESHES,
                    heading: refresh.target.to_string(),
                    tags: vec![Tone::Refresh.label(refresh.action)],
                    hosts,
                    lines: refresh.lines,
                    resource: Some(refresh.target.clone()),
                }),
        );
        entries.extend(
            group_orphans(self.plans)
                .into_iter()
                .map(|((id, effect), hosts)| PageEntry {
                    section: ORPHANS,
                    heading: id.to_string(),
                    tags: vec![Tone::Change.label("orphaned")],
                    hosts,
                    lines: vec![effect],
                    resource: None,
                }),
        );
        entries.extend(self.batches.iter().map(|batch| PageEntry {
            section: BATCHES,
            heading: format!("{}, batch {}", batch.role, batch.batch),
            tags: vec![Tone::Neutral.label("batch")],
            hosts: batch.hosts.iter().collect(),
            lines: format_remarks(batch, visible).lines().map(str::to_owned).collect(),
            resource: None,
        }));
        entries.sort_by_key(|entry| {
            let position = SECTIONS.iter().position(|section| *section == entry.section);
            (position.unwrap_or(SECTIONS.len()), entry.section)
        });
        entries
    }
}

fn describe_change(shared: SharedChange<'_>) -> PageEntry<'_> {
    let SharedChange {
        urgency, change, hosts, ..
    } = shared;
    let mut tags = vec![match change.mark {
        '~' => Tone::Change.label("would change"),
        '?' => Tone::Unknown.label("unknown"),
        _ => Tone::Failure.label("cannot be planned"),
    }];
    tags.extend(change.has_drifted.then(|| Tone::Warning.label("drifted")));
    tags.extend((urgency == Urgency::Takeover).then(|| Tone::Warning.label("takeover")));
    PageEntry {
        section: match urgency {
            Urgency::Failure => FAILURES,
            Urgency::Takeover => TAKEOVERS,
            Urgency::Removal => REMOVALS,
            Urgency::Routine => CHANGES,
        },
        heading: change.id.to_string(),
        tags,
        hosts,
        lines: change.lines,
        resource: Some(change.id),
    }
}
