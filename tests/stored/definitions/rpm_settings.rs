//! Resources that later releases order differently.

use mesos_iac::prelude::*;

const NOTE: Key<String> = Key::new("note").default(String::new);

#[derive(Role, Clone)]
#[role(name = "repository")]
#[resource(yum_repository("site").base_url("http://repos.example.com/el/").signed_by_url("file:///etc/pki/rpm-gpg/site"))]
#[resource(file("/etc/yum.conf").content("[main]\n"))]
struct Repository;

#[derive(Role, Clone)]
#[role(name = "settings")]
#[resource(directory("/etc/sysconfig"))]
#[resource(file("/etc/sysconfig/hello").content(cx.get(NOTE)?))]
#[resource(package("hello"))]
struct Settings;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("rpm-settings")
        .attribute(NOTE)
        .hosts(host("centos").os(Os::new("centos", "7")).role(Repository))
        .hosts(host("debian").os(Os::new("debian", "12")).role(Settings))
        .build()
}
