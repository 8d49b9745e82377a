//! Finds the settings that PostgreSQL has ignored in a reload. It reports them neither to systemd nor to the journal.

use super::systemd::run_diagnostic;
use crate::model::Sha256Digest;
use crate::state::STATE_DIRECTORY;
use crate::state::originals::Originals;
use crate::words::AbsPath;
use std::time::SystemTime;

/// Selects the ignored lines as `FILE|LINE|PROBLEM`, after a row that shows that the query has run.
const QUERY: &str = "\
    SELECT '', 0, '' UNION ALL \
    SELECT sourcefile, sourceline, concat_ws(': ', name, CASE \
        WHEN name IN (SELECT name FROM pg_settings WHERE pending_restart) THEN 'restart' ELSE error END) \
    FROM pg_file_settings WHERE error IS NOT NULL UNION ALL \
    SELECT current_setting('hba_file'), line_number, error FROM pg_hba_file_rules WHERE error NOT LIKE 'hostssl %'";

const NEEDS_RESTART: &str = "only a restart applies it; name the file in `.restart_on(…)`";

/// The check of the reloads in one run.
#[derive(Debug)]
pub(super) struct PostgresReloads {
    began: SystemTime,
}

impl Default for PostgresReloads {
    fn default() -> Self {
        Self {
            began: SystemTime::now(),
        }
    }
}

impl PostgresReloads {
    /// Returns the ignored lines, if `main` is a server of PostgreSQL.
    pub(super) fn find_ignored_settings(&self, main: u32) -> Option<String> {
        // The server runs in its data directory.
        let lock = std::fs::read_to_string(format!("/proc/{main}/cwd/postmaster.pid")).ok()?;
        let [process, _, _, port, directory, ..] = lock.lines().collect::<Vec<_>>()[..] else {
            return None;
        };
        if process != main.to_string() {
            return None;
        }

        let psql = ["psql", "-XAtw", "-h", directory, "-p", port, "-c", QUERY];
        let words = ["runuser", "-u", "postgres", "--"].into_iter().chain(psql);
        let lines: Vec<String> = match run_diagnostic(words) {
            Some(rows) => rows.lines().skip(1).filter_map(|row| self.describe(row)).collect(),
            None => read_complaints(main)?,
        };
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Describes a row of [`QUERY`], unless a person's valid setting awaits a restart.
    fn describe(&self, row: &str) -> Option<String> {
        let [file, line, problem] = row.splitn(3, '|').collect::<Vec<_>>()[..] else {
            return Some(row.to_owned());
        };
        match problem.strip_suffix(": restart") {
            Some(name) => self
                .is_from_run(file)?
                .then(|| format!("{file}:{line}: {name}: {NEEDS_RESTART}")),
            None => Some(format!("{file}:{line}: {problem}")),
        }
    }

    /// Returns whether this run or an earlier one has written the current content of a file.
    fn is_from_run(&self, file: &str) -> Option<bool> {
        let path = std::fs::canonicalize(file).ok()?;
        if path.metadata().ok()?.modified().ok()? >= self.began {
            return Some(true);
        }

        let written = Originals::of(STATE_DIRECTORY.as_ref()).read_written();
        let versions = written.0.get(&AbsPath::new(path.to_str()?).ok()?)?;
        let digest = Sha256Digest::of(&std::fs::read(path).ok()?);
        Some(versions.is_declared(&digest) || versions.kept == Some(digest))
    }
}

/// Returns the lines on the latest reload from the log of a server that does not admit `postgres` over its socket.
fn read_complaints(main: u32) -> Option<Vec<String>> {
    let collected = std::fs::read_to_string(format!("/proc/{main}/cwd/current_logfiles")).unwrap_or_default();
    let log = match collected.lines().find_map(|line| line.strip_prefix("stderr ")) {
        Some(file) => std::path::Path::new(&format!("/proc/{main}/cwd")).join(file),
        None => format!("/proc/{main}/fd/2").into(),
    };
    let end = run_diagnostic(["tail", "-c", "60000", log.to_str().filter(|_| log.is_file())?])?;

    let (_, latest) = end.rsplit_once("received SIGHUP")?;
    let is_complaint = |line: &&str| {
        ["contains errors", "was not reloaded", "without restarting"]
            .iter()
            .any(|words| line.contains(words))
    };
    Some(latest.lines().filter(is_complaint).map(str::to_owned).collect())
}
