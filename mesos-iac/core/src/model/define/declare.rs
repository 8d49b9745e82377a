use super::initial_options::InitialOptions;
use crate::model::{
    AfterFailure, Amendable, Cx, Error, Expression, HostView, RefreshAction, Reload, Rerun, Resource, Restart, Result,
    Retry, StageDraft, Timing, Wait,
};
use crate::words::{HumanDuration, Location, NameError, ResourceId};
use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

/// A reference to a declared resource. It can be used only on the host that the resource was declared for.
///
/// A `Handle` without a type refers to a resource of any kind, so that one list can hold several kinds:
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) {
/// let mut inputs: Vec<Handle> = vec![cx.add(package("nginx")).into()];
/// inputs.push(cx.add(file("/etc/nginx/conf.d/shop.conf").content("")).into());
/// cx.add(service("nginx").running().restart_on(inputs));
/// # }
/// ```
pub struct Handle<R = ()> {
    host: usize,
    draft: Option<usize>,
    /// Number of drafts, starting at `draft`. It differs from 1 only for a list of packages.
    count: usize,
    resource: PhantomData<fn() -> R>,
}

impl<R> Clone for Handle<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for Handle<R> {}

impl<R: Resource> From<Handle<R>> for Handle {
    fn from(handle: Handle<R>) -> Self {
        Self {
            host: handle.host,
            draft: handle.draft,
            count: handle.count,
            resource: PhantomData,
        }
    }
}

impl<R> fmt::Debug for Handle<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Handle({}, {:?})", self.host, self.draft)
    }
}

impl<R> Handle<R> {
    pub(crate) const fn new(host: usize, draft: usize) -> Self {
        Self {
            host,
            draft: Some(draft),
            count: 1,
            resource: PhantomData,
        }
    }

    pub(crate) fn of_drafts(host: usize, drafts: std::ops::Range<usize>) -> Self {
        Self {
            count: drafts.len(),
            ..Self::new(host, drafts.start)
        }
    }

    /// Returns a dummy handle for an invalid declaration. The declaration's error is already recorded, so depending on
    /// this handle causes no second error.
    pub(crate) const fn failed(host: usize) -> Self {
        Self {
            host,
            draft: None,
            count: 1,
            resource: PhantomData,
        }
    }
}

/// The resource or resources that a declaration depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dependency {
    /// A declaration, referenced by its handle.
    Handle {
        /// The index of the host that the resource was declared for.
        host: usize,
        /// The index into the host's list of declarations. `None` if the declaration is invalid.
        draft: Option<usize>,
    },
    /// A resource of another role, referenced by its identity.
    Id(Result<ResourceId, NameError>),
    /// All resources of a role and of the roles that it includes.
    Role {
        /// The role's type.
        role: TypeId,
        /// The name of the role's type, for use in messages.
        type_name: &'static str,
        /// True if the role may be missing from the host or may have no resources.
        is_optional: bool,
    },
    /// All resources of a stage.
    Stage {
        /// The index of the host that the stage was declared for.
        host: usize,
        /// The index into the host's list of stages.
        stage: usize,
    },
}

/// An argument of `.after(…)` and similar methods: a handle, a stage, a resource referenced by its key, a whole role,
/// or an option, list or tuple of these.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a dependency",
    label = "expected a handle",
    note = "pass the handle returned by `cx.add(…)`, or reference a resource of another role with `resource::<Package>(\"mesos\")` or a whole role with `role::<Mesos>()`"
)]
pub trait Dependencies {
    /// Adds the dependencies to the list.
    fn add_to(self, list: &mut Vec<Dependency>);
}

impl Dependencies for Dependency {
    fn add_to(self, list: &mut Vec<Dependency>) {
        list.push(self);
    }
}

impl<R> Dependencies for Handle<R> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        list.extend((0..self.count).map(|offset| Dependency::Handle {
            host: self.host,
            draft: self.draft.map(|first| first + offset),
        }));
    }
}

/// A reference to a resource of another role on the same host: `resource::<Package>("mesos")`.
pub struct Reference<R> {
    id: Result<ResourceId, NameError>,
    resource: PhantomData<fn() -> R>,
}

/// References a resource of another role on the same host. It is an error if no role declares the resource.
///
/// If `.named_on(…)` gives the resource a different name on some distribution families, still pass its default name as
/// `key`. The default name finds the resource on every host.
#[must_use]
pub fn resource<R: crate::model::Kind>(key: impl Into<String>) -> Reference<R> {
    Reference {
        id: ResourceId::new(R::KIND, key),
        resource: PhantomData,
    }
}

impl<R> TryFrom<Reference<R>> for ResourceId {
    type Error = NameError;

    fn try_from(reference: Reference<R>) -> Result<Self, NameError> {
        reference.id
    }
}

impl<R> Dependencies for Reference<R> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        list.push(Dependency::Id(self.id));
    }
}

impl<D: Dependencies> Dependencies for Option<D> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        if let Some(dependency) = self {
            dependency.add_to(list);
        }
    }
}

impl<D: Dependencies> Dependencies for Vec<D> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        self.into_iter().for_each(|dependency| dependency.add_to(list));
    }
}

impl<D: Dependencies, const N: usize> Dependencies for [D; N] {
    fn add_to(self, list: &mut Vec<Dependency>) {
        self.into_iter().for_each(|dependency| dependency.add_to(list));
    }
}

macro_rules! tuples {
    ($(($($name:ident $index:tt),+))*) => { $(
        impl<$($name: Dependencies),+> Dependencies for ($($name,)+) {
            fn add_to(self, list: &mut Vec<Dependency>) {
                $(self.$index.add_to(list);)+
            }
        }
    )* };
}

tuples! {
    (A 0, B 1) (A 0, B 1, C 2) (A 0, B 1, C 2, D 3) (A 0, B 1, C 2, D 3, E 4) (A 0, B 1, C 2, D 3, E 4, F 5)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6) (A 0, B 1, C 2, D 3, E 4, F 5, G 6, H 7)
}

/// A refresh requested by a declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trigger {
    /// The resource whose change triggers the refresh.
    pub on: Dependency,
    /// The action to perform.
    pub action: RefreshAction,
    /// Timing of the refresh: immediate, or at the end of the run.
    pub timing: Timing,
    /// The policy that decides whether the refresh still runs after a resource has failed.
    pub after_failure: AfterFailure,
}

/// A resource or a builder for one.
///
/// The methods of this trait, such as `.after(…)`, return a [`Declared`]. It still has the options of a built-in kind.
/// For a custom kind, call the builder's own methods first.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a resource",
    label = "expected a resource or a complete builder",
    note = "a `command` is complete when it has a condition: `.creates(…)`, `.unless(…)`, `.only_if(…)`, `.refresh_only()` or `.on_every_apply()`"
)]
pub trait Declare: Sized {
    /// The type of the resource.
    type Out: Resource;

    /// Returns the identity of the resource.
    ///
    /// # Errors
    /// The key is invalid.
    fn identity(&self) -> Result<ResourceId>;

    /// Returns the identity of the resource on a host. By default, it is the same on all hosts.
    ///
    /// # Errors
    /// The key is invalid, or depends on a fact that the host does not declare.
    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        let _ = host;
        self.identity()
    }

    /// Builds the resource for a host.
    ///
    /// # Errors
    /// A value is invalid, an attribute is not set, or a template fails.
    fn build(self, host: &HostView<'_>) -> Result<Self::Out>;

    /// Returns a copy of the builder, so that users of a role can `amend` it. Implement this method with
    /// `amendable!();`. By default, the resource can only be replaced or left out.
    fn builder_to_amend(&self) -> Option<Amendable> {
        None
    }

    /// Returns the options that no call has set, which a matcher ignores.
    #[doc(hidden)]
    fn initial_options(&self) -> Option<&InitialOptions<Self::Out>> {
        None
    }

    /// Applies the resource after its dependencies. The resource is skipped if a dependency fails.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn after(self, dependencies: impl Dependencies) -> Declared<Self> {
        Declared::new(self).after(dependencies)
    }

    /// Applies this resource before the given resources.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn before(self, dependencies: impl Dependencies) -> Declared<Self> {
        Declared::new(self).before(dependencies)
    }

    /// Applies the resource after its dependencies, and restarts it once at the end of the run if any of them changed.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn restart_on(self, dependencies: impl Dependencies) -> Declared<Self>
    where
        Self::Out: Restart,
    {
        Declared::new(self).restart_on(dependencies)
    }

    /// Applies the resource after its dependencies, and reloads it once at the end of the run if any of them changed.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn reload_on(self, dependencies: impl Dependencies) -> Declared<Self>
    where
        Self::Out: Reload,
    {
        Declared::new(self).reload_on(dependencies)
    }

    /// Applies the resource after its dependencies, and reruns it once at the end of the run if any of them changed.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn rerun_on(self, dependencies: impl Dependencies) -> Declared<Self>
    where
        Self::Out: Rerun,
    {
        Declared::new(self).rerun_on(dependencies)
    }

    /// Retries the resource up to `times` times if it fails, with a pause before each retry. This is useful for
    /// downloads and for daemons that are still starting. Resources that depend on this one wait for the retries.
    #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
    fn retry(self, times: u32, pause: Duration) -> Declared<Self> {
        Declared::new(self).retry(times, pause)
    }
}

#[diagnostic::do_not_recommend]
impl<R: Resource + Clone> Declare for R {
    type Out = R;

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<R> {
        Ok(self)
    }

    fn builder_to_amend(&self) -> Option<Amendable> {
        Some(Amendable::new(self))
    }
}

/// A declaration with its dependencies and refreshes. For a built-in kind, it also has the options of the builder `B`.
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct Declared<B> {
    pub(crate) inner: B,
    after: Vec<Dependency>,
    before: Vec<Dependency>,
    triggers: Vec<Trigger>,
    immediate: bool,
    retry: Option<Retry>,
}

impl<B: Declare> Declared<B> {
    pub(in crate::model) const fn new(inner: B) -> Self {
        Self {
            inner,
            after: Vec::new(),
            before: Vec::new(),
            triggers: Vec::new(),
            immediate: false,
            retry: None,
        }
    }

    /// See [`Declare::after`].
    pub fn after(mut self, dependencies: impl Dependencies) -> Self {
        dependencies.add_to(&mut self.after);
        self
    }

    /// See [`Declare::before`].
    pub fn before(mut self, dependencies: impl Dependencies) -> Self {
        dependencies.add_to(&mut self.before);
        self
    }

    /// See [`Declare::restart_on`].
    pub fn restart_on(self, dependencies: impl Dependencies) -> Self
    where
        B::Out: Restart,
    {
        self.add_triggers(dependencies, RefreshAction::Restart)
    }

    /// See [`Declare::reload_on`].
    pub fn reload_on(self, dependencies: impl Dependencies) -> Self
    where
        B::Out: Reload,
    {
        self.add_triggers(dependencies, RefreshAction::Reload)
    }

    /// See [`Declare::rerun_on`].
    pub fn rerun_on(self, dependencies: impl Dependencies) -> Self
    where
        B::Out: Rerun,
    {
        self.add_triggers(dependencies, RefreshAction::Rerun)
    }

    /// See [`Declare::retry`].
    pub const fn retry(mut self, times: u32, pause: Duration) -> Self {
        let pause = HumanDuration(pause);
        self.retry = Some(Retry { times, pause });
        self
    }

    /// Refreshes the resource as soon as its dependencies are applied, without waiting for the end of the run.
    pub const fn immediately(mut self) -> Self {
        self.immediate = true;
        self
    }

    /// Refreshes the resource even if one of its dependencies failed. By default, the refresh stays pending until the
    /// dependency succeeds in a later run. Call this after `.restart_on(…)` or a similar method: it does not affect
    /// refreshes that are added later.
    pub fn despite_failures(self) -> Self {
        self.set_failure_policy(AfterFailure::Deliver)
    }

    /// Postpones the resource's refresh if any resource on the host failed, even an unrelated one. The refresh stays
    /// pending. Call this after `.restart_on(…)` or a similar method: it does not affect refreshes that are added
    /// later.
    pub fn unless_anything_failed(self) -> Self {
        self.set_failure_policy(AfterFailure::Hold)
    }

    fn set_failure_policy(mut self, policy: AfterFailure) -> Self {
        for trigger in &mut self.triggers {
            if trigger.after_failure == AfterFailure::default() {
                trigger.after_failure = policy;
            }
        }
        self
    }

    fn add_triggers(mut self, dependencies: impl Dependencies, action: RefreshAction) -> Self {
        let mut list = Vec::new();
        dependencies.add_to(&mut list);
        self.triggers.extend(list.into_iter().map(|on| Trigger {
            on,
            action,
            timing: Timing::Delayed,
            after_failure: AfterFailure::default(),
        }));
        self
    }
}

/// A resource with its dependencies and refreshes.
#[derive(Debug, Clone)]
pub struct Parts {
    pub(crate) id: ResourceId,
    pub(crate) resource: Box<dyn Resource>,
    pub(crate) after: Vec<Dependency>,
    pub(crate) before: Vec<Dependency>,
    pub(crate) triggers: Vec<Trigger>,
    pub(crate) retry: Option<Retry>,
}

impl Parts {
    /// Wraps a resource that has no dependencies.
    pub(crate) fn new(id: ResourceId, resource: Box<dyn Resource>) -> Self {
        Self {
            id,
            resource,
            after: Vec::new(),
            before: Vec::new(),
            triggers: Vec::new(),
            retry: None,
        }
    }

    fn with_links(resource: Box<dyn Resource>, links: Links) -> Result<Self> {
        Ok(Self {
            id: resource.id().map_err(Error::from)?,
            resource,
            after: links.after,
            before: links.before,
            triggers: links.triggers,
            retry: links.retry,
        })
    }

    /// Adds dependencies and triggers. A retry policy in `links` overrides the declared one.
    pub(in crate::model) fn add_links(&mut self, links: Links) {
        self.after.extend(links.after);
        self.before.extend(links.before);
        self.triggers.extend(links.triggers);
        self.retry = links.retry.or(self.retry);
    }
}

/// The parts of a declaration that are not properties of its resource.
#[derive(Default)]
pub(in crate::model) struct Links {
    pub(in crate::model) after: Vec<Dependency>,
    pub(in crate::model) before: Vec<Dependency>,
    pub(in crate::model) triggers: Vec<Trigger>,
    pub(in crate::model) retry: Option<Retry>,
}

/// An argument of `cx.add`: a resource or a builder, with or without dependencies.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a resource",
    label = "expected a resource or a complete builder",
    note = "a `command` is complete when it has a condition: `.creates(…)`, `.unless(…)`, `.only_if(…)`, `.refresh_only()` or `.on_every_apply()`",
    note = "a custom kind needs `#[derive(Debug, Clone, Serialize, Deserialize, Resource)]`"
)]
pub trait Add {
    /// The type of the resource.
    type Out: Resource;

    /// Returns the identity of the resource.
    ///
    /// # Errors
    /// The key is invalid.
    fn identity(&self) -> Result<ResourceId>;

    /// Returns the identity of the resource on a host. By default, it is the same on all hosts.
    ///
    /// # Errors
    /// The key is invalid, or depends on a fact that the host does not declare.
    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        let _ = host;
        self.identity()
    }

    /// Builds the resource for a host.
    ///
    /// # Errors
    /// The resource is invalid.
    fn into_parts(self, host: &HostView<'_>) -> Result<Parts>;

    /// See [`Declare::builder_to_amend`].
    #[doc(hidden)]
    fn inner_builder_to_amend(&self) -> Option<Amendable> {
        None
    }

    /// See [`Declare::initial_options`].
    #[doc(hidden)]
    fn inner_initial_options(&self) -> Option<&InitialOptions<Self::Out>> {
        None
    }

    /// Like [`Add::into_parts`], but with another resource in place of the declared one.
    #[doc(hidden)]
    fn into_amended_parts(self, resource: Box<dyn Resource>, host: &HostView<'_>) -> Result<Parts>
    where
        Self: Sized,
    {
        let (id, parts) = (resource.id()?, self.into_parts(host)?);
        Ok(Parts { id, resource, ..parts })
    }

    /// Returns the ID of each declared resource on the host of `cx`. An invalid ID is `None`.
    #[doc(hidden)]
    fn resolve_ids(&self, cx: &mut Cx<'_>) -> Vec<Option<ResourceId>>
    where
        Self: Sized,
    {
        vec![cx.resolve_id(self)]
    }

    /// Declares all resources of this declaration.
    #[doc(hidden)]
    fn declare_at(self, cx: &mut Cx<'_>, at: &Location) -> Handle<Self::Out>
    where
        Self: Sized,
    {
        cx.add_one(self, at.clone())
    }
}

#[diagnostic::do_not_recommend]
impl<B: Declare> Add for B {
    type Out = B::Out;

    fn identity(&self) -> Result<ResourceId> {
        Declare::identity(self)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        Declare::identity_on(self, host)
    }

    fn into_parts(self, host: &HostView<'_>) -> Result<Parts> {
        Declared::new(self).into_parts(host)
    }

    fn inner_builder_to_amend(&self) -> Option<Amendable> {
        self.builder_to_amend()
    }

    fn inner_initial_options(&self) -> Option<&InitialOptions<B::Out>> {
        self.initial_options()
    }

    fn into_amended_parts(self, resource: Box<dyn Resource>, _: &HostView<'_>) -> Result<Parts> {
        Ok(Parts::new(resource.id()?, resource))
    }
}

impl<B: Declare> Add for Declared<B> {
    type Out = B::Out;

    fn identity(&self) -> Result<ResourceId> {
        self.inner.identity()
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        self.inner.identity_on(host)
    }

    fn into_parts(self, host: &HostView<'_>) -> Result<Parts> {
        let (builder, links) = self.split()?;
        Parts::with_links(Box::new(builder.build(host)?), links)
    }

    fn inner_builder_to_amend(&self) -> Option<Amendable> {
        self.inner.builder_to_amend()
    }

    fn inner_initial_options(&self) -> Option<&InitialOptions<B::Out>> {
        self.inner.initial_options()
    }

    fn into_amended_parts(self, resource: Box<dyn Resource>, _: &HostView<'_>) -> Result<Parts> {
        Parts::with_links(resource, self.split()?.1)
    }
}

impl<B: Declare> Declared<B> {
    /// Separates the builder from its dependencies, triggers and retries.
    pub(in crate::model) fn split(self) -> Result<(B, Links)> {
        let timing = if self.immediate {
            Timing::Immediate
        } else {
            Timing::Delayed
        };
        if let Some(retry) = self.retry {
            retry.validate()?;
        }
        let triggers = self.triggers.into_iter().map(|trigger| Trigger { timing, ..trigger });
        let links = Links {
            after: self.after,
            before: self.before,
            triggers: triggers.collect(),
            retry: self.retry,
        };
        Ok((self.inner, links))
    }
}

/// A map from a resource's default ID to its actual IDs on one host. The IDs differ if, for example, a package has
/// another name in the host's distribution family.
pub(crate) type RenamedIds = BTreeMap<ResourceId, BTreeSet<ResourceId>>;

/// All declarations of a host's roles, before the catalog is compiled.
#[derive(Debug, Default)]
pub struct Drafts {
    pub(crate) resources: Vec<Draft>,
    /// Safeguards, which belong to no role or stage and have no place in the order.
    pub(crate) safeguards: Vec<Draft>,
    pub(crate) stages: Vec<StageDraft>,
    pub(crate) waits: Vec<Wait>,
    pub(crate) renamed: RenamedIds,
    /// Resources that are not in the catalog, each with the entry that takes its place in the order.
    pub(crate) aliases: BTreeMap<ResourceId, ResourceId>,
    /// Resources that result from differing declarations, or from a file and its edits.
    pub(crate) combined: BTreeSet<ResourceId>,
    pub(crate) adjustments: Vec<crate::model::Adjustment>,
    /// True if a role or one of its declarations failed. A referenced resource may then be missing from `resources`.
    pub(crate) has_failed: bool,
}

impl Drafts {
    /// Returns whether the resource of `parts` is already declared, with other dependencies.
    pub(super) fn has_in_other_order(&self, parts: &Parts) -> bool {
        // Two handles can stand for the same resource.
        let resolve = |dependency: &Dependency| match dependency {
            Dependency::Handle { draft: Some(draft), .. } => {
                (self.resources.get(*draft)).map(|draft| Dependency::Id(Ok(draft.parts.id.clone())))
            }
            other => Some(other.clone()),
        };
        let mut earlier = self.resources.iter().filter(|draft| draft.parts.id == parts.id);
        earlier.any(|draft| {
            !draft
                .parts
                .after
                .iter()
                .map(resolve)
                .eq(parts.after.iter().map(resolve))
        })
    }
}

/// A resource as a role declared it, before the catalog is compiled.
#[derive(Debug, Clone)]
pub struct Draft {
    pub(crate) parts: Parts,
    pub(crate) at: Location,
    pub(crate) role: &'static str,
    /// The index of the innermost stage that contains the resource.
    pub(crate) stage: Option<usize>,
    pub(crate) conditions: Vec<String>,
    /// The combined condition of the `when_observed` blocks around the declaration.
    pub(crate) guard: Option<Expression>,
    /// True for an observation declared with `ExposeCx::observe`. Such an observation waits for all resources of its
    /// role. It must not count as one of them, or it would wait for itself.
    pub(crate) is_exposed: bool,
    /// The type that the role passed to `cx.add`, for hints.
    pub(crate) declared_as: &'static str,
}

impl Draft {
    /// Creates a draft that belongs to no stage and has no conditions.
    pub(crate) const fn new(parts: Parts, role: &'static str, at: Location) -> Self {
        Self {
            parts,
            at,
            role,
            declared_as: "Resource",
            stage: None,
            conditions: Vec::new(),
            guard: None,
            is_exposed: false,
        }
    }
}
