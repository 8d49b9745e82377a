//! Histories, and their random generation.

use super::definition::{Class, Definition, Item, Quality, Refresh, Update, VALUES};
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde::{Deserialize, Serialize};

/// Steps that follow a first run, which installs only the app.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct History {
    pub(crate) update: Update,
    pub(crate) steps: Vec<Step>,
}

/// An edit, an event or a command. Each step is valid after any other, so that shrinking can omit any of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Adds an item, or replaces the one with its ID. Has no effect if the definition would become invalid.
    Put(Item),
    Remove(u8),
    MoveFirst(u8),
    /// Changes the secret of a slot.
    Rotate(u8),
    Release(Quality),
    Settings(Quality),
    /// Edits the shared file of a slot by hand.
    Drift(u8),
    /// Stores data in all directories and databases.
    StoreData,
    StopApp,
    /// Lets the app fail every eight seconds while `status` runs. Has no effect in sandboxes.
    SlowCrashes,
    /// Runs a command line that changes no host.
    Read(String),
    Status,
    /// Runs `apply` with these options.
    Apply(String),
    KilledApply,
    Publish,
}

impl Step {
    /// Changes a definition, if the step is an edit.
    pub(crate) fn edit(&self, definition: &mut Definition) {
        let items = &mut definition.items;
        match self {
            Self::Put(item) => match items.iter_mut().find(|old| old.id == item.id) {
                Some(old) => old.clone_from(item),
                None => items.push(item.clone()),
            },
            Self::Remove(id) => items.retain(|item| item.id != *id),
            Self::MoveFirst(id) => items.sort_by_key(|item| item.id != *id),
            Self::Release(quality) => definition.release = *quality,
            Self::Settings(quality) => definition.settings = *quality,
            _ => {}
        }
    }
}

const READING_COMMANDS: [&str; 10] = [
    "plan -v",
    "plan --format=json -o saved",
    "plan --as=html",
    "plan --as=markdown",
    "plan --without-secrets",
    "status -v --metrics=saved",
    "status --as=html",
    "history --all --as=html",
    "orphans",
    "diff --against-file=applied.json --as=html",
];

struct Dice {
    random: TestRng,
    generators: Vec<(String, Class)>,
    has_real_hosts: bool,
    pulls: bool,
    items: Vec<Item>,
}

impl History {
    /// Draws a definition, its first run, and 5 to 20 steps. Consecutive seeds begin with consecutive generators.
    pub(crate) fn draw(seed: usize, generators: &[(String, Class)], has_real_hosts: bool, pulls: bool) -> Self {
        let mut dice = Dice {
            random: TestRng::from_seed(RngAlgorithm::ChaCha, &(seed as u64).to_le_bytes().repeat(4)),
            generators: generators.to_vec(),
            has_real_hosts,
            pulls,
            items: Vec::new(),
        };
        dice.generators
            .retain(|(_, class)| !has_real_hosts || *class != Class::SandboxOnly);
        // A store cannot roll out a role with a drain.
        let update = dice.pick(&[Update::AtOnce, Update::Rolling, Update::RollingWithDrain][..3 - usize::from(pulls)]);
        let mut steps = vec![dice.add(Some(dice.generators[seed % dice.generators.len()].0.clone()))];
        for _ in 0..=dice.below(4) {
            steps.push(dice.add(None));
        }
        steps.push(dice.plain_run());
        let length = steps.len() + 4 + dice.below(16);
        while steps.len() < length {
            steps.extend(dice.round());
        }
        steps.truncate(length);
        steps.push(Step::Apply("--prune".to_owned()));
        Self { update, steps }
    }

    /// Returns simpler variants of the step at `index`, beginning with its removal.
    pub(crate) fn simplify(&self, index: usize) -> Vec<Self> {
        let mut replacements = vec![None];
        match &self.steps[index] {
            Step::Put(item) => replacements.extend(
                [
                    Item {
                        refresh: None,
                        ..item.clone()
                    },
                    Item {
                        is_secret: false,
                        ..item.clone()
                    },
                    Item {
                        has_option: false,
                        ..item.clone()
                    },
                ]
                .map(|item| Some(Step::Put(item))),
            ),
            Step::Apply(_) | Step::KilledApply | Step::Publish => replacements.push(Some(Step::Apply(String::new()))),
            _ => {}
        }
        let replace = |step| {
            let mut history = self.clone();
            history.steps.splice(index..=index, step);
            history
        };
        replacements
            .into_iter()
            .map(replace)
            .filter(|history| history != self)
            .collect()
    }
}

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        self.random.next_u32() as usize % limit
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())].clone()
    }

    fn slot(&mut self) -> u8 {
        self.pick(&[0, 0, 1])
    }

    fn generator(&mut self) -> String {
        let is_any = self.below(3) == 0;
        let mut choices = self.generators.clone();
        choices.retain(|(_, class)| is_any || *class == Class::Files);
        self.pick(&choices).0
    }

    fn add(&mut self, generator: Option<String>) -> Step {
        let item = Item {
            id: self.items.last().map_or(0, |item| item.id + 1),
            generator: generator.unwrap_or_else(|| self.generator()),
            slot: self.slot(),
            value: self.pick(&(0..VALUES).collect::<Vec<_>>()),
            has_option: self.pick(&[false, false, true]),
            is_secret: self.pick(&[false, true, true]),
            refresh: self.refresh(),
        };
        self.items.push(item.clone());
        Step::Put(item)
    }

    fn refresh(&mut self) -> Option<Refresh> {
        self.pick(&[None, None, Some(Refresh::Restart), Some(Refresh::Reload)])
    }

    fn edit(&mut self) -> Step {
        if self.items.is_empty() {
            return self.add(None);
        }
        let index = self.below(self.items.len());
        let mut item = self.items[index].clone();
        match self.below(17) {
            0..2 => return self.add(None),
            2..5 => return Step::Remove(self.items.remove(index).id),
            5 => return Step::MoveFirst(item.id),
            6..8 => return Step::Rotate(item.slot),
            8..10 => item.generator = self.generator(),
            10..12 => item.value = (item.value + 1) % VALUES,
            12..14 => item.has_option ^= true,
            14..16 => item.is_secret ^= true,
            _ => item.refresh = self.refresh(),
        }
        self.items[index] = item.clone();
        Step::Put(item)
    }

    fn plain_run(&self) -> Step {
        if self.pulls {
            Step::Publish
        } else {
            Step::Apply(String::new())
        }
    }

    fn run(&mut self) -> Step {
        let options = match self.below(12) {
            0..3 => "--prune",
            3 | 4 if !self.pulls => "--keep-failed",
            5 => self.pick(&[
                "--only=/srv/app/release",
                "--only=/srv/app/settings",
                "--only=service[app]",
            ]),
            7 => return Step::KilledApply,
            _ => return self.plain_run(),
        };
        Step::Apply(options.to_owned())
    }

    /// Returns the steps from one run to the next. A broken release is repaired, because it would block later changes.
    fn round(&mut self) -> Vec<Step> {
        let mut steps: Vec<_> = (0..=self.below(3)).map(|_| self.edit()).collect();
        let change_app = self.pick(&[Step::Release, Step::Settings]);
        match self.below(12) {
            0 => steps.extend([Step::Drift(self.slot()), Step::Status]),
            1 => steps.extend([Step::StopApp, Step::Status]),
            2 | 3 => steps.push(Step::StoreData),
            4 => steps.push(change_app(Quality::Better)),
            5..8 => {
                let broken = self.pick(&[Quality::Unhealthy, Quality::Fatal]);
                steps.extend([change_app(broken), self.run(), change_app(Quality::Good)]);
            }
            8 if self.has_real_hosts && !self.pulls => steps.push(Step::SlowCrashes),
            _ => {}
        }
        if self.below(2) == 0 {
            steps.push(Step::Read(self.pick(&READING_COMMANDS).to_owned()));
        }
        steps.push(self.run());
        steps
    }
}
