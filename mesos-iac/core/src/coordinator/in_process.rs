//! Runs several sandboxes or fake hosts in this process. A host keeps working until it has to wait or its run ends.

use super::{Action, HostFailure, Participant, Roster};
use crate::converge::{Control, Event};
use crate::model::run::exchange::{Exchange, HostMessage, Uplink};
use crate::words::HostName;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{Sender, channel};

/// The inputs of the run on one host.
pub(crate) struct HostContext<'r> {
    pub(crate) participant: &'r Participant<'r>,
    pub(crate) exchange: Exchange,
    pub(crate) control: Control,
}

/// Guard that stops all hosts when dropped. Without it, a panic in the coordinating thread would leave the host threads
/// waiting forever, and joining them would hang.
struct StopOnDrop<'r>(&'r [HostContext<'r>]);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.iter().for_each(|host| host.control.stop());
    }
}

/// A progress notification from the run on one host.
pub(crate) enum Progress<R> {
    Started,
    Event(Event),
    Finished(R),
}

/// The output of a host's thread.
enum Output<R> {
    Message(HostMessage),
    Event(Event),
    Finished(std::thread::Result<R>),
}

struct ThreadUplink<R> {
    host: usize,
    outputs: Sender<(usize, Output<R>)>,
    control: Control,
}

impl<R: Send> Uplink for ThreadUplink<R> {
    fn send(&self, message: HostMessage) {
        self.outputs.send((self.host, Output::Message(message))).ok();
    }

    fn is_stopped(&self) -> bool {
        self.control.is_stopped()
    }
}

/// Calls `run` once for each host, and passes the progress of all hosts to `report`. `parallel` hosts work at a time.
pub(crate) fn run_in_process<T: Send + 'static, E: HostFailure + Send + 'static>(
    roster: &Roster<'_>,
    parallel: usize,
    new_control: impl Fn() -> Control,
    run: impl Fn(&HostContext<'_>, &mut dyn FnMut(Event)) -> Result<T, E> + Sync,
    mut report: impl FnMut(&HostName, Progress<Result<T, E>>),
) {
    // The code below ignores the result of `outputs.send`. Sending fails only if the receiver is gone, and `received`
    // outlives all threads.
    let (outputs, received) = channel::<(usize, Output<Result<T, E>>)>();
    let mut hosts = Vec::new();
    for (host, participant) in roster.participants.iter().enumerate() {
        let control = new_control();
        let uplink = ThreadUplink {
            host,
            outputs: outputs.clone(),
            control: control.clone(),
        };
        let exchange = match participant.has_coordination_data() {
            true => Exchange::new(participant.extras.clone(), uplink),
            false => Exchange::default(),
        };
        hosts.push(HostContext {
            participant,
            exchange,
            control,
        });
    }
    let run_on_thread = &|host: usize| {
        let emit = &mut |event| drop(outputs.send((host, Output::Event(event))));
        let result = catch_unwind(AssertUnwindSafe(|| run(&hosts[host], emit)));
        outputs.send((host, Output::Finished(result))).ok();
    };
    let (mut coordinator, mut remaining) = (roster.build_coordinator(parallel), hosts.len());
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&hosts);
        loop {
            for action in coordinator.compute_next_actions() {
                match action {
                    Action::Deliver(host, messages) => hosts[host].exchange.deliver(messages),
                    Action::Emit(name, event) => report(&name, Progress::Event(event)),
                    Action::Dismiss(_) => remaining -= 1,
                    Action::Start(host) => {
                        let name = hosts[host].participant.name();
                        report(name, Progress::Started);
                        if parallel > 1 || hosts[host].participant.has_coordination_data() {
                            scope.spawn(move || run_on_thread(host));
                        } else {
                            let result = run(&hosts[host], &mut |event| report(name, Progress::Event(event)));
                            outputs.send((host, Output::Finished(Ok(result)))).ok();
                        }
                    }
                }
            }
            if remaining == 0 {
                return;
            }
            let Ok((host, output)) = received.recv() else { return };
            let name = hosts[host].participant.name();
            match output {
                Output::Message(message) => coordinator.receive(host, message),
                Output::Event(event) => report(name, Progress::Event(event)),
                Output::Finished(Err(panic)) => resume_unwind(panic),
                Output::Finished(Ok(result)) => {
                    remaining -= 1;
                    coordinator.on_host_ended(host, result.as_ref().err());
                    report(name, Progress::Finished(result));
                }
            }
        }
    });
}
