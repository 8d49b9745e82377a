/// Returns a "did you mean" hint with the known name that is closest to `name`. Returns `fallback` if no known name is
/// similar.
#[must_use]
pub fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>, fallback: &str) -> String {
    match closest_name(name, known) {
        Some(candidate) => format!("did you mean `{candidate}`?"),
        None => fallback.to_owned(),
    }
}

/// Returns the known name that is most similar to `name`. A name whose prefix is missing counts as similar.
pub(crate) fn closest_name<'k>(name: &str, known: impl Iterator<Item = &'k str>) -> Option<&'k str> {
    let lacks_prefix = |candidate: &str| candidate.strip_suffix(name).is_some_and(|prefix| prefix.ends_with('.'));
    let close = known
        .map(|candidate| (strsim::damerau_levenshtein(name, candidate), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().max(name.len()) / 3 || lacks_prefix(candidate))
        .min();
    close.map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_close_names() {
        let known = || ["zookeeper_ip", "mesos_cluster_name"].into_iter();
        assert_eq!(nearest("zookeper_ip", known(), ""), "did you mean `zookeeper_ip`?");
        assert_eq!(
            nearest("port", ["web.port", "support"].into_iter(), ""),
            "did you mean `web.port`?"
        );
        assert_eq!(nearest("rack", known(), "see the list"), "see the list");
    }
}
