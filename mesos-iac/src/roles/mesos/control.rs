use super::cluster::{Mesos, MesosMasterAt};
use super::{MesosAgentAt, layout};
use crate::kinds::{directory, file};
use crate::model::{Cx, Declares, Result};
use mesos_iac_macros::Role;

/// Role of a host from which administrators start and stop the whole cluster. [`Mesos::control`] creates the role.
///
/// The role writes the lists of masters and agents that Mesos' own scripts read, such as `mesos-start-cluster.sh`.
/// These scripts log in to each host over SSH.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "mesos-control")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct MesosControl {
    mesos: Mesos,
}

impl MesosControl {
    pub(super) const fn new(mesos: Mesos) -> Self {
        Self { mesos }
    }
}

impl Declares for MesosControl {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let election = self.mesos.election_key();
        let lines = |names: Vec<String>| names.into_iter().map(|name| name + "\n").collect::<String>();
        let masters = cx.endpoints::<MesosMasterAt>();
        let masters = masters.into_iter().filter(|(_, master)| master.election == election);
        let masters = lines(masters.map(|(_, master)| master.address).collect());
        let agents = cx.endpoints::<MesosAgentAt>();
        let agents = agents.into_iter().filter(|(_, agent)| agent.election == election);
        let agents = lines(agents.map(|(_, agent)| agent.hostname).collect());
        let path = self.mesos.layout.host_list_directory(self.mesos.version);
        let list = if self.mesos.version < layout::FIRST_VERSION_WITH_AGENT_NAME {
            "slaves"
        } else {
            "agents"
        };
        cx.add(directory(&path));
        cx.add(file(format!("{path}/masters")).content(masters));
        cx.add(file(format!("{path}/{list}")).content(agents));
        Ok(())
    }
}
