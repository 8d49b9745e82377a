//! Tests lists and maps to which several roles add, and roles that mix attributes with `impl Declares`.

use super::{assert_rejected, cluster, compile, part};
use mesos_iac::prelude::*;
use proptest::prelude::{Just, Strategy as _, prop_assert_eq, proptest};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Attributes)]
#[attributes(prefix = "entries")]
struct Settings {
    #[attr(default = [("memory", "128"), ("port", "1")])]
    options: BTreeMap<String, String>,
    #[attr(default = ["first"])]
    rules: Vec<String>,
    #[attr(default = false)]
    tls: bool,
    certificate: String,
    #[attr(default = None)]
    read_port: Option<u16>,
}

const CONFIG: &str = "/etc/server.yml";

#[derive(Role, Clone)]
#[role(name = "entries-server")]
#[resource(file("/options").content(template!(source = "{{ options|tojson }} {{ rules|join(',') }}", Settings)))]
#[resource(file("/tls").content(template!(source = "{% if tls %}{{ certificate }}{% endif %}", Settings)))]
struct Server;

impl Declares for Server {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let data = (
            cx.get(Settings::OPTIONS)?,
            cx.get(Settings::RULES)?,
            Secret::from_env("PASSWORD"),
        );
        let config = cx.add(file(CONFIG).yaml(BTreeMap::from([("data", data)])));
        cx.add(service("server").running().restart_on(config));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "entries-company")]
#[include(Server)]
#[defaults(Settings::OPTIONS += ("ssl", "on"), Settings::OPTIONS += ("memory", "256"))]
#[defaults(Settings::RULES += "z-company", Settings::READ_PORT = 5001)]
struct Company;

#[derive(Role, Clone)]
#[role(name = "entries-a-team")]
#[include(Company)]
#[defaults(Settings::OPTIONS += ("memory", "512"), Settings::RULES += "team", Settings::RULES += "shared")]
struct Team;

impl Declares for Team {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.edit(yaml_setting(CONFIG, "level").value("low"), "less noise");
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "entries-audit")]
#[include(Server)]
#[defaults(Settings::OPTIONS += (self.0, self.1), Settings::RULES += "shared", Settings::RULES += "audit")]
struct Audit(&'static str, &'static str);

/// Gives the whole map a default, which it builds on the attribute's own.
#[derive(Role, Clone)]
#[role(name = "entries-copy", instance = 0)]
struct Copying(&'static str, Option<&'static str>);

impl Declares for Copying {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Server);
        self.1.into_iter().for_each(|inner| cx.include(Self(inner, None)));
        let mut options = Settings::OPTIONS.default_value().unwrap();
        options.insert(self.0.to_owned(), "new".to_owned());
        cx.set_default(Settings::OPTIONS, options);
        Ok(())
    }
}

fn options_of(host: Hosts) -> String {
    let text = compile(host).hosts[0]
        .catalog
        .get::<File>("/options")
        .unwrap()
        .text()
        .unwrap();
    text.replace(['"', ' '], "")
}

#[test]
fn entries_of_all_roles_are_kept() {
    assert_eq!(
        options_of(host("a").role(Team).role(Audit("log", "all"))),
        "{log:all,memory:512,port:1,ssl:on}first,shared,audit,z-company,team"
    );
    let with_own = host("a").role(Company).set_entry(Settings::OPTIONS, "ssl", "off");
    assert_eq!(options_of(with_own), "{memory:256,port:1,ssl:off}first,z-company");
    assert_eq!(
        options_of(host("a").role(Team).set(Settings::RULES, ["only"])),
        "{memory:512,port:1,ssl:on}only"
    );
}

#[test]
fn whole_maps_merge_by_key() {
    let merged = "{a:new,b:new,memory:128,port:1}first";
    assert_eq!(options_of(host("a").role(Copying("a", Some("b")))), merged);
    assert_eq!(
        options_of(host("a").role(Copying("a", None)).role(Copying("b", None))),
        merged
    );
    assert_rejected(host("a").role(Copying("a", Some("memory"))), "`KEY += (NAME, VALUE)`");
}

#[test]
fn disagreement_about_an_entry_is_an_error() {
    let rivals = || host("a").role(Company).role(Audit("ssl", "off"));
    assert_rejected(
        rivals(),
        r#"{"ssl":"off"} from role entries-audit, and {"ssl":"on"} from role entries-company"#,
    );
    assert_rejected(rivals().set_entry(Settings::OPTIONS, "other", "1"), "two defaults");
    assert!(options_of(rivals().set_entry(Settings::OPTIONS, "ssl", "try")).contains("ssl:try"));
    compile(host("a").role(Company).role(Audit("ssl", "on")));
}

#[test]
fn template_needs_only_the_attributes_that_it_reads() {
    compile(host("a").role(Server));
    assert_rejected(host("a").role(Server).set(Settings::TLS, true), "`entries.certificate`");
}

#[test]
fn observations_in_another_order_stay_apart() {
    let first = part("first", |cx| {
        let server = cx.add(service("server").running());
        let leads = cx.observe(success_of(["leads"]).after(server)).unwrap();
        cx.when_observed(&leads, |cx| cx.add(file("/a").content("")))
    });
    let second = part("second", |cx| {
        cx.observe(success_of(["leads"]).after(role::<super::Part>().instance("first")))
    });

    let compiled = compile(host("a").role(first).role(second));
    let values = compiled.hosts[0]
        .catalog
        .resources()
        .filter(|it| it.id.kind.as_str() == "core.value");
    assert_eq!(values.count(), 2);
}

#[test]
fn condition_on_a_misnamed_system_is_reported() {
    for (id, count) in [("redhat", 1), ("Rocky", 1), ("rocky9", 1), ("rocky", 0), ("ubuntu", 0)] {
        let role = part("os", move |cx| cx.add_when(Condition::os(id), package("a")));
        let cluster = cluster(host("a").os(Os::rocky("9")).role(role));
        let warnings = mesos_iac::lint::check(&cluster, &cluster.compile().unwrap())
            .warnings()
            .to_string();
        assert_eq!(warnings.matches("never holds").count(), count, "{id}: {warnings}");
    }
}

/// Returns each resource with its state, its dependencies and its triggers.
fn resources_in_order(order: &[u8]) -> BTreeSet<String> {
    let host = order.iter().fold(host("a"), |host, role| match role {
        0 => host.role(Server),
        1 => host.role(Company),
        2 => host.role(Team),
        3 => host.role(Audit("log", "all")),
        4 => host.role(part("extra", |cx| {
            let extra = cx.add(file("/etc/server.extra").content(""));
            cx.add(service("server").enabled().restart_on(extra))
        })),
        _ => host.role(part("edit", |cx| cx.add(yaml_setting(CONFIG, "data").value(1)))),
    });
    let compiled = compile(host);
    compiled.hosts[0]
        .catalog
        .resources()
        .map(|entry| serde_json::to_string(entry).unwrap())
        .collect()
}

proptest! {
    #[test]
    fn order_of_roles_and_wrappers_changes_nothing(
        order in proptest::sample::subsequence(vec![1, 2, 3, 4, 5], 0..=5)
            .prop_flat_map(|some| Just([some, vec![0]].concat()).prop_shuffle()),
    ) {
        let mut sorted = order.clone();
        sorted.sort_unstable();
        prop_assert_eq!(resources_in_order(&order), resources_in_order(&sorted));
    }
}
