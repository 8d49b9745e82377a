//! docs/kinds/packages.md

mod line_6 {
fn main() {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";
cx.add(yum_repository("shop").base_url("https://rpm.example.com/el$releasever/").signed_by(KEY));
let shop = cx.add(package("shop").version("2.4.57"));
cx.add(service("shop").enabled().running().restart_on(shop));
cx.add(package("telnet").absent());
Ok(())
}
}
}

mod line_46 {
fn main() {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package_lists(std::time::Duration::from_secs(3600)));
let upgrade = cx.add(package_upgrade().except("postgresql-15"));
cx.add(package_autoremove());
cx.add(service("nginx").running().restart_on(upgrade));
Ok(())
}
}
}

mod line_70 {
fn main() {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(debconf("postfix").select("postfix/main_mailer_type", "Satellite system"));
cx.add(package("postfix"));
cx.add(dpkg_divert("/etc/issue.net"));
cx.add(file("/etc/issue.net").content("Authorized use only\n"));
cx.add(alternative("editor", "/usr/bin/vim.basic"));
Ok(())
}
}
}

mod line_154 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(alternative("editor", "/usr/bin/vim.basic"));
cx.add(alternative("node", "/opt/node-22/bin/node").link("/usr/local/bin/node").priority(220));
Ok(())
}
}

mod line_171 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
// Install 0.22 even if this is a downgrade.
cx.add(apt_pin("mesos").package("mesos").version("0.22.*").priority(1001));
// Install packages from this host only if no other repository has them.
cx.add(apt_pin("mesosphere").package("*").origin("repos.example.com").priority(100));
Ok(())
}
}

mod line_191 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";
cx.add(
    apt_repository("mesosphere")
        .uri("http://repos.example.com/debian")
        .suite("bookworm")
        .component("main")
        .signed_by(KEY), // include_str!("mesosphere.asc")
);
cx.add(package("mesos").version("1.11.0-2.0.1.debian12"));
Ok(())
}
}

mod line_219 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(debconf("slapd").string("slapd/domain", "example.com").password("slapd/password1", Secret::from_env("LDAP")));
cx.add(package("slapd"));
Ok(())
}
}

mod line_236 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(dpkg_divert("/etc/issue.net"));
cx.add(file("/etc/issue.net").content("Authorized use only\n"));
Ok(())
}
}

mod line_253 {
fn main() {
use mesos_iac::prelude::*;

let key = key_server_key("/usr/share/keyrings/shop.gpg", "0123 4567 89AB CDEF 0123 4567 89AB CDEF 0123 4567");
}
}

mod line_267 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("npm"));
cx.add(npm_package("pm2").version("5.3.1"));
cx.add(npm_package("@shop/theme").directory("/srv/shop").user("shop"));
Ok(())
}
}

mod line_291 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let zookeeper = cx.add(package("zookeeperd").version("3.8.0-11").provides_unit("zookeeper"));
cx.add(service("zookeeper").enabled().running().restart_on(zookeeper));
Ok(())
}
}

mod line_318 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("apache2").absent());
cx.add(package_autoremove());
Ok(())
}
}

mod line_331 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package_lists(std::time::Duration::from_secs(3600)));
cx.add(package("openssl").latest());
Ok(())
}
}

mod line_340 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package_lists(std::time::Duration::from_secs(3600)));
let upgrade = cx.add(package_upgrade().except("postgresql-15"));
cx.add(service("nginx").running().restart_on(upgrade));
Ok(())
}
}

mod line_355 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let tools = cx.add(packages(["curl", "jq"]));
cx.add(packages(["telnet", "rsh-client"]).each(|package| package.absent().after(tools)));
Ok(())
}
}

mod line_368 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("python3-venv"));
cx.add(pip_package("gunicorn").version("21.2.0").virtualenv("/opt/shop"));
cx.add(pip_package("shop").requirements("/srv/shop/requirements.txt").virtualenv("/opt/shop"));
Ok(())
}
}

mod line_394 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";
cx.add(
    yum_repository("mesosphere")
        .base_url("http://repos.example.com/el/7/x86_64/")
        .signed_by(KEY), // include_str!("mesosphere.asc")
);
Ok(())
}
}
