//! Safeguards: questions to a host that surround the changes of its resources. They are entries of the catalog, but
//! have no edges and no result of their own, and snapshots and digests omit them.

use crate::model::{
    Check, Converge, Declare, DeferredError, Diff, Ended, Error, HostView, Kind as _, PrivateData, Probe, ReadSystem,
    Resource as _, Result, System, SystemError, probe,
};
use crate::words::{ResourceId, Words, visible};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const TIME_LIMIT: Duration = Duration::from_secs(60);

/// Limit on the length of a message from a host.
const MAX_MESSAGE_CHARS: usize = 2000;

/// A question to the host that protects resources; see [`safeguard()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.safeguard", key = name)]
pub struct Safeguard {
    pub(crate) name: String,
    probe: Option<Probe>,
    pub(crate) occasion: Occasion,
    pub(crate) only_warns: bool,
    pub(crate) keeps_dependencies: bool,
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
    words: Option<Vec<String>>,
    arguments: Vec<String>,
    deferred_error: DeferredError,
}

/// Protects resources on a host that may already have the software. The command of a safeguard must change nothing. If the command fails, the
/// resource fails, and the output of the command is the message.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) {
/// let config = cx.add(file("/etc/shop.conf").content("port = 8080\n"));
/// let shop = cx.add(service("shop").running().restart_on(config));
///
/// let is_unused = r#"! grep -s '^replica' /etc/shop.conf || { echo 'the role would drop the replicas'; exit 1; }"#;
/// cx.add(safeguard("shop-replicas").script(is_unused).only_on_takeover().before(config));
/// cx.add(safeguard("shop-port").command(["shopctl", "require-port", "8080"]).after(shop));
/// cx.add(safeguard("shop-syntax").command(["shopctl", "check"]).tests_files().before(shop));
/// # }
/// ```
///
/// | link | the command runs |
/// |---|---|
/// | `.before(resources)` | once, before the first of the resources is changed; none of them changes if it fails; a plan asks unless a dependency would change first |
/// | `.after(resources)` | in each run, after the resource and its restart or reload; in a plan, if the resource would not change |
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
            keeps_dependencies: false,
            before: Vec::new(),
            after: Vec::new(),
            or_after: None,
        },
        words: None,
        arguments: Vec::new(),
        deferred_error: DeferredError::default(),
    }
}

impl SafeguardBuilder {
    /// Sets the command, which must exit with status 0 within a minute. Its program must exist on a new host too.
    pub fn command<W: Into<String>>(mut self, words: impl Words<W>) -> Self {
        self.words = Some(words.into_words().map(Into::into).collect());
        self
    }

    /// Sets a script for `sh` as the command.
    pub fn script(self, text: impl Into<String>) -> Self {
        self.command(["sh", "-c", &text.into(), "safeguard"])
    }

    /// Adds arguments to the command. A script gets them as `$1`, `$2` and so on.
    pub fn arguments<A: Into<String>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Runs the command only before the first change of a resource that no run has managed. The resource may be new.
    /// A plan always asks this question.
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

    /// Runs the command before each restart or reload of the services in `.before(…)`. If it fails, the run restores the
    /// files that triggered the restart or reload, and the service keeps running without an interruption.
    pub const fn tests_files(mut self) -> Self {
        self.safeguard.occasion = Occasion::Refresh;
        self
    }

    /// Lets `--prune` keep the dependencies of the services in `.before(…)`, if such a service keeps running because it
    /// existed before the first run.
    pub const fn keeps_dependencies(mut self) -> Self {
        self.safeguard.keeps_dependencies = true;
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
        let probe = self
            .words
            .map(|words| probe([words, self.arguments].concat()))
            .transpose()?;
        Ok(Safeguard {
            probe: probe.map(|probe| probe.read_only().timeout(TIME_LIMIT)),
            ..self.safeguard
        })
    }
}

impl Safeguard {
    /// Returns what the safeguard lacks to have an effect.
    pub(crate) fn find_missing_part(&self, has_links: bool) -> Option<&'static str> {
        if self.probe.is_none() && !self.keeps_dependencies {
            return Some("`.command(…)`, `.script(…)` or `.keeps_dependencies()`");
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
            // A fake host with real HTTP counts as a real one, but a new safeguard must not fail a user's test.
            Err(SystemError::Unknowable { system, .. }) if system == "a fake host" => return None,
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
