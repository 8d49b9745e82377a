//! Assigns the declared default zone to firewalld rules that specify no zone.

use super::graph::EffectsFn;
use super::node::Node;
use crate::kinds::{FirewalldDefaultZone, FirewalldRule};
use std::any::Any;

/// Assigns the declared default zone to each firewalld rule without a zone. Such a rule then goes into the right zone
/// even while firewalld still has its old default.
///
/// Does nothing if the default zone is declared under a condition, because the condition may be false. Rules without a
/// zone are then applied after the default zone resource, and go into whichever zone is the default by then.
pub(super) fn assign_default_zone(nodes: &mut [Node], effects_of: EffectsFn) {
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
                rule.set_zone_if_missing(&zone);
                is_rule = true;
            }
        }
        if is_rule {
            node.effects = effects_of(&*node.draft.parts.resource);
        }
    }
}
