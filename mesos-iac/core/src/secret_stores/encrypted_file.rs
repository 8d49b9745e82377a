//! Replaces the content of an encrypted file. The file always has either its old content or readable new content.

use super::ansible_vault::{self, Identity, VaultPasswords};
use super::input::{check_size, read_whole_file};
use super::sops::Format;
use super::{Address, Result, Scratch, Store, Variables, age, as_operand, file_error, random_name, sops};
use crate::atomic_file;
use crate::file_lock::FileLock;
use crate::import::ansible::document::Document;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

enum Encryption {
    Age { recipients: PathBuf },
    Sops(Format),
    AnsibleVault(Identity),
}

/// An encrypted file, which need not exist yet.
pub(crate) struct EncryptedFile<'f> {
    path: &'f Path,
    /// The path without symbolic links.
    real_path: PathBuf,
    encryption: Encryption,
    stored: Option<Vec<u8>>,
    /// The decrypted content at the time of opening.
    pub(crate) text: Vec<u8>,
    pub(crate) scratch: Scratch,
    variables: Variables<'f>,
}

impl<'f> EncryptedFile<'f> {
    pub(crate) fn open(address: Address<'f>, variables: Variables<'f>) -> Result<Self> {
        let path = Path::new(address.path);
        if address.store == Store::Vault {
            return Err("expected a file; change entries of Vault with `vault kv patch`".into());
        }
        let real_path = resolve(path)?;
        let stored = read_if_present(&real_path)?;
        let scratch = Scratch::new(variables)?;
        let (text, encryption) = match (address.store, &stored) {
            (Store::Age, _) => {
                let recipients = age::find_recipients(&real_path)?;
                let text = stored.as_ref().map(|_| age::decrypt(path, variables));
                (text.transpose()?.unwrap_or_default(), Encryption::Age { recipients })
            }
            (Store::Sops, Some(stored)) => {
                let format = Format::of(path, stored);
                (sops::decrypt(path, format)?, Encryption::Sops(format))
            }
            (Store::Sops, None) => (Vec::new(), Encryption::Sops(Format::of_name(path))),
            (_, Some(stored)) if !ansible_vault::is_encrypted(stored) => {
                return Err(
                    "the file is not encrypted as a whole; write `!vault` values with `ansible-vault encrypt_string`"
                        .into(),
                );
            }
            (_, Some(stored)) => {
                let (text, identity) = VaultPasswords::load(variables)?.open(stored)?;
                (text, Encryption::AnsibleVault(identity))
            }
            (_, None) => (
                Vec::new(),
                Encryption::AnsibleVault(VaultPasswords::load(variables)?.identity_for_new_file()?),
            ),
        };
        Ok(Self {
            path,
            real_path,
            encryption,
            stored,
            text,
            scratch,
            variables,
        })
    }

    pub(crate) const fn exists(&self) -> bool {
        self.stored.is_some()
    }

    /// Returns the path without the extension `.age`.
    pub(crate) fn plain_name(&self) -> PathBuf {
        match self.path.extension().is_some_and(|extension| extension == "age") {
            true => self.path.with_extension(""),
            false => self.path.to_owned(),
        }
    }

    pub(super) fn format(&self) -> Format {
        match self.encryption {
            Encryption::Sops(format) => format,
            _ => Format::of_name(&self.plain_name()),
        }
    }

    /// Returns whether the file is meant to be YAML or JSON. Ansible's files of variables need no extension.
    pub(super) fn is_document(&self) -> bool {
        let has_variables = matches!(self.encryption, Encryption::AnsibleVault(_))
            && self.path.extension().is_none()
            && self
                .real_path
                .iter()
                .any(|name| name == "group_vars" || name == "host_vars");
        has_variables || matches!(self.format(), Format::Yaml | Format::Json)
    }

    /// Checks that new content could be saved, before the user spends time on it.
    pub(crate) fn check_writable(&self) -> Result<()> {
        rustix::fs::access(self.directory(), rustix::fs::Access::WRITE_OK)
            .map_err(|error| file_error("write to", self.directory(), &error.into()))?;
        match self.encryption {
            Encryption::Sops(_) if self.exists() => Ok(()),
            _ if self.format().has_lines() => self.encrypt(b"a=b\n").map(drop),
            _ => self.encrypt(br#"{"a": "b"}"#).map(drop),
        }
    }

    /// Checks that the keys of the file stay readable with the new content.
    pub(crate) fn check_syntax(&self, text: &[u8]) -> Result<()> {
        // A file that was no single document before, such as a stream of manifests, is used as a whole.
        let has_keys = |old: &Document| self.is_document() || old.is_map() && !self.format().has_lines();
        let Some(old) = Document::parse(&self.text).ok().filter(has_keys) else {
            return Ok(());
        };
        let new = Document::parse(text)?;
        if old.require_keys().is_ok() && new.require_keys().is_err() {
            return Err("invalid YAML: expected `KEY: VALUE`, with a space after the colon".into());
        }
        let old_values = old.values();
        for (keys, (line, value)) in new.values() {
            if let Err(reason) = value
                && old_values.get(&keys).is_none_or(|(_, old)| old.is_ok())
            {
                return Err(format!("line {line} of the plain text: {reason}"));
            }
        }
        new.reject_duplicate_keys()
    }

    /// Encrypts new content, and checks that the user can decrypt the result and gets the same values.
    pub(crate) fn encrypt(&self, text: &[u8]) -> Result<Vec<u8>> {
        let (stored, changed_line) = self.encrypt_and_compare(text)?;
        let advice = match self.format() {
            Format::Ini => {
                "put the value between backticks, comments on their own lines, and each key on one line only"
            }
            Format::Dotenv => "set each key once",
            _ => "put the key and the value in quotes",
        };
        changed_line.map_or(Ok(stored), |line| {
            Err(format!(
                "line {line} of the plain text: sops would change the value; {advice}"
            ))
        })
    }

    /// Returns the encrypted content, and the first line whose value the encryption has changed.
    fn encrypt_and_compare(&self, text: &[u8]) -> Result<(Vec<u8>, Option<u32>)> {
        let stored = check_size(match &self.encryption {
            Encryption::Age { recipients } => age::encrypt(text, recipients)?,
            Encryption::Sops(format) => sops::encrypt(self.path, *format, self.stored.as_deref(), text, &self.scratch)?,
            Encryption::AnsibleVault(identity) => identity.encrypt(text)?,
        })?;
        let copy = self.scratch.write("copy", self.path, &stored)?;
        let changed_line = match &self.encryption {
            Encryption::Age { .. } => age::decrypt(&copy, self.variables).map(|_| None),
            Encryption::Sops(format) => sops::find_changed_line(&copy, *format, text),
            Encryption::AnsibleVault(identity) => identity.decrypt(&stored).map(|_| None),
        };
        let changed_line = changed_line.map_err(|reason| format!("you could not decrypt the new file: {reason}"))?;
        Ok((stored, changed_line))
    }

    /// Replaces the file with the result of [`Self::encrypt`], unless the file changed since it was opened.
    pub(crate) fn replace(&self, stored: &[u8]) -> Result<()> {
        // Some network file systems cannot lock a directory. The comparison still finds all but simultaneous writes.
        let _lock = File::open(self.directory()).and_then(FileLock::wait).ok();
        if read_if_present(&self.real_path)? != self.stored {
            return Err("another program has changed the file".into());
        }
        self.write(&self.real_path, stored)
    }

    /// Encrypts content that cannot replace the file, and writes it to a new file in the same directory.
    pub(crate) fn write_rejected(&self, text: &[u8]) -> Result<PathBuf> {
        let name = self.path.file_name().unwrap_or_default().display();
        let path = self.directory().join(format!(".rejected-{}-{name}", random_name()?));
        self.write(&path, &self.encrypt_and_compare(text)?.0)?;
        Ok(path)
    }

    fn directory(&self) -> &Path {
        self.real_path.parent().unwrap_or(&self.real_path)
    }

    fn write(&self, path: &Path, stored: &[u8]) -> Result<()> {
        atomic_file::replace_like(path, &self.real_path, &|file| file.write_all(stored))
            .map_err(|error| file_error("write", path, &error))
    }
}

fn resolve(path: &Path) -> Result<PathBuf> {
    match (as_operand(path).parent(), path.file_name()) {
        (Some(directory), Some(name)) if path.symlink_metadata().is_err() => {
            let real = directory
                .canonicalize()
                .map_err(|error| file_error("open the directory", directory, &error));
            Ok(real?.join(name))
        }
        _ => path.canonicalize().map_err(|error| file_error("read", path, &error)),
    }
}

fn read_if_present(path: &Path) -> Result<Option<Vec<u8>>> {
    let exists = path.try_exists().map_err(|error| file_error("read", path, &error))?;
    exists.then(|| read_whole_file(path)).transpose()
}
