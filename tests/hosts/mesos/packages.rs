//! Prepares the Mesos packages for the tests: the fixture, or the package that `MESOS_IAC_MESOS_PACKAGE` names.

use crate::bed::Bed;
use crate::builds;
use crate::support::repository;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

pub(super) struct Packages {
    directory: PathBuf,
    /// Release of Mesos, such as `1.11.0`.
    pub(super) release: String,
}

impl Packages {
    /// Returns the directory with a revision of the package.
    pub(super) fn revision(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Installs the revision `1` on a host without a cluster program, and without starting its daemons.
    pub(super) fn install(&self, bed: &Bed, host: &str) {
        let archive = Command::new("tar")
            .args(["-c", "."])
            .current_dir(self.revision("1"))
            .output();
        bed.write_file(host, "/root/packages.tar", "0644", &archive.unwrap().stdout);
        bed.write_file(host, "/usr/sbin/policy-rc.d", "0755", b"#!/bin/sh\nexit 101\n");
        bed.run_on(
            host,
            "cd /root && tar -xf packages.tar && apt-get install -y --allow-downgrades --no-install-recommends ./*.deb &&
             rm /usr/sbin/policy-rc.d",
        );
    }
}

/// Returns the supplied `.deb` file, or the directory with that file and its dependencies.
pub(super) fn supplied_package() -> Option<PathBuf> {
    let path = std::env::var_os("MESOS_IAC_MESOS_PACKAGE").filter(|path| !path.is_empty())?;
    let path = PathBuf::from(path).canonicalize();
    Some(path.expect("MESOS_IAC_MESOS_PACKAGE names a file or a directory"))
}

pub(super) fn is_clusterd_supplied() -> bool {
    supplied_package().is_some_and(|path| {
        let found = Command::new("find")
            .arg(path)
            .args(["-name", "aventer-mesos*.deb"])
            .output();
        !found.unwrap().stdout.is_empty()
    })
}

pub(super) fn packages() -> &'static Packages {
    static PACKAGES: OnceLock<Packages> = OnceLock::new();
    PACKAGES.get_or_init(|| {
        let supplied = supplied_package();
        let kind = supplied.as_ref().map_or("fake", |_| "real");
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{kind}-mesos"));
        std::fs::remove_dir_all(&directory).ok();
        std::fs::create_dir_all(&directory).unwrap();
        let output = Command::new(repository().join("tests/hosts/mesos/repack.sh"))
            .arg(supplied.unwrap_or_default())
            .arg(repository().join("tests/hosts/images/fixtures/mesos"))
            .arg(builds::clusters())
            .env("CLUSTER", "zookeeper")
            .current_dir(&directory)
            .output()
            .unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "cannot repack the package `mesos`:\n{errors}");
        let release = String::from_utf8(output.stdout).unwrap();
        println!("the tests use the {kind} Mesos {release}");
        Packages { directory, release }
    })
}
