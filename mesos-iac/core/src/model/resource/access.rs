use crate::model::{Diff, ReadSystem, Resource, RunContext};

/// The access that a resource gives, such as a key, a right in a database, or an open port.
///
/// A host records the [`Grant`]s of each resource. Every run revokes those that no resource gives any more.
/// Implement this trait, and return `Some(self)` from [`Converge::access`](super::Converge::access).
pub trait Access {
    /// Returns each piece of access that the declaration gives. An absent resource gives none.
    fn grants(&self) -> Vec<Grant>;

    /// Returns whether running programs need the access, as they need a database login or an open port. If the whole
    /// role of such a resource leaves the definition, its grants stay, and runs fail until `--prune` or `forget`.
    fn serves_programs(&self) -> bool {
        false
    }

    /// Returns whether the revocations leave nothing for `--prune`. The resource then never stays as an orphan.
    fn is_only_access(&self) -> bool {
        false
    }

    /// Returns the part of a revocation that remains while this resource is declared. The revocation is that of a grant
    /// which an earlier declaration of the resource has made. Returns `None` if the resource itself decides about it.
    fn narrow_revocation(&self, revocation: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        Some(revocation)
    }

    /// Returns whether programs read the name of this access when they start, so that it must outlast their restart.
    #[doc(hidden)]
    fn outlasts_restarts(&self) -> bool {
        false
    }

    /// Returns whether this one resource opens the ports of all roles of its host.
    #[doc(hidden)]
    fn admits_to_endpoints(&self) -> bool {
        false
    }

    /// If a change of such a resource closes one of `ports`, returns a resource that makes the rest of that change.
    #[doc(hidden)]
    fn spare_ports(&self, _diff: &Diff, _ports: &[u16]) -> Option<Box<dyn Resource>> {
        None
    }

    /// Returns a replacement for this revocation, if the object on the host has more than access.
    #[doc(hidden)]
    fn narrow_on_host(&self, _system: &dyn ReadSystem) -> Option<Box<dyn Resource>> {
        None
    }

    /// Returns why this revocation must wait for another run.
    #[doc(hidden)]
    fn reason_to_wait(&self, _system: &dyn ReadSystem, _run: &RunContext<'_>) -> Option<String> {
        None
    }

    /// Returns whether this revocation concerns the account of a person, so that no program needs the access.
    #[doc(hidden)]
    fn concerns_person(&self, _system: &dyn ReadSystem) -> bool {
        false
    }

    /// Returns whether this revocation would change an object that gives no access.
    #[doc(hidden)]
    fn is_needless(&self, _system: &dyn ReadSystem) -> bool {
        false
    }
}

/// A piece of access, with the resource that takes it away.
#[derive(Debug)]
#[must_use]
pub struct Grant {
    pub(crate) name: String,
    pub(crate) revocation: Box<dyn Resource>,
    pub(crate) is_login: bool,
}

impl Grant {
    /// Creates a grant. `name`, such as `group sudo of kim`, identifies the access on its host, whichever resource
    /// gives it. `revocation` must delete no data, contain no secret, and need no change if the access is gone.
    pub fn new(name: impl AsRef<str>, revocation: impl Resource) -> Self {
        Self {
            name: crate::words::visible(name.as_ref()).replace(['\t', '\n'], " "),
            revocation: Box::new(revocation),
            is_login: false,
        }
    }

    /// Marks the login that an account has by its mere existence. Only a run that has created the account gives it.
    /// If the account is declared again, its check must restore the login: see [`RunContext::was_revoked`].
    pub const fn of_created_account(mut self) -> Self {
        self.is_login = true;
        self
    }
}
