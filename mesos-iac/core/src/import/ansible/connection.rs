//! Applies Ansible's connection variables, such as `ansible_host` and `ansible_user`, to imported hosts.

use super::InventoryHost;
use crate::import::mapping::UnmappedPolicy;
use crate::import::source::{declare_host, error_at};
use crate::import::{Data, Variable};
use crate::model::variables::{parse_boolean_word, without_zero_fraction};
use crate::model::{Host, Problem};

/// Creates the `Host` for an inventory entry, and applies its connection variables. `variables` is ordered from lowest
/// to highest precedence.
pub(super) fn declare_host_with_connection(entry: &InventoryHost, variables: &[&Variable]) -> Result<Host, Problem> {
    let mut host = declare_host(&entry.name, &entry.at)?;
    let has_address = variables
        .iter()
        .any(|variable| ["ansible_host", "ansible_ssh_host"].contains(&variable.name.as_str()));
    if entry.name.contains(':') && !has_address {
        host = host.with_connect_address_at(entry.name.clone(), &entry.at);
    }
    let find = |name: &str| {
        variables
            .iter()
            .rfind(|variable| variable.name == name)
            .filter(|variable| variable.value != Data::Null)
    };
    // The first name in each list takes precedence. For example, `ansible_ssh_host` overrides `ansible_host`, even if
    // `ansible_ssh_host` is set only on a group and `ansible_host` is set on the host itself.
    for names in [
        &["ansible_ssh_host", "ansible_host"][..],
        &["ansible_ssh_user", "ansible_user"],
        &["ansible_ssh_port", "ansible_port"],
        &["ansible_connection"],
    ] {
        if let Some(variable) = names.iter().find_map(|name| find(name)) {
            // If the value is invalid, store the problem in `host` instead of failing the import, because the
            // definition may not use this host. The problem is reported only if the host is added to the cluster.
            match apply_connection_variable(host.clone(), variable) {
                Ok(configured) => host = configured,
                Err(problem) => host.settings.problems.push(problem.hint(format!(
                    "change the value, or remove the variable with `.without({:?})` and set the connection in the definition",
                    variable.name
                ))),
            }
        }
    }
    Ok(host)
}

fn apply_connection_variable(mut host: Host, variable: &Variable) -> Result<Host, Problem> {
    let Variable { name, at, .. } = variable;
    if matches!(variable.value, Data::Template(_)) && name != "ansible_connection" && !variable.is_from_command {
        host.computed_connection.push((name.clone(), at.clone()));
        return Ok(host);
    }

    let text = variable.require_text()?;
    let expected = |expected: &str| error_at(at, format!("invalid value {text:?} of `{name}`: expected {expected}"));
    match (name.rsplit('_').next(), text) {
        // Reject `ansible_host=local`. Ansible treats `local` as an ordinary host name, but this program would treat it
        // as the local machine.
        (Some("host"), "local") => Err(expected("an IP address or a full DNS name")),
        (Some("host"), _) => Ok(host.with_connect_address_at(text.to_owned(), at)),
        (Some("user"), _) => Ok(host.with_user_at(text.to_owned(), at)),
        (Some("port"), _) => {
            let number = variable
                .value
                .to_json()
                .as_u64()
                .or_else(|| without_zero_fraction(text).parse().ok());
            let port = number.and_then(|number| u16::try_from(number).ok());
            Ok(host.with_port_at(port.ok_or_else(|| expected("1-65535"))?, at))
        }
        _ => match text
            .trim_start_matches("ansible.builtin.")
            .trim_start_matches("ansible.legacy.")
        {
            "local" => Ok(host.with_connect_address_at("local".to_owned(), at)),
            "ssh" | "smart" | "paramiko" | "paramiko_ssh" => Ok(host),
            _ => Err(expected("`ssh` or `local`")),
        },
    }
}

/// Decides what happens to a variable that is not mapped to an attribute. An `ansible_*` setting is accepted if the
/// importer supports it or if it has no effect on a run. Any other unmapped variable is an error.
pub(super) fn classify_unmapped_variable(variable: &Variable) -> UnmappedPolicy {
    let Some(name) = variable.name.strip_prefix("ansible_") else {
        return UnmappedPolicy::Attribute;
    };
    let text = variable.value.text().unwrap_or_default();
    match name {
        "host" | "ssh_host" | "user" | "ssh_user" | "port" | "ssh_port" | "connection" => UnmappedPolicy::Builtin,
        "python_interpreter" | "pipelining" | "ssh_pipelining" | "group_priority" => UnmappedPolicy::Builtin,
        "become" | "sudo" if parse_boolean_word(text) == Some(true) => UnmappedPolicy::Builtin,
        "become_method" if matches!(text, "sudo" | "doas") => UnmappedPolicy::Builtin,
        "become_user" if text == "root" => UnmappedPolicy::Builtin,
        "become" | "sudo" | "become_method" | "become_user" => {
            UnmappedPolicy::Replaced("log in as root, or as a user who may run `sudo` or `doas`")
        }
        "become_pass" | "become_password" | "sudo_pass" => UnmappedPolicy::Replaced("use `--sudo-password-from`"),
        "private_key_file" | "ssh_private_key_file" => {
            UnmappedPolicy::Replaced("use `--identity`, or `IdentityFile` in ~/.ssh/config")
        }
        "password" | "ssh_pass" | "ssh_password" => UnmappedPolicy::Replaced("log in with a key"),
        "ssh_args" | "ssh_common_args" | "ssh_extra_args" => {
            UnmappedPolicy::Replaced("move the options to ~/.ssh/config")
        }
        _ => UnmappedPolicy::Attribute,
    }
}

impl Variable {
    /// Returns whether this is a setting of Ansible that needs no attribute, such as `ansible_python_interpreter`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_built_in_setting(&self) -> bool {
        matches!(classify_unmapped_variable(self), UnmappedPolicy::Builtin)
    }
}
