//! The pauses between the attempts of a request.

use std::time::{Duration, Instant};

const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(5);

pub(crate) struct Backoff {
    end: Instant,
    delay: Duration,
}

impl Backoff {
    /// Starts the time for which a request is repeated.
    pub(crate) fn new(patience: Duration) -> Self {
        Self {
            end: Instant::now() + patience.min(Duration::from_secs(u32::MAX.into())),
            delay: FIRST_DELAY,
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        Instant::now() >= self.end
    }

    #[cfg(feature = "controller")]
    pub(super) fn has_paused(&self) -> bool {
        self.delay > FIRST_DELAY
    }

    /// Sleeps twice as long as the last time. A random share keeps many clients from returning at the same moment.
    pub(crate) fn pause(&mut self) {
        let [share] = crate::random::bytes().unwrap_or([0]);
        let remaining = self.end.saturating_duration_since(Instant::now());
        std::thread::sleep(remaining.min(self.delay / 2 + self.delay * u32::from(share) / 512));
        self.delay = MAX_DELAY.min(2 * self.delay);
    }
}
