//! docs/guide/roles.md

mod line_11 {
use mesos_iac::prelude::*;
use mesos_iac::servers::Port;

#[derive(Attributes)]
#[attributes(prefix = "cache")]
pub struct CacheSettings {
    /// TCP port.
    #[attr(default = 11211)]
    port: u16,
    /// Memory in MiB.
    #[attr(default = 64)]
    memory: u32,
}

/// Ensures that memcached runs.
#[derive(Role, Clone)]
#[role(name = "cache")]
#[expose(Port::tcp("cache", cx.get(CacheSettings::PORT)?))]
#[resource(program = package("memcached"))]
#[resource(config = file("/etc/memcached.conf")
    .content(template!(source = "-u memcache\n-p {{ port }}\n-m {{ memory }}\n", CacheSettings))
    .after(program))]
#[resource(service("memcached").enabled().running().restart_on(config))]
pub struct Cache;
}

mod line_52 {
fn main() -> std::result::Result<(), impl std::fmt::Debug> {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "web-server")]
#[resource(package("nginx"))]
#[resource(service("nginx").enabled().running())]
struct WebServer;

#[derive(Role, Clone)]
#[role(name = "blog", instance = domain)]
#[include(WebServer)]
#[resource(config = file(format!("/etc/nginx/conf.d/{}.conf", self.domain))
    .content(format!("server {{ server_name {}; }}\n", self.domain)))]
#[resource(service("nginx").reload_on(config))]
struct Blog {
    domain: &'static str,
}

let web = host("web").role(Blog { domain: "a.example" }).role(Blog { domain: "b.example" });
let compiled = Cluster::new("lab").hosts(web).build()?.compile()?;
assert!(compiled.hosts[0].catalog.has::<File>("/etc/nginx/conf.d/b.example.conf"));
Ok::<(), Error>(())
}
}

mod line_121 {
use mesos_iac::prelude::*;
use mesos_iac::servers::{TimeSettings, TimeSync};

#[derive(Role, Clone)]
#[role(name = "company-time")]
#[include(TimeSync)]
#[defaults(TimeSettings::SOURCES = ["ntp.example.org"])]
pub struct CompanyTime;
}

mod line_166 {
fn main() -> std::result::Result<(), impl std::fmt::Debug> {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "mail")]
#[resource(packages(["postfix", "dovecot-core", "htop"]))]
#[resource(config = file("/etc/postfix/main.cf").content("mydomain = example.org\nrelayhost =\n"))]
#[resource(file("/etc/aliases").content("postmaster: root\n"))]
#[resource(service("postfix").enabled().running().restart_on(config))]
#[resource(service("dovecot").enabled().running())]
struct Mail;

let relay = line("/etc/postfix/main.cf").matching("^relayhost").content("relayhost = relay");
let mail = host("mail")
    .role(Mail)
    .amend(package("postfix"), |it| it.version("3.7.11"), "tested release")
    .amend(service("dovecot"), |it| it.disabled().stopped(), "standby")
    .amend(service("postfix"), |it| it.reload_on(resource::<File>("/etc/aliases")), "new aliases")
    .edit(relay, "all mail goes through the relay")
    .replace(file("/etc/aliases").content("postmaster: ops\n"), "the team reads all mail")
    .without(package("htop"), "not approved");
Cluster::new("lab").hosts(mail).build()?.compile()?;
Ok::<(), Error>(())
}
}

mod line_229 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let config = cx.add(file("/etc/memcached.conf").content("-u memcache\n-m 64\n"));
    let cache = cx.add(service("memcached").running().restart_on(config));

    let has_no_socket = "! grep -qs '^-s' /etc/memcached.conf || { echo 'clients would lose their socket'; exit 1; }";
    cx.add(safeguard("cache-socket").script(has_no_socket).only_on_takeover().before(config));
    cx.add(safeguard("cache-answers").command(["memcping", "--servers=127.0.0.1"]).after(cache));
    // Upgrade step: Delete `.restores_files()`.
}
}

mod line_285 {
use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "cache")]
pub struct Cache {
    #[attr(default = 64, was = "memory")]
    memory_mib: u32,
    #[deprecated(note = "the server chooses the number")]
    #[attr(default = 4)]
    threads: u8,
}
}
