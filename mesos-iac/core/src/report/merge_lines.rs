use crate::words::HostName;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Maximum time for which an output line is held back. The delay lets the line be merged with identical lines from
/// other hosts.
const MAX_DELAY: Duration = Duration::from_secs(15);

/// A report line, excluding the host name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Line {
    pub(super) label: String,
    pub(super) text: String,
    /// Indented lines that follow, such as a diff.
    pub(super) details: Vec<String>,
    /// True if the summary of a sandbox may replace the line.
    pub(super) is_routine: bool,
}

/// A line with all hosts that reported it.
#[derive(Debug)]
pub(super) struct MergedLine {
    pub(super) line: Line,
    pub(super) hosts: Vec<HostName>,
    /// Longest time that the reported work took on any of the hosts.
    pub(super) milliseconds: u64,
}

/// Collects the lines of all hosts, so that each distinct line is printed once.
#[derive(Debug, Default)]
pub(super) struct LineMerger {
    lines: Vec<MergedLine>,
    indexes: HashMap<Line, usize>,
    started: Option<Instant>,
}

impl LineMerger {
    pub(super) fn add(&mut self, host: &HostName, line: Line, milliseconds: u64) {
        self.started.get_or_insert_with(Instant::now);
        let index = *self.indexes.entry(line.clone()).or_insert_with(|| {
            self.lines.push(MergedLine {
                line,
                hosts: Vec::new(),
                milliseconds,
            });
            self.lines.len() - 1
        });
        let folded = &mut self.lines[index];
        folded.hosts.push(host.clone());
        folded.milliseconds = folded.milliseconds.max(milliseconds);
    }

    /// Returns whether the lines should be printed now, because the oldest one has waited for [`MAX_DELAY`].
    pub(super) fn is_due(&self) -> bool {
        self.started.is_some_and(|started| started.elapsed() >= MAX_DELAY)
    }

    /// Removes and returns all lines in the order in which they were first reported.
    pub(super) fn take(&mut self) -> Vec<MergedLine> {
        std::mem::take(self).lines
    }
}
