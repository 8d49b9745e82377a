//! docs/kinds/downloads.md

mod line_38 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
cx.add(
    archive("/opt/marathon")
        .from("/var/cache/marathon-1.5.12.tgz")
        .sha256(DIGEST)
        .strip(1),
);
Ok(())
}
}

mod line_61 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
cx.add(
    archive_files("exporter")
        .from("/var/cache/exporter-1.8.tgz")
        .sha256(DIGEST)
        .strip(1)
        .only(["exporter"])
        .to("/usr/local/bin"),
);
Ok(())
}
}

mod line_90 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
cx.add(package("curl"));
cx.add(
    download("/var/cache/marathon-1.5.12.tgz")
        .url("https://downloads.example.com/marathon-1.5.12.tgz")
        .sha256(DIGEST),
);
cx.add(archive("/opt/marathon").from("/var/cache/marathon-1.5.12.tgz").sha256(DIGEST).strip(1));
Ok(())
}
}

mod line_113 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let code = git_checkout("/srv/shop", "https://git.example.org/shop.git").tag("v2.1").depth(1).user("shop");
let code = cx.add(code.token("deploy", Secret::from_env("GIT_TOKEN")));
cx.add(service("shop").running().restart_on(code));
Ok(())
}
}

mod line_144 {
fn main() {
use mesos_iac::prelude::*;

let archive = packed_archive("/var/backups/pki.tar.gz").from("/etc/pki/shop");
}
}
