//! Decrypts and encrypts files with the program `sops`, which finds its own keys and verifies the file.

use super::input::{read_whole_file, run_tool};
use super::{Result, Scratch, as_operand};
use crate::import::ansible::document::{Document, Values};
use serde_json::{Map, Value as Json};
use std::path::Path;
use std::process::Command;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Yaml,
    Json,
    Dotenv,
    Ini,
    Binary,
}

impl Format {
    /// Returns the format that sops infers from a name.
    pub(super) fn of_name(path: &Path) -> Self {
        match path.to_string_lossy().rsplit_once('.').map(|(_, extension)| extension) {
            Some("yaml" | "yml") => Self::Yaml,
            Some("json") => Self::Json,
            Some("env") => Self::Dotenv,
            Some("ini") => Self::Ini,
            _ => Self::Binary,
        }
    }

    /// Returns the format of an encrypted file. For a name such as `.env.production`, the metadata of sops shows it.
    pub(super) fn of(path: &Path, stored: &[u8]) -> Self {
        let has_line = |start: &[u8]| stored.split(|byte| *byte == b'\n').any(|line| line.starts_with(start));
        match Self::of_name(path) {
            Self::Binary => match serde_json::from_slice::<Map<String, Json>>(stored) {
                Ok(map) if map.len() == 2 && map.get("data").is_some_and(Json::is_string) => Self::Binary,
                Ok(_) => Self::Json,
                Err(_) if has_line(b"sops:") => Self::Yaml,
                Err(_) if has_line(b"sops_mac=") => Self::Dotenv,
                Err(_) if has_line(b"[sops]") => Self::Ini,
                Err(_) => Self::Binary,
            },
            named => named,
        }
    }

    /// Returns whether the values are lines of the form `KEY=VALUE`.
    pub(super) const fn has_lines(self) -> bool {
        matches!(self, Self::Dotenv | Self::Ini)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Yaml => "yaml",
            Self::Json => "json",
            Self::Dotenv => "dotenv",
            Self::Ini => "ini",
            Self::Binary => "binary",
        }
    }
}

fn sops(action: &str, input: Format, output: Format) -> Command {
    let mut sops = Command::new("sops");
    sops.env("SOPS_DISABLE_VERSION_CHECK", "1");
    sops.args([action, "--input-type", input.name(), "--output-type", output.name()]);
    sops
}

pub(super) fn decrypt(path: &Path, format: Format) -> Result<Vec<u8>> {
    decrypt_to(path, format, format)
}

/// Decrypts a dotenv or INI file, and converts it to JSON.
pub(super) fn decrypt_as_json(path: &Path, format: Format) -> Result<Vec<u8>> {
    let json = decrypt_to(path, format, Format::Json)?;
    let entries: Map<String, Json> =
        serde_json::from_slice(&json).map_err(|_| "invalid output of sops: expected JSON")?;
    // In a dotenv file, sops takes a byte-order mark for a part of the key, and CR for a part of the value.
    let entries = entries.into_iter().map(|(key, value)| {
        let line = value.as_str().and_then(|text| text.strip_suffix('\r')).map(Json::from);
        (key.trim_start_matches('\u{feff}').to_owned(), line.unwrap_or(value))
    });
    Ok(entries.collect::<Json>().to_string().into_bytes())
}

fn decrypt_to(path: &Path, input: Format, output: Format) -> Result<Vec<u8>> {
    run_tool(
        sops("decrypt", input, output).arg(as_operand(path)),
        &[],
        "check that you have a key for the file, and that only sops has changed it",
    )
}

/// Decrypts a new file, and returns the first line of `text` whose value sops has changed. sops stores the data that it
/// has parsed, so `0123` in YAML becomes `83`, and `a;b` in INI becomes `a`.
pub(super) fn find_changed_line(path: &Path, format: Format, text: &[u8]) -> Result<Option<u32>> {
    let (decrypted, typed) = match format.has_lines() {
        true => (
            decrypt_as_json(path, format)?,
            read_lines(&String::from_utf8_lossy(text), format),
        ),
        false => (
            decrypt(path, format)?,
            Document::parse(text).map(|typed| typed.values()).unwrap_or_default(),
        ),
    };
    match typed.is_empty() {
        true => Ok(None),
        false => Ok(Document::parse(&decrypted)?.find_lost_line(&typed)),
    }
}

/// Returns the values of a dotenv or INI file as they are typed. Of two values for one key, the first counts, so that
/// its loss is found.
fn read_lines(text: &str, format: Format) -> Values {
    let (mut values, mut section) = (Values::new(), "DEFAULT");
    let mut lines = (1..).zip(text.trim_start_matches('\u{feff}').lines());
    while let Some((number, line)) = lines.next() {
        let (keys, value) = if line.trim_start().starts_with(['#', ';']) {
            continue;
        } else if format == Format::Dotenv {
            let Some((key, value)) = line.split_once('=') else {
                continue;
            };
            (vec![key.to_owned()], value.replace(r"\n", "\n"))
        } else if let Some((name, _)) = line
            .trim_start()
            .strip_prefix('[')
            .and_then(|rest| rest.rsplit_once(']'))
        {
            section = name;
            continue;
        } else {
            let Some((key, value)) = line.split_once(['=', ':']) else {
                continue;
            };
            let (key, value) = (key.trim(), value.trim());
            // sops keeps all text between these quotes, which can span several lines.
            if let Some(quote) = ["\"\"\"", "`"].into_iter().find(|quote| value.starts_with(quote)) {
                if !value[quote.len()..].contains(quote) {
                    lines.find(|(_, line)| line.contains(quote));
                }
                continue;
            }
            // A key in quotes can contain the separator.
            if key.starts_with(['"', '`']) {
                continue;
            }
            let unquote = |quote: char| {
                value
                    .strip_prefix(quote)?
                    .strip_suffix(quote)
                    .filter(|inner| !inner.contains(quote))
            };
            let value = unquote('"').or_else(|| unquote('\'')).unwrap_or(value);
            (vec![section.to_owned(), key.to_owned()], value.to_owned())
        };
        values.entry(keys).or_insert((number, Ok(value.into_bytes())));
    }
    values
}

/// Encrypts new content for `path`. An existing file keeps its keys and rules, and the encrypted form of unchanged
/// values.
pub(super) fn encrypt(
    path: &Path,
    format: Format,
    old: Option<&[u8]>,
    text: &[u8],
    scratch: &Scratch,
) -> Result<Vec<u8>> {
    let plain = scratch.write("plain", path, text)?;
    let Some(old) = old else {
        let mut sops = sops("encrypt", format, format);
        sops.arg("--filename-override").arg(path).arg(plain);
        return run_tool(
            &mut sops,
            &[],
            "check the syntax, and that .sops.yaml has a creation rule for the file",
        );
    };
    let copy = scratch.write("copy", path, old)?;
    // After a syntax error, sops starts the editor again and again. With `mv`, the second start fails.
    let editor = r#"sh -c 'mv -- "$MESOS_IAC_PLAIN" "$0" 2>/dev/null'"#;
    let mut sops = sops("edit", format, format);
    sops.arg(&copy).envs([("SOPS_EDITOR", editor), ("EDITOR", editor)]);
    run_tool(
        sops.env("MESOS_IAC_PLAIN", plain).env("TMPDIR", scratch.path()),
        &[],
        "check the syntax",
    )?;
    read_whole_file(&copy)
}
