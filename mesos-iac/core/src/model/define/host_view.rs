use super::member_data::MemberData;
use crate::model::attributes::role_defaults::RoleDefault;
use crate::model::attributes::{computed, usage};
use crate::model::template::JsonForm;
use crate::model::variables::Conversion;
use crate::model::{
    Arch, Assignment, AttributeError, AttributeValue, Attributes, Cluster, Error, Host, Key, Os, Precedence, Result,
    Scope, Value,
};
use crate::words::{HostName, Location};
use std::borrow::Cow;
use std::fmt;
use std::net::IpAddr;

/// A host as seen by roles: its declaration and its attributes.
#[derive(Clone, Copy)]
pub struct HostView<'w> {
    cluster: &'w Cluster,
    index: usize,
}

impl<'w> HostView<'w> {
    pub(crate) const fn new(cluster: &'w Cluster, index: usize) -> Self {
        Self { cluster, index }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn index(&self) -> usize {
        self.index
    }

    pub(crate) const fn cluster(&self) -> &'w Cluster {
        self.cluster
    }

    pub(crate) fn host(&self) -> &'w Host {
        &self.cluster.hosts_and_pools()[self.index]
    }

    /// Returns the name of the host. The members of a pool have no names, so a role that calls this method for a pool
    /// does not compile. Lints and schedulers get the name of the pool.
    #[must_use]
    #[track_caller]
    pub fn name(&self) -> &'w HostName {
        if self.host().is_pool() {
            MemberData::Name.record_use(Some(Location::caller()));
        }
        self.label()
    }

    /// Returns the name of the host or of the pool, for messages and references.
    pub(crate) fn label(&self) -> &'w HostName {
        self.host().name()
    }

    /// Returns the name of the pool, or `None` for a named host.
    #[must_use]
    pub fn pool_name(&self) -> Option<&'w HostName> {
        self.host().is_pool().then(|| self.label())
    }

    /// Returns the maximum number of members of the pool, or `None` for a named host.
    #[must_use]
    pub fn pool_limit(&self) -> Option<u32> {
        self.host().pool_limit
    }

    /// Returns the location of the host's declaration.
    #[must_use]
    pub fn declared_at(&self) -> &'w Location {
        self.host().declared_at()
    }

    /// Returns the name of the host's environment, if one is assigned.
    #[must_use]
    pub fn environment(&self) -> Option<&'w str> {
        self.host().environment_name()
    }

    /// Returns the name of the cluster.
    #[must_use]
    pub fn cluster_name(&self) -> &'w str {
        self.cluster.name()
    }

    /// Returns the declared address of the host.
    ///
    /// # Errors
    /// No address is declared. A pool has none.
    #[track_caller]
    pub fn addr(&self) -> Result<&'w str> {
        // Get the caller's location outside the closure. Inside the closure, `Location::caller` would not return the
        // caller of this method.
        let at = Location::caller();
        if self.host().is_pool() {
            return Err(MemberData::Address.to_error(Some(at)));
        }
        self.host().address().ok_or_else(|| {
            AttributeError::NoAddress {
                host: self.label().clone(),
                at,
            }
            .into()
        })
    }

    /// Returns the declared address of the host as an IP address.
    ///
    /// # Errors
    /// No address is declared, or it is a name.
    #[track_caller]
    pub fn ip(&self) -> Result<IpAddr> {
        let address = self.addr()?;
        address.parse().map_err(|_| {
            Error::message(format!(
                "invalid address {address:?} of {}: the role needs an IP address; pass that to `.addr(…)`, and the name \
                 to `.connect(…)`",
                self.label()
            ))
        })
    }

    /// Returns the login user, if declared.
    #[must_use]
    pub fn login(&self) -> Option<&'w str> {
        self.host().login()
    }

    /// Returns the port of the SSH server, if declared.
    #[must_use]
    pub fn ssh_port(&self) -> Option<u16> {
        self.host().ssh_port()
    }

    /// Returns the operating system, if declared.
    #[must_use]
    pub fn os(&self) -> Option<&'w Os> {
        self.host().declared_os()
    }

    /// Returns the architecture, if declared.
    #[must_use]
    pub fn arch(&self) -> Option<&'w Arch> {
        self.host().declared_arch()
    }

    /// Returns the name of the appliance, if one is assigned.
    #[must_use]
    pub fn appliance(&self) -> Option<&'w str> {
        self.host().appliance_name()
    }

    /// Returns the names of the host's groups, sorted.
    pub fn groups(&self) -> impl Iterator<Item = &'w str> {
        self.host().groups()
    }

    /// Returns the value of an attribute for this host, taken from the scope with the highest precedence. Falls back to
    /// the [variable](Self::variables) of the same name, then to the default that a role gives, and then to the
    /// attribute's own default.
    ///
    /// # Errors
    /// The attribute is not set and has no default, or was set with another type.
    #[track_caller]
    pub fn get<T: AttributeValue>(&self, key: Key<T>) -> Result<T> {
        let value = self.value_of(key);
        if value.as_ref().map_or(true, T::hides_branches) {
            usage::record_hidden_branch();
        }
        value
    }

    /// Returns the value for a condition or a template. Unlike Rust code, these hide no other reads behind it.
    #[track_caller]
    pub(in crate::model) fn value_of<T: AttributeValue>(&self, key: Key<T>) -> Result<T> {
        let (at, name) = (Location::caller(), key.current_name());
        computed::record_read(name);
        usage::record_read(self.index, name.into());

        let assignments = self.effective_assignments(name);
        let whole = assignments.first().filter(|one| !one.value.is_entry());
        let entries = &assignments[usize::from(whole.is_some())..];
        let wrong_type = |assignment: &Assignment| AttributeError::wrong_type::<T>(assignment, at.clone());
        let mut value = match whole {
            Some(assignment) => Some(
                assignment
                    .value
                    .get::<T>()
                    .ok_or_else(|| wrong_type(assignment))?
                    .clone(),
            ),
            None => {
                let target = (std::any::type_name::<T>(), T::HOLDS_SECRETS);
                match (
                    self.read_variable_for(name, target, &Conversion::run)?,
                    key.computed_default(),
                ) {
                    (Some(value), _) => Some(value),
                    (None, Some(compute)) => Some(computed::compute_default(self, name, || compute(self)).0?),
                    (None, None) => key.default_value(),
                }
            }
        };
        for entry in entries {
            value = Some(entry.value.insert_into(value).ok_or_else(|| wrong_type(entry))?);
        }
        value.ok_or_else(|| {
            AttributeError::Unset {
                key: key.name().to_owned(),
                host: self.label().clone(),
                searched: format_searched_scopes(self.cluster.precedence()),
                declared: self.cluster.attributes().get(key.name()).map(|spec| spec.at.clone()),
                at,
            }
            .into()
        })
    }

    /// Returns the whole value that takes effect, if a scope or a role gives one, followed by the entries to add.
    fn effective_assignments(&self, attribute: &str) -> Vec<Cow<'w, Assignment>> {
        let of_scopes = self.cluster.assignments(self.index, attribute);
        let whole = of_scopes.iter().rposition(|(_, one)| !one.value.is_entry());
        let of_roles = whole.is_none().then(|| self.effective_role_defaults(attribute));

        let of_scopes = of_scopes[whole.unwrap_or(0)..]
            .iter()
            .map(|(_, one)| Cow::Borrowed(*one));
        of_roles
            .into_iter()
            .flatten()
            .map(Cow::Owned)
            .chain(of_scopes)
            .collect()
    }

    /// Returns the default and the entries that the roles give to an attribute, unless a variable overrides them.
    pub(in crate::model) fn effective_role_defaults(&self, attribute: &str) -> Vec<Assignment> {
        let mut all = self.role_defaults_of(attribute);
        if all.is_empty() || self.variable_for(attribute).is_some() {
            return Vec::new();
        }
        all.retain(|one| !one.is_overridden);
        all.into_iter().rev().map(RoleDefault::into_assignment).collect()
    }

    /// Returns whether any scope, variable or role sets an attribute for this host, even to its default.
    #[must_use]
    pub fn is_set<T: AttributeValue>(&self, key: Key<T>) -> bool {
        usage::record_read(self.index, key.current_name().into());
        self.has_value_for(key.current_name())
    }

    pub(crate) fn has_value_for(&self, attribute: &str) -> bool {
        !self.cluster.assignments(self.index, attribute).is_empty()
            || self.variable_for(attribute).is_some()
            || !self.role_defaults_of(attribute).is_empty()
    }

    /// Reads the host's values for all fields of `A`, a struct with `#[derive(Attributes)]`.
    ///
    /// # Errors
    /// An attribute is not set and has no default.
    #[track_caller]
    pub fn attributes<A: Attributes>(&self) -> Result<A> {
        A::read(self)
    }

    /// Returns the value of an attribute whose type is unknown, or `None` if it has no value.
    pub(in crate::model) fn attribute_by_name(&self, name: &str, form: JsonForm) -> Result<Option<serde_json::Value>> {
        let name = crate::model::registry::current_name(name);
        let Some(spec) = self.cluster.attributes().get(name) else {
            return Ok(None);
        };
        usage::record_read(self.index, name.to_owned().into());

        let assignments = self.effective_assignments(name);
        let default = match &spec.computed {
            _ if assignments.first().is_some_and(|one| !one.value.is_entry()) => None,
            #[cfg(feature = "controller")]
            _ if self.variable_for(name).is_some() => {
                self.read_variable_for(name, (spec.type_name, spec.holds_secrets), &spec.convert)?
            }
            Some(computer) => Some((computer.0)(self).value?),
            None => spec.default.clone(),
        };

        let values: Vec<&Value> = default.iter().chain(assignments.iter().map(|one| &one.value)).collect();
        let json = Value::merge(&values).map(|value| value.to_json_as(form));
        json.transpose().map_err(|error| Error::message(error.to_string()))
    }

    /// Returns the value of the variable `host` in templates.
    pub(crate) fn template_value(&self) -> serde_json::Value {
        let mut map = serde_json::Map::new();
        let mut insert = |name: &str, value: Option<String>| {
            if let Some(value) = value {
                map.insert(name.to_owned(), value.into());
            }
        };
        insert("name", (!self.host().is_pool()).then(|| self.label().to_string()));
        insert("address", self.host().address().map(ToOwned::to_owned));
        insert("appliance", self.appliance().map(ToOwned::to_owned));
        insert("environment", self.environment().map(ToOwned::to_owned));
        insert("os", self.os().map(|os| os.id.clone()));
        insert("os_version", self.os().and_then(|os| os.version.clone()));
        insert("family", self.family().map(|family| family.to_string()));
        insert("arch", self.arch().map(ToString::to_string));
        map.into()
    }
}

impl fmt::Debug for HostView<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HostView({})", self.label())
    }
}

impl PartialEq for HostView<'_> {
    /// Returns whether both views show the same host.
    fn eq(&self, other: &Self) -> bool {
        self.label() == other.label()
    }
}

impl Eq for HostView<'_> {}

fn format_searched_scopes(precedence: Precedence) -> String {
    let scopes: Vec<String> = precedence
        .scopes()
        .iter()
        .filter(|scope| **scope != Scope::Default)
        .map(ToString::to_string)
        .collect();
    scopes.join(", ")
}
