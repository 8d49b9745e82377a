//! Prints the progress of a rollout.

use crate::cli::args::Format;
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::pull::publisher::{Event, Summary};
use crate::pull::store::Traffic;
use crate::report::Detail;
use crate::words::{abridge_names, visible};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{self, Write as _};

/// Number of distinct failures, of distinct changes, and of resources in each change that are shown without `-v`.
const MAX_LISTED: usize = 20;

/// Returns a text such as `release 4 and release 6`.
pub(super) fn name_releases(numbers: &BTreeSet<u64>) -> String {
    let names: Vec<_> = numbers.iter().map(|number| format!("release {number}")).collect();
    names.join(" and ")
}

pub(super) struct Output<'e> {
    terminal: OutputSettings<'e>,
    command: &'static str,
    changes: usize,
    failures: usize,
    /// True if the rollout does not bring the newest release, whose number would mislead.
    continues_due_releases: bool,
    /// First write error, which must not stop a rollout.
    error: Option<io::Error>,
}

impl<'e> Output<'e> {
    pub(super) fn new(terminal: OutputSettings<'e>, command: &'static str) -> Self {
        let mut output = Self {
            terminal,
            command,
            changes: 0,
            failures: 0,
            continues_due_releases: false,
            error: None,
        };
        if terminal.format == Format::Json {
            output.write_json(json!({ "event": "started", "format": 1, "command": command }));
        }
        output
    }

    pub(super) fn print(&mut self, event: &Event) {
        if self.terminal.format == Format::Json {
            return self.write_json(json!(event));
        }
        let line = match event {
            Event::Warning { message } => {
                return Environment::print_to_stderr(&format!("warning: {}\n", visible(message)));
            }
            Event::Change { hosts, resources } => return self.print_change(&abridge_names(hosts), resources),
            Event::Pruning { hosts, resources } => {
                // A removal cannot be undone, so the list is never shortened.
                let lines = resources.iter().map(|resource| format!("  - {}", visible(resource)));
                let title = format!(
                    "prune on {}, except resources that existed before mesos-iac managed them:",
                    abridge_names(hosts)
                );
                [title].into_iter().chain(lines).collect::<Vec<_>>().join("\n")
            }
            Event::Note { hosts, message } => format!("note: {}: {}", abridge_names(hosts), visible(message)),
            Event::NotUndone { hosts, reason } => format!(
                "{} {}: {}",
                self.terminal.stdout_style().yellow("cannot undo on"),
                abridge_names(hosts),
                visible(reason)
            ),
            Event::Replacing { hosts, old, new } => visible(&format!("{}: from {old} to {new}", abridge_names(hosts))),
            Event::GoingBack { release, commit, hosts } => {
                let commit = commit.as_ref().map(|commit| format!(" ({commit})")).unwrap_or_default();
                visible(&format!(
                    "going back to release {release}{commit} on {}",
                    abridge_names(hosts)
                ))
            }
            Event::Soaking { wave, time } => format!("  wave {wave} must stay healthy for {time}"),
            Event::Planning { hosts } => format!("planning over SSH: {}", abridge_names(hosts)),
            Event::WavePlanned { wave, hosts } => format!("wave {wave} would change {}", abridge_names(hosts)),
            Event::DueReleasesContinued { releases } => {
                self.continues_due_releases = true;
                format!("continuing {}", name_releases(releases))
            }
            Event::ReleaseStored { .. } | Event::ReleaseContinued { .. } if self.continues_due_releases => return,
            Event::ReleaseStored { release } if self.command == "promote" => format!("promoting release {release}"),
            Event::ReleaseStored { release } => format!("stored release {release}"),
            Event::ReleaseContinued { release } => match self.command {
                "publish" => format!("the definition equals the unfinished release {release}"),
                _ => format!("continuing release {release}"),
            },
            Event::RollCall { hosts, timeout } => format!(
                "roll call: waiting up to {timeout} for {hosts} host{}",
                if *hosts == 1 { "" } else { "s" }
            ),
            Event::StageRollCall { hosts, timeout } => format!(
                "roll call of the earlier stages: waiting up to {timeout} for {hosts} host{}",
                if *hosts == 1 { "" } else { "s" }
            ),
            Event::WaveOpened { wave, hosts } => format!("wave {wave}: {}", abridge_names(hosts)),
            Event::Waiting { reason, hosts } if hosts.is_empty() => format!("  waiting for {reason}"),
            Event::Waiting { reason, hosts } => format!("  waiting for {reason}: {}", abridge_names(hosts)),
            Event::HostsFailed { hosts, reason } => return self.print_failure(&abridge_names(hosts), reason),
            Event::HostsBehind { hosts, reason } => format!(
                "{} {}: {reason}",
                self.terminal.stdout_style().yellow("behind:"),
                abridge_names(hosts)
            ),
        };
        self.write(&line);
    }

    fn print_failure(&mut self, hosts: &str, reason: &str) {
        let (label, verbose) = (self.terminal.stdout_style().red("failed:"), self.terminal.verbose);
        if verbose || self.failures < MAX_LISTED {
            self.write(&format!("{label} {hosts}: {}", Detail::new(verbose).quote(reason)));
        } else if self.failures == MAX_LISTED {
            self.write("and more failures; see `status --from store -v`");
        }
        self.failures += 1;
    }

    fn print_change(&mut self, hosts: &str, resources: &[String]) {
        let limit = if self.terminal.verbose { usize::MAX } else { MAX_LISTED };
        if self.changes < limit {
            self.write(&format!("change on {hosts}:"));
            resources
                .iter()
                .take(limit)
                .for_each(|resource| self.write(&format!("  {}", visible(resource))));
            match resources.len() {
                0 => self.write("  ~ order of the resources"),
                count if count > limit => self.write(&format!("  and {} more, which `-v` lists", count - limit)),
                _ => {}
            }
        }
        if self.changes == limit {
            self.write("and more changes, which `-v` lists");
        }
        self.changes += 1;
    }

    pub(super) fn finish(mut self, summary: &Summary, traffic: Traffic, text: &str) -> Result<(), CliError> {
        match self.terminal.format {
            Format::Human => self.write(&format!("{}: {text}", self.command)),
            Format::Json => {
                let mut line = json!(summary);
                line["event"] = json!("summary");
                line["traffic"] = json!(traffic);
                self.write_json(line);
            }
        }
        let error = self.error.filter(|error| error.kind() != io::ErrorKind::BrokenPipe);
        error.map_or(Ok(()), |error| Err(error.into()))
    }

    fn write_json(&mut self, mut line: Value) {
        // Readers of `apply` select lines by this field.
        let name = line["event"].clone();
        line["type"] = name;
        self.write(&line.to_string());
    }

    fn write(&mut self, line: &str) {
        if self.error.is_none() {
            self.error = writeln!(io::stdout(), "{line}").err();
        }
    }
}
