//! Evaluates apt preferences files (pins), which select package versions.

use crate::kinds::File;
use crate::model::{Effect, Effects, Entry, ReadSystem};
use std::any::Any;

/// Returns whether a resource writes apt preferences files and nothing else.
pub(super) fn is_pin(effects: &Effects) -> bool {
    let is_preference = |effect: &Effect| match effect {
        Effect::Path(path) => path.as_str().starts_with("/etc/apt/preferences"),
        _ => false,
    };
    !effects.writes.is_empty() && effects.writes.iter().all(is_preference)
}

/// Returns whether the resource is an apt preferences file that has no effect on the packages in `names`. Both the
/// current and the new content of the file are checked.
pub(super) fn is_pin_for_other_packages(entry: &Entry, names: &[&str], system: &dyn ReadSystem) -> bool {
    let resource: &dyn Any = &*entry.resource;
    let Some(file) = resource.downcast_ref::<File>() else {
        return false;
    };
    if !is_pin(&entry.resource.behavior().effects()) {
        return false;
    }
    let (Ok(new), Ok(old)) = (file.reveal_content(system), system.read(file.path())) else {
        return false;
    };
    let selects = |text: &[u8]| may_select_any_package(&String::from_utf8_lossy(text), names);
    !selects(&new) && !old.is_some_and(|old| selects(&old))
}

/// Returns whether the apt preferences in `text` may apply to any package in `names`.
fn may_select_any_package(text: &str, names: &[&str]) -> bool {
    let packages = text.lines().filter_map(|line| {
        let (field, value) = line.split_once(':')?;
        field.trim().eq_ignore_ascii_case("package").then_some(value)
    });
    let mut patterns = packages.flat_map(str::split_whitespace);
    // Assume a match for wildcards, regular expressions and source packages (`src:NAME`), instead of evaluating them.
    patterns.any(|pattern| pattern.contains(['*', '?', '[', '/', ':']) || names.contains(&pattern))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferences_select_packages_by_name() {
        let pin = |package: &str| format!("Explanation: x\nPackage: {package}\nPin: version 1.*\nPin-Priority: 900\n");
        assert!(!may_select_any_package(
            &pin("jq libjq1"),
            &["nftables", "libnftables1"]
        ));
        for package in ["nftables", "jq libnftables1", "*", "nft*", "/^nft/", "src:nftables"] {
            assert!(
                may_select_any_package(&pin(package), &["nftables", "libnftables1"]),
                "{package}"
            );
        }
        assert!(!may_select_any_package("", &["nftables"]));
    }
}
