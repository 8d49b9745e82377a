//! Tests that a custom kind has the means of a built-in one: a derived builder, amendments, the reference and hooks.

use mesos_iac::hooks::Compilation;
use mesos_iac::kinds::support::{read_text, set_line};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;
use mesos_iac::{CompiledHost, Family};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Ensures that a quota exists.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "test.quota", key = user, keep = "a quota protects other users")]
#[builder(quota, check = reject_zero)]
struct Quota {
    #[param(argument, named_on, map = |user: String| user.to_lowercase())]
    user: String,
    /// Sets the file.
    #[param(default = "/etc/quotas")]
    file: AbsPath,
    /// Sets the limit.
    #[param(method = limit(megabytes), default = 10)]
    megabytes: u32,
    mode: Option<Mode>,
    strict: bool,
    ports: Vec<u16>,
    paths: Vec<AbsPath>,
    #[param(each = tag)]
    tags: Vec<String>,
    #[param(each = option)]
    options: BTreeMap<String, u8>,
    #[param(absent)]
    present: bool,
}

impl Quota {
    fn reject_zero(&self) -> Result<()> {
        match self.megabytes {
            0 => Err(Error::message("invalid limit 0")),
            _ => Ok(()),
        }
    }
}

impl Converge for Quota {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let text = read_text(system, &self.file)?;
        Ok(Diff::of("line", text.as_deref().map(str::trim), &self.user).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        set_line(system, self.file.as_str(), &|_| true, Some(&self.user))
    }

    fn effects(&self) -> Effects {
        Effects::editing(&self.file, &self.user)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for Quota {
    fn shared_path(&self) -> Option<&AbsPath> {
        Some(&self.file)
    }

    fn conflict_with(&self, _: &dyn Resource) -> Option<(String, String)> {
        self.strict
            .then(|| ("needs its own file".to_owned(), "choose another file".to_owned()))
    }
}

/// Lets a role hold a builder.
impl PartialEq for QuotaBuilder {
    fn eq(&self, other: &Self) -> bool {
        format!("{self:?}") == format!("{other:?}")
    }
}

#[derive(Role, Clone)]
#[role(name = "quotas")]
#[resource(self.0.clone())]
#[resource(file("/etc/shared"))]
struct Quotas(QuotaBuilder);

fn compile(host: Hosts) -> Result<CompiledHost, String> {
    let cluster = Cluster::new("lab")
        .hosts(host)
        .build()
        .map_err(|error| error.to_string())?;
    Ok(cluster.compile().map_err(|error| error.to_string())?.hosts.remove(0))
}

fn fields(host: &CompiledHost) -> Value {
    let entry = host
        .catalog
        .entries
        .iter()
        .find(|entry| entry.id.kind.as_str() == "test.quota");
    serde_json::to_value(&entry.unwrap().resource).unwrap()["test.quota"].take()
}

#[test]
fn setters_follow_the_types_of_the_fields() {
    let builder = quota("Anna")
        .file("/srv//q")
        .limit(5)
        .mode(0o640)
        .strict()
        .ports([1, 2]);
    let builder = builder.paths(["/a/"]).tag("a").tag("b").option("x", 1).absent();
    assert_eq!(
        fields(&compile(host("a").role(Quotas(builder))).unwrap()),
        json!({
            "user": "anna", "file": "/srv/q", "megabytes": 5, "mode": Mode::new(0o640).unwrap(), "strict": true,
            "ports": [1, 2], "paths": ["/a"], "tags": ["a", "b"], "options": {"x": 1}, "present": false,
        })
    );
}

#[test]
fn derived_builder_can_be_amended_and_renamed() {
    let role = Quotas(quota("anna").named_on(Family::Debian, "ben"));
    let amended = host("a").os(Os::debian("12")).role(role);
    let fields = fields(&compile(amended.amend(quota("anna"), |it| it.limit(7), "more space")).unwrap());
    assert_eq!((&fields["user"], &fields["megabytes"]), (&json!("ben"), &json!(7)));
}

#[test]
fn invalid_options_and_conflicts_fail_the_compilation() {
    for (builder, expected) in [
        (quota("anna").file("relative"), "relative"),
        (quota("anna").paths(["/a", "relative"]), "relative"),
        (quota("anna").limit(0), "invalid limit 0"),
        (quota("anna").file("/etc/shared").strict(), "needs its own file"),
    ] {
        let error = compile(host("a").role(Quotas(builder))).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn pruning_gives_the_reason_of_the_kind() {
    let cluster = |host: Hosts| Cluster::new("lab").hosts(host).build().unwrap();
    let mut fake = FakeCluster::new(&cluster(host("a").role(Quotas(quota("anna"))))).unwrap();
    fake.apply();
    assert_eq!(fake.host("a").system().text("/etc/quotas").unwrap(), "anna\n");
    let run = fake.redefine(&cluster(host("a"))).unwrap().prune().apply();
    assert!(format!("{:?}", run.events()).contains("a quota protects other users"));
}

#[test]
fn custom_kind_is_in_the_reference() {
    let mut parts = mesos_iac::__private::inventory::iter::<mesos_iac::model::registry::BuilderReference>();
    let part = parts.find(|part| part.function == "quota").unwrap();
    assert_eq!(part.doc, "Ensures that a quota exists.");
    assert!(part.methods.contains(&(".limit(megabytes)", "Sets the limit.")));
}
