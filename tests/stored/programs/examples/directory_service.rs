//! An LDAP directory server and the hosts that look up users in it. The directory holds one account per tenant, so a
//! tenant's tasks run with the same user ID on every host. The accounts have no passwords and cannot log in.
//! Connections are not encrypted, so the network must be private.
//!
//! ```text
//! cargo build --example directory_service
//! sudo target/debug/examples/directory_service lab up
//! sudo target/debug/examples/directory_service apply --lab
//! sudo target/debug/examples/directory_service lab exec agent -- id analytics
//! ```

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use std::process::ExitCode;

/// Names and user IDs of the tenants.
const TENANTS: [(&str, u32); 2] = [("analytics", 20_001), ("retail", 20_002)];

/// Configuration of the LDAP server `slapd`. The `ldif` backend reads an account from its file on each lookup, so
/// changing an account needs no restart.
const SLAPD_CONF: &str = "\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
pidfile /run/slapd/slapd.pid
database ldif
suffix o=cluster
directory /etc/ldap/entries
readonly on
";

const SLAPD_DEFAULTS: &str = "\
SLAPD_CONF=/etc/ldap/slapd.conf
SLAPD_USER=openldap
SLAPD_GROUP=openldap
SLAPD_SERVICES=ldap:///
";

const NSSWITCH_CONF: &str = "passwd: files ldap\ngroup: files\nshadow: files\nhosts: files dns\n";

/// URL of a directory server.
#[derive(Debug, Clone)]
struct DirectoryUrl(String);

impl Endpoint for DirectoryUrl {}

/// An `OpenLDAP` server with one account for each tenant.
#[derive(Role, Clone)]
#[role(name = "directory-server")]
struct DirectoryServer;

impl Declares for DirectoryServer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(DirectoryUrl(format!("ldap://{}", cx.addr()?)));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(package("slapd").provides_path("/etc/ldap"));
        let entries = cx.add(directory("/etc/ldap/entries"));
        cx.add(
            file("/etc/ldap/entries/o=cluster.ldif").content("dn: o=cluster\nobjectClass: organization\no: cluster\n"),
        );
        cx.add(directory("/etc/ldap/entries/o=cluster").exclusive());
        for (name, id) in TENANTS {
            cx.add(
                file(format!("/etc/ldap/entries/o=cluster/uid={name}.ldif")).content(format!(
                    "dn: uid={name}\nobjectClass: account\nobjectClass: posixAccount\nuid: {name}\ncn: {name}\n\
                 uidNumber: {id}\ngidNumber: 65534\nhomeDirectory: /nonexistent\nloginShell: /usr/sbin/nologin\n"
                )),
            );
        }
        let config = cx.add(file("/etc/ldap/slapd.conf").content(SLAPD_CONF));
        let defaults = cx.add(file("/etc/default/slapd").content(SLAPD_DEFAULTS));
        cx.add(
            service("slapd")
                .enabled()
                .running()
                .restart_on(config)
                .restart_on(defaults)
                .after(entries),
        );
        Ok(())
    }
}

/// A host that looks up users on the LDAP servers.
#[derive(Role, Clone)]
#[role(name = "directory-member")]
struct DirectoryMember;

impl Declares for DirectoryMember {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let servers: Vec<String> = cx.endpoints::<DirectoryUrl>().into_iter().map(|(_, at)| at.0).collect();
        let urls = servers.join(" ");
        cx.add(package("nslcd").provides_path("/etc/nslcd.conf"));
        let module = cx.add(package("libnss-ldapd"));
        let config =
            cx.add(file("/etc/nslcd.conf").content(format!("uid nslcd\ngid nslcd\nuri {urls}\nbase o=cluster\n")));
        cx.add(file("/etc/nsswitch.conf").content(NSSWITCH_CONF).after(module));
        cx.add(service("nslcd").enabled().running().restart_on(config));
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("directory")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(
            host("directory")
                .addr("10.0.0.10")
                .os(Os::debian("12"))
                .role(DirectoryServer),
        )
        .hosts(
            host("agent")
                .addr("10.0.0.11")
                .os(Os::debian("12"))
                .role(DirectoryMember),
        )
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
