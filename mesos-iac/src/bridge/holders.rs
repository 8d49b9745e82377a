//! Finds the apps that HAProxy already serves, so that another app cannot take their host names or service ports.

use super::tasks::ServicePort;
use std::collections::BTreeMap;

/// Names of the apps in a generated configuration.
#[derive(Default)]
pub(super) struct Holders<'c> {
    by_port: BTreeMap<u16, &'c str>,
    by_host_name: BTreeMap<&'c str, &'c str>,
    suspended: &'c [String],
}

impl<'c> Holders<'c> {
    /// Reads a configuration that any release of the bridge has generated.
    pub(super) fn parse(config: &'c str, suspended: &'c [String]) -> Self {
        let mut holders = Self {
            suspended,
            ..Self::default()
        };
        for line in config.lines() {
            holders.read_line(line);
        }
        holders
    }

    fn read_line(&mut self, line: &'c str) -> Option<()> {
        let mut words = line.split_ascii_whitespace();
        let keyword = words.next()?;
        let (app, port) = words.next()?.rsplit_once('-')?;

        match keyword {
            "listen" => self.by_port.insert(port.parse().ok()?, app),
            "acl" => self.by_host_name.insert(words.nth(2)?, app.strip_prefix("to_")?),
            _ => None,
        };
        Some(())
    }

    /// Returns whether the app is scaled to no instances. An app whose tasks have crashed is not suspended.
    pub(super) fn is_suspended(&self, service: &ServicePort) -> bool {
        self.suspended.contains(&service.app)
    }

    pub(super) fn holds_port(&self, service: &ServicePort) -> bool {
        self.by_port.get(&service.port) == Some(&&*service.app) && !self.is_suspended(service)
    }

    pub(super) fn holds_host_name(&self, service: &ServicePort, name: &str) -> bool {
        self.by_host_name.get(name) == Some(&&*service.app)
    }
}
