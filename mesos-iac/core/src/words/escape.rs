/// Returns whether a character is a control character, a line separator or a text-direction mark.
pub(crate) fn is_unsafe_to_display(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            // These characters change the text direction or start a new line.
            '\u{061C}' | '\u{200E}' | '\u{200F}' | '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}' | '\u{2028}' | '\u{2029}'
        )
}

/// Returns the text as one line that is safe to show: all control characters except tabs are escaped.
///
/// Call this function before displaying any text that comes from hosts, inputs or third-party roles.
pub fn visible(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for c in text.chars() {
        if c != '\t' && is_unsafe_to_display(c) {
            line.extend(c.escape_unicode());
        } else {
            line.push(c);
        }
    }
    line
}

/// Escapes control characters like [`visible`], but keeps newlines.
#[cfg(feature = "controller")]
pub(crate) fn escape_each_line(text: &str) -> String {
    let lines: Vec<String> = text.split('\n').map(visible).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_control_characters() {
        for (text, shown) in [
            ("plain, \tä, →, 日本", "plain, \tä, →, 日本"),
            ("\u{1b}[2J", "\\u{1b}[2J"),
            ("a\rb\r\n", "a\\u{d}b\\u{d}\\u{a}"),
            ("\u{9b}31m\u{7f}", "\\u{9b}31m\\u{7f}"),
            (
                "\u{202e}a\u{2066}b\u{200f}\u{2028}",
                "\\u{202e}a\\u{2066}b\\u{200f}\\u{2028}",
            ),
        ] {
            assert_eq!(visible(text), shown);
        }
        #[cfg(feature = "controller")]
        assert_eq!(escape_each_line("a\r\n\u{1b}b\n"), "a\\u{d}\n\\u{1b}b\n");
    }
}
