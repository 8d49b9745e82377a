//! Tests the work that one host does for all, and the order of a server and its clients.

use super::{BROKEN_VERSION, Front, QUORUM, RoleSettings, Store, VERSION, format_batches, settings_with_update};
use crate::model::composition::{Part, part};
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeCluster, FakeRun};
use mesos_iac::{CommandBuilder, Complete};

/// Writes the version to `/before` and to `/after` on the leader. The failing version has no directory for them.
fn leader_work(directory: &'static str) -> Part {
    part("work", move |cx| {
        let version = cx.get(VERSION).unwrap();
        cx.after(role::<Store>());
        cx.on_leader_before_update(role::<Store>(), |cx| {
            let first = cx.add(file(format!("{directory}/before")).content(version.clone()));
            cx.add(file("/second").content(version.clone()).after(first));
        });
        cx.on_leader_after_update(role::<Store>(), |cx| cx.add(file("/after").content(version.clone())));
    })
}

fn definition(version: &str, work: Part) -> Cluster {
    let members = hosts("h[1-3]").role(Store(QUORUM)).role(work);
    Cluster::new("leaders")
        .set(VERSION, version)
        .hosts(members)
        .build()
        .unwrap()
}

/// Returns hosts that have version 1 and the leader h2, and the definition of version 2.
fn installed() -> FakeCluster {
    let mut fake = FakeCluster::new(&definition("1", leader_work(""))).unwrap();
    let run = fake.leader("h2").apply();
    assert_eq!(run.failures(), [""; 0]);
    assert_eq!(
        work_of(&run),
        ["h2: file[/before]", "h2: file[/second]", "h2: file[/after]"]
    );
    fake.redefine(&definition("2", leader_work(""))).unwrap();
    fake
}

fn work_of(run: &FakeRun) -> Vec<String> {
    let mut changes = run.changes();
    changes.retain(|line| !line.contains("store"));
    changes
}

#[track_caller]
fn assert_failure(run: &FakeRun, text: &str) {
    assert!(
        run.failures().iter().any(|line| line.contains(text)),
        "{:#?}",
        run.failures()
    );
}

#[test]
fn leader_works_before_the_first_and_after_the_last_turn() {
    let mut fake = installed();
    let run = fake.apply();
    let mut changes = run.changes();
    changes.retain(|line| !line.contains("/etc/"));

    let restarts = ["h1", "h3", "h2"].map(|host| format!("{host}: restart of service[store]"));
    assert_eq!(changes[..2], ["h2: file[/before]", "h2: file[/second]"]);
    assert_eq!(changes[2..5], restarts);
    assert_eq!(changes[5..], ["h2: file[/after]"]);
    assert_eq!((run.failures(), fake.apply().changes()), (vec![], vec![]));
}

#[test]
fn work_follows_a_leader_that_moves() {
    // A host leads only while it has the old version, or once it has the new one.
    let moving = settings_with_update(|| RollingUpdate::one_at_a_time().leader_last(file("/leader").content("yes")));
    let cluster = |version: &'static str, leader: &'static str| {
        let store = Store(moving);
        let election = part("election", move |cx| {
            let leads = if cx.name().as_str() == leader { "yes" } else { "no" };
            cx.add(file("/leader").content(leads).after(resource::<Service>("store")))
        });
        let members = hosts("h[1-3]").role(store).role(leader_work("")).role(election);
        Cluster::new("leaders")
            .set(VERSION, version)
            .hosts(members)
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1", "h1")).unwrap();
    fake.apply();

    let run = fake.redefine(&cluster("2", "h3")).unwrap().apply();
    let mut work = work_of(&run);
    work.retain(|line| !line.contains("/leader"));
    assert_eq!(work, ["h1: file[/before]", "h1: file[/second]", "h3: file[/after]"]);
    assert_eq!(run.failures(), [""; 0]);
}

#[test]
fn run_without_turns_still_elects_one_leader() {
    let mut fake = FakeCluster::new(&definition("1", leader_work(""))).unwrap();
    let all_work = ["h2: file[/before]", "h2: file[/second]", "h2: file[/after]"];
    assert_eq!(work_of(&fake.leader("h2").no_rolling().apply()), all_work);

    fake.redefine(&definition("2", leader_work(""))).unwrap();
    let run = fake.no_rolling().apply();
    assert_eq!((format_batches(&run), run.failures()), (String::new(), vec![]));
    assert_eq!(work_of(&run), all_work);
    assert_eq!(fake.apply().changes(), [""; 0]);

    assert_failure(&installed().leader("h[1-2]").no_rolling().apply(), "several leaders");
    let mut fake = installed();
    fake.prepare("*", |system| system.with_command(["fake-leader-check"], 1));
    assert_failure(&fake.no_rolling().apply(), "store has no leader");
}

#[test]
fn run_without_turns_works_on_the_leader_despite_a_lost_host() {
    let run = installed().disconnect("h3").no_rolling().apply();
    assert_eq!(work_of(&run), ["h2: file[/before]", "h2: file[/second]"]);
}

#[test]
fn run_without_turns_changes_no_members() {
    assert_failure(
        &with_members("h1\nh2\n").no_rolling().apply(),
        "members change only in a rolling update",
    );
    assert_eq!(with_members("h1\nh2\nh4\n").no_rolling().apply().failures(), [""; 0]);
}

#[test]
fn run_without_turns_names_the_work_that_it_omits() {
    let mut fake = with_members("h1\nh2\n");
    fake.prepare("*", |system| system.with_file(&AbsPath::new("/sick").unwrap(), ""));
    let run = fake.no_rolling().apply();
    assert_eq!(run.failures(), [""; 0]);
    assert!(super::notes(&run).contains("is not checked, because the host is unhealthy"));

    let run = with_members("h1\nh2\nh4\n").no_rolling().apply();
    assert_eq!(super::notes(&run), "");

    let migration = || {
        part("migration", |cx| {
            cx.on_leader_after_update(role::<Store>(), |cx| {
                cx.add(command(["migrate"]).unless(["is-migrated"]))
            })
        })
    };
    let mut fake = FakeCluster::new(&definition("1", migration())).unwrap();
    fake.prepare("*", |system| system.with_command(["is-migrated"], 0));
    fake.leader("h2").apply();
    let run = fake.limit("h1").no_rolling().apply();
    assert!(super::notes(&run).contains("the work on the leader h2 may be left"));
}

#[test]
fn run_without_turns_leaves_an_open_turn_open() {
    let mut fake = installed();
    fake.redefine(&definition(BROKEN_VERSION, leader_work(""))).unwrap();
    fake.keep_failed().apply();

    fake.redefine(&definition("2", leader_work(""))).unwrap();
    assert_eq!(fake.no_rolling().apply().failures(), [""; 0]);
    assert_eq!(format_batches(&fake.apply()), "h1");
}

#[test]
fn failed_work_stops_the_update_on_all_hosts() {
    let run = installed()
        .redefine(&definition("2", leader_work("/missing")))
        .unwrap()
        .apply();
    assert_failure(&run, "file[/missing/before] failed on the leader h2");
    assert_eq!((format_batches(&run), run.changes()), (String::new(), vec![]));
    assert!(
        ["h1", "h2", "h3"]
            .iter()
            .all(|host| !run.summary(host).unwrap().is_success())
    );
}

#[test]
fn work_needs_exactly_one_selected_leader() {
    let run = installed().leader("h[1-2]").apply();
    assert_failure(&run, "several leaders (h[1-2])");
    assert_eq!(run.changes(), [""; 0]);

    let run = installed().limit("h1").apply();
    assert_failure(&run, "must change on the leader h2");
    assert_eq!(run.changes(), [""; 0]);

    assert_failure(&installed().disconnect("h2").apply(), "h2");
    let mut fake = installed();
    fake.prepare("*", |system| system.with_command(["fake-leader-check"], 1));
    assert_failure(&fake.apply(), "store has no leader");
}

#[test]
fn work_after_an_incomplete_update_is_left_to_the_next_run() {
    let mut fake = installed();
    assert_eq!(
        work_of(&fake.pause_after(1).apply()),
        ["h2: file[/before]", "h2: file[/second]"]
    );
    assert_eq!(work_of(&fake.apply()), ["h2: file[/after]"]);

    let run = fake
        .redefine(&definition(BROKEN_VERSION, leader_work("")))
        .unwrap()
        .apply();
    assert!(!work_of(&run).contains(&"h2: file[/after]".to_owned()));
}

#[test]
fn triggered_command_runs_on_one_host() {
    let migration = || {
        part("migration", |cx| {
            let migrate = command(["migrate"])
                .refresh_only()
                .rerun_on(resource::<File>("/etc/store"));
            cx.on_leader_after_update(role::<Store>(), |cx| cx.add(migrate))
        })
    };
    let mut fake = FakeCluster::new(&definition("1", migration())).unwrap();
    fake.prepare("*", |system| system.with_command(["migrate"], 0))
        .leader("h2")
        .apply();

    let run = fake.redefine(&definition("2", migration())).unwrap().apply();
    assert_eq!(work_of(&run), ["h2: rerun of command[migrate]"]);
    assert_eq!(fake.leader("h1").apply().changes(), [""; 0]);

    let run = fake
        .redefine(&definition("3", migration()))
        .unwrap()
        .limit("h1")
        .apply();
    assert_failure(&run, "command[migrate] needs a run that also reaches and selects h2");
    assert_eq!(work_of(&fake.leader("h2").apply()), ["h2: rerun of command[migrate]"]);
    assert_eq!(fake.leader("h1").apply().changes(), [""; 0]);
}

#[test]
fn former_leader_keeps_the_access_that_it_gave() {
    let work = part("access", |cx| {
        cx.add(user("anna"));
        cx.on_leader_after_update(role::<Store>(), |cx| cx.add(group_member("sudo", "anna")))
    });
    let mut fake = FakeCluster::new(&definition("1", work)).unwrap();
    assert_eq!(fake.leader("h1").apply().failures(), [""; 0]);

    let is_on_former_leader = |line: &String| line.starts_with("h1");
    assert!(!fake.leader("h2").apply().changes().iter().any(is_on_former_leader));
    assert!(!fake.plan().changes().iter().any(is_on_former_leader));
}

#[test]
fn later_update_waits_for_the_work() {
    let cluster = |version| {
        let members = hosts("h[1-3]").role(Store(QUORUM)).role(leader_work(""));
        let cluster = Cluster::new("leaders").set(VERSION, version).hosts(members);
        cluster
            .hosts(host("web").role(Front(super::AFTER_STORE)))
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    fake.leader("h2").apply();

    let work = work_of(&fake.redefine(&cluster("2")).unwrap().apply());
    assert_eq!(work[2..4], ["h2: file[/after]", "web: file[/etc/front]"]);
}

#[test]
fn own_question_for_the_leader_is_asked_after_the_update() {
    let asking = || {
        part("asking", |cx| {
            let leads = cx.observe(existence_of("/leader").after(role::<Store>())).unwrap();
            let version = cx.get(VERSION).unwrap();
            cx.when_observed(&leads, |cx| cx.add(file("/password").content(version)))
        })
    };
    let mut fake = FakeCluster::new(&definition("1", asking())).unwrap();
    let path = AbsPath::new("/leader").unwrap();
    fake.prepare("h1", |system| system.with_file(&path, "no"))
        .leader("h3")
        .apply();

    let changes = fake.redefine(&definition("2", asking())).unwrap().apply().changes();
    assert_eq!(changes.last().unwrap(), "h1: file[/password]");
}

#[test]
fn work_that_cannot_run_once_is_rejected() {
    let error = |settings: RoleSettings, work: Part| {
        let cluster = Cluster::new("x")
            .set(VERSION, "1")
            .hosts(host("a").role(Store(settings)).role(work));
        cluster.build().unwrap().compile().unwrap_err().to_string()
    };
    let marked = part("marked", |cx| {
        cx.on_leader_after_update(role::<Store>(), |cx| cx.add(command(["migrate"]).creates("/done")))
    });
    let elsewhere = part("elsewhere", |cx| cx.on_leader_after_update(role::<Front>(), |_| ()));

    assert!(error(QUORUM, marked).contains("would run again on the next leader"));
    assert!(error(QUORUM, elsewhere).contains("missing role Front"));
    assert!(error(super::ONE_AT_A_TIME, leader_work("")).contains("add `.leader_last(…)`"));
}

fn with_members(listed: &'static str) -> FakeCluster {
    let settings = settings_with_update(|| {
        let members = Members::new(["h1", "h2", "h4"])
            .list(["list"])
            .join(["join"])
            .leave(["leave"]);
        RollingUpdate::new(MaxUnavailable::OneWithQuorum).members(members)
    });
    let cluster = Cluster::new("members")
        .set(VERSION, "1")
        .hosts(hosts("h[1-2]").role(Store(settings)));
    let mut fake = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    let run = fake
        .prepare("*", |system| system.with_output(["list"], "h1\nh2\nh4\n"))
        .apply();
    assert_eq!(run.failures(), [""; 0]);
    fake.prepare("*", |system| system.with_output(["list"], listed));
    fake
}

#[test]
fn plan_shows_who_joins_and_leaves() {
    let plan = with_members("h1\nh2\nh3\n").plan();
    let plan = serde_json::to_string(&plan.plan("h1").unwrap().resources).unwrap();
    assert!(
        plan.contains(r#""property":"h3""#) && plan.contains(r#""property":"h4""#),
        "{plan}"
    );
}

#[test]
fn member_that_joins_by_starting_needs_no_command() {
    let settings = settings_with_update(|| {
        let members = Members::new(["h1", "h2"]).list(["list"]).leave(["leave"]);
        RollingUpdate::one_at_a_time().members(members)
    });
    let cluster = Cluster::new("members")
        .set(VERSION, "1")
        .hosts(hosts("h[1-2]").role(Store(settings)));
    let mut fake = FakeCluster::new(&cluster.build().unwrap()).unwrap();

    let run = fake.prepare("*", |system| system.with_output(["list"], "h1\n")).apply();
    assert_eq!((run.failures(), work_of(&run)), (vec![], vec![]));
}

#[test]
fn majority_of_members_cannot_leave() {
    assert_failure(
        &with_members("h1\nh5\nh6\n").apply(),
        "1 of 3 members that stay are no majority",
    );
    assert_failure(&with_members("h1\n").apply(), "add one member at a time");
    assert_failure(&with_members("\n").apply(), "the list of members is empty");
}

#[test]
fn members_change_only_if_the_run_has_all_hosts() {
    let mut fake = with_members("h1\nh2\n");
    assert_failure(&fake.limit("h1").apply(), "also reaches and selects h2");
    assert_failure(&fake.disconnect("h2").apply(), "also reaches and selects h2");
}

#[test]
fn client_waits_for_a_server_of_a_later_environment() {
    let password: Secret = Secret::from_env("PASSWORD");
    let (own, first, other) = (password.clone(), password.clone(), Secret::<String>::from_env("OTHER"));
    let client = part("client", move |cx| cx.add(file("/login").content(own.clone())));
    let server = part("server", move |cx| {
        cx.add(file("/users").json([&first, &other]));
        cx.accepts_secret(&first);
    });
    let cluster = Cluster::new("logins")
        .environment(attributes_of("staging"))
        .environment(attributes_of("production").after("staging"))
        .hosts(host("app").role(client))
        .hosts(host("test").environment("staging"))
        .hosts(host("db").environment("production").role(server));
    let mut fake = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    fake.apply();
    fake.prepare("*", |system| system.with_secret(password.source().clone(), "new"));

    assert_failure(&fake.limit("app").apply(), "file[/users], which has other secrets too");
    assert_eq!(fake.apply().changes(), ["db: file[/users]", "app: file[/login]"]);
}

/// Returns a client and its server with the old password, and gives both hosts the new one.
fn before_rotation(server_fails: bool) -> FakeCluster {
    let password: Secret = Secret::from_env("PASSWORD");
    let cluster = |directory: &'static str| {
        let (own, accepted) = (password.clone(), password.clone());
        let client = part("client", move |cx| cx.add(file("/login").content(own.clone())));
        let server = part("server", move |cx| {
            let config = cx.add(file(format!("{directory}/users")).content(accepted.clone()));
            cx.add(service("server").running().restart_on(config));
            cx.accepts_secret(&accepted);
        });
        let cluster = Cluster::new("logins").hosts(host("app").role(client));
        cluster.hosts(host("db").role(server)).build().unwrap()
    };

    let mut fake = FakeCluster::new(&cluster("")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    assert_eq!(fake.limit("app").disconnect("db").apply().failures(), [""; 0]);
    fake.redefine(&cluster(if server_fails { "/missing" } else { "" }))
        .unwrap();
    fake.prepare("*", |system| system.with_secret(password.source().clone(), "new"));
    fake
}

#[test]
fn server_gets_a_new_secret_before_its_client() {
    assert_eq!(
        before_rotation(false).apply().changes(),
        [
            "db: file[/users]",
            "db: restart of service[server]",
            "app: file[/login]"
        ]
    );

    let mut fake = before_rotation(false);
    assert_failure(&fake.limit("app").apply(), "add the host to `--limit`");
    fake.limit("db").apply();
    assert_eq!(fake.limit("app").apply().changes(), ["app: file[/login]"]);
}

#[test]
fn client_keeps_its_secret_if_the_server_fails() {
    for run in [
        before_rotation(true).apply(),
        before_rotation(false).disconnect("db").apply(),
    ] {
        assert_failure(&run, "the old secret stays");
        assert_eq!(run.changes(), [""; 0]);
    }
}

/// Declares a command that has the password.
type PasswordUse = fn(&mut Cx<'_>, CommandBuilder<Complete>, &Secret);

const WITH_PASSWORD: RoleSettings = RoleSettings {
    extra: |cx| {
        let users = cx.add(file("/users").content(Secret::<String>::from_env("PASSWORD")));
        cx.add(service("store").running().restart_on(users));
    },
    ..QUORUM
};

/// Returns the password in the file of `failing`, after its turn has failed with a new one.
fn password_after_failed_turn(failing: &str, declare: PasswordUse) -> String {
    password_after_failed_turn_with(failing, declare, |_, _, _| {})
}

fn password_after_failed_turn_with(failing: &str, on_members: PasswordUse, on_client: PasswordUse) -> String {
    let password: Secret = Secret::from_env("PASSWORD");
    let work = |name, declare: PasswordUse| {
        let own = password.clone();
        part(name, move |cx| {
            let seed = command(["seed"]).private_variable("PASSWORD", own.clone());
            declare(cx, seed.unless(["is-seeded"]), &own);
        })
    };
    let cluster = |version| {
        let members = hosts("h[1-3]")
            .role(Store(WITH_PASSWORD))
            .role(work("work", on_members));
        let client = host("web").role(work("migration", on_client)).role(Front(RoleSettings {
            update: super::AFTER_STORE.update,
            ..WITH_PASSWORD
        }));
        let (members, client) = match failing {
            "web" => (members, client.set(VERSION, version)),
            _ => (members.set(VERSION, version), client),
        };
        let cluster = Cluster::new("logins").set(VERSION, "1");
        cluster.hosts(members).hosts(client).build().unwrap()
    };
    let set_password = |fake: &mut FakeCluster, value: &'static str| {
        fake.prepare("*", |system| system.with_secret(password.source().clone(), value));
    };

    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    fake.prepare("*", |system| system.with_command(["is-seeded"], 0));
    set_password(&mut fake, "first-password");
    assert_eq!(fake.leader("h2").apply().failures(), [""; 0]);

    fake.redefine(&cluster(BROKEN_VERSION)).unwrap();
    set_password(&mut fake, "second-password");
    assert!(format_batches(&fake.apply()).ends_with(failing));
    fake.host(failing).system().text("/users").unwrap()
}

const AFTER_UPDATE: PasswordUse = |cx, seed, _| {
    cx.on_leader_after_update(role::<Store>(), |cx| cx.add(seed));
};

const ON_SERVER: PasswordUse = |cx, seed, password| {
    cx.add(seed.after(role::<Store>()));
    cx.accepts_secret(password);
};

#[test]
fn failed_turn_restores_a_password_that_no_account_got() {
    for declare in [AFTER_UPDATE, ON_SERVER] {
        assert_eq!(password_after_failed_turn("h1", declare), "first-password");
    }
}

#[test]
fn command_of_a_client_keeps_no_password_on_its_server() {
    let account: PasswordUse = |cx, _, password| {
        cx.on_leader_after_update(role::<Store>(), |cx| cx.add(postgres_user("shop").password(password)));
    };
    let migration: PasswordUse = |cx, seed, _| {
        cx.add(seed);
    };
    assert_eq!(
        password_after_failed_turn_with("h1", account, migration),
        "first-password"
    );
}

#[test]
fn failed_turn_keeps_a_password_that_the_leader_has_set() {
    let before_update = password_after_failed_turn("h1", |cx, set, password| {
        cx.on_leader_before_update(role::<Store>(), |cx| cx.add(set));
        cx.accepts_secret(password);
    });
    assert_eq!(before_update, "second-password");
}

#[test]
fn failed_turn_of_a_client_keeps_the_password_of_its_server() {
    let only_in_file: PasswordUse = |cx, _, password| cx.accepts_secret(password);
    for declare in [AFTER_UPDATE, ON_SERVER, only_in_file] {
        assert_eq!(password_after_failed_turn("web", declare), "second-password");
    }
}
