//! Converts the fields of a Marathon app to builder calls on [`App`].

use crate::import::Outcome;
use crate::import::code::{Built, built, call};
use crate::import::json::Node;
use crate::roles::Version;
use crate::workloads::marathon::{
    App, CLUSTER_LABEL, Constraint, Container, HealthCheck, HealthProtocol, KillSelection, Network, Operator, Port,
    PortMapping, Protocol, ReadinessCheck, Volume, app, docker, mesos_container,
};

/// Calls `$method` on `$target` for each listed JSON field that is present and parses as `$type`.
macro_rules! optional {
    ($target:ident, $node:expr, $($field:literal => $method:ident($type:ty)),+ $(,)?) => { $(
        if let Some(value) = $node.read_field::<$type>($field) {
            $target = call!($target, $method(value));
        }
    )+ };
}

/// Builds an `App` from its JSON. Converts only the fields that are valid and for which `App` has a builder method.
/// Dependencies and secrets are converted later.
pub(super) fn convert(id: &str, node: &Node, version: Version, is_from_server: bool) -> Built<App> {
    let mut reader = AppReader {
        node,
        version,
        app: built!(app(id)),
    };
    reader.read_command_and_container();
    reader.read_scalars();
    reader.read_ports(is_from_server);
    reader.read_lists_and_maps();
    reader.app
}

struct AppReader<'a> {
    node: &'a Node,
    version: Version,
    app: Built<App>,
}

impl AppReader<'_> {
    /// Calls `change` to apply the JSON field `name` to the app. Keeps the app as it was if `change` fails or
    /// introduces a new validation problem. Returns whether the field was applied.
    fn apply_field(&mut self, name: &str, change: impl FnOnce(Built<App>, &Node) -> Option<Built<App>>) -> bool {
        let Some(field) = self.node.get(name).filter(|field| !field.is_empty()) else {
            return false;
        };
        let Some(changed) = change(self.app.clone(), field) else {
            field.mark_unconverted(format!("invalid or unsupported value in `{name}`"));
            return false;
        };
        let is_new = |message: &str| {
            self.app
                .value
                .problems(self.version)
                .iter()
                .all(|old| old.message != message)
        };
        if let Some(problem) = changed
            .value
            .problems(self.version)
            .iter()
            .find(|problem| is_new(&problem.message))
        {
            field.mark_unconverted(&problem.message);
            return false;
        }
        self.app = changed;
        true
    }

    /// Adds each item of the JSON list `name` to the app. If any item is invalid, leaves out the whole list. Skipping
    /// only that item would shift the later items, and settings such as `portIndex` refer to items by position.
    fn apply_items(&mut self, name: &str, add: impl Fn(Built<App>, &Node) -> Option<Built<App>>) -> bool {
        self.apply_field(name, |app, list| list.items()?.iter().try_fold(app, add))
    }

    fn read_command_and_container(&mut self) {
        let node = self.node;
        self.apply_field("cmd", |app, field| Some(call!(app, cmd(field.read::<String>()?))));
        self.apply_field("args", |app, field| Some(call!(app, args(read_string_list(field)?))));
        if !self.apply_field("container", |app, field| {
            Some(call!(app, container(convert_container(field, node)?)))
        }) {
            for field in ["networks", "ipAddress"].iter().filter_map(|name| node.get(name)) {
                field.mark_unconverted("a network needs a valid container");
            }
        }
        if let [network] = node.items_of_field("networks")
            && let Some(mode) = network.get("mode").filter(|mode| mode.to_json() == "host")
        {
            mode.mark_converted();
        }
    }

    fn read_scalars(&mut self) {
        macro_rules! scalars {
            ($($name:literal => $method:ident($type:ty),)+) => { $(
                self.apply_field($name, |app, field| Some(call!(app, $method(field.read::<$type>()?))));
            )+ };
        }
        scalars! {
            "cpus" => cpus(f64),
            "mem" => mem(f64),
            "disk" => disk(f64),
            "gpus" => gpus(u32),
            "instances" => instances(u32),
            "user" => user(String),
            "maxLaunchDelaySeconds" => max_launch_delay_seconds(u32),
            "taskKillGracePeriodSeconds" => kill_grace_seconds(u32),
        }
        if let Some(seconds) = self.node.get("backoffSeconds") {
            let number = seconds.text().and_then(|text| text.parse::<u32>().ok());
            if self.apply_field("backoffFactor", |app, factor| {
                Some(call!(app, backoff(number?, factor.read::<f64>()?)))
            }) {
                seconds.mark_converted();
            }
        }
        self.apply_field("killSelection", |app, field| match field.read::<String>()?.as_str() {
            "YOUNGEST_FIRST" => Some(call!(app, kill_selection(built!(KillSelection::YoungestFirst)))),
            "OLDEST_FIRST" => Some(call!(app, kill_selection(built!(KillSelection::OldestFirst)))),
            _ => None,
        });
        self.apply_field("upgradeStrategy", |mut app, field| {
            optional!(app, field, "minimumHealthCapacity" => minimum_health_capacity(f64));
            optional!(app, field, "maximumOverCapacity" => maximum_over_capacity(f64));
            Some(app)
        });
    }

    fn read_ports(&mut self, is_from_server: bool) {
        let fields: Vec<&Node> = ["portDefinitions", "ports"]
            .iter()
            .filter_map(|name| self.node.get(name))
            .collect();
        let json = self.app.value.to_json(self.version);
        let has_mappings =
            json["container"]["portMappings"].is_array() || json["container"]["docker"]["portMappings"].is_array();
        if has_mappings && is_from_server {
            // Before version 1.5, Marathon copies the service ports of the port mappings into `portDefinitions` and
            // `ports`. Mark these copies as status fields, so that they are not imported as settings.
            fields
                .iter()
                .for_each(|field| field.mark_with_outcome(&Outcome::Status));
        } else if !has_mappings && !fields.is_empty() && fields.iter().all(|field| field.is_empty()) {
            self.app = call!(self.app.clone(), no_ports());
        } else if self.node.items_of_field("portDefinitions").is_empty() {
            self.apply_items("ports", |app, item| Some(call!(app, port(item.read::<u16>()?))));
        } else {
            self.apply_items("portDefinitions", |app, item| {
                Some(call!(app, port(convert_port(item)?)))
            });
            self.mark_legacy_list_converted("ports", "portDefinitions", "port");
        }
        self.apply_field("requirePorts", |app, field| {
            Some(if field.read()? {
                call!(app, require_ports())
            } else {
                app
            })
        });
    }

    /// Marks the legacy list `old` as converted if the list `new` already holds the same values, in the field `part` of
    /// its items. For example, `"ports": [80]` only repeats `"portDefinitions": [{"port": 80}]`.
    fn mark_legacy_list_converted(&self, old: &str, new: &str, part: &str) {
        let parts = self
            .node
            .items_of_field(new)
            .iter()
            .map(|item| item.get(part).and_then(Node::text));
        if parts.eq(self.node.items_of_field(old).iter().map(Node::text)) {
            self.node.items_of_field(old).iter().for_each(Node::mark_converted);
        }
    }

    fn read_lists_and_maps(&mut self) {
        if self.node.items_of_field("fetch").is_empty() {
            self.apply_items("uris", |app, item| Some(call!(app, fetch(item.read::<String>()?))));
        } else {
            self.apply_items("fetch", |app, item| {
                Some(call!(app, fetch(item.read_field::<String>("uri")?)))
            });
            self.mark_legacy_list_converted("uris", "fetch", "uri");
        }
        self.apply_items("constraints", |app, item| {
            Some(call!(app, constraint(convert_constraint(item)?)))
        });
        self.apply_field("acceptedResourceRoles", |app, field| {
            Some(call!(app, accepted_resource_roles(read_string_list(field)?)))
        });
        self.apply_items("healthChecks", |app, item| {
            Some(call!(app, health_check(convert_health_check(item)?)))
        });
        self.apply_items("readinessChecks", |app, item| {
            Some(call!(app, readiness_check(convert_readiness_check(item)?)))
        });
        self.apply_field("env", |app, field| {
            let plain = field.fields()?.iter().filter(|variable| !variable.is_secret);
            Some(
                plain
                    .filter_map(read_name_and_value)
                    .fold(app, |app, (name, value)| call!(app, env(name, value))),
            )
        });
        let node = self.node;
        self.apply_field("labels", |app, _| {
            Some(read_labels(node).fold(app, |app, (name, value)| call!(app, label(name, value))))
        });
    }
}

fn read_string_list(list: &Node) -> Option<Vec<String>> {
    list.items()?.iter().map(Node::read).collect()
}

fn read_name_and_value(field: &Node) -> Option<(&str, String)> {
    Some((&field.name, field.read()?))
}

fn read_labels(parent: &Node) -> impl Iterator<Item = (&str, String)> {
    let labels = parent.get("labels").and_then(Node::fields).unwrap_or_default();
    labels
        .iter()
        .filter(|label| label.name != CLUSTER_LABEL)
        .filter_map(read_name_and_value)
        .filter(|(name, _)| *name != crate::kinds::marathon_mark::DECLARED_LABEL)
}

fn convert_container(node: &Node, app: &Node) -> Option<Built<Container>> {
    // Deimos, which ran Docker containers before Mesos 0.20, uses no `docker` object. In its format, the image
    // (`docker:///NAME`) is a field of the container object itself.
    let options = node.get("docker").unwrap_or(node);
    let image = options.read_field::<String>("image");
    let image = image.as_deref().map(|image| image.trim_start_matches("docker:///"));
    let mut container = match (node.read_field::<String>("type").as_deref(), image) {
        (Some("DOCKER") | None, Some(image)) => built!(docker(image)),
        (Some("MESOS"), Some(image)) => call!(built!(mesos_container()), image(image)),
        (Some("MESOS") | None, None) => built!(mesos_container()),
        _ => return None,
    };
    let network = convert_network(options, app)?;
    container = match &network {
        Network::Host => container,
        Network::Bridge => call!(container, bridge()),
        Network::Named(name) => call!(
            container,
            network(Built::new(network.clone(), format!("Network::Named({name:?}.into())")))
        ),
    };
    let mappings = if node.items_of_field("portMappings").is_empty() {
        options
    } else {
        node
    };
    for item in mappings
        .items_of_field("portMappings")
        .iter()
        .filter(|_| network != Network::Host)
    {
        container = call!(container, map(convert_port_mapping(item, &network)?));
    }
    match node
        .items_of_field("volumes")
        .iter()
        .map(convert_volume)
        .collect::<Option<Vec<_>>>()
    {
        Some(volumes) => {
            container = volumes
                .into_iter()
                .fold(container, |container, item| call!(container, volume(item)));
        }
        None => node.get("volumes")?.mark_unconverted("invalid or unsupported volume"),
    }
    if options.read_field("privileged") == Some(true) {
        container = call!(container, privileged());
    }
    if options.read_field("forcePullImage") == Some(true) {
        container = call!(container, force_pull());
    }
    for item in options.items_of_field("parameters") {
        container = call!(
            container,
            parameter(item.read_field::<String>("key")?, item.read_field::<String>("value")?)
        );
    }
    Some(container)
}

fn convert_network(docker: &Node, app: &Node) -> Option<Network> {
    if let Some(first) = app.items_of_field("networks").first() {
        let network = match first.read_field::<String>("mode").as_deref() {
            Some("host") => Network::Host,
            Some("container/bridge") => Network::Bridge,
            Some("container") | None => Network::Named(first.read_field("name")?),
            Some(_) => return None,
        };
        if app.items_of_field("networks").len() > 1 {
            app.get("networks")?
                .mark_unconverted("only the first network is supported");
        }
        return Some(network);
    }
    match docker.read_field::<String>("network").as_deref() {
        Some("HOST") | None => Some(Network::Host),
        Some("BRIDGE") => Some(Network::Bridge),
        Some("USER") => app.get("ipAddress")?.read_field("networkName").map(Network::Named),
        Some(_) => None,
    }
}

fn convert_port_mapping(node: &Node, network: &Network) -> Option<Built<PortMapping>> {
    node.fields()?;
    let mut mapping = built!(PortMapping::new(
        node.get("containerPort").map_or(Some(0), Node::read::<u16>)?
    ));
    match node.read_field::<u16>("hostPort") {
        None if *network != Network::Bridge => mapping = call!(mapping, not_on_host()),
        None | Some(0) => {}
        Some(port) => mapping = call!(mapping, host_port(port)),
    }
    optional!(mapping, node, "servicePort" => service_port(u16), "name" => name(String));
    match node.read_field::<String>("protocol").as_deref() {
        Some("tcp") | None => {}
        Some("udp") => mapping = call!(mapping, protocol(built!(Protocol::Udp))),
        Some("udp,tcp") => mapping = call!(mapping, protocol(built!(Protocol::UdpAndTcp))),
        Some(_) => node
            .get("protocol")?
            .mark_unconverted("unknown protocol: expected tcp, udp or udp,tcp"),
    }
    Some(read_labels(node).fold(mapping, |mapping, (name, value)| call!(mapping, label(name, value))))
}

fn convert_port(node: &Node) -> Option<Built<Port>> {
    node.fields()?;
    let mut port = built!(Port::new(node.get("port").map_or(Some(0), Node::read::<u16>)?));
    optional!(port, node, "name" => name(String));
    match node.read_field::<String>("protocol").as_deref() {
        Some("tcp") | None => {}
        Some("udp") => port = call!(port, udp()),
        Some(_) => node
            .get("protocol")?
            .mark_unconverted("unknown protocol: expected tcp or udp"),
    }
    Some(read_labels(node).fold(port, |port, (name, value)| call!(port, label(name, value))))
}

fn convert_volume(node: &Node) -> Option<Built<Volume>> {
    let path: String = node.read_field("containerPath")?;
    let volume = match node.get("persistent") {
        Some(persistent) => built!(Volume::persistent(path, persistent.read_field::<u64>("size")?)),
        None => built!(Volume::host(node.read_field::<String>("hostPath")?, path)),
    };
    match node.read_field::<String>("mode").as_deref() {
        Some("RW") | None => Some(volume),
        Some("RO") => Some(call!(volume, read_only())),
        Some(_) => None,
    }
}

fn convert_constraint(node: &Node) -> Option<Built<Constraint>> {
    let constraint = Constraint::read(&read_string_list(node)?).ok()?;
    let field = constraint.field();
    Some(match (constraint.operator(), constraint.value()) {
        (Operator::Unique, _) => built!(Constraint::unique(field)),
        (Operator::Cluster, None) => built!(Constraint::together(field)),
        (Operator::Cluster, Some(value)) => built!(Constraint::cluster(field, value)),
        (Operator::GroupBy, None) => built!(Constraint::spread(field)),
        (Operator::GroupBy, Some(value)) => built!(Constraint::group_by(field, value.parse::<u32>().ok()?)),
        (Operator::MaxPer, value) => built!(Constraint::max_per(field, value?.parse::<u32>().ok()?)),
        (Operator::Like, value) => built!(Constraint::like(field, value?)),
        (Operator::Unlike, value) => built!(Constraint::unlike(field, value?)),
        (Operator::Is, value) => built!(Constraint::is(field, value?)),
    })
}

fn convert_health_check(node: &Node) -> Option<Built<HealthCheck>> {
    node.fields()?;
    let check_for = |protocol: Built<HealthProtocol>| built!(HealthCheck::new(protocol));
    let mut check = match node.read_field::<String>("protocol").as_deref().unwrap_or("HTTP") {
        "COMMAND" => built!(HealthCheck::command(
            node.get("command")?.read_field::<String>("value")?
        )),
        "TCP" => built!(HealthCheck::tcp()),
        "HTTP" => check_for(built!(HealthProtocol::Http)),
        "HTTPS" => check_for(built!(HealthProtocol::Https)),
        "MESOS_HTTP" => check_for(built!(HealthProtocol::MesosHttp)),
        "MESOS_HTTPS" => check_for(built!(HealthProtocol::MesosHttps)),
        "MESOS_TCP" => check_for(built!(HealthProtocol::MesosTcp)),
        _ => return None,
    };
    optional! {
        check, node,
        "path" => path(String),
        "portIndex" => port_index(usize),
        "port" => port(u16),
        "gracePeriodSeconds" => grace_seconds(u32),
        "intervalSeconds" => interval_seconds(u32),
        "timeoutSeconds" => time_out_seconds(u32),
        "maxConsecutiveFailures" => max_failures(u32),
        "delaySeconds" => delay_seconds(u32),
    }
    Some(check)
}

fn convert_readiness_check(node: &Node) -> Option<Built<ReadinessCheck>> {
    let mut check = built!(ReadinessCheck::http(
        node.read_field::<String>("portName")?,
        node.read_field::<String>("path")?
    ));
    optional!(check, node, "intervalSeconds" => interval_seconds(u32), "timeoutSeconds" => time_out_seconds(u32));
    Some(check)
}
