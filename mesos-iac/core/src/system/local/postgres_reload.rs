//! Asks PostgreSQL which settings it has ignored in a reload. It reports them neither to systemd nor to the journal.

use super::systemd::run_diagnostic;

/// Selects the ignored lines of the files. The result of `ALTER SYSTEM` is no concern of a run.
const QUERY: &str = "\
    SELECT concat(sourcefile, ':', sourceline, ': ', name, ': ', CASE \
        WHEN name IN (SELECT name FROM pg_settings WHERE pending_restart) \
        THEN 'only a restart applies it; name the file in `.restart_on(...)`' ELSE error END) \
    FROM pg_file_settings WHERE error IS NOT NULL AND coalesce(sourcefile, '') NOT LIKE '%postgresql.auto.conf' \
    UNION ALL SELECT concat(current_setting('hba_file'), ':', line_number, ': ', error) \
    FROM pg_hba_file_rules WHERE error NOT LIKE 'hostssl %'";

/// Returns the ignored lines, if `main` is a server of PostgreSQL that admits the user `postgres` over its socket.
pub(super) fn find_ignored_settings(main: u32) -> Option<String> {
    // The server runs in its data directory.
    let lock = std::fs::read_to_string(format!("/proc/{main}/cwd/postmaster.pid")).ok()?;
    let [process, _, _, port, directory, ..] = lock.lines().collect::<Vec<_>>()[..] else {
        return None;
    };
    if process != main.to_string() || !directory.starts_with('/') {
        return None;
    }

    let login = [
        "runuser", "-u", "postgres", "--", "psql", "-XAtw", "-h", directory, "-p", port,
    ];
    run_diagnostic(login.into_iter().chain(["-c", QUERY]))
}
