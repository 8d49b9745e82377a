use super::edit::{Edit, EditOptions, Rule, create_method, verify_method};
use super::text::{Lines, is_line_break};
use crate::kinds::prelude::*;

/// Builder for a setting in an INI file; see [`ini_setting()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct IniSettingBuilder {
    options: EditOptions,
    rule: Setting,
    has_no_value: bool,
}

/// Ensures that a key in a section of an INI file has exactly one value. Keeps the other settings.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(ini_setting("/etc/systemd/journald.conf", "Journal", "SystemMaxUse").value("1G"));
/// # Ok(())
/// # }
/// ```
///
/// Pass `""` as the section for the part before the first header. An existing key keeps its indentation and spacing,
/// and its duplicates in the section are removed. A new key is inserted after its commented-out default, or else after
/// the last setting of the section. If indented lines follow that default or setting, the key is inserted after them. A
/// missing section is added. Names are case-sensitive, and a value extends to the end of its line. The resource fails
/// rather than change or remove a setting that continues over several lines, through backslashes or deeper indentation.
#[reference]
pub fn ini_setting<D, E>(path: impl Into<String>, section: impl Text<D>, key: impl Text<E>) -> IniSettingBuilder {
    let section = section.as_text();
    let key = key.as_text();
    IniSettingBuilder {
        options: EditOptions::new(path.into()),
        rule: Setting {
            section: section.to_owned(),
            key: key.to_owned(),
            compact: false,
        },
        has_no_value: false,
    }
}

#[reference]
impl IniSettingBuilder {
    /// Sets the value: text, a secret, an observed value or a template. It is written without quotes or escapes.
    pub fn value(mut self, value: impl IntoContent) -> Self {
        self.options.content = Some(value.into_content());
        self
    }

    /// Writes the key alone, without `=`, such as `skip-name-resolve`.
    pub const fn no_value(mut self) -> Self {
        self.has_no_value = true;
        self
    }

    /// Writes a new key as `key=value` instead of `key = value`.
    pub const fn no_extra_spaces(mut self) -> Self {
        self.rule.compact = true;
        self
    }

    /// Ensures that the section does not contain the key.
    pub const fn absent(mut self) -> Self {
        self.options.absent = true;
        self
    }

    fn edit_label(&self) -> String {
        match &self.rule {
            Setting { section, key, .. } if section.is_empty() => format!("setting {key}"),
            Setting { section, key, .. } => format!("setting [{section}] {key}"),
        }
    }
}

create_method!(IniSettingBuilder);
verify_method!(IniSettingBuilder);

impl Declare for IniSettingBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.edit_label())
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let value = self.options.take_content(host)?;
        let Setting { section, key, .. } = &self.rule;
        let is_plain = |name: &str, reserved| name.trim() == name && !name.contains([reserved, '\n', '\r']);
        if !is_plain(section, ']') {
            return Err(Error::message(format!(
                "invalid section {section:?}: expected a name without brackets, line breaks or surrounding spaces"
            )));
        }
        if !is_plain(key, '=') || key.is_empty() || key.starts_with(['#', ';', '[']) {
            return Err(Error::message(format!(
                "invalid key {key:?}: expected a name without `=`, line breaks or surrounding spaces that does not \
                 start with `#`, `;` or `[`"
            )));
        }
        if u8::from(value.is_some()) + u8::from(self.has_no_value) + u8::from(self.options.absent) != 1 {
            return Err(Error::message(
                "invalid setting: expected exactly one of `.value(…)`, `.no_value()` and `.absent()`",
            ));
        }
        let part = self.edit_label();
        self.options.build(&part, Rule::Setting(self.rule), value)
    }
}

/// The edit rule that manages one key in a section of an INI file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::kinds) struct Setting {
    section: String,
    key: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    compact: bool,
}

impl Setting {
    /// Returns the text after the key, or `None` if the line does not set the key. The caller must remove the
    /// indentation first.
    fn strip_key<'l>(&self, line: &'l [u8]) -> Option<&'l [u8]> {
        let rest = line.strip_prefix(self.key.as_bytes())?;
        matches!(rest.trim_ascii_start(), [] | [b'=', ..]).then_some(rest)
    }

    /// Returns whether a line sets the key in the form `key: value`, which Python accepts.
    fn is_set_with_colon(&self, line: &[u8]) -> bool {
        let rest = line.strip_prefix(self.key.as_bytes()).map(<[u8]>::trim_ascii);
        // In `key:other = value`, the colon is part of another key.
        rest.is_some_and(|rest| {
            matches!(rest, [b':', b' ' | b'\t', ..]) || rest.starts_with(b":") && !rest.contains(&b'=')
        })
    }

    /// Returns the indices of the lines that set the key. If the section exists, also returns the index at which to
    /// insert a new key.
    fn find_key_lines_and_insertion_index(&self, lines: &Lines<'_>) -> Result<(Vec<usize>, Option<usize>)> {
        let mut is_inside = self.section.is_empty();
        let (mut indices, mut after_default, mut end) = (Vec::new(), None, is_inside.then_some(0));
        for (index, line) in lines.iter().map(<[u8]>::trim_ascii_start).enumerate() {
            match line {
                [b'[', header @ ..] if find_list_start(lines, index).is_none() => {
                    let name = header.split(|byte| *byte == b']').next().unwrap_or_default();
                    is_inside = !self.section.is_empty() && name.trim_ascii() == self.section.as_bytes();
                    end = is_inside.then_some(index + 1).or(end);
                }
                _ if !is_inside => {}
                [] => {}
                [b'#' | b';', comment @ ..] => {
                    if self.strip_key(comment.trim_ascii_start()).is_some() {
                        after_default = Some(index + 1);
                    }
                }
                _ if self.is_set_with_colon(line) && find_list_start(lines, index).is_none() => {
                    return Err(Error::message(format!(
                        "the setting in line {} has the form `key: value`: expected `key = value`; use `line`",
                        index + 1
                    )));
                }
                _ => {
                    end = Some(index + 1);
                    if self.strip_key(line).is_some() {
                        indices.push(index);
                    }
                }
            }
        }
        Ok((indices, after_default.or(end)))
    }

    pub(in crate::kinds) fn set(&self, lines: &mut Lines<'_>, value: Option<&[u8]>) -> Result<()> {
        if value.is_some_and(|value| value.iter().any(is_line_break) || value.trim_ascii() != value) {
            return Err(Error::message(
                "invalid value of a setting: expected one line without surrounding spaces",
            ));
        }
        if value.is_some_and(ends_with_backslash) {
            return Err(Error::message(
                "invalid value of a setting: expected no final backslash, which would join the next line; use `line`",
            ));
        }
        let separator: &[u8] = if self.compact { b"=" } else { b" = " };
        let assignment = |key: &[u8]| match value {
            Some(value) => [key, separator, value].concat().trim_ascii_end().to_vec(),
            None => key.to_vec(),
        };
        let (indices, place) = self.find_key_lines_and_insertion_index(lines)?;
        let Some((&first, repetitions)) = indices.split_first() else {
            let place = place.unwrap_or_else(|| self.add_section(lines));
            reject_backslash_before(lines, place)?;
            let place = skip_indented_lines(lines, place);
            reject_backslash_before(lines, place)?;
            lines.insert(place, &assignment(self.key.as_bytes()));
            return Ok(());
        };
        reject_continuation_line(lines, first)?;
        let line = lines.get(first);
        let rest = self.strip_key(line.trim_ascii_start()).unwrap_or_default();
        let current = rest.trim_ascii_start().strip_prefix(b"=").map(<[u8]>::trim_ascii_start);
        if current.map(<[u8]>::trim_ascii_end) != value {
            let new = match current.zip(value) {
                Some((current, value)) => [&line[..line.len() - current.len()], value].concat(),
                None => assignment(&line[..line.len() - rest.len()]),
            };
            reject_multiline_settings(lines, &[first])?;
            lines.set(first, &new);
        }
        reject_multiline_settings(lines, repetitions)?;
        lines.remove(repetitions);
        Ok(())
    }

    /// Appends the section header, and returns the index of the line after it.
    fn add_section(&self, lines: &mut Lines<'_>) -> usize {
        if lines.iter().next_back().is_some_and(|last| !last.is_empty()) {
            lines.insert(lines.len(), b"");
        }
        lines.insert(lines.len(), format!("[{}]", self.section).as_bytes());
        lines.len()
    }

    pub(in crate::kinds) fn remove(&self, lines: &mut Lines<'_>) -> Result<()> {
        let (indices, _) = self.find_key_lines_and_insertion_index(lines)?;
        reject_multiline_settings(lines, &indices)?;
        lines.remove(&indices);
        Ok(())
    }
}

fn is_comment(line: &[u8]) -> bool {
    matches!(line.trim_ascii_start(), [b'#' | b';', ..])
}

/// Returns whether a line is neither blank nor a comment.
fn has_content(line: &[u8]) -> bool {
    !is_comment(line) && !line.trim_ascii().is_empty()
}

fn indentation(line: &[u8]) -> usize {
    line.len() - line.trim_ascii_start().len()
}

/// Returns whether a setting has an empty value or ends with a comma. Such a setting starts a list: the indented lines
/// after it are list items, even if they look like settings or headers.
fn opens_list(line: &[u8]) -> bool {
    let value = line.splitn(2, |byte| *byte == b'=').nth(1);
    value.is_some_and(|value| matches!(value.trim_ascii(), [] | [.., b',']))
}

/// If the line at `index` is a list item, returns the index of the setting that starts the list. Returns `None`
/// otherwise.
fn find_list_start(lines: &Lines<'_>, index: usize) -> Option<usize> {
    let depth = Some(indentation(lines.get(index))).filter(|depth| *depth > 0)?;
    let is_outer = |line: &[u8]| has_content(line) && indentation(line) < depth;
    let outer = (0..index).rfind(|previous| is_outer(lines.get(*previous)))?;
    let has_same_margin = lines
        .get(index)
        .starts_with(&lines.get(outer)[..indentation(lines.get(outer))]);
    (opens_list(lines.get(outer)) && has_same_margin && depth > section_indentation(lines, outer)).then_some(outer)
}

/// Returns the indentation of the first setting in the section that contains the line at `index`. The result is not
/// always 0, because files such as `smb.conf` indent all their settings.
fn section_indentation(lines: &Lines<'_>, index: usize) -> usize {
    let header = (0..index).rfind(|previous| lines.get(*previous).starts_with(b"["));
    let mut settings = (header.map_or(0, |header| header + 1)..=index).map(|index| lines.get(index));
    settings.find(|line| has_content(line)).map_or(0, indentation)
}

/// Returns whether a line has the form `key = value`. List items such as `mock>=4` and `--cov=shop` do not count,
/// although they contain `=`.
fn looks_like_setting(line: &[u8]) -> bool {
    let line = line.trim_ascii_start();
    let Some(position) = line.iter().position(|byte| *byte == b'=') else {
        return false;
    };
    let is_comparison =
        matches!(line[..position], [.., b'<' | b'>' | b'!' | b'~']) || line[position..].starts_with(b"==");
    !line.starts_with(b"-") && !is_comparison
}

fn is_header(lines: &Lines<'_>, index: usize) -> bool {
    lines.get(index).trim_ascii_start().starts_with(b"[") && find_list_start(lines, index).is_none()
}

/// Returns the index after the indented lines that begin at `start`. If a key were inserted before these lines, they
/// would become part of its value.
fn skip_indented_lines(lines: &Lines<'_>, start: usize) -> usize {
    let following = (start..lines.len()).filter(|index| has_content(lines.get(*index)));
    let indented = following.take_while(|index| indentation(lines.get(*index)) > 0 && !is_header(lines, *index));
    indented.last().map_or(start, |last| last + 1)
}

fn ends_with_backslash(line: &[u8]) -> bool {
    line.trim_ascii_end().ends_with(b"\\")
}

/// Fails if the line at `index` continues another setting.
fn reject_continuation_line(lines: &Lines<'_>, index: usize) -> Result<()> {
    reject_backslash_before(lines, index)?;
    find_list_start(lines, index).map_or(Ok(()), |start| Err(continuation_error(start)))
}

/// Fails if a setting at one of the indices continues on the next line, or is itself the continuation of another
/// setting. Changing or removing only one line of a value would damage that value.
fn reject_multiline_settings(lines: &Lines<'_>, indices: &[usize]) -> Result<()> {
    for &index in indices {
        reject_continuation_line(lines, index)?;
        let line = lines.get(index);
        // A value can continue on a more deeply indented line, but never on a section header. If the indented line has
        // the form `key = value`, it is a continuation only if `line` starts a list (see `opens_list`).
        let next = (index + 1..lines.len()).find(|next| has_content(lines.get(*next)));
        let is_continued = next.is_some_and(|next| {
            indentation(lines.get(next)) > indentation(line)
                && (opens_list(line) || !looks_like_setting(lines.get(next)))
                && !is_header(lines, next)
        });
        if ends_with_backslash(line) || is_continued {
            return Err(continuation_error(index));
        }
    }
    Ok(())
}

/// Fails if the setting before `index` ends with a backslash. A new or existing line at `index` would continue that
/// setting.
fn reject_backslash_before(lines: &Lines<'_>, index: usize) -> Result<()> {
    let previous = (0..index).rfind(|previous| !is_comment(lines.get(*previous)));
    match previous {
        Some(previous) if ends_with_backslash(lines.get(previous)) => Err(continuation_error(previous)),
        _ => Ok(()),
    }
}

fn continuation_error(index: usize) -> Error {
    Error::message(format!(
        "the setting in line {} continues on the next line: expected a setting on one line; join the lines by hand, or \
         use `replacement`",
        index + 1
    ))
}
