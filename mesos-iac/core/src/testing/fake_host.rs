use crate::compile::CompiledHost;
use crate::converge::{ConvergeOptions, Event, Outcome, RefreshOutcome, Summary, TurnOutcome, TurnResult, converge};
use crate::model::{Effect, Facts};
use crate::state::Store;
use crate::system::FakeSystem;
use crate::words::{AbsPath, ResourceId, SecretSource};

/// A simulated in-memory host to which a catalog can be applied.
#[derive(Debug)]
pub struct FakeHost {
    pub(super) system: FakeSystem,
    pub(super) store: Store,
    pub(super) events: Vec<Event>,
}

impl FakeHost {
    /// Creates a simulated host for the catalog of `host`, without applying the catalog.
    ///
    /// The simulated host has the declared operating system, architecture and address, and the standard accounts of
    /// that system. It also has the directories that packages would provide, and a placeholder value for each secret.
    /// Downloads succeed without a network, and the archive files that the catalog extracts are present.
    #[must_use]
    pub fn new(host: &CompiledHost) -> Self {
        let system = FakeSystem::new();
        let base = system.configured_facts().clone();
        let declared = &host.catalog.declared;
        let facts = Facts {
            hostname: host.name().to_string(),
            os: declared.os.clone().unwrap_or(base.os),
            arch: declared.arch.clone().unwrap_or(base.arch),
            addresses: declared.address.into_iter().collect(),
            init: base.init,
        };
        let owned = host
            .catalog
            .entries
            .iter()
            .flat_map(|entry| entry.resource.behavior().effects().writes);
        let paths: Vec<AbsPath> = owned
            .filter_map(|effect| match effect {
                Effect::Path(path) | Effect::FilePart(path, _) => Some(path),
                _ => None,
            })
            .collect();
        let secrets = host.catalog.secrets().unwrap_or_default();
        let system = secrets
            .into_iter()
            .fold(system.with_facts(facts), with_placeholder_secret);
        let system = system.with_directories_of(&paths).with_successful_downloads();
        let archives = host
            .catalog
            .entries
            .iter()
            .filter_map(|entry| entry.resource.behavior().simulation()?.archive());
        // Create the archive files that the catalog extracts but does not write itself. On a real host, a package or
        // the machine image provides them.
        let system = archives
            .filter(|(path, _)| !paths.contains(path))
            .fold(system, |system, (path, digest)| {
                system.with_digest_only_file(path, digest)
            });
        let entries = host.catalog.entries.iter();
        let provided = entries.flat_map(|entry| entry.resource.behavior().effects().provides);
        // Create the users and groups that the packages would create on a real host.
        let system = provided.fold(system, |system, effect| match effect {
            Effect::User(name) => system.with_user(&name),
            Effect::Group(name) => system.with_group(&name),
            _ => system,
        });
        Self::with_system(system)
    }

    /// Creates a simulated host that uses the given `system`.
    #[must_use]
    pub fn with_system(system: FakeSystem) -> Self {
        Self {
            system,
            store: Store::in_memory(),
            events: Vec::new(),
        }
    }

    /// Creates a simulated host and applies the catalog of `host` to it once.
    ///
    /// # Panics
    /// Panics if a resource fails. To test a failure, call [`Self::new`] and [`Self::converge`].
    #[must_use]
    #[track_caller]
    pub fn converged(host: &CompiledHost) -> Self {
        let mut fake = Self::new(host);
        fake.converge(host);

        let failures: Vec<String> = fake.events.iter().filter_map(describe_failure).collect();
        assert!(
            failures.is_empty(),
            "the run has failed on {}:\n{}",
            host.name(),
            failures.join("\n")
        );
        fake
    }

    /// Applies the catalog and returns the summary of the run.
    pub fn converge(&mut self, host: &CompiledHost) -> Summary {
        self.events.clear();
        let events = &mut self.events;
        let options = ConvergeOptions::default();
        let (system, store) = (&self.system, &mut self.store);
        converge(&host.catalog, system, store, &options, &mut |event| {
            events.push(event);
        })
    }

    /// Returns the events of the last run.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns the resources that the last run changed.
    #[must_use]
    pub fn changed(&self) -> Vec<&ResourceId> {
        let changed = |event: &'_ Event| {
            matches!(
                event,
                Event::ResourceFinished {
                    outcome: Outcome::Changed(_),
                    ..
                }
            )
        };
        let ids = self
            .events
            .iter()
            .filter(|event| changed(event))
            .filter_map(|event| match event {
                Event::ResourceFinished { id, .. } => Some(id),
                _ => None,
            });
        ids.collect()
    }

    /// Returns the simulated system.
    #[must_use]
    pub const fn system(&self) -> &FakeSystem {
        &self.system
    }
}

/// Gives a secret a placeholder value that every `SecretForm` accepts.
pub(super) fn with_placeholder_secret(system: FakeSystem, secret: SecretSource) -> FakeSystem {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    let name: String = secret.to_string().chars().map(plain).collect();
    system.with_secret(secret, &format!("value:of-{name}"))
}

pub(super) fn describe_failure(event: &Event) -> Option<String> {
    match event {
        Event::ResourceFinished {
            id,
            outcome: Outcome::Failed(error),
            ..
        } => Some(format!("{id}: {error}")),
        Event::RefreshFinished {
            target,
            action,
            outcome: RefreshOutcome::Failed(error),
            ..
        } => Some(format!("{target}: {action}: {error}")),
        Event::TurnFinished(TurnResult {
            role,
            outcome: TurnOutcome::Failed(error),
        }) => Some(format!("update of {role}: {error}")),
        _ => None,
    }
}

pub(super) fn describe_change(event: &Event) -> Option<String> {
    match event {
        Event::ResourceFinished {
            id,
            outcome: Outcome::Changed(_),
            ..
        } => Some(id.to_string()),
        Event::RefreshFinished {
            target,
            action,
            outcome: RefreshOutcome::Done,
            ..
        } => Some(format!("{action} of {target}")),
        _ => None,
    }
}
