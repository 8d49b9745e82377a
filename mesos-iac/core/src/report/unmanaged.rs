//! The report of `unmanaged`, as text, JSON, metrics or a page.

use super::detail::Detail;
use super::groups::group_hosts;
use super::history::format_time;
use super::page::{Page, PageEntry, Tone};
use super::paint::Paint;
use super::status::MAX_ALIGNED_WIDTH;
use crate::model::IgnoreRule;
use crate::plan::Stamp;
use crate::survey::item::{Change, Explanation, Item, Sort, Survey};
use crate::words::{HostName, fold_names, join_list, visible};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

/// The parts of a host that no survey examines.
const NEVER_EXAMINED: [&str; 7] = [
    "databases",
    "containers",
    "data of daemons in /var/lib",
    "rules of the running firewall",
    "debconf answers",
    "accounts of LDAP",
    "logs, backups, caches and temporary files",
];

/// Width of the names up to which the column after them is aligned.
const MAX_NAME_WIDTH: usize = 48;

pub(crate) struct Unmanaged<'u> {
    pub(crate) cluster: &'u str,
    pub(crate) surveys: &'u [(HostName, Survey)],
    /// The hosts without a survey, each with the reason.
    pub(crate) failures: Vec<(&'u HostName, &'u str)>,
    pub(crate) unused_rules: Vec<&'u IgnoreRule>,
    pub(crate) lists_all: bool,
    /// True if a fresh host has been subtracted.
    pub(crate) is_subtracted: bool,
}

/// An item as people read it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Line<'u> {
    is_explained: bool,
    sort: Sort,
    name: &'u str,
    remark: String,
}

/// Returns the name of a variant in JSON.
fn name_of(value: impl serde::Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

fn label_of(sort: Sort) -> String {
    name_of(sort).replace('_', " ")
}

fn describe_explanation(explanation: &Explanation) -> String {
    match explanation {
        Explanation::Ignored(rule) => return format!("ignored: {}", rule.reason),
        Explanation::Installation => "came with the installation",
        Explanation::Lab => "set up by the lab",
        Explanation::Packages => "made by a package",
        Explanation::Run => "made by a run",
        Explanation::Orphan => "orphaned",
        Explanation::FreshHost => "on a fresh host too",
    }
    .to_owned()
}

fn describe(item: &Item) -> Line<'_> {
    let change = match item.change {
        Change::Added => String::new(),
        Change::Permissions => "mode or owner changed".to_owned(),
        change => name_of(change).replace('_', " "),
    };
    let is_source = !change.is_empty() || matches!(item.sort, Sort::Package | Sort::Hold | Sort::Diversion);
    let remark = match (item.is_certain, is_source) {
        _ if item.sort == Sort::User => item.evidence.clone(),
        (false, _) => format!("{} (likely)", if change.is_empty() { "added" } else { &change }),
        (true, true) => change,
        (true, false) => item.evidence.clone(),
    };
    let parts = [remark]
        .into_iter()
        .filter(|remark| !remark.is_empty() && !item.name.ends_with(remark.as_str()));
    Line {
        is_explained: item.explanation.is_some(),
        sort: item.sort,
        name: &item.name,
        remark: parts
            .chain(item.explanation.as_ref().map(describe_explanation))
            .collect::<Vec<_>>()
            .join("; "),
    }
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

impl Unmanaged<'_> {
    fn count_items(&self, is_counted: impl Fn(&Item) -> bool) -> usize {
        self.surveys
            .iter()
            .flat_map(|(_, survey)| &survey.items)
            .filter(|item| is_counted(item))
            .count()
    }

    /// Returns whether a host has an item, or may hide one.
    pub(crate) fn has_findings(&self) -> bool {
        self.surveys
            .iter()
            .any(|(_, survey)| survey.reported().next().is_some() || !survey.gaps.is_empty())
    }

    fn lines(&self) -> BTreeMap<Line<'_>, Vec<&HostName>> {
        let mut lines = BTreeMap::<_, Vec<_>>::new();
        for (host, survey) in self.surveys {
            for item in survey
                .items
                .iter()
                .filter(|item| self.lists_all || item.explanation.is_none())
            {
                lines.entry(describe(item)).or_default().push(host);
            }
        }
        lines
    }

    fn notes_on(&self, survey: &Survey) -> Vec<String> {
        let mut notes: Vec<String> = survey.gaps.iter().map(|gap| format!("incomplete: {gap}")).collect();
        if !self.is_subtracted {
            let advice = "times may hide items; `--against-lab` compares it with a fresh host";
            notes.extend(survey.doubts.iter().map(|doubt| format!("{doubt}, so {advice}")));
        }
        let having = |explanation: Explanation| {
            survey
                .items
                .iter()
                .filter(move |item| item.explanation.as_ref() == Some(&explanation))
        };
        let mut users = BTreeSet::new();
        for item in having(Explanation::Installation).filter(|item| item.sort.is_access()) {
            let (first, last) = item.name.split_once('/').unwrap_or((&item.name, &item.name));
            users.insert(match item.sort {
                Sort::Sudo => &item.name,
                Sort::Membership => last,
                _ => first,
            });
        }
        if !users.is_empty() && !self.lists_all {
            notes.push(format!("access that came with the installation: {}", join_list(users)));
        }
        let orphans = having(Explanation::Orphan).count();
        notes.extend((orphans > 0).then(|| format!("{} of orphaned resources; see `orphans`", count(orphans, "item"))));
        notes.extend(
            (!survey.not_examined.is_empty()).then(|| format!("not examined: {}", survey.not_examined.join(", "))),
        );
        notes
    }

    fn notes(&self) -> Vec<(String, Vec<&HostName>)> {
        let notes = self
            .surveys
            .iter()
            .flat_map(|(host, survey)| self.notes_on(survey).into_iter().map(move |note| (host, note)));
        group_hosts(notes)
    }

    fn closing_notes(&self) -> Vec<String> {
        let unused = self
            .unused_rules
            .iter()
            .map(|rule| format!("the rule to ignore {} matches nothing; remove it", rule.items));
        let times = self.surveys.iter().map(|(_, survey)| survey.installed);
        let installed = times.max().filter(|_| !self.is_subtracted).map(|time| {
            let time = format_time(time.saturating_mul(1000));
            format!("changes up to {time} count as part of the installation; `--all` lists them")
        });
        unused
            .chain(installed)
            .chain([format!("not examined: {}", NEVER_EXAMINED.join(", "))])
            .collect()
    }

    fn summary(&self) -> String {
        let ignored = self.count_items(|item| matches!(item.explanation, Some(Explanation::Ignored(_))));
        let incomplete = self
            .surveys
            .iter()
            .filter(|(_, survey)| !survey.gaps.is_empty())
            .count();
        let mut text = format!(
            "{}: {}",
            count(self.surveys.len() + self.failures.len(), "host"),
            count(self.count_items(|item| item.explanation.is_none()), "item")
        );
        text.extend((ignored > 0).then(|| format!(", {ignored} ignored")));
        text.extend((incomplete > 0).then(|| format!("; {} incomplete", count(incomplete, "survey"))));
        text.extend(
            (!self.failures.is_empty()).then(|| format!("; {} without a survey", count(self.failures.len(), "host"))),
        );
        text
    }

    pub(crate) fn write_text(&self, out: &mut dyn Write, paint: Paint) -> io::Result<()> {
        let lines = self.lines().into_iter();
        let rows: Vec<_> = lines
            .map(|(line, hosts)| ([fold_names(hosts), label_of(line.sort), visible(line.name)], line))
            .collect();
        let width = |column: usize, limit| {
            rows.iter()
                .map(|(cells, _)| cells[column].chars().count())
                .filter(|width| *width <= limit)
                .max()
        };
        let [hosts_width, sort_width, name_width] = [(0, MAX_ALIGNED_WIDTH), (1, 20), (2, MAX_NAME_WIDTH)]
            .map(|(column, limit)| width(column, limit).unwrap_or(0));
        for ([hosts, sort, name], line) in &rows {
            let sort = format!("{sort:sort_width$}");
            let sort = match line {
                Line { is_explained: true, .. } => paint.dim(&sort),
                line if line.sort.is_access() => paint.red(&sort),
                _ => paint.yellow(&sort),
            };
            let text = format!(
                "{hosts:hosts_width$}  {sort}  {name:name_width$}  {}",
                visible(&line.remark)
            );
            writeln!(out, "{}", text.trim_end())?;
        }
        for (note, hosts) in self.notes() {
            writeln!(out, "{} {}: {}", paint.cyan("note:"), fold_names(hosts), visible(&note))?;
        }
        for note in self.closing_notes() {
            writeln!(out, "{} {}", paint.cyan("note:"), visible(&note))?;
        }
        writeln!(out, "{}", paint.bold(&format!("unmanaged: {}", self.summary())))
    }

    pub(crate) fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(
            out,
            "{}",
            json!({ "type": "started", "format": 1, "command": "unmanaged" })
        )?;
        for (host, survey) in self.surveys {
            let is_listed = |item: &&Item| self.lists_all || item.explanation.is_none();
            let items: Vec<Value> = survey.items.iter().filter(is_listed).map(item_to_json).collect();
            let not_examined: Vec<&str> = survey
                .not_examined
                .iter()
                .map(String::as_str)
                .chain(NEVER_EXAMINED)
                .collect();
            let object = json!({
                "type": "host_finished", "host": host, "result": "surveyed", "items": items, "not_examined": not_examined,
                "gaps": survey.gaps, "doubts": survey.doubts, "installed": survey.installed,
            });
            writeln!(out, "{object}")?;
        }
        for (host, error) in &self.failures {
            writeln!(
                out,
                "{}",
                json!({ "type": "host_finished", "host": host, "result": "failed", "error": error })
            )?;
        }
        let unused: Vec<String> = self.unused_rules.iter().map(|rule| rule.items.to_string()).collect();
        let totals = json!({
            "type": "finished", "hosts": self.surveys.len() + self.failures.len(), "unused_rules": unused,
            "items": self.count_items(|item| item.explanation.is_none()),
            "ignored": self.count_items(|item| matches!(item.explanation, Some(Explanation::Ignored(_)))),
        });
        writeln!(out, "{totals}")
    }

    pub(crate) fn write_html(&self, out: &mut dyn Write, stamp: &Stamp) -> io::Result<()> {
        let state = |survey: &Survey| match survey.reported().map(|item| item.sort).min() {
            Some(sort) if sort.is_access() => Tone::Failure.label("unmanaged access"),
            Some(_) => Tone::Change.label("unmanaged items"),
            None if !survey.gaps.is_empty() => Tone::Unknown.label("incomplete"),
            None => Tone::Good.label("nothing found"),
        };
        let hosts = self.surveys.iter().map(|(host, survey)| (host, state(survey)));
        let failed = self
            .failures
            .iter()
            .map(|(host, _)| (*host, Tone::Missing.label("no survey")));
        let items = self.lines().into_iter().map(|(line, hosts)| {
            let (section, tone) = match line.sort {
                _ if line.is_explained => ("Ignored or explained", Tone::Neutral),
                sort if sort.is_access() => ("Accounts, keys and sudo", Tone::Failure),
                _ => ("Other items", Tone::Change),
            };
            PageEntry {
                section,
                heading: format!("{}  {}", line.name, line.remark),
                tags: vec![tone.label(label_of(line.sort))],
                hosts,
                ..PageEntry::default()
            }
        });
        let problems = group_hosts(self.failures.iter().map(|(host, error)| (*host, (*error).to_owned())));
        let messages = |section, all: Vec<(String, Vec<_>)>| {
            all.into_iter().map(move |(heading, hosts)| PageEntry {
                section,
                heading,
                hosts,
                ..PageEntry::default()
            })
        };
        let page = Page {
            title: format!("Unmanaged items of {}", self.cluster),
            summary: self.summary(),
            stamp: Some(stamp),
            notes: self.closing_notes(),
            hosts: hosts.chain(failed).collect(),
            entries: messages("Problems", problems)
                .chain(items)
                .chain(messages("Notes", self.notes()))
                .collect(),
            catalogs: &[],
            names: Detail::Full,
        };
        page.write_html(out)
    }

    /// Writes the metrics. `now` is in seconds since 1970. A host without a survey has no counts.
    pub(crate) fn write_metrics(&self, out: &mut dyn Write, now: u64) -> io::Result<()> {
        let cluster = self.cluster;
        let mut gauge = |name: &str, help: &str, samples: Vec<(&HostName, String, u64)>| {
            let name = format!("mesos_iac_unmanaged_{name}");
            writeln!(out, "# HELP {name} {help}\n# TYPE {name} gauge")?;
            samples.iter().try_for_each(|(host, more, value)| {
                writeln!(out, "{name}{{cluster=\"{cluster}\",host=\"{host}\"{more}}} {value}")
            })
        };
        let surveyed = self.surveys.iter().map(|(host, survey)| (host, survey.gaps.is_empty()));
        let hosts: Vec<_> = surveyed
            .chain(self.failures.iter().map(|(host, _)| (*host, false)))
            .collect();
        let times = hosts.iter().map(|(host, _)| (*host, String::new(), now));
        gauge(
            "timestamp_seconds",
            "Time of the last attempt to survey the host.",
            times.collect(),
        )?;
        let states = hosts
            .iter()
            .map(|(host, is_complete)| (*host, String::new(), u64::from(*is_complete)));
        gauge(
            "complete",
            "1 if the survey has succeeded within its limits.",
            states.collect(),
        )?;
        let counts = self.surveys.iter().flat_map(|(host, survey)| {
            Sort::ALL.map(|sort| {
                let number = survey.reported().filter(|item| item.sort == sort).count();
                (host, format!(",sort=\"{}\"", name_of(sort)), number as u64)
            })
        });
        gauge(
            "items",
            "Number of items that no resource covers and no rule ignores.",
            counts.collect(),
        )
    }
}

fn item_to_json(item: &Item) -> Value {
    let (ignored_by, explained_by) = match &item.explanation {
        Some(Explanation::Ignored(rule)) => (
            json!({ "rule": rule.items.to_string(), "reason": rule.reason }),
            Value::Null,
        ),
        other => (Value::Null, json!(other)),
    };
    json!({
        "sort": item.sort, "name": item.name, "change": item.change, "evidence": item.evidence, "certain": item.is_certain,
        "ignored_by": ignored_by, "explained_by": explained_by,
    })
}
