//! Finds the work on other Git branches that the checkout lacks.
//!
//! A squashed branch is no ancestor of the checkout either. So the changed lines are compared, not the commits.

use super::checkout::ask;
use std::collections::HashSet;
use std::path::PathBuf;

/// Number of branches that are examined, from the newest one.
const MAX_BRANCHES: usize = 20;

/// Seconds after which a branch counts as abandoned. Comparing it would mean reading a long history.
const MAX_BRANCH_AGE: u64 = 30 * 24 * 60 * 60;

/// Returns the author's times of the commits whose changes to `sources` the checkout lacks. A rebase keeps these times.
pub(super) fn list_unmerged_commits(sources: &[PathBuf], head_time: u64) -> Vec<u64> {
    let branches = ask(&[
        "for-each-ref",
        "--no-merged=HEAD",
        "--sort=-committerdate",
        "--format=%(objectname) %(committerdate:unix) %(upstream:track)",
        "refs/heads",
        "refs/remotes",
    ]);
    let mut tips: Vec<_> = branches
        .iter()
        .flat_map(|list| list.lines())
        // A branch that the remote has deleted is finished. Its last commits may never have been fetched.
        .filter(|line| !line.ends_with("[gone]"))
        .filter_map(|line| {
            let mut words = line.split(' ');
            let (tip, time) = (words.next()?, words.next()?.parse::<u64>().ok()?);
            (time + MAX_BRANCH_AGE > head_time).then_some(tip)
        })
        .collect();
    tips.dedup();

    let compare = |tip: &str| {
        let theirs = read_patches(&format!("HEAD..{tip}"), sources).filter(|log| !log.is_empty())?;
        Some(find_missing(&theirs, &read_patches(&format!("{tip}..HEAD"), sources)?))
    };
    let newest = tips.into_iter().take(MAX_BRANCHES);
    newest.filter_map(compare).flatten().collect()
}

/// Returns the patches of a range from the oldest one. Each begins with a NUL and the author's time.
fn read_patches(range: &str, sources: &[PathBuf]) -> Option<String> {
    let options = "--literal-pathspecs log --reverse --format=%x00%at -p -U1 --full-index --no-renames \
                   --no-color --no-ext-diff --no-textconv --no-show-signature";
    let paths = sources.iter().filter_map(|path| path.to_str());
    ask(&options.split(' ').chain([range, "--"]).chain(paths).collect::<Vec<_>>())
}

/// Returns the added lines (`true`) and the removed ones, without their spaces. Each comes with its file and the line
/// above it, because a line such as `.disabled()` means something else in another place. The ID of a binary file is its
/// only line.
fn changed_lines(patches: &str) -> impl Iterator<Item = (bool, String)> {
    let (mut file, mut blob, mut above) = ("", "", None);
    patches.lines().filter_map(move |line| {
        let (sign, text) = line.split_at_checked(1)?;
        match (sign, &mut above) {
            ("d", _) if line.starts_with("diff ") => (file, above) = (line, None),
            ("i", _) => blob = line.rsplit("..").next()?,
            ("B", _) => return Some((true, format!("{file}{blob}"))),
            ("@", _) => above = Some(["", ""]),
            (" ", Some(above)) => *above = [text, text],
            ("+" | "-", Some(above)) => {
                let is_added = sign == "+";
                let above = std::mem::replace(&mut above[usize::from(is_added)], text);
                let place = format!("{file}{above}\0{text}").replace(char::is_whitespace, "");
                return text.contains(char::is_alphanumeric).then_some((is_added, place));
            }
            _ => {}
        }
        None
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
                format!(
                    "{log}\0{time}\n\ndiff --git a/users b/users\n+++ b/users\n@@\n{}\n",
                    patch.replace(' ', "\n").replace('=', " ")
                )
            })
        };
        for (theirs, ours, missing) in [
            ("-bob", "+kim", &[1][..]),
            ("-bob", "-bob +kim", &[]),
            ("-bob +anna", "-bob +bob,kim", &[1]),
            ("=active -bob =leavers +bob", "+kim", &[1]),
            ("=bob +.disabled()", "=eve +.disabled()", &[1]),
            ("=bob +.disabled()", "=bob +.disabled() =eve +.disabled()", &[]),
            ("index..1 Binary", "index..2 Binary", &[1]),
            ("index..1 Binary", "index..1 Binary", &[]),
            ("+key1", "+key1|-key1 +key2", &[]),
            ("+draft|-draft +final", "+final", &[]),
            ("+one +two|=two +three", "+one +two", &[2]),
            ("+one +two|=two +three", "+one +two +three", &[]),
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
