//! Tests edits of files whose content a role declares.

use super::{MAIN, Mail, assert_rejected, cluster, compile, mail, part, text_of};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[test]
fn edits_apply_to_declared_content() {
    let patch = part("patch", |cx| {
        cx.after(role::<Mail>());
        cx.add(
            line(MAIN)
                .matching("^relayhost")
                .content("relayhost = r")
                .after(role::<Mail>()),
        );
        cx.add(ini_setting(MAIN, "", "biff").value("no").after(resource::<File>(MAIN)));
    });
    let compiled = compile(mail().role(patch.clone()));
    assert_eq!(text_of(&compiled, 0), "biff = no\nrelayhost = r\n");
    let mut fake = FakeCluster::new(&cluster(mail())).unwrap();
    fake.apply();
    let run = fake
        .redefine(&cluster(mail().role(patch)))
        .unwrap()
        .only("role=part")
        .apply();
    assert!(
        run.changes().contains(&"one: restart of service[postfix]".to_owned()),
        "{:?}",
        run.changes()
    );
    assert!(fake.apply().changes().is_empty());
}

#[test]
fn definition_can_drop_an_edit() {
    let patch = part("patch", |cx| cx.add(line(MAIN).matching("^biff").content("biff = no")));
    let compiled = compile(mail().role(patch).without(line(MAIN).matching("^biff"), "r"));
    assert_eq!(text_of(&compiled, 0), "biff = yes\nrelayhost =\n");
}

#[test]
fn unsafe_edits_are_rejected() {
    let set = |name, pattern: &'static str, text: &'static str| {
        part(name, move |cx| cx.add(line(MAIN).matching(pattern).content(text)))
    };
    assert_rejected(
        mail()
            .role(set("a", "^biff", "biff = 1"))
            .role(set("b", "^biff =", "biff = 2")),
        "contradicts",
    );
}

#[test]
fn edit_of_the_narrower_scope_wins() {
    let biff = |value: &str| line(MAIN).matching("^biff").content(format!("biff = {value}"));
    let cluster = Cluster::new("composition")
        .edit(biff("cluster"), "everywhere")
        .edit(ini_setting(MAIN, "", "relayhost").value("r"), "we use a relay")
        .hosts(mail().edit(biff("host"), "only here"))
        .hosts(host("two").role(Mail))
        .hosts(host("without-mail"));
    let cluster = cluster.build().unwrap();
    let compiled = cluster.compile().unwrap();
    assert_eq!(text_of(&compiled, 0), "biff = host\nrelayhost =r\n");
    assert_eq!(text_of(&compiled, 1), "biff = cluster\nrelayhost =r\n");
    assert_eq!(compiled.hosts[2].catalog.entries.len(), 0);
    let snapshot = crate::support::snapshot_of(&cluster);
    assert!(
        snapshot.contains("on one:\n    edited by the host (line matching ^biff): only here"),
        "{snapshot}"
    );
    let of_cluster = "on two:\n    edited by the cluster (line matching ^biff): everywhere";
    assert!(snapshot.contains(of_cluster), "{snapshot}");
}

#[test]
fn edit_applies_after_other_amendments() {
    let edited = mail().edit(line(MAIN).content("b"), "r");
    assert_eq!(
        text_of(&compile(edited.amend(file(MAIN), |it| it.content("a\n"), "r")), 0),
        "a\nb\n"
    );
    assert_rejected(
        mail().edit(line("/etc/other").content("a"), "r"),
        "pass the edit to `cx.add`",
    );
    compile(mail().edit(line("/etc/other").content("a").if_any(), "r"));
}

#[test]
fn edit_follows_the_name_of_the_file_on_each_family() {
    let cluster = mesos_iac::testing::one_host_per_family([Family::Debian, Family::RedHat])
        .role(mesos_iac::servers::TimeSync)
        .edit(line("/etc/chrony/chrony.conf").content("maxdistance 5"), "slow link");
    let compiled = cluster.build().unwrap().compile().unwrap();
    assert_eq!(compiled.hosts.len(), 2);
    for (host, path) in compiled
        .hosts
        .iter()
        .zip(["/etc/chrony/chrony.conf", "/etc/chrony.conf"])
    {
        let text = host.catalog.get::<File>(path).unwrap().text().unwrap();
        assert!(text.ends_with("maxdistance 5\n"), "{text}");
    }
}
