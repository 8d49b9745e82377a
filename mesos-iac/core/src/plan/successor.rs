//! Orphans whose object another resource still needs.

use crate::model::{Catalog, Effect, Orphan};
use crate::words::ResourceId;

/// Returns a resource that provides the object of an orphan, such as a set of SSH keys that contains a key that was
/// declared alone. Pruning must keep the object.
pub(crate) fn find_successor<'c>(orphan: &Orphan, catalog: &'c Catalog) -> Option<&'c ResourceId> {
    let mut objects = orphan.inverse.as_ref()?.resource().ok()?.behavior().effects().writes;
    objects.retain(|effect| matches!(effect, Effect::Object(..)));
    if objects.is_empty() {
        return None;
    }
    let successor = catalog.resources().find(|entry| {
        let provided = entry.resource.behavior().effects().provides;
        provided.iter().any(|effect| objects.contains(effect))
    });
    successor.map(|entry| &entry.id)
}
