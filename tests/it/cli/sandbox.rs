//! Tests `apply` and `plan` on sandboxes, which are directories that simulate hosts.

use crate::support::{Lab, ProgramOutput, assert_snapshot, example_program_path};
use mesos_iac::agent::{Mode, RunOptions};
use mesos_iac::fleet::{FleetEvent, HostResult, Stop, run_sandboxes};
use mesos_iac::prelude::*;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

fn lab_after_apply() -> Lab {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts", "--detailed-exitcode"])
        .expect(2);
    lab
}

#[test]
fn sandbox_does_not_hold_its_files_open() {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("sh")
        .args(["-c", r#"ulimit -n 64; exec "$0" apply --sandbox "$1""#])
        .arg(example_program_path("web_shop"))
        .arg(directory.path())
        .env("DATABASE_PASSWORD", "Xk3vq8Tz")
        .output();
    ProgramOutput::new(&output.unwrap(), "{lab}").expect(0);
}

const HOSTS: [&str; 5] = [
    "backend-0-0",
    "backend-0-1",
    "backend-0-2",
    "backend-0-3",
    "backend-0-4",
];

#[test]
fn apply_writes_the_expected_files() {
    let lab = lab_after_apply();
    for host in HOSTS {
        assert_eq!(
            lab.read(&format!("hosts/{host}/etc/mesos/zk")),
            "zk://10.1.255.254:2181/mesos\n"
        );
        let is_master = host == "backend-0-0";
        for (path, on_master) in [
            ("mesos-master/ip", true),
            ("mesos-master/cluster", true),
            ("mesos-slave/ip", false),
        ] {
            assert_eq!(
                lab.exists(&format!("hosts/{host}/etc/{path}")),
                is_master == on_master,
                "{host} {path}"
            );
        }
    }
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/ip"), "10.1.255.254\n");
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "MesosCluster\n");
    assert_eq!(lab.read("hosts/backend-0-3/etc/mesos-slave/ip"), "10.1.255.251\n");
}

#[test]
fn second_apply_changes_nothing() {
    let lab = lab_after_apply();
    let again = lab
        .run(&["apply", "--sandbox", "{lab}/hosts", "--detailed-exitcode"])
        .expect(0);
    assert!(again.stdout.contains("0 changed, 40 unchanged"), "{}", again.stdout);
    assert_eq!(again.stderr, "");
}

#[test]
fn plan_shows_only_the_edited_file() {
    let lab = lab_after_apply();
    std::fs::write(lab.path("hosts/backend-0-2/etc/mesos/zk"), "zk://10.9.9.9:2181/mesos\n").unwrap();
    let plan = lab
        .run(&["plan", "--sandbox", "{lab}/hosts", "--detailed-exitcode"])
        .expect(2);
    assert_snapshot("output__plan_after_an_edit", plan);
    // Without `--detailed-exitcode`, `plan` exits with 0 even if it finds changes. It must leave the edited file as it
    // is.
    lab.run(&["plan", "--sandbox", "{lab}/hosts"]).expect(0);
    assert_eq!(lab.read("hosts/backend-0-2/etc/mesos/zk"), "zk://10.9.9.9:2181/mesos\n");
    lab.run(&["apply", "--sandbox", "{lab}/hosts", "--detailed-exitcode"])
        .expect(2);
    assert_eq!(
        lab.read("hosts/backend-0-2/etc/mesos/zk"),
        "zk://10.1.255.254:2181/mesos\n"
    );
}

#[test]
fn temporary_files_of_killed_run_are_removed() {
    let lab = lab_after_apply();
    let temporary = "hosts/backend-0-2/etc/mesos/.zk.0123456789abcdef.mesos-iac~";
    std::fs::write(lab.path(temporary), "zk://10.9.9").unwrap();
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    assert!(
        lab.exists(temporary),
        "a run searches for temporary files only if the previous one was killed"
    );
    let lock = "hosts/backend-0-2/.mesos-iac/state/lock";
    let holder = r#"{"who":"anna@workstation","process":1,"since":1,"phase":"file[/etc/mesos/zk]","heartbeat":2,"runs":["1-1"]}"#;
    std::fs::write(lab.path(lock), holder).unwrap();
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    assert!(!lab.exists(temporary));
}

#[test]
fn plan_does_not_create_the_sandbox() {
    let lab = Lab::new("stacki_mesos");
    let plan = lab.run(&["plan", "--sandbox", "{lab}/hosts"]).expect(0);
    assert_snapshot("output__plan_without_sandbox", plan);
    assert!(!lab.exists("hosts"));
}

#[test]
fn limit_option_skips_unselected_hosts() {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts", "--limit", "backend-0-[1,3]"])
        .expect(0);
    let exists: Vec<bool> = HOSTS.iter().map(|host| lab.exists(&format!("hosts/{host}"))).collect();
    assert_eq!(exists, [false, true, false, true, false]);
}

#[test]
fn inputs_override_attributes_and_addresses() {
    let lab = Lab::new("stacki_mesos");
    std::fs::write(
        lab.path("lab.toml"),
        "[set]\nzookeeper_ip = '198.18.0.11'\n[host.backend-0-0]\naddress = '198.18.0.11'\n",
    )
    .unwrap();
    let common = ["--inputs", "{lab}/lab.toml", "--set", "mesos_cluster_name=Other"];
    lab.run(&[&["apply", "--sandbox", "{lab}/hosts"], &common[..]].concat())
        .expect(0);
    assert_eq!(
        lab.read("hosts/backend-0-1/etc/mesos/zk"),
        "zk://198.18.0.11:2181/mesos\n"
    );
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/ip"), "198.18.0.11\n");
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "Other\n");
    let explained = lab
        .run(&[&["explain", "backend-0-0", "mesos_cluster_name"], &common[..]].concat())
        .expect(0);
    assert!(
        explained.stdout.contains("active      input   Other         --set"),
        "{}",
        explained.stdout
    );
}

#[test]
fn apply_writes_nothing_outside_of_the_sandbox() {
    let lab = lab_after_apply();
    let outside = lab.path("outside");
    std::fs::create_dir(&outside).unwrap();
    std::fs::remove_dir_all(lab.path("hosts/backend-0-1/etc/mesos")).unwrap();
    std::os::unix::fs::symlink(&outside, lab.path("hosts/backend-0-1/etc/mesos")).unwrap();
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]);
    assert_eq!(std::fs::read_dir(&outside).unwrap().count(), 0);
}

#[test]
fn invalid_machine_json_is_not_overwritten() {
    for (text, reason) in [
        ("{", "EOF"),
        ("[]", "expected a JSON object with the number `format`"),
        (r#"{"format": 99}"#, "format is 99"),
    ] {
        let lab = lab_after_apply();
        let model = lab.path("hosts/backend-0-4/.mesos-iac/machine.json");
        std::fs::write(&model, text).unwrap();
        let ran = lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(4);
        assert!(ran.stdout.contains(reason), "{}", ran.stdout);
        assert_eq!(std::fs::read_to_string(&model).unwrap(), text);
    }
}

#[test]
fn oversized_file_is_reported_but_not_read() {
    let lab = lab_after_apply();
    let path = lab.path("hosts/backend-0-0/etc/mesos/zk");
    let file = std::fs::File::options().write(true).open(&path).unwrap();
    // Create a 1 TiB sparse file. It takes no disk space, but reading it would exhaust the memory.
    file.set_len(1 << 40).unwrap();
    for (command, before) in [("plan", "cannot be planned: "), ("apply", "file[/etc/mesos/zk]  ")] {
        let ran = lab
            .run(&[command, "--sandbox", "{lab}/hosts", "--limit", "backend-0-0"])
            .expect(4);
        let message = format!(
            "{before}cannot read /etc/mesos/zk: 1099511627776 bytes exceed the limit of 67108864 bytes (64 MiB)"
        );
        assert!(ran.stdout.contains(&message), "{ran}");
    }
}

#[test]
fn sandbox_with_symbolic_links_is_rejected() {
    use std::os::unix::fs::symlink;
    for link in [
        "hosts/backend-0-1",
        "hosts/backend-0-1/.mesos-iac",
        "hosts/backend-0-1/.mesos-iac/state",
        "hosts/backend-0-1/.mesos-iac/state/lock",
        "hosts/backend-0-1/.mesos-iac/machine.json",
    ] {
        let lab = Lab::new("stacki_mesos");
        let (link, outside) = (lab.path(link), lab.path("outside"));
        std::fs::create_dir(&outside).unwrap();
        std::fs::create_dir_all(link.parent().unwrap()).unwrap();
        symlink(&outside, &link).unwrap();
        for command in ["apply", "plan"] {
            let ran = lab
                .run(&[command, "--sandbox", "{lab}/hosts", "--limit", "backend-0-1"])
                .expect(4);
            let place = link.strip_prefix(lab.directory.path()).unwrap().display();
            let message = format!("REFUSED  cannot use the sandbox {{lab}}/{place}: ");
            assert!(ran.stdout.contains(&message), "{message}\n{ran}");
            let found = "found a symbolic link, which may lead out of the sandbox";
            assert!(ran.stdout.contains(found), "{ran}");
        }
        assert_eq!(std::fs::read_dir(&outside).unwrap().count(), 0, "{}", link.display());
        assert!(!lab.exists("hosts/backend-0-1/etc"));
    }
}

#[test]
fn pipe_in_sandbox_state_is_rejected() {
    for pipe in ["machine.json", "state/ledger.json", "state/journal", "state/lock"] {
        let lab = lab_after_apply();
        let pipe = lab.path(&format!("hosts/backend-0-4/.mesos-iac/{pipe}"));
        std::fs::remove_file(&pipe).ok();
        let mkfifo = Command::new("mkfifo").arg(&pipe).status().unwrap();
        assert!(mkfifo.success());
        for command in ["apply", "plan"] {
            let ran = lab.run(&[command, "--sandbox", "{lab}/hosts"]).expect(4);
            assert!(ran.stdout.contains("found a device, socket or pipe"), "{ran}");
        }
    }
}

/// Applies `role` to a single host `a`, whose sandbox is under `directory`. Returns the errors and events as text.
pub(super) fn apply_role(directory: &Path, role: impl Role) -> String {
    let cluster = Cluster::new("x").hosts(host("a").role(role)).build().unwrap();
    let catalog = cluster.compile().unwrap().hosts.remove(0).catalog;
    let mut output = String::new();
    let (options, secrets) = (RunOptions::default(), BTreeMap::new());
    run_sandboxes(
        &[catalog],
        directory,
        Mode::Apply,
        &|_| options.clone(),
        &secrets,
        &Stop::new(),
        &mut |event| {
            if let FleetEvent::HostFinished {
                result: HostResult::Failed(error),
                ..
            } = &event
            {
                writeln!(output, "{error}").unwrap();
            }
            writeln!(output, "{event:?}").unwrap();
        },
    );
    output
}

#[derive(Role, Clone)]
#[role(name = "overwrites-the-model")]
#[resource(file("/.mesos-iac/machine.json").content("{}"))]
#[resource(file("/etc/motd").content("x"))]
struct OverwritesState;

#[derive(Role, Clone)]
#[role(name = "overwrites-the-model-through-a-link")]
#[resource(aside = symlink("/aside", "/.mesos-iac"))]
#[resource(file("/aside/machine.json").content("{}").after(aside))]
#[resource(file("/aside/fresh/file").content("{}").after(aside))]
#[resource(directory("/aside/directory").after(aside))]
#[resource(file("/aside/state/ledger.json").absent().after(aside))]
#[resource(symlink("/aside/link", "/etc").after(aside))]
struct OverwritesStateThroughLink;

#[test]
fn sandbox_records_users_groups_and_modes() {
    #[derive(Role, Clone)]
    #[role(name = "site")]
    struct FileWithOwner;

    impl Declares for FileWithOwner {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(group("web").gid(4000));
            cx.add(user("anna").group("web").home("/srv/anna"));
            cx.add(directory("/srv"));
            cx.add(file("/srv/notes").content("x\n").owner("anna").group("web").mode(0o640));
            Ok(())
        }
    }

    let directory = tempfile::tempdir().unwrap();
    let first = apply_role(directory.path(), FileWithOwner);
    assert!(first.contains("unchanged: 0, changed: 4, "), "{first}");
    let again = apply_role(directory.path(), FileWithOwner);
    assert!(again.contains("unchanged: 4, changed: 0, "), "{again}");
    let model = std::fs::read_to_string(directory.path().join("a/.mesos-iac/machine.json")).unwrap();
    let model: serde_json::Value = serde_json::from_str(&model).unwrap();
    assert_snapshot("sandbox__model", serde_json::to_string_pretty(&model).unwrap());
}

#[test]
fn definition_cannot_change_sandbox_state() {
    let lab = tempfile::tempdir().unwrap();
    let output = apply_role(lab.path(), OverwritesState);
    assert!(
        output.contains("cannot use the sandbox for file[/.mesos-iac/machine.json]: /.mesos-iac is reserved"),
        "{output}"
    );
    assert!(!lab.path().join("a").exists(), "the rejected run wrote files");

    let output = apply_role(lab.path(), OverwritesStateThroughLink);
    assert_eq!(
        output.matches("/.mesos-iac is reserved for the sandbox itself").count(),
        4,
        "{output}"
    );
    let state = lab.path().join("a/.mesos-iac");
    let model: serde_json::Value = serde_json::from_slice(&std::fs::read(state.join("machine.json")).unwrap()).unwrap();
    assert_eq!(model["format"], 1);
    for name in ["fresh", "directory", "link"] {
        assert!(!state.join(name).exists(), "{name}");
    }
}

#[derive(Role, Clone)]
#[role(name = "one-file")]
#[resource(file("/etc/one").content("one\n"))]
struct OneFile;

#[test]
fn per_host_fail_fast_does_not_stop_other_hosts() {
    let directory = tempfile::tempdir().unwrap();
    // Make the run fail on the first host by putting a directory where the role declares a file.
    std::fs::create_dir_all(directory.path().join("h-1/etc/one")).unwrap();
    let cluster = Cluster::new("x").hosts(hosts("h-[1-2]").role(OneFile)).build();
    let hosts = cluster.unwrap().compile().unwrap().hosts;
    let catalogs: Vec<Catalog> = hosts.into_iter().map(|host| host.catalog).collect();
    let options = |_: &Catalog| RunOptions {
        fail_fast: true,
        ..RunOptions::default()
    };
    let stop = Stop::new();
    let mut results = Vec::new();
    let take = &mut |event| {
        if let FleetEvent::HostFinished { result, .. } = event {
            results.push(result);
        }
    };
    run_sandboxes(
        &catalogs,
        directory.path(),
        Mode::Apply,
        &options,
        &BTreeMap::new(),
        &stop,
        take,
    );
    assert!(!stop.is_requested());
    let summaries = results.iter().map(|result| match result {
        HostResult::Converged(summary) => (summary.changed, summary.failed),
        other => panic!("{other:?}"),
    });
    assert_eq!(summaries.collect::<Vec<_>>(), [(0, 1), (1, 0)]);
}
