//! Tests resources that need something from a package without depending on it.

use super::{cluster, compile, part, path};
use mesos_iac::plan::{Because, Planned};
use mesos_iac::prelude::*;
use mesos_iac::report::{Paint, write_plans};
use mesos_iac::testing::{FakeCluster, FakeHost, FakeSystem};

fn obvious_order() -> Cluster {
    cluster(host("one").role(part("obvious", |cx| {
        for name in ["logwatch", "ssl-cert", "postgresql", "web"] {
            cx.add(package(name));
        }
        let gone = cx.add(file("/etc/cron.daily/00logwatch").absent());
        cx.add(file("/etc/early").content("x").after(gone));
        cx.add(file("/etc/key").content("x").group("ssl-cert"));
        cx.add(command(["createdb"]).user("postgres").creates("/etc/db"));
        cx.add(service("web").running());
    })))
}

fn with_packages(system: FakeSystem) -> FakeSystem {
    system
        .with_part_of("logwatch", Effect::Path(path("/etc/cron.daily/00logwatch")))
        .with_part_of("ssl-cert", Effect::Group("ssl-cert".into()))
        .with_part_of("postgresql", Effect::User("postgres".into()))
        .with_command_that_makes(["createdb"], &path("/etc/db"))
}

#[test]
fn obvious_order_converges_in_one_run_as_planned() {
    let mut fake = FakeCluster::new(&obvious_order()).unwrap();
    let planned = fake.prepare("*", with_packages).plan();
    let plan = planned.plan("one").unwrap();
    let unknown = plan
        .resources
        .iter()
        .filter(|one| matches!(one.planned, Planned::Unknown { .. }));
    let unknown: Vec<String> = unknown.map(|one| one.id.key.clone()).collect();
    for key in ["/etc/cron.daily/00logwatch", "/etc/key", "createdb"] {
        assert!(unknown.contains(&key.to_owned()), "{plan:#?}");
    }
    let run = fake.apply();
    assert_eq!(run.failures(), [""; 0]);
    let changes = run.changes();
    let position = |name: &str| changes.iter().position(|change| change.contains(name)).unwrap();
    let order = [
        "/etc/early",
        "package[logwatch]",
        "00logwatch",
        "/etc/key",
        "createdb",
        "service[web]",
    ];
    assert!(order.map(position).is_sorted(), "{changes:?}");
    assert_eq!(fake.apply().changes(), [""; 0]);
}

#[test]
fn late_removal_triggers_an_immediate_restart() {
    let logs = part("logs", |cx| {
        cx.add(package("logwatch"));
        let gone = cx.add(file("/etc/cron.daily/00logwatch").absent());
        cx.add(service("web").running().restart_on(gone).immediately());
    });
    let mut fake = FakeCluster::new(&cluster(host("one").role(logs))).unwrap();
    let changes = fake.prepare("*", with_packages).apply().changes();
    assert_eq!(changes.last().unwrap(), "one: restart of service[web]");
    assert_eq!(fake.apply().changes(), [""; 0]);
}

#[test]
fn edit_waits_for_the_package_that_brings_its_file() {
    let edit = part("edit", |cx| {
        cx.add(package("logwatch"));
        cx.add(line("/etc/cron.daily/00logwatch").content("exit 0"));
    });
    let mut fake = FakeCluster::new(&cluster(host("one").role(edit))).unwrap();
    let changes = fake.prepare("*", with_packages).apply().changes();
    assert_eq!(changes.len(), 2, "{changes:?}");
}

#[test]
fn resources_that_can_succeed_keep_their_order() {
    let admin = part("admin", |cx| {
        cx.add(package("htop"));
        cx.add(user("anna").groups(["sudo"]));
    });
    let changes = FakeCluster::new(&cluster(host("one").role(admin)))
        .unwrap()
        .apply()
        .changes();
    assert_eq!(changes, ["one: user[anna]", "one: package[htop]"]);
}

#[test]
fn file_waits_for_the_package_that_brings_its_directory() {
    let compiled = compile(host("one").role(part("imap", |cx| {
        cx.add(package("dovecot-core"));
        cx.add(file("/etc/dovecot/local.conf").content("x"));
    })));
    let system = FakeSystem::new().with_part_of("dovecot-core", Effect::Path(path("/etc/dovecot/dovecot.conf")));
    let mut fake = FakeHost::with_system(system);
    assert_eq!(fake.converge(&compiled.hosts[0]).failed, 0);
    assert_eq!(fake.changed().last().unwrap().key, "/etc/dovecot/local.conf");
}

#[test]
fn prerequisite_that_no_package_creates_fails_once() {
    let mut fake = FakeCluster::new(&obvious_order()).unwrap();
    let failures = fake.apply().failures();
    assert_eq!(
        failures
            .iter()
            .filter(|failure| failure.contains("unknown group `ssl-cert`"))
            .count(),
        1
    );
    let plan = fake.plan();
    assert!(
        plan.plan("one")
            .unwrap()
            .resources
            .iter()
            .any(|one| matches!(one.planned, Planned::Failed(_)))
    );
}

#[test]
fn resources_that_packages_need_do_not_deadlock() {
    let crossed = part("crossed", |cx| {
        for name in ["aa", "bb"] {
            let first = cx.add(file(format!("/etc/{name}.conf")).content("x").group("nobody-has-it"));
            cx.add(package(name).after(first));
        }
    });
    assert_eq!(
        FakeCluster::new(&cluster(host("one").role(crossed)))
            .unwrap()
            .apply()
            .failures()
            .len(),
        2
    );
}

#[test]
fn waits_for_packages_work_in_a_rolling_update() {
    #[derive(Role, Clone)]
    #[role(name = "composed-rolling")]
    struct Rolling(bool);

    impl Declares for Rolling {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            let gone = cx.add(file("/etc/cron.daily/00logwatch").absent());
            cx.add(service("web").running().restart_on(gone));
            if self.0 {
                cx.add(package("logwatch"));
                cx.add(package("ssl-cert"));
                cx.add(file("/etc/key").content("x").group("ssl-cert"));
            }
            Ok(())
        }

        fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
            Ok(Some(RollingUpdate::one_at_a_time()))
        }
    }

    let release = |is_new| cluster(hosts("web-[1-2]").role(Rolling(is_new)));
    let mut fake = FakeCluster::new(&release(false)).unwrap();
    fake.prepare("*", with_packages).apply();
    let run = fake.redefine(&release(true)).unwrap().apply();
    assert_eq!(run.failures(), [""; 0]);
    let changes = run.changes();
    assert!(
        changes.len() == 10 && changes[..5].iter().all(|change| change.starts_with("web-1")),
        "{changes:#?}"
    );
    assert_eq!(fake.apply().changes(), [""; 0]);
}

#[test]
fn plan_explains_all_waits_in_one_line() {
    let mut fake = FakeCluster::new(&obvious_order()).unwrap();
    let planned = fake.prepare("*", with_packages).plan();
    let plans = [("one".parse().unwrap(), planned.plan("one").unwrap().clone())];
    let mut text = Vec::new();
    write_plans(&mut text, Paint::plain(), &plans, false).unwrap();
    let text = String::from_utf8(text).unwrap();
    let line = "? unknown until the packages are installed: file[/etc/cron.daily/00logwatch], file[/etc/key], command[createdb]  one";
    assert_eq!(
        text.lines()
            .filter(|line| line.contains("the packages"))
            .collect::<Vec<_>>(),
        [line],
        "{text}"
    );
    assert!(
        text.contains("? file[/etc/key]  one\n") && text.contains("group: absent → ssl-cert"),
        "{text}"
    );
}

#[test]
fn service_waits_for_the_package_with_its_unit() {
    let imap = part("imap", |cx| {
        cx.add(service("dovecot").running());
        cx.add(package("imap-server"));
    });
    let prepare = |system: FakeSystem| {
        let system = system.without_unit("dovecot.service");
        system.with_part_of("imap-server", Effect::Unit("dovecot.service".into()))
    };
    let mut fake = FakeCluster::new(&cluster(host("one").role(imap))).unwrap();
    let changes = fake.prepare("*", prepare).apply().changes();
    assert_eq!(changes, ["one: package[imap-server]", "one: service[dovecot]"]);
}

#[test]
fn path_that_an_upgrade_brings_back_is_removed() {
    let logs = part("logs", |cx| {
        cx.add(file("/etc/cron.daily/00logwatch").absent());
        cx.add(package("logwatch").version("2"));
    });
    let mut fake = FakeCluster::new(&cluster(host("one").role(logs))).unwrap();
    let planned = fake
        .prepare("*", |system| with_packages(system).with_package("logwatch", "1"))
        .plan();
    let first = &planned.plan("one").unwrap().resources[0].planned;
    assert!(
        matches!(
            first,
            Planned::Unknown {
                because: Because::Packages,
                ..
            }
        ),
        "{first:?}"
    );
    assert_eq!(
        fake.apply().changes(),
        ["one: package[logwatch]", "one: file[/etc/cron.daily/00logwatch]"]
    );
    assert_eq!(fake.plan().plan("one").unwrap().resources[0].planned, Planned::NoChange);
}

/// A role with a rolling update. The closure declares its resources.
#[derive(Role, Clone)]
#[role(name = "turn-taker", instance = 0)]
struct TurnTaker(&'static str, crate::compile::catalogs::Recipe);

impl Declares for TurnTaker {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(file(format!("/etc/{}.conf", self.0)).content("x"));
        cx.add(service(self.0).running().restart_on(config));
        (self.1.0)(cx);
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some(RollingUpdate::one_at_a_time()))
    }
}

#[test]
fn package_in_the_turn_of_another_role_is_awaited() {
    for names in [["a", "b"], ["b", "a"]] {
        let release = |is_new: bool| {
            let needing = crate::compile::catalogs::Recipe::new(move |cx| {
                cx.add(file("/etc/cron.daily/00logwatch").absent());
                is_new.then(|| cx.add(file("/etc/key").content("x").group("ssl-cert")));
            });
            let installing = crate::compile::catalogs::Recipe::new(move |cx| {
                is_new.then(|| cx.add(packages(["logwatch", "ssl-cert"])));
            });
            let mut roles = [TurnTaker(names[0], needing), TurnTaker(names[1], installing)];
            roles.sort_by_key(|role| role.0);
            cluster(roles.into_iter().fold(hosts("web-[1-2]"), Hosts::role))
        };
        let mut fake = FakeCluster::new(&release(false)).unwrap();
        fake.prepare("*", with_packages).apply();
        let run = fake.redefine(&release(true)).unwrap().apply();
        assert_eq!(run.failures(), [""; 0]);
        assert_eq!(run.changes().len(), 8, "{:#?}", run.changes());
        assert_eq!(fake.apply().changes(), [""; 0]);
    }
}

#[test]
fn dependents_of_a_waiting_resource_are_unknown_too() {
    let typo = part("typo", |cx| {
        let key = cx.add(file("/etc/key").content("x").group("ssl-crt"));
        cx.add(file("/etc/user-of-key").content("x").after(key));
        cx.add(package("ssl-cert"));
    });
    let mut fake = FakeCluster::new(&cluster(host("one").role(typo))).unwrap();
    let planned = fake.prepare("*", with_packages).plan();
    let resources = &planned.plan("one").unwrap().resources;
    let dependent = resources
        .iter()
        .find(|resource| resource.id.key == "/etc/user-of-key")
        .unwrap();
    assert!(matches!(dependent.planned, Planned::Unknown { .. }), "{dependent:?}");
    assert_eq!(fake.apply().changes(), ["one: package[ssl-cert]"]);
}
