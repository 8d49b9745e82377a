//! A subset of the D-Bus message format. Encodes calls whose arguments are strings or unit properties, and decodes
//! responses that hold a single value.

use std::collections::BTreeMap;

/// A decoded D-Bus value, such as the value of a property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Value {
    Text(String),
    Flag(bool),
    Number(u32),
    LongNumber(u64),
    /// A list of strings. A list of pairs is flattened.
    Texts(Vec<String>),
    /// Properties by name.
    Properties(BTreeMap<String, Self>),
    /// A value of another type.
    Other,
}

/// The response to a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answer {
    /// Serial number of the call that this message answers.
    pub to: u32,
    /// The returned value, or the name and message of a D-Bus error.
    pub outcome: Result<Value, (String, String)>,
}

/// A received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Message {
    Answer(Answer),
    /// A message that is not a response, such as a signal.
    Other,
}

/// A method call.
#[derive(Debug, Clone, Copy)]
pub(super) struct MethodCall<'a> {
    pub destination: &'a str,
    pub path: &'a str,
    pub interface: &'a str,
    pub member: &'a str,
    pub arguments: &'a [Argument<'a>],
}

/// An argument of a call.
#[derive(Debug, Clone, Copy)]
pub(super) enum Argument<'a> {
    Text(&'a str),
    /// Properties of a systemd unit, as pairs of name and value.
    Properties(&'a [(&'a str, Property<'a>)]),
    /// An empty list of auxiliary units, for the last argument of systemd's `StartTransientUnit`.
    NoUnits,
}

/// A value to assign to a property of a systemd unit.
#[derive(Debug, Clone, Copy)]
pub(super) enum Property<'a> {
    Text(&'a str),
    Numbers(&'a [u32]),
    Microseconds(u64),
}

impl Argument<'_> {
    const fn signature(&self) -> &'static str {
        match self {
            Self::Text(_) => "s",
            Self::Properties(_) => "a(sv)",
            Self::NoUnits => "a(sa(sv))",
        }
    }
}

const METHOD_CALL: u8 = 1;
const METHOD_RETURN: u8 = 2;
const ERROR_REPLY: u8 = 3;

const PATH_FIELD: u8 = 1;
const INTERFACE_FIELD: u8 = 2;
const MEMBER_FIELD: u8 = 3;
const ERROR_NAME_FIELD: u8 = 4;
const REPLY_SERIAL_FIELD: u8 = 5;
const DESTINATION_FIELD: u8 = 6;
const SIGNATURE_FIELD: u8 = 8;

/// Size in bytes of a message's fixed header. This header specifies how many bytes follow it.
pub(super) const FIXED_HEADER_BYTES: usize = 16;

impl MethodCall<'_> {
    /// Encodes the call as a D-Bus message in little-endian byte order.
    pub(super) fn encode(&self, serial: u32) -> Vec<u8> {
        let mut body = Writer(Vec::new());
        for argument in self.arguments {
            body.write_argument(argument);
        }
        let mut fields = Writer(Vec::new());
        let signature: String = self.arguments.iter().map(Argument::signature).collect();
        fields.write_header_field(PATH_FIELD, "o", self.path);
        fields.write_header_field(INTERFACE_FIELD, "s", self.interface);
        fields.write_header_field(MEMBER_FIELD, "s", self.member);
        fields.write_header_field(DESTINATION_FIELD, "s", self.destination);
        if !signature.is_empty() {
            fields.write_header_field(SIGNATURE_FIELD, "g", &signature);
        }
        let mut message = Writer(vec![b'l', METHOD_CALL, 0, 1]);
        message.write_number(body.0.len());
        message.0.extend(serial.to_le_bytes());
        message.write_number(fields.0.len());
        message.0.extend(fields.0);
        message.pad(8);
        message.0.extend(body.0);
        message.0
    }
}

struct Writer(Vec<u8>);

impl Writer {
    fn pad(&mut self, to: usize) {
        self.0.resize(self.0.len().next_multiple_of(to), 0);
    }

    fn write_number(&mut self, number: usize) {
        self.pad(4);
        // The conversion never overflows, because messages are only a few hundred bytes long.
        self.0.extend(u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes());
    }

    fn write_argument(&mut self, argument: &Argument<'_>) {
        match argument {
            Argument::Text(text) => self.write_text(text),
            Argument::NoUnits => self.write_array(8, |_| {}),
            Argument::Properties(properties) => self.write_array(8, |array| {
                for (name, value) in *properties {
                    array.pad(8);
                    array.write_text(name);
                    array.write_variant(value);
                }
            }),
        }
    }

    fn write_variant(&mut self, value: &Property<'_>) {
        match value {
            Property::Text(text) => {
                self.write_signature("s");
                self.write_text(text);
            }
            Property::Numbers(numbers) => {
                self.write_signature("au");
                self.write_array(4, |array| {
                    for number in *numbers {
                        array.0.extend(number.to_le_bytes());
                    }
                });
            }
            Property::Microseconds(number) => {
                self.write_signature("t");
                self.pad(8);
                self.0.extend(number.to_le_bytes());
            }
        }
    }

    /// Writes an array whose elements are aligned to `alignment`. The array's length field excludes the padding before
    /// the first element.
    fn write_array(&mut self, alignment: usize, elements: impl FnOnce(&mut Self)) {
        self.pad(4);
        let length_position = self.0.len();
        self.write_number(0);
        self.pad(alignment);
        let first = self.0.len();
        elements(self);
        let length = u32::try_from(self.0.len() - first).unwrap_or(u32::MAX);
        if let Some(place) = self.0.get_mut(length_position..length_position + 4) {
            place.copy_from_slice(&length.to_le_bytes());
        }
    }

    fn write_text(&mut self, text: &str) {
        self.write_number(text.len());
        self.0.extend(text.as_bytes());
        self.0.push(0);
    }

    fn write_signature(&mut self, signature: &str) {
        self.0.push(u8::try_from(signature.len()).unwrap_or(u8::MAX));
        self.0.extend(signature.as_bytes());
        self.0.push(0);
    }

    fn write_header_field(&mut self, code: u8, signature: &str, value: &str) {
        // D-Bus aligns each header field to eight bytes, counted from the start of the message. `pad` counts from the
        // start of this buffer instead. The result is the same, because the buffer is later placed at byte 16 of the
        // message.
        self.pad(8);
        self.0.push(code);
        self.write_signature(signature);
        if signature == "g" {
            self.write_signature(value);
        } else {
            self.write_text(value);
        }
    }
}

/// Returns the number of bytes that follow the fixed header (`preamble`), or `None` if that header is invalid.
pub(super) fn length_after_fixed_header(preamble: &[u8]) -> Option<usize> {
    let mut reader = Reader::new(preamble)?;
    reader.position = 4;
    let body = reader.read_number()?;
    reader.position = 12;
    let fields = reader.read_number()?;
    usize::try_from(fields)
        .ok()?
        .checked_next_multiple_of(8)?
        .checked_add(usize::try_from(body).ok()?)
}

/// Decodes a message, or returns `None` if it is invalid.
pub(super) fn decode(message: &[u8]) -> Option<Message> {
    let kind = *message.get(1)?;
    if kind != METHOD_RETURN && kind != ERROR_REPLY {
        return Some(Message::Other);
    }
    let mut reader = Reader::new(message)?;
    reader.position = 12;
    let fields_end = FIXED_HEADER_BYTES.checked_add(usize::try_from(reader.read_number()?).ok()?)?;
    let (mut to, mut error, mut signature) = (None, String::new(), String::new());
    while reader.position < fields_end {
        reader.skip_padding(8);
        let code = reader.read_byte()?;
        match (code, reader.read_signature()?.as_str()) {
            (REPLY_SERIAL_FIELD, "u") => to = Some(reader.read_number()?),
            (ERROR_NAME_FIELD, "s") => error = reader.read_text()?,
            (SIGNATURE_FIELD, "g") => signature = reader.read_signature()?,
            (_, "s" | "o") => drop(reader.read_text()?),
            (_, "g") => drop(reader.read_signature()?),
            (_, "u") => drop(reader.read_number()?),
            _ => return None,
        }
    }
    reader.position = fields_end;
    reader.skip_padding(8);
    let outcome = if kind == ERROR_REPLY {
        let text = if signature.starts_with('s') {
            reader.read_text()?
        } else {
            String::new()
        };
        Err((error, text))
    } else {
        Ok(reader.read_value(&signature)?)
    };
    Some(Message::Answer(Answer { to: to?, outcome }))
}

/// Returns the alignment of a type, which for a number is also its size.
const fn alignment_of(code: u8) -> usize {
    match code {
        b'n' | b'q' => 2,
        b'a' | b'b' | b'h' | b'i' | b'o' | b's' | b'u' => 4,
        b'(' | b'{' | b'd' | b't' | b'x' => 8,
        _ => 1,
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
    is_little: bool,
}

impl<'a> Reader<'a> {
    fn new(bytes: &'a [u8]) -> Option<Self> {
        let is_little = match bytes.first()? {
            b'l' => true,
            b'B' => false,
            _ => return None,
        };
        Some(Self {
            bytes,
            position: 0,
            is_little,
        })
    }

    const fn skip_padding(&mut self, to: usize) {
        self.position = self.position.next_multiple_of(to);
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let end = self.position.checked_add(length)?;
        let bytes = self.bytes.get(self.position..end)?;
        self.position = end;
        Some(bytes)
    }

    fn read_byte(&mut self) -> Option<u8> {
        self.take(1)?.first().copied()
    }

    fn read_number(&mut self) -> Option<u32> {
        self.skip_padding(4);
        let bytes = self.take(4)?.try_into().ok()?;
        Some(if self.is_little {
            u32::from_le_bytes(bytes)
        } else {
            u32::from_be_bytes(bytes)
        })
    }

    fn read_long_number(&mut self) -> Option<u64> {
        self.skip_padding(8);
        let bytes = self.take(8)?.try_into().ok()?;
        Some(if self.is_little {
            u64::from_le_bytes(bytes)
        } else {
            u64::from_be_bytes(bytes)
        })
    }

    fn read_text(&mut self) -> Option<String> {
        let length = usize::try_from(self.read_number()?).ok()?;
        self.read_nul_terminated_text(length)
    }

    fn read_signature(&mut self) -> Option<String> {
        let length = usize::from(self.read_byte()?);
        self.read_nul_terminated_text(length)
    }

    fn read_nul_terminated_text(&mut self, length: usize) -> Option<String> {
        let text = std::str::from_utf8(self.take(length)?).ok()?.to_owned();
        (self.read_byte()? == 0).then_some(text)
    }

    /// Reads an array of strings or string pairs. `alignment` is 4 for strings and 8 for pairs.
    fn read_texts(&mut self, alignment: usize) -> Option<Vec<String>> {
        let length = usize::try_from(self.read_number()?).ok()?;
        self.skip_padding(alignment);
        let end = self.position.checked_add(length)?;
        let mut texts = Vec::new();
        while self.position < end {
            self.skip_padding(alignment);
            texts.push(self.read_text()?);
            if alignment == 8 {
                texts.push(self.read_text()?);
            }
        }
        (self.position == end).then_some(texts)
    }

    /// Reads the response to `GetAll`. Leaves out the properties of other types than those of [`Value`].
    fn read_properties(&mut self) -> Option<BTreeMap<String, Value>> {
        let length = usize::try_from(self.read_number()?).ok()?;
        self.skip_padding(8);
        let end = self.position.checked_add(length)?;
        let mut properties = BTreeMap::new();
        while self.position < end {
            self.skip_padding(8);
            let (name, signature) = (self.read_text()?, self.read_signature()?);
            if ["s", "o", "b", "i", "u", "t", "as", "a(ss)", "(ss)"].contains(&signature.as_str()) {
                properties.insert(name, self.read_value(&signature)?);
            } else if self.skip_values(signature.as_bytes()).is_none() {
                // The caller asks for each property if a value cannot be skipped.
                return Some(BTreeMap::new());
            }
        }
        Some(properties)
    }

    /// Skips the values of a signature. Returns `None` for a variant outside of an array.
    fn skip_values(&mut self, signature: &[u8]) -> Option<()> {
        let mut codes = signature.iter().copied().peekable();
        while let Some(code) = codes.next() {
            self.skip_padding(alignment_of(code));
            match code {
                b'(' | b')' => {}
                b's' | b'o' => drop(self.read_text()?),
                b'g' => drop(self.read_signature()?),
                b'v' => return None,
                b'a' => {
                    let length = usize::try_from(self.read_number()?).ok()?;
                    self.skip_padding(alignment_of(*codes.peek()?));
                    self.take(length)?;
                    // Skip the type of the elements.
                    let mut depth = 0_i32;
                    codes.find(|code| {
                        depth += i32::from(b"({".contains(code)) - i32::from(b")}".contains(code));
                        depth == 0 && *code != b'a'
                    })?;
                }
                code => self.position += alignment_of(code),
            }
        }
        Some(())
    }

    fn read_value(&mut self, signature: &str) -> Option<Value> {
        match signature {
            "s" | "o" => self.read_text().map(Value::Text),
            "b" => self.read_number().map(|number| Value::Flag(number != 0)),
            "i" | "u" => self.read_number().map(Value::Number),
            "t" => self.read_long_number().map(Value::LongNumber),
            "as" => self.read_texts(4).map(Value::Texts),
            "a{sv}" => self.read_properties().map(Value::Properties),
            "a(ss)" => self.read_texts(8).map(Value::Texts),
            "(ss)" => {
                self.skip_padding(8);
                Some(Value::Texts(vec![self.read_text()?, self.read_text()?]))
            }
            "v" => {
                // Do not decode a variant inside a variant, so that the recursion stays bounded.
                let inner = self.read_signature()?;
                if inner == "v" {
                    Some(Value::Other)
                } else {
                    self.read_value(&inner)
                }
            }
            _ => Some(Value::Other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode_answer(kind: u8, to: u32, signature: &str, error: Option<&str>, body: &[u8]) -> Vec<u8> {
        let mut fields = Writer(Vec::new());
        fields.0.push(REPLY_SERIAL_FIELD);
        fields.write_signature("u");
        fields.write_number(to as usize);
        fields.write_header_field(SIGNATURE_FIELD, "g", signature);
        if let Some(error) = error {
            fields.write_header_field(ERROR_NAME_FIELD, "s", error);
        }
        let mut message = Writer(vec![b'l', kind, 0, 1]);
        message.write_number(body.len());
        message.write_number(7);
        message.write_number(fields.0.len());
        message.0.extend(fields.0);
        message.pad(8);
        message.0.extend(body);
        message.0
    }

    fn decode_outcome(message: &[u8]) -> Result<Value, (String, String)> {
        match decode(message).unwrap() {
            Message::Answer(answer) => answer.outcome,
            Message::Other => panic!("expected an answer"),
        }
    }

    #[test]
    fn encodes_calls() {
        let call = MethodCall {
            destination: "a.b",
            path: "/",
            interface: "c.d",
            member: "Get",
            arguments: &[Argument::Text("x")],
        };
        let bytes = call.encode(3);
        assert_eq!(&bytes[..12], b"l\x01\x00\x01\x06\x00\x00\x00\x03\x00\x00\x00");
        assert_eq!(&bytes[16..26], b"\x01\x01o\x00\x01\x00\x00\x00/\x00");
        assert_eq!(
            bytes.len(),
            FIXED_HEADER_BYTES + length_after_fixed_header(&bytes[..FIXED_HEADER_BYTES]).unwrap()
        );
        assert!(bytes.ends_with(b"\x01\x00\x00\x00x\x00"));
        assert_eq!(decode(&bytes), Some(Message::Other));
    }

    #[test]
    fn encodes_unit_properties() {
        let properties = [
            ("P", Property::Numbers(&[7, 8])),
            ("T", Property::Microseconds(9)),
            ("D", Property::Text("d")),
        ];
        let mut body = Writer(Vec::new());
        body.write_argument(&Argument::Properties(&properties));
        body.write_argument(&Argument::NoUnits);
        // The array starts with its length, padded to eight bytes.
        let mut expected = b"\x42\0\0\0\0\0\0\0".to_vec();
        expected.extend(b"\x01\0\0\0P\0\x02au\0\0\0\x08\0\0\0\x07\0\0\0\x08\0\0\0");
        expected.extend(b"\x01\0\0\0T\0\x01t\0\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0");
        expected.extend(b"\x01\0\0\0D\0\x01s\0\0\0\0\x01\0\0\0d\0");
        // `NoUnits` is encoded as two bytes of padding and an array length of zero.
        expected.extend(b"\0\0\0\0\0\0");
        assert_eq!(body.0, expected);
    }

    #[test]
    fn decodes_answers() {
        let text = encode_answer(METHOD_RETURN, 5, "v", None, b"\x01s\x00\x00\x06\x00\x00\x00active\x00");
        let expected = Answer {
            to: 5,
            outcome: Ok(Value::Text("active".into())),
        };
        assert_eq!(decode(&text), Some(Message::Answer(expected)));
        assert_eq!(
            text.len(),
            FIXED_HEADER_BYTES + length_after_fixed_header(&text).unwrap()
        );
        assert_eq!(
            decode_outcome(&encode_answer(
                METHOD_RETURN,
                5,
                "v",
                None,
                b"\x01b\x00\x00\x01\x00\x00\x00"
            )),
            Ok(Value::Flag(true))
        );
        assert_eq!(
            decode_outcome(&encode_answer(
                ERROR_REPLY,
                5,
                "s",
                Some("a.No"),
                b"\x02\x00\x00\x00no\x00"
            )),
            Err(("a.No".into(), "no".into()))
        );
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "at", None, b"\x00\x00\x00\x00")),
            Ok(Value::Other)
        );
        let long = b"\x01t\0\0\0\0\0\0\x07\0\0\0\x01\0\0\0";
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "v", None, long)),
            Ok(Value::LongNumber(0x1_0000_0007))
        );
    }

    #[test]
    fn decodes_lists_of_texts() {
        let texts = |texts: &[&str]| Ok(Value::Texts(texts.iter().map(|text| (*text).to_owned()).collect()));
        let list = b"\x0e\0\0\0\x01\0\0\0a\0\0\0\x01\0\0\0b\0";
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "as", None, list)),
            texts(&["a", "b"])
        );
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "as", None, b"\0\0\0\0")),
            texts(&[])
        );
        let pairs = b"\x0e\0\0\0\0\0\0\0\x01\0\0\0a\0\0\0\x01\0\0\0b\0";
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "a(ss)", None, pairs)),
            texts(&["a", "b"])
        );
        let pair = b"\x01\0\0\0a\0\0\0\x01\0\0\0b\0";
        assert_eq!(
            decode_outcome(&encode_answer(METHOD_RETURN, 5, "(ss)", None, pair)),
            texts(&["a", "b"])
        );
    }

    #[test]
    fn rejects_truncated_and_damaged_messages() {
        let whole = encode_answer(METHOD_RETURN, 5, "v", None, b"\x01s\x00\x00\x06\x00\x00\x00active\x00");
        for length in 0..whole.len() {
            assert_eq!(decode(&whole[..length]), None, "{length}");
        }
        for index in 2..whole.len() {
            let mut damaged = whole.clone();
            damaged[index] ^= 0xff;
            // The result doesn't matter. Decoding must not panic or read out of bounds.
            let _read = (decode(&damaged), length_after_fixed_header(&damaged));
        }
    }

    #[test]
    fn properties_of_other_types_are_skipped() {
        let mut body = Writer(Vec::new());
        body.write_argument(&Argument::Properties(&[
            ("Time", Property::Microseconds(5)),
            ("Processes", Property::Numbers(&[1, 2, 3])),
            ("Id", Property::Text("cron.service")),
        ]));
        let read = |bytes| {
            Reader {
                bytes,
                position: 0,
                is_little: true,
            }
            .read_properties()
        };
        let expected = BTreeMap::from([
            ("Id".to_owned(), Value::Text("cron.service".to_owned())),
            ("Time".to_owned(), Value::LongNumber(5)),
        ]);
        assert_eq!(read(&body.0), Some(expected.clone()));
        for length in 0..body.0.len() {
            assert_ne!(read(&body.0[..length]), Some(expected.clone()));
        }
    }
}
