use crate::model::{Code, Problem, Problems};
use crate::words::Location;

/// Returns the size of a quorum, which is more than half of all masters.
#[must_use]
pub(super) const fn quorum(masters: usize) -> usize {
    masters / 2 + 1
}

/// A change in the number of masters, as set by `MesosMaster::changing_from`.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct MasterCountChange {
    /// Number of masters before the change.
    pub(super) from: usize,
    pub(super) location: Location,
}

/// Rejects a change during which the masters could form two separate majorities, or no majority at all.
///
/// When a cluster grows, the old masters restart with the larger quorum before the new masters start. A new master
/// counts only after it has copied the replicated log, so the old masters alone must reach the larger quorum. When a
/// cluster shrinks, the surplus masters stop first. The remaining masters still use the old quorum until they restart,
/// so they alone must reach that quorum.
pub(super) fn reject_unsafe_change(change: &MasterCountChange, masters: usize) -> Result<(), Problems> {
    let (from, to) = (change.from, masters);
    let reject = |message: String, hint: String| {
        Err(Problem::new(Code::InvalidValue, message)
            .at("set here", change.location.clone())
            .hint(hint)
            .into())
    };
    if from == to {
        return Ok(());
    }
    if from == 0 {
        return reject(
            "invalid number of current masters in `.changing_from(0)`: expected at least 1".to_owned(),
            "remove `.changing_from(…)`, which a new cluster doesn't need".to_owned(),
        );
    }
    if from == 1 {
        return reject(
            format!("cannot grow from 1 to {to} masters while the replicated log of the first master exists"),
            "new masters can never catch up with a log that began with a single master: stop the master, delete its \
             `WORK_DIR/replicated_log`, remove `.changing_from(1)` from the definition and apply it. Mesos agents keep \
             their tasks and register again"
                .to_owned(),
        );
    }
    if to > from && quorum(to) > from {
        return reject(
            format!(
                "cannot grow from {from} to {to} masters in one step: the new quorum is {}, but only {from} masters \
                 have the replicated log",
                quorum(to)
            ),
            format!(
                "grow to {} masters first, and continue when all of them have caught up",
                max_masters_after_one_step(from)
            ),
        );
    }
    if (from, to) == (2, 1) {
        return reject(
            "cannot shrink from 2 to 1 masters without an outage: the current quorum is 2".to_owned(),
            "give the surplus master `.retired()`, remove `.changing_from(2)` and apply; the cluster has no leader until \
             the other master has restarted, but Mesos agents keep their tasks"
                .to_owned(),
        );
    }
    if to < from && to < quorum(from) {
        return reject(
            format!(
                "cannot shrink from {from} to {to} masters in one step: the current quorum is {}",
                quorum(from)
            ),
            format!("shrink to {} masters first", quorum(from)),
        );
    }
    Ok(())
}

/// Returns the largest number of masters to which a cluster can grow in one step. The current masters must be able to
/// form the new quorum without the new masters.
const fn max_masters_after_one_step(from: usize) -> usize {
    let mut to = from;
    while quorum(to + 1) <= from {
        to += 1;
    }
    // Round down to an odd number. An even number adds no fault tolerance: four masters tolerate no more failures than
    // three.
    if to.is_multiple_of(2) { to - 1 } else { to }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_allowed(from: usize, to: usize) -> bool {
        let location = Location::caller();
        reject_unsafe_change(&MasterCountChange { from, location }, to).is_ok()
    }

    #[test]
    fn shrinking_to_one_master_names_working_steps() {
        let location = Location::caller();
        let error = reject_unsafe_change(&MasterCountChange { from: 2, location }, 1).unwrap_err();
        assert!(error.to_string().contains("`.retired()`, remove `.changing_from(2)`"));
    }

    #[test]
    fn quorum_is_more_than_half() {
        let quorums: Vec<usize> = (1..=7).map(quorum).collect();
        assert_eq!(quorums, [1, 2, 2, 3, 3, 4, 4]);
    }

    /// Checks that an allowed change in the number of masters never produces two disjoint majorities.
    #[test]
    fn allowed_resizes_keep_exactly_one_majority() {
        let mut checked = 0;
        for from in 1..=9 {
            for to in 1..=9 {
                let (old, new) = (quorum(from), quorum(to));
                if !is_allowed(from, to) || from == to {
                    continue;
                }
                checked += 1;
                if to > from {
                    assert!(
                        new <= from,
                        "{from} to {to}: the old masters reach the new quorum alone"
                    );
                    assert!(
                        new + old > from,
                        "{from} to {to}: every new quorum overlaps every old one"
                    );
                } else {
                    assert!(to >= old, "{from} to {to}: the others still reach the old quorum");
                    assert!(new * 2 > to, "{from} to {to}: two new quorums overlap");
                }
            }
        }
        assert!(checked > 0);
    }

    #[test]
    fn allows_only_safe_changes_of_master_count() {
        assert!(is_allowed(3, 5) && is_allowed(5, 3) && is_allowed(5, 7) && is_allowed(5, 9) && is_allowed(2, 3));
        assert!(!is_allowed(1, 3) && !is_allowed(3, 7) && !is_allowed(5, 1) && !is_allowed(3, 1) && !is_allowed(0, 3));
        assert_eq!(
            (
                max_masters_after_one_step(3),
                max_masters_after_one_step(5),
                max_masters_after_one_step(2)
            ),
            (5, 9, 3)
        );
    }
}
