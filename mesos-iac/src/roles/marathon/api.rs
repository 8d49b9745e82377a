use crate::model::{Cx, Declares, Endpoint, ExposeCx, Result};
use crate::roles::Version;
use crate::words::Secret;
use mesos_iac_macros::Role;
use std::net::SocketAddr;

/// Address, version and login of the Marathon HTTP API. The Marathon roles publish this endpoint for other roles.
#[derive(Debug, Clone, PartialEq)]
pub struct MarathonApi {
    /// Address and port that other hosts connect to.
    pub addr: SocketAddr,
    /// Version of Marathon.
    pub version: Version,
    /// Name and password, separated by a colon, if the API requires a login.
    pub credentials: Option<Secret<String>>,
}

impl Endpoint for MarathonApi {}

impl MarathonApi {
    /// Creates an endpoint for an API that requires no login.
    #[must_use]
    pub const fn at(addr: SocketAddr, version: Version) -> Self {
        Self {
            addr,
            version,
            credentials: None,
        }
    }

    /// Sets the login: name and password, separated by a colon.
    #[must_use]
    pub fn credentials(mut self, credentials: Secret<String>) -> Self {
        self.credentials = Some(credentials);
        self
    }
}

/// Role that points to an external Marathon server, which this definition does not manage. The `deploy` command reaches
/// that Marathon through the host that has this role. The role changes nothing on the host.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::marathon::MarathonElsewhere;
///
/// # fn cluster() -> Result<Cluster> {
/// let marathon = MarathonElsewhere::at(([10, 0, 0, 1], 8080), Version::new(1, 5, 15));
/// Cluster::new("lab").hosts(host("agent-1").role(marathon)).build()
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "marathon-elsewhere")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct MarathonElsewhere {
    api: MarathonApi,
}

impl MarathonElsewhere {
    /// Creates the role for the Marathon server at `addr`. The host with this role must be able to reach that address.
    pub fn at(addr: impl Into<SocketAddr>, version: Version) -> Self {
        Self {
            api: MarathonApi::at(addr.into(), version),
        }
    }

    /// Sets the login: name and password, separated by a colon.
    pub fn credentials(self, credentials: Secret<String>) -> Self {
        Self {
            api: self.api.credentials(credentials),
        }
    }
}

impl Declares for MarathonElsewhere {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(self.api.clone());
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}
