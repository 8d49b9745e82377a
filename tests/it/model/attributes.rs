//! Tests computed defaults, maps, and templates over several attribute structs.

use crate::model::composition::{assert_rejected, compile, part};
use crate::support::Lab;
use mesos_iac::prelude::*;
use mesos_iac::{InputValue, Inputs, RawValue};
use std::collections::BTreeMap;

#[derive(Attributes)]
#[attributes(prefix = "computed")]
struct Site {
    #[attr(default = "example.org")]
    domain: String,
    #[attr(default_with = |host| Ok(format!("{}.{}", host.name(), host.get(Site::DOMAIN)?)))]
    fqdn: String,
    #[attr(default_with = |host| Ok(format!("https://{}", host.get(Self::FQDN)?)))]
    url: String,
    #[attr(default_with = |host| host.get(Site::EGG))]
    hen: u8,
    #[attr(default_with = |host| host.get(Site::HEN))]
    egg: u8,
}

#[derive(Attributes)]
#[attributes(prefix = "maps")]
struct Mail {
    #[attr(default = [("root", "anna"), ("abuse", "ben")])]
    aliases: BTreeMap<String, String>,
    #[attr(default_with = |host| Ok([(host.get(Site::DOMAIN)?, 25)].into()))]
    ports: BTreeMap<String, u16>,
    passwords: BTreeMap<String, Secret>,
}

/// Returns the value of an attribute on each host, after the given `--set` options.
fn values_of<T: AttributeValue>(key: Key<T>, cluster: ClusterBuilder, set: &[(&str, &str)]) -> Vec<String> {
    let to_input = |(key, value): &(&str, &str)| InputValue {
        key: (*key).to_owned(),
        value: RawValue::Text((*value).to_owned()),
        origin: "--set".to_owned(),
    };
    let (attributes, hosts) = (set.iter().map(to_input).collect(), Vec::new());
    let reader = part("reader", move |cx| {
        cx.add(file("/value").content(format!("{:?}", cx.get(key).unwrap())))
    });
    let cluster = cluster
        .role(reader)
        .build()
        .unwrap()
        .with_inputs(&Inputs { attributes, hosts });
    let hosts = cluster.unwrap().compile().unwrap().hosts;
    hosts
        .iter()
        .map(|host| host.catalog.get::<File>("/value").unwrap().text().unwrap())
        .collect()
}

#[test]
fn computed_default_follows_hosts_and_inputs() {
    let cluster = || {
        let cluster = Cluster::new("lab")
            .hosts(host("a"))
            .hosts(host("b").set(Site::DOMAIN, "b.test"));
        cluster.hosts(host("c").set(Site::FQDN, "www.test"))
    };
    let urls = |set| values_of(Site::URL, cluster(), set).join(" ");
    assert_eq!(
        urls(&[]),
        r#""https://a.example.org" "https://b.b.test" "https://www.test""#
    );
    assert_eq!(
        urls(&[("computed.domain", "x")]),
        r#""https://a.x" "https://b.x" "https://www.test""#
    );
}

#[test]
fn cycle_of_defaults_is_reported_with_its_chain() {
    #[derive(Role, Clone)]
    #[role(name = "hen-reader")]
    #[resource(file("/hen").content(cx.get(Site::HEN)?.to_string()))]
    struct Reader;

    assert_rejected(
        host("one").role(Reader),
        "cycle: computed.hen → computed.egg → computed.hen",
    );
    compile(host("one").role(Reader).set(Site::EGG, 1));
}

#[test]
fn entry_adds_to_a_map_and_set_replaces_it() {
    let cluster = || {
        Cluster::new("lab")
            .set_entry(Mail::ALIASES, "root", "cluster")
            .environment(attributes_of("test").set(Mail::ALIASES, [("a", "environment")]))
            .hosts(host("a"))
            .hosts(host("b").environment("test").set_entry(Mail::ALIASES, "b", "host"))
    };
    let expected = [
        r#"{"abuse": "ben", "root": "cluster"}"#,
        r#"{"a": "environment", "b": "host"}"#,
    ];
    assert_eq!(values_of(Mail::ALIASES, cluster(), &[]), expected);
    let set = [("maps.aliases", r#"{"x": "y"}"#)];
    assert_eq!(values_of(Mail::ALIASES, cluster(), &set), [r#"{"x": "y"}"#; 2]);
    let ports = cluster().set_entry(Mail::PORTS, "submission", "587");
    assert_eq!(
        values_of(Mail::PORTS, ports, &[])[0],
        r#"{"example.org": 25, "submission": 587}"#
    );
}

#[test]
fn invalid_entries_of_maps_are_rejected() {
    let error = |cluster: ClusterBuilder| cluster.hosts(host("a")).build().unwrap_err().to_string();
    assert!(error(Cluster::new("lab").set_entry(Mail::PORTS, "a", "many")).contains("invalid digit"));
    assert!(error(Cluster::new("lab").set(Mail::PORTS, [("a", 1), ("a", 2)])).contains(r#"duplicate key "a""#));
}

#[test]
fn template_reads_several_structs() {
    let config = part("config", |cx| {
        let text = template!(
            source = "{{ url }} {{ aliases.root }}{% for name in passwords %} {{ passwords[name] }}{% endfor %}",
            Site,
            Mail
        );
        cx.add(file("/config").content(text))
    });
    let compiled = compile(
        host("a")
            .role(config)
            .set_entry(Mail::PASSWORDS, "anna", Secret::from_env("ANNA")),
    );
    let config = compiled.hosts[0].catalog.get::<File>("/config").unwrap();
    assert_eq!(config.text().unwrap(), "https://a.example.org anna «env:ANNA»");
    assert_eq!(config.attributes().mode, Some(Mode::SECRET));
}

#[test]
fn explain_shows_the_chain_of_a_computed_default() {
    let lab = Lab::of_cluster("composition");
    for (name, attribute) in [("computed", "site.url"), ("map", "site.headers")] {
        crate::support::assert_snapshot(
            &format!("explain_{name}_attribute"),
            lab.run(&["explain", "web-1", attribute]),
        );
    }
}

#[test]
fn io_error_in_a_role_names_its_line() {
    #[derive(Role, Clone)]
    #[role(name = "file-reader")]
    #[resource(file("/a").content(std::fs::read_to_string("/nonexistent/a")?))]
    struct Reader;

    assert_rejected(
        host("one").role(Reader),
        "role file-reader: I/O error at tests/it/model/attributes.rs:",
    );
}

#[test]
fn builders_accept_every_form_of_text() {
    static DIRECTORY: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| "/opt".to_owned());
    let forms = part("forms", |cx| {
        let (user, guard) = (std::rc::Rc::new("root".to_owned()), std::borrow::Cow::from("/opt/a"));
        cx.add(command(["a"]).directory(&DIRECTORY).user(&user).creates(guard));
        cx.add(command(vec!["b".to_owned()]).creates(format!("/opt/{}", cx.name())));
        cx.add(certificate("/a.crt").key(String::from("/a.key")).names(["a"]));
    });
    assert_eq!(
        compile(host(String::from("one")).role(forms)).hosts[0]
            .catalog
            .entries
            .len(),
        3
    );
}

#[derive(Attributes)]
#[attributes(prefix = "optional")]
struct Limits {
    soft: Option<u16>,
    #[attr(default = Some(9))]
    hard: Option<u16>,
}

#[test]
fn unset_option_is_none() {
    let cluster = || Cluster::new("x").hosts(host("a"));
    assert_eq!(values_of(Limits::SOFT, cluster(), &[]), ["None"]);
    assert_eq!(
        values_of(Limits::SOFT, cluster(), &[("optional.soft", "3")]),
        ["Some(3)"]
    );
    assert_eq!(values_of(Limits::HARD, cluster(), &[]), ["Some(9)"]);
    let reader = part("reader", |cx| {
        assert_eq!(cx.attributes::<Limits>().unwrap().soft, None);
        cx.add(file("/out").content(template!(source = "{{ soft is defined }}", Limits, dialect = "ansible")))
    });
    let snapshot = crate::support::snapshot_of(&cluster().role(reader).build().unwrap());
    assert!(snapshot.contains("| False"), "{snapshot}");
}
