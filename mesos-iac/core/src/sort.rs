//! Sorts with one copy of the algorithm. Each call of `sort_by` would add about 7 kB to the agent.

use std::cmp::Ordering;

/// The replacements of `sort`, `sort_by` and `sort_by_key` in code that runs on hosts. Equal items keep their order.
pub trait OrderBy<T> {
    /// Sorts with a comparison.
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// Sorts in ascending order.
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }

    /// Sorts by a key, which is computed for each comparison.
    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.order_by(|one, two| key(one).cmp(&key(two)));
    }
}

impl<T> OrderBy<T> for [T] {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        for (one, two) in find_swaps(self.len(), &|one, two| compare(&self[one], &self[two])) {
            self.swap(one, two);
        }
    }
}

#[inline(never)]
fn find_swaps(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources: Vec<usize> = (0..length).collect();
    sources.sort_by(|one, two| compare(*one, *two));

    let mut swaps = Vec::new();
    for start in 0..length {
        let mut place = start;
        loop {
            let source = std::mem::replace(&mut sources[place], place);
            if source == start {
                break;
            }
            swaps.push((place, source));
            place = source;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn order_is_that_of_a_stable_sort(items: Vec<u8>) {
            let (mut own, mut expected) = (items.clone(), items);
            own.order_by_key(|item| item / 16);
            expected.sort_by_key(|item| item / 16);
            assert_eq!(own, expected);
        }
    }
}
