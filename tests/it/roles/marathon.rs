use crate::compile::catalogs::direct_dependencies_of;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Init, Mesos, MesosLayout};
use mesos_iac::{File, SecretForm, SecretText};
use std::collections::BTreeMap;

const OLD_MARATHON: Version = Version::new(1, 4, 14);
const NEW_MARATHON: Version = Version::new(1, 5, 15);

/// Returns a cluster whose Marathon authenticates to the Mesos masters.
fn cluster_with_principal(version: Version, layout: MarathonLayout) -> Result<Cluster> {
    let mesos =
        Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse()?);
    let marathon = Marathon::new(version, layout, &mesos).principal("marathon", Secret::from_env("MARATHON_SECRET"));
    Cluster::new("lab")
        .hosts(host("m").addr("198.18.0.1").role(marathon))
        .build()
}

#[test]
fn only_marathon_can_read_its_secret() {
    for (version, layout, owner) in [
        (OLD_MARATHON, MarathonLayout::mesosphere(), "root"),
        (NEW_MARATHON, MarathonLayout::mesosphere(), "marathon"),
        (
            NEW_MARATHON,
            MarathonLayout::mesosphere().init(Init::Upstart),
            "marathon",
        ),
        (NEW_MARATHON, MarathonLayout::archive("/opt/marathon"), "root"),
        (OLD_MARATHON, MarathonLayout::archive("/opt/marathon"), "root"),
    ] {
        let compiled = cluster_with_principal(version, layout).unwrap().compile().unwrap();
        let host = compiled.host("m").unwrap();
        let file = host.catalog.get::<File>("/etc/marathon/mesos-secret").unwrap();
        assert_eq!(file.attributes().owner.as_deref(), Some(owner), "{version}");
        assert_eq!(file.attributes().mode.unwrap().to_string(), "0400");
        assert!(file.content().unwrap().is_secret());
    }
}

/// The secret with the API credentials must have the form `name:password`, because Marathon would reject every login if
/// the name were missing.
#[test]
fn api_credentials_require_name_and_password() {
    let login = Secret::from_env("LOGIN");
    for (version, layout) in [
        (OLD_MARATHON, MarathonLayout::mesosphere()),
        (NEW_MARATHON, MarathonLayout::mesosphere()),
        (NEW_MARATHON, MarathonLayout::archive("/opt/marathon")),
    ] {
        let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere())
            .zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
        let marathon = Marathon::new(version, layout, &mesos).credentials(login.clone());
        let cluster = Cluster::new("lab").hosts(host("m").addr("198.18.0.1").role(marathon));
        let compiled = cluster.build().unwrap().compile().unwrap();
        let required_forms = |value: &str| {
            let values = BTreeMap::from([(login.source().clone(), SecretText::new(value.into()))]);
            let invalid = compiled.hosts[0].catalog.unfit_secrets(&values).unwrap();
            invalid.into_iter().map(|(_, error)| error.form).collect::<Vec<_>>()
        };
        assert_eq!(required_forms("hunter2"), [SecretForm::NameAndPassword], "{version}");
        assert_eq!(required_forms("anna:hunter2"), [], "{version}");
    }
}

/// Marathon's package creates the user who owns the secret file, so the package must be installed first.
#[test]
fn package_is_installed_before_secret_is_written() {
    let compiled = cluster_with_principal(NEW_MARATHON, MarathonLayout::mesosphere())
        .unwrap()
        .compile()
        .unwrap();
    let before = direct_dependencies_of(&compiled, "file[/etc/marathon/mesos-secret]");
    assert!(before.iter().any(|(id, _)| id == "package[marathon]"), "{before:?}");
}

#[test]
fn marathon_listens_on_the_given_port() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let mesos = mesos.zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
    let marathon = Marathon::new(OLD_MARATHON, MarathonLayout::mesosphere(), &mesos).port(8085);
    let cluster = Cluster::new("lab").hosts(host("m").addr("198.18.0.1").role(marathon));
    let port = super::managed_file_text(&cluster.build().unwrap(), "m", "/etc/marathon/conf/http_port");
    assert_eq!(port, "8085\n");
}
