use crate::kinds::prelude::*;
use crate::model::AccountChange;
use crate::sort::OrderBy as _;

/// Ensures that a user is a member of a group. Keeps the user's other groups.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(group_member("adm", "deploy"));
/// cx.add(group_member("sudo", "intern").absent());
/// # Ok(())
/// # }
/// ```
///
/// Several roles may each add the same user to a different group. `user(…).groups(…)` does not remove a membership that
/// `group_member` declares. If a package creates the group, add `.after(package)`. The membership takes effect at the
/// user's next login.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.group-member", key = name)]
#[builder(group_member, check = validate)]
pub struct GroupMember {
    #[param(computed = key)]
    name: String,
    #[param(argument)]
    group: String,
    #[param(argument)]
    user: String,
    /// Ensures that the user is not a member of the group.
    #[param(absent)]
    present: bool,
}

/// Returns the effect that represents the membership of `user` in `group`. Every `group_member` resource writes this
/// effect, whether it adds or removes the user.
pub(crate) fn membership_effect(group: &str, user: &str) -> Effect {
    Effect::Object("group member".to_owned(), format!("{group}:{user}"))
}

/// Returns the effect that marks `user` as excluded from `group`. Only `group_member(…).absent()` writes this effect.
/// The `user` resource looks for it to detect a conflict with `.groups(…)`.
pub(super) fn absent_membership_effect(group: &str, user: &str) -> Effect {
    Effect::Object("absent group member".to_owned(), format!("{group}:{user}"))
}

impl GroupMember {
    /// Makes the membership absent if it is one of `user`, and returns whether it is.
    pub(super) fn revoke_for(&mut self, user: &str) -> bool {
        self.present &= self.user != user;
        self.user == user
    }

    fn key(&self) -> String {
        format!("{}:{}", self.group, self.user)
    }
}

impl Converge for GroupMember {
    fn validate(&self) -> Result<()> {
        validate_account_name(&self.group)?;
        validate_account_name(&self.user).map(drop)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let account = system.user(&self.user)?;
        if !self.present && account.as_ref().is_some_and(|account| account.group == self.group) {
            return Err(Error::message(format!(
                "cannot remove user {} from its primary group {}: set another one with `user(…).group(…)`",
                self.user, self.group
            )));
        }
        let is_listed = |members: Vec<String>| members.contains(&self.user);
        // `account.groups` lists only the groups in `/etc/group`. The group may come from a directory service such as
        // LDAP, so check the group's own member list too.
        let is_member = account.is_some_and(|account| account.groups.contains(&self.group))
            || !system.is_simulated() && system.group(&self.group)?.is_some_and(|group| is_listed(group.members));
        let mut diff = Diff::new();
        match (is_member, self.present) {
            (false, true) => diff.push("member", Shown::Absent, true),
            (true, false) => diff.push("member", true, Shown::Absent),
            _ => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        if !system.is_simulated() {
            // Unlike `usermod`, `gpasswd` also handles the users of a directory service, and users that no longer
            // exist.
            let option = if self.present { "--add" } else { "--delete" };
            system.run_checked(&invoke(["gpasswd", option, &self.user, &self.group])?)?;
            return Ok(());
        }
        let account = system.user(&self.user)?;
        let mut groups = account.ok_or_else(|| missing_account_error(system, &self.user))?.groups;
        groups.retain(|group| *group != self.group);
        groups.extend(self.present.then(|| self.group.clone()));
        groups.order();
        let change = AccountChange {
            groups: Some(groups),
            ..AccountChange::default()
        };
        Ok(system.change_user(&self.user, &change)?)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                present: false,
                ..self.clone()
            }) as _
        })
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let effects = Effects::none()
            .write(membership_effect(&self.group, &self.user))
            .read(Effect::User(self.user.clone()))
            .read(Effect::Group(self.group.clone()));
        match self.present {
            true => effects,
            false => effects
                .write(absent_membership_effect(&self.group, &self.user))
                .removing(true),
        }
    }
}

impl Access for GroupMember {
    fn grants(&self) -> Vec<Grant> {
        Vec::from_iter(self.present.then(|| membership_grant(&self.group, &self.user)))
    }

    fn is_only_access(&self) -> bool {
        true
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn concerns_person(&self, system: &dyn ReadSystem) -> bool {
        super::login::is_person(&self.user, system)
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, _: &RunContext<'_>) -> Option<String> {
        super::login::reason_to_keep_member(&self.group, &self.user, system)
    }

    /// The group has become the primary one.
    fn is_needless(&self, system: &dyn ReadSystem) -> bool {
        matches!(system.user(&self.user), Ok(Some(account)) if account.group == self.group)
    }
}

pub(super) fn membership_grant(group: &str, user: &str) -> Grant {
    let revocation = GroupMember {
        name: format!("{group}:{user}"),
        group: group.to_owned(),
        user: user.to_owned(),
        present: false,
    };
    Grant::new(format!("group {group} of {user}"), revocation)
}
