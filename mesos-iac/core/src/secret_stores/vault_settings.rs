//! Translates the settings of the program `vault` to options of `curl`.

use super::input::{read_command_output, read_file, read_whole_file};
use super::{Result, Scratch, Variables, file_error};
use crate::model::{CurlConfig, loopback_host};
use crate::words::url::Url;
use std::path::Path;
use std::process::Command;

/// Variables of the program `vault` that have no effect here. Errors name them.
const UNSUPPORTED: [&str; 5] = [
    "VAULT_CLIENT_TIMEOUT",
    "VAULT_HEADERS",
    "VAULT_MAX_RETRIES",
    "VAULT_MFA",
    "VAULT_SRV_LOOKUP",
];

#[derive(Default)]
pub(super) struct Settings {
    /// The address for messages.
    pub(super) address: String,
    /// The start of all URLs. Its host is the name that the certificate must have.
    pub(super) url: String,
    pub(super) config: CurlConfig,
    /// False if the requests rely on an agent or proxy of Vault to add a token.
    pub(super) has_token: bool,
    /// The end of each error, which names the unsupported variables that are set.
    pub(super) remark: String,
    /// The directory of a file that `config` names.
    scratch: Option<Scratch>,
}

impl Settings {
    pub(super) fn read(variables: Variables<'_>) -> Result<Self> {
        let mut settings = Self::default();
        settings.set_server(variables)?;
        settings.set_certificates(variables)?;
        if let Some(token) = find_token(variables)?.filter(|token| !token.trim().is_empty()) {
            settings.set("header", &format!("X-Vault-Token: {}", token.trim()))?;
            settings.has_token = true;
        }
        settings.set("header", "X-Vault-Request: true")?;
        if let Some(namespace) = variables.text("VAULT_NAMESPACE") {
            settings.set("header", &format!("X-Vault-Namespace: {namespace}"))?;
        }
        let ignored: Vec<_> = UNSUPPORTED
            .into_iter()
            .filter(|name| variables.bytes(name).is_some())
            .collect();
        if !ignored.is_empty() {
            settings.remark = format!("; not supported: {}", ignored.join(", "));
        }
        Ok(settings)
    }

    fn set(&mut self, option: &str, value: &str) -> Result<()> {
        if value.contains(char::is_control) {
            return Err("invalid token or setting of Vault: expected one line without control characters".into());
        }
        self.config.set(option, value);
        Ok(())
    }

    fn set_server(&mut self, variables: Variables<'_>) -> Result<()> {
        let first_of =
            |names: [&'static str; 2]| names.into_iter().find_map(|name| Some((name, variables.text(name)?)));
        let (name, address) =
            first_of(["VAULT_AGENT_ADDR", "VAULT_ADDR"]).ok_or("missing address of Vault; set VAULT_ADDR")?;
        let mut address = address.trim_end_matches('/');
        address.clone_into(&mut self.address);
        if let Some(socket) = address.strip_prefix("unix://") {
            self.set("unix-socket", socket)?;
            address = "http://localhost";
        }
        let url = Url::parse_http(address).filter(|url| url.login.is_none() && !url.server.is_empty());
        let url = url.ok_or_else(|| format!("invalid {name}: expected `https://HOST:PORT`"))?;
        if loopback_host(address).is_some() {
            self.set("noproxy", "*")?;
        } else if let Some((_, proxy)) = first_of(["VAULT_PROXY_ADDR", "VAULT_HTTP_PROXY"]) {
            self.set("proxy", &proxy)?;
            self.set("noproxy", "")?;
        }
        self.url = match variables
            .text("VAULT_TLS_SERVER_NAME")
            .filter(|_| url.scheme == "https")
        {
            Some(name) => {
                self.set("connect-to", &format!("::{}", url.server))?;
                self.set("header", &format!("Host: {}", url.server))?;
                format!("https://{name}{}", url.path)
            }
            None => address.to_owned(),
        };
        Ok(())
    }

    fn set_certificates(&mut self, variables: Variables<'_>) -> Result<()> {
        if let Some(path) = variables.text("VAULT_CACERT") {
            self.set("cacert", &path)?;
        } else if let Some(bundle) = read_authorities(variables)? {
            let scratch = self.scratch.insert(Scratch::new(variables)?);
            let path = scratch.write("vault", Path::new("ca.pem"), &bundle)?;
            self.set("cacert", &path.to_string_lossy())?;
        }
        if let Some(path) = variables.text("VAULT_CLIENT_CERT") {
            self.set("cert", &CurlConfig::escape_certificate_path(&path))?;
        }
        if let Some(path) = variables.text("VAULT_CLIENT_KEY") {
            self.set("key", &path)?;
        }
        if let Some("1" | "t" | "T" | "true" | "True" | "TRUE") = variables.text("VAULT_SKIP_VERIFY").as_deref() {
            self.config.enable("insecure");
        }
        Ok(())
    }
}

/// Returns the trusted certificates as one text. In a directory, curl would find only files with a hash as their name.
fn read_authorities(variables: Variables<'_>) -> Result<Option<Vec<u8>>> {
    match (variables.bytes("VAULT_CACERT_BYTES"), variables.path("VAULT_CAPATH")) {
        (None, Some(path)) => concatenate(&path)
            .map(Some)
            .map_err(|reason| format!("{reason}; check VAULT_CAPATH")),
        (text, _) => Ok(text),
    }
}

fn concatenate(path: &Path) -> Result<Vec<u8>> {
    if !path.is_dir() {
        return read_whole_file(path);
    }
    let mut texts = Vec::new();
    for entry in path
        .read_dir()
        .map_err(|error| file_error("read", path, &error))?
        .flatten()
    {
        let path = entry.path();
        // A link to a directory could form a loop.
        if path.is_file() || !path.is_symlink() {
            texts.push(concatenate(&path)?);
        }
    }
    Ok(texts.join(&b'\n'))
}

fn find_token(variables: Variables<'_>) -> Result<Option<String>> {
    if let Some(token) = variables.text("VAULT_TOKEN") {
        return Ok(Some(token));
    }
    let in_home = |name: &str| Some(variables.path("HOME")?.join(name));
    let read = |path: &Path| String::from_utf8(read_file(path).ok()?).ok();
    let config = variables.path("VAULT_CONFIG_PATH").or_else(|| in_home(".vault"));
    let Some(helper) = config.and_then(|path| find_helper(&read(&path)?)) else {
        return Ok(in_home(".vault-token").and_then(|path| read(&path)));
    };
    let token = read_command_output(Command::new(super::as_operand(helper.as_ref())).arg("get")).map_err(|reason| {
        format!("cannot run the `token_helper` {helper}: {reason}; correct it, or set VAULT_TOKEN")
    })?;
    Ok(String::from_utf8(token).ok())
}

/// Returns the `token_helper` of a configuration in HCL or JSON.
fn find_helper(config: &str) -> Option<String> {
    config.lines().find_map(|line| {
        let rest = line
            .trim_start_matches([' ', '\t', '{', '"'])
            .strip_prefix("token_helper")?;
        let path = rest.split_once(['=', ':'])?.1.split('"').nth(1)?;
        (!path.is_empty()).then(|| path.to_owned())
    })
}
