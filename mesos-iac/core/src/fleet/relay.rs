//! Passes messages between the coordinator and the async tasks that communicate with the agents. All tasks share one
//! thread.

use super::error::HostError;
use super::event::FleetEvent;
use crate::agent::Refusal;
use crate::coordinator::{Action, Coordinator, HostFailure};
use crate::model::run::exchange::CoordinatorMessage;
use crate::state::StateError;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::mpsc::Sender;
use tokio::sync::{Notify, mpsc};

impl HostFailure for HostError {
    fn cause(&self) -> &'static str {
        match self {
            _ if self.is_locked() => "locked by another run",
            _ if self.needs_new_plan() => "rejected the saved plan",
            _ if self.is_stopped() => "stopped",
            Self::Unconfirmed { .. }
            | Self::Refused(Refusal::State(StateError::Unconfirmed(_) | StateError::UndoDue(_))) => "unconfirmed run",
            Self::Refused(_) => "rejected the run",
            Self::Transport(_) => "unreachable",
            Self::Lost(_) | Self::Silent(_) => "disconnected",
            Self::Rebooting(_) => "not back from its reboot",
            _ => "cannot run the mesos-iac agent",
        }
    }
}

pub(super) struct CoordinatorRelay {
    coordinator: RefCell<Coordinator>,
    starts: Vec<Notify>,
    dismissed: RefCell<BTreeSet<usize>>,
    mailboxes: RefCell<Vec<Mailbox>>,
    events: Sender<FleetEvent>,
}

enum Mailbox {
    /// Buffers messages until the agent has started. Sending them earlier could lose them, because the first attempt to
    /// start the agent fails if the agent is not installed yet.
    Closed(Vec<CoordinatorMessage>),
    Open(mpsc::UnboundedSender<CoordinatorMessage>),
}

impl Mailbox {
    fn put(&mut self, messages: Vec<CoordinatorMessage>) {
        match self {
            Self::Closed(buffered) => buffered.extend(messages),
            // Ignore send errors, which only occur after the run on the host has ended.
            Self::Open(agent) => messages.into_iter().for_each(|message| drop(agent.send(message))),
        }
    }
}

impl CoordinatorRelay {
    pub(super) fn new(coordinator: Coordinator, hosts: usize, events: Sender<FleetEvent>) -> Self {
        let relay = Self {
            coordinator: RefCell::new(coordinator),
            starts: (0..hosts).map(|_| Notify::new()).collect(),
            dismissed: RefCell::default(),
            mailboxes: RefCell::new((0..hosts).map(|_| Mailbox::Closed(Vec::new())).collect()),
            events,
        };
        relay.update_coordinator(|_| {});
        relay
    }

    /// Calls `input` to update the coordinator, and then executes the actions that the coordinator requests.
    pub(super) fn update_coordinator(&self, input: impl FnOnce(&mut Coordinator)) {
        let mut coordinator = self.coordinator.borrow_mut();
        input(&mut coordinator);
        for action in coordinator.compute_next_actions() {
            match action {
                Action::Start(host) => self.starts[host].notify_one(),
                Action::Dismiss(host) => {
                    self.dismissed.borrow_mut().insert(host);
                    self.starts[host].notify_one();
                }
                Action::Deliver(host, messages) => self.mailboxes.borrow_mut()[host].put(messages),
                Action::Emit(host, event) => drop(self.events.send(FleetEvent::Host { host, event })),
            }
        }
    }

    /// Waits until the host may start. Returns `false` if the run does not need the host.
    pub(super) async fn await_start(&self, host: usize) -> bool {
        self.starts[host].notified().await;
        !self.dismissed.borrow().contains(&host)
    }

    /// Sends a message directly to the agent of a host, bypassing the coordinator.
    pub(super) fn send(&self, host: usize, message: CoordinatorMessage) {
        self.mailboxes.borrow_mut()[host].put(vec![message]);
    }

    /// Sends `Detached` as the last message to the current agent before its host reboots. Later messages are buffered
    /// for the agent that starts after the reboot.
    pub(super) fn detach_agent(&self, host: usize) {
        let mut previous = std::mem::replace(&mut self.mailboxes.borrow_mut()[host], Mailbox::Closed(Vec::new()));
        previous.put(vec![CoordinatorMessage::Detached]);
    }

    /// Opens the host's mailbox: sends the buffered messages to `agent`, and forwards all later messages too.
    pub(super) fn open_mailbox(&self, host: usize, agent: mpsc::UnboundedSender<CoordinatorMessage>) {
        let mailbox = &mut self.mailboxes.borrow_mut()[host];
        if let Mailbox::Closed(buffered) = std::mem::replace(mailbox, Mailbox::Open(agent)) {
            mailbox.put(buffered);
        }
    }
}
