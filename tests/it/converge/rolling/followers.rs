//! Tests services that follow a file without a declared trigger, and so may finish before that file changes.

use super::{VERSION, format_batches};
use mesos_iac::converge::{Event, RefreshOutcome};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

/// The resources of a role.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Part {
    Service,
    File,
    Both,
    Nothing,
}

fn declare_part(part: Part, cx: &mut Cx<'_>) -> Result<()> {
    if matches!(part, Part::Service | Part::Both) {
        cx.add(service("app").running());
    }
    if matches!(part, Part::File | Part::Both) {
        let mut previous = cx.add(file("/etc/first").content(""));
        // The file changes well after the check of the service.
        for path in ["/etc/second", "/etc/app.conf"] {
            previous = cx.add(file(path).content(cx.get(VERSION)?).after(previous));
        }
    }
    Ok(())
}

macro_rules! role_with_part {
    ($role:ident, $name:literal, $update:expr) => {
        #[derive(Role, Clone)]
        #[role(name = $name)]
        struct $role(Part);

        impl Declares for $role {
            fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
                let update: Option<RollingUpdate> = $update;
                Ok(update.map(|update| update.health_check(HostCheck::unit("app"))))
            }

            fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
                cx.add(file(concat!("/etc/", $name)).content(""));
                declare_part(self.0, cx)
            }
        }
    };
}

role_with_part!(Plain, "follower-plain", None);
role_with_part!(First, "follower-first", Some(RollingUpdate::one_at_a_time()));
role_with_part!(Second, "follower-second", Some(RollingUpdate::one_at_a_time()));

/// Returns the starts of turns, the refreshes and the ends of turns of an update on the first of two hosts.
fn update(parts: [Part; 3]) -> String {
    let cluster = |version: &str| {
        let hosts = hosts("h[1-2]").role(Plain(parts[0])).role(First(parts[1]));
        let cluster = Cluster::new("site").set(VERSION, version);
        cluster.hosts(hosts.role(Second(parts[2]))).build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);

    let planned = format_batches(&fake.redefine(&cluster("2")).unwrap().plan());
    let run = fake.apply();
    assert_eq!(run.failures(), [""; 0]);
    assert_eq!(format_batches(&run).len(), planned.len());
    assert_eq!(fake.apply().changes(), [""; 0]);

    let events = run.events().iter().filter(|(host, _)| host.as_str() == "h1");
    let words = events.filter_map(|(_, event)| match event {
        Event::TurnStarted(turn) => turn.role.rsplit('-').next(),
        Event::RefreshFinished { outcome, .. } => Some(if *outcome == RefreshOutcome::Done {
            "refresh"
        } else {
            "none"
        }),
        Event::TurnFinished(_) => Some("end"),
        _ => None,
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn follower_refreshes_in_the_turn_of_its_role() {
    use Part::{Both, File, Nothing, Service};
    assert_eq!(update([Nothing, Both, Nothing]), "first refresh end");
    assert_eq!(update([File, Service, Nothing]), "first refresh end");
    assert_eq!(update([Nothing, Service, File]), "second end first refresh end");
    assert_eq!(update([Service, File, Nothing]), "first refresh end");
}

#[derive(Role, Clone)]
#[role(name = "follower-awaited")]
struct Awaited;

impl Declares for Awaited {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let app = cx.add(service("app").running());
        cx.add(file("/etc/ready").content(""));
        let ready = cx.add(wait_for().file("/etc/ready").after(app));
        cx.add(file("/etc/app.conf").content(cx.get(VERSION)?).after(ready));
        Ok(())
    }
}

#[test]
fn follower_refreshes_after_a_wait_for_it() {
    let cluster = |version: &str| {
        let cluster = Cluster::new("site").set(VERSION, version);
        cluster.hosts(host("h").role(Awaited)).build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    assert_eq!(fake.redefine(&cluster("2")).unwrap().apply().changes().len(), 2);
    assert_eq!(fake.apply().changes(), [""; 0]);
}
