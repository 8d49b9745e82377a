use crate::collect::CollectTree as _;
use crate::model::{Error, PathAttributes, Result};
use crate::sort::OrderBy as _;
use std::collections::BTreeMap;

/// Combines the properties of two declarations of a resource; see [`Converge::merged_with`](crate::model::Converge).
///
/// Each method takes the name of a property and its two values. It returns the merged value, and records the name if
/// the values conflict.
#[derive(Debug, Default)]
pub struct Merge {
    conflicts: Vec<String>,
}

impl Merge {
    /// Combines a property for which `None` means that the declaration accepts any value.
    pub fn either<T: PartialEq + Clone>(&mut self, name: &str, one: &Option<T>, two: &Option<T>) -> Option<T> {
        self.require(name, one.is_none() || two.is_none() || one == two);
        one.as_ref().or(two.as_ref()).cloned()
    }

    /// Combines a property that has no unset value, so both declarations must agree on it.
    pub fn equal<T: PartialEq + Clone>(&mut self, name: &str, one: &T, two: &T) -> T {
        self.require(name, one == two);
        one.clone()
    }

    /// Combines a requirement for which `false` means that the declaration accepts both states.
    pub const fn any(&mut self, _name: &str, one: &bool, two: &bool) -> bool {
        *one || *two
    }

    /// Combines a list whose items are independent facts. Do not use it for a list that means "exactly these".
    pub fn union<T: Ord + Clone>(&mut self, _name: &str, one: &[T], two: &[T]) -> Vec<T> {
        let mut all = [one, two].concat();
        all.order_by(T::cmp);
        all.dedup();
        all
    }

    /// Combines a map in which a missing key means that the declaration accepts any value.
    pub fn entries<K, V>(&mut self, name: &str, one: &BTreeMap<K, V>, two: &BTreeMap<K, V>) -> BTreeMap<K, V>
    where
        K: Ord + Clone,
        V: PartialEq + Clone,
    {
        let agrees = |(key, value)| two.get(key).is_none_or(|other| other == value);
        self.require(name, one.iter().all(agrees));
        one.clone().into_iter().chain(two.clone()).collect_tree()
    }

    /// Combines the mode, the owner and the group of a path.
    pub fn attributes(&mut self, _name: &str, one: &PathAttributes, two: &PathAttributes) -> PathAttributes {
        PathAttributes {
            mode: self.either("mode", &one.mode, &two.mode),
            owner: self.either("owner", &one.owner, &two.owner),
            group: self.either("group", &one.group, &two.group),
        }
    }

    fn require(&mut self, name: &str, is_consistent: bool) {
        if !is_consistent {
            self.conflicts.push(name.to_owned());
        }
    }

    /// Ends the merge.
    ///
    /// # Errors
    /// A property has two values. The message lists these properties.
    pub fn finish(self) -> Result<()> {
        match self.conflicts.is_empty() {
            true => Ok(()),
            false => Err(Error::message(self.conflicts.join(", "))),
        }
    }
}
