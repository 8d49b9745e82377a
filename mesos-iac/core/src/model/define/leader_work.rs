//! Declares the work that one host of a role does for all.

use crate::kinds::Command;
use crate::model::observed::leadership_of;
use crate::model::run::turns::Moment;
use crate::model::{Block, Cx, Error, Result, Role, RoleInstance, RoleReference, short_type_name};
use std::any::{Any, type_name};

impl Cx<'_> {
    /// Declares resources that only the leader of the role `R` applies, before the first turn of its rolling update. If
    /// they fail, no turn starts. Use this for a change that the new configuration relies on, such as a password.
    ///
    /// The leader is the host that passes the check of [`leader_last`](crate::RollingUpdate::leader_last). All hosts of
    /// the role must declare the same work. The run fails unless exactly one of them applies it. A cluster that is new
    /// or has no leader gets its turns first.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # #[derive(Role, Clone)]
    /// # #[role(name = "patroni")]
    /// # #[resource(package("patroni"))]
    /// # struct Patroni;
    /// # fn declare(cx: &mut Cx<'_>, password: Secret) {
    /// cx.on_leader_before_update(role::<Patroni>(), |cx| {
    ///     cx.add(postgres_user("replicator").password(&password))
    /// });
    /// # }
    /// ```
    #[track_caller]
    pub fn on_leader_before_update<R: Role, B: Block>(
        &mut self,
        _: RoleReference<R>,
        block: impl FnOnce(&mut Self) -> B,
    ) -> Option<B::Out> {
        let role = self.find_rolling_role::<R>();
        self.on_one_host(role, Moment::BeforeUpdate, block)
    }

    /// Like [`Cx::on_leader_before_update`], but applies the resources once all hosts of the role are updated. Updates
    /// that come after that of `R` wait for them.
    #[track_caller]
    pub fn on_leader_after_update<R: Role, B: Block>(
        &mut self,
        _: RoleReference<R>,
        block: impl FnOnce(&mut Self) -> B,
    ) -> Option<B::Out> {
        let role = self.find_rolling_role::<R>();
        self.on_one_host(role, Moment::AfterUpdate, block)
    }

    /// Returns the name of the role `R` on this host. An instance means itself.
    fn find_rolling_role<R: Role>(&self) -> Result<&'static str> {
        let roles = self.world.roles[self.host.index()].iter();
        let roles = roles.filter(|role| (&*role.role as &dyn Any).is::<R>());
        let names: Vec<&'static str> = roles.map(RoleInstance::name).collect();

        let role = short_type_name(type_name::<R>());
        match names[..] {
            [only] => Ok(only),
            _ if names.contains(&self.role) => Ok(self.role),
            [] => Err(Error::message(format!(
                "missing role {role} for the work on its leader: include it, or declare the work on its hosts"
            ))),
            _ => Err(Error::message(format!(
                "ambiguous leader: the host has several instances of {role}; declare the work in that role"
            ))),
        }
    }

    #[track_caller]
    pub(super) fn on_one_host<B: Block>(
        &mut self,
        role: Result<&'static str>,
        moment: Moment,
        block: impl FnOnce(&mut Self) -> B,
    ) -> Option<B::Out> {
        let first = self.drafts.resources.len();
        let leads = match role {
            Ok(role) => self.observe(leadership_of(role, moment)),
            Err(error) => Err(error),
        };
        let out = match leads {
            Ok(leads) => self.when_observed(&leads, block),
            Err(error) => {
                self.record_error(error);
                None
            }
        };

        let work = &self.drafts.resources[first..];
        self.updates
            .leader_work
            .extend(work.iter().map(|draft| draft.parts.id.clone()));
        let is_local = |resource: &dyn Any| resource.downcast_ref().is_some_and(Command::has_only_local_guard);
        if let Some(draft) = work.iter().find(|draft| is_local(&*draft.parts.resource)) {
            self.record_error(Error::message(format!(
                "{} would run again on the next leader, which lacks the file of `.creates(…)`: ask the service with \
                 `.unless(…)`",
                draft.parts.id
            )));
        }
        out
    }
}
