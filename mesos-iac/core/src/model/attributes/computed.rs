//! Computes the defaults of attributes from other attributes.
//!
//! A [`HostView`] is `Copy`, so it cannot carry the chain of attributes that are being computed. The chain is in a
//! thread-local variable instead.

use crate::model::define::member_data::rejecting_member_data;
use crate::model::{AttributeValue, Code, HostView, Key, Problem, Problems, Result, Value};
use std::cell::RefCell;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// The computed default of an attribute on one host, for `explain`.
#[derive(Debug)]
#[cfg_attr(
    not(feature = "controller"),
    expect(dead_code, reason = "only `explain` reads the result")
)]
pub struct Computation {
    pub(crate) value: Result<Value>,
    /// The attributes that the computation has read directly.
    pub(crate) reads: Vec<&'static str>,
}

impl Computation {
    /// Computes the default of `key`, even if a scope sets the attribute.
    #[must_use]
    pub fn of<T: AttributeValue>(key: Key<T>, host: &HostView<'_>) -> Self {
        let compute = || {
            key.computed_default()
                .map_or_else(|| host.get(key), |compute| compute(host))
        };
        let (value, reads) = compute_default(host, key.name(), compute);
        let value = value.map(Value::new);
        Self { value, reads }
    }
}

type ComputeAny = dyn Fn(&HostView<'_>) -> Computation + Send + Sync + RefUnwindSafe;

/// A function that computes the default of an attribute of any type.
#[derive(Clone)]

pub(crate) struct Computer(pub(crate) Arc<ComputeAny>);

impl Computer {
    pub(in crate::model) fn new(
        compute: impl Fn(&HostView<'_>) -> Computation + Send + Sync + RefUnwindSafe + 'static,
    ) -> Self {
        Self(Arc::new(compute))
    }
}

impl fmt::Debug for Computer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Computer")
    }
}

/// An attribute whose default is being computed, with the attributes that the computation has read so far.
struct Frame {
    key: &'static str,
    reads: Vec<&'static str>,
}

thread_local! {
    static CHAIN: RefCell<Vec<Frame>> = const { RefCell::new(Vec::new()) };
}

/// Removes the last frame of the chain, also if the computation panics.
struct FrameGuard;

impl Drop for FrameGuard {
    fn drop(&mut self) {
        CHAIN.with_borrow_mut(Vec::pop);
    }
}

/// Records that the current computation, if there is one, reads an attribute.
pub(in crate::model) fn record_read(key: &'static str) {
    CHAIN.with_borrow_mut(|chain| {
        if let Some(frame) = chain.last_mut().filter(|frame| !frame.reads.contains(&key)) {
            frame.reads.push(key);
        }
    });
}

/// Computes the default of the attribute `key`. Also returns the attributes that `compute` has read directly.
pub(in crate::model) fn compute_default<T>(
    host: &HostView<'_>,
    key: &'static str,
    compute: impl FnOnce() -> Result<T>,
) -> (Result<T>, Vec<&'static str>) {
    let cycle = CHAIN.with_borrow(|chain| {
        let keys = chain.iter().map(|frame| frame.key);
        keys.skip_while(|other| *other != key).collect::<Vec<_>>()
    });
    if !cycle.is_empty() {
        return (Err(Problems::from(cycle_problem(host, &cycle)).into()), Vec::new());
    }
    CHAIN.with_borrow_mut(|chain| chain.push(Frame { key, reads: Vec::new() }));
    let _guard = FrameGuard;
    let result = rejecting_member_data(compute);
    let reads = CHAIN.with_borrow_mut(|chain| chain.last_mut().map(|frame| std::mem::take(&mut frame.reads)));
    (result, reads.unwrap_or_default())
}

fn cycle_problem(host: &HostView<'_>, cycle: &[&str]) -> Problem {
    let chain = [cycle, &cycle[..1]].concat().join(" → ");
    let problem = Problem::new(Code::Cycle, format!("the defaults of attributes form a cycle: {chain}"));
    let specs = cycle.iter().filter_map(|key| host.cluster().attributes().get(*key));
    let problem = specs.fold(problem, |problem, spec| problem.at("declared", spec.at.clone()));
    let hint = format!(
        "set one of these attributes, for example with `--set {}=VALUE`",
        cycle[0]
    );
    problem.on(host.label()).hint(hint)
}
