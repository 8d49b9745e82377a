//! Lets code that works on text, such as a serializer or an edit, handle content with secrets.
//!
//! One character of private use stands for each secret. No pattern can match a part of it, and no format escapes it.

use crate::model::{Content, SecretForm};
use std::ops::Range;

/// The last plane of private use, without its noncharacters.
const CHARACTERS: Range<u32> = 0x10_0000..0x10_fffe;

/// The secrets and observed values that characters stand for.
#[derive(Debug, Default)]
pub(crate) struct StandIns(Vec<Content>);

impl StandIns {
    /// Returns the text of `content` with stand-ins. Its secrets will be written in `form`. Returns `None` if the content
    /// is binary, is a template that the host renders, or has such characters itself.
    pub(crate) fn hide(&mut self, content: &Content, form: Option<SecretForm>) -> Option<String> {
        let own_text = content.text_with_secrets_replaced("");
        if own_text.contains(|c| CHARACTERS.contains(&u32::from(c))) {
            return None;
        }

        content.replace_values(|value| {
            let value = form.into_iter().fold(value, Content::within);
            // Equal secrets share a character, so that an edit finds its own result.
            let index = self.0.iter().position(|known| *known == value).unwrap_or_else(|| {
                self.0.push(value);
                self.0.len() - 1
            });
            char::from_u32(CHARACTERS.clone().nth(index)?)
        })
    }

    /// Returns the content that a text with stand-ins means.
    pub(crate) fn restore(&self, text: &str) -> Content {
        let (mut content, mut plain) = (Content::empty(), String::new());
        for c in text.chars() {
            let index = u32::from(c).checked_sub(CHARACTERS.start);
            match index.and_then(|index| self.0.get(usize::try_from(index).ok()?)) {
                Some(value) => content = content.and(std::mem::take(&mut plain)).and(value.clone()),
                None => plain.push(c),
            }
        }
        content.and(plain)
    }
}
