use crate::kinds::prelude::*;

/// A change that exists only to restart, reload or rerun the resources that watch it. It is a change whenever its
/// revision differs from the one of the last run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.trigger", key = name)]
pub struct TriggerStep {
    name: String,
    /// `None` makes the trigger fire in every run.
    revision: Option<Content>,
}

/// Ensures that the resources that watch it are restarted, reloaded or rerun, without a change on the host.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// fn declare(cx: &mut Cx<'_>) {
///     let leak = cx.add(trigger("memory leak").revision("2"));
///     cx.add(service("shop").running().restart_on(leak));
/// }
/// ```
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(trigger, standalone)]
pub struct TriggerBuilder {
    #[param(argument)]
    name: String,
    #[param(skip)]
    revision: Option<ContentSource>,
    #[param(skip)]
    fires_always: bool,
    deferred_error: DeferredError,
}

#[reference]
impl TriggerBuilder {
    /// Fires once for each new value, also in the first run. The value can be an observed one.
    pub fn revision(mut self, revision: impl IntoContent) -> Self {
        self.revision = Some(revision.into_content());
        self
    }

    /// Fires in every `apply`. Use it with a condition, such as an attribute that `--set` turns on.
    pub const fn on_every_apply(mut self) -> Self {
        self.fires_always = true;
        self
    }
}

impl Declare for TriggerBuilder {
    type Out = TriggerStep;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.trigger", &self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<TriggerStep> {
        self.deferred_error.check()?;
        require_valid(
            self.revision.is_some() != self.fires_always,
            "trigger",
            &self.name,
            "either `.revision(…)` or `.on_every_apply()`",
        )?;
        Ok(TriggerStep {
            name: self.name,
            revision: self.revision.map(|revision| revision.resolve(host)).transpose()?,
        })
    }
}

impl Converge for TriggerStep {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(revision) = &self.revision else {
            return Ok(Diff::of("fires", None, "on every apply").into());
        };
        let bytes = revision.reveal(system)?;
        let mut diff = Diff::new();
        if has_record(self, &hex(&bytes), system)? != Some(true) {
            diff.push(
                "revision",
                "other",
                if revision.is_secret() {
                    Shown::Secret
                } else {
                    String::from_utf8_lossy(&bytes).into_owned().into()
                },
            );
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.revision.as_ref().map_or(Ok(()), |revision| {
            write_record(self, &hex(&revision.reveal(system)?), system)
        })
    }

    fn step(&self) -> Option<Step> {
        self.revision.is_none().then_some(Step::EveryApply { is_change: true })
    }
}
