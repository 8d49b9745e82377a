//! Cases for the lints of attributes and of the server roles.

use super::Case;
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::servers::{
    self, Account, AlertSettings, Alertmanager, Client, NodeExporter, Port, Postgres, Prometheus, Site, SshHardening,
    SshSettings,
};
use mesos_iac::testing::one_host_per_family;

const CONTACT: Key<String> = Key::new("lints.contact");
const OWNER: Key<String> = Key::new("lints.site_owner");

#[derive(Role, Clone)]
#[role(name = "cache-and-client")]
#[expose(Port::tcp("cache", 11211))]
#[expose(Client::of(self.0))]
struct CacheAndClient(&'static str);

#[derive(Role, Clone)]
#[role(name = "listening-cache")]
#[include(servers::Firewall)]
#[resource(service("memcached").running().listens_on(11211))]
struct ListeningCache;

fn cluster() -> ClusterBuilder {
    one_host_per_family(Family::Debian).attribute(OWNER)
}

#[derive(Role, Clone)]
#[role(name = "lints-voter")]
#[resource(service("voter").running())]
struct Voter;

impl Declares for Voter {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some(RollingUpdate::new(MaxUnavailable::OneWithQuorum)))
    }
}

fn voters(place: fn(Host, String) -> Host) -> ClusterBuilder {
    let voters = hosts("v[1-3]").each(|index, host| place(host, format!("site{index}")));
    Cluster::new("sites").hosts(voters.role(Voter))
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::SPLIT_QUORUM,
            bad: || voters(Host::environment),
            good: || voters(Host::in_group),
        },
        Case {
            lint: &lint::SELECTION_MISSES_HOST,
            bad: || cluster().hosts_matching("*", |host| host).hosts(host("late")),
            good: || cluster().hosts(host("late")).hosts_matching("*", |host| host),
        },
        Case {
            lint: &lint::TEMPLATE_IN_ATTRIBUTE,
            bad: || cluster().set(CONTACT, "{{ site_owner }}@example.org"),
            good: || cluster().set(CONTACT, "{{ $labels.site_owner }} {{.Name}}"),
        },
        Case {
            lint: &lint::UNREAD_ATTRIBUTE,
            bad: || cluster().set(SshSettings::PORTS, [22]),
            good: || cluster().role(SshHardening).set(SshSettings::PORTS, [22]),
        },
        Case {
            lint: &lint::DEPRECATED_ATTRIBUTE,
            bad: || cluster().set(Key::<u8>::new("reuse.threads"), 1),
            good: cluster,
        },
        Case {
            lint: &lint::UNIT_SETTING_IGNORED,
            bad: || super::cluster_with_files([("/etc/systemd/system/a.service", "[Unit]\nUser=app\n")]),
            good: || super::cluster_with_files([("/etc/systemd/system/a.service", "[Service]\nUser=app\n")]),
        },
        Case {
            lint: &lint::UNIT_SETTING_UNKNOWN,
            bad: || super::cluster_with_files([("/etc/systemd/system/a.service", "[Service]\nRestrat=always\n")]),
            good: || super::cluster_with_files([("/etc/systemd/system/a.service", "[Service]\nRestart=always\n")]),
        },
        Case {
            lint: &lint::MISSING_DIRECTORY,
            bad: || super::cluster_with_files([("/var/run/app/a", "")]),
            good: || {
                super::cluster_with_files([
                    ("/var/run/a", ""),
                    ("/var/lock/a", ""),
                    ("/run/lock/a", ""),
                    ("/sbin/a", ""),
                ])
            },
        },
        Case {
            lint: &servers::UNKNOWN_SERVICE,
            bad: || cluster().role(CacheAndClient("cahce")),
            good: || cluster().role(CacheAndClient("cache")),
        },
        Case {
            lint: &servers::UNEXPOSED_PORT,
            bad: || cluster().role(ListeningCache),
            good: || cluster().role(ListeningCache).role(CacheAndClient("cache")),
        },
        Case {
            lint: &servers::SSH_LOCKOUT,
            bad: || cluster().role(SshHardening).set(SshSettings::PORTS, [2222]),
            good: || cluster().role(SshHardening).set(SshSettings::PORTS, [22, 2222]),
        },
    ]
}

pub(super) fn server_cases() -> Vec<Case> {
    vec![
        Case {
            lint: &servers::LEAVER_KEEPS_ACCESS,
            bad: || {
                cluster()
                    .role(Account::new("ben").disabled())
                    .replace(user("ben"), "test")
            },
            good: || {
                cluster()
                    .role(Account::new("ben").disabled())
                    .amend(user("ben"), |it| it.shell("/bin/sh"), "test")
            },
        },
        Case {
            lint: &servers::MISSING_FIREWALL,
            bad: || cluster().role(Prometheus),
            good: || cluster().role(Prometheus).role(servers::Firewall),
        },
        Case {
            lint: &servers::REPLACED_DEFAULTS,
            bad: || {
                cluster()
                    .role(SshHardening)
                    .set(SshSettings::OPTIONS, [("MaxAuthTries", "3")])
            },
            good: || {
                cluster()
                    .role(SshHardening)
                    .set_entry(SshSettings::OPTIONS, "MaxAuthTries", "3")
            },
        },
        Case {
            lint: &servers::SITE_MISREAD,
            bad: || cluster().role(Site::new("a.test").redirect_to("http://b.test").root("/srv")),
            good: || cluster().role(Site::new("a.test").root("/srv").redirect_to("http://b.test")),
        },
        Case {
            lint: &servers::UNHEARD_ALERT,
            bad: alerts,
            good: || alerts().role(NodeExporter),
        },
        Case {
            lint: &lint::AMENDMENT_MISSES_HOST,
            bad: || two_releases().amend(package("postgresql-15"), |it| it.version("15.1"), "test"),
            good: || two_releases().amend(package("postgresql-15").if_any(), |it| it.version("15.1"), "test"),
        },
    ]
}

fn alerts() -> ClusterBuilder {
    let cluster = one_host_per_family(Family::Debian).role(Prometheus).role(Alertmanager);
    cluster
        .role(Postgres)
        .set(AlertSettings::WEBHOOKS, vec![Secret::from_env("HOOK")])
}

fn two_releases() -> ClusterBuilder {
    let hosts = host("old").os(Os::debian("12")).and(host("new").os(Os::debian("13")));
    Cluster::new("lab").hosts(hosts).role(Postgres)
}
