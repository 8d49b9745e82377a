use super::HostName;
use std::collections::BTreeMap;

/// Key shared by host names that differ only in their last number: `(prefix, suffix, has_no_number)`. The prefix and
/// suffix are the text before and after that number.
type GroupKey = (String, String, bool);

/// Compresses a list of host names into patterns, such as `backend-0-[0-4],zk1`. The patterns expand to exactly the
/// given names.
///
/// Names are combined if they differ only in their last number. Other names are listed unchanged.
#[must_use]
pub fn fold_names<'a>(names: impl IntoIterator<Item = &'a HostName>) -> String {
    let mut groups = Vec::<GroupKey>::new();
    let mut numbers = BTreeMap::<GroupKey, Vec<(u64, usize)>>::new();
    for name in names {
        let (stem, digits, rest) = split_at_last_number(name.as_str());
        // The names `a` and `a1` have the same `stem` and `rest`, but must not share a group. The key therefore also
        // records whether the name has a number.
        let key = (stem.to_owned(), rest.to_owned(), digits.is_empty());
        if !numbers.contains_key(&key) {
            groups.push(key.clone());
        }
        let Ok(number) = digits.parse() else {
            numbers.entry(key).or_default();
            continue;
        };
        let width = if digits.len() > 1 && digits.starts_with('0') {
            digits.len()
        } else {
            0
        };
        numbers.entry(key).or_default().push((number, width));
    }
    let folded = groups.into_iter().map(|key| {
        let mut members = numbers.remove(&key).unwrap_or_default();
        members.sort_unstable();
        members.dedup();
        format_group_as_pattern(&key, &members)
    });
    folded.collect::<Vec<_>>().join(",")
}

/// Folds as many names as fit into a few lines, and counts the others.
#[cfg(feature = "controller")]
pub(crate) fn abridge_names(names: &[HostName]) -> String {
    // Folding takes quadratic time for names without a pattern, so start with a few.
    let (mut shown, mut text) = (0, String::new());
    while shown < names.len() {
        let count = names.len().min(2 * shown + 1);
        let longer = fold_names(&names[..count]);
        if longer.len() > 300 {
            return format!("{text} and {} more", names.len() - shown);
        }
        (shown, text) = (count, longer);
    }
    text
}

fn format_group_as_pattern((stem, rest, _): &GroupKey, members: &[(u64, usize)]) -> String {
    match members {
        [] => return format!("{stem}{rest}"),
        [(number, width)] => return format!("{stem}{number:0width$}{rest}"),
        _ => {}
    }
    let mut ranges: Vec<(u64, u64, usize)> = Vec::new();
    for &(number, width) in members {
        match ranges.last_mut() {
            // An unpadded number can continue a zero-padded range of the same width. For example, 10 continues 09.
            Some((_, last, range_width))
                if *last + 1 == number
                    && (width == *range_width
                        || (*range_width > 0 && width == 0 && count_digits(number) == *range_width)) =>
            {
                *last = number;
            }
            _ => ranges.push((number, number, width)),
        }
    }
    let ranges: Vec<String> = ranges
        .into_iter()
        .map(|(first, last, width)| match first == last {
            true => format!("{first:0width$}"),
            false => format!("{first:0width$}-{last:0width$}"),
        })
        .collect();
    format!("{stem}[{}]{rest}", ranges.join(","))
}

fn count_digits(number: u64) -> usize {
    number.to_string().len()
}

/// Splits a name into prefix, last number and suffix. The whole name is the prefix if it has no number, or if the
/// number has more than 18 digits.
fn split_at_last_number(name: &str) -> (&str, &str, &str) {
    let Some(end) = name.rfind(|c: char| c.is_ascii_digit()).map(|index| index + 1) else {
        return (name, "", "");
    };
    let start = name[..end]
        .rfind(|c: char| !c.is_ascii_digit())
        .map_or(0, |index| index + 1);
    if end - start > 18 {
        return (name, "", "");
    }
    (&name[..start], &name[start..end], &name[end..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::HostPattern;

    fn fold_to_pattern(names: &[&str]) -> String {
        let names: Vec<HostName> = names.iter().map(|name| HostName::new(name).unwrap()).collect();
        fold_names(&names)
    }

    #[test]
    fn combines_consecutive_numbers() {
        assert_eq!(
            fold_to_pattern(&["backend-0-0", "backend-0-1", "backend-0-2"]),
            "backend-0-[0-2]"
        );
        assert_eq!(fold_to_pattern(&["a1", "a3", "a4"]), "a[1,3-4]");
        assert_eq!(fold_to_pattern(&["web08", "web09", "web10"]), "web[08-10]");
        assert_eq!(fold_to_pattern(&["zk1.x", "zk2.x", "frontend"]), "zk[1-2].x,frontend");
        assert_eq!(fold_to_pattern(&["solo"]), "solo");
        assert_eq!(fold_to_pattern(&["a9", "a010"]), "a[9,010]");
        assert_eq!(fold_to_pattern(&["a", "a1"]), "a,a1");
        assert_eq!(fold_to_pattern(&["a", "a1", "a2", "b"]), "a,a[1-2],b");
    }

    #[test]
    fn folded_pattern_expands_to_the_same_names() {
        for pattern in ["backend-0-[0-12]", "web[08-11]", "n[1,5,7-9].example", "x[001-120]"] {
            let names = HostPattern::new(pattern).unwrap().expand().unwrap();
            let expanded = HostPattern::new(&fold_names(&names)).unwrap().expand().unwrap();
            assert_eq!(names, expanded, "{pattern}");
        }
    }
}
