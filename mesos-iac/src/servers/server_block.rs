//! Turns a site into its `server` block, in which the directives of the user override those of the role.

use super::acme::CHALLENGES;
use super::endpoints::addresses_of;
use super::nginx_syntax::{Statement, quote, quote_path, statements};
use super::php::ServedPool;
use super::site::{Feature, Site, Source, Tls};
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
    has_redirect_block: bool,
    backends: Vec<String>,
    /// The directives before the location for all paths.
    first: Vec<String>,
    /// The content of that location, if the role has one.
    location: Vec<String>,
    last: Vec<String>,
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
            last: site.directives.clone(),
            ..Self::default()
        };
        block.add_ports(site)?;
        if let Some(path) = &site.root {
            let root = format!("root \"{}\";", quote_path(path)?);
            add_defaults(&mut block.first, &[&root], &server);
        }
        if site.features.contains(&Feature::Gzip) {
            add_defaults(&mut block.first, &GZIP, &server);
        }
        if site.features.contains(&Feature::Hsts) {
            let others = inherited("add_header", [&server, &http]);
            add_defaults(&mut block.first, &[others, vec![HSTS]].concat(), &server);
        }

        let own = server.iter().find_map(|statement| statement.body_of_root_location());
        let own = own.filter(|_| !matches!(site.source, None | Some(Source::Directory)));
        if own.is_some() {
            let others = server
                .iter()
                .filter(|statement| statement.body_of_root_location().is_none());
            block.last = others.map(|statement| statement.0.to_owned()).collect();
        }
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
            Some(Source::Php(pool)) => {
                add_defaults(&mut block.first, &["index index.php index.html;"], &server);
                add_defaults(&mut location, &["try_files $uri $uri/ /index.php$is_args$args;"], &[]);
                let scripts = php_locations(&ServedPool(pool.clone()));
                if location.iter().any(|line| Statement(line).limits_access()) {
                    location.extend(scripts.clone());
                }
                let others = server
                    .iter()
                    .filter(|statement| statement.body_of_root_location().is_none());
                block.last = others
                    .map(|statement| with_scripts(*statement, &scripts))
                    .chain(scripts.clone())
                    .collect();
            }
            Some(Source::Directory) | None => {}
        }
        Ok(Self { location, ..block })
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
        self.first
            .push(format!("ssl_certificate \"{}\";", quote_path(&certificate)?));
        self.first
            .push(format!("ssl_certificate_key \"{}\";", quote_path(&key)?));
        if *tls != Tls::Acme {
            self.has_redirect_block = site.redirects_to_https();
            return Ok(());
        }
        // Until its certificate is issued, the site answers over HTTP as before.
        self.ports.push("80".to_owned());
        self.first.extend([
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

/// Nests the locations for scripts in a location that limits access. Outside of it, they would bypass its rules.
fn with_scripts(statement: Statement<'_>, scripts: &[String]) -> String {
    let body = statement.body_of_prefix_location().unwrap_or_default();
    match statement.0.strip_suffix('}') {
        Some(start) if body.into_iter().any(Statement::limits_access) => format!("{start}\n{}\n}}", scripts.join("\n")),
        _ => statement.0.to_owned(),
    }
}

/// Returns the locations that pass existing scripts to a pool, and hide files such as `.env`.
fn php_locations(pool: &ServedPool) -> Vec<String> {
    let lines = [
        r"location ~ /\.(?!well-known/) { return 404; }",
        r"location ~ \.php(/|$) {",
        r"    fastcgi_split_path_info ^(.+?\.php)(/.*)$;",
        "    set $php_path_info $fastcgi_path_info;",
        "    try_files $fastcgi_script_name =404;",
        "    include /etc/nginx/fastcgi_params;",
        "    fastcgi_param PATH_INFO $php_path_info;",
        "    fastcgi_param SCRIPT_FILENAME $realpath_root$fastcgi_script_name;",
        "    fastcgi_param HTTP_PROXY \"\";",
        &format!("    fastcgi_pass unix:{};", pool.socket()),
        "}",
    ];
    lines.map(str::to_owned).to_vec()
}
