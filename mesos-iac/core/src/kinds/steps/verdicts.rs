//! Decides from the exit status and the output of a command whether it failed, and whether it changed something.

use crate::kinds::downloads::curl::format_error_suffix;
use crate::kinds::prelude::*;
use mesos_iac_jinja::compile_pattern;

/// Maximum size of each output stream that patterns search.
pub(super) const MAX_JUDGED_BYTES: usize = 16 << 20;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Verdicts {
    /// The accepted exit statuses. `None` accepts only 0.
    pub(super) statuses: Option<Vec<u8>>,
    /// Patterns that must not match.
    pub(super) failures: Vec<String>,
    /// Patterns that must match.
    pub(super) requirements: Vec<String>,
    /// Patterns, each with whether a change makes it match. A change must satisfy one of them.
    pub(super) changes: Vec<(String, bool)>,
}

impl Verdicts {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(super) const fn has_patterns(&self) -> bool {
        !(self.failures.is_empty() && self.requirements.is_empty() && self.changes.is_empty())
    }

    pub(super) fn validate(&self) -> std::result::Result<(), String> {
        if self.statuses.as_ref().is_some_and(Vec::is_empty) {
            return Err("`.accept_statuses(…)` requires at least one status".to_owned());
        }
        let mut patterns = self
            .failures
            .iter()
            .chain(&self.requirements)
            .chain(self.changes.iter().map(|(pattern, _)| pattern));
        patterns.try_for_each(|pattern| compile_pattern(pattern).map(drop))
    }

    pub(super) fn accepts(&self, ended: Ended) -> bool {
        self.statuses
            .as_deref()
            .unwrap_or(&[0])
            .iter()
            .any(|status| ended == Ended::Exit((*status).into()))
    }

    /// Returns whether the command changed something.
    ///
    /// # Errors
    /// The output shows a failure.
    pub(super) fn judge(&self, output: &Output, system: &dyn ReadSystem) -> std::result::Result<bool, String> {
        if self.has_patterns() && output.stdout.len().max(output.stderr.len()) > MAX_JUDGED_BYTES {
            return Err("its output is too long for patterns: expected at most 16 MiB; make it print less".to_owned());
        }
        let streams = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        // Secrets are hidden before the text is cut, because a part of a secret would not be recognized.
        let text = streams.join("\n");
        let quoted = || {
            let hidden = system.redacted(text.clone());
            let lines: Vec<&str> = hidden.lines().filter(|line| !line.trim().is_empty()).collect();
            format_error_suffix(&lines[lines.len().saturating_sub(3)..].join(" "), system)
        };
        let matches = |pattern: &str| {
            let regex = compile_pattern(&format!("(?m){pattern}"))?;
            // An empty stream counts only if the command printed nothing at all.
            let mut streams = streams.iter().filter(|stream| !stream.is_empty() || text == "\n");
            streams.try_fold(false, |found, stream| {
                Ok::<_, String>(
                    found
                        || regex
                            .is_match(stream.trim_end_matches('\n'))
                            .map_err(|error| error.to_string())?,
                )
            })
        };
        for (patterns, is_wanted, verb) in [(&self.failures, false, "matches"), (&self.requirements, true, "lacks")] {
            for pattern in patterns {
                if matches(pattern)? != is_wanted {
                    return Err(format!("its output {verb} {pattern:?}{}", quoted()));
                }
            }
        }
        self.changes
            .iter()
            .try_fold(self.changes.is_empty(), |is_change, (pattern, is_wanted)| {
                Ok(is_change || matches(pattern)? == *is_wanted)
            })
    }
}
