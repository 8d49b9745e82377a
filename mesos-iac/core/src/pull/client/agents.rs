//! Installs the agents that bundles name, upgrades the agent of the ticks, and returns to the previous one.

use super::connection::DOWNLOAD_LIMIT;
use super::directory::{BUNDLES, CURRENT, PREVIOUS, PullDirectory, describe, list, read_intact, remove, set_link};
use super::host::architecture;
use super::tick::Client;
use super::watchdog::keep_alive;
use super::{ARGUMENT, Result};
use crate::pull::format::{BundleHeader, Digest, FormatError, ObjectKind, Progress};
use crate::pull::store::StoreError;
use crate::state::disk;
use crate::system::local::unattended::install_program;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Output of an agent that has passed its trial.
pub(super) const READY: &str = "ready to pull";

/// Start of the output of an agent whose trial has met an outage of the store.
pub(super) const OUTAGE: &str = "outage: ";

const TRIAL_LIMIT: Duration = Duration::from_secs(120);

/// Number of failed ticks in a row after which the agent is to blame, and not a kill or a lack of memory.
pub(super) const MAX_CRASHES: u32 = 3;

/// Number of finished ticks after which a new agent is no longer to blame for a crash.
pub(super) const TRIAL_TICKS: u32 = 60;

impl PullDirectory {
    /// Returns the target of the link [`CURRENT`] or [`PREVIOUS`]. Its name is the digest of the agent.
    pub(super) fn agent(&self, link: &str) -> Result<PathBuf> {
        let link = self.path.join(link);
        describe("read", &link, std::fs::read_link(&link))
    }
}

pub(super) fn install_agent(path: &Path, content: &[u8]) -> Result<()> {
    describe(
        "install",
        path,
        install_program(path, content).and_then(|()| disk::sync_parent_directory(path)),
    )
}

impl Client<'_> {
    /// Returns the agent of a bundle. Downloads it if it is missing, or if `verifies` is set and it is damaged.
    pub(super) fn fetch_agent(&self, header: &BundleHeader, verifies: bool) -> Result<PathBuf> {
        let arch = architecture();
        let missing = || format!("missing agent for {arch} in the release; build one, and run `publish` again");
        let agent = header.agents.get(&arch).ok_or_else(missing)?;
        let path = self.directory.agent(CURRENT)?.with_file_name(agent.digest.to_string());
        keep_alive(DOWNLOAD_LIMIT, || -> Result<()> {
            if path.exists() && (!verifies || read_intact(&path, agent.digest).is_some()) {
                return Ok(());
            }
            let content = gunzip(&self.store().get_object(agent.object, ObjectKind::AGENT)?)?;
            match Digest::of(&content) == agent.digest {
                true => install_agent(&path, &content),
                false => Err(ObjectKind::AGENT
                    .error("the executable does not match its digest")
                    .into()),
            }
        })?;
        Ok(path)
    }

    /// Makes the agent of `bundle` that of the ticks. Returns whether the agent has changed.
    pub(super) fn upgrade(&mut self, bundle: Digest) -> Result<bool> {
        let (header, old) = (self.open_bundle(bundle)?.header, self.directory.agent(CURRENT)?);
        // An interrupted run must continue without the store, which a trial needs.
        if self.state.bundles.is_interrupted() || self.fetch_agent(&header, false)? == old {
            return Ok(false);
        }
        let new = self.fetch_agent(&header, true)?;
        let program = new.to_string_lossy();
        let mut words = vec![&*program, ARGUMENT, "try"];
        // An agent that would ignore approvals does not know this option.
        words.extend(self.binding_rules()?.map(|_| "--approvals"));
        let answer = self.host.run(&words, b"", TRIAL_LIMIT);
        // The trial may have stored a report.
        self.state.outbox.number += 1;
        self.state.outbox.news = None;
        let answer = answer.map_err(|error| format!("the new agent has failed its trial: {error}"))?;
        if let Some(reason) = String::from_utf8_lossy(&answer).trim().strip_prefix(OUTAGE) {
            return Err(StoreError::Unavailable(format!("the trial of the new agent waits: {reason}")).into());
        }
        if answer.trim_ascii() != READY.as_bytes() {
            return Err("the new agent has failed its trial: unexpected output".into());
        }
        // The rows may have fields that only the new agent knows.
        (self.state.rows, self.state.crashes, self.state.trial_ticks) = (None, 0, 0);
        self.save()?;
        set_link(&self.directory.path.join(PREVIOUS), &old)?;
        set_link(&self.directory.path.join(CURRENT), &new)?;
        Ok(true)
    }

    /// Shows that this agent could find its successor and report. Saves no state.
    pub(super) fn prove_access(&mut self) -> Result<()> {
        self.state.rows = None;
        self.refresh(true)?;
        self.send_report(&*self.store(), false)
    }

    pub(super) fn count_good_tick(&mut self) -> Result<()> {
        self.state.crashes = 0;
        if self.directory.agent(PREVIOUS).ok() != self.directory.agent(CURRENT).ok() {
            self.state.trial_ticks += 1;
            if self.state.trial_ticks >= TRIAL_TICKS {
                return self.end_trial();
            }
        }
        Ok(())
    }

    /// Keeps the previous agent from returning. That agent runs `rescue`, so only the link can tell it.
    pub(super) fn end_trial(&mut self) -> Result<()> {
        self.state.trial_ticks = 0;
        set_link(&self.directory.path.join(PREVIOUS), &self.directory.agent(CURRENT)?)
    }

    /// Counts a tick that has crashed or hung. Returns whether the previous agent has replaced the current one.
    pub(super) fn rescue(&mut self) -> Result<bool> {
        let previous = self.directory.agent(PREVIOUS)?;
        if self.directory.agent(CURRENT).is_ok_and(|current| current == previous) {
            return Ok(false);
        }
        self.state.crashes += 1;
        if self.state.crashes < MAX_CRASHES {
            return self.save().map(|()| false);
        }
        let reason =
            "the new agent crashes or hangs, so the host uses the previous one; see `journalctl -u mesos-iac-pull`";
        self.state.bundles.conclude(Progress::Failed(reason.to_owned()));
        self.note_check();
        self.save()?;
        set_link(&self.directory.path.join(CURRENT), &previous).map(|()| true)
    }

    /// Removes the bundles and agents that can no longer run.
    pub(super) fn remove_unused_files(&self) -> Result<()> {
        let (directory, current) = (&self.directory, self.directory.agent(CURRENT)?);
        let mut used = vec![current.clone(), directory.agent(PREVIOUS)?];
        for bundle in self.state.bundles.in_use() {
            let agents = self.open_bundle(bundle)?.header.agents;
            used.extend(
                agents
                    .values()
                    .map(|agent| current.with_file_name(agent.digest.to_string())),
            );
            used.push(directory.bundle(bundle));
        }
        let mut files = list(&directory.path.join(BUNDLES));
        // A person may have pointed the link at a directory with other programs.
        files.extend(
            current
                .parent()
                .into_iter()
                .flat_map(list)
                .filter(|path| digest_in_name(path).is_some()),
        );
        files
            .iter()
            .filter(|path| !used.contains(path))
            .try_for_each(|path| remove(path))
    }
}

pub(super) fn digest_in_name(agent: &Path) -> Option<Digest> {
    agent.file_stem()?.to_str()?.parse().ok()
}

/// Unpacks the format of `gzip -n` (RFC 1952). The digest of the result makes the checksum unnecessary.
fn gunzip(packed: &[u8]) -> std::result::Result<Vec<u8>, FormatError> {
    const HEADER_BYTES: usize = 10;
    const TRAILER_BYTES: usize = 8;
    match packed.get(HEADER_BYTES..packed.len().saturating_sub(TRAILER_BYTES)) {
        Some(deflated) if packed.starts_with(&[0x1f, 0x8b, 8, 0]) => ObjectKind::AGENT.unpack(deflated),
        _ => Err(ObjectKind::AGENT.error("expected the format of `gzip -n`")),
    }
}
