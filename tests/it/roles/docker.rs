use super::{compile_errors, managed_file_text};
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::{Source, Version};
use std::process::Command;

fn docker_with_options(version: Version) -> Docker {
    Docker::new(version, Source::packages(["docker.io"]))
        .insecure_registry("registry.lab.example:5000")
        .insecure_registry("198.18.0.0/15")
        .option("hosts", vec!["unix:///var/run/docker.sock", "tcp://127.0.0.1:2375"])
        .option("labels", vec!["rack=r1", "disk=ssd"])
        .option("storage-opts", vec!["dm.basesize=20G"])
        .option("dns", vec!["198.18.0.1"])
        .option("debug", true)
}

fn single_host_cluster(docker: Docker) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("a").role(docker))
}

/// The test reads `/etc/default/docker` in the same way as the init scripts: a shell sources the file and splits
/// `$DOCKER_OPTS` into words.
#[test]
fn old_docker_gets_options_on_its_command_line() {
    let cluster = single_host_cluster(docker_with_options(Version::new(1, 8, 1)))
        .build()
        .unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("docker");
    std::fs::write(&file, managed_file_text(&cluster, "a", "/etc/default/docker")).unwrap();
    let shell = Command::new("sh")
        .args(["-euc", ". \"$0\"; printf '%s\\n' $DOCKER_OPTS"])
        .arg(&file)
        .output()
        .unwrap();
    assert!(shell.status.success(), "{shell:?}");
    let words = String::from_utf8(shell.stdout).unwrap();
    assert_eq!(
        words.lines().collect::<Vec<_>>(),
        [
            "--debug=true",
            "--dns=198.18.0.1",
            "--host=unix:///var/run/docker.sock",
            "--host=tcp://127.0.0.1:2375",
            "--insecure-registry=registry.lab.example:5000",
            "--insecure-registry=198.18.0.0/15",
            "--label=rack=r1",
            "--label=disk=ssd",
            "--storage-opt=dm.basesize=20G",
        ]
    );
}

#[test]
fn options_with_spaces_require_docker_1_12() {
    let labelled =
        |version| single_host_cluster(docker_with_options(version).option("labels", vec!["rack=the first \"one\""]));
    let errors = compile_errors(&labelled(Version::new(1, 11, 2)));
    assert!(errors.contains("invalid options for Docker 1.11.2: "), "{errors}");
    assert!(errors.contains("`labels`: invalid character ' ' in"), "{errors}");
    assert!(errors.contains("/etc/default/docker"), "{errors}");
    let new = labelled(Version::new(1, 12, 0)).build().unwrap();
    let json: serde_json::Value =
        serde_json::from_str(&managed_file_text(&new, "a", "/etc/docker/daemon.json")).unwrap();
    assert_eq!(json["labels"][0], "rack=the first \"one\"");
    assert_eq!(json["insecure-registries"][1], "198.18.0.0/15");
}
