//! Reads and writes secrets in encrypted files and in Vault.
//!
//! Errors are reasons without an object. Callers add the name of the secret.

mod age;
pub(crate) mod ansible_vault;
mod encrypted_file;
mod generate;
pub(crate) mod input;
mod password_hash;
mod scratch;
mod sops;
mod vault;
mod vault_settings;

pub(crate) use age::encrypt_to_recipients;
pub(crate) use encrypted_file::EncryptedFile;
pub(crate) use generate::generate;
pub(crate) use password_hash::hash_password;
pub(crate) use scratch::Scratch;

use crate::import::ansible::document::{Document, Leaf};
use crate::words::SecretSource;
use ansible_vault::VaultPasswords;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

type Result<T> = std::result::Result<T, String>;

/// Access to the environment variables that name keys and servers. An empty variable counts as unset.
#[derive(Clone, Copy)]
pub(crate) struct Variables<'v>(pub(crate) &'v dyn Fn(&str) -> Option<Vec<u8>>);

impl Variables<'_> {
    fn bytes(self, name: &str) -> Option<Vec<u8>> {
        (self.0)(name).filter(|value| !value.is_empty())
    }

    fn text(self, name: &str) -> Option<String> {
        Some(String::from_utf8_lossy(&self.bytes(name)?).into_owned())
    }

    fn path(self, name: &str) -> Option<PathBuf> {
        Some(self.expand_home(OsString::from_vec(self.bytes(name)?).as_ref()))
    }

    fn expand_home(self, path: &Path) -> PathBuf {
        match (path.strip_prefix("~"), self.bytes("HOME")) {
            (Ok(rest), Some(home)) => PathBuf::from(OsString::from_vec(home)).join(rest),
            _ => path.to_owned(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Store {
    Age,
    Sops,
    AnsibleVault,
    Vault,
}

/// The parts of a source `STORE:PATH#KEY`.
#[derive(Clone, Copy)]
pub(crate) struct Address<'s> {
    pub(crate) store: Store,
    pub(crate) path: &'s str,
    key: Option<&'s str>,
}

impl<'s> Address<'s> {
    pub(crate) fn of(source: &'s SecretSource) -> Result<Self> {
        let (store, text) = match source.innermost() {
            SecretSource::Age(text) => (Store::Age, text),
            SecretSource::Sops(text) => (Store::Sops, text),
            SecretSource::AnsibleVault(text) => (Store::AnsibleVault, text),
            SecretSource::Vault(text) => (Store::Vault, text),
            _ => return Err("expected a source that starts with `age:`, `sops:`, `ansible-vault:` or `vault:`".into()),
        };
        match text
            .split_once('#')
            .map_or((text.as_str(), None), |(path, key)| (path, Some(key)))
        {
            ("", _) | (_, Some("")) => Err("missing path or key: expected `PATH` or `PATH#KEY`".into()),
            (path, key) => Ok(Self { store, path, key }),
        }
    }

    fn require_key(self) -> Result<&'s str> {
        self.key
            .ok_or_else(|| "missing key: expected `vault:MOUNT/PATH#KEY`".into())
    }
}

/// The bytes of a secret at its source.
pub(crate) enum Stored {
    /// Bytes to which an editor or `echo` may have added a newline.
    Unmarked(Vec<u8>),
    Exact(Vec<u8>),
}

/// The files and Vault entries that were read. Failures are kept too, so that a wrong key causes only one prompt.
#[derive(Default)]
pub(crate) struct Stores {
    /// Decrypted files by store, real path, and whether sops converted them to JSON.
    files: BTreeMap<(Store, PathBuf, bool), Result<OpenFile>>,
    formats: BTreeMap<PathBuf, Result<sops::Format>>,
    passwords: Option<Result<VaultPasswords>>,
    vault: Option<Result<vault::Client>>,
}

struct OpenFile {
    text: Vec<u8>,
    /// False for a plain YAML file, in which only the `!vault` values are secrets.
    was_encrypted: bool,
    document: Option<Result<Document>>,
}

impl Stores {
    pub(crate) fn read(&mut self, source: &SecretSource, variables: Variables<'_>) -> Result<Stored> {
        let address = Address::of(source)?;
        if address.store == Store::Vault {
            let key = address.require_key()?;
            let client = self.vault.get_or_insert_with(|| vault::Client::new(variables));
            return cached(client)?.read(address.path, key).map(Stored::Unmarked);
        }
        let path = Path::new(address.path);
        let real_path = path.canonicalize().map_err(|error| file_error("read", path, &error))?;
        let format = match address.store {
            Store::Sops => {
                let detect = || Ok(sops::Format::of(path, &input::read_whole_file(path)?));
                *cached(self.formats.entry(path.to_owned()).or_insert_with(detect))?
            }
            _ => sops::Format::Binary,
        };
        let as_json = address.key.is_some() && format.has_lines();
        let mut decrypt =
            |text: &[u8]| cached(self.passwords.get_or_insert_with(|| VaultPasswords::load(variables)))?.decrypt(text);
        let file = self
            .files
            .entry((address.store, real_path, as_json))
            .or_insert_with(|| {
                let stored = input::read_whole_file(path)?;
                let (text, was_encrypted) = match address.store {
                    Store::Age => (age::decrypt(path, variables)?, true),
                    Store::Sops if as_json => (sops::decrypt_as_json(path, format)?, true),
                    Store::Sops => (sops::decrypt(path, format)?, true),
                    _ if ansible_vault::is_encrypted(&stored) => (decrypt(&stored)?, true),
                    _ => (stored, false),
                };
                Ok(OpenFile {
                    text,
                    was_encrypted,
                    document: None,
                })
            });
        let file = cached(file)?;
        let writer = match file.was_encrypted {
            true if as_json => "`secrets edit`",
            true => "`secrets edit` or `secrets generate`",
            false => "`ansible-vault encrypt_string`",
        };
        let value = match address.key {
            None => Stored::Unmarked(file.text.clone()),
            Some(key) => {
                match cached(file.document.get_or_insert_with(|| parse_for_keys(&file.text)))?.leaf(key, writer)? {
                    Leaf::Encrypted(text) => return decrypt(text.as_bytes()).map(Stored::Unmarked),
                    Leaf::Template(_) if address.store == Store::AnsibleVault => {
                        return Err(
                            "the value is a Jinja template, which is not evaluated; use the key that it names, or \
                                mark literal text with `!unsafe`"
                                .into(),
                        );
                    }
                    Leaf::Text(text) | Leaf::Template(text) => Stored::Unmarked(text.into()),
                    Leaf::Binary(bytes) => Stored::Exact(bytes),
                }
            }
        };
        match file.was_encrypted {
            true => Ok(value),
            false => Err("the value is not encrypted: expected a file of `ansible-vault encrypt`, or the key of a `!vault` value".into()),
        }
    }
}

fn parse_for_keys(text: &[u8]) -> Result<Document> {
    Document::parse(text).map_err(|reason| format!("{reason}; `#KEY` needs YAML or JSON"))
}

fn cached<T>(result: &mut Result<T>) -> Result<&mut T> {
    result.as_mut().map_err(|reason| reason.clone())
}

fn file_error(verb: &str, path: &Path, error: &std::io::Error) -> String {
    format!("cannot {verb} {}: {error}", path.display())
}

fn random_bytes<const N: usize>() -> Result<[u8; N]> {
    crate::random::bytes().map_err(|error| format!("cannot get random bytes: {error}"))
}

fn random_name() -> Result<String> {
    Ok(crate::model::hex(&random_bytes::<6>()?))
}

/// Returns a path that a program cannot mistake for an option.
fn as_operand(path: &Path) -> PathBuf {
    Path::new(".").join(path)
}
