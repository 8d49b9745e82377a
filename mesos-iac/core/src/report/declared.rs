use crate::collect::CollectTree as _;
use crate::converge::{Event, Outcome};
use crate::fleet::{FleetEvent, HostResult};
use crate::model::Provenance;
use crate::plan::Planned;
use crate::words::{HostName, ResourceId};
use std::collections::BTreeMap;

/// Source locations of all declared resources. An error message from a host names resources, but the host does not know
/// where they are declared. The controller uses this map to add the locations.
#[derive(Debug, Default)]
pub struct Declared(BTreeMap<HostName, BTreeMap<ResourceId, String>>);

impl Declared {
    /// Creates an empty collection.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Records where each resource of a host is declared.
    #[must_use]
    pub fn host(mut self, name: &HostName, provenance: &Provenance) -> Self {
        let declared = provenance.declared.iter();
        let locations = declared.map(|(id, declared)| {
            let location = format!("{id} is declared by role {} at {}", declared.role, declared.at);
            (id.clone(), location)
        });
        self.0.insert(name.clone(), locations.collect_tree());
        self
    }

    /// Adds source locations to the error messages in `event`. A message is extended only if it names a resource other
    /// than the failed one. It then gets the locations of both resources.
    #[must_use]
    pub fn complete(&self, mut event: FleetEvent) -> FleetEvent {
        match &mut event {
            FleetEvent::Host {
                host,
                event:
                    Event::ResourceFinished {
                        id,
                        outcome: Outcome::Failed(message),
                        ..
                    },
            } => self.append_declaration_locations(host, id, message),
            FleetEvent::HostFinished {
                host,
                result: HostResult::Planned(plan),
                ..
            } => {
                for resource in &mut plan.resources {
                    if let Planned::Failed(message) = &mut resource.planned {
                        self.append_declaration_locations(host, &resource.id, message);
                    }
                }
            }
            _ => {}
        }
        event
    }

    fn append_declaration_locations(&self, host: &HostName, of: &ResourceId, message: &mut String) {
        let Some(locations) = self.0.get(host) else { return };
        let others = locations.iter().filter(|(id, _)| *id != of && mentions(message, id));
        let others: Vec<&str> = others.map(|(_, location)| location.as_str()).collect();
        if others.is_empty() {
            return;
        }
        let own = locations.get(of).map(String::as_str);
        let all: Vec<&str> = own.into_iter().chain(others).collect();
        *message = format!("{message} ({})", all.join("; "));
    }
}

/// Returns whether `text` names the resource `id`. A match at the end of a longer name does not count.
fn mentions(text: &str, id: &ResourceId) -> bool {
    let name = id.to_string();
    text.match_indices(&name).any(|(index, _)| {
        let before = text.get(..index).and_then(|before| before.chars().next_back());
        !before.is_some_and(|before| before.is_alphanumeric() || matches!(before, '.' | '-' | '_'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suffix_of_a_longer_name_is_not_a_mention() {
        let id: ResourceId = "file[/etc/x]".parse().unwrap();
        assert!(mentions("same path as file[/etc/x]: both", &id));
        assert!(mentions("file[/etc/x]", &id));
        assert!(!mentions("same path as unit-file[/etc/x]", &id));
        assert!(!mentions("same path as it.file[/etc/x]", &id));
        assert!(mentions("it.file[/etc/x], file[/etc/x]", &id));
    }
}
