//! Detects `Acl` and `KnownHost` resources whose changes another resource would undo.

use super::conflicts::conflict_error;
use super::edits::may_both_apply;
use super::node::Node;
use crate::kinds::{Acl, Directory, Edit, File, KnownHost, PrivateKey};
use crate::model::{Effect, Problems};
use crate::words::HostName;
use std::any::Any;

/// Finds `Acl` and `KnownHost` resources that change part of a file or directory that another resource manages
/// entirely. The other resource would undo the change in every run.
pub(super) fn find_path_conflicts(nodes: &[Node], host: &HostName) -> Problems {
    let mut problems = Problems::new();
    for node in nodes {
        let resource: &dyn Any = &*node.draft.parts.resource;
        let (acl, known) = (resource.downcast_ref::<Acl>(), resource.downcast_ref::<KnownHost>());
        let Some(path) = acl.map(Acl::path).or(known.map(KnownHost::path)) else {
            continue;
        };
        let effect = Effect::Path(path.clone());
        let is_owner = |owner: &&Node| owner.effects.writes.contains(&effect) && may_both_apply(node, owner);
        for owner in nodes.iter().filter(is_owner) {
            let whole: &dyn Any = &*owner.draft.parts.resource;
            let attributes = whole.downcast_ref().map(File::attributes);
            let attributes = attributes.or(whole.downcast_ref().map(Directory::attributes));
            let attributes = attributes.or(whole.downcast_ref().map(PrivateKey::attributes));
            let mode = attributes.and_then(|attributes| attributes.mode);
            if let Some(required) = acl.zip(mode).and_then(|(acl, mode)| acl.required_mode(mode)) {
                let message = format!("needs permissions that the mode of {} removes", owner.id());
                let hint = format!("set the mode {required}, because its group bits limit all ACL entries");
                problems.push(conflict_error(node, owner, message, host).hint(hint));
            } else if known.is_some() && Edit::owner_prevents_edits(&*owner.draft.parts.resource) {
                let message = format!("edits {path}, but {} manages the whole file", owner.id());
                let hint = "make the change in that resource, or declare the file without content";
                problems.push(conflict_error(node, owner, message, host).hint(hint));
            }
        }
    }
    problems
}
