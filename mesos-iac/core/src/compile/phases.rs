use super::compiled::Compiled;
use super::{graph, workloads};
use crate::model::{
    Cluster, Code, Cx, ExposeCx, HostView, IncludeCx, Problem, Problems, RoleInstance, World, short_role_name,
};

impl Cluster {
    /// Compiles the cluster; see [`compile`].
    ///
    /// # Errors
    /// As [`compile`].
    pub fn compile(&self) -> Result<Compiled, Problems> {
        compile(self)
    }
}

/// Compiles the cluster in three phases: the roles of all hosts, the endpoints that they expose, and the resources that they
/// declare.
///
/// # Errors
/// Returns all errors of all hosts: unset attributes, unequal roles, two writers, dangling references, cycles.
pub fn compile(cluster: &Cluster) -> Result<Compiled, Problems> {
    let mut problems = Problems::new();
    let mut world = World {
        cluster,
        roles: Vec::new(),
        endpoints: Vec::new(),
        failed_exposes: Vec::new(),
    };
    let views = || (0..cluster.hosts().len()).map(|index| HostView::new(cluster, index));
    for host in views() {
        let mut roles = Roles::new(host);
        for instance in cluster.given_roles(host.index()) {
            roles.add(instance, &mut problems);
        }
        world.roles.push(roles.instances);
    }
    let mut endpoints = Vec::new();
    let mut failed_exposes = Vec::new();
    for host in views() {
        for instance in &world.roles[host.index()] {
            let mut cx = ExposeCx::new(&world, host);
            match instance.ask(|role| role.expose(&mut cx)) {
                Ok(()) => endpoints.extend(cx.exposed),
                Err(error) => {
                    problems.extend(instance.problems(error, host.name()));
                    failed_exposes.push(instance.clone());
                }
            }
        }
    }
    world.endpoints = endpoints;
    world.failed_exposes = failed_exposes;
    let mut hosts = Vec::new();
    for host in views() {
        let mut cx = Cx::new(&world, host);
        let instances = &world.roles[host.index()];
        instances.iter().for_each(|instance| cx.run(instance));
        problems.extend(std::mem::take(&mut cx.problems));
        match graph::build(host, instances, cx.drafts, cx.left_out) {
            Ok(mut compiled) => {
                compiled.findings = cx.findings;
                hosts.push(compiled);
            }
            Err(errors) => problems.extend(errors),
        }
    }
    let deployments = workloads::compile(&world, &mut problems);
    problems.into_result(Compiled {
        hosts,
        deployments,
        endpoints: world.endpoints,
    })
}

/// Roles of one host. Each role follows the ones that it includes.
struct Roles<'w> {
    host: HostView<'w>,
    instances: Vec<RoleInstance>,
    /// Roles whose includes are being collected. Prevents endless recursion if roles include each other.
    open: Vec<RoleInstance>,
}

impl<'w> Roles<'w> {
    const fn new(host: HostView<'w>) -> Self {
        Self {
            host,
            instances: Vec::new(),
            open: Vec::new(),
        }
    }

    fn add(&mut self, instance: &RoleInstance, problems: &mut Problems) {
        let name = instance.role.name();
        if let Some(first) = self
            .instances
            .iter()
            .chain(&self.open)
            .find(|other| other.role.name() == name)
        {
            if !first.role.equals(&*instance.role) {
                let message = format!(
                    "role {} is assigned twice with different settings",
                    short_role_name(name)
                );
                problems.push(
                    Problem::new(Code::UnequalRoles, message)
                        .on(self.host.name())
                        .at("assigned", first.at.clone())
                        .at("assigned again", instance.at.clone())
                        .hint("configure the role in one place, or take its settings from attributes"),
                );
            }
            return;
        }
        self.open.push(instance.clone());
        let mut cx = IncludeCx::new(self.host, name);
        match instance.ask(|role| role.include(&mut cx)) {
            Ok(()) => {
                if let Some(including) = self.open.last_mut() {
                    including.includes = cx.included.iter().map(|included| included.role.name()).collect();
                }
                cx.included.iter().for_each(|included| self.add(included, problems));
            }
            Err(error) => problems.extend(instance.problems(error, self.host.name())),
        }
        self.instances.extend(self.open.pop());
    }
}
