use super::compile_errors;
use crate::support::snapshot_of;
use crate::support::snapshot_settings;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::flags::chronos;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Init, Mesos, MesosLayout, Tls};
use mesos_iac::testing::FakeHost;

const CHRONOS_VERSION: Version = Version::new(3, 0, 2);

fn mesos() -> Mesos {
    Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere())
        .zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap())
}

fn tls() -> Tls {
    let path = |name: &str| AbsPath::new(format!("/etc/mesos/tls/{name}")).unwrap();
    Tls::new(path("cert.pem"), path("key.pem")).require_client_cert(true)
}

fn single_host_cluster(role: impl Role) -> Cluster {
    Cluster::new("lab")
        .hosts(host("a").addr("198.18.0.1").role(role))
        .build()
        .unwrap()
}

/// In the snapshot, the ZooKeeper address must appear in two forms. Chronos gets the list of servers without the
/// password. The Mesos library within Chronos gets the complete URL.
#[test]
fn role_chronos() {
    let secret = mesos().digest("mesos", Secret::from_env("ZK_PASSWORD")).tls(tls());
    let chronos = Chronos::new(CHRONOS_VERSION, &secret).principal("chronos", Secret::from_env("CHRONOS"));
    let with = |layout| chronos.clone().layout(layout);
    let (packaged, unpacked) = (ChronosLayout::mesosphere, || ChronosLayout::archive("/opt/chronos"));
    // The unit passes a flag and its value as two arguments, so Chronos would misread these values.
    let realm = |value| with(unpacked()).flag(chronos::HTTP_REALM, value);

    let test = mesos_iac::test_role!(with(packaged()))
        .case("archive", |host| host.role(with(unpacked())))
        .case("upstart", |host| {
            host.os(Os::ubuntu("14.04")).role(with(packaged().init(Init::Upstart)))
        })
        .case("own-java", |host| host.role(with(packaged().java_is_present())))
        .rejects("ChronosLayout::mesosphere()", |host| {
            host.role(with(unpacked().init(Init::Upstart)))
        })
        .rejects("`--http_realm` of chronos", |host| host.role(realm("")))
        .rejects("does not start with `-`", |host| host.role(realm("-x")));

    // Warnings are expected: Chronos takes the password only on its command line.
    let hosts = snapshot_settings().bind(|| test.run());
    assert_eq!(hosts.host("debian-12-own-java").catalog().all::<Package>().count(), 1);
}

/// Marathon and Chronos connect to Mesos through the Mesos library, which reads the TLS settings from environment
/// variables.
#[test]
fn frameworks_use_tls_if_mesos_does() {
    let (old, new) = (Version::new(1, 4, 14), Version::new(1, 5, 15));
    let framework = |mesos: &Mesos, index| match index {
        0 => single_host_cluster(Marathon::new(old, MarathonLayout::mesosphere(), mesos)),
        1 => single_host_cluster(Marathon::new(new, MarathonLayout::mesosphere(), mesos)),
        2 => single_host_cluster(Marathon::new(new, MarathonLayout::archive("/opt/marathon"), mesos)),
        3 => single_host_cluster(Marathon::new(
            old,
            MarathonLayout::mesosphere().init(Init::Upstart),
            mesos,
        )),
        4 => single_host_cluster(Chronos::new(CHRONOS_VERSION, mesos)),
        _ => single_host_cluster(Chronos::new(CHRONOS_VERSION, mesos).layout(ChronosLayout::archive("/opt/chronos"))),
    };
    for index in 0..6 {
        let plain = framework(&mesos(), index);
        assert!(!snapshot_of(&plain).contains("SSL"), "{index}");
        let with_tls = framework(&mesos().tls(tls()), index);
        let output = snapshot_of(&with_tls);
        for line in [
            "LIBPROCESS_SSL_CERT_FILE=/etc/mesos/tls/cert.pem\n",
            "LIBPROCESS_SSL_ENABLED=true\n",
            "LIBPROCESS_SSL_REQUIRE_CLIENT_CERT=true\n",
        ] {
            assert!(output.contains(line), "{index}: {output}");
        }
        let mut host = FakeHost::converged(&plain.compile().unwrap().hosts[0]);
        host.converge(&with_tls.compile().unwrap().hosts[0]);
        let changed: Vec<String> = host.changed().iter().map(ToString::to_string).collect();
        let name = if index < 4 { "marathon" } else { "chronos" };
        assert!(
            changed.contains(&format!("file[/etc/default/{name}]")),
            "{index}: {changed:?}"
        );
    }
    // TLS must be rejected for Mesos 0.22, because support began in 0.23.
    let old_mesos = Mesos::new(Version::new(0, 22, 1), MesosLayout::mesosphere())
        .zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap())
        .tls(tls());
    let errors = compile_errors(
        &Cluster::new("lab").hosts(
            host("a")
                .addr("198.18.0.1")
                .role(Chronos::new(CHRONOS_VERSION, &old_mesos)),
        ),
    );
    assert!(errors.contains("unsupported TLS in Mesos 0.22.1"), "{errors}");
}

/// TLS is configured in a file of environment variables. If a service's System V init script might not read that file,
/// the role must reject TLS.
#[test]
fn tls_needs_init_script_that_reads_env_file() {
    let (with_tls, plain) = (mesos().tls(tls()), mesos());
    let by_script = |mesos| {
        let role = Chronos::new(CHRONOS_VERSION, mesos).layout(ChronosLayout::mesosphere().init(Init::SysV));
        Cluster::new("lab").hosts(host("a").addr("198.18.0.1").role(role))
    };
    let errors = compile_errors(&by_script(&with_tls));
    for part in [
        "for Chronos 3.0.2",
        "Mesos::tls",
        "/etc/default/chronos",
        "ChronosLayout::init",
    ] {
        assert!(errors.contains(part), "{errors}");
    }
    by_script(&plain).build().unwrap().compile().unwrap();
    let marathon = |version| {
        let layout = MarathonLayout::mesosphere().init(Init::SysV);
        Cluster::new("lab").hosts(
            host("a")
                .addr("198.18.0.1")
                .role(Marathon::new(version, layout, &with_tls)),
        )
    };
    let errors = compile_errors(&marathon(Version::new(0, 8, 1)));
    assert!(errors.contains("for Marathon 0.8.1"), "{errors}");
    marathon(Version::new(0, 8, 2)).build().unwrap().compile().unwrap();
}
