//! The methods `amend`, `edit`, `replace` and `without`, and the types of their arguments.

use crate::kinds::Edit;
use crate::model::define::declare::Links;
use crate::model::define::pool::Pool;
use crate::model::{
    Appliance, AttributeGroup, ClusterBuilder, Declare, Declared, Error, Host, HostView, Hosts, IncludeCx, Resource,
    Result,
};
use crate::words::{Location, ResourceId};
use std::any::{Any, type_name};
use std::fmt;
use std::sync::Arc;

/// The start of a declaration, such as `file("/etc/motd")`, that names the resource of an amendment.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not select a resource",
    label = "expected the start of a declaration, such as `file(\"/etc/motd\")`",
    note = "to add dependencies or triggers, put them into the closure: `.amend(service(\"a\"), |it| it.restart_on(…), \"…\")`"
)]
pub trait Selector: Sized + Send + Sync + 'static {
    /// The builder that the role passes to `cx.add`.
    type Builder: Declare + Clone + Send + Sync + 'static;

    #[doc(hidden)]
    const IS_OPTIONAL: bool = false;

    /// False if `into_builder` adds a setting only to get a builder.
    #[doc(hidden)]
    const IS_COMPLETE: bool = true;

    #[doc(hidden)]
    fn into_builder(self) -> Self::Builder;

    /// Makes the amendment optional. Without this method, it is an error if no host declares the resource.
    fn if_any(self) -> IfAny<Self> {
        IfAny(self)
    }
}

#[diagnostic::do_not_recommend]
impl<B: Declare + Clone + Send + Sync + 'static> Selector for B {
    type Builder = B;

    fn into_builder(self) -> B {
        self
    }
}

/// A [`Selector`] for a resource that may be missing; see [`Selector::if_any`].
#[derive(Debug, Clone)]
pub struct IfAny<S>(S);

impl<S: Selector> Selector for IfAny<S> {
    type Builder = S::Builder;
    const IS_OPTIONAL: bool = true;
    const IS_COMPLETE: bool = S::IS_COMPLETE;

    fn into_builder(self) -> S::Builder {
        self.0.into_builder()
    }
}

/// The result of the closure of `amend`: the builder `B`, with or without further dependencies and triggers.
#[diagnostic::on_unimplemented(
    message = "the closure of `amend` must return `{B}`, not `{Self}`",
    note = "to declare the resource with another builder, use `replace`"
)]
pub trait Amended<B> {
    #[doc(hidden)]
    fn into_declared(self) -> Declared<B>;
}

#[diagnostic::do_not_recommend]
impl<B: Declare> Amended<B> for B {
    fn into_declared(self) -> Declared<B> {
        Declared::new(self)
    }
}

#[diagnostic::do_not_recommend]
impl<B: Declare> Amended<B> for Declared<B> {
    fn into_declared(self) -> Self {
        self
    }
}

/// A builder of any type.
pub(super) trait AnyBuilder: Any + Send + Sync {
    fn id_on(&self, host: &HostView<'_>) -> Result<ResourceId>;
    fn default_id(&self) -> Result<ResourceId>;
    fn build_on(&self, host: &HostView<'_>) -> Result<Box<dyn Resource>>;
    fn type_name(&self) -> &'static str;
}

impl<B: Declare + Clone + Send + Sync + 'static> AnyBuilder for B {
    fn id_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        self.identity_on(host)
    }

    fn default_id(&self) -> Result<ResourceId> {
        self.identity()
    }

    fn build_on(&self, host: &HostView<'_>) -> Result<Box<dyn Resource>> {
        Ok(Box::new(self.clone().build(host)?))
    }

    fn type_name(&self) -> &'static str {
        type_name::<B>()
    }
}

/// A builder that amendments can change; see [`Declare::builder_to_amend`].
#[derive(Clone)]
pub struct Amendable(pub(super) Arc<dyn AnyBuilder>);

impl Amendable {
    /// Copies a builder.
    pub fn new<B: Declare + Clone + Send + Sync + 'static>(builder: &B) -> Self {
        Self(Arc::new(builder.clone()))
    }
}

impl fmt::Debug for Amendable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Amendable({})", self.0.type_name())
    }
}

/// Implements [`Declare::builder_to_amend`] for a builder that is `Clone`. Write it inside `impl Declare`.
#[macro_export]
macro_rules! amendable {
    () => {
        fn builder_to_amend(&self) -> ::core::option::Option<$crate::Amendable> {
            ::core::option::Option::Some($crate::Amendable::new(self))
        }
    };
}

/// Changes a builder. Returns `None` if the builder has another type than the closure expects.
type ChangeBuilder = dyn Fn(&dyn Any) -> Option<Result<(Arc<dyn AnyBuilder>, Links)>> + Send + Sync;

#[derive(Clone)]
pub(super) enum Action {
    Amend(Arc<ChangeBuilder>),
    Edit,
    Replace,
    Drop,
}

#[derive(Clone)]
pub(crate) struct Amendment {
    /// The selector. For a replacement or an edit, this is also the new declaration.
    pub(super) builder: Arc<dyn AnyBuilder>,
    pub(super) action: Action,
    pub(super) is_optional: bool,
    is_complete: bool,
    pub(super) reason: String,
    pub(super) at: Location,
}

impl fmt::Debug for Amendment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Amendment({})", self.at)
    }
}

impl Amendment {
    #[track_caller]
    fn new<S: Selector>(selector: S, action: Action, reason: String) -> Self {
        Self {
            builder: Arc::new(selector.into_builder()),
            action,
            is_optional: S::IS_OPTIONAL,
            is_complete: S::IS_COMPLETE,
            reason,
            at: Location::caller(),
        }
    }

    /// Checks the amendment, and returns the resource that it changes on a host.
    pub(super) fn target_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        if self.reason.trim().is_empty() || self.reason.contains(char::is_control) {
            return Err(Error::message(
                "missing reason: expected one line that says why the amendment is needed",
            ));
        }
        match self.action {
            Action::Replace if !self.is_complete => Err(Error::message(
                "incomplete replacement: expected a command with a guard, such as `.creates(…)`",
            )),
            Action::Edit => {
                let edit = self.builder.build_on(host)?;
                let edit = (&*edit as &dyn Any).downcast_ref::<Edit>();
                Ok(ResourceId::new(
                    "core.file",
                    edit.map_or("", |edit| edit.path().as_str()),
                )?)
            }
            _ => self.builder.id_on(host),
        }
    }
}

macro_rules! amendment_methods {
    ($type:ty, ($($receiver:tt)+) -> $out:ty, |$amendment:ident| $add:expr) => {
        impl $type {
            /// Changes a resource that a role declares, as if the calls in `change` were appended to the declaration.
            /// The resource keeps its dependencies and triggers, and `change` can add more.
            #[track_caller]
            pub fn amend<S: Selector, A: Amended<S::Builder>>(
                $($receiver)+,
                resource: S,
                change: impl Fn(S::Builder) -> A + Send + Sync + 'static,
                reason: impl Into<String>,
            ) -> $out {
                let change = move |builder: &dyn Any| {
                    let changed = change(builder.downcast_ref::<S::Builder>()?.clone()).into_declared();
                    Some(changed.split().map(|(builder, links)| (Arc::new(builder) as Arc<dyn AnyBuilder>, links)))
                };
                let $amendment = Amendment::new(resource, Action::Amend(Arc::new(change)), reason.into());
                $add
            }

            /// Applies an edit, such as [`line`](crate::kinds::line()), to a file that a role declares.
            #[track_caller]
            pub fn edit<S>($($receiver)+, edit: S, reason: impl Into<String>) -> $out
            where
                S: Selector<Builder: Declare<Out = Edit>>,
            {
                let $amendment = Amendment::new(edit, Action::Edit, reason.into());
                $add
            }

            /// Replaces all properties of a resource that a role declares. The resource keeps its dependencies and
            /// triggers.
            #[track_caller]
            pub fn replace($($receiver)+, resource: impl Selector, reason: impl Into<String>) -> $out {
                let $amendment = Amendment::new(resource, Action::Replace, reason.into());
                $add
            }

            /// Stops managing a resource that a role declares. To remove it from the host, replace it with an absent
            /// resource instead.
            #[track_caller]
            pub fn without($($receiver)+, resource: impl Selector, reason: impl Into<String>) -> $out {
                let $amendment = Amendment::new(resource, Action::Drop, reason.into());
                $add
            }
        }
    };
}

amendment_methods!(ClusterBuilder, (mut self) -> Self, |amendment| {
    self.settings.amendments.push(amendment);
    self
});
amendment_methods!(Appliance, (mut self) -> Self, |amendment| {
    self.settings.amendments.push(amendment);
    self
});
amendment_methods!(AttributeGroup, (mut self) -> Self, |amendment| {
    self.settings.amendments.push(amendment);
    self
});
amendment_methods!(Host, (mut self) -> Self, |amendment| {
    self.settings.amendments.push(amendment);
    self
});
amendment_methods!(Hosts, (mut self) -> Self, |amendment| {
    for host in &mut self.hosts {
        host.settings.amendments.push(amendment.clone());
    }
    self
});
amendment_methods!(Pool, (mut self) -> Self, |amendment| {
    if let Some(pool) = self.0.hosts.first_mut() {
        pool.settings.amendments.push(amendment);
    }
    self
});
amendment_methods!(IncludeCx<'_>, (&mut self) -> (), |amendment| self.amendments.push(amendment));
