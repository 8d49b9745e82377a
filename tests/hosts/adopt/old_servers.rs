//! Surveys, imports and rebuilds hosts with planted changes.

use super::planting::{ANSIBLE, FIRST, Planting, RPM, SECOND};
use super::project::{Project, command_program};
use super::survey::{assert_items, survey};
use crate::host::{Host, Test};
use crate::program::Program;
use crate::support::repository;
use crate::testbed::Testbed;

pub(super) const GROUPS: &[(&str, &[&str], &[Test])] = &[
    (
        "first",
        &["old-1:old12", "old-2:old12"],
        &[("two_servers_become_one_project", two_servers_become_one_project)],
    ),
    (
        "living",
        &["shop-1:old12", "shop-2:old12"],
        &[("imported_servers_live_on", super::living::imported_servers_live_on)],
    ),
    (
        "second",
        &["old:servers12"],
        &[("other_changes_are_imported", |host| {
            take_over(host, &SECOND, "second", &[]);
        })],
    ),
    (
        "rpm",
        &["old:rocky9"],
        &[("host_with_rpm_is_imported", |host| {
            take_over(host, &RPM, "rpm", &RPM_DIFFERENCES);
        })],
    ),
    (
        "early",
        &["old:old12"],
        &[(
            "file_from_before_its_package_is_found",
            file_from_before_its_package_is_found,
        )],
    ),
    (
        "command",
        &["old:old12"],
        &[(
            "command_imports_without_another_agent",
            command_imports_without_another_agent,
        )],
    ),
    (
        "odd",
        &["old:old12"],
        &[("odd_pasts_are_rebuilt_or_left_over", odd_pasts_are_rebuilt_or_left_over)],
    ),
    (
        "upgraded",
        &["old-1:old11", "old-2:old12"],
        &[("upgraded_host_is_imported", upgraded_host_is_imported)],
    ),
    (
        "clone",
        &["old-1:old12"],
        &[(
            "clone_is_compared_with_a_fresh_host",
            clone_is_compared_with_a_fresh_host,
        )],
    ),
    (
        "restored",
        &["old-1:old12"],
        &[("copy_is_compared_with_a_fresh_host", copy_is_compared_with_a_fresh_host)],
    ),
];

/// dnf dates its locks. A survey misses the removal of a ghost, for which rpm promises no file.
const RPM_DIFFERENCES: [&str; 2] = ["/etc/dnf/plugins/versionlock.list", "/etc/cron.d/e2scrub_all"];

/// Packages choose IDs in the order of their installation. Ansible, dpkg and the first start of PHP have left the rest.
const ANSIBLE_DIFFERENCES: [&str; 6] = [
    "/etc/group\tredis:",
    "/etc/group\tssl-cert:",
    "/etc/passwd\tredis:",
    "/etc/alternatives/php-fpm.sock",
    "/etc/redis/redis.conf.dpkg-dist",
    "/root/.ansible",
];

/// The lines and files of what is left over, and the files that tools generate.
const ODD_DIFFERENCES: [&str; 10] = [
    "/etc/hosts\t192.0.2.",
    "/etc/passwd\ttoor:",
    "/etc/shadow\ttoor",
    "/home/anna/.ssh",
    "/etc/.etckeeper",
    "/etc/.git",
    "/etc/aliases.db",
    "/etc/postfix/virtual.db",
    "/etc/ssh/ssh_host_ecdsa_key",
    "/etc/ssh/ssh_host_ecdsa_key.pub",
];

/// Names a directory with the public roles of `planted/ansible.yml`.
pub(super) const ROLES_VARIABLE: &str = "ANSIBLE_ROLES_PATH";

pub(super) const ANSIBLE_TESTS: &[Test] = &[("host_of_ansible_is_imported", |host| {
    let (bed, hosts) = (host.bed, &host.all_in_group());
    ANSIBLE.run_script(hosts);
    let options = format!("-F /dev/null -o UserKnownHostsFile={}", bed.known_hosts().display());
    let mut ansible = std::process::Command::new("nsenter");
    ansible.args([
        &bed.network_option(),
        "ansible-playbook",
        "--user=root",
        "--private-key",
        bed.private_key_path(),
    ]);
    ansible.arg(format!("--inventory={},", bed.address(host.name)));
    ansible.arg(repository().join("tests/hosts/adopt/planted/ansible.yml"));
    // The test hosts have no driver of PostgreSQL, which only databases would need.
    ansible.arg("--extra-vars=postgresql_python_library=python3");
    let output = ansible
        .env("ANSIBLE_SSH_ARGS", options)
        .env("ANSIBLE_PIPELINING", "1")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    host.sh(ANSIBLE.check);
    assert_found(host, &ANSIBLE, &[]);
    Project::import("ansible", hosts, &[], true).rebuild_and_compare(hosts, ANSIBLE.check, &ANSIBLE_DIFFERENCES);
})];

fn program<'b>(host: &Host<'b>) -> Program<'b> {
    let labs = host.bed.path("labs");
    let program = host.program("nothing");
    program.with_env_var("MESOS_IAC_LAB_DIR", labs.to_str().unwrap())
}

#[track_caller]
fn assert_found(host: &Host<'_>, planting: &Planting, options: &[&str]) {
    planting.assert_found(host.name, &survey(&program(host), options)[host.name]);
}

fn take_over(host: &Host<'_>, planting: &Planting, name: &str, differences: &[&str]) {
    let hosts = &host.all_in_group();
    planting.plant(hosts);
    assert_found(host, planting, &[]);
    Project::import(name, hosts, &[], true).rebuild_and_compare(hosts, planting.check, differences);
}

fn two_servers_become_one_project(host: &Host<'_>) {
    let hosts = &host.all_in_group();
    FIRST.plant(hosts);
    hosts.iter().for_each(|host| assert_found(host, &FIRST, &[]));
    let text = host.program_for_all("nothing").run(&["unmanaged", "--all"], 0).stdout;
    assert!(
        text.starts_with("old-[1-2]  user") && !text.contains("PLANTED"),
        "{text}"
    );

    let without_key = Project::import("without_key", hosts, &[], false);
    assert!(
        without_key.left_over.contains("/etc/shop/deploy_key")
            && !without_key.directory.join("secrets.yaml.age").exists()
    );

    let project = Project::import("shop", hosts, &[], true);
    assert!(project.left_over.contains("/var/lib/shop"));
    let site = project.read("templates/etc/nginx/sites-available/shop.j2");
    assert!(
        site.contains("listen {{ host.address }}:80;\n    server_name {{ host.name }}.example.org;"),
        "{site}"
    );
    assert!(
        project
            .read("src/main.rs")
            .contains(".set(Settings::NGINX_WORKER_PROCESSES, 8)")
    );
    assert_eq!(
        project.read("templates/etc/shop/shop.env.j2"),
        "node={{ host.name }}\nworkers={{ shop_workers }}\ndb_password={{ shop_db_password }}\n"
    );
    assert!(project.read("src/roles/nginx.rs").contains(".restart_on("));
    project.rebuild_and_compare(hosts, FIRST.check, &[]);
}

fn file_from_before_its_package_is_found(host: &Host<'_>) {
    // The script of the package sets the mode of its file.
    host.sh("set -e; sleep 2; mkdir -p /tmp/p/DEBIAN /tmp/p/etc; cd /tmp/p; echo 1 >etc/shop.conf; echo 2 >/etc/shop.conf
        printf '%s\\n' 'Package: shop' 'Version: 1' 'Architecture: all' 'Maintainer: test' 'Description: test' >DEBIAN/control
        printf '#!/bin/sh\\nsleep 2; chmod 644 /etc/shop.conf\\n' >DEBIAN/postinst; chmod 755 DEBIAN/postinst
        echo /etc/shop.conf >DEBIAN/conffiles; dpkg-deb -b . ../p.deb; sleep 2; dpkg -i --force-confold ../p.deb 2>&1");
    assert_items(&program(host), &["package:shop", "path:/etc/shop.conf"]);
}

fn command_imports_without_another_agent(host: &Host<'_>) {
    host.sh("sleep 2; echo 'workers 7' >/etc/shop.conf");
    let (address, library) = (host.bed.address(host.name), repository().to_str().unwrap());
    Program::new(host.bed, command_program())
        .without_agent()
        .run(&["import", "hosts", address, "--into", "shop", "--path", library], 0);

    let mut search = std::process::Command::new("grep");
    search.args(["-rq", "workers 7"]).arg(host.bed.path("shop"));
    assert!(search.status().unwrap().success(), "the project lacks the file");
}

fn odd_pasts_are_rebuilt_or_left_over(host: &Host<'_>) {
    let (hosts, check) = (&host.all_in_group(), include_str!("planted/odd-works.sh"));
    host.sh(concat!("sleep 2\n", include_str!("planted/odd.sh")));
    host.sh(check);
    let project = Project::import_with_conflicts("odd", hosts, &[], true);
    for name in [
        "toor",
        "/opt/tool",
        "the expiry of leaver",
        "edit[/etc/hosts: host db]",
        "authorized-keys[anna",
    ] {
        assert!(project.left_over.iter().any(|own| own.starts_with(name)), "{name}");
    }
    assert!(project.read("templates/etc/site.env.j2").contains("PORT=80\n"));
    project.rebuild_and_compare(hosts, check, &ODD_DIFFERENCES);
}

fn upgraded_host_is_imported(host: &Host<'_>) {
    let hosts = &host.all_in_group()[..1];
    FIRST.plant(hosts);
    let repository = Testbed::open().unwrap().system("old12").unwrap().repository;
    let mut pack = std::process::Command::new("tar");
    let archive = pack
        .arg("-C")
        .arg(repository)
        .args(["-c", "."])
        .output()
        .unwrap()
        .stdout;
    assert!(
        host.bed
            .try_exec(host.name, "mkdir /var/tmp/12 && tar -C /var/tmp/12 -x", &archive)
            .status
            .success()
    );
    // apt would keep its lists if the image of Debian 11 is the younger one.
    host.sh("set -e; export DEBIAN_FRONTEND=noninteractive; sleep 2
        umount /srv/apt; mount --bind /var/tmp/12 /srv/apt; rm -r /var/lib/apt/lists; apt-get -qq update; apt-mark unhold nginx
        apt-get -qq -o Dpkg::Options::=--force-confold --no-install-recommends dist-upgrade
        apt-get -qq autoremove; apt-mark hold nginx; grep '^12' /etc/debian_version");
    host.sh(FIRST.check);
    assert_found(host, &FIRST, &[]);
    let project = Project::import("upgraded", hosts, &[], true);
    // The fresh host has Debian 12 from its start.
    let testbed = Testbed::open().unwrap();
    host.bed.operate(mesos_iac::lab::Lab::down, &[host.name]);
    testbed.up(&host.bed.lab, &["old-1:old12"]).unwrap();
    project.rebuild(hosts, FIRST.check);
}

/// Returns the options that boot the image of the test hosts as the fresh host.
fn against_lab() -> [String; 3] {
    let system = Testbed::open().unwrap().system("old12").unwrap();
    [
        "--against-lab".to_owned(),
        format!("--image={}", system.layers[0].display()),
        format!("--mount={}:/srv/apt", system.repository.display()),
    ]
}

fn take_over_with_fresh_host(host: &Host<'_>, name: &str, disguise: &str, doubt: &str) {
    let (hosts, options) = (&host.all_in_group(), against_lab());
    let options = &options.each_ref().map(String::as_str);
    FIRST.plant(hosts);
    host.sh(disguise);
    program(host)
        .run(&["unmanaged"], 0)
        .assert_output_contains(doubt)
        .assert_output_contains("--against-lab");
    assert_found(host, &FIRST, options);
    Project::import(name, hosts, options, true).rebuild_and_compare(hosts, FIRST.check, &["/etc/machine-id"]);
}

fn clone_is_compared_with_a_fresh_host(host: &Host<'_>) {
    let disguise = "sleep 2; systemd-id128 new >/etc/machine-id";
    take_over_with_fresh_host(host, "clone", disguise, "as a clone does");
}

fn copy_is_compared_with_a_fresh_host(host: &Host<'_>) {
    // As a restore does, this keeps only the times of modification.
    let disguise = "sleep 2; find / -xdev ! -type l -exec chmod u+ {} + 2>/dev/null; true";
    take_over_with_fresh_host(host, "restored", disguise, "as after a restore");
}
