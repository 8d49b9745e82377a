use super::node::Node;
use crate::model::{Code, Effect, Problem, Problems, short_role_name};
use crate::words::{AbsPath, HostName};
use std::collections::HashMap;

/// Maximum number of symbolic links to follow in one path. Linux has the same limit.
const MAX_NESTED_LINKS: usize = 40;

/// Finds conflicts caused by the symbolic links in the definition. A link can make two declared paths refer to the same
/// file. It can also put a declared file into a directory that would delete the file as unmanaged.
///
/// Links that exist only on the host are checked during the run.
pub(super) fn find_link_conflicts(nodes: &[Node], host: &HostName) -> Problems {
    let mut problems = Problems::new();
    let links: Links<'_> = nodes
        .iter()
        .flat_map(|node| {
            node.effects
                .links
                .iter()
                .map(move |(path, target)| (path, (target, node)))
        })
        .collect();
    if links.is_empty() {
        return problems;
    }
    let mut owners = HashMap::<AbsPath, (&AbsPath, &Node)>::new();
    let mut moved = Vec::new();
    for (node, path) in written_paths(nodes) {
        let (actual, link) = follow_declared_links(path, &links);
        let (other_path, other) = *owners.entry(actual.clone()).or_insert((path, node));
        // Report two resources only if their paths differ but lead to the same file. If the paths are identical,
        // `find_conflicts` already reports them.
        if other.id() != node.id() && other_path != path {
            let by = link.or_else(|| follow_declared_links(other_path, &links).1);
            let message = format!(
                "path {path} is also declared by {}: because of {}, both paths lead to {actual}",
                other.id(),
                by.map_or_else(|| "a link".to_owned(), |by| by.id().to_string()),
            );
            problems.push(conflict_problem(node, other, by, message, host).hint(format!(
                "keep only one of the two resources, and give it the path {actual}"
            )));
        }
        if let Some(link) = link {
            moved.push((node, path, actual, link));
        }
    }
    for exclusive in nodes {
        for effect in &exclusive.effects.reads {
            let Effect::Entries(directory) = effect else { continue };
            let (whole, _) = follow_declared_links(directory, &links);
            for (node, path, actual, link) in &moved {
                if actual.is_within(&whole) && !path.is_within(directory) && node.id() != exclusive.id() {
                    let message = format!(
                        "{} would delete {path} as an unmanaged file: because of {}, its actual path is {actual}",
                        exclusive.id(),
                        link.id()
                    );
                    problems.push(
                        conflict_problem(node, exclusive, Some(link), message, host)
                            .hint(format!("to keep the file, declare it with the path {actual}")),
                    );
                }
            }
        }
    }
    problems
}

/// Declared links, by path. Each value holds the link's target and the resource that declares the link.
type Links<'a> = HashMap<&'a AbsPath, (&'a AbsPath, &'a Node)>;

fn written_paths(nodes: &[Node]) -> impl Iterator<Item = (&Node, &AbsPath)> {
    nodes
        .iter()
        .flat_map(|node| node.effects.writes.iter().map(move |effect| (node, effect)))
        .filter_map(|(node, effect)| match effect {
            Effect::Path(path) => Some((node, path)),
            _ => None,
        })
}

/// Follows the declared links in a path. Returns the resolved path, and the resource that declares the last link
/// followed, if any.
fn follow_declared_links<'a>(path: &AbsPath, links: &Links<'a>) -> (AbsPath, Option<&'a Node>) {
    let (mut path, mut last) = (path.clone(), None);
    for _ in 0..MAX_NESTED_LINKS {
        let above = path.ancestors().filter(|above| links.contains_key(above)).last();
        let Some((link, (target, node))) = above.and_then(|above| links.get_key_value(&above)) else {
            break;
        };
        let rest = path.as_str().get(link.as_str().len()..).unwrap_or_default();
        // Replacing the link with its target can produce an invalid path, for example one that is too long. Stop
        // resolving in that case. The host reports the error during the run.
        let Ok(moved) = AbsPath::new(format!("{target}{rest}")) else {
            break;
        };
        (path, last) = (moved, Some(*node));
    }
    (path, last)
}

fn conflict_problem(node: &Node, other: &Node, link: Option<&Node>, message: String, host: &HostName) -> Problem {
    let by = |node: &Node| format!("declared by role {}", short_role_name(node.draft.role));
    let problem = Problem::new(Code::TwoWriters, message)
        .on(host)
        .of(node.id())
        .at(by(node), node.draft.at.clone())
        .at(format!("{} {}", other.id(), by(other)), other.draft.at.clone());
    match link.filter(|link| link.id() != node.id() && link.id() != other.id()) {
        Some(link) => problem.at(format!("{} {}", link.id(), by(link)), link.draft.at.clone()),
        None => problem,
    }
}
