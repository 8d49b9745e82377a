//! Reads which packages apt installed only as dependencies. `apt-get autoremove` removes these packages once nothing
//! needs them.

use crate::collect::CollectTree as _;
use std::collections::BTreeSet;

/// File in which apt marks packages as automatically installed.
pub(super) const MARKS_FILE: &str = "/var/lib/apt/extended_states";

/// Names and architectures of the packages that are marked as automatically installed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct AutomaticPackages(BTreeSet<(String, String)>);

impl AutomaticPackages {
    pub(super) fn parse(text: &[u8]) -> Self {
        let text = String::from_utf8_lossy(text);
        let packages = text.split("\n\n").filter_map(|stanza| {
            let field = |name: &str| {
                let mut values = stanza.lines().filter_map(|line| line.strip_prefix(name));
                values.next().map(|value| value.trim().to_owned())
            };
            field("Auto-Installed:").filter(|value| value == "1")?;
            Some((field("Package:")?, field("Architecture:")?))
        });
        Self(packages.collect_tree())
    }

    /// Returns whether a package is marked as automatically installed. For a package with `Architecture: all`, pass the
    /// host's native architecture, because apt stores the mark under that architecture.
    pub(super) fn contains(&self, name: &str, architecture: &str) -> bool {
        self.0.contains(&(name.to_owned(), architecture.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_marks_of_each_architecture() {
        let text = "Package: libc6\nArchitecture: i386\nAuto-Installed: 1\n\n\
                    Package: jq\nArchitecture: amd64\nAuto-Installed: 0\n\nPackage: damaged\n";
        let marks = AutomaticPackages::parse(text.as_bytes());
        assert!(marks.contains("libc6", "i386"));
        assert!(!marks.contains("libc6", "amd64") && !marks.contains("jq", "amd64") && !marks.contains("damaged", ""));
        assert_eq!(AutomaticPackages::parse(b""), AutomaticPackages::default());
    }
}
