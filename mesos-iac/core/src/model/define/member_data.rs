//! Rejects the use of data that differs between the members of a pool.
//!
//! `HostView::name` cannot fail, and the engine of templates reduces errors to text. Both therefore record their use in
//! a thread-local variable, and the enclosing call fails. This also finds a name that is only compared or hashed.

use crate::model::{Code, Error, Problem, Problems, Result};
use crate::words::Location;
use std::cell::RefCell;

thread_local! {
    /// The uses in the innermost call of `rejecting_member_data`. `None` outside of such a call.
    static USES: RefCell<Option<Problems>> = const { RefCell::new(None) };
}

/// Data that the definition has for a named host, but not for a member of a pool.
#[derive(Clone, Copy)]
pub(in crate::model) enum MemberData {
    Name,
    Address,
    Facts,
}

impl MemberData {
    fn to_problem(self, at: Option<Location>) -> Problem {
        let (noun, hint) = match self {
            Self::Name => (
                "name",
                "read it on the member with `cx.observe(output_of([\"uname\", \"-n\"]))`, or use `cx.pool_name()`",
            ),
            Self::Address => (
                "address",
                "read it on the member with `cx.observe(…)`, or use named hosts",
            ),
            Self::Facts => (
                "saved facts",
                "set an attribute on the pool, or read the value on the member with `cx.observe(…)`",
            ),
        };
        let message = format!("cannot use the {noun} of a member: all members of a pool share one catalog");
        let problem = Problem::new(Code::InvalidInPool, message).hint(hint);
        match at {
            Some(at) => problem.at("used", at),
            None => problem,
        }
    }

    pub(in crate::model) fn to_error(self, at: Option<Location>) -> Error {
        Problems::from(self.to_problem(at)).into()
    }

    pub(in crate::model) fn record_use(self, at: Option<Location>) {
        USES.with_borrow_mut(|uses| {
            if let Some(uses) = uses {
                uses.push(self.to_problem(at));
            }
        });
    }
}

/// Restores the uses of the enclosing call, also after a panic.
struct OuterUses(Option<Problems>);

impl Drop for OuterUses {
    fn drop(&mut self) {
        USES.set(self.0.take());
    }
}

/// Runs `work`. If it records any use, returns these uses instead of its result.
pub(in crate::model) fn rejecting_member_data<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    let _outer = OuterUses(USES.replace(Some(Problems::new())));
    let result = work();
    USES.take().unwrap_or_default().into_result(result)?
}

/// Returns the error for a feature that only named hosts have.
pub(super) fn invalid_in_pool(message: impl Into<String>, at: Location, hint: &str) -> Error {
    Problems::from(Problem::new(Code::InvalidInPool, message).at("declared", at).hint(hint)).into()
}
