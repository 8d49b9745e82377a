//! Finds the work on other Git branches that the checkout lacks.
//!
//! A squashed branch is no ancestor of the checkout either. So the changed lines are compared, not the commits.

use super::checkout::ask;
use std::collections::HashSet;
use std::path::PathBuf;

/// Number of branches that are examined, from the newest one.
const MAX_BRANCHES: &str = "--count=20";

/// Seconds after which a branch counts as abandoned. Comparing it would mean reading a long history.
const MAX_BRANCH_AGE: u64 = 30 * 24 * 60 * 60;

/// Returns the author's times of the commits whose changes to `sources` the checkout lacks. A rebase keeps these times.
pub(super) fn list_unmerged_commits(sources: &[PathBuf], head_time: u64) -> Vec<u64> {
    let branches = ask(&[
        "for-each-ref",
        "--no-merged=HEAD",
        "--sort=-committerdate",
        "--format=%(objectname) %(committerdate:unix)",
        MAX_BRANCHES,
        "refs/heads",
        "refs/remotes",
    ]);
    let is_recent = |time: &str| time.parse().is_ok_and(|time: u64| time + MAX_BRANCH_AGE > head_time);
    let mut tips: Vec<_> = branches
        .iter()
        .flat_map(|list| list.lines())
        .filter_map(|line| line.split_once(' '))
        .collect();
    tips.dedup();

    let compare = |tip: &str| {
        let theirs = read_patches(&format!("HEAD..{tip}"), sources).filter(|log| !log.is_empty())?;
        Some(find_missing(&theirs, &read_patches(&format!("{tip}..HEAD"), sources)?))
    };
    let recent = tips.into_iter().filter(|(_, time)| is_recent(time));
    recent.filter_map(|(tip, _)| compare(tip)).flatten().collect()
}

/// Returns the patches of a range from the oldest one. Each begins with a NUL and the author's time.
fn read_patches(range: &str, sources: &[PathBuf]) -> Option<String> {
    let options = "--literal-pathspecs log --reverse --format=%x00%at -p -U0 --no-color --no-ext-diff --no-textconv --no-show-signature";
    let paths = sources.iter().filter_map(|path| path.to_str());
    ask(&options.split(' ').chain([range, "--"]).chain(paths).collect::<Vec<_>>())
}

/// Returns the added lines (`true`) and the removed ones, without their spaces.
fn changed_lines(patches: &str) -> impl Iterator<Item = (bool, String)> {
    patches.lines().filter_map(|line| {
        let text = line.strip_prefix(['+', '-'])?;
        let is_header = line.starts_with("+++ ") || line.starts_with("--- ");
        (!is_header && text.contains(char::is_alphanumeric))
            .then(|| (line.starts_with('+'), text.replace(char::is_whitespace, "")))
    })
}

/// Returns the commits of a branch after the last one at which we have half of its new lines. If it only removes lines,
/// those count.
fn find_missing(theirs: &str, ours: &str) -> Vec<u64> {
    let ours: HashSet<_> = changed_lines(ours).collect();
    let (mut commits, mut changes) = (Vec::new(), HashSet::new());
    for (time, patch) in theirs.split('\0').filter_map(|commit| commit.split_once('\n')) {
        commits.extend(time.parse::<u64>());
        for (is_added, text) in changed_lines(patch) {
            if !changes.remove(&(!is_added, text.clone())) {
                changes.insert((is_added, text));
            }
        }
        let adds = changes.iter().any(|(is_added, _)| *is_added);
        let counted = changes.iter().filter(|(is_added, _)| *is_added == adds);
        if counted.clone().filter(|line| ours.contains(line)).count() * 2 >= counted.count() {
            commits.clear();
            changes.clear();
        }
    }
    commits
}

#[cfg(test)]
mod tests {
    use super::find_missing;

    #[test]
    fn squashed_commits_are_not_missing() {
        let log = |commits: &str| {
            let patches = (1..).zip(commits.split('|'));
            patches.fold(String::new(), |log, (time, patch)| {
                format!("{log}\0{time}\n\n+++ b/users\n{}\n", patch.replace(' ', "\n"))
            })
        };
        for (theirs, ours, missing) in [
            ("-bob", "+kim", &[1][..]),
            ("-bob", "-bob +kim", &[]),
            ("-bob +anna", "-bob +bob,kim", &[1]),
            ("+key1", "+key1|-key1 +key2", &[]),
            ("+draft|-draft +final", "+final", &[]),
            ("+one +two|+three", "+one +two", &[2]),
            ("+one +}|+two", "+}", &[1, 2]),
        ] {
            assert_eq!(
                find_missing(&log(theirs), &log(ours)),
                missing,
                "{theirs} against {ours}"
            );
        }
    }
}
