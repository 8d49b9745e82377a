//! Merges the variants of a text, so that a line which they share appears once.
//!
//! Stored snapshots depend on the alignment. A diff crate may improve its own in any release, so this module has one.

use std::collections::BTreeMap;
use std::ops::Range;

/// A line with the indices of the variants that have it, sorted.
pub(super) type WovenLine<'t> = (&'t str, Vec<usize>);

/// Returns a sequence from which each variant results if the lines of the others are removed.
pub(super) fn weave(variants: &[Vec<String>]) -> Vec<WovenLine<'_>> {
    let mut level: Vec<Vec<WovenLine<'_>>> = (0..)
        .zip(variants)
        .map(|(index, lines)| lines.iter().map(|line| (line.as_str(), vec![index])).collect())
        .collect();

    // Merging pairs avoids quadratic time if each variant has lines of its own.
    while level.len() > 1 {
        let mut rest = level.into_iter();
        level = std::iter::from_fn(|| Some(merge(rest.next()?, rest.next().unwrap_or_default()))).collect();
    }
    let mut woven = level.pop().unwrap_or_default();
    join_split_lines(&mut woven, variants.len());
    woven
}

/// Joins a line that all variants have, but that they have aligned with two copies of it. Blank lines often end up so.
fn join_split_lines(woven: &mut Vec<WovenLine<'_>>, variants: usize) {
    // The previous copy of each text, and the previous line of each variant.
    let (mut copies, mut previous) = (BTreeMap::new(), vec![None; variants]);
    for index in 0..woven.len() {
        if let Some(copy) = copies.insert(woven[index].0, index)
            && woven[index].1.len() < variants
        {
            let (moved, kept): (Vec<usize>, Vec<usize>) =
                woven[index].1.iter().partition(|one| previous[**one] < Some(copy));
            if woven[copy].1.len() + moved.len() == variants {
                moved.iter().for_each(|one| previous[*one] = Some(copy));
                woven[copy].1 = (0..variants).collect();
                woven[index].1 = kept;
            }
        }
        woven[index].1.iter().for_each(|one| previous[*one] = Some(index));
    }
    woven.retain(|(_, owners)| !owners.is_empty());
}

fn merge<'t>(left: Vec<WovenLine<'t>>, right: Vec<WovenLine<'t>>) -> Vec<WovenLine<'t>> {
    let pairs = align(&left, &right);
    let (mut left, mut right) = (left.into_iter(), right.into_iter());

    let (mut merged, mut next) = (Vec::new(), (0, 0));
    for (one, two) in pairs {
        merged.extend(left.by_ref().take(one - next.0));
        merged.extend(right.by_ref().take(two - next.1));
        if let Some((mut line, (_, more))) = left.next().zip(right.next()) {
            line.1.extend(more);
            merged.push(line);
        }
        next = (one + 1, two + 1);
    }
    merged.extend(left.chain(right));
    merged
}

/// Returns the positions of equal lines, ascending on both sides. This is a patience diff.
fn align(left: &[WovenLine<'_>], right: &[WovenLine<'_>]) -> Vec<(usize, usize)> {
    let (mut pairs, mut gaps) = (Vec::new(), vec![(0..left.len(), 0..right.len())]);
    while let Some((mut one, mut two)) = gaps.pop() {
        let are_open = |one: &Range<usize>, two: &Range<usize>| one.start < one.end && two.start < two.end;
        while are_open(&one, &two) && left[one.start].0 == right[two.start].0 {
            pairs.extend(one.next().zip(two.next()));
        }
        while are_open(&one, &two) && left[one.end - 1].0 == right[two.end - 1].0 {
            pairs.extend(one.next_back().zip(two.next_back()));
        }

        let mut positions = BTreeMap::<&str, [Vec<usize>; 2]>::new();
        one.clone()
            .for_each(|index| positions.entry(left[index].0).or_default()[0].push(index));
        two.clone()
            .for_each(|index| positions.entry(right[index].0).or_default()[1].push(index));
        // A line that both sides have equally often is the better landmark.
        if positions.values().any(|[one, two]| one.len() == two.len()) {
            positions.retain(|_, [one, two]| one.len() == two.len());
        }

        let landmarks = longest_ascending(
            positions
                .into_values()
                .flat_map(|[one, two]| one.into_iter().zip(two))
                .collect(),
        );
        for &(first, second) in &landmarks {
            gaps.push((one.start..first, two.start..second));
            (one.start, two.start) = (first + 1, second + 1);
        }
        gaps.extend((!landmarks.is_empty()).then_some((one, two)));
        pairs.extend(landmarks);
    }
    pairs.sort_unstable();
    pairs
}

/// Returns the most pairs that ascend on both sides.
fn longest_ascending(mut pairs: Vec<(usize, usize)>) -> Vec<(usize, usize)> {
    pairs.sort_unstable();

    // `ends[n]` is the best last pair of a chain of length `n + 1`.
    let (mut ends, mut previous) = (Vec::<usize>::new(), Vec::new());
    for (index, pair) in pairs.iter().enumerate() {
        let length = ends.partition_point(|end| pairs[*end].1 < pair.1);
        previous.push(ends[..length].last().copied());
        match ends.get_mut(length) {
            Some(end) => *end = index,
            None => ends.push(index),
        }
    }

    let chain = std::iter::successors(ends.last().copied(), |index| previous[*index]);
    let mut chain: Vec<_> = chain.map(|index| pairs[index]).collect();
    chain.reverse();
    chain
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;

    #[test]
    fn repeated_line_of_all_variants_is_shared() {
        let variants =
            ["a x _ mail _", "a x _", "a x _", "b x _"].map(|text| text.split(' ').map(String::from).collect());

        let shared = super::weave(&variants)
            .into_iter()
            .filter(|(_, owners)| owners.len() == 4);
        assert_eq!(shared.map(|(line, _)| line).collect::<String>(), "x_");
    }

    proptest::proptest! {
        #[test]
        fn each_variant_can_be_read_back(variants in vec(vec("[a-e]", 0..12), 0..7)) {
            let woven = super::weave(&variants);
            for (index, lines) in variants.iter().enumerate() {
                let own = woven.iter().filter(|(_, owners)| owners.contains(&index));
                assert_eq!(&own.map(|(line, _)| *line).collect::<Vec<_>>(), lines);
            }
        }
    }
}
