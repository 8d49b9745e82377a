//! A cluster of Debian and Rocky hosts. `--set mistake=NAME` adds a mistake to the host `broken`.

use mesos_iac::prelude::*;

const MISTAKE: Key<String> = Key::new("mistake").default(String::new);

#[derive(Debug, Clone)]
struct WebEndpoint;

impl Endpoint for WebEndpoint {}

#[derive(Role, Clone)]
#[role(name = "web")]
#[expose(WebEndpoint)]
#[resource(package("apache2").named_on(Family::RedHat, "httpd"))]
#[resource(package("ufw"), when = { Condition::family(Family::Debian) })]
struct Web;

#[derive(Role, Clone)]
#[role(name = "by-role")]
#[resource(file("/etc/peers").content(cx.hosts_with::<Web>().len().to_string()))]
struct PeersByRole;

#[derive(Role, Clone)]
#[role(name = "by-endpoint")]
#[resource(file("/etc/peers").content(cx.endpoints::<WebEndpoint>().len().to_string()))]
struct PeersByEndpoint;

/// Role that gives two hosts the same ZooKeeper ID if `mistake` is `conflict`. A lint reports the second host.
#[derive(Role, Clone)]
#[role(name = "same-id")]
struct SameZooKeeperId;

impl Declares for SameZooKeeperId {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.when(MISTAKE.is("conflict"), |cx| {
            let config = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nclientPort=2181\ndataDir=/var/lib/zookeeper\n\
                          server.1=alone:2888:3888\nserver.2=broken:2888:3888\n";
            cx.add(file("/etc/zookeeper/conf/zoo.cfg").content(config));
            cx.add(file("/var/lib/zookeeper/myid").content("1\n"));
        });
        cx.add_when(
            MISTAKE.is("both"),
            file("/etc/apt/sources.list.d/a.list").content("deb http://a.example.com/ ./\n"),
        );
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "broken")]
struct Broken;

fn fail_if_mistake_is(phase: &str, host: &HostView<'_>) -> Result<()> {
    match host.get(MISTAKE)? == phase {
        true => Err(Error::message(format!("mistake in {phase}"))),
        false => Ok(()),
    }
}

impl Declares for Broken {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Web);
        fail_if_mistake_is("include", cx)
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        fail_if_mistake_is("expose", cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add_when(MISTAKE.is("lint"), file("/etc/yum.repos.d/a.repo").content("[a]\n"));
        cx.add_when(MISTAKE.is("graph"), group("a").after(resource::<User>("unknown")));
        cx.add_when(MISTAKE.is("both"), group("b").after(resource::<User>("unknown")));
        fail_if_mistake_is("declare", cx)
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("mistakes")
        .attribute(MISTAKE)
        .hosts(host("alone").os(Os::rocky("9")).role(Web).role(SameZooKeeperId))
        .hosts(host("broken").os(Os::debian("12")).role(Broken).role(SameZooKeeperId))
        .hosts(host("by-role").role(PeersByRole))
        .hosts(host("by-endpoint").role(PeersByEndpoint))
        .build()
}
