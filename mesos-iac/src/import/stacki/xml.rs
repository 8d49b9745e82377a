//! Parses Stacki's node XML files. Entities that XML does not predefine, such as `&hostname;`, stay in the text,
//! because Stacki uses them to refer to host attributes.

use crate::import::{ConvertError, SourceFile};
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use std::collections::BTreeMap;
use std::ops::Range;

const MAX_DEPTH: usize = 64;
const INVALID_XML_HINT: &str = "correct the file; write `&amp;` for `&` and `&lt;` for `<`";

/// Marker for a literal ampersand in decoded text. Decoding turns `&amp;` into this marker, so a `&` in decoded text
/// always starts an entity such as `&hostname;`. The marker is NUL, which cannot occur in XML.
pub(super) const AMPERSAND_MARKER: &str = "\0";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TextPiece {
    Text(String),
    Entity(String),
}

impl TextPiece {
    pub(super) const fn entity_name(&self) -> Option<&String> {
        match self {
            Self::Entity(name) => Some(name),
            Self::Text(_) => None,
        }
    }
}

fn is_entity_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

/// Splits decoded text into literal pieces and entity references such as `&hostname;`.
pub(super) fn split_entities(text: &str) -> Vec<TextPiece> {
    let literal = |text: &str| TextPiece::Text(text.replace(AMPERSAND_MARKER, "&"));
    let mut parts = text.split('&');
    let mut pieces = Vec::from_iter(parts.next().map(literal));
    for part in parts {
        match part.split_once(';').filter(|(name, _)| is_entity_name(name)) {
            Some((name, rest)) => pieces.extend([TextPiece::Entity(name.to_owned()), literal(rest)]),
            None => pieces.push(literal(&format!("&{part}"))),
        }
    }
    pieces
}

/// Returns the names of the entities in decoded text.
pub(super) fn entity_names(text: &str) -> Vec<String> {
    split_entities(text)
        .iter()
        .filter_map(TextPiece::entity_name)
        .cloned()
        .collect()
}

/// Decodes XML's predefined entities and character references, such as `&lt;`. Leaves all other entities unchanged.
fn decode(raw: &str) -> Result<String, String> {
    let mut parts = raw.split('&');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once(';').ok_or("`&` without `;`")?;
        let entity = format!("&{name};");
        match quick_xml::escape::unescape(&entity) {
            Ok(character) => text.push_str(&character.replace('&', AMPERSAND_MARKER)),
            Err(_) if is_entity_name(name) => text.push_str(&entity),
            Err(_) => return Err("invalid name of an entity".into()),
        }
        text.push_str(rest);
    }
    Ok(text)
}

/// An XML element. The prefix `stack:` is removed from all names. Ranges are byte offsets in the file.
#[derive(Debug, Default)]
pub(super) struct Element {
    pub(super) name: String,
    pub(super) attributes: BTreeMap<String, String>,
    pub(super) children: Vec<Content>,
    pub(super) range: Range<usize>,
    /// Byte range of the content between the start tag and the end tag.
    pub(super) inner: Range<usize>,
}

#[derive(Debug)]
pub(super) enum Content {
    Element(Element),
    Text(Range<usize>, String),
    Comment(Range<usize>),
    /// A `<!DOCTYPE>` declaration or a processing instruction.
    Instruction(Range<usize>),
}

impl Element {
    fn from_start_tag(tag: &BytesStart<'_>, range: Range<usize>) -> Result<Self, String> {
        let local = |name: &str| name.trim_start_matches("stack:").to_owned();
        let mut attributes = BTreeMap::new();
        for attribute in tag.attributes() {
            let attribute = attribute.map_err(|error| error.to_string())?;
            let value = decode(&attribute.value.replace(['\t', '\n'], " "))?;
            if attributes.insert(local(attribute.key.as_ref()), value).is_some() {
                return Err("duplicate attribute".into());
            }
        }
        Ok(Self {
            name: local(tag.name().as_ref()),
            attributes,
            children: Vec::new(),
            inner: range.end..range.end,
            range,
        })
    }

    /// Returns the value of the XML attribute `name`. Like Stacki, treats an empty value as a missing attribute.
    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes
            .get(name)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    /// Returns the decoded text, or `None` if the element contains other elements.
    pub(super) fn text(&self) -> Option<String> {
        let parts = self.children.iter().map(|child| match child {
            Content::Text(_, text) => Some(text.as_str()),
            Content::Comment(_) => Some(""),
            Content::Element(_) | Content::Instruction(_) => None,
        });
        parts.collect()
    }

    fn push_child(&mut self, content: Content) {
        match (self.children.last_mut(), content) {
            (Some(Content::Text(range, text)), Content::Text(next, more)) if range.end == next.start => {
                range.end = next.end;
                text.push_str(&more);
            }
            (_, content) => self.children.push(content),
        }
    }
}

/// Parses an XML file. Returns an unnamed, synthetic element whose children are the top-level nodes of the file.
pub(super) fn parse(file: &SourceFile) -> Result<Element, ConvertError> {
    let error = |position: usize, reason: String| {
        let line = file.text.bytes().take(position).filter(|byte| *byte == b'\n').count() + 1;
        file.error(line, format!("invalid XML: {reason}"), INVALID_XML_HINT)
    };
    if let Some(position) = file.text.find(AMPERSAND_MARKER) {
        return Err(error(position, "unexpected NUL byte".into()));
    }
    let position = |offset: u64| usize::try_from(offset).unwrap_or(usize::MAX);
    let mut reader = Reader::from_str(&file.text);
    let (mut current, mut parents) = (Element::default(), Vec::new());
    loop {
        let start = position(reader.buffer_position());
        let event = reader
            .read_event()
            .map_err(|reason| error(position(reader.error_position()), reason.to_string()))?;
        let range = start..position(reader.buffer_position());
        let invalid = |reason: String| error(start, reason);
        let content = match event {
            Event::Start(_) if parents.len() == MAX_DEPTH => {
                return Err(invalid(format!("expected at most {MAX_DEPTH} nested elements")));
            }
            Event::Start(tag) => {
                parents.push(std::mem::replace(
                    &mut current,
                    Element::from_start_tag(&tag, range).map_err(invalid)?,
                ));
                continue;
            }
            Event::End(_) => {
                (current.inner.end, current.range.end) = (range.start, range.end);
                Content::Element(std::mem::replace(&mut current, parents.pop().unwrap_or_default()))
            }
            Event::Empty(tag) => Content::Element(Element::from_start_tag(&tag, range).map_err(invalid)?),
            Event::Text(_) | Event::GeneralRef(_) => {
                Content::Text(range.clone(), decode(&file.text[range]).map_err(invalid)?)
            }
            Event::CData(text) => Content::Text(
                start + "<![CDATA[".len()..range.end - "]]>".len(),
                text.replace('&', AMPERSAND_MARKER),
            ),
            Event::Comment(_) => Content::Comment(range),
            Event::PI(_) | Event::DocType(_) => Content::Instruction(range),
            Event::Decl(_) => continue,
            Event::Eof if parents.is_empty() => return Ok(current),
            Event::Eof => {
                return Err(error(
                    current.range.start,
                    format!("missing end tag of `{}`", current.name),
                ));
            }
        };
        current.push_child(content);
    }
}
