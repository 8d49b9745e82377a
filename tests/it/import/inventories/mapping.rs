//! Tests how imported hosts and variables become the hosts and attributes of a cluster.

use super::{attribute_values, describe_errors};
use crate::support::{Lab, assert_snapshot};
use mesos_iac::import::ansible::{self, Inventory};
use mesos_iac::import::stacki;
use mesos_iac::prelude::*;
use std::fs;

const PORT: Key<u16> = Key::new("imported_port");
const TOKEN: Key<Secret> = Key::new("imported_token");
const MODE: Key<Mode> = Key::new("imported_mode");

fn cluster_from_group(inventory: &Inventory, group: &str) -> Result<Cluster> {
    Cluster::new("lab")
        .attribute(PORT)
        .attribute(TOKEN)
        .attribute(MODE)
        .hosts(inventory.group(group))
        .build()
}

/// Imports a YAML value as an attribute of type `T`.
fn import_as<T: AttributeValue>(value: &str) -> T {
    let inventory = ansible::yaml("hosts", &format!("all:\n hosts:\n  a:\n   v: {value}")).unwrap();
    let mapping = inventory.attributes().named("v", Key::<T>::new("typed"));
    let cluster = mapping
        .apply_to(cluster_from_group(&inventory, "all").unwrap())
        .unwrap();
    cluster.assignments(0, "typed")[0].1.value.get::<T>().unwrap().clone()
}

#[test]
fn values_convert_to_the_type_of_the_attribute() {
    assert_eq!(
        import_as::<Vec<String>>("[1.10, 12:30, no, !unsafe '{{ a }}']"),
        ["1.10", "12:30", "no", "{{ a }}"]
    );
    assert_eq!(import_as::<Vec<u16>>("[80, '443', 08, 0x10]"), [80, 443, 8, 16]);
    assert_eq!(
        import_as::<Vec<bool>>("[yes, 'false', 1, 'Off']"),
        [true, false, true, false]
    );
    assert_eq!(import_as::<Vec<i16>>("[80.0, '443.00', -1.0, '2']"), [80, 443, -1, 2]);
    assert_eq!(import_as::<Mode>("0644"), Mode::FILE);
    assert_eq!(import_as::<Option<String>>("~"), None);
    assert_eq!(import_as::<Secret>("env:TOKEN"), Secret::from_env("TOKEN"));
}

#[test]
fn commands_show_the_inventory_line_of_a_value() {
    let lab = Lab::of_cluster("inventories");
    let explain = lab
        .run(&["explain", "web-2", "version", "--set", "version=2.0"])
        .expect(0);
    assert_snapshot(
        "inventory_commands",
        format!("{explain}{}", lab.run(&["check"]).expect(0)),
    );
}

#[test]
fn host_definition_overrides_imports() {
    let first = ansible::ini("first", "a imported_port=1\n[all:vars]\nimported_port={{ overridden }}").unwrap();
    let second = ansible::ini("second", "a imported_port=2").unwrap();
    let cluster = Cluster::new("lab")
        .hosts(first.group("all").set(PORT, 3))
        .build()
        .unwrap();
    let cluster = second
        .attributes()
        .apply_to(first.attributes().apply_to(cluster).unwrap())
        .unwrap();
    assert_eq!(
        attribute_values(&cluster, "a", "imported_port"),
        ["host 1 first:1", "host 2 second:1", "host 3 {definition}"]
    );
}

#[test]
fn ansible_variables_configure_the_connection() {
    let text = "a:2222 ansible_host=a.example.org ansible_user=anna ansible_become=yes\n\
                b ip=10.0.0.2 ansible_ssh_user=ben ansible_user=anna\n\
                c ansible_host=c.example.org ansible_connection=local\n\
                local ip=10.0.0.4";
    let inventory = ansible::ini("hosts", text).unwrap();
    let cluster = inventory
        .attributes()
        .address_from("ip")
        .apply_to(cluster_from_group(&inventory, "all").unwrap())
        .unwrap();
    let connections: Vec<_> = cluster
        .hosts()
        .iter()
        .map(|host| (host.reached_at(), host.address(), host.login(), host.ssh_port()))
        .collect();
    assert_eq!(
        connections,
        [
            ("a.example.org", None, Some("anna"), Some(2222)),
            ("b", Some("10.0.0.2"), Some("ben"), None),
            ("local", None, None, None),
            ("10.0.0.4", Some("10.0.0.4"), None, None),
        ]
    );
}

#[test]
fn groups_can_be_combined_and_can_overlap() {
    let inventory = ansible::ini("hosts", "[web]\na\nb\n[db]\nb\nc\n[empty]").unwrap();
    for (groups, expected) in [
        ("db:web:empty", "abc"),
        ("web:&db", "b"),
        ("!db,web", "a"),
        ("!a", "bc"),
    ] {
        let cluster = cluster_from_group(&inventory, groups).unwrap();
        assert_eq!(
            cluster
                .hosts()
                .iter()
                .map(|host| host.name().as_str())
                .collect::<String>(),
            expected
        );
    }
    let web = Cluster::new("lab").hosts(inventory.group("web"));
    let change = |group| {
        web.clone()
            .hosts_in(inventory.group(group), |host| host.port(23))
            .build()
    };
    assert_eq!(
        change("db")
            .unwrap()
            .hosts()
            .iter()
            .map(Host::ssh_port)
            .collect::<Vec<_>>(),
        [None, Some(23)]
    );
    assert!(change("empty").is_ok());
    assert!(
        change("c")
            .unwrap_err()
            .to_string()
            .contains("no host of the group is declared")
    );
    assert!(
        web.hosts(inventory.group("db"))
            .build()
            .unwrap_err()
            .to_string()
            .contains(".hosts_in(…)")
    );
}

#[test]
fn unused_and_unusable_values_are_errors() {
    let inputs = [
        "[webs]\na",
        "forgotten\n[web]\na[1:500] consul=yes imported_prot=1",
        "[web]\na[1:500] port=http",
        "[web]\na port=1 imported_port=2",
        "[web]\na imported_mode=420",
        "[web]\na imported_token=hunter2",
        "[web]\na port='{{ base + 1 }}'",
        "web:\n  hosts:\n    a:\n      port:\n        plain: 1\n        deep: [1, '{{ x }}']",
        "web: {hosts: {a: {imported_token: !vault x}}}",
        "[web]\na ansible_host='{{ ip }}' ansible_port=ssh ansible_connection=winrm",
        "[web]\na ansible_host=local",
        "[web]\na[1:3] ansible_user='two words'",
        "[web]\na ansible_ssh_private_key_file=key ansible_become=no",
    ];
    let import = |text: &str| {
        let inventory = ansible::parse("hosts", text).unwrap();
        inventory
            .attributes()
            .named("port", PORT)
            .apply_to(cluster_from_group(&inventory, "web")?)
    };
    assert_snapshot("inventory_mapping_errors", describe_errors(&inputs, import));
}

#[test]
fn hosts_and_variables_can_be_ignored() {
    let text = "[windows]\nw ansible_connection=winrm drive=c\n[web]\na ec2_id=1 ec2_port=80 ansible_user={{me}}";
    let inventory = ansible::ini("hosts", text).unwrap().without("ansible_user");
    let mapping = inventory
        .attributes()
        .ignore(["ec2_*"])
        .named("ec2_port", PORT)
        .address_from("ec2_ip");
    for mapping in [
        mapping.clone().ignore_hosts(inventory.group("windows")),
        mapping.ignore_other_hosts(),
    ] {
        let cluster = mapping
            .apply_to(cluster_from_group(&inventory, "web").unwrap())
            .unwrap();
        assert_eq!(attribute_values(&cluster, "a", "imported_port"), ["host 80 hosts:4"]);
        assert!(
            cluster
                .import_warnings()
                .to_string()
                .contains("no imported file sets the variable `ec2_ip`")
        );
    }
}

#[test]
fn encrypted_file_is_an_error_unless_ignored() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("group_vars")).unwrap();
    fs::write(
        directory.path().join("group_vars/all"),
        "$ANSIBLE_VAULT;1.1;AES256\n3031",
    )
    .unwrap();
    fs::write(directory.path().join("hosts"), "a").unwrap();
    let inventory = ansible::read(directory.path().join("hosts")).unwrap();
    let cluster = cluster_from_group(&inventory, "all").unwrap();
    assert_eq!(triggered_lints(&cluster), ["unapplied-import"]);
    let error = inventory.attributes().apply_to(cluster.clone()).unwrap_err();
    assert!(error.to_string().contains("group_vars/all:1"), "{error}");
    assert!(
        inventory
            .attributes()
            .ignore_encrypted_files()
            .apply_to(cluster)
            .is_ok()
    );
}

#[test]
fn ignoring_by_exact_name_overrides_a_mapping() {
    let inventory = ansible::ini("hosts", "a port={{base}}").unwrap();
    let mapping = inventory.attributes().named("port", PORT).ignore(["port"]);
    assert!(
        !mapping
            .apply_to(cluster_from_group(&inventory, "all").unwrap())
            .unwrap()
            .sets("imported_port")
    );
}

#[test]
fn number_of_reported_problems_is_limited() {
    let lines: Vec<_> = (0..500).map(|n| format!("a{n} ansible_port=0")).collect();
    let error = cluster_from_group(&ansible::ini("hosts", &lines.join("\n")).unwrap(), "all")
        .unwrap_err()
        .to_string();
    assert_eq!(error.matches("invalid port 0").count(), 100);
    assert!(error.ends_with("only the first 100 problems of the import are shown"));
}

#[test]
fn errors_omit_unquoted_passwords() {
    for password in [
        "!hunter2",
        "!!hunter2",
        "*hunter2",
        "@hunter2",
        "!a!hunter2",
        "{hunter2",
    ] {
        let text = format!("all:\n hosts:\n  a:\n   password: {password}\n");
        let error = ansible::yaml("hosts", &text).expect_err(password).to_string();
        assert!(!error.contains("hunter2"), "{error}");
    }
}

fn triggered_lints(cluster: &Cluster) -> Vec<&'static str> {
    let findings = mesos_iac::lint::check(cluster, &cluster.compile().unwrap());
    findings.found.iter().map(|finding| finding.lint.name).collect()
}

#[test]
fn each_unapplied_import_is_reported() {
    let inventory = ansible::ini("hosts", "a[1:3] imported_port=1").unwrap();
    let table = stacki::hosts("hosts.csv", "NAME,RACK\nb,1").unwrap();
    let other = ansible::ini("other", "a[1:3]\nb").unwrap();
    let mut cluster = Cluster::new("lab")
        .hosts(inventory.group("all"))
        .hosts(table.all())
        .build()
        .unwrap();
    for (mapping, remaining) in [
        (other.attributes(), 2),
        (inventory.attributes(), 1),
        (table.attributes(), 0),
    ] {
        cluster = mapping.ignore(["*"]).ignore_other_hosts().apply_to(cluster).unwrap();
        assert_eq!(triggered_lints(&cluster), vec!["unapplied-import"; remaining]);
    }
}

#[test]
fn inventory_warns_even_if_it_is_not_applied() {
    let inventory = ansible::yaml("hosts", "all: {hosts: {a: }, var: {port: 1}}").unwrap();
    assert_eq!(
        triggered_lints(&cluster_from_group(&inventory, "all").unwrap()),
        ["suspicious-import"]
    );
}
