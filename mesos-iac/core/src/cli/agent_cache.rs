//! A cache of the digests of agents. Without it, each run would read and hash many megabytes before it connects.

use crate::agent_main::source_digests;
use crate::fleet::{AgentProgram, ProgramError};
use crate::model::Sha256Digest;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::Seek as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Minimum age of a cached agent. A younger file could change again without getting a new timestamp.
const MIN_AGE: Duration = Duration::from_secs(2);

/// An agent, and its relation to this program.
pub(super) struct Agent {
    pub(super) program: AgentProgram,
    /// The agent was built from the same sources of mesos-iac as this program.
    pub(super) has_same_sources: bool,
}

/// A directory with one record for each path of an agent. Errors are ignored, because they only cost time.
pub(super) struct AgentCache {
    directory: Option<PathBuf>,
    now: SystemTime,
}

#[derive(Serialize, Deserialize)]
struct Record {
    /// Metadata of the agent and sources of the cluster program. The record is valid only while both stay the same.
    key: String,
    digest: Sha256Digest,
    has_same_sources: bool,
}

impl AgentCache {
    /// Opens the cache below the user's cache directory. `None` disables it.
    pub(super) fn new(user_cache: Option<PathBuf>) -> Self {
        Self {
            directory: user_cache.map(|directory| directory.join("mesos-iac/agent-digests-1")),
            now: SystemTime::now(),
        }
    }

    /// Opens an agent. Reads its content only if the cache has no valid record.
    pub(super) fn open(&self, path: &Path) -> Result<Agent, ProgramError> {
        let unreadable = |error| ProgramError::unreadable(path, &error);
        let mut file = File::open(path).map_err(unreadable)?;
        let entry = self.record_path(path).zip(self.key(&file));
        if let Some(record) = entry.as_ref().and_then(|(path, key)| read_record(path, key)) {
            // This fails if a tool has moved the headers away from the start of the file.
            if let Ok(program) = AgentProgram::with_digest(path, file.try_clone().map_err(unreadable)?, record.digest) {
                return Ok(Agent {
                    program,
                    has_same_sources: record.has_same_sources,
                });
            }
            file.rewind().map_err(unreadable)?;
        }
        let program = AgentProgram::read_from(path, &file)?;
        // Searching the file instead of running it works for any architecture.
        let has_same_sources = source_digests().into_iter().all(|digest| program.contains(digest));
        if let Some((path, key)) = entry
            && let Ok(digest) = program.digest().parse()
        {
            let record = Record {
                key,
                digest,
                has_same_sources,
            };
            write_record(&path, &record);
        }
        Ok(Agent {
            program,
            has_same_sources,
        })
    }

    /// Returns the path of a record. Successive copies of a program differ in a suffix, and share one record.
    fn record_path(&self, agent: &Path) -> Option<PathBuf> {
        let agent = std::path::absolute(agent).ok()?;
        let name = Sha256Digest::of(agent.to_string_lossy().split(".agent-").next()?.as_bytes());
        Some(self.directory.as_ref()?.join(name.to_string()))
    }

    /// Returns the key of an agent, or `None` if the agent must not be cached.
    fn key(&self, file: &File) -> Option<String> {
        let metadata = file.metadata().ok().filter(fs::Metadata::is_file)?;
        // Unlike the modification time, the change time cannot be set back.
        let changed = Duration::new(
            metadata.ctime().try_into().ok()?,
            metadata.ctime_nsec().try_into().ok()?,
        );
        let key = (
            metadata.dev(),
            metadata.ino(),
            metadata.len(),
            changed,
            source_digests(),
        );
        (UNIX_EPOCH + changed + MIN_AGE <= self.now).then(|| format!("{key:?}"))
    }
}

fn read_record(path: &Path, key: &str) -> Option<Record> {
    let record: Record = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    (record.key == key).then_some(record)
}

fn write_record(path: &Path, record: &Record) -> Option<()> {
    let temporary = path.with_extension(std::process::id().to_string());
    fs::create_dir_all(path.parent()?).ok()?;
    fs::write(&temporary, serde_json::to_vec(record).ok()?).ok()?;
    fs::rename(&temporary, path).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// Returns a directory, an agent in it, and a cache for which that agent has the given age.
    fn set_up(age: Duration) -> (tempfile::TempDir, PathBuf, AgentCache) {
        let directory = tempfile::tempdir().unwrap();
        let agent = directory.path().join("agent");
        fs::copy("/bin/true", &agent).unwrap();
        let mut cache = AgentCache::new(Some(directory.path().to_owned()));
        cache.now = SystemTime::now() + age - Duration::from_millis(100);
        (directory, agent, cache)
    }

    fn append(path: &Path) {
        File::options()
            .append(true)
            .open(path)
            .unwrap()
            .write_all(b"x")
            .unwrap();
    }

    fn has_right_digest(cache: &AgentCache, agent: &Path) -> bool {
        cache.open(agent).unwrap().program.digest() == Sha256Digest::of(&fs::read(agent).unwrap()).to_string()
    }

    #[test]
    fn cached_agent_survives_the_removal_of_its_file() {
        let (_directory, agent, cache) = set_up(Duration::from_secs(3600));
        let (read, cached) = (cache.open(&agent).unwrap(), cache.open(&agent).unwrap());
        fs::remove_file(&agent).unwrap();
        assert_eq!(read.program.digest(), cached.program.digest());
        assert!(read.program.compressed().unwrap() == cached.program.compressed().unwrap());
    }

    #[test]
    fn changed_agent_and_damaged_record_are_detected() {
        let (_directory, agent, cache) = set_up(Duration::from_secs(3600));
        assert!(has_right_digest(&cache, &agent));
        append(&agent);
        assert!(has_right_digest(&cache, &agent));
        fs::write(cache.record_path(&agent).unwrap(), "{").unwrap();
        assert!(has_right_digest(&cache, &agent));
    }

    #[test]
    fn agent_changed_during_a_run_is_not_uploaded() {
        let (_directory, agent, cache) = set_up(Duration::from_secs(3600));
        cache.open(&agent).unwrap();
        let cached = cache.open(&agent).unwrap();
        append(&agent);
        let error = cached.program.compressed().unwrap_err();
        assert!(error.contains("changed during the run"), "{error}");
    }

    #[test]
    fn new_agent_is_not_cached() {
        let (_directory, agent, cache) = set_up(Duration::ZERO);
        assert!(has_right_digest(&cache, &agent));
        assert!(!cache.record_path(&agent).unwrap().exists());
    }
}
