//! Sandboxes as the hosts of a history.

use crate::driver::definition::HOSTS;
use crate::driver::{HostState, Target};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const MODEL: &str = ".mesos-iac/machine.json";

pub(crate) struct Sandboxes(TempDir);

impl Sandboxes {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn root(&self, host: &str) -> PathBuf {
        self.0.path().join("project/sandboxes").join(host)
    }

    /// Returns the packages, units, accounts and owners of a sandbox.
    fn model(&self, host: &str) -> Value {
        fs::read(self.root(host).join(MODEL)).map_or(Value::Null, |json| serde_json::from_slice(&json).unwrap())
    }
}

impl Target for Sandboxes {
    fn has_real_hosts(&self) -> bool {
        false
    }

    fn reset(&self) -> PathBuf {
        let project = self.0.path().join("project");
        if project.exists() {
            fs::remove_dir_all(&project).unwrap();
        }
        HOSTS
            .iter()
            .for_each(|host| fs::create_dir_all(self.root(host)).unwrap());
        project
    }

    fn command(&self, program: &Path, words: &[&str], connects: bool) -> Command {
        let mut command = Command::new(program);
        command.args(words).args(connects.then_some("--sandbox=sandboxes"));
        command.env_clear().env("HOME", self.0.path());
        command
    }

    fn sh(&self, host: &str, script: &str) -> String {
        let mut command = Command::new("sh");
        command.args(["-c", script]).env("STATE", ".mesos-iac/state");
        let output = command.current_dir(self.root(host)).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn stop_app(&self, host: &str) {
        let mut model = self.model(host);
        model["units"]["app.service"]["active"] = "inactive".into();
        fs::write(self.root(host).join(MODEL), model.to_string()).unwrap();
    }

    fn inspect(&self, host: &str) -> HostState {
        let (root, model) = (self.root(host), self.model(host));
        let count = |action: &str, unit: &str| model["actions"][format!("{action} {unit}")].as_u64().unwrap_or(0);
        let starts = |unit: &str| count("start", unit) + count("restart", unit);
        let entries = |table: &str| model[table].as_object().into_iter().flatten();
        let mut state = HostState {
            app_loads: starts("app.service") + count("reload", "app.service"),
            ..HostState::default()
        };
        for (unit, _) in entries("units").filter(|(_, unit)| unit["active"] == "active") {
            state.objects.insert(
                format!("service[{}]", unit.trim_end_matches(".service")),
                starts(unit).to_string(),
            );
        }
        for kind in ["package", "user", "group"] {
            for (name, value) in entries(&format!("{kind}s")) {
                // A membership is a resource of its own.
                let value = format!(
                    "{:?} {} {} {}",
                    value.as_str(),
                    value["gid"],
                    value["comment"],
                    value["shell"]
                );
                state.objects.insert(format!("{kind}[{name}]"), value);
            }
        }
        let mut directories = vec![root.clone()];
        while let Some(directory) = directories.pop() {
            for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
                let name = format!("/{}", path.strip_prefix(&root).unwrap().display());
                let content = match fs::read_link(&path) {
                    Ok(target) => target.display().to_string(),
                    Err(_) if path.is_file() => String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned(),
                    Err(_) => {
                        directories.extend((name != "/.mesos-iac").then_some(path));
                        String::new()
                    }
                };
                let attributes = &model["attributes"][&name];
                let owner = attributes["owner"].as_str().unwrap_or("root");
                state.owners.insert(name.clone(), owner.to_owned());
                state
                    .objects
                    .insert(name, format!("{owner} {} {content}", attributes["mode"]));
            }
        }
        state
    }
}
