//! A cluster that tests resource kinds beyond plain files, packages and services.

use mesos_iac::prelude::*;
use std::time::Duration;

/// Attributes that the tests change between runs.
#[derive(Attributes)]
#[attributes(prefix = "kinds")]
struct KindsAttributes {
    /// Public key that verifies the signatures of the apt repository in `/srv/own`.
    key: String,
    /// Version of the package `own-flags` to install from `/srv/own`.
    #[attr(default = "1.0".to_owned())]
    package_version: String,
    /// Text that the service `own-job` writes each time its timer fires.
    #[attr(default = "first".to_owned())]
    edition: String,
    /// Digest of the archive `/srv/app.tgz`, or `none` if the archive does not exist. The host downloads the archive
    /// from its own HTTP server.
    #[attr(default = "none".to_owned())]
    archive: String,
}

/// Role with a service that reads its flags from a directory with one file per flag, as `mesos-init-wrapper` does.
#[derive(Role, Clone)]
#[role(name = "flags")]
struct ServiceWithFlagFiles;

impl Declares for ServiceWithFlagFiles {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(
            package("own-flags")
                .version(cx.get(KindsAttributes::PACKAGE_VERSION)?)
                .provides_path("/etc/own-flags"),
        );
        let directory = cx.add(directory("/etc/own-flags").exclusive().keeping(["*.local"]));
        let quorum = cx.add(file("/etc/own-flags/quorum").content("2\n"));
        let unit = cx.add(
            unit_file("own-flags")
                .unit("Description", "Shows the flags that it was started with")
                .service(
                    "ExecStart",
                    "/bin/sh -c 'ls /etc/own-flags >/run/own-flags; exec sleep infinity'",
                )
                .wanted_by("multi-user.target"),
        );
        cx.add(
            service("own-flags")
                .enabled()
                .running()
                .restart_on((directory, quorum, unit)),
        );
        Ok(())
    }
}

/// Role that downloads an application's archive over HTTP and unpacks it.
#[derive(Role, Clone)]
#[role(name = "artifacts")]
struct DownloadedArchive;

impl Declares for DownloadedArchive {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let digest = cx.get(KindsAttributes::ARCHIVE)?;
        if digest == "none" {
            return Ok(());
        }
        cx.add(package("curl"));
        // Use socket activation as a minimal HTTP server: systemd starts this unit for each connection.
        let answer = cx.add(unit_file("own-http@").service("StandardInput", "socket").exec_start([
            "/bin/sh",
            "-c",
            "while read -r line && [ ${#line} -gt 1 ]; do :; done
                     printf 'HTTP/1.0 200 OK\\r\\n\\r\\n'; cat /srv/app.tgz",
        ]));
        let listen = cx.add(
            unit_file("own-http.socket")
                .set("Socket", "ListenStream", "127.0.0.1:8000")
                .set("Socket", "Accept", "yes")
                .wanted_by("sockets.target"),
        );
        let server = cx.add(
            service("own-http.socket")
                .enabled()
                .running()
                .restart_on((answer, listen)),
        );
        let tarball = cx.add(
            download("/var/cache/app.tgz")
                .url("http://127.0.0.1:8000/app.tgz")
                .sha256(&digest)
                .after(server),
        );
        let app = cx.add(archive("/opt/app").from("/var/cache/app.tgz").sha256(&digest).strip(1));
        let unit = cx.add(unit_file("own-app").exec_start(["/opt/app/bin/app"]));
        cx.add(service("own-app").running().restart_on((app, unit)).after(tarball));
        cx.add(limits("own").both("*", "nofile", 4096));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "kinds")]
struct AllKinds;

impl Declares for AllKinds {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(ServiceWithFlagFiles);
        cx.include(DownloadedArchive);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(
            apt_repository("own")
                .uri("file:/srv/own")
                .suite("./")
                .signed_by(cx.get(KindsAttributes::KEY)?),
        );
        cx.add(sysctl("net.ipv4.ip_forward").value(1));
        cx.add(apt_pin("own").package("own-*").version("1.*").priority(1001));
        let edition = cx.get(KindsAttributes::EDITION)?;
        let job = cx.add(unit_file("own-job").service("Type", "oneshot").exec_start([
            "/bin/sh",
            "-c",
            &format!("echo \"{edition} 100% $0\" >>/run/own-job"),
        ]));
        let when = cx.add(
            timer("own-job")
                .on_active(Duration::from_secs(1))
                .on_unit_active(Duration::from_secs(1))
                .accuracy(Duration::from_millis(100)),
        );
        cx.add(service("own-job.timer").enabled().running().restart_on((job, when)));
        cx.add(
            cron_job("own-cron")
                .schedule("*/1 * * * *")
                .env("GREETING", "100%")
                .command("echo \"$GREETING\" $(date +%Y) >/run/own-cron"),
        );
        cx.add(service("cron").enabled().running());
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("kinds")
        .appliance(appliance("kinds").role(AllKinds))
        .hosts(hosts("lab-0-[0-9]").appliance("kinds"))
        .build()
}
