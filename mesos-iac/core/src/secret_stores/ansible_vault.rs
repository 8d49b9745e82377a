//! The formats 1.1 and 1.2 of Ansible Vault: a header line, then salt, HMAC and AES-256-CTR text in hexadecimal.

use super::input::{read_command_output, read_file};
use super::{Result, Variables, as_operand, random_bytes};
use crate::model::hex;
use crate::words::SecretText;
use ctr::cipher::{KeyIvInit as _, StreamCipher as _};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const DEFAULT_LABEL: &str = "default";
const BLOCK_SIZE: u8 = 16;

pub(crate) fn is_encrypted(text: &[u8]) -> bool {
    text.starts_with(b"$ANSIBLE_VAULT")
}

/// The passwords of Ansible Vault, for [`read_encrypted`](crate::import::ansible::read_encrypted).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct VaultPasswords {
    labeled: Vec<(String, SecretText)>,
    /// The errors of unreadable password files. As in Ansible, they matter only if no other password fits.
    failures: Vec<String>,
}

/// A password, with the header of the files that it encrypts.
pub(super) struct Identity {
    header: String,
    password: SecretText,
}

impl VaultPasswords {
    pub(crate) fn load(variables: Variables<'_>) -> Result<Self> {
        let list = variables.text("ANSIBLE_VAULT_IDENTITY_LIST").unwrap_or_default();
        let listed = list
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .map(|item| {
                let (label, path) = item.split_once('@').unwrap_or((DEFAULT_LABEL, item));
                (label, variables.expand_home(path.as_ref()))
            });
        let single = variables
            .path("ANSIBLE_VAULT_PASSWORD_FILE")
            .map(|path| (DEFAULT_LABEL, path));
        let mut passwords = Self {
            labeled: Vec::new(),
            failures: Vec::new(),
        };
        for (label, path) in listed.chain(single) {
            match read_password(label, &expand_variables(&path, variables), &passwords) {
                Ok(password) => passwords.labeled.push((label.to_owned(), password)),
                Err(reason) => passwords
                    .failures
                    .push(format!("cannot read the password file {}: {reason}", path.display())),
            }
        }
        match (&passwords.labeled[..], &passwords.failures[..]) {
            ([], []) => Err(
                "missing password of Ansible Vault; set ANSIBLE_VAULT_PASSWORD_FILE or ANSIBLE_VAULT_IDENTITY_LIST"
                    .into(),
            ),
            ([], failures) => Err(failures.join("; ")),
            _ => Ok(passwords),
        }
    }

    pub(crate) fn decrypt(&self, stored: &[u8]) -> Result<Vec<u8>> {
        Ok(self.open(stored)?.0)
    }

    /// Returns the plain text, and the identity that decrypted it.
    pub(super) fn open(&self, stored: &[u8]) -> Result<(Vec<u8>, Identity)> {
        let envelope = Envelope::parse(stored)?;
        for (_, password) in &self.labeled {
            if let Some(text) = envelope.decrypt(password)? {
                return Ok((
                    text,
                    Identity {
                        header: envelope.header,
                        password: password.clone(),
                    },
                ));
            }
        }
        let advice = match self.failures.is_empty() {
            true => "check ANSIBLE_VAULT_PASSWORD_FILE".to_owned(),
            false => self.failures.join("; "),
        };
        Err(format!("wrong password of Ansible Vault, or damaged data; {advice}"))
    }

    pub(super) fn identity_for_new_file(&self) -> Result<Identity> {
        let ([(label, password)], []) = (&self.labeled[..], &self.failures[..]) else {
            return Err("several passwords of Ansible Vault are set: expected one for a new file".into());
        };
        let header = match label.as_str() {
            DEFAULT_LABEL => "$ANSIBLE_VAULT;1.1;AES256".to_owned(),
            label => format!("$ANSIBLE_VAULT;1.2;AES256;{label}"),
        };
        Ok(Identity {
            header,
            password: password.clone(),
        })
    }
}

/// Replaces `$NAME` and `${NAME}` in a path. As in Ansible, the name of an unset variable stays.
fn expand_variables(path: &Path, variables: Variables<'_>) -> PathBuf {
    let Some((start, rest)) = path.to_str().and_then(|text| text.split_once('$')) else {
        return path.to_owned();
    };
    let expand = |part: &str| {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let braced = part.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let (name, rest) = braced.unwrap_or_else(|| part.split_at(end.unwrap_or(part.len())));
        variables
            .text(name)
            .map_or_else(|| format!("${part}"), |value| value + rest)
    };
    rest.split('$')
        .fold(start.to_owned(), |path, part| path + &expand(part))
        .into()
}

/// Reads a password as Ansible does: an executable file is a script that prints the password, and an `earlier` password
/// opens an encrypted file.
fn read_password(label: &str, path: &Path, earlier: &VaultPasswords) -> Result<SecretText> {
    let metadata = path.metadata().map_err(|error| error.to_string())?;
    let (text, blanks): (_, &[u8]) = if metadata.is_file() && metadata.permissions().mode() & 0o111 != 0 {
        let mut script = Command::new(as_operand(path));
        if path
            .file_stem()
            .is_some_and(|stem| stem.as_encoded_bytes().ends_with(b"-client"))
        {
            script.args(["--vault-id", label]);
        }
        let output = read_command_output(&mut script);
        (
            output.map_err(|reason| format!("{reason}; an executable file is run as a script"))?,
            b"\r\n",
        )
    } else {
        match read_file(path).map_err(|error| error.to_string())? {
            text if is_encrypted(&text) => (earlier.decrypt(&text)?, b"\r\n"),
            text => (text, b"\r\n \t\x0b\x0c"),
        }
    };
    let is_kept = |byte: &u8| !blanks.contains(byte);
    let ends = text.iter().position(is_kept).zip(text.iter().rposition(is_kept));
    let (first, last) = ends.ok_or("the password is empty")?;
    Ok(SecretText::new(text[first..=last].to_vec()))
}

impl Identity {
    pub(super) fn encrypt(&self, text: &[u8]) -> Result<Vec<u8>> {
        let salt = random_bytes::<32>()?;
        let (mut cipher, mac) = derive_keys(&self.password, &salt)?;
        let padding = BLOCK_SIZE - text.len().to_le_bytes()[0] % BLOCK_SIZE;
        let mut data = text.to_vec();
        data.resize(text.len() + usize::from(padding), padding);
        cipher.apply_keystream(&mut data);
        let tag = mac.chain_update(&data).finalize().into_bytes();
        let body = hex([hex(&salt), hex(&tag), hex(&data)].join("\n").as_bytes());
        let lines = std::iter::once(self.header.as_bytes()).chain(body.as_bytes().chunks(80));
        Ok(lines.flat_map(|line| [line, b"\n"]).collect::<Vec<_>>().concat())
    }

    pub(super) fn decrypt(&self, stored: &[u8]) -> Result<Vec<u8>> {
        Envelope::parse(stored)?
            .decrypt(&self.password)?
            .ok_or_else(damage_error)
    }
}

struct Envelope {
    header: String,
    salt: Vec<u8>,
    tag: Vec<u8>,
    data: Vec<u8>,
}

impl Envelope {
    fn parse(stored: &[u8]) -> Result<Self> {
        let stored = String::from_utf8_lossy(stored);
        let (header, body) = stored.trim_start().split_once('\n').ok_or_else(damage_error)?;
        let fields: Vec<&str> = header.split(';').map(str::trim).collect();
        if !matches!(fields[..], ["$ANSIBLE_VAULT", "1.1" | "1.2", "AES256", ..]) {
            return Err("unsupported header: expected Ansible Vault 1.1 or 1.2 with AES256".into());
        }
        let body = decode_hex(body.split_whitespace().collect::<String>().as_bytes())?;
        let parts = body
            .splitn(3, |byte| *byte == b'\n')
            .map(decode_hex)
            .collect::<Result<Vec<_>>>()?;
        let [salt, tag, data] = parts.try_into().map_err(|_| damage_error())?;
        Ok(Self {
            header: fields.join(";"),
            salt,
            tag,
            data,
        })
    }

    /// Returns `None` if the password does not fit the data.
    fn decrypt(&self, password: &SecretText) -> Result<Option<Vec<u8>>> {
        let (mut cipher, mac) = derive_keys(password, &self.salt)?;
        if mac.chain_update(&self.data).verify_slice(&self.tag).is_err() {
            return Ok(None);
        }
        let mut text = self.data.clone();
        cipher.apply_keystream(&mut text);
        let padding = text.last().copied().filter(|length| (1..=BLOCK_SIZE).contains(length));
        let text = padding.and_then(|length| text.strip_suffix(&vec![length; length.into()][..]));
        Ok(Some(text.ok_or_else(damage_error)?.to_vec()))
    }
}

fn derive_keys(password: &SecretText, salt: &[u8]) -> Result<(ctr::Ctr128BE<aes::Aes256Enc>, Hmac<Sha256>)> {
    let keys = pbkdf2::pbkdf2_hmac_array::<Sha256, 80>(password.expose(), salt, 10_000);
    let cipher = ctr::Ctr128BE::new_from_slices(&keys[..32], &keys[64..]).map_err(|error| error.to_string())?;
    Ok((
        cipher,
        Hmac::new_from_slice(&keys[32..64]).map_err(|error| error.to_string())?,
    ))
}

fn decode_hex(digits: &[u8]) -> Result<Vec<u8>> {
    let digit = |digit: &u8| char::from(*digit).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    digits
        .chunks(2)
        .map(byte)
        .collect::<Option<_>>()
        .ok_or_else(damage_error)
}

fn damage_error() -> String {
    "damaged data of Ansible Vault; check for a merge conflict, or restore the file".into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_bytes;

    #[test]
    fn damaged_envelope_causes_no_panic() {
        let wrap = |body: &[u8]| format!("$ANSIBLE_VAULT;1.2;AES256;prod\n{}\n", hex(body));
        let body = b"00ff\n1a2b\n3c4d5e";

        check_bytes(&[wrap(body)], Envelope::parse);
        check_bytes(&[body], |body| Envelope::parse(wrap(body).as_bytes()));
    }

    /// Covers the step after parsing. The derivation of keys is too slow for generated input.
    #[test]
    fn authentic_data_with_invalid_padding_is_rejected() {
        let password = SecretText::new(b"password".to_vec());
        for mut data in [vec![], vec![BLOCK_SIZE]] {
            let (mut cipher, mac) = derive_keys(&password, &[]).unwrap();
            cipher.apply_keystream(&mut data);
            let tag = mac.chain_update(&data).finalize().into_bytes().to_vec();

            let envelope = Envelope {
                header: String::new(),
                salt: Vec::new(),
                tag,
                data,
            };
            assert_eq!(envelope.decrypt(&password), Err(damage_error()));
        }
    }
}
