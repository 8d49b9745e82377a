//! Rules for flags of Mesos that work only together with other flags.

use super::mesos_values::{json_items, parse_weights};
use super::rules::FlagSettings;
use crate::model::Problems;
use serde_json::Value as Json;

/// Flags whose items name modules, each with the names that are built into Mesos.
const MODULE_FLAGS: [(&str, &[&str]); 12] = [
    ("allocator", &["hierarchical", "HierarchicalDRF"]),
    ("authenticators", &["crammd5"]),
    ("authorizer", &["local"]),
    ("authorizers", &["local"]),
    ("container_logger", &[]),
    ("disk_profile_adaptor", &[]),
    ("hooks", &[]),
    ("master_contender", &[]),
    ("master_detector", &[]),
    ("qos_controller", &[]),
    ("resource_estimator", &[]),
    ("secret_resolver", &[]),
];

/// Isolators that need the isolator `filesystem/linux`, each with the minor version of Mesos 1 that began to check it.
const NEED_LINUX_FILESYSTEM: [(&str, u16); 8] = [
    ("gpu/nvidia", 1),
    ("linux/devices", 7),
    ("namespaces/ipc", 9),
    ("namespaces/pid", 1),
    ("volume/csi", 11),
    ("volume/host_path", 5),
    ("volume/image", 1),
    ("volume/secret", 4),
];

pub(super) fn check_master(flags: &FlagSettings<'_>, problems: &mut Problems) {
    check_common(flags, "credentials", problems);
    let switch = "authenticate_http_frameworks";
    if flags.is_on(switch) {
        flags.require_other_flag(switch, "http_framework_authenticators", problems);
        check_http_authenticators(flags, switch, "http_framework_authenticators", "credentials", problems);
    }
    let weighted = flags.value_as_text("weights").and_then(parse_weights);
    if let (Some(weighted), Some(roles)) = (weighted, flags.value_as_text("roles"))
        && let Some(role) = (weighted.iter()).find(|role| **role != "*" && roles.split(',').all(|own| own != **role))
    {
        let reason = format!("has the role {role:?}, which `--roles` lacks");
        flags.reject_if_set(
            "weights",
            &reason,
            "add the role to `--roles`, or remove its weight",
            problems,
        );
    }
}

pub(super) fn check_agent(flags: &FlagSettings<'_>, problems: &mut Problems) {
    check_common(flags, "http_credentials", problems);
    if flags.is_on("authenticate_http_executors") {
        flags.require_other_flag("authenticate_http_executors", "jwt_secret_key", problems);
    }
    if flags.get("credential").is_some() {
        check_modules(flags, "authenticatee", |name| name == "crammd5", problems);
    }
    let switch = "http_executor_domain_sockets";
    if flags.is_on(switch) && flags.get("domain_socket_location").is_none() {
        let hint = "set `--domain_socket_location` to a short path in an existing directory";
        match flags.value_as_text("runtime_dir") {
            Some(directory) if directory.len() + "/agent.sock".len() >= 108 => {
                let reason = "is too long for the socket of the executors, whose path must be shorter than 108 bytes";
                flags.reject_if_set("runtime_dir", reason, hint, problems);
            }
            None if flags.value_as_text("launcher") == Some("posix") => {
                let reason = "needs /var/run/mesos, which an agent with the launcher `posix` does not create in time";
                flags.reject_if_set(switch, reason, hint, problems);
            }
            _ => {}
        }
    }
    if flags.has_item("containerizers", "docker") == Some(true)
        && flags
            .value_as_text("docker_socket")
            .is_some_and(|path| !path.starts_with('/'))
    {
        flags.reject_if_set(
            "docker_socket",
            "must be an absolute path",
            "start the path with `/`",
            problems,
        );
    }
    if flags.has_item("isolation", "gpu/nvidia") == Some(false) {
        let hint = "add `gpu/nvidia` to `--isolation`";
        flags.reject_if_set(
            "nvidia_gpu_devices",
            "requires the isolator `gpu/nvidia`",
            hint,
            problems,
        );
    }
    if flags.has_item("isolation", "volume/csi") == Some(false) {
        let hint = "add `volume/csi` to `--isolation`";
        flags.reject_if_set(
            "csi_plugin_config_dir",
            "requires the isolator `volume/csi`",
            hint,
            problems,
        );
    }
    if flags.has_item("containerizers", "mesos") == Some(true) && flags.is_since(1, 0) {
        check_isolators(flags, problems);
    }
}

fn check_common(flags: &FlagSettings<'_>, credentials: &str, problems: &mut Problems) {
    for switch in ["help", "version"].into_iter().filter(|switch| flags.is_on(switch)) {
        flags.reject_if_set(switch, "makes the daemon exit", "remove it", problems);
    }
    for (flag, built_in) in MODULE_FLAGS {
        check_modules(flags, flag, |name| built_in.contains(&name), problems);
    }
    let switches = ["authenticate_http_readonly", "authenticate_http_readwrite"];
    if let Some(switch) = switches.into_iter().find(|switch| flags.is_on(switch)) {
        check_http_authenticators(flags, switch, "http_authenticators", credentials, problems);
    }
}

/// Checks the `authenticators` that a `switch` turns on. The authenticator `basic` reads the flag `credentials`.
fn check_http_authenticators(
    flags: &FlagSettings<'_>,
    switch: &str,
    authenticators: &str,
    credentials: &str,
    problems: &mut Problems,
) {
    check_modules(flags, authenticators, |name| matches!(name, "basic" | "jwt"), problems);
    let is_default = flags.get(authenticators).is_none() && authenticators == "http_authenticators";
    if is_default || flags.has_item(authenticators, "basic") == Some(true) {
        flags.require_other_flag(switch, credentials, problems);
    }
    if flags.has_item(authenticators, "jwt") == Some(true) {
        flags.require_other_flag(authenticators, "jwt_secret_key", problems);
    }
}

/// Reports an item of `flag` that is neither built in nor the name of a module that the daemon loads.
fn check_modules(flags: &FlagSettings<'_>, flag: &str, is_built_in: impl Fn(&str) -> bool, problems: &mut Problems) {
    let declared = flags
        .value_as_text("modules")
        .and_then(|text| serde_json::from_str::<Json>(text).ok());
    let may_be_loaded = |name: &str| match &declared {
        Some(modules) => {
            let mut libraries = json_items(&modules["libraries"]).iter();
            libraries.any(|library| {
                json_items(&library["modules"])
                    .iter()
                    .any(|module| module["name"] == name)
            })
        }
        None => flags.get("modules").or_else(|| flags.get("modules_dir")).is_some(),
    };
    let mut items = flags.value_as_text(flag).into_iter().flat_map(|text| text.split(','));
    if let Some(name) = items.find(|name| !is_built_in(name) && !may_be_loaded(name)) {
        let reason = format!("names {name:?}, which is neither built in nor a loaded module");
        let hint = match flags.default_of(flag) {
            Some(default) => format!("write `{default}`, or load the module with `--modules`"),
            None => "load the module with `--modules`, or remove the flag".to_owned(),
        };
        flags.reject_if_set(flag, &reason, &hint, problems);
    }
}

fn check_isolators(flags: &FlagSettings<'_>, problems: &mut Problems) {
    let has = |isolator: &str| flags.has_item("isolation", isolator) == Some(true);
    let lacks = |isolator: &str| flags.has_item("isolation", isolator) == Some(false);
    let is_built_in =
        |name: &str| name.contains('/') || matches!(name, "environment_secret" | "process" | "cgroups" | "external");
    check_modules(flags, "isolation", is_built_in, problems);
    let mut require = |is_missing: bool, isolator: &str, needed: &str| {
        if has(isolator) && is_missing {
            let reason = format!("has the isolator `{isolator}`, which requires {needed}");
            flags.reject_if_set(
                "isolation",
                &reason,
                &format!("add {needed}, or remove `{isolator}`"),
                problems,
            );
        }
    };
    for (isolator, minor) in NEED_LINUX_FILESYSTEM {
        require(
            flags.is_since(1, minor) && lacks("filesystem/linux"),
            isolator,
            "the isolator `filesystem/linux`",
        );
    }
    let is_posix = flags.value_as_text("launcher") == Some("posix");
    for (isolator, minor) in [
        ("filesystem/linux", 5),
        ("namespaces/pid", 1),
        ("namespaces/ipc", 2),
        ("network/ports", 5),
    ] {
        require(flags.is_since(1, minor) && is_posix, isolator, "`--launcher=linux`");
    }
    require(
        lacks("cgroups/devices") && lacks("cgroups/all"),
        "gpu/nvidia",
        "the isolator `cgroups/devices`",
    );
    require(
        flags.get("csi_plugin_config_dir").is_none(),
        "volume/csi",
        "`--csi_plugin_config_dir`",
    );
    require(
        flags.get("seccomp_config_dir").is_none(),
        "linux/seccomp",
        "`--seccomp_config_dir`",
    );
    if flags.is_since(1, 4) && lacks("filesystem/linux") {
        let reason = "requires the isolator `filesystem/linux`";
        flags.reject_if_set(
            "image_providers",
            reason,
            "add `filesystem/linux` to `--isolation`",
            problems,
        );
    }
    let providers = flags.value_as_text("image_providers").unwrap_or_default();
    if providers.to_lowercase().contains("docker") && lacks("docker/runtime") {
        let hint = "add `docker/runtime` to `--isolation`";
        flags.reject_if_set(
            "image_providers",
            "requires the isolator `docker/runtime`",
            hint,
            problems,
        );
    }
    if lacks("network/port_mapping") {
        flags.require_other_flag("network_cni_config_dir", "network_cni_plugins_dir", problems);
        flags.require_other_flag("network_cni_plugins_dir", "network_cni_config_dir", problems);
    }
    if has("network/ports") && flags.is_on("check_agent_port_range_only") {
        flags.reject_combination(
            "check_agent_port_range_only",
            "container_ports_isolated_range",
            problems,
        );
    }
    let capabilities = |flag| serde_json::from_str::<Json>(flags.value_as_text(flag)?).ok();
    if let (Some(effective), Some(bounding)) = (
        capabilities("effective_capabilities"),
        capabilities("bounding_capabilities"),
    ) && has("linux/capabilities")
        && let bounding = json_items(&bounding["capabilities"])
        && let Some(extra) = (json_items(&effective["capabilities"]).iter()).find(|one| !bounding.contains(one))
    {
        let reason = format!("has {extra}, which `--bounding_capabilities` lacks");
        flags.reject_if_set(
            "effective_capabilities",
            &reason,
            "list the capability in both flags",
            problems,
        );
    }
}
