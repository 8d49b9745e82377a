//! The channel between the hosts of a run. Hosts never connect to each other: each host exchanges messages with the
//! coordinator in the cluster program.

use super::turns::{TurnReply, TurnStatus};
use super::updates::HostUpdates;
use crate::collect::CollectTree as _;
use crate::words::{HostName, HumanDuration, ResourceId, SecretSource, SecretText};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// Size limit in bytes of an observed value.
pub(crate) const MAX_VALUE_BYTES: usize = 1024 * 1024;

/// The phase of a run: planning a catalog or applying it. With a saved plan, the `apply` command goes
/// through both phases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Phase {
    #[default]
    Plan,
    Apply,
}

/// The identity of an observed value in a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ValueId {
    /// Host that observes the value.
    pub(crate) host: HostName,
    /// Key of the observation in the observing host's catalog.
    pub(crate) key: String,
}

/// The result of an observation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reading {
    Value(#[serde(with = "base64_text")] SecretText),
    /// The observation failed, with this error message. Other hosts print the message, so it must not contain secrets.
    Failed(String),
    /// The value is not known while planning, because the observing host has planned changes that may affect it.
    AfterApply,
    /// The value is unknown until the catalog is applied to a real host.
    Unknown,
}

/// Per-run data that a host receives in addition to its catalog. This data does not affect the catalog's digest. It is
/// not sent if all fields have their default values.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub(crate) struct RunExtras {
    /// Values that the host receives from other hosts.
    pub(crate) imports: BTreeSet<ValueId>,
    /// Keys of the observed values that other hosts of the run need. The host sends only these values.
    pub(crate) exports: BTreeSet<String>,
    /// The rolling updates and drains in which the host takes part.
    pub(crate) turns: Option<HostUpdates>,
    /// The servers on other hosts that accept secrets of this host. Each sends a value once it has the secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) servers: Vec<(SecretSource, ValueId)>,
    /// The keys of the values that this host sends as such a server, each with the resources that set the secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) logins: BTreeMap<String, BTreeSet<ResourceId>>,
    /// Secrets of the catalog that accounts on other hosts receive.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) shared_secrets: BTreeSet<SecretSource>,
    /// Secrets with which the host logs in to its own services, each with the resources that put it in force.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) local_servers: Vec<(SecretSource, BTreeSet<ResourceId>)>,
    /// True if the host changes its roles without turns, and needs the scheduler only to find their leaders.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) skips_turns: bool,
    /// Resources that `--only` selects.
    pub(crate) only: Option<BTreeSet<ResourceId>>,
    /// True if the user did not select this host, and it takes part in the run only because selected hosts need it.
    /// Such a host gets a catalog with only observations, and never writes its stored state.
    pub(crate) is_supporting: bool,
    /// True if this is a supporting host (see `is_supporting`) and the selected hosts plan before they apply. This host
    /// must then plan first too.
    pub(crate) plans_first: bool,
    /// True if the run applies a catalog that contains a reboot.
    pub(crate) may_reboot: bool,
    /// True if the host reverts a failed turn.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) reverts_failed_turns: bool,
    /// True if the host plans without its secrets.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_secrets: bool,
    /// True if a plan also checks the health of the roles that it would not change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) checks_all_roles: bool,
    /// True if the host has pulled its catalog.
    #[serde(skip)]
    pub(crate) is_pulled: bool,
    /// Resources outside of `only` that wait for a reboot, and so get no refresh either.
    #[serde(skip)]
    pub(crate) deferred: BTreeSet<ResourceId>,
    /// Orphans that stay although the run prunes, because the release has not shown them.
    #[serde(skip)]
    pub(crate) spared: BTreeSet<ResourceId>,
}

impl RunExtras {
    /// Returns whether the host takes part in a rolling update although the user did not select it. Such a host reads
    /// its stored state, so that it can report any update that an earlier run left unfinished.
    pub(crate) const fn is_supporting_update(&self) -> bool {
        self.is_supporting && self.turns.is_some()
    }
}

/// A message from a host to the coordinator.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum HostMessage {
    Value {
        key: String,
        phase: Phase,
        reading: Reading,
    },
    Turn(TurnStatus),
    /// The host needs a value from this host, which may be on standby.
    Awaits(HostName),
    /// The host is idle until it receives another message. `received` is the number of messages that it has received so
    /// far. If the coordinator has sent more, one is still in transit and will wake the host.
    Waiting {
        received: usize,
    },
    /// The host gives its `--parallel` slot to a queued host, and pauses until [`CoordinatorMessage::Resume`].
    Yield,
    /// The agent is preparing for a reboot and wants no more messages. The controller must answer with
    /// [`CoordinatorMessage::Detached`], and hold back all later messages for the agent that starts after the reboot.
    Detach,
    /// The agent is about to exit, and the controller must then reboot the host.
    Suspended(Box<Suspension>),
    /// The controller must open a new connection to this host, and answer with
    /// [`CoordinatorMessage::ConnectionTested`].
    TestConnection,
    /// A line for the debug log of the controller.
    Trace(String),
}

/// The saved state of a run that is suspended for a reboot. The state contains observed values, which may be secret, so
/// the controller keeps it in memory and never writes it to disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Suspension {
    /// Boot ID of the host before the reboot.
    pub(crate) boot: String,
    pub(crate) time_out: HumanDuration,
    /// The state of the executor, as JSON.
    #[serde(with = "base64_text")]
    pub(crate) progress: SecretText,
    published: BTreeSet<(Phase, String)>,
    values: Vec<((Phase, ValueId), Reading)>,
    turn_replies: VecDeque<TurnReply>,
    received: usize,
    seen: usize,
}

/// The request to continue a suspended run.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Resumption {
    pub(crate) suspension: Suspension,
    /// The reason why the reboot did not happen. `None` if the host has rebooted.
    pub(crate) refusal: Option<String>,
    pub(crate) elapsed: Duration,
}

/// A message from the coordinator to a host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum CoordinatorMessage {
    Value {
        id: ValueId,
        phase: Phase,
        reading: Reading,
    },
    Turn(TurnReply),
    Resume,
    /// The reply to [`HostMessage::Detach`], and the last message that the agent receives before the reboot. The
    /// message count in [`HostMessage::Waiting`] excludes this reply.
    Detached,
    /// The reply to [`HostMessage::TestConnection`]. The message count in [`HostMessage::Waiting`] excludes this reply.
    ConnectionTested(Result<(), String>),
    /// All remaining hosts are waiting, so none can continue. Holds the names of these hosts.
    Deadlock(String),
}

/// The reason why a wait ended without a message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WaitError {
    /// The run was stopped, or the controller disconnected.
    #[error("the run was stopped")]
    Stopped,
    #[error("no other host takes part in the run")]
    Alone,
    #[error(
        "deadlock: all remaining hosts ({0}) wait for a value or a turn; apply them one after the other with `--limit`"
    )]
    Deadlock(String),
}

/// The connection from a host to the coordinator.
pub(crate) trait Uplink: Send + Sync {
    fn send(&self, message: HostMessage);
    /// Returns whether the run was stopped or the controller disconnected.
    fn is_stopped(&self) -> bool;
    /// Returns whether no further message can arrive.
    fn is_disconnected(&self) -> bool {
        self.is_stopped()
    }
    /// Returns whether the controller can reboot the host.
    fn can_reboot(&self) -> bool {
        false
    }
}

/// The handle through which a host communicates with the other hosts of a run. Clones share their state.
/// `Exchange::default()` is for a host that runs alone.
///
/// [`Exchange::value`] and [`Exchange::take_turn_reply`] check for received messages without blocking. When a run has
/// nothing else to do, it blocks in [`Exchange::wait`]. Any thread may check for messages and send them, but only the
/// run's main thread may call `wait`.
#[derive(Clone, Default)]
pub(crate) struct Exchange(Arc<SharedExchange>);

#[derive(Default)]
struct SharedExchange {
    extras: RunExtras,
    uplink: Option<Box<dyn Uplink>>,
    resumption: OnceLock<Resumption>,
    state: Mutex<MessageState>,
    arrival: Condvar,
}

#[derive(Default)]
struct MessageState {
    phase: Phase,
    published: BTreeSet<(Phase, String)>,
    values: BTreeMap<(Phase, ValueId), Reading>,
    turn_replies: VecDeque<TurnReply>,
    deadlock: Option<String>,
    is_yielding: bool,
    is_detached: bool,
    connection_test: Option<Result<(), String>>,
    received: usize,
    /// Value of `received` at the end of the last wait.
    seen: usize,
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Exchange")
    }
}

impl Exchange {
    pub(crate) fn new(extras: RunExtras, uplink: impl Uplink + 'static) -> Self {
        Self(Arc::new(SharedExchange {
            extras,
            uplink: Some(Box::new(uplink)),
            ..SharedExchange::default()
        }))
    }

    pub(crate) fn extras(&self) -> &RunExtras {
        &self.0.extras
    }

    /// Switches from the plan phase to the apply phase. From then on, `value` ignores the values observed while
    /// planning, because applying the catalog may change them.
    pub(crate) fn begin_apply(&self) {
        self.lock().phase = Phase::Apply;
    }

    /// Sends the result of the observation `key`, if another host needs it. Only the first result for `key` in each
    /// phase (plan or apply) is sent.
    pub(crate) fn publish(&self, key: &str, reading: Reading) {
        let phase = self.lock().phase;
        if !self.extras().exports.contains(key) || !self.lock().published.insert((phase, key.to_owned())) {
            return;
        }
        let key = key.to_owned();
        self.send(HostMessage::Value { key, phase, reading });
    }

    /// Returns a value that another host observed, or `None` if the value has not arrived yet.
    pub(crate) fn value(&self, id: &ValueId) -> Option<Reading> {
        if !self.extras().imports.contains(id) {
            return Some(Reading::Failed(format!("{} is not part of the run", id.host)));
        }
        let state = self.lock();
        state.values.get(&(state.phase, id.clone())).cloned()
    }

    pub(crate) fn request_values_of(&self, host: &HostName) {
        self.send(HostMessage::Awaits(host.clone()));
    }

    pub(crate) fn send_turn_status(&self, status: TurnStatus) {
        self.send(HostMessage::Turn(status));
    }

    /// Removes and returns the oldest message from the scheduler of rolling updates.
    pub(crate) fn take_turn_reply(&self) -> Option<TurnReply> {
        self.lock().turn_replies.pop_front()
    }

    /// Blocks until a new message arrives. Returns at once if a message has arrived since the previous wait. While the
    /// host waits, it does not count toward the limit of `--parallel`.
    ///
    /// # Errors
    /// No more messages can arrive. The caller must abandon any work that is waiting for one.
    pub(crate) fn wait(&self) -> Result<(), WaitError> {
        let state = self.lock();
        let (received, seen) = (state.received, state.seen);
        drop(state);
        if received == seen {
            self.send(HostMessage::Waiting { received });
        }
        let mut state = self.block_until(|state| state.received > seen)?;
        state.seen = state.received;
        state.deadlock.take().map(WaitError::Deadlock).map_or(Ok(()), Err)
    }

    /// Like [`Self::wait`], but takes up the work again after `limit`.
    pub(crate) fn wait_at_most(&self, limit: Duration) {
        let state = self.lock();
        let (received, seen, started) = (state.received, state.seen, Instant::now());
        drop(state);
        if received == seen {
            self.send(HostMessage::Waiting { received });
        }

        // The wait fails if the run is stopped, which the caller checks for itself.
        let state = self.block_until(|state| state.received > seen || started.elapsed() >= limit);
        if state.is_ok_and(|state| state.received == seen) {
            self.yield_parallel_slot();
        }
        let mut state = self.lock();
        state.seen = state.received;
    }

    /// Gives this host's `--parallel` slot to a queued host, and blocks until this host may continue. Called before
    /// each attempt of a check that may not pass until the queued hosts have run, such as a quorum check.
    pub(crate) fn yield_parallel_slot(&self) {
        self.lock().is_yielding = true;
        self.send(HostMessage::Yield);
        // The wait fails if the run is stopped. Ignore that error, because the caller checks for a stop itself.
        drop(self.block_until(|state| !state.is_yielding));
    }

    /// Asks the controller to log in to this host over a new connection.
    pub(crate) fn request_login(&self) {
        self.send(HostMessage::TestConnection);
    }

    /// Blocks until the controller answers [`Self::request_login`], even if the run is stopped.
    pub(crate) fn await_login(&self) -> Result<Result<(), String>, WaitError> {
        let mut state = self.block_unless(
            |uplink| uplink.is_disconnected(),
            |state| state.connection_test.is_some(),
        )?;
        Ok(state.connection_test.take().unwrap_or(Ok(())))
    }

    pub(crate) fn can_reboot(&self) -> bool {
        self.0.uplink.as_ref().is_some_and(|uplink| uplink.can_reboot())
    }

    /// Sends the state of the run to the controller, which then reboots the host. First waits for the messages that are
    /// still on their way to this host, so that the saved state includes them.
    pub(crate) fn suspend(&self, boot: String, time_out: HumanDuration, progress: SecretText) -> Result<(), WaitError> {
        self.send(HostMessage::Detach);
        let MessageState {
            published,
            values,
            turn_replies,
            received,
            seen,
            ..
        } = std::mem::take(&mut *self.block_until(|state| state.is_detached)?);
        let values = values.into_iter().collect();
        let suspension = Suspension {
            boot,
            time_out,
            progress,
            published,
            values,
            turn_replies,
            received,
            seen,
        };
        self.send(HostMessage::Suspended(Box::new(suspension)));
        Ok(())
    }

    /// Restores the messages and counters that [`Exchange::suspend`] saved before the reboot.
    pub(crate) fn resume(&self, resumption: Resumption) {
        let saved = &self.0.resumption.get_or_init(|| resumption).suspension;
        *self.lock() = MessageState {
            published: saved.published.clone(),
            values: saved.values.iter().cloned().collect_tree(),
            turn_replies: saved.turn_replies.clone(),
            received: saved.received,
            seen: saved.seen,
            ..MessageState::default()
        };
    }

    pub(crate) fn resumption(&self) -> Option<&Resumption> {
        self.0.resumption.get()
    }

    /// Stores messages from the coordinator, and wakes the threads that wait for them.
    pub(crate) fn deliver(&self, messages: impl IntoIterator<Item = CoordinatorMessage>) {
        let mut state = self.lock();
        for message in messages {
            let is_counted = !matches!(
                message,
                CoordinatorMessage::Detached | CoordinatorMessage::ConnectionTested(_)
            );
            state.received += usize::from(is_counted);
            match message {
                CoordinatorMessage::Value { id, phase, reading } => drop(state.values.insert((phase, id), reading)),
                CoordinatorMessage::Turn(reply) => state.turn_replies.push_back(reply),
                CoordinatorMessage::Resume => state.is_yielding = false,
                CoordinatorMessage::Detached => state.is_detached = true,
                CoordinatorMessage::ConnectionTested(result) => state.connection_test = Some(result),
                CoordinatorMessage::Deadlock(hosts) => state.deadlock = Some(hosts),
            }
        }
        self.0.arrival.notify_all();
    }

    fn block_until(&self, is_done: impl Fn(&MessageState) -> bool) -> Result<MutexGuard<'_, MessageState>, WaitError> {
        self.block_unless(|uplink| uplink.is_stopped(), is_done)
    }

    fn block_unless(
        &self,
        is_over: fn(&dyn Uplink) -> bool,
        is_done: impl Fn(&MessageState) -> bool,
    ) -> Result<MutexGuard<'_, MessageState>, WaitError> {
        // Check for a stop request at this interval, because stopping only sets a flag and does not wake this thread.
        const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);
        let uplink = self.0.uplink.as_ref().ok_or(WaitError::Alone)?;
        let mut state = self.lock();
        while !is_over(&**uplink) {
            if is_done(&state) {
                return Ok(state);
            }
            let woken = self.0.arrival.wait_timeout(state, STOP_POLL_INTERVAL);
            state = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        Err(WaitError::Stopped)
    }

    fn send(&self, message: HostMessage) {
        if let Some(uplink) = &self.0.uplink {
            uplink.send(message);
        }
    }

    fn lock(&self) -> MutexGuard<'_, MessageState> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Serializes a [`SecretText`] as base64. `SecretText` deliberately does not implement `Serialize`, so that secrets are
/// not stored by accident. A field has to opt in with this module.
mod base64_text {
    use crate::words::SecretText;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD as BASE64;
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};

    pub(super) fn serialize<S: Serializer>(value: &SecretText, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(value.expose()))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SecretText, D::Error> {
        let bytes = BASE64.decode(String::deserialize(deserializer)?);
        bytes
            .map(SecretText::new)
            .map_err(|_| D::Error::custom("a value is not valid base64"))
    }
}
