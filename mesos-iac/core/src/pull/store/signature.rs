//! Signature Version 4 for the requests of hosts. `curl` has it only from release 7.75.

use super::Login;
use crate::pull::format::{DAY, Digest};
use crate::words::url::Url;

/// Returns the headers of a request whose URL has no query and needs no escaping.
pub(super) fn signed_headers(
    method: &str,
    url: Url<'_>,
    body: &[u8],
    login: &Login,
    region: &str,
    now: u64,
) -> [String; 4] {
    const NAMES: &str = "host;x-amz-content-sha256;x-amz-date";
    let (Url { server, path, .. }, digest, date) = (url, Digest::of(body), format_date(now));
    let time = format!("{date}T{:02}{:02}{:02}Z", now / 3600 % 24, now / 60 % 60, now % 60);
    let scope = format!("{date}/{region}/s3/aws4_request");
    let headers = format!("host:{server}\nx-amz-content-sha256:{digest}\nx-amz-date:{time}\n");
    let request = Digest::of(format!("{method}\n{path}\n\n{headers}\n{NAMES}\n{digest}").as_bytes());
    let secret = format!("AWS4{}", login.password).into_bytes();
    let key = scope
        .split('/')
        .fold(secret, |key, part| Digest::keyed(&key, part.as_bytes()).0.to_vec());
    let signature = Digest::keyed(&key, format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{request}").as_bytes());
    let credential = format!("{}/{scope}", login.user);
    [
        // `curl` would omit a default port, which the signature includes.
        format!("Host: {server}"),
        format!("x-amz-content-sha256: {digest}"),
        format!("x-amz-date: {time}"),
        format!(
            "Authorization: AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={NAMES}, Signature={signature}"
        ),
    ]
}

/// Returns `YYYYMMDD`. The agent has no calendar library.
pub(super) fn format_date(time: u64) -> String {
    let (mut year, mut month, mut day) = (1970, 1, time / DAY);
    loop {
        let length = match month {
            2 => 28 + u64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        if day < length {
            return format!("{year}{month:02}{:02}", day + 1);
        }
        (year, month, day) = (year + month / 12, month % 12 + 1, day - length);
    }
}
