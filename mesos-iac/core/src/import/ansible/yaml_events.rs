//! Parses a YAML document into a list of events, and enforces the size limits.

use crate::import::source::{MAX_BYTES, MAX_DEPTH, MAX_VALUES, Source, check_limit, depth_error, error_at};
use crate::model::{Problem, catch_panic};
use crate::words::Location;
use libyaml_safer::{EventData, Mark, ScalarStyle};
use mesos_iac_jinja::yaml::{EventError, Events};
use std::collections::HashMap;

pub(super) struct Event {
    pub(super) kind: EventKind,
    /// A tag such as `!!str` or `!vault`. Empty if the node has no tag.
    pub(super) tag: String,
    pub(super) line: usize,
}

pub(super) enum EventKind {
    Scalar {
        text: String,
        is_plain: bool,
    },
    List,
    Map,
    /// The end of a list or a map.
    End,
    /// An alias. Holds the index of the event that defines the alias's anchor.
    Alias(usize),
}

/// Position and size of a YAML node. The position is the index of the node's first event. The size is counted in values
/// and in bytes, as if all aliases were expanded.
#[derive(Clone, Copy)]
struct NodeExtent {
    position: usize,
    values: usize,
    bytes: usize,
}

/// Parses a YAML document into events. Rejects the document if it would be too large with its aliases expanded. This
/// size is calculated without expanding the aliases, so a small file cannot exhaust memory.
pub(super) fn parse_events(source: &Source) -> Result<Vec<Event>, Problem> {
    let mut parser = Events::new(&source.text, MAX_DEPTH);
    let mut events = Vec::new();
    let mut anchors = HashMap::<String, NodeExtent>::new();
    let mut open = Vec::new();
    let (mut values, mut bytes) = (0, 0);
    let mut at = source.at(1);
    loop {
        let (data, line) = next_event(&mut parser, source, &at)?;
        at = source.at(line);
        let start = NodeExtent {
            position: events.len(),
            values,
            bytes,
        };
        let is_list = matches!(data, EventData::SequenceStart { .. });
        let (kind, tag, finished) = match data {
            EventData::Scalar {
                anchor,
                tag,
                value: text,
                style,
                ..
            } => {
                values += 1;
                bytes += text.len();
                let is_plain = style == ScalarStyle::Plain;
                (EventKind::Scalar { text, is_plain }, tag, Some((anchor, start)))
            }
            EventData::SequenceStart { anchor, tag, .. } | EventData::MappingStart { anchor, tag, .. } => {
                values += 1;
                open.push((anchor, start));
                (if is_list { EventKind::List } else { EventKind::Map }, tag, None)
            }
            EventData::SequenceEnd | EventData::MappingEnd => (EventKind::End, None, open.pop()),
            EventData::Alias { anchor } => {
                let extent = anchors.get(&anchor).ok_or_else(|| {
                    error_at(&at, "invalid alias: expected the anchor of a value that ends before it")
                        .hint("put text that starts with `*` in quotes")
                })?;
                values += extent.values;
                bytes += extent.bytes;
                (EventKind::Alias(extent.position), None, None)
            }
            EventData::DocumentStart { .. } if values > 0 => {
                return Err(error_at(&at, "too many YAML documents: expected one").hint("remove this `---`"));
            }
            EventData::StreamEnd => return Ok(events),
            _ => continue,
        };
        if let Some((Some(anchor), start)) = finished {
            let (values, bytes) = (values - start.values, bytes - start.bytes);
            anchors.insert(anchor, NodeExtent { values, bytes, ..start });
        }
        check_limit(values, MAX_VALUES, "values after expanding aliases", &at)?;
        check_limit(bytes, MAX_BYTES, "bytes after expanding aliases", &at)?;
        let tag = tag
            .map(|tag| tag.replace("tag:yaml.org,2002:", "!!"))
            .unwrap_or_default();
        events.push(Event { kind, tag, line });
    }
}

/// Returns the next YAML event and its line number. `previous` is the location of the preceding event, for error
/// messages.
fn next_event(parser: &mut Events<'_>, source: &Source, previous: &Location) -> Result<(EventData, usize), Problem> {
    let line = |mark: Mark| usize::try_from(mark.line + 1).unwrap_or(usize::MAX);
    let problem = |at: &Location, reason: &str| {
        error_at(at, format!("invalid YAML: {reason}"))
            .hint("indent with spaces, and put values with special characters in quotes")
    };
    // `Events` catches the panics of the parser, but only `catch_panic` keeps them from being printed.
    let result = catch_panic(|| parser.read()).unwrap_or(Err(EventError::TagWithoutValue));
    let event = result.map_err(|error| {
        let error = match error {
            EventError::Syntax(error) => error,
            EventError::TagWithoutValue => return problem(previous, "expected a value after each tag"),
            EventError::TooDeep { at, .. } => return depth_error(&source.at(line(at))),
        };
        // If the parser's error has no position, the cause is an invalid control character. In that case, report the
        // first line that contains a control character.
        let has_control = |text: &str| text.contains(|c: char| c.is_control() && c != '\t');
        let control_line = || source.text.lines().position(has_control).unwrap_or(0) + 1;
        let problem = problem(
            &source.at(error.problem_mark().map_or_else(control_line, line)),
            error.problem(),
        );
        match error.context().zip(error.context_mark()) {
            Some((context, mark)) => problem.at(context, source.at(line(mark))),
            None => problem,
        }
    })?;
    Ok((event.data, line(event.start_mark)))
}
