// Imported definition: 44 items converted, 4 left over.
// TODO: every host has every role; if a node file is meant for one appliance, move its role to that appliance
// TODO: review the operating system in `.os(…)`
//
// LEFT OVER: shell commands must be rewritten as resources (Stacki condition: is_mesos_slave)
//   extend-base.xml:17: mv /etc/init/mesos-master.conf /etc/init/mesos-master.off
//
// LEFT OVER: shell commands must be rewritten as resources (Stacki condition: is_mesos_master)
//   extend-base.xml:23: mv /etc/init/mesos-slave.conf /etc/init/mesos-slave.off
//   extend-base.xml:25: service zookeeper-server init
//   extend-base.xml:26: echo 1 &gt;/var/lib/zookeeper/myid
//
// Comments and descriptions:
//   extend-base.xml:3: <description>One Mesos master with ZooKeeper and Marathon, and its slaves.</description>

use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Site {
    #[attr(default = false)]
    is_mesos_master: bool,
    #[attr(default = false)]
    is_mesos_slave: bool,
    mesos_cluster_name: String,
    zookeeper_ip: std::net::IpAddr,
}

#[derive(Role, Clone)]
#[role(name = "extend-base")]
struct ExtendBaseNode;

impl Declares for ExtendBaseNode {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let packages = cx.stage("packages", |cx| {
            // From extend-base.xml:5
            cx.add(package("mesos"));
            // From extend-base.xml:6
            cx.add_when(Site::IS_MESOS_MASTER, package("zookeeper-server"));
            // From extend-base.xml:7
            cx.add_when(Site::IS_MESOS_MASTER, package("marathon"));
        });
        cx.stage("post", |cx| {
            cx.after(packages);
            // From extend-base.xml:10
            cx.add(
                file("/etc/mesos/zk")
                    .content(template!(source = "zk://{{ zookeeper_ip }}:2181/mesos\n", Site)),
            );
            // From extend-base.xml:16
            cx.add_when(
                Site::IS_MESOS_SLAVE,
                file("/etc/mesos-slave/ip").content(template!(source = "{{ host.address }}\n", Site)),
            );
            // From extend-base.xml:21
            cx.add_when(
                Site::IS_MESOS_MASTER,
                file("/etc/mesos-master/cluster")
                    .content(template!(source = "{{ mesos_cluster_name }}\n", Site)),
            );
            // From extend-base.xml:22
            cx.add_when(
                Site::IS_MESOS_MASTER,
                file("/etc/mesos-master/ip").content(template!(source = "{{ host.address }}\n", Site)),
            );
            // From extend-base.xml:24
            cx.add_when(Site::IS_MESOS_MASTER, service("zookeeper-server").enabled());
        });
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.role(ExtendBaseNode);
    cluster = cluster.set(Site::IS_MESOS_MASTER, false);
    cluster = cluster.set(Site::IS_MESOS_SLAVE, false);
    cluster = cluster.set(Site::MESOS_CLUSTER_NAME, "MesosCluster");
    cluster = cluster.set(Site::ZOOKEEPER_IP, "10.1.255.254");
    cluster = cluster.appliance(appliance("backend"));
    cluster = cluster.hosts(
        host("backend-0-0")
            .addr("10.1.255.254")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::IS_MESOS_MASTER, true),
    );
    cluster = cluster.hosts(
        host("backend-0-1")
            .addr("10.1.255.253")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::IS_MESOS_SLAVE, true),
    );
    cluster = cluster.hosts(
        host("backend-0-2")
            .addr("10.1.255.252")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::IS_MESOS_SLAVE, true),
    );
    cluster = cluster.hosts(
        host("backend-0-3")
            .addr("10.1.255.251")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::IS_MESOS_SLAVE, true),
    );
    cluster = cluster.hosts(
        host("backend-0-4")
            .addr("10.1.255.250")
            .os(Os::any("centos"))
            .appliance("backend")
            .set(Site::IS_MESOS_SLAVE, true),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
