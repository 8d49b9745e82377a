//! Stores the reports and the runs of a host.

use super::Result;
use super::agents::digest_in_name;
use super::choice::{Contact, has_passed};
use super::directory::CURRENT;
use super::host::architecture;
use super::job::cut_list;
use super::tick::Client;
use crate::pull::format::{Digest, GENERATION, ObjectKind, Progress, REPORT_INTERVAL, Report, StoredRun, names};
use crate::pull::store::Store;
use crate::sort::OrderBy as _;
use crate::state::history::HistoryDirectory;
use crate::words::HostName;

/// Number of runs that one tick uploads, so that a backlog does not delay a release.
const MAX_UPLOADS: usize = 20;

impl Client<'_> {
    /// Returns the parts of the report whose change is news.
    pub(super) fn draft_report(&self) -> Report {
        let (state, findings) = (&self.state, self.state.bundles.findings.clone());
        let newest = state.bundles.newest.as_ref();
        let has_deferred_reboot = findings.awaits_reboot && newest.is_some_and(|attempt| attempt.defers_reboots);
        let pruner = newest.filter(|attempt| attempt.progress == Progress::Applied && !attempt.defers_reboots);
        Report {
            generation: GENERATION,
            clock_offset: state.clock_offset,
            origin: newest.map(|attempt| attempt.origin.id.clone()),
            pruned: pruner.and_then(|attempt| attempt.prunes),
            awaits_reboot: findings.awaits_reboot,
            has_deferred_reboot,
            approved: state.trust.approved,
            every: self.settings.every.0.as_secs(),
            machine_name: self.machine_name(),
            arch: architecture(),
            agent: self.directory.agent(CURRENT).ok().as_deref().and_then(digest_in_name),
            bundle: newest.map(|attempt| attempt.bundle),
            progress: state.progress(),
            pushed_over: (state.bundles.installed())
                .filter(|it| it.progress == Progress::Applied && matches!(state.progress(), Progress::Pushed(_)))
                .map(|attempt| attempt.bundle),
            roles: findings.roles,
            failed_checks: findings.failed_checks,
            drained_hosts: findings.drained_hosts,
            plan: findings.plan,
            unchanged: findings.unchanged,
            omitted: findings.omitted,
            problem: match (findings.problem, &state.problem) {
                // The start of the text decides whether the host has failed.
                (Some(failure), Some(problem)) => Some(format!("{failure}; {problem}")),
                (failure, problem) => failure.or_else(|| problem.clone()),
            },
            pause: state.pause.clone(),
            runs: state.outbox.runs,
            unmanaged: findings.unmanaged,
            ..Report::default()
        }
    }

    fn machine_name(&self) -> Option<HostName> {
        let name = rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .to_ascii_lowercase();
        HostName::new(&name).ok().filter(|_| self.keys.pool.is_some())
    }

    /// Returns the digest of a draft. A new key list is news too, because it may have another read key.
    fn digest_news(&self, draft: &Report) -> Result<Digest> {
        Ok(Digest::keyed(
            &self.state.trust.keys.number.to_be_bytes(),
            &ObjectKind::REPORT.encode(draft)?,
        ))
    }

    /// Stores a report if the host has news, must answer a roll call, or has been silent for an hour.
    pub(super) fn report_news(&mut self) -> Result<()> {
        let has_news = self.state.outbox.news != Some(self.digest_news(&self.draft_report())?);
        let is_called = self.state.must_answer_roll_call();
        if has_news || is_called || has_passed(REPORT_INTERVAL, self.state.outbox.time, self.host.now()) {
            if self.state.bundles.seen != self.state.trust.version() {
                self.check_health();
            }
            self.send_report(&*self.store(), false)?;
        }
        Ok(())
    }

    pub(super) fn send_report(&mut self, store: &dyn Store, is_farewell: bool) -> Result<()> {
        let draft = Report {
            is_farewell,
            ..self.draft_report()
        };
        let (news, time) = (self.digest_news(&draft)?, self.now());
        let report = Report {
            // The clock keeps the numbers growing if the state is lost or cannot be saved.
            number: (self.state.outbox.number + 1).max(time * 1000),
            time,
            system: self
                .host
                .machinery()
                .facts()
                .map(|facts| facts.os.to_string())
                .unwrap_or_default(),
            seen: self.state.bundles.seen,
            ..draft
        };
        let pool = self.keys.pool.as_ref().map(|_| &self.settings.host);
        let sealed = self.keys.seal(ObjectKind::REPORT, &report, &self.state.trust.keys)?;
        let outbox = &mut self.state.outbox;
        // A request that fails may still have replaced the report.
        outbox.news = None;
        store.put(&names::report(pool, self.keys.own.public().report_id()), &sealed)?;
        (outbox.number, outbox.time, outbox.seen, outbox.news) =
            (report.number, self.host.now(), report.seen, Some(news));
        Ok(())
    }

    /// Uploads the finished runs, oldest first. After a kill, a run therefore gets the same number and name again.
    pub(super) fn upload_runs(&mut self) -> Result<()> {
        // An interrupted release continues its record.
        if self.contact == Contact::Unreachable || self.state.bundles.is_interrupted() {
            return Ok(());
        }
        let files = HistoryDirectory::new(&self.directory.state, true).eventful_runs()?;
        self.state.outbox.uploaded.retain(|name| files.contains_key(name));
        let mut new: Vec<_> = files
            .into_iter()
            .filter(|(name, _)| !self.state.outbox.uploaded.contains(name))
            .collect();
        new.sort_by_cached_key(|(_, path)| path.metadata().and_then(|file| file.modified()).ok());
        for (file, path) in new.into_iter().take(MAX_UPLOADS) {
            let number = self.state.outbox.runs + 1;
            // An unreadable record leaves a gap in the numbers, which shows the loss.
            if let Some(mut record) = HistoryDirectory::read_record(&path) {
                let room = ObjectKind::RUN.max_bytes / 4 * 3;
                if cut_list(&mut record.changes.clone(), room) > 0 {
                    record
                        .changes
                        .order_by_key(|change| !change.action.is_refresh_or_failure());
                    record.omitted += cut_list(&mut record.changes, room);
                }
                let run = StoredRun {
                    number,
                    machine_name: self.machine_name(),
                    record,
                };
                let id = self.keys.own.public().report_id();
                let name = names::run(run.record.origin.time / 1000, id, number, Some(run.tag()));
                if let Ok(sealed) = self.keys.seal(ObjectKind::RUN, &run, &self.state.trust.keys) {
                    self.store().put(&name, &sealed)?;
                }
            }
            self.state.outbox.runs = number;
            self.state.outbox.uploaded.insert(file);
        }
        Ok(())
    }
}
