//! Tests that secrets do not leak. Output and stored state show only where a secret comes from, such as the name of an
//! environment variable. The value is written only to the hosts that use the secret.

use crate::support::{Lab, assert_snapshot};
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Credential, Credentials, Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::state::Store;
use mesos_iac::testing::FakeSystem;
use mesos_iac::{CompiledHost, Redactor, SecretSource, SecretText};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

const SECRET_VALUE: &str = "canary-7c1e5f";

#[derive(Attributes)]
#[attributes(prefix = "secrets")]
struct SecretAttributes {
    /// Database password.
    #[attr(default = Secret::from_env("SECRETS_TEST"))]
    password: Secret<String>,
}

#[derive(Role, Clone)]
#[role(name = "with-secret", attributes = SecretAttributes)]
#[resource(file("/etc/db.conf").content(template!(source = "user = db\npassword = {{ password }}\n", SecretAttributes)))]
struct WithSecret;

fn cluster_with_secret() -> Cluster {
    Cluster::new("x").hosts(host("a").role(WithSecret)).build().unwrap()
}

fn compile_host_with_secret() -> CompiledHost {
    cluster_with_secret().compile().unwrap().hosts.remove(0)
}

fn secret_source() -> SecretSource {
    SecretSource::Environment("SECRETS_TEST".into())
}

#[test]
fn catalog_and_snapshot_show_only_secret_source() {
    let host = compile_host_with_secret();
    assert_eq!(
        host.catalog.secrets().unwrap().into_iter().collect::<Vec<_>>(),
        [secret_source()]
    );
    let text = crate::support::snapshot_of(&cluster_with_secret());
    assert!(text.contains("| password = «env:SECRETS_TEST»"), "{text}");
    assert!(text.contains("mode 0600"), "a file with a secret is private: {text}");
}

#[test]
fn events_do_not_contain_the_secret() {
    let host = compile_host_with_secret();
    let system = FakeSystem::new().with_secret(secret_source(), SECRET_VALUE);
    let redactor = Redactor::new(&BTreeMap::from([(
        secret_source(),
        SecretText::new(SECRET_VALUE.into()),
    )]));
    let mut events = String::new();
    converge(
        &host.catalog,
        &system,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut |event| {
            writeln!(events, "{:?}", redactor.event(event)).unwrap();
        },
    );
    assert_eq!(
        system.text("/etc/db.conf").unwrap(),
        format!("user = db\npassword = {SECRET_VALUE}\n")
    );
    assert!(!events.contains(SECRET_VALUE), "{events}");
}

#[test]
fn secret_in_old_file_content_is_redacted() {
    #[derive(Role, Clone)]
    #[role(name = "without-secret")]
    #[resource(file("/etc/db.conf").content("user = db\n"))]
    struct WithoutSecret;

    let cluster = Cluster::new("x").hosts(host("a").role(WithoutSecret)).build().unwrap();
    let host = cluster.compile().unwrap().hosts.remove(0);
    let path = AbsPath::new("/etc/db.conf").unwrap();
    let system = FakeSystem::new().with_file(&path, format!("user = db\npassword = {SECRET_VALUE}\n"));
    let redactor = Redactor::new(&BTreeMap::from([(
        secret_source(),
        SecretText::new(SECRET_VALUE.into()),
    )]));
    let mut events = String::new();
    converge(
        &host.catalog,
        &system,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut |event| {
            writeln!(events, "{:?}", redactor.event(event)).unwrap();
        },
    );
    assert!(
        events.contains("«env:SECRETS_TEST»") && !events.contains(SECRET_VALUE),
        "{events}"
    );
}

#[test]
fn file_is_not_written_if_its_secret_is_missing() {
    let host = compile_host_with_secret();
    let system = FakeSystem::new();
    let summary = converge(
        &host.catalog,
        &system,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut |_| {},
    );
    assert_eq!(summary.failed, 1);
    assert_eq!(system.text("/etc/db.conf"), None);
}

/// A secret is unusable if its value is invalid in the target file. For example, `haproxy.cfg` cannot hold a value with
/// a line break. The test covers every file to which a role writes a secret.
#[test]
fn unusable_secrets_are_found_before_a_run() {
    let secret = |name: &str| Secret::from_env(name);
    let of = |version, layout: MesosLayout| {
        let elsewhere = "zk://198.18.0.9:2181/mesos".parse().unwrap();
        let mesos = Mesos::new(version, layout)
            .zookeeper(elsewhere)
            .digest("mesos", secret("ZK"));
        let credentials = Credentials::new().with(Credential::new("agent", secret("AGENT")).unwrap());
        let marathon =
            Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos).credentials(secret("API"));
        Cluster::new("lab")
            .hosts(
                host("m")
                    .addr("198.18.0.1")
                    .role(mesos.master().credentials(credentials.unwrap()))
                    .role(marathon),
            )
            .hosts(
                host("z")
                    .addr("198.18.0.2")
                    .set(ZooKeeperHost::ID, 1)
                    .role(ZooKeeper::new().super_digest(secret("SUPER"))),
            )
            .hosts(
                host("p")
                    .addr("198.18.0.3")
                    .role(HaProxy::new().stats("ops", secret("STATS"))),
            )
            .build()
            .unwrap()
            .compile()
            .unwrap()
    };
    let new = of(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let bare = of(Version::new(1, 11, 0), MesosLayout::environment_file());
    let old = of(Version::new(0, 22, 1), MesosLayout::mesosphere());
    for (compiled, host, name, value, files) in [
        (
            &new,
            "m",
            "ZK",
            "hunter@2",
            &["/etc/mesos/zk", "/etc/default/marathon"][..],
        ),
        (&new, "m", "ZK", "hunter/2", &["/etc/mesos/zk", "/etc/default/marathon"]),
        (&new, "m", "ZK", "hunter'2\"", &[]),
        (
            &bare,
            "m",
            "ZK",
            "hunter 2",
            &["/etc/mesos/zk", "/etc/default/marathon"],
        ),
        (&new, "m", "AGENT", "hunter\"2\n", &[]),
        (&old, "m", "AGENT", "hunter 2", &["/etc/mesos/credentials"]),
        (&new, "m", "API", "anna:hunter\n2", &["/etc/default/marathon"]),
        (&new, "m", "API", "anna:hunter$'2", &[]),
        (
            &new,
            "p",
            "API",
            "hunter2",
            &["/etc/mesos-iac/haproxy-bridge.credentials"],
        ),
        (&new, "p", "STATS", "hunter\n2", &["/etc/haproxy/haproxy.cfg"]),
        (&new, "p", "STATS", "hunter'2", &[]),
        (&new, "z", "SUPER", "super:hunter2\\", &["/etc/zookeeper/conf/zoo.cfg"]),
    ] {
        let values = BTreeMap::from([(SecretSource::Environment(name.into()), SecretText::new(value.into()))]);
        let found = compiled.host(host).unwrap().catalog.unfit_secrets(&values).unwrap();
        let invalid: BTreeSet<&str> = found.iter().map(|(id, _)| id.key.as_str()).collect();
        assert_eq!(invalid, files.iter().copied().collect(), "{name} {value}");
        for (_, error) in found {
            assert!(!error.to_string().contains("hunter"), "{error}");
        }
    }
}

#[test]
fn missing_secret_is_reported_with_its_resources() {
    let lab = Lab::new("secrets");
    lab.run(&["check"]).expect(0);
    assert_snapshot(
        "secrets_missing",
        lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(1),
    );
    // The secret is still missing, but `orphans` succeeds. That command compares no resource with the host, so it needs
    // no secrets.
    lab.run(&["orphans", "--sandbox", "{lab}/hosts"]).expect(0);
    // This run succeeds, because the host `proxy` uses no secrets.
    lab.run(&["apply", "--sandbox", "{lab}/hosts", "--limit", "proxy"])
        .expect(0);
}

#[test]
fn example_writes_but_never_shows_the_secret() {
    let lab = Lab::new("secrets");
    let with = |value: &'static str| {
        move |command: &mut std::process::Command| {
            command.env("DATABASE_PASSWORD", value);
        }
    };
    let mut output = String::new();
    for (command, value) in [
        ("apply", SECRET_VALUE),
        ("plan", "canary-other"),
        ("apply", "canary-other"),
        ("apply", "canary-other"),
    ] {
        let ran = lab
            .run_with(&[command, "--sandbox", "{lab}/hosts", "-v"], with(value))
            .expect(0);
        write!(output, "{ran}").unwrap();
        let ran = lab
            .run_with(&[command, "--sandbox", "{lab}/hosts", "--format", "json"], with(value))
            .expect(0);
        write!(output, "{ran}").unwrap();
    }
    write!(output, "{}", lab.run_with(&["render"], with(SECRET_VALUE)).expect(0)).unwrap();
    assert!(!output.contains("canary"), "{output}");
    assert!(output.contains("(secret, changed)"), "{output}");
    let file = "hosts/app-1/etc/app/database.conf";
    assert_eq!(lab.read(file), "host = db.internal\npassword = canary-other\n");
    let mode = std::os::unix::fs::PermissionsExt::mode(&lab.path(file).metadata().unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
    // Like the output, the stored state must not contain the secret.
    for name in ["ledger.json", "lock", "identity.json", "journal"] {
        let path = lab.path(&format!("hosts/app-1/.mesos-iac/state/{name}"));
        let text = std::fs::read(path)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default();
        assert!(!text.contains("canary"), "{text}");
    }
}
