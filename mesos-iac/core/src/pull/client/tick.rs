//! One tick of the timer.

use super::choice::{Advance, Contact, MAX_STARTS, Selection, has_passed};
use super::directory::{IDENTITY, Identity, NOT_ENROLLED, PAUSE, PullDirectory, SETTINGS, STATE};
use super::host::{Host, architecture};
use super::job::{Findings, Job, JobResult, Task, cut_message};
use super::state::{Attempt, State};
use super::trust::Trust;
use super::{ARGUMENT, Result, is_outage};
use crate::collect::CollectTree as _;
use crate::model::run::turns::Health;
use crate::pull::format::{
    CRASHED_SERVICE, DAY, Digest, Enrollment, HostKeys, NO_DRIFT_CHECK, NO_REPAIR, Pause, PrivateKey, Progress,
};
use crate::pull::store::Login;
use crate::state::history::{HistoryDirectory, RunOrigin};
use crate::state::pushes::{PULL_USER, PushLog};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TickEnd {
    Done,
    /// The new agent must repeat the tick.
    Upgraded,
}

/// An enrolled host.
pub(super) struct Client<'h> {
    pub(super) host: &'h dyn Host,
    pub(super) directory: PullDirectory,
    pub(super) settings: Enrollment,
    pub(super) keys: HostKeys,
    pub(super) state: State,
    pub(super) contact: Contact,
    /// The state on disk.
    saved: Option<State>,
    /// True if this tick has run the health checks.
    has_fresh_health: bool,
}

impl<'h> Client<'h> {
    pub(super) fn open(host: &'h dyn Host, directory: &PullDirectory) -> Result<Self> {
        let settings: Enrollment = directory.load(SETTINGS).ok_or(NOT_ENROLLED)?;
        let key = own_key(host, directory)?.ok_or_else(|| match settings.pool_key {
            Some(_) => "this machine has not joined its pool yet; run `mesos-iac-agent pull`".to_owned(),
            None => format!(
                "the key of {} is missing, or was made on another machine (/etc/machine-id differs); run `enroll` \
                 for this machine, or `mesos-iac-agent leave` on it",
                settings.host
            ),
        })?;
        Self::new(host, directory, settings, key)
    }

    pub(super) fn new(
        host: &'h dyn Host,
        directory: &PullDirectory,
        settings: Enrollment,
        own: PrivateKey,
    ) -> Result<Self> {
        let pool = settings
            .pool_key
            .as_ref()
            .map(|key| PrivateKey::parse(key.as_bytes()))
            .transpose()?;
        let saved: Option<State> = directory.load(STATE);
        let state = saved
            .clone()
            .filter(|state| state.owner == own.public())
            .unwrap_or_else(|| {
                // A clone inherits the knowledge of the store, but neither bundles nor runs.
                let trust = saved
                    .as_ref()
                    .map_or_else(|| Trust::new(&settings), |saved| saved.trust.clone());
                let mut state = State::new(own.public(), trust);
                state.login = saved.as_ref().and_then(|saved| saved.login.clone());
                let runs = HistoryDirectory::new(&directory.state, true).eventful_runs();
                state.outbox.uploaded = runs.unwrap_or_default().into_keys().collect_tree();
                state
            });
        Ok(Self {
            host,
            directory: directory.clone(),
            settings,
            keys: HostKeys { own, pool },
            state,
            contact: Contact::Unreachable,
            saved,
            has_fresh_health: false,
        })
    }

    pub(super) fn save(&mut self) -> Result<()> {
        if self.saved.as_ref() != Some(&self.state) {
            self.directory.save(STATE, &self.state)?;
            self.saved = Some(self.state.clone());
        }
        Ok(())
    }

    /// Runs a tick. Its errors end in `state.problem`, so that only a defect makes the unit fail.
    pub(super) fn tick(&mut self) -> TickEnd {
        self.state.problem = None;
        // The previous agent has counted the crash, and may have dropped fields that it does not know.
        self.state.rows.take_if(|_| self.state.crashes > 0);
        let login = self.test_login();
        let had_rules = self.state.trust.keys.approvals.is_some();
        let refreshed = self.refresh(self.is_check_due());
        self.note_error(refreshed);
        self.note_error(login);
        if self.state.trust.keys.approvals.is_some() && !(had_rules && self.settings.keys.approvals.is_some()) {
            let pinned = self.pin_rules();
            self.note_error(pinned);
        }
        self.update_pause_and_window();
        let selected = self.follow_release();
        self.note_error(selected);
        match self.act() {
            Ok(TickEnd::Upgraded) => return TickEnd::Upgraded,
            result => self.note_error(result.map(drop)),
        }
        if self.contact == Contact::Current && self.state.is_in_rollout() {
            self.check_health();
        }
        let uploaded = self.upload_runs();
        self.note_error(uploaded);
        let reported = self.report_news();
        self.note_error(reported);
        let counted = self.count_good_tick();
        self.note_error(counted);
        let saved = self.save();
        self.note_error(saved);
        TickEnd::Done
    }

    fn note_error(&mut self, result: Result<()>) {
        if let Err(error) = result {
            self.state.problem.get_or_insert_with(|| cut_message(error));
        }
    }

    /// Returns the time of the store.
    pub(super) fn now(&self) -> u64 {
        self.host.now().saturating_add_signed(self.state.clock_offset)
    }

    /// Notes the pause and the change window. The end of either makes a check for drift due.
    pub(super) fn update_pause_and_window(&mut self) {
        let (pause, windows) = (self.current_pause(), self.state.open_windows(self.now()));
        let is_closed = windows.map_or(self.state.is_closed, |(is_open, _)| !is_open);
        self.state.freeze = self.current_freeze();
        let state = &mut self.state;
        let has_crash = (state.bundles.findings.problem.as_ref()).is_some_and(|it| it.starts_with(CRASHED_SERVICE));
        let must_check = (state.is_soaking() || has_crash && state.is_in_rollout()) && state.must_answer_roll_call();
        if must_check || state.pause.is_some() && pause.is_none() || state.is_closed && !is_closed {
            state.bundles.checked = None;
        }
        (state.pause, state.is_closed) = (pause, is_closed);
    }

    fn current_freeze(&self) -> Option<Pause> {
        self.state.trust.head.as_ref()?.freeze_at(self.now()).cloned()
    }

    /// Returns the pause that ends last, of those in the head and that on the host, or else the freeze.
    pub(super) fn current_pause(&self) -> Option<Pause> {
        let id = self.keys.own.public().row_id();
        let pool = self.keys.pool.as_ref().map(|key| key.public().row_id());
        let published = pool
            .into_iter()
            .chain([id])
            .filter_map(|id| self.state.trust.head.as_ref()?.pauses.get(&id).cloned());
        let pauses = published.chain(self.directory.load::<Pause>(PAUSE));
        pauses
            .filter(|pause| pause.until > self.now())
            .max_by_key(|pause| pause.until)
            .or_else(|| self.current_freeze().filter(|_| self.state.obeys_freeze()))
    }

    fn is_check_due(&self) -> bool {
        let has_rebooted = self
            .state
            .bundles
            .outdated_boot
            .as_ref()
            .is_some_and(|boot| *boot != self.host.boot_id());
        has_rebooted
            || self.state.bundles.checked.is_none_or(|(time, stamp)| {
                has_passed(self.settings.drift_every.0.as_secs(), time, self.host.now())
                    || stamp != PushLog::of(&self.directory.state).stamp()
            })
    }

    pub(super) fn note_check(&mut self) {
        self.state.bundles.outdated_boot = self.state.bundles.findings.awaits_reboot.then(|| self.host.boot_id());
        self.state.bundles.checked = Some((self.host.now(), PushLog::of(&self.directory.state).stamp()));
    }

    /// Adopts the bundle that is due, once it and its agent are on disk.
    fn follow_release(&mut self) -> Result<()> {
        match self.state.select_bundle(self.contact) {
            Selection::Keep => {}
            Selection::Withdraw => self.state.bundles.newest = self.state.bundles.replaced.take(),
            Selection::Adopt(mut attempt) => {
                let header = self.open_approved_bundle(&attempt)?.header;
                // Without an agent, the upgrade fails, which halts the rollout.
                if header.agents.contains_key(&architecture()) {
                    self.fetch_agent(&header, false)?;
                }
                if attempt.is_join {
                    attempt.origin = self.own_origin("join");
                }
                if !header.login.as_ref().is_some_and(|login| self.is_outdated_login(login))
                    && (!attempt.is_join || self.is_newer_than_join_script(attempt.bundle))
                {
                    self.state.untested_login = header.login.filter(|login| Some(login) != self.login());
                }
                self.state.bundles.adopt(*attempt);
                self.test_login()?;
            }
        }
        let hint = match self.keys.pool {
            Some(_) => "run `publish`, or the new join script if the pool's key was rotated",
            None => "run `publish`",
        };
        match &self.state.rows {
            Some(rows) if rows.own.is_none() && rows.pool.is_none() => Err(format!(
                "the release does not contain {} with this key; {hint}",
                self.settings.host
            )
            .into()),
            _ => Ok(()),
        }
    }

    /// Returns whether an earlier release brings a login that is older than that of the host, and so may be stolen or revoked.
    fn is_outdated_login(&self, login: &Login) -> bool {
        let rollback = self.state.trust.release().filter(|it| it.course.is_rollback);
        let own = self
            .state
            .own_row()
            .filter(|row| row.origin.is_some() || rollback.is_some());
        let number = own
            .and_then(|row| row.release_of(row.bundle))
            .or_else(|| Some(rollback?.course.previous.map_or(u64::MAX, |it| it.number)));
        number.is_some_and(|number| {
            number <= self.settings.floor.release || self.state.former_logins.contains(&login.digest())
        })
    }

    /// Returns the origin of a run that no operator has started.
    pub(super) fn own_origin(&self, command: &str) -> RunOrigin {
        let mut origin = RunOrigin::new(command, PULL_USER.to_owned());
        origin.time = origin
            .time
            .saturating_add_signed(self.state.clock_offset.saturating_mul(1000));
        origin
    }

    /// Returns whether a bundle of the pool was published after the join script was written, and so has the newer login.
    fn is_newer_than_join_script(&self, bundle: Digest) -> bool {
        let row = self.state.rows.as_ref().and_then(|rows| rows.pool.as_ref());
        row.is_some_and(|row| row.bundle == bundle) && self.state.trust.version().release > self.settings.floor.release
    }

    fn act(&mut self) -> Result<TickEnd> {
        let advance = self
            .state
            .choose_advance(self.contact, self.is_check_due(), &self.host.boot_id());
        match advance.zip(self.state.bundles.newest.clone()) {
            Some((Advance::Run, attempt)) => {
                self.save()?;
                let reported = self.report_news();
                // Without the report, the publisher would not know that the host has started.
                if attempt.starts == 0 && reported.is_err() {
                    self.note_error(reported);
                } else {
                    match self.upgrade(attempt.bundle) {
                        Ok(true) => return Ok(TickEnd::Upgraded),
                        Ok(false) => self.run_release(attempt)?,
                        // An outage of the store is no fault of the new agent.
                        Err(error) if is_outage(&*error) || self.prove_access().is_err() => self.note_error(Err(error)),
                        Err(error) => self.state.bundles.conclude(Progress::Failed(cut_message(error))),
                    }
                }
            }
            Some((Advance::Reboot, attempt)) => {
                self.state.bundles.newest = Some(Attempt {
                    starts: attempt.starts + 1,
                    ..attempt
                });
                self.reboot()?;
            }
            Some((Advance::GiveUp, _)) => {
                let reason = format!(
                    "the run or its reboot has not ended in {MAX_STARTS} attempts; see `journalctl -u mesos-iac-pull`"
                );
                self.state.bundles.conclude(Progress::Failed(reason));
            }
            None => {}
        }
        if self.is_check_due() && (advance.is_none() || !self.state.bundles.is_interrupted()) {
            self.check_drift()?;
        }
        Ok(TickEnd::Done)
    }

    fn run_release(&mut self, mut attempt: Attempt) -> Result<()> {
        if !self.state.bundles.is_interrupted() {
            let has_windows = self
                .state
                .trust
                .release()
                .is_some_and(|it| !it.course.windows.is_empty());
            let windows = self.state.open_windows(self.now());
            attempt.defers_reboots = windows.map_or(has_windows, |(_, is_open)| !is_open);
        }
        let checked = self.state.bundles.checked;
        // Count the start first. A host that is killed in its turn must continue, even during a halt or an outage.
        self.state.bundles.newest = Some(Attempt {
            starts: attempt.starts.saturating_add(1),
            ..attempt.clone()
        });
        self.note_check();
        self.save()?;
        let result = self.work(&Job {
            bundle: attempt.bundle,
            task: Task::Release(Box::new(attempt.clone())),
        })?;
        if matches!(
            result,
            JobResult::Postponed(_) | JobResult::Refused(_) | JobResult::Ended(Progress::Pushed(_), _)
        ) {
            self.state.bundles.newest = Some(attempt.clone());
            self.state.bundles.checked = checked;
        }
        match result {
            JobResult::Postponed(reason) => self.note_error(Err(reason.into())),
            JobResult::Refused(reason) => self.state.bundles.conclude(Progress::Failed(reason)),
            JobResult::Ended(Progress::Running, findings) => {
                self.keep_findings(*findings);
                self.state.bundles.newest = Some(Attempt {
                    progress: Progress::Running,
                    starts: 1,
                    reboots: attempt.reboots + 1,
                    rebooting_from: Some(self.host.boot_id()),
                    ..attempt
                });
                return self.reboot();
            }
            JobResult::Ended(progress, findings) => {
                let has_deferred_nothing =
                    progress == Progress::Applied && findings.plan.is_some() && !findings.awaits_reboot;
                if let Some(newest) = self.state.bundles.newest.as_mut().filter(|_| has_deferred_nothing) {
                    newest.defers_reboots = false;
                }
                self.keep_findings(*findings);
                if matches!(progress, Progress::Reverted(_)) {
                    self.state.bundles.checked = None;
                }
                self.state.bundles.conclude(progress);
                self.save()?;
                // The next release tries again.
                self.remove_unused_files().ok();
            }
        }
        self.save()
    }

    fn reboot(&mut self) -> Result<()> {
        self.save()?;
        self.host.systemctl(&["--no-block", "reboot"]).map(drop)
    }

    fn check_drift(&mut self) -> Result<()> {
        let Some(job) = self.state.choose_check(self.settings.repairs_drift) else {
            self.note_check();
            return Ok(());
        };
        // On a full disk, this write fails. Otherwise each tick would repeat the check.
        self.state.bundles.checked = None;
        self.save()?;
        let problem = match self.work(&job) {
            Ok(JobResult::Postponed(reason)) => return Err(reason.into()),
            Ok(JobResult::Ended(progress, mut findings)) => {
                match progress {
                    Progress::Pushed(push) => findings.push = Some(push),
                    Progress::Failed(reason) => findings.problem = Some(format!("{NO_REPAIR}: {reason}")),
                    _ => {}
                }
                self.keep_findings(*findings);
                return Ok(());
            }
            Ok(JobResult::Refused(reason)) => reason,
            Err(error) => cut_message(error),
        };
        // A killed repair may have left a restart pending, so the next tick tries once more.
        if self
            .state
            .bundles
            .findings
            .problem
            .replace(format!("{NO_DRIFT_CHECK}: {problem}"))
            .is_some()
        {
            self.note_check();
        }
        Ok(())
    }

    fn keep_findings(&mut self, findings: Findings) {
        self.state.bundles.findings = findings;
        self.state.bundles.seen = self.state.trust.version();
        self.has_fresh_health = true;
        self.note_check();
    }

    /// Runs the health checks, unless this tick has done so. A host without rolling updates starts no worker.
    pub(super) fn check_health(&mut self) {
        if std::mem::replace(&mut self.has_fresh_health, true) {
            return;
        }
        let installed = self
            .state
            .bundles
            .installed()
            .filter(|_| !self.state.bundles.findings.roles.is_empty());
        let result = installed.map(|attempt| {
            self.work(&Job {
                bundle: attempt.bundle,
                task: Task::Health,
            })
        });
        let Findings {
            roles, failed_checks, ..
        } = &mut self.state.bundles.findings;
        match result {
            None => roles.clear(),
            Some(Ok(JobResult::Ended(_, findings))) => {
                (*roles, *failed_checks) = (findings.roles, findings.failed_checks);
            }
            Some(_) => roles.values_mut().for_each(|role| role.health = Health::Unchecked),
        }
        self.state.bundles.seen = self.state.trust.version();
    }

    /// Gives a job to the agent of its bundle. After an error, the job may have changed the host.
    fn work(&self, job: &Job) -> Result<JobResult> {
        let header = self.open_bundle(job.bundle)?.header;
        let agent = self.fetch_agent(&header, false)?;
        let limit = Duration::from_secs(if job.task == Task::Health { 600 } else { 2 * DAY });
        let output = self.host.run(
            &[&*agent.to_string_lossy(), ARGUMENT, "work"],
            &serde_json::to_vec(job)?,
            limit,
        );
        if output.is_err() {
            self.fetch_agent(&header, true)?;
        }
        let output = output?;
        // A custom kind may have printed something before the result.
        let line = output
            .trim_ascii_end()
            .rsplit(|byte| *byte == b'\n')
            .next()
            .unwrap_or_default();
        Ok(serde_json::from_slice(line).map_err(|_| "the agent has ended without a result")?)
    }
}

/// Returns the private key of the host, unless it is missing or another machine has made it.
pub(super) fn own_key(host: &dyn Host, directory: &PullDirectory) -> Result<Option<PrivateKey>> {
    let machine = host.machine_id()?;
    let identity = directory
        .load::<Identity>(IDENTITY)
        .filter(|identity| identity.machine == machine);
    Ok(identity.and_then(|identity| PrivateKey::parse(identity.key.as_bytes()).ok()))
}
