//! Recognizes the changes that usually decide over a login. The host arms its own revert before those. Any other change
//! is tested too, but stays if the controller dies.

use crate::kinds::Service;
use crate::model::{Account, Catalog, Diff, Effect, Ended, Entry, PrivateData, Resource, System, probe};
use crate::state::UndoStep;
use crate::words::AbsPath;

/// Beginnings of the names below `/etc` that sshd, sudo, PAM, shells, firewalls, VPNs and the network read.
const FILES: &str = "NetworkManager bash crypto-policies default/ssh default/ufw doas environment fail2ban firewalld group \
    gshadow hosts.allow hosts.deny iptables ld.so. mesos-iac-nftables netplan network nftables nologin nsswitch openvpn pam. \
    passwd profile security selinux shadow shells ssh sssd sudo sysconfig/ip sysconfig/network sysconfig/nftables \
    sysconfig/sshd systemd/network ufw wireguard";

/// Parts of the names of the units of those programs.
const UNITS: &str =
    "dropbear fail2ban firewall ip6tables iptables netfilter network nftables openvpn ssh tailscale ufw wg-quick";

/// Names of the service of sshd on Debian and on other systems.
pub(super) const SSHD_SERVICES: [&str; 2] = ["ssh", "sshd"];

/// The existing accounts with which the controller may log in.
#[derive(Default)]
pub(super) struct Logins(pub(super) Vec<(String, Account)>);

impl Logins {
    pub(super) fn read(names: &[String], system: &dyn System) -> Self {
        let accounts = names
            .iter()
            .filter_map(|name| Some((name.clone(), system.user(name).ok()??)));
        Self(accounts.collect())
    }

    /// Returns whether a change of `resource`, which `steps` undo, may prevent a login.
    pub(super) fn depend_on(&self, resource: &dyn Resource, steps: &[UndoStep]) -> bool {
        let is_written = resource.behavior().effects().writes.iter().any(|effect| match effect {
            Effect::Path(path) | Effect::FilePart(path, _) | Effect::Tree(path) | Effect::Permissions(path) => {
                self.need(path)
            }
            Effect::Unit(unit) => is_access_unit(unit),
            Effect::User(user) => self.0.iter().any(|(name, _)| name == user),
            Effect::Group(group) => self
                .0
                .iter()
                .any(|(_, account)| account.group == *group || account.groups.contains(group)),
            Effect::Object(kind, key) if kind.ends_with("group member") => {
                self.0.iter().any(|(name, _)| key.rsplit(':').next() == Some(name))
            }
            _ => false,
        });
        is_written || steps.iter().filter_map(UndoStep::path).any(|path| self.need(path))
    }

    /// Returns the login whose account `resource` declares.
    pub(super) fn declared_by(&self, resource: &dyn Resource) -> Option<&str> {
        let writes = resource.behavior().effects().writes;
        let mut names = self.0.iter().map(|(name, _)| name.as_str());
        names.find(|name| writes.contains(&Effect::User((*name).to_owned())))
    }

    fn need(&self, path: &AbsPath) -> bool {
        let is_of_system = path
            .as_str()
            .strip_prefix("/etc/")
            .is_some_and(|name| FILES.split(' ').any(|start| name.starts_with(start)));
        is_of_system
            || path
                .as_str()
                .strip_prefix("/etc/systemd/system/")
                .is_some_and(is_access_unit)
            || self
                .0
                .iter()
                .filter_map(|(_, account)| AbsPath::new(&account.home).ok())
                .any(|home| {
                    let is_hidden = path
                        .as_str()
                        .strip_prefix(home.as_str())
                        .is_some_and(|rest| rest.starts_with("/."));
                    is_hidden || home.is_within(path)
                })
    }
}

fn is_access_unit(unit: &str) -> bool {
    let unit = unit.to_lowercase();
    UNITS.split(' ').any(|part| unit.contains(part))
}

pub(super) fn is_access_service(entry: &Entry) -> bool {
    entry
        .as_kind::<Service>()
        .is_some_and(|service| is_access_unit(&service.unit()))
}

pub(super) fn is_sshd(unit: &str) -> bool {
    SSHD_SERVICES.contains(&unit.trim_end_matches(".service"))
}

pub(super) fn is_sshd_file(path: &AbsPath) -> bool {
    ["/etc/ssh/sshd_config", "/etc/ssh/ssh_host_"]
        .iter()
        .any(|start| path.as_str().starts_with(start))
}

/// Returns whether no boot would start sshd after a change, which `steps` undo. No login can test that. A revert would
/// be no remedy either: systemd loses a running sshd if its alias goes and returns.
pub(super) fn disables_sshd(steps: &[UndoStep], diff: &Diff, catalog: &Catalog, system: &dyn System) -> bool {
    const UNITS: [&str; 4] = ["ssh.service", "ssh.socket", "sshd.service", "sshd.socket"];
    let Some(UndoStep::Unit { name, file_state, .. }) = steps.first() else {
        return false;
    };
    let is_replacement = |other: &str| {
        let mut declared = catalog.entries.iter().filter_map(Entry::as_kind::<Service>);
        declared.any(|service| service.unit() == other)
            || system.unit(other).is_ok_and(|state| state.file_state == "enabled")
    };
    let becomes = |property, value: bool| diff.change(property).is_some_and(|change| change.to == value.into());
    // The other name of the same type is an alias.
    let is_other_type = |other: &str| other.ends_with(".socket") != name.ends_with(".socket");
    UNITS.contains(&name.as_str())
        && file_state == "enabled"
        && (becomes("enabled", false) || becomes("masked", true))
        && !UNITS
            .into_iter()
            .any(|other| is_other_type(other) && is_replacement(other))
}

/// Returns the message with which sshd rejects its files. A reload with such files would end sshd.
pub(super) fn find_sshd_error(system: &dyn System) -> Option<String> {
    if system.is_simulated() {
        return None;
    }
    let output = system
        .probe_with(&probe(["sshd", "-t"]).ok()?.read_only(), &PrivateData::default())
        .ok()?;
    let message = String::from_utf8_lossy(&output.stderr)
        .trim()
        .replace('\r', "")
        .replace('\n', "; ");
    // The directory for privilege separation exists only while sshd runs.
    (output.ended != Ended::Exit(0) && !message.starts_with("Missing privilege separation"))
        .then(|| format!("sshd rejects its files: {message}"))
}
