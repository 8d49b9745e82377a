use super::home::{create_ssh_directory, ssh_directory_of};
use crate::kinds::files::file::{path_digest, resolve_location};
use crate::kinds::prelude::*;

/// Generates a key in memory, and prints it.
const GENERATE_SCRIPT: &str = r#"d=$(mktemp -d /run/mesos-iac-key.XXXXXX) || exit; trap 'rm -r "$d"' EXIT; ssh-keygen -q -N '' -f "$d/key" "$@" && cat "$d/key""#;

/// Ensures that an SSH key without a passphrase exists, with its public key in `PATH.pub`.
///
/// The host generates the key. An existing private key is never replaced. If the key is in a missing directory `.ssh`,
/// that directory is created with mode 0700.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let key = ssh_key_pair("/home/backup/.ssh/id_ed25519").owner("backup").comment("backup");
/// ```
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.ssh-key-pair", key = path)]
#[resource(keep = "a lost key cannot be generated again; remove it with `file(…).absent()`")]
#[builder(ssh_key_pair, check = validate)]
pub struct SshKeyPair {
    #[param(argument)]
    path: AbsPath,
    /// Requires RSA with this many bits. By default, a new key uses Ed25519, and an existing key may use any algorithm.
    #[param(method = rsa(bits))]
    rsa_bits: Option<u16>,
    /// Requires ECDSA with 256, 384 or 521 bits.
    #[param(method = ecdsa(bits))]
    ecdsa_bits: Option<u16>,
    /// Sets the comment of the public key. Unmanaged by default.
    comment: Option<String>,
    /// Sets the owner of both files, by name or numeric ID. Unmanaged by default.
    #[param(method = owner(user))]
    owner: Option<String>,
    /// Sets the group of both files, by name or numeric ID. Unmanaged by default.
    group: Option<String>,
}

impl SshKeyPair {
    fn public_path(&self) -> Result<AbsPath> {
        Ok(AbsPath::new(format!("{}.pub", self.path))?)
    }

    fn attributes(&self, mode: Mode) -> PathAttributes {
        PathAttributes {
            mode: Some(mode),
            owner: self.owner.clone(),
            group: self.group.clone(),
        }
    }

    fn algorithm(&self) -> Option<(&'static str, u16)> {
        self.rsa_bits
            .map(|bits| ("rsa", bits))
            .or(self.ecdsa_bits.map(|bits| ("ecdsa", bits)))
    }

    /// Derives the public key, without a comment. `ssh-keygen` gets a copy, because it rejects a file with a loose mode.
    fn derive_public_key(&self, system: &dyn ReadSystem) -> Result<String> {
        let private = system.read(&self.path)?.unwrap_or_default();
        let (is_valid, text) = test_content(system, &["ssh-keygen", "-y", "-P", "", "-f", "{}"], private)?;
        let public = text
            .lines()
            .last()
            .unwrap_or_default()
            .split(' ')
            .take(2)
            .collect::<Vec<_>>()
            .join(" ");
        if !is_valid {
            return Err(Error::message(format!(
                "invalid SSH key {}: expected a private key without a passphrase; repair the file, or move it away with its public key",
                self.path
            )));
        }
        if let Some((name, bits)) = self.algorithm() {
            let (_, text) = test_content(system, &["ssh-keygen", "-l", "-f", "{}"], format!("{public}\n").into())?;
            if !text.starts_with(&format!("{bits} ")) || !text.contains(&format!("({})", name.to_uppercase())) {
                return Err(Error::message(format!(
                    "cannot change the SSH key {}: expected {name} with {bits} bits; move it away with its public key to get a new key",
                    self.path
                )));
            }
        }
        Ok(public)
    }

    /// Returns the line for the public file, unless the file already has the key and the declared comment.
    fn outdated_line(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let public = self.derive_public_key(system)?;
        let line = format!("{public} {}", self.comment.as_deref().unwrap_or_default())
            .trim_end()
            .to_owned();
        let current = read_text(system, self.public_path()?)?.unwrap_or_default();
        let is_current =
            current.trim_end() == line || self.comment.is_none() && current.starts_with(&format!("{public} "));
        Ok((!is_current).then_some(line))
    }
}

impl Converge for SshKeyPair {
    fn validate(&self) -> Result<()> {
        let is_valid = matches!(
            (self.rsa_bits, self.ecdsa_bits),
            (None | Some(2048..=16384), None) | (None, Some(256 | 384 | 521))
        );
        require_valid(
            is_valid,
            "SSH key",
            self.path.as_str(),
            "either RSA with 2048 to 16384 bits, or ECDSA with 256, 384 or 521",
        )?;
        self.public_path()?;
        self.comment
            .iter()
            .try_for_each(|comment| validate_single_line("comment", comment).map(drop))?;
        self.owner
            .iter()
            .chain(&self.group)
            .try_for_each(|name| validate_owner_or_group(name).map(drop))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if system.is_simulated() {
            return Err(unknowable_error(format!("the SSH key {}", self.path)));
        }
        let (private, public) = (
            system.entry(&system.resolve(&self.path)?)?,
            system.entry(&system.resolve(&self.public_path()?)?)?,
        );
        let mut diff = Diff::new();
        if private.is_none() && public.is_some() {
            return Err(Error::message(format!(
                "cannot generate the SSH key {0}: {0}.pub exists, and would be lost; restore its private key, or move it away",
                self.path
            )));
        }
        if private.is_none() {
            diff.push(
                "key",
                Shown::Absent,
                self.algorithm().map_or("ed25519", |(name, _)| name),
            );
            system.require_changeable(&self.path, PathChange::Write)?;
        } else if let Some(line) = self.outdated_line(system)? {
            diff.push("public key", public.as_ref().map(|_| "other"), line);
        }
        compare_attributes(&mut diff, private.as_ref(), &self.attributes(Mode::SECRET), system)?;
        if diff.is_empty() {
            compare_attributes(&mut diff, public.as_ref(), &self.attributes(Mode::FILE), system)?;
            diff.changes
                .iter_mut()
                .for_each(|change| change.property.push_str(" of the public key"));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let (private, public) = (self.attributes(Mode::SECRET), self.attributes(Mode::FILE));
        if !exists(system, &self.path)? {
            create_ssh_directory(system, &self.path, self.owner.as_deref())?;
            let (name, bits) = self.algorithm().unwrap_or(("ed25519", 256));
            let words = [
                "sh",
                "-c",
                GENERATE_SCRIPT,
                "ssh-keygen",
                "-C",
                "",
                "-t",
                name,
                "-b",
                &bits.to_string(),
            ];
            let key = stdout_or_error(
                &["ssh-keygen"],
                system.run_with(&invoke(words)?, &PrivateData::default())?,
            )?;
            system.write_file(
                &self.path,
                &FileWrite {
                    attributes: &private,
                    ..FileWrite::new(key.as_bytes())
                },
            )?;
        }
        system.set_attributes(&system.resolve(&self.path)?, &private)?;
        Ok(match self.outdated_line(system)?.map(|line| line + "\n") {
            Some(line) => system.write_file(
                &self.public_path()?,
                &FileWrite {
                    attributes: &public,
                    ..FileWrite::new(line.as_bytes())
                },
            ),
            None => system.set_attributes(&system.resolve(&self.public_path()?)?, &public),
        }?)
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        (diff.has("key") && ssh_directory_of(&self.path).is_none()).then_some(&self.path)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, &self.public_path()?).map(Some)
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, true)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn programs(&self) -> Vec<&str> {
        vec!["ssh-keygen"]
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().write(Effect::Path(self.path.clone()));
        effects.writes.extend(self.public_path().map(Effect::Path));
        effects
            .read_if(self.owner.clone().map(Effect::User))
            .read_if(self.group.clone().map(Effect::Group))
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for SshKeyPair {
    fn mode_in_tree(&self, path: &AbsPath, _: bool) -> Option<Mode> {
        match *path == self.path {
            true => Some(Mode::SECRET),
            false => (*path == self.public_path().ok()?).then_some(Mode::FILE),
        }
    }
}
