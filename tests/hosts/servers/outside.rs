//! Real servers on a host that no definition manages: ACME, SFTP, SMTP and a receiver of webhooks.

use super::Server as _;
use crate::bed::eventually;
use crate::host::Host;
use std::time::Duration;

/// Starts pebble, which issues certificates for `seconds`, and lets `web` trust it. pebble sends the challenges for
/// `names` to `web`. Returns the URL of its directory. `outside` then trusts the certificates with `/srv/root.pem`.
pub(super) fn start_acme(outside: &Host<'_>, web: &Host<'_>, names: &str, seconds: u32) -> String {
    let address = outside.address();
    outside.install("pebble openssl curl");
    outside.sh(&format!(
        r#"set -e; cd /srv; echo '{} {names}' >>/etc/hosts
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:{address} -keyout acme.key -out acme.crt
        echo '{{"pebble": {{"listenAddress": "{address}:14000", "managementListenAddress": "127.0.0.1:15000", "httpPort": 80,
            "tlsPort": 443, "certificate": "/srv/acme.crt", "privateKey": "/srv/acme.key", "certificateValidityPeriod": {seconds}}}}}' >pebble.json
        systemd-run -q -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config /srv/pebble.json"#,
        web.address()
    ));
    eventually("pebble answers", Duration::from_secs(60), || {
        outside.succeeds("curl -fsk -o /srv/root.pem https://127.0.0.1:15000/roots/0")
    });
    web.install("ca-certificates");
    let certificate = outside.sh("cat /srv/acme.crt");
    web.bed.write_file(
        web.name,
        "/usr/local/share/ca-certificates/pebble.crt",
        "644",
        certificate.as_bytes(),
    );
    web.sh("update-ca-certificates");
    format!("https://{address}:14000/dir")
}

/// Returns the attributes that send backups to the user `nosudo`, who accepts the key of the testbed.
pub(super) fn sftp_inputs(outside: &Host<'_>) -> String {
    let key = outside.sh("cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub");
    format!(
        "servers.backups.repository = 'sftp:nosudo@{}:backups'\nservers.backups.ssh_host_key = '{}'\n",
        outside.address(),
        key.trim()
    )
}

/// Starts an SMTP server on port 2525 and an HTTP server on port 8000. They append what they get to `/srv/mails` and
/// `/srv/hooks`. Returns the URL of the webhook.
pub(super) fn start_receivers(outside: &Host<'_>) -> String {
    let address = outside.address();
    outside.install("busybox-static python3-aiosmtpd");
    outside.sh(&format!(
        r#"set -e; mkdir -p /srv/www/cgi-bin; touch /srv/hooks
        printf '%s\n' '#!/bin/sh' '{{ head -c "$CONTENT_LENGTH"; echo; }} >>/srv/hooks' 'printf "\r\n\r\n"' >/srv/www/cgi-bin/hook
        chmod 755 /srv/www/cgi-bin/hook
        systemd-run -q busybox httpd -f -p {address}:8000 -h /srv/www
        systemd-run -q -p StandardOutput=append:/srv/mails python3 -u -m aiosmtpd -n -l {address}:2525"#
    ));
    format!("http://{address}:8000/cgi-bin/hook")
}

/// Waits until the webhook has got a firing alert with this summary.
#[track_caller]
pub(super) fn await_alert(outside: &Host<'_>, summary: &str) {
    let is_firing = |line: &str| {
        let message: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
        let mut alerts = message["alerts"].as_array().into_iter().flatten();
        alerts.any(|alert| alert["status"] == "firing" && alert["annotations"]["summary"].to_string().contains(summary))
    };
    eventually(summary, Duration::from_secs(180), || {
        std::thread::sleep(Duration::from_secs(1));
        outside.sh("cat /srv/hooks").lines().any(is_firing)
    });
}
