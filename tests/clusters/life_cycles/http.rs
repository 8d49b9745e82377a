//! Test definitions for HTTP requests, downloads and assertions.

use crate::Case;
use mesos_iac::prelude::*;
use std::time::Duration;

const SERVER_URL: &str = "http://127.0.0.1:8080";

pub(super) const CASES: &[Case] = &[
    ("request", |cx| {
        let object = || http_request(format!("{SERVER_URL}/object"));
        let ready = cx.add(http_request(format!("{SERVER_URL}/ready")).until(Duration::from_secs(20)));
        let put = object().method("PUT").body("one").unless(object().containing("one"));
        cx.add(put.undo(object().method("DELETE")).after(ready));
        Ok(())
    }),
    ("login", |cx| {
        let password: Secret = Secret::from_env("HTTP_PASSWORD");
        let request = http_request(format!("{SERVER_URL}/private")).header("X-Tenant", "shop");
        cx.add(request.basic_auth("anna", password));
        Ok(())
    }),
    ("login-without-header", |cx| {
        let password: Secret = Secret::from_env("HTTP_PASSWORD");
        cx.add(http_request(format!("{SERVER_URL}/private")).basic_auth("anna", password));
        Ok(())
    }),
    ("status", |cx| {
        cx.add(http_request(format!("{SERVER_URL}/retired")).status(404));
        Ok(())
    }),
    ("once", |cx| {
        cx.add(
            download("/srv/once")
                .url(&format!("{SERVER_URL}/file"))
                .without_digest()
                .mode(0o600),
        );
        Ok(())
    }),
    ("current", |cx| {
        let current = download("/srv/current").url(&format!("{SERVER_URL}/file"));
        cx.add(current.without_digest().update_when_modified());
        Ok(())
    }),
    ("tls", |cx| {
        let request = http_request("https://localhost:8443/").ca_certificate("/srv/cert.pem");
        cx.add(
            request
                .client_certificate("/srv/cert.pem", "/srv/key.pem")
                .until(Duration::from_secs(20)),
        );
        Ok(())
    }),
    ("tls-anonymous", |cx| {
        cx.add(http_request("https://localhost:8443/").ca_certificate("/srv/cert.pem"));
        Ok(())
    }),
    ("tls-untrusted", |cx| {
        let request = http_request("https://localhost:8443/").ca_certificate("/srv/other.pem");
        cx.add(request.client_certificate("/srv/cert.pem", "/srv/key.pem"));
        Ok(())
    }),
    ("tls-unchecked", |cx| {
        let request = http_request("https://localhost:8443/").without_certificate_check();
        cx.add(request.client_certificate("/srv/cert.pem", "/srv/key.pem"));
        Ok(())
    }),
    ("assertion", |cx| {
        let disks = cx.observe(content_of("/srv/disks").parse::<u32>())?;
        let enough = cx.add(
            assertion("add a disk")
                .that(disks.is_at_least(2))
                .file("/srv")
                .command(["true"]),
        );
        cx.add(file("/srv/dependent").content("x").after(enough));
        Ok(())
    }),
];
