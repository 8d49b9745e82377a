//! Finds the roles and variables that a host has at each position in its plays.
//!
//! Conditions are evaluated only when a result depends on them, so a play may contain what only Ansible can know.

use super::definitions::{AnsibleRole, Definition, HostDefinitions, Rank, Viewpoint};
use super::free_value::FreeValue;
use super::role_uses::at_position;
use super::scope::VariableScope;
use crate::model::{HostView, RoleInstance};
use crate::words::Location;
use mesos_iac_jinja::{Expression, Node};
use std::collections::HashMap;
use std::sync::Arc;

/// All plays of an import. The index of a position tells its order.
#[derive(Default)]
pub(crate) struct Plays {
    pub(crate) plays: Vec<Play>,
    pub(crate) positions: Vec<Position>,
    /// The positions after which a host has a layer, such as the file of an `include_vars`.
    pub(crate) setters: HashMap<usize, Vec<usize>>,
    /// The uses of roles, each with the position at its end.
    pub(crate) uses: Vec<(usize, RoleInstance)>,
    /// The positions of the steps that a person has to decide.
    #[cfg(feature = "lint")]
    pub(crate) undecided: Vec<usize>,
    /// A position in each choice between files.
    #[cfg(feature = "lint")]
    pub(crate) choices: Vec<usize>,
}

pub(crate) struct Play {
    /// An empty layer that only the hosts of the play have.
    pub(crate) layer: usize,
    pub(crate) hosts: Node,
    /// The layers of the roles that the whole play sees.
    pub(crate) public: Vec<usize>,
}

#[derive(Clone, Default)]
pub(crate) struct Position {
    pub(crate) play: usize,
    /// The layers of the enclosing steps. A later one overrides an earlier one.
    pub(crate) layers: Vec<usize>,
    pub(crate) role: Option<Arc<AnsibleRole>>,
    pub(crate) conditions: Vec<Arc<Condition>>,
}

pub(crate) struct Condition {
    /// The position whose variables the test reads.
    pub(crate) position: usize,
    pub(crate) at: Location,
    pub(crate) test: Test,
}

#[cfg_attr(
    not(feature = "controller"),
    expect(dead_code, reason = "only an import creates conditions")
)]
pub(crate) enum Test {
    IsTrue(Arc<Expression>),
    /// The choice selects the case with this index.
    Selects(Arc<Choice>, usize),
    /// The host does not reach this earlier position.
    Misses(usize),
    /// The result is unknown, for this reason.
    Unsupported(String),
}

/// Computed names, of which the first one that is a case counts.
pub(crate) struct Choice {
    pub(crate) names: Vec<Arc<Expression>>,
    pub(crate) cases: Vec<String>,
    pub(crate) is_optional: bool,
}

/// A condition without a result.
pub(crate) struct Doubt {
    pub(crate) reason: String,
    pub(crate) at: Location,
    /// True if a choice has no case for its names.
    #[cfg_attr(not(feature = "lint"), expect(dead_code, reason = "only a lint reads the field"))]
    pub(crate) lacks_case: bool,
}

/// The definition of a variable that is in force.
pub(super) struct Winner<'w> {
    pub(super) definition: &'w Arc<Definition>,
    /// Replaces the value of the definition: the result of a `set_fact`, or the failure of a condition.
    pub(super) value: Option<Node>,
}

impl HostDefinitions {
    pub(crate) fn plays(&self) -> &Plays {
        &self.class.set.plays
    }

    pub(super) fn play_at(&self, position: usize) -> &Play {
        &self.plays().plays[self.plays().positions[position].play]
    }
}

impl<'w> HostView<'w> {
    /// Returns whether the host reaches a position. One false condition decides that, even if others are unknown.
    pub(crate) fn reaches(&self, position: usize) -> Result<bool, Doubt> {
        let definitions = self.host().variables.as_deref();
        let Some(definitions) =
            definitions.filter(|all| all.class.positions.contains_key(&all.play_at(position).layer))
        else {
            return Ok(false);
        };

        let mut result = Ok(true);
        for condition in &definitions.plays().positions[position].conditions {
            match self.meets(condition) {
                Ok(false) => return Ok(false),
                next => result = result.and(next),
            }
        }
        result
    }

    fn meets(&self, condition: &Condition) -> Result<bool, Doubt> {
        let doubt = |reason, lacks_case| Doubt {
            reason,
            at: condition.at.clone(),
            lacks_case,
        };
        let evaluate = |expression| self.evaluate_at(condition.position, &Node::Expression(Arc::clone(expression)));
        let to_text = |node: &Node| FreeValue::text_of(node).map_err(|reason| doubt(reason, false));

        match &condition.test {
            Test::IsTrue(expression) => Ok(to_text(&evaluate(expression))? == "True"),
            Test::Misses(earlier) => Ok(!self.reaches(*earlier)?),
            Test::Unsupported(reason) => Err(doubt(reason.clone(), false)),
            Test::Selects(choice, own) => {
                let mut tried = Vec::new();
                // Ansible's `first_found` skips an undefined name.
                for node in choice
                    .names
                    .iter()
                    .map(evaluate)
                    .filter(|node| choice.names.len() == 1 || !matches!(node, Node::Undefined(_)))
                {
                    let name = to_text(&node)?;
                    match choice.cases.iter().position(|case| *case == name) {
                        Some(found) => return Ok(found == *own),
                        None if name.contains('/') && std::path::Path::new(&name).exists() => {
                            return Err(doubt(format!("`first_found` has no case for the file {name}"), true));
                        }
                        None => tried.push(name),
                    }
                }
                match choice.is_optional {
                    true => Ok(false),
                    false => Err(doubt(format!("`first_found` has no case for {tried:?}"), true)),
                }
            }
        }
    }

    fn evaluate_at(&self, position: usize, node: &Node) -> Node {
        let scope = VariableScope::from_viewpoint(self, Viewpoint::Position(position), None, Vec::new());
        at_position(self, position, || VariableScope::enter(self, || node.resolve(&scope)))
    }

    /// Finds a variable in the layers of the viewpoint, and in those that earlier steps have set.
    pub(super) fn find_winner(&self, name: &str, viewpoint: &Viewpoint) -> Option<Winner<'w>> {
        let definitions = self.host().variables.as_deref()?;
        let fixed = definitions.find(name, viewpoint).map(|definition| Winner {
            definition,
            value: None,
        });
        let (Viewpoint::Position(now) | Viewpoint::InventoryAt(now)) = *viewpoint else {
            return fixed;
        };

        let plays = definitions.plays();
        let is_in_play =
            |set: usize| !viewpoint.is_inventory() && plays.positions[set].play == plays.positions[now].play;
        let mut earlier = std::collections::BTreeMap::new();
        for definition in definitions.class.set.definitions.get(name).into_iter().flatten() {
            let setters = plays.setters.get(&definition.layer).into_iter().flatten().copied();
            let visible = setters.filter(|set| *set < now && (definition.rank != Rank::PlayFile || is_in_play(*set)));
            earlier.extend(visible.map(|set| ((definition.rank, set), definition)));
        }

        let least = fixed.as_ref().map(|winner| winner.definition.rank);
        for ((rank, set), definition) in earlier
            .into_iter()
            .rev()
            .take_while(|((rank, _), _)| Some(*rank) >= least)
        {
            let value = match self.reaches(set) {
                Ok(false) => continue,
                Ok(true) => (rank == Rank::Fact).then(|| self.evaluate_at(set, &definition.value)),
                Err(Doubt { reason, at, .. }) => {
                    Some(Node::failed(format!("`{name}` depends on the step at {at}: {reason}")))
                }
            };
            return Some(Winner { definition, value });
        }
        fixed
    }
}
