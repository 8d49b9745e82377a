use crate::model::define::host::AttributeSettings;
use crate::model::{AttributeValue, IntoValue, Key, Role, RoleInstance};
use crate::words::Location;

/// A named set of roles and attributes that describes one type of host.
#[derive(Clone)]
#[must_use = "an appliance has no effect until it is passed to `Cluster::new(…).appliance(…)`"]
pub struct Appliance {
    pub(crate) name: String,
    pub(crate) at: Location,
    pub(crate) roles: Vec<RoleInstance>,
    pub(crate) settings: AttributeSettings,
}

/// Declares an appliance, which is a named type of host with its roles and attributes.
#[track_caller]
pub fn appliance(name: impl Into<String>) -> Appliance {
    Appliance {
        name: name.into(),
        at: Location::caller(),
        roles: Vec::new(),
        settings: AttributeSettings::default(),
    }
}

impl Appliance {
    /// Assigns a role to all hosts of the appliance.
    #[track_caller]
    pub fn role(mut self, role: impl Role) -> Self {
        self.roles.push(RoleInstance::assigned_at(role, Location::caller()));
        self
    }

    /// Sets an attribute for all hosts of the appliance.
    #[track_caller]
    pub fn set<T: AttributeValue>(mut self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        self.settings.set(key, value, Location::caller());
        self
    }
}

/// Attributes and roles for all hosts that are in one environment or run one operating system.
#[derive(Clone)]
#[must_use = "attributes have no effect until they are passed to `Cluster::new(…).environment(…)` or `.os(…)`"]
pub struct AttributeGroup {
    pub(crate) name: String,
    pub(crate) at: Location,
    pub(crate) roles: Vec<RoleInstance>,
    /// The environments that go directly before this one.
    pub(crate) after: Vec<String>,
    pub(crate) settings: AttributeSettings,
}

/// Declares a group of attribute values for all hosts in one environment or with one operating system. `name` is the
/// environment, such as `staging`, or the `ID` in `/etc/os-release`, such as `debian`.
#[track_caller]
pub fn attributes_of(name: impl Into<String>) -> AttributeGroup {
    AttributeGroup {
        name: name.into(),
        at: Location::caller(),
        roles: Vec::new(),
        after: Vec::new(),
        settings: AttributeSettings::default(),
    }
}

impl AttributeGroup {
    /// Assigns a role to all hosts of the group.
    #[track_caller]
    pub fn role(mut self, role: impl Role) -> Self {
        self.roles.push(RoleInstance::assigned_at(role, Location::caller()));
        self
    }

    /// Lets the hosts of this environment change only after those of another environment have succeeded.
    pub fn after(mut self, environment: impl Into<String>) -> Self {
        self.after.push(environment.into());
        self
    }

    /// Sets an attribute for all hosts of the group.
    #[track_caller]
    pub fn set<T: AttributeValue>(mut self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        self.settings.set(key, value, Location::caller());
        self
    }
}
