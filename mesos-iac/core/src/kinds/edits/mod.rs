//! Edits, which manage a part of a file.

mod block;
pub(super) mod edit;
mod hosts_entry;
mod ini_setting;
mod line;
mod replacement;
pub(super) mod text;

pub use block::{BlockBuilder, block};
pub use edit::Edit;
pub use hosts_entry::{HostsEntryBuilder, hosts_entry};
pub use ini_setting::{IniSettingBuilder, ini_setting};
pub use line::{LineBuilder, line};
pub use replacement::{ReplacementBuilder, replacement};
