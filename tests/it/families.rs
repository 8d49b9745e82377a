//! Tests of definitions that cover several families of Linux distributions, such as Debian, Red Hat and SUSE.

use crate::support::{Lab, assert_snapshot};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeHost, FakeSystem, assert_idempotent};

#[derive(Role, Clone)]
#[role(name = "apache")]
#[resource(apache = package("apache2").named_on(Family::RedHat, "httpd").version_on(Family::RPM, "2.4.57"))]
#[resource(group("www-data").named_on(Family::RPM, "apache").named_on(Family::Suse, "www"))]
#[resource(user("www-data").named_on(Family::RedHat, "apache"))]
#[resource(directory("/etc/apache2").named_on(Family::RedHat, "/etc/httpd")
    .mode(cx.pick(&by_family().on(Family::RedHat, 0o750).otherwise(0o755))?))]
#[resource(symlink("/etc/apache2/logs", "/var/log").named_on(Family::RedHat, "/etc/httpd/logs"))]
#[resource(file("/etc/apache2/a.conf").named_on(Family::RedHat, "/etc/httpd/a.conf")
    .content(template!(source = "# {{ host.family }}\n", Site)))]
#[resource(package("mod_ssl"), when = { Condition::family(Family::RedHat) })]
#[resource(service("apache2").named_on(Family::RedHat, "httpd").running()
    .restart_on(apache).reload_on(resource::<File>("/etc/apache2/a.conf")))]
struct Apache;

#[derive(Attributes)]
#[attributes(prefix = "apache")]
struct Site {
    /// Port of the server.
    #[attr(default = 80)]
    port: u16,
}

#[derive(Role, Clone)]
#[role(name = "one-package")]
#[resource(self.version.into_iter().fold(package(self.name), mesos_iac::PackageBuilder::version))]
struct OnePackage {
    name: &'static str,
    version: Option<&'static str>,
}

#[derive(Role, Clone)]
#[role(name = "debian-only")]
#[resource(package(cx.pick(&by_family().on(Family::Debian, "ufw"))?))]
struct DebianOnly;

#[derive(Role, Clone)]
#[role(name = "cron-file")]
#[resource(file(format!("/etc/cron.d/{}", self.0)).content("@daily root true\n"))]
struct CronFile(&'static str);

fn cluster(hosts: Hosts) -> Result<Cluster> {
    Cluster::new("lab").hosts(hosts).build()
}

fn compile_errors(hosts: Hosts) -> String {
    cluster(hosts).unwrap().compile().unwrap_err().to_string()
}

#[test]
fn names_and_dependencies_match_the_os_family() {
    let hosts = host("debian")
        .os(Os::debian("12"))
        .and(host("rocky").os(Os::rocky("9")))
        .and(host("suse").os(Os::opensuse_leap("15.6")))
        .role(Apache);
    assert_snapshot(
        "families__names",
        crate::support::snapshot_of(&cluster(hosts.clone()).unwrap()),
    );
    assert_idempotent!(cluster(hosts));
}

#[test]
fn derived_distribution_is_treated_as_its_family() {
    let derivative = host("a").os_like(Os::new("eurolinux", "9"), Family::RedHat);
    let compiled = cluster(derivative.and(host("b").os(Os::alma("9"))).role(Apache))
        .unwrap()
        .compile()
        .unwrap();
    assert_eq!(compiled.hosts[0].catalog.entries, compiled.hosts[1].catalog.entries);
    let error = cluster(host("a").os_like(Os::debian("12"), Family::Suse)).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("invalid family suse of the operating system debian 12: expected debian")
    );
}

#[test]
fn unknown_family_is_an_error() {
    let hosts = host("none")
        .and(host("unknown").os(Os::any("alma")))
        .and(host("rocky").os(Os::rocky("9")));
    assert_snapshot("families__unknown", compile_errors(hosts.role(DebianOnly)));
    let errors = compile_errors(host("a").role(Apache));
    assert!(
        errors.contains("[unknown-family] a: package[apache2]: missing operating system"),
        "{errors}"
    );
}

#[test]
fn package_names_are_validated_per_os_family() {
    for (name, version) in [
        ("ImageMagick", None),
        ("R", None),
        ("perl(JSON)", None),
        ("/usr/bin/dig", None),
        ("glibc.i686", Some("2.34^1-5.el9_3")),
    ] {
        let host = host("a").role(OnePackage { name, version });
        assert!(
            compile_errors(host.clone()).contains("declare the operating system"),
            "{name}"
        );
        assert!(
            compile_errors(host.clone().os(Os::debian("12"))).contains("for rpm hosts only"),
            "{name}"
        );
        let rocky = host.os(Os::rocky("9"));
        assert_eq!(triggered_lints(rocky.clone()), [""; 0]);
        assert_idempotent!(cluster(rocky));
    }
    for (name, version, reason) in [
        ("@core", None, "groups and modules"),
        ("kernel*", None, "patterns"),
        ("/tmp/a.rpm", None, "package files"),
        ("--nogpgcheck", None, "expected letters"),
        ("httpd", Some("2.*"), "invalid package version"),
        ("perl(JSON)", Some("4"), "cannot have a version"),
    ] {
        let errors = compile_errors(host("a").os(Os::photon("5")).role(OnePackage { name, version }));
        assert!(errors.contains(reason), "{errors}");
    }
}

fn triggered_lints(hosts: Hosts) -> Vec<&'static str> {
    let cluster = cluster(hosts).unwrap();
    let findings = lint::check(&cluster, &cluster.compile().unwrap());
    findings.found.iter().map(|finding| finding.lint.name).collect()
}

#[test]
fn cron_file_names_may_contain_dots_on_rpm_hosts() {
    let of = |os, name| triggered_lints(host("a").os(os).role(CronFile(name)));
    assert_eq!(of(Os::rocky("9"), "a.cron"), [""; 0]);
    assert_eq!(of(Os::rocky("9"), "a.rpmnew"), ["cron-file-ignored"]);
    assert_eq!(of(Os::debian("12"), "a.cron"), ["cron-file-ignored"]);
}

#[derive(Role, Clone)]
#[role(name = "scheduled")]
#[resource(cron_job("job").schedule("@daily").user("root").command(r"printf 'a\\b'"))]
#[resource(timer("job").on_calendar("Mon..Fri 04:00"))]
struct Scheduled;

#[test]
fn schedules_suit_the_programs_of_the_family() {
    let scheduled = |os| {
        Cluster::new("lab")
            .hosts(host("a").os(os).role(Scheduled))
            .build()
            .unwrap()
    };
    let text = |os| crate::support::snapshot_of(&scheduled(os));
    assert!(text(Os::rocky("9")).contains(r"printf 'a\\b'"));
    assert!(text(Os::debian("12")).contains(r"printf 'a\\\\b'"));
    assert!(
        scheduled(Os::centos("7"))
            .compile()
            .unwrap_err()
            .to_string()
            .contains("systemd 219")
    );
}

#[test]
fn explain_shows_family_specific_names() {
    let lab = Lab::of_cluster("mistakes");
    let explain = |subject| lab.run(&["explain", "alone", subject]).expect(0).stdout;
    assert_snapshot("families__explain", explain("ufw") + &explain("apache2"));
}

#[test]
fn fake_rpm_host_accepts_version_without_release() {
    for (os, version, is_offered) in [
        (Os::rocky("9"), "2.4.57", true),
        (Os::rocky("9"), "2.4.57-5.el9", true),
        (Os::rocky("9"), "1:2.4.57", true),
        (Os::rocky("9"), "2:2.4.57", false),
        (Os::rocky("9"), "2.4.57-5", false),
        (Os::rocky("9"), "2.4.5", false),
        (Os::debian("12"), "2.4.57", false),
    ] {
        let role = OnePackage {
            name: "httpd",
            version: Some(version),
        };
        let compiled = cluster(host("a").os(os).role(role)).unwrap().compile().unwrap();
        let host = &compiled.hosts[0];
        let system = FakeSystem::new().with_facts(FakeHost::new(host).system().facts().unwrap());
        let mut fake = FakeHost::with_system(system.with_candidate("httpd", "1:2.4.57-5.el9", &[]));
        fake.converge(host);
        assert_eq!(fake.changed().len(), usize::from(is_offered), "{version}");
        fake.converge(host);
        assert!(fake.changed().is_empty(), "{version}");
    }
}
