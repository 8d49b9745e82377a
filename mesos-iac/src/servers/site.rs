//! Sites of nginx.

use super::acme;
use super::alerts::{Alert, has_alertmanager};
use super::backups::Saved;
use super::checks::{check_port, check_word};
use super::endpoints::{Client, Port, addresses_of};
use super::metrics::Metrics;
use super::nginx::{CONFIG, HELPER, Nginx, NginxSettings};
use super::nginx_syntax::{quote, quote_path};
use super::php::ServedPool;
use crate::lint::{Level, Lint, LintCx};
use crate::prelude::*;
use crate::{lint_rule, nearest};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const CERTIFICATE_HELPER: &str = "/usr/local/sbin/site-certificate";

/// A site of [`Nginx`]. A host can have many sites. The first one on a port also answers requests for unknown names.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Site;
///
/// let web = host("web")
///     .role(Site::new("shop.example").alias("www.shop.example").proxy_to("shop").acme())
///     .role(Site::new("docs.example").root("/srv/docs"));
/// ```
#[derive(Debug, Role, Clone, PartialEq)]
#[role(name = "site", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Site {
    pub(super) name: String,
    domain: String,
    aliases: Vec<String>,
    port: Option<u16>,
    pub(super) root: Option<String>,
    pub(super) source: Option<Source>,
    /// True if a later call has overridden a source other than the root.
    has_lost_source: bool,
    pub(super) tls: Option<Tls>,
    pub(super) features: BTreeSet<Feature>,
    pub(super) directives: Vec<String>,
}

/// The origin of a site's answers.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Source {
    Directory,
    Service(String),
    Redirect(String),
    Php(String),
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Tls {
    Content { certificate: String, key: Secret },
    Files { certificate: String, key: String },
    Acme,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Feature {
    Gzip,
    Hsts,
    Http2,
    Websockets,
}

impl Site {
    /// Creates the role for the site with this domain name, such as `shop.example` or `*.shop.example`.
    pub fn new(domain: impl Into<String>) -> Self {
        let domain = domain.into();
        Self {
            name: domain.replace('*', "_"),
            domain,
            aliases: Vec::new(),
            port: None,
            root: None,
            source: None,
            has_lost_source: false,
            tls: None,
            features: BTreeSet::new(),
            directives: Vec::new(),
        }
    }

    /// Sets the name of the instance, so that one domain can have sites on several ports. Defaults to the domain.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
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

    /// Serves the files in a directory. The role does not create the directory. After a later [`Site::proxy_to`], only
    /// the locations of [`Site::directive`] serve these files.
    ///
    /// No site delivers the source of a PHP script, or a path with a name that starts with a dot, except `.well-known`.
    pub fn root(mut self, directory: impl Into<String>) -> Self {
        self.root = Some(directory.into());
        match self.source {
            Some(Source::Php(_)) => self,
            _ => self.with_source(Source::Directory),
        }
    }

    /// Passes requests to all hosts that offer a service: an [`App`](super::App) of this name, or another [`Port`].
    pub fn proxy_to(self, service: impl Into<String>) -> Self {
        self.with_source(Source::Service(service.into()))
    }

    /// Redirects requests to a URL such as `https://shop.example`. The path of the request is appended.
    pub fn redirect_to(self, url: impl Into<String>) -> Self {
        self.with_source(Source::Redirect(url.into()))
    }

    /// Runs the scripts below [`Site::root`] in a [`PhpPool`](super::PhpPool) of the same host. `index.php` answers for
    /// paths without a file. The rules of a location apply to its scripts too.
    pub fn php(self, pool: impl Into<String>) -> Self {
        self.with_source(Source::Php(pool.into()))
    }

    fn with_source(mut self, source: Source) -> Self {
        let is_other =
            |old: &Source| *old != Source::Directory && std::mem::discriminant(old) != std::mem::discriminant(&source);
        self.has_lost_source |= self.source.as_ref().is_some_and(is_other);
        self.source = Some(source);
        self
    }

    /// Uses TLS with a certificate chain and a key in PEM format. With the default port, port 80 redirects to HTTPS.
    pub fn tls(mut self, certificate: impl Into<String>, key: Secret) -> Self {
        let certificate = certificate.into();
        self.tls = Some(Tls::Content { certificate, key });
        self
    }

    /// Like [`Site::tls`], but with files that are already on the host. nginx gets a renewed certificate within a minute.
    pub fn tls_files(mut self, certificate: impl Into<String>, key: impl Into<String>) -> Self {
        let (certificate, key) = (certificate.into(), key.into());
        self.tls = Some(Tls::Files { certificate, key });
        self
    }

    /// Like [`Site::tls`], but gets a certificate for all names of the site from Let's Encrypt, and renews it on the host;
    /// see [`AcmeSettings`](super::AcmeSettings). Accepts the terms of that service. The names must lead to port 80 of this
    /// host. Needs the Debian family.
    pub fn acme(mut self) -> Self {
        self.tls = Some(Tls::Acme);
        self
    }

    /// Makes browsers use only HTTPS for a year (HSTS). Needs TLS.
    pub fn hsts(self) -> Self {
        self.with(Feature::Hsts)
    }

    /// Offers HTTP/2. Needs TLS, and applies to all sites on the port.
    pub fn http2(self) -> Self {
        self.with(Feature::Http2)
    }

    /// Compresses answers that are text.
    pub fn gzip(self) -> Self {
        self.with(Feature::Gzip)
    }

    /// Passes connections with the header `Upgrade`, such as web sockets, to the service of [`Site::proxy_to`].
    pub fn websockets(self) -> Self {
        self.with(Feature::Websockets)
    }

    fn with(mut self, feature: Feature) -> Self {
        self.features.insert(feature);
        self
    }

    /// Adds text in the syntax of nginx to the `server` block, such as `location /ping { return 200; }`. It overrides the
    /// role's settings and headers of the same name. The content of a `location /` is added to the role's own.
    pub fn directive(mut self, text: impl Into<String>) -> Self {
        self.directives.push(text.into());
        self
    }

    pub(super) fn main_port(&self) -> u16 {
        self.port.unwrap_or(if self.tls.is_some() { 443 } else { 80 })
    }

    pub(super) const fn redirects_to_https(&self) -> bool {
        self.tls.is_some() && self.port.is_none()
    }

    pub(super) fn ports(&self) -> impl Iterator<Item = u16> + use<> {
        [self.main_port()]
            .into_iter()
            .chain(self.redirects_to_https().then_some(80))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        [&self.domain].into_iter().chain(&self.aliases)
    }

    /// Returns the paths of the certificate and of the key.
    pub(super) fn tls_paths(&self, tls: &Tls) -> (String, String) {
        // Keep both in one file, so that they are verified and replaced together.
        let path = match tls {
            Tls::Files { certificate, key } => return (certificate.clone(), key.clone()),
            Tls::Content { .. } => format!("/etc/nginx/{}.pem", self.name),
            Tls::Acme => acme::pem_path(&self.name),
        };
        (path.clone(), path)
    }

    fn certificate_command(&self, action: &str, tls: &Tls) -> Vec<String> {
        let (port, (file, _)) = (self.main_port().to_string(), self.tls_paths(tls));
        let name = self.domain.trim_start_matches('.').replace('*', "x");
        let words = [CERTIFICATE_HELPER, action, &self.name, &name, &port, &file];
        words.map(str::to_owned).to_vec()
    }

    /// Declares the timer that reloads nginx once another program has renewed the certificate.
    fn declare_renewal(&self, cx: &mut Cx<'_>, tls: &Tls) {
        let name = format!("certificate-{}", self.name);
        let unit = unit_file(format!("{name}.service"))
            .unit("Description", format!("Load a renewed certificate of {}", self.name))
            .service("Type", "oneshot")
            .exec_start(self.certificate_command("load", tls))
            .service("LogLevelMax", "notice")
            .service("SyslogLevel", "notice");
        let unit = cx.add(unit);

        let minute = Duration::from_secs(60);
        let schedule = timer(format!("{name}.timer")).on_active(minute).on_unit_active(minute);
        let schedule = cx.add(schedule.accuracy(Duration::from_secs(1)));
        let running = service(format!("{name}.timer")).enabled().running();
        cx.add(
            running
                .restart_on(schedule)
                .after((unit, resource::<File>(CERTIFICATE_HELPER))),
        );

        let is_served = safeguard(format!("nginx-certificate/{}", self.name)).script(r#"[ ! -x "$1" ] || exec "$@""#);
        let is_served = is_served.arguments(self.certificate_command("compare", tls));
        cx.add(is_served.only_warns().after(resource::<Service>("nginx")));
    }

    pub(super) fn pool_service(&self) -> Option<crate::Reference<Service>> {
        match &self.source {
            Some(Source::Php(pool)) => Some(resource::<Service>(ServedPool(pool.clone()).unit())),
            _ => None,
        }
    }

    fn check(&self) -> Result<()> {
        for name in self.names() {
            check_word("name of a site", name, "-_.*")?;
        }
        let tls_paths = self.tls.iter().flat_map(|tls| <[String; 2]>::from(self.tls_paths(tls)));
        tls_paths
            .chain(self.root.clone())
            .try_for_each(|path| quote_path(&path).map(drop))?;
        let has = |feature| self.features.contains(&feature);
        let is_acme = self.tls == Some(Tls::Acme);
        let problem = match &self.source {
            Some(Source::Redirect(url)) if !url.starts_with("http://") && !url.starts_with("https://") => {
                &format!("invalid URL {url:?}: expected `http://` or `https://` at the start")
            }
            None if self.directives.is_empty() => {
                "the site has no content: add `.root(…)`, `.proxy_to(…)`, `.redirect_to(…)` or `.directive(…)`"
            }
            Some(Source::Php(_)) if self.root.is_none() => "missing directory: `.php(…)` needs `.root(…)`",
            source if has(Feature::Websockets) && !matches!(source, Some(Source::Service(_))) => {
                "missing service: `.websockets()` needs `.proxy_to(…)`"
            }
            _ if self.tls.is_none() && (has(Feature::Hsts) || has(Feature::Http2)) => {
                "missing TLS: `.hsts()` and `.http2()` need `.acme()`, `.tls(…)` or `.tls_files(…)`"
            }
            _ if is_acme && self.port.is_some() => "invalid port: `.acme()` uses 80 and 443; remove `.port(…)`",
            _ if is_acme
                && self
                    .names()
                    .any(|name| name.contains(['*', '_']) || name.starts_with(['.', '-'])) =>
            {
                "invalid name for `.acme()`: expected whole domain names; for a wildcard, use `.tls(…)`"
            }
            Some(Source::Redirect(url)) => return quote("URL", url).map(drop),
            _ => return Ok(()),
        };
        Err(Error::message(problem))
    }

    fn check_source(&self, cx: &Cx<'_>) -> Result<()> {
        let pools = cx.endpoints_here::<ServedPool>();
        match &self.source {
            Some(Source::Service(service)) => addresses_of(cx, service).map(drop),
            Some(Source::Php(name)) if pools.iter().all(|pool| pool.0 != *name) => {
                let known = pools.iter().map(|pool| pool.0.as_str());
                let hint = nearest(name, known, "assign the role `PhpPool` to this host");
                let error = Error::message(format!("unknown pool `{name}`: {hint}"));
                Err(cx.no_endpoint_of(|pool: &super::PhpPool| pool.name == *name, error))
            }
            _ => Ok(()),
        }
    }
}

/// Endpoint that passes a site to the role [`Nginx`] on the same host.
#[derive(Debug, Clone)]
pub(super) struct ServedSite(pub(super) Site);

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
            let port = Port::tcp("nginx", check_port(port)?).built_in();
            cx.expose(port.public_unless_limited_to(&networks).checked()?);
        }
        if let Some(Source::Service(service)) = &self.source {
            cx.expose(Client::of(service));
        }
        if let Some(path) = &self.root {
            cx.expose(Saved::directory(path));
        }
        if let Some(tls) = &self.tls {
            cx.expose(Metrics::printed_by(self.certificate_command("metrics", tls)));
            let ends_soon = "certificate_expiry_timestamp_seconds{$hosts} - time() < 10 * 86400";
            let summary = "the certificate of {{ $labels.site }} has {{ $value | humanizeDuration }} left";
            cx.expose(Alert::new("CertificateExpires", ends_soon).summary(summary));
        }
        cx.expose(ServedSite(self.clone()));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        self.check_source(cx)?;
        if self.has_lost_source {
            let finding = SITE_MISREAD.finding(format!(
                "site {} has several sources, and uses only the last",
                self.name
            ));
            cx.report(
                finding.hint("call `.root(…)` first, and only one of `.proxy_to(…)`, `.redirect_to(…)` and `.php(…)`"),
            );
        }
        let Some(tls) = &self.tls else { return Ok(()) };
        if has_alertmanager(cx) || matches!(tls, Tls::Files { .. }) {
            cx.add(package("openssl"));
            let helper = file(CERTIFICATE_HELPER).content(include_str!("scripts/site-certificate.sh"));
            cx.add(helper.mode(0o755));
        }
        match tls {
            Tls::Files { .. } => self.declare_renewal(cx, tls),
            Tls::Acme => {
                acme::declare_certificate(cx, &self.name, &self.names().map(String::as_str).collect::<Vec<_>>())?;
            }
            Tls::Content { certificate, key } => {
                let content = Content::text(format!("{}\n", certificate.trim_end()));
                let pem = file(self.tls_paths(tls).0)
                    .content(content.and(Content::secret(key.source().clone())))
                    .mode(0o600)
                    .verify([HELPER, "verify", "{}"]);
                let pem = pem.after((resource::<Package>("nginx"), resource::<File>(HELPER)));
                let pem = cx.add(pem.before(resource::<File>(CONFIG)));
                cx.add(service("nginx").reload_on(pem));
            }
        }
        Ok(())
    }
}

/// Lint for a site that does not work as its calls suggest.
pub static SITE_MISREAD: Lint = Lint {
    name: "site-misread",
    level: Level::Warning,
    summary: "a `Site` ignores one of its sources, or may not get its certificate",
    page: include_str!("pages/site-misread.md"),
};

lint_rule!(check_challenges => [&SITE_MISREAD]);

fn check_challenges(cx: &LintCx<'_>) {
    let mut first_hosts = BTreeMap::new();
    for host in cx.hosts() {
        let sites = host.endpoints::<ServedSite>().map(|served| &served.0);
        for site in sites.filter(|site| site.tls == Some(Tls::Acme)) {
            let is_limited = host
                .view()
                .get(NginxSettings::NETWORKS)
                .is_ok_and(|networks| !networks.is_empty());
            let problem = match *first_hosts.entry(&site.domain).or_insert(host.name()) {
                first if first != host.name() => format!("its challenge may reach {first}"),
                _ if host.view().pool_name().is_some() => "its challenge may reach another member".to_owned(),
                _ if is_limited => "`servers.nginx.networks` may block its challenge".to_owned(),
                _ => continue,
            };
            let finding = SITE_MISREAD.finding(format!("site {} may get no certificate: {problem}", site.name));
            cx.report(
                finding
                    .on(host.name())
                    .hint("use `.tls(…)` with a certificate from elsewhere"),
            );
        }
    }
}
