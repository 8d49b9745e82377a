use crate::model::{Error, Result};
use crate::words::HumanDuration;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A retry policy for a resource. Retries are counted separately for checking, changing and refreshing the resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Retry {
    /// The number of retries after the first attempt.
    pub times: u32,
    /// The pause before each retry.
    pub pause: HumanDuration,
}

impl Retry {
    /// The maximum number of retries and the maximum pause.
    const MAX: (u32, HumanDuration) = (1000, HumanDuration(Duration::from_secs(3600)));

    /// Rejects values above [`Retry::MAX`]. Also rejects a pause with a fraction of a millisecond, because
    /// serialization would round it.
    pub(in crate::model) fn validate(self) -> Result<()> {
        let (max_times, max_pause) = Self::MAX;
        if self.times > max_times || self.pause > max_pause {
            return Err(Error::message(format!(
                "invalid retry of {} times with a pause of {}: expected at most \
                 {max_times} times and a pause of at most {max_pause}",
                self.times, self.pause
            )));
        }
        if !self.pause.0.subsec_nanos().is_multiple_of(1_000_000) {
            return Err(Error::message(format!(
                "invalid retry pause {}: expected whole milliseconds",
                self.pause
            )));
        }
        Ok(())
    }

    /// Combines two policies into one that has the higher number of retries and the longer pause.
    #[must_use]
    pub fn or_longer(self, other: Self) -> Self {
        Self {
            times: self.times.max(other.times),
            pause: self.pause.max(other.pause),
        }
    }
}
