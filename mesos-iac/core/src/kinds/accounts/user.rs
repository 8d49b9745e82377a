use super::authorized_keys::AuthorizedKeys;
use super::disabled::{self, NO_LOGIN_SHELL};
use super::group_member::{GroupMember, absent_membership_effect, membership_effect, membership_grant};
use super::home;
use super::password::{PASSWORD_PROPERTY, Password, hash_of};
use crate::kinds::prelude::*;
use crate::model::hooks::Adjuster;
use crate::model::{AccountChange, Observed};
use crate::sort::OrderBy as _;
use std::any::Any;

/// Ensures that a user exists with the given ID, groups, home directory and shell.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(user("deploy").groups(["docker"]).home("/home/deploy").create_home().shell("/bin/bash"));
/// # Ok(())
/// # }
/// ```
///
/// Properties that are not set are left unchanged. A sandbox stores no passwords, so the password is not checked there.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.user", key = name)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the fields are independent, and are stored"
)]
#[builder(user, check = check_options)]
pub struct User {
    #[param(argument, named_on)]
    name: String,
    /// Ensures that the user does not exist. Ends its logins and sessions first, and keeps its home directory.
    /// Fails while a service runs as the user.
    #[param(absent)]
    present: bool,
    /// Sets the numeric ID. Unmanaged by default.
    uid: Option<u32>,
    #[param(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    observed_uid: Option<String>,
    /// Sets the primary group. By default, a new user gets a group named after the user.
    #[param(parse = validate_account_name)]
    group: Option<String>,
    #[param(skip)]
    groups: Option<Vec<String>>,
    /// Sets the account's comment field, which holds the user's full name. Unmanaged by default.
    comment: Option<String>,
    /// Sets the path of the home directory. Use [`create_home`](Self::create_home) to create it.
    home: Option<AbsPath>,
    /// Sets the path of the home directory of a new user. An existing user keeps its home.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    initial_home: Option<AbsPath>,
    /// Sets the login shell. Unmanaged by default.
    shell: Option<AbsPath>,
    /// Creates a system account, with an ID from the range for system accounts. Has no effect on an existing user.
    system: bool,
    /// Creates the home directory if it does not exist, and fills it with the files from `/etc/skel`.
    create_home: bool,
    #[param(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    password: Option<Password>,
    /// Ends all access: expires the account, locks the password, removes the shell and the groups, and ends the user's
    /// sessions and jobs. Overrides the other options, and the user's `group_member` and `authorized_keys`. A later
    /// run without this option ends the expiry if it declares a login shell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    disabled: bool,
    /// True if the removal keeps the group with the user's name, because that group is older than the user.
    #[param(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    keeps_group: bool,
    /// The home directory that a run created. The removal leaves it on the host.
    #[param(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    created_home: Option<AbsPath>,
    /// True in the revocation that lets the account expire.
    #[param(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    ends_login: bool,
}

#[reference]
impl UserBuilder {
    /// Sets the numeric user ID to a value that is observed during the run, such as the ID that the same user has on a
    /// file server.
    pub fn observed_uid(mut self, uid: &Observed<u32>) -> Self {
        self.resource.uid = None;
        self.resource.observed_uid = Some(uid.to_string());
        self
    }

    /// Sets the supplementary groups. The user is removed from all other groups, unless
    /// [`group_member`](crate::kinds::group_member()) declares the membership. By default, the groups are not managed.
    pub fn groups<'a>(mut self, groups: impl IntoIterator<Item = &'a str>) -> Self {
        let names: Result<Vec<String>> = groups.into_iter().map(validate_account_name).collect();
        self.resource.groups = self.deferred_error.catch(names).map(|mut names| {
            names.order();
            names.dedup();
            names
        });
        self
    }

    /// Sets the password. The cluster program hashes it, and the host receives only the hash. Unmanaged by default.
    pub fn password(self, password: Secret) -> Self {
        let hash = hash_of(&password, &self.resource.name);
        self.password_hash(hash)
    }

    /// Sets the password only if the user has none yet. A password that the user sets later is kept.
    pub fn initial_password(self, password: Secret) -> Self {
        let hash = hash_of(&password, &self.resource.name);
        self.initial_password_hash(hash)
    }

    /// Sets the password hash, such as the output of `openssl passwd -6`. The hash never appears in command-line
    /// arguments, plans or logs. Unmanaged by default.
    pub fn password_hash(mut self, hash: Secret) -> Self {
        self.resource.password = Some(Password::Hash(hash));
        self
    }

    /// Sets the password hash only if the user has no password yet. A password that the user sets later is kept.
    pub fn initial_password_hash(mut self, hash: Secret) -> Self {
        self.resource.password = Some(Password::InitialHash(hash));
        self
    }

    /// Locks the password, instead of setting a hash. SSH keys still work if `sshd` uses PAM.
    pub fn lock_password(mut self) -> Self {
        self.resource.password = Some(Password::Locked);
        self
    }
}

impl User {
    fn check_options(&self) -> Result<()> {
        validate_new_account_name(&self.name)?;
        self.validate()
    }

    /// Returns the name of the user.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether the user must be disabled or absent.
    #[must_use]
    pub const fn has_no_access(&self) -> bool {
        self.disabled || !self.present
    }

    fn uid(&self) -> Option<u32> {
        account_id(self.uid, self.observed_uid.as_deref())
    }

    /// Compares the account with the desired state. `has_own_resource` takes a group name, and returns whether a
    /// separate resource manages the user's membership in that group. The diff never removes the user from such a
    /// group.
    fn compare(
        &self,
        system: &dyn ReadSystem,
        was_revoked: bool,
        has_own_resource: &dyn Fn(&str) -> bool,
    ) -> Result<Check> {
        let account = system.user(&self.name)?;
        let mut diff = Diff::new();
        let Some(account) = account else {
            if self.present {
                diff.push("exists", Shown::Absent, true);
                if let Some(password) = &self.password {
                    password.compare(&mut diff, &self.name, false, system)?;
                }
            }
            return Ok(diff.into());
        };
        if !self.present {
            diff.push("exists", true, Shown::Absent);
            return Ok(diff.into());
        }
        let is_login_shell = |shell: &AbsPath| !["nologin", "false"].contains(&shell.file_name());
        if self.disabled {
            disabled::compare(&mut diff, &self.name, &account, system)?;
        } else if self.ends_login {
            disabled::compare_expired(&mut diff, &self.name, &account, system);
        } else if was_revoked || self.shell.as_ref().is_some_and(is_login_shell) {
            disabled::compare_enabled(&mut diff, &self.name, system);
        }
        let text = |value: Option<&AbsPath>| value.map(ToString::to_string);
        let number = |value: Option<u32>| value.map(|n| n.to_string());
        diff.compare("uid", Some(account.uid.to_string()), number(self.uid()));
        if let Some(group) = &self.group
            && *group != account.group
            && group_id(system, group)? != Some(account.gid)
        {
            diff.push("group", account.group, group.clone());
        }
        let groups = self.groups.clone().map(|mut groups| {
            groups.extend(account.groups.iter().filter(|group| has_own_resource(group)).cloned());
            groups.order();
            groups.dedup();
            groups
        });
        diff.compare(
            "groups",
            Some(account.groups.join(",")),
            groups.map(|groups| groups.join(",")),
        );
        diff.compare("comment", Some(account.comment), self.comment.clone());
        let home = text(self.home.as_ref()).unwrap_or_else(|| account.home.clone());
        diff.compare("home", Some(account.home), text(self.home.as_ref()));
        diff.compare("shell", Some(account.shell), text(self.shell.as_ref()));
        if self.create_home && home::is_missing_or_incomplete(system, &home)? {
            diff.push("home directory", Shown::Absent, home);
        }
        if let Some(password) = &self.password {
            password.compare(&mut diff, &self.name, true, system)?;
        }
        Ok(diff.into())
    }

    fn account_change(&self) -> AccountChange {
        AccountChange {
            uid: self.uid(),
            group: self.group.clone(),
            comment: self.comment.clone(),
            home: self.home.clone(),
            shell: self.shell.clone(),
            groups: self.groups.clone(),
            system: self.system,
            create_home: self.create_home,
        }
    }
}

/// Returns whether a resource decides about the password of a user.
pub(crate) fn manages_password(resource: &dyn Resource) -> bool {
    let user = (resource as &dyn Any).downcast_ref::<User>();
    user.is_some_and(|user| user.password.is_some() || !user.present)
}

impl Converge for User {
    merge_method!({
        name: equal, present: equal, system: equal, create_home: any, uid: either, observed_uid: either,
        group: either, groups: either, comment: either, home: either, shell: either, password: either, keeps_group: equal, created_home: equal,
        initial_home: either, disabled: any, ends_login: equal,
    }, |user, _host| {
        require_one_id(user.uid, user.observed_uid.as_deref())?;
        user.check_options().map(|()| user)
    });

    fn validate(&self) -> Result<()> {
        if let Some(comment) = &self.comment
            && comment.chars().any(|c| c.is_control() || c == ':')
        {
            return Err(Error::message(format!(
                "invalid full name {comment:?} of user {}: expected text without `:` or control characters",
                self.name
            )));
        }
        let mut groups = self.group.iter().chain(self.groups.iter().flatten());
        groups.try_for_each(|group| validate_account_name(group).map(drop))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        self.compare(system, false, &|_| false)
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let mut groups = self.groups.iter().flatten();
        if let Some(group) = groups.find(|group| run.is_managed(&absent_membership_effect(group, &self.name))) {
            return Err(Error::message(format!(
                "conflicting groups of user {}: `.groups(…)` lists {group}, but `group_member(…).absent()` removes it",
                self.name
            )));
        }
        self.compare(system, run.was_revoked(), &|group| {
            run.is_managed(&membership_effect(group, &self.name))
        })
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.present {
            // `userdel` fails while the user has a process.
            if super::login::reason_to_keep_user(&self.name, system).is_none() {
                disabled::disable(&self.name, system)?;
            }
            let kept = group_id(system, &self.name)?.filter(|_| self.keeps_group);
            system.remove_user(&self.name)?;
            // `userdel` has no option that keeps the group.
            if kept.is_some() && system.group(&self.name)?.is_none() {
                system.create_group(&self.name, kept, false)?;
            }
            return Ok(());
        }
        let needs_usermod = |property: &str| {
            !matches!(property, "home directory" | PASSWORD_PROPERTY) && !disabled::is_own_property(property)
        };
        if diff.has("exists") {
            let change = AccountChange {
                home: self.home.clone().or_else(|| self.initial_home.clone()),
                ..self.account_change()
            };
            system.create_user(&self.name, &change)?;
        }
        // This comes first, because `usermod` refuses some changes while the user has processes.
        match self.disabled {
            true => disabled::disable(&self.name, system)?,
            false if self.ends_login => disabled::expire(&self.name, system)?,
            false => disabled::enable(&self.name, diff, system)?,
        }
        if !diff.has("exists") && diff.changes.iter().any(|change| needs_usermod(&change.property)) {
            // Take the groups from the diff, because it includes the memberships declared by other resources, such as
            // `group_member`. Using `self.groups` would remove those memberships.
            let groups = diff.change("groups").map(|change| change.to.to_string());
            let groups = groups.map(|groups| groups.split_terminator(',').map(str::to_owned).collect());
            system.change_user(
                &self.name,
                &AccountChange {
                    groups,
                    ..self.account_change()
                },
            )?;
        }
        if let Some(password) = self.password.as_ref().filter(|_| diff.has(PASSWORD_PROPERTY)) {
            password.apply(&self.name, system)?;
        }
        match self.create_home {
            true => home::create(system, &self.name),
            false => Ok(()),
        }
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        // Count the user as created only if the account itself is new. Otherwise, `--prune` could remove an existing
        // user just because the run created the user's home directory.
        Ok(self.present && diff.has("exists"))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                present: false,
                ..user(&*self.name).resource
            }) as _
        })
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .write(Effect::User(self.name.clone()))
            .removing(!self.present);
        if !self.present {
            // Depend on the group that has the user's name. Removals run in reverse order, so the user is removed
            // before that group.
            effects.reads.push(Effect::Group(self.name.clone()));
            return effects;
        }
        // If a package declares that it creates this user, install that package first.
        effects.reads.push(Effect::User(self.name.clone()));
        effects.writes.extend(self.uid().map(Effect::Uid));
        effects.reads.extend(self.group.clone().map(Effect::Group));
        effects
            .reads
            .extend(self.groups.iter().flatten().cloned().map(Effect::Group));
        effects.reads.extend(self.shell.clone().map(Effect::Path));
        let groups = self.groups.iter().flatten();
        effects
            .provides
            .extend(groups.map(|group| membership_effect(group, &self.name)));
        if self.group.is_none() {
            effects = effects.provide(Effect::Group(self.name.clone()));
        }
        match &self.home {
            // Depend on the parent of the home directory, because this resource does not create missing parents.
            Some(home) if self.create_home => effects
                .read_if(home.parent().map(Effect::Path))
                .provide(Effect::Path(home.clone())),
            _ => effects,
        }
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        self.disabled.then_some(self)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        self.disabled.then_some(self)
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }
}

impl Compilation for User {
    /// Takes away the access that other declarations give to a disabled user.
    fn adjuster(&self) -> Option<Adjuster> {
        let name = self.name.clone();
        Some(Box::new(move |resource| {
            let resource: &mut dyn Any = resource;
            if let Some(user) = resource.downcast_mut::<Self>().filter(|user| user.name == name) {
                (user.groups, user.password) = (Some(Vec::new()), Some(Password::Locked));
                user.shell = AbsPath::new(NO_LOGIN_SHELL).ok();
                true
            } else if let Some(member) = resource.downcast_mut::<GroupMember>() {
                member.revoke_for(&name)
            } else {
                let keys = resource.downcast_mut::<AuthorizedKeys>();
                keys.is_some_and(|keys| keys.revoke_for(&name))
            }
        }))
    }
}

impl Verification for User {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        disabled::warnings(&self.name, system)
    }
}

impl Pruning for User {
    fn reason_to_leave(&self, system: &dyn ReadSystem) -> Option<String> {
        super::login::reason_to_keep_user(&self.name, system).filter(|_| !self.present)
    }

    fn inverse_on(&self, system: &dyn ReadSystem, previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        if !self.present || system.is_simulated() {
            return None;
        }
        let keeps_group = match previous.and_then(as_kind::<Self>) {
            Some(previous) => previous.keeps_group,
            None => system.group(&self.name).ok()?.is_some(),
        };
        let home = self
            .home
            .clone()
            .or_else(|| self.initial_home.clone())
            .or_else(|| AbsPath::new(format!("/home/{}", self.name)).ok());
        Some(Box::new(Self {
            present: false,
            keeps_group,
            created_home: home.filter(|_| self.create_home),
            ..user(&*self.name).resource
        }))
    }

    fn leftover(&self, _: &dyn ReadSystem) -> Option<AbsPath> {
        self.created_home.clone()
    }
}

impl Simulation for User {
    /// A fake host lets users join any group, because it does not know the groups that packages create.
    fn accepts_missing_accounts(&self) -> bool {
        true
    }
}

impl Access for User {
    fn grants(&self) -> Vec<Grant> {
        if !self.present {
            return Vec::new();
        }
        let (name, bare) = (&self.name, || user(&*self.name).resource);
        let mut grants: Vec<Grant> = self
            .groups
            .iter()
            .flatten()
            .map(|group| membership_grant(group, name))
            .collect();

        // The user may have replaced an initial password.
        if matches!(self.password, Some(Password::Hash(_))) {
            let locked = Self {
                password: Some(Password::Locked),
                ..bare()
            };
            grants.push(Grant::new(format!("password of {name}"), locked));
        }
        grants.push(
            Grant::new(
                format!("login of {name}"),
                Self {
                    ends_login: true,
                    ..bare()
                },
            )
            .of_created_account(),
        );
        grants
    }

    fn serves_programs(&self) -> bool {
        self.system
    }

    fn narrow_revocation(&self, revocation: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        let decides = match as_kind::<Self>(&*revocation) {
            Some(own) => own.ends_login || self.password.is_some(),
            None => self.groups.is_some(),
        };
        Some(revocation).filter(|_| self.present && !decides)
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, _: &RunContext<'_>) -> Option<String> {
        super::login::reason_to_keep_user(&self.name, system)
    }

    fn is_needless(&self, system: &dyn ReadSystem) -> bool {
        matches!(system.user(&self.name), Ok(None))
    }
}
