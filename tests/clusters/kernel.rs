//! The definitions for the virtual machine of `tests/hosts/kernel`. `CASE` selects them, separated by commas, and `N`
//! is a revision.

use mesos_iac::prelude::*;

fn variable(name: &str, default: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| default.to_owned())
}

#[derive(Role, Clone)]
#[role(name = "cases")]
struct Cases;

impl Declares for Cases {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let n: u32 = variable("N", "1")
            .parse()
            .map_err(|_| Error::message("invalid N: expected a number"))?;
        for case in variable("CASE", "").split(',') {
            declare(case, n, cx)?;
        }
        Ok(())
    }
}

fn sh(script: &str) -> [&str; 3] {
    ["sh", "-c", script]
}

fn declare(case: &str, n: u32, cx: &mut Cx<'_>) -> Result<()> {
    match case {
        "" => {}
        // N=2 grows both volumes and the swap file, and changes the mount options.
        "storage" => {
            cx.add(volume_group("data").device("/dev/vdb"));
            for (name, fstype, size) in [("e", "ext4", 100 * n), ("x", "xfs", 220 + 100 * n)] {
                cx.add(logical_volume(format!("data/{name}")).size(format!("{size}M")));
                cx.add(filesystem(format!("/dev/data/{name}")).fstype(fstype).label(name));
                let source = if name == "e" {
                    "LABEL=e".to_owned()
                } else {
                    format!("/dev/data/{name}")
                };
                let options = if n == 1 { "noatime" } else { "nodev" };
                cx.add(
                    mount(format!("/srv/{name}"))
                        .source(source)
                        .fstype(fstype)
                        .options(options),
                );
                cx.add(file(format!("/srv/{name}/data")).content("kept\n"));
            }
            cx.add(swap("/swapfile").size(format!("{}M", 16 * n)));
            cx.add(swap("/srv/x/swapfile").size("16M").priority(3));
            cx.add(logical_volume("data/swap").size(format!("{}M", 32 * n)));
            cx.add(swap("/dev/data/swap").priority(10));
        }
        "kernel" => {
            let bridge = cx.add(kernel_module("br_netfilter"));
            cx.add(sysctl("net.bridge.bridge-nf-call-iptables").value(0).after(bridge));
            cx.add(kernel_module("nf_conntrack").option("hashsize", 4096));
            cx.add(kernel_module("dummy").blacklist());
            cx.add(sysctl("vm.swappiness").value(7));
            cx.add(sysctl("net.ipv4.ip_local_port_range").value("32768 57344"));
            // Debian's /usr/lib/sysctl.d/99-protect-links.conf sets this to 2.
            cx.add(sysctl("fs.protected_regular").value(1));
            cx.add(hostname("vm-1"));
        }
        // Only the volumes of `storage`.
        "grow" => {
            cx.add(logical_volume("data/e").size(format!("{}M", 100 * n)));
            cx.add(logical_volume("data/x").size(format!("{}M", 220 + 100 * n)));
        }
        "reboot" => {
            let flag = cx.add(file("/etc/needs-boot").content(format!("{n}\n")));
            let rebooted = cx.add(reboot().on_change_of(flag));
            cx.add(file("/run/after-boot").content("x\n").after(rebooted));
        }
        // Three steps of 20 files. Each step has a rerun that appends its revision to a flushed log.
        "power" => {
            cx.add(directory("/etc/power"));
            let mut before = None;
            for step in 0..3 {
                let mut files = Vec::new();
                for i in 0..20 {
                    let text = format!("revision {n}\n").repeat(400) + "end\n";
                    let one = file(format!("/etc/power/{step}-{i}")).content(text);
                    files.push(match before {
                        Some(before) => cx.add(one.after(before)),
                        None => cx.add(one),
                    });
                }
                let script = format!(
                    "cat /etc/power/{step}-* | sort -u | xargs >>/var/log/rerun-{step}; sync /var/log/rerun-{step}"
                );
                cx.add(
                    command(sh(&script))
                        .name(format!("rerun-{step}"))
                        .refresh_only()
                        .rerun_on(files.clone()),
                );
                if step == 0 {
                    let unit = unit_file("power.service")
                        .exec_start(["/bin/sleep", "infinity"])
                        .wanted_by("multi-user.target");
                    cx.add(unit);
                    cx.add(service("power").enabled().running().restart_on(files.clone()));
                }
                let pause = command(["sleep", "0.3"])
                    .name(format!("pause-{step}"))
                    .on_every_apply()
                    .not_a_change();
                before = Some(cx.add(pause.after(files)));
            }
            cx.add(
                line("/etc/power.conf")
                    .create()
                    .matching("^revision")
                    .content(format!("revision {n}")),
            );
        }
        // A rerun that, like most programs, does not flush its output.
        "unflushed" => {
            let source = cx.add(file("/etc/map.source").content(format!("revision {n}\n")));
            let script = "rm -f /etc/map.db; cat /etc/map.source >/etc/map.db";
            cx.add(command(sh(script)).name("map").refresh_only().rerun_on(source));
        }
        // The same with the output on another file system (/srv/e of `storage`).
        "elsewhere" => {
            let source = cx.add(file("/etc/other.source").content(format!("revision {n}\n")));
            let script = "cat /etc/other.source >/srv/e/other.new && mv /srv/e/other.new /srv/e/other.db";
            cx.add(command(sh(script)).name("other").refresh_only().rerun_on(source));
        }
        // A guard whose file is not flushed.
        "creates" => {
            let path = format!("/etc/token-{n}");
            cx.add(
                command(sh(&format!("head -c 64 /dev/urandom >{path}")))
                    .name("token")
                    .creates(&path),
            );
        }
        "package" => {
            cx.add(apt_repository("local").uri("file:/srv/repo").suite("./").unsigned());
            let probe = cx.add(package(format!("probe-{n}")));
            let script = format!("echo {n} >>/var/log/rerun-package; sync /var/log/rerun-package");
            cx.add(
                command(sh(&script))
                    .name("rerun-package")
                    .refresh_only()
                    .rerun_on(probe),
            );
        }
        // N=1 is good. N=2 makes sshd listen on a port that is not forwarded.
        "sshd" => {
            let port = if n == 2 { 2222 } else { 22 };
            let config = cx.add(file("/etc/ssh/sshd_config.d/port.conf").content(format!("Port {port}\n")));
            cx.add(service("ssh").running().restart_on(config));
        }
        // A file that a rerun generates. Combine it with `sshd`, `--confirm` and a reboot.
        "generated" => {
            let port = if n == 2 { 2222 } else { 22 };
            let source = cx.add(file("/etc/generated.source").content(format!("Port {port}\n")));
            let copy = command(["cp", "/etc/generated.source", "/etc/generated.conf"]);
            cx.add(copy.name("generate").refresh_only().rerun_on(source));
        }
        // Settings that a boot reads early. Combine them with `sshd`, `--confirm` and a reboot.
        "early" => {
            cx.add(sysctl("vm.swappiness").value(10 * n));
            cx.add(file("/etc/sysctl.d/70-early.conf").content(format!("vm.vfs_cache_pressure = {}\n", 100 + n)));
            cx.add(hostname(format!("early-{n}")));
        }
        "selinux" => {
            cx.add(selinux_boolean("httpd_can_network_connect").value(true));
            cx.add(selinux_context("/srv/www(/.*)?").setype("httpd_sys_content_t"));
            cx.add(directory("/srv/www"));
            cx.add(file("/srv/www/index.html").content(format!("{n}\n")));
            cx.add(symlink("/srv/www/link", "index.html"));
            cx.add(user("deploy").create_home().home("/home/deploy"));
            let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX backup";
            cx.add(authorized_key("deploy", key));
            cx.add(timezone("Europe/Berlin"));
            cx.add(line("/etc/hosts").content("198.18.0.9 other"));
            let unit = cx.add(
                unit_file("probe.service")
                    .exec_start(["/bin/sleep", "infinity"])
                    .wanted_by("multi-user.target"),
            );
            cx.add(service("probe").enabled().running().restart_on(unit));
        }
        "enforcing" | "permissive" => drop(cx.add(selinux_mode(case))),
        // One unit for each data disk.
        "data-disks" => {
            for disk in cx.facts()?.disks().iter().filter(|disk| !disk.is_system) {
                let name = format!("disk-{}", disk.name);
                cx.add(unit_file(format!("{name}.service")).exec_start([
                    "/usr/bin/tail",
                    "-f",
                    &format!("/sys/block/{}/size", disk.name),
                ]));
                cx.add(service(name).running());
            }
        }
        // A new file system whose mount point has a rule of its own.
        "labeled-mount" => {
            cx.add(logical_volume("data/site").size("16M"));
            cx.add(filesystem("/dev/data/site").fstype("ext4"));
            cx.add(mount("/srv/site").source("/dev/data/site").fstype("ext4"));
            cx.add(selinux_context("/srv/site(/.*)?").setype("httpd_sys_content_t"));
            cx.add(directory("/srv/site").mode(0o755));
            cx.add(file("/srv/site/index.html").content("x\n"));
        }
        // An entry that stops the next boot.
        "bad-fstab" => {
            let entry = mount("/srv/missing").source("/dev/vdz").fstype("ext4");
            cx.add(entry.options("x-systemd.device-timeout=5").fstab_only());
        }
        other => return Err(Error::message(format!("unknown case {other:?}"))),
    }
    Ok(())
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("vm")
        .facts_file(variable("FACTS", "facts.json"))
        .hosts(host("vm").connect("127.0.0.1").port(22422).role(Cases))
        .build()
}
