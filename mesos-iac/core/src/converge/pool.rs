use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Smallest number of items that is worth processing on several threads.
const MIN_ITEMS: usize = 8;

/// Time for which the calling thread works alone. For less work, more threads cost more than they save.
const TIME_ALONE: Duration = Duration::from_millis(5);

/// Applies `work` to each item on up to `workers` threads. Returns the results in the order of the items.
pub(super) fn map<T: Send, R: Send>(workers: NonZeroUsize, items: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    let workers = workers.get().min(items.len() / (MIN_ITEMS / 2)).max(1);
    if workers == 1 || items.len() < MIN_ITEMS {
        return items.into_iter().map(work).collect();
    }
    let slots: Vec<Mutex<(Option<T>, Option<R>)>> =
        items.into_iter().map(|item| Mutex::new((Some(item), None))).collect();
    let next = AtomicUsize::new(0);
    let process_next = || {
        let slot = slots.get(next.fetch_add(1, Ordering::Relaxed))?;
        // The lock is always free, because the counter gives each slot to one thread.
        let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
        slot.1 = slot.0.take().map(&work);
        Some(())
    };
    let started = Instant::now();
    while started.elapsed() < TIME_ALONE && process_next().is_some() {}
    let remaining = slots.len().saturating_sub(next.load(Ordering::Relaxed));
    std::thread::scope(|scope| {
        let process_all = || while process_next().is_some() {};
        for _ in 1..workers.min(remaining) {
            scope.spawn(process_all);
        }
        process_all();
    });
    let results = slots
        .into_iter()
        .map(|slot| slot.into_inner().unwrap_or_else(PoisonError::into_inner).1);
    results.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_results_in_the_order_of_the_items() {
        for (workers, count) in [(1, 100), (4, 100), (4, 3), (64, 9), (4, 0)] {
            let doubled = map(NonZeroUsize::new(workers).unwrap(), (0..count).collect(), |item| {
                item * 2
            });
            assert_eq!(doubled, (0..count).map(|item| item * 2).collect::<Vec<_>>());
        }
    }

    #[test]
    fn slow_work_is_shared_between_threads() {
        let (started, all_started) = (Mutex::new(0), std::sync::Condvar::new());
        let threads = map(NonZeroUsize::new(2).unwrap(), (0..8).collect(), |item| {
            match item {
                0 => std::thread::sleep(TIME_ALONE),
                // One thread cannot start both of these items.
                6 | 7 => {
                    let mut count = started.lock().unwrap();
                    *count += 1;
                    all_started.notify_all();
                    let limit = Duration::from_secs(30);
                    drop(all_started.wait_timeout_while(count, limit, |count| *count < 2));
                }
                _ => {}
            }
            std::thread::current().id()
        });
        assert_ne!(threads[6], threads[7]);
    }
}
