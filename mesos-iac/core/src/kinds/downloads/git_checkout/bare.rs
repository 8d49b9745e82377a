//! Bare repositories, which follow all branches and tags of their server.

use super::GitCheckout;
use crate::kinds::prelude::*;
use std::collections::HashMap;

/// Maximum size of a list of references.
const MAX_LIST_BYTES: usize = 64 << 20;

impl GitCheckout {
    fn is_bare_repository(&self, system: &dyn ReadSystem) -> Result<bool> {
        Ok(exists(system, self.path.join("HEAD")?)? && exists(system, self.path.join("objects")?)?)
    }

    /// Returns the whole output of a command, where [`Self::read_git_output`] keeps only the end of a long one.
    fn list_references(&self, system: &dyn ReadSystem, arguments: &[&str]) -> Result<String> {
        let call = self.git_command(system, arguments)?;
        let output = system.capture_with(&call.invocation, &call.data, MAX_LIST_BYTES)?;
        require_valid(
            output.stdout.len() < MAX_LIST_BYTES,
            "repository",
            &self.url,
            "less than 64 MiB of references",
        )?;
        call.stdout_or_error(&output, system).map_err(super::add_owner_hint)
    }

    /// Fails if Git would refuse to move the reference `name`. Only a fetch can tell that for an unknown commit.
    fn reject_overwriting(&self, system: &dyn ReadSystem, name: &str, old: &str, new: &str) -> Result<()> {
        let holds = |words: &[&str]| self.read_optional_git_output(system, words).map(|text| text.is_some());
        let problem = if name.starts_with("refs/tags/") {
            "differs from the tag on the server"
        } else if holds(&["cat-file", "-e", new])? && !holds(&["merge-base", "--is-ancestor", old, new])? {
            "has commits that the server's branch lacks"
        } else {
            return Ok(());
        };
        Err(Error::message(format!(
            "cannot update {}: {name} {problem}; push or rename it, or add `.discard_local_changes()`",
            self.path
        )))
    }

    pub(super) fn check_bare(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !self.is_bare_repository(system)? {
            if system
                .list(&system.resolve(&self.path)?)?
                .is_some_and(|names| !names.is_empty())
            {
                return Err(Error::message(format!(
                    "cannot clone into {}: the directory has other content; expected an empty directory or a bare repository",
                    self.path
                )));
            }
            diff.push("commit", Shown::Absent, "all branches and tags");
            diff.push("origin", Shown::Absent, self.url.as_str());
            return Ok(diff.into());
        }
        let local = self.list_references(system, &["for-each-ref", "--format=%(objectname)\t%(refname)"])?;
        if self.options.clone_only && !local.is_empty() {
            return Ok(Check::NoChange);
        }
        let local: HashMap<&str, &str> = local
            .lines()
            .filter_map(|line| line.split_once('\t'))
            .map(|(id, name)| (name, id))
            .collect();
        let remote = self.list_references(system, &["ls-remote", "--heads", "--tags", &self.url])?;
        let mut outdated = Vec::new();
        for (new, name) in remote.lines().filter_map(|line| line.split_once('\t')) {
            let old = local.get(name).copied();
            if name.ends_with("^{}") || old == Some(new) {
                continue;
            }
            if let Some(old) = old.filter(|_| !self.options.discards) {
                self.reject_overwriting(system, name, old, new)?;
            }
            outdated.push(format!("{new} {name}"));
        }
        if !outdated.is_empty() {
            diff.push("commit", "outdated", outdated.join("\n"));
        }
        let origin = self.read_optional_git_output(system, &["config", "--local", "--get", "remote.origin.url"])?;
        if origin.as_ref() != Some(&self.url) {
            // A URL that was set by hand may contain a token.
            diff.push("origin", origin.map(|_| "another URL"), self.url.as_str());
        }
        Ok(diff.into())
    }

    pub(super) fn apply_bare(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.is_bare_repository(system)? {
            self.tool.create_directory(system, &self.path)?;
            self.run_git(system, &["init", "--quiet", "--bare"])?;
        }
        if diff.has("origin") {
            self.run_git(system, &["config", "--replace-all", "remote.origin.url", &self.url])?;
            if let Some(branch) = self.resolve_target(system).ok().and_then(|target| target.branch) {
                self.run_git(system, &["symbolic-ref", "HEAD", &format!("refs/heads/{branch}")])?;
            }
        }
        let force = if self.options.discards { "+" } else { "" };
        let references = ["heads", "tags"].map(|kind| format!("{force}refs/{kind}/*:refs/{kind}/*"));
        self.run_git(system, &["fetch", "origin", &references[0], &references[1]])
            .map_err(|error| match error.to_string() {
                text if text.contains("[rejected]") => Error::message(format!(
                    "{text}\nto overwrite these references, add `.discard_local_changes()`"
                )),
                _ => error,
            })
    }
}
