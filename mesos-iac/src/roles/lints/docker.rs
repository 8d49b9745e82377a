use super::finding;
use super::read::commands::{CommandRunner, read_commands};
use super::read::release;
use super::read::shell::{self, parse_variables};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::words::ResourceId;
use serde_json::Value;

lints! {
    DOCKER_INSECURE_NETWORK = Warning "docker-insecure-network": "Docker trusts every registry in a whole network";
    DOCKER_OPEN_API = Warning "docker-open-api": "Docker accepts commands from the network without authentication";
    DOCKER_OTHER_ARGS = Warning "docker-other-args": "Docker's options are in a variable that only Enterprise Linux 6 reads";
}

lint_rule!(check_docker => [&DOCKER_INSECURE_NETWORK, &DOCKER_OPEN_API, &DOCKER_OTHER_ARGS]);

fn check_docker(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        check_other_args_variable(cx, host);
        for options in read_daemon_options(host) {
            for network in options.insecure_registries.iter().filter(|name| is_network(name)) {
                let message = format!(
                    "Docker trusts every registry in {network} without encryption (set by {})",
                    options.source
                );
                cx.report(finding(&DOCKER_INSECURE_NETWORK, host, Some(options.id), message).hint(
                    "list only the registry that you use, not a whole network; better still, give this \
                     registry a certificate",
                ));
            }
            let open_address = options.hosts.iter().find(|name| {
                let address = name.strip_prefix("tcp://");
                address.is_some_and(|address| {
                    !address.starts_with("127.") && !address.starts_with("localhost") && !address.starts_with("[::1]")
                })
            });
            if let Some(address) = open_address.filter(|_| !options.verifies_clients) {
                let message = format!(
                    "Docker listens on {address} without authentication, which gives root access to the host (set by \
                     {})",
                    options.source
                );
                cx.report(finding(&DOCKER_OPEN_API, host, Some(options.id), message).hint(
                    "let Docker listen only on its Unix socket, or enable `tlsverify` and configure certificates",
                ));
            }
        }
    }
}

fn check_other_args_variable(cx: &LintCx<'_>, host: &LintHost<'_>) {
    const PATH: &str = "/etc/sysconfig/docker";
    let (Some(os), Some(file)) = (host.view().os(), host.file(PATH)) else {
        return;
    };
    let is_enterprise_linux = matches!(os.id.as_str(), "centos" | "rhel" | "ol" | "scientific" | "amzn");
    // Enterprise Linux 6 reads the variable `other_args`, so do not warn if the host might run that release.
    let may_be_el6 =
        is_enterprise_linux && release::parse_os_version(os).is_none_or(|(major, _)| major == 6 || os.id == "amzn");
    // Do not warn if another declared file, such as a systemd unit, mentions `other_args`, because that file may use
    // the variable.
    let is_read_elsewhere = || {
        host.files()
            .iter()
            .any(|other| other.path != PATH && other.text.contains("other_args"))
    };
    if !may_be_el6 && parse_variables(&file.text).any(|variable| variable.name == "other_args") && !is_read_elsewhere()
    {
        let message = format!(
            "`other_args` in {PATH} has no effect on {os}: only the start script of Enterprise Linux 6 reads it"
        );
        cx.report(
            finding(&DOCKER_OTHER_ARGS, host, Some(file.id), message).hint(
                "write the options to /etc/docker/daemon.json, or to the variable that your Docker package reads",
            ),
        );
    }
}

/// Options of the Docker daemon from one source, such as `daemon.json` or the command line.
struct DaemonOptions<'c> {
    id: &'c ResourceId,
    /// Description of the place that sets the options, such as a file path. Lint messages include this text.
    source: String,
    insecure_registries: Vec<String>,
    /// Addresses on which the daemon listens.
    hosts: Vec<String>,
    verifies_clients: bool,
}

fn read_daemon_options<'c>(host: &LintHost<'c>) -> Vec<DaemonOptions<'c>> {
    let mut result = Vec::new();
    if let Some(file) = host.file("/etc/docker/daemon.json")
        && let Ok(config) = serde_json::from_str::<Value>(&file.text)
    {
        let list = |name: &str| {
            let items = config.get(name).and_then(Value::as_array).into_iter().flatten();
            items.filter_map(Value::as_str).map(str::to_owned).collect()
        };
        result.push(DaemonOptions {
            id: file.id,
            source: file.path.to_owned(),
            insecure_registries: list("insecure-registries"),
            hosts: list("hosts"),
            verifies_clients: config.get("tlsverify") == Some(&Value::Bool(true)),
        });
    }
    for path in ["/etc/default/docker", "/etc/sysconfig/docker", "/etc/conf.d/docker"] {
        let Some(file) = host.file(path) else { continue };
        for variable in parse_variables(&file.text) {
            let source = format!("`{}` in {path}", variable.name);
            result.push(parse_arguments(file.id, source, &shell::split_words(&variable.value)));
        }
    }
    for command in read_commands(host)
        .iter()
        .filter(|command| command.runner == CommandRunner::Init)
    {
        if let [program, arguments @ ..] = command.program_and_arguments()
            && matches!(shell::program_name(program), "dockerd" | "docker" | "docker-daemon")
        {
            result.push(parse_arguments(command.id, command.location.clone(), arguments));
        }
    }
    result
}

/// Parses the command-line arguments of the Docker daemon. Accepts both `--name value` and `--name=value`.
fn parse_arguments<'c>(id: &'c ResourceId, source: String, arguments: &[String]) -> DaemonOptions<'c> {
    let values = |names: [&str; 2]| {
        let mut values = Vec::new();
        for (index, word) in arguments.iter().enumerate() {
            let (name, value) = word
                .split_once('=')
                .map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
            if names.contains(&name) {
                values.extend(value.map(str::to_owned).or_else(|| arguments.get(index + 1).cloned()));
            }
        }
        values
    };
    DaemonOptions {
        id,
        source,
        insecure_registries: values(["--insecure-registry", "--insecure-registries"]),
        hosts: values(["-H", "--host"]),
        verifies_clients: arguments
            .iter()
            .any(|word| matches!(word.as_str(), "--tlsverify" | "--tlsverify=true")),
    }
}

/// Returns whether `name` is a network of more than one host, such as `10.0.0.0/8`.
fn is_network(name: &str) -> bool {
    name.rsplit_once('/').is_some_and(|(address, length)| {
        let full_length = if address.contains(':') { 128 } else { 32 };
        length.parse::<u8>().is_ok_and(|length| length < full_length)
    })
}
