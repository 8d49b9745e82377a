//! nginx and its sites.

use super::checks::{check_line, check_port, check_word, is_debian};
use super::endpoints::{Client, Port, addresses_of};
use crate::prelude::*;
use mesos_iac_core::__private::CollectTree as _;
use serde::Serialize;
use std::collections::BTreeMap;

const CONFIG: &str = "/etc/nginx/nginx.conf";
const HELPER: &str = "/usr/local/sbin/nginx-helper";

/// Settings of [`Nginx`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.nginx")]
pub struct NginxSettings {
    /// Networks from which the firewall accepts requests. If the list is empty, it accepts all addresses.
    #[attr(default = [])]
    networks: Vec<String>,
    /// Also listens on IPv6. Defaults to true if the address of the host is an IPv6 address.
    #[attr(default_with = |host| Ok(host.addr().is_ok_and(|address| address.contains(':'))))]
    uses_ipv6: bool,
    /// Maximum number of connections of each worker process.
    #[attr(default = 1024)]
    worker_connections: u32,
    /// Directives for all sites with their arguments, without the final semicolon.
    #[attr(default = [
        ("access_log", "/var/log/nginx/access.log"),
        ("client_max_body_size", "16m"),
        ("sendfile", "on"),
        ("server_tokens", "off"),
        ("ssl_protocols", "TLSv1.2 TLSv1.3"),
    ])]
    options: BTreeMap<String, String>,
}

/// Ensures that nginx serves the [`Site`]s of the host; see [`NginxSettings`]. Each site includes this role.
///
/// All sites are in `/etc/nginx/nginx.conf`, so nginx checks the whole configuration before the file is replaced, and a
/// removed site disappears in the next run. To remove the last site, assign this role instead. The file
/// includes `/etc/nginx/conf.d`, but not `sites-enabled`.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "nginx")]
pub struct Nginx;

/// A site of [`Nginx`]. A host can have many sites. The first one on a port also answers requests for unknown names.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Site;
///
/// let web = host("web")
///     .role(Site::new("shop.example").alias("www.shop.example").proxy_to("shop"))
///     .role(Site::new("docs.example").root("/srv/docs"));
/// ```
#[derive(Debug, Role, Clone, PartialEq)]
#[role(name = "site", instance = domain)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Site {
    domain: String,
    aliases: Vec<String>,
    port: Option<u16>,
    source: Option<Source>,
    tls: Option<Tls>,
    directives: Vec<String>,
}

/// The origin of a site's answers.
#[derive(Debug, Clone, PartialEq)]
enum Source {
    Directory(String),
    Service(String),
    Redirect(String),
}

#[derive(Debug, Clone, PartialEq)]
struct Tls {
    certificate_path: String,
    key_path: String,
    /// The certificate and the key, if the role writes them.
    content: Option<(String, Secret)>,
}

impl Site {
    /// Creates the role for the site with this domain name.
    pub fn new(domain: impl Into<String>) -> Self {
        Self {
            domain: domain.into(),
            aliases: Vec::new(),
            port: None,
            source: None,
            tls: None,
            directives: Vec::new(),
        }
    }

    /// Adds another name of the site, such as `*.shop.example`.
    pub fn alias(mut self, name: impl Into<String>) -> Self {
        self.aliases.push(name.into());
        self
    }

    /// Sets the port. Defaults to 80, or to 443 with TLS.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = Some(port);
        self
    }

    /// Serves the files in a directory. The role does not create the directory.
    pub fn root(mut self, directory: impl Into<String>) -> Self {
        self.source = Some(Source::Directory(directory.into()));
        self
    }

    /// Passes requests to all hosts that offer a service: an [`App`](super::App) of this name, or another [`Port`].
    pub fn proxy_to(mut self, service: impl Into<String>) -> Self {
        self.source = Some(Source::Service(service.into()));
        self
    }

    /// Redirects requests to a URL such as `https://shop.example`. The path of the request is appended.
    pub fn redirect_to(mut self, url: impl Into<String>) -> Self {
        self.source = Some(Source::Redirect(url.into()));
        self
    }

    /// Uses TLS with a certificate chain and a key in PEM format. With the default port, port 80 redirects to HTTPS.
    pub fn tls(mut self, certificate: impl Into<String>, key: Secret) -> Self {
        // Keep both in one file, so that a run verifies and replaces them together.
        let path = format!("/etc/nginx/{}.pem", self.domain);
        self.tls = Some(Tls {
            certificate_path: path.clone(),
            key_path: path,
            content: Some((certificate.into(), key)),
        });
        self
    }

    /// Like [`Site::tls`], but with files that are already on the host.
    pub fn tls_files(mut self, certificate: impl Into<String>, key: impl Into<String>) -> Self {
        self.tls = Some(Tls {
            certificate_path: certificate.into(),
            key_path: key.into(),
            content: None,
        });
        self
    }

    /// Adds text in the syntax of nginx to the `server` block, such as `location /ping { return 200; }`.
    pub fn directive(mut self, text: impl Into<String>) -> Self {
        self.directives.push(text.into());
        self
    }

    fn main_port(&self) -> u16 {
        self.port.unwrap_or(if self.tls.is_some() { 443 } else { 80 })
    }

    const fn redirects_to_https(&self) -> bool {
        self.tls.is_some() && self.port.is_none()
    }

    fn ports(&self) -> impl Iterator<Item = u16> {
        [self.main_port()]
            .into_iter()
            .chain(self.redirects_to_https().then_some(80))
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        [&self.domain].into_iter().chain(&self.aliases)
    }

    fn check(&self) -> Result<()> {
        for name in self.names() {
            check_word("name of a site", name, "-_.*")?;
        }
        if let Some(tls) = &self.tls {
            quote_path(&tls.certificate_path)?;
            quote_path(&tls.key_path)?;
        }
        match &self.source {
            Some(Source::Directory(path)) => quote_path(path).map(drop),
            Some(Source::Redirect(url)) if !url.starts_with("http://") && !url.starts_with("https://") => {
                Err(Error::message(format!(
                    "invalid URL {url:?}: expected `http://` or `https://` at the start"
                )))
            }
            Some(Source::Redirect(url)) => quote("URL", url).map(drop),
            None if self.directives.is_empty() => Err(Error::message(
                "the site has no content: add `.root(…)`, `.proxy_to(…)`, `.redirect_to(…)` or `.directive(…)`",
            )),
            Some(Source::Service(_)) | None => Ok(()),
        }
    }

    fn to_server_block(&self, cx: &Cx<'_>) -> Result<ServerBlock> {
        let mut block = ServerBlock {
            domain: self.domain.clone(),
            names: self.names().cloned().collect(),
            port: self.main_port(),
            redirects_to_https: self.redirects_to_https(),
            directives: self.directives.clone(),
            ..ServerBlock::default()
        };
        if let Some(tls) = &self.tls {
            block.certificate = Some(quote_path(&tls.certificate_path)?);
            block.key = Some(quote_path(&tls.key_path)?);
        }
        match &self.source {
            Some(Source::Directory(path)) => block.root = Some(quote_path(path)?),
            // The site reports an unknown service itself, so that the error names the line of the site.
            Some(Source::Service(service)) => block.backends = addresses_of(cx, service).unwrap_or_default(),
            Some(Source::Redirect(url)) => block.redirect = Some(quote("URL", url.trim_end_matches('/'))?),
            None => {}
        }
        Ok(block)
    }
}

/// Escapes text for use between double quotes. nginx has no escape for `$`, which starts a variable.
fn quote(noun: &str, text: &str) -> Result<String> {
    if check_line(noun, text)?.contains('$') {
        return Err(Error::message(format!(
            "invalid {noun} {text:?}: expected text without `$`; to use a variable, write a `.directive(…)`"
        )));
    }
    Ok(text.replace('\\', "\\\\").replace('"', "\\\""))
}

fn quote_path(path: &str) -> Result<String> {
    quote("path", AbsPath::new(path)?.as_str())
}

/// Endpoint that passes a site to the role [`Nginx`] on the same host.
#[derive(Debug, Clone)]
struct ServedSite(Site);

impl Endpoint for ServedSite {}

impl Declares for Site {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Nginx);
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        self.check()?;
        let networks = cx.get(NginxSettings::NETWORKS)?;
        for port in self.ports() {
            cx.expose(
                Port::tcp("nginx", check_port(port)?)
                    .public_unless_limited_to(&networks)
                    .checked()?,
            );
        }
        if let Some(Source::Service(service)) = &self.source {
            cx.expose(Client::of(service));
        }
        cx.expose(ServedSite(self.clone()));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if let Some(Source::Service(service)) = &self.source {
            addresses_of(cx, service)?;
        }
        let Some((tls, (certificate, key))) = self.tls.as_ref().and_then(|tls| Some((tls, tls.content.as_ref()?)))
        else {
            return Ok(());
        };
        let content = Content::text(format!("{}\n", certificate.trim_end())).and(Content::secret(key.source().clone()));
        let pem = file(&tls.key_path)
            .content(content)
            .mode(0o600)
            .verify([HELPER, "verify", "{}"]);
        let pem = pem.after((resource::<Package>("nginx"), resource::<File>(HELPER)));
        let pem = cx.add(pem.before(resource::<File>(CONFIG)));
        cx.add(service("nginx").reload_on(pem));
        Ok(())
    }
}

#[derive(Default, Serialize)]
struct ServerBlock {
    domain: String,
    names: Vec<String>,
    port: u16,
    redirects_to_https: bool,
    certificate: Option<String>,
    key: Option<String>,
    root: Option<String>,
    redirect: Option<String>,
    backends: Vec<String>,
    directives: Vec<String>,
}

#[derive(Template)]
#[template("nginx.conf.j2")]
struct NginxConf {
    user: &'static str,
    modules: &'static str,
    worker_connections: u32,
    /// The text before the port in each `listen` directive of a site.
    addresses: &'static [&'static str],
    options: Vec<String>,
    sites: Vec<ServerBlock>,
}

impl Declares for Nginx {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: NginxSettings = cx.attributes()?;
        let sites = cx
            .endpoints_here::<ServedSite>()
            .into_iter()
            .map(|served| served.0)
            .collect::<Vec<_>>();
        check_sites_fit_together(&sites)?;
        let option = |(name, arguments): (&String, &String)| {
            let name = check_word("directive", name, "_")?;
            Ok(format!("{name} {};", check_line("argument", arguments)?))
        };
        let is_debian = is_debian(cx)?;
        let config = NginxConf {
            user: if is_debian { "www-data" } else { "nginx" },
            modules: if is_debian {
                "/etc/nginx/modules-enabled"
            } else {
                "/usr/share/nginx/modules"
            },
            worker_connections: settings.worker_connections,
            addresses: if settings.uses_ipv6 { &["", "[::]:"] } else { &[""] },
            options: settings.options.iter().map(option).collect::<Result<_>>()?,
            sites: sites
                .iter()
                .map(|site| site.to_server_block(cx))
                .collect::<Result<_>>()?,
        };
        if !is_debian && config.sites.iter().any(|site| !site.backends.is_empty()) {
            let has_selinux = cx.observe(existence_of("/sys/fs/selinux/enforce"))?;
            cx.when_observed(&has_selinux, |cx| {
                cx.add(selinux_boolean("httpd_can_network_connect").value(true))
            });
        }
        let nginx = cx.add(package("nginx"));
        let helper = cx.add(file(HELPER).content(include_str!("nginx-helper.sh")).mode(0o755));
        cx.add(directory("/etc/systemd/system/nginx.service.d"));
        let reload = unit_file("nginx.service").drop_in("reload").service("ExecReload", "");
        cx.add(
            reload
                .service("ExecReload", format!("{HELPER} reload $MAINPID"))
                .after(helper),
        );
        let config = file(CONFIG)
            .content(config)
            .verify(["/usr/sbin/nginx", "-t", "-c", "{}"]);
        let config = cx.add(config.after(nginx));
        let ports = sites
            .iter()
            .flat_map(Site::ports)
            .collect_tree::<std::collections::BTreeSet<_>>();
        let unit = ports
            .into_iter()
            .fold(service("nginx"), crate::ServiceBuilder::listens_on);
        cx.add(unit.enabled().running().reload_on(config));
        Ok(())
    }
}

/// Rejects sites that nginx would accept, but not serve as declared.
fn check_sites_fit_together(sites: &[Site]) -> Result<()> {
    let (mut names, mut protocols) = (BTreeMap::new(), BTreeMap::new());
    for site in sites {
        let domain = &site.domain;
        for port in site.ports() {
            let uses_tls = site.tls.is_some() && port == site.main_port();
            if let Some((other, _)) = protocols
                .insert(port, (domain, uses_tls))
                .filter(|other| other.1 != uses_tls)
            {
                return Err(Error::message(format!(
                    "sites {other} and {domain} share port {port}, but only one uses TLS there: change one `.port(…)`"
                )));
            }
            for name in site.names() {
                if let Some(other) = names.insert((name.to_lowercase(), port), domain) {
                    return Err(Error::message(format!(
                        "sites {other} and {domain} both have the name {name} on port {port}: remove one name"
                    )));
                }
            }
        }
    }
    Ok(())
}
