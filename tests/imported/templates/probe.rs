// The module that project_import.py adds to an imported project. With the environment variable PROBE, it prints a line
// of JSON for each use of a role, and for each text. It declares no file, so that one error does not hide other texts.

use mesos_iac::__private::serde::{self, Deserialize};
use mesos_iac::__private::serde_json::{self, json};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use std::sync::LazyLock;

/// One execution of a `template` task by Ansible.
#[derive(Deserialize)]
#[serde(crate = "serde")]
struct Case {
    host: String,
    owner: String,
    task: String,
    src: String,
    item: FreeValue,
}

static CASES: LazyLock<Option<Vec<Case>>> = LazyLock::new(|| {
    let path = std::env::var_os("PROBE")?;
    Some(serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap())
});

pub fn role(host: &HostView<'_>, owner: &str) {
    if CASES.is_some() {
        println!("probe {}", json!({"host": host.name(), "owner": owner}));
    }
}

pub fn task(host: &HostView<'_>, owner: &str, task: &str, render: &dyn Fn(FreeValue, String) -> Result<Content>) {
    for (number, case) in CASES.iter().flatten().enumerate() {
        if case.host != host.name().to_string() || case.owner != owner || case.task != task {
            continue;
        }

        let text = render(case.item.clone(), case.src.clone())
            .and_then(|content| Ok(String::from_utf8_lossy(&content.reveal(&FakeSystem::new())?).into_owned()))
            .map_err(|error| error.to_string());
        println!("probe {}", json!({"case": number, "result": text}));
    }
}
