use super::selinux_boolean::{configured_policy_name, is_enabled, policy_effects};
use crate::kinds::prelude::*;

/// A local SELinux rule that assigns a type to file paths; see [`selinux_context()`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.selinux-context", key = pattern)]
pub struct SelinuxContext {
    pattern: String,
    /// The SELinux type, or `None` if the rule should not exist.
    setype: Option<String>,
}

/// Builder for a [`SelinuxContext`]; see [`selinux_context()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct SelinuxContextBuilder {
    context: SelinuxContext,
    present: bool,
}

/// Ensures that the SELinux policy assigns a type to the paths that match a regular expression.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("policycoreutils-python-utils"));
/// cx.add(selinux_context("/srv/www(/.*)?").setype("httpd_sys_content_t"));
/// # Ok(())
/// # }
/// ```
///
/// The rule is stored with `semanage fcontext` and applies to all types of files. When the rule changes, `restorecon`
/// relabels everything under the literal path that the expression starts with (`/srv/www` in the example), unless that
/// path is `/`. Labels that drift later are not detected. The resource fails if the host has no SELinux policy.
#[reference]
pub fn selinux_context(pattern: impl Into<String>) -> SelinuxContextBuilder {
    SelinuxContextBuilder {
        context: SelinuxContext {
            pattern: pattern.into(),
            setype: None,
        },
        present: true,
    }
}

#[reference]
impl SelinuxContextBuilder {
    /// Sets the type, such as `httpd_sys_content_t`.
    pub fn setype(mut self, setype: impl Into<String>) -> Self {
        self.context.setype = Some(setype.into());
        self
    }

    /// Ensures that no local rule exists for this path pattern.
    pub const fn absent(mut self) -> Self {
        self.present = false;
        self
    }
}

impl Declare for SelinuxContextBuilder {
    type Out = SelinuxContext;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.context.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<SelinuxContext> {
        if self.present != self.context.setype.is_some() {
            return Err(Error::message(format!(
                "invalid SELinux context {}: expected either `.setype(…)` or `.absent()`",
                self.context.pattern
            )));
        }
        self.context.validate()?;
        Ok(self.context)
    }
}

/// Returns the leading path components of a regular expression that are plain text. For example, `/srv/www[0-9]+` gives
/// `/srv`, which contains every matching path. Returns an empty string instead of `/`.
fn literal_prefix(pattern: &str) -> String {
    let pattern = pattern.strip_suffix("(/.*)?").unwrap_or(pattern);
    let is_fixed = |part: &&str| !part.replace("\\.", "").contains(|c| ".^$?*+|[](){}\\".contains(c));
    let parts: Vec<&str> = pattern.split('/').take_while(is_fixed).collect();
    parts.join("/").replace("\\.", ".")
}

impl Converge for SelinuxContext {
    fn validate(&self) -> Result<()> {
        let pattern = &self.pattern;
        if !pattern.starts_with('/') || pattern.ends_with('/') || !pattern.chars().all(|c| c.is_ascii_graphic()) {
            let expected = "an expression such as `/srv/www(/.*)?`, in ASCII, without spaces and without a final `/`";
            return Err(invalid_error("SELinux path expression", pattern, expected));
        }
        self.setype
            .iter()
            .try_for_each(|setype| check_word("SELinux type", setype, "_."))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !is_real_host(system)? {
            compare_simulated(self, self.setype.clone(), &mut diff, system)?;
            return Ok(diff.into());
        }
        let path = format!(
            "/etc/selinux/{}/contexts/files/file_contexts.local",
            configured_policy_name(system)?
        );
        let rules = read_text(system, &path)?.unwrap_or_default();
        let current = rules.lines().rev().find_map(|line| {
            let mut fields = line.split_ascii_whitespace();
            fields.next().filter(|pattern| *pattern == self.pattern)?;
            // A rule is `PATTERN CONTEXT` or `PATTERN FILE_TYPE CONTEXT`. Skip the second form, which applies to only
            // one type of file, such as directories.
            let context = fields.next().filter(|_| fields.next().is_none())?;
            Some(context.split(':').nth(2).unwrap_or(context))
        });
        if current != self.setype.as_deref() {
            diff.push("type", current, self.setype.as_deref());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        let is_enabled = is_enabled(system)?;
        let semanage = |action: &[&str]| {
            let reload: &[&str] = if is_enabled { &[] } else { &["--noreload"] };
            run(
                system,
                &[&["semanage", "fcontext"], reload, action, &[&self.pattern]].concat(),
            )
        };
        let is_new = diff.change("type").is_some_and(|change| change.from == Shown::Absent);
        match &self.setype {
            // The pattern has no local rule yet, but the system's policy may have a rule for it. Older versions of
            // `semanage` then refuse `--add`, so fall back to `--modify`.
            Some(setype) if is_new => semanage(&["--add", "--type", setype])
                .or_else(|error| semanage(&["--modify", "--type", setype]).map_err(|_| error))?,
            Some(setype) => semanage(&["--modify", "--type", setype])?,
            None => semanage(&["--delete"])?,
        }
        let start = literal_prefix(&self.pattern);
        if is_enabled && !start.is_empty() && exists(system, &start)? {
            run(system, &["restorecon", "-R", &start])?;
        }
        Ok(())
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            pattern: self.pattern.clone(),
            setype: None,
        };
        self.setype.is_some().then(|| Box::new(absent) as _)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["semanage"]
    }

    fn effects(&self) -> Effects {
        policy_effects(format!("SELinux context of {}", self.pattern))
            .read_if(AbsPath::new(literal_prefix(&self.pattern)).ok().map(Effect::Mount))
            .removing(self.setype.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literal_prefix_covers_all_matching_paths() {
        for (pattern, start) in [
            ("/srv/www(/.*)?", "/srv/www"),
            ("/srv/a\\.b/.*\\.log", "/srv/a.b"),
            ("/srv/app[0-9]/data", "/srv"),
            ("/opt/run", "/opt/run"),
            ("/.*", ""),
        ] {
            assert_eq!(literal_prefix(pattern), start);
        }
    }
}
