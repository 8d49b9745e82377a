//! Asks `visudo` about the whole configuration of sudo.

use crate::kinds::files::shared_config::{main_settings, unmanaged_siblings};
use crate::kinds::prelude::*;

const MAIN_FILE: &str = "/etc/sudoers";

/// Returns whether sudo reads a file of `sudoers.d`.
fn is_read(file: &AbsPath) -> bool {
    !file.file_name().contains('.') && !file.file_name().ends_with('~')
}

/// Fails if a valid configuration becomes invalid with the new content of a file.
pub(in crate::kinds) fn test_file(
    path: &AbsPath,
    content: &[u8],
    system: &dyn ReadSystem,
    run: &RunContext<'_>,
) -> Result<()> {
    if !is_read(path) {
        return Ok(());
    }
    let mut others = format!("\n{}\n", main_settings(MAIN_FILE, system, run)?);
    for file in unmanaged_siblings(path, system, run)?
        .iter()
        .filter(|file| is_read(file))
    {
        others.extend(["#include ", file.as_str(), "\n"]);
    }
    let test = |content: &[u8]| {
        test_content(
            system,
            &["visudo", "-c", "-f", "{}"],
            [content, others.as_bytes()].concat(),
        )
    };
    let (is_valid, output) = test(content)?;
    if is_valid || !test(b"")?.0 {
        return Ok(());
    }
    let own_lines = content.split(|byte| *byte == b'\n').count();
    let reasons = output.lines().filter(|line| !line.ends_with("parsed OK")).map(|line| {
        let place = line
            .strip_prefix("/dev/fd/")
            .and_then(|rest| rest.split_once(':')?.1.split_once(':'));
        match place {
            Some((number, rest)) if number.parse().is_ok_and(|number: usize| number <= own_lines) => {
                format!("{path}:{number}:{rest}")
            }
            Some((_, rest)) => format!(
                "{MAIN_FILE}: {}",
                rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == ':' || c == ' ')
            ),
            None => line.to_owned(),
        }
    });
    Err(Error::message(format!(
        "cannot write {path}: `visudo` rejects it together with the other rules\n{}",
        reasons.collect::<Vec<_>>().join("\n")
    )))
}

/// Returns the reasons why the rules of a file are not in force.
pub(in crate::kinds) fn warnings(path: &AbsPath, system: &dyn ReadSystem) -> Result<Vec<String>> {
    let output = system.ask_once("visudo", || run_read_only(system, &["visudo", "-c"]))?;
    let text = String::from_utf8_lossy(&[&output.stderr[..], &output.stdout].concat()).into_owned();
    let own = format!("{path}:");
    if output.ended != Ended::Exit(0) {
        let errors = text
            .lines()
            .filter(|line| line.starts_with(&own) && !line.ends_with("parsed OK"));
        return Ok(errors.map(|line| format!("`visudo -c` reports {line}")).collect());
    }
    // sudo-rs lists only the main file, so the file must also lack the directive.
    let is_included =
        text.contains(&own) || read_text(system, MAIN_FILE)?.is_none_or(|main| main.contains("includedir"));
    let warning = format!("sudo does not read it; add `@includedir /etc/sudoers.d` to {MAIN_FILE}");
    Ok(Vec::from_iter((!is_included).then_some(warning)))
}
