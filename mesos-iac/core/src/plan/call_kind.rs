use crate::model::{Error, Result, catch_panic};

/// Runs `work`, which calls the implementation of a resource kind. Converts a panic to an error, so that one resource
/// fails instead of the whole run.
pub(crate) fn call_kind_catching_panics<T>(action: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_panic(work).unwrap_or_else(|panicked| {
        Err(Error::message(format!(
            "{action}: the code of the resource kind {panicked}"
        )))
    })
}
