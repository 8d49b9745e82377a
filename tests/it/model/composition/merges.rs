//! Tests how differing declarations of a resource merge.

use super::{MAIN, Mail, assert_rejected, cluster, compile, mail, part, quota, text_of, triggers};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[test]
fn unset_properties_merge_in_any_order() {
    let patch = part("patch", |cx| {
        cx.add(file(MAIN).mode(0o640));
        cx.add(package("postfix").version("3.7.1"));
        let extra = cx.add(file("/etc/extra").content("x"));
        cx.add(service("postfix").restart_on(extra).after(role::<Mail>()));
    });
    for hosts in [mail().role(patch.clone()), host("one").role(patch).role(Mail)] {
        let compiled = compile(hosts);
        let catalog = &compiled.hosts[0].catalog;
        assert_eq!(
            catalog.get::<File>(MAIN).unwrap().attributes().mode,
            Mode::try_from(0o640).ok()
        );
        assert_eq!(text_of(&compiled, 0), "biff = yes\nrelayhost =\n");
        assert_eq!(catalog.get::<Package>("postfix").unwrap().version(), Some("3.7.1"));
        assert_eq!(catalog.get::<Service>("postfix").unwrap().is_running(), Some(true));
        assert!(triggers(&compiled, "postfix").contains(&"file[/etc/extra]".to_owned()));
    }
}

/// Most of these pairs would merge if `null` and missing fields in the serialized form counted as unset.
#[test]
fn merge_never_gives_what_a_role_did_not_mean() {
    macro_rules! conflict {
        ($one:expr, $two:expr, $expected:expr) => {
            let (one, two) = (part("a", |cx| cx.add($one)), part("b", |cx| cx.add($two)));
            assert_rejected(host("one").role(one.clone()).role(two.clone()), $expected);
            assert_rejected(host("one").role(two).role(one), $expected);
        };
    }
    conflict!(symlink("/a", "/b"), symlink("/a", "").absent(), "target");
    conflict!(
        command(["x"]).creates("/a"),
        command(["x"]).creates("/a").user("app"),
        "invocation"
    );
    conflict!(service("x").running(), service("x").masked(), "masked unit");
    conflict!(package("xx").version("1"), package("xx").latest(), "cannot be combined");
    conflict!(user("x").groups(["sudo"]), user("x").groups(["adm"]), "group_member");
    conflict!(
        file("/a").content("x"),
        file("/a").content("x").only_if_missing(),
        "content"
    );
    conflict!(directory("/srv/a"), directory("/srv/a").exclusive(), "exclusive");
    conflict!(
        file("/a").content(Secret::from_env("KEY")),
        file("/a").owner("www-data"),
        "access to a secret"
    );
    conflict!(quota(None), quota(Some(1)), "limit");
    conflict!(package("xx"), package("xx").absent(), "present");
}

#[test]
fn merged_trigger_does_not_start_a_stopped_service() {
    let patch = part("patch", |cx| {
        let config = cx.add(file("/etc/x").content("x"));
        cx.add(service("x").restart_on(config));
    });
    let hosts = host("one")
        .role(part("off", |cx| cx.add(service("x").stopped())))
        .role(patch);
    assert_eq!(
        FakeCluster::new(&cluster(hosts)).unwrap().apply().changes(),
        ["one: file[/etc/x]"]
    );
}

#[test]
fn conflict_names_both_places_and_its_amendment() {
    let hosts = || mail().role(part("off", |cx| cx.add(service("postfix").stopped())));
    let error = cluster(hosts()).compile().unwrap_err().to_string();
    for expected in [
        "declared by roles composed-mail and part[off] with different settings: running",
        "declared at tests/it/model/composition/mod.rs",
        "declared again at tests/it/model/composition/merges.rs",
        r#"`.amend(service("postfix"), |it| it.…, "REASON")`"#,
    ] {
        assert!(error.contains(expected), "{error}");
    }
    let compiled = compile(hosts().amend(service("postfix"), mesos_iac::ServiceBuilder::stopped, "standby"));
    assert_eq!(
        compiled.hosts[0]
            .catalog
            .get::<Service>("postfix")
            .unwrap()
            .is_running(),
        Some(false)
    );
}

#[test]
fn nothing_merges_under_an_observed_condition() {
    let guarded = part("guarded", |cx| {
        let is_new = cx.observe(existence_of("/new")).unwrap();
        cx.when_observed(&is_new, |cx| cx.add(file(MAIN).mode(0o600)));
    });
    assert_rejected(mail().role(guarded), "blocks that exclude each other");
}

#[test]
fn handle_of_packages_refers_to_each_package() {
    const IS_DESKTOP: Key<bool> = Key::new("is_desktop").default(|| false);
    let tools = part("tools", |cx| {
        let tools = cx.add(packages(["curl", "htop"]));
        let none = cx.add(packages([""; 0]));
        cx.add(service("x").restart_on((tools, none)));
        cx.add_when(
            IS_DESKTOP,
            packages(["gimp", "vlc"]).each(|package| package.latest().after(tools)),
        );
    });
    let compiled = compile(mail().role(tools).without(package("vlc"), "r"));
    assert_eq!(triggers(&compiled, "x"), ["package[curl]", "package[htop]"]);
    assert_eq!(compiled.hosts[0].provenance.left_out.len(), 2);
}
