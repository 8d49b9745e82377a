//! Reads the apps of a running Marathon.

use super::{add_host_and_apps, build_external_marathon_role, find_apps};
use crate::import::code::{built, call};
use crate::import::json::Node;
use crate::import::program::{DEFAULT_CLUSTER_NAME, Program, find_check_errors};
use crate::import::{Conversion, ConvertError, Outcome, SourceFile};
use crate::model::host;
use crate::roles::Version;
use crate::words::SecretText;
use mesos_iac_core::internal::Url;
use mesos_iac_core::internal::http::{Deadline, Request, send};
use serde_json::Value as Json;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: u64 = 64 * 1024 * 1024;
const CHECK_URL_HINT: &str = "check that Marathon runs at this URL and has a leader";

pub(super) const UNMANAGED_GROUP_SETTING_REASON: &str =
    "the settings of a running group stay in Marathon and are not managed";

/// Reads the apps of the running Marathon at `url` (`http://HOST:PORT`) and converts them to a program. This function
/// sends only read requests. Deploying the generated program leaves the apps unchanged. `credentials` has the form
/// `NAME:PASSWORD`.
///
/// # Errors
/// The URL is invalid, the server does not respond like Marathon, or the server has no apps.
pub fn convert_server(url: &str, credentials: Option<&SecretText>) -> Result<Conversion, ConvertError> {
    let (server, version) = Server::connect(url, credentials)?;
    let mut program = Program::default();
    let mut role = build_external_marathon_role(server.address, version);
    if credentials.is_some() {
        role = call!(
            role,
            credentials(program.add_secret("MARATHON_LOGIN", "NAME:PASSWORD for Marathon"))
        );
    }
    let host = call!(call!(built!(host("workstation")), connect("local")), role(role));
    let file = server.fetch_required("/v2/apps")?;
    let root = Node::parse(&file, &mut program)?;
    let cluster = add_host_and_apps(&find_apps(&file, &root)?, version, host, &mut program);
    root.record_outcomes(&file, &mut program);
    if let Some(file) = server.fetch_optional("/v2/groups")? {
        report_unconverted_group_settings(&Node::parse(&file, &mut program)?, &file, &mut program);
    }
    if let Some(file) = server.fetch_optional("/v2/pods")? {
        for pod in &Node::parse(&file, &mut program)?.children {
            pod.mark_unconverted("pods are not supported");
            pod.record_outcomes(&file, &mut program);
        }
    }
    Ok(program.finish(DEFAULT_CLUSTER_NAME, &find_check_errors(cluster)))
}

/// Reports the settings of a group and its subgroups as not converted. The caller fetches the groups from `/v2/groups`,
/// because `/v2/apps` does not include group settings.
fn report_unconverted_group_settings(group: &Node, file: &SourceFile, program: &mut Program) {
    let id = group.read_field::<String>("id").unwrap_or_default();
    for field in ["dependencies", "enforceRole"]
        .iter()
        .filter_map(|name| group.get(name))
    {
        if !field.is_empty() && field.to_json() != false {
            let text = format!("{} of {id} = {}", field.name, field.to_json());
            program.record_item(
                &file.name,
                field.line,
                text,
                Outcome::LeftOver(UNMANAGED_GROUP_SETTING_REASON.into()),
            );
        }
    }
    group
        .items_of_field("groups")
        .iter()
        .for_each(|group| report_unconverted_group_settings(group, file, program));
}

struct Server<'a> {
    authority: &'a str,
    address: SocketAddr,
    credentials: Option<&'a SecretText>,
}

impl<'a> Server<'a> {
    /// Tries each address that the host in `url` resolves to. Returns the first server that responds, and its Marathon
    /// version.
    fn connect(url: &'a str, credentials: Option<&'a SecretText>) -> Result<(Self, Version), ConvertError> {
        // Do not quote the URL in the error, because the URL may contain a password.
        let invalid = |hint: &str| ConvertError::Input {
            message: "invalid URL of Marathon: expected http://HOST:PORT".into(),
            hint: hint.into(),
        };
        if url.contains('@') {
            return Err(invalid("pass the login with `--credentials-from env:VARIABLE`"));
        }
        let is_root = |path: &str| matches!(path.trim_end_matches('/'), "" | "/v2/apps");
        let authority = Url::parse(url)
            .filter(|url| url.scheme == "http" && is_root(url.path))
            .map(|url| url.server)
            .ok_or_else(|| invalid("for HTTPS or a path prefix, save the response of /v2/apps and import that file"))?;
        let mut error = invalid("check the host name and the port, which is usually 8080");
        for address in authority.to_socket_addrs().into_iter().flatten() {
            let server = Self {
                authority,
                address,
                credentials,
            };
            match server.fetch_version() {
                Ok(version) => return Ok((server, version)),
                Err(latest) => error = latest,
            }
        }
        Err(error)
    }

    fn fetch_version(&self) -> Result<Version, ConvertError> {
        let info: Json = serde_json::from_str(&self.fetch_required("/v2/info")?.text).unwrap_or_default();
        let version = info["version"]
            .as_str()
            .and_then(|version| version.split('-').next()?.parse().ok());
        version.ok_or_else(|| self.error("/v2/info", "expected JSON with a version", CHECK_URL_HINT))
    }

    fn fetch_required(&self, path: &str) -> Result<SourceFile, ConvertError> {
        self.fetch_optional(path)?
            .ok_or_else(|| self.error(path, "status 404", CHECK_URL_HINT))
    }

    /// Sends a GET request for `path` and returns the response body. Returns `None` for status 404, which means that
    /// this version of Marathon lacks the endpoint.
    fn fetch_optional(&self, path: &str) -> Result<Option<SourceFile>, ConvertError> {
        let request = Request {
            address: self.address,
            host: self.authority,
            method: "GET",
            target: path,
            accept: "application/json",
            credentials: self.credentials,
            body: None,
            max_body: MAX_RESPONSE_BYTES,
        };
        let response =
            send(&request, &Deadline::after(TIMEOUT)).map_err(|reason| self.error(path, &reason, CHECK_URL_HINT))?;
        let hint = match response.status {
            200 => return Ok(Some(SourceFile::new(path, &String::from_utf8_lossy(&response.body)))),
            404 => return Ok(None),
            300..=399 => "use the URL of the leading Marathon",
            401 | 403 => "pass a valid NAME:PASSWORD with `--credentials-from env:VARIABLE`",
            _ => CHECK_URL_HINT,
        };
        Err(self.error(path, &format!("status {}", response.status), hint))
    }

    fn error(&self, path: &str, reason: &str, hint: &str) -> ConvertError {
        ConvertError::Server {
            message: format!("cannot read http://{}{path}: {reason}", self.authority),
            hint: hint.into(),
        }
    }
}
