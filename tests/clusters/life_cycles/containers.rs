//! Test definitions for Docker and Podman.

use crate::Case;
use mesos_iac::ContainerBuilder;
use mesos_iac::prelude::*;
use std::time::Duration;

pub(super) const CASES: &[Case] = &[
    ("docker", |cx| declare_docker(cx, "one", web_container())),
    ("docker-config", |cx| declare_docker(cx, "two", web_container())),
    ("docker-secret", |cx| {
        declare_docker(cx, "two", web_container().variable("TOKEN", Secret::from_env("TOKEN")))
    }),
    ("docker-broken", |cx| {
        declare_docker(cx, "two", web_container().command(["-c", "exit 3"]))
    }),
    ("docker-stopped", |cx| {
        declare_docker(cx, "two", web_container().stopped())
    }),
    ("docker-memory", |cx| {
        declare_docker(cx, "one", web_container().memory(64 << 20))
    }),
    ("docker-subnet", |cx| {
        cx.add(container_network("back").subnet("172.31.0.0/24"));
        Ok(())
    }),
    ("docker-volume", |cx| {
        cx.add(container_volume("data"));
        Ok(())
    }),
    ("docker-no-volume", |cx| {
        cx.add(container_volume("data").absent());
        Ok(())
    }),
    ("docker-link", |cx| {
        cx.add(container_volume("linked").socket("/srv/links/docker.sock"));
        Ok(())
    }),
    ("docker-options", |cx| {
        cx.add(
            container("data")
                .image(IMAGE)
                .command(["sh"])
                .volume("/srv/state:/shared")
                .stopped(),
        );
        let tool = idle_container("tool", "true")
            .volumes_from("data:ro")
            .tmpfs("/scratch:size=1m")
            .shm_size(1 << 20);
        let tool = tool.pid_mode("host").ipc_mode("shareable").cgroupns_mode("host").init();
        cx.add(tool.ulimit("nofile", 100, 200).security_opt("no-new-privileges"));
        // Leave this container stopped, because test hosts can enforce neither the CPU limit nor the kernel parameter.
        cx.add(
            idle_container("limited", "true")
                .cpus(0.5)
                .sysctl("net.core.somaxconn", "99")
                .stopped(),
        );
        Ok(())
    }),
    ("docker-sidecar", |cx| declare_main_and_sidecar(cx, "one", "true")),
    ("docker-sidecar-config", |cx| {
        declare_main_and_sidecar(cx, "two", "true")
    }),
    ("docker-sidecar-broken", |cx| {
        declare_main_and_sidecar(cx, "two", "exit 3")
    }),
    ("docker-sidecar-new", |cx| declare_main_and_sidecar(cx, "two", ":")),
    ("docker-with-network", |cx| {
        cx.add(container_network("used"));
        cx.add(container("user").image(IMAGE).command(["sh"]).network("used").stopped());
        Ok(())
    }),
    ("docker-without-network", |cx| {
        cx.add(container("user").image(IMAGE).command(["sh"]).network("used").stopped());
        Ok(())
    }),
    ("docker-stuck", |cx| declare_script_container(cx, "true", 1)),
    ("docker-unstuck", |cx| {
        declare_script_container(cx, ": >/state/ready", 50)
    }),
    ("docker-slow-job", |cx| {
        cx.add(
            one_shot_container("until cat /state/go; do sleep 0.2; done; echo old >>/state/runs")
                .timeout(Duration::from_secs(1)),
        );
        Ok(())
    }),
    ("docker-impatient-job", |cx| {
        cx.add(one_shot_container("echo new >>/state/runs").timeout(Duration::from_secs(1)));
        Ok(())
    }),
    ("docker-next-job", |cx| {
        cx.add(one_shot_container("echo new >>/state/runs"));
        Ok(())
    }),
    ("docker-healthy", |cx| {
        cx.add(idle_container("probe", "sleep 1; : >/state/ready").wait_until_healthy());
        Ok(())
    }),
    ("docker-unhealthy", |cx| {
        let broken = idle_container("probe", "rm /state/ready").health_check(["sh", "-c", "echo no database; exit 7"]);
        cx.add(
            broken
                .health_start_period(Duration::from_millis(1))
                .wait_until_healthy(),
        );
        Ok(())
    }),
    ("docker-one-shot", |cx| declare_migration(cx, "one")),
    ("docker-one-shot-config", |cx| declare_migration(cx, "two")),
    ("pull", |cx| {
        let image = container_image("127.0.0.1:5000/web").follow_tag();
        cx.add(image.login("robot", Secret::from_env("TOKEN")));
        Ok(())
    }),
    ("podman", |cx| declare_podman(cx, "one", web_container())),
    ("podman-config", |cx| declare_podman(cx, "two", web_container())),
    ("podman-secret", |cx| {
        declare_podman(cx, "two", web_container().variable("TOKEN", Secret::from_env("TOKEN")))
    }),
    ("podman-broken", |cx| {
        declare_podman(cx, "two", web_container().command(["-c", "exit 3"]))
    }),
    ("podman-stopped", |cx| {
        declare_podman(cx, "two", web_container().stopped())
    }),
    ("compose", |cx| declare_compose(cx, "one")),
    ("compose-variable", |cx| declare_compose(cx, "two")),
    ("compose-profile", |cx| {
        cx.add(
            compose_project("shop")
                .file("/srv/shop.yml")
                .variable("WORD", "two")
                .one_shot("migrate")
                .profile("debug"),
        );
        cx.add(file("/srv/shop.yml").content(COMPOSE_FILE));
        Ok(())
    }),
];

const IMAGE: &str = "localhost/web:1";

/// Script of the test container. It appends a line to `/data/log` when it starts or stops, and serves `/data` over
/// HTTP.
const SERVER_SCRIPT: &str = "trap 'echo stop >>/data/log; exit' TERM; echo start $(cat /config) $TOKEN >>/data/log; \
                      httpd -f -p 8000 -h /data & wait";

fn web_container() -> ContainerBuilder {
    container("web")
        .image(IMAGE)
        .entrypoint(["sh"])
        .command(["-c", SERVER_SCRIPT])
        .cap_drop("ALL")
        .cap_add("NET_ADMIN")
        .variable("MODE", "a b=c")
        .label("team", "shop")
        .volume("data:/data")
        .volume("/srv/config:/config:ro")
        .restart_policy("unless-stopped")
}

/// Returns a container that runs `script` and then idles. It is healthy while `/srv/state/ready` exists on the host.
fn idle_container(name: &str, script: &str) -> ContainerBuilder {
    container(name)
        .image(IMAGE)
        .network("none")
        .command(["sh", "-c", &format!("trap exit TERM; {script}; sleep 999 & wait")])
        .volume("/srv/state:/state")
        .health_check(["cat", "/state/ready"])
        .health_interval(Duration::from_millis(300))
        .health_timeout(Duration::from_secs(20))
        .health_start_period(Duration::from_secs(60))
        .health_retries(2)
}

/// Declares the container `main` and its sidecar. `main` runs `script`, and restarts if `config` changes.
#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_main_and_sidecar(cx: &mut Cx<'_>, config: &str, script: &str) -> Result<()> {
    let config = cx.add(file("/srv/state/config").content(config));
    cx.add(idle_container("main", script).ipc_mode("shareable").restart_on(config));
    let sidecar = idle_container("sidecar", "true").ipc_mode("container:main");
    cx.add(sidecar.restart_policy("on-failure").restart_retries(3));
    Ok(())
}

/// Writes `script` to a file, and declares a container that runs the file at startup.
#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_script_container(cx: &mut Cx<'_>, script: &str, seconds_to_wait: u64) -> Result<()> {
    let script = cx.add(file("/srv/state/script").content(script));
    let reader = idle_container("reader", ". /state/script").wait_until_healthy();
    cx.add(reader.timeout(Duration::from_secs(seconds_to_wait)).restart_on(script));
    Ok(())
}

fn one_shot_container(script: &str) -> ContainerBuilder {
    let job = container("migrate").image(IMAGE).network("none").one_shot();
    job.command(["sh", "-c", script]).volume("/srv/state:/state")
}

/// Declares a one-shot container. Each time the container runs, it appends `version` to a log and exits with the status
/// stored in `/srv/state/status`.
#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_migration(cx: &mut Cx<'_>, version: &str) -> Result<()> {
    let version = cx.add(file("/srv/state/version").content(format!("{version}\n")));
    let script = "sleep 1; cat /state/version >>/state/runs; exit $(cat /state/status)";
    cx.add(one_shot_container(script).restart_on(version).immediately());
    Ok(())
}

#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_docker(cx: &mut Cx<'_>, config: &str, web: ContainerBuilder) -> Result<()> {
    let config = cx.add(file("/srv/config").content(config));
    cx.add(
        web.network("back")
            .network("front")
            .publish("8080:8000")
            .restart_on(config),
    );
    cx.add(container_image(IMAGE).archive("/srv/web.tar"));
    cx.add(container_network("back").subnet("172.30.0.0/24").gateway("172.30.0.9"));
    cx.add(container_network("front").internal());
    cx.add(container_volume("data"));
    Ok(())
}

#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_podman(cx: &mut Cx<'_>, config: &str, web: ContainerBuilder) -> Result<()> {
    let config = cx.add(file("/srv/config").content(config));
    cx.add(web.podman().network("host").restart_on(config));
    cx.add(container_image(IMAGE).podman().archive("/srv/web.tar"));
    cx.add(container_network("back").podman().subnet("172.29.0.0/24").internal());
    cx.add(container_volume("data").podman());
    cx.add(service("podman.socket").running());
    Ok(())
}

const COMPOSE_FILE: &str = r#"version: "2.4"
services:
  app:
    image: localhost/web:1
    command: [sh, -c, "trap exit TERM; echo ${WORD} >/data/word; sleep 999 & wait"]
    volumes: ["state:/data"]
  migrate:
    image: localhost/web:1
    command: [sh, -c, "true"]
  debug:
    image: localhost/web:1
    command: [sh, -c, "trap exit TERM; sleep 999 & wait"]
    profiles: [debug]
volumes:
  state: {}
"#;

#[expect(clippy::unnecessary_wraps, reason = "a case returns a result")]
fn declare_compose(cx: &mut Cx<'_>, word: &str) -> Result<()> {
    cx.add(
        compose_project("shop")
            .file("/srv/shop.yml")
            .variable("WORD", word)
            .one_shot("migrate"),
    );
    cx.add(file("/srv/shop.yml").content(COMPOSE_FILE));
    Ok(())
}
