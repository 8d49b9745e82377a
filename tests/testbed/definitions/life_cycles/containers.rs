//! Definitions: Docker and Podman.

use super::Case;
use mesos_iac::ContainerBuilder;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("docker", |cx| declare_docker(cx, "one", web())),
    ("docker-config", |cx| declare_docker(cx, "two", web())),
    ("docker-secret", |cx| {
        declare_docker(cx, "two", web().variable("TOKEN", Secret::from_env("TOKEN")))
    }),
    ("docker-broken", |cx| {
        declare_docker(cx, "two", web().command(["-c", "exit 3"]))
    }),
    ("docker-stopped", |cx| declare_docker(cx, "two", web().stopped())),
    ("docker-memory", |cx| declare_docker(cx, "one", web().memory(64 << 20))),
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
    ("pull", |cx| {
        let image = container_image("127.0.0.1:5000/web").follow_tag();
        cx.add(image.login("robot", Secret::from_env("TOKEN")));
        Ok(())
    }),
    ("podman", |cx| declare_podman(cx, "one", web())),
    ("podman-config", |cx| declare_podman(cx, "two", web())),
    ("podman-secret", |cx| {
        declare_podman(cx, "two", web().variable("TOKEN", Secret::from_env("TOKEN")))
    }),
    ("podman-broken", |cx| {
        declare_podman(cx, "two", web().command(["-c", "exit 3"]))
    }),
    ("podman-stopped", |cx| declare_podman(cx, "two", web().stopped())),
    ("compose", |cx| declare_compose(cx, "one")),
    ("compose-variable", |cx| declare_compose(cx, "two")),
];

const IMAGE: &str = "localhost/web:1";

/// Script of the test container. It logs its starts and stops in the volume, and serves the volume over HTTP.
const SERVER_SCRIPT: &str = "trap 'echo stop >>/data/log; exit' TERM; echo start $(cat /config) $TOKEN >>/data/log; \
                      httpd -f -p 8000 -h /data & wait";

fn web() -> ContainerBuilder {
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
