/// Returns a "did you mean" hint with the known name that is closest to `name`. Returns `fallback` if no known name is
/// similar.
#[must_use]
pub fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>, fallback: &str) -> String {
    let close = known
        .map(|candidate| (strsim::damerau_levenshtein(name, candidate), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().max(name.len()) / 3)
        .min();
    match close {
        Some((_, candidate)) => format!("did you mean `{candidate}`?"),
        None => fallback.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_close_names() {
        let known = || ["zookeeper_ip", "mesos_cluster_name"].into_iter();
        assert_eq!(nearest("zookeper_ip", known(), ""), "did you mean `zookeeper_ip`?");
        assert_eq!(nearest("rack", known(), "see the list"), "see the list");
    }
}
