//! Strict settings for the server and the client of OpenSSH 8.7 or later.
//!
//! By default, root cannot log in and passwords are rejected. Connect as a user with a key and `sudo`.

use mesos_iac::prelude::*;

/// Settings of the role [`SshHardening`].
#[derive(Attributes)]
#[attributes(prefix = "ssh")]
pub struct Settings {
    /// Ports of the server.
    #[attr(default = [22])]
    ports: Vec<u16>,
    /// Addresses of the server. Defaults to all addresses.
    #[attr(default = Vec::new())]
    listen_addresses: Vec<String>,
    /// Value of `PermitRootLogin`, such as `prohibit-password`.
    #[attr(default = "no")]
    permit_root_login: String,
    /// Accepts passwords as well as keys.
    #[attr(default = false)]
    allows_passwords: bool,
    /// Allows the forwarding of ports, sockets and agents.
    #[attr(default = false)]
    allows_forwarding: bool,
    /// Users who may log in. Defaults to all users.
    #[attr(default = Vec::new())]
    allow_users: Vec<String>,
    /// Groups whose members may log in. Defaults to all groups.
    #[attr(default = Vec::new())]
    allow_groups: Vec<String>,
    /// Group whose members can only use SFTP, within their home directories. Root must own these directories.
    #[attr(default = None)]
    sftp_only_group: Option<String>,
    /// Public keys of the authorities that sign user certificates.
    #[attr(default = Vec::new())]
    trusted_user_ca_keys: Vec<String>,
    /// Public keys that the server rejects. Empty the list and apply before you remove the role: `--prune` would delete the
    /// list but keep `sshd_config`, and the server would reject all keys.
    #[attr(default = Vec::new())]
    revoked_keys: Vec<String>,
    /// Text that the server shows before the login.
    #[attr(default = "")]
    banner: String,
    /// Ciphers of the server and the client.
    #[attr(default = ["chacha20-poly1305@openssh.com", "aes256-gcm@openssh.com", "aes256-ctr"])]
    ciphers: Vec<String>,
    /// Message authentication codes of the server and the client.
    #[attr(default = ["hmac-sha2-512-etm@openssh.com", "hmac-sha2-256-etm@openssh.com", "hmac-sha2-256"])]
    macs: Vec<String>,
    /// Key exchange methods of the server and the client. The defaults do not use `/etc/ssh/moduli`.
    #[attr(default = ["sntrup761x25519-sha512@openssh.com", "curve25519-sha256", "diffie-hellman-group16-sha512"])]
    kex_algorithms: Vec<String>,
    /// Lines of `sshd_config` that override the other settings.
    #[attr(default = Vec::new())]
    server_options: Vec<String>,
    /// Lines at the end of `sshd_config`, for `Match` blocks.
    #[attr(default = Vec::new())]
    match_blocks: Vec<String>,
    /// Lines of `ssh_config` that override the other settings, such as `Host` blocks.
    #[attr(default = Vec::new())]
    client_options: Vec<String>,
}

/// Ensures that OpenSSH has strict settings.
#[derive(Role, Clone)]
#[role(name = "ssh-hardening")]
pub struct SshHardening;

impl Declares for SshHardening {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Settings = cx.attributes()?;
        let server = cx.add(package("openssh-server"));
        let lines = |lines: &[String]| lines.iter().flat_map(|line| [line.trim(), "\n"]).collect::<String>();
        // The server rejects all keys while its list of revoked keys is missing, so these files come first.
        let files = [
            ("/etc/ssh/revoked_keys", lines(&settings.revoked_keys)),
            ("/etc/ssh/trusted_user_ca_keys", lines(&settings.trusted_user_ca_keys)),
            ("/etc/ssh/banner", settings.banner),
        ]
        .map(|(path, content)| cx.add(file(path).content(content).mode(0o644).after(server)));

        // The file includes no others, so neither drop-ins nor the crypto policy of Red Hat can weaken it.
        let config = file("/etc/ssh/sshd_config").content(template!("sshd_config.j2", Settings));
        let config = config.mode(0o600).verify(["/usr/sbin/sshd", "-t", "-f", "{}"]);
        let config = cx.add(config.after(files));
        let unit = service("ssh").named_on(Family::RedHat, "sshd");
        cx.add(unit.enabled().running().restart_on(config));

        let client = cx.add(package("openssh-client").named_on(Family::RedHat, "openssh-clients"));
        let config = file("/etc/ssh/ssh_config").content(template!("ssh_config.j2", Settings));
        cx.add(config.verify(["ssh", "-G", "-F", "{}", "localhost"]).after(client));
        Ok(())
    }
}
