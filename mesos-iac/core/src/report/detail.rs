//! Keeps the output about hosts that pull readable, however many hosts report and whatever they write.

use crate::words::{HostName, abridge_names, fold_names, visible};

const MAX_GROUPS: usize = 10;
const MAX_LINES: usize = 30;
const MAX_LINE_CHARACTERS: usize = 500;

/// The amount of output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Detail {
    #[default]
    Full,
    Brief,
}

impl Detail {
    pub(crate) fn new(verbose: bool) -> Self {
        if verbose { Self::Full } else { Self::Brief }
    }

    fn limit(self, brief: usize) -> usize {
        if self == Self::Brief { brief } else { usize::MAX }
    }

    /// Splits similar groups of hosts into those to list, and those to name in one line.
    pub(super) fn split_groups<T>(self, groups: &[T]) -> (&[T], &[T]) {
        groups.split_at(groups.len().min(self.limit(MAX_GROUPS)))
    }

    pub(crate) fn format_names<'h>(self, hosts: impl IntoIterator<Item = &'h HostName>) -> String {
        match self {
            Self::Full => fold_names(hosts),
            Self::Brief => abridge_names(&hosts.into_iter().cloned().collect::<Vec<_>>()),
        }
    }

    pub(super) fn cut_line(self, line: &str) -> String {
        cut_text(line, self.limit(MAX_LINE_CHARACTERS))
    }

    /// Returns the first lines, and one that counts the others.
    pub(super) fn cut_lines(self, mut lines: impl Iterator<Item = String>) -> Vec<String> {
        let first = lines.by_ref().take(self.limit(MAX_LINES));
        let mut shown: Vec<_> = first.map(|line| self.cut_line(&line)).collect();
        let rest = lines.count();
        shown.extend((rest > 0).then(|| format!("    more lines, which `-v` lists: {rest}")));
        shown
    }

    /// Escapes the message of a host, and marks its further lines so that they cannot pass for other output.
    pub(crate) fn quote(self, message: &str) -> String {
        self.cut_lines(message.lines().map(visible)).join("\n    | ")
    }
}

/// Replaces the characters beyond the limit with `…`.
pub(super) fn cut_text(text: &str, max_characters: usize) -> String {
    match text.char_indices().nth(max_characters) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brief_messages_are_cut_between_characters() {
        let line = "é".repeat(MAX_LINE_CHARACTERS);
        assert_eq!(Detail::Brief.quote(&line), line);
        assert_eq!(Detail::Brief.quote(&line.repeat(2)), format!("{line}…"));
        assert_eq!(Detail::Full.quote(&line.repeat(2)), line.repeat(2));
        assert!(Detail::Brief.quote(&"a\n".repeat(100)).ends_with("`-v` lists: 70"));
    }

    #[test]
    fn names_of_ten_thousand_members_fit_into_a_few_lines() {
        let names: Vec<_> = (0..10_000)
            .map(|index| HostName::new(&format!("workers.node-{index}.0a")).unwrap())
            .collect();
        let brief = Detail::Brief.format_names(&names);
        assert!(brief.len() < 320 && brief.ends_with(" more"), "{brief}");
        assert_eq!(Detail::Full.format_names(&names).split(',').count(), 10_000);
    }
}
