//! Tests definitions that use saved facts. `facts.json` has the first format of the file.

use super::rendered;
use crate::model::values::assert_contains;
use mesos_iac::prelude::*;

const SAVED: &str = include_str!("facts.json");

#[derive(Attributes)]
struct Choice {
    variant: u8,
}

#[derive(Template)]
#[template(source = "{{ ansible_facts.eth0.ipv4.address }}:{{ port }}", dialect = "ansible")]
struct Listener {
    port: Observed,
}

#[derive(Role, Clone)]
#[role(name = "sized-by-facts")]
struct SizedByFacts;

impl Declares for SizedByFacts {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let out = file("/out");
        let out = match cx.get(Choice::VARIANT)? {
            0 => out.content((cx.facts()?.memory_mib() / 4).to_string()),
            1 => out.content(template!(source = "{% for disk in facts.disks if not disk.is_system %}{{ disk.path }}{% endfor %}", Choice)),
            3 => out.content(template!(source = "{{ ansible_facts.virtualization_type | d }}", Choice, dialect = "ansible")),
            4 => out.content(template!(source = "{{ ansible_facts.eth1 is defined }}", Choice, dialect = "ansible")),
            5 => out.content(Listener { port: cx.observe(content_of("/port").or(80))? }),
            6 => out.content(template!(source = "{{ ansible_distribution }}/{{ ansible_os_family }}/{{ ansible_pkg_mgr }}", Choice, dialect = "ansible")),
            7 => out.content(template!(source = "{{ ansible_facts.eth0.ipv4_secondaries | d }}", Choice, dialect = "ansible")),
            9 => out.content(template!(source = "{{ ansible_facts.eth0 | to_json }}", Choice, dialect = "ansible")),
            10 => out.content(template!(source = "#!{{ ansible_facts['python']['executable'] }} {{ ansible_python.version.minor }}", ..)),
            8 => {
                cx.add(file("/count").content(cx.facts()?.interfaces().len().to_string()));
                out.content(template!(source = "{{ ansible_facts.eth0.mtu }}", Choice, dialect = "ansible"))
            }
            _ => out.content(template!(
                source = "{{ ansible_default_ipv4.netmask }} {{ ansible_facts.processor_vcpus }} {{ ansible_domain }} {{ hostvars.web.ansible_eth0.ipv4.address }}",
                Choice, dialect = "ansible"
            )),
        };
        cx.add(out);
        Ok(())
    }
}

/// Passes a cluster with this text in its facts file to `inspect`.
fn with_facts(text: &str, variant: u8, inspect: impl Fn(&Cluster) -> String) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let web = host("web").role(SizedByFacts).set(Choice::VARIANT, variant);
    inspect(&Cluster::new("shop").facts_file(file.path()).hosts(web).build().unwrap())
}

#[test]
fn code_and_templates_read_saved_facts() {
    assert_eq!(with_facts(SAVED, 0, rendered), "2000");
    assert_eq!(
        with_facts(&format!("\u{feff}{}", SAVED.replace('\n', "\r\n")), 1, rendered),
        "/dev/sdb"
    );
    assert_eq!(with_facts(SAVED, 2, rendered), "255.255.255.0 8 example.org 192.0.2.7");
}

#[test]
fn default_does_not_hide_an_unsupported_fact() {
    assert_contains(with_facts(SAVED, 3, rendered), "unsupported fact `virtualization_type`");
}

#[test]
fn template_with_observed_value_has_the_interfaces() {
    assert_contains(with_facts(SAVED, 5, rendered), "192.0.2.7:80");
}

#[test]
fn catalog_holds_only_the_used_facts() {
    let catalog = |cluster: &Cluster| {
        serde_json::to_string(&mesos_iac::compile::compile(cluster).unwrap().hosts[0].catalog).unwrap()
    };
    assert_contains(with_facts(SAVED, 0, catalog), r#""values":{"memory_mib":8000}"#);
    assert_contains(with_facts(SAVED, 4, catalog), r#""values":{"interfaces":"#);
    let disks = with_facts(SAVED, 1, catalog);
    assert!(disks.contains("size_bytes") && !disks.contains("memory_mib"), "{disks}");
}

#[test]
fn template_uses_only_parts_of_the_interfaces() {
    let compile = |cluster: &Cluster| cluster.compile().unwrap().hosts.remove(0);
    let catalog = |cluster: &Cluster| serde_json::to_string(&compile(cluster).catalog).unwrap();
    assert_contains(
        with_facts(SAVED, 4, catalog),
        r#""interface_parts":[{"primary":"eth1"}]"#,
    );
    assert_contains(
        with_facts(SAVED, 7, catalog),
        r#"{"primary":"eth0"},{"ipv4_secondaries":"eth0"}"#,
    );
    assert_contains(
        with_facts(SAVED, 9, catalog),
        r#"{"ipv4_secondaries":"eth0"},{"ipv6":"eth0"}"#,
    );
    assert!(!with_facts(SAVED, 8, catalog).contains("interface_parts"));
}

#[test]
fn python_is_a_fact_that_older_files_lack() {
    let render = |cluster: &Cluster| match cluster.compile() {
        Ok(_) => crate::support::snapshot_of(cluster),
        Err(problems) => problems.to_string(),
    };
    assert_contains(with_facts(SAVED, 10, render), "missing fact `python`");
    let saved = SAVED.replace(
        r#""kernel":"#,
        r#""python": "/usr/bin/python3.11", "python_version": "3.11.2", "kernel":"#,
    );
    assert_contains(with_facts(&saved, 10, render), "#!/usr/bin/python3.11 11");
}

#[test]
fn derived_distributions_have_their_family() {
    let names = |web: Hosts| {
        let cluster = Cluster::new("shop").hosts(web.role(SizedByFacts).set(Choice::VARIANT, 6));
        crate::support::snapshot_of(&cluster.build().unwrap())
    };
    for (id, expected) in [
        ("raspbian", "Debian/Debian/apt"),
        ("linuxmint", "Linux Mint/Debian/apt"),
        ("pop", "Pop!_OS/Debian/apt"),
        ("scientific", "Scientific/RedHat/"),
        ("opensuse-tumbleweed", "openSUSE Tumbleweed/Suse/zypper"),
        ("sles_sap", "SLES_SAP/Suse/zypper"),
    ] {
        assert_contains(names(hosts("web").os(Os::new(id, "12"))), expected);
    }
    assert_contains(
        names(hosts("web").os_like(Os::new("own", "1"), Family::Debian)),
        "own/Debian/apt",
    );
}

#[test]
fn unusable_facts_file_is_explained() {
    for (old, new, error) in [
        (r#""web": {"#, r#""db": {"#, "missing facts of web"),
        (r#""shop""#, r#""lab""#, r#"belongs to the cluster "lab""#),
        (r#""format": 1"#, r#""format": 2"#, "unknown format 2"),
        ("8000", "\"8 GB\"", "line 16"),
        (r#""swap_mib""#, "<<<<<<< HEAD", "restore the file"),
    ] {
        assert_contains(with_facts(&SAVED.replace(old, new), 0, rendered), error);
    }
}
