use crate::kinds::prelude::*;
use crate::kinds::{PackageBuilder, package};
use crate::model::{Add, Cx, Handle, Parts};
use crate::words::Location;

/// The declarations of several packages; see [`packages()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct Packages<A = PackageBuilder>(Vec<A>);

/// Ensures that several packages are installed. Declares a [`package()`] for each name.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let tools = cx.add(packages(["curl", "jq"]));
/// cx.add(packages(["telnet", "rsh-client"]).each(|package| package.absent().after(tools)));
/// # Ok(())
/// # }
/// ```
///
/// The handle refers to all these packages.
#[reference]
pub fn packages<N: Into<String>>(names: impl IntoIterator<Item = N>) -> Packages {
    Packages(names.into_iter().map(|name| package(name)).collect())
}

#[reference]
impl<A> Packages<A> {
    /// Changes the declaration of each package, for example to add options or dependencies.
    pub fn each<B: Add>(self, change: impl FnMut(A) -> B) -> Packages<B> {
        Packages(self.0.into_iter().map(change).collect())
    }
}

fn not_one_resource() -> Error {
    Error::message("invalid use of `packages(…)`: expected one resource; use `package(…)`")
}

#[diagnostic::do_not_recommend]
impl<A: Add> Add for Packages<A> {
    type Out = A::Out;

    fn identity(&self) -> Result<ResourceId> {
        Err(not_one_resource())
    }

    fn into_parts(self, _: &HostView<'_>) -> Result<Parts> {
        Err(not_one_resource())
    }

    fn resolve_ids(&self, cx: &mut Cx<'_>) -> Vec<Option<ResourceId>> {
        self.0.iter().flat_map(|one| one.resolve_ids(cx)).collect()
    }

    fn declare_at(self, cx: &mut Cx<'_>, at: &Location) -> Handle<A::Out> {
        let first = cx.drafts.resources.len();
        self.0.into_iter().for_each(|one| _ = one.declare_at(cx, at));
        Handle::of_drafts(cx.index(), first..cx.drafts.resources.len())
    }
}
