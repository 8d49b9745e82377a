//! Tests the complete snapshot. `tests/clusters/histories/snapshots.rs` compares it with `diff`.

use crate::model::composition::part;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::testing::test_hosts;
use mesos_iac::workloads::marathon::app;
use std::collections::BTreeSet;

fn snapshot(hosts: Hosts) -> String {
    test_hosts(Cluster::new("lab").hosts(hosts).build()).snapshot()
}

/// Returns the number of lines that Git shows as removed or added.
fn count_changed_lines(old: &str, new: &str) -> usize {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in [("old", old), ("new", new)] {
        std::fs::write(directory.path().join(name), text).unwrap();
    }

    let mut git = std::process::Command::new("git");
    git.args(["diff", "--no-index", "--numstat", "old", "new"])
        .current_dir(&directory);
    let counts = String::from_utf8(git.output().unwrap().stdout).unwrap();
    counts
        .split('\t')
        .take(2)
        .map(|count| count.parse::<usize>().unwrap())
        .sum()
}

#[test]
fn edit_of_a_file_with_host_names_appears_once() {
    let text = |pattern, workers: u8, of_one: u8| {
        snapshot(hosts(pattern).role(part("cache", move |cx| {
            let mut lines: Vec<String> = (0..60).map(|index| format!("option {}\n", index % 7)).collect();
            lines.insert(30, format!("name {}\nworkers {workers}\n", cx.name()));
            lines[50] = format!("limit {}\n", if cx.name().as_str() == "cache-007" { of_one } else { 1 });
            cx.add(file("/etc/cache.conf").content(lines.concat()))
        })))
    };

    let old = text("cache-[001-200]", 4, 1);
    assert_eq!(count_changed_lines(&old, &text("cache-[001-200]", 8, 1)), 2);
    assert_eq!(count_changed_lines(&old, &text("cache-[001-200]", 4, 2)), 5);
    assert_eq!(count_changed_lines(&old, &text("cache-[000-200]", 4, 1)), 3);
}

#[test]
fn binary_content_has_a_digest() {
    let [one, two] = [&b"\xe4 auth=on"[..], b"\xe4 auth=no"].map(|bytes| {
        snapshot(host("a").role(part("keys", move |cx| {
            cx.add(file("/etc/keys").content(bytes.to_vec()))
        })))
    });
    assert!(one != two && one.contains("9 bytes, sha256 "), "{one}");
}

#[test]
fn files_of_a_tree_are_shown_as_lines() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.txt"), "one\ntwo\n").unwrap();
    std::fs::write(directory.path().join("b.png"), b"\x89PNG").unwrap();

    let source = directory.path().to_owned();
    let text = snapshot(host("a").role(part("tree", move |cx| {
        cx.add(synchronized_directory("/srv/www").from(&source))
    })));
    assert!(
        text.contains("  | one\n  | two\n") && text.contains("«4 bytes, sha256 "),
        "{text}"
    );
}

#[derive(Role, Clone)]
#[role(name = "snapshot-rolling")]
struct Rolling(u8);

impl Declares for Rolling {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(service("cache").running());
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time();
        Ok(match self.0 {
            0 => None,
            1 => Some(update),
            port => Some(update.health_check(HostCheck::http(port.into(), "/"))),
        })
    }
}

#[test]
fn rules_and_connections_are_in_the_snapshot() {
    let pair = || hosts("a[1-2]").addrs(["192.0.2.1", "192.0.2.2"]);
    let rolling = [0, 1, 80, 81].map(|rules| snapshot(pair().role(Rolling(rules))));
    assert_eq!(count_changed_lines(&rolling[2], &rolling[3]), 2);

    let others = [
        pair(),
        pair().port(2222),
        pair().user("deploy"),
        pair().connect("gate"),
        pair().environment("live"),
    ];
    assert_eq!(
        rolling
            .into_iter()
            .chain(others.map(snapshot))
            .collect::<BTreeSet<_>>()
            .len(),
        9
    );
}

#[test]
fn similar_declarations_have_different_snapshots() {
    let declarations: [fn(&mut Cx<'_>); 12] = [
        |cx| _ = cx.add(user("a")),
        |cx| _ = cx.add(user("a").groups([""; 0])),
        |cx| _ = cx.add(user("a").absent()),
        |cx| _ = cx.add(file("/a").mode(0o600)),
        |cx| _ = cx.add(file("/a").mode(0o600).content("")),
        |cx| _ = cx.add(file("/a").mode(0o600).content("«env:A»")),
        |cx| _ = cx.add(file("/a").mode(0o600).content(Secret::from_env("A"))),
        |cx| {
            _ = cx.add(
                file("/a")
                    .mode(0o600)
                    .content(SecretForm::Json.of(&Secret::from_env("A"))),
            );
        },
        |cx| _ = cx.add(service("a").running()),
        |cx| _ = cx.add(service("a").running().disabled()),
        |cx| _ = (cx.add(user("a")), cx.add(user("b"))),
        |cx| _ = (cx.add(user("b")), cx.add(user("a"))),
    ];

    let texts = declarations.map(|declare| snapshot(host("a").role(part("one", declare))));
    assert_eq!(BTreeSet::from_iter(&texts).len(), texts.len(), "{texts:#?}");
}

#[test]
fn instances_of_an_app_are_in_the_snapshot() {
    let [old, new] = [3, 0].map(|instances| {
        let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
        let mesos = mesos.zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
        let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos);
        let cluster = Cluster::new("lab").hosts(host("a").addr("10.0.0.1").role(marathon));
        test_hosts(
            cluster
                .workload(app("/web").cmd("sleep 9").instances(instances))
                .build(),
        )
        .snapshot()
    });

    assert_eq!(count_changed_lines(&old, &new), 2);
    assert!(new.contains("  instances 0\n"), "{new}");
}

#[test]
fn second_host_of_a_role_changes_no_heading() {
    let [old, new] = ["a[1-1]", "a[1-2]"].map(|pattern| {
        let cluster = Cluster::new("lab")
            .hosts(hosts(pattern).role(Rolling(1)))
            .hosts(host("b"));
        test_hosts(cluster.build()).snapshot()
    });

    for text in [old, new] {
        assert!(text.contains("service[cache]  on role snapshot-rolling\n"), "{text}");
    }
}

#[derive(Role, Clone)]
#[role(name = "time-sync")]
#[resource(package("openntpd"))]
struct OwnTime;

#[test]
fn roles_with_one_name_are_shown_with_their_crates() {
    let ours = host("a").os(Os::debian("12")).role(mesos_iac::servers::TimeSync);
    let text = test_hosts(Cluster::new("lab").hosts(ours).hosts(host("b").role(OwnTime)).build()).snapshot();

    assert!(text.contains("\nrole mesos_iac.time-sync  on a\n"), "{text}");
    assert!(text.contains("package[openntpd]  on role it.time-sync\n"), "{text}");
}
