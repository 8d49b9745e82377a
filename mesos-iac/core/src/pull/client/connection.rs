//! The requests of a host. They are repeated after a passing error, and end although a file server hangs.

use super::directory::create_directory;
use super::watchdog::keep_alive;
use crate::pull::format::ObjectKind;
use crate::pull::store::{Address, Backoff, Login, Store, StoreError, connect_host};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

/// Time limit for connecting to the store, and for each stall.
pub(super) const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// Time after which a download counts as a hang.
pub(super) const DOWNLOAD_LIMIT: Duration = Duration::from_secs(60 * 60);

/// Directory in memory for the files of requests, so that a host with a full disk can still report.
pub(super) const VOLATILE_SCRATCH: &str = "/run/mesos-iac-pull";

type Result<T> = std::result::Result<T, StoreError>;

/// A store whose requests count as progress of the tick.
pub(super) struct Connection {
    pub(super) address: Address,
    pub(super) login: Option<Login>,
    pub(super) limit: Duration,
    /// Time for which a request is repeated.
    pub(super) patience: Duration,
}

impl Connection {
    /// Downloads an object into a new target, so that a failed attempt leaves nothing in it.
    pub(super) fn fetch<W: Write + Send + 'static>(
        &self,
        name: &str,
        kind: ObjectKind,
        create: impl Fn() -> io::Result<W>,
    ) -> Result<W> {
        self.repeat(kind.max_bytes > ObjectKind::INDEX.max_bytes, |limit| {
            let mut target = create().map_err(|error| StoreError::Other(format!("cannot save {name}: {error}")))?;
            let name = name.to_owned();
            self.send(limit, move |store| {
                store.download(&name, kind, &mut target).map(|()| target)
            })
        })
    }

    fn repeat<T>(&self, is_large: bool, attempt: impl Fn(Duration) -> Result<T>) -> Result<T> {
        // A small request that has timed out is left to the next tick.
        let mut backoff = (!is_large).then(|| Backoff::new(self.patience));
        loop {
            let result = attempt(if is_large { DOWNLOAD_LIMIT } else { self.limit });
            let backoff = backoff.get_or_insert_with(|| Backoff::new(self.patience));
            match result {
                Err(StoreError::Unavailable(_)) if !backoff.has_ended() => backoff.pause(),
                result => return result,
            }
        }
    }

    fn send<T: Send + 'static>(
        &self,
        limit: Duration,
        request: impl FnOnce(&dyn Store) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let scratch = Path::new(VOLATILE_SCRATCH);
        // If the request needs the directory, it reports the error.
        create_directory(scratch).ok();
        let (address, login, stall) = (self.address.clone(), self.login.clone(), self.limit);
        let send = move || request(&*connect_host(&address, login.as_ref(), scratch, stall));
        match self.address {
            Address::Directory(_) => abandon_after(limit, send)?,
            // The command for a login has its own time limit, and so has each of two requests.
            _ => keep_alive(limit + 4 * stall, send),
        }
    }
}

/// Waits for `work` at most for `limit`. A call to a hard NFS mount can only be left behind.
pub(super) fn abandon_after<T: Send + 'static>(
    limit: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    let (sender, result) = std::sync::mpsc::channel();
    let started = std::thread::Builder::new().spawn(move || sender.send(work()).ok());
    started.map_err(|error| StoreError::Unavailable(format!("cannot start a request to the store: {error}")))?;
    keep_alive(limit, || result.recv_timeout(limit))
        .map_err(|_| StoreError::Unavailable("cannot reach the store: its file system has timed out".to_owned()))
}

impl Store for Connection {
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> Result<()> {
        let written = target.write_all(&self.get(name, kind)?);
        written.map_err(|error| StoreError::Other(format!("cannot save {name}: {error}")))
    }

    fn get(&self, name: &str, kind: ObjectKind) -> Result<Vec<u8>> {
        self.fetch(name, kind, || Ok(Vec::new()))
    }

    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.repeat(false, |limit| {
            let (name, content) = (name.to_owned(), content.to_vec());
            self.send(limit, move |store| store.put(&name, &content))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hanging_request_is_left_behind() {
        let (_open, never) = std::sync::mpsc::channel::<()>();
        let result = abandon_after(Duration::from_millis(10), move || never.recv());
        assert!(matches!(result, Err(StoreError::Unavailable(_))));
    }
}
