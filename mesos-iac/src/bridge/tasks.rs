use super::not_served::{MAX_NAME_CHARS, NotServed};
use mesos_iac_core::__private::OrderBy as _;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

/// Maximum number of service ports, which equals the number of possible TCP ports.
const MAX_SERVICE_PORTS: usize = 65_536;

/// The running tasks that Marathon reported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tasks {
    /// Service ports of all apps, sorted by app, then by their order in the app.
    pub services: Vec<ServicePort>,
    /// Number of valid entries in Marathon's task list: one for each service port, and one for each app without ports.
    pub lines: usize,
    /// Invalid lines and tasks that the parser skipped.
    pub skipped: NotServed,
}

/// A service port of an app, with the addresses of its tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServicePort {
    /// Path of the app with `_` instead of `/`: `shop_web` for `/shop/web`.
    pub app: String,
    /// Index among the service ports of the app, starting at 0.
    pub index: usize,
    /// Port number.
    pub port: u16,
    /// Addresses of the tasks, without duplicates.
    pub servers: BTreeSet<Server>,
}

/// Address of a task.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Server {
    /// Host that runs the task.
    pub host: ServerHost,
    /// Port on which the task listens.
    pub port: u16,
}

/// Host of a task, as Marathon reports it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerHost {
    /// An IP address.
    Address(IpAddr),
    /// A host name that consists of letters, digits, `-`, `_` and `.`.
    Name(String),
}

impl fmt::Display for Server {
    /// Writes the address for HAProxy. IPv6 addresses need no brackets, because HAProxy reads only the text after the
    /// last colon as the port.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            ServerHost::Address(address) => write!(f, "{address}:{}", self.port),
            ServerHost::Name(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

/// Parses the plain-text task list that Marathon 0.7 and later returns for `GET /v2/tasks`. Each line describes one
/// service port. Its tab-separated fields are the app name, the port number and the addresses of the tasks.
///
/// The parser ignores blank lines, and the lines of apps without ports, which have a space in place of the port number.
/// It skips a whole line if the app name or port is invalid, and a single task if the task's address is invalid.
/// [`Tasks::skipped`] reports these invalid lines and tasks.
///
/// ```
/// use mesos_iac::bridge::parse_tasks;
///
/// let tasks = parse_tasks("shop_web\t10000\t10.0.0.2:31005\t10.0.0.1:31001\t\nbatch\t \t10.0.0.3 \n");
/// assert_eq!(tasks.services.len(), 1);
/// assert_eq!(tasks.services[0].servers.first().unwrap().to_string(), "10.0.0.1:31001");
/// ```
#[must_use]
pub fn parse_tasks(text: &str) -> Tasks {
    let mut tasks = Tasks::default();
    let mut next_index: BTreeMap<&str, usize> = BTreeMap::new();
    for line in text.lines() {
        let mut fields = line.split('\t').map(str::trim);
        let app = fields.next().unwrap_or_default();
        let Some(port) = fields.next() else {
            if !app.is_empty() {
                tasks.skipped.add(app, "invalid line: expected an app and a port");
            }
            continue;
        };
        if !is_app_name(app) {
            tasks.skipped.add(app, "invalid app name");
            continue;
        }
        if port.is_empty() {
            tasks.lines += 1;
            continue;
        }
        // Labels such as `HAPROXY_1_VHOST` refer to an app's ports by index. Count invalid ports too, so that the later
        // ports keep their indexes.
        let next = next_index.entry(app).or_default();
        let index = *next;
        *next += 1;
        add_service_port(&mut tasks, app, index, port, fields);
    }
    tasks.sort_service_ports();
    tasks
}

/// Adds a service port to `tasks`, with the task addresses in `servers`. Skips the service port if the app name or port
/// number is invalid. An invalid address is left out without affecting the other addresses.
pub(super) fn add_service_port<'a>(
    tasks: &mut Tasks,
    app: &str,
    index: usize,
    port: &str,
    servers: impl Iterator<Item = &'a str>,
) {
    if !is_app_name(app) {
        tasks.skipped.add(app, "invalid app name");
        return;
    }
    if tasks.services.len() == MAX_SERVICE_PORTS {
        tasks
            .skipped
            .add(app, format_args!("more than {MAX_SERVICE_PORTS} service ports"));
        return;
    }
    let Some(port) = parse_port(port) else {
        tasks
            .skipped
            .add(format_args!("{app}, port {port}"), "invalid port: expected 1-65535");
        return;
    };
    tasks.lines += 1;
    let mut addresses = BTreeSet::new();
    for server in servers.filter(|server| !server.is_empty()) {
        match parse_server(server) {
            Some(server) => {
                addresses.insert(server);
            }
            None => tasks.skipped.add(
                format_args!("{app}, task {server}"),
                "invalid address: expected HOST:PORT",
            ),
        }
    }
    tasks.services.push(ServicePort {
        app: app.to_owned(),
        index,
        port,
        servers: addresses,
    });
}

impl Tasks {
    pub(super) fn sort_service_ports(&mut self) {
        self.services.order_by(|a, b| (&a.app, a.index).cmp(&(&b.app, b.index)));
    }
}

/// Returns whether `name` is a valid app name. App names are copied unescaped into HAProxy's configuration, so this
/// check also prevents a name from injecting settings.
fn is_app_name(name: &str) -> bool {
    name.len() <= MAX_NAME_CHARS
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

fn parse_port(text: &str) -> Option<u16> {
    // Check the digits first, because `parse` accepts a leading `+`.
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|port| is_number && *port != 0)
}

/// Parses `HOST:PORT`. Accepts IPv6 addresses with or without brackets, because Marathon writes both forms.
fn parse_server(text: &str) -> Option<Server> {
    let (host, port) = text.rsplit_once(':')?;
    let port = parse_port(port)?;
    let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host = match (in_brackets, host.parse::<IpAddr>()) {
        (Some(address), _) => ServerHost::Address(IpAddr::V6(address.parse::<Ipv6Addr>().ok()?)),
        (None, Ok(address)) => ServerHost::Address(address),
        (None, Err(_)) if is_agent_host_name(host) => ServerHost::Name(host.to_owned()),
        (None, Err(_)) => return None,
    };
    Some(Server { host, port })
}

/// Returns whether `name` is a valid host name for a Mesos agent. A name without any letter is rejected as a malformed
/// IP address.
fn is_agent_host_name(name: &str) -> bool {
    name.len() <= 253
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.contains(|c: char| c.is_ascii_alphabetic())
        // Reject consecutive dots, because such a name would make HAProxy reject the whole configuration.
        && !name.contains("..")
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server_addresses(service: &ServicePort) -> Vec<String> {
        service.servers.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn each_line_is_a_service_port() {
        let tasks = parse_tasks("nginx\t80\t10.0.0.10:31000\t10.0.0.9:31000\t10.0.0.9:31000\t\n");
        assert!(tasks.skipped.is_empty());
        let [service] = tasks.services.as_slice() else {
            panic!("{tasks:?}")
        };
        assert_eq!((service.app.as_str(), service.index, service.port), ("nginx", 0, 80));
        // The addresses are sorted by number, not as text, and have no duplicates.
        assert_eq!(server_addresses(service), ["10.0.0.9:31000", "10.0.0.10:31000"]);
    }

    #[test]
    fn reads_the_formats_of_all_marathon_versions() {
        let text = "\n  \nbatch\t \t10.0.0.1 10.0.0.2 \nidle\t10001\t\nweb\t10002\th1.lab:31001\t \n\
                    web\t10003\th1.lab:31002   \r\nv6\t10004\t2001:db8::7:31003\t[2001:db8::6]:31003\t\nlast\t10005\th:1";
        let tasks = parse_tasks(text);
        assert!(tasks.skipped.is_empty());
        assert_eq!(tasks.lines, 6);
        let services: Vec<_> = tasks
            .services
            .iter()
            .map(|service| {
                format!(
                    "{}#{} {} {}",
                    service.app,
                    service.index,
                    service.port,
                    server_addresses(service).join(" ")
                )
            })
            .collect();
        assert_eq!(
            services,
            [
                "idle#0 10001 ",
                "last#0 10005 h:1",
                "v6#0 10004 2001:db8::6:31003 2001:db8::7:31003",
                "web#0 10002 h1.lab:31001",
                "web#1 10003 h1.lab:31002",
            ]
        );
    }

    #[test]
    fn skips_invalid_lines_and_tasks() {
        for (line, services, reason) in [
            ("a b\t80\t10.0.0.1:1", 0, "a b: invalid app name"),
            ("../x\t80\t10.0.0.1:1", 0, "../x: invalid app name"),
            ("x\u{1b}[2J\t80\t10.0.0.1:1", 0, "x\\u{1b}[2J: invalid app name"),
            ("<html>", 0, "<html>: invalid line: expected an app and a port"),
            ("x\t0\t10.0.0.1:1", 0, "x, port 0: invalid port: expected 1-65535"),
            ("x\t+80\t10.0.0.1:1", 0, "x, port +80: invalid port: expected 1-65535"),
            (
                "x\t65536\t10.0.0.1:1",
                0,
                "x, port 65536: invalid port: expected 1-65535",
            ),
            (
                "x\t80\t10.0.0.1",
                1,
                "x, task 10.0.0.1: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\t10.0.0.1:",
                1,
                "x, task 10.0.0.1:: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\t:31000",
                1,
                "x, task :31000: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\t10.0.0:31000",
                1,
                "x, task 10.0.0:31000: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\t2001:db8::1",
                1,
                "x, task 2001:db8::1: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\tunix@/run/x:1",
                1,
                "x, task unix@/run/x:1: invalid address: expected HOST:PORT",
            ),
            (
                "x\t80\th check inter 1:1",
                1,
                "x, task h check inter 1:1: invalid address: expected HOST:PORT",
            ),
        ] {
            let tasks = parse_tasks(&format!("{line}\ngood\t90\t10.0.0.2:2\n"));
            let reasons: Vec<_> = tasks.skipped.told().iter().map(ToString::to_string).collect();
            assert_eq!(reasons, [reason], "{line:?}");
            assert_eq!(tasks.services.len(), services + 1, "{line:?}");
        }
    }

    #[test]
    fn invalid_port_does_not_shift_later_indices() {
        let tasks = parse_tasks("x\t0\t\nx\t81\t\n");
        assert_eq!(tasks.services[0].index, 1);
    }

    #[test]
    fn shortens_long_names_in_reports() {
        let tasks = parse_tasks(&format!("{}\t80\t", "x".repeat(100_000)));
        assert_eq!(tasks.skipped.told()[0].what.len(), MAX_NAME_CHARS);
    }

    #[test]
    fn limits_the_number_of_service_ports() {
        let tasks = parse_tasks(&"a\t1\t\n".repeat(MAX_SERVICE_PORTS + 100));
        assert_eq!((tasks.services.len(), tasks.skipped.number()), (MAX_SERVICE_PORTS, 100));
        let tasks = parse_tasks(&"x\n".repeat(100_000));
        assert_eq!((tasks.skipped.told().len(), tasks.skipped.number()), (50, 100_000));
    }
}
