//! Basic types that all other modules use: names, patterns, paths, modes, durations, secrets and source locations.
//!
//! This module depends only on the standard library and serde. It does not use the types of clusters or hosts.

mod abs_path;
mod arguments;
mod command_line;
pub(crate) mod date;
mod duration;
pub(crate) mod escape;
pub(crate) mod file_format;
mod fold;
pub(crate) mod glob;
mod host_pattern;
pub(crate) mod join_list;
mod location;
pub(crate) mod mode;
mod name;
pub(crate) mod program_state;
pub(crate) mod secret;
pub(crate) mod shell;
mod ssh_words;
mod system_names;
pub(crate) mod url;
mod value_ref;
pub(crate) mod weekly;

pub(crate) use abs_path::MAX_PATH_BYTES as LONGEST_PATH;
pub use abs_path::{AbsPath, PathError};
pub use arguments::{Text, Words};
pub use command_line::{CommandLine, CommandLineError};
pub use duration::{DurationError, HumanDuration};
#[cfg(feature = "controller")]
pub(crate) use escape::escape_each_line;
pub(crate) use escape::visible;
#[cfg(feature = "controller")]
pub(crate) use fold::abridge_names;
pub use fold::fold_names;
pub use host_pattern::{HostPattern, PatternError};
pub(crate) use join_list::join_list;
pub use location::Location;
pub use mode::{Mode, ModeError};
pub use name::{HostName, KindName, NameError, ResourceId};
pub use secret::{SECRET_FIELD, Secret, SecretSource, SecretSourceError, SecretText};
pub(crate) use ssh_words::{FORBIDDEN_IN_ADDRESSES, FORBIDDEN_IN_LOGINS, check_ssh_parameter};
pub(crate) use system_names::{
    check_account_name, check_new_account_name, check_package_name, check_package_version, check_rpm_name,
    check_rpm_version, check_unit_name,
};
pub use value_ref::ValueRef;

pub(crate) mod debian_version;
mod mode_change;
pub(crate) use mode_change::ModeChange;
