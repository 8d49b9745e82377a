//! The clock, the programs and the network of a host. Tests replace them with a fake.

use super::Result;
use super::connection::{Connection, REQUEST_LIMIT, abandon_after};
use super::watchdog::keep_alive;
use crate::agent::Machinery;
use crate::pull::store::{Address, Login, Store, clock, read_directory_time};
use crate::system::local::unattended::run_program;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) trait Host {
    fn machinery(&self) -> &dyn Machinery;
    /// Returns the time of the host, which is good only for intervals.
    fn now(&self) -> u64;
    /// Returns the seconds that the host is behind the store. A directory tells its time only if `may_write` is set.
    fn read_clock_offset(&self, address: &Address, may_write: bool) -> Option<i64>;
    fn machine_id(&self) -> Result<Option<String>>;
    fn boot_id(&self) -> String;
    fn connect(&self, address: &Address, login: Option<&Login>, limit: Duration) -> Box<dyn Store>;
    /// Runs a program that must succeed, and returns its output.
    fn run(&self, words: &[&str], input: &[u8], limit: Duration) -> Result<Vec<u8>>;

    fn systemctl(&self, arguments: &[&str]) -> Result<String> {
        let words = [&["systemctl", "--no-ask-password"][..], arguments].concat();
        Ok(String::from_utf8_lossy(&self.run(&words, b"", Duration::from_secs(120))?).into_owned())
    }
}

/// Returns the output of `uname -m`.
pub(super) fn architecture() -> String {
    rustix::system::uname().machine().to_string_lossy().into_owned()
}

pub(super) struct LocalHost<'m>(pub(super) &'m dyn Machinery);

impl Host for LocalHost<'_> {
    fn machinery(&self) -> &dyn Machinery {
        self.0
    }

    fn now(&self) -> u64 {
        crate::pull::now()
    }

    fn read_clock_offset(&self, address: &Address, may_write: bool) -> Option<i64> {
        if let (Address::Directory(root), true) = (address.clone(), may_write) {
            // The report shows whether the directory is writable.
            abandon_after(REQUEST_LIMIT, move || read_directory_time(&root)).ok();
        }
        clock::offset()
    }

    fn machine_id(&self) -> Result<Option<String>> {
        Ok(crate::agent::machine_id(&*self.0.system(BTreeMap::new())?))
    }

    fn boot_id(&self) -> String {
        std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
    }

    fn connect(&self, address: &Address, login: Option<&Login>, limit: Duration) -> Box<dyn Store> {
        Box::new(Connection {
            address: address.clone(),
            login: login.cloned(),
            limit,
            patience: limit / 10,
        })
    }

    fn run(&self, words: &[&str], input: &[u8], limit: Duration) -> Result<Vec<u8>> {
        Ok(keep_alive(limit, || run_program(words, input, limit))?)
    }
}
