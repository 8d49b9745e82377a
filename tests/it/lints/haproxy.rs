//! Tests the lints for HAProxy and for the programs that write its configuration.

use super::{Case, cluster_with_files};
use mesos_iac::prelude::*;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::{Version, lints};
use mesos_iac::workloads::marathon::{App, PortMapping, app, docker};

const DEFAULTS_SECTION: &str =
    "defaults\n  mode http\n  timeout connect 5s\n  timeout client 50s\n  timeout server 50s\n";

fn cluster_with_config(text: &str) -> ClusterBuilder {
    super::one_host_cluster(super::by_hand().file("/etc/haproxy/haproxy.cfg", text))
}

/// Returns a cluster whose HAProxy configuration has a valid `defaults` section followed by `text`.
fn cluster_with_defaults(text: &str) -> ClusterBuilder {
    cluster_with_config(&format!("{DEFAULTS_SECTION}{text}"))
}

fn cluster_with_cron_job(command: &str) -> ClusterBuilder {
    super::one_host_cluster(super::by_hand().file("/etc/cron.d/bridge", format!("* * * * * root {command}\n")))
}

/// Returns a cluster with Marathon, HAProxy and these apps.
fn cluster_with_apps(haproxy: HaProxy, apps: impl IntoIterator<Item = App>) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().pinned("1.11.0-1"))
        .zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap());
    let layout = MarathonLayout::mesosphere().pinned("1.5.15-1");
    let marathon = Marathon::new(Version::new(1, 5, 15), layout, &mesos);
    let cluster = Cluster::new("lab").hosts(host("m").addr("198.18.0.1").role(marathon).role(haproxy));
    apps.into_iter().fold(cluster, ClusterBuilder::workload)
}

fn app_on_port(id: &str, port: u16) -> App {
    app(id).container(docker("nginx").bridge().map(PortMapping::new(80).service_port(port)))
}

fn app_with_vhost(id: &str, name: &str) -> App {
    app(id).cmd("x").label("HAPROXY_0_VHOST", name)
}

/// Returns a cluster with two apps that request the same service port and the same host name. `enabled` is the value of
/// the second app's `HAPROXY_0_ENABLED` label.
fn cluster_with_conflicting_apps(haproxy: HaProxy, enabled: &str) -> ClusterBuilder {
    let rival = |id| app_on_port(id, 10_000).label("HAPROXY_0_VHOST", "x.org");
    cluster_with_apps(haproxy, [rival("/a"), rival("/b").label("HAPROXY_0_ENABLED", enabled)])
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::UNSERVED_PORT,
            bad: || cluster_with_apps(HaProxy::new(), [app_on_port("/a", 80)]),
            good: || cluster_with_apps(HaProxy::new().lowest_port(80), [app_on_port("/a", 80)]),
        },
        Case {
            lint: &lints::UNSERVED_PORT,
            bad: || cluster_with_apps(HaProxy::new(), [app_on_port("/a", 8080)]),
            good: || cluster_with_apps(HaProxy::new().groups(["external"]), [app_on_port("/a", 8080)]),
        },
        Case {
            lint: &lints::IGNORED_LABEL,
            bad: || cluster_with_apps(HaProxy::new(), [app_on_port("/a", 10_000).label("HAPROXY_0_AUTH", "x")]),
            good: || {
                cluster_with_apps(
                    HaProxy::new(),
                    [app_on_port("/a", 10_000).label("HAPROXY_0_GROUP", "x")],
                )
            },
        },
        Case {
            lint: &lints::SERVICE_PORT_TWICE,
            bad: || cluster_with_conflicting_apps(HaProxy::new(), "Yes"),
            good: || cluster_with_conflicting_apps(HaProxy::new(), "no"),
        },
        Case {
            lint: &lints::HOST_NAME_TWICE,
            bad: || cluster_with_conflicting_apps(HaProxy::new().by_host_name("example.com"), "1"),
            good: || cluster_with_conflicting_apps(HaProxy::new().by_host_name("example.com"), "0"),
        },
        Case {
            lint: &lints::SERVICE_PORT_TWICE,
            bad: || {
                cluster_with_apps(
                    HaProxy::new(),
                    [app_on_port("/a", 10_000), app("/b").cmd("x").port(10_000)],
                )
            },
            good: || cluster_with_apps(HaProxy::new(), [app_on_port("/a", 10_000), app_on_port("/b", 10_001)]),
        },
        Case {
            lint: &lints::SERVICE_PORT_TWICE,
            bad: || cluster_with_apps(HaProxy::new(), [app_on_port("/a", 10_000), app_on_port("/b", 10_000)]),
            // Apps may share a port if HAProxy routes requests to them by host name.
            good: || {
                let haproxy = HaProxy::new().by_host_name("example.com");
                cluster_with_apps(haproxy, [app_on_port("/a", 10_000), app_on_port("/b", 10_000)])
            },
        },
        Case {
            lint: &lints::HOST_NAME_TWICE,
            bad: || {
                let haproxy = HaProxy::new().by_host_name("example.com");
                cluster_with_apps(
                    haproxy,
                    [app_with_vhost("/a", "x.org,y.org"), app_with_vhost("/b", "Y.org")],
                )
            },
            good: || {
                let haproxy = HaProxy::new().by_host_name("example.com");
                cluster_with_apps(haproxy, [app_with_vhost("/a", "x.org"), app_with_vhost("/b", "y.org")])
            },
        },
        Case {
            lint: &lints::HOST_NAME_TWICE,
            // HAProxy derives the host name `web.shop.example.com` from the app ID `/shop/web`, so the two apps end up
            // with the same host name.
            bad: || {
                let haproxy = HaProxy::new().by_host_name("example.com");
                cluster_with_apps(
                    haproxy,
                    [app("/shop/web").cmd("x"), app_with_vhost("/b", "web.shop.example.com")],
                )
            },
            good: || {
                cluster_with_apps(
                    HaProxy::new(),
                    [app("/shop/web").cmd("x"), app_with_vhost("/b", "web.shop.example.com")],
                )
            },
        },
        Case {
            lint: &lints::HAPROXY_OLD_KEYWORDS,
            bad: || cluster_with_config("defaults\n  contimeout 5000\n  clitimeout 50000\n  srvtimeout 50000\n"),
            good: || {
                let old = "defaults\n  contimeout 5000\n  clitimeout 50000\n  srvtimeout 50000\n";
                // These keywords are still valid in HAProxy 1.4.
                super::one_host_cluster(
                    super::by_hand()
                        .pinned_package("haproxy", "1.4.24-2")
                        .file("/etc/haproxy/haproxy.cfg", old),
                )
            },
        },
        Case {
            lint: &lints::HAPROXY_OPEN_STATS,
            bad: || cluster_with_defaults("listen stats\n  bind *:9090\n  stats enable\n"),
            good: || cluster_with_defaults("listen stats\n  bind 127.0.0.1:9090\n  stats enable\n"),
        },
        Case {
            lint: &lints::HAPROXY_PREFIX_HOST,
            bad: || cluster_with_defaults("frontend http-in\n  bind *:80\n  acl host_www hdr_beg(host) -i www\n"),
            good: || {
                cluster_with_defaults("frontend http-in\n  bind *:80\n  acl host_www hdr(host) -i www.example.org\n")
            },
        },
        Case {
            lint: &lints::HAPROXY_NO_TIMEOUTS,
            bad: || {
                cluster_with_config(
                    "defaults\n  mode tcp\n  timeout connect 5s\nlisten web\n  bind :80\n  server a 10.0.0.1:80\n",
                )
            },
            good: || cluster_with_defaults("listen web\n  bind :80\n  server a 10.0.0.1:80\n"),
        },
        Case {
            lint: &lints::HAPROXY_DUPLICATE_SECTION,
            bad: || {
                cluster_with_defaults(
                    "backend www_cluster\n  server a 10.0.0.1:80\nbackend www_cluster\n  server b 10.0.0.1:81\n",
                )
            },
            good: || {
                cluster_with_defaults(
                    "frontend www\n  bind :80\n  default_backend www\nbackend www\n  server a 10.0.0.1:80\n",
                )
            },
        },
        Case {
            lint: &lints::HAPROXY_UNKNOWN_BACKEND,
            bad: || {
                cluster_with_defaults(
                    "frontend http-in\n  bind *:80\n  default_backend web\nbackend www\n  server a 10.0.0.1:80\n",
                )
            },
            good: || {
                let map = "frontend http-in\n  bind *:80\n  use_backend %[req.hdr(host),map(/etc/haproxy/hosts)]\n";
                cluster_with_defaults(&format!(
                    "{map}  default_backend web\nbackend web\n  server a 10.0.0.1:80\n"
                ))
            },
        },
        Case {
            lint: &lints::HAPROXY_NO_BIND,
            bad: || cluster_with_defaults("listen nginx-80\n  server nginx-1 10.0.0.1:31001 check\n"),
            good: || cluster_with_defaults("listen nginx-80 0.0.0.0:80\n  server nginx-1 10.0.0.1:31001 check\n"),
        },
        Case {
            lint: &lints::MARATHONS_COMMENT,
            bad: || {
                let text = "# Configuration file for the bridge\n10.0.0.1:8080\n";
                cluster_with_files([("/etc/haproxy-marathon-bridge/marathons", text)])
            },
            good: || {
                cluster_with_files([(
                    "/etc/haproxy-marathon-bridge/marathons",
                    "10.0.0.1:8080\n10.0.0.2:8080\n",
                )])
            },
        },
        Case {
            lint: &lints::CONFIG_TRUNCATED_BY_REDIRECT,
            bad: || {
                cluster_with_cron_job(
                    "haproxy_dns_cfg localhost:8080 > /etc/haproxy/haproxy.cfg; /etc/init.d/haproxy restart",
                )
            },
            good: || {
                cluster_with_cron_job(
                    "haproxy_dns_cfg localhost:8080 > /etc/haproxy/haproxy.cfg.new && haproxy-install >/dev/null 2>&1",
                )
            },
        },
        Case {
            lint: &lints::SUDO_IN_CRON,
            bad: || cluster_with_cron_job("sudo /usr/local/bin/haproxy-marathon-bridge refresh_system_haproxy"),
            good: || cluster_with_cron_job("/usr/local/bin/haproxy-marathon-bridge refresh_system_haproxy"),
        },
    ]
}
