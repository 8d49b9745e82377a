//! HTTP steps, downloads, certificates and firewalls.

use super::Step::{Apply, Run, Sh, Unchanged};
use super::Story;
use mesos_iac::CertificateBuilder;
use mesos_iac::prelude::*;
use std::time::Duration;

const SERVER: &str = "http://localhost:8002";

const LIMIT: Duration = Duration::from_secs(10);

fn signed(name: &str) -> CertificateBuilder {
    certificate(format!("/srv/{name}.crt"))
        .key("/srv/ca.key")
        .signed_by("/srv/ca.crt", "/srv/ca.key")
}

pub(super) const STORIES: &[Story] = &[
    ("wait_follows_relative_redirect_on_ipv6", &[
        Sh("serve_http"),
        define![wait_for().http(format!("{SERVER}/first/redirect")).timeout(LIMIT)],
        Run("apply", 0, ""), Sh("grep 'GET /other/page' /run/requests"),
    ]),
    ("explicit_content_type_is_the_only_one", &[
        Sh("serve_http"),
        define![http_request(format!("{SERVER}/object")).method("PATCH").header("Content-Type", "application/merge-patch+json").json("{}").on_every_apply()],
        Run("apply", 0, ""), Sh("grep merge-patch /run/requests; test $(grep -ci content-type /run/requests) = 1"),
    ]),
    ("download_follows_new_url", &[
        Sh("serve_http"),
        define![download("/srv/tool").url("http://[::1]:8002/v1").without_digest()], Apply,
        define![download("/srv/tool").url("http://[::1]:8002/v2").without_digest()], Apply,
        Sh("grep -x /v2 /srv/tool"),
    ]),
    ("absent_authority_leaves_trust_store", &[
        Sh("authority; cp /srv/ca.crt /usr/local/share/ca-certificates/corp.crt; update-ca-certificates
            rm /usr/local/share/ca-certificates/corp.crt; openssl verify -CAfile /etc/ssl/certs/ca-certificates.crt /srv/ca.crt"),
        define![ca_certificate("corp").absent()], Apply, Sh("not openssl verify -CAfile /etc/ssl/certs/ca-certificates.crt /srv/ca.crt"),
    ]),
    ("renewal_keeps_appended_chain", &[
        Sh("authority"), define![signed("web").names(["a"])], Apply,
        Sh("cat /srv/ca.crt >>/srv/web.crt"), Unchanged,
        define![signed("web").names(["a", "b"])], Apply,
        Sh("test $(grep -c BEGIN /srv/web.crt) = 2; openssl verify -CAfile /srv/ca.crt -verify_hostname b /srv/web.crt"),
    ]),
    ("long_name_is_not_the_common_name", &[
        Sh("authority"), define![signed("long").names([format!("{}.example.org", "a".repeat(56)), "short".to_owned()])], Apply,
        define![signed("long").names([format!("{}.example.org", "a".repeat(56))])], Run("check", 1, "`.common_name(…)`"),
    ]),
    ("expired_issuer_is_reported", &[
        Sh("authority"), define![signed("late").names(["a"])], Apply,
        Sh("openssl x509 -in /srv/ca.crt -signkey /srv/ca.key -days -1 -out /run/ca.crt; mv /run/ca.crt /srv"),
        Run("apply", 0, "its issuer /srv/ca.crt has expired"),
    ]),
    ("nftables_rule_with_index_is_reported", &[
        Sh("packages nftables; ip link add vpn0 type bridge"),
        define![nftables_table("vpn").rules("chain input {\n type filter hook input priority 0\n iif vpn0 accept\n}\n")],
        Run("apply", 0, "write `iifname`"),
    ]),
];
