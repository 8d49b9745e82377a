use super::edit::{Edit, EditOptions, NEVER_CONVERGES_MESSAGE, Rule, verify_method};
use super::text::{Lines, Pattern, expand_replacement};
use crate::kinds::prelude::*;

/// Builder for a replacement in a file; see [`replacement()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct ReplacementBuilder {
    options: EditOptions,
    pattern: Pattern,
}

/// Ensures that all matches of a regular expression in a file are replaced. Keeps the rest of the file.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(replacement("/etc/fstab", r"^([^#\n].*[ \t]swap[ \t].*)$").with(r"# \1"));
/// # Ok(())
/// # }
/// ```
///
/// A match may span lines; `^` and `$` match at the start and end of each line. It is an error if applying the
/// replacement a second time would change the file again. Pruning does not undo the replacement.
#[reference]
pub fn replacement<D>(path: impl Into<String>, pattern: impl Text<D>) -> ReplacementBuilder {
    let pattern = pattern.as_text();
    let mut options = EditOptions::new(path.into());
    ReplacementBuilder {
        pattern: options.parse_pattern(pattern),
        options,
    }
}

#[reference]
impl ReplacementBuilder {
    /// Sets the new text, in which `\1` to `\9` are the groups of the pattern. `\0` is the whole match, and `\\` is a
    /// backslash. Secrets and observed values are inserted unchanged.
    pub fn with(mut self, text: impl IntoContent) -> Self {
        self.options.content = Some(text.into_content());
        self
    }

    fn edit_label(&self) -> String {
        format!("replacement of {}", self.pattern.0)
    }
}

verify_method!(ReplacementBuilder);

impl Declare for ReplacementBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.edit_label())
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let Some(text) = self.options.take_content(host)? else {
            return Err(Error::message(
                "invalid replacement: expected `.with(…)`; an empty text removes the matches",
            ));
        };
        let part = self.edit_label();
        self.options.build(&part, Rule::Replacement(self.pattern), Some(text))
    }
}

/// Rejects invalid back references in `text`. Also rejects a literal `text` that the replacement would change again,
/// because every run would then modify the file.
pub(super) fn validate(pattern: &Pattern, text: &[u8]) -> Result<()> {
    if pattern.matcher()?.has_back_references(text)? || text.contains(&b'\\') {
        // The test below assumes that `text` is inserted literally. A text with back references or escapes is not
        // literal, so it is tested only on the host.
        return Ok(());
    }
    let mut result = Lines::parse(text);
    replace(pattern, &mut result, text)?;
    match result.revision {
        0 => Ok(()),
        _ => Err(Error::message(format!(
            "invalid replacement: {NEVER_CONVERGES_MESSAGE}"
        ))),
    }
}

pub(super) fn replace(pattern: &Pattern, lines: &mut Lines<'_>, text: &[u8]) -> Result<()> {
    let matcher = pattern.matcher()?;
    if !lines.iter().any(|line| matcher.may_match(line)) {
        return Ok(());
    }
    let old = lines.body();
    let (mut new, mut copied) = (Vec::new(), 0);
    for groups in matcher.find_matches(&old, usize::MAX)? {
        // A pattern such as `^` also matches after the final newline of the file. No line starts there, so insert
        // nothing.
        if let Some(whole) = groups[0]
            .clone()
            .filter(|whole| whole.start < old.len() || !old.ends_with(b"\n"))
        {
            new.extend_from_slice(&old[copied..whole.start]);
            new.extend(expand_replacement(text, &old, &groups, lines.newline()));
            copied = whole.end;
        }
    }
    new.extend_from_slice(&old[copied..]);
    if new != old {
        lines.set_body(&new);
    }
    Ok(())
}
