use super::{Overview, Reporter, Tally};
use crate::converge::Event;
use crate::fleet::{FleetEvent, HostResult, Traffic};
use serde_json::{Value, json};
use std::io::{self, Write};

/// Version of the JSON output format. It increases when a field is removed or changes its meaning.
const FORMAT_VERSION: u32 = 1;

/// Prints a run in machine-readable form: one JSON object per line. The last object contains the totals.
///
/// The `result` field of a `host_finished` object is `converged`, `planned`, `refused`, `locked` (by another run),
/// `unreachable` or `stopped` (before the run reached the host). `converged` does not imply success: the `summary`
/// field shows whether anything failed.
pub struct JsonReporter<W> {
    out: W,
    command: &'static str,
    has_started: bool,
    overview: Overview,
}

impl<W: Write> JsonReporter<W> {
    /// Creates a reporter for a command, such as `plan`.
    pub const fn new(out: W, command: &'static str) -> Self {
        Self {
            out,
            command,
            has_started: false,
            overview: Overview::new(Vec::new(), None),
        }
    }

    pub(crate) fn with_overview(self, overview: Overview) -> Self {
        Self { overview, ..self }
    }

    /// Writes the header line with the format version, unless it was already written.
    pub(super) fn write_header_once(&mut self) -> io::Result<()> {
        if self.has_started {
            return Ok(());
        }
        self.has_started = true;
        let value = json!({ "type": "started", "format": FORMAT_VERSION, "command": self.command });
        self.write_line(&value)
    }

    pub(super) fn write_line(&mut self, value: &Value) -> io::Result<()> {
        serde_json::to_writer(&mut self.out, value)?;
        self.out.write_all(b"\n")
    }
}

impl<W: Write> Reporter for JsonReporter<W> {
    fn take(&mut self, event: &FleetEvent) -> io::Result<()> {
        self.write_header_once()?;
        self.overview.record(event);
        let value = match event {
            FleetEvent::HostStarted { host } => json!({ "type": "host_started", "host": host }),
            FleetEvent::AgentUploaded { host, bytes } => {
                json!({ "type": "agent_uploaded", "host": host, "bytes": bytes })
            }
            FleetEvent::HostWelcomed { host, facts } => {
                json!({ "type": "host_welcomed", "host": host, "facts": facts })
            }
            FleetEvent::HostAlive { host } => json!({ "type": "host_alive", "host": host }),
            FleetEvent::HostReplied { .. } => return Ok(()),
            FleetEvent::HostConfirmed { host } => json!({ "type": "host_confirmed", "host": host }),
            FleetEvent::Host {
                host,
                event: Event::TurnConfirmed { is_complete },
            } => json!({ "type": "turn_confirmed", "host": host, "is_complete": is_complete }),
            FleetEvent::Host { host, event } => {
                json!({ "type": "event", "host": host, "event": event_to_json_object(event) })
            }
            FleetEvent::HostFinished { host, result, traffic } => {
                let sent = json!({ "agent_bytes": traffic.program, "message_bytes": traffic.messages });
                match result {
                    HostResult::Converged(summary) => {
                        json!({ "type": "host_finished", "host": host, "result": "converged", "summary": summary, "sent": sent })
                    }
                    HostResult::Planned(plan) => {
                        json!({ "type": "host_finished", "host": host, "result": "planned", "plan": plan, "sent": sent })
                    }
                    HostResult::Failed(error) => json!({
                        "type": "host_finished",
                        "host": host,
                        "result": if error.is_unreachable() {
                            "unreachable"
                        } else if error.is_locked() {
                            "locked"
                        } else if error.is_stopped() {
                            "stopped"
                        } else {
                            "refused"
                        },
                        "error": format!("{error}"),
                        "details": error.details(),
                        "hint": error.hint(),
                        "sent": sent,
                    }),
                }
            }
        };
        self.write_line(&value)
    }

    fn finish(&mut self, tally: &Tally) -> io::Result<()> {
        self.write_header_once()?;
        // Destructure the tally, so that the compiler reports any new field that is not yet written to the JSON below.
        let Tally {
            hosts,
            hosts_changed,
            hosts_failed,
            hosts_stopped,
            hosts_unknown,
            hosts_damaged,
            hosts_locked,
            hosts_unreachable,
            changed,
            unchanged,
            out_of_bounds,
            unknown,
            failed,
            skipped,
            refreshes,
            pending,
            orphans,
            pruned,
            released,
            traffic,
        } = *tally;
        let Traffic { program, messages } = traffic;
        let mut value = json!({
            "type": "finished",
            "hosts": hosts,
            "hosts_changed": hosts_changed,
            "hosts_failed": hosts_failed,
            "hosts_stopped": hosts_stopped,
            "hosts_unknown": hosts_unknown,
            "hosts_damaged": hosts_damaged,
            "hosts_locked": hosts_locked,
            "hosts_unreachable": hosts_unreachable,
            "changed": changed,
            "unchanged": unchanged,
            "out_of_bounds": out_of_bounds,
            "unknown": unknown,
            "failed": failed,
            "skipped": skipped,
            "refreshes": refreshes,
            "pending": pending,
            "orphans": orphans,
            "removed": pruned,
            "released": released,
            "agent_bytes": program,
            "message_bytes": messages,
        });
        let (verdicts, states) = (&self.overview.verdicts, self.overview.states());
        if matches!(self.command, "plan" | "status" | "pending") && !states.is_empty() {
            value["states"] = json!(states);
            value["reasons"] = json!(verdicts.reasons());
            value["takeovers"] = json!(verdicts.count_takeovers());
        }
        self.overview.add_json_fields(&mut value);
        self.write_line(&value)?;
        self.out.flush()
    }
}

/// Serializes an event as a JSON object with one field, named after the event. serde writes an event without data as
/// the string `"name"`, so this function converts that to `{"name": {}}`.
fn event_to_json_object(event: &Event) -> Value {
    match json!(event) {
        Value::String(name) => json!({ name: {} }),
        object => object,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Refusal;
    use crate::fleet::HostError;
    use crate::state::StateError;
    use crate::words::HostName;

    #[test]
    fn distinguishes_locked_hosts_from_refusals() {
        let result = |error| {
            let mut out = Vec::new();
            let (host, result) = (HostName::new("web-0").unwrap(), HostResult::Failed(error));
            let event = FleetEvent::HostFinished {
                host,
                result,
                traffic: Traffic::default(),
            };
            JsonReporter::new(&mut out, "apply").take(&event).unwrap();
            let line = String::from_utf8(out).unwrap().lines().last().unwrap().to_owned();
            serde_json::from_str::<Value>(&line).unwrap()["result"].clone()
        };
        let refused = |error| HostError::Refused(Refusal::State(error));
        assert_eq!(result(refused(StateError::Locked(None))), "locked");
        assert_eq!(result(refused(StateError::Unconfirmed("anna".to_owned()))), "refused");
        assert_eq!(result(HostError::Lost("gone".to_owned())), "unreachable");
        assert_eq!(result(HostError::Stopped), "stopped");
    }

    #[test]
    fn last_line_contains_all_counts() {
        let tally = Tally {
            hosts: 3,
            pruned: 2,
            traffic: Traffic {
                program: 5,
                messages: 7,
            },
            ..Tally::default()
        };
        let mut out = Vec::new();
        JsonReporter::new(&mut out, "plan").finish(&tally).unwrap();
        let last = String::from_utf8(out).unwrap().lines().last().unwrap().to_owned();
        let expected = json!({
            "type": "finished", "hosts": 3, "hosts_changed": 0, "hosts_failed": 0, "hosts_stopped": 0, "hosts_unknown": 0,
            "hosts_damaged": 0, "hosts_locked": 0, "hosts_unreachable": 0, "changed": 0, "unchanged": 0, "out_of_bounds": 0,
            "unknown": 0, "failed": 0, "skipped": 0, "refreshes": 0, "pending": 0, "orphans": 0, "removed": 2, "released": 0,
            "agent_bytes": 5, "message_bytes": 7,
        });
        assert_eq!(serde_json::from_str::<Value>(&last).unwrap(), expected);
    }
}
