//! Decides how long an answer of systemd, or a scan of its unit files, can be reused.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Time for which an answer can be reused. Other programs can change the host at any time.
const MAX_AGE: Duration = Duration::from_secs(1);

static CHANGES: AtomicU64 = AtomicU64::new(0);

/// Outdates all answers, because this process has written a file or run a program.
pub(crate) fn outdate_answers() {
    CHANGES.fetch_add(1, Ordering::SeqCst);
}

/// Recent answers, by question.
#[derive(Debug)]
pub(super) struct RecentAnswers<T>(Mutex<HashMap<String, (u64, Instant, T)>>);

impl<T> Default for RecentAnswers<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> RecentAnswers<T> {
    /// Returns the stored answer if nothing has changed since it was asked for. Otherwise, calls `ask`.
    pub(super) fn get_or_ask<E>(&self, question: &str, ask: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let mut answers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (changes, now) = (CHANGES.load(Ordering::SeqCst), Instant::now());
        answers.retain(|_, (count, asked, _)| *count == changes && now.duration_since(*asked) < MAX_AGE);
        if let Some((.., answer)) = answers.get(question) {
            return Ok(answer.clone());
        }
        let answer = ask()?;
        answers.insert(question.to_owned(), (changes, now, answer.clone()));
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_outdates_an_answer() {
        let answers = RecentAnswers::default();
        assert_eq!(answers.get_or_ask("unit", || Ok::<_, ()>(1)), Ok(1));
        outdate_answers();
        assert_eq!(answers.get_or_ask("unit", || Ok::<_, ()>(2)), Ok(2));
    }
}
