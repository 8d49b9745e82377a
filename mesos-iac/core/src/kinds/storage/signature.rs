//! Identifies the content of a device.

use crate::kinds::prelude::*;

/// The output of `blkid` for a device or image file. The output identifies the content of the device, such as a file
/// system.
pub(super) struct Signature(String);

impl Signature {
    /// Reads the signature from the device itself, because the cache of `blkid` may be outdated.
    pub(super) fn read(system: &dyn ReadSystem, device: &str) -> Result<Self> {
        if !exists(system, device)? {
            return Err(missing_error("device", device));
        }
        let words = ["blkid", "-p", "-o", "export", device];
        let output = run_read_only(system, &words)?;
        // `blkid` exits with status 2 both for a device without a signature and for a device that it cannot read. It
        // writes to stderr only in the second case.
        if output.ended == Ended::Exit(2) && output.stderr.is_empty() {
            return Ok(Self(String::new()));
        }
        stdout_or_error(&words, output).map(Self)
    }

    /// Returns the value of a tag such as `TYPE` or `UUID`.
    pub(super) fn tag(&self, name: &str) -> Option<&str> {
        variable_value(&self.0, name)
    }

    /// Describes the content of the device, such as `ext4` or `a gpt partition table`. Returns `None` if `blkid`
    /// recognized no content.
    pub(super) fn describe_content(&self) -> Option<String> {
        let table = || self.tag("PTTYPE").map(|kind| format!("a {kind} partition table"));
        self.tag("TYPE").map(str::to_owned).or_else(table)
    }
}
