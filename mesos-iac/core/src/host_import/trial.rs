//! Compiles the drafts as the generated program would, and drops the declarations that do not fit together.

use super::SurveyedHost;
use super::declaration::Declaration;
use super::draft::Draft;
use crate::compile::Compiled;
use crate::model::{Cluster, Cx, Declares, Hosts, Problems, Result, Role, host};

/// Number of times that errors may remove declarations.
const MAX_ROUNDS: usize = 20;

/// All declarations of an imported host. A derived role would be registered in every program.
#[derive(Clone)]
struct Imported(Vec<Declaration>);

impl Role for Imported {
    fn name(&self) -> &'static str {
        "mesos_iac_core.imported"
    }

    fn equals(&self, _: &dyn Role) -> bool {
        false
    }

    fn behavior(&self) -> &dyn Declares {
        self
    }
}

impl Declares for Imported {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for declaration in &self.0 {
            declaration.add_to(cx);
        }
        Ok(())
    }
}

impl SurveyedHost {
    pub(crate) fn declare(&self) -> Hosts {
        let own = self
            .address
            .iter()
            .fold(host(self.name.as_str()), |own, address| own.addr(address));
        let own = self.login.iter().fold(own, |own, login| own.user(login));
        let own = self.port.into_iter().fold(own, Hosts::port);
        self.os.clone().into_iter().fold(own, Hosts::os)
    }
}

/// Returns the cluster of the drafts.
///
/// # Errors
/// An error does not belong to a declaration.
pub(super) fn compile(
    name: &str,
    hosts: &[SurveyedHost],
    drafts: &mut [Draft],
) -> Result<(Cluster, Compiled), Problems> {
    let mut round = 0;
    loop {
        let declared = hosts
            .iter()
            .zip(&*drafts)
            .map(|(host, draft)| host.declare().role(Imported(draft.declarations.clone())));
        let cluster = declared
            .fold(Cluster::new(name), crate::model::ClusterBuilder::hosts)
            .build();
        let cluster = cluster.map_err(|error| error.into_problems(None))?;
        let problems = match cluster.compile() {
            Ok(compiled) => return Ok((cluster, compiled)),
            Err(problems) => problems,
        };
        let mut has_dropped = false;
        for (host, draft) in hosts.iter().zip(&mut *drafts) {
            for problem in problems
                .iter()
                .filter(|problem| problem.host.as_ref() == Some(&host.name))
            {
                has_dropped |= problem
                    .resource
                    .as_ref()
                    .is_some_and(|id| draft.reject(id, &problem.message));
            }
        }
        round += 1;
        if !has_dropped || round == MAX_ROUNDS {
            return Err(problems);
        }
    }
}
