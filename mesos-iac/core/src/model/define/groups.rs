use crate::model::{Dependencies, Dependency, Role, short_type_name};
use crate::words::Location;
use std::any::{TypeId, type_name};
use std::fmt;
use std::marker::PhantomData;

/// A reference to all resources of a role; see [`role`].
#[must_use = "a reference has no effect until it is passed to `.after(…)` or a similar method"]
pub struct RoleReference<R> {
    is_optional: bool,
    role: PhantomData<fn() -> R>,
}

/// References all resources of a role on this host: `.after(role::<ZooKeeper>())`.
///
/// `.after(role)` waits for all resources of the role, including those of the roles that it includes. `.before(role)`
/// delays only the role's own resources. Included roles are not delayed, because other roles may include them too.
///
/// It is an error if the host doesn't have the role, or if the role declares no resources on the host.
/// [`RoleReference::if_any`] allows both cases.
pub const fn role<R: Role>() -> RoleReference<R> {
    RoleReference {
        is_optional: false,
        role: PhantomData,
    }
}

impl<R: Role> RoleReference<R> {
    /// Makes the dependency optional: the role may be missing or empty on a host.
    pub const fn if_any(mut self) -> Self {
        self.is_optional = true;
        self
    }

    /// References one instance of the role. Without this method, the reference means all instances on the host.
    #[must_use]
    pub fn instance(self, name: impl AsRef<str>) -> Dependency {
        Dependency::Role {
            role: TypeId::of::<R>(),
            type_name: crate::model::with_instance(type_name::<R>(), name.as_ref()),
            is_optional: self.is_optional,
        }
    }
}

impl<R> Clone for RoleReference<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for RoleReference<R> {}

impl<R> fmt::Debug for RoleReference<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RoleReference({})", short_type_name(type_name::<R>()))
    }
}

impl<R: Role> Dependencies for RoleReference<R> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        list.push(Dependency::Role {
            role: TypeId::of::<R>(),
            type_name: type_name::<R>(),
            is_optional: self.is_optional,
        });
    }
}

/// A named group of resources within a role. Other resources can depend on the group as a whole.
///
/// Created by [`Cx::stage`](crate::model::Cx::stage). A stage can be used only on the host that it was created for.
///
/// Depending on an empty stage has no effect.
#[derive(Debug, Clone, Copy)]
pub struct Stage<T = ()> {
    host: usize,
    stage: usize,
    /// The return value of the closure passed to `Cx::stage`. `None` if the closure returned an error.
    pub out: Option<T>,
}

impl<T> Stage<T> {
    pub(crate) const fn new(host: usize, stage: usize, out: Option<T>) -> Self {
        Self { host, stage, out }
    }
}

impl<T> Dependencies for &Stage<T> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        list.push(Dependency::Stage {
            host: self.host,
            stage: self.stage,
        });
    }
}

impl<T> Dependencies for Stage<T> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        (&self).add_to(list);
    }
}

/// A stage as `Cx::stage` declared it, before the catalog is compiled.
#[derive(Debug)]
pub struct StageDraft {
    pub(crate) name: String,
    pub(crate) role: &'static str,
    pub(crate) at: Location,
    /// The index of the enclosing stage.
    pub(crate) within: Option<usize>,
}

/// Dependencies that every resource of a role or stage must wait for.
#[derive(Debug)]
pub struct Wait {
    pub(crate) role: &'static str,
    pub(crate) stage: Option<usize>,
    pub(crate) on: Vec<Dependency>,
    pub(crate) at: Location,
}
