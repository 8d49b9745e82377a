//! Tests the kit with which users test their definitions.

mod idempotence;
mod matchers;
mod roles;
mod snapshots;

use crate::model::composition::part;
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeSystem, check_idempotent, grouped_snapshot_text, one_host_per_family, snapshot_text};
use std::panic::{AssertUnwindSafe, catch_unwind};

#[track_caller]
fn assert_fails<T>(test: impl FnOnce() -> T, expected: &str) {
    let panic = catch_unwind(AssertUnwindSafe(test))
        .err()
        .unwrap_or_else(|| panic!("no failure with {expected:?}"));
    let message = panic.downcast::<String>().unwrap();
    assert!(message.contains(expected), "{message}");
}

fn is_idempotent(family: Family, owner: &'static str, prepare: fn(FakeSystem) -> FakeSystem) -> Result<(), String> {
    let role = part("data", move |cx| {
        cx.add(directory("/var/cache/a").owner(owner).group(owner))
    });
    check_idempotent(&one_host_per_family(family).role(role).build().unwrap(), prepare)
}

#[test]
fn fake_hosts_have_the_accounts_of_their_family() {
    for (family, owner) in [
        (Family::Debian, "www-data"),
        (Family::Debian, "mail"),
        (Family::RedHat, "ftp"),
    ] {
        assert_eq!(is_idempotent(family, owner, |system| system), Ok(()));
    }
    let error = is_idempotent(Family::RedHat, "www-data", |system| system).unwrap_err();
    assert!(
        error.contains("unknown user `www-data`") && error.contains("`.provides_user(…)`"),
        "{error}"
    );
    assert_eq!(
        is_idempotent(Family::RedHat, "nginx", |system| system.with_user("nginx")),
        Ok(())
    );
    assert!(
        FakeSystem::new()
            .with_group("ssl-cert")
            .machine()
            .groups
            .contains_key("ssl-cert")
    );
}

#[test]
fn host_of_each_family_sees_no_other_host() {
    let role = part("peers", |cx| {
        assert_eq!(cx.hosts_with::<crate::model::composition::Part>(), [cx.host()]);
        assert_eq!(cx.require_family().unwrap().to_string(), cx.name().as_str());
    });
    let cluster = one_host_per_family(Family::ALL).role(role).build().unwrap();
    assert_eq!(cluster.compile().unwrap().hosts.len(), 4);
}

fn web_cluster(pattern: &str) -> Result<Cluster> {
    let role = part("web", |cx| {
        cx.add(file("/etc/name").content(format!("{}\r\n", cx.name())));
        let login = command(["login", "a b"]).secret_argument_visible_to_all_users(Secret::from_env("TOKEN"));
        cx.add(login.input("one\ntwo\n").creates("/done"));
    });
    Cluster::new("lab").hosts(hosts(pattern).role(role)).build()
}

const STALE_DIRECTORY: &str = "TEST_KIT_SNAPSHOTS";

/// Runs in a child process of `snapshot_of_a_removed_host_fails`, because `insta` reads its mode from the environment.
fn assert_snapshots_of_one_host(directory: &str) {
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(directory);
    settings.bind(|| mesos_iac::assert_cluster_snapshot!("lab", web_cluster("web-1")));
}

#[test]
fn snapshot_of_a_removed_host_fails() {
    if let Ok(directory) = std::env::var(STALE_DIRECTORY) {
        return assert_snapshots_of_one_host(&directory);
    }
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(format!("it__test_kit__lab__{name}.snap"));
    for host in web_cluster("web-[1-2]").unwrap().compile().unwrap().hosts {
        std::fs::write(
            path(host.name().as_str()),
            format!("---\nsource: a.rs\n---\n{}", snapshot_text(&host)),
        )
        .unwrap();
    }
    std::fs::write(path("plan"), "---\nsource: a.rs\n---\nanother test\n").unwrap();
    let command = |mode| {
        let mut test = std::process::Command::new(std::env::current_exe().unwrap());
        test.args(["--exact", "test_kit::snapshot_of_a_removed_host_fails"]);
        test.env(STALE_DIRECTORY, directory.path()).env("INSTA_UPDATE", mode);
        test
    };
    let run = |mode| command(mode).output().unwrap();

    // `cargo insta test --unreferenced` deletes the files that this list lacks.
    let list = directory.path().join("references");
    assert!(
        command("no")
            .env("INSTA_SNAPSHOT_REFERENCES_FILE", &list)
            .output()
            .unwrap()
            .status
            .success()
    );
    assert_eq!(
        std::fs::read_to_string(list).unwrap(),
        format!("{}\n", path("web-1").display())
    );

    let failed = String::from_utf8(run("no").stdout).unwrap();
    assert!(
        failed.contains(&format!(
            "no longer in the definition:\n  {}\n",
            path("web-2").display()
        )),
        "{failed}"
    );
    assert!(run("always").status.success());
    assert_eq!(
        ["web-1", "web-2", "plan"].map(|name| path(name).exists()),
        [true, false, true]
    );
    assert!(run("no").status.success());

    let has_format_2 = || {
        std::fs::read_to_string(path("web-1"))
            .unwrap()
            .contains("snapshot format 2")
    };
    assert!(!has_format_2() && String::from_utf8(run("no").stderr).unwrap().contains("has format 1"));
    assert!(run("force").status.success() && has_format_2() && run("no").status.success());
}

#[test]
fn grouped_snapshot_has_equal_resources_once() {
    let text = |pattern| grouped_snapshot_text(&web_cluster(pattern).unwrap().compile().unwrap());
    crate::support::assert_snapshot("test_kit__grouped", text("web-[1-2]"));
    let (old, new) = (text("web-[1-2]"), text("web-[1-3]"));
    let added = new
        .lines()
        .filter(|line| !old.lines().any(|known| known == *line))
        .collect::<Vec<_>>();
    assert_eq!(
        added,
        [
            "host web-3",
            "======== web-[1-3] ========",
            "======== web-3 ========",
            "  | web-3\\u{d}"
        ]
    );
}

#[test]
fn grouped_snapshot_rejects_an_invalid_definition() {
    let invalid = Cluster::new("lab").hosts(host("a").without(package("aa"), "r")).build();
    let panic = catch_unwind(AssertUnwindSafe(|| {
        mesos_iac::assert_grouped_snapshot!("never", invalid);
    }))
    .unwrap_err();
    assert!(
        panic
            .downcast_ref::<String>()
            .unwrap()
            .contains("no role of its hosts declares it")
    );
}

#[test]
fn grouped_snapshot_shows_a_value_that_equals_the_name() {
    let account = part("account", |cx| cx.add(user("mail").group("mail")));
    let text = grouped_snapshot_text(&crate::model::composition::compile(host("one").role(account)));
    assert!(text.contains("user[mail]\n  group mail\n"), "{text}");
}

#[test]
fn templates_can_loop_over_maps_and_lists() {
    #[derive(Template)]
    #[template(
        source = "{% for k, v in map|items %}{{ k }}={{ v }}{% endfor %}{% for k, v in map|dictsort %}{{ v }}\
                         {% endfor %}{% for item in list %}{{ item }}{% endfor %}{{ list|join(' ') }}{{ map|tojson }}"
    )]
    struct Both {
        map: std::collections::BTreeMap<String, String>,
        list: Vec<String>,
    }

    let (map, list) = ([("a".into(), "b".into())].into(), vec!["c".into()]);
    assert_eq!(
        Both { map, list }.render().unwrap().redacted().unwrap(),
        r#"a=bbcc{"a": "b"}"#
    );
    mesos_iac::testing::render_every_template().unwrap();
}
