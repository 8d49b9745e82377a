//! The file of the enrolled hosts. It has one sorted line for each host, so that Git can merge it.

use super::{Site, SiteError, invalid_file, read_text};
use crate::pull::format::{Enrolled, PublicKey};
use crate::words::HostName;
use std::collections::{BTreeMap, HashSet};
use std::fmt::Write as _;

const HOSTS_FILE: &str = "hosts";

type Hosts = BTreeMap<HostName, Enrolled>;

impl Site {
    pub(crate) fn hosts(&self) -> Result<Hosts, SiteError> {
        let path = self.directory.join(HOSTS_FILE);
        parse(&read_text(&path)?.unwrap_or_default()).map_err(|error| invalid_file(&path, error))
    }

    /// Changes the latest list under a lock. Each call writes the whole file, and records the keys that it loses.
    pub(crate) fn update_hosts(&self, change: impl FnOnce(&mut Hosts)) -> Result<(), SiteError> {
        let _lock = self.lock()?;
        let mut hosts = self.hosts()?;
        let earlier = hosts.clone();
        change(&mut hosts);
        let mut text = "# Hosts that pull: name, architecture, public key. `enroll` writes this file.\n".to_owned();
        let mut keys = HashSet::new();
        for (name, host) in &hosts {
            // The values come from the host, which must not add a line for another one.
            check(name, host, &mut keys)
                .map_err(|error| SiteError::failed(error, "run `enroll --remove` for the host, and enroll it again"))?;
            let _infallible = writeln!(text, "{name} {} {}", host.arch, host.key.0);
        }
        let lost = earlier.iter().filter(|(_, host)| !keys.contains(&host.key));
        self.add_removals(&lost.map(|(name, host)| (name, host.key)).collect::<Vec<_>>())?;
        self.write(&self.directory.join(HOSTS_FILE), &text, 0o666)
    }
}

fn parse(text: &str) -> Result<Hosts, String> {
    let (mut hosts, mut keys) = (Hosts::new(), HashSet::new());
    let mut add = |line: &str| {
        let [name, arch, key] = line.split_ascii_whitespace().collect::<Vec<_>>()[..] else {
            return Err("expected a name, an architecture and a public key".to_owned());
        };
        let name = HostName::new(name).map_err(|error| error.to_string())?;
        let host = Enrolled {
            key: PublicKey(key.parse()?),
            arch: arch.to_owned(),
        };
        match hosts.get(&name) {
            // A merge can repeat a line.
            Some(earlier) if *earlier == host => Ok(()),
            Some(_) => Err(format!("{name} has two different lines")),
            None => check(&name, &host, &mut keys).map(|()| drop(hosts.insert(name, host))),
        }
    };
    for (index, line) in text.lines().map(str::trim).enumerate() {
        if !line.is_empty() && !line.starts_with('#') {
            add(line).map_err(|error| format!("line {}: {error}", index + 1))?;
        }
    }
    Ok(hosts)
}

fn check(name: &HostName, host: &Enrolled, keys: &mut HashSet<PublicKey>) -> Result<(), String> {
    let is_word = host
        .arch
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_word || !(1..=32).contains(&host.arch.len()) {
        return Err(format!(
            "invalid architecture of {name}: expected a word such as x86_64"
        ));
    }
    match keys.insert(host.key) {
        true => Ok(()),
        false => Err(format!("{name} has the same key as another host")),
    }
}
