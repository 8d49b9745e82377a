//! The content of a report about many hosts, apart from its format. All texts are plain: the writers escape them.

use super::detail::Detail;
use super::history::format_time;
use crate::model::Catalog;
use crate::plan::Stamp;
use crate::words::{HostName, ResourceId};
use serde::Serialize;

/// A report about many hosts.
#[derive(Default)]
pub(crate) struct Page<'p> {
    pub(crate) title: String,
    /// One line below the title.
    pub(crate) summary: String,
    pub(crate) stamp: Option<&'p Stamp>,
    pub(crate) notes: Vec<String>,
    /// All hosts, each with its state.
    pub(crate) hosts: Vec<(&'p HostName, Label)>,
    pub(crate) entries: Vec<PageEntry<'p>>,
    /// Catalogs of the hosts that get a resource graph. The page contains only their IDs and edges.
    pub(crate) catalogs: &'p [&'p Catalog],
    /// Detail of the host names beside each entry.
    pub(crate) names: Detail,
}

/// A change, an event or a message that is equal on some hosts.
#[derive(Default)]
pub(crate) struct PageEntry<'p> {
    /// Heading above the neighboring entries that have the same section.
    pub(crate) section: &'p str,
    pub(crate) heading: String,
    /// Labels by which readers can filter. The most severe one colors the entry.
    pub(crate) tags: Vec<Label>,
    pub(crate) hosts: Vec<&'p HostName>,
    /// Details. Diffs have the format of [`change_text`](crate::plan::change_text).
    pub(crate) lines: Vec<String>,
    /// Resource that the graphs of the hosts highlight.
    pub(crate) resource: Option<ResourceId>,
}

/// The state of a host, or a tag of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Label {
    pub(crate) text: String,
    pub(crate) tone: Tone,
}

/// The color and symbol of a label, from harmless to severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Tone {
    Good,
    Neutral,
    Unknown,
    Change,
    Refresh,
    Warning,
    Failure,
    Missing,
}

impl Tone {
    pub(crate) fn label(self, text: impl Into<String>) -> Label {
        Label {
            text: text.into(),
            tone: self,
        }
    }
}

impl Stamp {
    pub(super) fn describe(&self) -> String {
        let commit = self.commit.as_deref().unwrap_or("commit unknown");
        format!("As of {}, {commit}", format_time(self.time.saturating_mul(1000)))
    }
}

/// Returns each line, and whether it belongs to a diff. The marker of such a line is in the first column.
pub(super) fn unindent_lines(lines: &[String]) -> impl Iterator<Item = (&str, bool)> {
    let mut indent = None;
    lines.iter().map(move |line| {
        if let Some(rest) = indent.and_then(|indent: &str| line.strip_prefix(indent)) {
            return (rest, true);
        }
        let (spaces, rest) = line.split_at(line.len() - line.trim_start_matches(' ').len());
        indent = (!spaces.is_empty() && rest.starts_with("@@ ")).then_some(spaces);
        indent.map_or((line.as_str(), false), |_| (rest, true))
    })
}
