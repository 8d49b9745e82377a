use mesos_iac::prelude::*;

/// Values that differ between hosts, and secrets.
#[derive(Attributes)]
pub struct Settings {
    /// For `/etc/wiki.conf`.
    wiki_workers: u32,
}
