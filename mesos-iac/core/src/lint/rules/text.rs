use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Level, Lint};

/// Lint for a configuration file with Windows line endings.
pub static CRLF_LINES: Lint = Lint {
    name: "crlf-lines",
    level: Level::Warning,
    summary: "a configuration file has Windows line endings",
    page: include_str!("../pages/crlf-lines.md"),
};

/// Lint for a configuration file with curly quotes or long dashes.
pub static TYPOGRAPHIC_DAMAGE: Lint = Lint {
    name: "typographic-damage",
    level: Level::Warning,
    summary: "a configuration file has curly quotes or long dashes",
    page: include_str!("../pages/typographic-damage.md"),
};

/// Lint for a file that contains a byte-order mark.
pub static BYTE_ORDER_MARK: Lint = Lint {
    name: "byte-order-mark",
    level: Level::Warning,
    summary: "a file contains an invisible byte-order mark, which most programs can't read",
    page: include_str!("../pages/byte-order-mark.md"),
};

/// A line that ends with a backslash is followed by a blank line.
pub static BROKEN_CONTINUATION: Lint = Lint {
    name: "broken-continuation",
    level: Level::Warning,
    summary: "a blank line follows a backslash that continues a line",
    page: include_str!("../pages/broken-continuation.md"),
};

/// A file starts with the `#jinja2:` line of its template.
pub static JINJA_HEADER: Lint = Lint {
    name: "jinja-header",
    level: Level::Warning,
    summary: "a file starts with the `#jinja2:` line of an Ansible template",
    page: include_str!("../pages/jinja-header.md"),
};

lint_rule!(check_template_traces => [&BROKEN_CONTINUATION, &JINJA_HEADER]);
lint_rule!(check_text => [&CRLF_LINES, &TYPOGRAPHIC_DAMAGE, &BYTE_ORDER_MARK]);

/// Typographic characters and their ASCII replacements.
const ASCII_REPLACEMENTS: [(char, &str); 7] = [
    ('\u{201c}', "\""),
    ('\u{201d}', "\""),
    ('\u{201e}', "\""),
    ('\u{2018}', "'"),
    ('\u{2019}', "'"),
    ('\u{2013}', "-"),
    ('\u{2014}', "--"),
];

fn check_text(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        // Checks of whole files come first, because loops over lines are slow in a debug build.
        for file in host.files().iter().filter(|file| !file.text.is_ascii()) {
            // Search all lines, because an included template can put a byte-order mark in the middle of the file.
            if let Some(line) = file.text.split('\n').position(|line| line.contains('\u{feff}')) {
                let message = format!("line {} of {} contains a byte-order mark", line + 1, file.path);
                let finding = BYTE_ORDER_MARK.finding(message).on(host.name()).of(file.id);
                cx.report(finding.hint("save the source of the file as UTF-8 without a byte-order mark (BOM)"));
            }
        }
        for file in host
            .files()
            .iter()
            .filter(|file| file.path.starts_with("/etc/") || file.text.starts_with("#!"))
        {
            let is_comment = |line: &str| line.starts_with(['#', ';']) && !line.starts_with("#!");
            // Use `split('\n')`, because `lines()` would remove the `\r`.
            if file.text.contains('\r')
                && let Some(line) = file
                    .text
                    .split('\n')
                    .position(|line| line.ends_with('\r') && !is_comment(line))
            {
                let message = format!("line {} of {} ends with `\\r\\n`", line + 1, file.path);
                let finding = CRLF_LINES.finding(message).on(host.name()).of(file.id);
                cx.report(finding.hint("end lines with `\\n`"));
            }
            if !file.path.starts_with("/etc/") || file.text.is_ascii() {
                continue;
            }
            // Look for typographic characters, such as curly quotes and long dashes. Skip comment lines, where such
            // characters are harmless.
            let code = file
                .text
                .lines()
                .enumerate()
                .filter(|(_, line)| !line.trim_start().starts_with(['#', ';']));
            let damaged = code.into_iter().find_map(|(number, line)| {
                let (found, intended) = ASCII_REPLACEMENTS.iter().find(|(sign, _)| line.contains(*sign))?;
                Some((number + 1, *found, *intended))
            });
            if let Some((line, found, intended)) = damaged {
                let message = format!(
                    "line {line} of {} contains `{found}` instead of `{intended}`",
                    file.path
                );
                let finding = TYPOGRAPHIC_DAMAGE.finding(message).on(host.name()).of(file.id);
                cx.report(finding.hint(format!("replace it with `{intended}`")));
            }
        }
    }
}

fn check_template_traces(cx: &LintCx<'_>) {
    const HINT: &str = "for a template from Ansible, add `dialect = \"ansible\"`";
    for host in cx.hosts() {
        for file in host.files() {
            if file.text.starts_with("#jinja2:") {
                let finding = JINJA_HEADER.finding(format!("{} starts with `#jinja2:`", file.path));
                cx.report(finding.on(host.name()).of(file.id).hint(HINT));
            }
            if let Some(line) = find_broken_continuation(&file.text) {
                let finding = BROKEN_CONTINUATION.finding(format!(
                    "line {line} of {} ends with `\\`, but the next line is blank",
                    file.path
                ));
                cx.report(
                    finding
                        .on(host.name())
                        .of(file.id)
                        .hint(format!("remove the blank line; {HINT}")),
                );
            }
        }
    }
}

/// Returns the number of the first line whose continuation is a blank line, and not the end of the text.
fn find_broken_continuation(text: &str) -> Option<usize> {
    let lines: Vec<&str> = text.contains('\\').then(|| text.lines().collect())?;
    let is_blank = |line: &&str| line.trim().is_empty();
    (1..lines.len()).find(|&index| {
        let line = lines[index - 1];
        let continues =
            (line.len() - line.trim_end_matches('\\').len()) % 2 == 1 && !line.trim_start().starts_with(['#', ';']);
        continues && is_blank(&lines[index]) && !lines[index..].iter().all(is_blank)
    })
}
