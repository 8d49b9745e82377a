use super::host::invalid_value_problem;
use super::member_data::{invalid_in_pool, rejecting_member_data};
use super::role::WholeRole;
use super::rolling_update::UpdateDrafts;
use crate::model::attributes::role_defaults::{Part, RoleDefault};
use crate::model::attributes::usage;
use crate::model::variables::role_uses::{at_position, in_role};
use crate::model::warnings::capture_warnings;
use crate::model::{
    Add, AttributeValue, Code, Condition, Declares, Dependencies, Dependency, Draft, Drafts, Endpoint,
    EndpointInstance, Error, Expression, Finding, Handle, HostView, IntoValue, Key, LeftOut, Observation, Observed,
    ObservedCondition, Parts, Problem, Problems, Result, Role, Stage, StageDraft, Value, Wait, World, catch_panic,
    short_role_name,
};
use crate::words::{HostName, Location, ResourceId, Secret, SecretSource};
use std::any::Any;
use std::collections::BTreeMap;
use std::ops::Deref;

/// A role assigned to a host, with a record of where it was assigned or included.
#[derive(Clone)]
pub struct RoleInstance {
    /// The role with its settings.
    pub role: Box<dyn Role>,
    /// The source location where the role was assigned or included.
    pub at: Location,
    /// The qualified name of the role that included this role. `None` if the definition assigns the role directly.
    pub included_by: Option<&'static str>,
    /// The qualified names of the roles that this role includes.
    pub includes: Vec<&'static str>,
}

impl RoleInstance {
    /// Creates an instance of a role that the definition assigns directly, rather than through another role.
    pub(crate) fn assigned_at(role: impl Role, at: Location) -> Self {
        Self {
            role: Box::new(role),
            at,
            included_by: None,
            includes: Vec::new(),
        }
    }

    /// Returns the qualified name of the role, with its instance if it has one: `CRATE.NAME[INSTANCE]`.
    pub(crate) fn name(&self) -> &'static str {
        name_with_instance(&*self.role)
    }

    /// Runs `call` on the role. If the role panics, catches the panic and returns it as an error in the cluster
    /// definition.
    pub(crate) fn call_catching_panics(&self, call: impl FnOnce(&dyn Declares) -> Result<()>) -> Result<()> {
        let run = || catch_panic(|| rejecting_member_data(|| call(&WholeRole(&*self.role))));
        let result = usage::as_role(self.name(), || in_role(self.name(), run));
        if !matches!(result, Ok(Ok(()))) {
            usage::record_failure(self.name());
        }

        let panicked = match result {
            Ok(result) => return result,
            Err(panicked) => panicked,
        };
        let message = format!("role {} panicked: {}", short_role_name(self.name()), panicked.message);
        let mut problem = Problem::new(Code::FailedDeclaration, message);
        if let Some(at) = panicked.at {
            problem = problem.at("panicked", at);
        }
        Err(Problems::from(problem).into())
    }

    /// Converts an error that the role returned for `host` into a list of problems. Each problem points to the source
    /// location where the role was assigned.
    pub(crate) fn error_to_problems(&self, error: Error, host: &HostName) -> Problems {
        convert_to_problems(error, self.name(), host, ("role assigned", &self.at), None)
    }
}

fn name_with_instance(role: &dyn Role) -> &'static str {
    let instance = role.role_instance_name();
    instance.map_or(role.name(), |instance| {
        crate::model::with_instance(role.name(), &instance)
    })
}

/// Converts a role's error into a list of problems. Adds the host, resource and location to each problem that lacks
/// them.
fn convert_to_problems(
    error: Error,
    role: &str,
    host: &HostName,
    (label, at): (&str, &Location),
    resource: Option<&ResourceId>,
) -> Problems {
    let mut all = Problems::new();
    for mut problem in error.into_problems(Some(role)) {
        if problem.code == Code::InvalidInPool && problem.host.is_none() {
            problem.message = format!("role {}: {}", short_role_name(role), problem.message);
        }
        problem.host.get_or_insert_with(|| host.clone());
        problem.resource = problem.resource.or_else(|| resource.cloned());
        all.push(match problem.places.iter().any(|place| place.at == *at) {
            true => problem,
            false => problem.at(label, at.clone()),
        });
    }
    all
}

/// The context that a role receives in [`Declares::include`] and uses to include other roles. This is the first phase
/// of compilation, before roles expose endpoints and declare resources.
pub struct IncludeCx<'w> {
    host: HostView<'w>,
    by: &'static str,
    pub(crate) included: Vec<RoleInstance>,
    pub(crate) amendments: Vec<crate::model::Amendment>,
    pub(super) defaults: Vec<RoleDefault>,
    pub(super) problems: Problems,
}

impl<'w> IncludeCx<'w> {
    pub(crate) const fn new(host: HostView<'w>, by: &'static str) -> Self {
        Self {
            host,
            by,
            included: Vec::new(),
            amendments: Vec::new(),
            defaults: Vec::new(),
            problems: Problems::new(),
        }
    }

    /// Gives an attribute another default on this host, as `#[defaults(KEY = VALUE)]` does.
    ///
    /// Every scope of the cluster overrides the value, and so does a role that includes this role. It is an error if two
    /// roles give different defaults, and neither includes the other. For a map, this holds for each entry.
    #[track_caller]
    pub fn set_default<T: AttributeValue>(&mut self, key: Key<T>, value: impl IntoValue<T>) {
        self.defaults.retain(|earlier| earlier.attribute != key.current_name());

        let mut value = value.into_value();
        let entries = value.as_mut().map(|value| value.take_entries(key.default_value()));
        for (name, entry, is_repetition) in entries.unwrap_or_default() {
            self.push_default(key, Part::Entry(name), Ok(entry), is_repetition);
        }
        self.push_default(key, Part::Whole, value.map(Value::new), false);
    }

    /// Sets one entry in the default of a map, as `#[defaults(KEY += (NAME, VALUE))]` does. The entries of other roles
    /// stay.
    #[track_caller]
    pub fn set_entry<T: AttributeValue>(
        &mut self,
        key: Key<BTreeMap<String, T>>,
        name: impl Into<String>,
        value: impl IntoValue<T>,
    ) {
        let name = name.into();
        let entry = value.into_value().map(|value| Value::entry(name.clone(), value));
        self.push_default(key, Part::Entry(name), entry, false);
    }

    /// Appends an item to the default of a list that lacks it, as `#[defaults(KEY += ITEM)]` does. The items of a role
    /// come after those of the roles that it includes.
    #[track_caller]
    pub fn add_item<T: AttributeValue>(&mut self, key: Key<Vec<T>>, item: impl IntoValue<T>) {
        self.push_default(key, Part::Item, item.into_value().map(Value::item), false);
    }

    #[track_caller]
    fn push_default<T>(&mut self, key: Key<T>, part: Part, value: Result<Value, String>, is_repetition: bool) {
        let at = Location::caller();
        match value {
            Ok(value) => self.defaults.push(RoleDefault {
                role: self.by,
                attribute: key.current_name(),
                part,
                value,
                at,
                is_repetition,
                is_overridden: false,
            }),
            Err(reason) => self
                .problems
                .push(invalid_value_problem(key, &reason, at).on(self.host.label())),
        }
    }

    /// Runs a part of `#[defaults(…)]`. After an error, the other parts still run, and may give the missing value.
    #[doc(hidden)]
    #[track_caller]
    pub fn attempt(&mut self, part: impl FnOnce(&mut Self) -> Result<()>) {
        if let Err(error) = part(self) {
            let place = ("set", &Location::caller());
            self.problems
                .extend(convert_to_problems(error, self.by, self.host.label(), place, None));
        }
    }

    /// Assigns another role to the host. Including a role twice is allowed only if the settings are equal.
    #[track_caller]
    pub fn include(&mut self, role: impl Role) {
        self.included.push(RoleInstance {
            role: Box::new(role),
            at: Location::caller(),
            included_by: Some(self.by),
            includes: Vec::new(),
        });
    }

    /// Returns whether a condition holds for this host.
    ///
    /// # Errors
    /// An attribute is not set, or a fact is not declared.
    #[track_caller]
    pub fn holds(&self, condition: impl Into<Condition>) -> Result<bool> {
        condition.into().holds(&self.host)
    }
}

impl<'w> Deref for IncludeCx<'w> {
    type Target = HostView<'w>;

    fn deref(&self) -> &Self::Target {
        &self.host
    }
}

/// The context that a role receives in [`Declares::expose`] and uses to expose endpoints to other roles. This is the
/// second phase of compilation, after roles are included and before they declare resources.
pub struct ExposeCx<'w> {
    host: HostView<'w>,
    world: &'w World<'w>,
    role: &'w dyn Role,
    pub(crate) exposed: Vec<EndpointInstance>,
    pub(crate) observations: Vec<Draft>,
}

impl<'w> ExposeCx<'w> {
    pub(crate) const fn new(world: &'w World<'w>, host: HostView<'w>, role: &'w dyn Role) -> Self {
        Self {
            host,
            world,
            role,
            exposed: Vec::new(),
            observations: Vec::new(),
        }
    }

    /// Declares a value that this host reads during each run. To let other hosts use the value, put the returned
    /// reference into an endpoint.
    ///
    /// By default, the host reads the value after it has applied all resources of this role and finished their
    /// restarts.
    ///
    /// # Errors
    /// The path, the command or an option of the observation is invalid, or the role belongs to a pool.
    #[track_caller]
    pub fn observe<T>(&mut self, observation: Observation<T>) -> Result<Observed<T>> {
        let at = Location::caller();
        if self.host.host().is_pool() {
            let hint = "export it from a named host; if only the member needs the value, observe it in `declare`";
            return Err(invalid_in_pool("a pool cannot export a value", at, hint));
        }
        let name = name_with_instance(self.role);
        let role = Dependency::Role {
            role: (self.role as &dyn Any).type_id(),
            type_name: name,
            is_optional: true,
        };
        let (parts, value) = observation
            .build(&self.host, role)
            .map_err(|error| convert_to_problems(error, name, self.host.label(), ("observed", &at), None))?;
        self.observations.push(Draft {
            is_exposed: true,
            ..Draft::new(parts, name, at)
        });
        Ok(value)
    }

    /// Exposes an endpoint of this host, so that roles can find it with `Cx::endpoints`.
    pub fn expose(&mut self, endpoint: impl Endpoint) {
        let role = name_with_instance(self.role);
        self.exposed
            .push(EndpointInstance::new(self.host.index(), role, endpoint));
    }

    /// Returns the hosts that have the role `R`, in order of declaration.
    #[must_use]
    pub fn hosts_with<R: Role>(&self) -> Vec<HostView<'w>> {
        self.world.hosts_with::<R>(self.host.into())
    }
}

impl<'w> Deref for ExposeCx<'w> {
    type Target = HostView<'w>;

    fn deref(&self) -> &Self::Target {
        &self.host
    }
}

/// The context that a role receives in [`Declares::declare`] and uses to declare a host's resources. This is the third
/// phase of compilation, after roles are included and have exposed their endpoints.
///
/// The context gives access to the host (all methods of [`HostView`]) and to the other hosts of the cluster.
pub struct Cx<'w> {
    pub(in crate::model) host: HostView<'w>,
    pub(in crate::model) world: &'w World<'w>,
    pub(in crate::model) role: &'static str,
    pub(in crate::model) amendments: Vec<crate::model::HostAmendment>,
    /// True if this context only searches for the resources of amendments, so `when` runs every block.
    pub(in crate::model) runs_false_blocks: bool,
    /// Problems that methods with a shared reference have found.
    pub(super) lookup_problems: std::sync::Mutex<Problems>,
    stage: Option<usize>,
    conditions: Vec<String>,
    /// The combined condition of all enclosing `when_observed` blocks.
    pub(in crate::model) guard: Option<Expression>,
    pub(crate) drafts: Drafts,
    pub(crate) left_out: Vec<LeftOut>,
    pub(crate) updates: UpdateDrafts,
    /// The secrets with which clients log in, each with the role of their server.
    pub(crate) accepted_secrets: Vec<(SecretSource, &'static str)>,
    pub(crate) findings: Vec<Finding>,
    pub(crate) problems: Problems,
}

/// A type that the closure of [`Cx::when`] or [`Cx::stage`] may return: `()`, a handle, several handles, or a `Result`.
#[diagnostic::on_unimplemented(
    message = "a block of `cx.when` or `cx.stage` cannot return `{Self}`",
    label = "expected nothing, a handle, a `Result`, or an option, list or tuple of handles"
)]
pub trait Block {
    /// The type of the value that the block returns. For a `Result<T>`, this is `T`.
    type Out;

    /// Converts the block's return value to a `Result`.
    ///
    /// # Errors
    /// The block failed.
    fn finish(self) -> Result<Self::Out>;
}

impl Block for () {
    type Out = ();

    fn finish(self) -> Result<()> {
        Ok(())
    }
}

impl<R> Block for Handle<R> {
    type Out = Self;

    fn finish(self) -> Result<Self> {
        Ok(self)
    }
}

impl<T> Block for Option<T> {
    type Out = Self;

    fn finish(self) -> Result<Self> {
        Ok(self)
    }
}

impl<T> Block for Vec<T> {
    type Out = Self;

    fn finish(self) -> Result<Self> {
        Ok(self)
    }
}

impl<T> Block for Stage<T> {
    type Out = Self;

    fn finish(self) -> Result<Self> {
        Ok(self)
    }
}

impl<T, const N: usize> Block for [T; N] {
    type Out = Self;

    fn finish(self) -> Result<Self> {
        Ok(self)
    }
}

macro_rules! blocks {
    ($(($($name:ident),+))*) => { $(
        impl<$($name),+> Block for ($($name,)+) {
            type Out = Self;

            fn finish(self) -> Result<Self> {
                Ok(self)
            }
        }
    )* };
}

blocks! { (A, B) (A, B, C) (A, B, C, D) (A, B, C, D, E) (A, B, C, D, E, F) }

impl<T> Block for Result<T, Error> {
    type Out = T;

    fn finish(self) -> Self {
        self
    }
}

impl<'w> Cx<'w> {
    pub(crate) fn new(world: &'w World<'w>, host: HostView<'w>) -> Self {
        Self {
            host,
            world,
            role: "",
            amendments: Vec::new(),
            runs_false_blocks: false,
            lookup_problems: std::sync::Mutex::default(),
            stage: None,
            conditions: Vec::new(),
            guard: None,
            drafts: Drafts::default(),
            left_out: Vec::new(),
            updates: UpdateDrafts::default(),
            accepted_secrets: Vec::new(),
            findings: Vec::new(),
            problems: Problems::new(),
        }
    }

    /// Lets the role declare its resources, and records any errors as problems.
    pub(crate) fn declare_role(&mut self, instance: &RoleInstance) {
        self.role = instance.name();
        let (host, name) = (self.host, self.role);
        let uses: Vec<_> = host.role_uses(|_, role| role.name() == name).collect();

        let declared = instance.call_catching_panics(|role| match &uses[..] {
            [] => role.declare(self),
            uses => uses
                .iter()
                .try_for_each(|(position, _)| at_position(&host, *position, || role.declare(self))),
        });
        if let Err(error) = declared.and_then(|()| self.declare_update(instance)) {
            // Blocks such as `when` and `stage` set the three fields below and restore them when the block ends. A
            // panic inside a block leaves the fields set, so reset them for the next role.
            self.conditions.clear();
            self.guard = None;
            self.stage = None;
            self.drafts.has_failed = true;
            self.problems
                .extend(instance.error_to_problems(error, self.host.label()));
        }
        if let Ok(problems) = self.lookup_problems.get_mut().map(std::mem::take) {
            self.drafts.has_failed |= !problems.is_empty();
            self.problems.extend(problems);
        }
    }

    fn record_failure(&mut self, error: Error, (label, at): (&str, Location), resource: Option<&ResourceId>) {
        self.drafts.has_failed = true;
        self.problems.extend(convert_to_problems(
            error,
            self.role,
            self.host.label(),
            (label, &at),
            resource,
        ));
    }

    /// Declares a resource for this host. Returns a handle that other resources can depend on.
    ///
    /// If the resource is invalid, this method records the problem and lets the role continue, so that `check` can
    /// report all problems at once.
    #[track_caller]
    pub fn add<A: Add>(&mut self, declaration: A) -> Handle<A::Out> {
        declaration.declare_at(self, &Location::caller())
    }

    /// Declares exactly one resource.
    pub(crate) fn add_one<A: Add>(&mut self, declaration: A, at: Location) -> Handle<A::Out> {
        let id = self.resolve_id(&declaration);
        let (built, warnings) = capture_warnings(|| self.build_amended(declaration, id.as_ref()));
        match built {
            Ok(parts) if id.as_ref().is_some_and(ResourceId::is_safeguard) => {
                self.drafts.safeguards.push(Draft::new(parts, self.role, at));
                Handle::failed(self.host.index())
            }
            Ok(parts) => {
                self.report_warnings(warnings, id.as_ref(), &at);
                self.push_draft(parts, at, std::any::type_name::<A>())
            }
            Err(error) => {
                self.record_failure(error, ("declared", at), id.as_ref());
                Handle::failed(self.host.index())
            }
        }
    }

    fn report_warnings(&mut self, warnings: Vec<Finding>, id: Option<&ResourceId>, at: &Location) {
        for warning in warnings {
            let warning = warning.at("declared", at.clone());
            self.report(match id {
                Some(id) => warning.of(id),
                None => warning,
            });
        }
    }

    /// Returns the ID that the declared resource has on this host. It can differ from the default ID, for example if a
    /// package has another name on Red Hat. The difference is then recorded, so that references to the default ID still
    /// find the resource.
    pub(super) fn resolve_id(&mut self, declaration: &impl Add) -> Option<ResourceId> {
        match (declaration.identity(), declaration.identity_on(&self.host)) {
            (Ok(default), Ok(own)) if default != own => {
                self.drafts.renamed.entry(default).or_default().insert(own.clone());
                Some(own)
            }
            (default, own) => own.or(default).ok(),
        }
    }

    fn push_draft<R>(&mut self, parts: Parts, at: Location, declared_as: &'static str) -> Handle<R> {
        let is_dropped = (&*parts.resource as &dyn Any).is::<crate::model::Anchor>();
        self.drafts.resources.push(Draft {
            parts,
            at,
            role: self.role,
            stage: self.stage,
            conditions: self.conditions.clone(),
            guard: self.guard.clone().filter(|_| !is_dropped),
            is_exposed: false,
            declared_as,
        });
        Handle::new(self.host.index(), self.drafts.resources.len() - 1)
    }

    /// Groups the resources that `block` declares into a stage of this role. Other resources can depend on a stage as a
    /// whole.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # fn declare(cx: &mut Cx<'_>) {
    /// let base = cx.stage("base", |cx| {
    ///     cx.add(package("openjdk-17-jre-headless"));
    ///     cx.add(file("/etc/profile.d/java.sh").content("export JAVA_HOME=/usr/lib/jvm/default-java\n"));
    /// });
    /// cx.add(service("mesos-master").running().after(base));
    /// # }
    /// ```
    ///
    /// The name must be unique within the role. Stages can be nested.
    #[track_caller]
    pub fn stage<B: Block>(&mut self, name: impl Into<String>, block: impl FnOnce(&mut Self) -> B) -> Stage<B::Out> {
        let at = Location::caller();
        let number = self.drafts.stages.len();
        self.drafts.stages.push(StageDraft {
            name: name.into(),
            role: self.role,
            at: at.clone(),
            within: self.stage,
        });
        let outer = self.stage.replace(number);
        let result = block(self).finish();
        self.stage = outer;
        let out = match result {
            Ok(out) => Some(out),
            Err(error) => {
                self.record_failure(error, ("stage", at), None);
                None
            }
        };
        Stage::new(self.host.index(), number, out)
    }

    /// Makes all resources of this role wait for the given dependencies. Inside a stage, only the resources of that
    /// stage wait.
    ///
    /// Resources of included roles do not wait, because other roles may include those roles too. A resource that is
    /// part of a dependency does not wait either, because it would wait for itself. An example is a package that both
    /// this role and the awaited role declare.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # #[derive(Role, Clone)]
    /// # #[role(name = "zookeeper")]
    /// # #[resource(package("zookeeperd"))]
    /// # struct ZooKeeper;
    /// # fn declare(cx: &mut Cx<'_>) {
    /// cx.after(role::<ZooKeeper>().if_any());
    /// # }
    /// ```
    #[track_caller]
    pub fn after(&mut self, dependencies: impl Dependencies) {
        let mut on = Vec::new();
        dependencies.add_to(&mut on);
        self.drafts.waits.push(Wait {
            role: self.role,
            stage: self.stage,
            on,
            at: Location::caller(),
        });
    }

    /// Declares the resources of the block if the condition holds for this host. Otherwise, records the block as
    /// skipped, so that the `explain` command can show it.
    ///
    /// Returns the result of the block, or `None` if the condition does not hold. The result can be passed to
    /// `.after(…)` either way: `None` adds no dependency.
    #[track_caller]
    pub fn when<B: Block>(
        &mut self,
        condition: impl Into<Condition>,
        block: impl FnOnce(&mut Self) -> B,
    ) -> Option<B::Out> {
        let at = Location::caller();
        let condition = condition.into();
        if !self.runs_false_blocks && !self.evaluate_condition(&condition, &at, &[None])? {
            return None;
        }
        self.conditions.push(condition.to_string());
        let result = block(self).finish();
        self.conditions.pop();
        match result {
            Ok(out) => Some(out),
            Err(error) => {
                usage::record_failure(self.role);
                self.record_failure(error, ("block", at), None);
                None
            }
        }
    }

    /// Declares a value that this host reads during each run.
    ///
    /// By default, the host reads the value after applying the resource that provides the observed file or program. An
    /// observation created with [`completed`](crate::model::completed) instead waits for all resources that the role
    /// has declared so far.
    ///
    /// # Errors
    /// The path, the command or an option of the observation is invalid.
    #[track_caller]
    pub fn observe<T>(&mut self, observation: Observation<T>) -> Result<Observed<T>> {
        let at = Location::caller();
        let has_name = observation.has_name();
        let earlier = observation.is_completion().then(|| {
            let own = self
                .drafts
                .resources
                .iter()
                .enumerate()
                .filter(|(_, draft)| draft.role == self.role);
            own.map(|(index, _)| Handle::<()>::new(self.host.index(), index))
                .collect::<Vec<_>>()
        });
        let (mut parts, mut value) = observation
            .build(&self.host, earlier)
            .map_err(|error| convert_to_problems(error, self.role, self.host.label(), ("observed", &at), None))?;

        // A read at another point of the run is another value, unless the role has given it the same name.
        while !has_name && self.drafts.has_in_other_order(&parts) {
            value = value.renamed(&mut parts)?;
        }
        self.push_draft::<()>(parts, at, "Observation");
        Ok(value)
    }

    /// Declares resources that the host applies only if a condition on observed values holds. If the condition is
    /// false, the host leaves these resources as they are, and does not prune them. Two `when_observed` blocks may
    /// declare the same resource if their conditions are mutually exclusive.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
    /// let hypervisor = cx.observe(output_of(["systemd-detect-virt"]).or("none"))?;
    /// cx.when_observed(hypervisor.is("kvm"), |cx| cx.add(package("qemu-guest-agent")));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The closure `block` is always called, because the condition cannot be evaluated until the host reads the values
    /// during a run. Returns the result of the closure, or `None` after an error.
    #[track_caller]
    pub fn when_observed<B: Block>(
        &mut self,
        condition: impl Into<ObservedCondition>,
        block: impl FnOnce(&mut Self) -> B,
    ) -> Option<B::Out> {
        let at = Location::caller();
        let outer = self.guard.clone();
        let result = condition.into().0.and_then(|condition| {
            self.guard = Some(match self.guard.take() {
                Some(outer) => Expression::All(vec![outer, condition]),
                None => condition,
            });
            block(self).finish()
        });
        self.guard = outer;
        result
            .map_err(|error| self.record_failure(error, ("block", at), None))
            .ok()
    }

    /// Declares a resource if the condition holds for this host. Otherwise, records the resource as skipped, so that
    /// the `explain` command can show it.
    ///
    /// `#[resource(…, when = …)]` expands to a call of this method.
    #[track_caller]
    pub fn add_when<A: Add>(&mut self, condition: impl Into<Condition>, declaration: A) -> Option<Handle<A::Out>> {
        let at = Location::caller();
        let condition = condition.into();
        let ids = declaration.resolve_ids(self);
        if !self.evaluate_condition(&condition, &at, &ids)? {
            ids.iter().flatten().for_each(|id| drop(self.match_amendments(id)));
            return None;
        }
        self.conditions.push(condition.to_string());
        let handle = declaration.declare_at(self, &at);
        self.conditions.pop();
        Some(handle)
    }

    /// Returns whether the condition holds. If it does not, records the skipped resources for `explain`; `None` stands
    /// for a block. If it cannot be evaluated, records a problem and returns `None`.
    fn evaluate_condition(
        &mut self,
        condition: &Condition,
        at: &Location,
        resources: &[Option<ResourceId>],
    ) -> Option<bool> {
        match condition.admits(&self.host) {
            Ok(true) => Some(true),
            Ok(false) => {
                let attributes = condition.attributes();
                self.left_out.extend(resources.iter().map(|resource| LeftOut {
                    resource: resource.clone(),
                    condition: condition.to_string(),
                    attributes: attributes.iter().map(|name| (*name).to_owned()).collect(),
                    role: short_role_name(self.role).to_owned(),
                    at: at.clone(),
                }));
                Some(false)
            }
            Err(error) => {
                self.record_failure(error, ("condition", at.clone()), resources.iter().flatten().next());
                None
            }
        }
    }

    /// Returns whether a condition holds for this host. Unlike [`Cx::when`], this method records nothing for the
    /// `explain` command.
    ///
    /// # Errors
    /// An attribute is not set, or a fact is not declared.
    #[track_caller]
    pub fn holds(&self, condition: impl Into<Condition>) -> Result<bool> {
        condition.into().holds(&self.host)
    }

    /// Declares that clients log in to the services of this role with a secret from its files. Other hosts then get a
    /// new value of the secret only after these services have it. Accounts such as `postgres_user` need no such call.
    pub fn accepts_secret<T>(&mut self, secret: &Secret<T>) {
        self.accepted_secrets.push((secret.source().clone(), self.role));
    }

    /// Reports a lint finding that only the role can detect, such as incompatible versions. For a problem that can be
    /// detected in the compiled catalog, write a [lint rule](crate::lint::Rule) instead: a rule finds the problem in
    /// the resources of every role, not only this one.
    pub fn report(&mut self, finding: Finding) {
        let finding = finding.on(self.host.label());
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    /// Records an error as a problem of the current role. Helper functions in the role library call this method when
    /// they cannot return a `Result`.
    #[doc(hidden)]
    #[track_caller]
    pub fn record_error(&mut self, error: Error) {
        self.record_failure(error, ("declared", Location::caller()), None);
    }

    /// Returns this host as roles on other hosts see it.
    #[must_use]
    pub const fn host(&self) -> HostView<'w> {
        self.host
    }
}

impl<'w> Deref for Cx<'w> {
    type Target = HostView<'w>;

    fn deref(&self) -> &Self::Target {
        &self.host
    }
}
