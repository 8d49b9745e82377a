//! Asks logrotate about its whole configuration.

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

/// Fails if the new content of a file lists a log that another file lists too. logrotate would skip one of the files.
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
            .collect())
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
    let own = format!("error: {}:", path.file_name());
    let errors = output.1.lines().filter(|line| line.starts_with(&own));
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
