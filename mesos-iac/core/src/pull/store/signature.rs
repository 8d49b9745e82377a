//! Signature Version 4 for the requests of hosts. `curl` has it only from release 7.75.

use super::Credentials;
use crate::pull::format::{DAY, Digest};
use crate::words::date::date_after;
use crate::words::url::Url;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use md5::{Digest as _, Md5};

/// Returns the headers of a request whose URL has no query and needs no escaping.
pub(super) fn signed_headers(
    method: &str,
    url: Url<'_>,
    body: &[u8],
    Credentials { login, token, .. }: &Credentials,
    region: &str,
    now: u64,
) -> Vec<String> {
    let (Url { server, path, .. }, digest, date) = (url, Digest::of(body), format_date(now));
    let time = format!("{date}T{:02}{:02}{:02}Z", now / 3600 % 24, now / 60 % 60, now % 60);
    let scope = format!("{date}/{region}/s3/aws4_request");
    // `curl` would omit a default port, which the signature includes.
    let mut headers = vec![
        ("host", server.to_owned()),
        ("x-amz-content-sha256", digest.to_string()),
        ("x-amz-date", time.clone()),
    ];
    headers.extend(token.clone().map(|token| ("x-amz-security-token", token)));
    let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
    let mut lines: Vec<_> = headers.iter().map(|(name, value)| format!("{name}:{value}")).collect();
    let request = Digest::of(format!("{method}\n{path}\n\n{}\n\n{names}\n{digest}", lines.join("\n")).as_bytes());
    let secret = format!("AWS4{}", login.password).into_bytes();
    let key = scope
        .split('/')
        .fold(secret, |key, part| Digest::keyed(&key, part.as_bytes()).0.to_vec());
    let signature = Digest::keyed(&key, format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{request}").as_bytes());
    let credential = format!("{}/{scope}", login.user);
    lines.push(format!(
        "Authorization: AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={signature}"
    ));
    lines
}

/// Returns the header `Content-MD5`, without which a bucket with Object Lock refuses an object.
pub(super) fn checksum(mut body: impl std::io::Read) -> std::io::Result<String> {
    let (mut hash, mut buffer) = (Md5::new(), vec![0; 1 << 14]);
    while let length @ 1.. = body.read(&mut buffer)? {
        hash.update(&buffer[..length]);
    }
    Ok(BASE64.encode(hash.finalize()))
}

/// Returns `YYYYMMDD`.
pub(super) fn format_date(time: u64) -> String {
    let (year, month, day) = date_after((time / DAY).cast_signed());
    format!("{year}{month:02}{day:02}")
}
