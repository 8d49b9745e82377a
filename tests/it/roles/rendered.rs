//! Tests that `systemd-analyze` accepts the units that the roles generate, and that `sh -n` accepts their scripts.

use crate::support::has_program;
use mesos_iac::File;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{AgentAddress, Init, Mesos, MesosLayout};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

const UNIT_DIRECTORY: &str = "/etc/systemd/system/";

/// Returns clusters that together contain every systemd unit and script that the roles can generate.
fn clusters_with_all_units_and_scripts() -> Vec<Cluster> {
    let versions = [Version::new(0, 23, 0), Version::new(1, 11, 0)];
    let layouts = [
        MesosLayout::environment_file(),
        MesosLayout::command_line().prefix("/opt/mesos"),
        MesosLayout::mesosphere().init(Init::SysV),
    ];
    let mut clusters = Vec::new();
    for version in versions {
        for layout in &layouts {
            let mesos = Mesos::new(version, layout.clone()).zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
            let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::archive("/opt/marathon"), &mesos);
            let chronos = Chronos::new(Version::new(3, 0, 2), &mesos).layout(ChronosLayout::archive("/opt/chronos"));
            let agent = mesos.agent().address(AgentAddress::OfInterface("eth*".to_owned()));
            let cluster = Cluster::new("lab")
                .hosts(
                    host("m")
                        .addr("10.0.0.1")
                        .role(mesos.master().cluster("lab"))
                        .role(marathon)
                        .role(chronos),
                )
                .hosts(
                    host("a")
                        .addr("10.0.0.2")
                        .role(agent.unit("Service", "OOMScoreAdjust", "-500")),
                )
                .hosts(host("h").addr("10.0.0.3").role(HaProxy::new()));
            clusters.push(cluster.build().unwrap());
        }
    }
    for (_, example, _) in crate::examples::EXAMPLES {
        clusters.push(example().unwrap());
    }
    clusters
}

/// Returns the path and content of each managed file under the directories in `below`. A file that is identical on
/// several hosts appears once.
fn managed_files(cluster: &Cluster, below: &[&str]) -> BTreeSet<(String, String)> {
    let compiled = cluster.compile().expect("the cluster compiles");
    let files = compiled.hosts.iter().flat_map(|host| host.catalog.all::<File>());
    files
        .filter(|(path, _)| below.iter().any(|directory| path.starts_with(directory)))
        .filter_map(|(path, file)| Some((path.to_owned(), file.text()?)))
        .collect()
}

/// Creates a temporary root directory for `systemd-analyze`. It contains `files`, systemd's target units, and a stub
/// for each program that the units in `files` run.
fn create_root_directory(files: &BTreeSet<(String, String)>) -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    let write = |path: &str, text: &str, mode: u32| {
        let target = root.path().join(path.trim_start_matches('/'));
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::write(&target, text).unwrap();
        fs::set_permissions(&target, std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap();
    };
    for entry in fs::read_dir("/usr/lib/systemd/system").unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "target") && path.is_file() {
            let name = path.file_name().unwrap().to_str().unwrap();
            write(
                &format!("{UNIT_DIRECTORY}{name}"),
                &fs::read_to_string(&path).unwrap(),
                0o644,
            );
        }
    }
    for (path, text) in files {
        write(path, text, 0o644);
        for line in text
            .lines()
            .filter(|line| line.starts_with("Exec") && line.find('=') != Some(line.len() - 1))
        {
            let program = line
                .split_once('=')
                .and_then(|(_, words)| words.split_whitespace().next());
            write(program.expect("a program"), "#!/bin/sh\n", 0o755);
        }
    }
    root
}

fn verify_units(root: &Path, names: &[&str]) -> String {
    let mut verify = Command::new("systemd-analyze");
    let root = format!("--root={}", root.display());
    let output = verify.args(["verify", "--man=no", &root]).args(names).output().unwrap();
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn systemd_accepts_the_units_of_every_role() {
    if !has_program("systemd-analyze") {
        return;
    }
    let mut verified = BTreeSet::new();
    for cluster in clusters_with_all_units_and_scripts() {
        let files = managed_files(&cluster, &[UNIT_DIRECTORY]);
        let root = create_root_directory(&files);
        let names = files.iter().filter_map(|(path, _)| path.strip_prefix(UNIT_DIRECTORY));
        let names: Vec<&str> = names.filter(|name| !name.contains('/')).collect();
        if !names.is_empty() {
            assert_eq!(verify_units(root.path(), &names), "", "{files:#?}");
        }
        verified.extend(files);
    }
    // Misspell a setting to prove that the check above can fail.
    let (path, text) = verified.iter().find(|(_, text)| text.contains("Restart=")).unwrap();
    let broken = BTreeSet::from([(path.clone(), text.replace("Restart=", "Restrt="))]);
    let output = verify_units(
        create_root_directory(&broken).path(),
        &[path.trim_start_matches(UNIT_DIRECTORY)],
    );
    assert!(output.contains("Restrt"), "{output}");
    let names: BTreeSet<&str> = verified
        .iter()
        .filter_map(|(path, _)| path.strip_prefix(UNIT_DIRECTORY))
        .collect();
    println!(
        "role-units: {} units of the roles ({}) pass `systemd-analyze verify`",
        verified.len(),
        names.into_iter().collect::<Vec<_>>().join(", ")
    );
}

#[test]
fn shell_accepts_the_scripts_of_every_role() {
    let mut checked = 0;
    for cluster in clusters_with_all_units_and_scripts() {
        for (path, text) in managed_files(&cluster, &["/etc/init.d/", "/usr/local/lib/"]) {
            assert!(text.starts_with("#!/bin/sh\n"), "{path}");
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(file.path(), text).unwrap();
            let output = Command::new("sh").arg("-n").arg(file.path()).output().unwrap();
            assert!(
                output.status.success(),
                "{path}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
            checked += 1;
        }
    }
    assert!(checked > 4, "{checked} scripts");
}
