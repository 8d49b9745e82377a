//! Uses instances, amendments, computed defaults, saved facts, Ansible's dialect, and the options that the Mesos
//! library gains in this release.

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::mesos::{Credential, Credentials, Mesos, MesosLayout};
use std::collections::BTreeMap;

#[derive(Attributes)]
#[attributes(prefix = "module")]
struct Settings {
    /// Time servers.
    #[attr(default = ["a.example", "b.example"])]
    servers: Vec<String>,
    /// Network that may ask for the time.
    allow: Option<String>,
    /// Settings of the daemon.
    #[attr(default = [("log", "tracking")])]
    options: BTreeMap<String, String>,
    /// Name of the host in reports.
    #[attr(default_with = |host| Ok(format!("{}.example", host.name())))]
    label: String,
}

fn percent_of(share: u64, whole: u64) -> Result<u64> {
    Ok(whole * share / 100)
}

#[derive(Role, Clone)]
#[role(name = "frozen-dialect")]
struct Dialect;

impl Declares for Dialect {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/dialect.conf").content(template!("dialect.j2", Settings, dialect = "ansible", filters(percent_of))));
        cx.add(file("/etc/plain.conf").content(template!(source = "{{ facts.memory_mib }} {{ servers | to_json }} {{ 'no' | bool }}\n", Settings)));
        let facts = cx.facts()?;
        let text = format!(
            "{} {} {} {} {} {} {}\n{} {} {} {} {}\n{:?}\n{:?}\n{:?}\n{:?}\n{:?} {:?}\n",
            facts.hostname(), facts.fqdn(), facts.os(), facts.os_release(), facts.os_codename(), facts.arch(), facts.kernel(),
            facts.processors(), facts.cores(), facts.sockets(), facts.memory_mib(), facts.swap_mib(),
            facts.addresses(),
            facts.interfaces().iter().map(|it| (&it.name, &it.mac, it.mtu, it.addresses.len())).collect::<Vec<_>>(),
            facts.disks().iter().map(|it| (&it.name, &it.path, it.size_bytes, it.is_rotational, it.is_system)).collect::<Vec<_>>(),
            facts.mounts().iter().map(|it| (&it.path, &it.device, &it.filesystem)).collect::<Vec<_>>(),
            facts.default_ipv4().map(|it| (&it.interface, it.address, it.prefix, it.gateway)), facts.selinux(),
        );
        cx.add(file("/etc/facts.conf").content(text));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "frozen-web-server")]
#[resource(package("nginx"))]
#[resource(service("nginx").enabled().running())]
struct WebServer;

#[derive(Role, Clone)]
#[role(name = "frozen-blog", instance = domain)]
#[include(WebServer)]
#[resource(config = file(format!("/etc/nginx/conf.d/{}.conf", self.domain)).content(format!("server {{ server_name {}; }}\n", self.domain)))]
#[resource(service("nginx").reload_on(config))]
struct Blog {
    domain: &'static str,
}

#[derive(Role, Clone)]
#[role(name = "frozen-mail")]
#[resource(packages(["postfix", "htop"]))]
#[resource(config = file("/etc/postfix/main.cf").content("mydomain = example.org\nrelayhost =\n"))]
#[resource(file("/etc/aliases").content("postmaster: root\n"))]
#[resource(service("postfix").enabled().running().restart_on(config))]
struct Mail;

pub fn cluster() -> Result<Cluster> {
    let mail = host("mail").role(Mail)
        .amend(package("postfix"), |it| it.version("3.7.11"), "tested release")
        .amend(service("postfix"), |it| it.reload_on(resource::<File>("/etc/aliases")), "new aliases")
        .edit(line("/etc/postfix/main.cf").matching("^relayhost").content("relayhost = relay"), "all mail goes through the relay")
        .replace(file("/etc/aliases").content("postmaster: ops\n"), "the team reads all mail")
        .without(package("htop"), "not approved");
    let operator = Credential::new("operator", Secret::from_env("PASSWORD"))?;
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper("zk://192.0.2.9:2181/mesos".parse()?)
        .http_login(operator.clone());
    let agent = mesos.agent().without_cgroups();
    Cluster::new("shop")
        .facts_file(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/1ed8d685/stored/facts.json"))
        .hosts(host("web-1").addr("192.0.2.1").in_group("web").role(Dialect).set_entry(Settings::OPTIONS, "step", "1 3"))
        .hosts(host("blogs").in_group("web").role(Blog { domain: "a.example" }).role(Blog { domain: "b.example" }))
        .hosts(mail)
        .hosts(host("master").addr("192.0.2.11").role(mesos.master()))
        .hosts(host("agent").addr("192.0.2.12").role(agent.clone().http_credentials(Credentials::new().with(operator)?)))
        .hosts(host("retired").addr("192.0.2.13").role(agent.retired()))
        .hosts_matching("*", |host| host.os(Os::debian("12")))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
