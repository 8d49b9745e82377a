//! Stores equal data of many hosts once.

use crate::words::HostName;
use std::collections::HashMap;
use std::hash::Hash;

/// Distinct values, numbered in the order of their first appearance.
pub(super) struct Pool<T>(HashMap<T, usize>);

impl<T> Default for Pool<T> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<T: Eq + Hash> Pool<T> {
    /// Adds a value unless the pool has it, and returns its index.
    pub(super) fn add(&mut self, value: T) -> usize {
        let next = self.0.len();
        *self.0.entry(value).or_insert(next)
    }

    pub(super) fn into_values(self) -> Vec<T> {
        let mut values: Vec<_> = self.0.into_iter().collect();
        values.sort_unstable_by_key(|(_, index)| *index);
        values.into_iter().map(|(value, _)| value).collect()
    }
}

/// Returns each distinct value once, with its hosts.
pub(super) fn group_hosts<'h, T: Eq + Hash>(
    values: impl IntoIterator<Item = (&'h HostName, T)>,
) -> Vec<(T, Vec<&'h HostName>)> {
    let (mut pool, mut groups) = (Pool::default(), Vec::<Vec<_>>::new());
    for (host, value) in values {
        match groups.get_mut(pool.add(value)) {
            Some(hosts) if hosts.last() == Some(&host) => {}
            Some(hosts) => hosts.push(host),
            None => groups.push(vec![host]),
        }
    }
    pool.into_values().into_iter().zip(groups).collect()
}
