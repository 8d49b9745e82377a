use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Size of the stack of a main thread.
pub(crate) const STACK_BYTES: usize = 8 << 20;

/// Smallest number of items that is worth processing on several threads.
const MIN_PARALLEL_ITEMS: usize = 8;

/// Time for which the calling thread works alone before more threads start. For shorter work, starting threads costs
/// more time than it saves.
const WORKER_START_DELAY: Duration = Duration::from_millis(5);

/// The indices of the unprocessed items, as one range per worker.
///
/// Neighboring resources often need the cached output of the same program. If two workers checked them at once, one
/// would wait while the other runs the program. Separate ranges keep the workers far apart in the list.
struct WorkShares(Vec<Range<usize>>);

impl WorkShares {
    /// Gives all items to the first worker.
    fn new(workers: usize, items: usize) -> Self {
        let mut shares = vec![0..0; workers];
        shares[0] = 0..items;
        Self(shares)
    }

    /// Returns the next index for a worker. A worker whose range is empty first takes over the second half of the
    /// largest range.
    fn next(&mut self, worker: usize) -> Option<usize> {
        if self.0[worker].is_empty() {
            let largest = self.0.iter_mut().max_by_key(ExactSizeIterator::len)?;
            let half = largest.start + largest.len() / 2..largest.end;
            largest.end = half.start;
            self.0[worker] = half;
        }
        self.0[worker].next()
    }
}

/// Returns the number of workers for work that only computes.
#[cfg(feature = "lint")]
pub(crate) fn processors() -> NonZeroUsize {
    std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)
}

/// Produces the items on this thread, while another thread consumes them in their order.
pub(crate) fn consume_on_thread<T: Send>(mut items: impl Iterator<Item = T>, mut consume: impl FnMut(T) + Send) {
    const QUEUE_LENGTH: usize = 32;

    std::thread::scope(|scope| {
        let (sender, receiver) = std::sync::mpsc::sync_channel(QUEUE_LENGTH);
        let builder = std::thread::Builder::new().stack_size(STACK_BYTES);
        let Ok(consumer) = builder.spawn_scoped(scope, || receiver.into_iter().for_each(&mut consume)) else {
            return;
        };

        // Sending fails only after a panic of the consumer.
        let _has_panicked = items.any(move |item| sender.send(item).is_err());
        consumer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    // Items remain if no thread could start.
    items.for_each(consume);
}

/// Applies `work` to each item on up to `workers` threads. Returns the results in the order of the items.
pub(crate) fn map<T: Send, R: Send>(workers: NonZeroUsize, items: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    let workers = workers.get().min(items.len() / (MIN_PARALLEL_ITEMS / 2)).max(1);
    if workers == 1 || items.len() < MIN_PARALLEL_ITEMS {
        return items.into_iter().map(work).collect();
    }
    let slots: Vec<Mutex<(Option<T>, Option<R>)>> =
        items.into_iter().map(|item| Mutex::new((Some(item), None))).collect();
    let shares = Mutex::new(WorkShares::new(workers, slots.len()));
    let process_next = |worker| {
        let index = shares.lock().unwrap_or_else(PoisonError::into_inner).next(worker)?;
        // Locking never blocks, because only one worker gets each index.
        let mut slot = slots[index].lock().unwrap_or_else(PoisonError::into_inner);
        slot.1 = slot.0.take().map(&work);
        Some(())
    };
    let process_all = |worker| while process_next(worker).is_some() {};
    std::thread::scope(|scope| {
        let (working, finished) = channel::<()>();
        // A separate thread starts the other workers after `WORKER_START_DELAY`. The calling thread cannot do that,
        // because it may be busy with one slow item when the delay ends.
        scope.spawn(move || {
            if finished.recv_timeout(WORKER_START_DELAY) == Err(RecvTimeoutError::Timeout) {
                for worker in 2..workers {
                    scope.spawn(move || process_all(worker));
                }
                process_all(1);
            }
        });
        process_all(0);
        drop(working);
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
    fn idle_worker_takes_half_of_the_largest_share() {
        let mut shares = WorkShares::new(2, 6);
        let indices = [0, 1, 1, 1, 1, 0, 0, 1].map(|worker| shares.next(worker));
        assert_eq!(indices[..6], [0, 3, 4, 5, 2, 1].map(Some));
        assert_eq!(indices[6..], [None, None]);
    }

    #[test]
    fn slow_first_item_does_not_delay_the_others() {
        let (sender, receiver) = channel();
        let receiver = Mutex::new(receiver);
        let results = map(NonZeroUsize::new(2).unwrap(), (0..8).collect(), |item| match item {
            0 => receiver.lock().unwrap().recv_timeout(Duration::from_secs(60)).is_ok(),
            _ => sender.send(()).is_ok(),
        });
        assert_eq!(results, [true; 8]);
    }
}
