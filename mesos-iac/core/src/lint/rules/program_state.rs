//! Lint for declared files that a program writes.

use crate::kinds::{File, Symlink, SynchronizedDirectory};
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::Entry;
use crate::words::program_state::find_writer;

/// Lint for the declared content of a live database, or of the state of a program such as certbot.
pub static STATE_ENFORCED: Lint = Lint {
    name: "state-enforced",
    level: Level::Warning,
    summary: "each run resets a database or another file that a program writes",
    page: include_str!("../pages/state-enforced.md"),
};

lint_rule!(check_state => [&STATE_ENFORCED]);

const SQLITE_HEADER: &[u8] = b"SQLite format 3";

/// Endings that identify a database whose content is empty or secret.
const DATABASE_ENDINGS: [&str; 5] = [".aof", ".db3", ".rdb", ".sqlite", ".sqlite3"];

fn check_state(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for entry in host.catalog().resources() {
            if let Some(subject) = find_state(entry) {
                let finding = STATE_ENFORCED.finding(format!("each run resets {subject}"));
                let hint = "remove it from the definition; for initial content, use `file(…).only_if_missing()`";
                cx.report(finding.on(host.name()).of(&entry.id).hint(hint));
            }
        }
    }
}

fn find_state(entry: &Entry) -> Option<String> {
    let path = entry.id.key.as_str();
    let of_program = || find_writer(path).map(|(_, program)| format!("{path}, which {program} writes"));
    let has_ending = |name: &str| DATABASE_ENDINGS.iter().any(|ending| name.ends_with(ending));

    if let Some(link) = entry.as_kind::<Symlink>() {
        return link.target().and_then(|_| of_program());
    }
    if let Some(tree) = entry.as_kind::<SynchronizedDirectory>() {
        let database = tree.find_file(SQLITE_HEADER, has_ending);
        return database
            .map(|name| format!("the database {path}/{name}"))
            .or_else(of_program);
    }

    let content = entry
        .as_kind::<File>()
        .filter(|file| !file.keeps_content())?
        .content()?;
    let is_secret_database = content.as_secret().is_some() && path.rsplit('.').next() == Some("db");
    // A database has whole pages, so most contents need no copy.
    let is_sqlite = content.plain_length() % 512 == 0
        && content
            .plain_bytes()
            .is_some_and(|bytes| bytes.starts_with(SQLITE_HEADER));
    (has_ending(path) || is_secret_database || is_sqlite)
        .then(|| format!("the database {path}"))
        .or_else(of_program)
}
