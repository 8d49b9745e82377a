//! Tests the settings of the example `server_roles` that the tests on hosts do not cover.

use crate::examples::server_roles::docker::{Docker, Settings};
use crate::examples::server_roles::ssh_hardening::{Settings as Ssh, SshHardening};
use crate::host_kinds::trees::apply_each_with_prune;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;

fn compile_docker_host(os: Os, key: Key<String>, value: &str) -> Result<Catalog> {
    let host = host("a").os(os).role(Docker).set(key, value);
    let cluster = Cluster::new("test").set(Settings::VERSION, Some("5:27.3.1-1".to_owned()));
    Ok(cluster.hosts(host).build()?.compile()?.hosts.remove(0).catalog)
}

#[test]
fn docker_selects_release_channel_and_version() {
    let ubuntu = compile_docker_host(Os::ubuntu("24.04"), Settings::CHANNEL, "test").unwrap();
    let sources = ubuntu.get::<AptRepository>("docker").unwrap().sources().text().unwrap();
    for text in ["/linux/ubuntu\n", "Suites: noble\n", "Components: test\n"] {
        assert!(sources.contains(text), "{sources}");
    }
    let fedora = compile_docker_host(Os::fedora("41"), Settings::CHANNEL, "test").unwrap();
    let repository = fedora.get::<YumRepository>("docker-ce").unwrap();
    let definition = repository.definition().text().unwrap();
    assert!(definition.contains("/linux/fedora/$releasever/$basearch/test\n"));
    for name in ["docker-ce", "docker-ce-cli"] {
        assert_eq!(fedora.get::<Package>(name).unwrap().version(), Some("5:27.3.1-1"));
    }
}

#[test]
fn docker_rejects_invalid_settings() {
    for (release, json, message) in [("10", "{}", "unknown release"), ("12", "[]", "expected a JSON object")] {
        let error = compile_docker_host(Os::debian(release), Settings::DAEMON_JSON, json).unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
    }
}

const SSH_PUBLIC_KEY: &str = include_str!("../../examples/templates/anna.pub");

fn compile_host(host: Hosts) -> Result<Catalog> {
    let cluster = Cluster::new("test").hosts(host.os(Os::debian("12")));
    Ok(cluster.build()?.compile()?.hosts.remove(0).catalog)
}

fn hardened_host(user: &str) -> Hosts {
    host("a").user(user).role(SshHardening)
}

#[test]
fn ssh_hardening_rejects_lockouts() {
    let revoking = |key: &str| hardened_host("deploy").set(Ssh::REVOKED_KEYS, [key]);
    for (host, message) in [
        (hardened_host("root"), "locks out root"),
        (
            hardened_host("deploy").set(Ssh::ALLOW_USERS, ["anna"]),
            "locks out deploy",
        ),
        (hardened_host("deploy").port(2222), "closes port 2222"),
        (revoking("SHA256:abc"), "invalid revoked key"),
        (revoking(&SSH_PUBLIC_KEY[..40]), "invalid revoked key"),
        (revoking(&format!("git {SSH_PUBLIC_KEY}")), "invalid revoked key"),
    ] {
        let error = compile_host(host).unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
    }
    for host in [
        hardened_host("root").set(Ssh::PERMIT_ROOT_LOGIN, "prohibit-password"),
        hardened_host("root").set(Ssh::MATCH_BLOCKS, ["Match Address 10.*", "PermitRootLogin yes"]),
        hardened_host("deploy").port(22).set(Ssh::ALLOW_USERS, ["deploy@10.*"]),
        revoking(SSH_PUBLIC_KEY),
    ] {
        compile_host(host).unwrap();
    }
}

#[test]
fn pruning_ssh_hardening_keeps_revoked_keys() {
    let hardened = compile_host(hardened_host("deploy").set(Ssh::REVOKED_KEYS, [SSH_PUBLIC_KEY])).unwrap();
    let paths = ["revoked_keys", "trusted_user_ca_keys", "banner"].map(|name| format!("/etc/ssh/{name}"));
    let installed = FakeSystem::new().with_file(&AbsPath::new("/etc/ssh/sshd_config").unwrap(), "");
    let system = paths.iter().fold(installed, |system, path| {
        system.with_command_that_makes(["touch", path], &AbsPath::new(path).unwrap())
    });
    apply_each_with_prune(&[&hardened, &compile_host(host("a")).unwrap()], &system);
    assert_eq!(system.text("/etc/ssh/revoked_keys").unwrap(), SSH_PUBLIC_KEY);
}
