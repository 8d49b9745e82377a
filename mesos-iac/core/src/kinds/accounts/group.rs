use crate::kinds::prelude::*;
use crate::model::Observed;

/// A group on a host; see [`group()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.group", key = name)]
pub struct Group {
    name: String,
    present: bool,
    gid: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    observed_gid: Option<String>,
    system: bool,
}

/// Builder for a [`Group`]; see [`group()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct GroupBuilder {
    group: Group,
    names: ByFamily<String>,
}

/// Ensures that a group exists.
///
/// Members are managed with [`user(…).groups(…)`](crate::kinds::UserBuilder::groups) or
/// [`group_member`](crate::kinds::group_member()).
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(group("ops").gid(2000));
/// # Ok(())
/// # }
/// ```
pub fn group(name: impl Into<String>) -> GroupBuilder {
    GroupBuilder {
        group: Group {
            name: name.into(),
            present: true,
            gid: None,
            observed_gid: None,
            system: false,
        },
        names: by_family(),
    }
}

impl GroupBuilder {
    named_on_method!("name");

    /// Sets the numeric ID. Unmanaged by default.
    pub const fn gid(mut self, gid: u32) -> Self {
        self.group.gid = Some(gid);
        self
    }

    /// Sets the numeric ID to an observed value, such as the ID of the same group on a file server.
    pub fn observed_gid(mut self, gid: &Observed<u32>) -> Self {
        self.group.gid = None;
        self.group.observed_gid = Some(gid.to_string());
        self
    }

    /// Creates a system group, with an ID from the range for system accounts. Has no effect on an existing group.
    pub const fn system(mut self) -> Self {
        self.group.system = true;
        self
    }

    /// Ensures that the group does not exist.
    pub const fn absent(mut self) -> Self {
        self.group.present = false;
        self
    }
}

impl Declare for GroupBuilder {
    type Out = Group;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.group", &*self.group.name)?)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        match self.names.get(host)? {
            Some(name) => Ok(ResourceId::new("core.group", name)?),
            None => self.identity(),
        }
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Group> {
        self.group.name = self.names.get(host)?.unwrap_or(self.group.name);
        validate_new_account_name(&self.group.name)?;
        Ok(self.group)
    }
}

impl Group {
    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    fn gid(&self) -> Option<u32> {
        account_id(self.gid, self.observed_gid.as_deref())
    }
}

impl Converge for Group {
    merge_method!({
        name: equal, present: equal, system: any, gid: either, observed_gid: either,
    }, |group, _host| require_one_id(group.gid, group.observed_gid.as_deref()).map(|()| group));

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let current = system.group(&self.name)?;
        let mut diff = Diff::new();
        match (current, self.present) {
            (None, true) => diff.push("exists", Shown::Absent, true),
            (Some(_), false) => diff.push("exists", true, Shown::Absent),
            (Some(group), true) => {
                diff.compare(
                    "gid",
                    Some(group.gid.to_string()),
                    self.gid().map(|gid| gid.to_string()),
                );
            }
            (None, false) => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        match self.gid() {
            _ if !self.present => system.remove_group(&self.name)?,
            gid if diff.has("exists") => system.create_group(&self.name, gid, self.system)?,
            Some(gid) => system.change_group(&self.name, gid)?,
            None => {}
        }
        Ok(())
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                name: self.name.clone(),
                present: false,
                gid: None,
                observed_gid: None,
                system: false,
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .write(Effect::Group(self.name.clone()))
            .removing(!self.present);
        if self.present {
            effects.writes.extend(self.gid().map(Effect::Gid));
        }
        effects
    }
}
