//! The source of events for all readers of YAML. It guards against the panics of the parser, and limits the depth.

use libyaml_safer::{Event, EventData, Mark, Parser};
use std::fmt;
use std::io::{Chain, Read as _};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The events of a YAML text.
#[doc(hidden)]
pub struct Events<'t> {
    parser: Parser<Chain<&'t [u8], &'static [u8]>>,
    text: &'t str,
    depth: usize,
    max_depth: usize,
}

/// A mistake in a YAML text. It never quotes the text.
#[doc(hidden)]
#[derive(Debug)]
pub enum EventError {
    Syntax(libyaml_safer::Error),
    TagWithoutValue,
    TooDeep { at: Mark, limit: usize },
}

impl fmt::Display for EventError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax(error) => {
                let line = error.problem_mark().map_or(1, |mark| mark.line + 1);
                write!(f, "invalid YAML in line {line}: {}", error.problem())
            }
            Self::TagWithoutValue => f.write_str("invalid YAML: expected a value after each tag"),
            Self::TooDeep { limit, .. } => write!(f, "invalid YAML: more than {limit} levels"),
        }
    }
}

impl<'t> Events<'t> {
    /// Starts reading a text in which at most `max_depth` lists and maps are nested.
    pub fn new(text: &'t str, max_depth: usize) -> Self {
        // The parser panics if the input ends inside a block scalar without a line break.
        let padding = if text.ends_with('\n') { "" } else { "\n" };
        let mut parser = Parser::new();
        parser.set_input(text.as_bytes().chain(padding.as_bytes()));
        Self {
            parser,
            text,
            depth: 0,
            max_depth,
        }
    }

    /// Returns the next event. Its marks can be one byte past the end of the text.
    ///
    /// # Errors
    /// The text is invalid, or nested too deeply.
    pub fn read(&mut self) -> Result<Event, EventError> {
        // The parser panics if a comma directly follows a tag, as in `[!a, b]`.
        let event = catch_unwind(AssertUnwindSafe(|| self.parser.parse()));
        let mut event = event
            .map_err(|_| EventError::TagWithoutValue)?
            .map_err(EventError::Syntax)?;
        let has_padding =
            event.end_mark.index > self.text.len() as u64 && !self.text.trim_end_matches(' ').ends_with('\n');
        match &mut event.data {
            EventData::Scalar { value, .. } if has_padding && value.ends_with('\n') => value.truncate(value.len() - 1),
            EventData::SequenceStart { .. } | EventData::MappingStart { .. } => self.depth += 1,
            EventData::SequenceEnd | EventData::MappingEnd => self.depth -= 1,
            _ => {}
        }
        match self.depth > self.max_depth {
            true => Err(EventError::TooDeep {
                at: event.start_mark,
                limit: self.max_depth,
            }),
            false => Ok(event),
        }
    }
}
