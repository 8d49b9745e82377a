//! A cache for data that many resource checks need, such as the user list of a database server.

use crate::model::{Layer, Probe, ReadSystem, Result, SystemError};
use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Storage for one answer. Threads that need the answer wait while the first thread computes it.
type AnswerSlot = Arc<OnceLock<Result<Arc<dyn Any + Send + Sync>>>>;

/// A cache of answers that resource checks share. The cache is cleared whenever the host may have changed.
#[doc(hidden)]
#[derive(Default)]
pub struct SharedAnswers {
    slots: Mutex<HashMap<(TypeId, String), AnswerSlot>>,
    /// True if a check has run a guard command that may have changed the host.
    may_be_stale: AtomicBool,
}

impl fmt::Debug for SharedAnswers {
    /// Omits the answers, which may contain hashes of passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedAnswers").finish_non_exhaustive()
    }
}

impl SharedAnswers {
    /// Wraps `system` so that all checks that use the wrapper share this cache. The host must not change while the
    /// wrapper exists.
    pub(crate) const fn wrap_system<'s>(&'s self, system: &'s dyn ReadSystem) -> CachingSystem<'s> {
        CachingSystem { system, answers: self }
    }

    /// Discards all answers.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Discards all answers if a check has run a guard that is not marked as read-only.
    pub(crate) fn clear_if_stale(&mut self) {
        if *self.may_be_stale.get_mut() {
            self.clear();
        }
    }

    fn slot_for<T: Any>(&self, key: &str) -> AnswerSlot {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(slots.entry((TypeId::of::<T>(), key.to_owned())).or_default())
    }
}

/// A wrapper around a system that gives resource checks a shared cache of answers.
pub(crate) struct CachingSystem<'s> {
    system: &'s dyn ReadSystem,
    answers: &'s SharedAnswers,
}

impl Layer for CachingSystem<'_> {
    fn underlying_system(&self) -> &dyn ReadSystem {
        self.system
    }

    fn answer_cache(&self, _: bool) -> Option<&SharedAnswers> {
        Some(self.answers)
    }

    fn check_probe_allowed(&self, probe: &Probe) -> Result<(), SystemError> {
        if !probe.read_only {
            self.answers.may_be_stale.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl dyn ReadSystem + '_ {
    /// Calls `ask`, which should run only read-only commands, and caches its result, even an error. Other resource
    /// checks with the same `key` and `T` reuse the result. The cache is cleared when the run changes the host or
    /// waits. Calls from outside a check are not cached.
    ///
    /// The key must contain everything that the result depends on, except for the state of the host.
    pub(crate) fn ask_once<T: Any + Send + Sync>(&self, key: &str, ask: impl FnOnce() -> Result<T>) -> Result<Arc<T>> {
        get_or_compute(self.shared_answers(true), key, ask)
    }

    /// Like `ask_once`, but `read` must only read files. A plan trusts this result even after earlier planned changes.
    /// It distrusts the result of `ask_once`, because any change may affect the output of a command.
    pub(crate) fn read_once<T: Any + Send + Sync>(
        &self,
        key: &str,
        read: impl FnOnce() -> Result<T>,
    ) -> Result<Arc<T>> {
        get_or_compute(self.shared_answers(false), key, read)
    }
}

fn get_or_compute<T: Any + Send + Sync>(
    answers: Option<&SharedAnswers>,
    key: &str,
    compute: impl FnOnce() -> Result<T>,
) -> Result<Arc<T>> {
    let Some(answers) = answers else {
        return compute().map(Arc::new);
    };
    let slot = answers.slot_for::<T>(key);
    let answer = slot.get_or_init(|| Ok(Arc::new(compute()?))).clone()?;
    let wrong_type = |_| crate::model::Error::message("invalid shared answer: expected the type of its key");
    answer.downcast().map_err(wrong_type)
}
