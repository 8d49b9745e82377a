//! The promises of the manual about overlapping commands. The model uses nothing of the publisher.

use std::collections::{BTreeMap, BTreeSet};

/// The version of each file of a host.
pub(super) type Content = BTreeMap<String, u64>;

/// The name of a broken rule, and the evidence.
pub(super) type Verdict = Result<(), (&'static str, String)>;

pub(super) fn require(is_true: bool, rule: &'static str, evidence: impl std::fmt::Debug) -> Verdict {
    if is_true {
        Ok(())
    } else {
        Err((rule, format!("{evidence:?}")))
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Promise {
    #[default]
    Withdrawn,
    Interrupted,
    Open,
    Kept,
}

#[derive(Debug, Default)]
pub(super) struct Expectation {
    /// The content that the latest command for this host has given it.
    pub(super) due: Content,
    promise: Promise,
    /// The content that a promotion would give it.
    pub(super) offered: Content,
    previous: Option<Content>,
    changed_in: u64,
    has_gone_back: bool,
    /// The files that the latest plan for this host has named.
    pub(super) planned: BTreeSet<String>,
    pub(super) planned_prunes: BTreeSet<String>,
    /// True once a command has said that the host catches up by itself.
    pub(super) catches_up: bool,
}

#[derive(Debug, Default)]
pub(super) struct Model {
    pub(super) hosts: [Expectation; 4],
    pub(super) number: u64,
    pub(super) is_halted_by_person: bool,
    pub(super) has_failed: bool,
    pub(super) goes_back: bool,
}

impl Expectation {
    pub(super) fn is_owed(&self) -> bool {
        self.promise != Promise::Withdrawn
    }

    pub(super) fn is_rolling(&self) -> bool {
        self.promise == Promise::Open
    }

    /// Ends an unfinished rollout.
    pub(super) fn give_up(&mut self) {
        if self.promise != Promise::Kept {
            self.promise = Promise::Withdrawn;
        }
    }

    fn take_offer(&mut self, number: u64, goes_back: bool) {
        let (is_new, is_proven) = (
            self.due != self.offered,
            self.promise == Promise::Kept || self.has_gone_back,
        );
        if is_new && is_proven {
            self.previous = Some(self.due.clone());
        }
        if !goes_back && (is_new || !is_proven) {
            self.changed_in = number;
        }
        if is_new || self.promise != Promise::Kept {
            self.promise = Promise::Open;
        }
        if is_new {
            self.has_gone_back = goes_back;
        }
        self.due.clone_from(&self.offered);
        self.catches_up = false;
    }
}

impl Model {
    /// Starts a rollout for some hosts. The others keep what is due, unless it was halted.
    pub(super) fn start(&mut self, selected: &[usize]) {
        for (index, host) in self.hosts.iter_mut().enumerate() {
            match host.promise {
                _ if selected.contains(&index) => host.take_offer(self.number, self.goes_back),
                Promise::Open if self.has_failed => host.promise = Promise::Withdrawn,
                Promise::Open | Promise::Interrupted if self.is_halted_by_person => host.promise = Promise::Withdrawn,
                Promise::Open => host.promise = Promise::Interrupted,
                _ => {}
            }
        }
    }

    pub(super) fn resume_interrupted(&mut self) {
        for host in &mut self.hosts {
            if host.promise == Promise::Interrupted {
                host.promise = Promise::Open;
            }
        }
    }

    pub(super) fn end(&mut self, is_complete: bool, has_failed: bool) {
        self.is_halted_by_person = false;
        self.has_failed = has_failed;
        for host in self.hosts.iter_mut().filter(|host| is_complete && host.is_rolling()) {
            host.promise = Promise::Kept;
        }
    }

    /// Returns the goal of each host that `rollback --to` concerns.
    pub(super) fn find_goals(&self, selected: &[usize]) -> BTreeMap<usize, Content> {
        let is_staged = !self.goes_back && self.hosts.iter().any(|host| host.offered != host.due);
        let is_reached = |host: usize| !is_staged || selected.contains(&host) || !self.hosts[host].is_owed();
        let selected = || selected.iter().map(|host| &self.hosts[*host]);
        let repeats = self.goes_back
            && selected().any(|host| host.offered != host.due || host.has_gone_back && host.is_rolling());
        let latest = selected().map(|host| host.changed_in).max();

        let goals = self.hosts.iter().map(|host| match repeats {
            true => (host.has_gone_back || host.offered != host.due).then(|| host.offered.clone()),
            false if Some(host.changed_in) != latest && host.is_owed() => None,
            false if host.has_gone_back => Some(host.due.clone()),
            false => host.previous.clone(),
        });
        goals
            .enumerate()
            .filter_map(|(host, goal)| Some((host, goal.filter(|_| is_reached(host))?)))
            .collect()
    }

    /// Judges a run that has taken a host from `old` to `new`, and has removed `pruned`.
    pub(super) fn judge_run(&self, host: usize, old: &Content, new: &Content, pruned: &BTreeSet<String>) -> Verdict {
        let expected = &self.hosts[host];
        require(!self.is_halted_by_person, "a halt stands", host)?;
        require(
            *new == expected.due && expected.is_owed(),
            "a host gets only its release",
            (host, new, expected),
        )?;

        let mut changed = old
            .keys()
            .chain(new.keys())
            .filter(|name| old.get(*name) != new.get(*name));
        let is_planned =
            changed.all(|name| expected.planned.contains(name)) && pruned.is_subset(&expected.planned_prunes);
        require(is_planned, "each change was in the plan", (host, old, pruned, expected))
    }
}
