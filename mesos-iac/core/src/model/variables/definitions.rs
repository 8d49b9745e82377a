//! The definitions of variables, and their precedence.

use super::plays::Plays;
use super::reader::KeyPath;
use crate::words::Location;
use mesos_iac_jinja::{Node, SharedFilter};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The groups of an inventory with the names of their hosts, both in Ansible's order.
pub(crate) type GroupOrder = Vec<(String, Vec<String>)>;

/// The kind of a definition. A later kind overrides an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(
    not(feature = "controller"),
    expect(dead_code, reason = "only an import creates definitions")
)]
pub(crate) enum Rank {
    RoleDefault,
    Group,
    Host,
    PlayFile,
    RoleVariable,
    Task,
    IncludedFile,
    Fact,
    Parameter,
    Extra,
    Input,
}

impl fmt::Display for Rank {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::RoleDefault => "role default",
            Self::Group => "group",
            Self::Host => "host",
            Self::PlayFile => "play",
            Self::RoleVariable => "role variable",
            Self::IncludedFile => "included",
            Self::Task => "task",
            Self::Fact => "set_fact",
            Self::Parameter => "parameter",
            Self::Extra => "extra",
            Self::Input => "input",
        })
    }
}

/// The value of a variable in one file.
#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) name: String,
    pub(crate) value: Node,
    pub(crate) at: Location,
    pub(crate) rank: Rank,
    /// The index of the file or group that has the definition. A [`HostClass`] lists those of its hosts.
    pub(crate) layer: usize,
    /// The lines of the nested keys and items that are not on the line of their parent.
    pub(crate) lines: HashMap<KeyPath, u32>,
    /// Set for the output of an inventory command.
    pub(crate) is_untrusted: bool,
    pub(crate) uses: Uses,
}

/// The reads of a definition, for lints.
#[derive(Debug, Default)]
pub(crate) struct Uses {
    /// Set if a template or an expression has read the definition, and so may use each of its keys.
    is_read_untyped: AtomicBool,
    /// The keys that each Rust type has skipped.
    skipped: Mutex<BTreeMap<&'static str, BTreeSet<KeyPath>>>,
}

impl Uses {
    pub(super) fn record_untyped(&self) {
        self.is_read_untyped.store(true, Ordering::Relaxed);
    }

    pub(super) fn record_typed(&self, type_name: &'static str, skipped: Vec<KeyPath>) {
        let mut known = self.skipped.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(type_name).or_default().extend(skipped);
    }

    #[cfg(feature = "lint")]
    pub(crate) fn is_read(&self) -> bool {
        let skipped = self.skipped.lock().unwrap_or_else(PoisonError::into_inner);
        self.is_read_untyped.load(Ordering::Relaxed) || !skipped.is_empty()
    }

    /// Returns the nested keys that every reader skips.
    #[cfg(feature = "lint")]
    pub(crate) fn unused_keys(&self) -> BTreeSet<KeyPath> {
        let by_type = self.skipped.lock().unwrap_or_else(PoisonError::into_inner);
        let is_skipped_by_all = |key: &&KeyPath| {
            let has_parent =
                |skipped: &BTreeSet<KeyPath>| (1..=key.len()).any(|length| skipped.contains(&key[..length]));
            !self.is_read_untyped.load(Ordering::Relaxed) && by_type.values().all(has_parent)
        };
        by_type.values().flatten().filter(is_skipped_by_all).cloned().collect()
    }
}

impl Definition {
    /// Returns the place of a nested key, or that of its nearest parent if an expression has computed the key.
    pub(crate) fn place_of(&self, key: &[String]) -> Location {
        let line = (1..=key.len()).rev().find_map(|length| self.lines.get(&key[..length]));
        Location {
            line: line.copied().unwrap_or(self.at.line),
            ..self.at.clone()
        }
    }
}

/// A role of Ansible.
#[derive(Debug)]
pub(crate) struct AnsibleRole {
    /// The path below `roles`.
    pub(crate) name: String,
    /// The absolute path.
    pub(crate) directory: PathBuf,
    /// The layers of its `defaults` and `vars`.
    pub(crate) layers: [usize; 2],
}

/// The definitions of an import that several hosts can have, and its settings.
#[derive(Default)]
pub(crate) struct VariableSet {
    /// The definitions by name, in the order in which they were read.
    pub(crate) definitions: HashMap<String, Vec<Arc<Definition>>>,
    /// Pairs of a variable and an attribute with another name.
    pub(crate) renamed: Vec<(String, String)>,
    pub(crate) filters: HashMap<String, SharedFilter>,
    /// The absolute path of the directory from which the program runs.
    pub(crate) root: PathBuf,
    pub(crate) inventory_directory: Option<PathBuf>,
    pub(crate) plays: Plays,
    /// Further texts that name variables, such as conditions.
    pub(crate) mentions: BTreeSet<String>,
}

/// Hosts that have the same layers, and that set the same names themselves. An expression that reads none of these names
/// has the same value on all of them.
#[derive(Clone)]
pub(crate) struct HostClass {
    pub(crate) set: Arc<VariableSet>,
    /// The position of each layer of the hosts. Within a [`Rank`], a later position overrides an earlier one.
    pub(crate) positions: HashMap<usize, usize>,
    pub(crate) roles: Vec<Arc<AnsibleRole>>,
    /// The values of `--set` and `--inputs`.
    pub(crate) inputs: HashMap<String, Arc<Definition>>,
}

/// The definitions that a host has.
pub(crate) struct HostDefinitions {
    pub(crate) class: Arc<HostClass>,
    /// The definitions of the host itself, of which a later one overrides an earlier one.
    pub(crate) own: BTreeMap<String, Vec<Arc<Definition>>>,
}

/// The place from which variables are read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) enum Viewpoint {
    /// A play with all roles of the host.
    #[default]
    Play,
    /// A role, given by its name or the end of its path. Its `defaults` and `vars` override those of the other roles.
    Role(String),
    /// `hostvars`, which lacks the variables of roles and plays.
    Inventory,
    /// A position in the plays.
    Position(usize),
    /// `hostvars` at a position, which also has what earlier tasks have set.
    InventoryAt(usize),
}

impl Viewpoint {
    pub(super) const fn is_inventory(&self) -> bool {
        matches!(self, Self::Inventory | Self::InventoryAt(_))
    }
}

impl HostDefinitions {
    pub(super) fn role(&self, viewpoint: &Viewpoint) -> Option<&AnsibleRole> {
        let name = match viewpoint {
            Viewpoint::Role(name) => name,
            Viewpoint::Position(position) => return self.plays().positions[*position].role.as_deref(),
            _ => return None,
        };
        let roles = || self.class.roles.iter().map(Arc::as_ref).filter(|_| !name.is_empty());
        // A template has the path of its role at the time of the build, but the program may run in a copy of the project.
        let in_copy = || {
            roles()
                .filter(|role| Path::new(name).ends_with(&role.name))
                .max_by_key(|role| role.name.len())
        };
        let by_name = roles().rfind(|role| role.name == *name);
        by_name
            .or_else(|| roles().rfind(|role| role.directory.ends_with(name)))
            .or_else(in_copy)
    }

    fn candidates<'d, 'v>(
        &'d self,
        name: &str,
        viewpoint: &'v Viewpoint,
    ) -> impl Iterator<Item = ((Rank, bool, usize), &'d Arc<Definition>)> + use<'d, 'v> {
        let shared = self.class.set.definitions.get(name).into_iter().flatten();
        let shared = shared.filter_map(move |definition| {
            if let Viewpoint::Position(now) = *viewpoint {
                let order = |layers: &[usize]| layers.iter().rposition(|layer| *layer == definition.layer);
                let own = order(&self.plays().positions[now].layers);
                if let Some(order) = own.or_else(|| order(&self.play_at(now).public)) {
                    return Some(((definition.rank, own.is_some(), order), definition));
                }
            }

            let position = *self.class.positions.get(&definition.layer)?;
            let is_visible = !viewpoint.is_inventory() || matches!(definition.rank, Rank::Group | Rank::Extra);
            let is_own_role = self
                .role(viewpoint)
                .is_some_and(|role| role.layers.contains(&definition.layer));
            is_visible.then_some(((definition.rank, is_own_role, position), definition))
        });
        let own = self
            .own
            .get(name)
            .into_iter()
            .flatten()
            .chain(self.class.inputs.get(name));
        shared.chain(own.map(|definition| ((definition.rank, false, 0), definition)))
    }

    pub(super) fn find(&self, name: &str, viewpoint: &Viewpoint) -> Option<&Arc<Definition>> {
        let found = self
            .candidates(name, viewpoint)
            .max_by_key(|(precedence, _)| *precedence);
        found.map(|(_, definition)| definition)
    }

    /// Returns the definitions of a variable. The first overrides the others.
    #[cfg(feature = "controller")]
    pub(super) fn all_of(&self, name: &str, viewpoint: &Viewpoint) -> Vec<&Definition> {
        let mut all: Vec<_> = self.candidates(name, viewpoint).collect();
        all.sort_by_key(|(precedence, _)| *precedence);
        all.into_iter().rev().map(|(_, definition)| &**definition).collect()
    }

    /// Returns the name of the variable that an attribute takes.
    pub(crate) fn variable_of<'n>(&'n self, attribute: &'n str) -> &'n str {
        let renamed = self.class.set.renamed.iter().find(|(_, known)| known == attribute);
        if let Some((variable, _)) = renamed {
            return variable;
        }

        // The former names of the attribute compete with its name, as if they were one variable.
        let precedence = |name: &&str| self.candidates(name, &Viewpoint::Play).map(|(rank, _)| rank).max();
        let former = crate::model::registry::former_names(attribute).max_by_key(precedence);
        former
            .filter(|former| precedence(former) > precedence(&attribute))
            .unwrap_or(attribute)
    }

    /// Returns the name of the attribute that takes a variable.
    pub(crate) fn attribute_of<'n>(&'n self, variable: &'n str) -> &'n str {
        let renamed = self.class.set.renamed.iter().find(|(known, _)| known == variable);
        crate::model::registry::current_name(renamed.map_or(variable, |(_, attribute)| attribute))
    }
}

/// The name of the lint for a nested key that no field takes.
#[cfg(any(feature = "controller", feature = "lint"))]
pub(crate) const UNUSED_KEY_NAME: &str = "unused-key";

#[cfg(any(feature = "controller", feature = "lint"))]
pub(crate) fn unused_key_problem(variable: &str, key: &[String], at: &Location) -> crate::model::Problem {
    let message = format!("no field takes the key `{variable}.{}`", key.join("."));
    crate::model::Problem::new(crate::model::Code::Lint(UNUSED_KEY_NAME), message)
        .at("found", at.clone())
        .hint("correct the key, add a field for it, or read the value as a `FreeValue`")
}
