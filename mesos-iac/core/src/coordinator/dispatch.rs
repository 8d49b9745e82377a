//! Tracks which hosts are working and which are waiting, and routes the messages between them.

use super::turns::TurnScheduler;
use super::values::ValueRelay;
use crate::collect::CollectTree as _;
use crate::converge::Event;
use crate::model::run::exchange::{CoordinatorMessage, HostMessage};
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::sync::mpsc::Sender;

/// The recipient of copies of the values and turn statuses that hosts send.
pub(super) type Listener = Sender<(HostName, HostMessage)>;

/// An error that prevented or ended the run on a host.
pub(crate) trait HostFailure: Display {
    /// Returns a short description of the failure, such as `unreachable`. Messages use it to explain why this host
    /// holds up a rolling update on other hosts.
    fn cause(&self) -> &'static str;
}

/// An instruction for the code that runs the hosts. A host is identified by its index in the run.
#[derive(Debug)]
pub(crate) enum Action {
    Start(usize),
    /// Skips a host that was kept on standby for a rolling update but was never needed. The host is neither contacted
    /// nor reported.
    Dismiss(usize),
    Deliver(usize, Vec<CoordinatorMessage>),
    /// Reports an event that the coordinator created about the named host.
    Emit(HostName, Event),
}

/// Messages and events that the coordinator has yet to dispatch. They come from `ValueRelay` and `TurnScheduler`.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// Messages, each with the host that receives it. A message is queued if that host has not started its run, and
    /// dropped if the run has ended.
    pub(super) messages: Vec<(HostName, CoordinatorMessage)>,
    pub(super) events: Vec<(HostName, Event)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    /// The host has not started, because the mirror servers that it downloads from are not ready.
    Held,
    /// The host has not started, and starts only if a rolling update or a client needs it.
    Standby,
    /// The host is ready to work, and waits for one of the `--parallel` slots.
    Queued,
    Working,
    /// The host has given up its `--parallel` slot, and waits for a message.
    Waiting,
    Ended,
}

#[derive(Debug)]
struct TrackedHost {
    name: HostName,
    status: Status,
    is_started: bool,
    undelivered: Vec<CoordinatorMessage>,
    delivered: usize,
}

/// The state of a run on many hosts. Call [`Coordinator::compute_next_actions`] at the start of the run, and again
/// whenever a host sends a message or changes its state.
#[derive(Debug)]
pub(crate) struct Coordinator {
    members: Vec<TrackedHost>,
    indices: BTreeMap<HostName, usize>,
    free_slots: usize,
    slots: usize,
    /// Hosts that were waiting and have now received a message. These hosts already have an open connection, so they
    /// get a slot before the hosts in `queue`. This keeps the number of connections low.
    woken: VecDeque<usize>,
    queue: VecDeque<usize>,
    /// Hosts with the status `Held`, each with the mirror servers that it waits for.
    held: BTreeMap<usize, BTreeSet<usize>>,
    /// Hosts on standby that no rolling update needs, and that start only if another host asks for them.
    pub(super) standby_servers: BTreeSet<usize>,
    values: ValueRelay,
    turns: TurnScheduler,
    outbox: Outbox,
    pub(super) listener: Option<Listener>,
}

impl Coordinator {
    /// Creates a coordinator for hosts that exchange no messages. At most `parallel` hosts work at once.
    pub(crate) fn new(hosts: impl IntoIterator<Item = HostName>, parallel: usize) -> Self {
        let member = |name| TrackedHost {
            name,
            status: Status::Queued,
            is_started: false,
            undelivered: Vec::new(),
            delivered: 0,
        };
        let members: Vec<TrackedHost> = hosts.into_iter().map(member).collect();
        Self {
            indices: members.iter().map(|member| member.name.clone()).zip(0..).collect_tree(),
            free_slots: parallel.max(1),
            slots: parallel.max(1),
            woken: VecDeque::new(),
            queue: (0..members.len()).collect(),
            held: BTreeMap::new(),
            standby_servers: BTreeSet::new(),
            values: ValueRelay::default(),
            turns: TurnScheduler::default(),
            outbox: Outbox::default(),
            listener: None,
            members,
        }
    }

    pub(super) fn with_relay_and_scheduler(mut self, values: ValueRelay, turns: TurnScheduler) -> Self {
        // Some hosts need values from other hosts, and keep their connection open while they wait. Start the hosts that
        // produce values first, so that fewer hosts have to wait.
        let is_producer = |host: &usize| values.is_producer(&self.members[*host].name);
        self.queue.make_contiguous().sort_by_key(|host| !is_producer(host));
        Self { values, turns, ..self }
    }

    /// Delays the start of a supporting (unselected) host until a rolling update needs it. This way, a run locks its
    /// selected hosts before it checks the role's other hosts for locks. If two runs update different hosts of one role
    /// at once, at least one run then finds the other's locks.
    pub(super) fn put_on_standby(&mut self, host: usize) {
        self.queue.retain(|queued| *queued != host);
        self.set_status(host, Status::Standby);
    }

    /// Delays the start of a host until each of its mirror servers is ready or has ended its run. Ignores servers that
    /// are on standby or not part of this run.
    #[cfg(feature = "controller")]
    pub(crate) fn hold_until_mirrors_ready<'h>(&mut self, host: usize, servers: impl Iterator<Item = &'h HostName>) {
        let mut servers: BTreeSet<usize> = servers
            .filter_map(|name| self.indices.get(name).copied())
            .collect_tree();
        servers.retain(|server| self.members[*server].status != Status::Standby);
        if !servers.is_empty() {
            self.queue.retain(|queued| *queued != host);
            self.set_status(host, Status::Held);
            self.held.insert(host, servers);
        }
    }

    /// Marks a mirror server as ready. Queues each host in `held` whose mirror servers are now all ready.
    pub(crate) fn mark_mirror_ready(&mut self, server: usize) {
        self.held.retain(|host, servers| {
            servers.remove(&server);
            if servers.is_empty() {
                self.members[*host].status = Status::Queued;
                self.queue.push_back(*host);
            }
            !servers.is_empty()
        });
    }

    pub(crate) fn receive(&mut self, host: usize, message: HostMessage) {
        let member = &mut self.members[host];
        let is_working = member.status == Status::Working;
        if let (Some(listener), HostMessage::Value { .. } | HostMessage::Turn(_)) = (&self.listener, &message) {
            listener.send((member.name.clone(), message.clone())).ok();
        }
        match message {
            HostMessage::Value { key, phase, reading } => {
                self.values
                    .publish(&member.name, &key, phase, &reading, &mut self.outbox);
            }
            HostMessage::Turn(status) => self.turns.receive_status(&member.name, status),
            HostMessage::Waiting { received } if is_working && received == member.delivered => {
                self.set_status(host, Status::Waiting);
            }
            // A host that polls also yields to end its wait. A message may have queued it in the meantime.
            HostMessage::Yield => {
                member.undelivered.push(CoordinatorMessage::Resume);
                if matches!(member.status, Status::Working | Status::Waiting) {
                    self.set_status(host, Status::Queued);
                    self.queue.push_back(host);
                }
            }
            HostMessage::Awaits(server) => {
                let server = self.indices.get(&server).copied();
                if let Some(server) = server.filter(|server| self.members[*server].status == Status::Standby) {
                    self.set_status(server, Status::Queued);
                    self.queue.push_back(server);
                }
            }
            // None of these messages changes the host's status:
            // - `Waiting` with `received` below `delivered`: the host has yet to see a message that was sent to it, and
            //   that message will wake it.
            // - `Waiting` from a host that is not `Working`: the host was stopped, and may end its run
            //   without a `--parallel` slot.
            // - `Detach`, `Suspended` and `TestConnection`: the host is rebooting or confirming its changes. It must
            //   still count as working, or it would lose its turn in the rolling update.
            // - `Trace` is only for the log.
            HostMessage::Waiting { .. }
            | HostMessage::Detach
            | HostMessage::Suspended(_)
            | HostMessage::TestConnection
            | HostMessage::Trace(_) => {}
        }
    }

    /// Handles the end of a host's run.
    pub(crate) fn on_host_ended(&mut self, host: usize, failure: Option<&impl HostFailure>) {
        self.set_status(host, Status::Ended);
        self.mark_mirror_ready(host);
        let name = &self.members[host].name;
        let error = failure.map(ToString::to_string);
        self.values.on_host_ended(name, error.as_deref(), &mut self.outbox);
        self.turns
            .on_host_ended(name, failure.map(HostFailure::cause), &mut self.outbox);
    }

    /// Advances the run, and returns the actions that the caller must execute next. After these actions, either at
    /// least one host is working or all hosts have ended.
    pub(crate) fn compute_next_actions(&mut self) -> Vec<Action> {
        let mut actions = Vec::new();
        self.dispatch_outbox_and_assign_slots(&mut actions);
        for remedy in [
            Self::release_held_hosts,
            Self::start_needed_standby_hosts,
            Self::unblock_turns,
            Self::report_deadlock,
        ] {
            if self.free_slots == self.slots {
                remedy(self);
                self.dispatch_outbox_and_assign_slots(&mut actions);
            }
        }
        let is_idle = |member: &TrackedHost| matches!(member.status, Status::Standby | Status::Ended);
        if self.free_slots == self.slots && self.members.iter().all(is_idle) {
            for host in self.standby_hosts() {
                self.set_status(host, Status::Ended);
                actions.push(Action::Dismiss(host));
            }
        }
        actions
    }

    fn standby_hosts(&self) -> Vec<usize> {
        let hosts = 0..self.members.len();
        hosts
            .filter(|host| self.members[*host].status == Status::Standby)
            .collect()
    }

    fn start_needed_standby_hosts(&mut self) {
        for host in self.standby_hosts() {
            if !self.standby_servers.contains(&host) && self.turns.needs_host(&self.members[host].name) {
                self.set_status(host, Status::Queued);
                self.queue.push_back(host);
            }
        }
    }

    /// Queues all hosts that wait for a mirror server. Called when no host is working: a server may be waiting for
    /// these very hosts, which would be a deadlock.
    fn release_held_hosts(&mut self) {
        for host in std::mem::take(&mut self.held).into_keys() {
            self.set_status(host, Status::Queued);
            self.queue.push_back(host);
        }
    }

    fn unblock_turns(&mut self) {
        self.turns.advance_until_message(&mut self.outbox);
    }

    fn report_deadlock(&mut self) {
        let waiting = self.members.iter().filter(|member| member.status == Status::Waiting);
        let waiting = waiting.map(|member| &member.name);
        let message = CoordinatorMessage::Deadlock(fold_names(waiting.clone()));
        self.outbox
            .messages
            .extend(waiting.map(|name| (name.clone(), message.clone())));
    }

    /// Empties the outbox and assigns the free slots to queued hosts. Delivers messages only to hosts that have a slot,
    /// because a host resumes its work as soon as it receives a message.
    fn dispatch_outbox_and_assign_slots(&mut self, actions: &mut Vec<Action>) {
        let Outbox { messages, events } = std::mem::take(&mut self.outbox);
        actions.extend(events.into_iter().map(|(host, event)| Action::Emit(host, event)));
        let mut recipients = BTreeSet::new();
        for (name, message) in messages {
            let Some(&host) = self.indices.get(&name) else { continue };
            match self.members[host].status {
                Status::Ended => continue,
                Status::Held | Status::Standby | Status::Queued => {}
                Status::Working => drop(recipients.insert(host)),
                Status::Waiting => {
                    self.set_status(host, Status::Queued);
                    self.woken.push_back(host);
                }
            }
            self.members[host].undelivered.push(message);
        }
        let mut starts = Vec::new();
        while self.free_slots > 0
            && let Some(host) = self.woken.pop_front().or_else(|| self.queue.pop_front())
        {
            if self.members[host].status == Status::Queued {
                self.set_status(host, Status::Working);
                recipients.insert(host);
                if !std::mem::replace(&mut self.members[host].is_started, true) {
                    starts.push(Action::Start(host));
                }
            }
        }
        for host in recipients {
            let member = &mut self.members[host];
            if !member.undelivered.is_empty() {
                member.delivered += member.undelivered.len();
                actions.push(Action::Deliver(host, std::mem::take(&mut member.undelivered)));
            }
        }
        actions.extend(starts);
    }

    fn set_status(&mut self, host: usize, status: Status) {
        let previous = std::mem::replace(&mut self.members[host].status, status);
        self.free_slots += usize::from(previous == Status::Working);
        self.free_slots -= usize::from(status == Status::Working);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::run::exchange::{Phase, Reading, ValueId};
    use crate::words::SecretText;

    const WAITING: HostMessage = HostMessage::Waiting { received: 0 };

    const NO_FAILURE: Option<&Disconnected> = None;

    #[derive(Debug, thiserror::Error)]
    #[error("disconnected")]
    struct Disconnected;

    impl HostFailure for Disconnected {
        fn cause(&self) -> &'static str {
            "disconnected"
        }
    }

    fn host_name(host: usize) -> HostName {
        HostName::new(&format!("h{host}")).unwrap()
    }

    /// Returns a coordinator for three hosts. Each `(producer, consumer)` pair in `edges` makes the consumer wait for a
    /// value from the producer.
    fn new_coordinator(parallel: usize, edges: &[(usize, usize)]) -> Coordinator {
        let mut values = ValueRelay::default();
        for &(producer, consumer) in edges {
            let id = ValueId {
                host: host_name(producer),
                key: "token".into(),
            };
            values.subscribe(&host_name(consumer), &id, Phase::Apply);
        }
        Coordinator::new((0..3).map(host_name), parallel).with_relay_and_scheduler(values, TurnScheduler::default())
    }

    fn token_message(phase: Phase) -> HostMessage {
        let reading = Reading::Value(SecretText::new(b"hunter2".to_vec()));
        HostMessage::Value {
            key: "token".into(),
            phase,
            reading,
        }
    }

    fn describe_next_actions(run: &mut Coordinator) -> Vec<String> {
        let describe = |action: &Action| match action {
            Action::Deliver(host, messages) => match messages.as_slice() {
                [CoordinatorMessage::Value { reading, .. }] => format!("{host}: {reading:?}"),
                messages => format!("{host}: {messages:?}"),
            },
            action => format!("{action:?}"),
        };
        run.compute_next_actions().iter().map(describe).collect()
    }

    fn send_and_describe_actions(run: &mut Coordinator, host: usize, message: HostMessage) -> Vec<String> {
        run.receive(host, message);
        describe_next_actions(run)
    }

    #[test]
    fn value_is_sent_once_and_only_to_consumers() {
        let mut run = new_coordinator(3, &[(2, 0)]);
        assert_eq!(describe_next_actions(&mut run), ["Start(2)", "Start(0)", "Start(1)"]);
        assert!(send_and_describe_actions(&mut run, 1, token_message(Phase::Apply)).is_empty());
        assert!(send_and_describe_actions(&mut run, 2, token_message(Phase::Plan)).is_empty());
        assert_eq!(
            send_and_describe_actions(&mut run, 2, token_message(Phase::Apply)),
            ["0: Value(SecretText(…))"]
        );
        run.on_host_ended(2, Some(&Disconnected));
        assert!(describe_next_actions(&mut run).is_empty());
    }

    #[test]
    fn woken_host_waits_for_a_free_slot() {
        let mut run = new_coordinator(1, &[(0, 1), (1, 0)]);
        assert_eq!(describe_next_actions(&mut run), ["Start(0)"]);
        assert_eq!(send_and_describe_actions(&mut run, 0, WAITING), ["Start(1)"]);
        assert!(send_and_describe_actions(&mut run, 1, token_message(Phase::Apply)).is_empty());
        assert_eq!(
            send_and_describe_actions(&mut run, 1, WAITING),
            ["0: Value(SecretText(…))"]
        );
        run.on_host_ended(0, Some(&Disconnected));
        assert_eq!(describe_next_actions(&mut run), [r#"1: Failed("disconnected")"#]);
    }

    #[test]
    fn message_in_transit_is_not_a_deadlock() {
        let mut run = new_coordinator(3, &[(0, 1)]);
        run.compute_next_actions();
        send_and_describe_actions(&mut run, 0, token_message(Phase::Apply));
        run.on_host_ended(0, NO_FAILURE);
        assert!(send_and_describe_actions(&mut run, 2, WAITING).is_empty());
        assert!(send_and_describe_actions(&mut run, 1, WAITING).is_empty());
        assert_eq!(
            send_and_describe_actions(&mut run, 1, HostMessage::Waiting { received: 1 }),
            [r#"1: [Deadlock("h[1-2]")]"#, r#"2: [Deadlock("h[1-2]")]"#]
        );
    }

    #[test]
    fn yielding_host_resumes_after_queued_hosts() {
        let mut run = new_coordinator(2, &[]);
        run.compute_next_actions();
        assert_eq!(send_and_describe_actions(&mut run, 0, HostMessage::Yield), ["Start(2)"]);
        assert_eq!(
            send_and_describe_actions(&mut run, 1, HostMessage::Yield),
            ["0: [Resume]"]
        );
    }

    #[test]
    fn client_starts_if_its_mirror_waits_for_it() {
        let mut run = new_coordinator(1, &[(0, 1)]);
        run.hold_until_mirrors_ready(0, [host_name(1)].iter());
        assert_eq!(describe_next_actions(&mut run), ["Start(1)"]);
        assert_eq!(send_and_describe_actions(&mut run, 1, WAITING), ["Start(2)"]);
        run.on_host_ended(2, NO_FAILURE);
        assert_eq!(describe_next_actions(&mut run), ["Start(0)"]);
    }
}
