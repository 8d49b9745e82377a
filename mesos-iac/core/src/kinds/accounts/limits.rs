use crate::kinds::files::rendered::{RenderedFile, declare_rendered_file};
use crate::kinds::prelude::*;
use std::fmt::Write as _;

/// System resources that `pam_limits` can limit.
const LIMIT_NAMES: [&str; 20] = [
    "as",
    "chroot",
    "core",
    "cpu",
    "data",
    "fsize",
    "locks",
    "maxlogins",
    "maxsyslogins",
    "memlock",
    "msgqueue",
    "nice",
    "nofile",
    "nonewprivs",
    "nproc",
    "priority",
    "rss",
    "rtprio",
    "sigpending",
    "stack",
];

/// Ensures that login sessions have resource limits. Declares the [`File`](crate::kinds::File)
/// `/etc/security/limits.d/NAME.conf`.
///
/// `name` may contain only letters, digits, `-` and `_`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(limits("mesos").both("mesos", "nofile", 65536).soft("@ops", "core", "unlimited"));
/// # Ok(())
/// # }
/// ```
///
/// The limits apply from the next login. They do not affect systemd services: set `LimitNOFILE` in the unit instead.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(limits, standalone)]
pub struct LimitsBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the file with these limits does not exist.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    lines: Vec<String>,
    deferred_error: DeferredError,
}

#[reference]
impl LimitsBuilder {
    /// Sets a soft limit, which users may raise up to the hard limit. `domain` is a user, a `@group`, or `*` for all
    /// users except root. `item` is a resource such as `nofile`. `value` is a number or `unlimited`.
    pub fn soft<D, E>(self, domain: impl Text<D>, item: impl Text<E>, value: impl ToString) -> Self {
        let domain = domain.as_text();
        let item = item.as_text();
        self.add_limit(domain, "soft", item, &value.to_string())
    }

    /// Sets a hard limit, which only root may raise. The parameters are those of [`soft`](Self::soft).
    pub fn hard<D, E>(self, domain: impl Text<D>, item: impl Text<E>, value: impl ToString) -> Self {
        let domain = domain.as_text();
        let item = item.as_text();
        self.add_limit(domain, "hard", item, &value.to_string())
    }

    /// Sets the soft and the hard limit to the same value. The parameters are those of [`soft`](Self::soft).
    pub fn both<D, E>(self, domain: impl Text<D>, item: impl Text<E>, value: impl ToString) -> Self {
        let domain = domain.as_text();
        let item = item.as_text();
        self.add_limit(domain, "-", item, &value.to_string())
    }

    fn add_limit(mut self, domain: &str, kind: &str, item: &str, value: &str) -> Self {
        self.lines
            .extend(self.deferred_error.catch(format_limit(domain, kind, item, value)));
        self
    }
}

fn format_limit(domain: &str, kind: &str, item: &str, value: &str) -> Result<String> {
    let domain = validate_single_line("limit domain", domain)?;
    let is_number = value
        .strip_prefix('-')
        .unwrap_or(value)
        .bytes()
        .all(|byte| byte.is_ascii_digit());
    let is_value = !value.is_empty() && (is_number || matches!(value, "unlimited" | "infinity"));
    if domain.contains(char::is_whitespace) || domain.starts_with('#') {
        return Err(Error::message(format!(
            "invalid limit domain {domain:?}: expected a user, a `@group` or `*`"
        )));
    }
    if !LIMIT_NAMES.contains(&item) {
        return Err(Error::message(format!(
            "unknown limit {item:?} of {domain}: expected one of {}",
            LIMIT_NAMES.join(", ")
        )));
    }
    if !is_value {
        return Err(Error::message(format!(
            "invalid limit {item} of {domain}: expected a number or `unlimited`, found {value:?}"
        )));
    }
    Ok(format!("{domain} {kind} {item} {value}"))
}

declare_rendered_file!(LimitsBuilder);

impl RenderedFile for LimitsBuilder {
    fn path(&self) -> Result<AbsPath> {
        validate_config_file_name("limits", &self.name, "-_")?;
        Ok(AbsPath::new(format!("/etc/security/limits.d/{}.conf", self.name))?)
    }

    fn is_present(&self) -> bool {
        self.present
    }

    fn render_content(self) -> Result<String> {
        self.deferred_error.check()?;
        if self.lines.is_empty() {
            return Err(Error::message(format!(
                "incomplete limits {}: `.soft(…)`, `.hard(…)` or `.both(…)` is required",
                self.name
            )));
        }
        let mut text = String::new();
        for line in &self.lines {
            let _infallible = writeln!(text, "{line}");
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_limits_are_formatted() {
        assert_eq!(
            format_limit("@ops", "-", "nofile", "65536").unwrap(),
            "@ops - nofile 65536"
        );
        assert_eq!(format_limit("*", "hard", "nice", "-5").unwrap(), "* hard nice -5");
        for (domain, item, value) in [
            ("a b", "nofile", "1"),
            ("a", "files", "1"),
            ("a", "nofile", "many"),
            ("a", "nofile", ""),
            ("", "nofile", "1"),
            ("# a", "nofile", "1"),
        ] {
            assert!(
                format_limit(domain, "-", item, value).is_err(),
                "{domain} {item} {value}"
            );
        }
    }
}
