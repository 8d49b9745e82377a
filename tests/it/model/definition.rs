//! Tests cluster definitions: attribute scopes and their precedence, host patterns, conditions, and errors that are
//! detected without contacting a host.

use mesos_iac::prelude::*;
use mesos_iac::{InputValue, Inputs, RawValue};

#[derive(Attributes)]
#[attributes(prefix = "definition")]
struct Site {
    /// Rack of the host.
    #[attr(default = "none")]
    rack: String,
    /// Example of a numeric attribute.
    #[attr(default = 1)]
    level: u16,
    /// Address of the
    /// gateway. It has no default.
    ///
    /// This paragraph must not appear in error hints, which quote only the first sentence of an attribute's
    /// description.
    gateway: std::net::IpAddr,
    /// Example of a Boolean attribute.
    #[attr(default = false)]
    on: bool,
}

#[derive(Role, Clone)]
#[role(name = "reads-gateway", attributes = Site)]
#[resource(file("/etc/gateway").content(template!(source = "{{ gateway }}\n", Site)))]
struct ReadsGateway;

fn error_text(result: Result<Cluster>) -> String {
    match result {
        Ok(cluster) => cluster
            .compile()
            .expect_err("the cluster compiles without errors")
            .to_string(),
        Err(error) => error.to_string(),
    }
}

fn assert_error(result: Result<Cluster>, parts: &[&str]) {
    let text = error_text(result);
    for part in parts {
        assert!(text.contains(part), "missing `{part}` in:\n{text}");
    }
}

#[test]
fn cluster_without_hosts_is_an_error() {
    assert_error(
        Cluster::new("x").build(),
        &["[empty-cluster]", "cluster `x` has no hosts", "hint: add hosts"],
    );
}

#[test]
fn pattern_that_matches_no_host_is_an_error() {
    let line = line!() + 3;
    let result = Cluster::new("x")
        .hosts(hosts("a[0-3]"))
        .hosts_matching("b[0-3]", |host| host)
        .build();
    assert_error(
        result,
        &[
            "[no-host-matches] `b[0-3]` matches no host",
            &format!("definition.rs:{line}"),
            "declared hosts: a0, a1, a2, a3",
        ],
    );
}

#[test]
fn pattern_as_host_name_is_rejected_with_hint() {
    assert_error(
        Cluster::new("x").hosts(host("lb-[1-2]")).build(),
        &[
            "invalid host name",
            "declared at",
            "hint: use `hosts(\"lb-[1-2]\")` to declare the hosts of a pattern",
        ],
    );
}

#[test]
fn invalid_pattern_is_an_error() {
    assert_error(
        Cluster::new("x").hosts(hosts("a[3-0]")).build(),
        &["is reversed", "declared at"],
    );
    assert_error(
        Cluster::new("x")
            .hosts(host("a"))
            .hosts_matching("a[", |host| host)
            .build(),
        &["missing `]`"],
    );
    assert_error(
        Cluster::new("x")
            .hosts(host("a"))
            .hosts_matching(fnmatch("a["), |host| host)
            .build(),
        &["missing `]`"],
    );
}

#[test]
fn fnmatch_pattern_selects_hosts_like_stacki() {
    let cluster = Cluster::new("x")
        .hosts(hosts("a[0-12]"))
        .hosts_matching(fnmatch("a[1-12]"), |host| host.set(Site::LEVEL, 2))
        .build()
        .unwrap();
    let set = cluster
        .hosts()
        .iter()
        .enumerate()
        .filter(|(index, _)| !cluster.assignments(*index, "definition.level").is_empty());
    let names: Vec<String> = set.map(|(_, host)| host.name().to_string()).collect();
    assert_eq!(names, ["a1", "a2"]);
}

#[test]
fn value_of_wrong_type_is_an_error() {
    let line = line!() + 3;
    let result = Cluster::new("x")
        .hosts(host("a"))
        .set(Site::GATEWAY, "10.0.0.256")
        .build();
    assert_error(
        result,
        &[
            "[wrong-type]",
            "invalid value for attribute `definition.gateway` of type IpAddr",
            &format!("definition.rs:{line}"),
        ],
    );
}

#[test]
fn error_for_unset_attribute_shows_scopes() {
    let result = Cluster::new("x").hosts(hosts("a[0-1]").role(ReadsGateway)).build();
    assert_error(
        result,
        &[
            "[unset-attribute] a0: ",
            "missing value for attribute `definition.gateway`",
            "not set in the scopes global, appliance, os, environment, host",
            "used at tests/it/model/definition.rs:",
            "declared at tests/it/model/definition.rs:",
            "--set definition.gateway=VALUE",
        ],
    );
}

#[test]
fn attribute_with_two_types_is_an_error() {
    const NUMBER_KEY: Key<u16> = Key::new("two-types");
    const STRING_KEY: Key<String> = Key::new("two-types");
    let result = Cluster::new("x")
        .hosts(host("a"))
        .set(NUMBER_KEY, 1_u16)
        .set(STRING_KEY, "1")
        .build();
    assert_error(
        result,
        &[
            "[conflicting-types]",
            "`two-types` has two types: u16 and String",
            "declared again at",
        ],
    );
}

#[test]
fn duplicate_hosts_and_appliances_are_errors() {
    assert_error(
        Cluster::new("x").hosts(host("a")).hosts(host("a")).build(),
        &["[duplicate-name] a: duplicate host", "declared again at"],
    );
    let twice = Cluster::new("x")
        .hosts(host("a"))
        .appliance(appliance("b"))
        .appliance(appliance("b"))
        .build();
    assert_error(twice, &["duplicate appliance `b`"]);
}

#[test]
fn unknown_appliance_suggests_similar_name() {
    let result = Cluster::new("x")
        .appliance(appliance("backend"))
        .hosts(host("a").appliance("bakend"))
        .build();
    assert_error(
        result,
        &[
            "[unknown-name] a: unknown appliance `bakend`",
            "did you mean `backend`?",
        ],
    );
}

#[test]
fn address_count_must_equal_host_count() {
    assert_error(
        Cluster::new("x").hosts(hosts("a[0-1]").addrs(["10.0.0.1"])).build(),
        &["expected 2 addresses, one for each host, but got 1"],
    );
}

#[test]
fn invalid_addresses_are_errors() {
    for address in ["300.1.2.3", "10.0.0.1:22", "", "1.2.3", "a b", "::x"] {
        let result = Cluster::new("x").hosts(host("a").addr(address)).build();
        assert_error(result, &["[invalid-value] a: ", "invalid address"]);
    }
    for address in ["10.0.0.1", "2001:db8::1", "fe80::1%eth0", "zk1.example.org"] {
        assert!(
            Cluster::new("x").hosts(host("a").addr(address)).build().is_ok(),
            "{address}"
        );
    }
}

#[test]
fn invalid_connection_settings_are_errors() {
    let two = || hosts("a[0-1]");
    // Keep each call on the same line as its `line!()`, which gives the expected error location.
    let user = |text: &str| (line!(), two().user(text));
    let connect = |text: &str| (line!(), two().connect(text));
    let port = || (line!(), two().port(0));
    let host_key = || (line!(), two().host_key("SHA256:x"));
    let each = || (line!(), two().each(|_, host| host.user("")));
    for ((line, hosts), message) in [
        (user("-oProxy"), "invalid login \"-oProxy\": it starts with '-'"),
        (user("a b"), "invalid login \"a b\": it contains white space"),
        (connect("10.0.0.1:22"), "invalid address \"10.0.0.1:22\""),
        (connect("fe80::1%$(x)"), "invalid address \"fe80::1%$(x)\""),
        (port(), "invalid port 0"),
        (host_key(), "invalid host key fingerprint \"SHA256:x\""),
        (each(), "invalid login \"\": it is empty"),
    ] {
        let location = format!("set at tests/it/model/definition.rs:{line}");
        assert_error(
            Cluster::new("x").hosts(hosts).build(),
            &["[invalid-value] a0: ", "[invalid-value] a1: ", message, &location],
        );
    }
    let pin = "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU";
    let right = host("a")
        .user("deploy@EXAMPLE")
        .connect("fe80::1%eth0")
        .port(2222)
        .host_key(pin);
    let cluster = Cluster::new("x").hosts(right).build().unwrap();
    assert_eq!(cluster.hosts()[0].pinned_keys()[0].to_string(), pin);
}

#[test]
fn invalid_cluster_name_is_an_error() {
    let line = line!() + 1;
    let result = Cluster::new("").hosts(host("a")).build();
    assert_error(
        result,
        &[
            "[invalid-value] invalid cluster name \"\"",
            &format!("defined at tests/it/model/definition.rs:{line}"),
        ],
    );
}

#[test]
fn precedence_setting_decides_which_scope_wins() {
    let build = |precedence| {
        Cluster::new("x")
            .precedence(precedence)
            .set(Site::RACK, "global")
            .appliance(appliance("backend").set(Site::RACK, "appliance"))
            .os(attributes_of("debian").set(Site::RACK, "os"))
            .environment(attributes_of("prod").set(Site::RACK, "environment"))
            .hosts(hosts("a[0-4]").os(Os::debian("12")))
            .hosts_matching("a[1-4]", |host| host.appliance("backend"))
            .hosts_matching("a[3-4]", |host| host.environment("prod"))
            .hosts_matching("a4", |host| host.set(Site::RACK, "host"))
            .build()
            .unwrap()
    };
    let racks = |cluster: &Cluster| -> Vec<String> {
        (0..5)
            .map(|host| {
                cluster
                    .assignments(host, "definition.rack")
                    .last()
                    .unwrap()
                    .1
                    .value
                    .to_string()
            })
            .collect()
    };
    assert_eq!(
        racks(&build(Precedence::Stacki5_4)),
        ["os", "os", "os", "environment", "host"]
    );
    assert_eq!(
        racks(&build(Precedence::Stacki1_0)),
        ["os", "appliance", "appliance", "environment", "host"]
    );
    assert_eq!(
        racks(&build(Precedence::StackiWiki)),
        ["os", "appliance", "appliance", "appliance", "host"]
    );
}

#[test]
fn inputs_override_all_scopes() {
    let inputs = Inputs {
        attributes: vec![InputValue {
            key: "definition.rack".into(),
            value: RawValue::Text("input".into()),
            origin: "--set".into(),
        }],
        hosts: Vec::new(),
    };
    let cluster = Cluster::new("x")
        .hosts(host("a"))
        .hosts_matching("a", |host| host.set(Site::RACK, "host"))
        .build()
        .unwrap();
    let cluster = cluster.with_inputs(&inputs).unwrap();
    let values: Vec<String> = cluster
        .assignments(0, "definition.rack")
        .iter()
        .map(|(_, a)| a.value.to_string())
        .collect();
    assert_eq!(values, ["host", "input"]);
}

/// A type error has a hint that quotes the attribute's description. The hint must be a single line, even if the
/// description has several lines.
#[test]
fn type_error_explains_which_values_are_valid() {
    let hint = |key: &str, value: RawValue| {
        let inputs = Inputs {
            attributes: vec![InputValue {
                key: key.into(),
                value,
                origin: "--set".into(),
            }],
            hosts: Vec::new(),
        };
        let cluster = Cluster::new("x").hosts(host("a")).build().unwrap();
        let error = cluster.with_inputs(&inputs).unwrap_err().to_string();
        error.lines().last().unwrap().trim().to_owned()
    };
    assert_eq!(
        hint("definition.gateway", RawValue::Text("here".into())),
        "hint: description of the attribute: Address of the gateway."
    );
    assert_eq!(
        hint("definition.rack", RawValue::Data(vec![5].into())),
        "hint: use a value like the default, `\"none\"`"
    );
    assert_eq!(
        hint("definition.rack", RawValue::Data(5.into())),
        "hint: write the value in quotes"
    );
}

#[test]
fn conditions_are_evaluated_for_each_host() {
    #[derive(Role, Clone)]
    #[role(name = "conditions", attributes = Site)]
    #[resource(file("/on"), when = on)]
    #[resource(file("/off"), when = !on)]
    #[resource(file("/both"), when = on && level == 2)]
    #[resource(file("/either"), when = on || level == 2)]
    struct ConditionalFilesRole;

    let cluster = Cluster::new("x")
        .role(ConditionalFilesRole)
        .hosts(hosts("a[0-2]"))
        .hosts_matching("a[1-2]", |host| host.set(Site::ON, true))
        .hosts_matching("a2", |host| host.set(Site::LEVEL, 2))
        .build()
        .unwrap();
    let compiled = cluster.compile().unwrap();
    let files = |host: &str| -> Vec<String> {
        compiled
            .host(host)
            .unwrap()
            .catalog
            .all::<File>()
            .map(|(path, _)| path.to_owned())
            .collect()
    };
    assert_eq!(files("a0"), ["/off"]);
    assert_eq!(files("a1"), ["/on", "/either"]);
    assert_eq!(files("a2"), ["/on", "/both", "/either"]);
    let left_out = &compiled.host("a0").unwrap().provenance.left_out;
    assert_eq!(left_out.len(), 3);
    assert_eq!(left_out[0].resource.as_ref().unwrap().to_string(), "file[/on]");
    assert_eq!(left_out[0].condition, "definition.on");
}

#[test]
fn condition_on_undeclared_fact_is_an_error() {
    #[derive(Role, Clone)]
    #[role(name = "os-condition")]
    struct OsConditionRole;
    impl Declares for OsConditionRole {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.when(Condition::os("debian"), |cx| cx.add(package("a")));
            Ok(())
        }
    }
    let build = |hosts: Hosts| Cluster::new("x").role(OsConditionRole).hosts(hosts).build();
    assert_error(build(host("a")), &["the host declares no operating system"]);
    let compiled = build(host("a").os(Os::ubuntu("24.04"))).unwrap().compile().unwrap();
    assert!(compiled.hosts[0].catalog.entries.is_empty());
}

#[test]
fn oversized_content_is_an_error() {
    const MAX_CONTENT_BYTES: usize = 64 * 1024 * 1024;

    #[derive(Role, Clone)]
    #[role(name = "too-long")]
    #[resource(file("/etc/text").content("x".repeat(MAX_CONTENT_BYTES + 1)))]
    #[resource(file("/etc/bytes").content(vec![0xff_u8; MAX_CONTENT_BYTES + 1].as_slice()))]
    #[resource(file("/etc/fits").content("x".repeat(MAX_CONTENT_BYTES)))]
    #[resource(symlink("/etc/long", "x".repeat(4096)))]
    #[resource(symlink("/etc/longest", "x".repeat(4095)))]
    struct OversizedContentRole;

    let text = error_text(Cluster::new("x").role(OversizedContentRole).hosts(host("a")).build());
    assert_eq!(text.matches("declared at").count(), 3, "{text}");
    for part in [
        "file[/etc/text]: role too-long: invalid content of /etc/text: 67108865 bytes exceed the limit of 67108864 bytes (64 MiB)",
        "file[/etc/bytes]: role too-long: invalid content of /etc/bytes: 67108865 bytes exceed",
        "symlink[/etc/long]: role too-long: invalid target of symbolic link /etc/long: it has 4096 bytes, but Linux allows at most 4095",
    ] {
        assert!(text.contains(part), "missing `{part}` in:\n{text}");
    }
}

#[test]
fn invalid_resource_values_are_errors() {
    #[derive(Role, Clone)]
    #[role(name = "bad-values")]
    #[resource(file("etc/relative").content("x"))]
    #[resource(file("/etc/mode").mode(0o77777))]
    #[resource(file("/etc/owner").owner("root:root"))]
    #[resource(package("--allow-unauthenticated"))]
    #[resource(service("-x"))]
    #[resource(user("a:b"))]
    #[resource(command(["-c"]).creates("/x"))]
    #[resource(symlink("/etc/link", ""))]
    #[resource(directory("/a/../b"))]
    struct InvalidValuesRole;

    let text = error_text(Cluster::new("x").role(InvalidValuesRole).hosts(host("a")).build());
    assert_eq!(text.matches("declared at").count(), 9, "{text}");
    // Eight of the nine errors have the code `invalid-value`. The error about the empty target of `/etc/link` has the
    // code `failed-declaration`.
    assert_eq!(text.matches("[invalid-value]").count(), 8, "{text}");
    for part in [
        "expected an absolute path",
        "invalid file mode",
        "root:root",
        "invalid package name",
        "invalid unit name",
        "invalid program",
        "invalid target \"\" of symbolic link /etc/link",
        "`..` is not allowed",
    ] {
        assert!(text.contains(part), "missing `{part}` in:\n{text}");
    }
}
