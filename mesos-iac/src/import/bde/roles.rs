//! Maps the Chef roles that Big Data Extensions uses for Mesos to the roles of this library.

use crate::import::code::{Built, built, call, indent};
use crate::import::json::Node;
use crate::import::program::Program;
use crate::kinds::YumRepositoryBuilder;
use crate::model::Appliance;
use crate::roles::chronos::{Chronos, ChronosLayout};
use crate::roles::docker::Docker;
use crate::roles::flags::agent;
use crate::roles::marathon::{Marathon, MarathonLayout};
use crate::roles::mesos::{Mesos, MesosLayout};
use crate::roles::zookeeper::ZooKeeper;
use crate::roles::{Source, Version};
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) const SUPPORTED_CHEF_ROLES: [&str; 6] = [
    "zookeeper",
    "mesos_master",
    "mesos_slave",
    "mesos_docker",
    "mesos_marathon",
    "mesos_chronos",
];

/// Versions of Mesos, Marathon and Chronos that Big Data Extensions ships.
const MESOS_VERSION: Version = Version::new(0, 21, 0);
const MARATHON_VERSION: Version = Version::new(0, 7, 5);
const CHRONOS_VERSION: Version = Version::new(2, 3, 0);
/// A version of Docker that works with [`MESOS_VERSION`].
const DOCKER_VERSION: Version = Version::new(1, 7, 1);

/// Settings that the roles of all node groups share.
pub(super) struct SharedRoleSettings<'a> {
    pub(super) cluster_name: &'a str,
    pub(super) mesos_version: Option<Version>,
    pub(super) repository: Option<Built<YumRepositoryBuilder>>,
    /// Names of the roles that are assigned to at least one host.
    pub(super) roles: BTreeSet<String>,
}

/// Moves the code of `built` into a new function `name` in the generated program. Returns the same value, but replaces
/// its code with a call to the new function.
fn extract_function<T>(name: &str, type_name: &str, built: Built<T>, program: &mut Program) -> Built<T> {
    let function = format!("fn {name}() -> {type_name} {{\n{}\n}}", indent(&built.code.to_string()));
    if !program.declarations.contains(&function) {
        program.declarations.push(function);
    }
    Built::new(built.value, format!("{name}()"))
}

fn assume_version(software: &str, version: Version, program: &mut Program) -> Version {
    program.add_todo(format!(
        "review the version of {software}; the import assumed {version}"
    ));
    version
}

impl SharedRoleSettings<'_> {
    pub(super) fn has_mesos_master_and_zookeeper(&self) -> bool {
        self.roles.contains("zookeeper") && self.roles.contains("mesos_master")
    }

    fn build_package_source(&self, package: &str, program: &mut Program) -> Built<Source> {
        let source = built!(Source::packages([package]));
        match self.repository.clone() {
            Some(repository) => call!(
                source,
                repository(extract_function(
                    "repository",
                    "mesos_iac::YumRepositoryBuilder",
                    repository,
                    program
                ))
            ),
            None => source,
        }
    }

    fn build_mesos_role(&self, program: &mut Program) -> Built<Mesos> {
        let version = self
            .mesos_version
            .unwrap_or_else(|| assume_version("Mesos", MESOS_VERSION, program));
        let layout = call!(
            built!(MesosLayout::mesosphere()),
            source(self.build_package_source("mesos", program))
        );
        // Use the cluster name as the ZooKeeper path of Mesos, because the Chef cookbook of Big Data Extensions does
        // the same.
        let mesos = call!(
            built!(Mesos::new(version, layout)),
            path(format!("/{}", self.cluster_name))
        );
        extract_function("mesos", "Mesos", mesos, program)
    }

    /// Adds the roles of a node group to its appliance.
    pub(super) fn add_roles(
        &self,
        mut appliance: Built<Appliance>,
        roles: &[Node],
        program: &mut Program,
    ) -> Built<Appliance> {
        let has_docker = roles.iter().any(|role| role.to_json() == "mesos_docker");
        let has_masters = self.has_mesos_master_and_zookeeper();
        for role in roles {
            appliance = match role.read::<String>().unwrap_or_default().as_str() {
                "zookeeper" => call!(
                    appliance,
                    role(call!(
                        built!(ZooKeeper::new()),
                        source(self.build_package_source("zookeeper-server", program))
                    ))
                ),
                "mesos_docker" => call!(
                    appliance,
                    role(built!(Docker::new(
                        assume_version("Docker", DOCKER_VERSION, program),
                        self.build_package_source("docker", program)
                    )))
                ),
                "mesos_master" if has_masters => call!(
                    appliance,
                    role(call!(
                        call!(self.build_mesos_role(program), master()),
                        cluster(self.cluster_name)
                    ))
                ),
                "mesos_slave" if has_masters => {
                    let mut slave = call!(self.build_mesos_role(program), agent());
                    if has_docker {
                        slave = call!(slave, flag(built!(agent::CONTAINERIZERS), ["docker", "mesos"]));
                        slave = call!(
                            slave,
                            flag(
                                built!(agent::EXECUTOR_REGISTRATION_TIMEOUT),
                                built!(Duration::from_secs(300_u64))
                            )
                        );
                    }
                    call!(appliance, role(slave))
                }
                "mesos_marathon" if has_masters => {
                    let layout = call!(
                        built!(MarathonLayout::mesosphere()),
                        source(self.build_package_source("marathon", program))
                    );
                    let mesos = self.build_mesos_role(program);
                    call!(
                        appliance,
                        role(built!(Marathon::new(
                            assume_version("Marathon", MARATHON_VERSION, program),
                            layout,
                            &mesos
                        )))
                    )
                }
                "mesos_chronos" if has_masters => {
                    let layout = call!(
                        built!(ChronosLayout::mesosphere()),
                        source(self.build_package_source("chronos", program))
                    );
                    let mesos = self.build_mesos_role(program);
                    call!(
                        appliance,
                        role(call!(
                            built!(Chronos::new(
                                assume_version("Chronos", CHRONOS_VERSION, program),
                                &mesos
                            )),
                            layout(layout)
                        ))
                    )
                }
                name => {
                    role.mark_unconverted(match SUPPORTED_CHEF_ROLES.contains(&name) {
                        true => "the role needs hosts with the roles zookeeper and mesos_master".to_owned(),
                        false => format!("unknown role: expected one of {}", SUPPORTED_CHEF_ROLES.join(", ")),
                    });
                    appliance
                }
            };
        }
        appliance
    }
}
