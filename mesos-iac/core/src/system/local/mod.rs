//! Reads and changes the host that the program runs on, without external tools where possible.
//!
//! [`Root`] resolves paths safely, and [`Files`] reads and changes files. Other modules work with dpkg's database,
//! apt-get, users and groups, systemd, and processes. [`LocalSystem`] combines them.

mod account_files;
mod account_tools;
mod accounts;
mod added_entries;
mod apt;
mod apt_cli;
mod apt_forecast;
mod apt_manager;
mod apt_marks;
mod apt_source;
mod apt_upgrades;
mod artifacts;
mod bus;
mod bus_message;
mod cache;
mod changeable;
mod convert;
mod core_dumps;
mod curl_stream;

mod dpkg;
mod dpkg_status;
mod errors;
mod facts;
mod files;
mod flush;
mod freshness;
mod guard;
mod hardware;
mod http;
mod idle;
mod interfaces;
pub(super) mod letter_case;
mod local_system;
mod package_manager;
mod postgres_reload;
#[cfg(test)]
pub(crate) mod prerequisites;
mod previous;
mod process;
mod proxies;
mod reading;
pub(crate) mod resolver;
mod root;
mod rpm;
mod run_cgroup;
mod scope;
mod selinux;
mod services_denied;
mod socket;
mod stop;
mod systemd;
mod temp_name;
pub(crate) mod trace;
mod trees;
pub(crate) mod unattended;
mod unflushed;
mod unit_details;
mod unit_failures;
mod unit_files;
mod unit_jobs;
mod unit_order;
mod unit_sources;
mod unit_watch;
mod verification_error;
mod walk;
mod write;
mod xattr;

pub(crate) use core_dumps::disable_core_dumps;
pub(crate) use curl_stream::stream_curl;
pub use dpkg_status::{PackageRecord, PackageState};
pub use files::{Durability, Files, Note, Ownership};
pub(crate) use freshness::outdate_answers;
pub use local_system::LocalSystem;
pub use root::Root;
pub(crate) use stop::obey_stops;
pub use write::{Draft, Verifier};

pub(super) use http::send_following_redirects;
pub(super) use socket::send_to_socket;

pub(crate) use hardware::read_all_facts;
