use super::host::{AttributeSettings, Host, Hosts, IntoHostPattern};
use super::ignore::{IgnoreRule, ItemPattern};
use super::pool::Pool;
use super::selection::{HostSelection, SelectionError};
use super::windows::DeclaredWindow;
use crate::collect::CollectTree as _;
use crate::model::{
    Allowance, Appliance, Assignment, AttributeGroup, AttributeSpec, AttributeValue, Code, FactsFile, IntoValue,
    Inventory, Key, Lint, Precedence, Problem, Problems, Result, Role, RoleInstance, Scope, Workload, nearest,
    registry,
};
use crate::words::{HostName, HostPattern, Location};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A cluster definition: attributes, appliances, hosts and roles. It is plain data, and creating it does no I/O.
#[derive(Clone)]
pub struct Cluster {
    name: String,
    precedence: Precedence,
    roles: Vec<RoleInstance>,
    settings: AttributeSettings,
    appliances: BTreeMap<String, Appliance>,
    pub(super) environments: BTreeMap<String, AttributeGroup>,
    systems: BTreeMap<String, AttributeGroup>,
    /// The named hosts, followed by the pools.
    pub(crate) hosts: Vec<Host>,
    /// Number of the first items of `hosts` that count as hosts.
    host_count: usize,
    pub(crate) keys: BTreeMap<String, AttributeSpec>,
    pub(in crate::model) inputs: crate::model::Assignments,
    pub(crate) import_warnings: Problems,
    /// The former names of attributes that inputs and imports use, each with the place of its first use.
    pub(crate) former_names: BTreeMap<String, String>,
    /// The place of each selection that comes before some of its hosts, with these hosts.
    pub(crate) missed_hosts: Vec<(Location, Vec<HostName>)>,
    pub(crate) facts: FactsFile,
    pub(crate) inventory: Inventory,
    allowed: Vec<Allowance>,
    pub(super) ignored: Vec<IgnoreRule>,
    pub(super) reports_unmanaged: bool,
    pub(crate) windows: Vec<DeclaredWindow>,
    workloads: Vec<Box<dyn Workload>>,
    #[cfg(feature = "controller")]
    extensions: Vec<Extension>,
}

/// A type-erased part of the definition, such as a machine provider. The concrete type is hidden because `model` must
/// not import the module that defines it.
#[cfg(feature = "controller")]
type Extension = std::sync::Arc<dyn std::any::Any + Send + Sync>;

/// A builder of a [`Cluster`]. Its methods record invalid input instead of failing, and [`ClusterBuilder::build`]
/// returns all these problems together.
#[derive(Clone)]
#[must_use = "call `.build()` to get the cluster"]
pub struct ClusterBuilder {
    name: String,
    at: Location,
    precedence: Precedence,
    roles: Vec<RoleInstance>,
    pub(in crate::model) settings: AttributeSettings,
    appliances: Vec<Appliance>,
    environments: Vec<AttributeGroup>,
    systems: Vec<AttributeGroup>,
    hosts: Vec<Host>,
    pools: Vec<Host>,
    selections: Vec<UsedSelection>,
    allowed: Vec<Allowance>,
    pub(super) ignored: Vec<IgnoreRule>,
    pub(super) reports_unmanaged: bool,
    pub(crate) windows: Vec<DeclaredWindow>,
    workloads: Vec<Box<dyn Workload>>,
    #[cfg(feature = "controller")]
    extensions: Vec<Extension>,
    pub(super) problems: Problems,
    pub(crate) facts: FactsFile,
}

/// A call of `hosts_matching` or `hosts_in`.
#[derive(Clone)]
struct UsedSelection {
    hosts: Selected,
    /// Number of hosts that were declared before the call.
    declared: usize,
    at: Location,
}

#[derive(Clone)]
enum Selected {
    Matching(HostSelection),
    Named(BTreeSet<HostName>),
}

/// The part of a cluster that an imported attribute value belongs to.
#[cfg(feature = "controller")]
#[derive(Clone, Copy)]
pub(crate) enum ImportTarget<'a> {
    Cluster,
    Appliance(&'a str),
    Environment(&'a str),
    Host(usize),
}

impl Cluster {
    /// Starts the definition of a cluster.
    #[expect(
        clippy::new_ret_no_self,
        reason = "a definition reads best as `Cluster::new(…)…build()`"
    )]
    #[track_caller]
    pub fn new(name: impl Into<String>) -> ClusterBuilder {
        ClusterBuilder {
            name: name.into(),
            at: Location::caller(),
            precedence: Precedence::default(),
            roles: Vec::new(),
            settings: AttributeSettings::default(),
            appliances: Vec::new(),
            environments: Vec::new(),
            selections: Vec::new(),
            systems: Vec::new(),
            hosts: Vec::new(),
            pools: Vec::new(),
            allowed: Vec::new(),
            ignored: Vec::new(),
            reports_unmanaged: false,
            windows: Vec::new(),
            workloads: Vec::new(),
            #[cfg(feature = "controller")]
            extensions: Vec::new(),
            problems: Problems::new(),
            facts: FactsFile::default(),
        }
    }

    /// Returns the name of the cluster.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the order in which attribute scopes, such as appliance and host, override each other.
    #[must_use]
    pub const fn precedence(&self) -> Precedence {
        self.precedence
    }

    /// Returns the hosts in order of declaration. Pools are not among them.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts[..self.host_count]
    }

    pub(crate) fn pools(&self) -> &[Host] {
        &self.hosts[self.hosts.partition_point(|host| !host.is_pool())..]
    }

    /// Returns the named hosts, followed by the pools. The index of a `HostView` refers to this list.
    pub(crate) fn hosts_and_pools(&self) -> &[Host] {
        &self.hosts
    }

    /// Lists each pool as one host. The result must be neither compiled nor used for connections.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn with_pools_as_hosts(mut self) -> Self {
        self.host_count = self.hosts.len();
        self
    }

    #[cfg(feature = "controller")]
    pub(crate) fn hosts_mut(&mut self) -> &mut [Host] {
        self.inventory = Inventory::default();
        &mut self.hosts[..self.host_count]
    }

    /// Returns the names of the appliances (the named types of hosts), sorted.
    pub fn appliances(&self) -> impl Iterator<Item = &str> {
        self.appliances.keys().map(String::as_str)
    }

    /// Returns the names of the environments that have attributes.
    pub(super) fn environments(&self) -> impl Iterator<Item = &str> {
        self.environments.keys().map(String::as_str)
    }

    /// Returns the values that any scope sets, in no particular order.
    #[cfg(feature = "lint")]
    pub(crate) fn all_assignments(&self) -> impl Iterator<Item = &Assignment> {
        let global = self.settings.assignments.iter().chain(self.inputs.iter());
        global.chain(self.narrow_assignments())
    }

    /// Returns the values that are set for only some hosts, in no particular order.
    pub(in crate::model) fn narrow_assignments(&self) -> impl Iterator<Item = &Assignment> {
        let groups = self.environments.values().chain(self.systems.values());
        let settings = (self.appliances.values().map(|appliance| &appliance.settings))
            .chain(groups.map(|group| &group.settings))
            .chain(self.hosts.iter().map(|host| &host.settings));
        settings
            .map(|settings| &settings.assignments)
            .chain(self.hosts.iter().map(|host| &host.inputs))
            .flat_map(crate::model::Assignments::iter)
    }

    /// Returns all known attributes by name. These are the attributes that any crate in the program declares, plus
    /// those that the definition sets.
    #[must_use]
    pub const fn attributes(&self) -> &BTreeMap<String, AttributeSpec> {
        &self.keys
    }

    /// Returns whether an attribute is set in any scope.
    #[must_use]
    pub fn sets(&self, key: &str) -> bool {
        self.settings.assignments.of(key).next().is_some()
            || (0..self.hosts.len()).any(|host| !self.assignments(host, key).is_empty())
    }

    /// Returns the lints that `.allow(…)` disables on all hosts.
    #[must_use]
    pub fn allowed(&self) -> &[Allowance] {
        &self.allowed
    }

    /// Returns the apps and jobs of the cluster in order of declaration.
    pub fn workloads(&self) -> impl Iterator<Item = &dyn Workload> {
        self.workloads.iter().map(|workload| &**workload)
    }

    /// Returns the extensions of type `T`, such as providers of machines, in order of declaration.
    #[cfg(feature = "controller")]
    pub(crate) fn extensions<T: 'static>(&self) -> impl Iterator<Item = &T> {
        self.extensions.iter().filter_map(|extension| extension.downcast_ref())
    }

    /// Returns all roles of a host, whether they are assigned to the whole cluster, to the host's appliance, to its
    /// system, to its environment or to the host.
    pub(crate) fn assigned_roles(&self, host: usize) -> impl Iterator<Item = &RoleInstance> {
        let host = &self.hosts[host];
        let appliance = host.appliance_name().and_then(|name| self.appliances.get(name));
        let appliance_roles = appliance.map_or(&[][..], |appliance| &appliance.roles);
        let system = host.declared_os().and_then(|os| self.systems.get(&os.id));
        let environment = host.environment_name().and_then(|name| self.environments.get(name));
        let group_roles = system.into_iter().chain(environment).flat_map(|group| &group.roles);
        self.roles
            .iter()
            .chain(appliance_roles)
            .chain(group_roles)
            .chain(&host.roles)
    }

    /// Returns the amendments that cover a host, in the order of precedence, each with the name of its scope.
    pub(in crate::model) fn amendments(&self, host: usize) -> Vec<(String, &crate::model::Amendment)> {
        fn of_group<'g>(label: &str, group: &'g AttributeGroup) -> (String, &'g AttributeSettings) {
            (format!("{label} {}", group.name), &group.settings)
        }
        let host = &self.hosts[host];
        let settings = |scope| match scope {
            Scope::Global => Some(("the cluster".to_owned(), &self.settings)),
            Scope::Appliance => {
                let appliance = self.appliances.get(host.appliance_name()?)?;
                Some((format!("appliance {}", appliance.name), &appliance.settings))
            }
            Scope::Os => Some(of_group("os", self.systems.get(&host.declared_os()?.id)?)),
            Scope::Environment => Some(of_group(
                "environment",
                self.environments.get(host.environment_name()?)?,
            )),
            Scope::Host => Some(("the host".to_owned(), &host.settings)),
            Scope::Default | Scope::Input | Scope::HostInput => None,
        };
        let scopes = self.precedence.scopes().into_iter().filter_map(settings);
        scopes
            .flat_map(|(name, settings)| settings.amendments.iter().map(move |one| (name.clone(), one)))
            .collect()
    }

    /// Returns all values that are set for an attribute of a host. The last one takes effect. If `set_entry` set
    /// it, it has only one entry, which is added to the earlier values.
    #[must_use]
    pub fn assignments(&self, host: usize, key: &str) -> Vec<(Scope, &Assignment)> {
        let mut values = Vec::new();
        self.visit_assignments(host, &mut |scope, assignment| {
            if assignment.key == key {
                values.push((scope, assignment));
            }
        });
        values
    }

    /// Passes the values of all attributes of a host to `visit`, in the order of precedence.
    pub(crate) fn visit_assignments<'c>(&'c self, host: usize, visit: &mut dyn FnMut(Scope, &'c Assignment)) {
        let Some(host) = self.hosts.get(host) else { return };
        for scope in self.precedence.scopes() {
            let assignments = match scope {
                Scope::Default => None,
                Scope::Global => Some(&self.settings.assignments),
                Scope::Appliance => host
                    .appliance_name()
                    .and_then(|name| self.appliances.get(name))
                    .map(|appliance| &appliance.settings.assignments),
                Scope::Os => host
                    .declared_os()
                    .and_then(|os| self.systems.get(&os.id))
                    .map(|group| &group.settings.assignments),
                Scope::Environment => host
                    .environment_name()
                    .and_then(|name| self.environments.get(name))
                    .map(|group| &group.settings.assignments),
                Scope::Host => Some(&host.settings.assignments),
                Scope::Input => Some(&self.inputs),
                Scope::HostInput => Some(&host.inputs),
            };
            if let Some(assignments) = assignments {
                assignments.iter().for_each(|assignment| visit(scope, assignment));
            }
        }
    }

    /// Returns the appliances, environments and operating systems that set a value.
    #[cfg(feature = "lint")]
    pub(crate) fn groups_with_values(&self) -> impl Iterator<Item = (Scope, &str, &Location)> {
        let appliances = self
            .appliances
            .values()
            .map(|it| (Scope::Appliance, &it.name, &it.at, &it.settings));
        let groups = [(Scope::Environment, &self.environments), (Scope::Os, &self.systems)].into_iter();
        let groups =
            groups.flat_map(|(scope, all)| all.values().map(move |it| (scope, &it.name, &it.at, &it.settings)));

        let is_written = |one: &Assignment| matches!(one.origin, crate::model::Origin::Source(_));
        appliances
            .chain(groups)
            .filter(move |(.., settings)| {
                settings.assignments.iter().any(is_written) || !settings.amendments.is_empty()
            })
            .map(|(scope, name, at, _)| (scope, name.as_str(), at))
    }

    /// Remembers a name in an input or an import, if it is the former name of an attribute.
    pub(crate) fn note_name(&mut self, name: &str, place: &dyn fmt::Display) {
        if registry::current_name(name) != name {
            self.former_names
                .entry(name.to_owned())
                .or_insert_with(|| place.to_string());
        }
    }

    /// Returns the warnings about imported files. The lint `suspicious-import` reports these warnings.
    #[must_use]
    pub const fn import_warnings(&self) -> &Problems {
        &self.import_warnings
    }

    /// Adds imported attribute values to `owner`. If `owner` is an environment that does not exist yet, creates it with
    /// `at` as its source location.
    #[cfg(feature = "controller")]
    pub(crate) fn import_assignments(&mut self, owner: ImportTarget<'_>, assignments: Vec<Assignment>, at: &Location) {
        self.inventory = Inventory::default();
        let settings = match owner {
            ImportTarget::Cluster => Some(&mut self.settings),
            ImportTarget::Appliance(name) => self.appliances.get_mut(name).map(|appliance| &mut appliance.settings),
            ImportTarget::Environment(name) => {
                let empty = AttributeGroup {
                    at: at.clone(),
                    ..crate::model::attributes_of(name)
                };
                Some(&mut self.environments.entry(name.to_owned()).or_insert(empty).settings)
            }
            ImportTarget::Host(index) => self.hosts.get_mut(index).map(|host| &mut host.settings),
        };
        if let Some(settings) = settings {
            settings.assignments.insert_imported(assignments);
        }
    }

    /// Returns the index of a host in [`Cluster::hosts`].
    #[must_use]
    pub fn host_index(&self, name: &str) -> Option<usize> {
        self.hosts().iter().position(|host| host.name().as_str() == name)
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.hosts.iter().map(Host::name).collect();
        f.debug_struct("Cluster")
            .field("name", &self.name)
            .field("hosts", &names)
            .finish_non_exhaustive()
    }
}

/// Returns the error for a pattern that matches none of `hosts`. The message starts with `origin`, which tells where
/// the pattern was read, such as `lab.toml:3: `. `origin` is empty for a pattern in Rust code.
pub(super) fn no_matching_host_problem<'a>(
    pattern: &HostPattern,
    origin: &str,
    hosts: impl Iterator<Item = &'a HostName>,
) -> Problem {
    let hosts: Vec<&HostName> = hosts.collect();
    let names: Vec<&str> = hosts.iter().map(|host| host.as_str()).collect();
    let known = match names.as_slice() {
        [] => "declare hosts with `.hosts(…)` first".to_owned(),
        names if names.len() <= 8 => format!("declared hosts: {}", names.join(", ")),
        names => format!(
            "declared hosts: {} … {} ({} in total)",
            names[0],
            names[names.len() - 1],
            names.len()
        ),
    };
    let problem = Problem::new(Code::NoHostMatches, format!("{origin}`{pattern}` matches no host")).hint(known);
    match pattern.meant_as_classes(hosts) {
        Some(suggestion) => problem.hint(suggestion),
        None => problem,
    }
}

impl ClusterBuilder {
    /// Sets an attribute for the whole cluster.
    #[track_caller]
    pub fn set<T: AttributeValue>(mut self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        self.settings.set(key, value, Location::caller());
        self
    }

    /// Registers a handwritten attribute key so that `--set` accepts it. Does not set a value. Keys from
    /// `#[derive(Attributes)]` are registered automatically.
    #[track_caller]
    pub fn attribute<T: AttributeValue>(mut self, key: Key<T>) -> Self {
        self.settings
            .keys
            .push(AttributeSpec::from_key(key, Location::caller()));
        self
    }

    /// Sets the order in which attribute scopes, such as appliance and host, override each other.
    pub const fn precedence(mut self, precedence: Precedence) -> Self {
        self.precedence = precedence;
        self
    }

    /// Sets the file that `facts --save` writes and [`HostView::facts`](crate::HostView::facts) reads. The default is
    /// `facts.json` in the working directory.
    pub fn facts_file(mut self, path: impl Into<std::path::PathBuf>) -> Self {
        self.facts = FactsFile::new(path.into());
        self
    }

    /// Assigns a role to all hosts.
    #[track_caller]
    pub fn role(mut self, role: impl Role) -> Self {
        self.roles.push(RoleInstance::assigned_at(role, Location::caller()));
        self
    }

    /// Disables a lint on all hosts, and records the reason. If the lint would have found nothing, the `check` command
    /// reports this call as unnecessary.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # use mesos_iac::lint;
    /// # fn cluster() -> Result<Cluster> {
    /// Cluster::new("lab")
    ///     .allow(&lint::CRLF_LINES, "the vendor's parser requires them")
    /// #   .hosts(host("a")).build()
    /// # }
    /// ```
    #[track_caller]
    pub fn allow(mut self, lint: &'static Lint, reason: impl Into<String>) -> Self {
        self.allowed.push(Allowance::new(lint, None, reason));
        self
    }

    /// Disables a lint for one resource, such as `file[/etc/motd]`, on all hosts; see [`allow`](Self::allow).
    #[track_caller]
    pub fn allow_for(mut self, lint: &'static Lint, resource: impl Into<String>, reason: impl Into<String>) -> Self {
        self.allowed.push(Allowance::new(lint, Some(resource.into()), reason));
        self
    }

    /// Keeps [items](crate::unmanaged) of all hosts out of the report of `unmanaged`. This has no effect on runs.
    pub fn ignore(mut self, items: ItemPattern, reason: impl Into<String>) -> Self {
        self.ignored.push(items.because(reason));
        self
    }

    /// Lets the hosts that pull add a survey to their reports, for `unmanaged --from store`.
    pub const fn report_unmanaged(mut self) -> Self {
        self.reports_unmanaged = true;
        self
    }

    /// Adds a workload: an app, a group or a job. The `deploy` command creates the workload on the cluster.
    pub fn workload(mut self, workload: impl Workload) -> Self {
        self.workloads.push(Box::new(workload));
        self
    }

    /// Adds several workloads: apps, groups of apps, or jobs.
    pub fn workloads<W: Workload>(mut self, workloads: impl IntoIterator<Item = W>) -> Self {
        let boxed = workloads
            .into_iter()
            .map(|workload| Box::new(workload) as Box<dyn Workload>);
        self.workloads.extend(boxed);
        self
    }

    /// Adds an extension, such as a provider of machines, and registers the attributes that the extension reads.
    #[cfg(feature = "controller")]
    pub(crate) fn with_extension(mut self, extension: Extension, attributes: Vec<AttributeSpec>) -> Self {
        self.extensions.push(extension);
        // `.set(…)` may already have registered the same attribute, but without a description. Only the first
        // registration of an attribute is used, so insert the extension's attributes at the front.
        self.settings.keys.splice(..0, attributes);
        self
    }

    /// Adds an appliance.
    pub fn appliance(mut self, appliance: Appliance) -> Self {
        self.appliances.push(appliance);
        self
    }

    /// Adds an environment, with its attributes, its roles and its place in the order.
    pub fn environment(mut self, group: AttributeGroup) -> Self {
        self.environments.push(group);
        self
    }

    /// Adds the attributes of an operating system, identified by its `ID` in `/etc/os-release`.
    pub fn os(mut self, group: AttributeGroup) -> Self {
        self.systems.push(group);
        self
    }

    /// Adds hosts declared with [`host`](crate::model::host()), [`hosts`](crate::model::hosts()) or an enum with
    /// `#[derive(Hosts)]`.
    pub fn hosts(mut self, hosts: impl Into<Hosts>) -> Self {
        let hosts = hosts.into();
        self.hosts.extend(hosts.hosts);
        self.problems.extend(hosts.problems);
        self
    }

    /// Adds a pool. It gets the roles and attributes of the cluster, but `hosts_matching` and `hosts_in` skip it.
    pub fn pool(mut self, pool: Pool) -> Self {
        self.pools.extend(pool.into_host(&mut self.problems));
        self
    }

    /// Applies the closure `change` to each previously declared host that matches the pattern. It is an error if no
    /// host matches. `check` warns about a matching host that is declared later.
    ///
    /// Text can also select hosts as `--limit` does, such as `"role=web and not environment=staging"`.
    #[track_caller]
    pub fn hosts_matching(mut self, pattern: impl IntoHostPattern, mut change: impl FnMut(Host) -> Host) -> Self {
        let at = Location::caller();
        let selected = pattern.into_host_selection();
        let selected = selected
            .map_err(|message| Box::new(Problem::new(Code::InvalidValue, message)))
            .and_then(|selection| {
                let selected = self
                    .select(&selection)
                    .map_err(|error| Box::new(error.into_problem("", &self.hosts)))?;
                self.record_selection(Selected::Matching(selection), at);
                Ok(selected)
            });
        match selected {
            Ok(selected) => selected
                .into_iter()
                .for_each(|index| self.hosts[index] = change(self.hosts[index].clone())),
            Err(problem) => self.problems.push(problem.at("used", Location::caller())),
        }
        self
    }

    /// Applies the closure `change` to each previously declared host that is named in `group`, such as a group from an
    /// inventory. It is an error if `group` has hosts but none of them is declared.
    #[track_caller]
    pub fn hosts_in(mut self, group: impl Into<Hosts>, mut change: impl FnMut(Host) -> Host) -> Self {
        let group = group.into();
        let members: BTreeMap<&HostName, &Host> = group.hosts.iter().map(|host| (host.name(), host)).collect_tree();
        if !members.is_empty() && !self.hosts.iter().any(|host| members.contains_key(host.name())) {
            let problem = Problem::new(Code::NoHostMatches, "no host of the group is declared");
            self.problems.push(
                problem
                    .at("used", Location::caller())
                    .hint("declare hosts with `.hosts(…)` first"),
            );
        }
        for host in &mut self.hosts {
            if let Some(member) = members.get(host.name()) {
                host.groups.extend(member.groups.iter().cloned());
                host.group_order = host.group_order.take().or_else(|| member.group_order.clone());
                *host = change(host.clone());
            }
        }
        self.record_selection(
            Selected::Named(members.into_keys().cloned().collect_tree()),
            Location::caller(),
        );
        self.problems.extend(group.problems);
        self
    }

    fn select(&self, selection: &HostSelection) -> Result<Vec<usize>, SelectionError> {
        match selection.uses_only_names() {
            true => selection.select_names(&self.hosts.iter().map(Host::name).collect::<Vec<_>>()),
            false => selection.select(&self.clone().assemble().0),
        }
    }

    fn record_selection(&mut self, hosts: Selected, at: Location) {
        self.selections.push(UsedSelection {
            hosts,
            declared: self.hosts.len(),
            at,
        });
    }

    /// Returns the hosts that a selection matches, but that were declared after it. Its closure may borrow from the
    /// caller, so the builder cannot keep it for them.
    fn find_missed_hosts(&self, used: &UsedSelection) -> Option<(Location, Vec<HostName>)> {
        let later = used.declared..self.hosts.len();
        let mut missed = match &used.hosts {
            _ if later.is_empty() => return None,
            Selected::Matching(selection) => self.select(selection).ok()?,
            Selected::Named(names) => (later.clone())
                .filter(|host| names.contains(self.hosts[*host].name()))
                .collect(),
        };
        missed.retain(|host| later.contains(host));

        let names: Vec<HostName> = missed.iter().map(|host| self.hosts[*host].name().clone()).collect();
        (!names.is_empty()).then(|| (used.at.clone(), names))
    }

    /// Builds the cluster.
    ///
    /// # Errors
    /// The cluster has no hosts, a host is declared twice, a pattern matches no host, an appliance is unknown, a value
    /// has the wrong type, or an attribute has two types. The error lists all problems that can be found without
    /// compiling.
    pub fn build(self) -> Result<Cluster> {
        // Two versions of a crate cause many other errors, whose hints would mislead.
        registry::find_duplicate_crates().into_result(())?;

        let selections = self.selections.iter();
        let missed_hosts = selections.filter_map(|used| self.find_missed_hosts(used)).collect();
        let (mut cluster, problems) = self.assemble();
        cluster.missed_hosts = missed_hosts;
        Ok(problems.into_result(cluster)?)
    }

    fn assemble(mut self) -> (Cluster, Problems) {
        let host_count = self.hosts.len();
        self.hosts.append(&mut self.pools);
        let mut problems = self.problems;
        // The cluster name becomes part of paths on the hosts, so validate it like a host name.
        if HostName::new(&self.name).is_err() {
            let message = format!(
                "invalid cluster name {:?}: expected letters, digits, `-`, `_` and `.`",
                self.name
            );
            problems.push(Problem::new(Code::InvalidValue, message).at("defined", self.at.clone()));
        }
        problems.extend(registry::check().err().into_iter().flatten());
        if self.hosts.is_empty() && problems.is_empty() {
            problems.push(
                Problem::new(Code::EmptyCluster, format!("cluster `{}` has no hosts", self.name))
                    .at("defined", self.at)
                    .hint("add hosts: `.hosts(hosts(\"backend-0-[0-4]\"))`"),
            );
        }
        let mut keys = registry::attributes().unwrap_or_else(|conflicts| {
            problems.extend(conflicts);
            BTreeMap::new()
        });
        let groups = self
            .environments
            .iter()
            .chain(&self.systems)
            .map(|group| &group.settings);
        let appliances = self.appliances.iter().map(|appliance| &appliance.settings);
        let hosts = self.hosts.iter().map(|host| &host.settings);
        for settings in std::iter::once(&self.settings)
            .chain(appliances)
            .chain(groups)
            .chain(hosts)
        {
            problems.extend(settings.problems.clone());
            for spec in &settings.keys {
                let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
                if spec.name.is_empty() || !spec.name.chars().all(is_allowed) {
                    let message = format!(
                        "invalid attribute name {:?}: expected letters, digits, `-`, `_` and `.`",
                        spec.name
                    );
                    problems.push(Problem::new(Code::InvalidValue, message).at("used", spec.at.clone()));
                }
                match keys.get(&spec.name) {
                    Some(known) if !known.has_same_type(spec) => {
                        problems.push(registry::conflicting_types_problem(known, spec));
                    }
                    Some(_) => {}
                    None => {
                        keys.insert(spec.name.clone(), spec.clone());
                    }
                }
            }
        }
        let appliances = index_by_name("appliance", self.appliances, |a| (&a.name, &a.at), &mut problems);
        let environments = index_by_name("environment", self.environments, |g| (&g.name, &g.at), &mut problems);
        let systems = index_by_name("operating system", self.systems, |g| (&g.name, &g.at), &mut problems);
        check_hosts(&self.hosts, &appliances, &environments, &mut problems);
        problems.extend(super::environments::check_order(&environments, &systems));
        let cluster = Cluster {
            name: self.name,
            precedence: self.precedence,
            roles: self.roles,
            settings: self.settings,
            appliances,
            environments,
            systems,
            hosts: self.hosts,
            host_count,
            keys,
            inputs: crate::model::Assignments::new(),
            import_warnings: Problems::new(),
            former_names: BTreeMap::new(),
            missed_hosts: Vec::new(),
            facts: self.facts,
            inventory: Inventory::default(),
            allowed: self.allowed,
            ignored: self.ignored,
            reports_unmanaged: self.reports_unmanaged,
            windows: self.windows,
            workloads: self.workloads,
            #[cfg(feature = "controller")]
            extensions: self.extensions,
        };
        (cluster, problems)
    }
}

fn index_by_name<T>(
    label: &str,
    items: Vec<T>,
    name_of: impl Fn(&T) -> (&String, &Location),
    problems: &mut Problems,
) -> BTreeMap<String, T> {
    let mut map = BTreeMap::<String, T>::new();
    for item in items {
        let (name, at) = name_of(&item);
        if let Some(first) = map.get(name) {
            let message = format!("duplicate {label} `{name}`");
            problems.push(
                Problem::new(Code::DuplicateName, message)
                    .at("declared", name_of(first).1.clone())
                    .at("declared again", at.clone()),
            );
        } else {
            map.insert(name.clone(), item);
        }
    }
    map
}

fn check_hosts(
    hosts: &[Host],
    appliances: &BTreeMap<String, Appliance>,
    environments: &BTreeMap<String, AttributeGroup>,
    problems: &mut Problems,
) {
    let mut seen = BTreeMap::<&HostName, &Location>::new();
    let mut reported = BTreeSet::new();
    for host in hosts {
        if let Some(first) = seen.insert(host.name(), host.declared_at()) {
            problems.push(
                Problem::new(Code::DuplicateName, "duplicate host")
                    .on(host.name())
                    .at("declared", first.clone())
                    .at("declared again", host.declared_at().clone())
                    .hint(match first == host.declared_at() {
                        _ if host.is_pool() => "give the pool a name that no host and no other pool has",
                        true => "declare each host once; for overlapping groups of an inventory, use `.hosts_in(…)`",
                        false => "to change a host that is already declared, use `.hosts_matching(…)`",
                    }),
            );
        }
        let mut unknown = |label: &str, assigned: Option<&(String, Location)>, known: Vec<&str>| {
            if let Some((name, at)) = assigned
                && !known.contains(&name.as_str())
                && reported.insert((label.to_owned(), name.clone(), at.clone()))
            {
                let problem = Problem::new(Code::UnknownName, format!("unknown {label} `{name}`"));
                problems.push(problem.on(host.name()).at("assigned", at.clone()).hint(nearest(
                    name,
                    known.into_iter(),
                    &match label {
                        "environment" => format!(
                            "a cluster that declares one environment must declare all: add \
                             `.environment(attributes_of({name:?}))` to the cluster"
                        ),
                        _ => format!("declare it with `.{label}(…)`"),
                    },
                )));
            }
        };
        unknown(
            "appliance",
            host.assigned_appliance(),
            appliances.keys().map(String::as_str).collect(),
        );
        // If the cluster declares any environments, an unknown environment name is probably a typo. If it declares
        // none, hosts may use any name.
        if !environments.is_empty() {
            unknown(
                "environment",
                host.assigned_environment(),
                environments.keys().map(String::as_str).collect(),
            );
        }
    }
}
