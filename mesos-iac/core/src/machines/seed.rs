//! The initial host key of a machine, and the cloud-init configuration or script that installs the key.

use super::MachineSpec;
use crate::model::Fingerprint;
use crate::words::shell::quote;
use serde_json::json;
use ssh_key::PrivateKey;
use std::fmt;

/// Names that some cloud images use for a group without a user. `useradd` fails if it has to create such a group.
const STOCK_GROUPS: [&str; 7] = ["adm", "admin", "operator", "staff", "sudo", "users", "wheel"];

/// Shell commands that make a running SSH server read its host keys again.
pub(super) const RELOAD_SSHD: &str = r#"if systemctl -q is-active ssh.service 2>/dev/null; then systemctl reload-or-restart ssh.service
elif systemctl -q is-active sshd.service 2>/dev/null; then systemctl reload-or-restart sshd.service
elif [ -s /var/run/sshd.pid ]; then kill -s HUP "$(cat /var/run/sshd.pid)"
fi
"#;

/// The initial SSH host key of a new machine. `launch` replaces this key during the first login.
pub struct Seed {
    private_key: String,
    public_key: String,
    pub(super) fingerprint: Fingerprint,
    /// False for the seeds of earlier releases. Their text must stay, because a provider may replace the machine.
    pub(super) handles_stock_groups: bool,
}

impl Seed {
    /// Parses a private key in OpenSSH format.
    pub(super) fn parse(private_key: String) -> Option<Self> {
        let key = PrivateKey::from_openssh(&private_key).ok()?;
        Some(Self {
            public_key: key.public_key().to_openssh().ok()?,
            fingerprint: Fingerprint::of(&key.public_key().to_bytes().ok()?),
            private_key,
            handles_stock_groups: false,
        })
    }

    /// Returns whether the image may have a group with the name of the login user.
    fn may_have_group(&self, machine: &MachineSpec) -> bool {
        self.handles_stock_groups && STOCK_GROUPS.contains(&machine.user.as_str())
    }

    /// Returns a cloud-init configuration that sets the host name, the SSH host key and the login user. The result
    /// contains the private host key.
    #[must_use]
    pub fn cloud_config(&self, machine: &MachineSpec) -> String {
        let is_root = machine.user == "root";
        let mut user = json!({ "name": machine.user, "ssh_authorized_keys": machine.login_keys });
        if !is_root {
            user["sudo"] = json!("ALL=(ALL) NOPASSWD:ALL");
            user["shell"] = json!("/bin/bash");
        }
        if self.may_have_group(machine) {
            user["primary_group"] = json!(machine.user);
            user["no_user_group"] = json!(true);
        }
        let mut config = json!({
            "hostname": machine.name,
            "users": [user],
            "disable_root": !is_root,
            "ssh_pwauth": false,
            "ssh_deletekeys": true,
            "ssh_keys": { "ed25519_private": self.private_key, "ed25519_public": self.public_key },
        });
        if self.may_have_group(machine) {
            // cloud-init does not create a primary group. It skips this one if the image has it.
            config["groups"] = json!([machine.user]);
        }
        // Write the configuration as JSON. JSON is valid YAML, and avoids YAML's ambiguous unquoted values, such as
        // `no`.
        format!("#cloud-config\n{config:#}\n")
    }

    /// Returns a shell script that sets up the SSH host key and the login user on a machine without cloud-init. The
    /// script contains the private host key.
    #[must_use]
    pub fn script(&self, machine: &MachineSpec) -> String {
        format!(
            r#"set -e
umask 077
user={user}
id "$user" >/dev/null 2>&1 || useradd -m -s /bin/bash {group}"$user"
home=$(getent passwd "$user" | cut -d: -f6)
mkdir -p "$home/.ssh"
printf '%s\n' {login_keys} >>"$home/.ssh/authorized_keys"
chown -R "$user:" "$home/.ssh"
if [ "$user" != root ]; then
    printf '"%s" ALL=(ALL) NOPASSWD:ALL\n' "$user" >/etc/sudoers.d/mesos-iac-login
    chmod 440 /etc/sudoers.d/mesos-iac-login
fi
key=/etc/ssh/ssh_host_ed25519_key
rm -f $key $key.pub
printf '%s' {private_key} >$key
ssh-keygen -y -f $key >$key.pub
chmod 644 $key.pub
if command -v restorecon >/dev/null; then restorecon -R /etc/ssh "$home/.ssh"; fi
"#,
            user = quote(&machine.user),
            group = match self.may_have_group(machine) {
                true => r#"$(getent group "$user" >/dev/null && echo -g "$user") "#,
                false => "",
            },
            login_keys = quote(&machine.login_keys.join("\n")),
            private_key = quote(&self.private_key),
        )
    }
}

impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Seed({})", self.fingerprint)
    }
}
