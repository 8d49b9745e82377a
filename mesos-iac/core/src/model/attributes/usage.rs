//! Records which attributes the roles read, and which results their conditions have.
//!
//! A [`HostView`](crate::HostView) is `Copy` and knows no role, so the record is in a thread-local variable.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// A read of an attribute. The role is empty for a lint or a scheduler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Read {
    pub(crate) attribute: Cow<'static, str>,
    pub(crate) role: &'static str,
}

/// The reads and conditions of a compilation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    /// The reads, by the index of the host that has the attribute.
    reads: BTreeMap<usize, Vec<Read>>,
    /// The role, the text and the result of each evaluated condition.
    pub(crate) conditions: BTreeSet<(&'static str, String, bool)>,
    /// The role and the ID of each system that a condition tests for.
    pub(crate) tested_systems: BTreeSet<(&'static str, String)>,
    pub(crate) hosts_with_false_conditions: BTreeSet<usize>,
    /// The roles that may read more: their code has failed, or may branch on a value.
    pub(crate) uncertain_roles: BTreeSet<&'static str>,
    role: &'static str,
    assumes_conditions: bool,
}

thread_local! {
    static USAGE: RefCell<Option<Usage>> = const { RefCell::new(None) };
}

impl Usage {
    /// Returns a record under which every condition holds. It finds the reads of code that is switched off.
    #[cfg(feature = "lint")]
    pub(crate) fn assuming_conditions() -> Self {
        Self {
            assumes_conditions: true,
            ..Self::default()
        }
    }

    /// Runs `work`, and records its usage here instead of in an enclosing record.
    pub(crate) fn record<T>(&mut self, work: impl FnOnce() -> T) -> T {
        struct Restore<'u>(&'u mut Usage, Option<Usage>);

        impl Drop for Restore<'_> {
            fn drop(&mut self) {
                *self.0 = USAGE.replace(self.1.take()).unwrap_or_default();
            }
        }

        let outer = USAGE.replace(Some(std::mem::take(self)));
        let _restore = Restore(self, outer);
        work()
    }

    pub(crate) fn extend(&mut self, other: Self) {
        for (host, reads) in other.reads {
            self.reads.entry(host).or_default().extend(reads);
        }
        self.conditions.extend(other.conditions);
        self.tested_systems.extend(other.tested_systems);
        self.hosts_with_false_conditions
            .extend(other.hosts_with_false_conditions);
        self.uncertain_roles.extend(other.uncertain_roles);
    }

    #[cfg(feature = "lint")]
    pub(crate) fn reads_on(&self, host: usize) -> &[Read] {
        self.reads.get(&host).map_or(&[], Vec::as_slice)
    }

    #[cfg(feature = "lint")]
    pub(crate) fn is_read(&self, host: usize, attribute: &str) -> bool {
        self.reads_on(host).iter().any(|read| read.attribute == attribute)
    }
}

fn update<T>(change: impl FnOnce(&mut Usage) -> T) -> Option<T> {
    USAGE.with_borrow_mut(|usage| usage.as_mut().map(change))
}

/// Runs `work`. Its usage counts only if `is_kept` accepts the result.
pub(in crate::model) fn record_if<T>(work: impl FnOnce() -> T, is_kept: impl FnOnce(&T) -> bool) -> T {
    let mut own = Usage {
        assumes_conditions: assumes_conditions(),
        ..Usage::default()
    };
    let result = own.record(work);

    if is_kept(&result) {
        update(|usage| usage.extend(own));
    }
    result
}

/// Runs work whose result is discarded, so that its reads do not count.
pub(in crate::model) fn without_record<T>(work: impl FnOnce() -> T) -> T {
    record_if(work, |_| false)
}

/// Runs the code of a role.
pub(in crate::model) fn as_role<T>(role: &'static str, work: impl FnOnce() -> T) -> T {
    let outer = update(|usage| std::mem::replace(&mut usage.role, role));
    let result = work();
    update(|usage| usage.role = outer.unwrap_or_default());
    result
}

pub(in crate::model) fn record_read(host: usize, attribute: Cow<'static, str>) {
    update(|usage| {
        let role = usage.role;
        let (read, known) = (Read { attribute, role }, usage.reads.entry(host).or_default());
        if !known.contains(&read) {
            known.push(read);
        }
    });
}

pub(super) fn record_condition(host: usize, text: String, holds: bool) {
    update(|usage| {
        usage.conditions.insert((usage.role, text, holds));
        usage.hosts_with_false_conditions.extend((!holds).then_some(host));
    });
}

pub(super) fn record_tested_system(id: &str) {
    update(|usage| usage.tested_systems.insert((usage.role, id.to_owned())));
}

pub(in crate::model) fn record_failure(role: &'static str) {
    update(|usage| usage.uncertain_roles.insert(role));
}

pub(in crate::model) fn record_hidden_branch() {
    update(|usage| usage.uncertain_roles.insert(usage.role));
}

pub(super) fn assumes_conditions() -> bool {
    update(|usage| usage.assumes_conditions) == Some(true)
}
