use super::edit::{Edit, EditOptions, Rule, create_method, position_methods, verify_method};
use super::text::{Lines, Position};
use crate::kinds::prelude::*;

/// Builder for a marked block of lines in a file; see [`block()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct BlockBuilder {
    options: EditOptions,
    part: String,
    rule: Block,
}

/// Ensures that a file contains a block of lines between two markers. Keeps the rest of the file.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(block("/etc/ssh/sshd_config", "backup").content("Match User backup\n  ForceCommand internal-sftp\n"));
/// # Ok(())
/// # }
/// ```
///
/// The markers are the lines `# BEGIN mesos-iac NAME` and `# END mesos-iac NAME`. An existing block is updated in
/// place. If the file has only one of the markers, or repeats a marker, the resource fails because the block's extent
/// is unknown.
#[reference]
pub fn block<D>(path: impl Into<String>, name: impl Text<D>) -> BlockBuilder {
    let name = name.as_text();
    let mut options = EditOptions::new(path.into());
    options.deferred_error.catch(validate_single_line("block name", name));
    BlockBuilder {
        options,
        part: format!("block {name}"),
        rule: Block {
            begin: format!("# BEGIN mesos-iac {name}"),
            end: format!("# END mesos-iac {name}"),
            position: Position::End,
        },
    }
}

#[reference]
impl BlockBuilder {
    /// Sets the lines between the markers: text, a secret, an observed value or a template.
    pub fn content(mut self, content: impl IntoContent) -> Self {
        self.options.content = Some(content.into_content());
        self
    }

    /// Sets both marker lines. Use this for a file with another comment syntax, or for a block that another tool wrote.
    pub fn markers<D, E>(mut self, begin: impl Text<D>, end: impl Text<E>) -> Self {
        let begin = begin.as_text();
        let end = end.as_text();
        let checked = validate_single_line("marker", begin).and_then(|()| validate_single_line("marker", end));
        self.options.deferred_error.catch(checked);
        (self.rule.begin, self.rule.end) = (begin.to_owned(), end.to_owned());
        self
    }

    /// Ensures that the file contains neither the block nor its markers.
    pub const fn absent(mut self) -> Self {
        self.options.absent = true;
        self
    }
}

position_methods!(BlockBuilder);
create_method!(BlockBuilder);
verify_method!(BlockBuilder);

fn validate_single_line(noun: &str, text: &str) -> Result<()> {
    match text.trim().is_empty() || text.contains(['\n', '\r']) {
        true => Err(Error::message(format!(
            "invalid {noun} {text:?}: expected one line of text"
        ))),
        false => Ok(()),
    }
}

/// Describes where a marker was found, for an error message. `indices` are zero-based line numbers.
fn describe_positions(indices: &[usize]) -> String {
    let numbers: Vec<String> = indices.iter().map(|index| (index + 1).to_string()).collect();
    match &numbers[..] {
        [] => "not found".to_owned(),
        [number] => format!("found in line {number}"),
        _ => format!("found in lines {}", numbers.join(", ")),
    }
}

impl Declare for BlockBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.part)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let content = self.options.take_content(host)?;
        if content.is_some() == self.options.absent {
            return Err(Error::message(
                "invalid block: expected either `.content(…)` or `.absent()`",
            ));
        }
        if self.rule.begin.trim() == self.rule.end.trim() {
            return Err(Error::message("invalid block: expected two different markers"));
        }
        self.options.build(&self.part, Rule::Block(self.rule), content)
    }
}

/// The edit rule that manages the lines between two markers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Block {
    begin: String,
    end: String,
    position: Position,
}

impl Block {
    /// Returns the line indices of the begin and end markers, or `None` if the file has neither.
    fn find_markers(&self, lines: &Lines<'_>) -> Result<Option<(usize, usize)>> {
        let markers = [&self.begin, &self.end].map(|marker| marker.as_bytes().trim_ascii());
        let (mut begins, mut ends) = (Vec::new(), Vec::new());
        for (index, line) in lines.iter().map(<[u8]>::trim_ascii).enumerate() {
            if line == markers[0] {
                begins.push(index);
            } else if line == markers[1] {
                ends.push(index);
            }
        }
        match (&begins[..], &ends[..]) {
            ([], []) => Ok(None),
            ([begin], [end]) if begin < end => Ok(Some((*begin, *end))),
            _ => Err(Error::message(format!(
                "the markers are incomplete, repeated or swapped: expected one line {:?} ({}) before one line {:?} \
                 ({}); correct the file by hand",
                self.begin,
                describe_positions(&begins),
                self.end,
                describe_positions(&ends)
            ))),
        }
    }

    pub(super) fn insert_or_replace(&self, lines: &mut Lines<'_>, text: &[u8]) -> Result<()> {
        let content = Lines::parse(text);
        if !matches!(self.find_markers(&content), Ok(None)) {
            return Err(Error::message(
                "invalid block: its content contains a marker; expected only the lines between the markers",
            ));
        }
        let mut new: Vec<&[u8]> = content.iter().collect();
        match self.find_markers(lines)? {
            Some((begin, end)) => lines.splice(begin + 1..end, &new),
            None => {
                new.insert(0, self.begin.as_bytes());
                new.push(self.end.as_bytes());
                let index = self.position.insertion_index(lines)?;
                lines.splice(index..index, &new);
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self, lines: &mut Lines<'_>) -> Result<()> {
        if let Some((begin, end)) = self.find_markers(lines)? {
            lines.splice(begin..end + 1, &[]);
        }
        Ok(())
    }
}
