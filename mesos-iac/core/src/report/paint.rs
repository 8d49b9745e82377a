/// A text style that adds terminal colors if they are enabled. Colors are for emphasis only: plain text carries the
/// same information.
#[derive(Debug, Clone, Copy)]
pub struct Paint {
    on: bool,
}

impl Paint {
    /// Creates a `Paint` that adds no colors.
    #[must_use]
    pub const fn plain() -> Self {
        Self { on: false }
    }

    /// Creates a `Paint` that adds colors if `on` is true.
    #[must_use]
    pub const fn new(on: bool) -> Self {
        Self { on }
    }

    fn apply_ansi_style(self, code: &str, text: &str) -> String {
        if self.on {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    /// Colors text red, for failures and removals.
    #[must_use]
    pub fn red(self, text: &str) -> String {
        self.apply_ansi_style("31", text)
    }

    /// Colors text green, for additions and successes.
    #[must_use]
    pub fn green(self, text: &str) -> String {
        self.apply_ansi_style("32", text)
    }

    /// Colors text yellow, for changes.
    #[must_use]
    pub fn yellow(self, text: &str) -> String {
        self.apply_ansi_style("33", text)
    }

    /// Colors text cyan, for hints and locations.
    #[must_use]
    pub fn cyan(self, text: &str) -> String {
        self.apply_ansi_style("36", text)
    }

    /// Dims text, for secondary information.
    #[must_use]
    pub fn dim(self, text: &str) -> String {
        self.apply_ansi_style("2", text)
    }

    /// Makes text bold, for headings.
    #[must_use]
    pub fn bold(self, text: &str) -> String {
        self.apply_ansi_style("1", text)
    }

    /// Colors a line of a diff according to its marker (`+`, `-` or `@`).
    #[must_use]
    pub fn diff_line(self, line: &str) -> String {
        // The marker is in the third column, after two spaces. The rest of the line is file content.
        match line.strip_prefix("  ").unwrap_or_default().chars().next() {
            Some('+') => self.green(line),
            Some('-') => self.red(line),
            Some('@') => self.cyan(line),
            _ => line.to_owned(),
        }
    }
}
