use super::read::unit::read_units;
use super::{ZOOKEEPER_SETTING_IGNORED, finding};
use crate::lint::{LintCx, LintHost, RenderedFile};
use crate::lint_rule;

lints! {
    UNQUOTED_VARIABLE = Error "unquoted-variable": "a start script fails, because it runs a part of a variable's value as a command";
}

lint_rule!(check_unquoted_variables => [&UNQUOTED_VARIABLE]);

/// Files with variable assignments. The start scripts of packages load these files as shell code.
const VARIABLE_FILES: [&str; 6] = [
    "/etc/default/mesos",
    "/etc/default/mesos-agent",
    "/etc/default/mesos-master",
    "/etc/default/mesos-slave",
    "/etc/default/zookeeper",
    "/etc/default/chronos",
];

fn check_unquoted_variables(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let files = VARIABLE_FILES.into_iter().filter_map(|path| host.file(path));
        for file in files.filter(|file| !is_read_by_systemd(host, file)) {
            for (index, line) in file.text.lines().enumerate() {
                let Some((name, rest)) = find_command_after_assignment(line) else {
                    continue;
                };
                let message = format!(
                    "line {} of {} sets `{name}` without quotes, so the start script runs `{rest}` as a command",
                    index + 1,
                    file.path
                );
                // The start script of ZooKeeper continues after a failed command, but not after a syntax error.
                let lint = match file.path == "/etc/default/zookeeper" && !rest.contains(['(', ')']) {
                    true => &ZOOKEEPER_SETTING_IGNORED,
                    false => &UNQUOTED_VARIABLE,
                };
                cx.report(
                    finding(lint, host, Some(file.id), message)
                        .hint(format!("write the value in quotes: `{name}=\"…\"`")),
                );
            }
        }
    }
}

/// Returns whether a systemd unit in the definition loads the file with `EnvironmentFile`. Unquoted values are harmless
/// in that case, because systemd does not run the file as shell code.
fn is_read_by_systemd(host: &LintHost<'_>, file: &RenderedFile<'_>) -> bool {
    let names_file = |value: &str| value.trim_start_matches('-') == file.path;
    read_units(host).iter().any(|unit| {
        unit.service_lines("EnvironmentFile")
            .iter()
            .any(|line| names_file(&line.value))
    })
}

/// Finds the part of an unquoted value that a shell would run as a command, such as `b` in `NAME=a b`. Returns the
/// variable's name and that part, or `None` if the line runs no command.
fn find_command_after_assignment(line: &str) -> Option<(&str, &str)> {
    let line = line.trim();
    let assignment = line.strip_prefix("export ").unwrap_or(line).trim_start();
    let (name, value) = assignment.split_once('=')?;
    if !is_variable_name(name) {
        return None;
    }
    let rest = &value[first_word_length(value)?..];
    let separators = |c: char| c.is_whitespace() || matches!(c, ';' | '&' | '|');
    let command = rest.trim_start_matches(separators);
    let first = command.split(separators).next().unwrap_or_default();
    let is_assignment = first.split_once('=').is_some_and(|(name, _)| is_variable_name(name));
    // The rest of the line runs no unintended command if it is empty, a comment, another assignment or an `export`.
    let is_harmless = command.is_empty() || command.starts_with('#') || is_assignment || first == "export";
    (!is_harmless).then_some((name, command))
}

fn is_variable_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Returns the length in bytes of the first shell word in `value`. Returns `None` if the word extends to the end of the
/// line.
fn first_word_length(value: &str) -> Option<usize> {
    let mut quote = None;
    let mut depth = 0_usize;
    let mut chars = value.char_indices().peekable();
    while let Some((index, c)) = chars.next() {
        match (quote, c) {
            (Some('\''), '\'') | (Some('"'), '"') | (Some('`'), '`') => quote = None,
            (Some('\''), _) => {}
            (_, '\\') => drop(chars.next()),
            (Some(_), _) => {}
            (None, '\'' | '"' | '`') => quote = Some(c),
            (None, '$') if chars.next_if(|(_, next)| *next == '(').is_some() => depth += 1,
            (None, ')') if depth > 0 => depth -= 1,
            (None, '(') if depth > 0 => depth += 1,
            (None, ';' | '&' | '|' | '(' | ')' | '<' | '>') if depth == 0 => return Some(index),
            (None, c) if depth == 0 && c.is_whitespace() => return Some(index),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_text_that_a_shell_would_run() {
        for (line, expected) in [
            ("MESOS_ATTRIBUTES=rack:1;zone:a", Some("zone:a")),
            ("export MESOS_ATTRIBUTES=rack:1;zone:a", Some("zone:a")),
            ("MESOS_RESOURCES=cpus(prod):4", Some("(prod):4")),
            ("JAVA_OPTS=-Xmx1g -Xms1g", Some("-Xms1g")),
            ("MESOS_ATTRIBUTES=\"rack:1;zone:a\"", None),
            ("MESOS_ATTRIBUTES='rack:1;zone:a' # two", None),
            ("MESOS_ATTRIBUTES=rack:1\\;zone:a", None),
            ("ZK=`cat /etc/mesos/zk`", None),
            ("IP=$(hostname -I | cut -d ' ' -f 1)", None),
            ("ULIMIT=\"-n 8192\"; export ULIMIT", None),
            ("A=1 B=2", None),
            ("# A=b c", None),
            ("[ -z \"$A\" ] && A=1", None),
        ] {
            assert_eq!(
                find_command_after_assignment(line).map(|(_, rest)| rest),
                expected,
                "{line}"
            );
        }
    }
}
