//! Reads the files of a play, and turns its tree of steps into a list of positions.

use super::layers::Installer;
use super::step::{Action, Settings, Step};
use crate::import::source::imported_host_name;
use crate::model::Problem;
use crate::model::variables::plays::{Choice, Condition, Play, Position, Test};
use crate::model::variables::{AnsibleRole, Rank};
use crate::words::Location;
use mesos_iac_jinja::{Expression, Node};
use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

struct PlayReader<'r, 'a> {
    installer: &'r mut Installer<'a>,
    public: Vec<usize>,
    roles: Vec<Arc<AnsibleRole>>,
    /// The name and the first position of each use with `.once()`.
    single_uses: Vec<(&'static str, usize)>,
}

impl Installer<'_> {
    /// Returns the layer that marks the hosts of the play, and its roles.
    pub(super) fn read_play(
        &mut self,
        pattern: &str,
        steps: &[Step],
    ) -> Result<(usize, Vec<Arc<AnsibleRole>>), Problem> {
        let start = Position {
            play: self.set.plays.plays.len(),
            ..Position::default()
        };
        let mut reader = PlayReader {
            installer: self,
            public: Vec::new(),
            roles: Vec::new(),
            single_uses: Vec::new(),
        };
        for step in steps {
            reader.read(&step.0, start.clone(), false)?;
        }

        let PlayReader { public, roles, .. } = reader;
        let (layer, hosts) = (self.add_layer([], Rank::PlayFile), self.list_hosts(pattern));
        self.set.plays.plays.push(Play { layer, hosts, public });
        Ok((layer, roles))
    }

    /// Returns the hosts of a pattern in Ansible's order, which is that of its groups.
    fn list_hosts(&self, pattern: &str) -> Node {
        let mut missing: HashSet<_> = self.selections[pattern]
            .iter()
            .map(|name| imported_host_name(name))
            .collect();
        let names = pattern
            .split([':', ','])
            .map(str::trim)
            .chain(["all"])
            .flat_map(|term| {
                let group = self.inventory.order.iter().find(|(name, _)| name == term);
                group.map_or_else(|| vec![term.to_owned()], |(_, members)| members.clone())
            });
        Node::List(
            names
                .filter(|name| missing.remove(name))
                .map(|name| Node::Scalar(name.into()))
                .collect(),
        )
    }
}

impl PlayReader<'_, '_> {
    fn read(&mut self, step: &Settings, mut position: Position, is_private: bool) -> Result<(), Problem> {
        let is_private = is_private || step.is_private;
        self.add_layers(step, &mut position)?;
        self.add_conditions(step, &mut position);

        for dependency in &step.dependencies {
            self.read(&dependency.0, position.clone(), is_private)?;
        }
        let exported = position.role.iter().filter(|_| !is_private && step.directory.is_some());
        self.public.extend(exported.flat_map(|role| role.layers));
        for inner in &step.steps {
            self.read(&inner.0, position.clone(), is_private)?;
        }

        let end = self.add_position(&position);
        match &step.action {
            Action::Group => {}
            Action::Role(role) => self.installer.set.plays.uses.push((end, role.clone())),
            Action::Undecided => self.installer.set.plays.undecided.push(end),
            Action::Set(path, rank) => {
                let layer = self.read_file(path, *rank)?;
                self.add_setter(layer, end);
            }
            Action::Unknown(names) => {
                for name in names {
                    let reason = format!(
                        "only a run of Ansible knows `{name}`: pass a value, or change the step at {}",
                        step.at
                    );
                    let layer =
                        self.installer
                            .add_value(name.clone(), Node::failed(reason), Rank::Fact, step.at.clone());
                    self.add_setter(layer, end);
                }
            }
            Action::FirstFound(names, cases) => {
                let choice = Arc::new(Choice {
                    names: names
                        .iter()
                        .map(|name| self.expression(name.clone(), format!("the name `{name}`")))
                        .collect(),
                    cases: cases.iter().map(|(name, _)| name.clone()).collect(),
                    is_optional: step.is_optional,
                });
                for (index, (_, case)) in cases.iter().enumerate() {
                    let mut inner = position.clone();
                    inner
                        .conditions
                        .push(condition(end, &step.at, Test::Selects(Arc::clone(&choice), index)));
                    let first = (index == 0).then(|| self.add_position(&inner));
                    self.installer.set.plays.choices.extend(first);
                    self.read(&case.0, inner, is_private)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the files of a step. As in Ansible, the `defaults` of its dependencies come before those of enclosing roles.
    fn add_layers(&mut self, step: &Settings, position: &mut Position) -> Result<(), Problem> {
        let mut inherited = Vec::new();
        self.read_dependencies(step, &mut inherited)?;
        position
            .layers
            .splice(..0, inherited.iter().map(|[defaults, _]| *defaults));
        position
            .layers
            .extend(inherited.iter().map(|[_, variables]| *variables));

        if let Some(directory) = &step.directory {
            let role = self.installer.read_role(directory, &step.at)?;
            position.layers.extend(role.layers);
            position.role = Some(Arc::clone(&role));
            self.roles.push(role);
        }
        for (path, rank) in &step.files {
            position.layers.push(self.read_file(path, *rank)?);
        }
        Ok(())
    }

    fn read_dependencies(&mut self, step: &Settings, layers: &mut Vec<[usize; 2]>) -> Result<(), Problem> {
        for Step(dependency) in &step.dependencies {
            self.read_dependencies(dependency, layers)?;
            if let Some(directory) = &dependency.directory {
                layers.push(self.installer.read_role(directory, &dependency.at)?.layers);
            }
        }
        Ok(())
    }

    fn add_conditions(&mut self, step: &Settings, position: &mut Position) {
        let start = self.add_position(position);
        if let Some((reason, at)) = &step.unsupported {
            position
                .conditions
                .insert(0, condition(start, at, Test::Unsupported(reason.clone())));
        }
        for (text, at) in &step.conditions {
            let test = self.expression(
                format!("{{{{ true if ({text}) else false }}}}"),
                format!("the condition `{text}`"),
            );
            position.conditions.push(condition(start, at, Test::IsTrue(test)));
        }

        if let (Action::Role(role), true) = (&step.action, step.runs_once) {
            let own = self.add_position(position);
            let earlier = self.single_uses.iter().filter(|(name, _)| *name == role.name());
            position
                .conditions
                .extend(earlier.map(|(_, other)| condition(start, &step.at, Test::Misses(*other))));
            self.single_uses.push((role.name(), own));
        }
    }

    fn expression(&mut self, text: String, origin: String) -> Arc<Expression> {
        self.installer.set.mentions.insert(text.clone());
        Arc::new(Expression::new(text, origin))
    }

    fn add_position(&mut self, position: &Position) -> usize {
        let all = &mut self.installer.set.plays.positions;
        all.push(position.clone());
        all.len() - 1
    }

    fn add_setter(&mut self, layer: usize, position: usize) {
        self.installer
            .set
            .plays
            .setters
            .entry(layer)
            .or_default()
            .push(position);
    }

    fn read_file(&mut self, path: &Path, rank: Rank) -> Result<usize, Problem> {
        let key = (path.to_owned(), rank);
        if let Some(layer) = self.installer.files.get(&key) {
            return Ok(*layer);
        }

        let variables = self.installer.file_reader().read_path(path)?;
        let layer = self.installer.add_layer(&variables, rank);
        self.installer.files.insert(key, layer);
        Ok(layer)
    }
}

fn condition(position: usize, at: &Location, test: Test) -> Arc<Condition> {
    Arc::new(Condition {
        position,
        at: at.clone(),
        test,
    })
}
