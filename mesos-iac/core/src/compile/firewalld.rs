//! The zone of firewalld rules that name none.

use super::graph::EffectsOf;
use super::node::Node;
use crate::kinds::{FirewalldDefaultZone, FirewalldRule};
use std::any::Any;

/// Moves the rules without a zone to the declared default zone, so that they can precede the switch to that zone.
///
/// A default zone with a condition may not take effect. Such rules then follow the switch, and use the zone of the host.
pub(super) fn assign_default_zone(nodes: &mut [Node], effects_of: EffectsOf) {
    let declared = nodes.iter().filter(|node| node.draft.guard.is_none()).find_map(|node| {
        let resource: &dyn Any = &*node.draft.parts.resource;
        Some(resource.downcast_ref::<FirewalldDefaultZone>()?.name().to_owned())
    });
    let Some(zone) = declared else { return };
    for node in nodes {
        let alternatives = node.alternatives.iter_mut();
        let alternatives = alternatives.filter_map(|branch| branch.alternative.as_mut());
        let mut is_rule = false;
        for resource in alternatives.chain([&mut node.draft.parts.resource]) {
            let resource: &mut dyn Any = &mut **resource;
            if let Some(rule) = resource.downcast_mut::<FirewalldRule>() {
                rule.use_default_zone(&zone);
                is_rule = true;
            }
        }
        if is_rule {
            node.effects = effects_of(&*node.draft.parts.resource);
        }
    }
}
