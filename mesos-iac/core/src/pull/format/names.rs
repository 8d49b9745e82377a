//! The names of the objects in a store.

use super::{DAY, Digest, Id};
use crate::words::HostName;

pub(crate) const HEAD: &str = "head";
pub(crate) const OBJECTS: &str = "objects/";
pub(crate) const RUNS: &str = "reports/runs/";
/// Copies of all heads.
#[cfg(feature = "controller")]
pub(crate) const LOG: &str = "log/";

/// Signatures that wait for a publisher to copy them into the head.
#[cfg(feature = "controller")]
pub(crate) const APPROVALS: &str = "approvals/";
/// An empty object for each removed key.
#[cfg(feature = "controller")]
pub(crate) const REMOVED: &str = "removed/";

pub(crate) fn key_list(number: u32) -> String {
    format!("keys/{number}")
}

pub(crate) fn object(digest: Digest) -> String {
    format!("{OBJECTS}{digest}")
}

/// Returns the prefix of the latest reports of a pool, or of the named hosts.
pub(crate) fn reports(pool: Option<&HostName>) -> String {
    pool.map_or_else(|| "reports/now/".to_owned(), |pool| format!("reports/pools/{pool}/"))
}

pub(crate) fn report(pool: Option<&HostName>, id: Id) -> String {
    format!("{}{id}", reports(pool))
}

/// Returns the prefix of the runs whose origin lies in the same day as `time`. Days are counted from 1970.
pub(crate) fn runs_of_day(time: u64) -> String {
    format!("{RUNS}{}/", time / DAY)
}

/// Returns the name of a run. Agents of the first generation add no tag.
pub(crate) fn run(time: u64, id: Id, number: u64, tag: Option<Id>) -> String {
    let tag = tag.map(|tag| format!("-{tag}")).unwrap_or_default();
    format!("{}{id}-{number}{tag}", runs_of_day(time))
}

#[cfg(feature = "controller")]
pub(crate) fn approval(proposal: Digest, approver: super::PublicKey) -> String {
    format!("{APPROVALS}{}-{}", proposal.shorten(), approver.row_id())
}
