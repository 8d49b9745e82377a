//! Builds the error message for a new file that failed verification.

use super::temp_name::is_temp_name;
use crate::model::{Ended, Output, SystemError};
use crate::words::{AbsPath, CommandLine};

/// Maximum number of output lines in an error message.
const MAX_LINES: usize = 10;

/// Creates the error for a file that its verify command rejected. The error quotes the command's output. The command
/// checked a temporary file, so the error replaces that file's path with `path`.
pub(super) fn verification_error(path: &AbsPath, command: &CommandLine, output: &Output) -> SystemError {
    let is_temp = |word: &&str| word.rsplit('/').next().is_some_and(is_temp_name);
    let words = command.arguments().iter().map(String::as_str);
    let parts = words
        .clone()
        .flat_map(|word| word.split([' ', '=', '"', '\'', '<', ';']));
    let temp = words.filter(|word| word.starts_with('/')).chain(parts).find(is_temp);
    let with_path = |text: &str| match temp {
        Some(temp) => text.replace(temp, path.as_str()),
        None => text.to_owned(),
    };
    // Read both streams, because some programs report errors on standard output.
    let texts = [&output.stdout, &output.stderr].map(|text| with_path(&String::from_utf8_lossy(text)));
    let lines = texts.iter().flat_map(|text| text.lines());
    let lines: Vec<&str> = lines.map(str::trim_end).filter(|line| !line.is_empty()).collect();
    // Skip leading `[NOTICE]` lines, in which HAProxy prints its version and path before the actual error.
    let lines: Vec<&str> = lines
        .into_iter()
        .skip_while(|line| line.starts_with("[NOTICE]"))
        .collect();
    let words = std::iter::once(command.program()).chain(command.arguments().iter().map(String::as_str));
    let shown = CommandLine::new(words.map(with_path)).map_or_else(|_| command.to_string(), |shown| shown.to_string());
    let relevant = relevant_lines(&lines, path);
    let omission = match lines.len() - relevant.len() {
        0 => String::new(),
        omitted => format!(" ({omitted} of {} output lines omitted)", lines.len()),
    };
    let mut why = match output.ended {
        Ended::Exit(_) => format!("`{shown}` rejects it: {}{omission}", output.ended),
        Ended::Signal(_) => format!(
            "`{command}` gave no verdict on the new file: {}{omission}",
            output.ended
        ),
    };
    for line in relevant {
        why.push('\n');
        why.push_str(line);
    }
    SystemError::Path {
        action: "write".to_owned(),
        path: path.clone(),
        why,
    }
}

/// Selects at most [`MAX_LINES`] lines of the output. If the output is too long, prefers the last lines that mention
/// `path`. Also keeps the line before each of them, because programs such as nginx print the cause of an error there.
fn relevant_lines<'l>(lines: &[&'l str], path: &AbsPath) -> Vec<&'l str> {
    let names_file = |line: &&str| line.contains(path.as_str());
    let start = match lines.iter().position(names_file) {
        Some(first) if lines.len() > MAX_LINES => first.saturating_sub(1),
        _ => 0,
    };
    let mut relevant = lines[start..].to_vec();
    if relevant.len() > MAX_LINES && relevant.iter().any(names_file) {
        let mut following = lines.iter().skip(start + 1);
        relevant.retain(|line| following.next().is_some_and(names_file) || names_file(line));
    }
    let surplus = relevant.len().saturating_sub(MAX_LINES);
    relevant.split_off(surplus)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejection_message(stdout: &str, stderr: &str) -> String {
        let path = AbsPath::new("/etc/haproxy/haproxy.cfg").unwrap();
        let temp = "/etc/haproxy/.haproxy.cfg.0123456789abcdef.mesos-iac~";
        let command = CommandLine::new(["haproxy", "-c", "-f", temp]).unwrap();
        let output = Output {
            ended: Ended::Exit(1),
            stdout: stdout.replace("TEMP", temp).into_bytes(),
            stderr: stderr.replace("TEMP", temp).into_bytes(),
        };
        verification_error(&path, &command, &output).to_string()
    }

    #[test]
    fn error_shows_final_path_of_file() {
        let stderr = "[NOTICE]   (1) : haproxy version is 2.6.12\n\
                      [ALERT]    (1) : config : parsing [TEMP:12] : unknown keyword 'colour' in 'global' section\n\
                      [ALERT]    (1) : config : Fatal errors found in configuration.\n";
        assert_eq!(
            rejection_message("", stderr),
            "cannot write /etc/haproxy/haproxy.cfg: `haproxy -c -f /etc/haproxy/haproxy.cfg` rejects it: exit status 1\n\
             [ALERT]    (1) : config : parsing [/etc/haproxy/haproxy.cfg:12] : unknown keyword 'colour' in 'global' section\n\
             [ALERT]    (1) : config : Fatal errors found in configuration."
        );
        assert!(rejection_message("TEMP:3: bad\n", "").ends_with("\n/etc/haproxy/haproxy.cfg:3: bad"));
    }

    #[test]
    fn error_keeps_line_before_mention_of_file() {
        let stderr = "[emerg] cannot load certificate\nconfiguration file TEMP test failed\n";
        assert!(rejection_message("", stderr).contains("exit status 1\n[emerg] cannot load"));
        let long = rejection_message(&"warning\n".repeat(20), stderr);
        assert!(
            long.contains("(20 of 22 output lines omitted)\n[emerg] cannot load"),
            "{long}"
        );
    }

    #[test]
    fn omits_usage_texts_and_repeated_warnings() {
        let stderr = format!(
            "{}TEMP:7: error\n{}",
            "TEMP:1: warning\n".repeat(30),
            "usage\n".repeat(30)
        );
        let message = rejection_message("", &stderr);
        assert_eq!(message.lines().count(), 1 + MAX_LINES);
        assert!(message.ends_with("cfg:7: error"), "{message}");
    }
}
