//! Collects items into a `BTreeMap` or `BTreeSet` with little machine code.
//!
//! `Iterator::collect` sorts the items first, and compiles a whole sorting algorithm for each type of iterator. Hundreds
//! of such copies would enlarge the agent and slow down each build.

use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};

/// The replacement of `collect` for B-trees, also inside a `Result` or an `Option`.
pub trait CollectTree: Iterator + Sized {
    /// Inserts the items one by one. Of the entries with equal keys, a map keeps the first key and the last value.
    fn collect_tree<T: Tree<Self::Item>>(self) -> T {
        let mut tree = T::empty();
        for item in self {
            if !tree.add(item) {
                break;
            }
        }
        tree
    }
}

impl<I: Iterator> CollectTree for I {}

/// A result of [`CollectTree::collect_tree`].
pub trait Tree<Item> {
    /// Returns the result for no items.
    fn empty() -> Self;

    /// Adds an item, and returns whether more may follow.
    fn add(&mut self, item: Item) -> bool;
}

impl<K: Ord> Tree<K> for BTreeSet<K> {
    fn empty() -> Self {
        Self::new()
    }

    fn add(&mut self, item: K) -> bool {
        self.insert(item);
        true
    }
}

impl<K: Ord, V> Tree<(K, V)> for BTreeMap<K, V> {
    fn empty() -> Self {
        Self::new()
    }

    fn add(&mut self, (key, value): (K, V)) -> bool {
        self.insert(key, value);
        true
    }
}

impl Tree<(String, Json)> for Map<String, Json> {
    fn empty() -> Self {
        Self::new()
    }

    fn add(&mut self, (key, value): (String, Json)) -> bool {
        self.insert(key, value);
        true
    }
}

impl<Item, T: Tree<Item>, E> Tree<Result<Item, E>> for Result<T, E> {
    fn empty() -> Self {
        Ok(T::empty())
    }

    fn add(&mut self, item: Result<Item, E>) -> bool {
        match item {
            Ok(item) => self.as_mut().is_ok_and(|tree| tree.add(item)),
            Err(error) => {
                *self = Err(error);
                false
            }
        }
    }
}

impl<Item, T: Tree<Item>> Tree<Option<Item>> for Option<T> {
    fn empty() -> Self {
        Some(T::empty())
    }

    fn add(&mut self, item: Option<Item>) -> bool {
        let Some(item) = item else {
            *self = None;
            return false;
        };
        self.as_mut().is_some_and(|tree| tree.add(item))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    type Entry = (u8, u8);

    proptest! {
        #[test]
        fn result_and_unread_items_match_collect(items: Vec<Entry>) {
            let results = || items.iter().map(|&(key, value)| if value < 4 { Err(key) } else { Ok((key % 16, value)) });
            let (mut one, mut other) = (results(), results());
            let expected: Result<BTreeMap<u8, u8>, u8> = one.by_ref().collect();
            prop_assert_eq!(other.by_ref().collect_tree::<Result<BTreeMap<_, _>, _>>(), expected);
            prop_assert_eq!(one.len(), other.len());
            let expected: Option<BTreeSet<Entry>> = results().map(Result::ok).collect();
            prop_assert_eq!(results().map(Result::ok).collect_tree::<Option<BTreeSet<_>>>(), expected);
        }
    }
}
