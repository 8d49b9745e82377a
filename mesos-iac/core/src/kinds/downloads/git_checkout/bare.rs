//! Bare repositories, which follow all branches and tags of their server.

use super::GitCheckout;
use crate::kinds::prelude::*;
use std::collections::HashSet;

impl GitCheckout {
    fn is_bare_repository(&self, system: &dyn ReadSystem) -> Result<bool> {
        Ok(exists(system, self.path.join("HEAD")?)? && exists(system, self.path.join("objects")?)?)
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
        let local = self.read_git_output(system, &["for-each-ref", "--format=%(objectname)\t%(refname)"])?;
        if self.options.clone_only && !local.is_empty() {
            return Ok(Check::NoChange);
        }
        let local: HashSet<&str> = local.lines().collect();
        let remote = self.read_git_output(system, &["ls-remote", "--heads", "--tags", &self.url])?;
        let outdated: Vec<&str> = remote
            .lines()
            .filter(|line| !line.ends_with("^{}") && !local.contains(line))
            .collect();
        if !outdated.is_empty() {
            diff.push("commit", "outdated", outdated.join("\n").replace('\t', " "));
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
