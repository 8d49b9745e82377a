//! End-to-end tests that launch machines as containers in the local lab.

use super::project::Project;
use crate::testbed::{DEFAULT_SYSTEM, Testbed};

/// Script that prints what the lab and `launch` have left behind: mounts, network namespaces, cgroups, processes or
/// files.
const LIST_LEFTOVERS: &str = r#"name=mesos-iac-$(printf %s "$MESOS_IAC_LAB_DIR/cluster-fleet" | sha256sum | cut -c 1-8)
if grep -q "$MESOS_IAC_LAB_DIR" /proc/self/mounts; then echo mounts; fi
if ls /run/netns | grep -q "$name"; then echo namespaces; fi
if find /sys/fs/cgroup -maxdepth 2 -name "$name" | grep -q .; then echo cgroups; fi
if pgrep --full "$MESOS_IAC_LAB_DIR" >/dev/null; then echo processes; fi
if find "$MESOS_IAC_LAB_DIR" .machines -mindepth 1 -maxdepth 1 | grep -q .; then echo files; fi"#;

/// A project with its own lab. The lab is removed on drop, even if the test fails.
struct LabProject {
    project: Project,
    _home: tempfile::TempDir,
}

impl LabProject {
    fn new(hosts: &str) -> Self {
        let (mut project, home) = (Project::new(), tempfile::tempdir().unwrap());
        let image = Testbed::open()
            .unwrap()
            .system(DEFAULT_SYSTEM)
            .unwrap()
            .layers
            .remove(0);
        project.variables = vec![
            ("HOSTS", hosts.to_owned()),
            ("LAB_IMAGE", image.display().to_string()),
            ("MESOS_IAC_LAB_DIR", home.path().display().to_string()),
        ];
        Self { project, _home: home }
    }
}

impl Drop for LabProject {
    fn drop(&mut self) {
        self.project.sh("fleet lab down; directory_service lab down");
    }
}

pub(super) fn terraform_launches_and_terminates_five_hosts() {
    let LabProject { project, .. } = &LabProject::new("node-[1-5]");
    let launch = "fleet launch --set machine.provider=terraform --wait 1m";
    let launched = project.sh(&format!("{launch} --yes")).expect(0).stdout;
    assert_eq!(launched.matches("  ready at ").count(), 5, "{launched}");
    project.assert_machines_directory_is_private();
    project.run_and_expect(LIST_LEFTOVERS, 0, "mounts\nnamespaces\ncgroups\nprocesses\nfiles\n");

    project.run_and_expect("fleet apply", 1, "add `--lab`");
    project.run_and_expect("fleet apply --lab --detailed-exitcode", 2, "/etc/peers");
    project.sh("fleet apply --lab --detailed-exitcode").expect(0);
    project.run_and_expect(launch, 0, "no machines to create");

    project.run_and_expect("fleet terminate", 1, "- destroy node-5");
    project.run_and_expect("fleet terminate --yes", 0, r#"delete terraform_data.host["node-5"]"#);
    assert_eq!(project.sh(LIST_LEFTOVERS).expect(0).stdout, "");
}

/// Starts from scratch, as a new user would: the lab builds its own image, and the hosts download packages through the
/// lab's proxy.
pub(super) fn directory_example_converges_in_a_new_lab() {
    crate::support::build_examples(&["directory_service"]);
    let LabProject { project, .. } = &mut LabProject::new("node");
    project.network.clear();
    project.sh("directory_service lab up").expect(0);
    project.run_and_expect("directory_service lab exec agent -- id retail", 1, "no such user");
    for status in [2, 0] {
        project
            .sh("directory_service apply --lab --detailed-exitcode")
            .expect(status);
    }
    // Retry the user lookup. If the LDAP client starts before the LDAP server, the client waits ten seconds before it
    // reconnects.
    let look_up = "timeout 60 sh -c 'until id retail; do sleep 1; done'";
    project.run_and_expect(
        &format!("directory_service lab exec agent -- {look_up}"),
        0,
        "uid=20002(retail)",
    );
}

pub(super) fn sysctls_converge_without_changing_this_machine() {
    let LabProject { project, .. } = &LabProject::new("node");
    let read = "cat /proc/sys/vm/swappiness /proc/sys/net/ipv4/ip_default_ttl";
    let before = project.sh(read).expect(0).stdout;
    project.sh(r#"fleet lab up --image "$LAB_IMAGE""#).expect(0);
    for status in [2, 0] {
        let warning = "simulates these kernel parameters: vm.swappiness\n";
        project.run_and_expect("SYSCTL=59 fleet apply --lab --detailed-exitcode", status, warning);
    }
    project.run_and_expect(&format!("fleet lab exec node {read}"), 0, "59\n59\n");
    assert_eq!(project.sh(read).expect(0).stdout, before);
}

pub(super) fn lab_provider_needs_no_user_ssh_key() {
    let LabProject { project, .. } = &LabProject::new("old");
    project.write("my inputs.toml", "[host.'*']\nuser = 'admin'\nport = 2222\n");
    let launch = "fleet launch --set machine.provider=lab --inputs 'my inputs.toml' --yes --wait 1m";
    project.write("mixed.toml", "[host.n1.set]\n'machine.provider' = 'lab'\n");
    project.run_and_expect(
        "HOSTS='n[1-2]' fleet launch --inputs mixed.toml",
        1,
        "cannot reach each other",
    );

    project.run_and_expect(&format!("rm -r .ssh; {launch}"), 0, "old  ready");
    project.write("renamed.toml", "[host.new]\naddress = '198.18.0.11'\n");
    project.run_and_expect(
        "HOSTS=new fleet apply --lab --inputs renamed.toml",
        1,
        "run `lab down old`",
    );
    project.run_and_expect(&format!("HOSTS=new {launch}"), 0, "- destroy old");
    let listed = project.sh("fleet lab list").expect(0).stdout;
    assert!(listed.contains("new") && !listed.contains("old"), "{listed}");
    project.sh("fleet terminate --yes").expect(0);
    assert_eq!(project.sh(LIST_LEFTOVERS).expect(0).stdout, "");
}
