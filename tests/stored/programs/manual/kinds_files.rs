//! docs/kinds/files.md

mod line_28 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(directory("/srv/share"));
    cx.add(acl("/srv/share", "group:ops:rwx"));
    cx.add(acl("/srv/share", "default:group:ops:rwx"));
    Ok(())
}
}

mod line_105 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(acl("/srv/share", "group:ops:rwx"));
cx.add(acl("/srv/share", "default:group:ops:rwx"));
cx.add(acl("/srv/share", "user:anna").absent());
Ok(())
}
}

mod line_119 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(directory("/etc/rsyncd.d").exclusive());
cx.add(file("/etc/rsyncd.d/10-backup.conf").content("[backup]\npath = /srv/backup\n"));
cx.add(assembled_file("/etc/rsyncd.conf").from("/etc/rsyncd.d").matching("*.conf"));
Ok(())
}
}

mod line_139 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(copy("/usr/local/bin/exporter").from("/opt/exporter/exporter").file_mode(0o755));
cx.add(copy("/etc/app").from("/usr/share/app/examples").only_if_missing());
Ok(())
}
}

mod line_159 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(directory("/srv/data").owner("mesos").mode(0o750));
Ok(())
}
}

mod line_179 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(file("/etc/motd").content("Managed by mesos-iac\n").mode(0o644));
Ok(())
}
}

mod line_201 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(file_attributes("/var/log/audit.log").append_only().with("d"));
Ok(())
}
}

mod line_216 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(file_capabilities("/usr/local/bin/proxy").permitted(["cap_net_bind_service"]));
Ok(())
}
}

mod line_231 {
fn main() {
use mesos_iac::prelude::*;

let link = hard_link("/var/spool/postfix/etc/hosts", "/etc/hosts");
}
}

mod line_245 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(recursive_permissions("/srv/app").owner("app").file_mode(0o640).directory_mode(0o750));
Ok(())
}
}

mod line_264 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(symlink("/opt/app/current", "releases/4"));
Ok(())
}
}

mod line_280 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(
    synchronized_directory("/var/www/site")
        .from(concat!(env!("CARGO_MANIFEST_DIR"), "/files/site"))
        .excluding([".git", "/uploads"])
        .exclusive(),
);
Ok(())
}
}
