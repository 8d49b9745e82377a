//! nginx from the distribution, with virtual hosts, TLS, redirects and upstreams.

use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Settings of the role [`Nginx`].
#[derive(Attributes)]
#[attributes(prefix = "nginx")]
pub struct Settings {
    /// Number of worker processes, or `auto` for one per core.
    #[attr(default = "auto")]
    worker_processes: String,
    /// Maximum number of connections of each worker.
    #[attr(default = 1024)]
    worker_connections: u32,
    /// Maximum size of a request body.
    #[attr(default = "16m")]
    client_max_body_size: String,
    /// Further directives for all virtual hosts, such as `gzip on;`.
    #[attr(default = Vec::new())]
    http_directives: Vec<String>,
    /// Groups of servers for `proxy_pass`.
    #[attr(default = Vec::new())]
    upstreams: Vec<Upstream>,
    /// Virtual hosts. The first one on each port also handles requests for unknown host names.
    #[attr(default = Vec::new())]
    sites: Vec<Site>,
}

/// A group of backend servers that nginx can proxy requests to.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Upstream {
    /// Name of the group.
    pub name: String,
    /// Addresses with their parameters, such as `10.0.0.5:8080 weight=2`.
    pub servers: Vec<String>,
    /// Balancing method, such as `least_conn`. Defaults to round robin.
    pub method: Option<String>,
}

impl AttributeValue for Upstream {}

/// A virtual host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Site {
    /// Host names.
    pub names: Vec<String>,
    /// Arguments of `listen`, such as `[::]:80` or `443 ssl`. Defaults to port 80.
    pub listen: Vec<String>,
    /// Directory with static files.
    pub root: Option<String>,
    /// URL to proxy all requests to, such as `http://app` for the upstream `app`.
    pub proxy_pass: Option<String>,
    /// URL to redirect all requests to. The request path is appended.
    pub redirect: Option<String>,
    /// Path of the TLS certificate on the host.
    pub certificate: Option<String>,
    /// Path of the private key. Defaults to the file of the certificate.
    pub certificate_key: Option<String>,
    /// Further directives, such as `location` blocks.
    pub directives: Vec<String>,
}

impl AttributeValue for Site {}

/// Ensures that nginx runs.
#[derive(Role, Clone)]
#[role(name = "nginx")]
pub struct Nginx;

impl Declares for Nginx {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.require_family()?;
        cx.add(package("nginx"));
        // Keep all virtual hosts in one file, so that `nginx -t` can verify the complete new configuration before it
        // replaces the old one.
        let config = file("/etc/nginx/nginx.conf").content(template!("nginx.conf.j2", Settings));
        let config = cx.add(config.verify(["/usr/sbin/nginx", "-t", "-c", "{}"]));
        cx.add(service("nginx").enabled().running().reload_on(config));
        Ok(())
    }
}
