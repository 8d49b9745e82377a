//! Lets a server get a new secret before its clients. A client waits only if one of its secrets changes.

use super::coordination::{Wait, WaitReason};
use super::event::Outcome;
use super::executor::Run;
use crate::collect::CollectTree as _;
use crate::model::run::checks::require_no_change;
use crate::model::run::exchange::{Reading, ValueId, WaitError};
use crate::model::{Entry, Timing};
use crate::words::{ResourceId, SecretText};
use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

#[derive(Default)]
pub(super) struct ServerLogins<'c> {
    /// The resources that wait for a server, by their position in the catalog.
    waiting: Vec<(usize, &'c Entry, ValueId)>,
    /// The keys of the values that this host has sent as a server.
    announced: HashSet<String>,
}

impl ServerLogins<'_> {
    pub(super) const fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn current_wait(&self) -> Option<Wait> {
        let (.., first) = self.waiting.first()?;
        let hosts: BTreeSet<_> = self.waiting.iter().map(|(.., id)| id.host.clone()).collect_tree();
        Some(Wait::new(WaitReason::Value(format!("the {}", first.key))).for_hosts(hosts))
    }
}

impl<'c> Run<'c, '_> {
    /// Holds back a change that replaces a secret, until its servers have the new one. Returns whether it did so.
    pub(super) fn await_servers(&mut self, index: usize, entry: &'c Entry) -> bool {
        let (exchange, ledger) = (self.exchange, self.store.ledger());
        let earlier = ledger.owned.get(&entry.id).and_then(|owned| owned.desired.as_ref());
        if exchange.extras().servers.is_empty()
            || earlier.is_none_or(|digest| entry.has_secrets_of(digest, self.system, self.store.key()))
        {
            return false;
        }

        let secrets = entry.stored_secrets();
        let mut servers = exchange.extras().servers.iter();
        let Some((_, id)) = servers.find(|(secret, id)| {
            secrets.contains(secret) && !matches!(exchange.value(id), Some(Reading::Value(_) | Reading::Unknown))
        }) else {
            return false;
        };
        exchange.request_values_of(&id.host);
        self.awaited_servers.waiting.push((index, entry, id.clone()));
        true
    }

    /// Takes up the resources whose server has answered.
    pub(super) fn receive_logins(&mut self) {
        for (index, entry, id) in std::mem::take(&mut self.awaited_servers.waiting) {
            match self.exchange.value(&id) {
                None => self.awaited_servers.waiting.push((index, entry, id)),
                Some(Reading::Value(_) | Reading::Unknown) => self.schedule.requeue(index),
                Some(Reading::AfterApply) => self.keep_old_secret(index, entry, &id, "it is not applied"),
                Some(Reading::Failed(reason)) => self.keep_old_secret(index, entry, &id, &reason),
            }
        }
    }

    pub(super) fn abandon_awaited_logins(&mut self, error: &WaitError) {
        for (index, entry, id) in std::mem::take(&mut self.awaited_servers.waiting) {
            match error {
                WaitError::Stopped => self.finish_resource(index, entry, Outcome::NotReached, Duration::ZERO),
                _ => self.keep_old_secret(index, entry, &id, &error.to_string()),
            }
        }
    }

    fn keep_old_secret(&mut self, index: usize, entry: &'c Entry, id: &ValueId, reason: &str) {
        let message = format!(
            "the old secret stays, because {} may not accept the {}: {reason}",
            id.host, id.key
        );
        self.finish_resource(index, entry, Outcome::Failed(message), Duration::ZERO);
    }

    /// Publishes whether a secret is in force, once its resources have finished.
    pub(super) fn announce_logins(&mut self) {
        let (exchange, catalog) = (self.exchange, self.values.catalog);
        for (key, ids) in &exchange.extras().logins {
            if exchange.extras().is_supporting {
                // Only the resources that the run cannot check are listed.
                if let Some(id) = ids.first()
                    && self.awaited_servers.announced.insert(key.clone())
                {
                    let reason = format!("cannot check {id}, which has other secrets too; add the host to `--limit`");
                    exchange.publish(key, Reading::Failed(reason));
                }
                continue;
            }

            let entries = || {
                catalog
                    .entries
                    .iter()
                    .enumerate()
                    .filter(|(_, entry)| ids.contains(&entry.id))
            };
            if self.awaited_servers.announced.contains(key)
                || !entries().all(|(index, _)| self.schedule.is_finished(index))
            {
                continue;
            }

            let obstacle = entries().find_map(|(_, entry)| self.put_in_force(entry));
            let reading = match obstacle {
                Some(id) => Reading::Failed(format!("{id} is not up to date")),
                None => Reading::Value(SecretText::new(Vec::new())),
            };
            exchange.publish(key, reading);
            self.awaited_servers.announced.insert(key.clone());
        }
    }

    /// Performs the pending restart of a finished resource. Returns the resource that keeps it from its desired state.
    fn put_in_force(&mut self, entry: &'c Entry) -> Option<&'c ResourceId> {
        if self.store.ledger().owed.contains_key(&entry.id) && self.turns.gate.may_change_now(entry) {
            self.refresh_if_pending(entry, Timing::Delayed);
            self.values.refreshed_early.insert(&entry.id);
        }

        let is_omitted = !self.part.contains(&entry.id) && require_no_change(entry, self.system).is_err();
        let is_pending = is_omitted || self.store.ledger().owed.contains_key(&entry.id);
        self.failed
            .get(&entry.id)
            .copied()
            .or_else(|| is_pending.then_some(&entry.id))
    }
}
