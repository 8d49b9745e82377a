//! A ZooKeeper ensemble with a non-default value for every setting of the role.

use mesos_iac::prelude::*;
use mesos_iac::roles::zookeeper::{AdminServer, ZooKeeper, ZooKeeperHost};
use std::time::Duration;

/// Attributes that the tests set.
#[derive(Attributes)]
#[attributes(prefix = "ensemble")]
struct EnsembleAttributes {
    /// Password digest of the super user.
    #[attr(default = Secret::from_env("ENSEMBLE_SUPER"))]
    super_digest: Secret<String>,
}

/// The ZooKeeper role, with the superuser's password digest taken from an attribute.
#[derive(Role, Clone)]
#[role(name = "custom-zookeeper")]
struct CustomZooKeeper(ZooKeeper);

impl Declares for CustomZooKeeper {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        self.0.expose(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let digest = cx.get(EnsembleAttributes::SUPER_DIGEST)?;
        self.0.clone().super_digest(digest).declare(cx)
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let zookeeper = ZooKeeper::new()
        .ensemble("custom")
        .tick(Duration::from_millis(1500))
        .limits(12, 6)
        .client_port(2281)
        .peer_ports(2988, 3988)
        .max_client_connections(70)
        .autopurge(4, 12)
        .four_letter_words(["srvr", "conf", "mntr", "cons"])
        .admin_server(AdminServer::Port(8181))
        .heap_megabytes(128)
        .data("/var/lib/zookeeper-custom")
        .data_log("/var/log/zookeeper-custom")
        .setting("globalOutstandingLimit", "500");
    Cluster::new("custom")
        .hosts(
            hosts("voter-[1-3]")
                .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
                .set_each(ZooKeeperHost::ID, [11, 12, 13]),
        )
        .hosts(
            host("observer")
                .addr("198.18.0.4")
                .set(ZooKeeperHost::ID, 14)
                .set(ZooKeeperHost::OBSERVER, true),
        )
        .role(CustomZooKeeper(zookeeper))
        .build()
}
