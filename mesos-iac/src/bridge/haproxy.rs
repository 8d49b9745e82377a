use super::config::{BridgeConfig, Routing};
use super::holders::Holders;
use super::labels::{HostNames, is_host_name};
use super::not_served::NotServed;
use super::options::{Options, Timeout};
use super::tasks::{ServicePort, Tasks};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::__private::OrderBy as _;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};

/// Maximum number of host names per service port. HAProxy compares every request with each name, so many names would
/// slow it down.
pub(super) const MAX_HOST_NAMES: usize = 100;

/// A generated HAProxy configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rendered {
    /// Content of the file.
    pub text: String,
    /// TCP ports on which HAProxy listens when it loads this configuration.
    pub ports: BTreeSet<u16>,
    /// Number of service ports that HAProxy serves.
    pub services: usize,
    /// Number of `server` lines in the configuration. A task has one line for each of its service ports.
    pub servers: usize,
    /// Apps, ports, tasks and labels that the bridge skipped.
    pub skipped: NotServed,
}

/// Renders HAProxy's configuration. The result does not depend on the order in which Marathon lists the tasks.
/// `foreign_ports` are the ports on which programs other than HAProxy listen.
///
/// Marathon users cannot inject HAProxy settings through their apps. The only values that are copied from Marathon's
/// response are numbers, and names that [`super::parse_tasks`] or [`super::parse_labels`] has validated.
#[must_use]
pub fn render(config: &BridgeConfig, tasks: &Tasks, names: &HostNames, foreign_ports: &BTreeSet<u16>) -> Rendered {
    render_with_options(
        config,
        &Options::default(),
        tasks,
        names,
        foreign_ports,
        &Holders::default(),
    )
}

pub(super) fn render_with_options(
    config: &BridgeConfig,
    options: &Options,
    tasks: &Tasks,
    names: &HostNames,
    foreign_ports: &BTreeSet<u16>,
    holders: &Holders<'_>,
) -> Rendered {
    let mut writer = ConfigWriter {
        config,
        options,
        holders,
        rendered: Rendered {
            text: String::new(),
            ports: BTreeSet::new(),
            services: 0,
            servers: 0,
            skipped: tasks.skipped.clone(),
        },
    };
    match &config.routing {
        Routing::Ports { lowest } => {
            writer.write_defaults("tcp");
            writer.write_listen_sections(tasks, *lowest, foreign_ports);
        }
        Routing::HostNames { domain, port } => {
            writer.write_defaults("http");
            writer.write_frontend_and_backends(tasks, names, domain, *port);
        }
    }
    writer.rendered
}

struct ConfigWriter<'c> {
    config: &'c BridgeConfig,
    options: &'c Options,
    holders: &'c Holders<'c>,
    rendered: Rendered,
}

impl ConfigWriter<'_> {
    fn write_line(&mut self, line: std::fmt::Arguments<'_>) {
        let _infallible = self.rendered.text.write_fmt(line);
        self.rendered.text.push('\n');
    }

    fn record_skipped_port(&mut self, service: &ServicePort, reason: impl std::fmt::Display) {
        let name = format_args!("{}, port {}", service.app, service.port);
        self.rendered.skipped.add(name, reason);
    }

    /// Writes a `defaults` section, so that the generated file does not depend on the defaults in `haproxy.cfg`.
    /// Timeouts use the form `timeout connect …`, which works in every HAProxy since 1.4. HAProxy 2.1 removed the older
    /// forms, such as `contimeout`.
    fn write_defaults(&mut self, mode: &str) {
        self.write_line(format_args!(
            "# Generated from Marathon's tasks by the mesos-iac bridge. Do not edit."
        ));
        self.write_line(format_args!(
            "\ndefaults\n    log global\n    mode {mode}\n    option {mode}log\n    retries 3"
        ));
        // HAProxy notices a dead task only when a health check fails. Until then, `option redispatch` retries failed
        // connections on another task.
        self.write_line(format_args!("    option redispatch"));
        for timeout in [Timeout::Connect, Timeout::Client, Timeout::Server, Timeout::Tunnel] {
            if let Some(time) = self.options.timeout_in_milliseconds(timeout) {
                self.write_line(format_args!("    timeout {timeout} {time}ms"));
            }
        }
        if self.config.haproxy.supports_init_addr() {
            // With `init-addr … none`, HAProxy marks a server as down if its host name cannot be resolved. By default,
            // HAProxy would reject the whole configuration.
            self.write_line(format_args!("    default-server init-addr last,libc,none"));
        }
    }

    /// Writes a `listen` section for each service port.
    fn write_listen_sections(&mut self, tasks: &Tasks, lowest: u16, foreign_ports: &BTreeSet<u16>) {
        let held = tasks.services.iter().filter(|service| self.holders.holds_port(service));
        let mut owners: BTreeMap<u16, &ServicePort> = held.rev().map(|service| (service.port, service)).collect_tree();

        for service in &tasks.services {
            let port = service.port;
            let owner = *owners.entry(port).or_insert(service);
            if port < lowest {
                self.record_skipped_port(service, format_args!("lower than {lowest}, the lowest served port"));
            } else if self.config.reserved_ports.contains(&port) {
                self.record_skipped_port(service, "reserved on this host");
            } else if foreign_ports.contains(&port) {
                self.record_skipped_port(service, "used by another program on this host");
            } else if !std::ptr::eq(owner, service) {
                self.record_skipped_port(service, format_args!("already used by {}", owner.app));
            } else {
                self.write_line(format_args!("\nlisten {}-{port}", service.app));
                let bind = format_bind_address(self.config.bind, port);
                self.write_line(format_args!("    bind {bind}\n    mode tcp\n    option tcplog"));
                self.write_servers(service);
                self.rendered.ports.insert(port);
            }
        }
    }

    /// Writes one `frontend` section that accepts the requests for all apps, and a `backend` section for each service
    /// port that has a host name.
    fn write_frontend_and_backends(&mut self, tasks: &Tasks, names: &HostNames, domain: &str, port: u16) {
        let bind = format_bind_address(self.config.bind, port);
        self.write_line(format_args!(
            "\nfrontend http-in\n    bind {bind}\n    option forwardfor"
        ));
        self.rendered.ports.insert(port);
        let owners = find_host_name_owners(tasks, names, domain, self.holders);
        // If labels of several apps request a name without an owner, no app gets it: the visitors could reach the wrong
        // one.
        let mut claims = BTreeMap::<&str, BTreeSet<&str>>::new();
        for service in &tasks.services {
            for name in host_names_from_label(service, names).into_iter().flatten() {
                claims.entry(name).or_default().insert(&service.app);
            }
        }
        let mut backends = BTreeMap::new();
        let mut assigned = BTreeMap::<String, &ServicePort>::new();
        for service in &tasks.services {
            let desired = effective_host_names(service, names, domain);
            if desired.is_empty() {
                let label = format!("HAPROXY_{}_VHOST", service.index);
                self.record_skipped_port(service, format_args!("no host name: set the label {label}"));
                continue;
            }
            let (mut accepted, mut seen) = (Vec::new(), BTreeSet::new());
            for name in desired {
                if !seen.insert(name.clone()) {
                    continue;
                }
                if let Some(first) = assigned.get(&name).filter(|first| first.app == service.app) {
                    let port = first.port;
                    self.record_skipped_port(
                        service,
                        format_args!("host name {name} is already used by port {port} of the same app"),
                    );
                    continue;
                }
                match owners.get(&name) {
                    Some(owner) if (&owner.app, owner.index) != (&service.app, service.index) => {
                        let owner = format!("{}, port {}", owner.app, owner.port);
                        self.record_skipped_port(service, format_args!("host name {name} belongs to {owner}"));
                    }
                    None if claims.get(name.as_str()).is_some_and(|claims| claims.len() > 1) => {
                        self.record_skipped_port(
                            service,
                            format_args!("host name {name} is requested by labels of several apps, so none gets it"),
                        );
                    }
                    _ if accepted.len() == MAX_HOST_NAMES => {
                        self.record_skipped_port(service, format_args!("more than {MAX_HOST_NAMES} host names"));
                        break;
                    }
                    _ => {
                        assigned.insert(name.clone(), service);
                        accepted.push(name);
                    }
                }
            }
            if accepted.is_empty() {
                continue;
            }
            let backend = format!("{}-{}", service.app, service.port);
            if backends.contains_key(&backend) {
                self.record_skipped_port(service, "duplicate service port of the same app");
                continue;
            }
            for name in &accepted {
                // Match the whole host name, but ignore the port that clients may append in the `Host` header.
                if self.config.haproxy.supports_converters() {
                    self.write_line(format_args!("    acl to_{backend} req.hdr(host),field(1,:) -i {name}"));
                } else {
                    self.write_line(format_args!("    acl to_{backend} hdr(host) -i {name} {name}:{port}"));
                }
            }
            self.write_line(format_args!("    use_backend {backend} if to_{backend}"));
            backends.insert(backend, service);
        }
        for (backend, service) in backends {
            self.write_line(format_args!("\nbackend {backend}\n    mode http"));
            self.write_servers(service);
        }
    }

    /// Writes a `server` line for each task of the service port. The server names count down: three tasks become
    /// `APP-3`, `APP-2` and `APP-1`.
    fn write_servers(&mut self, service: &ServicePort) {
        self.write_line(format_args!("    balance leastconn"));
        for (server, number) in service.servers.iter().zip((1..=service.servers.len()).rev()) {
            self.write_line(format_args!("    server {}-{number} {server} check", service.app));
        }
        self.rendered.services += 1;
        self.rendered.servers += service.servers.len();
    }
}

/// Returns the owners of host names. An app owns a name that HAProxy already serves for it, as long as it requests that
/// name. A default name that no app holds, or only a suspended one, belongs to the app from whose ID it is derived.
fn find_host_name_owners<'t>(
    tasks: &'t Tasks,
    names: &HostNames,
    domain: &str,
    holders: &Holders<'_>,
) -> BTreeMap<String, &'t ServicePort> {
    let mut claims = Vec::new();
    for service in &tasks.services {
        for name in effective_host_names(service, names, domain) {
            let rank = match holders.holds_host_name(service, &name) {
                true if !holders.is_suspended(service) => 0,
                _ if host_names_from_label(service, names).is_none() => 1,
                true => 2,
                false => continue,
            };
            claims.push((rank, name, service));
        }
    }

    let mut owners = BTreeMap::new();
    claims.order_by_key(|(rank, ..)| *rank);
    for (_, name, service) in claims {
        owners.entry(name).or_insert(service);
    }
    owners
}

/// Formats an address for `bind`. IPv6 addresses need no brackets, because HAProxy reads only the text after the last
/// colon as the port.
fn format_bind_address(address: IpAddr, port: u16) -> String {
    match address {
        IpAddr::V4(_) => SocketAddr::new(address, port).to_string(),
        IpAddr::V6(address) => format!("{address}:{port}"),
    }
}

/// Returns the host names that a label sets for a service port. Returns `None` if the port has no `HAPROXY_<n>_VHOST`
/// label.
fn host_names_from_label<'n>(service: &ServicePort, names: &'n HostNames) -> Option<&'n Vec<String>> {
    names.get(&service.app)?.get(&service.index)
}

/// Returns the host names of a service port, as listed in its `HAPROXY_<n>_VHOST` label. Without that label, the app's
/// first port gets the app's default host name, and its other ports get no name.
fn effective_host_names(service: &ServicePort, names: &HostNames, domain: &str) -> Vec<String> {
    if let Some(names) = host_names_from_label(service, names) {
        return names.clone();
    }
    let default = own_host_name(&service.app, domain).filter(|_| service.index == 0);
    default.into_iter().collect()
}

/// Returns the default host name of an app's first service port. For example, the app `/shop/web` (passed as
/// `shop_web`) gets `web.shop.<domain>`. Returns `None` if the name would be invalid, or could collide with the name of
/// another app.
#[must_use]
pub fn own_host_name(app: &str, domain: &str) -> Option<String> {
    // Give no default name to an app with a dot in its ID. Otherwise `/a/z` and `/z.a` would both get `z.a.<domain>`,
    // and one app could receive the other app's requests.
    if app.contains('.') {
        return None;
    }
    let path: Vec<&str> = app.rsplit('_').collect();
    let name = format!("{}.{domain}", path.join(".")).to_ascii_lowercase();
    is_host_name(&name).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::super::config::tests::config;
    use super::super::tasks::parse_tasks;
    use super::super::version::HaProxyVersion;
    use super::*;

    const THREE_TASKS: &str = "nginx\t80\t10.0.0.3:31002\t10.0.0.1:31000\t10.0.0.2:31001\t\n";

    fn render_with_port_routing(lowest: u16, text: &str) -> Rendered {
        let config = config(Routing::Ports { lowest });
        render(&config, &parse_tasks(text), &HostNames::new(), &BTreeSet::from([9999]))
    }

    fn render_with_host_name_routing(text: &str, names: &HostNames, version: HaProxyVersion) -> Rendered {
        let routing = Routing::HostNames {
            domain: "example.com".to_owned(),
            port: 80,
        };
        let config = BridgeConfig {
            haproxy: version,
            ..config(routing)
        };
        render(&config, &parse_tasks(text), names, &BTreeSet::new())
    }

    fn skipped_item_messages(rendered: &Rendered) -> Vec<String> {
        rendered.skipped.told().iter().map(ToString::to_string).collect()
    }

    /// Returns the rendered configuration, starting at the first occurrence of `from`.
    fn text_starting_at(rendered: &Rendered, from: &str) -> String {
        let index = rendered.text.find(from).unwrap_or_else(|| panic!("{}", rendered.text));
        rendered.text[index..].to_owned()
    }

    #[test]
    fn serves_apps_on_their_service_ports() {
        let rendered = render_with_port_routing(80, THREE_TASKS);
        let expected = "listen nginx-80\n    bind 0.0.0.0:80\n    mode tcp\n    option tcplog\n    balance leastconn\n    \
            server nginx-3 10.0.0.1:31000 check\n    server nginx-2 10.0.0.2:31001 check\n    server nginx-1 10.0.0.3:31002 check\n";
        assert_eq!(text_starting_at(&rendered, "listen"), expected);
        assert_eq!((rendered.services, rendered.servers), (1, 3));
    }

    #[test]
    fn the_order_of_tasks_does_not_matter() {
        let (one, other) = (
            render_with_port_routing(80, "a\t80\th1:1\th2:2\nb\t90\th1:3\n"),
            render_with_port_routing(80, "b\t90\th1:3\t\na\t80\th2:2\th1:1\n"),
        );
        assert_eq!(one.text, other.text);
    }

    #[test]
    fn skips_ports_that_cannot_be_served() {
        let text =
            "low\t1023\th:1\nsystem\t5050\th:1\nother\t9999\th:1\na\t10000\th:1\nb\t10000\th:2\ngood\t10001\th:3\n";
        let rendered = render_with_port_routing(1024, text);
        assert_eq!(rendered.ports, BTreeSet::from([10000, 10001]));
        assert_eq!(
            skipped_item_messages(&rendered),
            [
                "b, port 10000: already used by a",
                "low, port 1023: lower than 1024, the lowest served port",
                "other, port 9999: used by another program on this host",
                "system, port 5050: reserved on this host",
            ]
        );
    }

    #[test]
    fn routes_requests_by_exact_host_name() {
        let text = "www\t10000\th:1\nwww\t10001\th:2\nwww2\t10002\th:3\nshop_web\t10003\th:4\n";
        let names = HostNames::from([(
            "www2".to_owned(),
            BTreeMap::from([(0, vec!["two.example.org".to_owned(), "www.example.com".to_owned()])]),
        )]);
        let rendered = render_with_host_name_routing(text, &names, HaProxyVersion::new(2, 6));
        let expected = "frontend http-in\n    bind 0.0.0.0:80\n    option forwardfor\n    \
            acl to_shop_web-10003 req.hdr(host),field(1,:) -i web.shop.example.com\n    \
            use_backend shop_web-10003 if to_shop_web-10003\n    \
            acl to_www-10000 req.hdr(host),field(1,:) -i www.example.com\n    use_backend www-10000 if to_www-10000\n    \
            acl to_www2-10002 req.hdr(host),field(1,:) -i two.example.org\n    use_backend www2-10002 if to_www2-10002\n\n\
            backend shop_web-10003\n    mode http\n    balance leastconn\n    server shop_web-1 h:4 check\n\n\
            backend www-10000\n    mode http\n    balance leastconn\n    server www-1 h:1 check\n\n\
            backend www2-10002\n    mode http\n    balance leastconn\n    server www2-1 h:3 check\n";
        assert_eq!(text_starting_at(&rendered, "frontend"), expected);
        assert_eq!(
            skipped_item_messages(&rendered),
            [
                "www, port 10001: no host name: set the label HAPROXY_1_VHOST",
                "www2, port 10002: host name www.example.com belongs to www, port 10000",
            ]
        );
    }

    #[test]
    fn label_cannot_claim_default_host_of_other_app() {
        // The app `a` is processed before `www`, but its label must not take the default host name of `www`.
        let names = HostNames::from([(
            "a".to_owned(),
            BTreeMap::from([(0, vec!["www.example.com".to_owned()])]),
        )]);
        let rendered =
            render_with_host_name_routing("a\t10000\th:1\nwww\t10001\th:2\n", &names, HaProxyVersion::new(2, 6));
        assert_eq!(
            skipped_item_messages(&rendered),
            ["a, port 10000: host name www.example.com belongs to www, port 10001"]
        );
        assert!(rendered.text.contains("use_backend www-10001 if"), "{}", rendered.text);
    }

    #[test]
    fn uses_the_syntax_of_each_haproxy_version() {
        let old = render_with_host_name_routing("www\t10000\th:1\n", &HostNames::new(), HaProxyVersion::new(1, 4)).text;
        assert!(
            old.contains("acl to_www-10000 hdr(host) -i www.example.com www.example.com:80\n"),
            "{old}"
        );
        assert!(!old.contains("init-addr") && !old.contains("field("), "{old}");
        for version in ["1.4", "1.5", "1.6", "1.8", "2.0", "2.6", "3.0"] {
            let text =
                render_with_host_name_routing("www\t10000\th:1\n", &HostNames::new(), version.parse().unwrap()).text;
            // HAProxy 2.1 removed these keywords.
            assert!(!text.contains("contimeout") && !text.contains("clitimeout") && !text.contains("srvtimeout"));
        }
    }

    #[test]
    fn app_and_server_names_cannot_inject_settings() {
        let clean = render_with_port_routing(80, "good\t90\th:1\n").text;
        for app in [
            "x\n    server evil 10.6.6.6:1",
            "x\r    stats enable",
            "x bind *:1",
            "x # ",
            "x\\",
            "x\"y",
            "${HOME}",
            "%[env(HOME)]",
            "-x",
            "x\u{85}y",
            "\u{202e}x",
        ] {
            // The malicious app must leave no trace in the configuration, even if a line break in its name splits the
            // input line.
            assert_eq!(
                render_with_port_routing(80, &format!("{app}\t80\th:1\ngood\t90\th:1\n")).text,
                clean,
                "{app:?}"
            );
        }
        for server in [
            "h:1 check\tbackup",
            "h 80:1",
            "/run/x:1",
            "${HOME}:1",
            "h\"x:1",
            "abns@x:1",
            "fd@3:1",
        ] {
            let text = render_with_port_routing(80, &format!("good\t90\th:1\t{server}\n")).text;
            assert_eq!(text, clean, "{server:?}");
        }
    }

    #[test]
    fn serves_agents_with_ipv6_addresses() {
        let rendered = render_with_port_routing(80, "x\t80\t2001:db8::7:31003\t[2001:db8::6]:31004\n");
        assert!(
            rendered.text.contains("server x-2 2001:db8::6:31004 check"),
            "{}",
            rendered.text
        );
    }

    #[test]
    fn app_cannot_take_requests_of_another_app() {
        let text = "a_z\t20000\t10.0.0.1:1\nz.a\t20001\t10.6.6.6:6\nshop\t20002\t10.0.0.2:1\nevil\t20003\t10.6.6.6:7\n";
        let bank = || BTreeMap::from([(0, vec!["www.bank.com".to_owned()])]);
        let names = HostNames::from([("shop".to_owned(), bank()), ("evil".to_owned(), bank())]);
        let rendered = render_with_host_name_routing(text, &names, HaProxyVersion::new(2, 6));
        assert!(
            rendered
                .text
                .contains("acl to_a_z-20000 req.hdr(host),field(1,:) -i z.a.example.com"),
            "{}",
            rendered.text
        );
        assert!(
            !rendered.text.contains("10.6.6.6") && !rendered.text.contains("bank"),
            "{}",
            rendered.text
        );
        let reasons = skipped_item_messages(&rendered).join("\n");
        assert!(reasons.contains("z.a, port 20001: no host name"), "{reasons}");
        assert!(
            reasons.contains("host name www.bank.com is requested by labels of several apps"),
            "{reasons}"
        );
        // If two ports of the same app request the same host name, the first port gets the name.
        let both = BTreeMap::from([(0, vec!["x.org".to_owned()]), (1, vec!["x.org".to_owned()])]);
        let text = "shop\t20000\t10.0.0.1:1\nshop\t20001\t10.0.0.1:2\n";
        let rendered = render_with_host_name_routing(
            text,
            &HostNames::from([("shop".to_owned(), both)]),
            HaProxyVersion::new(2, 6),
        );
        assert_eq!(rendered.text.matches("-i x.org").count(), 1, "{}", rendered.text);
        assert_eq!(
            skipped_item_messages(&rendered),
            ["shop, port 20001: host name x.org is already used by port 20000 of the same app"]
        );
    }

    #[test]
    fn limits_the_number_of_host_names_per_port() {
        let many = (0..20_000).map(|number| format!("n{number}.example.com")).collect();
        let names = HostNames::from([("a".to_owned(), BTreeMap::from([(0, many)]))]);
        let rendered = render_with_host_name_routing("a\t20000\t10.0.0.1:1\n", &names, HaProxyVersion::new(2, 6));
        assert_eq!(rendered.text.matches("acl ").count(), MAX_HOST_NAMES);
    }
}
