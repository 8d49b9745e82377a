//! A cluster whose attributes can block SSH access, either through a firewall rule or through an invalid `sshd_config`.

use mesos_iac::prelude::*;

/// Attributes that the tests change between runs.
#[derive(Attributes)]
#[attributes(prefix = "lockout")]
struct LockoutAttributes {
    /// If true, the firewall drops new SSH connections.
    #[attr(default = false)]
    firewall: bool,
    /// Port of `sshd`.
    #[attr(default = 22)]
    port: u16,
    /// Additional line for `sshd_config`.
    #[attr(default = "")]
    sshd_line: String,
    /// Text of a file that does not affect SSH.
    #[attr(default = "hello".to_owned())]
    greeting: String,
}

const ALLOW_SSH_RULES: &str = "#!/usr/sbin/nft -f
flush ruleset
";

const BLOCK_SSH_RULES: &str = "#!/usr/sbin/nft -f
flush ruleset
table inet lockout {
    chain input {
        type filter hook input priority 0; policy accept;
        tcp dport 22 tcp flags & (syn | ack) == syn drop
    }
}
";

#[derive(Role, Clone)]
#[role(name = "gate")]
struct SshAccess;

impl Declares for SshAccess {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let rules = if cx.get(LockoutAttributes::FIREWALL)? {
            BLOCK_SSH_RULES
        } else {
            ALLOW_SSH_RULES
        };
        let nftables = cx.add(package("nftables"));
        let rules = cx.add(
            file("/etc/nftables.conf")
                .content(rules)
                .mode(Mode::new(0o755)?)
                .after(nftables),
        );
        cx.add(service("nftables").enabled().running().restart_on(rules));
        let port = cx.get(LockoutAttributes::PORT)?;
        let config = cx.add(
            file("/etc/ssh/sshd_config.d/lockout.conf")
                .content(format!("Port {port}\n{}", cx.get(LockoutAttributes::SSHD_LINE)?)),
        );
        cx.add(service("ssh").enabled().running().restart_on(config));
        cx.add(file("/etc/lockout-greeting").content(cx.get(LockoutAttributes::GREETING)?));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("lockout")
        .appliance(appliance("gate").role(SshAccess))
        .hosts(hosts("lab-0-[0-9]").appliance("gate"))
        .build()
}
