//! Reads the files of an Ansible project, and collects those that the new project gets. Reads nothing outside the
//! project's directory.

use super::report::Report;
use crate::import::{Data, decode_text};
use crate::project::ProjectFile;
use mesos_iac_core::internal::parse_any_file;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

const MAX_FILE_BYTES: u64 = 64 << 20;
const MAX_TOTAL_BYTES: usize = 1 << 30;
/// Maximum number of files and directories to visit. Links can multiply the entries of a small project.
const MAX_ENTRIES: usize = 200_000;

/// Names at the top of the new project that Cargo, Git or the import give a meaning.
const RESERVED_NAMES: &str = ".cargo .github .gitignore .rustfmt.toml build.rs cargo.lock cargo.toml import-notes.txt \
    playbook_vars rust-toolchain rust-toolchain.toml rustfmt.toml src target";

const UNREADABLE: &str = "the file is unreadable or invalid";

/// The directory of an Ansible project. All paths are relative to it, and the path of the directory itself is empty.
pub(super) struct Tree {
    root: PathBuf,
    /// The value of `playbook_dir` for the tasks that are being read.
    pub(super) playbook_directory: String,
    pub(super) report: Report,
    pub(super) copies: BTreeMap<String, ProjectFile>,
    /// Real paths of the passwords and keys that `ansible.cfg` names.
    secret_files: BTreeSet<PathBuf>,
    /// Paths that were read, copied or reported.
    seen: BTreeSet<String>,
    entries: usize,
    bytes: usize,
}

/// Appends a relative path, and removes `.` and `..`. Returns `None` if the result is outside the project.
pub(super) fn join(directory: &str, path: &str) -> Option<String> {
    if path.starts_with(['/', '~', '$']) {
        return None;
    }
    let mut parts = Vec::new();
    for part in directory.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

pub(super) fn child(directory: &str, name: &str) -> String {
    format!("{directory}/{name}").trim_start_matches('/').to_owned()
}

pub(super) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the name of a file without its extension, and the extension.
pub(super) fn split_name(path: &str) -> (&str, &str) {
    let name = file_name(path);
    let parts = name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty());
    parts.unwrap_or((name, ""))
}

pub(super) fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

pub(super) fn is_encrypted(content: &[u8]) -> bool {
    content.starts_with(b"$ANSIBLE_VAULT")
}

impl Tree {
    pub(super) fn open(directory: &Path) -> std::io::Result<Self> {
        directory.read_dir()?;
        Ok(Self {
            root: directory.canonicalize()?,
            playbook_directory: String::new(),
            report: Report::default(),
            copies: BTreeMap::new(),
            secret_files: BTreeSet::new(),
            seen: BTreeSet::new(),
            entries: 0,
            bytes: 0,
        })
    }

    /// Returns the path without links, if it exists inside the project.
    pub(super) fn real(&self, path: &str) -> Option<PathBuf> {
        let real = self.root.join(path).canonicalize().ok();
        real.filter(|real| real.starts_with(&self.root))
    }

    /// Converts a path that is absolute, or relative to the project.
    pub(super) fn relative(&self, path: &str) -> Option<String> {
        let inside = Path::new(path).strip_prefix(&self.root).ok().and_then(Path::to_str);
        join("", inside.unwrap_or(path))
    }

    pub(super) fn is_file(&self, path: &str) -> bool {
        self.real(path).is_some_and(|real| real.is_file())
    }

    pub(super) fn is_directory(&self, path: &str) -> bool {
        self.real(path).is_some_and(|real| real.is_dir())
    }

    pub(super) const fn is_too_large(&self) -> bool {
        self.entries > MAX_ENTRIES || self.bytes > MAX_TOTAL_BYTES
    }

    pub(super) fn never_copy(&mut self, path: &str) {
        self.secret_files.extend(self.real(path));
    }

    pub(super) fn leave(&mut self, path: &str, text: &str, reason: &'static str) {
        self.seen.insert(path.to_owned());
        self.report.leave_file(path, text, reason);
    }

    /// Returns whether the path, or one below it, was read, copied or reported.
    pub(super) fn has_seen(&self, path: &str) -> bool {
        let prefix = format!("{path}/");
        let next = self.seen.range(prefix.clone()..).next();
        self.seen.contains(path) || next.is_some_and(|next| next.starts_with(&prefix))
    }

    pub(super) fn has_copies_in(&self, directory: &str) -> bool {
        let prefix = format!("{directory}/");
        let next = self.copies.range(prefix.clone()..).next();
        next.is_some_and(|(next, _)| next.starts_with(&prefix))
    }

    /// Returns the sorted paths of the entries of a directory.
    pub(super) fn list(&mut self, directory: &str) -> Vec<String> {
        let Some(real) = self
            .real(directory)
            .filter(|real| real.is_dir() && !self.is_too_large())
        else {
            return Vec::new();
        };
        let names = real.read_dir().and_then(|entries| {
            let names = entries.map(|entry| Ok(entry?.file_name()));
            names.collect::<std::io::Result<BTreeSet<_>>>()
        });
        let mut paths = Vec::new();
        for name in names.unwrap_or_else(|error| {
            self.leave(directory, &error.to_string(), UNREADABLE);
            BTreeSet::new()
        }) {
            let path = child(directory, &name.to_string_lossy());
            match name.to_str() {
                Some(".git") => {}
                Some(name) if !name.contains(char::is_control) => paths.push(path),
                _ => self.leave(&path, "", "the name is not UTF-8, or has a control character"),
            }
        }
        self.entries += paths.len();
        paths
    }

    /// Returns the files at or below a path, and follows links. Reports the links that lead nowhere.
    pub(super) fn files(&mut self, path: &str) -> Vec<String> {
        let (mut files, mut open) = (Vec::new(), vec![path.to_owned()]);
        while let Some(path) = open.pop() {
            let mut above = std::iter::successors(Some(parent(&path)), |path| (!path.is_empty()).then(|| parent(path)));
            match self.real(&path) {
                None if self.root.join(&path).symlink_metadata().is_err() => {}
                None => self.leave(&path, "", "the link is broken, or leads out of the project"),
                Some(real) if !real.is_dir() => files.push(path),
                Some(real) if above.any(|above| self.real(above).as_ref() == Some(&real)) => {
                    self.leave(&path, "", "the link leads to a directory that contains it");
                }
                Some(_) => open.extend(self.list(&path).into_iter().rev()),
            }
        }
        files
    }

    /// Returns the files of the project that are not hidden. Follows no link to a directory, and reports nothing.
    pub(super) fn peek_files(&self) -> Vec<String> {
        let (mut files, mut open) = (Vec::new(), vec![String::new()]);
        while let Some(directory) = open.pop() {
            for entry in self.root.join(&directory).read_dir().into_iter().flatten().flatten() {
                let path = child(&directory, &entry.file_name().to_string_lossy());
                match entry.file_type() {
                    _ if file_name(&path).starts_with('.') => {}
                    Ok(kind) if kind.is_dir() => open.push(path),
                    _ => files.push(path),
                }
            }
        }
        files
    }

    /// Returns the content and the permissions of a file.
    pub(super) fn load(&self, path: &str) -> Result<(Vec<u8>, u32), String> {
        let real = self.real(path).ok_or("missing file")?;
        let metadata = real.metadata().map_err(|error| error.to_string())?;
        if !metadata.is_file() {
            return Err("expected a regular file".to_owned());
        }
        if metadata.len() > MAX_FILE_BYTES {
            return Err(format!("expected at most {} MiB", MAX_FILE_BYTES >> 20));
        }
        let content = fs::read(real).map_err(|error| error.to_string())?;
        Ok((content, metadata.permissions().mode()))
    }

    pub(super) fn read_text(&mut self, path: &str) -> Option<String> {
        self.seen.insert(path.to_owned());
        let text = self
            .load(path)
            .and_then(|(content, _)| decode_text(&content).map_err(|error| error.to_string()));
        text.map_err(|error| self.leave(path, &error, UNREADABLE)).ok()
    }

    /// Parses a file that the import may not need.
    pub(super) fn peek_yaml(&self, path: &str) -> Result<Data, String> {
        let (content, _) = self.load(path)?;
        if is_encrypted(&content) {
            return Err("encrypted with Ansible Vault".to_owned());
        }
        let root = parse_any_file(path, &content).map_err(|problems| {
            let described = problems.iter().map(|problem| match problem.places.first() {
                Some(place) => format!("line {}: {}", place.at.line, problem.message),
                None => problem.message.clone(),
            });
            described.collect::<String>()
        })?;
        Ok(root.value)
    }

    pub(super) fn read_yaml(&mut self, path: &str) -> Option<Data> {
        self.seen.insert(path.to_owned());
        let parsed = self.peek_yaml(path);
        parsed.map_err(|error| self.leave(path, &error, UNREADABLE)).ok()
    }

    /// Adds the files at or below a path to the new project. A link becomes a copy of its target.
    pub(super) fn copy(&mut self, path: &str) {
        for path in self.files(path) {
            if self.copies.contains_key(&path) || self.is_too_large() {
                continue;
            }
            match self.load(&path) {
                Err(error) => self.leave(&path, &error, UNREADABLE),
                Ok(_) if is_reserved(&path) => self.leave(&path, "", "the new project needs this path for itself"),
                Ok((content, _)) if self.is_secret(&path, &content) => self.leave(
                    &path,
                    "",
                    "passwords and private keys are not copied; encrypt the file, or use a `Secret`",
                ),
                Ok((content, mode)) => {
                    self.bytes += content.len();
                    self.seen.insert(path.clone());
                    let mode = (mode & 0o777) | 0o600;
                    self.copies.insert(path.clone(), ProjectFile { path, content, mode });
                }
            }
        }
    }

    fn is_secret(&self, path: &str, content: &[u8]) -> bool {
        let real = self.real(path).unwrap_or_default();
        let has_secret_name = is_secret_file_name(path) || is_secret_file_name(&real.to_string_lossy());
        !is_encrypted(content) && (self.secret_files.contains(&real) || has_secret_name || has_private_key(content))
    }
}

fn is_reserved(path: &str) -> bool {
    let top = path.split('/').next().unwrap_or_default().to_lowercase();
    // Cargo compiles the Rust files in these directories.
    let is_compiled = is_listed("benches examples tests", &top) && split_name(path).1 == "rs";
    is_listed(RESERVED_NAMES, &top) || is_compiled || path.split('/').any(|part| part == ".git")
}

fn is_secret_file_name(path: &str) -> bool {
    let (name, extension) = (file_name(path).to_lowercase(), split_name(path).1);
    let letters = name.replace(|c: char| !c.is_ascii_alphabetic(), "");
    let is_password = ["vaultpass", "vaultpw", "vaultkey", "vaultsecret"]
        .iter()
        .any(|word| letters.contains(word))
        || is_listed(
            ".ansible-vault .ansible_vault .pass .passwd .password .vault pass.txt password.txt vault.txt",
            &name,
        );
    is_password && !is_listed("j2 json yaml yml", extension) || is_listed("creds jks p12 pfx ppk", extension)
}

/// Returns whether a file has a whole private key. Examples in comments, and templates around a variable, do not count.
fn has_private_key(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    let is_base64 =
        |line: &str| line.len() >= 40 && line.chars().all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c));
    let has_body = |rest: &str| {
        let lines = rest.split('\n').take(6).flat_map(|line| line.split("\\n").take(6));
        lines.map(str::trim).any(is_base64)
    };
    let starts_key = |rest: &str| {
        let parts = rest.split_once("-----");
        parts.is_some_and(|(label, body)| label.contains("PRIVATE KEY") && has_body(body))
    };
    text.split("-----BEGIN ").skip(1).any(starts_key) || text.lines().any(|line| line.starts_with("AGE-SECRET-KEY-1"))
}
