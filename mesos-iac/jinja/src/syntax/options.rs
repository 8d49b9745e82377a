use super::Result;
use super::lexer::decode_escapes;
use crate::SyntaxError;

const HEADER: &str = "#jinja2:";

/// The syntax options of a template. The first line of a template can change them, as in
/// `#jinja2: lstrip_blocks: True`.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the options of Jinja are independent")]
pub struct Options {
    pub(super) block: [String; 2],
    pub(super) variable: [String; 2],
    pub(super) comment: [String; 2],
    pub(super) trim_blocks: bool,
    pub(super) lstrip_blocks: bool,
    pub(super) keep_trailing_newline: bool,
    pub(super) newline_sequence: String,
    /// Set for a variable, in whose `{{ … }}` a backslash in a string is no escape.
    pub(crate) keeps_backslashes: bool,
}

impl Options {
    /// Returns the options of a main template, its text after the `#jinja2:` line, and the first line of that text.
    ///
    /// # Errors
    /// The `#jinja2:` line is invalid.
    pub fn split_from(text: &str) -> Result<(Self, &str, usize)> {
        let mut options = Self {
            block: ["{%".into(), "%}".into()],
            variable: ["{{".into(), "}}".into()],
            comment: ["{#".into(), "#}".into()],
            trim_blocks: true,
            lstrip_blocks: false,
            keep_trailing_newline: false,
            newline_sequence: "\n".into(),
            keeps_backslashes: false,
        };
        let Some(rest) = text.strip_prefix(HEADER) else {
            return Ok((options, text, 1));
        };
        let (header, body) = rest.split_once('\n').unwrap_or((rest, ""));
        for setting in header.split(',').map(str::trim) {
            options.set(setting).map_err(|expected| SyntaxError {
                line: 1,
                reason: format!("invalid setting `{setting}` after `{HEADER}`: expected {expected}"),
            })?;
        }
        Ok((options, body, 2))
    }

    fn set(&mut self, setting: &str) -> std::result::Result<(), &'static str> {
        let (name, value) = setting.split_once(':').ok_or("`NAME: VALUE`")?;
        let value = value.trim();
        let flag = match value {
            "True" => Ok(true),
            "False" => Ok(false),
            _ => Err("`True` or `False`"),
        };
        let inside = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
        let text = inside('"').or_else(|| inside('\'')).and_then(decode_escapes);
        let text = text.filter(|text| !text.is_empty()).ok_or("text in quotes");
        match name.trim() {
            "trim_blocks" => self.trim_blocks = flag?,
            "lstrip_blocks" => self.lstrip_blocks = flag?,
            "keep_trailing_newline" => self.keep_trailing_newline = flag?,
            "newline_sequence" => self.newline_sequence = text?,
            "block_start_string" => self.block[0] = text?,
            "block_end_string" => self.block[1] = text?,
            "variable_start_string" => self.variable[0] = text?,
            "variable_end_string" => self.variable[1] = text?,
            "comment_start_string" => self.comment[0] = text?,
            "comment_end_string" => self.comment[1] = text?,
            _ => {
                return Err(
                    "`trim_blocks`, `lstrip_blocks`, `keep_trailing_newline`, `newline_sequence`, or a delimiter \
                    such as `variable_start_string`",
                );
            }
        }
        Ok(())
    }
}
