//! Tests files, links and directories that are declared at an already occupied path. Also tests archives on hosts
//! without a network.

use crate::compile::catalogs::{compile, compile_errors};
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::check_idempotent;
use mesos_iac::{Ledger, PathKind};

const EMPTY_FILE_DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn path_kind(system: &FakeSystem, at: &str) -> PathKind {
    system.entry(&path(at)).unwrap().unwrap().kind
}

/// Applies a definition twice. The second run must change nothing.
#[track_caller]
fn apply_twice(declare: fn(&mut Cx<'_>), system: &FakeSystem) {
    let catalog = compile(declare).hosts.remove(0).catalog;
    let mut store = Store::in_memory();
    let mut run = || converge(&catalog, system, &mut store, &ConvergeOptions::default(), &mut |_| {});
    let (first, second) = (run(), run());
    assert_eq!((first.failed, second.failed, second.changed), (0, 0, 0));
}

/// Plans a definition that has a single resource, and returns that resource's error.
#[track_caller]
fn plan_error(declare: fn(&mut Cx<'_>), system: &FakeSystem) -> String {
    let catalog = compile(declare).hosts.remove(0).catalog;
    match plan(&catalog, system, &Ledger::default()).resources.remove(0).planned {
        Planned::Failed(error) => error,
        other => panic!("the plan does not fail: {other:?}"),
    }
}

#[test]
fn replace_existing_changes_the_type_of_a_path() {
    let system = FakeSystem::new().with_file(&path("/etc/link"), "old");
    system
        .write_symlink(&path("/etc/resolv.conf"), "/run/resolv.conf")
        .unwrap();
    system.write_symlink(&path("/etc/app.d"), "/srv").unwrap();
    apply_twice(
        |cx| {
            cx.add(
                file("/etc/resolv.conf")
                    .content("nameserver 192.0.2.1\n")
                    .replace_existing(),
            );
            cx.add(symlink("/etc/link", "resolv.conf").replace_existing());
            cx.add(directory("/etc/app.d").replace_existing());
        },
        &system,
    );
    assert_eq!(path_kind(&system, "/etc/resolv.conf"), PathKind::File);
    assert_eq!(path_kind(&system, "/etc/link"), PathKind::Symlink("resolv.conf".into()));
    assert_eq!(path_kind(&system, "/etc/app.d"), PathKind::Directory);
}

#[test]
fn replacing_a_link_with_a_file_keeps_content() {
    let system = FakeSystem::new().with_file(&path("/srv/app.conf"), "kept");
    system.write_symlink(&path("/etc/app.conf"), "/srv/app.conf").unwrap();
    apply_twice(
        |cx| {
            cx.add(file("/etc/app.conf").mode(0o600).replace_existing());
        },
        &system,
    );
    assert_eq!(system.text("/etc/app.conf").as_deref(), Some("kept"));
}

#[test]
fn unit_file_replaces_link_but_not_link_target() {
    let system = FakeSystem::new().with_file(&path("/lib/systemd/system/rsyslog.service"), "packaged");
    let alias = path("/etc/systemd/system/syslog.service");
    system
        .write_symlink(&alias, "/lib/systemd/system/rsyslog.service")
        .unwrap();
    apply_twice(
        |cx| {
            cx.add(unit_file("syslog").exec_start(["/bin/true"]));
        },
        &system,
    );
    assert_eq!(path_kind(&system, alias.as_str()), PathKind::File);
    assert_eq!(
        system.text("/lib/systemd/system/rsyslog.service").as_deref(),
        Some("packaged")
    );
}

#[test]
fn plan_rejects_writing_packaged_file_via_link() {
    let system = FakeSystem::new().with_file(&path("/usr/share/app.conf"), "packaged");
    system
        .write_symlink(&path("/etc/app.conf"), "/usr/share/app.conf")
        .unwrap();
    let error = plan_error(
        |cx| {
            cx.add(file("/etc/app.conf").content("new\n"));
        },
        &system,
    );
    assert_eq!(
        error,
        "cannot write /etc/app.conf: it leads to /usr/share/app.conf, which belongs to a package; to replace the link by a \
         file, add `.replace_existing()`; declare the path /usr/share/app.conf if you mean it"
    );
}

#[test]
fn errors_suggest_replace_existing() {
    let system = FakeSystem::new().with_file(&path("/etc/link"), "old");
    let error = plan_error(
        |cx| {
            cx.add(symlink("/etc/link", "target"));
        },
        &system,
    );
    assert_eq!(
        error,
        "cannot create a symbolic link at /etc/link: a file already exists there; to replace it, add `.replace_existing()`"
    );
    let text = compile_errors(|cx| {
        cx.add(symlink("/etc/link", "target").absent());
        cx.add(file("/etc/link").content("new\n"));
    });
    assert!(text.contains("`.replace_existing()`"), "{text}");
}

#[test]
fn plan_fails_if_archive_file_is_missing() {
    let error = plan_error(
        |cx| {
            cx.add(archive("/opt/app").from("/srv/app.tgz").sha256(EMPTY_FILE_DIGEST));
        },
        &FakeSystem::new(),
    );
    assert_eq!(
        error,
        "cannot read /srv/app.tgz: no such file, and nothing in the definition creates it"
    );
}

#[test]
fn catalog_omits_replace_option_if_unused() {
    let catalog = compile(|cx| {
        cx.add(file("/etc/a"));
        cx.add(symlink("/etc/b", "a"));
        cx.add(directory("/etc/c"));
    });
    let json = serde_json::to_string(&catalog.hosts[0].catalog).unwrap();
    assert!(!json.contains("replace"), "{json}");
}

#[derive(Role, Clone)]
#[role(name = "archived-app")]
struct ArchivedAppRole {
    sha256: &'static str,
}

impl Declares for ArchivedAppRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(
            download("/var/cache/app.tgz")
                .url("https://downloads.example.com/app.tgz")
                .sha256(EMPTY_FILE_DIGEST),
        );
        cx.add(archive("/opt/app").from("/var/cache/app.tgz").sha256(self.sha256));
        cx.add(archive("/opt/data").from("/usr/share/data.tgz").sha256(self.sha256));
        Ok(())
    }
}

#[test]
fn downloads_and_archives_are_idempotent() {
    let cluster = |sha256| {
        let cluster = Cluster::new("lab").hosts(host("one").role(ArchivedAppRole { sha256 }));
        cluster.build().unwrap()
    };
    check_idempotent(&cluster(EMPTY_FILE_DIGEST), |system| system).unwrap();
    let other = "0000000000000000000000000000000000000000000000000000000000000000";
    let error = check_idempotent(&cluster(other), |system| system).unwrap_err();
    assert!(error.contains("checksum mismatch of /var/cache/app.tgz"), "{error}");
}
