//! Joins the records of many hosts to one list of runs, and prints it.

use super::detail::Detail;
use super::groups::group_hosts;
use super::page::{Page, PageEntry, Tone};
use super::paint::Paint;
use crate::plan::Stamp;
use crate::state::history::{RecordedChange, RunOrigin, RunRecord, RunResult};
use crate::words::{HostName, visible};
use jiff::Timestamp;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, Write};

/// Number of plain changes that a group of hosts lists without `-v`.
const MAX_LISTED_CHANGES: usize = 10;

const OLDER_RUNS: &str = "older runs are not shown; `--last N` shows more";

/// The newest runs of a cluster.
pub(crate) struct Timeline {
    cluster: String,
    max_runs: usize,
    /// The runs, oldest first.
    pub(crate) runs: BTreeMap<RunOrigin, HostGroups>,
    pub(crate) has_older_runs: bool,
    pub(crate) detail: Detail,
}

/// The hosts of a run, grouped by equal outcome. Problems come last.
pub(crate) type HostGroups = BTreeMap<RunOutcome, BTreeMap<HostName, HostTimes>>;

/// The part of a [`RunRecord`] that hosts can have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RunOutcome {
    pub(crate) result: RunResult,
    pub(crate) changes: Vec<RecordedChange>,
    pub(crate) omitted: usize,
    pub(crate) step: Option<String>,
    /// The former `CLUSTER/HOST` of a host that was renamed, adopted or cloned after the run.
    pub(crate) recorded_as: Option<String>,
}

pub(crate) struct HostTimes {
    pub(crate) started: u64,
    pub(crate) ended: Option<u64>,
}

impl Timeline {
    pub(crate) fn new(cluster: &str, max_runs: usize) -> Self {
        Self {
            cluster: cluster.to_owned(),
            max_runs,
            runs: BTreeMap::new(),
            has_older_runs: false,
            detail: Detail::Full,
        }
    }

    /// Adds a record that `host` has provided. Records may arrive in any order.
    pub(crate) fn add(&mut self, host: &HostName, record: RunRecord) {
        let is_foreign = record.host != *host || record.cluster != self.cluster;
        let outcome = RunOutcome {
            result: record.result,
            changes: record.changes,
            omitted: record.omitted,
            step: record.step,
            recorded_as: is_foreign.then(|| format!("{}/{}", record.cluster, record.host)),
        };
        let times = HostTimes {
            started: record.started,
            ended: record.ended,
        };
        let groups = self.runs.entry(record.origin).or_default();
        groups.entry(outcome).or_default().insert(host.clone(), times);
        self.drop_oldest();
    }

    /// Adds a decision such as a halt, which has no hosts.
    pub(crate) fn add_decision(&mut self, origin: RunOrigin) {
        self.runs.entry(origin).or_default();
        self.drop_oldest();
    }

    fn drop_oldest(&mut self) {
        if self.runs.len() > self.max_runs {
            self.runs.pop_first();
            self.has_older_runs = true;
        }
    }

    pub(crate) fn write_text(&self, out: &mut impl Write, paint: Paint, verbose: bool) -> io::Result<()> {
        let mut separator = "";
        if self.has_older_runs {
            writeln!(out, "{}", paint.dim(OLDER_RUNS))?;
            separator = "\n";
        }
        for (origin, groups) in &self.runs {
            writeln!(
                out,
                "{separator}{}",
                paint.bold(&self.detail.cut_line(&describe_origin(origin)))
            )?;
            separator = "\n";
            let note = origin.note.iter().flat_map(|note| note.lines());
            for line in self.detail.cut_lines(note.map(visible)) {
                writeln!(out, "  note: {line}")?;
            }
            self.write_groups(out, groups, paint, verbose)?;
        }
        Ok(())
    }

    fn write_groups(&self, out: &mut impl Write, groups: &HostGroups, paint: Paint, verbose: bool) -> io::Result<()> {
        let (detail, groups) = (self.detail, groups.iter().collect::<Vec<_>>());
        for similar in groups.chunk_by(|(a, _), (b, _)| a.result == b.result) {
            let (listed, others) = detail.split_groups(similar);
            for (outcome, hosts) in listed {
                let mut text = Vec::new();
                outcome.write_text(&mut text, paint, verbose)?;
                let lines = detail.cut_lines(String::from_utf8_lossy(&text).lines().map(str::to_owned));
                writeln!(out, "  {}  {}", detail.format_names(hosts.keys()), lines.join("\n"))?;
            }
            if let Some((outcome, _)) = others.first() {
                let names = detail.format_names(others.iter().flat_map(|(_, hosts)| hosts.keys()));
                writeln!(out, "  {names}  {}; `-v` lists the details", outcome.result.name())?;
            }
        }
        Ok(())
    }

    /// Writes a page with the newest run first. A host has the color of its last listed run, or of its problem.
    pub(crate) fn write_html(
        &self,
        out: &mut impl Write,
        problems: &[(&HostName, &str)],
        stamp: &Stamp,
    ) -> io::Result<()> {
        let titles: Vec<String> = self
            .runs
            .keys()
            .map(|origin| self.detail.cut_line(&describe_origin(origin)))
            .collect();
        let (mut states, mut entries) = (BTreeMap::new(), Vec::new());
        for (problem, hosts) in group_hosts(problems.iter().copied()) {
            let label = Tone::Missing.label("incomplete history");
            states.extend(hosts.iter().map(|host| (*host, label.clone())));
            entries.push(PageEntry {
                section: "Problems",
                heading: self.detail.cut_line(&visible(problem)),
                tags: vec![label],
                hosts,
                ..PageEntry::default()
            });
        }
        for ((origin, groups), section) in self.runs.iter().zip(&titles).rev() {
            entries.extend(groups.is_empty().then(|| {
                PageEntry {
                    section,
                    heading: self
                        .detail
                        .cut_line(&visible(origin.note.as_ref().unwrap_or(&origin.command))),
                    tags: vec![Tone::Neutral.label(self.detail.cut_line(&visible(&origin.person)))],
                    ..PageEntry::default()
                }
            }));
            for (outcome, hosts) in groups {
                let tone = match outcome.result {
                    RunResult::Succeeded => Tone::Good,
                    result if result.is_problem() => Tone::Failure,
                    _ => Tone::Warning,
                };
                let (label, mut text) = (tone.label(outcome.result.name()), Vec::new());
                for host in hosts.keys() {
                    states.entry(host).or_insert_with(|| label.clone());
                }
                outcome.write_text(&mut text, Paint::plain(), true)?;
                entries.push(PageEntry {
                    section,
                    heading: self
                        .detail
                        .cut_line(&visible(origin.note.as_ref().unwrap_or(&origin.command))),
                    tags: vec![
                        label,
                        Tone::Neutral.label(self.detail.cut_line(&visible(&origin.person))),
                    ],
                    hosts: hosts.keys().collect(),
                    lines: String::from_utf8_lossy(&text).lines().map(str::to_owned).collect(),
                    resource: None,
                });
            }
        }
        let page = Page {
            title: format!("History of {}", self.cluster),
            summary: format!("Matching runs: {}", self.runs.len()),
            notes: Vec::from_iter(self.has_older_runs.then(|| OLDER_RUNS.to_owned())),
            hosts: states.into_iter().collect(),
            entries,
            stamp: Some(stamp),
            catalogs: &[],
            names: self.detail,
        };
        page.write_html(out)
    }

    pub(crate) fn to_json(&self) -> Value {
        let host = |(host, times): (&HostName, &HostTimes)| json!({ "host": host, "started": format_time(times.started), "ended": times.ended.map(format_time) });
        let runs = self.runs.iter().map(|(origin, groups)| {
            let groups = groups.iter().map(|(outcome, hosts)| {
                json!({
                    "hosts": hosts.iter().map(host).collect::<Value>(),
                    "result": outcome.result,
                    "changes": outcome.changes,
                    "omitted": outcome.omitted,
                    "step": outcome.step,
                    "recorded_as": outcome.recorded_as,
                })
            });
            json!({
                "id": origin.id,
                "time": format_time(origin.time),
                "command": origin.command,
                "person": origin.person,
                "commit": origin.commit,
                "note": origin.note,
                "override": origin.overrides,
                "release": origin.release,
                "groups": groups.collect::<Value>(),
            })
        });
        json!({ "format": 1, "runs": runs.collect::<Value>(), "has_older_runs": self.has_older_runs })
    }
}

impl RunOutcome {
    fn write_text(&self, out: &mut impl Write, paint: Paint, verbose: bool) -> io::Result<()> {
        let mut parts = vec![match self.result {
            RunResult::Succeeded => paint.green(self.result.name()),
            result if result.is_problem() => paint.red(result.name()),
            result => paint.yellow(result.name()),
        }];
        let is_idle = self.result == RunResult::Succeeded && self.changes.is_empty() && self.omitted == 0;
        parts.extend(is_idle.then(|| "no changes".to_owned()));
        parts.extend(self.step.iter().map(|step| format!("last step: {}", visible(step))));
        parts.extend(
            self.recorded_as
                .iter()
                .map(|name| format!("recorded as {}", visible(name))),
        );
        writeln!(out, "{}", parts.join(", "))?;
        let mut plain = 0;
        for change in &self.changes {
            let is_always_listed = verbose || change.action.is_refresh_or_failure();
            plain += usize::from(!is_always_listed);
            if is_always_listed || plain <= MAX_LISTED_CHANGES {
                writeln!(
                    out,
                    "    {:<10} {}",
                    change.action.name(),
                    visible(&describe_change(change))
                )?;
            }
        }
        if plain > MAX_LISTED_CHANGES {
            writeln!(out, "    and {} more; `-v` lists them", plain - MAX_LISTED_CHANGES)?;
        }
        if self.omitted > 0 {
            writeln!(out, "    changes that did not fit into the record: {}", self.omitted)?;
        }
        Ok(())
    }
}

/// Formats the problems of the runs in a store. Hosts with the same problem share a line.
pub(crate) fn format_stored_problems(problems: &[(&HostName, &str)], paint: Paint, detail: Detail) -> String {
    let line = |names: String, text: &str| format!("{names}  {} {}\n", paint.red("FAILED"), detail.quote(text));
    let groups = group_hosts(problems.iter().copied());
    let (listed, others) = detail.split_groups(&groups);
    let mut text = String::new();
    for (problem, hosts) in listed {
        text += &line(detail.format_names(hosts.iter().copied()), problem);
    }
    if !others.is_empty() {
        let hosts = others.iter().flat_map(|(_, hosts)| hosts.iter().copied());
        text += &line(
            detail.format_names(hosts),
            "lost or invalid runs; `-v` lists the details",
        );
    }
    text
}

pub(crate) fn describe_origin(origin: &RunOrigin) -> String {
    let commit = origin
        .commit
        .as_ref()
        .map(|commit| format!("  {commit}"))
        .unwrap_or_default();
    let time = format_time(origin.time);
    let option = if origin.overrides { "  --override" } else { "" };
    let release = origin
        .release
        .map(|number| format!("  release {number}"))
        .unwrap_or_default();
    let title = format!(
        "{time}  {} {:.8}  {}{release}{commit}{option}",
        origin.command, origin.id, origin.person
    );
    visible(&title)
}

/// Returns a text such as `file[/etc/motd]  content, mode: 0600 → 0644`.
fn describe_change(change: &RecordedChange) -> String {
    let properties = change
        .properties
        .iter()
        .map(|property| match (&property.from, &property.to) {
            (Some(from), Some(to)) => format!("{}: {from} → {to}", property.name),
            _ => property.name.clone(),
        });
    let line = format!("{}  {}", change.resource, properties.collect::<Vec<_>>().join(", "));
    line.trim_end().to_owned()
}

/// Formats a time of the history in whole seconds, such as `2026-03-01T09:30:00Z`.
pub(crate) fn format_time(milliseconds: u64) -> String {
    let time = Timestamp::from_second((milliseconds / 1000).cast_signed());
    time.unwrap_or(Timestamp::MAX).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brief_run_of_ten_thousand_distinct_hosts_keeps_failures() {
        let (mut timeline, origin) = (Timeline::new("shop", 1), RunOrigin::new("publish", "x".repeat(1000)));
        for index in 0..10_000 {
            let host = HostName::new(&format!("web-{index}")).unwrap();
            let record = RunRecord {
                result: if index == 5000 {
                    RunResult::Failed
                } else {
                    RunResult::Succeeded
                },
                omitted: index + 1,
                ..RunRecord::new(origin.clone(), "shop".to_owned(), host.clone())
            };
            timeline.add(&host, record);
        }
        let [full, brief] = [Detail::Full, Detail::Brief].map(|detail| {
            let mut text = Vec::new();
            timeline.detail = detail;
            timeline.write_text(&mut text, Paint::plain(), false).unwrap();
            String::from_utf8(text).unwrap()
        });
        assert_eq!([full.lines().count(), brief.lines().count()], [20_001, 24]);
        let rest = "  web-[10-4999,5001-9999]  succeeded; `-v` lists the details\n  web-5000  failed\n";
        assert!(brief.contains(rest) && brief.contains("x…\n"), "{brief}");
    }
}
