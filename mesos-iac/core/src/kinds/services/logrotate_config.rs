//! Asks logrotate about its whole configuration.

use crate::collect::CollectTree as _;
use crate::kinds::files::shared_config::{main_settings, unmanaged_siblings};
use crate::kinds::prelude::*;
use std::collections::BTreeSet;

const MAIN_FILE: &str = "/etc/logrotate.conf";

/// Parts of the names of backups, which logrotate skips.
const SKIPPED_NAMES: [&str; 9] = [
    ".bak",
    ".cfsaved",
    ".disabled",
    ".dpkg-",
    ".new",
    ".old",
    ".orig",
    ".rpm",
    ".ucf-",
];

/// Parts of the errors about a missing object. They fail no change, because a later resource may create the object.
const MISSING_OBJECTS: [&str; 4] = ["unknown user", "unknown group", "glob failed", "No such file"];

/// Returns the errors that logrotate finds in a file alone, each after its line number.
fn find_errors(content: &[u8], system: &dyn ReadSystem) -> Result<Vec<(String, String)>> {
    let (_, output) = test_content(system, &["logrotate", "--debug", "{}"], content.to_vec())?;
    let errors = output.lines().filter_map(|line| {
        let rest = line.strip_prefix("error: /dev/fd/")?.split_once(':')?.1;
        let (number, error) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        Some((number.to_owned(), error.to_owned()))
    });
    // The errors after a missing object may result from it.
    let errors = errors.take_while(|(_, error)| !MISSING_OBJECTS.iter().any(|part| error.contains(part)));
    Ok(errors.filter(|(_, error)| !error.contains("ignoring")).collect())
}

/// Fails if the new content has an error that the file does not have yet.
fn reject_new_errors(path: &AbsPath, content: &[u8], system: &dyn ReadSystem) -> Result<()> {
    let mut errors = find_errors(content, system)?;
    if !errors.is_empty() {
        let known = find_errors(&system.read(path)?.unwrap_or_default(), system)?;
        errors.retain(|(_, error)| known.iter().all(|(_, old)| old != error));
    }
    errors.first().map_or(Ok(()), |(number, error)| {
        Err(Error::message(format!(
            "cannot write {path}: logrotate reports {}:{number}{error}; correct that line",
            path.file_name()
        )))
    })
}

/// Fails if logrotate rejects the new content of a file, or if it lists a log that another file lists too. logrotate
/// would skip one of the files.
pub(in crate::kinds) fn test_file(
    path: &AbsPath,
    content: &[u8],
    system: &dyn ReadSystem,
    run: &RunContext<'_>,
) -> Result<()> {
    let is_skipped = |file: &AbsPath| SKIPPED_NAMES.iter().any(|part| file.file_name().contains(part));
    if SKIPPED_NAMES.iter().any(|ending| path.file_name().ends_with(ending)) {
        return Ok(());
    }
    // Several edits may build one section, which is incomplete in between.
    if content.contains(&b'}') || run.is_managed(&Effect::Path(path.clone())) {
        reject_new_errors(path, content, system)?;
    }
    let (mut before, mut after) = (String::new(), String::from("\n"));
    for file in unmanaged_siblings(path, system, run)? {
        if !is_skipped(&file) {
            let text = if file < *path { &mut before } else { &mut after };
            text.extend(["include ", file.as_str(), "\n"]);
        }
    }
    after.push_str(&main_settings(MAIN_FILE, system, run)?);
    let duplicates = |content: &[u8]| -> Result<BTreeSet<String>> {
        let whole = [before.as_bytes(), content, after.as_bytes()].concat();
        let (_, output) = test_content(system, &["logrotate", "--debug", "{}"], whole)?;
        let errors = output.lines().filter(|line| line.starts_with("error: "));
        Ok(errors
            .filter_map(|line| Some(line.split_once("duplicate log entry for ")?.1.to_owned()))
            .collect_tree())
    };
    let found = duplicates(content)?;
    if !found.is_empty()
        && let Some(log) = found.difference(&duplicates(b"")?).next()
    {
        return Err(Error::message(format!(
            "cannot write {path}: logrotate reports a duplicate log entry for \
                 {log}; remove the log here, or manage the \
             other file in /etc/logrotate.d that lists it"
        )));
    }
    Ok(())
}

/// Returns the reasons why the lines `declared` of a file are not in force.
pub(in crate::kinds) fn warnings(path: &AbsPath, declared: &str, system: &dyn ReadSystem) -> Result<Vec<String>> {
    let output = system.ask_once("logrotate", || {
        test_content(system, &["logrotate", "--debug", MAIN_FILE], Vec::new())
    })?;
    let own = ["error", "warning"].map(|level| format!("{level}: {}:", path.file_name()));
    let errors = output
        .1
        .lines()
        .filter(|line| own.iter().any(|start| line.starts_with(start)));
    let mut warnings: Vec<String> = errors.map(|line| format!("logrotate reports {line}")).collect();
    if declared.lines().any(|line| line.trim() == "hourly") && !exists(system, "/etc/cron.hourly/logrotate")? {
        let timer = query(
            system,
            &["systemctl", "show", "--property=TimersCalendar", "logrotate.timer"],
        )?;
        if !timer.contains(" *:") {
            warnings.push(
                "`hourly` has no effect, because logrotate does not start every hour; \
                 set `OnCalendar=hourly` in a drop-in of `logrotate.timer`"
                    .to_owned(),
            );
        }
    }
    Ok(warnings)
}
