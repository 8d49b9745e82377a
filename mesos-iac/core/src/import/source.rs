//! Reads files and enforces size limits for all import formats.

use crate::model::{Code, Host, Hosts, Problem, Problems};
use crate::words::{HostName, Location};
use std::io::{self, Read as _};
use std::path::Path;

/// Maximum size of an imported file in bytes.
pub(super) const MAX_BYTES: usize = 64 << 20;
/// Maximum number of hosts in an inventory or a table.
pub(super) const MAX_HOSTS: usize = 100_000;
/// Maximum number of values and group memberships, after ranges and aliases are expanded.
pub(super) const MAX_VALUES: usize = 5_000_000;
/// Maximum nesting of lists, maps, groups and directories.
pub(super) const MAX_DEPTH: usize = 64;
/// Maximum number of problems to report. Further problems are replaced by a single notice.
const MAX_PROBLEMS: usize = 100;

/// The origin of a text, which decides how its `!vault` values are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// Text from the program. A run cannot find its values again.
    Text,
    /// The output of an inventory command. It is read like `Text`, but cannot choose every source of a secret.
    Command,
    /// A file. Its values become references.
    File,
    /// A file that is encrypted as a whole. Its `!!binary` values become references too.
    EncryptedFile,
    /// A file from which a run reads secrets. Its values keep their encrypted text, and its keys their spelling.
    SecretStore,
}

/// The text of a file, without a byte order mark and with `\n` as its only line ending.
pub(super) struct Source {
    name: String,
    pub(super) origin: Origin,
    pub(super) text: String,
}

impl Source {
    pub(super) fn new(name: &str, text: &str) -> Result<Self, Problem> {
        if text.len() > MAX_BYTES {
            return Err(too_large_error(name));
        }
        let text = text
            .trim_start_matches('\u{feff}')
            .replace("\r\n", "\n")
            .replace('\r', "\n");
        match text.split_once('\0') {
            Some((before, _)) => Err(encoding_error(name, before.as_bytes())),
            None => Ok(Self {
                name: name.to_owned(),
                text,
                origin: Origin::Text,
            }),
        }
    }

    pub(super) fn read(path: &Path) -> Result<Self, Problem> {
        let name = path.display().to_string();
        let mut bytes = Vec::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes))
            .map_err(|error| read_error(path, &error))?;
        if bytes.len() > MAX_BYTES {
            return Err(too_large_error(&name));
        }
        let text = super::decode_text(&bytes).map_err(|error| read_error(path, &error))?;
        Ok(Self {
            origin: Origin::File,
            ..Self::new(&name, &text)?
        })
    }

    /// Returns the location of a line in this file. Line numbers start at 1.
    pub(super) fn at(&self, line: usize) -> Location {
        location(&self.name, line)
    }
}

fn location(file: &str, line: usize) -> Location {
    Location {
        file: file.to_owned(),
        line: u32::try_from(line).unwrap_or(u32::MAX),
        column: 1,
    }
}

/// Returns the location of line 1 of `path`. Messages use this location to refer to a whole file or directory.
pub(super) fn start_of(path: &Path) -> Location {
    location(&path.display().to_string(), 1)
}

/// Creates an error at a location in an imported file.
pub(super) fn error_at(at: &Location, message: impl Into<String>) -> Problem {
    Problem::new(Code::InvalidValue, message).at("found", at.clone())
}

pub(super) fn read_error(path: &Path, error: &io::Error) -> Problem {
    let problem = Problem::new(Code::InvalidValue, format!("cannot read {}: {error}", path.display()));
    match error.kind() {
        io::ErrorKind::InvalidData => problem,
        _ => problem.hint("check the path; a relative path starts at the current directory"),
    }
}

fn too_large_error(name: &str) -> Problem {
    error_at(
        &location(name, 1),
        format!("file too large: expected at most {} MiB", MAX_BYTES >> 20),
    )
    .hint("split the file")
}

fn encoding_error(name: &str, valid: &[u8]) -> Problem {
    let line = valid.split(|byte| *byte == b'\n').count();
    error_at(&location(name, line), "invalid encoding: expected UTF-8 text").hint("save the file as UTF-8")
}

pub(super) fn check_limit(count: usize, limit: usize, plural_noun: &str, at: &Location) -> Result<(), Problem> {
    match count > limit {
        true => Err(error_at(
            at,
            format!("too many {plural_noun}: expected at most {limit}"),
        )),
        false => Ok(()),
    }
}

pub(super) fn check_depth(depth: usize, at: &Location) -> Result<(), Problem> {
    if depth > MAX_DEPTH {
        Err(depth_error(at))
    } else {
        Ok(())
    }
}

pub(super) fn depth_error(at: &Location) -> Problem {
    error_at(at, format!("too many levels of nesting: expected at most {MAX_DEPTH}"))
}

/// Adds `problem` to `problems`. Once `MAX_PROBLEMS` is reached, adds only a single notice that further problems are
/// omitted. The limit exists because one mistake in a generated file can affect thousands of lines.
pub(super) fn add_problem_within_limit(problems: &mut Problems, problem: Problem) {
    problems.push(problem_or_limit_notice(problems, problem));
}

/// Returns `problem` if `earlier` has fewer than `MAX_PROBLEMS` entries. Otherwise, returns a notice that further
/// problems are omitted.
fn problem_or_limit_notice(earlier: &Problems, problem: Problem) -> Problem {
    match earlier.len() < MAX_PROBLEMS {
        true => problem,
        false => Problem::new(
            Code::InvalidValue,
            format!("only the first {MAX_PROBLEMS} problems of the import are shown"),
        ),
    }
}

/// Creates a host named `name`, and records that it is declared at the location `at` in an imported file.
pub(super) fn declare_host(name: &str, at: &Location) -> Result<Host, Problem> {
    match HostName::new(&imported_host_name(name)) {
        Ok(name) => Ok(Host::new(name, at.clone())),
        Err(error) => Err(error_at(at, error.to_string()).hint("use a name of letters, digits, `-`, `_` and `.`")),
    }
}

/// Collects hosts and errors into one `Hosts` value. The errors are reported later, by
/// [`ClusterBuilder::build`](crate::model::ClusterBuilder::build).
pub(super) fn collect_hosts(results: impl IntoIterator<Item = Result<Host, Problem>>) -> Hosts {
    let (mut hosts, mut problems) = (Vec::new(), Problems::new());
    let mut host_problems = Problems::new();
    for result in results {
        match result {
            Ok(mut host) => {
                for problem in std::mem::take(&mut host.settings.problems) {
                    // An invalid group variable causes the same problem on every host of the group. Remove the host
                    // name, so that these problems are equal and are reported only once.
                    let problem = problem_or_limit_notice(&host_problems, Problem { host: None, ..problem });
                    host_problems.push(problem.clone());
                    host.settings.problems.push(problem);
                }
                hosts.push(host);
            }
            Err(problem) => add_problem_within_limit(&mut problems, problem),
        }
    }
    Hosts { hosts, problems }
}

/// Returns the name that an imported host has in the cluster. The name of a host cannot contain `:`, so an IPv6 address
/// such as `2001:db8::1` becomes `2001-db8-0-0-0-0-0-1`.
#[must_use]
#[doc(hidden)]
pub fn imported_host_name(name: &str) -> String {
    let join = |address: std::net::Ipv6Addr| address.segments().map(|segment| format!("{segment:x}")).join("-");
    name.parse().map_or_else(|_| name.to_owned(), join)
}
