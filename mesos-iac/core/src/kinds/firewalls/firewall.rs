//! Helpers shared by all kinds of firewall resources.

use crate::kinds::prelude::*;

/// A command that restores the earlier state of a running firewall. Definitions never declare this resource.
/// A run records it, to run it if the changes must be reverted.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.firewall", key = name)]
pub(super) struct FirewallReload {
    pub(super) name: String,
    pub(super) command: Vec<String>,
    /// The content of a temporary file. The path of that file replaces `{}` in `command`.
    pub(super) file: Option<String>,
    /// The systemd unit of the firewall. If a unit is set, the command runs only while that unit is active.
    pub(super) unit: Option<String>,
}

impl FirewallReload {
    pub(super) fn new(name: &str, command: &[&str]) -> Self {
        Self {
            name: name.to_owned(),
            command: command.iter().map(|&word| word.to_owned()).collect(),
            file: None,
            unit: None,
        }
    }
}

impl Converge for FirewallReload {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.refresh(system, RefreshAction::Reload).map(drop)
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        if let Some(unit) = &self.unit
            && system.unit(unit)?.active != "active"
        {
            return Ok(Refreshed::Needless);
        }
        let data = PrivateData {
            file: self.file.clone().map(String::into_bytes),
            ..PrivateData::default()
        };
        system.run_checked_with(&invoke(&self.command)?, &data)?;
        Ok(Refreshed::Done)
    }
}

/// Runs a read-only command, and returns its output. Some commands answer "no" by failing. Returns `None` if `is_no`
/// recognizes such an answer from the exit status and standard error.
pub(super) fn query(system: &dyn ReadSystem, words: &[&str], is_no: fn(Ended, &str) -> bool) -> Result<Option<String>> {
    let probe = probe(words.iter().copied())?.read_only();
    let Output { ended, stdout, stderr } = system.capture(&probe.invocation, 64 << 20)?;
    let stderr = String::from_utf8_lossy(&stderr).into_owned();
    match ended {
        Ended::Exit(0) => Ok(Some(String::from_utf8_lossy(&stdout).into_owned())),
        _ if is_no(ended, &stderr) => Ok(None),
        _ => {
            let command = probe.invocation.command;
            Err(SystemError::Tool { command, ended, stderr }.into())
        }
    }
}

/// Finds the last assignment `NAME=VALUE` for `name` in a file, and returns the value without its quotes.
pub(super) fn read_setting(system: &dyn ReadSystem, path: &str, name: &str) -> Result<Option<String>> {
    let text = read_text(system, path)?.unwrap_or_default();
    let mut settings = text.lines().filter_map(|line| line.split_once('='));
    let value = settings.rfind(|(key, _)| key.trim() == name);
    Ok(value.map(|(_, value)| value.trim().trim_matches(['"', '\'']).to_owned()))
}

/// Returns the paths with their links resolved.
pub(super) fn resolve_all(system: &dyn ReadSystem, paths: &[&str]) -> Result<Vec<AbsPath>> {
    let resolve = |path: &&str| Ok(system.resolve(&AbsPath::new(path)?)?);
    paths.iter().map(resolve).collect()
}

/// Parses a port, or a range such as `6000-6007` or `6000:6007`.
pub(super) fn parse_port_range(text: &str) -> Result<(u16, u16)> {
    let (first, last) = text.split_once(['-', ':']).unwrap_or((text, text));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) if 0 < first && first <= last => Ok((first, last)),
        _ => Err(Error::message(format!(
            "invalid port {text:?}: expected a number from 1 to 65535, or a range such as `6000-6007`"
        ))),
    }
}

pub(super) fn format_range((first, last): (u16, u16), separator: char) -> String {
    match first == last {
        true => first.to_string(),
        false => format!("{first}{separator}{last}"),
    }
}

/// Validates an address or a network, and returns its shortest form.
pub(super) fn normalize_network(text: &str) -> Result<String> {
    let network = crate::network::parse_network(text).filter(|network| network.addr() == network.network());
    let shortest = network.map(|network| match network.prefix_len() == network.max_prefix_len() {
        true => network.addr().to_string(),
        false => network.to_string(),
    });
    shortest.ok_or_else(|| {
        Error::message(format!(
            "invalid address {text:?}: expected an IP address, or a network without host bits such as `10.0.0.0/8`"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_are_validated_and_shortened() {
        for (text, short) in [
            ("10.0.0.1/32", "10.0.0.1"),
            ("0.0.0.0/0", "0.0.0.0/0"),
            ("2001:DB8:0::/32", "2001:db8::/32"),
        ] {
            assert_eq!(normalize_network(text).unwrap(), short);
        }
        for text in ["10.0.0.1/8", "10.0.0.0/33", "10.0.0", "db", "::/"] {
            assert!(normalize_network(text).is_err(), "{text}");
        }
    }
}
