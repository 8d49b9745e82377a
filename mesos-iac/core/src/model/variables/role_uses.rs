//! Connects the code of a role to its uses in the plays of a host. The running role is a state of the thread, because
//! it also applies to the views of other hosts, which templates and endpoints create.

use super::definitions::Viewpoint;
use crate::model::{HostView, RoleInstance};
use std::cell::Cell;
use std::thread::LocalKey;

thread_local! {
    static ROLE: Cell<Option<&'static str>> = const { Cell::new(None) };
    /// The index of a host, and a position in its plays.
    static POSITION: Cell<Option<(usize, usize)>> = const { Cell::new(None) };
}

/// Restores a state, also after a panic in the code of a user.
struct Restorer<T: Copy + 'static>(&'static LocalKey<Cell<T>>, T);

impl<T: Copy> Drop for Restorer<T> {
    fn drop(&mut self) {
        self.0.set(self.1);
    }
}

/// Runs code of a role, which gets the variables of the role's first use on each host.
pub(in crate::model) fn in_role<T>(name: &'static str, work: impl FnOnce() -> T) -> T {
    let _restorer = Restorer(&ROLE, ROLE.replace(Some(name)));
    work()
}

/// Runs code that gets the variables which a host has at a position.
pub(crate) fn at_position<T>(host: &HostView<'_>, position: usize, work: impl FnOnce() -> T) -> T {
    let _restorer = Restorer(&POSITION, POSITION.replace(Some((host.index(), position))));
    work()
}

impl<'w> HostView<'w> {
    /// Returns the selected uses of roles that the host is known to reach, each with its position.
    pub(crate) fn role_uses(
        self,
        is_selected: impl Fn(usize, &RoleInstance) -> bool,
    ) -> impl Iterator<Item = &'w (usize, RoleInstance)> {
        let uses = self
            .host()
            .variables
            .iter()
            .flat_map(|definitions| &definitions.plays().uses);
        uses.filter(move |(position, role)| is_selected(*position, role) && matches!(self.reaches(*position), Ok(true)))
    }

    /// Returns the place from which the running code reads variables. `role` is a role of Ansible that the code names.
    /// As in Ansible, a template from another role gets the variables of the role that uses it.
    pub(super) fn viewpoint(&self, role: Option<&str>, is_template: bool) -> Viewpoint {
        let named = role.map_or(Viewpoint::Play, |role| Viewpoint::Role(role.to_owned()));
        let Some(definitions) = self
            .host()
            .variables
            .as_ref()
            .filter(|all| !all.plays().plays.is_empty())
        else {
            return named;
        };

        let wanted = definitions.role(&named);
        let is_named = |position: usize| {
            let own = definitions.plays().positions[position].role.as_deref();
            own.zip(wanted).is_some_and(|(own, wanted)| std::ptr::eq(own, wanted))
        };
        let running = match POSITION.get() {
            Some((host, position)) if host == self.index() => Some(position),
            _ => self
                .role_uses(|_, one| Some(one.name()) == ROLE.get())
                .next()
                .map(|one| one.0),
        };

        running
            .filter(|position| is_template || role.is_none() || is_named(*position))
            .or_else(|| Some(self.role_uses(|position, _| is_named(position)).next()?.0))
            .map_or(named, Viewpoint::Position)
    }
}
