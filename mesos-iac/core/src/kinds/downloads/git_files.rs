//! Reads the state of a Git checkout from its files, which is much faster than starting Git. If the files have an
//! unusual form, the functions return `None`, and the caller falls back to running Git.

use crate::kinds::prelude::*;

/// The commit that is checked out.
pub(super) struct Head {
    pub(super) commit: String,
    /// The reference that `HEAD` points to, such as `refs/heads/main`. `None` if `HEAD` is detached.
    pub(super) reference: Option<String>,
}

fn read_git_file(system: &dyn ReadSystem, checkout: &AbsPath, name: &str) -> Option<String> {
    read_text(system, &checkout.join(&format!(".git/{name}")).ok()?).ok()?
}

pub(super) fn is_commit_id(text: &str) -> bool {
    text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(super) fn read_head(system: &dyn ReadSystem, checkout: &AbsPath) -> Option<Head> {
    let head = read_git_file(system, checkout, "HEAD")?;
    let reference = head.trim_end().strip_prefix("ref: ");
    let commit = match reference {
        None => head.trim_end().to_owned(),
        // If the reference has its own file in `.git`, read that file, because it overrides the entry in `packed-refs`.
        Some(name)
            if system
                .entry(&checkout.join(&format!(".git/{name}")).ok()?)
                .ok()?
                .is_some() =>
        {
            read_git_file(system, checkout, name)?.trim_end().to_owned()
        }
        Some(name) => {
            let packed = read_git_file(system, checkout, "packed-refs")?;
            let mut lines = packed.lines().filter_map(|line| line.split_once(' '));
            lines.find(|line| line.1 == name)?.0.to_owned()
        }
    };
    is_commit_id(&commit).then(|| Head {
        commit,
        reference: reference.map(str::to_owned),
    })
}

/// Returns the URL of the remote `origin`.
pub(super) fn read_origin(system: &dyn ReadSystem, checkout: &AbsPath) -> Option<String> {
    parse_origin(&read_git_file(system, checkout, "config")?).map(str::to_owned)
}

/// Returns the URL of `origin` from a Git configuration. Accepts only the form that Git writes, without quotes,
/// comments or continued lines.
fn parse_origin(config: &str) -> Option<&str> {
    let (mut is_origin, mut url) = (false, None);
    for line in config.lines() {
        if line.starts_with('[') && line.ends_with(']') {
            is_origin = line == r#"[remote "origin"]"#;
            if !is_origin && line.to_ascii_lowercase().contains("origin") {
                return None;
            }
            continue;
        }
        let (name, value) = line.strip_prefix('\t')?.split_once(" = ")?;
        if !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) || value.contains(['"', '\\', '#', ';']) {
            return None;
        }
        if is_origin && name.eq_ignore_ascii_case("url") {
            url = Some(value.trim());
        }
    }
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_configurations_that_git_wrote() {
        let usual = "[core]\n\tbare = false\n[remote \"origin\"]\n\turl = /a\n[remote \"b\"]\n\turl = /b\n";
        assert_eq!(parse_origin(usual), Some("/a"));
        let repeated = format!("{usual}[remote \"origin\"]\n\tURL = /c\n");
        assert_eq!(parse_origin(&repeated), Some("/c"));
        for unusual in [
            "[remote.origin]\n\turl = /c\n",
            "[remote \"origin\"] url = /c\n",
            "[remote \"origin\"]\nurl=/c\n",
            "[remote \"origin\"]\n\turl = \"/c\" # moved\n",
        ] {
            assert_eq!(parse_origin(&format!("{usual}{unusual}")), None, "{unusual}");
        }
    }
}
