use super::error::HostError;
use super::event::HostResult;
use crate::converge::Control;
use crate::words::HostName;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tokio::sync::watch;

/// A handle to stop a run on many hosts. After a stop, hosts that have started do not begin another resource, and the
/// remaining hosts do not start.
#[derive(Debug, Clone)]
pub struct Stop {
    /// Stop handles of the sandboxes. Each sandbox has its own, so that it can stop without stopping the other
    /// sandboxes.
    controls: Arc<Mutex<Vec<Control>>>,
    /// Broadcasts `true` when the hosts must stop, either on request or after a failure.
    sender: watch::Sender<bool>,
    is_requested: Control,
    /// Supporting (unselected) hosts. A failure on these hosts does not stop the run.
    supporting: Arc<BTreeSet<HostName>>,
    pub(super) is_fail_fast: bool,
    first_failed: Arc<OnceLock<HostName>>,
}

impl Stop {
    /// Creates a handle with no stop requested.
    #[must_use]
    pub fn new() -> Self {
        Self {
            controls: Arc::default(),
            sender: watch::Sender::new(false),
            is_requested: Control::new(),
            supporting: Arc::default(),
            is_fail_fast: false,
            first_failed: Arc::default(),
        }
    }

    /// Enables fail-fast mode, in which the first failure on any host stops all hosts.
    #[must_use]
    pub fn fail_fast(mut self) -> Self {
        self.is_fail_fast = true;
        self
    }

    pub(crate) fn with_supporting_hosts(mut self, hosts: BTreeSet<HostName>) -> Self {
        self.supporting = Arc::new(hosts);
        self
    }

    /// Requests that the run stops on all hosts.
    pub fn request(&self) {
        self.is_requested.stop();
        self.stop_hosts();
    }

    fn stop_hosts(&self) {
        self.sender.send_replace(true);
        let controls = self.controls.lock().unwrap_or_else(PoisonError::into_inner);
        controls.iter().for_each(Control::stop);
    }

    /// Returns whether a stop was requested.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        self.is_requested.is_stopped()
    }

    /// Returns whether the hosts must stop, on request or after a failure.
    pub(super) fn is_stopping(&self) -> bool {
        *self.sender.borrow()
    }

    /// Records the result of a host. With `--fail-fast`, a failure stops all hosts, unless the failed host is in
    /// `supporting`.
    pub(super) fn record_host_result(&self, host: &HostName, result: &HostResult) {
        if self.is_fail_fast && result.is_failure() && !self.supporting.contains(host) {
            // Only the first failed host is reported as the reason for the stop. If another host has already failed,
            // `first_failed` keeps that host, and the error from `set` can be ignored.
            let _first = self.first_failed.set(host.clone());
            self.stop_hosts();
        }
    }

    /// Fails if the run has been stopped, in which case the caller must not start another host. The error gives the
    /// reason for the stop.
    pub(super) fn check_not_stopped(&self) -> Result<(), HostError> {
        if self.is_requested() {
            return Err(HostError::Stopped);
        }
        match self.first_failed.get() {
            Some(host) => Err(HostError::StoppedAfter(host.clone())),
            None => Ok(()),
        }
    }

    /// Returns a stop handle for one sandbox. Stopping the whole run also triggers this handle.
    #[must_use]
    pub(super) fn create_sandbox_control(&self) -> Control {
        let control = Control::new();
        let mut controls = self.controls.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_stopping() {
            control.stop();
        }
        controls.push(control.clone());
        control
    }

    /// Waits until the hosts must stop.
    pub(super) async fn wait_until_stopping(&self) {
        let mut receiver = self.sender.subscribe();
        // `wait_for` fails only if the sender is dropped. That cannot happen here, because `self` owns the sender.
        let _stopping = receiver.wait_for(|is_stopping| *is_stopping).await;
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self::new()
    }
}
