//! The strict level of hardening.

use super::host::require_debian;
use super::{Fail2ban, SecurityUpdates, SshHardening};
use crate::prelude::*;
use std::collections::BTreeMap;

/// Settings of [`StrictHardening`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.strict")]
pub struct StrictSettings {
    /// Text that the host shows before each login.
    #[attr(
        default = "Authorized access only. Unauthorized use is prohibited. This system is monitored and logged, and \
        its records may serve as legal evidence."
    )]
    banner: String,
    /// Parameters of the kernel. A container keeps those that it cannot set for itself.
    #[attr(default = [
        ("dev.tty.ldisc_autoload", "0"),
        ("fs.protected_fifos", "2"),
        ("fs.protected_hardlinks", "1"),
        ("fs.protected_regular", "2"),
        ("fs.protected_symlinks", "1"),
        ("fs.suid_dumpable", "0"),
        ("kernel.core_uses_pid", "1"),
        ("kernel.dmesg_restrict", "1"),
        ("kernel.kptr_restrict", "2"),
        ("kernel.sysrq", "0"),
        ("kernel.unprivileged_bpf_disabled", "1"),
        ("kernel.yama.ptrace_scope", "1"),
        ("net.core.bpf_jit_harden", "2"),
        ("net.ipv4.conf.all.accept_redirects", "0"),
        ("net.ipv4.conf.all.accept_source_route", "0"),
        ("net.ipv4.conf.all.log_martians", "1"),
        // The value 1 would drop the packets of a host whose answers leave through another interface.
        ("net.ipv4.conf.all.rp_filter", "2"),
        ("net.ipv4.conf.all.send_redirects", "0"),
        ("net.ipv4.conf.default.accept_redirects", "0"),
        ("net.ipv4.conf.default.accept_source_route", "0"),
        ("net.ipv4.conf.default.log_martians", "1"),
        ("net.ipv4.conf.default.send_redirects", "0"),
        ("net.ipv4.tcp_syncookies", "1"),
        ("net.ipv6.conf.all.accept_redirects", "0"),
        ("net.ipv6.conf.default.accept_redirects", "0"),
    ])]
    kernel: BTreeMap<String, String>,
    /// Kernel modules that cannot be loaded.
    #[attr(default = ["dccp", "firewire-core", "rds", "sctp", "tipc", "usb-storage"])]
    blocked_modules: Vec<String>,
}

/// Selects the strict level of hardening; see [`StrictSettings`]. Includes [`SshHardening`], [`SecurityUpdates`] and
/// [`Fail2ban`], but not [`Firewall`](super::Firewall). Needs the Debian family.
///
/// SSH then offers only modern algorithms, allows three attempts, and forwards no connections. Other users cannot enter the
/// home of an [`Account`](super::Account) below `/home`. The daemons of Prometheus run in a sandbox.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "strict-hardening")]
pub struct StrictHardening;

/// Options of sshd. A list that starts with `-` removes algorithms from the defaults of the installed release.
pub(super) const SSH_OPTIONS: [(&str, &str); 11] = [
    ("AllowStreamLocalForwarding", "no"),
    ("AllowTcpForwarding", "no"),
    ("Banner", "/etc/issue.net"),
    ("ClientAliveCountMax", "2"),
    ("Compression", "no"),
    ("HostKeyAlgorithms", "-ecdsa-*,sk-ecdsa-*,ssh-rsa*"),
    (
        "KexAlgorithms",
        "-ecdh-sha2-*,diffie-hellman-group14-*,diffie-hellman-group-exchange-*",
    ),
    ("MACs", "hmac-sha2-512-etm@openssh.com,hmac-sha2-256-etm@openssh.com"),
    ("MaxAuthTries", "3"),
    ("PrintLastLog", "yes"),
    ("TCPKeepAlive", "no"),
];

/// Settings of systemd for a daemon that needs only files and the network.
pub(super) const SANDBOX: [(&str, &str); 16] = [
    ("CapabilityBoundingSet", ""),
    ("LockPersonality", "yes"),
    ("MemoryDenyWriteExecute", "yes"),
    ("PrivateDevices", "yes"),
    ("PrivateTmp", "yes"),
    ("ProtectControlGroups", "yes"),
    ("ProtectHostname", "yes"),
    ("ProtectKernelLogs", "yes"),
    ("ProtectKernelModules", "yes"),
    ("ProtectKernelTunables", "yes"),
    ("RestrictAddressFamilies", "AF_INET AF_INET6 AF_NETLINK AF_UNIX"),
    ("RestrictNamespaces", "yes"),
    ("RestrictRealtime", "yes"),
    ("RestrictSUIDSGID", "yes"),
    ("SystemCallArchitectures", "native"),
    ("SystemCallFilter", "@system-service adjtimex"),
];

fn declare_kernel(cx: &mut Cx<'_>, settings: &StrictSettings) -> Result<()> {
    let is_container = success_of(["systemd-detect-virt", "--quiet", "--container"]).named("container");
    let is_container = cx.observe(is_container)?;
    let has_network = success_of(["test", "-w", "/proc/sys/net/ipv4/conf/all/rp_filter"]).named("own network settings");
    let has_network = cx.observe(has_network)?;
    for (name, value) in &settings.kernel {
        let declare = |cx: &mut Cx<'_>| cx.add(sysctl(name).value(value).if_supported());
        match name.starts_with("net.ipv") {
            true => cx.when_observed(&has_network, declare),
            false => cx.when_observed(!&is_container, declare),
        };
    }
    let mut lines = "# Managed by mesos-iac.\n".to_owned();
    for module in &settings.blocked_modules {
        let module = super::checks::check_word("name of a module", module, "-_")?;
        lines.extend(["blacklist ", module, "\ninstall ", module, " /bin/true\n"]);
    }
    cx.add(directory("/etc/modprobe.d"));
    cx.add(file("/etc/modprobe.d/strict.conf").content(lines));
    // A core dump has the secrets of its process.
    cx.add(limits("strict").hard("*", "core", 0));
    cx.add(directory("/etc/systemd/coredump.conf.d"));
    let no_dumps = "# Managed by mesos-iac.\n[Coredump]\nStorage=none\nProcessSizeMax=0\n";
    cx.add(file("/etc/systemd/coredump.conf.d/strict.conf").content(no_dumps));
    Ok(())
}

fn declare_logins(cx: &mut Cx<'_>, banner: &str) {
    for path in ["/etc/issue", "/etc/issue.net"] {
        cx.add(file(path).content(format!("{}\n", banner.trim_end())));
    }
    for (name, value) in [
        ("HOME_MODE", "0700"),
        ("SHA_CRYPT_MAX_ROUNDS", "100000"),
        ("SHA_CRYPT_MIN_ROUNDS", "100000"),
        ("UMASK", "027"),
    ] {
        cx.add(
            line("/etc/login.defs")
                .matching(&format!(r"^{name}\s"))
                .content(format!("{name} {value}")),
        );
    }
    // These reject weak passwords, and give each user a private directory for temporary files.
    cx.add(packages(["libpam-pwquality", "cracklib-runtime", "libpam-tmpdir"]));
}

fn declare_audits(cx: &mut Cx<'_>, settings: &StrictSettings) {
    let [debsums, _] = ["debsums", "apt-show-versions"].map(|name| cx.add(package(name).install_recommends(false)));
    let schedule = line("/etc/default/debsums").matching("^CRON_CHECK=");
    let schedule = cx.add(schedule.content("CRON_CHECK=weekly").after(debsums));
    let in_force = safeguard("strict-settings").script(include_str!("safeguards/strict-settings.sh"));
    cx.add(
        in_force
            .arguments(&settings.blocked_modules)
            .only_warns()
            .after(schedule),
    );
}

impl Declares for StrictHardening {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(SshHardening);
        cx.include(SecurityUpdates);
        cx.include(Fail2ban);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let settings: StrictSettings = cx.attributes()?;
        super::checks::report_lost_defaults(cx, StrictSettings::KERNEL)?;
        declare_kernel(cx, &settings)?;
        declare_logins(cx, &settings.banner);
        declare_audits(cx, &settings);
        Ok(())
    }
}
