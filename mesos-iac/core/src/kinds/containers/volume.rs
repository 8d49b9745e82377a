use super::engine::{Engine, engine_methods, json_text, validate_object_name};
use crate::kinds::prelude::*;
use serde_json::json;
use std::collections::BTreeMap;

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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container-volume", key = key)]
#[resource(keep = "it may hold data; to delete the volume, declare it with `.absent()`")]
#[builder(container_volume, check = check_options)]
pub struct ContainerVolume {
    #[param(computed = key)]
    key: String,
    #[param(argument)]
    name: String,
    #[param(skip)]
    engine: Engine,
    /// Deletes the volume with its data. Fails while a container uses the volume.
    #[param(absent)]
    present: bool,
    /// Sets the driver. Defaults to `local`.
    driver: Option<String>,
    /// Sets a driver option, such as `type` or `device`.
    #[param(each = option)]
    options: BTreeMap<String, String>,
}

engine_methods!(ContainerVolumeBuilder, resource);

impl ContainerVolume {
    fn key(&self) -> String {
        self.engine.resource_key(&self.name)
    }

    fn check_options(&self) -> Result<()> {
        validate_object_name("volume", &self.name)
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
