//! The single thread on which all in-process SSH sessions run.

use std::any::Any;
use std::cell::Cell;
use std::thread;

use tokio::runtime::Builder;
use tokio::task::LocalSet;

use super::error::TransportError;

thread_local! {
    static IS_SSH_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// An error of [`run_on_ssh_thread`].
#[derive(Debug, thiserror::Error)]
pub enum SshThreadError {
    /// The thread or its runtime could not be created.
    #[error("cannot start the SSH thread: {0}")]
    Start(#[from] std::io::Error),
    /// The future that ran on the SSH thread panicked.
    #[error("the SSH thread panicked: {0}")]
    Panicked(String),
}

/// Runs a future on a new thread named `ssh`, and blocks until the future returns its value. The thread uses a
/// current-thread runtime and a `LocalSet`. Any sessions and tasks that remain at the end are dropped.
///
/// `make` creates the future on the new thread, so the future need not be `Send`. Both `make` and the future may borrow
/// from the caller. Within the future, use [`tokio::task::spawn_local`] to run one task per host. Anything that blocks
/// the SSH thread blocks all hosts, so use the runtime's blocking threads for DNS lookups and file reads.
///
/// # Errors
/// [`SshThreadError::Start`] if the thread or its runtime cannot be created, [`SshThreadError::Panicked`] if the future
/// panicked. A panic in a spawned task is returned as the `JoinError` of that task.
pub fn run_on_ssh_thread<F, Fut, T>(make: F) -> Result<T, SshThreadError>
where
    F: FnOnce() -> Fut + Send,
    Fut: Future<Output = T>,
    T: Send,
{
    thread::scope(|scope| {
        let ssh =
            thread::Builder::new()
                .name("ssh".to_owned())
                .spawn_scoped(scope, || -> Result<T, SshThreadError> {
                    IS_SSH_THREAD.set(true);
                    let runtime = Builder::new_current_thread().enable_all().build()?;
                    let value = LocalSet::new().block_on(&runtime, make());
                    // Shut down without waiting for the runtime's background threads, because one of them may be stuck
                    // in a DNS lookup.
                    runtime.shutdown_background();
                    Ok(value)
                })?;
        ssh.join()
            .unwrap_or_else(|panic| Err(SshThreadError::Panicked(panic_message(&*panic))))
    })
}

/// Returns an error if the current thread is not the SSH thread, because libssh2 must be used on a single thread.
pub(super) fn ensure_ssh_thread() -> Result<(), TransportError> {
    if IS_SSH_THREAD.get() {
        Ok(())
    } else {
        Err(TransportError::NotOnSshThread)
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no message".to_owned())
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;

    #[test]
    fn returns_the_value_of_the_future() {
        let input = String::from("borrowed");
        let (name, length) = run_on_ssh_thread(async || {
            let shared = Rc::new(input.len());
            let task = tokio::task::spawn_local(async move { *shared });
            let name = thread::current().name().map(str::to_owned);
            (name, task.await.unwrap())
        })
        .unwrap();
        assert_eq!(name.as_deref(), Some("ssh"));
        assert_eq!(length, 8);
    }

    #[test]
    fn panic_becomes_an_error() {
        let error = run_on_ssh_thread(async || panic!("on purpose")).unwrap_err();
        assert!(matches!(error, SshThreadError::Panicked(text) if text == "on purpose"));
        let error = run_on_ssh_thread(async || panic!("number {}", 7)).unwrap_err();
        assert!(matches!(error, SshThreadError::Panicked(text) if text == "number 7"));
    }

    #[test]
    fn does_not_wait_for_hanging_blocking_tasks() {
        const HANG: std::time::Duration = std::time::Duration::from_secs(120);
        let started = std::time::Instant::now();
        run_on_ssh_thread(async || {
            let hang = || thread::sleep(HANG);
            drop(tokio::task::spawn_blocking(hang));
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        })
        .unwrap();
        assert!(started.elapsed() < HANG);
    }

    #[test]
    fn rejects_other_threads() {
        assert!(matches!(ensure_ssh_thread(), Err(TransportError::NotOnSshThread)));
        run_on_ssh_thread(async || ensure_ssh_thread()).unwrap().unwrap();
    }
}
