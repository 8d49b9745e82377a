//! Wire format of the requests that concern the history, or ask for a survey.
//!
//! Such a request is an additional field of the `Hello` message. Agents of all releases ignore unknown fields there, so
//! an older agent still serves the run, and a run needs no additional message.

#[cfg(feature = "controller")]
use super::{Frame, FrameError, Hello, encode};
use crate::converge::Event;
use crate::state::history::{HistoryDirectory, HistoryItem, HistoryQuery, RunOrigin};
use serde::{Deserialize, Serialize};
use std::path::Path;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum HistoryRequest {
    /// Records the run with this origin.
    Record(RunOrigin),
    /// Answers this query in a run with `Mode::Look`.
    Read(HistoryQuery),
    /// Surveys the host in a run with `Mode::Look`. The answer is an [`Event::Noted`] with the JSON of a `Result`.
    Survey(Box<crate::survey::item::SurveyRequest>),
}

/// A part of the answer to [`HistoryRequest::Read`], sent as JSON in an [`Event::Noted`].
#[derive(Serialize, Deserialize)]
pub(crate) enum HistoryAnswer {
    Item(HistoryItem),
    /// Distinguishes an empty history from an agent that has ignored the request.
    End,
}

#[cfg(feature = "controller")]
pub(crate) fn encode_hello(hello: &Hello, request: Option<&HistoryRequest>) -> Result<Vec<u8>, FrameError> {
    let mut json = serde_json::json!({ "Hello": hello });
    if let Some(request) = request {
        json["Hello"]["history"] = serde_json::json!(request);
    }
    encode(&Frame::Json(json.to_string().into_bytes()))
}

/// Returns the request in a `Hello` message, or `None` for other messages and unknown requests.
pub(super) fn find_in_hello(json: &[u8]) -> Option<HistoryRequest> {
    #[derive(Deserialize)]
    enum Message {
        Hello { history: HistoryRequest },
    }
    let Message::Hello { history } = serde_json::from_slice(json).ok()?;
    Some(history)
}

pub(super) fn answer(state: Option<&Path>, query: &HistoryQuery) -> impl Iterator<Item = Event> {
    let items = state.map(|state| HistoryDirectory::new(state, true).read(query));
    let answers = items
        .into_iter()
        .flatten()
        .map(HistoryAnswer::Item)
        .chain([HistoryAnswer::End]);
    answers.map(|answer| Event::Noted(serde_json::to_string(&answer).unwrap_or_default()))
}
