//! Checks offline whether Marathon would reject an app.

use super::app::App;
use super::container::{Container, Network, Runtime, Volume, VolumeSource};
use super::port::{PortMapping, Protocol};
use super::version::{Feature, MarathonVersion as _};
use super::{HealthProtocol, Operator};
use crate::model::{Code, Problem, Problems};
use crate::roles::Version;
use crate::workloads::checks::{find_field_with_nul, is_user_name, is_variable_name, is_word};
use mesos_iac_core::internal::{OWN_FIELDS, visible};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Label of apps that must never have more than one instance, not even during a deployment.
const SINGLE_INSTANCE_LABEL: &str = "MARATHON_SINGLE_INSTANCE_APP";

/// Names that Marathon rejects as the last segment of an app ID, because they conflict with API paths such as
/// `/v2/apps/ID/tasks`.
const RESERVED_NAMES: [&str; 3] = ["restart", "tasks", "versions"];

/// Prefix of the labels that are reserved for mesos-iac.
const RESERVED_LABEL_PREFIX: &str = "mesos-iac.";

/// Longest time limit that [`App::deploy_within`] accepts.
const MAX_DEPLOY_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// Validates an app for one Marathon version and collects the problems.
struct AppChecker<'a> {
    app: &'a App,
    version: Version,
    problems: Problems,
}

impl App {
    /// Returns the last part of the ID if this version of Marathon reserves it.
    pub(crate) fn find_reserved_name(&self, version: Version) -> Option<&str> {
        let name = self.id.rsplit('/').next()?;
        (RESERVED_NAMES.contains(&name) && version.has(Feature::RESERVED_NAMES)).then_some(name)
    }

    /// Returns a message and a hint for each rejection that `problems` omits, because it must not stop `apply`.
    pub(crate) fn find_rejections(&self, version: Version) -> Vec<(String, &'static str)> {
        let mut found = Vec::new();
        if let Some(role) = self.accepted_roles.iter().flatten().find(|role| *role != "*")
            && self.has_persistent_volume()
        {
            found.push((
                format!(
                    "an app with a persistent volume cannot accept resources of the role `{}`",
                    visible(role)
                ),
                "remove `.accepted_resource_roles(…)`, or accept only `*`; Marathon reserves the resources itself",
            ));
        }
        for constraint in self.constraints.iter().filter(|_| version.needs_cluster_value()) {
            if constraint.operator() == Operator::Cluster && constraint.value().is_none_or(str::is_empty) {
                found.push((
                    format!("Marathon {version} rejects the constraint `{constraint}` without a value"),
                    "set a value with `Constraint::cluster(…)`, or use Marathon 1.3.13, or 1.4.8 or later",
                ));
            }
        }
        found
    }

    /// Returns all reasons why this version of Marathon would reject the app.
    #[must_use]
    pub fn problems(&self, version: Version) -> Problems {
        let mut checker = AppChecker {
            app: self,
            version,
            problems: Problems::new(),
        };
        checker.check_id();
        checker.check_command_and_environment();
        checker.check_resources();
        checker.check_ports();
        if let Some(container) = &self.container {
            checker.check_container(container);
        }
        checker.check_constraints();
        checker.check_health_checks();
        checker.check_readiness_checks();
        checker.check_deployment();
        checker.check_names_and_nul_bytes();
        checker.check_unchecked_fields();
        checker.check_patches();
        checker.problems
    }
}

/// Returns the reason why an absolute ID is invalid. Returns `None` if it is valid.
pub(super) fn id_error(id: &str) -> Option<&'static str> {
    let Some(rest) = id.strip_prefix('/') else {
        return Some("it must start with `/`");
    };
    if rest.is_empty() {
        return Some("`/` is the root group, which contains all apps");
    }
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '.');
    for segment in rest.split('/') {
        if segment.is_empty() {
            return Some("it contains an empty segment");
        }
        if matches!(segment, "." | "..") {
            return Some("it contains the relative segment `.` or `..`");
        }
        if !segment.chars().all(is_allowed) {
            return Some("segments may only contain `a-z`, `0-9`, `-` and `.`");
        }
        if segment.starts_with(['-', '.']) || segment.ends_with(['-', '.']) {
            return Some("segments must start and end with a letter or digit");
        }
    }
    None
}

impl AppChecker<'_> {
    fn report(&mut self, message: impl std::fmt::Display, hint: impl Into<String>) {
        let problem = Problem::new(
            Code::InvalidWorkload,
            format!("app `{}`: {message}", visible(&self.app.id)),
        );
        self.problems
            .push(problem.at("declared", self.app.location.clone()).hint(hint));
    }

    /// Reports a problem if `is_used` is true and the declared Marathon version is known to lack `feature`. `label`
    /// describes the feature in the message.
    fn require_feature(&mut self, feature: Feature, is_used: bool, label: &str) {
        if is_used && self.version.lacks(feature) {
            self.report(
                format!("Marathon {} does not support {label}", self.version),
                format!("remove the setting, or correct the declared version; {feature}"),
            );
        }
    }

    fn check_id(&mut self) {
        if let Some(reason) = id_error(&self.app.id) {
            let corrected = self.app.id.to_lowercase().replace('_', "-");
            let corrected = format!("/{}", corrected.trim_matches('/'));
            let hint = match id_error(&corrected) {
                None => format!("write `{corrected}`"),
                Some(_) => "use a path such as `/shop/web`".to_owned(),
            };
            self.report(format!("invalid ID: {reason}"), hint);
        }
    }

    fn check_command_and_environment(&mut self) {
        let app = self.app;
        if app.cmd.is_some() && !app.args.is_empty() {
            self.report(
                "a command and arguments cannot be used together",
                "keep `.cmd(…)`, which runs in a shell, or `.args(…)`, which does not",
            );
        }
        if app.cmd.as_deref().is_some_and(|command| command.trim().is_empty()) {
            self.report(
                "empty command",
                "remove `.cmd(…)` to run the default command of the image",
            );
        }
        let has_image = app
            .container
            .as_ref()
            .is_some_and(|container| container.image.is_some());
        if app.cmd.is_none() && app.args.is_empty() && !has_image {
            self.report(
                "missing command",
                "add `.cmd(…)`, or an image with a default command: `.container(docker(…))`",
            );
        }
        for name in app.env.keys().filter(|name| !is_variable_name(name)) {
            self.report(
                format!("invalid environment variable name {name:?}"),
                "use a name without `=` or control characters",
            );
        }
        if let Some(user) = app.user.as_deref().filter(|user| !is_user_name(user)) {
            self.report(
                format!("invalid user name {user:?}"),
                "use a user that exists on the Mesos agents",
            );
        }
        for uri in app.fetch.iter().filter(|uri| !is_word(uri)) {
            self.report(
                format!("invalid URI {uri:?}"),
                "use a URI with `%20` in place of spaces",
            );
        }
    }

    fn check_resources(&mut self) {
        let app = self.app;
        let min_cpus = if self.version.has_networks_field() { 0.001 } else { 0.0 };
        for (name, value, minimum) in [
            ("cpus", app.cpus, min_cpus),
            ("mem", app.mem, 0.0),
            ("disk", app.disk, 0.0),
        ] {
            if let Some(value) = value
                && (!value.is_finite() || value < minimum)
            {
                self.report(format!("invalid {name} {value}"), format!("set at least {minimum}"));
            }
        }
        self.require_feature(Feature::GPUS, app.gpus.is_some(), "GPUs");
        let uses_docker = app
            .container
            .as_ref()
            .is_some_and(|container| container.runtime == Runtime::Docker);
        if app.gpus.is_some_and(|gpus| gpus > 0) && uses_docker {
            self.report(
                "Docker containers cannot use GPUs",
                "use `mesos_container()`, and enable the feature `gpu_resources` in Marathon",
            );
        }
        let roles = &app.accepted_roles;
        self.require_feature(Feature::ACCEPTED_ROLES, roles.is_some(), "`acceptedResourceRoles`");
        if roles.as_ref().is_some_and(Vec::is_empty) {
            self.report(
                "empty list of accepted resource roles",
                "add a role, such as `*`, or remove `.accepted_resource_roles(…)`",
            );
        }
    }

    fn check_ports(&mut self) {
        let app = self.app;
        let network = app
            .container
            .as_ref()
            .map_or(&Network::Host, |container| &container.network);
        let Some(ports) = &app.ports else { return };
        if *network != Network::Host && !ports.is_empty() {
            self.report(
                "ports of the Mesos agent can only be requested on the host network",
                "map the ports of the container instead: `.container(docker(…).bridge().map(8080))`",
            );
        }
        let mut numbers = BTreeSet::new();
        let mut names = BTreeSet::new();
        for port in ports {
            if port.number != 0 && !numbers.insert(port.number) {
                self.report(
                    format!("port {} is requested twice", port.number),
                    "remove one of them; only port 0 can be requested several times",
                );
            }
            self.check_port_name(port.name.as_ref(), &mut names);
            if port.protocol == Protocol::UdpAndTcp {
                self.report(
                    "a port of the Mesos agent cannot use both UDP and TCP",
                    "request a port for each protocol",
                );
            }
            self.require_feature(
                Feature::PORT_DEFINITIONS,
                port.has_extra_settings(),
                "names, labels and protocols of ports",
            );
        }
    }

    fn check_port_name<'a>(&mut self, name: Option<&'a String>, seen: &mut BTreeSet<&'a str>) {
        let Some(name) = name else { return };
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_allowed) {
            self.report(
                format!("invalid port name {name:?}"),
                "use `a-z`, `0-9` and `-`, starting with a letter",
            );
        }
        if !seen.insert(name) {
            self.report(
                format!("duplicate port name `{name}`"),
                "use a different name for each port",
            );
        }
    }

    fn check_container(&mut self, container: &Container) {
        let is_mesos = container.runtime == Runtime::Mesos;
        self.require_feature(Feature::MESOS_CONTAINERS, is_mesos, "Mesos containers");
        if container.image.as_deref().is_some_and(|image| image.trim().is_empty()) {
            self.report("empty image name", "set an image, such as `nginx:1.25`");
        }
        let has_docker_options = container.privileged || !container.parameters.is_empty();
        self.require_feature(
            Feature::DOCKER_OPTIONS,
            has_docker_options || container.force_pull,
            "privileged mode, forced pulls and parameters of Docker containers",
        );
        if is_mesos && has_docker_options {
            self.report(
                "Mesos containers support neither privileged mode nor Docker parameters",
                "use `docker(…)`, or remove these settings",
            );
        }
        self.check_network(container, is_mesos);
        for volume in &container.volumes {
            self.check_volume(volume);
        }
    }

    fn check_network(&mut self, container: &Container, is_mesos: bool) {
        match &container.network {
            Network::Named(name) => {
                self.require_feature(Feature::NAMED_NETWORKS, true, "named networks");
                let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
                if !(1..=63).contains(&name.len())
                    || !name.chars().all(|c| is_alphanumeric(c) || c == '-')
                    || !name.starts_with(is_alphanumeric)
                    || !name.ends_with(is_alphanumeric)
                {
                    self.report(
                        format!("invalid network name {name:?}"),
                        "use 1 to 63 characters of `a-z`, `0-9` and `-`, without `-` at the start or end",
                    );
                }
            }
            Network::Bridge => {
                self.require_feature(
                    Feature::NETWORKS_FIELD,
                    is_mesos,
                    "bridge networks for Mesos containers",
                );
            }
            Network::Host => {}
        }
        if container.network == Network::Host && !container.mappings.is_empty() {
            self.report(
                "ports cannot be mapped on the host network",
                "use a bridge with `.bridge()`, or request ports of the Mesos agent with `app.port(…)`",
            );
        }
        self.require_feature(
            Feature::NETWORKS_FIELD,
            is_mesos && !container.mappings.is_empty(),
            "port mappings for Mesos containers",
        );
        let (mut names, mut host_ports, mut service_ports) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for mapping in &container.mappings {
            self.check_port_name(mapping.name.as_ref(), &mut names);
            self.check_port_mapping(mapping, &container.network);
            let is_new = host_ports.insert((mapping.host, mapping.protocol.as_str()));
            self.check_duplicate_port("host", mapping.host, is_new);
            let is_new = service_ports.insert(mapping.service);
            self.check_duplicate_port("service", mapping.service, is_new);
        }
    }

    fn check_port_mapping(&mut self, mapping: &PortMapping, network: &Network) {
        self.require_feature(
            Feature::PORT_MAPPING_NAMES,
            mapping.name.is_some() || !mapping.labels.is_empty() || mapping.protocol == Protocol::UdpAndTcp,
            "names, labels and combined protocols of port mappings",
        );
        if *network == Network::Bridge && mapping.host.is_none() {
            self.report(
                format!(
                    "container port {} has no host port, which a bridge requires",
                    mapping.container
                ),
                "remove `.not_on_host()` to let Mesos choose a host port",
            );
        }
    }

    fn check_duplicate_port(&mut self, label: &str, port: Option<u16>, is_new: bool) {
        if let Some(port) = port.filter(|port| *port != 0 && !is_new) {
            self.report(
                format!("{label} port {port} is mapped twice"),
                "use different numbers, or 0 for an automatic choice",
            );
        }
    }

    fn check_volume(&mut self, volume: &Volume) {
        let path = &volume.container_path;
        match &volume.source {
            VolumeSource::Host(host_path) => {
                if host_path.is_empty() || path.is_empty() {
                    self.report(
                        "empty path of a volume",
                        "set both paths: `Volume::host(\"/srv/data\", \"/data\")`",
                    );
                }
            }
            VolumeSource::Persistent(_) => {
                self.require_feature(Feature::PERSISTENT_VOLUMES, true, "persistent volumes");
                if path.is_empty() || path.contains('/') || matches!(path.as_str(), "." | "..") {
                    self.report(
                        format!("invalid path {path:?} of a persistent volume"),
                        "use a name in the sandbox without `/`, such as `data`",
                    );
                }
                if volume.read_only {
                    self.report(
                        format!("the persistent volume `{path}` cannot be read-only"),
                        "remove `.read_only()`",
                    );
                }
            }
        }
    }

    fn check_constraints(&mut self) {
        let constraints = &self.app.constraints;
        for (index, constraint) in constraints.iter().enumerate() {
            if let Err(error) = constraint.check() {
                self.report(
                    format!("invalid constraint `{constraint}`: {error}"),
                    "see the documentation of `Constraint`",
                );
            }
            if constraints[..index].contains(constraint) {
                self.report(format!("duplicate constraint `{constraint}`"), "remove one of them");
            }
            if let Some((part, feature)) = constraint.unsupported_part(self.version) {
                let field = constraint.field();
                let action = match (constraint.operator(), constraint.value()) {
                    (Operator::Is, Some(value)) => format!("write `Constraint::cluster(\"{field}\", \"{value}\")`"),
                    _ if field == "@hostname" => "write `hostname`".to_owned(),
                    _ => "remove the constraint".to_owned(),
                };
                self.report(
                    format!(
                        "Marathon {} does not support {part} of the constraint `{constraint}`",
                        self.version
                    ),
                    format!("{action}, or correct the declared version; {feature}"),
                );
            }
        }
    }

    fn check_health_checks(&mut self) {
        let app = self.app;
        let mesos_check_count = app
            .health_checks
            .iter()
            .filter(|check| check.protocol.is_of_mesos())
            .count();
        if mesos_check_count > 1 {
            self.report(
                format!("Mesos performs {mesos_check_count} of the health checks, but supports only one"),
                "keep one of them (`COMMAND` checks count too), or use `HTTP`, `HTTPS` or `TCP` checks, which Marathon \
                 performs",
            );
        }
        for check in &app.health_checks {
            let protocol = check.protocol.as_str();
            self.require_feature(
                Feature::MESOS_HEALTH_CHECKS,
                check.protocol.requires_marathon_1_4(),
                "network health checks by Mesos",
            );
            self.require_feature(
                Feature::HEALTH_CHECK_PORT,
                check.port.is_some(),
                "port numbers in health checks",
            );
            self.require_feature(Feature::HEALTH_CHECK_DELAY, check.delay.is_some(), "`delaySeconds`");
            if let Some(path) = check.path.as_deref().filter(|path| !path.starts_with('/')) {
                self.report(
                    format!("invalid path {path:?} of a health check: it must start with `/`"),
                    format!("write `/{path}`"),
                );
            }
            let is_command = check.protocol == HealthProtocol::Command;
            let command = check.command.as_deref().unwrap_or_default();
            if is_command && command.trim().is_empty() {
                self.report(
                    "missing command of a `COMMAND` health check",
                    "use `HealthCheck::command(…)` with a command",
                );
            }
            if check.port.is_some() && check.port_index.is_some() {
                self.report(
                    "the port number and the port index of a health check cannot be used together",
                    "remove one of them",
                );
            }
            let count = app.port_count();
            if let Some(index) = check.port_index.filter(|index| *index >= count) {
                let hint = match count {
                    0 => "add a port to the app, or set the port by number".to_owned(),
                    1 => "use index 0, the only port of the app".to_owned(),
                    count => format!("use an index from 0 to {}", count - 1),
                };
                self.report(format!("invalid port index {index} of a health check"), hint);
            }
            if check.port_index.is_none() && check.port.is_none() && !is_command && count == 0 {
                self.report(
                    format!("missing port for a `{protocol}` health check"),
                    "request a port, or add a port mapping",
                );
            }
        }
    }

    fn check_readiness_checks(&mut self) {
        let app = self.app;
        let checks = &app.readiness_checks;
        self.require_feature(Feature::READINESS_CHECKS, !checks.is_empty(), "readiness checks");
        if checks.len() > 1 {
            self.report("Marathon supports only one readiness check", "keep one of them");
        }
        for check in checks {
            let ports = app.ports.iter().flatten().filter_map(|port| port.name.as_ref());
            let mappings = app.container.iter().flat_map(|container| &container.mappings);
            let mut names = ports.chain(mappings.filter_map(|mapping| mapping.name.as_ref()));
            if !names.any(|name| *name == check.port_name) {
                self.report(
                    format!("unknown port `{}` of the readiness check", check.port_name),
                    "name a port: `Port::new(0).name(…)` or `PortMapping::new(…).name(…)`",
                );
            }
            if check
                .timeout
                .zip(check.interval)
                .is_some_and(|(timeout, interval)| timeout >= interval)
            {
                self.report(
                    "the timeout of the readiness check must be shorter than its interval",
                    "reduce the timeout",
                );
            }
        }
    }

    fn check_deployment(&mut self) {
        let app = self.app;
        if app.deploy_timeout.is_some_and(|timeout| timeout > MAX_DEPLOY_TIMEOUT) {
            self.report(
                "the time limit of the deployment exceeds a week",
                "reduce `.deploy_within(…)`; a run waits for the deployment",
            );
        }
        for (name, fraction) in [
            ("minimumHealthCapacity", app.min_health_capacity),
            ("maximumOverCapacity", app.max_over_capacity),
        ] {
            if let Some(fraction) = fraction.filter(|fraction| !(0.0..=1.0).contains(fraction)) {
                self.report(
                    format!("invalid {name} {fraction}"),
                    "set a fraction of the instances from 0 to 1",
                );
            }
        }
        self.require_feature(
            Feature::OVER_CAPACITY,
            app.max_over_capacity.is_some(),
            "`maximumOverCapacity`",
        );
        if app
            .labels
            .get(SINGLE_INSTANCE_LABEL)
            .is_some_and(|value| value == "true")
        {
            if app.instances.is_some_and(|instances| instances > 1) {
                self.report(
                    format!("the label {SINGLE_INSTANCE_LABEL} allows only one instance"),
                    "set one instance, or remove the label",
                );
            }
            if app.min_health_capacity != Some(0.0) || app.max_over_capacity != Some(0.0) {
                self.report(
                    format!("the label {SINGLE_INSTANCE_LABEL} forbids a second instance during a deployment"),
                    "add `.minimum_health_capacity(0.0).maximum_over_capacity(0.0)`",
                );
            }
        }
        if let Some(factor) = app.backoff_factor.filter(|factor| !factor.is_finite() || *factor < 1.0) {
            self.report(
                format!("invalid backoff factor {factor}"),
                "set at least 1; the delay cannot shrink",
            );
        }
        self.require_feature(
            Feature::LAUNCH_DELAY,
            app.max_launch_delay.is_some(),
            "`maxLaunchDelaySeconds`",
        );
        self.require_feature(
            Feature::KILL_GRACE_PERIOD,
            app.kill_grace.is_some(),
            "`taskKillGracePeriodSeconds`",
        );
        self.require_feature(Feature::KILL_SELECTION, app.kill_selection.is_some(), "`killSelection`");
        for id in &app.dependencies {
            if let Some(reason) = id_error(id) {
                self.report(
                    format!("invalid dependency {id:?}: {reason}"),
                    "use an absolute ID, such as `/shop/db`",
                );
            } else if *id == app.id {
                self.report("the app depends on itself", "remove the dependency");
            }
        }
    }

    fn check_names_and_nul_bytes(&mut self) {
        let app = self.app;
        for name in app.labels.keys().filter(|name| name.trim().is_empty()) {
            self.report(
                format!("invalid label name {name:?}"),
                "set a name, or remove the label",
            );
        }
        for name in app.labels.keys().filter(|name| name.starts_with(RESERVED_LABEL_PREFIX)) {
            self.report(
                format!("the label name `{name}` is reserved for mesos-iac"),
                "use another name",
            );
        }
        let mappings = app.container.iter().flat_map(|container| &container.mappings);
        let port_labels = app.ports.iter().flatten().map(|port| &port.labels);
        let names = mappings
            .map(|mapping| &mapping.labels)
            .chain(port_labels)
            .chain([&app.labels])
            .flat_map(BTreeMap::keys)
            .chain(app.env.keys());
        // Reject names that start with `OWN_FIELDS`. The names become JSON keys, and mesos-iac uses keys with that
        // prefix to mark secrets.
        for name in names.filter(|name| name.starts_with(OWN_FIELDS)) {
            self.report(
                format!("the name `{}` is reserved for mesos-iac", visible(name)),
                "use another name",
            );
        }
        if let Some(path) = find_field_with_nul(&app.to_json(self.version)) {
            self.report(
                format!("`{path}` contains a NUL byte, which Mesos agents cannot pass to the task"),
                "remove the NUL byte",
            );
        }
    }

    fn check_patches(&mut self) {
        let mut json = self.app.to_unpatched_json(self.version);
        for patch in &self.app.patches {
            if let Err(message) = patch.apply(&mut json) {
                self.report(message, "correct `.unchecked_json(…)` or `.secret_at(…)`");
            }
        }
    }

    fn check_unchecked_fields(&mut self) {
        let app = self.app;
        let without_fields = App {
            fields: BTreeMap::new(),
            ..app.clone()
        };
        let json = without_fields.to_unpatched_json(self.version);
        for name in app.fields.keys().filter(|name| json.get(name.as_str()).is_some()) {
            self.report(
                format!("the field `{name}` is set by its own method and by `.unchecked_field(…)`"),
                "remove `.unchecked_field(…)`",
            );
        }
        for (name, method) in [
            ("ports", "app.port(…)"),
            ("portDefinitions", "app.port(…)"),
            ("uris", "app.fetch(…)"),
            ("networks", "container.network(…)"),
            ("ipAddress", "container.network(…)"),
        ] {
            if app.fields.contains_key(name) {
                self.report(
                    format!("`{name}` cannot be an unchecked field, because it depends on the version of Marathon"),
                    format!("use `{method}`"),
                );
            }
        }
    }
}
