//! Tests the selection of hosts by name, role, environment, appliance and group.

use crate::model::composition::part;
use crate::support::{Lab, assert_snapshot};
use mesos_iac::import::{ansible, stacki};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;
use serde_json::Value;

fn selected(lab: &Lab, selection: &str) -> String {
    let output = lab
        .run(&["list", "hosts", "--format=json", "--limit", selection])
        .expect(0);
    let rows: Vec<Value> = serde_json::from_str(&output.stdout).unwrap();
    rows.iter()
        .map(|row| row["host"].as_str().unwrap())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn limit_selects_by_labels_with_and_and_not() {
    let lab = Lab::of_cluster("composition");
    for (selection, hosts) in [
        ("role=web-server", "web-1 web-2 web-3"),
        ("role=clusters.blog", "web-1 web-2 web-3"),
        ("role=blog[b.test]", "web-3"),
        ("environment=staging,db", "web-3 db"),
        ("appliance=frontend", "web-1 web-2"),
        ("group=eu and role=blog", "web-1 web-2"),
        ("group=eu and not web-[1,3], group=us", "web-2 web-3 db"),
        ("not role=blog and group=eu, web-3", "web-3 db"),
        ("!web-1", "web-2 web-3 db"),
        ("!web-1,!group=storage", "web-2 web-3"),
        ("not web-2, role=blog", "web-1 web-3"),
        ("role=blog,db,&environment=production,!web-1", "web-2 db"),
        ("db and not environment=empty", "db"),
    ] {
        assert_eq!(selected(&lab, selection), hosts, "{selection}");
    }
}

#[test]
fn mistaken_selection_selects_nothing() {
    let lab = Lab::of_cluster("composition");
    for (selection, message) in [
        ("role=blgo", "unknown role `blgo`"),
        ("not environment=stagin", "did you mean `staging`?"),
        ("!web-4", "`web-4` matches no host"),
        ("role=shop", "choose from blog, web-server"),
        ("role=shop[x]", "choose from blog[a.test], blog[b.test], web-server"),
        ("group=us and db", "`group=us and db` matches no host"),
        ("environment=empty", "matches no host"),
        ("storage", "did you mean `group=storage`?"),
        ("role=blog&db", "expected `and` instead of `&`"),
        ("role=blog db", "expected `and` or a comma"),
        ("db and", "expected a term on each side"),
        ("role=blog,", "expected a host name or pattern"),
        ("!", "expected a host name or pattern"),
        ("rack=1", "expected a host pattern, `role=`"),
        ("group=", "missing name after `group=`"),
    ] {
        let stderr = lab
            .run(&["apply", "--sandbox", "{lab}/hosts", "--limit", selection])
            .expect(1)
            .stderr;
        assert!(stderr.contains(message), "{selection}: {stderr}");
    }
    assert!(!lab.exists("hosts"));
}

#[test]
fn runs_explain_and_inputs_take_selections() {
    let lab = Lab::of_cluster("composition");
    lab.run(&[
        "apply",
        "--sandbox",
        "{lab}/hosts",
        "--limit",
        "role=blog and not group=eu",
    ])
    .expect(0);
    assert!(lab.exists("hosts/web-3") && !lab.exists("hosts/web-1"));
    std::fs::write(
        lab.path("in.toml"),
        "[host.'role=blog and not web-1'.set]\nsite.domain = 'new.test'\n",
    )
    .unwrap();
    let url = |host| {
        lab.run(&["explain", host, "site.url", "--inputs", "{lab}/in.toml"])
            .expect(0)
            .stdout
    };
    assert!(url("group=us").starts_with("site.url on web-3: https://web-3.new.test\n"));
    assert!(url("web-1").starts_with("site.url on web-1: https://web-1.shop.test\n"));
}

#[test]
fn list_and_explain_show_labels_and_amendments() {
    let lab = Lab::of_cluster("composition");
    assert_snapshot("composition__list_hosts", lab.run(&["list", "hosts"]));
    let subjects = [&[][..], &["/etc/web.conf"], &["service[web]"], &["package[web-doc]"]];
    let explained = subjects.map(|subject| lab.run(&[&["explain", "web-1"], subject].concat()).expect(0).stdout);
    assert_snapshot("composition__explain", explained.join("\n"));
}

#[test]
fn imported_hosts_keep_their_groups() {
    let inventory = ansible::ini("hosts", "[web]\na\n[db]\nb\n[eu:children]\nweb\n").unwrap();
    let table = stacki::hosts("hosts.csv", "NAME,GROUPS\nc,eu gpu\n").unwrap();
    let cluster = Cluster::new("lab").hosts(inventory.group("all")).hosts(table.all());
    let cluster = cluster.role(part("motd", |cx| cx.add(file("/etc/motd").content("x"))));
    let mut fake = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    assert_eq!(
        fake.limit("group=eu").apply().changes(),
        ["a: file[/etc/motd]", "c: file[/etc/motd]"]
    );
}

#[test]
fn role_is_not_selected_if_roles_are_unknown() {
    const SIZE: Key<u8> = Key::new("unset_size");

    #[derive(Role, Clone)]
    #[role(name = "sized")]
    #[include(part(if cx.get(SIZE)? > 1 { "large" } else { "small" }, |_| ()))]
    struct Sized;

    let cluster = Cluster::new("lab")
        .hosts(host("a").role(Sized))
        .hosts(host("b").role(Sized).set(SIZE, 2));
    let error = cluster
        .hosts_matching("not role=part[large]", |host| host)
        .build()
        .unwrap_err();
    assert!(error.to_string().contains("the roles of a are unknown"), "{error}");
}
