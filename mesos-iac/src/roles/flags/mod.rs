//! Typed flags of mesos-master, mesos-agent, Marathon and Chronos. The flags are validated against the version of each
//! program.
//!
//! The modules [`master`], [`agent`], [`marathon`] and [`chronos`] contain a typed constant for each flag. [`Flags`]
//! collects values, and [`Flags::checked`] reports all errors before any host is changed. The resulting
//! [`CheckedFlag`]s can be rendered as command-line arguments, flag files or environment variables.
//!
//! # Sources
//!
//! | program | versions whose sources the tables are based on |
//! |---|---|
//! | Mesos | all releases from 0.19.0 to 1.11.0, and the unreleased main branch as 1.12.0 |
//! | Marathon | 0.8.2, 0.15.3, 1.1.7, 1.4.13, 1.5.15, 1.8.244, 1.10.26, and the last commit as 1.12.0 |
//! | Chronos | the last commit |
//!
//! For a version that is not listed above, validation accepts the flags of the nearest older and the nearest newer
//! listed version. If only one of those two has a flag, the flag is marked as [`Basis::Likely`]. The lint
//! `unknown-release` reports Mesos versions that were never released or are older than 0.19.0.

mod builder;
mod check;
mod checked_flag;
mod choice;
mod facts;
mod form;
mod json_fields;
mod mesos_requirements;
mod mesos_values;
mod program;
mod quantities;
mod rules;
mod table;
mod value;

pub use builder::Flags;
pub(in crate::roles) use check::{ManualFlagError, check_manual_combination, check_manual_flag};
pub use checked_flag::{Basis, CheckedFlag, EnvironmentLine, FlagFile, FlagText};
pub use choice::{ImageBackend, Launcher, LoggingLevel, ReconfigurationPolicy, Recover, Registry, Sorter};
pub use facts::{Facts, Flag, Span, Spans};
pub use form::FormError;
pub(in crate::roles) use form::find_closest_word;
pub(in crate::roles) use mesos_values::{find_ignored_fields, json_items};
pub use program::{Agent, Chronos, Known, Marathon, Master, Program};
pub use quantities::{Bytes, MesosDuration, Percent, Rate};
pub use table::{agent, chronos, marathon, master};
pub use value::{FlagPath, FlagValue, Form, Json, List, Milliseconds, NameAndPassword, Seconds, UintList, Written};

use program::Dialect;

/// Returns the versions that the flag table of program `P` is based on, in ascending order.
pub(in crate::roles) fn known_versions<P: Program>() -> &'static [crate::roles::Version] {
    P::KNOWN.versions
}

/// Returns the names, versions, defaults and limits of every flag of a program.
pub fn facts<P: Program>() -> impl Iterator<Item = &'static Facts> {
    P::KNOWN.flags()
}
