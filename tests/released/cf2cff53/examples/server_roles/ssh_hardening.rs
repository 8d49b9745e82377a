//! Strict settings for the server and the client of OpenSSH 8.7 or later.
//!
//! By default, the role disables root login and password login. Connect as a user who has an SSH key and may use
//! `sudo`.
//!
//! To avoid a lockout, use `apply --confirm 60s`, which restores the old files if a fresh SSH login fails after the
//! run. The role also rejects settings that would block the SSH user or port declared for a host. That check ignores
//! `~/.ssh/config`, `--user` and the user's groups.
//!
//! The role replaces `sshd_config` and `ssh_config` with files that have no `Include` line, so settings in
//! `sshd_config.d` and `ssh_config.d` no longer apply.

use mesos_iac::prelude::*;

/// Settings of the role [`SshHardening`].
#[derive(Attributes)]
#[attributes(prefix = "ssh")]
pub struct Settings {
    /// Ports that the SSH server listens on.
    #[attr(default = [22])]
    ports: Vec<u16>,
    /// Addresses that the SSH server listens on. Defaults to all addresses.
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
    /// Group whose members are restricted to SFTP inside their home directories. Root must own these directories.
    #[attr(default = None)]
    sftp_only_group: Option<String>,
    /// Public keys of the authorities that sign user certificates.
    #[attr(default = Vec::new())]
    trusted_user_ca_keys: Vec<String>,
    /// Public keys that the server rejects, each as `TYPE BASE64` with an optional comment.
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
    /// Key exchange methods of the server and the client. None of the default methods reads Diffie-Hellman groups from
    /// `/etc/ssh/moduli`.
    #[attr(default = ["sntrup761x25519-sha512@openssh.com", "curve25519-sha256", "diffie-hellman-group16-sha512"])]
    kex_algorithms: Vec<String>,
    /// Lines of `sshd_config` that override the other settings.
    #[attr(default = Vec::new())]
    server_options: Vec<String>,
    /// Lines at the end of `sshd_config`, for `Match` blocks.
    #[attr(default = Vec::new())]
    match_blocks: Vec<String>,
    /// Lines of `ssh_config`, such as `Host` blocks. They override the other settings.
    #[attr(default = Vec::new())]
    client_options: Vec<String>,
}

impl Settings {
    /// Checks the format of `revoked_keys`. A single malformed entry makes sshd reject every key.
    fn check_revoked_keys(&self, host: &HostView<'_>) -> Result<()> {
        for (number, key) in (1..).zip(self.revoked_keys.iter().map(|key| key.trim())) {
            // `known_host` validates the key's encoding, but also accepts several lines and a leading host name. So
            // `is_bare` requires one line of the form `TYPE BASE64`, where `BASE64` starts with `AAAA` as in every key.
            let is_bare = !key.contains('\n') && key.split(' ').nth(1).is_some_and(|word| word.starts_with("AAAA"));
            if !is_bare || known_host("revoked").key(key.to_owned()).build(host).is_err() {
                let hint = "copy the line from the `.pub` file";
                return Err(Error::message(format!(
                    "invalid revoked key number {number}: expected `TYPE BASE64`; {hint}"
                )));
            }
        }
        Ok(())
    }

    /// Rejects settings that would block the host's declared SSH user or port.
    fn check_login(&self, host: &HostView<'_>) -> Result<()> {
        // `server_options` and `match_blocks` hold raw `sshd_config` lines, which can override a setting. If they
        // contain a keyword such as `Port`, the effective value is unknown, so skip the check of that setting.
        let further_lines = [self.server_options.join(" "), self.match_blocks.join(" ")]
            .join(" ")
            .to_lowercase();
        let is_checked = |keyword: &str| !further_lines.split([' ', '\t', '\n', '=']).any(|word| word == keyword);
        let admits_user = |user: &str| {
            let may_match = |entry: &str| {
                entry
                    .split('@')
                    .next()
                    .is_some_and(|name| name == user || name.contains(['*', '?']))
            };
            self.allow_users.is_empty() || self.allow_users.join(" ").split(' ').any(may_match)
        };
        let admits_root = !matches!(
            self.permit_root_login.to_lowercase().as_str(),
            "no" | "forced-commands-only"
        );
        let problem = match (host.login(), host.ssh_port()) {
            (Some("root"), _) if !admits_root && is_checked("permitrootlogin") => {
                "`ssh.permit_root_login` locks out root: expected `prohibit-password`".to_owned()
            }
            (Some(user), _) if !admits_user(user) && is_checked("allowusers") => {
                format!("`ssh.allow_users` locks out {user}: expected a list with this user")
            }
            (_, Some(port)) if !self.ports.contains(&port) && is_checked("port") => {
                format!("`ssh.ports` closes port {port}: expected a list with this port")
            }
            _ => return Ok(()),
        };
        Err(Error::message(format!(
            "{problem}; change the setting, or the login of the host"
        )))
    }
}

/// Ensures that OpenSSH has strict settings.
#[derive(Role, Clone)]
#[role(name = "ssh-hardening")]
pub struct SshHardening;

impl Declares for SshHardening {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Settings = cx.attributes()?;
        settings.check_revoked_keys(cx)?;
        settings.check_login(cx)?;
        let server = cx.add(package("openssh-server"));
        let lines = |lines: &[String]| lines.iter().flat_map(|line| [line.trim(), "\n"]).collect::<String>();
        // Write these files before `sshd_config`, which refers to them. If the `revoked_keys` file is missing, sshd
        // rejects all keys.
        let files = [
            ("/etc/ssh/revoked_keys", lines(&settings.revoked_keys)),
            ("/etc/ssh/trusted_user_ca_keys", lines(&settings.trusted_user_ca_keys)),
            ("/etc/ssh/banner", settings.banner),
        ]
        .map(|(path, content)| {
            // Create each file with `touch` first, because `--prune` deletes a file only if the `file` resource created
            // it. These files must outlive this role: `--prune` keeps `sshd_config`, which needs them.
            let created = cx.add(command(["touch", path]).creates(path).after(server));
            cx.add(file(path).content(content).mode(0o644).after(created))
        });

        // The template deliberately has no `Include` line, so that neither drop-in files nor Red Hat's crypto policy
        // can weaken its settings.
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
