//! Facts that `facts --save` stores in a file, and that definitions use as ordinary values.
//!
//! A compilation records which facts it reads. The catalog of their host gets these facts, and a run compares them with
//! the host before it does anything else.

#[cfg(feature = "testing")]
pub(crate) mod fake;
mod file;
mod used;
mod values;

pub(crate) use file::FactsFile;
pub(in crate::model) use used::InterfacePart;
pub(crate) use used::{UsedFacts, recording_used_facts};
pub(crate) use values::FactValues;
pub use values::{DefaultRoute, Disk, HostFacts, InterfaceAddress, MountedFilesystem, NetworkInterface, SelinuxState};
