//! Docker Engine from Docker's own repository, with plugins, daemon options and users.
//!
//! Try it with `cargo run --example docker_engine -- render rocky`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;

const APT_KEY_FILE: &str = "/etc/apt/keyrings/docker.asc";

/// Settings of the role [`Docker`].
#[derive(Attributes)]
#[attributes(prefix = "docker")]
pub struct Settings {
    /// Address of Docker's repositories, or of a mirror.
    #[attr(default = "https://download.docker.com/linux")]
    mirror: String,
    /// SHA-256 digest of the key that signs the apt repository.
    #[attr(default = "1500c1f56fa9e26b9b8f42452a553675796ade0807cdce11975eb98170b3a570")]
    apt_key_sha256: String,
    /// Release channel: `stable` or `test`.
    #[attr(default = "stable")]
    channel: String,
    /// Version of the Docker engine and client, in the package manager's format. If unset, an installed Docker keeps
    /// its version.
    #[attr(default = None)]
    version: Option<String>,
    /// Plugin packages to install.
    #[attr(default = ["docker-buildx-plugin", "docker-compose-plugin"])]
    plugins: Vec<String>,
    /// Content of `daemon.json`.
    #[attr(default = "{}")]
    daemon_json: String,
    /// Users to add to the group `docker`. Membership gives them root privileges.
    #[attr(default = Vec::new())]
    users: Vec<String>,
}

/// Ensures that Docker runs.
#[derive(Role, Clone)]
#[role(name = "docker-engine")]
pub struct Docker;

impl Declares for Docker {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Settings = cx.attributes()?;
        add_repository(cx, &settings)?;
        // Remove the distribution's container packages. Docker's own packages contain the same programs, so the two
        // sets conflict.
        let conflicts = by_family()
            .on(Family::Debian, vec!["docker.io", "docker-compose", "containerd"])
            .on(Family::RedHat, vec!["docker", "docker-engine"]);
        for name in cx.pick(&conflicts)?.into_iter().chain(["podman-docker", "runc"]) {
            cx.add(package(name).absent());
        }

        let pinned = |name| match &settings.version {
            Some(version) => package(name).version(version),
            None => package(name),
        };
        let engine = cx.add(pinned("docker-ce").provides_unit("docker").provides_group("docker"));
        cx.add(pinned("docker-ce-cli"));
        cx.add(package("containerd.io"));
        for name in &settings.plugins {
            cx.add(package(name));
        }

        serde_json::from_str::<serde_json::Map<_, _>>(&settings.daemon_json)
            .map_err(|error| Error::message(format!("invalid docker.daemon_json: expected a JSON object: {error}")))?;
        cx.add(directory("/etc/docker"));
        let config = cx.add(file("/etc/docker/daemon.json").content(format!("{}\n", settings.daemon_json)));
        cx.add(service("docker").enabled().running().restart_on((engine, config)));
        for name in &settings.users {
            cx.add(user(name));
            cx.add(group_member("docker", name));
        }
        Ok(())
    }
}

fn add_repository(cx: &mut Cx<'_>, settings: &Settings) -> Result<()> {
    let Settings { mirror, channel, .. } = settings;
    let os = cx
        .os()
        .map(|os| (os.id.as_str(), os.version.as_deref().unwrap_or_default()));
    if cx.require_family()? == Family::RedHat {
        let distribution = if matches!(os, Some(("fedora", _))) {
            "fedora"
        } else {
            "centos"
        };
        let url = format!("{mirror}/{distribution}");
        let repository = yum_repository("docker-ce").base_url(&format!("{url}/$releasever/$basearch/{channel}"));
        cx.add(repository.signed_by_url(&format!("{url}/gpg")));
        return Ok(());
    }
    let (distribution, suite) = match os {
        Some(("debian", "12")) => ("debian", "bookworm"),
        Some(("debian", "13")) => ("debian", "trixie"),
        Some(("ubuntu", "22.04")) => ("ubuntu", "jammy"),
        Some(("ubuntu", "24.04")) => ("ubuntu", "noble"),
        _ => {
            return Err(Error::message(
                "unknown release: expected Debian 12 or 13, or Ubuntu 22.04 or 24.04",
            ));
        }
    };
    let url = format!("{mirror}/{distribution}");
    let tools = ["curl", "ca-certificates"].map(|name| cx.add(package(name)));
    let key = download(APT_KEY_FILE).url(&format!("{url}/gpg"));
    cx.add(key.sha256(&settings.apt_key_sha256).after(tools));
    let repository = apt_repository("docker").uri(&url).suite(suite).component(channel);
    cx.add(repository.signed_by_file(APT_KEY_FILE));
    Ok(())
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("docker")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .role(Docker)
        .set(Settings::USERS, ["deploy"])
        .set(Settings::DAEMON_JSON, r#"{"log-driver": "local"}"#)
        .hosts(host("debian").addr("10.0.0.11").user("deploy").os(Os::debian("12")))
        .hosts(host("rocky").addr("10.0.0.12").user("deploy").os(Os::rocky("9")))
        .hosts_matching("rocky", |host| host.set(Machine::IMAGE, "rocky-9"))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
