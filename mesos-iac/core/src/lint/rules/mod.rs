//! The built-in lint rules, which apply to every cluster.

mod accounts;
mod attributes;
mod boot;
pub(crate) mod directories;
mod duplicates;
mod environments;
mod file_names;
mod imports;
mod package_managers;
mod permissions;
mod program_state;
mod readable_secrets;
mod repositories;
mod secrets;
mod selections;
mod ssh;
mod text;
mod triggers;
mod unit_settings;
mod units;
pub(super) mod unread;
pub(crate) mod variables;

pub use crate::model::warnings::{
    AMENDMENT_MISSES_HOST, DECIMAL_MODE, DEPRECATED_ATTRIBUTE, JOB_MISREAD, SUDO_PATTERN,
};
pub use accounts::ABSENT_ACCOUNT;
pub use attributes::{ATTRIBUTE_CLASH, TEMPLATE_IN_ATTRIBUTE};
pub use boot::LOST_AT_BOOT;
pub use directories::{DIRECTORY_AFTER_ITS_CONTENT, MISSING_DIRECTORY};
pub use duplicates::DEFINED_TWICE;
pub use environments::SPLIT_QUORUM;
pub use file_names::FILE_NAME_IGNORED;
pub use imports::{SUSPICIOUS_IMPORT, UNAPPLIED_IMPORT, UNDECIDED_IMPORT};
pub use package_managers::PACKAGE_MANAGER;
pub use permissions::{ACL_UNDONE, CRON_FILE_IGNORED, MODE_LOCKS_OUT, SCRIPT_NOT_EXECUTABLE, WORLD_WRITABLE};
pub use program_state::STATE_ENFORCED;
pub use readable_secrets::SECRET_READABLE;
pub use repositories::UNSIGNED_REPOSITORY;
pub use secrets::{DEFAULT_PASSWORD, PRIVATE_KEY_IN_DEFINITION};
pub use selections::SELECTION_MISSES_HOST;
pub use ssh::SSH_ROOT_LOGIN;
pub use text::{BROKEN_CONTINUATION, BYTE_ORDER_MARK, CRLF_LINES, JINJA_HEADER, TYPOGRAPHIC_DAMAGE};
pub use triggers::CONSTANT_TRIGGER;
pub use unit_settings::{UNIT_SETTING_IGNORED, UNIT_SETTING_UNKNOWN};
pub use units::{ENABLED_WITHOUT_INSTALL, RELOAD_UNSUPPORTED, RUNNING_ONE_SHOT, TIMER_NEVER_STARTS};
pub use unread::UNREAD_ATTRIBUTE;
pub use variables::{UNUSED_KEY, UNUSED_VARIABLE};

crate::lint_rule!([&AMENDMENT_MISSES_HOST]);
