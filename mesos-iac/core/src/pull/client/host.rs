//! The clock, the programs and the network of a host. Tests replace them with a fake.

use super::Result;
use super::directory::create_directory;
use super::watchdog::keep_alive;
use crate::agent::Machinery;
use crate::pull::format::ObjectKind;
use crate::pull::store::{Address, Login, Store, StoreError, connect_host};
use crate::system::local::unattended::run_program;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

/// Time limit for connecting to the store, and for each stall.
pub(super) const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// Time after which a download counts as a hang.
pub(super) const DOWNLOAD_LIMIT: Duration = Duration::from_secs(60 * 60);

/// Directory in memory for the files of requests, so that a host with a full disk can still report.
pub(super) const VOLATILE_SCRATCH: &str = "/run/mesos-iac-pull";

pub(super) trait Host {
    fn machinery(&self) -> &dyn Machinery;
    fn now(&self) -> u64;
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
        })
    }

    fn run(&self, words: &[&str], input: &[u8], limit: Duration) -> Result<Vec<u8>> {
        Ok(keep_alive(limit, || run_program(words, input, limit))?)
    }
}

/// A store whose requests count as progress of the tick.
pub(super) struct Connection {
    pub(super) address: Address,
    pub(super) login: Option<Login>,
    pub(super) limit: Duration,
}

impl Connection {
    fn request<T>(&self, is_large: bool, send: impl FnOnce(&dyn Store) -> T) -> T {
        let scratch = Path::new(VOLATILE_SCRATCH);
        // If the request needs the directory, it reports the error.
        create_directory(scratch).ok();
        let store = connect_host(&self.address, self.login.as_ref(), scratch, self.limit);
        keep_alive(if is_large { DOWNLOAD_LIMIT } else { self.limit }, || send(&*store))
    }
}

impl Store for Connection {
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> std::result::Result<(), StoreError> {
        self.request(kind.max_bytes > ObjectKind::INDEX.max_bytes, |store| {
            store.download(name, kind, target)
        })
    }

    fn put(&self, name: &str, content: &[u8]) -> std::result::Result<(), StoreError> {
        self.request(false, |store| store.put(name, content))
    }
}
