use super::protocol::{Hello, Refusal};
use crate::model::{DeclaredFacts, registry};
use crate::sort::OrderBy as _;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// Version of the protocol between controller and agent.
pub const PROTOCOL: u32 = 3;

/// Marker that an agent prints before its first frame. The controller skips all earlier output, such as login banners.
pub const GREETING: &[u8] = b"\n\0mesos-iac agent\0\n";

/// Returns a digest of resource kinds and their versions. Programs with the same digest support the same kinds.
fn kinds_digest<'a>(kinds: impl IntoIterator<Item = (&'a str, u32)>) -> String {
    let mut sorted: Vec<(&str, u32)> = kinds.into_iter().collect();
    sorted.order();
    let mut digest = Sha256::new();
    for (name, version) in sorted {
        digest.update(name);
        digest.update(b"\0");
        digest.update(version.to_be_bytes());
    }
    crate::model::hex(&digest.finalize())
}

impl Hello {
    /// Creates the first message of this program, for a catalog with these kinds and declared facts.
    #[must_use]
    pub fn new(kinds: BTreeMap<String, u32>, declared: DeclaredFacts) -> Self {
        Self {
            protocol: PROTOCOL,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            kinds_digest: kinds_digest(kinds.iter().map(|(name, version)| (name.as_str(), *version))),
            kinds,
            declared,
        }
    }
}

/// Returns the reason why this agent cannot apply the kinds of a catalog.
pub(super) fn refuse_kinds(hello: &Hello) -> Option<Refusal> {
    if let Err(problems) = registry::check() {
        return Some(Refusal::Kinds(problems.to_string()));
    }
    let supported = registry::kinds();
    let unsupported_kinds = unsupported_kinds(&hello.kinds, &supported);
    if unsupported_kinds.is_empty() {
        None
    } else {
        Some(Refusal::Kinds(unsupported_kinds.join(", ")))
    }
}

/// Returns the required resource kinds that are unsupported, or supported only in a different version.
pub(crate) fn unsupported_kinds(
    required: &BTreeMap<String, u32>,
    supported: &BTreeMap<&'static str, u32>,
) -> Vec<String> {
    required
        .iter()
        .filter(|(name, version)| supported.get(name.as_str()) != Some(version))
        .map(|(name, version)| match supported.get(name.as_str()) {
            Some(other) => format!("{name} (version {other} instead of {version})"),
            None => name.clone(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_depends_on_names_and_versions_only() {
        let digest = kinds_digest([("core.file", 1), ("core.user", 1)]);
        assert_eq!(digest, kinds_digest([("core.user", 1), ("core.file", 1)]));
        assert_ne!(digest, kinds_digest([("core.file", 2), ("core.user", 1)]));
    }

    #[test]
    fn missing_or_mismatched_kinds_are_unsupported() {
        let required = BTreeMap::from([
            ("core.file".to_owned(), 1),
            ("hdfs.dir".to_owned(), 1),
            ("core.user".to_owned(), 2),
        ]);
        let supported = BTreeMap::from([("core.file", 1), ("core.user", 1)]);
        assert_eq!(
            unsupported_kinds(&required, &supported),
            ["core.user (version 1 instead of 2)", "hdfs.dir"]
        );
    }
}
