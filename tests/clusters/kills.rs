//! A cluster for tests that interrupt a run. The definition has numbered versions, called editions. Each edition
//! changes a package and some files, and restarts the service that reads the files.

use mesos_iac::prelude::*;

/// Attributes that the tests change between runs.
#[derive(Attributes)]
#[attributes(prefix = "kills")]
struct KillsAttributes {
    /// Version number that is written into every configuration file. Odd editions also install a package, and even ones
    /// remove it.
    #[attr(default = 1)]
    edition: u32,
    /// Adds a command that never exits. The command also starts a process outside of its own process group.
    #[attr(default = false)]
    stray: bool,
    /// Adds a command whose `only_if` guard never exits. The guard runs before any change.
    #[attr(default = false)]
    stray_guard: bool,
    /// Adds a command that starts a daemon and then succeeds.
    #[attr(default = false)]
    daemon: bool,
}

/// Number of files that the service reads.
const FILE_COUNT: usize = 10;

/// Unit file of a service that copies its input files to `/run`, so that tests can check what the service has read.
const UNIT: &str = "[Unit]
Description=Reads its files when it starts
StartLimitIntervalSec=0

[Service]
ExecStart=/bin/sh -c 'cat /etc/kills/*.conf >/run/kills.loaded; exec sleep infinity'

[Install]
WantedBy=multi-user.target
";

#[derive(Role, Clone)]
#[role(name = "victim")]
struct KilledRunRole;

impl Declares for KilledRunRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let edition = cx.get(KillsAttributes::EDITION)?;
        let marathon = package("marathon");
        cx.add(if edition % 2 == 1 { marathon } else { marathon.absent() });
        cx.add(directory("/etc/kills"));
        let mut read = vec![cx.add(file("/etc/systemd/system/kills.service").content(UNIT))];
        for number in 0..FILE_COUNT {
            let text = format!("file {number}, edition {edition}\n").repeat(50);
            read.push(cx.add(file(format!("/etc/kills/{number}.conf")).content(text)));
        }
        if cx.get(KillsAttributes::STRAY)? {
            let endless = command(["sh", "-c", "setsid sleep 4242 & exec sleep 4243"]);
            cx.add(endless.creates("/run/kills.never"));
        }
        if cx.get(KillsAttributes::STRAY_GUARD)? {
            let endless = ["sh", "-c", "setsid sleep 4242 & exec sleep 4243"];
            cx.add(command(["false"]).name("guarded").only_if(endless));
        }
        if cx.get(KillsAttributes::DAEMON)? {
            let daemon = command([
                "sh",
                "-c",
                "setsid sleep 4244 >/dev/null 2>&1 & sleep 1; touch /run/kills.daemon",
            ]);
            cx.add(daemon.name("daemon").creates("/run/kills.daemon"));
        }
        cx.add(service("kills").enabled().running().restart_on(read));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("kills")
        .appliance(appliance("victim").role(KilledRunRole))
        .hosts(hosts("lab-0-[0-9]").appliance("victim"))
        .build()
}
