//! Tests the kit with which users test their definitions.

mod idempotence;
mod matchers;
mod roles;
mod snapshots;

use crate::model::composition::part;
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeSystem, check_idempotent, one_host_per_family};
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

/// The file that release 0.1.3 stored for a host without resources.
const FORMAT_1: &str = "---\nsource: a.rs\n---\ncluster lab\nhost a\n";

#[test]
fn snapshot_of_format_1_fails_until_it_is_converted() {
    const DIRECTORY: &str = "TEST_KIT_SNAPSHOTS";
    // The assertion runs in a child process, because `insta` reads its mode from the environment.
    if let Ok(directory) = std::env::var(DIRECTORY) {
        let mut settings = insta::Settings::clone_current();
        settings.set_snapshot_path(directory);
        let cluster = Cluster::new("lab").hosts(host("a")).build();
        return settings.bind(|| mesos_iac::assert_grouped_snapshot!("lab", cluster));
    }

    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("it__test_kit__lab.snap"), FORMAT_1).unwrap();
    let run = |mode| {
        let mut test = std::process::Command::new(std::env::current_exe().unwrap());
        test.args(["--exact", "test_kit::snapshot_of_format_1_fails_until_it_is_converted"]);
        test.env(DIRECTORY, directory.path()).env("INSTA_UPDATE", mode);
        test.output().unwrap()
    };

    let failed = run("no");
    let hint = "has an older format; convert it with `INSTA_UPDATE=always cargo test --workspace`";
    assert!(!failed.status.success() && String::from_utf8(failed.stderr).unwrap().contains(hint));
    assert!(run("always").status.success() && run("no").status.success());
}

#[test]
fn grouped_snapshot_has_equal_resources_once() {
    let text = crate::support::snapshot_of(&web_cluster("web-[1-2]").unwrap());
    crate::support::assert_snapshot("test_kit__grouped", text);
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
    let text = crate::support::snapshot_of(&crate::model::composition::cluster(host("one").role(account)));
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
