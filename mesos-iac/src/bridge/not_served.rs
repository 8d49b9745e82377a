use mesos_iac_core::internal::visible;
use std::fmt;

/// Maximum length of an app name. Longer names in a [`NotServed`] report are truncated.
pub(super) const MAX_NAME_CHARS: usize = 200;

/// Maximum number of entries that a [`NotServed`] report stores and prints. Without a limit, a Marathon user could
/// create so many invalid apps that the report fills the host's memory or systemd journal.
const MAX_ENTRIES: usize = 50;

/// An app, port, task or label that the bridge left out of HAProxy's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    /// Name of the app, port, task or label, with control characters escaped.
    pub what: String,
    /// Reason why the bridge skipped this app, port, task or label.
    pub why: String,
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

/// Report of the apps, ports, tasks and labels that the bridge skipped. Contains the first 50 entries and the total
/// count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NotServed {
    entries: Vec<Skipped>,
    number: usize,
}

impl NotServed {
    pub(super) fn add(&mut self, name: impl fmt::Display, reason: impl fmt::Display) {
        self.number += 1;
        if self.entries.len() < MAX_ENTRIES {
            let name: String = name.to_string().chars().take(MAX_NAME_CHARS).collect();
            self.entries.push(Skipped {
                what: visible(&name),
                why: reason.to_string(),
            });
        }
    }

    pub(super) fn extend(&mut self, other: Self) {
        let free = MAX_ENTRIES.saturating_sub(self.entries.len());
        self.entries.extend(other.entries.into_iter().take(free));
        self.number += other.number;
    }

    /// Returns the first 50 skipped items, or all items if there are fewer.
    #[must_use]
    pub fn told(&self) -> &[Skipped] {
        &self.entries
    }

    /// Returns the total number of skipped items, including those beyond the first 50.
    #[must_use]
    pub const fn number(&self) -> usize {
        self.number
    }

    /// Returns whether the report is empty, which means that the bridge skipped nothing.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.number == 0
    }
}

impl fmt::Display for NotServed {
    /// Writes one line for each of the first 50 entries. If there are more entries, a final line gives their number.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for entry in &self.entries {
            writeln!(f, "not served: {entry}")?;
        }
        match self.number - self.entries.len() {
            0 => Ok(()),
            more => writeln!(f, "not served: {more} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_the_first_entries_and_counts_the_others() {
        let mut all = NotServed::default();
        (0..40).for_each(|number| all.add(number, "no port"));
        let mut more = NotServed::default();
        (0..40).for_each(|number| more.add(format!("é{number}\n"), "no port"));
        all.extend(more);
        assert_eq!((all.told().len(), all.number()), (50, 80));
        let text = all.to_string();
        assert!(text.starts_with("not served: 0: no port\n"), "{text}");
        assert!(text.ends_with("not served: 30 more\n"), "{text}");
        assert_eq!(text.lines().count(), 51);
        all.add("x".repeat(1000), "no port");
        assert_eq!(all.number(), 81);
    }
}
