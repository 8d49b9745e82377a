//! A definition with instances, amendments, computed attributes and groups, for the tests of the command line.

use mesos_iac::prelude::*;
use std::collections::BTreeMap;

#[derive(Attributes)]
#[attributes(prefix = "site")]
struct Settings {
    #[attr(default = "example.org")]
    domain: String,
    #[attr(default_with = |host| Ok(format!("{}.{}", host.name(), host.get(Settings::DOMAIN)?)))]
    name: String,
    #[attr(default_with = |host| Ok(format!("https://{}", host.get(Settings::NAME)?)))]
    url: String,
    #[attr(default = [("X-Frame-Options", "deny")])]
    headers: BTreeMap<String, String>,
}

#[derive(Role, Clone)]
#[role(name = "web-server")]
#[resource(packages(["web", "web-doc"]))]
#[resource(config = file("/etc/web.conf").content(template!(source = "url {{ url }}\nworkers 1\n", Settings)))]
#[resource(service("web").running().restart_on(config))]
struct Web;

#[derive(Role, Clone)]
#[role(name = "blog", instance = 0)]
#[include(Web)]
#[resource(config = file(format!("/etc/{}.conf", self.0)).content("blog\n"))]
#[resource(service("web").reload_on(config))]
struct Blog(&'static str);

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("composition")
        .appliance(appliance("frontend").role(Blog("a.test")))
        .environment(attributes_of("production").set(Settings::DOMAIN, "shop.test"))
        .environment(attributes_of("staging"))
        .environment(attributes_of("empty"))
        .hosts(
            hosts("web-[1-2]")
                .appliance("frontend")
                .environment("production")
                .in_group("eu"),
        )
        .hosts(host("web-3").role(Blog("b.test")).environment("staging").in_group("us"))
        .hosts(host("db").environment("production").in_group("eu").in_group("storage"))
        .hosts_matching("role=web-server and environment=production", |host| {
            let host = host.set_entry(Settings::HEADERS, "Strict-Transport-Security", "max-age=60");
            host.edit(
                line("/etc/web.conf").matching("^workers").content("workers 8"),
                "more cores",
            )
        })
        .without(package("web-doc"), "small disks")
        .build()
}
