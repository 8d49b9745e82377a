//! Validation of names, and suggestions for misspelled ones.

/// Returns the known name that is closest to `name`, if it is close enough to be a typo.
pub(crate) fn find_closest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known
        .into_iter()
        .map(|candidate| (strsim::damerau_levenshtein(name, candidate), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().max(name.len()) / 3)
        .min()
        .map(|(_, candidate)| candidate)
}

/// Returns a hint for an unknown name. The hint suggests the closest known name, or lists all known names if none is
/// close. If `known` is empty, the hint is `if_none`.
pub(crate) fn unknown_name_hint<'a>(name: &str, known: impl IntoIterator<Item = &'a str>, if_none: &str) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    match (find_closest(name, known.iter().copied()), known.as_slice()) {
        (Some(candidate), _) => format!("did you mean `{candidate}`?"),
        (None, []) => if_none.to_owned(),
        (None, [only]) => format!("expected `{only}`"),
        (None, _) => format!("expected one of {}", join_quoted(&known)),
    }
}

/// Formats names as a comma-separated list, with each name in backticks.
pub(crate) fn join_quoted(names: &[&str]) -> String {
    let quoted: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    quoted.join(", ")
}

/// Returns whether `name` is valid for a role. The characters are restricted, because role names appear on the command
/// line and in directory names.
pub(crate) fn is_role_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
}

/// Returns whether `name` is valid for a resource kind. A valid name is in lower case and has the form `owner.kind`.
/// `KindName` in `mesos-iac` applies the same rule.
pub(crate) fn is_kind_name(name: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_lowercase())
            && word
                .bytes()
                .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-' || b == b'_')
    };
    name.split('.').count() >= 2 && name.split('.').all(is_word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_closest_name_or_lists_all() {
        assert_eq!(
            unknown_name_hint("nmae", ["name", "attributes"], ""),
            "did you mean `name`?"
        );
        assert_eq!(
            unknown_name_hint("kind", ["name", "attributes"], ""),
            "expected one of `name`, `attributes`"
        );
        assert_eq!(unknown_name_hint("kind", ["prefix"], ""), "expected `prefix`");
        assert_eq!(
            unknown_name_hint("kind", [], "the struct has no fields"),
            "the struct has no fields"
        );
    }

    #[test]
    fn validates_role_names() {
        for valid in ["zookeeper", "mesos-node", "m3"] {
            assert!(is_role_name(valid), "{valid}");
        }
        for invalid in ["", "Zookeeper", "mesos_node", "-a", "3m", "a.b", "é"] {
            assert!(!is_role_name(invalid), "{invalid}");
        }
    }

    #[test]
    fn validates_kind_names() {
        for valid in ["core.file", "my_roles.hdfs-dir", "a.b.c"] {
            assert!(is_kind_name(valid), "{valid}");
        }
        for invalid in [
            "",
            "file",
            "core.",
            ".file",
            "Core.file",
            "core..file",
            "core.3",
            "core file.x",
        ] {
            assert!(!is_kind_name(invalid), "{invalid}");
        }
    }
}
