//! The conversion of variables to attributes, with `variable_files` and with `attributes`.

use super::{Project, assert_contains, probed};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Site {
    enabled: bool,
    port: Option<u16>,
    version: Option<String>,
    mode: Option<Mode>,
    password: Option<Secret>,
}

impl AttributeValue for Site {}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct AnyJson(serde_json::Value);

impl AttributeValue for AnyJson {}

#[derive(Attributes)]
struct Typed {
    typed_sites: BTreeMap<String, Site>,
    typed_free: FreeValue,
    typed_json: AnyJson,
}

type Run = fn(&HostView<'_>) -> Result<Content>;

fn shop(host: &HostView<'_>) -> Result<Content> {
    let site = &host.get(Typed::TYPED_SITES)?["shop"];
    Ok(Content::text(
        serde_json::json!([site.enabled, site.port, site.version, site.mode]).to_string(),
    ))
}

/// Returns the cluster with each of the two ways to import variables.
fn both(project: &Project, run: Run) -> [Result<Cluster>; 2] {
    let inventory = project.inventory();
    let cluster = || probed(&inventory, run).build().unwrap();
    [
        inventory.variable_files().apply_to(cluster()),
        inventory.attributes().apply_to(cluster()),
    ]
}

fn results(variables: &str, run: Run) -> [String; 2] {
    let project = Project::with_variables(variables);
    both(&project, run).map(|cluster| match cluster {
        Ok(cluster) => project.results(&cluster),
        Err(error) => project.without_directory(&error.to_string()),
    })
}

#[test]
fn each_field_reads_its_own_value() {
    let variables = "typed_sites: {shop: {enabled: 'yes', port: '80', version: 8.2, mode: 0640}}";
    assert_eq!(results(variables, shop), [r#"[true,80,"8.2","0640"]"#; 2]);
    let computed = Project::with_variables(
        "n: 40\ntyped_sites: {shop: {enabled: '{{ n > 1 }}', port: '{{ n * 2 }}', other: '{{ 1 / 0 }}'}}",
    );
    assert_eq!(computed.run(shop), "[true,80,null,null]");
}

#[test]
fn invalid_value_is_named_with_its_key_and_line() {
    for (entry, key) in [("enabled: maybe", "enabled"), ("port: 70000", "port")] {
        for errors in results(&format!("typed_sites:\n  shop:\n    version: a\n    {entry}"), shop) {
            assert_contains(&errors, &[&format!("`typed_sites.shop.{key}`"), "group_vars/all.yml:4"]);
        }
    }
}

#[test]
fn decimal_mode_is_an_error() {
    let errors = Project::with_variables("typed_sites: {shop: {enabled: true, mode: 644}}").run(shop);
    assert_contains(&errors, &["`typed_sites.shop.mode`: ambiguous file mode"]);
}

#[test]
fn flattened_struct_takes_numbers_for_booleans() {
    #[derive(Deserialize)]
    struct Flat {
        #[serde(flatten)]
        site: Site,
    }
    let parse = |text: &str| {
        serde_json::from_str::<FreeValue>(text)
            .unwrap()
            .parse::<Flat>()
            .unwrap()
            .site
    };
    assert!(parse(r#"{"enabled": 1}"#).enabled);
    assert_eq!(parse(r#"{"enabled": "yes", "port": 8080.0}"#).port, Some(8080));
}

#[test]
fn encrypted_value_in_a_text_field_is_named() {
    let variables = "typed_sites:\n  shop:\n    enabled: true\n    password: !vault a\n    version: !vault b";
    for errors in results(variables, shop) {
        assert_contains(
            &errors,
            &["`typed_sites.shop.version`", "found a secret", "group_vars/all.yml:5"],
        );
    }
}

#[test]
fn key_without_a_field_is_a_warning() {
    let project = Project::with_variables("typed_sites:\n  shop:\n    enabled: true\n    cache:\n      duration: 5m");
    for cluster in both(&project, shop) {
        assert_contains(
            &project.warnings(&cluster.unwrap()),
            &["no field takes the key `typed_sites.shop.cache`", "all.yml:4"],
        );
    }
    let also_untyped =
        |host: &HostView<'_>| Ok(shop(host)?.and(template!(source = "{{ typed_sites }}", ..).render(host)?));
    assert_eq!(project.warnings(&project.cluster(also_untyped, |files| files)), "");
}

#[test]
fn free_values_keep_booleans_numbers_and_null() {
    let value = "{tls: false, n: 8, text: '8', client: {proxy: null}}";
    let free = results(&format!("typed_free: {value}"), |host| {
        template!(source = "{{ typed_free | to_json }}", Typed, dialect = "ansible").render(host)
    });
    assert_eq!(
        free,
        [r#"{"tls": false, "n": 8, "text": "8", "client": {"proxy": null}}"#; 2]
    );
    let json = results(&format!("typed_json: {value}"), |host| {
        template!(source = "{{ typed_json | to_json }}", Typed, dialect = "ansible").render(host)
    });
    assert_eq!(
        json,
        [r#"{"client": {"proxy": null}, "n": 8, "text": "8", "tls": false}"#; 2]
    );
}
