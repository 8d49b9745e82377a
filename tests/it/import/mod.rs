//! Tests that the importers generate exactly the programs in `tests/imported`, and that these programs compile and pass
//! `check`.

mod conditions;
mod inventories;
mod marathon;
mod saved_files;
mod stacki;
mod variables;

use crate::support::repository;
use mesos_iac::import::{self, Conversion, SourceFile, ansible, bde};
use mesos_iac::prelude::*;
use mesos_iac::{Compiled, lint};
use serde_json::{Value as Json, json};
use std::fs;

macro_rules! programs {
    ($($name:ident $path:literal,)+) => { $(
        mod $name {
            include!(concat!("../../imported/", $path));
            pub(super) const PROGRAM: super::ExpectedProgram =
                super::ExpectedProgram { path: $path, cluster, _main: main };
        }
    )+ };
}

programs! {
    ansible_mesos "ansible/mesos.rs",
    ansible_shop "ansible/shop.rs",
    bde_masters "bde/masters.rs",
    bde_workers "bde/workers.rs",
    marathon_group "marathon/group.rs",
    marathon_1_4 "marathon/running-1.4.rs",
    marathon_1_5 "marathon/running-1.5.rs",
    marathon_www "marathon/www.rs",
    stacki_cart "stacki/cart.rs",
    stacki_mesos "stacki/mesos.rs",
}

/// Program in `tests/imported` that an importer is expected to generate.
struct ExpectedProgram {
    path: &'static str,
    cluster: fn() -> Result<Cluster>,
    _main: fn() -> std::process::ExitCode,
}

impl ExpectedProgram {
    /// Asserts that the conversion generated exactly this program, that the conversion contains no passwords, and that
    /// the program passes the `check` command. Returns the compiled cluster.
    fn verify_and_compile(&self, conversion: &Conversion) -> Compiled {
        if std::env::var("INSTA_UPDATE").as_deref() == Ok("always") && conversion.program != read_fixture(self.path) {
            fs::write(repository().join("tests/imported").join(self.path), &conversion.program).unwrap();
        }
        assert_eq!(conversion.program, read_fixture(self.path));
        assert!(!json!(conversion).to_string().contains("hunter2"));
        assert!(conversion.errors.is_empty(), "{:?}", conversion.errors);
        for item in conversion.left_over() {
            assert!(
                conversion
                    .program
                    .contains(&format!("//   {}:{}: {}", item.file, item.line, item.text)),
                "{item:?}"
            );
        }
        let cluster = (self.cluster)().unwrap();
        let compiled = cluster.compile().unwrap();
        let errors = lint::check(&cluster, &compiled).errors();
        assert!(errors.is_empty(), "{errors}");
        compiled
    }

    fn attribute_value(&self, host: &str, attribute: &str) -> Json {
        let cluster = (self.cluster)().unwrap();
        let assignments = cluster.assignments(cluster.host_index(host).unwrap(), attribute);
        assignments.last().unwrap().1.value.to_json().unwrap()
    }
}

fn read_fixture(path: &str) -> String {
    fs::read_to_string(repository().join("tests/imported").join(path)).unwrap()
}

fn read_source_files(directory: &str, names: &[&str]) -> Vec<SourceFile> {
    names
        .iter()
        .map(|name| SourceFile::new(*name, &read_fixture(&format!("{directory}/{name}"))))
        .collect()
}

fn file_text(compiled: &Compiled, host: &str, path: &str) -> Option<String> {
    compiled.host(host).unwrap().catalog.get::<File>(path)?.text()
}

/// Returns the names or JSON pointers of the input items that the importer could not convert.
fn unconverted_items(conversion: &Conversion) -> Vec<&str> {
    conversion
        .left_over()
        .map(|item| item.text.split(" = ").next().unwrap())
        .collect()
}

/// Asserts that the conversion's report has exactly one item for each leaf value in a JSON input file. `name` and
/// `text` are the file's name and content.
fn assert_every_value_is_reported(conversion: &Conversion, name: &str, text: &str) {
    fn leaf_pointers(json: &Json, pointer: &str) -> Vec<String> {
        let below = |name: &str, value| leaf_pointers(value, &format!("{pointer}/{}", name.replace('/', "~1")));
        let found: Vec<String> = match json {
            Json::Object(fields) => fields.iter().flat_map(|(name, value)| below(name, value)).collect(),
            Json::Array(items) => items
                .iter()
                .enumerate()
                .flat_map(|(index, item)| below(&index.to_string(), item))
                .collect(),
            _ => Vec::new(),
        };
        if found.is_empty() {
            vec![pointer.to_owned()]
        } else {
            found
        }
    }
    let json: String = text.lines().filter(|line| !line.starts_with("//")).collect();
    let mut expected = leaf_pointers(&serde_json::from_str(&json).unwrap(), "");
    let items = conversion.items.iter().filter(|item| item.file == name);
    let mut found: Vec<&str> = items.map(|item| item.text.split(" = ").next().unwrap()).collect();
    expected.sort();
    found.sort_unstable();
    assert_eq!(found, expected);
}

/// Asserts that the conversion's report has exactly one item for each non-empty line of an input file. `name` and
/// `text` are the file's name and content.
fn assert_every_line_is_reported(conversion: &Conversion, name: &str, text: &str) {
    let expected = text
        .lines()
        .zip(1..)
        .filter(|(line, _)| !line.is_empty())
        .map(|(_, number)| number);
    let found = conversion
        .items
        .iter()
        .filter(|item| item.file == name)
        .map(|item| item.line);
    assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<usize>>());
}

#[test]
fn bde_files_become_a_cluster_of_masters() {
    let conversion = bde::convert(&read_source_files(
        "bde",
        &["spec.json", "map", "manifest", "mesos.repo"],
    ))
    .unwrap();
    let compiled = bde_masters::PROGRAM.verify_and_compile(&conversion);
    for name in ["spec.json", "map", "manifest"] {
        assert_every_value_is_reported(&conversion, name, &read_fixture(&format!("bde/{name}")));
    }
    assert_every_line_is_reported(&conversion, "mesos.repo", &read_fixture("bde/mesos.repo"));
    assert_eq!(
        unconverted_items(&conversion),
        [
            "/0/vendor",
            "/0/version",
            "/0/appManager",
            "/nodeGroups/0/haFlag",
            "/nodeGroups/1/haFlag"
        ]
    );
    assert_eq!(compiled.hosts.len(), 5);
    assert_eq!(
        bde_masters::PROGRAM.attribute_value("master-1", "machine.memory_mib"),
        7500
    );
    assert!(
        compiled
            .host("master-1")
            .unwrap()
            .catalog
            .get::<YumRepository>("mesos")
            .is_some()
    );
    assert!(
        file_text(&compiled, "master-1", "/etc/mesos/zk")
            .unwrap()
            .contains("192.0.2.3:2181/mesos-master-only-cluster")
    );
}

#[test]
fn bde_sizes_follow_presets_and_bounds() {
    let conversion = bde::convert(&read_source_files("bde", &["workers.json"])).unwrap();
    let program = bde_workers::PROGRAM;
    program.verify_and_compile(&conversion);
    assert_every_value_is_reported(&conversion, "workers.json", &read_fixture("bde/workers.json"));
    assert_eq!(
        unconverted_items(&conversion),
        ["/password", "/groups/0/cpu", "/groups/1/roles/2"]
    );
    assert_eq!(program.attribute_value("head-0", "machine.memory_mib"), 4096);
    assert_eq!(program.attribute_value("worker-1", "machine.cpus"), 4);
    assert_eq!(program.attribute_value("worker-1", "machine.apart"), true);
}

#[test]
fn bde_numbers_can_be_strings_or_floats() {
    let program = |one: Json| {
        let group = json!({ "name": "a", "instanceNum": one, "placementPolicies": { "instancePerHost": one } });
        let file = SourceFile::new("a.json", &json!({ "nodeGroups": [group] }).to_string());
        bde::convert(&[file]).unwrap().program
    };
    assert_eq!(program(json!("1")), program(json!(1)));
    assert_eq!(program(json!(1.0)), program(json!(1)));
}

#[test]
fn inventory_becomes_hosts_and_appliances() {
    let text = read_fixture("ansible/hosts");
    let conversion = ansible::convert(&ansible::parse("hosts", &text).unwrap());
    assert_eq!(ansible_mesos::PROGRAM.verify_and_compile(&conversion).hosts.len(), 5);
    assert!(conversion.is_complete());
    // Each word of the inventory is a group, a host or a variable, so the conversion must report one item per word.
    assert_eq!(conversion.items.len(), text.split_whitespace().count());
    assert_eq!(
        ansible_mesos::PROGRAM.attribute_value("master-b.example.com", "zoo_id"),
        2
    );
}

#[test]
fn ansible_values_keep_spelling_and_precedence() {
    let conversion = ansible::convert(&ansible::parse("shop.yml", &read_fixture("ansible/shop.yml")).unwrap());
    let program = ansible_shop::PROGRAM;
    program.verify_and_compile(&conversion);
    assert_eq!(
        unconverted_items(&conversion),
        ["ansible_become_pass", "shop_url", "shop_size", "ansible_connection"]
    );
    assert_eq!(
        ["web-1", "web-2", "db-1"].map(|host| program.attribute_value(host, "shop_size")),
        ["2", "large", "3"]
    );
    assert_eq!(program.attribute_value("db-1", "shop_version"), "1.10");
    assert_eq!(program.attribute_value("db-1", "group.production"), true);
    let cluster = (program.cluster)().unwrap();
    let web = &cluster.hosts()[cluster.host_index("web-1").unwrap()];
    assert_eq!(
        (web.reached_at(), web.address(), web.ssh_port()),
        ("203.0.113.1", None, Some(2222))
    );
}

#[test]
fn imported_hosts_keep_their_groups_and_maps() {
    let cluster = (ansible_shop::PROGRAM.cluster)().unwrap();
    let web = &cluster.hosts()[cluster.host_index("web-1").unwrap()];
    assert_eq!(web.groups().collect::<Vec<_>>(), ["production", "web"]);
    assert_eq!(
        ansible_shop::PROGRAM.attribute_value("web-1", "shop_db"),
        json!({
            "name": "shop", "password": Secret::from_env("SHOP_DB_PASSWORD"), "tls": false,
            "replicas": [{ "port": 5433, "zone": null }],
        })
    );
}

#[test]
fn passwords_in_maps_become_secrets() {
    for value in [
        "[{ name: DB_PASSWORD, value: hunter2 }]",
        "{ users: [{ name: anna, password: hunter2 }] }",
        "{ tokens_by_host: { a: 1 }, url: 'https://anna:hunter2@db' }",
        "{ password: hunter2, url: '{{ other }}' }",
    ] {
        let inventory = ansible::yaml("hosts", &format!("all: {{ hosts: {{ a: {{ shop: {value} }} }} }}")).unwrap();
        let conversion = json!(ansible::convert(&inventory)).to_string();
        assert!(!conversion.contains("hunter2"), "{conversion}");
    }
}

#[test]
fn malformed_files_are_rejected_with_their_line() {
    for (text, expected) in [
        ("", "x:1: invalid JSON in column 1"),
        (
            "{\n\"a\": 1\n\"b\": 2}",
            "x:2: invalid JSON in column 7: expected comma",
        ),
        (
            "{\n\"a\": \"x,\n\"b\": 2}",
            "x:2: invalid JSON in column 6: missing closing quote",
        ),
        ("[\"a\\udEAD\"]", "invalid escape"),
        ("{\"a\": 1, \"a\": 2}", "duplicate field \"a\""),
        (&"[".repeat(100_000), "at most 64 nested values"),
        ("<kickstart>\n<post>a && b</post></kickstart>", "x:2: invalid XML"),
        ("<kickstart>\n\n<post>", "x:3: invalid XML: missing end tag of `post`"),
        ("<html/>", "x:1: invalid root element"),
        (&"<a>".repeat(100_000), "at most 64 nested elements"),
    ] {
        let files = [SourceFile::new("x", text)];
        let result = if text.starts_with('<') {
            import::stacki::convert(&files, None)
        } else {
            bde::convert(&files)
        };
        let error = result.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
