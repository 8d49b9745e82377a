//! Turns a site into its `server` block, in which the directives of the user override those of the role.

use super::acme::CHALLENGES;
use super::endpoints::addresses_of;
use super::nginx_syntax::{Statement, quote, quote_path, statements};
use super::php::ServedPool;
use super::served_files::{guard_files, serves_files};
use super::site::{Feature, Site, Source, Tls};
use super::uploads::PoolLimit;
use crate::prelude::*;
use serde::Serialize;

const PROXY_DEFAULTS: [&str; 4] = [
    "proxy_connect_timeout 5s;",
    "proxy_set_header Host $host;",
    "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;",
    "proxy_set_header X-Forwarded-Proto $scheme;",
];

const WEBSOCKETS: [&str; 4] = [
    "proxy_http_version 1.1;",
    "proxy_set_header Upgrade $http_upgrade;",
    "proxy_set_header Connection $http_connection;",
    "proxy_read_timeout 1h;",
];

const GZIP: [&str; 4] = [
    "gzip on;",
    "gzip_proxied any;",
    "gzip_types application/javascript application/json application/xml image/svg+xml text/css text/javascript text/plain text/xml;",
    "gzip_vary on;",
];

const HSTS: &str = "add_header Strict-Transport-Security \"max-age=31536000\" always;";

#[derive(Default, Serialize)]
pub(super) struct ServerBlock {
    name: String,
    names: Vec<String>,
    /// The port of each `listen` directive, with its options.
    ports: Vec<String>,
    /// The same, without those on which a directive of the user listens over IPv6.
    ipv6_ports: Vec<String>,
    has_redirect_block: bool,
    backends: Vec<String>,
    /// The directives for TLS and for the challenge of ACME.
    tls: Vec<String>,
    lines: Vec<String>,
    pub(super) serves_files: bool,
}

/// Appends the defaults that neither `lines` nor `outer` override.
fn add_defaults(lines: &mut Vec<String>, defaults: &[&str], outer: &[Statement<'_>]) {
    for default in defaults {
        let own = lines.iter().map(|line| Statement(line));
        if !own
            .chain(outer.iter().copied())
            .any(|other| Statement(default).is_same_setting(other))
        {
            lines.push((*default).to_owned());
        }
    }
}

/// Returns the directives with this name that a block inherits. nginx drops them all if the block has one of its own.
fn inherited<'t>(name: &str, levels: [&[Statement<'t>]; 2]) -> Vec<&'t str> {
    let named = |level: &[Statement<'t>]| {
        level
            .iter()
            .filter(|one| one.starts_with(&[name]))
            .map(|one| one.0)
            .collect()
    };
    levels
        .into_iter()
        .map(named)
        .find(|found: &Vec<_>| !found.is_empty())
        .unwrap_or_default()
}

impl ServerBlock {
    /// Builds the block. `options` has the directives of the block `http`.
    pub(super) fn of(site: &Site, cx: &Cx<'_>, options: &[String]) -> Result<Self> {
        let http: Vec<_> = options.iter().flat_map(|line| statements(line)).collect();
        let server: Vec<_> = site.directives.iter().flat_map(|text| statements(text)).collect();
        let mut block = Self {
            name: site.name.clone(),
            names: site.names().cloned().collect(),
            ..Self::default()
        };
        block.add_ports(site)?;
        let is_free = |port: &&String| {
            let address = format!("[::]:{}", port.split(' ').next().unwrap_or_default());
            !server.iter().any(|it| it.starts_with(&["listen", &address]))
        };
        block.ipv6_ports = block.ports.iter().filter(is_free).cloned().collect();

        let mut lines = Vec::new();
        if let Some(path) = &site.root {
            let root = format!("root \"{}\";", quote_path(path)?);
            add_defaults(&mut lines, &[&root], &server);
        }
        add_defaults(&mut lines, &inherited("root", [&http, &[]]), &server);
        if site.features.contains(&Feature::Gzip) {
            add_defaults(&mut lines, &GZIP, &server);
        }
        if site.features.contains(&Feature::Hsts) {
            let others = inherited("add_header", [&server, &http]);
            add_defaults(&mut lines, &[others, vec![HSTS]].concat(), &server);
        }

        let own = server.iter().find_map(|statement| statement.body_of_root_location());
        let own = own.filter(|_| !matches!(site.source, None | Some(Source::Directory)));
        let others = (server.iter()).filter(|statement| own.is_none() || statement.body_of_root_location().is_none());
        let others: Vec<String> = others.map(|statement| statement.0.to_owned()).collect();
        let mut socket = None;
        let mut location: Vec<String> = own.iter().flatten().map(|statement| statement.0.to_owned()).collect();
        match &site.source {
            Some(Source::Service(service)) => {
                // The site reports an unknown service itself, so that the error names the line of the site.
                block.backends = addresses_of(cx, service).unwrap_or_default();
                add_defaults(&mut location, &[&format!("proxy_pass http://site-{};", site.name)], &[]);
                add_defaults(&mut location, &inherited("proxy_set_header", [&server, &http]), &[]);
                let outer = [server, http].concat();
                add_defaults(&mut location, &PROXY_DEFAULTS, &outer);
                if site.features.contains(&Feature::Websockets) {
                    add_defaults(&mut location, &WEBSOCKETS, &outer);
                }
            }
            Some(Source::Redirect(url)) => {
                let url = quote("URL", url.trim_end_matches('/'))?;
                add_defaults(&mut location, &[&format!("return 301 \"{url}$request_uri\";")], &[]);
            }
            Some(Source::Php(name)) => {
                add_defaults(&mut lines, &["index index.php index.html;"], &server);
                add_defaults(&mut location, &["try_files $uri $uri/ /index.php$is_args$args;"], &[]);
                let limit = PoolLimit::find(cx, name).map(|bytes| format!("client_max_body_size {bytes};"));
                add_defaults(&mut lines, &Vec::from_iter(limit.as_deref()), &server);
                socket = Some(ServedPool(name.clone()).socket());
            }
            Some(Source::Directory) | None => {}
        }
        if !location.is_empty() {
            lines.push(format!(
                "location / {{\n            {}\n        }}",
                location.join("\n            ")
            ));
        }

        // The text of the user keeps its comments unless it needs changes.
        let all: Vec<_> = lines.iter().chain(&others).map(|line| Statement(line)).collect();
        block.serves_files = serves_files(&all);
        block.lines = match own {
            _ if block.serves_files => guard_files(&all, socket.as_deref()),
            Some(_) => [lines, others].concat(),
            None => [lines, site.directives.clone()].concat(),
        };
        Ok(block)
    }

    fn add_ports(&mut self, site: &Site) -> Result<()> {
        let port = site.main_port();
        let Some(tls) = &site.tls else {
            self.ports.push(port.to_string());
            return Ok(());
        };
        let http2 = if site.features.contains(&Feature::Http2) {
            " http2"
        } else {
            ""
        };
        self.ports.push(format!("{port} ssl{http2}"));
        let (certificate, key) = site.tls_paths(tls);
        self.tls
            .push(format!("ssl_certificate \"{}\";", quote_path(&certificate)?));
        self.tls.push(format!("ssl_certificate_key \"{}\";", quote_path(&key)?));
        if *tls != Tls::Acme {
            self.has_redirect_block = site.redirects_to_https();
            return Ok(());
        }
        // Until its certificate is issued, the site answers over HTTP as before.
        self.ports.push("80".to_owned());
        self.tls.extend([
            r"if ($uri ~ ^/\.well-known/acme-challenge/) { break; }".to_owned(),
            format!(
                "if (-e /etc/nginx/acme/{}.redirects-$scheme) {{ return 301 https://$host$request_uri; }}",
                site.name
            ),
            format!("location ^~ /.well-known/acme-challenge/ {{ root {CHALLENGES}; allow all; auth_basic off; auth_request off; }}"),
        ]);
        Ok(())
    }

    pub(super) const fn has_backends(&self) -> bool {
        !self.backends.is_empty()
    }
}
