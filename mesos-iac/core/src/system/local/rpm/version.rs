//! Compares rpm package versions, which have the form `[EPOCH:]VERSION[-RELEASE]`.

use std::cmp::Ordering;

/// Compares two versions. Ignores the epoch or the release if `requested` omits it.
pub(super) fn compare_to_request(actual: &str, requested: &str) -> Ordering {
    let ((epoch, version, release), requested) = (split_version(actual), split_version(requested));
    let optional =
        |actual, requested: Option<&str>| requested.map_or(Ordering::Equal, |part| compare_part(actual, part));
    optional(epoch.unwrap_or("0"), requested.0)
        .then_with(|| compare_part(version, requested.1))
        .then_with(|| optional(release.unwrap_or_default(), requested.2))
}

/// Returns whether a version satisfies a request. `None` accepts any version.
pub(super) fn satisfies(actual: &str, requested: Option<&str>) -> bool {
    requested.is_none_or(|requested| compare_to_request(actual, requested).is_eq())
}

/// Compares two complete versions. A missing epoch is 0.
pub(super) fn compare(left: &str, right: &str) -> Ordering {
    let epoch = |version| split_version(version).0.unwrap_or("0");
    compare_part(epoch(left), epoch(right)).then_with(|| compare_to_request(left, right))
}

/// Removes a leading `0:`, because only some tools print an epoch of 0.
pub(super) fn strip_zero_epoch(version: &str) -> String {
    version.strip_prefix("0:").unwrap_or(version).to_owned()
}

pub(super) fn without_epoch(version: &str) -> &str {
    version.split_once(':').map_or(version, |(_, rest)| rest)
}

fn split_version(text: &str) -> (Option<&str>, &str, Option<&str>) {
    let (epoch, rest) = (text.split_once(':').map(|(epoch, _)| epoch), without_epoch(text));
    match rest.rsplit_once('-') {
        Some((version, release)) => (epoch, version, Some(release)),
        None => (epoch, rest, None),
    }
}

/// A segment of a version. The variants are in rpm's sort order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Segment<'a> {
    Tilde,
    End,
    Caret,
    Letters(&'a [u8]),
    /// A number, as its digit count and its digits without leading zeros. The count comes first, so that longer numbers
    /// sort higher.
    Number(usize, &'a [u8]),
}

fn compare_part(left: &str, right: &str) -> Ordering {
    segments(left).cmp(segments(right))
}

fn segments(text: &str) -> impl Iterator<Item = Segment<'_>> {
    let is_same_class =
        |a: &u8, b: &u8| a.is_ascii_digit() && b.is_ascii_digit() || a.is_ascii_alphabetic() && b.is_ascii_alphabetic();
    let segments = text
        .as_bytes()
        .chunk_by(is_same_class)
        .filter_map(|run| match run.first()? {
            b'~' => Some(Segment::Tilde),
            b'^' => Some(Segment::Caret),
            b'0'..=b'9' => {
                let digits = run.get(run.iter().take_while(|digit| **digit == b'0').count()..)?;
                Some(Segment::Number(digits.len(), digits))
            }
            first => first.is_ascii_alphabetic().then_some(Segment::Letters(run)),
        });
    segments.chain([Segment::End])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorts_like_rpm() {
        let ascending =
            "1.a-1 1.0~~-1 1.0~rc1-1 1.0-1 1.0-1.el9 1.0-2 1.0^git5-1 1.0a-1 1.0.1-1 1.9-1 1.10-1 1:0.1-1 2:0-1";
        let versions = || ascending.split(' ').enumerate();
        for (i, left) in versions() {
            for (j, right) in versions() {
                assert_eq!(compare(left, right), i.cmp(&j), "{left} {right}");
            }
        }
        assert!(compare("1.0_01-1", "0:1.0.1-1").is_eq());
    }

    #[test]
    fn requests_may_omit_epoch_and_release() {
        for requested in ["2.4.57", "2.4.57-5.el9", "1:2.4.57", "1:2.4.57-5.el9"] {
            assert!(satisfies("1:2.4.57-5.el9", Some(requested)), "{requested}");
        }
        for requested in ["2.4", "2.4.57-5", "0:2.4.57", "2.4.57-8.el9"] {
            assert!(!satisfies("1:2.4.57-5.el9", Some(requested)), "{requested}");
        }
    }
}
