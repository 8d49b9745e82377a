//! Declares files, links, directories and trees.

use super::declaration::{Declaration, Section};
use super::draft::Drafter;
use super::sources::is_plain_name;
use crate::code::{Built, built, call};
use crate::kinds::{directory, file, symlink};
use crate::survey::item::{Body, Change, Item, Node, NodeKind, Permissions, Sort, State};
use crate::survey::known::SUDO;
use crate::survey::names::{ancestors, is_at_or_below, is_within};
use crate::survey::secrets::WITHHELD_REASON;
use std::collections::BTreeSet;

/// Number of files from which a tree is one resource.
const MIN_TREE_FILES: usize = 4;

/// Limit on the declarations for one item.
const MAX_DECLARATIONS: usize = 60;

/// Adds the calls for the owner, the group and the mode that differ from the defaults, or all of them.
macro_rules! with_permissions {
    ($built:expr, $permissions:expr, $default_mode:expr, $is_complete:expr) => {{
        let (mut built, Permissions { owner, group, mode }) = ($built, $permissions);
        if owner != "root" || $is_complete {
            built = call!(built, owner(owner.as_str()));
        }
        if group != "root" || $is_complete {
            built = call!(built, group(group.as_str()));
        }
        if Some(*mode) != $default_mode || $is_complete {
            built = call!(built, mode(Built::new(*mode, format!("{mode:#o}"))));
        }
        built
    }};
}

impl Drafter<'_, '_> {
    pub(super) fn add_paths(&mut self, item: &Item, state: &State) {
        let path = item.name.as_str();
        let State::Paths(nodes) = state else {
            return match item.sort {
                Sort::Directory => self.add(
                    Section::Files,
                    path,
                    call!(call!(built!(directory(path)), absent()), recursive()),
                ),
                _ => self.add(Section::Files, path, call!(built!(file(path)), absent())),
            };
        };
        let in_home = path.splitn(4, '/').nth(3).unwrap_or(path);
        let spellings = [
            path.to_owned(),
            format!("~/{in_home}"),
            format!("HOME/{in_home}"),
            format!("%h/{in_home}"),
        ];
        let is_needed = spellings.iter().any(|spelling| self.jobs.contains(spelling));
        if is_within("/home", path) && !is_needed && !self.sources.is_inline {
            return self.leave(path, "it belongs to a person's home; restore it from a backup");
        }
        let (above, own) = nodes.split_at(nodes.iter().position(|node| node.path == path).unwrap_or_default());
        let Some((top, below)) = own.split_first() else { return };
        let plain = self.find_plain_entries(top, below);
        let others: Vec<&Node> = below
            .iter()
            .filter(|node| !plain.contains(node.path.as_str()))
            .collect();
        let is_data = item.sort == Sort::Data || others.len() > MAX_DECLARATIONS;
        for node in above {
            let declaration = self.declare_node(node, false);
            self.push(declaration);
        }
        let mut declaration = self.declare_node(top, item.change == Change::Permissions);
        if is_data {
            self.push(declaration);
            if item.evidence == "no files" {
                return;
            }
            return self.leave(
                path,
                &format!("it is data ({}); restore it from a backup", item.evidence),
            );
        }
        if let Some(declaration) = declaration.as_mut().filter(|_| !plain.is_empty()) {
            self.make_tree(
                declaration,
                top,
                below.iter().filter(|node| plain.contains(node.path.as_str())),
            );
        }
        self.push(declaration);
        for node in others {
            let declaration = self.declare_node(node, false);
            self.push(declaration);
        }
    }

    /// Returns the entries that `synchronized_directory` would rebuild from a Git repository.
    fn find_plain_entries<'n>(&self, top: &Node, below: &'n [Node]) -> BTreeSet<&'n str> {
        let is_usual = |node: &Node| {
            let (own, usual) = (&node.permissions, &top.permissions);
            let name = crate::survey::names::file_name(&node.path);
            let has_mode = own.mode == 0o755 || own.mode == 0o644 && node.kind != NodeKind::Directory;
            has_mode
                && !node.has_extra_rights
                && (&own.owner, &own.group) == (&usual.owner, &usual.group)
                && is_plain_name(name)
        };
        let (mut unusual, mut names) = (Vec::<&str>::new(), BTreeSet::new());
        let (mut plain, mut count) = (BTreeSet::new(), 0);
        for node in below {
            // Some file systems cannot tell `a` from `A`.
            if !is_usual(node)
                || !names.insert(node.path.to_lowercase())
                || unusual.iter().any(|above| is_at_or_below(above, &node.path))
            {
                unusual.push(&node.path);
            } else if matches!(node.kind, NodeKind::File(_)) && self.sources.plain_content(&node.path).is_some() {
                plain.extend(
                    ancestors(&node.path)
                        .take_while(|above| *above != top.path)
                        .chain([node.path.as_str()]),
                );
                count += 1;
            }
        }
        if count < MIN_TREE_FILES || top.permissions.mode != 0o755 || self.sources.is_inline {
            plain.clear();
        }
        plain
    }

    /// Turns the declaration of a directory into that of a tree.
    fn make_tree<'n>(&mut self, declaration: &mut Declaration, top: &Node, nodes: impl Iterator<Item = &'n Node>) {
        let mut files = Vec::new();
        for node in nodes {
            let (path, permissions) = (node.path.as_str(), &node.permissions);
            declaration.entries.extend(match self.sources.plain_content(path) {
                Some(content) => {
                    files.push((
                        path[top.path.len() + 1..].to_owned(),
                        content.clone(),
                        permissions.mode == 0o755,
                    ));
                    let own = Built::new(file(path).content(content), "");
                    self.build(Section::Files, path, with_permissions!(own, permissions, None, true))
                }
                None => self.declare_node(node, true),
            });
        }
        let source = format!("/{}", self.sources.add_tree(&top.path, files));
        let code = &mut declaration.statement.code;
        *code = code.replacen("directory(", "synchronized_directory(", 1);
        code.extend([
            ".from(concat!(env!(\"CARGO_MANIFEST_DIR\"), ",
            &format!("{source:?}"),
            "))",
        ]);
    }

    /// `is_complete` declares the permissions even if they are the defaults.
    pub(super) fn declare_node(&mut self, node: &Node, is_complete: bool) -> Option<Declaration> {
        let (path, permissions) = (node.path.as_str(), &node.permissions);
        if node.has_extra_rights {
            self.leave(path, "it has capabilities or an ACL; add `file_capabilities` or `acl`");
        }
        match &node.kind {
            NodeKind::Directory => {
                let own = with_permissions!(built!(directory(path)), permissions, Some(0o755), is_complete);
                self.build(Section::Files, path, own)
            }
            NodeKind::Repository => {
                self.leave(
                    path,
                    "it is the history of a checkout; declare `git_checkout` instead of the files",
                );
                None
            }
            NodeKind::Link(target) => {
                let mut own = built!(symlink(path, target.as_str()));
                if permissions.owner != "root" {
                    own = call!(
                        call!(own, owner(permissions.owner.as_str())),
                        group(permissions.group.as_str())
                    );
                }
                let own = if node.replaces_entry {
                    call!(own, replace_existing())
                } else {
                    own
                };
                self.build(Section::Files, path, own)
            }
            NodeKind::File(body) => {
                let (mut own, mut default_mode) = (built!(file(path)), None);
                match self.sources.content(path, &self.host.name) {
                    Some(content) => {
                        default_mode = (!content.value.is_secret()).then_some(0o644);
                        own = call!(own, content(content));
                    }
                    None if *body == Body::Packaged => {}
                    // A declaration without content would create an empty file on a rebuilt host.
                    None => {
                        let binary = "it is not text; copy it with `fetch`";
                        self.leave(
                            path,
                            if *body == Body::Withheld {
                                WITHHELD_REASON
                            } else {
                                binary
                            },
                        );
                        return None;
                    }
                }
                own = with_permissions!(own, permissions, default_mode, is_complete);
                if node.replaces_entry {
                    own = call!(own, replace_existing());
                }
                if is_within(SUDO, path) && *body != Body::Packaged {
                    let words = ["visudo", "-c", "-f", "{}"];
                    own = call!(own, verify(Built::new(words, format!("{words:?}"))));
                }
                self.build(Section::Files, path, own)
            }
        }
    }
}
