//! The requests of operators to S3. A signed URL grants access, so no message contains one.

use super::answers::status_error;
use super::parallel::THREADS;
use super::signature::checksum;
use super::{
    Address, Backend, Body, ERROR_PAGE_BYTES, Entry, LoginSource, StoreError, StoreOptions, Tag, Visitor, WriteMode,
    copy_limited,
};
use crate::model::loopback_host;
use crate::pull::format::ObjectKind;
use crate::system::local::resolver::resolve_host;
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use rusty_s3::{Bucket, Credentials, S3Action as _, UrlStyle, actions::ListObjectsV2};
use std::collections::BTreeMap;
use std::io::{Read as _, Seek as _};
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use ureq::config::Config;
use ureq::http::Uri;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, Error};

type Response = ureq::http::Response<ureq::Body>;

const URL_LIFETIME: Duration = Duration::from_secs(15 * 60);
const STALL_TIME: Duration = Duration::from_secs(30);
const RESPONSE_TIME: Duration = Duration::from_secs(10 * 60);
const ADDRESS_LIFETIME: Duration = Duration::from_secs(10);
/// Shortest time between two readings of the source of a login.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);
const LISTING: ObjectKind = ObjectKind::new("listing of the store", 8 << 20);

/// Certificate bundles of the Debian family, the Red Hat family, SUSE and Alpine.
const SYSTEM_BUNDLES: [&str; 5] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

pub(super) struct S3 {
    agent: Agent,
    bucket: Bucket,
    /// Prefix of all keys, which is empty or ends with `/`.
    prefix: String,
    /// The login, and the time at which it was read again.
    login: Mutex<(Option<super::Credentials>, Option<Instant>)>,
    login_source: Option<LoginSource>,
}

impl S3 {
    pub(super) fn new(address: &Address, options: &StoreOptions) -> Result<Self, String> {
        address.check()?;
        let Address::S3 {
            endpoint,
            region,
            bucket,
            prefix,
            ca,
        } = address
        else {
            return Err(format!("invalid store {address}: only hosts can use a web server"));
        };
        let pem = match ca {
            Some(pem) => pem.clone().into_bytes(),
            None if endpoint.starts_with("http:") => Vec::new(),
            None => SYSTEM_BUNDLES
                .iter()
                .find_map(|path| std::fs::read(path).ok())
                .ok_or("missing certificate authorities: install `ca-certificates`, or run `store init --ca FILE`")?,
        };
        #[expect(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but it builds much faster than AWS-LC"
        )]
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::new_with_certs(&certificates(&pem)))
            .unversioned_rustls_crypto_provider(rustls::crypto::ring::default_provider().into());
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(options.proxy.clone().filter(|_| loopback_host(endpoint).is_none()))
            .max_redirects(0)
            .http_status_as_error(false)
            .max_idle_connections(THREADS)
            .max_idle_connections_per_host(THREADS)
            .timeout_connect(Some(STALL_TIME))
            .timeout_per_read(Some(STALL_TIME))
            .timeout_per_write(Some(STALL_TIME))
            .timeout_recv_response(Some(2 * STALL_TIME))
            .timeout_recv_body(Some(RESPONSE_TIME));
        let url = endpoint
            .parse()
            .map_err(|error| format!("invalid endpoint {endpoint}: {error}"))?;
        Ok(Self {
            agent: Agent::with_parts(config.build(), DefaultConnector::new(), CachingResolver::default()),
            bucket: Bucket::new(url, UrlStyle::Path, bucket.clone(), region.clone())
                .map_err(|error| error.to_string())?,
            prefix: if prefix.is_empty() {
                String::new()
            } else {
                format!("{prefix}/")
            },
            login: Mutex::new((options.login.clone(), None)),
            login_source: options.login_source.clone(),
        })
    }

    /// Returns the login. Reads its source again if it is the `refused` one, or ends within a minute.
    fn login(&self, refused: Option<&super::Credentials>) -> Result<Option<super::Credentials>, StoreError> {
        let (login, renewed) = &mut *self.login.lock().unwrap_or_else(PoisonError::into_inner);
        let end = login
            .as_ref()
            .and_then(|login| login.expiration.as_ref()?.parse::<Timestamp>().ok());
        let ends_soon = end.is_some_and(|end| end.as_second() < crate::pull::now().cast_signed() + 60);
        let is_due = ends_soon || refused.is_some() && refused == login.as_ref();
        if let Some(read) = &self.login_source
            && is_due
            && renewed.is_none_or(|time| time.elapsed() > RENEWAL_INTERVAL)
        {
            let failed = |reason| StoreError::Unavailable(format!("cannot renew the login of the store: {reason}"));
            *login = Some(read().map_err(failed)?);
            *renewed = Some(Instant::now());
        }
        Ok(login.clone())
    }

    /// Sends a request, and repeats it if the source has a new login for an expired one.
    fn send(
        &self,
        action: &str,
        name: &str,
        request: impl Fn(Option<&Credentials>) -> Result<Response, Error>,
    ) -> Result<Response, StoreError> {
        let send = |login: Option<super::Credentials>| {
            let credentials = login.map(|super::Credentials { login, token, .. }| match token {
                Some(token) => Credentials::new_with_token(login.user, login.password, token),
                None => Credentials::new(login.user, login.password),
            });
            request(credentials.as_ref()).map_err(|error| transport_error(action, name, error))
        };
        let login = self.login(None)?;
        let response = send(login.clone())?;
        // The answer to HEAD has no code, and servers other than AWS deny an expired token.
        let may_have_expired = login.as_ref().is_some_and(|login| login.token.is_some())
            && [400, 403].contains(&response.status().as_u16());
        match self.login(login.as_ref().filter(|_| may_have_expired))? {
            renewed if may_have_expired && renewed != login => require_success(action, name, send(renewed)?),
            _ => require_success(action, name, response),
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

impl Backend for S3 {
    fn get(&self, name: &str, kind: ObjectKind) -> Result<(Vec<u8>, Tag), StoreError> {
        let key = self.key(name);
        let response = self.send("read", name, |login| {
            self.agent
                .get(self.bucket.get_object(login, &key).sign(URL_LIFETIME).as_str())
                .call()
        })?;
        let tag = Tag(header(&response, "etag").to_owned());
        Ok((read_body(name, response, kind)?, tag))
    }

    fn put(&self, name: &str, body: Body<'_>, mode: WriteMode<'_>) -> Result<Tag, StoreError> {
        let condition = match mode {
            // A server could take an empty condition for none.
            WriteMode::If(Some(tag)) if tag.0.is_empty() => {
                return Err(StoreError::Other(format!("missing ETag of {name} in the store")));
            }
            WriteMode::If(Some(tag)) => Some(("if-match", tag.0.as_str())),
            WriteMode::If(None) => Some(("if-none-match", "*")),
            WriteMode::Durable | WriteMode::Deferred => None,
        };
        let key = self.key(name);
        let sum = match body {
            Body::Bytes(bytes) => checksum(bytes),
            Body::File(file) => checksum(file),
        };
        let sum = sum.map_err(|error| StoreError::Other(format!("cannot upload {name}: {error}")))?;
        let headers: Vec<_> = condition.into_iter().chain([("content-md5", sum.as_str())]).collect();
        let sent = self.send("write", name, |login| {
            let mut action = self.bucket.put_object(login, &key);
            for (header, value) in &headers {
                action.headers_mut().insert(*header, *value);
            }
            let request = self.agent.put(action.sign(URL_LIFETIME).as_str());
            let request = headers
                .iter()
                .fold(request, |request, (header, value)| request.header(*header, *value));
            match body {
                Body::Bytes(bytes) => request.send(bytes),
                Body::File(mut file) => file.rewind().map_err(Error::from).and_then(|()| request.send(file)),
            }
        });
        match sent {
            Err(StoreError::Missing(name)) if matches!(mode, WriteMode::If(Some(_))) => Err(StoreError::Conflict(name)),
            response => Ok(Tag(header(&response?, "etag").to_owned())),
        }
    }

    fn stat(&self, name: &str) -> Result<Entry, StoreError> {
        let key = self.key(name);
        let response = self.send("read", name, |login| {
            self.agent
                .head(self.bucket.head_object(login, &key).sign(URL_LIFETIME).as_str())
                .call()
        })?;
        Ok(Entry {
            name: name.to_owned(),
            time: seconds(
                DateTimeParser::new()
                    .parse_timestamp(header(&response, "last-modified"))
                    .ok(),
            )?,
            bytes: header(&response, "content-length").parse().unwrap_or(0),
        })
    }

    fn delete(&self, name: &str) -> Result<(), StoreError> {
        let key = self.key(name);
        let sent = self.send("delete", name, |login| {
            self.agent
                .delete(self.bucket.delete_object(login, &key).sign(URL_LIFETIME).as_str())
                .call()
        });
        sent.map(drop)
    }

    fn list_page(&self, prefix: &str, token: Option<&str>, visit: Visitor<'_>) -> Result<Option<String>, StoreError> {
        let (key, label) = (self.key(prefix), format!("{prefix}*"));
        let response = self.send("list", &label, |login| {
            let mut action = self.bucket.list_objects_v2(login);
            action.with_prefix(key.as_str());
            if let Some(token) = token {
                action.with_continuation_token(token);
            }
            self.agent.get(action.sign(URL_LIFETIME).as_str()).call()
        })?;
        let xml = read_body(&label, response, LISTING)?;
        let page = ListObjectsV2::parse_response(&String::from_utf8_lossy(&xml))
            .map_err(|_| LISTING.error("unexpected XML"))?;
        for object in page.contents {
            // Web consoles store a folder as an empty object whose key ends with `/`.
            let Some(rest) = object.key.strip_prefix(&key).filter(|rest| !rest.is_empty()) else {
                continue;
            };
            let entry = Entry {
                name: format!("{prefix}{rest}"),
                time: seconds(object.last_modified.parse().ok())?,
                bytes: object.size,
            };
            if visit(entry).is_break() {
                return Ok(None);
            }
        }
        Ok(page.next_continuation_token.filter(|token| !token.is_empty()))
    }
}

pub(super) fn certificates(pem: &[u8]) -> Vec<Certificate<'static>> {
    let certificates = parse_pem(pem).map_while(Result::ok).filter_map(|item| match item {
        PemItem::Certificate(certificate) => Some(certificate),
        _ => None,
    });
    certificates.collect()
}

fn header<'r>(response: &'r Response, name: &str) -> &'r str {
    response
        .headers()
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

fn seconds(time: Option<Timestamp>) -> Result<u64, StoreError> {
    let time = time.ok_or_else(|| StoreError::Other("invalid time of an object in the store".into()))?;
    Ok(time.as_second().try_into().unwrap_or(0))
}

fn require_success(action: &str, name: &str, response: Response) -> Result<Response, StoreError> {
    let (status, mut page) = (response.status(), Vec::new());
    if status.is_success() {
        return Ok(response);
    }
    let region = header(&response, "x-amz-bucket-region").to_owned();
    response
        .into_body()
        .into_reader()
        .take(ERROR_PAGE_BYTES)
        .read_to_end(&mut page)
        .ok();
    Err(status_error(action, name, status.as_u16(), &page, &region))
}

fn read_body(name: &str, response: Response, kind: ObjectKind) -> Result<Vec<u8>, StoreError> {
    let mut content = Vec::new();
    let copied = copy_limited(response.into_body().into_reader(), kind, &mut content);
    copied
        .map_err(|error| transport_error("read", name, error.into()))?
        .map(|()| content)
}

fn transport_error(action: &str, name: &str, error: Error) -> StoreError {
    let describe = |reason: &dyn std::fmt::Display| format!("cannot {action} {name} in the store: {reason}");
    match error {
        // TLS reports an untrusted certificate in this way.
        Error::Io(error) if error.kind() == std::io::ErrorKind::InvalidData => StoreError::Other(describe(&error)),
        Error::Rustls(_) | Error::Tls(_) => StoreError::Other(describe(&error)),
        Error::Io(error) => StoreError::Unavailable(describe(&error)),
        Error::Timeout(_) => StoreError::Unavailable(describe(&"timed out")),
        Error::HostNotFound | Error::ConnectionFailed | Error::ConnectProxyFailed(_) => {
            StoreError::Unavailable(describe(&error))
        }
        // The other errors can quote the URL.
        _ => StoreError::Unavailable(describe(&"invalid HTTP response")),
    }
}

/// A resolver that is safe in a static program. `ureq` calls it for each request, even on an open connection.
#[derive(Debug, Default)]
struct CachingResolver(Mutex<BTreeMap<String, (Instant, Vec<SocketAddr>)>>);

impl Resolver for CachingResolver {
    fn resolve(&self, uri: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        /// Capacity of the result.
        const MAX_ADDRESSES: usize = 16;
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = uri
            .port_u16()
            .unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        cache.retain(|_, (time, _)| time.elapsed() < ADDRESS_LIFETIME);
        let (_, addresses) = cache.entry(format!("{host}:{port}")).or_insert_with(|| {
            let addresses = resolve_host(host, port).unwrap_or_default();
            (Instant::now(), addresses)
        });
        let mut result = self.empty();
        addresses
            .iter()
            .take(MAX_ADDRESSES)
            .for_each(|address| result.push(*address));
        if result.is_empty() {
            Err(Error::HostNotFound)
        } else {
            Ok(result)
        }
    }
}
