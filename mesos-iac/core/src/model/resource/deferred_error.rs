use crate::model::{Error, Result};

/// The error for the first invalid value passed to a builder. Builder methods return the builder, not a `Result`, so
/// the error is reported when the resource is built.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct DeferredError(Option<Error>);

impl DeferredError {
    /// Returns the value of `result`, or `None` if `result` is an error. Stores the error unless an earlier one is
    /// already stored.
    pub fn catch<T>(&mut self, result: Result<T, impl Into<Error>>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(error) => {
                self.0.get_or_insert(error.into());
                None
            }
        }
    }

    /// Fails if an error is stored.
    ///
    /// # Errors
    /// The stored error.
    pub fn check(self) -> Result<()> {
        self.0.map_or(Ok(()), Err)
    }
}
