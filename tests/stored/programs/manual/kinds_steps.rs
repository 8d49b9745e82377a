//! docs/kinds/steps.md

mod line_8 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let config = cx.add(file("/etc/shop.conf").content("port = 8080\n"));
    let shop = cx.add(service("shop").running().restart_on(config));
    let ready = cx.add(wait_for().http("http://localhost:8080/health").containing("UP").after(shop));
    cx.add(command(["shopctl", "import"]).creates("/var/lib/shop/imported").after(ready));
}
}

mod line_37 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let mounted = cx.add(assertion("mount the data disk first").command(["mountpoint", "-q", "/srv"]));
    cx.add(directory("/srv/shop").after(mounted));
}
}

mod line_52 {
use mesos_iac::prelude::*;
use std::time::Duration;

fn declare(cx: &mut Cx<'_>) {
    cx.add(package("curl"));
    let api = |path: &str| {
        http_request(format!("http://localhost:8080{path}")).header("X-Token", Secret::<String>::from_env("TOKEN"))
    };
    let ready = cx.add(api("/health").containing("UP").until(Duration::from_secs(60)));
    let create = api("/queues/mail").method("PUT").json(r#"{"durable": true}"#);
    cx.add(create.unless(api("/queues/mail")).undo(api("/queues/mail").method("DELETE")).after(ready));
}
}

mod line_121 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let shopctl = |action| command(["shopctl", action]).private_variable("TOKEN", Secret::<String>::from_env("TOKEN"));
    cx.add(shopctl("register").unless(shopctl("is-registered").read_only()));
}
}

mod line_132 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let kernel = cx.add(package("linux-image-amd64"));
    let modules = cx.add(file("/etc/modprobe.d/nouveau.conf").content("blacklist nouveau\n"));
    let rebooted = cx.add(reboot().if_exists("/run/reboot-required").on_change_of(modules).after(kernel));
    cx.add(service("render").running().after(rebooted));
}
}

mod line_185 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let mounted = cx.add(assertion("mount the data disk first").command(["mountpoint", "-q", "/srv"]));
cx.add(directory("/srv/shop").after(mounted));

let cores = cx.observe(output_of(["nproc"]).parse::<u32>())?;
cx.add(assertion("the shop needs four cores").that(cores.is_at_least(4)));
Ok(())
}
}

mod line_205 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(command(["make", "-C", "/usr/src/app", "install"]).creates("/usr/local/bin/app"));

let defaults = cx.add(file("/etc/default/grub").content("GRUB_TIMEOUT=2\n"));
cx.add(command(["update-grub"]).refresh_only().rerun_on(defaults));
Ok(())
}
}

mod line_241 {
use mesos_iac::prelude::*;
use std::time::Duration;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let api = |path: &str| {
    http_request(format!("https://localhost:9200{path}"))
        .basic_auth("admin", Secret::<String>::from_env("SEARCH_PASSWORD"))
        .ca_certificate("/etc/search/ca.pem")
};
let ready = cx.add(api("/_cluster/health").containing("green").until(Duration::from_secs(120)));
cx.add(api("/orders").method("PUT").json(r#"{"settings": {}}"#).unless(api("/orders")).after(ready));
Ok(())
}
}

mod line_278 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let modules = cx.add(file("/etc/modprobe.d/nouveau.conf").content("blacklist nouveau\n"));
let rebooted = cx.add(reboot().if_exists("/run/reboot-required").on_change_of(modules));
cx.add(service("render").running().after(rebooted));
Ok(())
}
}

mod line_297 {
fn main() {
use mesos_iac::prelude::*;

let setup = script("set up the shop", "cd /opt/shop\n./configure\nmake\n").creates("/opt/shop/bin/shop");
}
}

mod line_309 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let leak = cx.add(trigger("memory leak").revision("2"));
    cx.add(service("shop").running().restart_on(leak));
}
}

mod line_327 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let shop = cx.add(service("shop").running());
let ready = cx.add(wait_for().http("http://localhost:8080/health").containing("UP").after(shop));
cx.add(command(["shopctl", "import"]).creates("/var/lib/shop/imported").after(ready));
Ok(())
}
}
