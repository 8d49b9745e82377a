//! Tests the import of Stacki's host tables and attribute tables.

use super::{attribute_values, describe_errors};
use crate::support::assert_snapshot;
use mesos_iac::import::stacki;
use mesos_iac::prelude::*;

const LABEL: Key<String> = Key::new("site.label");

const HOST_TABLE: &str = "\
NAME,DEFAULT,APPLIANCE,RACK,IP,INTERFACE,GROUPS,COMMENT
# A comment with one \" quote
Node-1,,backend,7,10.2.0.1,eth1,zk web,\"two
lines\"
node-1,True,,,10.1.0.1,eth0,,
,,,,,,,
node-2,,backend,8,auto,eth0
";

fn import_attribute_table(text: &str) -> Result<Cluster> {
    let hosts = hosts("node-[1-2]").appliance("backend").environment("test");
    let cluster = Cluster::new("lab")
        .attribute(LABEL)
        .appliance(appliance("backend"))
        .hosts(hosts)
        .build()?;
    stacki::attributes("table", text)?.attributes().apply_to(cluster)
}

#[test]
fn host_table_declares_and_configures_hosts() {
    let from_windows = format!("\u{feff}{}", HOST_TABLE.replace(',', ";").replace('\n', "\r\n"));
    for text in [
        HOST_TABLE,
        &from_windows,
        &HOST_TABLE.replace(',', "\t"),
        &HOST_TABLE.replace(',', " , "),
    ] {
        let table = stacki::hosts("table", text).unwrap();
        let builder = Cluster::new("lab").appliance(appliance("backend")).hosts(table.all());
        let cluster = builder
            .hosts_in(table.group("zk"), |host| host.port(23))
            .build()
            .unwrap();
        let hosts: Vec<_> = cluster
            .hosts()
            .iter()
            .map(|host| (host.appliance_name(), host.address(), host.ssh_port()))
            .collect();
        assert_eq!(
            hosts,
            [
                (Some("backend"), Some("10.1.0.1"), Some(23)),
                (Some("backend"), None, None)
            ]
        );

        let mapping = table
            .attributes()
            .named("rack", Key::<u8>::new("imported_rack"))
            .named("eth1.ip", LABEL);
        assert!(
            mapping
                .clone()
                .apply_to(cluster.clone())
                .unwrap_err()
                .to_string()
                .contains("`eth1.interface`")
        );
        let cluster = mapping.ignore(["*interface"]).apply_to(cluster).unwrap();
        assert_eq!(
            attribute_values(&cluster, "node-1", "site.label"),
            ["host 10.2.0.1 table:3"]
        );
        assert_eq!(
            attribute_values(&cluster, "node-2", "imported_rack"),
            ["host 8 table:7"]
        );
    }
}

#[test]
fn target_column_determines_attribute_scope() {
    for text in [
        "target,site/label\nglobal,1.10\nbackend,\"a,\"\"b\"\"\"\ndefault,c\nNode-1,",
        "target,attrName,attrVal\nglobal,site.label,1.10\nbackend,site.label,\"a,\"\"b\"\"\"\nnode-1,site.label,c",
    ] {
        let cluster = import_attribute_table(text).unwrap();
        let expected = ["global 1.10 table:2", "appliance a,\"b\" table:3", "host c table:4"];
        assert_eq!(attribute_values(&cluster, "node-1", "site.label"), expected);
        assert_eq!(attribute_values(&cluster, "node-2", "site.label"), expected[..2]);
    }
    let cluster = import_attribute_table("target,environment,site.label\nglobal,test,a").unwrap();
    assert_eq!(
        attribute_values(&cluster, "node-1", "site.label"),
        ["environment a table:2"]
    );
}

#[test]
fn blank_cell_does_not_override_earlier_value() {
    let cluster = import_attribute_table("target,site.label\nnode-1,a\nnode-1,").unwrap();
    assert_eq!(attribute_values(&cluster, "node-1", "site.label"), ["host a table:2"]);
    assert!(
        cluster
            .import_warnings()
            .to_string()
            .contains("duplicate target `node-1`")
    );
}

#[test]
fn table_errors_include_the_line_number() {
    let hosts = [
        "",
        "name,ip",
        "name,ip,IP\na",
        "name,ip\n,10.0.0.1",
        "name,ip\na,10.0.0.300",
        "name,ip\na,10.0.0.1\nb,10.0.0.1",
        "name,rack\na,1\na,2",
        "name,rack\na,1,5",
        "name,rack\na,\"1\nb,2",
        "name,appliance,rack\na,backend,1\nTotal,,1",
        "name,interface\na,eth0\na,eth1",
    ];
    let attributes = [
        "target,two words\nglobal,1",
        "target,site.lable\nglobal,1\nnode-3,1",
        "target,environment\nglobal,production",
    ];
    let hosts = describe_errors(&hosts, |text| stacki::hosts("table", text));
    assert_snapshot(
        "inventory_table_errors",
        format!("{hosts}\n\n{}", describe_errors(&attributes, import_attribute_table)),
    );
}
