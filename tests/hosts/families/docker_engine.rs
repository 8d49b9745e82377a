//! Tests the example `docker_engine` on a Debian host and a Rocky host.

use super::upstream::{converge, download, prepare, run_as};
use crate::host::{Host, Test};
use crate::program::Program;

pub(crate) const TESTS: &[Test] = &[("docker_works_on_debian_and_rocky", docker_works_on_debian_and_rocky)];

/// Docker configuration for test hosts, which lack the overlay driver and have a read-only `/proc/sys`.
const DAEMON_JSON: &str = r#"{"log-driver": "local", "storage-driver": "vfs", "ip-forward": false, "iptables": false}"#;

fn docker_works_on_debian_and_rocky(debian: &Host<'_>) {
    let hosts = debian.all_in_group();
    prepare(&[(debian, "debian docker"), (&hosts[1], "rocky docker docker-site")]);
    let (key, digest) = download(&hosts[1], "docker/debian/gpg");
    let settings = [
        format!("docker.mirror={}", key.trim_end_matches("/debian/gpg")),
        format!("docker.apt_key_sha256={digest}"),
        format!("docker.daemon_json={DAEMON_JSON}"),
    ];
    let program = Program::example(debian.bed, "docker_engine")
        .with_options(["--inputs", &debian.bed.inputs_file()])
        .with_options(settings.iter().flat_map(|setting| ["--set", setting]));
    let plan = program.run(&["plan", "--detailed-exitcode"], 2);
    plan.assert_output_contains("package[docker-ce]");
    converge(&program);
    for host in &hosts {
        assert_eq!(run_as(host, "deploy", "docker info -f '{{.LoggingDriver}}'"), "local\n");
        assert!(!host.succeeds("runuser -u nosudo docker ps"));
    }
}
