//! Declares files, links and directories.

use super::declaration::{Declaration, Section};
use super::draft::Drafter;
use crate::code::{Built, built, call};
use crate::kinds::{directory, file, symlink};
use crate::survey::item::{Body, Change, Item, Node, NodeKind, Permissions, Sort, State};
use crate::survey::known::{SUDO, is_certificate};
use crate::survey::names::is_within;
use crate::survey::secrets::WITHHELD_REASON;

/// Paths in which a mistake locks people out, each with the command that finds it.
const VERIFIERS: [(&str, [&str; 4]); 2] = [
    (SUDO, ["visudo", "-c", "-f", "{}"]),
    (
        "/etc/ssh/sshd_config /etc/ssh/sshd_config.d",
        ["sshd", "-t", "-f", "{}"],
    ),
];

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
        let has_file = nodes.iter().any(|node| node.kind != NodeKind::Directory);
        if is_within("/home", path) && !has_file && !self.sources.is_inline {
            return self.leave(path, "it belongs to a person's home; restore it from a backup");
        }
        let (above, own) = nodes.split_at(nodes.iter().position(|node| node.path == path).unwrap_or_default());
        let Some((top, below)) = own.split_first() else { return };
        let is_data = item.sort == Sort::Data || below.len() > MAX_DECLARATIONS;
        for node in above {
            let declaration = self.declare_node(node, false);
            self.push(declaration);
        }
        let declaration = self.declare_node(top, item.change == Change::Permissions);
        self.push(declaration);
        if is_data {
            if item.evidence == "no files" {
                return;
            }
            return self.leave(
                path,
                &format!("it is data ({}); restore it from a backup", item.evidence),
            );
        }
        for node in below {
            let declaration = self.declare_node(node, false);
            self.push(declaration);
        }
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
                        if is_certificate(path) && !self.sources.is_inline {
                            own = call!(own, only_if_missing());
                        }
                    }
                    None if *body == Body::Packaged => {}
                    None if *body == Body::Withheld && self.sources.is_inline => {
                        let code = with_permissions!(own, permissions, None::<u32>, false).code;
                        let advice =
                            format!("store it with `secrets edit`, and declare `{code}.content(SECRET.exact())`");
                        self.leave(path, &format!("{WITHHELD_REASON}; {advice}"));
                        return None;
                    }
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
                let verifier = VERIFIERS.into_iter().find(|(places, _)| is_within(places, path));
                if let Some((_, words)) = verifier.filter(|_| *body != Body::Packaged) {
                    own = call!(own, verify(Built::new(words, format!("{words:?}"))));
                }
                self.build(Section::Files, path, own)
            }
        }
    }
}
