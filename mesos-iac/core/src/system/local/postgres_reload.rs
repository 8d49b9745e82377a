//! Finds the settings that PostgreSQL has ignored in a reload. It reports them neither to systemd nor to the journal.

use super::systemd::run_diagnostic;
use crate::model::Sha256Digest;
use crate::state::STATE_DIRECTORY;
use crate::state::originals::Originals;
use crate::words::AbsPath;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Selects the time of the last reload, and the settings that await a restart.
const STATE_QUERY: &str = "\
    SELECT extract(epoch FROM pg_conf_load_time())::text UNION ALL SELECT name FROM pg_settings WHERE pending_restart";

/// Selects the ignored lines as `FILE|LINE|SETTING|ERROR`. Only a setting that needs a restart is named.
const ERRORS_QUERY: &str = "\
    SELECT f.sourcefile, f.sourceline, s.name, concat_ws(': ', f.name, f.error) FROM pg_file_settings f \
    LEFT JOIN pg_settings s ON s.pending_restart \
        AND (lower(s.name) = lower(f.name) OR f.name IS NULL AND strpos(f.error, s.name) > 0) \
    WHERE f.error IS NOT NULL UNION ALL \
    SELECT current_setting('hba_file'), line_number, '', error FROM pg_hba_file_rules WHERE error NOT LIKE 'hostssl %'";

const UNCONFIRMED: &str = "unknown, because the server admits no `postgres` over its socket and writes no English log to a \
    file; allow one of them, or name its files in `.restart_on(…)`";

/// Limit on the end of the log that may hold the latest reload.
const MAX_LOG_BYTES: u64 = 16 << 20;

/// The start of the run.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunStart(SystemTime);

impl Default for RunStart {
    fn default() -> Self {
        Self(SystemTime::now())
    }
}

/// A server before its reload.
pub(super) struct PostgresReload {
    main: u32,
    port: String,
    socket_directory: String,
    began: SystemTime,
    /// The time of the last reload. `None` if the server does not admit `postgres` over its socket.
    loaded: Option<SystemTime>,
    /// The settings that already await a restart.
    pending: Vec<String>,
}

impl PostgresReload {
    /// Returns `None` if `main` is no server of PostgreSQL.
    pub(super) fn prepare(main: u32, began: RunStart) -> Option<Self> {
        // The server runs in its data directory.
        let lock = std::fs::read_to_string(format!("/proc/{main}/cwd/postmaster.pid")).ok()?;
        let [process, _, _, port, directory, ..] = lock.lines().collect::<Vec<_>>()[..] else {
            return None;
        };
        let mut reload = (process == main.to_string()).then(|| Self {
            main,
            port: port.to_owned(),
            socket_directory: directory.to_owned(),
            began: began.0,
            loaded: None,
            pending: Vec::new(),
        })?;

        let state = reload.query(STATE_QUERY);
        let mut rows = state.lines();
        let seconds = rows
            .next()
            .and_then(|row| Duration::try_from_secs_f64(row.parse().ok()?).ok());
        reload.loaded = seconds.map(|seconds| SystemTime::UNIX_EPOCH + seconds);
        reload.pending = rows.map(str::to_owned).collect();
        Some(reload)
    }

    fn query(&self, sql: &str) -> String {
        let psql = [
            "psql",
            "-XAtw",
            "-h",
            &self.socket_directory,
            "-p",
            &self.port,
            "-c",
            sql,
        ];
        run_diagnostic(["runuser", "-u", "postgres", "--"].into_iter().chain(psql)).unwrap_or_default()
    }

    /// Returns what the server has ignored. Call this after the reload.
    pub(super) fn find_ignored_settings(&self) -> Option<String> {
        let rows = self.query(ERRORS_QUERY);
        let mut lines: Vec<String> = rows.lines().filter_map(|row| self.describe(row)).collect();

        // Only the log reports a rejected certificate. Without a login, it is the source for all errors.
        let complaints = ["was not reloaded", "contains errors", "without restarting"];
        let count = if self.loaded.is_some() { 1 } else { complaints.len() };
        match read_log(self.main, &complaints[..count]) {
            None if self.loaded.is_none() => return Some(UNCONFIRMED.to_owned()),
            logged => lines.extend(logged.unwrap_or_default()),
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Describes a row of [`ERRORS_QUERY`], unless a person's valid setting awaits a restart.
    fn describe(&self, row: &str) -> Option<String> {
        let [file, line, name, error] = row.splitn(4, '|').collect::<Vec<_>>()[..] else {
            return Some(row.to_owned());
        };
        if name.is_empty() {
            return Some(format!("{file}:{line}: {error}"));
        }

        // An old line takes effect if the run has removed a later one.
        let modified = std::fs::metadata(file).and_then(|file| file.modified()).ok();
        let is_older_change = self.pending.iter().any(|pending| pending == name) || modified > self.loaded;
        let stamp = format!("/run/mesos-iac-postgres-{}-{name}", self.main);
        if is_older_change && self.is_from_run(file) != Some(true) && !Path::new(&stamp).exists() {
            return None;
        }

        // The next run finds the setting pending already, and must not take it for a person's.
        std::fs::write(stamp, "").ok();
        Some(format!(
            "{name}: only a restart applies it; name its file in `.restart_on(…)`"
        ))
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

/// Returns the lines of the server's log since the latest reload that have one of the `complaints`.
fn read_log(main: u32, complaints: &[&str]) -> Option<Vec<String>> {
    let collected = std::fs::read_to_string(format!("/proc/{main}/cwd/current_logfiles")).unwrap_or_default();
    let log = match collected.lines().find_map(|line| line.strip_prefix("stderr ")) {
        Some(file) => Path::new(&format!("/proc/{main}/cwd")).join(file),
        None => format!("/proc/{main}/fd/2").into(),
    };
    let mut file = std::fs::File::open(log.is_file().then_some(log)?).ok()?;
    let (start, mut end) = (file.metadata().ok()?.len().saturating_sub(MAX_LOG_BYTES), Vec::new());
    file.seek(SeekFrom::Start(start)).ok()?;
    file.read_to_end(&mut end).ok()?;

    let end = String::from_utf8_lossy(&end);
    let (_, latest) = end.rsplit_once("received SIGHUP")?;
    let is_complaint = |line: &&str| complaints.iter().any(|words| line.contains(words));
    Some(latest.lines().filter(is_complaint).map(str::to_owned).collect())
}
