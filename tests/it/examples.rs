//! Tests all examples. Checks their catalogs, generated files, idempotence and lint findings. `cli::first_run` applies
//! them in a sandbox.

use crate::support::{repository, snapshot_settings};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::Init;
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::{assert_grouped_snapshot, assert_idempotent, render_every_template};

macro_rules! examples {
    ($($name:ident $path:literal),+ $(,)?) => { $(
        #[expect(
            dead_code,
            unreachable_pub,
            reason = "the tests only use the definition of the example program"
        )]
        #[path = $path]
        pub(crate) mod $name;
    )+ };
}

examples! {
    ansible_mesos "../../examples/ansible_mesos.rs",
    cloud_native_stack "../../examples/cloud_native_stack.rs",
    clusterd "../../examples/clusterd.rs",
    directory_service "../../examples/directory_service.rs",
    docker_engine "../../examples/docker_engine.rs",
    k3s_join_token "../../examples/k3s_join_token.rs",
    marathon_apps "../../examples/marathon_apps.rs",
    nginx_workers "../../examples/nginx_workers.rs",
    photon_agents "../../examples/photon_agents.rs",
    php_company "../../examples/php_company.rs",
    postgresql_replica "../../examples/postgresql_replica.rs",
    replicated_database "../../examples/replicated_database/main.rs",
    rolling_apps "../../examples/rolling_apps.rs",
    rolling_zookeeper "../../examples/rolling_zookeeper.rs",
    schema_migration "../../examples/schema_migration.rs",
    secrets "../../examples/secrets.rs",
    stacki_appliances "../../examples/stacki_appliances.rs",
    stacki_mesos "../../examples/stacki_mesos.rs",
    storage_profiles "../../examples/storage_profiles.rs",
    web_shop "../../examples/web_shop.rs",
}

/// Name, definition and expected lint findings of an example. A finding may be listed only if the example reproduces a
/// published setup that has the same problem.
pub(crate) type Example = (&'static str, fn() -> Result<Cluster>, &'static [&'static str]);

pub(crate) const EXAMPLES: [Example; 20] = [
    (
        "ansible_mesos",
        ansible_mesos::cluster,
        &["java-version", "missing-source"],
    ),
    (
        "cloud_native_stack",
        cloud_native_stack::cluster,
        &["java-version", "missing-source"],
    ),
    ("clusterd", clusterd::cluster, &[]),
    ("directory_service", directory_service::cluster, &[]),
    ("docker_engine", docker_engine::cluster, &[]),
    ("k3s_join_token", k3s_join_token::cluster, &[]),
    ("marathon_apps", marathon_apps::cluster, &["missing-source"]),
    ("nginx_workers", nginx_workers::cluster, &[]),
    ("photon_agents", photon_agents::cluster, &[]),
    ("php_company", || php_company::cluster("13"), &[]),
    ("postgresql_replica", postgresql_replica::cluster, &[]),
    ("replicated_database", replicated_database::cluster, &[]),
    ("rolling_apps", rolling_apps::cluster, &[]),
    ("rolling_zookeeper", rolling_zookeeper::cluster, &[]),
    ("schema_migration", schema_migration::cluster, &[]),
    ("secrets", secrets::cluster, &[]),
    (
        "stacki_appliances",
        stacki_appliances::cluster,
        &["java-version", "missing-source"],
    ),
    ("stacki_mesos", stacki_mesos::cluster, &[]),
    (
        "storage_profiles",
        || storage_profiles::cluster(storage_profiles::RELEASE, Init::Systemd),
        &["java-version", "missing-source"],
    ),
    ("web_shop", web_shop::cluster, &[]),
];

/// Variables from which the examples read secrets.
pub(crate) const SECRETS: [&str; 9] = [
    "ALERT_WEBHOOK",
    "BACKUP_PASSWORD",
    "BACKUP_SSH_KEY",
    "BLOG_PASSWORD",
    "DATABASE_PASSWORD",
    "REDIS_PASSWORD",
    "REPLICATION_PASSWORD",
    "SHOP_PASSWORD",
    "SUPERUSER_PASSWORD",
];

#[test]
fn examples_match_snapshots() {
    for (name, cluster, _) in EXAMPLES {
        snapshot_settings().bind(|| assert_grouped_snapshot!(name, cluster()));
    }
}

#[test]
fn examples_are_idempotent() {
    // The examples need these files to exist. On real hosts, daemons and commands create them. Fake hosts run no real
    // programs, so create the files in advance.
    let generated = [
        "/etc/ssl/certs/ssl-cert-snakeoil.pem",
        "/var/lib/postgresql/15/main/replicator.password",
        "/var/lib/rancher/k3s/server/node-token",
    ]
    .map(|path| AbsPath::new(path).unwrap());
    let prepare = |system: FakeSystem| {
        let system = system.with_output(["nproc"], "4\n").with_directories_of(&generated);
        generated
            .iter()
            .fold(system, |system, path| system.with_file(path, "fake-value\n"))
    };
    for (_, cluster, _) in EXAMPLES {
        assert_idempotent!(cluster(), prepare);
    }
}

#[test]
fn examples_have_only_expected_findings() {
    for (name, cluster, expected) in EXAMPLES {
        let cluster = cluster().expect("the definition is invalid");
        let compiled = cluster.compile().expect("the cluster does not compile");
        let findings = lint::check(&cluster, &compiled);
        let mut found: Vec<&str> = findings.found.iter().map(|finding| finding.lint.name).collect();
        found.dedup();
        assert_eq!(found, expected, "{name}: {:#?}", findings.found);
    }
}

#[test]
fn examples_are_short_and_documented() {
    for (name, ..) in EXAMPLES {
        let read = |suffix| std::fs::read_to_string(repository().join(format!("examples/{name}{suffix}")));
        let text = read(".rs").or_else(|_| read("/main.rs")).unwrap();
        let limit = if name == "php_company" { 100 } else { 149 };
        assert!(text.lines().count() <= limit, "{name} has more than {limit} lines");
        assert!(text.starts_with("//! "), "{name} has no module documentation");
    }
}

/// Reproduces the upgrade in the published setup on which the example `storage_profiles` is based. Mesos 0.22 installs
/// its programs in a different directory than 0.21. Changing only the release setting must also update the program
/// paths.
#[test]
fn storage_profiles_upgrade_needs_one_setting() {
    let changes = |init, host: &str| {
        let [before, after] = [storage_profiles::Release::V0_21, storage_profiles::Release::V0_22]
            .map(|release| storage_profiles::cluster(release, init).unwrap().compile().unwrap());
        let [before, after] = [before, after].map(|compiled| compiled.host(host).unwrap().catalog.clone());
        let changed = after.entries.iter().filter(|entry| !before.entries.contains(entry));
        assert_eq!(before.entries.len(), after.entries.len());
        changed.map(|entry| entry.id.to_string()).collect::<Vec<_>>()
    };
    // With Upstart, the upgrade changes not only the packages but also the job files in `/etc/init`. The job files
    // contain the paths of the programs, which the new release moves from `/usr/local` to `/usr`.
    assert_eq!(
        changes(Init::Upstart, "master-1"),
        [
            "package[mesos]",
            "file[/etc/init/mesos-master.conf]",
            // A master also has the job file of the Mesos agent, although the agent never starts automatically on a
            // master.
            "file[/etc/init/mesos-slave.conf]",
            "package[marathon]",
            "file[/etc/init/marathon.conf]"
        ]
    );
    assert_eq!(
        changes(Init::Upstart, "local-1"),
        [
            "package[mesos]",
            "file[/etc/init/mesos-slave.conf]",
            "file[/etc/init/mesos-master.conf]"
        ]
    );
    let job = |release| {
        let compiled = storage_profiles::cluster(release, Init::Upstart)
            .unwrap()
            .compile()
            .unwrap();
        let master = &compiled.host("master-1").unwrap().catalog;
        master
            .get::<File>("/etc/init/marathon.conf")
            .unwrap()
            .content()
            .unwrap()
            .to_string()
    };
    let (before, after) = (
        job(storage_profiles::Release::V0_21),
        job(storage_profiles::Release::V0_22),
    );
    assert!(before.contains("exec /usr/local/bin/marathon"), "{before}");
    assert!(after.contains("exec /usr/bin/marathon"), "{after}");
    // With systemd, only the packages change, because the unit files are part of the packages.
    assert_eq!(
        changes(Init::Systemd, "master-1"),
        ["package[mesos]", "package[marathon]"]
    );
    assert_eq!(changes(Init::Systemd, "local-1"), ["package[mesos]"]);
}

/// The host name must be set before the Mesos agent starts. If the name changed afterwards, the masters would treat the
/// agent as a new agent.
#[test]
fn host_names_are_set_before_agents_start() {
    let compiled = photon_agents::cluster().unwrap().compile().unwrap();
    for host in ["photon-1", "photon-2", "photon-3"] {
        let catalog = &compiled.host(host).unwrap().catalog;
        let name = catalog.get::<File>("/etc/hostname").unwrap();
        assert_eq!(name.text().unwrap(), format!("{host}\n"));
        let order: Vec<String> = catalog.entries.iter().map(|entry| entry.id.to_string()).collect();
        let at = |id: &str| order.iter().position(|one| one == id).unwrap();
        let (set, identity) = (
            at("command[hostname --file /etc/hostname]"),
            at("mesos-agent-identity[agent]"),
        );
        assert!(at("file[/etc/hostname]") < set && set < identity, "{order:?}");
    }
}

#[test]
fn example_templates_can_be_rendered() {
    assert!(render_every_template().unwrap() >= 4);
}

#[test]
fn every_example_is_tested() {
    let this = std::fs::read_to_string(repository().join("tests/it/examples.rs")).unwrap();
    let mut checked = 0;
    for entry in std::fs::read_dir(repository().join("examples")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "rs") || path.join("main.rs").exists() {
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            assert!(
                this.contains(&format!("examples/{name}")),
                "no test names examples/{name}"
            );
            checked += 1;
        }
    }
    assert!(checked > 10, "{checked} examples");
}
