//! Relays each observed value to the hosts that use it, and to no others.

use super::Outbox;
use crate::model::run::exchange::{CoordinatorMessage, Phase, Reading, ValueId};
use crate::words::HostName;
use std::collections::BTreeMap;

/// Hosts that wait for values from one producing host, grouped by the phase and key of the value.
type Consumers = BTreeMap<(Phase, String), Vec<HostName>>;

/// Unsent values, grouped by the host that produces them. Each entry lists the hosts that wait for the value.
#[derive(Debug, Default)]
pub(super) struct ValueRelay(BTreeMap<HostName, Consumers>);

impl ValueRelay {
    pub(super) fn subscribe(&mut self, consumer: &HostName, id: &ValueId, phase: Phase) {
        let values = self.0.entry(id.host.clone()).or_default();
        values
            .entry((phase, id.key.clone()))
            .or_default()
            .push(consumer.clone());
    }

    pub(super) fn is_producer(&self, host: &HostName) -> bool {
        self.0.contains_key(host)
    }

    pub(super) fn publish(&mut self, host: &HostName, key: &str, phase: Phase, reading: &Reading, outbox: &mut Outbox) {
        let consumers = self
            .0
            .get_mut(host)
            .and_then(|values| values.remove(&(phase, key.to_owned())));
        for consumer in consumers.unwrap_or_default() {
            let id = ValueId {
                host: host.clone(),
                key: key.to_owned(),
            };
            let reading = reading.clone();
            outbox
                .messages
                .push((consumer, CoordinatorMessage::Value { id, phase, reading }));
        }
    }

    /// Handles the end of a host's run: sends an error to the consumers of every value that the host has not sent.
    pub(super) fn on_host_ended(&mut self, host: &HostName, error: Option<&str>, outbox: &mut Outbox) {
        let Some(values) = self.0.get(host) else { return };
        let reading = Reading::Failed(error.unwrap_or("the run ended before the observation").to_owned());
        for (phase, key) in values.keys().cloned().collect::<Vec<_>>() {
            self.publish(host, &key, phase, &reading, outbox);
        }
    }
}
