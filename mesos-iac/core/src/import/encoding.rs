//! Decodes text files as editors and spreadsheets save them.

/// The characters 0x80 to 0x9F of Windows-1252. The others are those of Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Reads bytes that are not UTF-8 as Windows-1252, and then also
/// returns the first line that has such a byte and is no comment.
#[must_use]
#[doc(hidden)]
pub fn decode_text(bytes: &[u8]) -> (String, Option<usize>) {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.as_chunks().0.iter().copied().map(unit).collect();
        (String::from_utf16_lossy(&units), None)
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => return utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => return utf16(rest, u16::from_be_bytes),
        _ => {}
    }
    let decode = |byte: &u8| {
        WINDOWS_1252
            .chars()
            .nth(usize::from(byte & 0x7f))
            .unwrap_or(char::from(*byte))
    };
    let (mut text, mut guessed) = (String::with_capacity(bytes.len()), None);
    for (number, line) in (1..).zip(bytes.split_inclusive(|byte| *byte == b'\n')) {
        for chunk in line.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(chunk.invalid().iter().map(decode));
            if !chunk.invalid().is_empty() && !line.trim_ascii_start().starts_with(b"#") {
                guessed.get_or_insert(number);
            }
        }
    }
    (text, guessed)
}

#[cfg(test)]
mod tests {
    use super::decode_text;

    #[test]
    fn encodings_of_spreadsheets_are_read() {
        assert_eq!(decode_text(b"a\nB\xfcro \x80\x9f"), ("a\nBüro €Ÿ".to_owned(), Some(2)));
        assert_eq!(decode_text(b"# B\xfcro\n\xc3\xbc"), ("# Büro\nü".to_owned(), None));
        assert_eq!(decode_text(b"\xff\xfeB\0\xfc\0").0, "Bü");
        assert_eq!(decode_text(b"\xfe\xff\0B\0\xfc").0, "Bü");
    }
}
