//! Compares `check` with the recorded answers of real Mesos daemons. The area `mesos` of `tests/hosts` records them.

mod generated;

use generated::{FILES, Setting, generate, read_recording};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::{Flags, Program};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};

#[derive(Role, Clone)]
#[role(name = "files")]
struct Files;

impl Declares for Files {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (path, content) in FILES {
            cx.add(file(path).content(content).mode(0o600));
        }
        Ok(())
    }
}

fn flags<P: Program>(setting: &Setting) -> Flags<P> {
    let add = |flags: Flags<P>, (name, value)| flags.set_text(name, value);
    setting.flags().fold(Flags::new(), add)
}

/// Returns the errors of `check` for a cluster with a setting.
fn check(setting: &Setting, layout: MesosLayout) -> String {
    let mesos = Mesos::new(Version::new(1, 11, 0), layout).zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
    let host = host("a").addr("10.0.0.1").role(Files);
    let host = match setting.daemon {
        "master" => host.role(mesos.master().flags(flags(setting))),
        _ => host.role(mesos.agent().without_cgroups().flags(flags(setting))),
    };
    let cluster = Cluster::new("settings").hosts(host).build().unwrap();
    match cluster.compile() {
        Ok(compiled) => lint::check(&cluster, &compiled).errors().to_string(),
        Err(problems) => problems.to_string(),
    }
}

/// Settings on which `check` and the daemons disagree, each identified by a part of its text or of the daemon's answer.
fn exceptions() -> Vec<&'static str> {
    let lines = include_str!("exceptions.txt").lines();
    lines
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .collect()
}

#[test]
fn check_agrees_with_recorded_daemons() {
    let (settings, answers, exceptions) = (generate(), read_recording(), exceptions());
    assert_eq!(settings.len(), answers.len(), "record the settings again");
    let (mut differences, mut excepted) = (Vec::new(), Vec::new());
    for setting in &settings {
        let answer = &answers[&setting.to_string()];
        for layout in [MesosLayout::mesosphere(), MesosLayout::command_line()] {
            let errors = check(setting, layout);
            if errors.is_empty() != (answer == "starts") {
                let line = format!("{setting}\t{answer}");
                match exceptions.iter().any(|part| line.contains(part)) {
                    true => excepted.push(line),
                    false => differences.push(format!(
                        "{line}\n    check: {}",
                        errors.lines().next().unwrap_or("passes")
                    )),
                }
                break;
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    for part in exceptions {
        assert!(
            excepted.iter().any(|line| line.contains(part)),
            "unused exception: {part}"
        );
    }
    let exits = answers.values().filter(|answer| *answer != "starts").count();
    println!(
        "settings: {}, of which {exits} make a daemon exit; {} exceptions",
        settings.len(),
        excepted.len()
    );
}
