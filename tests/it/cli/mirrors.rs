//! Tests the `mirror` command. Also tests that a definition that uses a mirror needs only the mirror's lock file, not
//! its packages. `tests/hosts/families/mirror.rs` tests mirrors on real hosts.

#[path = "../../hosts/deb.rs"]
mod deb;

use crate::support::{Lab, assert_snapshot, has_program};
use mesos_iac::mirror::{Mirror, MirrorClient, MirrorPackages, MirrorServer};
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::assert_idempotent;
use serde_json::{Value, json};
use std::fs;

/// Returns a test directory with four Debian packages and their lock file, or `None` if `dpkg-deb` is not installed.
fn lab_with_locked_packages() -> Option<Lab> {
    if !has_program("dpkg-deb") {
        return None;
    }
    let lab = Lab::new("stacki_mesos");
    for compression in ["gzip", "none", "xz", "zstd"] {
        deb::build(
            &lab.path("packages"),
            compression,
            "1",
            "depends: aa (>= 1),\n bb | cc\n",
            compression,
        );
    }
    for ignored in ["README", "._xz_1.deb", "xz.src.rpm"] {
        fs::write(lab.path("packages").join(ignored), "text").unwrap();
    }
    lab.run(&["mirror", "lock", "packages/"]).expect(0);
    Some(lab)
}

#[test]
fn lock_file_and_indexes_are_reproducible() {
    let Some(lab) = lab_with_locked_packages() else { return };
    fs::rename(lab.path("packages"), lab.path("moved")).unwrap();
    lab.run(&["mirror", "lock", "{lab}/moved"]).expect(0);
    let lock = lab.read("packages.lock");
    assert_eq!(lab.read("moved.lock"), lock);
    fs::write(lab.path("windows"), format!("\u{feff}{}", lock.replace('\n', "\r\n"))).unwrap();
    lab.run(&["mirror", "build", "moved", "-o", "one"]).expect(0);
    lab.run(&["mirror", "build", "moved", "-o", "two", "--lock", "windows"])
        .expect(0);
    assert_eq!(lab.read("one/Release"), lab.read("two/Release"));
    let index = lab.read("one/Packages");
    assert_eq!(index.matches("\nDepends: aa (>= 1), bb | cc\n").count(), 4, "{index}");
    let file = index.lines().find_map(|line| line.strip_prefix("Filename: ")).unwrap();
    assert_eq!(
        fs::read(lab.path("one").join(file)).unwrap(),
        fs::read(lab.path("moved/gzip_1.deb")).unwrap()
    );
    for output in ["one", "moved/out", "new/../one", "new/../moved", "moved.lock"] {
        let ran = lab.run(&["mirror", "build", "moved", "-o", output]).expect(1);
        assert!(ran.stderr.contains("invalid output directory"), "{}", ran.stderr);
    }
}

#[test]
fn each_difference_from_lock_file_is_reported() {
    let Some(lab) = lab_with_locked_packages() else { return };
    let (lock, directory) = (lab.read("packages.lock"), lab.path("packages"));
    let assert_fails = |words: &[&str], texts: &[&str]| {
        let ran = lab.run(&[&["mirror"], words, &["packages"]].concat()).expect(1);
        assert!(texts.iter().all(|text| ran.stderr.contains(text)), "{}", ran.stderr);
        assert_eq!(lab.read("packages.lock"), lock);
    };
    let remove = |file| fs::remove_file(directory.join(file)).unwrap();
    remove("gzip_1.deb");
    deb::build(&directory.join("new"), "gzip", "2", "", "gzip");
    deb::build(&directory, "xz", "1", "", "none");
    fs::File::options()
        .write(true)
        .open(directory.join("none_1.deb"))
        .unwrap()
        .set_len(20_000)
        .unwrap();
    fs::copy(directory.join("zstd_1.deb"), directory.join("copy.deb")).unwrap();
    fs::write(directory.join("page.rpm"), "<html>404</html>").unwrap();
    let differences = [
        "gzip_1.deb: missing",
        "new/gzip_2.deb: added",
        "xz_1.deb: changed",
        "none_1.deb: truncated",
        "copy.deb: added, duplicate of zstd_1.deb",
    ];
    assert_fails(&["verify"], &differences);
    assert_fails(&["build", "-o", "out"], &differences);
    assert!(!lab.exists("out"));

    assert_fails(
        &["lock"],
        &["none_1.deb: truncated: 20000 bytes", "page.rpm: not a package"],
    );
    remove("none_1.deb");
    remove("page.rpm");
    assert_fails(
        &["lock"],
        &["duplicate package zstd 1 (deb, all): remove either copy.deb or zstd_1.deb"],
    );
    remove("copy.deb");
    assert_fails(&["lock"], &["without a new version\n  xz 1 (deb, all)"]);
    assert_eq!(
        lab.run(&["mirror", "lock", "packages", "--accept-changed"])
            .expect(0)
            .stdout,
        "- gzip 1 (deb, all)\n- none 1 (deb, all)\n+ gzip 2 (deb, all)\n~ xz 1 (deb, all)\n3 packages locked in packages.lock\n"
    );
    lab.run(&["mirror", "verify", "packages"]).expect(0);
}

/// Returns the text of a lock file that lists a made-up package. Each entry of `versions` is a package format, such as
/// `deb`, and a version.
fn fake_lock_file(name: &str, versions: &[(&str, &str)]) -> String {
    let package = |(format, version): &(&str, &str)| {
        let (architecture, relations) = match *format {
            "deb" => ("amd64", json!({ "Depends": ["libsvn1"] })),
            _ => (
                "x86_64",
                json!({ "requires": ["(apr < 2 or apr2)", "subversion >= 1:1.7"] }),
            ),
        };
        json!({
            "name": name, "version": version, "architecture": architecture, "format": format, "size": 1,
            "file": format!("{version}.{format}"), "sha256": "ab".repeat(32), "properties": {}, "relations": relations,
        })
    };
    json!({ "format": 1, "packages": versions.iter().map(package).collect::<Value>() }).to_string()
}

const DEB_AND_RPM_VERSIONS: &[(&str, &str)] = &[("deb", "0.22.1-1"), ("rpm", "0.22.1-1.0.centos701406")];

fn mesos_mirror(versions: &[(&str, &str)]) -> Mirror {
    Mirror::new("pallet", "missing", &fake_lock_file("mesos", versions)).unwrap()
}

fn cluster_with_mirror_clients(mirror: &Mirror) -> ClusterBuilder {
    let client = |name, os| host(name).os(os).role(MirrorClient::new([mirror]));
    Cluster::new("lab")
        .hosts(client("apt", Os::debian("12")))
        .hosts(client("dnf", Os::rocky("9")))
        .hosts(client("zypper", Os::opensuse_leap("15")))
}

#[test]
fn served_mirror_needs_only_the_lock_file() {
    let pallet = mesos_mirror(DEB_AND_RPM_VERSIONS);
    let cluster = || {
        cluster_with_mirror_clients(&pallet)
            .hosts(host("frontend").addr("10.1.1.1").role(MirrorServer::new([&pallet])))
            .build()
    };
    assert_idempotent!(cluster());
    let cluster = cluster().unwrap();
    let compiled = cluster.compile().unwrap();
    assert_eq!(mesos_iac::lint::check(&cluster, &compiled).found, []);
    assert_snapshot("mirror", crate::support::snapshot_of(&cluster));
}

#[test]
fn hosts_store_packages_unless_mirror_has_a_url() {
    let stored = |mirror: Mirror| {
        let compiled = cluster_with_mirror_clients(&mirror)
            .build()
            .unwrap()
            .compile()
            .map_err(|error| error.to_string())?;
        let (_, packages) = compiled.hosts[0].catalog.all::<MirrorPackages>().next().unwrap();
        Ok::<String, String>(packages.files().collect())
    };
    assert_eq!(
        stored(mesos_mirror(DEB_AND_RPM_VERSIONS)).unwrap(),
        "mesos_0.22.1-1_amd64_abababababab.deb"
    );
    assert_eq!(
        stored(mesos_mirror(DEB_AND_RPM_VERSIONS).url("http://web.lab/pallet/")).unwrap(),
        ""
    );
    for url in [
        "web.lab",
        "http://anna:hunter2@web.lab",
        "http://web.lab/?token=hunter2",
    ] {
        let error = stored(mesos_mirror(DEB_AND_RPM_VERSIONS).url(url)).unwrap_err();
        assert!(error.contains("invalid URL") && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn failed_upload_keeps_the_old_packages() {
    let compiled = cluster_with_mirror_clients(&mesos_mirror(DEB_AND_RPM_VERSIONS))
        .build()
        .unwrap()
        .compile()
        .unwrap();
    let (_, packages) = compiled.hosts[0].catalog.all::<MirrorPackages>().next().unwrap();
    let old = AbsPath::new("/var/lib/mesos-iac-mirrors/pallet/packages/mesos_0.21.deb").unwrap();
    let apply = |system: FakeSystem| {
        let Check::Change(diff) = packages.check(&system).unwrap() else {
            panic!("the new package is missing");
        };
        let is_applied = packages.apply(&system, &diff).is_ok();
        assert_eq!(system.text(old.as_str()).is_none(), is_applied);
        is_applied
    };
    let system = || FakeSystem::new().with_file(&old, "old");
    assert!(apply(system()));
    assert!(!apply(system().failing_at(1)));
    assert!(!apply(system().failing_at(2)));
}

#[test]
fn sandbox_needs_only_the_lock_file() {
    let lab = Lab::of_cluster("families");
    fs::write(
        lab.path("packages.lock"),
        fake_lock_file("httpd-like", DEB_AND_RPM_VERSIONS),
    )
    .unwrap();
    for status in [2, 0] {
        let words = [
            "apply",
            "--sandbox",
            "hosts",
            "--detailed-exitcode",
            "--set",
            "families.case=local",
        ];
        lab.run_with(&words, |command| {
            command.envs([("TESTBED_HOSTS", "apt dnf:rocky9"), ("TESTBED_PACKAGES", "packages")]);
        })
        .expect(status);
    }
}

/// Compiles a Mesos master that is installed from `source`. Returns the pinned package version, followed by the names
/// of any version lints that the cluster triggers. If compilation fails, returns the errors instead.
fn pinned_version_and_lints(source: Source) -> String {
    let mesos = Mesos::new(Version::new(0, 22, 1), MesosLayout::mesosphere().source(source));
    let zookeeper = host("zk")
        .addr("10.1.1.3")
        .role(ZooKeeper::new())
        .set(ZooKeeperHost::ID, 1);
    let master = host("master").addr("10.1.1.2").os(Os::centos("7")).role(mesos.master());
    let cluster = Cluster::new("lab").hosts(master).hosts(zookeeper).build().unwrap();
    let compiled = match cluster.compile() {
        Ok(compiled) => compiled,
        Err(problems) => return problems.to_string(),
    };
    let mut words = Vec::from_iter(compiled.hosts[0].catalog.get::<Package>("mesos").unwrap().version());
    let lints = mesos_iac::lint::check(&cluster, &compiled)
        .found
        .into_iter()
        .map(|finding| finding.lint.name);
    words.extend(lints.filter(|name| ["unpinned-version", "version-differs"].contains(name)));
    words.join(" ")
}

#[test]
fn package_version_is_pinned_by_lock_file() {
    let source = |name, versions| Source::packages([name]).repository(&mesos_mirror(versions));
    let two: &[_] = &[("rpm", "0.21.0-1"), ("rpm", "1:0.22.1-1")];
    assert_eq!(
        pinned_version_and_lints(source("mesos", DEB_AND_RPM_VERSIONS)),
        "0.22.1-1.0.centos701406"
    );
    assert_eq!(
        pinned_version_and_lints(source("mesos", two).version("0.22.1")),
        "1:0.22.1-1"
    );
    assert_eq!(
        pinned_version_and_lints(source("mesos", &two[..1])),
        "0.21.0-1 version-differs"
    );
    for (source, expected) in [
        (
            source("mesos", two),
            "several versions of `mesos`: 0.21.0-1, 1:0.22.1-1",
        ),
        (source("mesos", two).version("0.23"), "no version 0.23 of `mesos`"),
        (source("mesoss", two), "did you mean `mesos`?"),
        (source("mesos", &DEB_AND_RPM_VERSIONS[..1]), "has no rpm packages"),
    ] {
        let error = pinned_version_and_lints(source);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn invalid_lock_files_are_rejected() {
    let valid = fake_lock_file("mesos", DEB_AND_RPM_VERSIONS);
    for (name, lock, expected) in [
        ("../x", valid.as_str(), "invalid mirror name"),
        ("x", "packages.lock", "pass the content of the file"),
        ("x", &valid[..50], "line 1 column 50"),
        ("x", r#"{"format": 2}"#, "unknown format 2"),
        ("x", &fake_lock_file("mesos", &[]), "no packages"),
        ("x", &valid.replace("libsvn1", "a\\nSize: 1"), "invalid text"),
    ] {
        let error = Mirror::new(name, "missing", lock).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
