use super::connection_settings::{InvalidConnectionSetting, check_address, check_login, check_port, parse_host_key};
use super::ignore::{IgnoreRule, ItemPattern};
use crate::model::{
    Allowance, Arch, Assignment, Assignments, AttributeSpec, AttributeValue, Code, Family, Fingerprint, HostInput,
    HostSelection, IntoValue, Key, Lint, Origin, Os, Problem, Problems, Role, RoleInstance, Value, short_type_name,
};
use crate::words::{HostName, HostPattern, Location, PatternError, Text};
use std::collections::{BTreeMap, BTreeSet};

/// The attribute values set in one scope, such as a host or an appliance. `keys` describes the attributes, and
/// `problems` has an entry for each invalid value.
#[derive(Debug, Clone, Default)]
pub(crate) struct AttributeSettings {
    pub(crate) assignments: Assignments,
    pub(crate) keys: Vec<AttributeSpec>,
    pub(crate) problems: Problems,
    pub(crate) amendments: Vec<crate::model::Amendment>,
}

impl AttributeSettings {
    pub(crate) fn set<T: AttributeValue>(&mut self, key: Key<T>, value: impl IntoValue<T>, at: Location) {
        self.assign(key, value.into_value().map(Value::new), at);
    }

    pub(crate) fn set_entry<T: AttributeValue>(
        &mut self,
        key: Key<BTreeMap<String, T>>,
        name: String,
        value: impl IntoValue<T>,
        at: Location,
    ) {
        self.assign(key, value.into_value().map(|value| Value::entry(name, value)), at);
    }

    fn add_item<T: AttributeValue>(&mut self, key: Key<Vec<T>>, item: impl IntoValue<T>, at: Location) {
        self.assign(key, item.into_value().map(Value::item), at);
    }

    fn assign<T: AttributeValue>(&mut self, key: Key<T>, value: Result<Value, String>, at: Location) {
        self.keys.push(AttributeSpec::from_key(key, at.clone()));
        match value {
            Ok(value) => self.assignments.push(Assignment {
                key: key.current_name().to_owned(),
                value,
                origin: Origin::Source(at),
            }),
            Err(reason) => self.problems.push(invalid_value_problem(key, &reason, at)),
        }
    }
}

pub(super) fn invalid_value_problem<T>(key: Key<T>, reason: &str, at: Location) -> Problem {
    let expected = short_type_name(std::any::type_name::<T>());
    let message = format!(
        "invalid value for attribute `{}` of type {expected}: {reason}",
        key.name()
    );
    Problem::new(Code::WrongType, message).at("set", at)
}

/// The variables, encrypted files and warnings of an imported inventory or table. The variables take effect only when
/// the definition calls `apply_to` on the import. A lint uses this data to report a missing call.
#[cfg(feature = "lint")]
pub(crate) struct UnappliedImport {
    /// The source location of each variable, keyed by variable name.
    pub(crate) variables: BTreeMap<String, Location>,
    pub(crate) encrypted_files: Vec<Location>,
    pub(crate) warnings: Problems,
}

/// A host: its name, declared facts, attributes and roles.
///
/// ```
/// use mesos_iac::prelude::*;
/// let host = host("zk1").addr("10.0.0.1").os(Os::debian("12"));
/// ```
#[derive(Clone)]
#[must_use = "a host has no effect until it is passed to `Cluster::new(…).hosts(…)`"]
pub struct Host {
    pub(crate) name: HostName,
    /// The groups of the inventory that has the host.
    pub(crate) group_order: Option<std::sync::Arc<crate::model::variables::GroupOrder>>,
    pub(crate) variables: Option<std::sync::Arc<crate::model::variables::HostDefinitions>>,
    /// The variables such as `ansible_user` that have an expression, and that nothing has overridden.
    pub(crate) computed_connection: Vec<(String, Location)>,
    at: Location,
    /// Maximum number of members, if this value represents a pool.
    pub(crate) pool_limit: Option<u32>,
    #[cfg(feature = "testing")]
    pub(in crate::model) fake_facts: Vec<(String, serde_json::Value)>,
    address: Option<String>,
    connect: Option<String>,
    user: Option<String>,
    port: Option<u16>,
    host_keys: Vec<Fingerprint>,
    /// Set if `launch` has started to create the machine, but has not yet replaced the machine's initial SSH host key.
    #[cfg(feature = "controller")]
    pub(crate) awaits_first_login: bool,
    #[cfg(feature = "controller")]
    pub(crate) is_launched_in_lab: bool,
    os: Option<Os>,
    family: Option<Family>,
    arch: Option<Arch>,
    appliance: Option<(String, Location)>,
    environment: Option<(String, Location)>,
    pub(crate) groups: BTreeSet<String>,
    pub(crate) roles: Vec<RoleInstance>,
    pub(crate) settings: AttributeSettings,
    pub(crate) inputs: Assignments,
    /// Data from the inventory or table that this host was imported from, as long as its variables have not been
    /// applied. Calling `apply_to` on the import resets this field to `None`.
    #[cfg(feature = "lint")]
    pub(crate) unapplied_import: Option<std::sync::Arc<UnappliedImport>>,
    allowed: Vec<Allowance>,
    pub(super) ignored: Vec<IgnoreRule>,
}

/// Declares one host.
#[track_caller]
pub fn host<D>(name: impl Text<D>) -> Hosts {
    let name = name.as_text();
    let at = Location::caller();
    match HostName::new(name) {
        Ok(name) => Hosts::new(vec![name], &at, Problems::new()),
        Err(error) => {
            let problem = Problem::new(Code::InvalidValue, error.to_string()).at("declared", at.clone());
            let is_pattern = HostPattern::new(name).is_ok_and(|pattern| pattern.expand().is_ok());
            let problem = match is_pattern {
                true => problem.hint(format!("use `hosts({name:?})` to declare the hosts of a pattern")),
                false => problem,
            };
            Hosts::new(vec![], &at, problem.into())
        }
    }
}

/// Declares all hosts of a pattern such as `backend-0-[0-4]`; see [`HostPattern`].
#[track_caller]
pub fn hosts<D>(pattern: impl Text<D>) -> Hosts {
    let pattern = pattern.as_text();
    let at = Location::caller();
    match HostPattern::new(pattern).and_then(|pattern| pattern.expand()) {
        Ok(names) => Hosts::new(names, &at, Problems::new()),
        Err(error) => Hosts::new(
            vec![],
            &at,
            Problem::new(Code::InvalidValue, error.to_string())
                .at("declared", at.clone())
                .into(),
        ),
    }
}

impl Host {
    pub(crate) fn new(name: HostName, at: Location) -> Self {
        Self {
            name,
            at,
            pool_limit: None,
            #[cfg(feature = "testing")]
            fake_facts: Vec::new(),
            address: None,
            connect: None,
            user: None,
            port: None,
            host_keys: Vec::new(),
            #[cfg(feature = "controller")]
            awaits_first_login: false,
            #[cfg(feature = "controller")]
            is_launched_in_lab: false,
            os: None,
            family: None,
            arch: None,
            appliance: None,
            environment: None,
            groups: BTreeSet::new(),
            roles: Vec::new(),
            settings: AttributeSettings::default(),
            inputs: Assignments::new(),
            #[cfg(feature = "lint")]
            unapplied_import: None,
            group_order: None,
            variables: None,
            computed_connection: Vec::new(),
            allowed: Vec::new(),
            ignored: Vec::new(),
        }
    }

    pub(crate) const fn is_pool(&self) -> bool {
        self.pool_limit.is_some()
    }

    /// Sets the host's own address: an IP address or a DNS name. Templates and other hosts use this address. The
    /// controller also connects to it, unless [`Host::connect`] is set. A run verifies that a declared IP address
    /// belongs to a network interface of the host.
    #[track_caller]
    pub fn addr(self, address: impl Into<String>) -> Self {
        self.with_address_at(address.into(), &Location::caller())
    }

    /// Sets the address that the controller connects to. Use this if the controller cannot use the host's own address,
    /// for example behind NAT. The value may be a `Host` alias from `~/.ssh/config`. `"local"` selects the machine that
    /// runs the program, without SSH.
    #[track_caller]
    pub fn connect(self, address: impl Into<String>) -> Self {
        self.with_connect_address_at(address.into(), &Location::caller())
    }

    /// Sets the login user. Defaults to the user in `~/.ssh/config`, or else to root. A user other than root needs
    /// `sudo` or `doas`.
    #[track_caller]
    pub fn user(self, user: impl Into<String>) -> Self {
        self.with_user_at(user.into(), &Location::caller())
    }

    /// Sets the port of the SSH server. Defaults to the port in `~/.ssh/config`, or else to 22.
    #[track_caller]
    pub fn port(self, port: u16) -> Self {
        self.with_port_at(port, &Location::caller())
    }

    /// Pins an SSH host key by its fingerprint, as printed by `ssh-keygen -l` (`SHA256:…`). If a host has pinned keys,
    /// the `known_hosts` files are ignored. Call this method several times to accept several keys.
    #[track_caller]
    pub fn host_key(self, fingerprint: impl Into<String>) -> Self {
        self.pin_host_key_at(&fingerprint.into(), &Location::caller())
    }

    pub(crate) fn with_address_at(mut self, address: String, at: &Location) -> Self {
        self.ok_or_record_problem(check_address(&address), at);
        self.address = Some(address);
        self
    }

    pub(crate) fn with_connect_address_at(mut self, address: String, at: &Location) -> Self {
        self.ok_or_record_problem(check_address(&address), at);
        self.stop_computing("host");
        self.connect = Some(address);
        self
    }

    pub(crate) fn with_user_at(mut self, user: String, at: &Location) -> Self {
        self.ok_or_record_problem(check_login(&user), at);
        self.stop_computing("user");
        self.user = Some(user);
        self
    }

    pub(crate) fn with_port_at(mut self, port: u16, at: &Location) -> Self {
        self.ok_or_record_problem(check_port(port), at);
        self.stop_computing("port");
        self.port = Some(port);
        self
    }

    fn pin_host_key_at(mut self, fingerprint: &str, at: &Location) -> Self {
        let pin = self.ok_or_record_problem(parse_host_key(fingerprint), at);
        self.host_keys.extend(pin);
        self
    }

    /// Returns the `Ok` value of `result`. If `result` is an error, adds it to the host's problems and returns `None`.
    fn ok_or_record_problem<T>(&mut self, result: Result<T, InvalidConnectionSetting>, at: &Location) -> Option<T> {
        result
            .map_err(|error| {
                let problem = Problem::new(Code::InvalidValue, error.message).on(&self.name);
                self.settings
                    .problems
                    .push(problem.at("set", at.clone()).hint(error.hint));
            })
            .ok()
    }

    /// Declares the operating system. A run rejects the host if its actual operating system differs.
    pub fn os(mut self, os: Os) -> Self {
        self.family = os.family();
        self.os = Some(os);
        self
    }

    /// Declares the operating system together with its family, for a distribution that [`Os::family`] does not know. A
    /// run rejects the host if its actual operating system differs.
    #[track_caller]
    pub fn os_like(self, os: Os, family: Family) -> Self {
        self.with_os_and_family_at(os, family, &Location::caller())
    }

    fn with_os_and_family_at(mut self, os: Os, family: Family, at: &Location) -> Self {
        if let Some(known) = os.family().filter(|known| *known != family) {
            let message = format!("invalid family {family} of the operating system {os}: expected {known}");
            let problem = Problem::new(Code::InvalidValue, message).on(&self.name);
            let hint = "use `.os(…)` instead of `.os_like(…)`";
            self.settings.problems.push(problem.at("set", at.clone()).hint(hint));
        }
        self.family = Some(family);
        self.os = Some(os);
        self
    }

    /// Declares the architecture. A run rejects the host if its actual architecture differs.
    pub fn arch(mut self, arch: Arch) -> Self {
        self.arch = Some(arch);
        self
    }

    /// Assigns an appliance, which is a named type of host. The host gets the roles and attributes of the appliance.
    #[track_caller]
    pub fn appliance(self, name: impl Into<String>) -> Self {
        self.with_appliance_at(name.into(), &Location::caller())
    }

    pub(crate) fn with_appliance_at(mut self, name: String, at: &Location) -> Self {
        self.appliance = Some((name, at.clone()));
        self
    }

    /// Assigns an environment. The host gets the attributes of the environment.
    #[track_caller]
    pub fn environment(mut self, name: impl Into<String>) -> Self {
        self.environment = Some((name.into(), Location::caller()));
        self
    }

    /// Adds the host to a group, which `group=NAME` selects. A host can be in many groups.
    #[track_caller]
    pub fn in_group(self, name: impl Into<String>) -> Self {
        self.in_group_at(name.into(), &Location::caller())
    }

    fn in_group_at(mut self, name: String, at: &Location) -> Self {
        if HostName::new(&name).is_err() {
            let message = format!("invalid group name {name:?}: expected letters, digits, `-`, `_` and `.`");
            self.settings
                .problems
                .push(Problem::new(Code::InvalidValue, message).at("assigned", at.clone()));
        }
        self.groups.insert(name);
        self
    }

    /// Assigns a role.
    #[track_caller]
    pub fn role(mut self, role: impl Role) -> Self {
        self.roles.push(RoleInstance::assigned_at(role, Location::caller()));
        self
    }

    /// Sets an attribute for this host.
    #[track_caller]
    pub fn set<T: AttributeValue>(mut self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        self.settings.set(key, value, Location::caller());
        self
    }

    /// Disables a lint on this host, with a reason; see [`ClusterBuilder::allow`](crate::model::ClusterBuilder::allow).
    #[track_caller]
    pub fn allow(mut self, lint: &'static Lint, reason: impl Into<String>) -> Self {
        self.allowed.push(Allowance::new(lint, None, reason));
        self
    }

    /// Keeps [items](crate::unmanaged) of this host out of the report of `unmanaged`.
    pub fn ignore(mut self, items: ItemPattern, reason: impl Into<String>) -> Self {
        self.ignored.push(items.because(reason));
        self
    }

    /// Returns the lints that `.allow(…)` disables on this host.
    #[must_use]
    pub fn allowed(&self) -> &[Allowance] {
        &self.allowed
    }

    /// Returns the name of the host.
    #[must_use]
    pub const fn name(&self) -> &HostName {
        &self.name
    }

    /// Returns the source location of the host's declaration.
    #[must_use]
    pub const fn declared_at(&self) -> &Location {
        &self.at
    }

    /// Returns the host's own address, if declared.
    #[must_use]
    pub fn address(&self) -> Option<&str> {
        self.address.as_deref()
    }

    /// Returns the address that the controller connects to. Prefers `.connect(…)`, then `.addr(…)`, then the host name.
    #[must_use]
    pub fn reached_at(&self) -> &str {
        self.connect
            .as_deref()
            .or(self.address.as_deref())
            .unwrap_or(self.name.as_str())
    }

    /// Returns whether the host is the machine that runs the program. This is true only with `.connect("local")`. A
    /// host name or `.addr(…)` of `local` does not count.
    #[must_use]
    pub fn is_local(&self) -> bool {
        self.connect.as_deref() == Some("local")
    }

    /// Returns the login user, if declared.
    #[must_use]
    pub fn login(&self) -> Option<&str> {
        self.user.as_deref()
    }

    /// Returns the port of the SSH server, if declared.
    #[must_use]
    pub const fn ssh_port(&self) -> Option<u16> {
        self.port
    }

    /// Returns the fingerprints of the pinned SSH host keys.
    #[must_use]
    pub fn pinned_keys(&self) -> &[Fingerprint] {
        &self.host_keys
    }

    /// Returns the declared operating system.
    #[must_use]
    pub const fn declared_os(&self) -> Option<&Os> {
        self.os.as_ref()
    }

    /// Returns the family of the declared operating system, if it is known.
    #[must_use]
    pub const fn declared_family(&self) -> Option<Family> {
        self.family
    }

    /// Returns the declared architecture.
    #[must_use]
    pub const fn declared_arch(&self) -> Option<&Arch> {
        self.arch.as_ref()
    }

    /// Returns the name of the appliance, if one is assigned.
    #[must_use]
    pub fn appliance_name(&self) -> Option<&str> {
        self.appliance.as_ref().map(|(name, _)| name.as_str())
    }

    /// Returns the name of the environment, if one is assigned.
    #[must_use]
    pub fn environment_name(&self) -> Option<&str> {
        self.environment.as_ref().map(|(name, _)| name.as_str())
    }

    /// Returns the names of the host's groups, sorted.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(String::as_str)
    }

    /// Overrides the host's addresses, login user and port with the values set in `input`. The caller must validate
    /// `input` first.
    pub(crate) fn override_connection(&mut self, input: &HostInput) {
        for (value, input_value) in [
            (&mut self.address, &input.address),
            (&mut self.connect, &input.connect),
            (&mut self.user, &input.user),
        ] {
            if input_value.is_some() {
                value.clone_from(input_value);
            }
        }
        self.port = input.port.or(self.port);

        for (part, is_set) in [
            ("host", input.connect.is_some()),
            ("user", input.user.is_some()),
            ("port", input.port.is_some()),
        ] {
            if is_set {
                self.stop_computing(part);
            }
        }
    }

    fn stop_computing(&mut self, part: &str) {
        self.computed_connection.retain(|(name, _)| !name.ends_with(part));
    }

    /// Sets a part of the connection to the result of a variable such as `ansible_user`.
    pub(crate) fn set_computed_connection(&mut self, variable: &str, text: String) -> Result<(), String> {
        let result = match variable.rsplit('_').next() {
            Some("user") => check_login(&text).map(|()| self.user = Some(text)),
            Some("port") => {
                let port = text
                    .parse()
                    .map_err(|_| format!("invalid port {text:?}: expected 1-65535"))?;
                check_port(port).map(|()| self.port = Some(port))
            }
            // In a definition, this word means the machine of the program.
            _ if text == "local" => {
                return Err("invalid address \"local\": expected an IP address or a full DNS name".to_owned());
            }
            _ => check_address(&text).map(|()| self.connect = Some(text)),
        };
        result.map_err(|error| error.message)
    }

    /// Makes connections to this host go to a substitute at `address`, such as a lab container. Drops the pinned SSH
    /// host keys, which belong to the real machine. If the host declares no address of its own, `address` is used for
    /// that too.
    #[cfg(feature = "controller")]
    pub(crate) fn redirect_connections(&mut self, address: std::net::IpAddr) {
        self.address.get_or_insert_with(|| address.to_string());
        self.connect = Some(address.to_string());
        self.host_keys.clear();
    }

    /// Sets the host's own address to an imported value, without changing the address that the controller connects to.
    /// Returns an error message if the address is invalid.
    #[cfg(feature = "controller")]
    pub(crate) fn set_imported_address(&mut self, address: String) -> Result<(), String> {
        check_address(&address).map_err(|error| error.message)?;
        // Save the current SSH destination in `connect`. Otherwise SSH would use `address`, which is about to change.
        // But do not save a destination named `local`, because in `connect` that word means the controller's own
        // machine.
        if self.reached_at() != "local" {
            self.connect = Some(self.reached_at().to_owned());
        }
        self.address = Some(address);
        Ok(())
    }

    /// Fills in the addresses, login user and SSH host key that `launch` recorded for the host's machine. Does not
    /// override values that are already set.
    #[cfg(feature = "controller")]
    pub(crate) fn set_connection_from_launch(
        &mut self,
        address: Option<String>,
        connect: Option<String>,
        user: String,
        key: Option<Fingerprint>,
    ) {
        self.address = self.address.take().or(address);
        self.connect = self.connect.take().or(connect);
        self.user.get_or_insert(user);
        self.awaits_first_login = key.is_none();
        if self.host_keys.is_empty() {
            self.host_keys.extend(key);
        }
    }

    pub(crate) const fn assigned_appliance(&self) -> Option<&(String, Location)> {
        self.appliance.as_ref()
    }

    pub(crate) const fn assigned_environment(&self) -> Option<&(String, Location)> {
        self.environment.as_ref()
    }
}

/// A group of hosts that are declared together. Each method applies to all of them.
#[derive(Clone)]
#[must_use = "hosts have no effect until they are passed to `Cluster::new(…).hosts(…)`"]
pub struct Hosts {
    pub(crate) hosts: Vec<Host>,
    pub(crate) problems: Problems,
}

impl Hosts {
    fn new(names: Vec<HostName>, at: &Location, problems: Problems) -> Self {
        Self {
            hosts: names.into_iter().map(|name| Host::new(name, at.clone())).collect(),
            problems,
        }
    }

    /// Adds other hosts to the group.
    pub fn and(mut self, others: impl Into<Self>) -> Self {
        let others = others.into();
        self.hosts.extend(others.hosts);
        self.problems.extend(others.problems);
        self
    }

    /// Replaces each host with the result of `change`, which receives the host's zero-based index and the host.
    pub fn each(mut self, mut change: impl FnMut(usize, Host) -> Host) -> Self {
        self.hosts = self
            .hosts
            .into_iter()
            .enumerate()
            .map(|(n, host)| change(n, host))
            .collect();
        self
    }

    /// Sets the address of a single host; see [`Host::addr`]. For several hosts use [`Hosts::addrs`].
    #[track_caller]
    pub fn addr(self, address: impl Into<String>) -> Self {
        let address = address.into();
        self.addrs([address])
    }

    /// Sets the address of each host. The addresses are assigned in the order in which the hosts were declared.
    #[track_caller]
    pub fn addrs<A: Into<String>>(mut self, addresses: impl IntoIterator<Item = A>) -> Self {
        let at = Location::caller();
        let addresses: Vec<String> = addresses.into_iter().map(Into::into).collect();
        if addresses.len() != self.hosts.len() && self.problems.is_empty() {
            let message = format!(
                "expected {} addresses, one for each host, but got {}",
                self.hosts.len(),
                addresses.len()
            );
            self.problems.push(
                Problem::new(Code::InvalidValue, message)
                    .at("set", at)
                    .hint("set one address for each host"),
            );
            return self;
        }
        let mut addresses = addresses.into_iter();
        self.each(|_, host| match addresses.next() {
            Some(address) => host.with_address_at(address, &at),
            None => host,
        })
    }

    /// Sets the address that the controller connects to; see [`Host::connect`]. If several hosts share the address,
    /// each needs a different SSH port.
    #[track_caller]
    pub fn connect(self, address: impl Into<String>) -> Self {
        let (address, at) = (address.into(), Location::caller());
        self.each(|_, host| host.with_connect_address_at(address.clone(), &at))
    }

    /// Sets the login user of each host; see [`Host::user`].
    #[track_caller]
    pub fn user(self, user: impl Into<String>) -> Self {
        let (user, at) = (user.into(), Location::caller());
        self.each(|_, host| host.with_user_at(user.clone(), &at))
    }

    /// Sets the SSH port of each host; see [`Host::port`].
    #[track_caller]
    pub fn port(self, port: u16) -> Self {
        let at = Location::caller();
        self.each(|_, host| host.with_port_at(port, &at))
    }

    /// Pins an SSH host key for each host; see [`Host::host_key`].
    #[track_caller]
    pub fn host_key(self, fingerprint: impl Into<String>) -> Self {
        let (fingerprint, at) = (fingerprint.into(), Location::caller());
        self.each(|_, host| host.pin_host_key_at(&fingerprint, &at))
    }

    /// Declares the operating system of each host; see [`Host::os`].
    pub fn os(self, os: Os) -> Self {
        self.each(|_, host| host.os(os.clone()))
    }

    /// Declares the operating system and distribution family of each host; see [`Host::os_like`].
    #[track_caller]
    pub fn os_like(self, os: Os, family: Family) -> Self {
        let at = Location::caller();
        self.each(|_, host| host.with_os_and_family_at(os.clone(), family, &at))
    }

    /// Declares the architecture of each host; see [`Host::arch`].
    pub fn arch(self, arch: Arch) -> Self {
        self.each(|_, host| host.arch(arch.clone()))
    }

    /// Assigns an appliance to each host; see [`Host::appliance`].
    #[track_caller]
    pub fn appliance(mut self, name: impl Into<String>) -> Self {
        let given = (name.into(), Location::caller());
        for host in &mut self.hosts {
            host.appliance = Some(given.clone());
        }
        self
    }

    /// Assigns an environment to each host; see [`Host::environment`].
    #[track_caller]
    pub fn environment(mut self, name: impl Into<String>) -> Self {
        let given = (name.into(), Location::caller());
        for host in &mut self.hosts {
            host.environment = Some(given.clone());
        }
        self
    }

    /// Adds each host to a group; see [`Host::in_group`].
    #[track_caller]
    pub fn in_group(self, name: impl Into<String>) -> Self {
        let (name, at) = (name.into(), Location::caller());
        self.each(|_, host| host.in_group_at(name.clone(), &at))
    }

    /// Assigns a role to each host; see [`Host::role`].
    #[track_caller]
    pub fn role(mut self, role: impl Role) -> Self {
        let instance = RoleInstance::assigned_at(role, Location::caller());
        for host in &mut self.hosts {
            host.roles.push(instance.clone());
        }
        self
    }

    /// Sets an attribute to a different value for each host. The values are assigned in the order in which the hosts
    /// were declared.
    #[track_caller]
    pub fn set_each<T: AttributeValue, V: IntoValue<T>>(
        mut self,
        key: Key<T>,
        values: impl IntoIterator<Item = V>,
    ) -> Self {
        let at = Location::caller();
        let values: Vec<V> = values.into_iter().collect();
        if values.len() != self.hosts.len() && self.problems.is_empty() {
            let message = format!(
                "expected {} values, one for each host, but got {}",
                self.hosts.len(),
                values.len()
            );
            self.problems.push(
                Problem::new(Code::InvalidValue, message)
                    .at("set", at)
                    .hint("set one value for each host"),
            );
            return self;
        }
        for (host, value) in self.hosts.iter_mut().zip(values) {
            host.settings.set(key, value, at.clone());
        }
        self
    }

    /// Keeps items of each host out of the report of `unmanaged`; see [`Host::ignore`].
    pub fn ignore(mut self, items: ItemPattern, reason: impl Into<String>) -> Self {
        let rule = items.because(reason);
        for host in &mut self.hosts {
            host.ignored.push(rule.clone());
        }
        self
    }

    /// Disables a lint on each host; see [`Host::allow`].
    #[track_caller]
    pub fn allow(mut self, lint: &'static Lint, reason: impl Into<String>) -> Self {
        let allowance = Allowance::new(lint, None, reason);
        for host in &mut self.hosts {
            host.allowed.push(allowance.clone());
        }
        self
    }

    /// Sets an attribute to the same value for each host; see [`Host::set`].
    #[track_caller]
    pub fn set<T: AttributeValue>(self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        let mut settings = AttributeSettings::default();
        settings.set(key, value, Location::caller());
        self.with_settings(settings)
    }

    /// Sets one entry of a map for each host; see [`Host::set_entry`].
    #[track_caller]
    pub fn set_entry<T: AttributeValue>(
        self,
        key: Key<BTreeMap<String, T>>,
        name: impl Into<String>,
        value: impl IntoValue<T>,
    ) -> Self {
        let mut settings = AttributeSettings::default();
        settings.set_entry(key, name.into(), value, Location::caller());
        self.with_settings(settings)
    }

    /// Appends an item to a list for each host; see [`Host::add_item`].
    #[track_caller]
    pub fn add_item<T: AttributeValue>(self, key: Key<Vec<T>>, item: impl IntoValue<T>) -> Self {
        let mut settings = AttributeSettings::default();
        settings.add_item(key, item, Location::caller());
        self.with_settings(settings)
    }

    fn with_settings(mut self, mut settings: AttributeSettings) -> Self {
        self.problems.extend(std::mem::take(&mut settings.problems));
        for host in &mut self.hosts {
            host.settings.assignments.append(&settings.assignments);
            host.settings.keys.extend(settings.keys.iter().cloned());
        }
        self
    }
}

macro_rules! set_entry_method {
    ($($type:ty),+) => { $(
        impl $type {
            /// Sets one entry of an attribute that is a map. The other entries come from broader scopes, or from the
            /// default. In contrast, `.set(…)` replaces the whole map.
            #[track_caller]
            pub fn set_entry<T: AttributeValue>(
                mut self,
                key: Key<BTreeMap<String, T>>,
                name: impl Into<String>,
                value: impl IntoValue<T>,
            ) -> Self {
                self.settings.set_entry(key, name.into(), value, Location::caller());
                self
            }

            /// Appends an item to an attribute that is a list, unless the list has it. The other items come from broader
            /// scopes, or from the default.
            #[track_caller]
            pub fn add_item<T: AttributeValue>(mut self, key: Key<Vec<T>>, item: impl IntoValue<T>) -> Self {
                self.settings.add_item(key, item, Location::caller());
                self
            }
        }
    )+ };
}

set_entry_method!(
    Host,
    crate::model::Appliance,
    crate::model::AttributeGroup,
    crate::model::ClusterBuilder
);

/// A host pattern argument: text in the syntax of [`HostPattern::new`], or the result of [`fnmatch`].
pub trait IntoHostPattern {
    /// Converts the argument to a [`HostPattern`].
    ///
    /// # Errors
    /// The pattern is invalid.
    fn into_host_pattern(self) -> Result<HostPattern, PatternError>;

    #[doc(hidden)]
    fn into_host_selection(self) -> Result<HostSelection, String>
    where
        Self: Sized,
    {
        self.into_host_pattern()
            .map(Into::into)
            .map_err(|error| error.to_string())
    }
}

impl IntoHostPattern for &str {
    fn into_host_pattern(self) -> Result<HostPattern, PatternError> {
        HostPattern::new(self)
    }

    fn into_host_selection(self) -> Result<HostSelection, String> {
        HostSelection::parse(self)
    }
}

macro_rules! pattern_from_string {
    ($($type:ty),*) => {$(
        impl IntoHostPattern for $type {
            fn into_host_pattern(self) -> Result<HostPattern, PatternError> {
                self.as_str().into_host_pattern()
            }

            fn into_host_selection(self) -> Result<HostSelection, String> {
                self.as_str().into_host_selection()
            }
        }
    )*};
}
pattern_from_string!(String, &String);

impl IntoHostPattern for HostPattern {
    fn into_host_pattern(self) -> Result<HostPattern, PatternError> {
        Ok(self)
    }
}

impl IntoHostPattern for Result<HostPattern, PatternError> {
    fn into_host_pattern(self) -> Result<HostPattern, PatternError> {
        self
    }
}

/// Parses a shell-style host pattern, the syntax that the provisioning tool Stacki uses. Brackets match a single
/// character, as in `web-[abc]`. See [`HostPattern::fnmatch`].
///
/// # Errors
/// The pattern is invalid. The `Result` can be passed directly to `hosts_matching`, which reports the error with its
/// source location.
pub fn fnmatch(pattern: &str) -> Result<HostPattern, PatternError> {
    HostPattern::fnmatch(pattern)
}
