//! Decodes the text files that people write.

use std::io;
use std::path::Path;

/// Decodes UTF-8, or the encoding that a byte-order mark names. The text lacks that mark.
///
/// # Errors
/// A byte is invalid. The message names its line.
#[doc(hidden)]
#[cfg_attr(
    not(feature = "controller"),
    expect(unreachable_pub, reason = "only importers export it")
)]
pub fn decode_text(bytes: &[u8]) -> io::Result<String> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if !has_errors {
        return Ok(text.into_owned());
    }

    let line = text
        .lines()
        .take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER))
        .count()
        + 1;
    let message = format!("line {line} is not valid UTF-8; save the file as UTF-8");
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}

pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    decode_text(&std::fs::read(path)?)
}

#[cfg(test)]
mod tests {
    use super::decode_text;

    #[test]
    fn marks_select_the_encoding_and_errors_name_the_line() {
        for bytes in [
            &b"B\xc3\xbc"[..],
            b"\xef\xbb\xbfB\xc3\xbc",
            b"\xff\xfeB\0\xfc\0",
            b"\xfe\xff\0B\0\xfc",
        ] {
            assert_eq!(decode_text(bytes).unwrap(), "Bü");
        }
        let error = decode_text(b"a\nB\xfcro\n").unwrap_err();
        assert_eq!(error.to_string(), "line 2 is not valid UTF-8; save the file as UTF-8");
    }
}
