//! Tests of variables that are read from Ansible's files as they are.

mod expressions;
mod inventory;
mod plays;
mod precedence;
mod secrets;
mod templates;
mod types;

use mesos_iac::import::ansible::{self, Inventory, VariableFiles};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use std::fs;
use std::path::PathBuf;

/// Runs a function in place of `declare`, and writes its result to `/result`.
#[derive(Role, Clone)]
#[role(name = "variable-probe")]
struct Probe {
    run: Run,
}

#[derive(Clone, Debug)]
struct Run(fn(&HostView<'_>) -> Result<Content>);

impl PartialEq for Run {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Declares for Probe {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let content = (self.run.0)(cx)?;
        cx.add(file("/result").content(content).mode(0o600));
        Ok(())
    }
}

/// A directory with Ansible's files. By default, its inventory has the host `a`.
struct Project(tempfile::TempDir);

impl Project {
    fn new(files: &[(&str, &str)]) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        for (path, text) in [&("hosts", "a")].into_iter().chain(files) {
            fs::create_dir_all(project.path(path).parent().unwrap()).unwrap();
            fs::write(project.path(path), text).unwrap();
        }
        project
    }

    fn with_variables(variables: &str) -> Self {
        Self::new(&[("group_vars/all.yml", variables)])
    }

    fn path(&self, relative: &str) -> PathBuf {
        self.0.path().join(relative)
    }

    fn inventory(&self) -> Inventory {
        ansible::read(self.path("hosts")).unwrap()
    }

    fn cluster(
        &self,
        run: fn(&HostView<'_>) -> Result<Content>,
        add: impl FnOnce(VariableFiles<'_>) -> VariableFiles<'_>,
    ) -> Cluster {
        let inventory = self.inventory();
        add(inventory.variable_files())
            .apply_to(probed(&inventory, run).build().unwrap())
            .unwrap()
    }

    /// Returns the results of all hosts, separated by `|`, or else the errors.
    fn run(&self, run: fn(&HostView<'_>) -> Result<Content>) -> String {
        self.results(&self.cluster(run, |files| files))
    }

    fn results(&self, cluster: &Cluster) -> String {
        let text = match cluster.compile() {
            Ok(compiled) => {
                let results = compiled
                    .hosts
                    .iter()
                    .map(|host| host.catalog.get::<File>("/result").unwrap().text().unwrap());
                results.collect::<Vec<_>>().join("|")
            }
            Err(problems) => problems.to_string(),
        };
        self.without_directory(&text)
    }

    fn warnings(&self, cluster: &Cluster) -> String {
        self.without_directory(&lint::check(cluster, &cluster.compile().unwrap()).warnings().to_string())
    }

    fn without_directory(&self, text: &str) -> String {
        text.replace(&format!("{}/", self.0.path().display()), "")
    }
}

fn probed(inventory: &Inventory, run: fn(&HostView<'_>) -> Result<Content>) -> ClusterBuilder {
    Cluster::new("lab")
        .hosts(inventory.group("all"))
        .role(Probe { run: Run(run) })
}

/// Returns the variable `x` as JSON.
fn x_as_json(host: &HostView<'_>) -> Result<Content> {
    Ok(Content::text(
        serde_json::to_string(&host.variables().get::<FreeValue>("x")?).unwrap(),
    ))
}

fn x_printed(host: &HostView<'_>) -> Result<Content> {
    template!(source = "{{ x }}", ..).render(host)
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "missing {part:?} in: {text}");
    }
}
