use super::access::{Access, Login};
use super::bootstrap;
use super::conversation::{AgentReader, Listener, StartResponse, capture_start_failure, send};
use super::error::HostError;
use super::event::{FleetEvent, HostResult, Traffic};
use super::mirrors::{Mirrors, send_file};
use super::program::{AgentProgram, AgentPrograms};
use super::reboot::HostReboot;
use super::relay::CoordinatorRelay;
use super::stop::Stop;
use super::sudo::sudo_hint;
use super::upload::install_agent;
use crate::agent::Reply;
use crate::agent::exchange::{ExchangeRequest, encode_message};
use crate::agent::{Request, encode_requests};
use crate::converge::{Event, Wait, WaitReason};
use crate::coordinator::Coordinator;
use crate::model::run::exchange::{CoordinatorMessage, HostMessage, Resumption, Suspension};
use crate::model::{Arch, Facts};
use crate::transport::{Channel, Method, SshOptions, SshThreadError, Target, run_on_ssh_thread};
use crate::words::HostName;
use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;
use std::path::PathBuf;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use tokio::io::AsyncWrite;
use tokio::sync::{Notify, mpsc};
use tokio::task::{JoinHandle, JoinSet};

/// Time limit for the agent to exit after the run.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Options for running on many hosts.
#[derive(Debug, Clone)]
pub struct FleetOptions {
    /// SSH implementation.
    pub method: Method,
    /// SSH options.
    pub ssh: SshOptions,
    /// Agent executables that can be uploaded to the hosts.
    pub agents: AgentPrograms,
    /// Maximum number of hosts to process at once. Hosts that are waiting for another host do not count toward this
    /// limit.
    pub parallel: usize,
    /// Response timeout: a host that sends nothing for this long counts as disconnected. Agents send a heartbeat every
    /// five seconds.
    pub silence: Duration,
    /// Stops the run on request.
    pub stop: Stop,
}

/// The work for one host in a run: its address and the requests for its agent.
#[derive(Clone)]
pub struct HostTask {
    /// Name of the host in the definition.
    pub host: HostName,
    /// SSH address and login of the host.
    pub target: Target,
    /// CPU architecture that the definition declares for the host.
    pub arch: Option<Arch>,
    /// Encoded requests for the agent.
    pub requests: Vec<u8>,
}

/// A task that may leave its requests empty until its host starts, so that only the running hosts take memory.
pub(crate) struct QueuedTask {
    pub(crate) task: HostTask,
    /// Fills in the requests.
    pub(crate) complete: Option<TaskCompletion>,
}

type TaskCompletion = Box<dyn FnOnce(&mut HostTask) + Send>;

impl From<HostTask> for QueuedTask {
    fn from(task: HostTask) -> Self {
        Self { task, complete: None }
    }
}

// `Debug` is implemented by hand to hide the content of `requests`, which may contain secrets.
impl fmt::Debug for HostTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HostTask({}, {} bytes)", self.host, self.requests.len())
    }
}

/// Processes up to `parallel` hosts at once and sends all events to `events`. Every host gets exactly one
/// [`FleetEvent::HostFinished`].
///
/// # Errors
/// The SSH thread cannot be started. No host was contacted.
pub fn run_hosts(
    tasks: Vec<HostTask>,
    options: &FleetOptions,
    events: &Sender<FleetEvent>,
) -> Result<(), SshThreadError> {
    run_hosts_with_access(tasks, options, Access::default(), events)
}

/// Does the same as [`run_hosts`], but takes the SSH routes and the sudo password from `access`.
pub(crate) fn run_hosts_with_access(
    tasks: Vec<HostTask>,
    options: &FleetOptions,
    access: Access,
    events: &Sender<FleetEvent>,
) -> Result<(), SshThreadError> {
    let coordinator = Coordinator::new(tasks.iter().map(|task| task.host.clone()), options.parallel);
    let tasks = tasks.into_iter().map(QueuedTask::from).collect();
    run_hosts_with_coordinator(tasks, coordinator, options, access, events)
}

/// Does the same as [`run_hosts_with_access`], but for hosts that exchange messages. `tasks` must be in the same order
/// as the coordinator's hosts.
pub(crate) fn run_hosts_with_coordinator(
    tasks: Vec<QueuedTask>,
    mut coordinator: Coordinator,
    options: &FleetOptions,
    access: Access,
    events: &Sender<FleetEvent>,
) -> Result<(), SshThreadError> {
    for (index, queued) in tasks.iter().enumerate() {
        coordinator.hold_until_mirrors_ready(index, access.mirrors.servers(&queued.task.host));
    }
    let (options, events) = (options.clone(), events.clone());
    run_on_ssh_thread(move || async move {
        let relay = CoordinatorRelay::new(coordinator, tasks.len(), events.clone());
        let fleet = Rc::new(FleetContext {
            options,
            access,
            events,
            relay,
        });
        let mut running = JoinSet::new();
        for (index, task) in tasks.into_iter().enumerate() {
            running.spawn_local(supervise_host(index, task, Rc::clone(&fleet)));
        }
        running.join_all().await;
    })
}

/// State shared by the async tasks of all hosts.
struct FleetContext {
    options: FleetOptions,
    access: Access,
    events: Sender<FleetEvent>,
    relay: CoordinatorRelay,
}

/// Waits until the coordinator starts a host, executes the run on that host, and reports the result.
async fn supervise_host(index: usize, queued: QueuedTask, fleet: Rc<FleetContext>) {
    if !fleet.relay.await_start(index).await {
        return;
    }
    let QueuedTask { mut task, complete } = queued;
    if let Some(complete) = complete {
        complete(&mut task);
    }
    let (host, sent) = (task.host.clone(), Rc::new(SentBytes::default()));
    emit(&fleet.events, FleetEvent::HostStarted { host: host.clone() });
    // Spawn a separate task for `run_host`, so that a panic in it fails only this host. The other hosts continue.
    let result = tokio::task::spawn_local(run_host(index, task, Rc::clone(&fleet), Rc::clone(&sent)))
        .await
        .unwrap_or_else(|error| Err(HostError::Panicked(error.to_string())));
    let result = result.unwrap_or_else(HostResult::Failed);
    // Record the result first, because `on_host_ended` lets the next waiting host start. With `--fail-fast`, that host
    // must not start if this one has failed.
    fleet.options.stop.record_host_result(&host, &result);
    fleet
        .relay
        .update_coordinator(|coordinator| coordinator.on_host_ended(index, result.error()));
    let traffic = sent.traffic();
    emit(&fleet.events, FleetEvent::HostFinished { host, result, traffic });
}

/// Number of bytes sent to a host so far.
#[derive(Debug, Default)]
struct SentBytes {
    program: AtomicU64,
    messages: AtomicU64,
}

impl SentBytes {
    fn traffic(&self) -> Traffic {
        Traffic {
            program: self.program.load(Ordering::Relaxed),
            messages: self.messages.load(Ordering::Relaxed),
        }
    }
}

fn emit(events: &Sender<FleetEvent>, event: FleetEvent) {
    // Ignore a send error, which only occurs when the program is about to exit and has dropped the receiver.
    let _unsent = events.send(event);
}

async fn run_host(
    index: usize,
    task: HostTask,
    fleet: Rc<FleetContext>,
    sent: Rc<SentBytes>,
) -> Result<HostResult, HostError> {
    let (test_request, has_passed_test) = (Notify::new(), Cell::new(false));
    let mut run = HostRun {
        index,
        task: &task,
        options: &fleet.options,
        access: &fleet.access,
        events: &fleet.events,
        relay: &fleet.relay,
        sent: &sent,
        test_request: &test_request,
        has_passed_test: &has_passed_test,
        has_report: false,
        revert: RevertState::Unprepared,
        file_requests: None,
        suspension: None,
        suspensions: 0,
    };
    let result = run.execute().await;
    // An armed host that disconnects or stops answering reverts its changes.
    let reverts = run.revert == RevertState::Armed && !has_passed_test.get();
    match result {
        Err(HostError::Lost(why)) if reverts => Err(HostError::Unconfirmed { why }),
        Err(error @ HostError::Silent(_)) if reverts => Err(HostError::Unconfirmed { why: error.to_string() }),
        result => result,
    }
}

/// State of a host's automatic revert.
#[derive(PartialEq, Eq)]
enum RevertState {
    /// The run has made no change that may lock out, or has been reverted.
    Unprepared,
    /// The host reverts changes unless the run is confirmed.
    Armed,
    /// The host has finished a turn in a rolling update, and all its changes so far are confirmed. Nothing is left to
    /// revert.
    Canceled,
}

struct HostRun<'a> {
    /// Index of the host in the coordinator.
    index: usize,
    task: &'a HostTask,
    options: &'a FleetOptions,
    access: &'a Access,
    events: &'a Sender<FleetEvent>,
    relay: &'a CoordinatorRelay,
    sent: &'a Rc<SentBytes>,
    /// Notified when the host asks the controller to test a new login.
    test_request: &'a Notify,
    /// True if the host may have kept its changes, because its test of a new login has passed.
    has_passed_test: &'a Cell<bool>,
    /// True if the host has sent events that the controller must acknowledge. Without an acknowledgment, the host
    /// assumes that the events were lost, and keeps them to report in the next run.
    has_report: bool,
    revert: RevertState,
    /// Queue of the files that the running agent has requested.
    file_requests: Option<mpsc::UnboundedSender<Upload>>,
    /// Pending reboot request from the agent. The reboot starts after the agent has exited.
    suspension: Option<Box<Suspension>>,
    /// Number of reboot requests that have been handled so far.
    suspensions: usize,
}

impl Listener for HostRun<'_> {
    fn on_welcome(&mut self, facts: Facts) {
        if self.suspensions > 0 {
            return;
        }
        let host = self.task.host.clone();
        emit(self.events, FleetEvent::HostWelcomed { host, facts });
    }

    fn on_event(&mut self, event: Event) {
        if self.suspension.is_some() {
            return;
        }
        if Mirrors::allows_clients_to_start(&event, &self.options.stop) {
            self.relay
                .update_coordinator(|coordinator| coordinator.mark_mirror_ready(self.index));
        }
        self.has_report |= event.is_worth_keeping();
        if matches!(event, Event::Armed(_) | Event::TurnConfirmed { .. }) {
            self.has_passed_test.set(false);
        }
        match event {
            Event::Armed(_) => self.revert = RevertState::Armed,
            Event::RunReverted { .. } => self.revert = RevertState::Unprepared,
            Event::TurnConfirmed { is_complete: true } => self.revert = RevertState::Canceled,
            _ => {}
        }
        let host = self.task.host.clone();
        emit(self.events, FleetEvent::Host { host, event });
    }

    fn on_reply(&mut self, reply: Reply) {
        let host = self.task.host.clone();
        emit(self.events, FleetEvent::HostReplied { host, reply });
    }

    fn on_file_request(&mut self, digest: &str) -> bool {
        let file = self.access.mirrors.package_path(&self.task.host, digest);
        let text = self.access.texts.frame(digest).map(Upload::Frame);
        let upload = file.cloned().map(Upload::File).or(text);
        upload
            .zip(self.file_requests.as_ref())
            .is_some_and(|(upload, queue)| queue.send(upload).is_ok())
    }

    fn on_host_message(&mut self, message: HostMessage) {
        match message {
            HostMessage::Detach => self.relay.detach_agent(self.index),
            HostMessage::Suspended(suspension) => self.suspension = Some(suspension),
            HostMessage::TestConnection => self.test_request.notify_one(),
            HostMessage::Trace(line) => tracing::debug!("{}: {}", self.task.host, crate::words::visible(&line)),
            message => self
                .relay
                .update_coordinator(|coordinator| coordinator.receive(self.index, message)),
        }
    }

    fn on_heartbeat(&mut self) {
        let host = self.task.host.clone();
        emit(self.events, FleetEvent::HostAlive { host });
    }
}

impl<'a> HostRun<'a> {
    async fn execute(&mut self) -> Result<HostResult, HostError> {
        self.options.stop.check_not_stopped()?;
        let mut program = self.options.agents.choose(self.task.arch.as_ref())?;
        let started = Instant::now();
        let mut login = self.access.log_in(self.task, self.options, false).await?;
        let (login_time, mut upload_time) = (started.elapsed(), Duration::ZERO);
        let mut requests = Cow::Borrowed(self.task.requests.as_slice());
        let (mut is_uploaded, mut has_switched) = (false, false);
        loop {
            // The run may have been stopped during the login or the upload, so check again before starting the agent.
            // Skip the check when resuming after a reboot, because this host's run is then already under way.
            if self.suspensions == 0 {
                self.options.stop.check_not_stopped()?;
            }
            let script = bootstrap::agent_start_script(program.digest());
            let channel = login.run_as_root(&script).await?;
            match self.run_agent(channel, &program, &requests).await? {
                AgentOutcome::Damaged(error) if is_uploaded => return Err(error),
                AgentOutcome::Damaged(error) => {
                    upload_time += self.upload_agent(&login, &program).await.map_err(|_| error)?;
                    is_uploaded = true;
                }
                AgentOutcome::Finished(result) => {
                    if let Some(suspension) = self.suspension.take() {
                        let (new_login, resumption) = self.reboot(login, *suspension).await?;
                        requests = Cow::Owned([resumption.as_slice(), &self.task.requests].concat());
                        (login, is_uploaded) = (new_login, false);
                        continue;
                    }
                    login.close().await;
                    tracing::debug!(
                        "{}: time: login {} ms, upload {} ms, run {} ms",
                        self.task.host,
                        login_time.as_millis(),
                        upload_time.as_millis(),
                        started.elapsed().saturating_sub(login_time + upload_time).as_millis()
                    );
                    if self.revert != RevertState::Unprepared {
                        let host = self.task.host.clone();
                        emit(self.events, FleetEvent::HostConfirmed { host });
                    }
                    return Ok(result);
                }
                AgentOutcome::Missing(_) if is_uploaded => {
                    return Err(HostError::Upload("the agent is missing after the upload".into()));
                }
                AgentOutcome::Missing(arch) => {
                    let suitable = self.options.agents.choose(Some(&arch))?;
                    // `program` is not installed on the host, and the host has reported its architecture. If `program`
                    // is the right agent for that architecture, upload it. Otherwise, switch to `suitable` and try it
                    // without an upload first, because the host may already have it.
                    if has_switched || suitable.digest() == program.digest() {
                        upload_time += self.upload_agent(&login, &suitable).await?;
                        is_uploaded = true;
                    }
                    (program, has_switched) = (suitable, true);
                }
            }
        }
    }

    /// Reboots the host. Returns a new connection to the host, and the encoded request that resumes the run.
    async fn reboot(
        &mut self,
        mut login: Login<'a>,
        suspension: Suspension,
    ) -> Result<(Login<'a>, Vec<u8>), HostError> {
        self.suspensions += 1;
        if self.revert == RevertState::Armed {
            self.revert = RevertState::Canceled;
        }
        let started = Instant::now();
        let reboot = HostReboot {
            task: self.task,
            options: self.options,
            access: self.access,
            suspension: &suspension,
        };
        let refusal = reboot.start(&login).await.err();
        if refusal.is_none() {
            self.on_event(Event::Waiting(Wait::new(WaitReason::Reboot)));
            // Limit the wait for the logout, because the host may already have shut down.
            let _closed = tokio::time::timeout(EXIT_TIMEOUT, login.close()).await;
            login = reboot.wait_until_rebooted().await?;
            self.on_event(Event::Resumed);
        }
        let resumption = Resumption {
            suspension,
            refusal,
            elapsed: started.elapsed(),
        };
        let request = encode_message(&ExchangeRequest::Resume(Box::new(resumption)));
        Ok((login, request.map_err(|error| HostError::Request(error.to_string()))?))
    }

    async fn run_agent(
        &mut self,
        channel: Channel,
        program: &AgentProgram,
        requests: &[u8],
    ) -> Result<AgentOutcome, HostError> {
        let Channel {
            stdin,
            stdout,
            stderr,
            exit,
        } = channel;
        // Start `send_requests` right away, without knowing whether the agent is installed on the host. If the agent is
        // installed, the run takes only one round trip. Otherwise, the host never reads the requests, so sending them
        // does no harm.
        let (last_request, last_requests) = mpsc::unbounded_channel();
        let (file_requests, files) = mpsc::unbounded_channel();
        self.file_requests = Some(file_requests);
        let (mailbox, messages) = mpsc::unbounded_channel();
        let sending = send_requests(
            stdin,
            requests.to_vec(),
            last_requests,
            files,
            messages,
            self.options.stop.clone(),
            Rc::clone(self.sent),
        );
        let mut sender = AbortOnDrop(tokio::task::spawn_local(sending));
        let mut answers = AgentReader::new(stdout, self.options.silence);
        match answers.read_start_response().await? {
            StartResponse::Ended(error) => {
                drop(sender);
                let rest = Channel {
                    stdin: Box::pin(tokio::io::sink()),
                    stdout: Box::pin(tokio::io::empty()),
                    stderr,
                    exit,
                };
                diagnose_start_failure(error, rest, program).await
            }
            StartResponse::Missing(request) => Ok(AgentOutcome::Missing(request)),
            StartResponse::Agent => {
                self.sent.messages.fetch_add(requests.len() as u64, Ordering::Relaxed);
                drop(stderr);
                self.relay.open_mailbox(self.index, mailbox);
                let result = self.follow_run_and_test_connections(&mut answers).await?;
                if (self.has_report || self.suspension.is_some()) && last_request.send(Request::Heard).is_ok() {
                    answers.wait_for_exit(EXIT_TIMEOUT).await;
                    // Wait for the task that sends the requests. Use a timeout, because that task blocks if the host
                    // stops reading.
                    let _sent = tokio::time::timeout(EXIT_TIMEOUT, &mut sender.0).await;
                }
                Ok(AgentOutcome::Finished(result))
            }
        }
    }

    /// Reads the agent's messages until the run ends. Meanwhile, tests a new connection each time the host requests a
    /// test.
    async fn follow_run_and_test_connections(&mut self, answers: &mut AgentReader) -> Result<HostResult, HostError> {
        let (index, task, options, access) = (self.index, self.task, self.options, self.access);
        let (relay, request, has_passed) = (self.relay, self.test_request, self.has_passed_test);
        let tests = async {
            loop {
                request.notified().await;
                let result = match access.login_tests.get(&task.host) {
                    Some(test) => Box::pin(test.run(&task.host, options)).await,
                    None => Err("no login is known".to_owned()),
                };
                has_passed.set(result.is_ok());
                relay.send(index, CoordinatorMessage::ConnectionTested(result));
            }
        };
        tokio::select! {
            result = answers.read_until_run_ends(self) => result,
            never = tests => never,
        }
    }

    async fn upload_agent(&self, login: &Login<'_>, program: &Arc<AgentProgram>) -> Result<Duration, HostError> {
        let started = Instant::now();
        let bytes = install_agent(login, program, self.options.silence).await?;
        self.sent.program.fetch_add(bytes, Ordering::Relaxed);
        emit(
            self.events,
            FleetEvent::AgentUploaded {
                host: self.task.host.clone(),
                bytes,
            },
        );
        Ok(started.elapsed())
    }
}

/// Data that an agent has asked for.
enum Upload {
    File(PathBuf),
    Frame(Arc<[u8]>),
}

enum AgentOutcome {
    Finished(HostResult),
    Missing(Arch),
    /// The stored agent crashed, or is no program. Another upload may repair it.
    Damaged(HostError),
}

/// Writes `requests` to the agent's input, and then keeps the input open to send heartbeats, `files`, `messages`, and a
/// stop request if the run is stopped. Closes the input after forwarding one request from `last_requests`, or when that
/// channel closes.
async fn send_requests(
    mut stdin: Pin<Box<dyn AsyncWrite>>,
    requests: Vec<u8>,
    mut last_requests: mpsc::UnboundedReceiver<Request>,
    mut files: mpsc::UnboundedReceiver<Upload>,
    mut messages: mpsc::UnboundedReceiver<CoordinatorMessage>,
    stop: Stop,
    sent: Rc<SentBytes>,
) {
    const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
    send(&mut stdin, &requests).await;
    let mut has_stopped = false;
    loop {
        let (request, is_last) = tokio::select! {
            // Poll the branches in order, so that `Request::Stop` is sent before anything in `messages`. When the run
            // is stopped, another host may give up its turn in a rolling update, and the turn may pass to this host.
            // This host must learn of the stop first, or it would start that turn.
            biased;
            () = tokio::time::sleep(HEARTBEAT_INTERVAL) => (Request::Heartbeat, false),
            () = stop.wait_until_stopping(), if !has_stopped => (Request::Stop { is_interrupt: stop.is_requested() }, false),
            Some(upload) = files.recv() => {
                match upload {
                    Upload::File(file) => send_file(&mut stdin, &file, &stop, &sent.messages).await,
                    Upload::Frame(frame) => {
                        sent.messages.fetch_add(frame.len() as u64, Ordering::Relaxed);
                        send(&mut stdin, &frame).await;
                    }
                }
                continue;
            }
            Some(message) = messages.recv() => {
                let Ok(bytes) = encode_message(&ExchangeRequest::Message(message)) else { return };
                sent.messages.fetch_add(bytes.len() as u64, Ordering::Relaxed);
                send(&mut stdin, &bytes).await;
                continue;
            }
            request = last_requests.recv() => match request {
                Some(request) => (request, true),
                None => return,
            },
        };
        has_stopped |= matches!(request, Request::Stop { .. });
        let Ok(bytes) = encode_requests(&[request]) else { return };
        send(&mut stdin, &bytes).await;
        if is_last {
            return;
        }
    }
}

struct AbortOnDrop(JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Determines why the agent did not start. The cause may be the connection, `sudo` or the dynamic linker.
async fn diagnose_start_failure(
    error: HostError,
    channel: Channel,
    program: &AgentProgram,
) -> Result<AgentOutcome, HostError> {
    let (output, code, transport) = capture_start_failure(channel).await;
    if let Some(transport) = transport {
        return Err(HostError::Transport(transport));
    }
    let hint = start_failure_hint(&output, code, program);
    // A program that a signal ended has no exit code, or 128 plus the signal if a shell reports it.
    let has_crashed = matches!(code, Some(132 | 135 | 139)) || code.is_none() && matches!(error, HostError::Garbage(_));
    let is_damaged = hint.is_none() && (has_crashed || output.contains("mesos-iac/agents/"));
    let error = match output.is_empty() {
        true => error,
        false => HostError::Start { why: output, hint },
    };
    if is_damaged {
        Ok(AgentOutcome::Damaged(error))
    } else {
        Err(error)
    }
}

pub(super) fn start_failure_hint(output: &str, code: Option<u32>, program: &AgentProgram) -> Option<String> {
    if let Some(hint) = sudo_hint(output) {
        Some(hint.to_owned())
    } else if output.contains("mesos-iac/agents/") && output.contains("Operation not permitted") {
        Some(
            "if fapolicyd runs on the host, add `allow perm=any uid=0 : dir=/var/lib/mesos-iac/agents/` to \
             /etc/fapolicyd/rules.d/25-mesos-iac.rules, and run `fagenrules --load`"
                .to_owned(),
        )
    } else if output.contains("GLIBC_")
        || output.contains("ld-linux")
        || (code == Some(127) && !program.elf().is_static)
    {
        let path = program.path().display();
        Some(format!(
            "{path} needs a newer C library than the host has; for a static mesos-iac agent, run `cargo run -- \
             build-agent` in your project, or in one of `mesos-iac new`"
        ))
    } else {
        None
    }
}
