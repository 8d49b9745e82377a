use super::ssh_key::{fingerprint, has_public_key, is_entry};
use crate::kinds::edits::edit::constant_bytes;
use crate::kinds::edits::text::Lines;
use crate::kinds::files::existing_entry::require_lasting_target;
use crate::kinds::prelude::*;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha1::Sha1;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;

/// Public keys in the form `TYPE BASE64`, grouped by key type.
type Keys = BTreeMap<String, BTreeSet<String>>;

/// The keys of one SSH server in a `known_hosts` file; see [`known_host()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.known-host", key = key)]
pub struct KnownHost {
    key: String,
    path: AbsPath,
    /// The server's name in the form that `ssh` looks up: `HOST` or `[HOST]:PORT`, in lower case.
    name: String,
    /// The declared public keys. If the list is empty, all keys of the server are removed.
    keys: Vec<Content>,
    is_hashed: bool,
    /// The types of the keys to remove if there are no `keys`. All types if it is empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    removed_types: BTreeSet<String>,
}

/// Ensures that SSH clients know the public keys of a server. Keeps the entries of other servers.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX";
/// cx.add(known_host("git.example.org").port(2222).key(key));
/// # Ok(())
/// # }
/// ```
///
/// A declared key replaces the server's other keys of the same type, even in lines with hashed names. If the line of a
/// replaced key also lists other servers, the line is kept for those servers. Lines with wildcards, `@cert-authority`
/// or `@revoked` are not changed.
///
/// If the file is missing, it is created with owner root and mode 0644. To manage a user's `known_hosts` file, also
/// declare `file(PATH).owner(…)`.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(known_host, standalone)]
pub struct KnownHostBuilder {
    #[param(argument, map = |host: String| host.to_ascii_lowercase())]
    host: String,
    #[param(skip, default = 22)]
    port: u16,
    /// Sets the path of the `known_hosts` file. Defaults to `/etc/ssh/ssh_known_hosts`, which applies to all users.
    #[param(default = "/etc/ssh/ssh_known_hosts")]
    path: String,
    /// Adds public keys, given as text or as an observed value. Accepts the content of a `.pub` file or the output of
    /// `ssh-keyscan`.
    #[param(each = key)]
    keys: Vec<ContentSource>,
    /// Hashes the server's name in newly added lines, like the SSH option `HashKnownHosts`.
    #[param(method = hashed)]
    is_hashed: bool,
    /// Ensures that the file has no key for the server.
    #[param(absent)]
    present: bool,
    deferred_error: DeferredError,
}

#[reference]
impl KnownHostBuilder {
    /// Sets the port of the server. Defaults to 22.
    pub fn port(mut self, port: u16) -> Self {
        if port == 0 {
            let error = Error::message("invalid port 0: expected 1-65535");
            self.deferred_error.catch(Err::<(), _>(error));
        }
        self.port = port;
        self
    }

    fn build_without_keys(&self) -> Result<KnownHost> {
        if !is_word(&self.host, ".-_") && self.host.parse::<Ipv6Addr>().is_err() {
            return Err(Error::message(format!(
                "invalid known host {:?}: expected one host name or IP address; set a port with `.port(…)`",
                self.host
            )));
        }
        let name = match self.port {
            22 => self.host.clone(),
            port => format!("[{}]:{port}", self.host),
        };
        let path = AbsPath::new(&self.path)?;
        Ok(KnownHost {
            key: format!("{path}: {name}"),
            path,
            name,
            keys: Vec::new(),
            is_hashed: self.is_hashed,
            removed_types: BTreeSet::new(),
        })
    }
}

impl Declare for KnownHostBuilder {
    type Out = KnownHost;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.build_without_keys()?.id()?)
    }

    fn build(self, host: &HostView<'_>) -> Result<KnownHost> {
        let mut known = self.build_without_keys()?;
        self.deferred_error.check()?;
        if self.present == self.keys.is_empty() {
            return Err(Error::message(format!(
                "invalid known host {}: expected either `.key(…)` or `.absent()`",
                known.name
            )));
        }
        for source in self.keys {
            let content = source.resolve(host)?;
            if let Some(text) = constant_bytes(&content) {
                known.parse_keys_into(&text, &mut Keys::new())?;
            }
            known.keys.push(content);
        }
        Ok(known)
    }
}

impl KnownHost {
    /// Returns the path of the file.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Parses the public keys in `text` and adds them to `keys`. The error omits the text, which may be a private key.
    fn parse_keys_into(&self, text: &[u8], keys: &mut Keys) -> Result<()> {
        let text = String::from_utf8_lossy(text);
        let key = |line: &str| {
            let words: Vec<&str> = line.split_whitespace().take(3).collect();
            let pair = words.windows(2).find(|pair| has_public_key(&pair.join(" ")))?;
            Some((pair[0].to_owned(), pair.join(" ")))
        };
        let found: Option<Vec<_>> = text.lines().filter(|line| is_entry(line)).map(key).collect();
        let Some(found) = found.filter(|found| !found.is_empty()) else {
            return Err(Error::message(format!(
                "invalid key of known host {}: expected one public key per line, such as `ssh-ed25519 AAAA…`",
                self.name
            )));
        };
        for (key_type, key) in found {
            keys.entry(key_type).or_default().insert(key);
        }
        Ok(())
    }

    fn hash_name(&self, salt: &[u8]) -> Option<String> {
        let hash = Hmac::<Sha1>::new_from_slice(salt)
            .ok()?
            .chain_update(&self.name)
            .finalize();
        Some(format!(
            "|1|{}|{}",
            STANDARD.encode(salt),
            STANDARD.encode(hash.into_bytes())
        ))
    }

    fn matches_server(&self, name: &str) -> bool {
        let salt = || STANDARD.decode(name.strip_prefix("|1|")?.split('|').next()?).ok();
        name.eq_ignore_ascii_case(&self.name) || salt().and_then(|salt| self.hash_name(&salt)).as_deref() == Some(name)
    }

    /// Returns the new content of the file, the server's current keys, and its declared keys.
    fn compute_edit(&self, system: &dyn ReadSystem) -> Result<(Vec<u8>, Keys, Keys)> {
        let (mut current, mut desired) = (Keys::new(), Keys::new());
        for content in &self.keys {
            self.parse_keys_into(&content.reveal(system)?, &mut desired)?;
        }
        let content = system.read(&self.path)?.unwrap_or_default();
        let (mut lines, mut removed) = (Lines::parse(&content), Vec::new());
        for index in 0..lines.len() {
            let line = lines.get(index).trim_ascii_start();
            let text = String::from_utf8_lossy(line);
            let [names, key_type, encoded] = text.split_whitespace().take(3).collect::<Vec<_>>()[..] else {
                continue;
            };
            let (own, others): (Vec<_>, Vec<_>) = names.split(',').partition(|name| self.matches_server(name));
            let is_other_type = !self.removed_types.is_empty() && !self.removed_types.contains(key_type);
            if is_other_type || own.is_empty() || names.starts_with('#') || !line.starts_with(names.as_bytes()) {
                continue;
            }
            let key = format!("{key_type} {encoded}");
            let is_kept = desired
                .get(key_type)
                .map_or(!desired.is_empty(), |keys| keys.contains(&key));
            current.entry(key_type.to_owned()).or_default().insert(key);
            if !is_kept && others.is_empty() {
                removed.push(index);
            } else if !is_kept {
                let rest = [others.join(",").as_bytes(), &line[names.len()..]].concat();
                lines.set(index, &rest);
            }
        }
        lines.remove(&removed);
        let is_missing = |key: &&String| !current.values().any(|keys| keys.contains(*key));
        for key in desired.values().flatten().filter(is_missing) {
            let salt = crate::random::bytes::<20>().map_err(|error| Error::message(error.to_string()))?;
            let hashed = self.hash_name(&salt).filter(|_| self.is_hashed);
            lines.insert(
                lines.len(),
                format!("{} {key}", hashed.as_ref().unwrap_or(&self.name)).as_bytes(),
            );
        }
        let mut edited = lines.to_bytes();
        // End the file with a newline, because other tools append to it without checking that the last line is
        // complete.
        edited.extend(edited.last().is_some_and(|byte| *byte != b'\n').then_some(b'\n'));
        Ok((edited, current, desired))
    }
}

impl Converge for KnownHost {
    fn declares_absence(&self) -> bool {
        self.keys.is_empty()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (_, current, desired) = self.compute_edit(system)?;
        let mut diff = Diff::new();
        for key_type in if desired.is_empty() { &current } else { &desired }.keys() {
            let shown = |keys: &Keys| {
                let fingerprints = keys.get(key_type)?.iter().map(|key| fingerprint(key));
                Some(fingerprints.collect::<Vec<_>>().join(" "))
            };
            if current.get(key_type) != desired.get(key_type) {
                diff.push(key_type, shown(&current), shown(&desired));
            }
        }
        if !diff.is_empty() {
            let target = system.resolve(&self.path)?;
            if crate::kinds::files::file::resolve_location(system, &self.path, false)?.as_ref() != Some(&target) {
                require_lasting_target(&self.path, &target, "")?;
            }
            system.require_changeable(&target, PathChange::Write)?;
        }
        Ok(diff.into())
    }

    /// Writes the edited file. This resource keeps the default scheduling (`Work::Alone`) and never runs in parallel,
    /// because other resources may edit the same file.
    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        super::home::create_ssh_directory(system, &self.path, None)?;
        Ok(system.write_file(&self.path, &FileWrite::new(&self.compute_edit(system)?.0))?)
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        super::home::ssh_directory_of(&self.path)
            .is_none()
            .then_some(&self.path)
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        let (_, current, desired) = self.compute_edit(system)?;
        Ok(!desired.is_empty() && !desired.keys().any(|key_type| current.contains_key(key_type)))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            keys: Vec::new(),
            ..self.clone()
        };
        (!self.keys.is_empty()).then(|| Box::new(absent) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .read(Effect::Path(self.path.clone()))
            .write(Effect::FilePart(self.path.clone(), format!("host {}", self.name)))
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Pruning for KnownHost {
    fn inverse_on(&self, system: &dyn ReadSystem, previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        let (_, current, desired) = self.compute_edit(system).ok().filter(|_| !self.keys.is_empty())?;
        let mut removed_types = previous
            .and_then(as_kind::<Self>)
            .map(|previous| previous.removed_types.clone())
            .unwrap_or_default();
        // The inverse of an earlier release names no types. It stands for the declared ones.
        let is_first = removed_types.is_empty();
        removed_types.extend(
            desired
                .into_keys()
                .filter(|key_type| is_first || !current.contains_key(key_type)),
        );
        Some(Box::new(Self {
            keys: Vec::new(),
            removed_types,
            ..self.clone()
        }))
    }
}

impl Compilation for KnownHost {
    fn shared_path(&self) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn conflict_with(&self, owner: &dyn Resource) -> Option<(String, String)> {
        let message = format!("edits {}, but {} manages the whole file", self.path, owner.id().ok()?);
        let hint = "make the change in that resource, or declare the file without content";
        crate::kinds::Edit::owner_prevents_edits(owner).then(|| (message, hint.to_owned()))
    }
}
