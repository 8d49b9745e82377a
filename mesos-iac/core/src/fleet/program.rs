use super::compressed_agents;
use super::elf::{Elf, ElfError, is_truncated};
use crate::model::{Arch, Sha256Digest};
use flate2::Compression;
use flate2::read::GzEncoder;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// Number of bytes to read from the start of an executable to get its headers.
const HEADER_BYTES: u64 = 64 * 1024;

/// An executable that hosts can run as their agent.
#[derive(Debug)]
pub struct AgentProgram {
    path: PathBuf,
    bytes: Vec<u8>,
    /// Open file from which to read the whole executable. `None` if `bytes` holds the whole executable, not just
    /// the header.
    rest: Option<File>,
    digest: String,
    elf: Elf,
    compressed: OnceLock<Result<Arc<[u8]>, String>>,
    /// Directory that keeps compressed agents between runs.
    pub(crate) cache: Option<PathBuf>,
    /// True if the agent is known to be built from the same library sources as this program.
    pub(crate) has_same_sources: bool,
}

/// An error that occurs while finding an agent for a host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProgramError {
    /// The file cannot be read.
    #[error("cannot read the mesos-iac agent {}: {why}", path.display())]
    Unreadable {
        /// Path of the file.
        path: PathBuf,
        /// Error message of the operating system.
        why: String,
    },
    /// The file is not a supported executable.
    #[error("invalid mesos-iac agent {}: {why}", path.display())]
    NotElf {
        /// Path of the file.
        path: PathBuf,
        /// Reason why the executable is not supported.
        why: ElfError,
    },
    /// No agent supports the host's architecture.
    #[error("no mesos-iac agent for {arch} (available: {})", .have.join(", "))]
    NoneFor {
        /// Architecture of the host.
        arch: Arch,
        /// Architectures of the available agents.
        have: Vec<String>,
    },
}

impl ProgramError {
    pub(crate) fn unreadable(path: &Path, error: &io::Error) -> Self {
        Self::Unreadable {
            path: path.to_owned(),
            why: error.to_string(),
        }
    }

    /// Returns a hint that tells the user how to fix the error.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::NoneFor { arch, .. } if !["x86_64", "aarch64", "riscv64", "ppc64le"].contains(&arch.0.as_str()) => {
                "hosts must have the architecture x86_64, aarch64, riscv64 or ppc64le".into()
            }
            Self::NoneFor { arch, .. } => {
                format!("run this program with `build-agent --arch {arch}`, and repeat the command without `--agent`")
            }
            Self::Unreadable { .. } | Self::NotElf { .. } => {
                "select another agent with `--agent FILE`, or omit the option".into()
            }
        }
    }
}

impl AgentProgram {
    /// Reads an executable.
    ///
    /// # Errors
    /// The file cannot be read, or is not an executable for a Linux host.
    pub fn read(path: &Path) -> Result<Self, ProgramError> {
        let file = File::open(path).map_err(|error| ProgramError::unreadable(path, &error))?;
        Self::read_from(path, &file)
    }

    /// Reads an executable that is already open.
    pub(crate) fn read_from(path: &Path, file: &File) -> Result<Self, ProgramError> {
        // The header is enough to reject another sort of file, however large it is.
        let mut magic = [0; 4];
        let is_other = file.read_exact_at(&mut magic, 0).is_ok() && magic != *b"\x7fELF";
        let limit = if is_other { HEADER_BYTES } else { u64::MAX };
        let bytes = read_up_to(file, limit).map_err(|error| ProgramError::unreadable(path, &error))?;
        let program = Self::new(path, Sha256Digest::of(&bytes), bytes, None)?;
        match is_truncated(&program.bytes) {
            true => Err(ProgramError::unreadable(
                path,
                &io::Error::other("the file is incomplete"),
            )),
            false => Ok(program),
        }
    }

    /// Reads only the header of an executable whose digest is known. The rest is read later, if the executable has to
    /// be uploaded to a host.
    pub(crate) fn read_header_with_known_digest(
        path: &Path,
        file: File,
        digest: Sha256Digest,
    ) -> Result<Self, ProgramError> {
        let header = read_up_to(&file, HEADER_BYTES).map_err(|error| ProgramError::unreadable(path, &error))?;
        Self::new(path, digest, header, Some(file))
    }

    fn new(path: &Path, digest: Sha256Digest, bytes: Vec<u8>, rest: Option<File>) -> Result<Self, ProgramError> {
        let elf = Elf::parse(&bytes).map_err(|why| ProgramError::NotElf {
            path: path.to_owned(),
            why,
        })?;
        Ok(Self {
            path: path.to_owned(),
            bytes,
            rest,
            digest: digest.to_string(),
            elf,
            compressed: OnceLock::new(),
            cache: None,
            has_same_sources: false,
        })
    }

    /// Returns the path of the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the executable's SHA-256 digest in hexadecimal. Hosts store the agent under this name.
    #[must_use]
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns the architecture and linkage of the executable.
    #[must_use]
    pub const fn elf(&self) -> &Elf {
        &self.elf
    }

    /// Returns whether the executable contains `text`. For an agent created by `read_header_with_known_digest`,
    /// searches only the header.
    pub(crate) fn contains(&self, text: &str) -> bool {
        let Some((first, others)) = text.as_bytes().split_first() else {
            return true;
        };
        // Use `skip_until` to jump to each occurrence of the first byte of `text`. A plain loop over all bytes would be
        // slow in debug builds.
        let mut rest = self.bytes.as_slice();
        while rest.skip_until(*first).is_ok_and(|skipped| skipped > 0) {
            if rest.starts_with(others) {
                return true;
            }
        }
        false
    }

    /// Returns the executable compressed with gzip. The first call compresses it, and concurrent calls wait for the
    /// result.
    ///
    /// # Errors
    /// The file has changed or cannot be read, or memory runs out.
    pub fn compressed(&self) -> Result<Arc<[u8]>, String> {
        self.compressed
            .get_or_init(|| {
                self.load_or_compress()
                    .map_err(|error| ProgramError::unreadable(&self.path, &error).to_string())
            })
            .clone()
    }

    fn load_or_compress(&self) -> io::Result<Arc<[u8]>> {
        let Some(directory) = &self.cache else {
            return self.compress();
        };
        if let Some(compressed) = compressed_agents::load(directory, &self.digest) {
            return Ok(compressed);
        }
        let compressed = self.compress()?;
        // Without a stored copy, the next upload only takes longer.
        compressed_agents::store(directory, &self.digest, &compressed).ok();
        Ok(compressed)
    }

    fn compress(&self) -> io::Result<Arc<[u8]>> {
        let compress = |bytes: &[u8]| {
            let mut compressed = Vec::new();
            GzEncoder::new(bytes, Compression::default()).read_to_end(&mut compressed)?;
            Ok(compressed.into())
        };
        let Some(file) = &self.rest else {
            return compress(&self.bytes);
        };
        let mut bytes = vec![0; usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        match Sha256Digest::of(&bytes).to_string() == self.digest {
            true => compress(&bytes),
            false => Err(io::Error::other("the file changed during the run")),
        }
    }
}

fn read_up_to(file: &File, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(usize::try_from(file.metadata()?.len().min(limit)).unwrap_or_default());
    file.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The available agents, one for each architecture.
#[derive(Debug, Clone, Default)]
pub struct AgentPrograms {
    by_arch: BTreeMap<String, Arc<AgentProgram>>,
    preferred: Option<Arc<AgentProgram>>,
}

impl AgentPrograms {
    /// Creates the set of agents. If several agents have the same architecture, the first one is used. The first agent
    /// in `programs` is also the default for hosts without a declared architecture.
    #[must_use]
    pub fn new(programs: impl IntoIterator<Item = AgentProgram>) -> Self {
        let mut all = Self::default();
        for program in programs {
            let program = Arc::new(program);
            all.preferred.get_or_insert_with(|| Arc::clone(&program));
            all.by_arch.entry(program.elf.arch.0.clone()).or_insert(program);
        }
        all
    }

    /// Returns the agent for an architecture, or the default agent if `arch` is `None`.
    ///
    /// # Errors
    /// [`ProgramError::NoneFor`] if there is no agent for the architecture.
    pub fn choose(&self, arch: Option<&Arch>) -> Result<Arc<AgentProgram>, ProgramError> {
        let program = match arch {
            Some(arch) => self.by_arch.get(&arch.0),
            None => self.preferred.as_ref(),
        };
        program.cloned().ok_or_else(|| ProgramError::NoneFor {
            arch: arch.cloned().unwrap_or_else(|| Arch("any architecture".into())),
            have: match self.by_arch.is_empty() {
                true => vec!["none".into()],
                false => self.by_arch.keys().cloned().collect(),
            },
        })
    }

    /// Returns all agents.
    pub fn iter(&self) -> impl Iterator<Item = &AgentProgram> {
        self.by_arch.values().map(|program| &**program)
    }

    /// Starts to compress the preferred agent in the background, so that it is ready when a host lacks it.
    pub(crate) fn start_compression(&self) {
        if let Some(program) = self.preferred.clone() {
            std::thread::spawn(move || program.compressed());
        }
    }
}
