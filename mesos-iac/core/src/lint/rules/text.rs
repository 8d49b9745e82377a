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
        for file in host.files() {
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
            // Use `split('\n')`, because `lines()` would remove the `\r`.
            if let Some(line) = file.text.split('\n').position(|line| line.ends_with('\r')) {
                let message = format!("line {} of {} ends with `\\r\\n`", line + 1, file.path);
                let finding = CRLF_LINES.finding(message).on(host.name()).of(file.id);
                cx.report(finding.hint("end lines with `\\n`"));
            }
            if !file.path.starts_with("/etc/") {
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
