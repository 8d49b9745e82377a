use super::engine::engine_methods;
use super::engine::{Engine, json_text, validate_object_name};
use crate::kinds::prelude::*;
use serde_json::json;
use std::collections::BTreeMap;

/// A Docker or Podman volume; see [`container_volume()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container-volume", key = key)]
#[resource(keep = "it may hold data; to delete the volume, declare it with `.absent()`")]
pub struct ContainerVolume {
    key: String,
    name: String,
    engine: Engine,
    present: bool,
    driver: Option<String>,
    options: BTreeMap<String, String>,
}

/// Builder for a [`ContainerVolume`]; see [`container_volume()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct ContainerVolumeBuilder {
    name: String,
    engine: Engine,
    present: bool,
    driver: Option<String>,
    options: BTreeMap<String, String>,
    deferred_error: DeferredError,
}

/// Ensures that a Docker or Podman volume exists.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(container_volume("shop-data"));
/// # Ok(())
/// # }
/// ```
///
/// Only [`absent`](ContainerVolumeBuilder::absent) deletes a volume. `--prune` keeps the volume. The resource fails if
/// the driver or options of an existing volume differ from the declared ones.
pub fn container_volume(name: impl Into<String>) -> ContainerVolumeBuilder {
    ContainerVolumeBuilder {
        name: name.into(),
        engine: Engine::default(),
        present: true,
        driver: None,
        options: BTreeMap::new(),
        deferred_error: DeferredError::default(),
    }
}

impl ContainerVolumeBuilder {
    engine_methods!();

    /// Sets the driver. Defaults to `local`.
    pub fn driver(mut self, driver: impl Into<String>) -> Self {
        self.driver = Some(driver.into());
        self
    }

    /// Sets a driver option, such as `type` or `device`.
    pub fn option(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.options.insert(name.into(), value.into());
        self
    }

    /// Deletes the volume with its data. Fails while a container uses the volume.
    pub const fn absent(mut self) -> Self {
        self.present = false;
        self
    }
}

impl Declare for ContainerVolumeBuilder {
    type Out = ContainerVolume;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new(
            "core.container-volume",
            self.engine.resource_key(&self.name),
        )?)
    }

    fn build(self, _: &HostView<'_>) -> Result<ContainerVolume> {
        self.deferred_error.check()?;
        validate_object_name("volume", &self.name)?;
        Ok(ContainerVolume {
            key: self.engine.resource_key(&self.name),
            name: self.name,
            engine: self.engine,
            present: self.present,
            driver: self.driver,
            options: self.options,
        })
    }
}

impl Converge for ContainerVolume {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match (
            self.engine.get(system, &format!("/volumes/{}", self.name))?,
            self.present,
        ) {
            (None, true) => diff.push("exists", Shown::Absent, true),
            (Some(_), false) => diff.push("exists", true, Shown::Absent),
            (None, false) => {}
            (Some(volume), true) => {
                diff.compare("driver", Some(json_text(&volume["Driver"])), self.driver.as_deref());
                for (name, value) in &self.options {
                    diff.compare(&format!("option {name}"), volume["Options"][name].as_str(), Some(value));
                }
                if let Some(change) = diff.changes.first() {
                    return Err(Error::message(format!(
                        "cannot change the {} of the volume {} without deleting its data; use a new name",
                        change.property, self.key
                    )));
                }
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        if !self.present {
            return self.engine.delete(system, &format!("/volumes/{}", self.name));
        }
        let body = json!({ "Name": self.name, "Driver": self.driver, "DriverOpts": self.options });
        self.engine.post(system, "/volumes/create", Some(&body))
    }

    fn effects(&self) -> Effects {
        self.engine.effects("volume", &self.name, self.present)
    }
}
