//! docs/kinds/tls.md

mod line_6 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let key = "/etc/ssl/private/shop.key";
    cx.add(private_key(key));
    let tls = cx.add(certificate("/etc/ssl/certs/shop.crt").key(key).names(["shop.example.org"]));
    cx.add(service("shop").running().reload_on(tls));
    Ok(())
}
}

mod line_40 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>, pem: &str) -> Result<()> {
cx.add(package("ca-certificates"));
let authority = cx.add(ca_certificate("example-root").content(pem));
cx.add(service("docker").restart_on(authority));
Ok(())
}
}

mod line_55 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(private_key("/etc/shop/ca.key"));
cx.add(certificate("/etc/shop/ca.crt").key("/etc/shop/ca.key").common_name("Shop CA").authority().valid_days(3650));
cx.add(private_key("/etc/shop/tls.key"));
let tls = certificate("/etc/shop/tls.crt").key("/etc/shop/tls.key").names(["shop.example.org", "10.0.0.9"]);
let tls = cx.add(tls.signed_by("/etc/shop/ca.crt", "/etc/shop/ca.key"));
cx.add(service("shop").running().reload_on(tls));
Ok(())
}
}

mod line_85 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(private_key("/etc/shop/tls.key"));
cx.add(certificate_request("/etc/shop/tls.csr").key("/etc/shop/tls.key").names(["shop.example.org"]));
Ok(())
}
}

mod line_107 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(private_key("/etc/ssl/private/shop.key").rsa(3072).group("ssl-cert").mode(0o640));
Ok(())
}
}
