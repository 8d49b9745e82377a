//! Runs the catalog of a bundle in this process, as the agent does for a controller.

use super::Result;
use super::connection::{Connection, REQUEST_LIMIT};
use super::coordinator::SoloCoordinator;
use super::job::{Findings, cut_message};
use super::tick::Client;
use super::watchdog::note_progress;
use crate::agent::{Confirm, Mode, Recording, RunContext, RunOptions, execute_run};
use crate::collect::CollectTree as _;
use crate::converge::{
    Control, Event, HostInspector, OrphanOutcome, Outcome, RefreshOutcome, TurnOutcome, TurnResult, current_status,
};
use crate::model::run::exchange::{CoordinatorMessage, Exchange, HostMessage, Phase, Reading, RunExtras, Uplink};
use crate::model::run::turns::Health;
use crate::model::run::updates::RoleUpdate;
use crate::model::{Catalog, Entry, Ledger, Sha256Digest, Step, System, Uploads};
use crate::plan::{Inspection, Plan};
use crate::pull::format::{BundleBody, Digest, ObjectKind, names};
use crate::pull::store::{Login, run_login_command};
use crate::state::history::RunOrigin;
use crate::state::pushes::PULL_USER;
use crate::state::{HostIdentity, Store, Takeover, UnfinishedRoles};
use crate::words::{ResourceId, SecretSource, SecretText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Seek as _;
use std::path::PathBuf;
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};
use std::{fmt, io};

/// Time for which a run waits for a package. It has begun to change the host, so it cannot be postponed.
const PACKAGE_PATIENCE: Duration = Duration::from_secs(300);

/// The settings of one run.
#[derive(Default)]
pub(super) struct RunRequest {
    pub(super) origin: Option<RunOrigin>,
    pub(super) confirm: Option<Confirm>,
    pub(super) only: Option<BTreeSet<ResourceId>>,
    /// Resources outside of `only` that wait for a reboot.
    pub(super) deferred: BTreeSet<ResourceId>,
    pub(super) has_turn: bool,
    pub(super) may_reboot: bool,
    pub(super) prunes: bool,
    /// Orphans that stay although the run prunes.
    pub(super) spared: BTreeSet<ResourceId>,
}

#[derive(Default)]
pub(super) struct RunOutcome {
    /// Reason why the host has reverted the run.
    pub(super) reverted: Option<String>,
    pub(super) plan: Plan,
    /// First error, with its secrets redacted.
    pub(super) failure: Option<String>,
    pub(super) is_success: bool,
    pub(super) coordinator: SoloCoordinator,
}

pub(super) struct Engine<'c> {
    pub(super) client: &'c Client<'c>,
    pub(super) body: BundleBody,
    secrets: BTreeMap<SecretSource, SecretText>,
}

impl Client<'_> {
    fn takeover(&self) -> Takeover {
        // A member may be the clone of a machine with stored state.
        Takeover {
            reimaged: self.keys.pool.is_some(),
            ..Takeover::default()
        }
    }

    /// Reads the managed resources. Fails for the state of another cluster, host or machine.
    pub(super) fn read_ledger(&self) -> Result<Ledger> {
        let identity = HostIdentity {
            cluster: self.settings.keys.cluster.clone(),
            host: self.settings.host.clone(),
            machine: self.host.machine_id()?,
        };
        let ledger = Store::look(&self.directory.state, &identity, &self.takeover());
        Ok(ledger.map_err(|error| match error {
            crate::state::StateError::Foreign(_) if self.keys.pool.is_some() => {
                format!("{error}; only a fresh machine can join a pool")
            }
            _ => format!("{error}; {}", error.hint()),
        })?)
    }

    /// Returns a function that reads the head over new connections, until that succeeds or `within` has passed.
    pub(super) fn store_probe(&self, within: Duration) -> impl Fn() -> std::result::Result<(), String> + Sync + use<> {
        // One lost packet must not use up the whole time.
        let limit = (within / 4).clamp(Duration::from_secs(2), REQUEST_LIMIT);
        let store = self.host.connect(&self.settings.address, self.login(), limit);
        let command = self.login().and_then(Login::command).map(str::to_owned);
        move || {
            note_progress(within);
            // The stored login would hide until its end that the run has broken the command.
            if let Some(command) = &command {
                retry(within, || run_login_command(command)).map_err(|error| error.to_string())?;
                note_progress(within);
            }
            retry(within, || store.get(names::HEAD, ObjectKind::HEAD))
                .map(drop)
                .map_err(|error| error.to_string())
        }
    }
}

impl<'c> Engine<'c> {
    pub(super) fn new(client: &'c Client<'c>, body: BundleBody) -> Result<Self> {
        let mut secrets = BTreeMap::new();
        for secret in &body.secrets {
            let value = BASE64
                .decode(&secret.base64)
                .map_err(|_| "a secret is not valid base64")?;
            secrets.insert(secret.source.clone(), SecretText::new(value));
        }
        Ok(Self { client, body, secrets })
    }

    /// Opens the machine anew, so that no run sees the cached answers of another one.
    pub(super) fn system(&self) -> Result<Box<dyn System>> {
        Ok(self.client.host.machinery().system(self.secrets.clone())?)
    }

    pub(super) fn roles(&self) -> &[RoleUpdate] {
        self.body
            .extras
            .turns
            .as_ref()
            .map(|updates| updates.roles.as_slice())
            .unwrap_or_default()
    }

    /// Adds the state of the roles and the drains to `findings`.
    pub(super) fn check_roles(&self, findings: &mut Findings) -> Result<()> {
        let (system, ledger) = (self.system()?, self.client.read_ledger()?);
        let unfinished = UnfinishedRoles::read(&self.client.directory.state);
        let inspector = HostInspector {
            system: &*system,
            ledger: &ledger,
            unfinished: &unfinished,
            updates: self.body.extras.turns.as_ref(),
            hides_answers: true,
            lacks_secrets: false,
        };
        let mut inspection = Inspection::default();
        for update in self.roles() {
            let status = current_status(update, &*system, &ledger, &unfinished);
            if status.health != Health::Healthy {
                inspector.check_role(update, &mut inspection);
            }
            findings.roles.insert(update.role.clone(), status);
        }
        let checks = inspection.failed_checks.into_iter();
        findings.failed_checks = checks.map(|(role, check)| (role, cut_message(check))).collect_tree();
        findings.drained_hosts = inspector.drains().map(|rule| rule.target.host.clone()).collect_tree();
        Ok(())
    }

    /// Executes a run. After an error, nothing was changed.
    pub(super) fn run(&self, catalog: &Catalog, mode: Mode, request: RunRequest) -> Result<RunOutcome> {
        let (client, state) = (self.client, self.client.directory.state.as_path());
        let mut system = self.system()?;
        let store = Connection {
            address: client.settings.address.clone(),
            login: client.login().cloned(),
            limit: REQUEST_LIMIT,
            patience: PACKAGE_PATIENCE,
        };
        system.set_uploads(Box::new(StoredPackages {
            store,
            digests: self.body.packages.clone(),
            spool: client.directory.path.join("download"),
        }));
        let (sender, messages) = channel();
        let exchange = self.open_exchange(mode, &request, sender.clone());
        let reach_store = client.store_probe(
            request
                .confirm
                .as_ref()
                .map_or(Duration::ZERO, |confirm| confirm.within.0),
        );
        let options = RunOptions {
            who: PULL_USER.to_owned(),
            takeover: client.takeover(),
            confirm: request.confirm.clone(),
            prune: request.prunes,
            ..RunOptions::default()
        };
        let secrets = self.secrets.keys().map(ToString::to_string).collect_tree();
        let context = RunContext {
            system: &*system,
            state: Some(state),
            memory: None,
            recording: Some(Recording {
                state,
                origin: request.origin.as_ref(),
                secrets,
            }),
            machine: client.host.machine_id()?,
            exchange: &exchange,
        };
        let roles = self.roles();
        let controlled = (0..roles.len()).filter(|role| self.body.controlled_roles.contains(&roles[*role].role));
        let mut coordinator = SoloCoordinator::new(controlled.collect_tree(), request.has_turn);
        let longest_wait = catalog.entries.iter().filter_map(wait_limit).max().unwrap_or_default();
        let mut outcome = RunOutcome::default();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for message in messages.into_iter().map_while(std::convert::identity) {
                    exchange.deliver(coordinator.answer(message, &reach_store));
                }
            });
            let _end = EndOfRun(sender);
            execute_run(context, mode, catalog, &options, Control::new(), &mut |event| {
                note_progress(longest_wait);
                outcome.add(event);
            })
        })?;
        Ok(RunOutcome { coordinator, ..outcome })
    }

    fn open_exchange(&self, mode: Mode, request: &RunRequest, sender: Sender<Option<HostMessage>>) -> Exchange {
        let mut extras = RunExtras {
            only: request.only.clone(),
            is_pulled: true,
            deferred: request.deferred.clone(),
            spared: request.spared.clone(),
            ..self.body.extras.clone()
        };
        if mode != Mode::Apply {
            extras.turns = None;
        }
        let exchange = Exchange::new(
            extras,
            LocalUplink {
                sender,
                may_reboot: request.may_reboot,
            },
        );
        let mut values: BTreeMap<_, _> = self.body.values.iter().cloned().collect_tree();
        for id in &self.body.extras.imports {
            let reading = values
                .remove(id)
                .unwrap_or_else(|| Reading::Failed("the release lacks this value".to_owned()));
            let message = |phase| CoordinatorMessage::Value {
                id: id.clone(),
                phase,
                reading: reading.clone(),
            };
            exchange.deliver([Phase::Plan, Phase::Apply].map(message));
        }
        exchange
    }
}

impl RunOutcome {
    fn add(&mut self, event: Event) {
        let mut failure = None;
        match event {
            Event::Planned(plan) => self.plan = plan,
            Event::RunFinished(summary) => self.is_success = summary.is_success(),
            Event::Retrying { pause, .. } => note_progress(pause.0),
            Event::ResourceFinished {
                id,
                outcome: Outcome::Failed(reason),
                ..
            }
            | Event::OrphanFinished {
                id,
                outcome: OrphanOutcome::Failed(reason),
                ..
            }
            | Event::RefreshFinished {
                target: id,
                outcome: RefreshOutcome::Failed(reason),
                ..
            } => {
                failure = Some(format!("{id}: {reason}"));
            }
            Event::TurnFinished(TurnResult {
                role,
                outcome: TurnOutcome::Failed(reason),
            }) => {
                failure = Some(format!("turn of {role}: {reason}"));
            }
            Event::RunReverted { reason, .. } => self.reverted = Some(reason),
            Event::Damaged(reason) => failure = Some(reason),
            _ => {}
        }
        self.failure = self.failure.take().or(failure);
    }
}

fn wait_limit(entry: &Entry) -> Option<Duration> {
    match entry.resource.behavior().step()? {
        Step::Wait { timeout, .. } => Some(timeout),
        Step::EveryApply { .. } | Step::Reboot => None,
    }
}

/// Repeats `attempt` until it succeeds or `limit` has passed.
pub(super) fn retry<T, E>(
    limit: Duration,
    mut attempt: impl FnMut() -> std::result::Result<T, E>,
) -> std::result::Result<T, E> {
    let started = Instant::now();
    loop {
        let result = attempt();
        if result.is_ok() || started.elapsed() >= limit {
            return result;
        }
        std::thread::sleep(Duration::from_millis(500));
    }
}

struct LocalUplink {
    sender: Sender<Option<HostMessage>>,
    may_reboot: bool,
}

impl Uplink for LocalUplink {
    fn send(&self, message: HostMessage) {
        self.sender.send(Some(message)).ok();
    }

    fn is_stopped(&self) -> bool {
        false
    }

    fn can_reboot(&self) -> bool {
        self.may_reboot
    }
}

/// Ends the thread of the coordinator when it is dropped, even after a panic.
struct EndOfRun(Sender<Option<HostMessage>>);

impl Drop for EndOfRun {
    fn drop(&mut self) {
        self.0.send(None).ok();
    }
}

struct StoredPackages {
    store: Connection,
    digests: BTreeSet<Digest>,
    /// Path at which a download starts. The target of a copy cannot take back the bytes of a failed attempt.
    spool: PathBuf,
}

impl fmt::Debug for StoredPackages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StoredPackages")
    }
}

impl Uploads for StoredPackages {
    fn copy(&self, sha256: &Sha256Digest, target: &mut dyn io::Write) -> io::Result<()> {
        let digest = sha256
            .to_string()
            .parse::<Digest>()
            .ok()
            .filter(|digest| self.digests.contains(digest));
        let digest = digest.ok_or_else(|| io::Error::other("the release lacks this file"))?;
        let create = || {
            let file = File::options()
                .read(true)
                .write(true)
                .create(true)
                .truncate(true)
                .open(&self.spool)?;
            std::fs::remove_file(&self.spool).map(|()| file)
        };
        let fetched = self.store.fetch(&names::object(digest), ObjectKind::PACKAGE, create);
        let mut file = fetched.map_err(io::Error::other)?;
        file.rewind()?;
        io::copy(&mut file, target).map(drop)
    }
}
