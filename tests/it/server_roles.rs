//! Tests the example `server_roles`: the line counts of its roles, and the settings that the testbed does not cover.

use crate::examples::server_roles::docker::{Docker, Settings};
use crate::examples::server_roles::ssh_hardening::{Settings as Ssh, SshHardening};
use crate::host_kinds::trees::apply_each_with_prune;
use crate::support::repository;
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;

/// One entry per role: the role's name, its template files, and the line counts of the original files from which the
/// role was ported. `docs/server-roles.md` lists the original files.
const PORTED_ROLES: [(&str, &[&str], &[usize]); 5] = [
    ("docker", &[], &[26, 6, 103, 55, 53, 27, 6]),
    (
        "postgresql",
        &[],
        &[19, 2, 15, 30, 18, 11, 24, 26, 20, 20, 19, 3, 2, 10, 11],
    ),
    ("nginx", &["nginx.conf.j2"], &[33, 7, 33, 8, 12, 12, 34, 62, 44, 8, 4]),
    (
        "ssh_hardening",
        &["sshd_config.j2", "ssh_config.j2"],
        &[76, 125, 160, 46],
    ),
    ("node_exporter", &[], &[20, 8, 58, 91, 57, 46, 35, 54, 14, 9]),
];

fn read_repository_file(path: &str) -> String {
    std::fs::read_to_string(repository().join(path)).unwrap()
}

/// Counts the code lines in the file `name` under `examples/server_roles`. Skips blank lines and lines that start with
/// `comment`.
fn count_code_lines(name: &str, comment: &str) -> usize {
    let text = read_repository_file(&format!("examples/server_roles/{name}"));
    let lines = text.lines().map(str::trim);
    lines
        .filter(|line| !line.is_empty() && !line.starts_with(comment))
        .count()
}

#[test]
fn roles_are_at_most_half_as_long_as_originals() {
    let page = read_repository_file("docs/server-roles.md");
    for (role, templates, files) in PORTED_ROLES {
        let source = read_repository_file(&format!("examples/server_roles/{role}.rs"));
        assert_eq!(source.matches(".j2\"").count(), templates.len(), "templates of {role}");
        let templates = templates
            .iter()
            .map(|name| count_code_lines(&format!("templates/{name}"), "#"));
        let lines = count_code_lines(&format!("{role}.rs"), "//") + templates.sum::<usize>();
        let original: usize = files.iter().sum();
        assert!(
            2 * lines <= original,
            "{role} has {lines} lines, its original {original}"
        );
        let row = format!("| {original} | {lines} | {} % |", (100 * lines).div_ceil(original));
        assert!(page.contains(&row), "the page lacks `{row}` for {role}");
    }
}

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
