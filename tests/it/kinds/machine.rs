//! Tests of machine settings, such as mounts, swap and kernel modules. They need no real host.

use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeHost, FakeSystem};

const CA_CERTIFICATE_PEM: &str = include_str!("../../clusters/life_cycles/authority.crt");

type Recipe = fn(&mut Cx<'_>);

macro_rules! recipe {
    ($($declaration:expr),+) => {
        (|cx| { $(cx.add($declaration);)+ }) as Recipe
    };
}

fn path(path: &str) -> AbsPath {
    AbsPath::new(path).unwrap()
}

/// Returns a fake system that has `files`, such as the kernel's tables in `/proc`, and on which `commands` succeed.
fn fake_kernel(files: &[(&str, &str)], commands: &[&str]) -> FakeSystem {
    let system = FakeSystem::new().with_file(&path("/proc/sys/kernel/osrelease"), "6.1\n");
    let system = files
        .iter()
        .fold(system, |system, (name, text)| system.with_file(&path(name), text));
    commands
        .iter()
        .fold(system, |system, line| system.with_command(line.split(' '), 0))
}

/// Applies a recipe to a fake host. Returns that host and the commands that it ran.
fn apply(system: FakeSystem, recipe: Recipe) -> (FakeHost, Vec<String>) {
    let mut host = FakeHost::with_system(system);
    host.converge(&compile(recipe).hosts[0]);
    let commands = host
        .system()
        .machine()
        .commands
        .iter()
        .map(ToString::to_string)
        .collect();
    (host, commands)
}

#[test]
fn invalid_input_is_rejected() {
    for (recipe, expected) in [
        (recipe!(mount("/a")), "`.source(…)` is required"),
        (recipe!(mount("/").absent()), "root file system cannot be unmounted"),
        (recipe!(mount("/a").source("b").options("ro, rw")), "without spaces"),
        (recipe!(mount("/a").source("b\n/c")), "invalid mount source"),
        (
            recipe!(mount("/a").source("//b/c").options("password=x")),
            "use `credentials=PATH`",
        ),
        (
            recipe!(mount("/a").source("b").now_only().fstab_only()),
            "cannot be combined",
        ),
        (recipe!(swap("/a").size("512")), "invalid swap size"),
        (recipe!(swap("/dev/sda").size("1G")), "a device takes no"),
        (recipe!(hostname("db_1")), "invalid host name"),
        (recipe!(timezone("../passwd")), "invalid time zone"),
        (recipe!(locale("C.UTF-8").absent()), "neither built in"),
        (recipe!(kernel_module("-r x")), "invalid kernel module"),
        (
            recipe!(kernel_module("a").option("b", 1).blacklist()),
            "cannot be combined",
        ),
        (
            recipe!(ca_certificate("a").content(CA_CERTIFICATE_PEM)),
            "missing operating system",
        ),
        (recipe!(tmpfiles("a").entry("d run/a")), "an absolute path"),
        (recipe!(tmpfiles("a").entry("d /run/a app")), "an octal mode"),
        (recipe!(logrotate("a.bak").path("/a")), "other names are ignored"),
        (
            recipe!(logrotate("a").path("/a").frequency("often")),
            "invalid frequency",
        ),
        (
            recipe!(logrotate("a").path("/a").postrotate("x\nendscript")),
            "invalid logrotate script",
        ),
        (recipe!(filesystem("/dev/a")), "invalid file system type"),
        (recipe!(filesystem("sdb1").fstype("xfs")), "absolute"),
        (
            recipe!(filesystem("/dev/a").fstype("xfs").label("thirteen-long")),
            "at most 12",
        ),
        (recipe!(volume_group("a")), "`.device(…)` is required"),
        (recipe!(logical_volume("a").size("1G")), "`GROUP/VOLUME`"),
        (recipe!(logical_volume("a/b").size("101%VG")), "invalid volume size"),
        (recipe!(selinux_boolean("a")), "`.value(…)` is required"),
        (recipe!(selinux_context("/a/").setype("b_t")), "without a final `/`"),
    ] {
        let text = compile_errors(recipe);
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn two_values_for_one_setting_conflict() {
    for (recipe, expected) in [
        (recipe!(hostname("a"), hostname("b")), "/etc/hostname"),
        (recipe!(timezone("UTC"), timezone("CET")), "/etc/localtime"),
        (
            recipe!(locale("C").system_default(), locale("eo").system_default()),
            "default locale",
        ),
        (
            recipe!(filesystem("/dev/a").fstype("xfs"), volume_group("b").device("/dev/a")),
            "content of /dev/a",
        ),
    ] {
        let text = compile_errors(recipe);
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn storage_is_ordered_from_disk_to_directory() {
    let compiled = compile(recipe!(
        directory("/srv/logs").owner("root"),
        mount("/srv/logs").source("LABEL=logs"),
        filesystem("/dev/data/logs").fstype("xfs").label("logs"),
        logical_volume("data/logs").size("1G"),
        volume_group("data").device("/dev/vdb"),
        package("lvm2")
    ));
    let expected = [
        "package[lvm2]",
        "volume-group[data]",
        "logical-volume[data/logs]",
        "filesystem[/dev/data/logs]",
        "mount[/srv/logs]",
        "directory[/srv/logs]",
    ];
    assert_eq!(resource_order(&compiled), expected);
}

#[derive(Role, Clone)]
#[role(name = "machine-settings")]
#[resource(mount("/srv/a").source("/dev/a/b"))]
#[resource(swap("/swapfile").size("1G"))]
#[resource(hostname("a"))]
#[resource(timezone("UTC"))]
#[resource(locale("de_DE.UTF-8").system_default())]
#[resource(kernel_module("overlay"))]
#[resource(ca_certificate("a").content(CA_CERTIFICATE_PEM))]
#[resource(tmpfiles("a").entry("d /run/a"))]
#[resource(logrotate("a").path("/var/log/a"))]
#[resource(filesystem("/dev/a/b").fstype("xfs"))]
#[resource(volume_group("a").device("/dev/vdb"))]
#[resource(logical_volume("a/b").size("1G"))]
#[resource(selinux_boolean("a").value(true))]
#[resource(selinux_context("/srv/a").setype("a_t"))]
struct AllMachineKinds;

#[test]
fn fake_host_simulates_all_kinds() {
    let cluster = Cluster::new("x").hosts(host("a").os(Os::rocky("9")).role(AllMachineKinds));
    let compiled = cluster.build().unwrap().compile().unwrap();
    let mut host = FakeHost::converged(&compiled.hosts[0]);
    assert_eq!(host.changed().len(), 14, "{:#?}", host.events());
    assert_eq!(host.system().text("/etc/locale.conf").unwrap(), "LANG=de_DE.UTF-8\n");
    assert_eq!(
        host.system().text("/etc/pki/ca-trust/source/anchors/a.crt").unwrap(),
        CA_CERTIFICATE_PEM
    );
    host.converge(&compiled.hosts[0]);
    assert!(host.changed().is_empty(), "{:?}", host.changed());
}

#[derive(Role, Clone)]
#[role(name = "machine-authority")]
struct CaCertificateRole(String);

impl Declares for CaCertificateRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(ca_certificate("a").content(self.0.as_str()));
        Ok(())
    }
}

#[test]
fn ca_certificate_rejects_bundles_and_keys() {
    for (pem, expected) in [
        (CA_CERTIFICATE_PEM.repeat(2), "declare each certificate separately"),
        (
            CA_CERTIFICATE_PEM.replace("CERTIFICATE", "PRIVATE KEY"),
            "contains a private key",
        ),
        ("/etc/ssl/a.crt".to_owned(), "expected PEM format"),
    ] {
        let cluster = Cluster::new("x").hosts(host("a").os(Os::debian("12")).role(CaCertificateRole(pem)));
        let text = cluster.build().unwrap().compile().unwrap_err().to_string();
        assert!(text.contains(expected) && !text.contains("MII"), "{text}");
    }
}

#[test]
fn mount_replaces_only_its_own_lines() {
    let fstab = "# /dev/old /a ext4\n/dev/b\t/a/ ext4\n/dev/c  /ab xfs ro 0 2\n/dev/d /a ext4";
    let system = FakeSystem::new().with_file(&path("/etc/fstab"), fstab);
    let (host, _) = apply(system, recipe!(mount("/a").source("UUID=1").fstype("xfs").pass(2)));
    let expected = "# /dev/old /a ext4\nUUID=1 /a xfs defaults 0 2\n/dev/c  /ab xfs ro 0 2\n";
    assert_eq!(host.system().text("/etc/fstab").unwrap(), expected);
}

#[test]
fn mount_keeps_undeclared_fstab_fields() {
    for (before, after) in [
        ("/dev/b /a xfs rw 1 2\t# disk #2\n", "/dev/b /a xfs ro 1 2\t# disk #2\n"),
        ("/dev/b /a xfs # 1 2\n", "/dev/b /a xfs ro 0 0 # 1 2\n"),
        ("/dev/b  /a  xfs  ro  1  2\n", "/dev/b  /a  xfs  ro  1  2\n"),
    ] {
        let system = FakeSystem::new().with_file(&path("/etc/fstab"), before);
        let (host, _) = apply(
            system,
            recipe!(mount("/a").source("/dev/b").fstype("xfs").options("ro")),
        );
        assert_eq!(host.system().text("/etc/fstab").unwrap(), after);
    }
}

#[test]
fn absent_wildcard_swap_turns_all_swap_off() {
    let files = [
        (
            "/proc/swaps",
            "Filename Type Size Used Priority\n/dev/a partition 8 0 -2\n",
        ),
        (
            "/etc/fstab",
            "UUID=1 none swap sw 0 0\n/dev/b /b ext4\n/swap swap swap\n",
        ),
    ];
    let (host, commands) = apply(fake_kernel(&files, &["swapoff /dev/a"]), recipe!(swap("*").absent()));
    assert_eq!(commands, ["swapoff /dev/a"]);
    assert_eq!(host.system().text("/etc/fstab").unwrap(), "/dev/b /b ext4\n");
}

#[test]
fn swap_is_turned_on_and_keeps_its_uuid() {
    let files = [("/srv/a", ""), ("/etc/fstab", "UUID=1 none swap defaults 0 0\n")];
    let system = fake_kernel(&files, &["swapon --priority 3 /srv/a"])
        .with_output(["blkid", "-p", "-o", "export", "/srv/a"], "UUID=1\nTYPE=swap\n");
    let (host, commands) = apply(system, recipe!(swap("/srv/a").priority(3)));
    assert_eq!(commands.last().unwrap(), "swapon --priority 3 /srv/a");
    assert_eq!(
        host.system().text("/etc/fstab").unwrap(),
        "UUID=1 none swap defaults,pri=3 0 0\n"
    );
}

#[test]
fn kernel_modules_are_loaded_and_unloaded() {
    let files = [
        ("/proc/modules", "usb_storage 1 0 - Live\nbridge 1 0 - Live\n"),
        ("/lib/modules/6.1/modules.builtin", "kernel/fs/built-in.ko\n"),
    ];
    let system = fake_kernel(&files, &["modprobe overlay", "modprobe --remove usb_storage"])
        .with_output(["modprobe", "--dry-run", "--verbose", "overlay"], "insmod overlay.ko\n");
    let recipe = recipe!(
        kernel_module("overlay"),
        kernel_module("bridge"),
        kernel_module("built_in"),
        kernel_module("usb-storage").blacklist()
    );
    let (host, mut commands) = apply(system, recipe);
    commands.retain(|command| !command.contains("--dry-run"));
    assert_eq!(commands, ["modprobe overlay", "modprobe --remove usb_storage"]);
    assert_eq!(host.changed().len(), 4);
}

#[test]
fn selinux_booleans_and_contexts_are_applied() {
    let files = [
        ("/etc/selinux/config", "SELINUXTYPE=targeted\n"),
        ("/var/lib/selinux/targeted/active/booleans.local", "stored=1\n"),
        ("/sys/fs/selinux/enforce", "1"),
        ("/sys/fs/selinux/booleans/stored", "0 0"),
        ("/sys/fs/selinux/booleans/new", "1 1"),
        ("/srv/www", ""),
    ];
    let expected = [
        "setsebool stored on",
        "setsebool -P new off",
        "semanage fcontext --add --type a_t /srv/www",
        "restorecon -R /srv/www",
    ];
    let recipe = recipe!(
        selinux_boolean("stored").value(true),
        selinux_boolean("new").value(false),
        selinux_context("/srv/www").setype("a_t")
    );
    assert_eq!(apply(fake_kernel(&files, &expected), recipe).1, expected);
}

#[test]
fn invalid_mount_does_not_change_fstab() {
    let fstab = "/dev/a /a ext4 defaults 0 0\n";
    let files = [
        ("/etc/fstab", fstab),
        ("/dev/a", ""),
        ("/proc/self/mountinfo", "1 0 8:1 / /a rw - ext4 /dev/a rw\n"),
    ];
    for (recipe, expected) in [
        (recipe!(mount("/a").source("UUID=typo")), "UUID=typo does not exist"),
        (recipe!(mount("/a").source("/dev/a").fstype("xfs")), "is ext4, not xfs"),
    ] {
        let (host, _) = apply(
            fake_kernel(&files, &[]).with_command(["findfs", "UUID=typo"], 1),
            recipe,
        );
        assert!(format!("{:?}", host.events()).contains(expected), "{:?}", host.events());
        assert_eq!(host.system().text("/etc/fstab").unwrap(), fstab);
    }
}

#[test]
fn mount_passwords_are_rejected_and_hidden() {
    for option in [
        "secret=hunter2",
        "pass=hunter2",
        "password2=hunter2",
        "username=u%hunter2",
    ] {
        let error =
            super::code::assert_rejected(mount("/a").source("//b/c").options(option), "could read the password");
        assert!(!error.contains("hunter2"), "{error}");
        let system = FakeSystem::new().with_file(&path("/etc/fstab"), format!("//b/c /a cifs ro,{option}\n"));
        let (host, _) = apply(system, recipe!(mount("/a").absent()));
        let events = format!("{:?}", host.events());
        assert!(
            events.contains("ro,(hidden)") && !events.contains("hunter2"),
            "{events}"
        );
    }
}

#[test]
fn blacklist_of_a_busy_module_is_reverted() {
    let system =
        fake_kernel(&[("/proc/modules", "vfat 1 1 - Live\n")], &[]).with_command(["modprobe", "--remove", "vfat"], 1);
    let (host, commands) = apply(system, recipe!(kernel_module("vfat").blacklist()));
    assert_eq!(commands, ["modprobe --remove vfat"]);
    assert_eq!(host.system().read(&path("/etc/modprobe.d/60-vfat.conf")).unwrap(), None);
}

#[test]
fn failed_resize_turns_swap_on_again() {
    let files = [
        ("/srv/a", ""),
        ("/proc/swaps", "Filename Type Size Used Priority\n/srv/a file 8 0 3\n"),
    ];
    let write = "dd if=/dev/zero of=/srv/a.mesos-iac-new bs=1M count=2 conv=fsync status=none";
    let system = fake_kernel(&files, &["swapoff /srv/a", "swapon --priority 3 /srv/a"])
        .with_output(["blkid", "-p", "-o", "export", "/srv/a"], "TYPE=swap\n")
        .with_output(["stat", "--format=%s", "/srv/a"], "1048576\n")
        .with_command(write.split(' '), 1);
    let (_, commands) = apply(system, recipe!(swap("/srv/a").size("2M")));
    let is_change = |command: &&String| command.starts_with("swap") || command.starts_with("dd ");
    let changes: Vec<&String> = commands.iter().filter(is_change).collect();
    assert_eq!(changes, ["swapoff /srv/a", write, "swapon --priority 3 /srv/a"]);
}

#[test]
fn mirror_sized_in_percent_is_not_extended() {
    let planned = |recipe| {
        let lvm = |command, columns| {
            let words = format!("lvm {command} --noheadings --nosuffix --units=b --separator=| -o {columns}");
            words.split(' ').map(str::to_owned).collect::<Vec<_>>()
        };
        // The volume group has 100 extents of 1 MiB, and the volume has a size of 25 extents. A plain volume must grow
        // to reach `50%VG`. A mirror stores two copies, so it already occupies 50 extents.
        let groups = lvm("vgs", "vg_uuid,vg_name,vg_extent_size,vg_extent_count,vg_free_count");
        let system = fake_kernel(&[], &[])
            .with_output(groups, "id|data|1048576|100|50\n")
            .with_output("lvm lvs --noheadings -o lv_tags data/logs".split(' '), "")
            .with_output(lvm("lvs", "lv_name,vg_name,lv_size"), "logs|data|26214400\n");
        let mut plan = plan(&compile(recipe).hosts[0].catalog, &system, &Ledger::default());
        plan.resources.remove(0).planned
    };
    let plain = planned(recipe!(logical_volume("data/logs").size("50%VG")));
    assert!(matches!(plain, Planned::WouldChange(_)), "{plain:?}");
    let mirror = recipe!(
        logical_volume("data/logs")
            .size("50%VG")
            .lvcreate_options(["--mirrors=1"])
    );
    assert_eq!(planned(mirror), Planned::NoChange);
}

#[test]
fn changed_zone_and_name_leave_no_orphan() {
    #[derive(Role, Clone)]
    #[role(name = "machine-names")]
    struct Names(Option<&'static str>);
    impl Declares for Names {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            if let Some(name) = self.0 {
                cx.add(timezone(name));
                cx.add(hostname(name.to_lowercase()));
            }
            Ok(())
        }
    }
    let cluster = |name| Cluster::new("x").hosts(host("a").role(Names(name))).build().unwrap();
    let mut fake = mesos_iac::testing::FakeCluster::new(&cluster(Some("UTC"))).unwrap();
    for (name, expected) in [(Some("CET"), &[][..]), (None, &["cet", "CET"])] {
        assert_eq!(fake.apply().changes().len(), 2);
        let run = fake.redefine(&cluster(name)).unwrap().plan();
        let orphans = run.plan("a").unwrap().orphans.iter();
        assert_eq!(
            orphans.map(|orphan| orphan.id.key.as_str()).collect::<Vec<_>>(),
            expected
        );
    }
}
