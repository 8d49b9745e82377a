//! A client for the KV store of Vault. It sends its requests with `curl`, which gets the token on standard input.

use super::input::{one_line, read_file, run_tool};
use super::{Result, Variables, cached};
use crate::import::ansible::document::{Document, Leaf};
use crate::model::curl_words;
use crate::words::url::Url;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::process::Command;

pub(super) struct Client {
    address: String,
    /// Options of all requests, in the syntax of curl's configuration file.
    options: String,
    /// The known mounts with their final slash, and whether they have version 2.
    mounts: Vec<(String, bool)>,
    entries: BTreeMap<String, Result<Document>>,
    /// The reason why the server is unreachable. Further requests would each wait for their timeout.
    failure: Option<String>,
}

impl Client {
    pub(super) fn new(variables: Variables<'_>) -> Result<Self> {
        let address = variables
            .text("VAULT_ADDR")
            .ok_or("missing address of Vault; set VAULT_ADDR")?;
        let url = Url::parse_http(&address).filter(|url| url.login.is_none() && !url.server.is_empty());
        let url = url.ok_or("invalid VAULT_ADDR: expected `https://HOST:PORT`")?;
        let saved_token = || String::from_utf8(read_file(&variables.path("HOME")?.join(".vault-token")).ok()?).ok();
        let token = variables.text("VAULT_TOKEN").or_else(saved_token);
        let token = token.ok_or("missing token of Vault; set VAULT_TOKEN, or run `vault login`")?;
        let mut options = option("header", &format!("X-Vault-Token: {}", token.trim()))?;
        options += &option("header", "X-Vault-Request: true")?;
        for (variable, name, prefix) in [
            ("VAULT_NAMESPACE", "header", "X-Vault-Namespace: "),
            ("VAULT_CACERT", "cacert", ""),
            ("VAULT_CLIENT_CERT", "cert", ""),
            ("VAULT_CLIENT_KEY", "key", ""),
        ] {
            if let Some(value) = variables.text(variable) {
                options += &option(name, &format!("{prefix}{value}"))?;
            }
        }
        // Unlike the program `vault`, curl would send the token for a local server to a proxy.
        if ["127.", "localhost", "[::1]"]
            .iter()
            .any(|start| url.server.starts_with(start))
        {
            options += &option("noproxy", "*")?;
        }
        let address = address.trim_end_matches('/').to_owned();
        Ok(Self {
            address,
            options,
            mounts: Vec::new(),
            entries: BTreeMap::new(),
            failure: None,
        })
    }

    pub(super) fn read(&mut self, path: &str, key: &str) -> Result<Vec<u8>> {
        let entry = self.entries.remove(path).unwrap_or_else(|| self.fetch(path));
        let (Leaf::Text(text) | Leaf::Encrypted(text)) =
            cached(self.entries.entry(path.to_owned()).or_insert(entry))?.leaf(key)?;
        Ok(text.into())
    }

    fn fetch(&mut self, path: &str) -> Result<Document> {
        let (location, is_versioned) = self.locate(path)?;
        let answer = self.request(&location, "")?;
        let answer = answer.ok_or("missing or deleted entry: expected a path as for `vault kv get`")?;
        Document::parse(&answer)?.part(if is_versioned { "data.data" } else { "data" })
    }

    /// Sets one field, and keeps the others. Returns `false` if the field has a value, and `replaces` is not set.
    pub(super) fn write(&mut self, path: &str, key: &str, value: &str, replaces: bool) -> Result<bool> {
        let (location, true) = self.locate(path)? else {
            return Err("unsupported KV version 1, in which a write can lose other changes; use `vault kv put`".into());
        };
        let (method, version) = match self.request(&location, "")? {
            None => ("POST", json!(0)),
            Some(answer) => {
                let fields = Document::parse(&answer)?.part("data.data")?;
                if let Some((keys, _)) = fields.find(key)? {
                    let is_empty = matches!(fields.leaf(key)?, Leaf::Text(""));
                    if !replaces && !is_empty {
                        return Ok(false);
                    } else if keys.len() > 1 {
                        return Err("cannot replace a nested value; use `vault kv patch`".into());
                    }
                }
                ("PATCH", parse(&answer)["data"]["metadata"]["version"].clone())
            }
        };
        let body = json!({ "options": { "cas": version }, "data": { key: value } });
        let options = [
            option("request", method)?,
            option("header", "Content-Type: application/merge-patch+json")?,
            option("data-binary", &body.to_string())?,
        ];
        self.request(&location, &options.concat())?
            .ok_or("another program has deleted the entry")?;
        Ok(true)
    }

    /// Returns the path of an entry in the API, and whether its store has version 2.
    fn locate(&mut self, path: &str) -> Result<(String, bool)> {
        if !path.contains('/') || path.split('/').any(|name| matches!(name, "" | "." | "..")) {
            return Err("invalid path: expected `vault:MOUNT/PATH#KEY`".into());
        }
        if !self.mounts.iter().any(|(mount, _)| path.starts_with(mount)) {
            let answer = parse(
                &self
                    .request(&format!("sys/internal/ui/mounts/{path}"), "")?
                    .unwrap_or_default(),
            );
            let mount = &answer["data"];
            // Other engines create new credentials for each request.
            if let (Some("kv" | "generic"), Some(name)) = (mount["type"].as_str(), mount["path"].as_str()) {
                self.mounts.push((name.to_owned(), mount["options"]["version"] == "2"));
            }
        }
        match self.mounts.iter().find(|(mount, _)| path.starts_with(mount)) {
            Some((mount, true)) => Ok((format!("{mount}data/{}", &path[mount.len()..]), true)),
            Some((_, false)) => Ok((path.to_owned(), false)),
            None => Err(format!(
                "{} has no KV store at this path; check VAULT_ADDR and `vault secrets list`",
                self.address
            )),
        }
    }

    /// Returns the body of the answer, or `None` for the status 404.
    fn request(&mut self, path: &str, options: &str) -> Result<Option<Vec<u8>>> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let encode = |byte: u8| match byte.is_ascii_alphanumeric() || b"/-_.".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let url = format!("{}/v1/{}", self.address, path.bytes().map(encode).collect::<String>());
        let words = curl_words(
            &url,
            &[
                "--disable",
                "--config",
                "-",
                "--max-time",
                "30",
                "--write-out",
                "%{http_code}",
            ],
        );
        let input = format!("{}{options}", self.options);
        let mut body = run_tool(
            Command::new(words[0]).args(&words[1..]),
            input.as_bytes(),
            "check VAULT_ADDR and VAULT_CACERT",
        )
        .inspect_err(|reason| self.failure = Some(reason.clone()))?;
        let status = body.split_off(body.len().saturating_sub(3));
        let message = one_line(parse(&body)["errors"][0].as_str().unwrap_or("no message"));
        let advice = match &status[..] {
            b"200" => return Ok(Some(body)),
            b"404" => return Ok(None),
            b"400" if message.contains("check-and-set") => {
                "the entry was just changed, or is deleted; try again, or use `vault kv undelete` or `vault kv put`"
            }
            b"403" => "check the path, and that the token is valid and has access to it",
            [b'3', ..] => "redirects are not followed, so set VAULT_ADDR to the active server",
            _ => "check `vault status` and `vault kv get`",
        };
        Err(format!(
            "{} answered with status {}: {message}; {advice}",
            self.address,
            String::from_utf8_lossy(&status)
        ))
    }
}

fn parse(body: &[u8]) -> Json {
    serde_json::from_slice(body).unwrap_or_default()
}

/// Returns a line of curl's configuration.
fn option(name: &str, value: &str) -> Result<String> {
    match value.contains(char::is_control) {
        true => Err("invalid token or setting of Vault: expected one line without control characters".into()),
        false => Ok(format!("{name} = {}\n", json!(value))),
    }
}
