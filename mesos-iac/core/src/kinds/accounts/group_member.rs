use crate::kinds::prelude::*;
use crate::model::AccountChange;

/// The membership of a user in a group; see [`group_member()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.group-member", key = name)]
pub struct GroupMember {
    name: String,
    group: String,
    user: String,
    present: bool,
}

/// Builder for a [`GroupMember`]; see [`group_member()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct GroupMemberBuilder(GroupMember);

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
pub fn group_member(group: impl Into<String>, user: impl Into<String>) -> GroupMemberBuilder {
    let (group, user) = (group.into(), user.into());
    GroupMemberBuilder(GroupMember {
        name: format!("{group}:{user}"),
        group,
        user,
        present: true,
    })
}

impl GroupMemberBuilder {
    /// Ensures that the user is not a member of the group.
    pub const fn absent(mut self) -> Self {
        self.0.present = false;
        self
    }
}

impl Declare for GroupMemberBuilder {
    type Out = GroupMember;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.0.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<GroupMember> {
        self.0.validate()?;
        Ok(self.0)
    }
}

/// Returns the effect that represents the membership of `user` in `group`. Every `group_member` resource writes this
/// effect, whether it adds or removes the user.
pub(super) fn membership_effect(group: &str, user: &str) -> Effect {
    Effect::Object("group member".to_owned(), format!("{group}:{user}"))
}

/// Returns the effect that marks `user` as excluded from `group`. Only `group_member(…).absent()` writes this effect.
/// The `user` resource looks for it to detect a conflict with `.groups(…)`.
pub(super) fn absent_membership_effect(group: &str, user: &str) -> Effect {
    Effect::Object("absent group member".to_owned(), format!("{group}:{user}"))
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
        groups.sort();
        let change = AccountChange {
            groups: Some(groups),
            ..AccountChange::default()
        };
        Ok(system.change_user(&self.user, &change)?)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present
            .then(|| Box::new(group_member(&self.group, &self.user).absent().0) as _)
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
