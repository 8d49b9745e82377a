use mesos_iac::prelude::*;
use serde_json::json;
use std::net::SocketAddr;

const FIRST_START: &str = "/etc/default/etcd-first-start";
const LIST: &str = "etcdctl member list | awk -F ', ' '{ print $4 }'";
const LEAVE: &str =
    r#"etcdctl member remove "$(etcdctl member list | awk -F ', ' -v url="$1" '$4 == url { print $1 }')""#;
/// etcd refuses a new member for a few seconds after an election.
const JOIN: &str = r#"for _ in 1 2 3 4 5 6; do etcdctl member add new --peer-urls="$1" && exit; sleep 3; done; exit 1"#;

/// Ensures that the host is a member of the etcd cluster of its environment.
#[derive(Debug, Role, Clone)]
#[role(name = "etcd")]
#[expose(EtcdMember {
    name: cx.name().to_string(),
    clients: (cx.ip()?, 2379).into(),
    peers: (cx.ip()?, 2380).into(),
})]
pub struct Etcd;

#[derive(Debug, Clone)]
struct EtcdMember {
    name: String,
    clients: SocketAddr,
    peers: SocketAddr,
}

impl Endpoint for EtcdMember {}

impl Declares for Etcd {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (ip, members) = (cx.ip()?, cx.peers::<EtcdMember>());
        let programs = cx.add(packages(["etcd-server", "etcd-client"]));

        // A new member joins the cluster if one answers, and founds it otherwise.
        let endpoints: Vec<String> = members.iter().map(|member| member.clients.to_string()).collect();
        let exists = success_of(["etcdctl", "--endpoints", &endpoints.join(","), "member", "list"]);
        let exists = cx.observe(exists.named("etcd answers").after(programs))?;
        let first_start = |state| {
            let settings = json!({ "ETCD_INITIAL_CLUSTER_STATE": state });
            file(FIRST_START).ini(settings).only_if_missing()
        };
        cx.when_observed(&exists, |cx| cx.add(first_start("existing")));
        cx.when_observed(!&exists, |cx| cx.add(first_start("new")));

        let all: Vec<String> = members
            .iter()
            .map(|it| format!("{}=http://{}", it.name, it.peers))
            .collect();
        let clients = SocketAddr::new(ip, 2379);
        let peers = SocketAddr::new(ip, 2380);
        let settings = json!({
            "ETCD_NAME": cx.name().as_str(),
            "ETCD_INITIAL_CLUSTER": all.join(","),
            "ETCD_ADVERTISE_CLIENT_URLS": format!("http://{clients}"),
            "ETCD_LISTEN_CLIENT_URLS": format!("http://{clients},http://127.0.0.1:2379"),
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": format!("http://{peers}"),
            "ETCD_LISTEN_PEER_URLS": format!("http://{peers}"),
        });
        let settings = cx.add(file("/etc/default/etcd").ini(settings).after(programs));
        let unit = unit_file("etcd.service").drop_in("member").service("Type", "exec");
        cx.add(unit.service("EnvironmentFile", FIRST_START));
        cx.add(
            service("etcd")
                .enabled()
                .running()
                .restart_on(settings)
                .after(resource::<File>(FIRST_START)),
        );
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let urls = cx
            .peers::<EtcdMember>()
            .into_iter()
            .map(|member| format!("http://{}", member.peers));
        let members = Members::new(urls)
            .list(script("list", LIST))
            .join(script("join", JOIN))
            .leave(script("leave", LEAVE));

        let update = RollingUpdate::new(MaxUnavailable::OneWithQuorum).members(members);
        Ok(Some(update.health_check(HostCheck::http(2379, "/health"))))
    }
}
