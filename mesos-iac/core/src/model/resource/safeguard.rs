//! Safeguards: questions to a host that surround the changes of its resources. They are entries of the catalog, but
//! have no edges and no result of their own, and snapshots and digests omit them.

use crate::model::{
    Catalog, Check, Converge, Declare, DeferredError, Diff, Ended, Error, HostView, Kind as _, PrivateData, Probe,
    ReadSystem, Resource as _, Result, System, probe,
};
use crate::words::{ResourceId, Words, visible};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::time::Duration;

const TIME_LIMIT: Duration = Duration::from_secs(60);

/// Limit on the length of a message from a host.
const MAX_MESSAGE_CHARS: usize = 2000;

/// A question to the host that protects resources; see [`safeguard()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.safeguard", key = name)]
pub struct Safeguard {
    name: String,
    probe: Option<Probe>,
    pub(crate) occasion: Occasion,
    pub(crate) only_warns: bool,
    pub(crate) keeps_needs: bool,
    pub(crate) before: Vec<ResourceId>,
    pub(crate) after: Vec<ResourceId>,
    /// Replaces `after` if the host has it. Compiling resolves this field.
    #[serde(skip)]
    pub(crate) or_after: Option<ResourceId>,
}

/// The event before which a safeguard runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Occasion {
    Change,
    Takeover,
    Refresh,
}

/// Builder for a safeguard; see [`safeguard()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct SafeguardBuilder {
    safeguard: Safeguard,
    deferred_error: DeferredError,
}

/// Protects resources on a host with a past. The command of a safeguard must change nothing. If the command fails, the
/// resource fails, and the output of the command is the message.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) {
/// let config = cx.add(file("/etc/shop.conf").content("port = 8080\n"));
/// let shop = cx.add(service("shop").running().restart_on(config));
///
/// let is_unused = r#"! grep -s '^replica' /etc/shop.conf || { echo 'the role would drop the replicas'; exit 1; }"#;
/// cx.add(safeguard("shop-replicas").script(is_unused, [""; 0]).only_on_takeover().before(config));
/// cx.add(safeguard("shop-port").command(["shopctl", "require-port", "8080"]).after(shop));
/// cx.add(safeguard("shop-restart").restores_files().before(shop));
/// # }
/// ```
///
/// | link | the command runs |
/// |---|---|
/// | `.before(resources)` | once, before the first of the resources is changed; none of them changes if it fails |
/// | `.after(resources)` | in each run and plan, when the resource is applied and has had its restart or reload |
///
/// Users waive a safeguard with `.without(safeguard("NAME"), "REASON")`. Unlike an [`assertion`](crate::assertion()), a
/// safeguard is not in snapshots and does not change the order, so a new release of a role can add one. Sandboxes and
/// fake hosts ignore safeguards.
pub fn safeguard(name: impl Into<String>) -> SafeguardBuilder {
    SafeguardBuilder {
        safeguard: Safeguard {
            name: name.into(),
            probe: None,
            occasion: Occasion::Change,
            only_warns: false,
            keeps_needs: false,
            before: Vec::new(),
            after: Vec::new(),
            or_after: None,
        },
        deferred_error: DeferredError::default(),
    }
}

impl SafeguardBuilder {
    /// Sets the command, which must exit with status 0 within a minute. Its program must exist on a new host too.
    pub fn command<W: Into<String>>(mut self, words: impl Words<W>) -> Self {
        let probe = self.deferred_error.catch(probe(words));
        self.safeguard.probe = probe.map(|probe| probe.read_only().timeout(TIME_LIMIT));
        self
    }

    /// Sets a script for `sh` as the command. The script gets the arguments as `$1`, `$2` and so on.
    pub fn script<A: Into<String>>(self, text: impl Into<String>, arguments: impl IntoIterator<Item = A>) -> Self {
        let start = ["sh".to_owned(), "-c".to_owned(), text.into(), "safeguard".to_owned()];
        let words: Vec<String> = start.into_iter().chain(arguments.into_iter().map(Into::into)).collect();
        self.command(words)
    }

    /// Runs the command only before the first change of a resource that no run has managed. The resource may be new.
    pub const fn only_on_takeover(mut self) -> Self {
        self.safeguard.occasion = Occasion::Takeover;
        self
    }

    /// Replaces `.after(…)` on the hosts that have this resource, such as one with which users remove an obstacle.
    pub fn or_after(mut self, resource: &impl Declare) -> Self {
        self.safeguard.or_after = self.deferred_error.catch(resource.identity());
        self
    }

    /// Prints the message as a note, and lets the run continue.
    pub const fn only_warns(mut self) -> Self {
        self.safeguard.only_warns = true;
        self
    }

    /// Keeps the services in `.before(…)` running. If the restart or reload of a service that ran before fails, the run
    /// restores the files that triggered it, and starts the service again. The command, if any, tests the new files
    /// before the restart or reload.
    pub const fn restores_files(mut self) -> Self {
        self.safeguard.occasion = Occasion::Refresh;
        self
    }

    /// Lets `--prune` keep the dependencies of the services in `.before(…)`, if such a service keeps running because it
    /// existed before the first run.
    pub const fn keeps_dependencies(mut self) -> Self {
        self.safeguard.keeps_needs = true;
        self
    }
}

impl Declare for SafeguardBuilder {
    type Out = Safeguard;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.safeguard.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<Safeguard> {
        self.deferred_error.check()?;
        Ok(self.safeguard)
    }
}

impl Safeguard {
    /// Returns what the safeguard lacks to have an effect.
    pub(crate) fn find_missing_part(&self, has_links: bool) -> Option<&'static str> {
        if self.probe.is_none() && self.occasion != Occasion::Refresh && !self.keeps_needs {
            return Some("`.command(…)`, `.script(…)`, `.restores_files()` or `.keeps_dependencies()`");
        }
        (!has_links).then_some("`.before(…)` or `.after(…)`")
    }

    /// Runs the command. Returns its message if it fails.
    pub(crate) fn find_objection(&self, system: &dyn ReadSystem) -> Option<String> {
        let text = match system.probe_with(self.probe.as_ref()?, &PrivateData::default()) {
            Ok(output) if output.ended == Ended::Exit(0) => return None,
            Ok(output) => match String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim() {
                "" => format!("its command failed: {}", output.ended),
                text => text.to_owned(),
            },
            Err(error) => error.to_string(),
        };
        let text: String = system.redacted(text).chars().take(MAX_MESSAGE_CHARS).collect();
        let lines: Vec<_> = text.lines().map(visible).collect();
        let name = &self.name;
        Some(match self.only_warns {
            true => format!("{} (safeguard {name})", lines.join(" ")),
            false => format!(
                "{}\nto accept this, add `.without(safeguard({name:?}), \"REASON\")`",
                lines.join("\n")
            ),
        })
    }
}

impl Converge for Safeguard {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Err(Error::message("a safeguard changes nothing"))
    }
}

impl ResourceId {
    pub(crate) fn is_safeguard(&self) -> bool {
        self.kind.as_str() == Safeguard::KIND
    }
}

/// A failed safeguard of a change.
#[derive(Debug, Clone)]
pub(crate) struct Objection {
    pub(crate) message: String,
    /// The resource that has already reported the message.
    pub(crate) reported_by: Option<ResourceId>,
}

/// The safeguards of a host, with the answers of those that run only once.
pub(crate) struct Safeguards<'c> {
    all: Vec<&'c Safeguard>,
    answers: HashMap<&'c str, Option<Objection>>,
}

impl<'c> Safeguards<'c> {
    pub(crate) fn new(catalog: &'c Catalog, system: &dyn ReadSystem) -> Self {
        let all = catalog.all::<Safeguard>().map(|(_, safeguard)| safeguard);
        Self {
            all: all.filter(|_| !system.is_simulated()).collect(),
            answers: HashMap::new(),
        }
    }

    /// Asks the failing or the warning safeguards of a change of `id`, and returns their objections.
    pub(crate) fn ask_before_change(
        &mut self,
        id: &ResourceId,
        is_managed: bool,
        only_warns: bool,
        system: &dyn ReadSystem,
    ) -> Vec<Objection> {
        let mut objections = Vec::new();
        for &safeguard in &self.all {
            let is_due = match safeguard.occasion {
                Occasion::Change => true,
                Occasion::Takeover => !is_managed,
                Occasion::Refresh => false,
            };
            if !is_due || safeguard.only_warns != only_warns || !safeguard.before.contains(id) {
                continue;
            }
            let answer = self.answers.entry(&safeguard.name).or_insert_with(|| {
                Some(Objection {
                    message: safeguard.find_objection(system)?,
                    reported_by: None,
                })
            });
            if let Some(objection) = answer {
                objections.push(objection.clone());
                objection.reported_by.get_or_insert_with(|| id.clone());
            }
        }
        objections
    }

    /// Returns the messages of the failing or of the warning safeguards that come after `id`.
    pub(crate) fn ask_after(&self, id: &ResourceId, only_warns: bool, system: &dyn ReadSystem) -> Vec<String> {
        let due = self.all.iter();
        let due = due.filter(|safeguard| safeguard.only_warns == only_warns && safeguard.after.contains(id));
        due.filter_map(|safeguard| safeguard.find_objection(system)).collect()
    }

    /// Returns the safeguards that restore the files of a service.
    pub(crate) fn restoring(&self, id: &ResourceId) -> Vec<&'c Safeguard> {
        let restores =
            |safeguard: &&Safeguard| safeguard.occasion == Occasion::Refresh && safeguard.before.contains(id);
        self.all.iter().copied().filter(restores).collect()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

impl Objection {
    /// Returns the new messages as one text, or else the resource that has reported them.
    pub(crate) fn summarize(all: Vec<Self>) -> Option<std::result::Result<String, ResourceId>> {
        let earlier = all.iter().find_map(|objection| objection.reported_by.clone());
        let new = all.into_iter().filter(|objection| objection.reported_by.is_none());
        let messages: Vec<String> = new.map(|objection| objection.message).collect();
        match messages.is_empty() {
            true => earlier.map(Err),
            false => Some(Ok(messages.join("\n"))),
        }
    }
}
