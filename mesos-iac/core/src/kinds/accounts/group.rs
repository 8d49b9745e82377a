use crate::kinds::prelude::*;
use crate::model::Observed;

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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.group", key = name)]
#[builder(group, check = check_options)]
pub struct Group {
    #[param(argument, named_on)]
    name: String,
    /// Ensures that the group does not exist.
    #[param(absent)]
    present: bool,
    /// Sets the numeric ID. Unmanaged by default.
    gid: Option<u32>,
    #[param(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    observed_gid: Option<String>,
    /// Creates a system group, with an ID from the range for system accounts. Has no effect on an existing group.
    system: bool,
}

#[reference]
impl GroupBuilder {
    /// Sets the numeric ID to an observed value, such as the ID of the same group on a file server.
    pub fn observed_gid(mut self, gid: &Observed<u32>) -> Self {
        self.resource.gid = None;
        self.resource.observed_gid = Some(gid.to_string());
        self
    }
}

impl Group {
    fn check_options(&self) -> Result<()> {
        validate_new_account_name(&self.name)
    }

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
        self.present.then(|| Box::new(group(&self.name).absent().resource) as _)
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
