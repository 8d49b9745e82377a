//! A Mesos cluster from the role library, whose settings the tests choose. ZooKeeper runs on `m1` to `m3`.

mod setup;

use mesos_iac::lint;
use mesos_iac::mirror::Mirror;
use mesos_iac::pools::pool;
use mesos_iac::prelude::*;
use mesos_iac::roles::flags::{Flags, Program};
use mesos_iac::roles::mesos::{
    AclAction, Acls, AgentAddress, Credential, Credentials, Entities, Mesos, MesosAgent, MesosLayout, MesosMaster,
    Resources,
};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use setup::{Agents, Login, Masters, Setup};
use std::collections::BTreeMap;
use std::time::Duration;

fn to_error(error: impl std::fmt::Display) -> Error {
    Error::message(error.to_string())
}

fn credential((principal, variable): &Login) -> Result<Credential> {
    Ok(Credential::new(principal, Secret::from_env(variable))?)
}

fn credentials(logins: &[Login]) -> Result<Credentials> {
    let add = |all: Credentials, login| Ok(all.with(credential(login)?)?);
    logins.iter().try_fold(Credentials::new(), add)
}

fn flags<P: Program>(values: &BTreeMap<String, String>) -> Flags<P> {
    let add = |flags: Flags<P>, (name, value)| flags.set_text(name, value);
    values.iter().fold(Flags::new(), add)
}

fn master(mesos: &Mesos, setup: &Masters) -> Result<MesosMaster> {
    let mut master = mesos.master().port(setup.port).flags(flags(&setup.flags));
    if let Some(count) = setup.changing_from {
        master = master.changing_from(count);
    }
    if !setup.credentials.is_empty() {
        master = master.credentials(credentials(&setup.credentials)?);
    }
    if let Some(actions) = &setup.allowed_actions {
        let allow = |acls: Acls, (action, objects): &_| {
            acls.rule(AclAction::other(action, objects), Entities::Any, Entities::Any)
        };
        master = master.acls(actions.iter().fold(Acls::new().permissive(false), allow));
    }
    Ok(master)
}

fn agent(mesos: &Mesos, setup: &Agents, host: &str) -> Result<MesosAgent> {
    let mut agent = (mesos.agent().flags(flags(&setup.flags)))
        .resources(format!("{};{host}:9", setup.resources).parse::<Resources>()?)
        .attribute("gen", setup.generation)
        .drain_grace_period(Duration::from_secs(3));
    if let Some(login) = &setup.credential {
        agent = agent.credential(credential(login)?);
    }
    if !setup.http_credentials.is_empty() {
        agent = agent.http_credentials(credentials(&setup.http_credentials)?);
    }
    if !setup.drains {
        agent = agent.without_drain();
    }
    if setup.tasks_may_be_lost {
        agent = agent.tasks_may_be_lost();
    }
    if !setup.uses_cgroups {
        agent = agent.without_cgroups();
    }
    Ok(agent)
}

fn mesos(setup: &Setup) -> Result<Mesos> {
    let lock = std::fs::read_to_string(setup.packages.with_extension("lock")).map_err(to_error)?;
    let mirror = Mirror::new("mesos", &setup.packages, &lock)?;
    let (layout, package) = match (setup.is_clusterd, setup.has_default_files) {
        (true, _) => (MesosLayout::clusterd(Version::new(0, 9, 0)), "aventer-mesos"),
        (false, true) => (MesosLayout::default_files(), "mesos"),
        (false, false) => (MesosLayout::mesosphere(), "mesos"),
    };
    let layout = layout.source(Source::packages([package]).repository(&mirror));
    let mut mesos = Mesos::new(setup.release.parse().map_err(to_error)?, layout);
    if let Some(variable) = &setup.digest {
        mesos = mesos.digest("mesos", Secret::from_env(variable));
    }
    if let Some(login) = &setup.http_login {
        mesos = mesos.http_login(credential(login)?);
    }
    Ok(mesos)
}

pub(crate) fn cluster() -> Result<Cluster> {
    let setup: Setup = serde_json::from_str(&std::env::var("MESOS_SETUP").map_err(to_error)?).map_err(to_error)?;
    let (mesos, Setup { masters, agents, .. }) = (mesos(&setup)?, &setup);
    let mut cluster = Cluster::new("mesos");
    for (name, number) in ["m1", "m2", "m3", "a1", "a2", "a3"].map(str::to_owned).iter().zip(1..) {
        if setup.is_small && matches!(number, 2 | 3) {
            continue;
        }
        let mut host = host(name).addr(format!("198.18.0.{number}")).os(Os::debian("12"));
        if number <= 3 && !setup.without_zookeeper.contains(name) {
            let zookeeper = ZooKeeper::new().heap_megabytes(64);
            let zookeeper = setup.zookeeper_log.iter().fold(zookeeper, ZooKeeper::data_log);
            host = host.set(ZooKeeperHost::ID, number).role(zookeeper);
        }
        if masters.hosts.contains(name) {
            host = host.role(master(&mesos, masters)?);
        } else if masters.retired.contains(name) {
            host = host.role(mesos.master().retired());
        }
        if agents.hosts.contains(name) {
            host = host.role(agent(&mesos, agents, name)?);
        } else if agents.retired.contains(name) {
            host = host.role(agent(&mesos, agents, name)?.retired());
        } else if name == "a3" {
            continue;
        }
        cluster = cluster.hosts(host);
    }
    if let Some(name) = &setup.pool {
        let agent = agent(&mesos, agents, name)?.address(AgentAddress::OfInterface("eth0".to_owned()));
        cluster = cluster.pool(pool(name).os(Os::debian("12")).role(agent).at_most(2));
    }
    for lint in lint::all() {
        if setup.allowed_lints.iter().any(|name| name == lint.name) {
            cluster = cluster.allow(lint, "the test shows what Mesos does");
        }
    }
    cluster.build()
}
