//! Tests `launch` and `terminate` without real hosts. SSH logins always fail here, so `launch` exits with code 5
//! (unreachable) even if it creates the machines.

use super::project::Project;
use crate::support::{assert_snapshot, repository, write_program};
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

/// Runs the commands, and returns a transcript with the output and exit code of each command.
fn run_and_record_transcript(project: &Project, commands: &[&str]) -> String {
    let run = |command: &&str| {
        let ran = project.sh(command);
        format!("$ {command}\n{}{}exit code {}\n", ran.stdout, ran.stderr, ran.status)
    };
    commands.iter().map(run).collect::<Vec<_>>().join("\n")
}

pub(super) fn invalid_machines_are_rejected_before_any_tool_runs() {
    let project = Project::new();
    project.sh("cp $TESTS/sizes.toml .").expect(0);
    let commands = [
        "released_stacki_mesos launch",
        "fleet launch --set machine.provider=haet",
        "fleet launch --set machine.cpu=2",
        "fleet launch --set machine.cpus=0",
        "fleet launch --set machine.mac=52-54-00-12-34-56",
        "fleet launch --set machine.image=",
        r#"fleet launch --set "machine.image=$(printf 'debian\r')""#,
        r#"fleet launch --set 'machine.login_keys=["id_ed25519.pub"]'"#,
        "HOME=/nonexistent fleet launch",
        "fleet launch --set machine.provider=heat",
        "fleet launch --set machine.provider=heat --set machine.image=a --set machine.cpus=4000000000",
        "fleet launch --set machine.provider=aws --set machine.image=debian-12",
        "HOSTS='n[1-8]' fleet launch --set machine.provider=aws --set machine.image=ami-1 --set machine.apart=true",
        "fleet launch --set machine.provider=kickstart --set machine.image=rocky-9",
        "fleet launch --set machine.provider=unseeded",
        "NETWORK=10.0.0.1/24 fleet launch --set machine.provider=heat",
        "NETWORK=10.0.0.0/24 fleet launch --set machine.provider=heat --inputs sizes.toml",
        "sed -i /mac.\\ =/d sizes.toml; fleet launch --set machine.provider=static --inputs sizes.toml",
        "sed -i s/0.11/0.1/ sizes.toml; fleet launch --set machine.provider=heat --inputs sizes.toml",
        "mkdir -p fleet/src; fleet launch --machines .",
        "flock .machines/fleet/machines.id fleet launch",
        ": >.machines/fleet/machines.json; fleet check",
        r#"printf '\357\273\277{"format": 2, "machines": 1}\r\n' >.machines/fleet/machines.json; fleet terminate"#,
    ];
    assert_snapshot("machines__invalid", run_and_record_transcript(&project, &commands));
    assert!(!project.path(".machines/fleet/providers").exists());
}

pub(super) fn machines_are_added_and_removed_by_name() {
    let project = Project::new();
    let providers =
        "[set]\n'machine.provider' = 'fake-resource'\n[host.node-2.set]\n'machine.provider' = 'fake-module'\n";
    project.write("mixed.toml", providers);
    let commands = [
        "fleet launch --inputs mixed.toml",
        "fleet terminate",
        "fleet launch --inputs mixed.toml --yes --wait 0s",
        "fleet run -- true",
        "fleet launch",
        "HOSTS='node-[2-3]' fleet launch --inputs mixed.toml --set machine.cpus=4 --yes --wait 0s --format json",
        "HOSTS='node-[2-3]' fleet render node-2",
        "fleet terminate node-1",
        "fleet terminate node-3 --plan",
        "HOSTS='node-[2-3]' fleet terminate 'role=peers and not node-2' --plan",
        "HOSTS='node-[2-3]' fleet terminate '!node-2' --plan",
        "fleet terminate --yes",
        "ls -A .machines",
    ];
    assert_snapshot("machines__commands", run_and_record_transcript(&project, &commands));
}

pub(super) fn failed_launch_does_not_print_user_data() {
    let project = Project::new();
    let fake_terraform = b"#!/bin/sh\n[ $1 != apply ] || { cat hosts/*/user-data; exit 1; }\necho {}\n";
    write_program(&project.path("bin/terraform"), fake_terraform);
    project.run_and_expect("fleet launch --yes --set machine.provider=fake-resource", 4, "[hidden]");
    project.run_and_expect(
        "fleet terminate node-1 --yes",
        1,
        "the creation of node-2 is incomplete",
    );
    project.run_and_expect("rm bin/terraform; fleet terminate --yes", 0, "- destroy node-2");
}

pub(super) fn unlaunched_machines_require_the_lab_option() {
    let project = Project::new();
    project.write("real.toml", "[host.node-1]\naddress = '127.0.0.1'\n");
    for command in ["apply", "facts", "run -- true"] {
        let with =
            |provider| format!("HOSTS=node-1 fleet --inputs real.toml --set machine.provider={provider} {command}");
        project.run_and_expect(&with("lab"), 1, "add `--lab`");
        project.run_and_expect(&with("terraform"), 1, "add `--lab`");
    }
    project.run_and_expect(
        "HOSTS=node-1 fleet facts --inputs real.toml --set machine.provider=none",
        5,
        "cannot connect",
    );
}

pub(super) fn missing_terraform_state_is_an_error() {
    let project = Project::new();
    let launch = "fleet launch --yes --wait 0s --set machine.provider=fake-resource";
    project.sh(launch).expect(5);
    project
        .sh("cp -a .machines backup && rm -r .machines/fleet/providers")
        .expect(0);
    for command in [launch, "fleet terminate --yes"] {
        project.run_and_expect(command, 1, "missing Terraform state");
    }
    // Simulate a `terminate` that was interrupted after Terraform had destroyed the machines. The Terraform state is
    // then empty rather than missing, so the next `terminate` must succeed.
    let destroy = "cd backup/fleet/providers/* && $(command -v terraform || command -v tofu) destroy -auto-approve";
    project.sh(destroy).expect(0);
    project.run_and_expect("fleet terminate --yes --machines backup", 0, "- destroy node-2");
}

pub(super) fn git_ignores_seeds_in_a_copied_directory() {
    let project = Project::new();
    let copy = "fleet launch --write-only && mkdir -p copy/fleet && cp -r .machines/fleet/* copy/fleet";
    project.sh(copy).expect(0);
    project.sh("fleet launch --yes --wait 0s --machines copy").expect(5);
    let added = project
        .sh("git init -q && git ls-files --others --exclude-standard copy")
        .expect(0);
    assert_eq!(added.stdout, "copy/fleet/machines.json\n");
}

pub(super) fn missing_machine_records_are_an_error() {
    let project = Project::new();
    project.sh("fleet launch --yes --wait 0s").expect(5);
    project.sh("mv .machines/fleet/machines.json .").expect(0);
    for command in ["fleet launch --yes --wait 0s", "fleet terminate --yes"] {
        project.run_and_expect(command, 1, "missing machines.json");
    }
    project.run_and_expect(
        "mv machines.json .machines/fleet; fleet terminate --yes",
        0,
        "- forget node-2",
    );
}

/// Child process that runs a fake OpenStack Heat server. Dropping this value kills the process.
struct FakeHeat(Child);

impl Drop for FakeHeat {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

pub(super) fn openstack_client_manages_fake_heat_stack() {
    let script = repository().join("tests/hosts/machines/fake_heat.py");
    let mut start = Command::new("unshare");
    start
        .args(["--net", "sh", "-c", "ip link set lo up && exec /usr/bin/python3 \"$0\""])
        .arg(script);
    let mut server = FakeHeat(start.stdout(Stdio::piped()).spawn().unwrap());
    let mut log = BufReader::new(server.0.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    let endpoint = format!("http://127.0.0.1:{}/v1/test", log.next().unwrap());
    let mut project = Project::new();
    project.network = vec!["nsenter".to_owned(), format!("--net=/proc/{}/ns/net", server.0.id())];
    project.variables = vec![("OS_AUTH_TYPE", "none".to_owned()), ("OS_ENDPOINT", endpoint)];

    let launch = "fleet launch --yes --wait 0s --set machine.provider=heat --set machine.image=debian-12";
    project.run_and_expect(launch, 5, "cannot connect to node-1 at 127.0.0.1");
    project.run_and_expect("fleet render node-1", 0, "198.18.7.7 node-2");
    project.run_and_expect(
        &format!("{launch} --machines other"),
        1,
        "was not launched from this machine directory",
    );
    project.run_and_expect("fleet terminate node-2 --yes", 0, "heat: delete server-node-2");
    project.run_and_expect("fleet terminate --yes", 0, "heat: delete stack mesos-iac-fleet-heat");
    drop(server);
    assert_eq!(log.collect::<Vec<_>>(), ["POST 2 seeds", "PUT 1 seeds", "DELETE"]);
}
