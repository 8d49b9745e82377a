//! Tests the settings of the example `docker_engine` that the tests on hosts do not cover.

use crate::examples::docker_engine::{Docker, Settings};
use mesos_iac::prelude::*;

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
