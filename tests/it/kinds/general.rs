//! Tests how resource kinds other than files, packages and services are validated, planned and applied.

use crate::compile::catalogs::{compile, compile_errors, direct_dependencies_of, resource_order};
use crate::support::has_program;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, Summary, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, Sandbox};
use mesos_iac::testing::check_idempotent;
use mesos_iac::{Ledger, Reason, ResourceId};
use std::process::Command as Process;
use std::time::Duration;

fn compile_catalog(declare: fn(&mut Cx<'_>)) -> Catalog {
    compile(declare).hosts.remove(0).catalog
}

fn file_text(catalog: &Catalog, path: &str) -> String {
    catalog
        .get::<File>(path)
        .unwrap_or_else(|| panic!("{path} is not declared"))
        .text()
        .unwrap()
}

/// Applies a catalog, and asserts that a second run changes nothing. Returns the results of the first run.
#[track_caller]
fn apply_twice(catalog: &Catalog, system: &dyn System) -> (Summary, Vec<Event>) {
    let mut store = Store::in_memory();
    let mut events = Vec::new();
    let first = converge(catalog, system, &mut store, &ConvergeOptions::default(), &mut |event| {
        if let Event::ResourceFinished {
            outcome: Outcome::Failed(reason),
            id,
            ..
        } = &event
        {
            panic!("{id}: {reason}");
        }
        events.push(event);
    });
    let again = converge(catalog, system, &mut store, &ConvergeOptions::default(), &mut |_| {});
    assert_eq!((again.changed, again.failed, again.refreshed), (0, 0, 0), "{events:#?}");
    (first, events)
}

fn plan_resource(catalog: &Catalog, system: &dyn ReadSystem, id: &str) -> Planned {
    let id: ResourceId = id.parse().unwrap();
    let plan = plan(catalog, system, &Ledger::default());
    plan.resources
        .into_iter()
        .find(|resource| resource.id == id)
        .unwrap()
        .planned
}

/// Declares a unit with a drop-in, and a service that is started by a timer.
fn declare_units(cx: &mut Cx<'_>) {
    let unit = cx.add(
        unit_file("mesos-master.service")
            .unit("Description", "Mesos master, 100 % of it")
            .unit("After", "network-online.target")
            .exec_start(["/bin/echo", "--roles=a b", "{\"cpus\": 1}", "50%", "$HOME", ";", "it's"])
            .service("Restart", "always")
            .wanted_by("multi-user.target"),
    );
    cx.add(directory("/etc/systemd/system/mesos-master.service.d").exclusive());
    let drop_in = cx.add(
        unit_file("mesos-master")
            .drop_in("limits")
            .service("LimitNOFILE", "65536"),
    );
    cx.add(service("mesos-master").enabled().running().restart_on((unit, drop_in)));
    let job = cx.add(
        unit_file("bridge")
            .service("Type", "oneshot")
            .exec_start(["/bin/echo", "bridge"]),
    );
    let schedule = cx.add(
        timer("bridge")
            .on_boot(Duration::from_secs(30))
            .on_unit_active(Duration::from_millis(90_500))
            .on_calendar("*:0/5")
            .randomized_delay(Duration::from_secs(5))
            .accuracy(Duration::from_secs(1))
            .persistent(),
    );
    cx.add(service("bridge.timer").enabled().running().restart_on((job, schedule)));
    cx.add(
        timer("nightly.timer")
            .on_calendar("Mon *-*-* 04:00:00")
            .starts("bridge"),
    );
}

#[test]
fn units_contain_declared_settings() {
    let catalog = compile_catalog(declare_units);
    assert_eq!(
        file_text(&catalog, "/etc/systemd/system/mesos-master.service"),
        "[Unit]\nDescription=Mesos master, 100 % of it\nAfter=network-online.target\n\n[Service]\n\
         ExecStart=/bin/echo \"--roles=a b\" \"{\\\"cpus\\\": 1}\" 50%% $$HOME \";\" \"it's\"\nRestart=always\n\n\
         [Install]\nWantedBy=multi-user.target\n"
    );
    assert_eq!(
        file_text(&catalog, "/etc/systemd/system/mesos-master.service.d/limits.conf"),
        "[Service]\nLimitNOFILE=65536\n"
    );
    assert_eq!(
        file_text(&catalog, "/etc/systemd/system/bridge.timer"),
        "[Unit]\nDescription=Timer of bridge\n\n[Timer]\nOnBootSec=30s\nOnUnitActiveSec=90500ms\nOnCalendar=*:0/5\n\
         RandomizedDelaySec=5s\nAccuracySec=1s\nPersistent=true\n\n[Install]\nWantedBy=timers.target\n"
    );
    let unit: &File = catalog.get("/etc/systemd/system/bridge.service").unwrap();
    assert_eq!(unit.attributes().mode.unwrap().to_string(), "0644");
    apply_twice(&catalog, &FakeSystem::new());
}

#[test]
fn systemd_accepts_the_units() {
    if !has_program("systemd-analyze") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let catalog = compile_catalog(declare_units);
    let mut names = Vec::new();
    for (path, file) in catalog.all::<File>() {
        let target = directory
            .path()
            .join(path.strip_prefix("/etc/systemd/system/").unwrap());
        std::fs::create_dir_all(target.parent().unwrap()).unwrap();
        std::fs::write(&target, file.text().unwrap()).unwrap();
        if !path.contains(".d/") {
            names.push(target);
        }
    }
    let verify = |names: &[std::path::PathBuf]| {
        let mut verify = Process::new("systemd-analyze");
        verify.env("SYSTEMD_UNIT_PATH", format!("{}:", directory.path().display()));
        let output = verify.args(["verify", "--man=no"]).args(names).output().unwrap();
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    assert_eq!(verify(&names), "");
    // Misspell a setting to prove that the check above can fail.
    std::fs::write(
        &names[0],
        file_text(&catalog, "/etc/systemd/system/mesos-master.service").replace("Restart=", "Restrt="),
    )
    .unwrap();
    assert!(verify(&names).contains("Restrt"), "{}", verify(&names));
    println!(
        "units: {} unit files and a drop-in pass `systemd-analyze verify`",
        names.len()
    );
}

#[test]
fn cron_jobs_are_written_to_cron_d() {
    let catalog = compile_catalog(|cx| {
        cx.add(
            cron_job("haproxy-bridge")
                .schedule("*/1 * * * *")
                .env("MAILTO", "")
                .command("/usr/local/bin/bridge >> /var/log/bridge-$(date +%F)"),
        );
        cx.add(cron_job("old").absent());
    });
    assert_eq!(
        file_text(&catalog, "/etc/cron.d/haproxy-bridge"),
        "MAILTO=\"\"\n*/1 * * * * root /usr/local/bin/bridge >> /var/log/bridge-$(date +\\%F)\n"
    );
    let system = FakeSystem::new().with_file(&AbsPath::new("/etc/cron.d/old").unwrap(), "* * * * * root x\n");
    apply_twice(&catalog, &system);
    assert_eq!(system.text("/etc/cron.d/old"), None);
    let attributes = system
        .entry(&AbsPath::new("/etc/cron.d/haproxy-bridge").unwrap())
        .unwrap()
        .unwrap();
    assert_eq!(
        (attributes.mode.unwrap().bits(), attributes.owner.as_deref()),
        (0o644, Some("root"))
    );
}

const SIGNING_KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmQ==\n-----END PGP PUBLIC KEY BLOCK-----\n";

fn declare_mesos_repository(cx: &mut Cx<'_>) {
    cx.add(package("mesos"));
    cx.add(
        apt_repository("mesosphere")
            .uri("http://repos.example.com/debian")
            .suite("bookworm")
            .component("main")
            .architecture("amd64")
            .option("Check-Valid-Until", "no")
            .signed_by(SIGNING_KEY),
    );
    cx.add(
        apt_pin("mesos")
            .package("mesos")
            .package("mesos-*")
            .version("1.11.*")
            .priority(1001),
    );
}

#[test]
fn apt_repository_writes_files_and_updates_lists() {
    let catalog = compile_catalog(declare_mesos_repository);
    let repository: &AptRepository = catalog.get("mesosphere").unwrap();
    assert_eq!(
        repository.sources().text().unwrap(),
        "Types: deb\nURIs: http://repos.example.com/debian\nSuites: bookworm\nComponents: main\nArchitectures: amd64\n\
         Signed-By: /etc/apt/keyrings/mesosphere.asc\nCheck-Valid-Until: no\n"
    );
    assert_eq!(
        repository.key().unwrap().path().as_str(),
        "/etc/apt/keyrings/mesosphere.asc"
    );
    assert_eq!(
        file_text(&catalog, "/etc/apt/preferences.d/mesos"),
        "Package: mesos mesos-*\nPin: version 1.11.*\nPin-Priority: 1001\n"
    );
    let compiled = compile(declare_mesos_repository);
    let repository_edge = ("apt-repository[mesosphere]".to_owned(), Reason::Path);
    assert!(
        direct_dependencies_of(&compiled, "package[mesos]").contains(&repository_edge),
        "{:?}",
        direct_dependencies_of(&compiled, "package[mesos]")
    );
    assert_eq!(resource_order(&compiled).last().unwrap(), "package[mesos]");

    let system = FakeSystem::new();
    let Planned::WouldChange(diff) = plan_resource(&catalog, &system, "apt-repository[mesosphere]") else {
        panic!("a new repository is a change");
    };
    let properties: Vec<&str> = diff.changes.iter().map(|change| change.property.as_str()).collect();
    let files = [
        "/etc/apt/keyrings/mesosphere.asc",
        "/etc/apt/sources.list.d/mesosphere.sources",
    ];
    for file in files {
        assert!(
            properties.contains(&format!("{file} content").as_str()),
            "{properties:?}"
        );
    }
    assert_eq!(properties.last(), Some(&"lists"));
    apply_twice(&catalog, &system);
    for file in files {
        let entry = system.entry(&AbsPath::new(file).unwrap()).unwrap().unwrap();
        assert_eq!(
            entry.mode.unwrap().bits(),
            0o644,
            "apt reads {file} as an unprivileged user"
        );
    }

    let machine = system.machine();
    assert_eq!(
        machine.package_lists.first().map(String::as_str),
        Some("repos.example.com_debian_dists_bookworm_")
    );
}

#[test]
fn apt_repository_converges_in_sandbox() {
    let directory = tempfile::tempdir().unwrap();
    let catalog = compile_catalog(declare_mesos_repository);
    let sandbox = Sandbox::open(directory.path(), &catalog, true).unwrap();
    apply_twice(&catalog, &sandbox);
    assert!(
        directory
            .path()
            .join("a/etc/apt/sources.list.d/mesosphere.sources")
            .exists()
    );
    sandbox.save().unwrap();
    let again = Sandbox::open(directory.path(), &catalog, false).unwrap();
    assert_eq!(
        plan_resource(&catalog, &again, "apt-repository[mesosphere]"),
        Planned::NoChange
    );
}

#[test]
fn package_plan_is_unknown_with_new_repository() {
    let catalog = compile_catalog(declare_mesos_repository);
    // The definition adds a repository, which may offer a newer version of `mesos`. The plan for the package is
    // therefore "unknown", even though an existing repository already offers version 1.10.0.
    let system = FakeSystem::new().with_candidate("mesos", "1.10.0", &[]);
    let before = plan_resource(&catalog, &system, "package[mesos]");
    assert!(matches!(before, Planned::Unknown { .. }), "{before:?}");
    // The plan is also "unknown" if no existing repository offers the package.
    let system = FakeSystem::new().with_candidate("other", "1", &[]);
    let before = plan_resource(&catalog, &system, "package[mesos]");
    assert!(matches!(before, Planned::Unknown { .. }), "{before:?}");
}

#[test]
fn repository_files_are_restored_if_update_fails() {
    let catalog = compile_catalog(declare_mesos_repository);
    let repository: &AptRepository = catalog.get("mesosphere").unwrap();
    let sources = AbsPath::new("/etc/apt/sources.list.d/mesosphere.sources").unwrap();
    let fresh = || FakeSystem::new().with_file(&sources, "Types: deb\n");
    let steps = {
        let system = fresh();
        let Check::Change(diff) = repository.check(&system).unwrap() else {
            panic!("expected a change");
        };
        let before = system.changes();
        repository.apply(&system, &diff).unwrap();
        system.changes() - before
    };
    // Make the last step of `apply` fail. That step downloads the package lists.
    let system = fresh().failing_at(steps);
    let Check::Change(diff) = repository.check(&system).unwrap() else {
        panic!("expected a change");
    };
    repository.apply(&system, &diff).unwrap_err();
    assert_eq!(system.text(sources.as_str()).as_deref(), Some("Types: deb\n"));
    assert_eq!(system.text("/etc/apt/keyrings/mesosphere.asc"), None);
    assert_eq!(
        repository.check(&system).unwrap(),
        Check::Change(diff),
        "the next run tries again"
    );
}

#[test]
fn absent_apt_repository_removes_its_files() {
    let catalog = compile_catalog(|cx| {
        cx.add(apt_repository("mesosphere").absent());
    });
    let mut system = FakeSystem::new();
    for file in [
        "/etc/apt/keyrings/mesosphere.gpg",
        "/etc/apt/sources.list.d/mesosphere.sources",
    ] {
        system = system.with_file(&AbsPath::new(file).unwrap(), "x");
    }
    let (first, _) = apply_twice(&catalog, &system);
    assert_eq!(first.changed, 1);
    assert_eq!(system.text("/etc/apt/keyrings/mesosphere.gpg"), None);
}

const TARBALL_DIGEST: &str = "ed7002b439e9ac845f22357d822bac1444730fbdb6016d3ec9432297b9ec9f73";

fn declare_marathon_archive(cx: &mut Cx<'_>) {
    cx.add(file("/opt/marathon/extra.conf").content("extra\n"));
    cx.add(
        archive("/opt/marathon")
            .from("/var/cache/marathon.tgz")
            .sha256(TARBALL_DIGEST)
            .strip(1),
    );
    cx.add(
        download("/var/cache/marathon.tgz")
            .url("https://downloads.example.com/marathon.tgz")
            .sha256(TARBALL_DIGEST),
    );
    cx.add(directory("/var/cache"));
    cx.add(package("curl"));
}

#[test]
fn archive_is_downloaded_and_unpacked_once() {
    let catalog = compile_catalog(declare_marathon_archive);
    let expected = [
        "directory[/var/cache]",
        "package[curl]",
        "download[/var/cache/marathon.tgz]",
        "archive[/opt/marathon]",
        "file[/opt/marathon/extra.conf]",
    ];
    assert_eq!(resource_order(&compile(declare_marathon_archive)), expected);
    let fresh = || FakeSystem::new().with_url("https://downloads.example.com/marathon.tgz", "content");
    let system = fresh();
    apply_twice(&catalog, &system);
    let marker = format!("sha256 {TARBALL_DIGEST}\nstrip 1\n");
    assert_eq!(system.text("/opt/marathon/.mesos-iac-archive"), Some(marker));
    assert_eq!(system.text("/opt/marathon/extra.conf").as_deref(), Some("extra\n"));

    // Simulate a directory that was unpacked from a different archive. Unpacking the declared archive will replace the
    // whole directory, including `extra.conf`, so the plan for that file is "unknown".
    let old = AbsPath::new("/opt/marathon/.mesos-iac-archive").unwrap();
    let replaced = || {
        fresh()
            .with_file(&old, "sha256 of another\n")
            .with_file(&AbsPath::new("/opt/marathon/extra.conf").unwrap(), "extra\n")
    };
    let before = plan_resource(&catalog, &replaced(), "file[/opt/marathon/extra.conf]");
    assert!(matches!(before, Planned::Unknown { .. }), "{before:?}");
    let system = replaced();
    apply_twice(&catalog, &system);
    assert_eq!(system.text("/opt/marathon/extra.conf").as_deref(), Some("extra\n"));

    // This directory contains a file but was not unpacked from an archive. Unpacking would delete the file, so the
    // check must fail.
    let unmanaged = fresh().with_file(&AbsPath::new("/opt/marathon/other").unwrap(), "data");
    let archive: &Archive = catalog.get("/opt/marathon").unwrap();
    let message = archive.check(&unmanaged).unwrap_err().to_string();
    assert!(message.contains("the directory contains other files"), "{message}");
}

#[test]
fn download_with_wrong_digest_writes_nothing() {
    let catalog = compile_catalog(declare_marathon_archive);
    let system = FakeSystem::new().with_url("https://downloads.example.com/marathon.tgz", "tampered");
    let download: &Download = catalog.get("/var/cache/marathon.tgz").unwrap();
    let Check::Change(diff) = download.check(&system).unwrap() else {
        panic!("expected a change");
    };
    let error = download.apply(&system, &diff).unwrap_err().to_string();
    assert!(error.contains("expected sha256 ed7002b4"), "{error}");
    assert_eq!(system.text("/var/cache/marathon.tgz"), None);
}

#[test]
fn sandbox_does_not_download() {
    let directory = tempfile::tempdir().unwrap();
    let catalog = compile_catalog(declare_marathon_archive);
    let sandbox = Sandbox::open(directory.path(), &catalog, true).unwrap();
    let summary = converge(
        &catalog,
        &sandbox,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut |_| {},
    );
    assert_eq!((summary.unknown, summary.failed), (2, 0));
}

#[test]
fn sysctl_is_set_immediately_and_at_boot() {
    let catalog = compile_catalog(|cx| {
        cx.add(sysctl("net.ipv4.conf.eth0/1.rp_filter").value(1));
    });
    let file = "/etc/sysctl.d/60-net.ipv4.conf.eth0_1.rp_filter.conf";
    let now = AbsPath::new("/proc/sys/net/ipv4/conf/eth0.1/rp_filter").unwrap();
    let set = ["sysctl", "--quiet", "--write", "net.ipv4.conf.eth0/1.rp_filter=1"];
    let system = FakeSystem::new().with_file(&now, "0\n").with_command(set, 0);
    let setting: &Sysctl = catalog.get("net.ipv4.conf.eth0/1.rp_filter").unwrap();
    let Check::Change(diff) = setting.check(&system).unwrap() else {
        panic!("expected a change");
    };
    assert_eq!(
        (&diff.change("now").unwrap().from, &diff.change("now").unwrap().to),
        (&"0".into(), &"1".into())
    );
    // On the fake system, the `sysctl` command succeeds but changes nothing, as if the kernel had rejected the value.
    let error = setting.apply(&system, &diff).unwrap_err().to_string();
    assert!(error.contains("the kernel changed the value to \"0\""), "{error}");
    assert_eq!(
        system.text(file).as_deref(),
        Some("net.ipv4.conf.eth0/1.rp_filter = 1\n")
    );
    assert_eq!(system.machine().commands.len(), 1);
    let system = system.with_file(&now, "1\n");
    assert_eq!(setting.check(&system).unwrap(), Check::NoChange);
    // Simulate a kernel that lacks `rp_filter`: `/proc/sys` exists, but contains only an unrelated parameter.
    let other = FakeSystem::new().with_file(&AbsPath::new("/proc/sys/vm/swappiness").unwrap(), "60\n");
    let error = setting.check(&other).unwrap_err().to_string();
    assert_eq!(
        error,
        "unknown kernel parameter `net.ipv4.conf.eth0/1.rp_filter`: it does not exist on the host"
    );
    // A sandbox has no `/proc/sys`, so the resource only writes its file in `/etc/sysctl.d` and leaves the running
    // kernel alone.
    let directory = tempfile::tempdir().unwrap();
    apply_twice(&catalog, &Sandbox::open(directory.path(), &catalog, true).unwrap());
    assert!(directory.path().join("a").join(file.trim_start_matches('/')).exists());
}

#[test]
fn limits_are_written_to_limits_d() {
    let catalog = compile_catalog(|cx| {
        cx.add(
            limits("mesos")
                .both("mesos", "nofile", 65536)
                .soft("@ops", "core", "unlimited"),
        );
    });
    assert_eq!(
        file_text(&catalog, "/etc/security/limits.d/mesos.conf"),
        "mesos - nofile 65536\n@ops soft core unlimited\n"
    );
}

#[test]
fn invalid_resources_are_rejected() {
    #[track_caller]
    fn assert_rejected(declare: fn(&mut Cx<'_>), reason: &str) {
        let mistakes = compile_errors(declare);
        assert!(mistakes.contains(reason), "{mistakes}");
    }
    assert_rejected(
        |cx| {
            cx.add(timer("a"));
        },
        "incomplete timer /etc/systemd/system/a.timer: a schedule is required",
    );
    assert_rejected(
        |cx| {
            cx.add(unit_file("a"));
        },
        "incomplete unit file /etc/systemd/system/a.service: settings are required",
    );
    assert_rejected(
        |cx| {
            cx.add(unit_file("a").unit("After", "b").content("[Unit]\n"));
        },
        "`.content(…)` cannot be combined with individual settings",
    );
    assert_rejected(
        |cx| {
            cx.add(cron_job("a").command("x"));
        },
        "incomplete cron job \"a\": `.schedule(…)` and `.command(…)` are required",
    );
    assert_rejected(
        |cx| {
            cx.add(cron_job("a").schedule("0 25 * * *").command("x"));
        },
        "invalid hour \"25\": expected 0-23",
    );
    assert_rejected(
        |cx| {
            cx.add(cron_job("a.sh").schedule("@daily").command("x"));
        },
        "expected letters, digits and `-`, `_`",
    );
    assert_rejected(
        |cx| {
            cx.add(apt_repository("a").uri("https://x/").suite("s").component("main"));
        },
        "a signing key is required",
    );
    assert_rejected(
        |cx| {
            cx.add(apt_repository("a").uri("https://x/").suite("s").unsigned());
        },
        "`.component(…)` is required, for example `main`",
    );
    assert_rejected(
        |cx| {
            cx.add(apt_repository("a").uri("x").suite("./").unsigned());
        },
        "expected a URI such as `https://…` or `file:/…`, found \"x\"",
    );
    assert_rejected(
        |cx| {
            cx.add(apt_repository("a").uri("https://x/").suite("./").signed_by("<html>"));
        },
        "the signing key is not an OpenPGP public key",
    );
    assert_rejected(
        |cx| {
            cx.add(download("/a").url("https://a/b"));
        },
        "`.url(…)` and `.sha256(…)` are required",
    );
    assert_rejected(
        |cx| {
            cx.add(archive("/opt").from("/a").sha256(TARBALL_DIGEST));
        },
        "invalid archive directory /opt: it is a top-level directory",
    );
    assert_rejected(
        |cx| {
            cx.add(apt_pin("a").package("mesos").priority(1));
        },
        "one of `.version(…)`, `.origin(…)` and `.release(…)` is required",
    );
}

#[test]
fn check_idempotent_rejects_repeated_changes() {
    #[derive(Role, Clone)]
    #[role(name = "restless")]
    struct NeverConverges;
    impl Declares for NeverConverges {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(command(["build"]).creates("/srv/built"));
            Ok(())
        }
    }
    let cluster = Cluster::new("x").hosts(host("a").role(NeverConverges)).build().unwrap();
    let built = AbsPath::new("/srv/built").unwrap();
    let error = check_idempotent(&cluster, |system| system.with_command(["build"], 0)).unwrap_err();
    assert!(
        error.contains("a: in the second run: ") && error.contains("build"),
        "{error}"
    );
    let with_effect = |system: FakeSystem| system.with_command_that_makes(["build"], &built);
    assert_eq!(check_idempotent(&cluster, with_effect), Ok(()));
}
