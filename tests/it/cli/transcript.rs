//! Runs the commands that a page of the manual quotes as `$ shop …`, and compares their output with the page.
//!
//! The program `shop` has a definition of `tests/clusters/shop.rs`. `INSTA_UPDATE=always` updates the page instead.

use crate::support::{repository, without_step_duration};
use std::collections::{BTreeMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use tempfile::TempDir;

const BLOCK_START: &str = "```text\n";
/// Option that replaces the hosts of a command outside the lab. The pages do not show it.
const SANDBOX: &str = " --sandbox hosts";
const COMMANDS_ON_HOSTS: [&str; 7] = [
    "apply",
    "forget",
    "history",
    "orphans",
    "plan",
    "secrets held",
    "status",
];

/// A quoted command.
pub(crate) struct Quote {
    command: String,
    /// Position of the output in the page.
    output: Range<usize>,
}

/// Returns the commands of a page that use the lab, or else the other commands.
pub(crate) fn find_quotes(page: &str, is_in_lab: bool) -> VecDeque<Quote> {
    let mut quotes = VecDeque::<Quote>::new();
    for (start, _) in page.match_indices(BLOCK_START) {
        let mut end = start + BLOCK_START.len();
        let block = page[end..].split("```").next().unwrap();
        let uses_lab = block.contains(" --lab") || block.contains("$ shop lab ");
        if !block.starts_with("$ ") || !block.contains("$ shop ") || uses_lab != is_in_lab {
            continue;
        }
        for line in block.split_inclusive('\n') {
            end += line.len();
            match line.strip_prefix("$ ") {
                Some(command) => quotes.push_back(Quote {
                    command: command.trim_end().to_owned(),
                    output: end..end,
                }),
                None => quotes.back_mut().unwrap().output.end = end,
            }
        }
    }
    quotes
}

/// A shell in a temporary directory, in which `shop` is the cluster program.
pub(crate) struct Shell {
    directory: TempDir,
    variables: BTreeMap<&'static str, OsString>,
}

impl Shell {
    pub(crate) fn new(program: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let programs = directory.path().join("bin");
        fs::create_dir(&programs).unwrap();
        std::os::unix::fs::symlink(program, programs.join("shop")).unwrap();
        let search_path = format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", programs.display());
        let variables = BTreeMap::from([
            ("PATH", search_path.into()),
            ("HOME", directory.path().into()),
            ("CLUSTER", "shop".into()),
            ("MESOS_IAC_PERSON", "anna@laptop".into()),
        ]);
        Self { directory, variables }
    }

    pub(crate) fn path(&self, relative: &str) -> PathBuf {
        self.directory.path().join(relative)
    }

    pub(crate) fn set(&mut self, variable: &'static str, value: impl AsRef<OsStr>) {
        self.variables.insert(variable, value.as_ref().to_owned());
    }

    /// Returns the exit status of a command line, and both of its output streams as a terminal shows them.
    pub(crate) fn try_run(&self, line: &str) -> (Option<i32>, String) {
        let is_on_hosts = |command: &&str| line.starts_with(&format!("shop {command}"));
        let has_target = line.contains("--lab") || line.contains("--from");
        let needs_sandbox = COMMANDS_ON_HOSTS.iter().any(is_on_hosts) && !has_target;
        let output = Command::new("/bin/sh")
            .arg("-c")
            .arg(format!("exec 2>&1; {line}{}", if needs_sandbox { SANDBOX } else { "" }))
            .env_clear()
            .envs(&self.variables)
            .current_dir(self.directory.path())
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let directory = format!("{}/", self.directory.path().display());
        let text = String::from_utf8(output.stdout).unwrap();
        // A test keeps its lab in `var/` of its directory, so that the paths read like those of a real lab.
        let text = text.replace(&format!("{directory}var/"), "/var/");
        let text = text.replace(SANDBOX, "").replace(&directory, "");
        let lines = text.split_inclusive('\n').filter(|line| !is_incidental(line));
        (output.status.code(), lines.collect())
    }

    #[track_caller]
    pub(crate) fn run(&self, line: &str, status: i32) -> String {
        let (actual, output) = self.try_run(line);
        assert_eq!(actual, Some(status), "{line}\n{output}");
        output
    }
}

/// The commands of a page, which a test must run in their order.
pub(crate) struct Transcript {
    path: PathBuf,
    page: String,
    quotes: VecDeque<Quote>,
    /// Each outdated quote, with the real output.
    outdated: Vec<(Quote, String)>,
}

impl Transcript {
    pub(crate) fn open(name: &str, is_in_lab: bool) -> Self {
        let path = repository().join("docs").join(name);
        let page = fs::read_to_string(&path).unwrap();
        Self {
            quotes: find_quotes(&page, is_in_lab),
            path,
            page,
            outdated: Vec::new(),
        }
    }

    /// Runs the next command, which must contain `words` and exit with `status`. Returns its output.
    #[track_caller]
    pub(crate) fn run(&mut self, shell: &Shell, words: &str, status: i32) -> String {
        let quote = self.quotes.pop_front().expect("the page has no further command");
        assert!(
            quote.command.contains(words),
            "expected `{words}` in `{}`",
            quote.command
        );
        let output = shell.run(&quote.command, status);
        if stable_lines(&output) != stable_lines(&self.page[quote.output.clone()]) {
            self.outdated.push((quote, output.clone()));
        }
        output
    }

    #[track_caller]
    pub(crate) fn finish(mut self) {
        assert_eq!(self.quotes.front().map(|quote| &quote.command), None, "not run");
        let Some((first, output)) = self.outdated.first() else {
            return;
        };
        assert!(
            std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always"),
            "{}: outdated output; run this test with `INSTA_UPDATE=always`\n$ {}\n{output}",
            self.path.display(),
            first.command
        );
        for (quote, output) in self.outdated.into_iter().rev() {
            self.page.replace_range(quote.output, &output);
        }
        fs::write(self.path, self.page).unwrap();
    }
}

/// Returns whether a line depends on the speed of this machine, or on the dummy agent of simulated hosts.
fn is_incidental(line: &str) -> bool {
    line.starts_with("  waiting for ") || line.starts_with("warning: the agent /bin/true ")
}

/// Returns the lines without the parts that differ between runs: times, digests, IDs, bytes sent, and waits.
///
/// The lines are sorted, because the hosts of a batch work in parallel.
pub(crate) fn stable_lines(output: &str) -> Vec<String> {
    let lines = output.lines().filter(|line| !line.contains("  waiting  "));
    let mut lines: Vec<String> = lines.map(mask_line).collect();
    lines.sort();
    lines
}

fn mask_line(line: &str) -> String {
    if let Some((_, rest)) = line
        .strip_prefix("age of reports: ")
        .and_then(|age| age.split_once(';'))
    {
        return format!("age of reports: {{time}};{rest}");
    }
    let words: Vec<&str> = without_step_duration(line).split(' ').collect();
    let mask = |(index, word): (usize, &&str)| {
        let shape: String = word.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
        // The last form is a process ID of nginx.
        let is_time_or_process = ["0000-00-00", "0000/00/00", "00:00:00", "0#0"]
            .iter()
            .any(|form| shape.contains(form));
        if is_time_or_process || matches!(words.get(index + 1), Some(&("s" | "bytes"))) {
            return "{number}".to_owned();
        }
        let is_id = |part: &&str| part.len() >= 8 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
        let ids = word.split(|c: char| !c.is_ascii_alphanumeric()).filter(is_id);
        ids.fold((*word).to_owned(), |word, id| word.replace(id, "{id}"))
    };
    words.iter().enumerate().map(mask).collect::<Vec<_>>().join(" ")
}
