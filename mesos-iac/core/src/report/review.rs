//! Writes the plans of many hosts as one document.

use super::batches::format_remarks;
use super::detail::Detail;
use super::groups::group_hosts;
use super::markdown::write_review;
use super::overview::Overview;
use super::page::{Page, PageEntry, Tone};
use super::paint::Paint;
use super::plan::{
    format_host_names, group_changes, group_orphans, group_package_waits, group_refreshes, group_transactions,
    write_plans,
};
use super::results::{HostMessage, PROBLEMS, host_states};
use crate::model::Catalog;
use crate::plan::{Plan, PlannedBatch};
use crate::words::{HostName, visible};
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

/// Section of the entries that have diffs.
pub(super) const CHANGES: &str = "Changes";

/// The plans of many hosts, with everything else that a reviewer needs. All texts are plain.
#[derive(Default)]
pub(crate) struct Review<'r> {
    /// Start of the heading `TITLE for CLUSTER`.
    pub(crate) title: &'r str,
    pub(crate) cluster: &'r str,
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
        let hosts = host_states(self.plans, self.messages).len();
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
        let batches = self.batches.iter().map(|batch| PageEntry {
            section: "Rolling updates",
            heading: format!("{}, batch {}", batch.role, batch.batch),
            tags: vec![Tone::Neutral.label("batch")],
            hosts: batch.hosts.iter().collect(),
            lines: format_remarks(batch, visible).lines().map(str::to_owned).collect(),
            resource: None,
        });
        Page {
            title: format!("{} for {}", self.title, self.cluster),
            summary: self.summary(),
            notes: self.notes.iter().cloned().chain(partial).collect(),
            hosts: states.map(|(host, state)| (host, state.label())).collect(),
            entries: self.entries().into_iter().chain(batches).collect(),
            catalogs: self.catalogs,
            names: Detail::Full,
        }
    }

    fn group_messages(&self) -> Vec<(&'r HostMessage, Vec<&'r HostName>)> {
        group_hosts(self.messages.iter().map(|(host, message)| (host, message)))
    }

    /// Returns all entries except the batches.
    pub(super) fn entries(&self) -> Vec<PageEntry<'r>> {
        let (mut entries, mut notes) = (Vec::new(), Vec::<PageEntry<'r>>::new());
        for (message, hosts) in self.group_messages() {
            let section = message.section;
            let list = if section == PROBLEMS { &mut entries } else { &mut notes };
            let tone = message.state.map_or(Tone::Neutral, |state| state.label().tone);
            let mut lines = message.text.lines().map(visible);
            list.push(PageEntry {
                section,
                heading: lines.next().unwrap_or_default(),
                tags: vec![tone.label(message.subject)],
                hosts,
                lines: lines
                    .chain(message.hint.iter().map(|hint| format!("hint: {hint}")))
                    .collect(),
                resource: None,
            });
        }
        for (change, hosts) in group_changes(self.plans, false) {
            let mut tags = vec![match change.mark {
                '~' => Tone::Change.label("would change"),
                '?' => Tone::Unknown.label("unknown"),
                _ => Tone::Failure.label("cannot be planned"),
            }];
            tags.extend(change.has_drifted.then(|| Tone::Warning.label("drifted")));
            entries.push(PageEntry {
                section: CHANGES,
                heading: change.id.to_string(),
                tags,
                hosts,
                lines: change.lines,
                resource: Some(change.id),
            });
        }
        entries.extend(
            group_package_waits(self.plans)
                .into_iter()
                .map(|(waiting, hosts)| PageEntry {
                    section: "Packages",
                    heading: "until the packages are installed".to_owned(),
                    tags: vec![Tone::Unknown.label("unknown")],
                    hosts,
                    lines: waiting.iter().map(ToString::to_string).collect(),
                    resource: None,
                }),
        );
        entries.extend(
            group_transactions(self.plans)
                .into_iter()
                .map(|(lines, hosts)| PageEntry {
                    section: "Packages",
                    heading: "undeclared packages".to_owned(),
                    tags: vec![Tone::Change.label("would change")],
                    hosts,
                    lines,
                    resource: None,
                }),
        );
        entries.extend(
            group_refreshes(self.plans)
                .into_iter()
                .map(|(refresh, hosts)| PageEntry {
                    section: "Restarts and reloads",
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
                    section: "Removed from the definition",
                    heading: id.to_string(),
                    tags: vec![Tone::Change.label("orphaned")],
                    hosts,
                    lines: vec![effect.to_owned()],
                    resource: None,
                }),
        );
        notes.sort_by_key(|note| note.section);
        entries.extend(notes);
        entries
    }
}
