//! Runs many requests on a few threads.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

pub(super) const THREADS: usize = 32;

/// Returns the results of `work` in the order of `items`. After an error, no further item starts.
pub(crate) fn in_parallel<'i, I: Sync, T: Send, E: Send>(
    items: &'i [I],
    work: impl Fn(&'i I) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    let next = AtomicUsize::new(0);
    // A list for each thread would double the memory of the results.
    let slots = Mutex::new(items.iter().map(|_| None).collect::<Vec<_>>());
    let run = || {
        loop {
            let index = next.fetch_add(1, Relaxed);
            let Some(item) = items.get(index) else { return };
            let result = work(item).inspect_err(|_| next.store(items.len(), Relaxed));
            slots.lock().unwrap_or_else(PoisonError::into_inner)[index] = Some(result);
        }
    };

    std::thread::scope(|scope| {
        // This thread works too, so a limit on threads only costs time.
        let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, run).ok();
        let threads: Vec<_> = (1..THREADS.min(items.len())).filter_map(spawn).collect();
        run();
        for thread in threads {
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    });

    // Only the slots after an error are empty.
    let slots = slots.into_inner().unwrap_or_else(PoisonError::into_inner);
    slots.into_iter().map_while(|slot| slot).collect()
}
