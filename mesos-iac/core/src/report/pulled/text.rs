//! Lists the hosts that pull as text, each host once.

use super::PullStatus;
use super::host::PullState;
use crate::report::groups::group_hosts;
use crate::report::results::HostMessage;
use crate::report::status::{Finding, MAX_ALIGNED_WIDTH, count_differences, list_findings, write_findings};
use crate::report::{Detail, Paint};
use crate::words::HostName;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, Write};

/// The output that hosts can have in common.
#[derive(PartialEq, Eq, Hash)]
struct Block<'s> {
    state: PullState,
    reason: Option<&'s str>,
    remarks: Vec<&'s HostMessage>,
    differences: Option<String>,
    findings: Vec<Finding>,
}

impl Block<'_> {
    /// Returns the state and the subjects of the remarks. Each topic has its own limit, so that none hides another.
    fn topic(&self) -> Vec<&'static str> {
        let subjects = self.remarks.iter().map(|remark| remark.subject);
        std::iter::once(self.state.describe().0).chain(subjects).collect()
    }

    fn color(&self, paint: Paint, text: &str) -> String {
        match self.state {
            PullState::Current if self.remarks.is_empty() && self.findings.is_empty() => paint.green(text),
            PullState::Current | PullState::Unknown | PullState::Paused => paint.cyan(text),
            PullState::Pending | PullState::Behind | PullState::Pushed => paint.yellow(text),
            PullState::Drifted | PullState::Unhealthy | PullState::Failed | PullState::Silent => paint.red(text),
        }
    }

    fn write(&self, out: &mut dyn Write, paint: Paint, verbose: bool) -> io::Result<()> {
        let detail = Detail::new(verbose);
        let title = match &self.differences {
            Some(differences) if self.state == PullState::Drifted => self.color(paint, differences),
            _ => self.color(paint, self.state.describe().0),
        };
        match self.reason {
            Some(reason) => writeln!(out, "{title}: {}", detail.quote(reason))?,
            None => writeln!(out, "{title}")?,
        }
        for remark in &self.remarks {
            writeln!(
                out,
                "    {}: {}",
                paint.cyan(remark.subject),
                detail.quote(&remark.text)
            )?;
        }
        write_findings(out, paint, &self.findings, verbose, detail)
    }
}

impl PullStatus {
    /// Writes each group of equal hosts, and then the hints. The worst state comes last, where a terminal still shows it.
    pub(super) fn write_hosts(&self, out: &mut dyn Write, paint: Paint, verbose: bool) -> io::Result<()> {
        let (detail, groups) = (Detail::new(verbose), self.group_blocks(verbose));
        let mut rows = Vec::new();
        for similar in groups.chunk_by(|(a, _), (b, _)| a.topic() == b.topic()) {
            let (listed, others) = detail.split_groups(similar);
            for (block, hosts) in listed {
                rows.push((detail.format_names(hosts.iter().copied()), block, true));
            }
            if let Some((block, _)) = others.first() {
                let hosts = others.iter().flat_map(|(_, hosts)| hosts.iter().copied());
                rows.push((detail.format_names(hosts), block, false));
            }
        }
        let widths = rows.iter().map(|(names, ..)| names.len());
        let width = widths.filter(|width| *width <= MAX_ALIGNED_WIDTH).max().unwrap_or(0);
        for (names, block, is_listed) in rows {
            write!(out, "{names:width$}  ")?;
            if is_listed {
                block.write(out, paint, verbose)?;
            } else {
                let topic = block.color(paint, &block.topic().join(", "));
                writeln!(out, "{topic}; `-v` lists the details")?;
            }
        }
        if !groups.is_empty() {
            writeln!(out)?;
        }
        self.write_hints(out, paint)
    }

    fn group_blocks(&self, verbose: bool) -> Vec<(Block<'_>, Vec<&HostName>)> {
        let plans: HashMap<_, _> = self.results.plans.iter().map(|(host, plan)| (host, plan)).collect();
        let mut messages = HashMap::<&HostName, Vec<&HostMessage>>::new();
        for (host, message) in &self.results.messages {
            messages.entry(host).or_default().push(message);
        }
        let mut groups = group_hosts(self.hosts.iter().map(|host| {
            let plan = plans.get(&host.host).copied();
            let mut remarks = messages.remove(&host.host).unwrap_or_default();
            remarks.retain(|message| Some(&message.text) != host.reason.as_ref());
            let block = Block {
                state: host.state,
                reason: host.reason.as_deref(),
                remarks,
                differences: plan.and_then(count_differences),
                findings: plan.map(|plan| list_findings(plan, verbose)).unwrap_or_default(),
            };
            (&host.host, block)
        }));
        groups.sort_by_cached_key(|(block, hosts)| (block.state.describe().1, block.topic(), Reverse(hosts.len())));
        groups
    }

    fn write_hints(&self, out: &mut dyn Write, paint: Paint) -> io::Result<()> {
        let mut hints = BTreeMap::<&str, BTreeSet<&str>>::new();
        for (_, message) in &self.results.messages {
            if let Some(hint) = message.hint.as_deref() {
                hints.entry(hint).or_default().insert(message.subject);
            }
        }
        for (hint, subjects) in hints {
            let subjects: Vec<_> = subjects.into_iter().collect();
            writeln!(out, "{} if {}, {hint}", paint.cyan("hint:"), subjects.join(" or "))?;
        }
        Ok(())
    }
}
