//! Builds the command line of the OpenSSH client.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::error::{HostKeyError, TransportError};
use super::known_hosts::{HostRecords, Record};
use super::target::{LoginKeys, SshOptions, Target};

/// Returns all arguments of the client except the last one, which is the remote command.
///
/// # Errors
/// [`TransportError::Options`] if a path cannot be passed in an `ssh` option. [`HostKeyError::Revoked`] if all pinned
/// keys of the target are revoked.
pub(super) fn build_ssh_arguments(
    target: &Target,
    options: &SshOptions,
    keys: LoginKeys,
    records: &HostRecords,
) -> Result<Vec<OsString>, TransportError> {
    let mut arguments: Vec<OsString> = Vec::new();
    if let Some(config) = &options.openssh_config {
        arguments.extend(["-F".into(), config.into()]);
    }
    arguments.push("-T".into());
    // Pass the port and the user only if the target sets them. Otherwise `ssh` takes them from ssh_config.
    if let Some(port) = target.port {
        arguments.extend(["-p".into(), port.to_string().into()]);
    }
    if let Some(user) = &target.user {
        arguments.extend(["-l".into(), user.into()]);
    }
    let seconds = options.connect_timeout.as_secs_f64().ceil().max(1.0);
    let mut set = |option: String| arguments.extend(["-o".into(), option.into()]);
    for option in [
        // Never prompt, because the user cannot answer prompts from many parallel connections.
        "BatchMode=yes",
        "StrictHostKeyChecking=yes",
        // Override the log level in ssh_config, because at a quieter level `ssh` does not print why a connection
        // failed.
        "LogLevel=INFO",
        // Override settings in ssh_config that are meant for interactive logins.
        "RemoteCommand=none",
        "ClearAllForwardings=yes",
        "UpdateHostKeys=no",
    ] {
        set(option.to_owned());
    }
    set(format!("ConnectTimeout={seconds}"));
    if options.fresh_connection {
        set("ControlPath=none".to_owned());
    }
    if target.host_keys.is_empty() {
        if !options.known_hosts.is_empty() {
            set(format!(
                "UserKnownHostsFile={}",
                quote_paths("known_hosts", &options.known_hosts)?
            ));
        }
        if let Some(alias) = records.alias() {
            set(format!("HostKeyAlias={alias}"));
        }
        if let Some(command) = revoked_keys_command(records) {
            set(format!("KnownHostsCommand={command}"));
        }
    } else {
        set("UserKnownHostsFile=/dev/null".to_owned());
        set("GlobalKnownHostsFile=/dev/null".to_owned());
        set(format!("KnownHostsCommand={}", pinned_keys_command(target, records)?));
    }
    for identity in &options.identities {
        set(format!("IdentityFile={}", quote_path("identities", identity)?));
    }
    if keys == LoginKeys::Named {
        // Offer only the selected keys. Otherwise `ssh` tries all keys of the SSH agent first, and the server
        // disconnects after six rejected keys.
        set("IdentitiesOnly=yes".to_owned());
    }
    // End the options with `--`, so that `ssh` does not mistake parts of the remote command for its own options.
    arguments.extend(["--".into(), (&target.address).into()]);
    Ok(arguments)
}

/// Returns a `KnownHostsCommand` script that accepts only keys with a pinned fingerprint.
///
/// `ssh` runs the command without a shell, so the command starts `/bin/sh` itself. The script receives the presented
/// key's fingerprint, the host name, the key type and the key. If the fingerprint is pinned, the script accepts the key
/// by printing it as a known-hosts line. It also prints the pinned keys that the known-hosts files list, so that `ssh`
/// requests their types first. The script needs no escaping, because it contains only constants and base64.
fn pinned_keys_command(target: &Target, records: &HostRecords) -> Result<String, TransportError> {
    let pins = records.usable_pins(target);
    if pins.is_empty() {
        let revoked = records
            .revoked()
            .iter()
            .find(|record| target.host_keys.contains(&record.key.fingerprint()));
        return Err(HostKeyError::Revoked {
            host: target.host.clone(),
            endpoint: target.endpoint(),
            presented: revoked.map(|record| record.key.clone()),
            place: revoked.map(|record| record.place.clone()),
        }
        .into());
    }
    let known = records.keys().filter(|record| pins.contains(&record.key.fingerprint()));
    let fingerprints: Vec<String> = pins.iter().map(ToString::to_string).collect();
    Ok(format!(
        r#"/bin/sh -c '{}case "$1" in {}) echo "$2 $3 $4";; esac' sh %f %H %t %K"#,
        script_printing_records("", known),
        fingerprints.join("|")
    ))
}

/// Returns a `KnownHostsCommand` that prints the revoked keys of the host, or `None` if there are no such keys. `ssh`
/// reads the known-hosts files itself, but looks the host up under only one name. Without this command, `ssh` would
/// miss a key that is revoked under another name of the host.
fn revoked_keys_command(records: &HostRecords) -> Option<String> {
    let script = script_printing_records("@revoked ", records.revoked().iter());
    (!script.is_empty()).then(|| format!("/bin/sh -c '{script}' sh %f %H"))
}

/// Returns a shell script that prints one known-hosts line per record. The script takes the host name from `$2`.
fn script_printing_records<'a>(marker: &str, records: impl Iterator<Item = &'a Record>) -> String {
    let echo = |record: &Record| {
        let (key_type, base64) = (record.key.key_type(), record.key.base64());
        format!(r#"echo "{marker}$2 {key_type} {base64}"; "#)
    };
    records
        .filter(|record| is_safe_key_type(record.key.key_type()))
        .map(echo)
        .collect::<Vec<_>>()
        .concat()
}

/// Returns whether a key type from a known-hosts file is safe to embed in a shell script and in an `ssh` option.
fn is_safe_key_type(key_type: &str) -> bool {
    key_type
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-.@_".contains(&byte))
}

fn quote_paths(option: &'static str, paths: &[PathBuf]) -> Result<String, TransportError> {
    let quoted: Result<Vec<String>, TransportError> = paths.iter().map(|path| quote_path(option, path)).collect();
    Ok(quoted?.join(" "))
}

/// Quotes a path for use in an `ssh` option. Rejects paths that `ssh` would expand or misread.
fn quote_path(option: &'static str, path: &Path) -> Result<String, TransportError> {
    let refuse = |reason: &str| {
        Err(TransportError::Options {
            what: option,
            why: format!(
                "OpenSSH does not support the path {:?}: {reason}",
                path.display().to_string()
            ),
        })
    };
    let Some(text) = path.to_str() else {
        return refuse("it is not UTF-8");
    };
    if text.is_empty() || text == "none" {
        return refuse("OpenSSH ignores this name");
    }
    if text.chars().any(char::is_control) || text.contains(['"', '\\']) {
        return refuse("it contains a quote, a backslash or a control character");
    }
    if text.starts_with('~') || text.contains("${") {
        return refuse("`~` and `${` would be expanded");
    }
    Ok(format!("\"{}\"", text.replace('%', "%%")))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::host_key::tests::key;
    use super::super::known_hosts::KnownHosts;
    use super::super::target::tests::target;
    use super::*;

    fn options() -> SshOptions {
        SshOptions {
            known_hosts: Vec::new(),
            identities: Vec::new(),
            agent_socket: None,
            connect_timeout: Duration::from_millis(1500),
            openssh_program: PathBuf::from("ssh"),
            openssh_config: None,
            fresh_connection: false,
        }
    }

    fn argument_strings(target: &Target, options: &SshOptions, records: &HostRecords) -> Vec<String> {
        let arguments = build_ssh_arguments(target, options, LoginKeys::All, records).unwrap();
        arguments.into_iter().map(|text| text.into_string().unwrap()).collect()
    }

    #[test]
    fn passes_options_and_target() {
        let options = SshOptions {
            known_hosts: vec!["/home/me/.ssh/known_hosts".into(), "/etc/100% mine".into()],
            identities: vec!["/home/me/id".into()],
            openssh_config: Some("/tmp/config".into()),
            ..options()
        };
        let mut target = target("zk1", "192.0.2.1", 2222);
        target.user = Some("deploy".to_owned());
        let line_of = |target: &Target| argument_strings(target, &options, &HostRecords::default());
        let texts = line_of(&target);
        let line = texts.join("\u{1f}");
        for part in [
            "-F|/tmp/config|-T|-p|2222|-l|deploy|-o|BatchMode=yes|",
            "|-o|StrictHostKeyChecking=yes|",
            "|-o|ConnectTimeout=2|",
            "|-o|UserKnownHostsFile=\"/home/me/.ssh/known_hosts\" \"/etc/100%% mine\"|",
            "|-o|IdentityFile=\"/home/me/id\"|--|192.0.2.1",
        ] {
            assert!(line.contains(&part.replace('|', "\u{1f}")), "{part}\n{texts:?}");
        }
        assert!(line.ends_with("192.0.2.1"));
        (target.port, target.user) = (None, None);
        let defaults = line_of(&target);
        assert!(
            !defaults.iter().any(|word| word == "-p" || word == "-l"),
            "{defaults:?}"
        );
    }

    #[test]
    fn rejects_paths_that_would_be_expanded() {
        for path in ["", "none", "~/id", "~me/id", "/a\"b", "/a\\b", "/a\nb", "/${HOME}/id"] {
            let options = SshOptions {
                identities: vec![path.into()],
                ..options()
            };
            let result = build_ssh_arguments(
                &target("h", "192.0.2.1", 22),
                &options,
                LoginKeys::All,
                &HostRecords::default(),
            );
            assert!(matches!(result, Err(TransportError::Options { .. })), "{path:?}");
        }
    }

    #[test]
    fn sets_an_alias_for_hosts_listed_by_name() {
        let key = key("ssh-ed25519", 1).base64();
        let known = |line: &str| KnownHosts::from_text(format!("{line} ssh-ed25519 {key}\n"));
        let target = target("zk1", "192.0.2.1", 2222);
        for (line, alias) in [
            ("[zk1]:2222", Some("HostKeyAlias=[zk1]:2222")),
            ("zk1", Some("HostKeyAlias=zk1")),
            ("[192.0.2.1]:2222,zk1", None),
            ("other", None),
        ] {
            let texts = argument_strings(&target, &options(), &known(line).lookup(&target).unwrap());
            let option = texts.iter().find(|text| text.starts_with("HostKeyAlias"));
            assert_eq!(option.map(String::as_str), alias, "{line}");
        }
    }

    #[test]
    fn pinned_keys_replace_known_hosts_files() {
        let mut target = target("zk1", "192.0.2.1", 22);
        target.host_keys = vec![key("ssh-ed25519", 1).fingerprint(), key("ssh-rsa", 2).fingerprint()];
        let known = KnownHosts::from_text(format!("zk1 ssh-rsa {}\n", key("ssh-rsa", 2).base64()));
        let texts = argument_strings(&target, &options(), &known.lookup(&target).unwrap());
        assert!(texts.contains(&"UserKnownHostsFile=/dev/null".to_owned()));
        assert!(texts.contains(&"GlobalKnownHostsFile=/dev/null".to_owned()));
        let command = texts
            .iter()
            .find(|text| text.starts_with("KnownHostsCommand="))
            .unwrap();
        assert_eq!(
            *command,
            format!(
                "KnownHostsCommand=/bin/sh -c 'echo \"$2 ssh-rsa {}\"; case \"$1\" in {}|{}) echo \"$2 $3 $4\";; esac' \
                 sh %f %H %t %K",
                key("ssh-rsa", 2).base64(),
                target.host_keys[0],
                target.host_keys[1],
            )
        );
    }

    #[test]
    fn key_revoked_under_any_name_is_passed_to_ssh() {
        let target = target("zk1", "192.0.2.1", 22);
        let revoked = key("ssh-ed25519", 2);
        let known = KnownHosts::from_text(format!("@revoked zk1 ssh-ed25519 {}\n", revoked.base64()));
        let texts = argument_strings(&target, &options(), &known.lookup(&target).unwrap());
        let command = format!(
            "KnownHostsCommand=/bin/sh -c 'echo \"@revoked $2 ssh-ed25519 {}\"; ' sh %f %H",
            revoked.base64()
        );
        assert!(texts.contains(&command), "{texts:?}");
    }

    #[test]
    fn excludes_key_types_with_shell_syntax() {
        let target = target("zk1", "192.0.2.1", 22);
        for key_type in ["$(reboot)", "a';reboot;'", "%k", "`x`", "a\"b", "a\\b"] {
            let bad = key(key_type, 1);
            let known = KnownHosts::from_text(format!("@revoked zk1 {key_type} {}\n", bad.base64()));
            let records = known.lookup(&target).unwrap();
            assert_eq!(records.revoked().len(), 1, "{key_type}");
            let texts = argument_strings(&target, &options(), &records);
            assert!(!texts.iter().any(|text| text.contains(key_type)), "{texts:?}");
        }
    }

    #[test]
    fn excludes_revoked_pins() {
        let mut target = target("zk1", "192.0.2.1", 22);
        let (valid, revoked) = (key("ssh-ed25519", 1), key("ssh-ed25519", 2));
        let known = KnownHosts::from_text(format!("@revoked * ssh-ed25519 {}\n", revoked.base64()));
        let records = known.lookup(&target).unwrap();
        target.host_keys = vec![valid.fingerprint(), revoked.fingerprint()];
        let texts = argument_strings(&target, &options(), &records);
        assert!(
            !texts
                .iter()
                .any(|text| text.contains(&revoked.fingerprint().to_string()))
        );
        target.host_keys = vec![revoked.fingerprint()];
        let error = build_ssh_arguments(&target, &options(), LoginKeys::All, &records).unwrap_err();
        assert_eq!(error.kind(), "host-key");
    }
}
