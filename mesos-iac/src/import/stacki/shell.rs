//! Determines which lines of a shell script run unconditionally, and recognizes commands that enable or disable
//! services.

/// Parser state after reading some lines of a shell script. Determines whether the next line runs unconditionally.
#[derive(Debug, Default)]
pub(super) struct ScriptState {
    /// Number of open branches, loops and brackets.
    depth: usize,
    /// `true` if the last command continues on the next line.
    is_continued: bool,
    /// `true` if the control flow can no longer be tracked, for example after a here-document, `case` or `exit`.
    pub(super) is_unknown: bool,
}

impl ScriptState {
    /// Returns whether the next line starts a command that runs exactly once.
    pub(super) const fn next_line_runs_once(&self) -> bool {
        self.depth == 0 && !self.is_continued && !self.is_unknown
    }

    pub(super) fn update_from_line(&mut self, line: &str) {
        let Some(code) = strip_quotes_and_comments(line).filter(|code| !code.contains("<<")) else {
            self.is_unknown = true;
            return;
        };
        if code.trim().is_empty() {
            return;
        }
        self.is_continued = ["\\", "&&", "|"].iter().any(|end| code.trim_end().ends_with(end));
        self.depth += code.matches(['(', '{']).count();
        for command in code.split([';', '&', '|', '(', ')', '{', '}']) {
            match command
                .split_whitespace()
                .find(|word| !matches!(*word, "then" | "else" | "do" | "!" | "time"))
            {
                Some("if" | "for" | "while" | "until" | "select") => self.depth += 1,
                Some("fi" | "done") => self.depth = self.depth.saturating_sub(1),
                Some("case" | "exit" | "exec" | "umask") => self.is_unknown = true,
                _ => {}
            }
        }
        self.depth = self.depth.saturating_sub(code.matches([')', '}']).count());
    }
}

/// Removes quoted text and comments. Returns `None` if a quote does not end on this line.
fn strip_quotes_and_comments(line: &str) -> Option<String> {
    let (mut code, mut quote) = (String::from(" "), None);
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (Some(open), _) if open == character => quote = None,
            (Some('\''), _) => {}
            (_, '\\') => code.push(characters.next().map_or('\\', |_| '_')),
            (Some(_), _) => {}
            (None, '\'' | '"' | '`') => {
                quote = Some(character);
                code.push('_');
            }
            (None, '#') if code.ends_with([' ', '\t', ';']) => break,
            (None, _) => code.push(character),
        }
    }
    quote.is_none().then_some(code)
}

/// Parses a `chkconfig` or `systemctl` command that enables or disables services. Returns the service names and a
/// boolean: `true` for enabling, `false` for disabling.
pub(super) fn parse_enable_or_disable_command(line: &str) -> Option<(Vec<&str>, bool)> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let (program, arguments) = words.split_first()?;
    let program = program
        .trim_start_matches("/usr")
        .trim_start_matches("/sbin/")
        .trim_start_matches("/bin/");
    let (names, is_enabled) = match (program, arguments) {
        ("chkconfig", [_, state @ ("on" | "off")]) => (&arguments[..1], *state == "on"),
        ("systemctl", [verb @ ("enable" | "disable"), _, ..]) => (&arguments[1..], *verb == "enable"),
        _ => return None,
    };
    let is_plain =
        |name: &&str| !name.starts_with('-') && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c));
    let services = names.iter().map(|name| name.trim_end_matches(".service")).collect();
    names.iter().all(is_plain).then_some((services, is_enabled))
}

/// Returns whether the shell code in `line` might enable or disable `service`.
pub(super) fn may_enable_or_disable(line: &str, service: &str) -> bool {
    let words = || line.split([' ', '\t', '/', ';', '&', '<', '>']);
    words().any(|word| matches!(word, "chkconfig" | "enable" | "disable" | "mask"))
        && words().any(|word| word.trim_end_matches(".service") == service)
}
