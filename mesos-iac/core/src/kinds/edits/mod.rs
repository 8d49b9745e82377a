//! Edits, which manage a part of a file.

mod block;
mod data_file;
mod document;
mod document_setting;
pub(super) mod edit;
mod hosts_entry;
mod ini_setting;
mod line;
mod replacement;
mod setting_set;
pub(super) mod text;
mod yaml_data;

pub use block::{BlockBuilder, block};
pub(super) use data_file::DataFormat;
#[cfg(feature = "controller")]
pub(crate) use document::Format as DocumentFormat;
#[cfg(feature = "controller")]
pub(crate) use document_setting::split_key;
pub use document_setting::{DocumentSettingBuilder, json_setting, yaml_setting};
pub use edit::Edit;
pub use hosts_entry::{HostsEntryBuilder, hosts_entry};
pub use ini_setting::{IniSettingBuilder, ini_setting};
pub use line::{LineBuilder, line};
pub use replacement::{ReplacementBuilder, replacement};
pub use setting_set::{SettingSet, ini_settings, json_settings, yaml_settings};
