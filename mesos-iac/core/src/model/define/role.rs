use crate::model::{Cx, ExposeCx, IncludeCx, Result, RollingUpdate};
use dyn_clone::DynClone;
use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// A reusable module that declares the resources of a host. Implemented by `#[derive(Role)]`, never by hand.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// /// Keeps the clock synchronized.
/// #[derive(Role, Clone)]
/// #[role(name = "time")]
/// #[resource(chrony = package("chrony"))]
/// #[resource(service("chrony").enabled().running().after(chrony))]
/// struct Time;
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a role",
    label = "not a role",
    note = "add `#[derive(Role, Clone)] #[role(name = \"…\")]`"
)]
pub trait Role: Any + DynClone + Send + Sync {
    /// Returns the qualified name of the role: `CRATE.NAME`.
    fn name(&self) -> &'static str;

    /// Returns whether `other` is the same role with the same settings.
    fn equals(&self, other: &dyn Role) -> bool;

    /// Returns the `impl Declares` of the role, which does nothing if the role has none.
    fn behavior(&self) -> &dyn Declares;

    /// Runs `#[defaults(…)]` and `#[include(…)]`.
    #[doc(hidden)]
    fn include_by_attributes(&self, _: &mut IncludeCx<'_>) -> Result<()> {
        Ok(())
    }

    /// Runs `#[expose(…)]`.
    #[doc(hidden)]
    fn expose_by_attributes(&self, _: &mut ExposeCx<'_>) -> Result<()> {
        Ok(())
    }

    /// Runs `#[resource(…)]` and `#[after(…)]`.
    #[doc(hidden)]
    fn declare_by_attributes(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }

    /// Returns the value of the field that `#[role(instance = …)]` names. A host can have such a role several times.
    #[doc(hidden)]
    fn role_instance_name(&self) -> Option<String> {
        None
    }
}

dyn_clone::clone_trait_object!(Role);

/// A role that may lack an `impl Declares`. The compiler chooses the inherent method if its bound holds, and otherwise
/// that of [`WithoutImpl`].
#[doc(hidden)]
pub struct MaybeDeclares<'r, R>(pub &'r R);

impl<'r, R: Declares> MaybeDeclares<'r, R> {
    #[must_use]
    pub const fn behavior(self) -> &'r dyn Declares {
        self.0
    }
}

#[doc(hidden)]
pub trait WithoutImpl: Sized {
    fn behavior(self) -> &'static dyn Declares {
        struct Nothing;
        impl Declares for Nothing {}
        &Nothing
    }
}

impl<R> WithoutImpl for MaybeDeclares<'_, R> {}

/// The attributes of a role, followed by its `impl Declares`.
pub(super) struct WholeRole<'r>(pub(super) &'r dyn Role);

impl Declares for WholeRole<'_> {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        self.0.include_by_attributes(cx)?;
        self.0.behavior().include(cx)
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        self.0.expose_by_attributes(cx)?;
        self.0.behavior().expose(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        self.0.declare_by_attributes(cx)?;
        self.0.behavior().declare(cx)
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        self.0.behavior().rolling_update(cx)
    }
}

/// Returns the name of a role without its crate.
#[must_use]
pub fn short_role_name(qualified: &str) -> &str {
    // The name of an instance may contain dots: `roles.site[example.com]`.
    let end = qualified.find('[').unwrap_or(qualified.len());
    qualified[..end]
        .rfind('.')
        .map_or(qualified, |dot| &qualified[dot + 1..])
}

/// Returns `NAME[INSTANCE]`. Public types hold role names as `&'static str`, so each distinct name is kept until the
/// program ends.
pub(crate) fn with_instance(name: &str, instance: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let name = format!("{name}[{instance}]");
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.get(name.as_str()).copied().unwrap_or_else(|| name.leak());
    names.insert(name);
    name
}

/// Returns whether `name` is the qualified or the short name of a role. A name without an instance means all instances.
pub(crate) fn is_role_named(qualified: &str, name: &str) -> bool {
    let without_instance = qualified.split('[').next().unwrap_or_default();
    let mut spellings = [qualified, without_instance].into_iter();
    spellings.any(|role| role == name || short_role_name(role) == name)
}

/// Returns the instance in a name of the form `NAME[INSTANCE]`.
pub(crate) fn instance_of(name: &str) -> Option<&str> {
    name.split_once('[')?.1.strip_suffix(']')
}

/// The implementation of a role: the roles it includes, the endpoints it exposes and the resources it declares.
/// Implement the methods that the attributes of `#[derive(Role)]` cannot express. In each phase, the attributes run first.
///
/// A cluster is compiled in three phases: roles include other roles, then expose endpoints, then declare resources.
/// Each phase finishes for all hosts before the next one starts. A role that declares resources can therefore see the
/// roles and endpoints of all hosts.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// #[derive(Role, Clone)]
/// #[role(name = "hosts-file")]
/// struct HostsFile;
///
/// impl Declares for HostsFile {
///     fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
///         let mut lines = String::from("127.0.0.1 localhost\n");
///         for peer in cx.hosts_with::<HostsFile>() {
///             lines.push_str(&format!("{} {}\n", peer.addr()?, peer.name()));
///         }
///         cx.add(file("/etc/hosts").content(lines));
///         Ok(())
///     }
/// }
/// ```
#[diagnostic::on_unimplemented(
    message = "role `{Self}` declares no resources",
    label = "role without resources",
    note = "add `#[resource(…)]` attributes, or write `impl Declares for {Self} {{ fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {{ … }} }}`"
)]
pub trait Declares {
    /// Phase 1: includes other roles.
    ///
    /// # Errors
    /// A required attribute is not set.
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        let _ = cx;
        Ok(())
    }

    /// Phase 2: exposes endpoints to other roles.
    ///
    /// # Errors
    /// A required attribute is not set.
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let _ = cx;
        Ok(())
    }

    /// Phase 3: declares the resources of a host.
    ///
    /// # Errors
    /// An attribute is not set, or a resource is invalid.
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let _ = cx;
        Ok(())
    }

    /// Returns the rules for updating the hosts of this role in batches. With `None`, `apply` changes all hosts at
    /// once.
    ///
    /// # Errors
    /// An attribute is not set, or a health check or leader check is invalid.
    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let _ = cx;
        Ok(None)
    }
}

/// Information that a role offers to other roles, such as the address at which its host accepts clients. Endpoints are
/// looked up by type.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// #[derive(Debug, Clone, PartialEq)]
/// struct ZooKeeperClient { address: std::net::SocketAddr }
/// impl Endpoint for ZooKeeperClient {}
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an endpoint",
    label = "not an endpoint",
    note = "add `impl Endpoint for {Self} {{}}`"
)]
pub trait Endpoint: Any + fmt::Debug + Clone + Send + Sync {
    /// Returns the port that a firewall opens for the endpoint. After its role is dropped, only `--prune` closes that port.
    fn port_to_open(&self) -> Option<u16> {
        None
    }
}

/// An object-safe form of [`Endpoint`], so that endpoints of different types can be stored in one list.
trait AnyEndpoint: Any + fmt::Debug + Send + Sync {}

impl<E: Endpoint> AnyEndpoint for E {}

/// An endpoint that a role exposes on its host.
#[derive(Debug, Clone)]
pub struct EndpointInstance {
    /// The index of the host in the cluster's list of hosts.
    pub host: usize,
    /// The qualified name of the exposing role, with its instance.
    pub(crate) role: &'static str,
    pub(crate) port: Option<u16>,
    endpoint: Arc<dyn AnyEndpoint>,
}

impl EndpointInstance {
    pub(crate) fn new<E: Endpoint>(host: usize, role: &'static str, endpoint: E) -> Self {
        Self {
            host,
            role,
            port: endpoint.port_to_open(),
            endpoint: Arc::new(endpoint),
        }
    }

    /// Returns the endpoint if it has the type `E`.
    pub(crate) fn get<E: Endpoint>(&self) -> Option<&E> {
        let endpoint: &dyn Any = &*self.endpoint;
        endpoint.downcast_ref()
    }
}

impl PartialEq for EndpointInstance {
    /// Compares the hosts and the `Debug` output of the endpoints, because endpoints need not implement `PartialEq`.
    fn eq(&self, other: &Self) -> bool {
        self.host == other.host && format!("{:?}", self.endpoint) == format!("{:?}", other.endpoint)
    }
}
