//! Caches the digests of agent executables, so that a run does not have to read and hash many megabytes before it
//! connects.

use crate::agent_main::source_digests;
use crate::atomic_file::{self, ORDINARY};
use crate::fleet::{AgentProgram, ProgramError};
use crate::model::Sha256Digest;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::Seek as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Time for which an agent file must be unchanged before its digest is cached. The cache detects changes by timestamp,
/// and two writes in quick succession can get the same timestamp.
const MIN_AGE_FOR_CACHING: Duration = Duration::from_secs(2);

/// An agent executable, and whether it was built from the same sources as this program.
pub(super) struct AgentExecutable {
    pub(super) program: AgentProgram,
    /// True if the agent and this program were built from the same mesos-iac sources.
    pub(super) has_same_sources: bool,
    /// True if the cache has not seen this agent before. The hosts then probably lack it too.
    pub(super) is_new: bool,
}

/// A cache directory with one record per agent path. Errors in accessing the cache are ignored, because the digest can
/// always be computed again.
pub(super) struct AgentCache {
    directory: Option<PathBuf>,
    now: SystemTime,
}

#[derive(Serialize, Deserialize)]
struct CacheRecord {
    /// Combination of the agent's file metadata and this program's source digests. The record is valid only while this
    /// key is unchanged.
    key: String,
    digest: Sha256Digest,
    has_same_sources: bool,
}

impl AgentCache {
    /// Opens the cache inside `user_cache`, the user's cache directory. If `user_cache` is `None`, nothing is cached.
    pub(super) fn new(user_cache: Option<PathBuf>) -> Self {
        Self {
            directory: user_cache.map(|directory| directory.join("mesos-iac/agent-digests-1")),
            now: SystemTime::now(),
        }
    }

    /// Opens an agent executable. Reads the whole file only if the cache has no valid record for it.
    pub(super) fn open_agent(&self, path: &Path) -> Result<AgentExecutable, ProgramError> {
        let mut agent = self.read_agent(path)?;
        agent.program.has_same_sources = agent.has_same_sources;
        agent.program.cache = self
            .directory
            .as_ref()
            .map(|directory| directory.with_file_name("compressed-agents-1"));
        Ok(agent)
    }

    fn read_agent(&self, path: &Path) -> Result<AgentExecutable, ProgramError> {
        let unreadable = |error| ProgramError::unreadable(path, &error);
        let mut file = File::open(path).map_err(unreadable)?;
        let entry = self.record_path(path).zip(self.cache_key(&file));
        if let Some(record) = entry.as_ref().and_then(|(path, key)| read_record(path, key)) {
            // The digest is cached, so read only the start of the file. If that fails because the ELF headers come
            // later in the file, rewind and read the whole file below.
            if let Ok(program) =
                AgentProgram::read_header_with_known_digest(path, file.try_clone().map_err(unreadable)?, record.digest)
            {
                return Ok(AgentExecutable {
                    program,
                    has_same_sources: record.has_same_sources,
                    is_new: false,
                });
            }
            file.rewind().map_err(unreadable)?;
        }
        let program = AgentProgram::read_from(path, &file)?;
        // If the agent was built from the same sources as this program, it contains the same source digests. Search its
        // bytes instead of running it, because it may be built for another architecture.
        let has_same_sources = source_digests().into_iter().all(|digest| program.contains(digest));
        if let Some((path, key)) = entry
            && let Ok(digest) = program.digest().parse()
        {
            let record = CacheRecord {
                key,
                digest,
                has_same_sources,
            };
            write_record(&path, &record);
        }
        Ok(AgentExecutable {
            program,
            has_same_sources,
            is_new: self
                .directory
                .as_ref()
                .is_some_and(|directory| fs::create_dir_all(directory).is_ok()),
        })
    }

    /// Returns the path of an agent's cache record.
    fn record_path(&self, agent: &Path) -> Option<PathBuf> {
        let agent = std::path::absolute(agent).ok()?;
        let name = Sha256Digest::of(agent.as_os_str().as_encoded_bytes());
        Some(self.directory.as_ref()?.join(name.to_string()))
    }

    /// Returns the cache key of an agent file, or `None` if the file is too new or otherwise unsuitable for caching.
    fn cache_key(&self, file: &File) -> Option<String> {
        let metadata = file.metadata().ok().filter(fs::Metadata::is_file)?;
        // Use the change time (ctime), because tools can reset the modification time after they change a file.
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
        (UNIX_EPOCH + changed + MIN_AGE_FOR_CACHING <= self.now).then(|| format!("{key:?}"))
    }
}

fn read_record(path: &Path, key: &str) -> Option<CacheRecord> {
    let record: CacheRecord = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    (record.key == key).then_some(record)
}

fn write_record(path: &Path, record: &CacheRecord) -> Option<()> {
    fs::create_dir_all(path.parent()?).ok()?;
    atomic_file::replace(path, ORDINARY, &serde_json::to_vec(record).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// Creates an agent file and a cache in a temporary directory. Sets the cache's clock ahead, so that the file
    /// appears to be `age` old.
    fn create_agent_and_cache(age: Duration) -> (tempfile::TempDir, PathBuf, AgentCache) {
        let directory = tempfile::tempdir().unwrap();
        let agent = directory.path().join("agent");
        fs::copy("/bin/true", &agent).unwrap();
        let mut cache = AgentCache::new(Some(directory.path().to_owned()));
        cache.now = SystemTime::now() + age - Duration::from_millis(100);
        (directory, agent, cache)
    }

    fn append_byte(path: &Path) {
        File::options()
            .append(true)
            .open(path)
            .unwrap()
            .write_all(b"x")
            .unwrap();
    }

    fn has_correct_digest(cache: &AgentCache, agent: &Path) -> bool {
        cache.open_agent(agent).unwrap().program.digest() == Sha256Digest::of(&fs::read(agent).unwrap()).to_string()
    }

    #[test]
    fn cached_agent_survives_the_removal_of_its_file() {
        let (_directory, agent, cache) = create_agent_and_cache(Duration::from_secs(3600));
        let (read, cached) = (cache.open_agent(&agent).unwrap(), cache.open_agent(&agent).unwrap());
        fs::remove_file(&agent).unwrap();
        assert_eq!(read.program.digest(), cached.program.digest());
        assert!(read.program.compressed().unwrap() == cached.program.compressed().unwrap());
    }

    #[test]
    fn changed_agent_and_damaged_record_are_detected() {
        let (_directory, agent, cache) = create_agent_and_cache(Duration::from_secs(3600));
        assert!(has_correct_digest(&cache, &agent));
        append_byte(&agent);
        assert!(has_correct_digest(&cache, &agent));
        fs::write(cache.record_path(&agent).unwrap(), "{").unwrap();
        assert!(has_correct_digest(&cache, &agent));
    }

    #[test]
    fn agent_changed_during_a_run_is_not_uploaded() {
        let (_directory, agent, cache) = create_agent_and_cache(Duration::from_secs(3600));
        cache.open_agent(&agent).unwrap();
        let cached = cache.open_agent(&agent).unwrap();
        append_byte(&agent);
        let error = cached.program.compressed().unwrap_err();
        assert!(error.contains("changed during the run"), "{error}");
    }

    #[test]
    fn new_agent_is_not_cached() {
        let (_directory, agent, cache) = create_agent_and_cache(Duration::ZERO);
        assert!(has_correct_digest(&cache, &agent));
        assert!(!cache.record_path(&agent).unwrap().exists());
    }
}
