//! The state of a host or pool in the newest release. A launch writes the sets behind it, and commands match on it.

use super::manifest::Manifest;
use crate::words::HostName;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// A stage has brought the release.
    Reached,
    /// The same, but the host lacked its bundle when the rollout ended.
    Behind,
    /// A stage has selected it, and its approvals are missing.
    Unapproved,
    /// No stage has selected it, and `promote` brings a new bundle.
    Staged,
    /// The same, but that bundle lacks the commit of the host, as in staging after a hotfix.
    Ahead,
    /// No stage has selected it, and it has yet to finish its own bundle.
    Lagging,
    /// No stage has selected it, and it lacks nothing.
    Unaffected,
    /// A newer commit has added it, so the release has nothing for it.
    Undefined,
    /// The release goes back, and it cannot.
    Stranded,
}

impl State {
    pub(super) const fn is_reached(self) -> bool {
        matches!(self, Self::Reached | Self::Behind)
    }

    pub(super) const fn is_selected(self) -> bool {
        matches!(self, Self::Reached | Self::Behind | Self::Unapproved)
    }

    pub(super) const fn awaits_promotion(self) -> bool {
        matches!(self, Self::Unapproved | Self::Staged | Self::Ahead | Self::Lagging)
    }

    pub(super) const fn is_held(self) -> bool {
        self.awaits_promotion() || matches!(self, Self::Stranded)
    }
}

impl Manifest {
    pub(super) fn state(&self, name: &HostName) -> State {
        let (outline, record) = (&self.outline, || self.records.get(name));
        let is_behind = |id| self.behind.contains(id) || self.rows.get(id).is_some_and(|row| row.catches_up);
        let is_undefined = outline.undefined.contains(name);

        match (
            is_undefined || outline.outside.contains(name),
            outline.held.contains(name),
        ) {
            _ if outline.stranded.contains_key(name) => State::Stranded,
            (false, false) if record().is_some_and(|it| is_behind(&it.id)) => State::Behind,
            (false, false) => State::Reached,
            (false, true) => State::Unapproved,
            (true, false) if is_undefined => State::Undefined,
            (true, false) => State::Unaffected,
            (true, true) if !self.staged.contains_key(name) => State::Lagging,
            (true, true) if record().is_some_and(|it| outline.lacks_commit_of(it.standing.release)) => State::Ahead,
            (true, true) => State::Staged,
        }
    }

    /// Returns the hosts and pools that a promotion can reach.
    pub(super) fn waiting(&self) -> impl Iterator<Item = (&HostName, State)> {
        let held = self.outline.held.iter().map(|name| (name, self.state(name)));
        held.filter(|(_, state)| state.awaits_promotion())
    }
}
