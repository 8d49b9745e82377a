use crate::model::{Change, Diff, Shown, diff_lines};
use crate::words::visible;
use similar::group_diff_ops;
use similar::udiff::UnifiedHunkHeader;

/// Number of unchanged lines that a diff shows before and after a change.
const CONTEXT_LINES: usize = 3;

/// A change formatted for output: one line per property, or a unified diff for a property with multi-line text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangeText {
    /// Lines without line endings.
    pub lines: Vec<String>,
}

/// Formats a difference, as `mode: 0644 → 0600` for a value and as a unified diff for text. Terminal escape sequences
/// in the input are shown as plain text.
#[must_use]
pub fn change_text(diff: &Diff) -> ChangeText {
    let mut lines = Vec::new();
    for change in &diff.changes {
        append_change_lines(change, &mut lines);
    }
    ChangeText { lines }
}

fn append_change_lines(change: &Change, lines: &mut Vec<String>) {
    let property = visible(&change.property);
    match (&change.from, &change.to) {
        (Shown::Text(from), Shown::Text(to)) => append_unified_diff(&property, from, to, lines),
        (Shown::Absent, Shown::Text(to)) => append_unified_diff(&property, "", to, lines),
        (Shown::Text(from), Shown::Absent) => append_unified_diff(&property, from, "", lines),
        // Single-line text may be stored as `Shown::Value`, so also show a text diff if one side is `Text` and the
        // other is `Value`.
        (Shown::Text(from), Shown::Value(to)) | (Shown::Value(from), Shown::Text(to)) => {
            append_unified_diff(&property, from, to, lines);
        }
        (Shown::Secret, Shown::Secret) => lines.push(format!("{property}: (secret, changed)")),
        (from, to) => lines.push(format!(
            "{property}: {} → {}",
            visible(&from.to_string()),
            visible(&to.to_string())
        )),
    }
}

fn append_unified_diff(property: &str, from: &str, to: &str, lines: &mut Vec<String>) {
    lines.push(format!("{property}:"));
    if from.is_empty() && to.is_empty() {
        lines.push("  (empty)".to_owned());
        return;
    }
    // Split only at `\n`, so that an added or removed `\r` appears in the diff.
    let [from, to] = [from, to].map(|text| text.split_inclusive('\n').map(str::as_bytes).collect::<Vec<_>>());
    for hunk in group_diff_ops(diff_lines(&from, &to), CONTEXT_LINES) {
        lines.push(format!("  {}", UnifiedHunkHeader::new(&hunk)));
        for change in hunk.iter().flat_map(|operation| operation.iter_changes(&from, &to)) {
            let line = String::from_utf8_lossy(change.value());
            lines.push(format!("  {}{}", change.tag(), visible(line.trim_end_matches('\n'))));
            if !line.ends_with('\n') {
                lines.push("  \\ No newline at end of file".to_owned());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_text_by_lines() {
        let mut diff = Diff::new();
        diff.push("content", Shown::Text("a\nb\n".into()), Shown::Text("a\nc\n".into()));
        diff.push("mode", "0644", "0600");
        let text = change_text(&diff).lines.join("\n");
        assert_eq!(text, "content:\n  @@ -1,2 +1,2 @@\n   a\n  -b\n  +c\nmode: 0644 → 0600");
    }

    #[test]
    fn single_line_value_is_diffed_as_text() {
        let mut diff = Diff::new();
        diff.push("content", "a", "a\nb\n");
        let text = change_text(&diff).lines.join("\n");
        assert!(
            text.starts_with("content:\n  @@ ") && text.ends_with("\n  +b"),
            "{text}"
        );
    }

    #[test]
    fn makes_terminal_escapes_visible() {
        let mut diff = Diff::new();
        diff.push(
            "content",
            Shown::Text("\u{1b}[2J\n".into()),
            Shown::Text("\u{202e}x\n".into()),
        );
        let text = change_text(&diff).lines.join("\n");
        assert!(!text.contains('\u{1b}') && !text.contains('\u{202e}'), "{text}");
    }
}
