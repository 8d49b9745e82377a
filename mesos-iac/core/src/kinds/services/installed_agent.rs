use crate::kinds::files::existing_entry::path_conflict;
use crate::kinds::files::file::{File, path_digest, resolve_location};
use crate::kinds::prelude::*;
use crate::model::FileDraft;

/// Ensures that the mesos-iac agent is installed at the given path, for use by systemd units and cron jobs.
///
/// ```
/// # use mesos_iac::prelude::*;
/// use mesos_iac::installed_agent;
///
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(installed_agent("/usr/local/bin/mesos-iac-agent"));
/// # Ok(())
/// # }
/// ```
///
/// The installed copy is owned by root and has mode 0755. It is replaced atomically if it differs from the running
/// agent. By default, the agent is the cluster program itself, so every edit to that program changes the copy. With a
/// separate agent (`--agent FILE`), the copy changes only when that file is rebuilt. In a sandbox, a placeholder is
/// installed instead. The parent directory must exist.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.installed-agent", key = path)]
#[builder(installed_agent)]
pub struct InstalledAgent {
    #[param(argument)]
    path: AbsPath,
}

impl InstalledAgent {
    /// Returns the path.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    fn attributes() -> PathAttributes {
        PathAttributes {
            mode: Mode::new(0o755).ok(),
            owner: Some("root".to_owned()),
            group: Some("root".to_owned()),
        }
    }
}

impl Converge for InstalledAgent {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let entry = system.entry(&self.path)?;
        let desired = system.own_program()?;
        let mut diff = Diff::new();
        match &entry {
            None => diff.push("content", Shown::Absent, Shown::content(&desired)),
            Some(entry) if entry.kind == PathKind::File => {
                let current = system.read(&self.path)?.unwrap_or_default();
                if current != desired {
                    diff.push("content", Shown::content(&current), Shown::content(&desired));
                }
            }
            // Require a regular file. Root runs this program, and a link could point to a file that another user
            // controls.
            Some(other) => return Err(path_conflict(&self.path, &other.kind, "the mesos-iac agent").into()),
        }
        compare_attributes(&mut diff, entry.as_ref(), &Self::attributes(), system)?;
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let attributes = Self::attributes();
        if !diff.has("content") {
            return Ok(system.set_attributes(&self.path, &attributes)?);
        }
        let content = system.own_program()?;
        let write = FileWrite {
            content: &content,
            attributes: &attributes,
            verify: None,
        };
        Ok(system.write_file(&self.path, &write)?)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("content").then_some(&self.path)
    }

    fn draft<'s>(&self, system: &'s dyn System, diff: &Diff) -> Result<Option<Box<dyn FileDraft + 's>>> {
        if !diff.has("content") {
            return Ok(None);
        }
        let (content, attributes) = (system.own_program()?, Self::attributes());
        let write = FileWrite {
            content: &content,
            attributes: &attributes,
            verify: None,
        };
        Ok(system.draft_file(&self.path, &write)?)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, &self.path).map(Some)
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, false)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(File::absent_at(self.path.clone())))
    }

    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Path(self.path.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::FakeSystem;

    #[test]
    fn copies_the_running_agent_and_repairs_the_copy() {
        let host = FakeSystem::new();
        let agent = InstalledAgent {
            path: AbsPath::new("/usr/local/bin/agent").unwrap(),
        };
        let converge = |host: &FakeSystem| match agent.check(host).unwrap() {
            Check::NoChange => Vec::new(),
            Check::Change(diff) => {
                agent.apply(host, &diff).unwrap();
                diff.changes.into_iter().map(|change| change.property).collect()
            }
        };
        assert_eq!(converge(&host), ["content", "mode", "owner", "group"]);
        assert_eq!(converge(&host), [""; 0]);
        assert_eq!(host.read(&agent.path).unwrap(), Some(host.own_program().unwrap()));
        host.write_file(&agent.path, &FileWrite::new(b"of another build"))
            .unwrap();
        assert_eq!(converge(&host), ["content"]);
        host.set_attributes(
            &agent.path,
            &PathAttributes {
                mode: Mode::new(0o777).ok(),
                ..PathAttributes::UNMANAGED
            },
        )
        .unwrap();
        assert_eq!(converge(&host), ["mode"]);
        assert_eq!(converge(&host), [""; 0]);
    }

    #[test]
    fn rejects_a_link_at_the_path() {
        let host = FakeSystem::new();
        let agent = InstalledAgent {
            path: AbsPath::new("/usr/local/bin/agent").unwrap(),
        };
        host.write_symlink(&agent.path, "/tmp/x").unwrap();
        assert!(agent.check(&host).is_err());
    }
}
