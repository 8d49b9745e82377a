use super::engine::{
    CHANGE_TIMEOUT, Engine, engine_methods, id_without_prefix, json_items, json_text, short_id, validate_image_name,
    with_default_tag,
};
use crate::kinds::prelude::*;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use serde_json::json;

/// Ensures that Docker or Podman has an image.
///
/// A missing image is pulled. Containers that use exactly this image name are applied after the image, and are
/// recreated if the image changes.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(container_image("registry.example.org/shop:4").login("deploy", Secret::from_env("REGISTRY_TOKEN")));
/// cx.add(container_image("localhost/tools:1").archive("/srv/tools.tar").podman());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container-image", key = key)]
#[builder(container_image, check = check_options)]
pub struct ContainerImage {
    #[param(computed = key)]
    key: String,
    #[param(argument, map = with_default_tag)]
    name: String,
    #[param(skip)]
    engine: Engine,
    /// Removes this name from the local images. Removing the last name of an image deletes the image, which fails if a
    /// container uses it.
    #[param(absent)]
    present: bool,
    /// Loads the image from a file that `docker save` wrote. The image is loaded again whenever the file contains a
    /// different image.
    archive: Option<AbsPath>,
    /// Keeps the image up to date with its tag. Every plan and every run queries the registry. If the tag points to a
    /// different image, a run pulls that image. Requires Docker.
    #[param(method = follow_tag)]
    follows_tag: bool,
    #[param(skip)]
    login: Option<(String, Content)>,
}

#[reference]
impl ContainerImageBuilder {
    /// Logs in to the registry for this image. The password is never written to a file unencrypted.
    pub fn login(mut self, user: impl Into<String>, password: Secret) -> Self {
        self.resource.login = Some((user.into(), Content::secret(password.source().clone())));
        self
    }
}

engine_methods!(ContainerImageBuilder, resource);

impl ContainerImage {
    fn key(&self) -> String {
        self.engine.resource_key(&self.name)
    }

    fn check_options(&self) -> Result<()> {
        validate_image_name(&self.name)?;
        let invalid = |problem: &str| Err(Error::message(format!("invalid image {}: {problem}", self.name)));
        if self.archive.is_some() && (self.follows_tag || self.login.is_some()) {
            return invalid("`.archive(…)` contradicts `.follow_tag()` and `.login(…)`");
        }
        if self.follows_tag && self.engine.is_podman {
            return invalid("`.follow_tag()` needs Docker; with Podman, declare a new tag or a digest");
        }
        Ok(())
    }

    /// Returns the registry credentials, encoded for the header `X-Registry-Auth`.
    fn encode_credentials(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let Some((user, password)) = &self.login else {
            return Ok(None);
        };
        let first = self.name.split_once('/').map(|(first, _)| first);
        let registry = first.filter(|first| first.contains(['.', ':']) || *first == "localhost");
        let login = json!({
            "username": user,
            "password": String::from_utf8_lossy(&password.reveal(system)?),
            "serveraddress": registry.unwrap_or("docker.io"),
        });
        Ok(Some(URL_SAFE.encode(login.to_string())))
    }

    fn tool_with_long_timeout() -> ToolEnvironment {
        ToolEnvironment {
            timeout: HumanDuration(CHANGE_TIMEOUT),
            ..ToolEnvironment::default()
        }
    }

    /// Returns whether an archive contains the image with this ID. Depending on how the engine stores images, the ID is
    /// the digest of either the image's configuration or its manifest. The configuration's digest is in
    /// `manifest.json`. The manifest's digest is in `index.json`, which only newer archives have.
    fn is_in_archive(&self, system: &dyn ReadSystem, archive: &AbsPath, id: &str) -> Result<bool> {
        let manifests = Self::read_manifests(system, archive)?;
        Ok(manifests.contains(id) || has_record(self, &format!("{id} {manifests}"), system)? == Some(true))
    }

    fn read_manifests(system: &dyn ReadSystem, archive: &AbsPath) -> Result<String> {
        let words = ["tar", "-xOf", archive.as_str(), "manifest.json", "index.json"];
        let call = Self::tool_with_long_timeout().prepare_call(system, "tar", &words)?;
        let output = call.probe(system)?;
        if output.stdout.is_empty() {
            call.stdout_or_error(&output, system)?;
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn load_archive(&self, system: &dyn System, archive: &AbsPath) -> Result<()> {
        // Use the command-line client instead of the API. The archive may not fit in memory, and the client streams it.
        let program = self.engine.program();
        let address = format!(
            "--{}=unix://{}",
            if self.engine.is_podman { "url" } else { "host" },
            self.engine.socket()
        );
        let words = [program, &address, "load", "--quiet", "--input", archive.as_str()];
        Self::tool_with_long_timeout()
            .prepare_call(system, &format!("{program} load"), &words)?
            .run(system)?;
        // The image store of containerd makes up an ID for an archive without `index.json`, so record that ID.
        let manifests = Self::read_manifests(system, archive)?;
        let has_name = ['"', '/']
            .iter()
            .any(|start| manifests.contains(&format!("{start}{}\"", self.name)));
        if let Some(id) = self
            .engine
            .image_id(system, &self.name)?
            .filter(|id| has_name && !manifests.contains(id))
        {
            write_record(self, &format!("{id} {manifests}"), system)?;
        }
        match self.check(system)? {
            Check::NoChange => Ok(()),
            Check::Change(_) => Err(Error::message(format!(
                "{archive} does not contain the image {}: expected the output of `{program} save {}`",
                self.name, self.name
            ))),
        }
    }
}

impl Converge for ContainerImage {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let Some(image) = self.engine.get(system, &format!("/images/{}/json", self.name))? else {
            diff.compare("exists", None, self.present.then_some(true));
            return Ok(diff.into());
        };
        let id = id_without_prefix(&image["Id"]);
        if !self.present {
            diff.push("exists", true, Shown::Absent);
        } else if let Some(archive) = &self.archive {
            if !self.is_in_archive(system, archive, id)? {
                diff.push("image", short_id(id), format!("the image in {archive}"));
            }
        } else if self.follows_tag {
            let target = format!("/distribution/{}/json", self.name);
            let remote = self
                .engine
                .get_with_login(system, &target, self.encode_credentials(system)?.as_deref())?;
            let remote = remote.ok_or_else(|| Error::message(format!("the registry has no image {}", self.name)))?;
            let wanted = json_text(&remote["Descriptor"]["digest"]);
            let local = json_items(&image["RepoDigests"])
                .iter()
                .filter_map(|name| json_text(name).rsplit('@').next());
            if !local.clone().any(|digest| digest == wanted) {
                diff.push("digest", local.min().unwrap_or("unknown"), wanted);
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        match &self.archive {
            _ if !self.present => self.engine.delete(system, &format!("/images/{}", self.name)),
            Some(archive) => self.load_archive(system, archive),
            None => self
                .engine
                .pull(system, &self.name, self.encode_credentials(system)?.as_deref()),
        }
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        self.archive.as_ref().filter(|_| self.present)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            login: None,
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        self.engine
            .effects("image", &self.name, self.present)
            .provide(self.engine.object_effect("image", &self.name))
            .read_if(self.archive.clone().map(Effect::Path))
    }
}
