//! Runs many requests on a few threads.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

pub(super) const THREADS: usize = 32;

/// Returns the results of `work` in the order of `items`. After an error, no further item starts.
pub(crate) fn in_parallel<'i, I: Sync, T: Send, E: Send>(
    items: &'i [I],
    work: impl Fn(&'i I) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    let next = AtomicUsize::new(0);
    let run = || {
        let mut results = Vec::new();
        loop {
            let index = next.fetch_add(1, Relaxed);
            let Some(item) = items.get(index) else { return results };
            results.push((index, work(item).inspect_err(|_| next.store(items.len(), Relaxed))));
        }
    };
    let mut results = std::thread::scope(|scope| {
        // This thread works too, so a limit on threads only costs time.
        let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, run).ok();
        let threads: Vec<_> = (1..THREADS.min(items.len())).filter_map(spawn).collect();
        let mut results = run();
        for thread in threads {
            results.extend(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        results
    });
    results.sort_unstable_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
