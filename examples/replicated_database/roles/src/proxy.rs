use crate::patroni::{API_PORT, PORT, Server};
use mesos_iac::prelude::*;
use std::net::SocketAddr;

/// Settings of the role [`Proxy`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "database_proxy")]
pub struct ProxySettings {
    /// Port on which clients reach the leader.
    #[attr(default = 5000)]
    port: u16,
}

#[derive(Template)]
#[template(source = "defaults
    timeout connect 3s
    timeout client 30m
    timeout server 30m

listen postgres
    bind {{ address }}
    option httpchk GET /primary
    default-server check port {{ api_port }} inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
{% for name, server in servers %}    server {{ name }} {{ server }}
{% endfor %}")]
struct Config {
    address: SocketAddr,
    api_port: u16,
    servers: Vec<(String, SocketAddr)>,
}

/// Ensures that HAProxy sends clients to the leader among the PostgreSQL servers of its environment.
#[derive(Debug, Role, Clone)]
#[role(name = "database-proxy")]
pub struct Proxy;

impl Declares for Proxy {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let servers = cx.peers::<Server>().into_iter();
        let config = Config {
            address: (cx.ip()?, cx.get(ProxySettings::PORT)?).into(),
            api_port: API_PORT,
            servers: servers.map(|server| (server.name, (server.ip, PORT).into())).collect(),
        };

        let program = cx.add(package("haproxy"));
        let config = file("/etc/haproxy/haproxy.cfg").content(config);
        let config = cx.add(config.verify(["haproxy", "-c", "-f", "{}"]).after(program));
        cx.add(service("haproxy").enabled().running().reload_on(config));
        Ok(())
    }
}
