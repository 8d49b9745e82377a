//! Tests the example `server_roles` on a Debian host and a Rocky host. `server-roles.sh` provides fake packages and
//! download sites.

use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::program::Program;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[(
    "server_roles_work_on_debian_and_rocky",
    server_roles_work_on_debian_and_rocky,
)];

const PASSWORD: &str = r#"it's a "$ecret"#;

/// Docker configuration for test hosts, which lack the overlay driver and have a read-only `/proc/sys`.
const DOCKER_DAEMON_JSON: &str =
    r#"{"log-driver": "local", "storage-driver": "vfs", "ip-forward": false, "iptables": false}"#;

/// Settings for the second run. They change the options that the example leaves at their defaults.
const CHANGED_SETTINGS: [&str; 9] = [
    "postgresql.port=5433",
    r#"nginx.sites=[{"names": ["shop.example"], "listen": ["443 ssl"],
        "certificate": "/srv/tls.crt", "certificate_key": "/srv/tls.key",
        "proxy_pass": "http://app", "directives": ["location /ping { return 200 pong; }"]}]"#,
    r#"nginx.upstreams=[{"name": "app", "servers": ["127.0.0.1:9101"], "method": "least_conn"}]"#,
    r#"ssh.allow_users=["deploy"]"#,
    "ssh.banner=Authorized use only",
    "ssh.sftp_only_group=nosudo",
    "node_exporter.port=9101",
    "node_exporter.web_config=env:WEB_CONFIG",
    r#"node_exporter.disabled_collectors=["loadavg"]"#,
];

fn server_roles_work_on_debian_and_rocky(debian: &Host<'_>) {
    let hosts = debian.all_in_group();
    let program = prepare_hosts(debian, &hosts[1]);
    let plan = program.run(&["plan", "--detailed-exitcode"], 2);
    for resource in [
        "package[docker-ce]",
        "service[sshd",
        "service[ssh",
        "service[node_exporter",
    ] {
        plan.assert_output_contains(resource);
    }
    converge(&program);
    for host in &hosts {
        check_docker(host);
        check_postgresql(host, 5432);
        check_nginx(host);
        check_ssh(host);
        check_exporter(host);
    }

    let key = include_str!("../../../examples/templates/anna.pub");
    let keys = ["revoked_keys", "trusted_user_ca_keys"].map(|name| format!("ssh.{name}=[{key:?}]"));
    let changes = CHANGED_SETTINGS.into_iter().chain(keys.iter().map(String::as_str));
    let changed = program
        .with_options(changes.flat_map(|setting| ["--set", setting]))
        .with_env_var("WEB_CONFIG", "http_server_config: {headers: {X-Frame-Options: deny}}");
    for host in &hosts {
        host.sh("PATH=$PATH:/opt/debian/usr/bin; cd /srv
             openssl req -config /dev/null -x509 -newkey ed25519 -nodes -subj /CN=shop.example -keyout tls.key -out tls.crt");
    }
    converge(&changed);
    hosts.iter().for_each(check_changed_settings);
}

/// Prepares both hosts, and returns the example program. The program is configured with the host addresses and with the
/// address of the mirror on the Rocky host.
fn prepare_hosts<'b>(debian: &Host<'b>, rocky: &Host<'b>) -> Program<'b> {
    let bed = debian.bed;
    let mut inputs = Vec::new();
    for (host, name) in [(debian, "debian"), (rocky, "rocky")] {
        bed.write_file(host.name, "/root/prepare", "755", include_bytes!("server-roles.sh"));
        host.sh(&format!("/root/prepare {name}"));
        inputs.push(format!("[host.{name}]\naddress = \"{}\"\n", bed.address(host.name)));
    }
    let mirror = format!("http://{}:8000", bed.address(rocky.name));
    let digest = |path: &str| rocky.sh(&format!("sha256sum /srv/mirror/{path}"))[..64].to_owned();
    let settings = [
        format!("docker.mirror={mirror}/docker"),
        format!("docker.apt_key_sha256={}", digest("docker/debian/gpg")),
        format!("docker.daemon_json={DOCKER_DAEMON_JSON}"),
        format!("node_exporter.mirror={mirror}/exporter"),
        format!("node_exporter.sha256={}", digest("exporter/*/*")),
    ];
    Program::example(bed, "server_roles")
        .with_options(["--inputs", &bed.write_temp_file("server_roles.toml", inputs.concat())])
        .with_options(settings.iter().flat_map(|setting| ["--set", setting]))
        .with_env_var("DATABASE_PASSWORD", PASSWORD)
}

/// Applies the definition, and asserts that the next run changes nothing.
#[track_caller]
fn converge(program: &Program<'_>) {
    let first = program.start(&["apply", "--detailed-exitcode"]);
    first.wait_at_most(Duration::from_secs(480)).expect(2);
    program.run(&["apply", "--detailed-exitcode"], 0);
}

/// Logs in to the host as `user` with the `ssh` program, and runs a command.
fn run_over_ssh(host: &Host<'_>, user: &str, command: &str) -> Output {
    let bed = host.bed;
    let known_hosts = format!("-oUserKnownHostsFile={}", bed.known_hosts().display());
    let mut ssh = bed.controller_command(Path::new("ssh"));
    ssh.args([
        "-F/dev/null",
        "-oBatchMode=yes",
        &known_hosts,
        "-i",
        bed.private_key_path(),
    ]);
    ssh.args(["-l", user, bed.address(host.name), command]);
    ssh.output().unwrap()
}

#[track_caller]
fn run_as_deploy_user(host: &Host<'_>, command: &str) -> String {
    let output = run_over_ssh(host, "deploy", command);
    assert!(output.status.success(), "{}: {output:?}", host.name);
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn assert_cannot_log_in(host: &Host<'_>, user: &str) {
    let stderr = String::from_utf8(run_over_ssh(host, user, "true").stderr).unwrap();
    assert!(stderr.contains("Permission denied (publickey)."), "{stderr}");
}

#[track_caller]
fn assert_has_lines(text: &str, expected: &[&str]) {
    for line in expected {
        assert!(text.lines().any(|found| found == *line), "{line:?} is missing:\n{text}");
    }
}

fn check_docker(host: &Host<'_>) {
    assert_eq!(
        run_as_deploy_user(host, "docker info -f '{{.LoggingDriver}}'"),
        "local\n"
    );
    assert!(!host.succeeds("runuser -u nosudo docker ps"));
}

fn check_postgresql(host: &Host<'_>, port: u16) {
    let psql = format!("psql -h 127.0.0.1 -p {port} -U shop -wAtq shop");
    let statements = format!("CREATE TABLE t{port} AS SELECT similarity('tea', 'tea'); SHOW max_connections");
    host.bed
        .write_file(host.name, "/root/password", "600", PASSWORD.as_bytes());
    let output = host.sh(&format!(r#"PGPASSWORD=$(cat /root/password) {psql} -c "{statements}""#));
    assert_eq!(output, "50\n");
    host.sh(&format!(
        "PGPASSWORD=wrong {psql} 2>&1 | grep 'password authentication failed'"
    ));
    let reader = format!("psql -p {port} -At shop -c");
    assert_eq!(run_as_deploy_user(host, &format!("{reader} 'TABLE t{port}'")), "1\n");
    run_as_deploy_user(
        host,
        &format!("{reader} 'DELETE FROM t{port}' 2>&1 | grep 'permission denied'"),
    );
}

fn check_nginx(host: &Host<'_>) {
    let get = |name: &str, options: &str| host.sh(&format!("curl -sS -H 'Host: {name}' {options} localhost/?a"));
    assert_eq!(get("shop.example", ""), "<h1>Shop</h1>\n");
    let redirect = get("www.shop.example", "-o /dev/null -w '%{http_code} %{redirect_url}'");
    assert_eq!(redirect, "301 http://shop.example/?a");
    // Expect an error status from the proxy, because no app runs behind it.
    assert_eq!(get("api.shop.example", "-o /dev/null -w '%{http_code}'"), "502");
}

fn check_ssh(host: &Host<'_>) {
    let ciphers = "ciphers chacha20-poly1305@openssh.com,aes256-gcm@openssh.com,aes256-ctr";
    let server = [
        "permitrootlogin no",
        "x11forwarding no",
        "revokedkeys none",
        "disableforwarding yes",
        ciphers,
    ];
    assert_has_lines(&run_as_deploy_user(host, "sudo sshd -T"), &server);
    assert_has_lines(
        &run_as_deploy_user(host, "ssh -G example"),
        &["hashknownhosts yes", ciphers],
    );
    assert_cannot_log_in(host, "root");
    assert!(run_over_ssh(host, "nosudo", "true").status.success());
}

fn check_exporter(host: &Host<'_>) {
    host.sh("echo 'backups_total 3' >/var/lib/node_exporter/backups.prom && test ! -e /usr/local/bin/NOTICE");
    let collectors =
        ["systemd", "loadavg"].map(|name| format!("node_scrape_collector_success{{collector=\"{name}\"}} 1"));
    let metrics = host.sh("curl -sS --retry 5 --retry-connrefused localhost:9100/metrics");
    assert_has_lines(&metrics, &["backups_total 3", &collectors[0], &collectors[1]]);
    host.sh("pgrep -u node_exporter -x node_exporter");
}

fn check_changed_settings(host: &Host<'_>) {
    check_postgresql(host, 5433);
    let curl = "curl -fsS --cacert /srv/tls.crt --resolve shop.example:443:127.0.0.1 https://shop.example";
    eventually("the proxy", Duration::from_secs(30), || {
        host.succeeds(&format!("{curl}/metrics"))
    });
    assert_eq!(host.sh(&format!("{curl}/ping")), "pong");
    let metrics = host.sh(&format!("{curl}/metrics --include"));
    assert_has_lines(&metrics, &["X-Frame-Options: deny"]);
    assert!(metrics.contains("backups_total 3") && !metrics.contains("node_load1"));
    assert!(String::from_utf8_lossy(&run_over_ssh(host, "deploy", "true").stderr).contains("Authorized use only"));
    assert_cannot_log_in(host, "nosudo");
    let expected = [
        "chrootdirectory %h",
        "revokedkeys /etc/ssh/revoked_keys",
        "trustedusercakeys /etc/ssh/trusted_user_ca_keys",
    ];
    assert_has_lines(&run_as_deploy_user(host, "sudo sshd -T -C user=nosudo"), &expected);
}
