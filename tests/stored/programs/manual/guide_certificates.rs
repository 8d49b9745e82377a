//! docs/guide/certificates.md

mod line_8 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::servers::{AcmeSettings, Site};

let shop = Site::new("shop.example.org").alias("www.shop.example.org").root("/srv/shop").acme();
let cluster = Cluster::new("shop").hosts(host("web").role(shop)).set(AcmeSettings::EMAIL, "ops@example.org");
}
}

mod line_40 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let key = "/etc/ssl/private/shop.key";
    cx.add(private_key(key));
    let tls = certificate("/etc/ssl/certs/shop.crt").key(key).names(["shop.example.org"]);
    let tls = cx.add(tls.before(resource::<File>("/etc/nginx/nginx.conf")));
    cx.add(service("nginx").enabled().running().reload_on(tls));
    Ok(())
}
}
