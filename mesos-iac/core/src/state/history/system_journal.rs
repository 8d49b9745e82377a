//! Sends records to journald. Its native protocol is one datagram with a line `NAME=value` for each field.

use super::record::RunRecord;
use crate::sort::OrderBy as _;
use crate::words::visible;
use std::collections::BTreeMap;
use std::io;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

const SOCKET: &str = "/run/systemd/journal/socket";

/// Time for which a run waits if the queue of journald is full.
const TIMEOUT: Duration = Duration::from_millis(100);

/// Number of resources in an entry. journald drops entries with more than 1,024 fields.
const MAX_RESOURCES: usize = 500;

/// Size of an entry, well below the default buffer of a socket.
const MAX_BYTES: usize = 64 << 10;

pub(super) fn send(record: &RunRecord) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    socket.send_to(encode(record).as_bytes(), SOCKET).map(drop)
}

fn encode(record: &RunRecord) -> String {
    let mut entry = String::new();
    let mut add = |name: &str, value: &str| {
        // Escaped line breaks keep a value from adding fields.
        let line = format!("{name}={}\n", visible(value));
        if entry.len() + line.len() <= MAX_BYTES {
            entry.push_str(&line);
        }
    };
    let origin = &record.origin;
    add("MESSAGE", &summarize(record));
    add("SYSLOG_IDENTIFIER", "mesos-iac");
    add("PRIORITY", if record.result.is_problem() { "4" } else { "6" });
    add("MESOS_IAC_RUN", &origin.id);
    add("MESOS_IAC_CLUSTER", &record.cluster);
    add("MESOS_IAC_COMMAND", &origin.command);
    add("MESOS_IAC_PERSON", &origin.person);
    add("MESOS_IAC_RESULT", &record.result.name().replace(' ', "_"));
    if let Some(commit) = &origin.commit {
        add("MESOS_IAC_COMMIT", &commit.id);
        add("MESOS_IAC_DIRTY", &commit.is_dirty.to_string());
    }
    if let Some(note) = &origin.note {
        add("MESOS_IAC_NOTE", note);
    }
    if origin.overrides {
        add("MESOS_IAC_OVERRIDE", "true");
    }
    let mut changes: Vec<_> = record.changes.iter().collect();
    changes.order_by_key(|change| !change.action.is_refresh_or_failure());
    for change in changes.into_iter().take(MAX_RESOURCES) {
        add(
            &format!("MESOS_IAC_{}", change.action.name().to_ascii_uppercase()),
            &change.resource,
        );
    }
    entry
}

fn summarize(record: &RunRecord) -> String {
    let mut counts = BTreeMap::new();
    for change in &record.changes {
        *counts.entry(change.action).or_insert(0_usize) += 1;
    }
    let (origin, result) = (&record.origin, record.result.name());
    let mut parts = vec![format!(
        "{} {:.8} by {}: {result}",
        origin.command, origin.id, origin.person
    )];
    parts.extend(
        counts
            .iter()
            .map(|(action, count)| format!("{count} {}", action.name())),
    );
    parts.extend((record.omitted > 0).then(|| format!("{} more changes", record.omitted)));
    parts.extend(origin.commit.as_ref().map(ToString::to_string));
    parts.extend(origin.note.as_ref().map(|note| format!("note: {note}")));
    parts.join(", ")
}
