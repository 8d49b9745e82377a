//! A client for the KV store of Vault. It sends its requests with `curl`, which gets the token on standard input.

use super::input::{one_line, run_tool};
use super::vault_settings::Settings;
use super::{Result, Variables, cached};
use crate::import::ansible::document::{Document, Leaf};
use crate::kinds::split_key;
use crate::model::curl_words;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

/// Number of repetitions after a temporary error, as in the client libraries of Vault.
const RETRIES: u8 = 2;
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The commands that add a key to an entry.
const WRITER: &str = "`vault kv patch`, or `vault kv put` in version 1 of the KV store";

pub(super) struct Client {
    settings: Settings,
    /// Repetitions that remain until the next success, so that a sealed server does not delay each secret.
    retries: u8,
    /// The known mounts with their final slash, and whether they have version 2.
    mounts: Vec<(String, bool)>,
    entries: BTreeMap<String, Result<Document>>,
    /// The reason why the server is unreachable. Further requests would each wait for their timeout.
    failure: Option<String>,
}

impl Client {
    pub(super) fn new(variables: Variables<'_>) -> Result<Self> {
        Ok(Self {
            settings: Settings::read(variables)?,
            retries: RETRIES,
            mounts: Vec::new(),
            entries: BTreeMap::new(),
            failure: None,
        })
    }

    pub(super) fn read(&mut self, path: &str, key: &str) -> Result<Vec<u8>> {
        let entry = self.entries.remove(path).unwrap_or_else(|| self.fetch(path));
        let entry = cached(self.entries.entry(path.to_owned()).or_insert(entry))?;
        Ok(entry.leaf(key, WRITER)?.into_bytes())
    }

    fn fetch(&mut self, path: &str) -> Result<Document> {
        let (location, is_versioned) = self.locate(path)?;
        let answer = self.request(&location, None)?;
        let answer = answer.ok_or("missing or deleted entry: expected a path as for `vault kv get`")?;
        Document::parse(&answer)?.part(if is_versioned { "data.data" } else { "data" })
    }

    /// Sets one field, and keeps the others. Returns `false` if the field has a value, and `replaces` is not set.
    pub(super) fn write(&mut self, path: &str, key: &str, value: &str, replaces: bool) -> Result<bool> {
        let (location, true) = self.locate(path)? else {
            return Err("unsupported KV version 1, in which a write can lose other changes; use `vault kv put`".into());
        };
        // An entry is flat, so only a pointer with a single name differs from the name of a field.
        let mut field = match &split_key(key)[..] {
            [name] => name.clone(),
            _ => key.to_owned(),
        };
        let (method, version) = match self.request(&location, None)? {
            None => ("POST", json!(0)),
            Some(answer) => {
                let fields = Document::parse(&answer)?.part("data.data")?;
                if let Some((keys, _)) = fields.find(key)? {
                    let is_empty = matches!(fields.leaf(key, WRITER)?, Leaf::Text(""));
                    if !replaces && !is_empty {
                        return Ok(false);
                    } else if keys.len() > 1 {
                        return Err("cannot replace a nested value; use `vault kv patch`".into());
                    }
                    field = keys.concat();
                }
                ("PATCH", parse(&answer)["data"]["metadata"]["version"].clone())
            }
        };
        let body = json!({ "options": { "cas": version }, "data": { field: value } });
        self.request(&location, Some((method, &body)))?
            .ok_or("another program has deleted the entry")?;
        Ok(true)
    }

    /// Returns the path of an entry in the API, and whether its store has version 2.
    fn locate(&mut self, path: &str) -> Result<(String, bool)> {
        let path = path.trim_matches('/');
        if !path.contains('/') || path.split('/').any(|name| matches!(name, "" | "." | "..")) {
            return Err("invalid path: expected `vault:MOUNT/PATH#KEY`".into());
        }
        if !self.mounts.iter().any(|(mount, _)| path.starts_with(mount)) {
            let answer = parse(
                &self
                    .request(&format!("sys/internal/ui/mounts/{path}"), None)?
                    .unwrap_or_default(),
            );
            let mount = &answer["data"];
            // Other engines create new credentials for each request.
            if let Some("kv" | "generic" | "cubbyhole" | "ns_cubbyhole") = mount["type"].as_str() {
                // The name of the mount can start with namespaces that the path omits.
                let mut names = std::iter::successors(mount["path"].as_str(), |name| Some(name.split_once('/')?.1));
                let name = names.find(|name| !name.is_empty() && path.starts_with(name));
                self.mounts
                    .extend(name.map(|name| (name.to_owned(), mount["options"]["version"] == "2")));
            }
        }
        match self.mounts.iter().find(|(mount, _)| path.starts_with(mount)) {
            Some((mount, true)) => Ok((format!("{mount}data/{}", &path[mount.len()..]), true)),
            Some((_, false)) => Ok((path.to_owned(), false)),
            None => Err(format!(
                "{} has no KV store at this path; check VAULT_ADDR and `vault secrets list`",
                self.settings.address
            )),
        }
    }

    /// Returns the body of the answer, or `None` for the status 404. `change` has the method and the body of a write.
    fn request(&mut self, path: &str, change: Option<(&str, &Json)>) -> Result<Option<Vec<u8>>> {
        let mut body = self.send(path, change)?;
        let status = body.split_off(body.len().saturating_sub(3));
        let is_temporary = match &status[..] {
            b"412" | b"429" => true,
            // A write may have taken effect.
            b"500" | b"502" | b"503" | b"504" => change.is_none(),
            _ => false,
        };
        if is_temporary && self.retries > 0 {
            self.retries -= 1;
            std::thread::sleep(RETRY_DELAY);
            return self.request(path, change);
        }
        let message = one_line(parse(&body)["errors"][0].as_str().unwrap_or("no message"));
        let advice = match &status[..] {
            b"200" => {
                self.retries = RETRIES;
                return Ok(Some(body));
            }
            b"404" => return Ok(None),
            b"400" if message.contains("check-and-set") => {
                "the entry was just changed, or is deleted; try again, or use `vault kv undelete` or `vault kv put`"
            }
            b"400" | b"403" if !self.settings.has_token => {
                "missing token of Vault; set VAULT_TOKEN, or run `vault login`"
            }
            b"403" => "check the path, and that the token is valid and has access to it",
            [b'3', ..] => "redirects are not followed, so set VAULT_ADDR to the active server",
            _ => "check `vault status` and `vault kv get`",
        };
        let Settings { address, remark, .. } = &self.settings;
        let status = String::from_utf8_lossy(&status);
        Err(format!(
            "{address} answered with status {status}: {message}; {advice}{remark}"
        ))
    }

    /// Returns the body of the answer, followed by the three digits of its status.
    fn send(&mut self, path: &str, change: Option<(&str, &Json)>) -> Result<Vec<u8>> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let url = format!("{}/v1/{}", self.settings.url, utf8_percent_encode(path, ESCAPED));
        let words = curl_words(&url, &["--disable", "--config", "-"]);
        let mut config = self.settings.config.clone();
        config.set("max-time", "30");
        config.set("write-out", "%{http_code}");
        if let Some((method, body)) = change {
            config.set("request", method);
            config.set("header", "Content-Type: application/merge-patch+json");
            config.set("data-binary", body.to_string());
        }
        let advice = format!("check VAULT_ADDR and VAULT_CACERT{}", self.settings.remark);
        run_tool(Command::new(words[0]).args(&words[1..]), config.as_bytes(), &advice)
            .inspect_err(|reason| self.failure = Some(reason.clone()))
    }
}

fn parse(body: &[u8]) -> Json {
    serde_json::from_slice(body).unwrap_or_default()
}
