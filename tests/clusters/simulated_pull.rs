//! Hosts and pools for the tests with simulated hosts that pull. Nothing connects to them.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "simulated")]
struct Settings {
    #[attr(default = "1")]
    release: String,
    #[attr(default = false)]
    is_server: bool,
}

#[derive(Role, Clone)]
#[role(name = "simulated")]
struct Simulated;

impl Declares for Simulated {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let release = cx.get(Settings::RELEASE)?;
        if release == "invalid" {
            return Err(Error::message("the definition is invalid"));
        }
        cx.add(file("/etc/release").content(format!("plain-canary {release}\n")));
        if release == "extra" {
            cx.add(file("/etc/extra").content("extra\n"));
            cx.add(command(["migrate"]).name("migrate").only_if(["true"]));
        }
        match std::env::var("LEAVER").as_deref() {
            Ok("disabled") => _ = cx.add(user("leaver").disabled()),
            Ok(_) => _ = cx.add(user("leaver")),
            Err(_) => {}
        }
        if cx.get(Settings::IS_SERVER)? {
            cx.accepts_secret(&Secret::<String>::from_env("TOKEN"));
        }
        cx.add(file("/etc/large").content("large-canary\n".repeat(5000)));
        cx.add(file("/etc/token").content(Secret::from_env("TOKEN")));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    with_workers(2)
}

pub(crate) fn with_workers(at_most: u32) -> Result<Cluster> {
    let mut cluster = Cluster::new("simulated");
    if let Ok(window) = std::env::var("CHANGE_WINDOW") {
        cluster = cluster.change_window("web-[4-7]", &window);
    }
    if let Ok(window) = std::env::var("REBOOT_WINDOW") {
        cluster = cluster.reboot_window("*", &window);
    }
    let last = std::env::var("LAST_HOST").unwrap_or_else(|_| "7".to_owned());
    cluster = cluster
        .hosts(
            hosts(&format!("web-[0-{last}]"))
                .connect("127.0.0.1")
                .port(1)
                .role(Simulated),
        )
        .pool(pool("workers").at_most(at_most).role(Simulated));
    if let Ok(server) = std::env::var("SERVER") {
        cluster = cluster.hosts_matching(server.as_str(), |host| host.set(Settings::IS_SERVER, true));
    }
    if let Ok(staging) = std::env::var("STAGING") {
        cluster = cluster
            .environment(attributes_of("staging"))
            .environment(attributes_of("production").after("staging"))
            .hosts_matching("web-*", |host| host.environment("production"))
            .hosts_matching(staging.as_str(), |host| host.environment("staging"));
    }
    let builders = std::env::var("BUILDERS").ok().and_then(|count| count.parse().ok());
    let builders = builders.unwrap_or(2);
    if builders > 0 {
        cluster = cluster.pool(pool("builders").at_most(builders).role(Simulated));
    }
    cluster.build()
}
