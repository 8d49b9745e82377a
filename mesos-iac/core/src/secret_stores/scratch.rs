//! A private directory for decrypted text. On Linux, it is in memory.

use super::{Result, Variables, file_error, random_name};
use crate::os;
use std::fs::{self, DirBuilder};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A directory that disappears when it is dropped, or when the program is killed.
pub(crate) struct Scratch {
    path: PathBuf,
    /// A process that removes the directory at the end of its standard input.
    remover: Child,
}

impl Scratch {
    pub(crate) fn new(variables: Variables<'_>) -> Result<Self> {
        let name = format!("mesos-iac-{}", random_name()?);
        let create = |parent: PathBuf| {
            let path = parent.join(&name);
            DirBuilder::new().mode(0o700).create(&path).map(|()| path)
        };
        let path = if os::IS_LINUX {
            let parents = [variables.path("XDG_RUNTIME_DIR"), Some("/dev/shm".into())];
            let mut parents = parents.into_iter().flatten().filter(|parent| os::is_in_memory(parent));
            parents
                .find_map(|parent| create(parent).ok())
                .ok_or("missing directory in memory for the decrypted text; set XDG_RUNTIME_DIR to a writable tmpfs")?
        } else {
            // macOS mounts no tmpfs, but gives each user a private TMPDIR.
            let parent = variables.path("XDG_RUNTIME_DIR").or_else(|| variables.path("TMPDIR"));
            let parent = parent.unwrap_or_else(|| "/tmp".into());
            create(parent.clone()).map_err(|error| file_error("create a directory in", &parent, &error))?
        };
        // The second attempt removes the backup that an editor writes as its terminal closes.
        let script = r#"trap '' HUP INT TERM; read -r _; rm -rf -- "$0" || { sleep 1; rm -rf -- "$0"; }"#;
        let remover = Command::new("/bin/sh")
            .args(["-c", script])
            .arg(&path)
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn()
            .map_err(|error| format!("cannot run /bin/sh: {error}"))?;
        Ok(Self { path, remover })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a file to a subdirectory. The file has the name of `original`, from which tools infer the format.
    pub(crate) fn write(&self, subdirectory: &str, original: &Path, content: &[u8]) -> Result<PathBuf> {
        let directory = self.path.join(subdirectory);
        let path = directory.join(original.file_name().unwrap_or_default());
        fs::create_dir_all(directory)
            .and_then(|()| {
                fs::File::options()
                    .write(true)
                    .create(true)
                    .truncate(true)
                    .mode(0o600)
                    .open(&path)
            })
            .and_then(|mut file| file.write_all(content))
            .map_err(|error| file_error("write", &path, &error))?;
        Ok(path)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.path).ok();
        // `wait` closes the pipe first. The remover prints an error if the directory cannot be removed.
        self.remover.wait().ok();
    }
}
