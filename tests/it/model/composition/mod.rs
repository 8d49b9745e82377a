//! Tests how roles compose: instances, merges, edits, amendments, and waits for packages.

mod amendments;
mod data_files;
mod edits;
mod entries;
mod instances;
mod merge_properties;
mod merges;
mod order;

use crate::compile::catalogs::Recipe;
use mesos_iac::prelude::*;
use mesos_iac::{Compiled, ResourceId};
use serde::{Deserialize, Serialize};

const MAIN: &str = "/etc/postfix/main.cf";

/// A role whose resources a closure declares, so that a test can write a role in one line.
#[derive(Role, Clone)]
#[role(name = "part", instance = name)]
pub(crate) struct Part {
    name: &'static str,
    recipe: Recipe,
}

impl Declares for Part {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.recipe.0)(cx);
        Ok(())
    }
}

pub(crate) fn part<T>(name: &'static str, body: impl Fn(&mut Cx<'_>) -> T + Send + Sync + 'static) -> Part {
    let recipe = Recipe::new(move |cx| drop(body(cx)));
    Part { name, recipe }
}

/// Stands for the role of another crate.
#[derive(Role, Clone)]
#[role(name = "composed-mail")]
#[resource(package("postfix"))]
#[resource(package("htop"))]
#[resource(main = file(MAIN).content("biff = yes\nrelayhost =\n"))]
#[resource(map = command(["postmap", "x"]).refresh_only().rerun_on(main))]
#[resource(service("postfix").enabled().running().restart_on((main, map)))]
#[resource(cron_job("queue").schedule("@daily").command("/bin/true"))]
#[resource(Quota { name: "mail".into(), limit: None })]
struct Mail;

#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "composition.quota", key = name)]
struct Quota {
    name: String,
    limit: Option<u32>,
}

impl Converge for Quota {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

fn quota(limit: Option<u32>) -> Quota {
    Quota {
        name: "mail".into(),
        limit,
    }
}

fn mail() -> Hosts {
    host("one").role(Mail)
}

pub(crate) fn cluster(hosts: Hosts) -> Cluster {
    Cluster::new("composition").hosts(hosts).build().unwrap()
}

#[track_caller]
pub(crate) fn compile(hosts: Hosts) -> Compiled {
    cluster(hosts).compile().unwrap_or_else(|problems| panic!("{problems}"))
}

#[track_caller]
pub(crate) fn assert_rejected(hosts: Hosts, expected: &str) {
    let problems = cluster(hosts).compile().expect_err("the definition compiles");
    assert_eq!(problems.len(), 1, "{problems}");
    assert!(problems.to_string().contains(expected), "{problems}");
}

fn text_of(compiled: &Compiled, host: usize) -> String {
    compiled.hosts[host].catalog.get::<File>(MAIN).unwrap().text().unwrap()
}

fn triggers(compiled: &Compiled, service: &str) -> Vec<String> {
    let id = ResourceId::new("core.service", service).unwrap();
    let entry = compiled.hosts[0].catalog.entry(&id).unwrap();
    entry
        .refresh_on
        .iter()
        .filter(|trigger| !trigger.is_implied)
        .map(|trigger| trigger.on.to_string())
        .collect()
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}
