//! Takes paths apart, and looks names up in the lists of the survey.

/// Returns whether a list that white space separates has a word.
pub(crate) fn is_listed(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

/// Returns the directories above a path, the nearest first and without the root.
pub(crate) fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    let ends = path.rmatch_indices('/').map(|(end, _)| end);
    ends.filter(|end| *end > 0).map(|end| &path[..end])
}

pub(crate) fn parent(path: &str) -> &str {
    ancestors(path).next().unwrap_or("/")
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns whether a path is one of the directories in `list`, or lies below one.
pub(crate) fn is_within(list: &str, path: &str) -> bool {
    list.split_whitespace().any(|top| is_at_or_below(top, path))
}

pub(crate) fn is_at_or_below(top: &str, path: &str) -> bool {
    path.strip_prefix(top)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
