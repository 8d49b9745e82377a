//! docs/kinds/containers.md

mod line_48 {
fn main() {
use mesos_iac::prelude::*;
use std::time::Duration;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let image = "registry.example.org/shop:4";
let migration = cx.add(container("migrate").image(image).command(["shop", "migrate"]).one_shot());
let shop = container("shop")
    .image(image)
    .health_check(["shop", "ping"])
    .health_interval(Duration::from_secs(2))
    .wait_until_healthy();
cx.add(shop.after(migration));
Ok(())
}
}
}

mod line_103 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(compose_project("shop").file("/srv/shop/compose.yml").variable("TOKEN", Secret::from_env("TOKEN")));
Ok(())
}
}

mod line_122 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let config = cx.add(file("/etc/shop.toml").content("workers = 4\n"));
let shop = container("shop")
    .image("registry.example.org/shop:4")
    .publish("8080:80")
    .volume("/etc/shop.toml:/etc/shop.toml:ro")
    .variable("DB_PASSWORD", Secret::from_env("DB_PASSWORD"))
    .restart_policy("unless-stopped");
cx.add(shop.restart_on(config));
Ok(())
}
}

mod line_183 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(container_image("registry.example.org/shop:4").login("deploy", Secret::from_env("REGISTRY_TOKEN")));
cx.add(container_image("localhost/tools:1").archive("/srv/tools.tar").podman());
Ok(())
}
}

mod line_201 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(container_network("backend").subnet("172.30.0.0/24").internal());
Ok(())
}
}

mod line_220 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(container_volume("shop-data"));
Ok(())
}
}
