use crate::report::{Paint, print_above_live_lines};
use std::ffi::OsString;
use std::io::{IsTerminal as _, Write as _};
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;
use tracing_subscriber::EnvFilter;

/// Environment variables and terminal state of this process. All code in this crate must read them through this type.
/// The only exception is clap, which reads the variables that set command-line options.
#[derive(Debug)]
pub(super) struct Environment {
    home: Option<PathBuf>,
    cache: Option<PathBuf>,
    no_color: bool,
    agent_socket: Option<PathBuf>,
    user: Option<OsString>,
}

impl Environment {
    pub(super) fn read() -> Self {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        Self {
            home: set("HOME").map(PathBuf::from),
            cache: set("XDG_CACHE_HOME").map(PathBuf::from),
            no_color: set("NO_COLOR").is_some() || set("TERM").is_some_and(|term| term == "dumb"),
            agent_socket: set("SSH_AUTH_SOCK").map(PathBuf::from),
            user: set("USER").or_else(|| set("LOGNAME")),
        }
    }

    /// Returns the value of an environment variable as bytes. Used for secrets, which need not be UTF-8.
    pub(super) fn variable(name: &str) -> Option<Vec<u8>> {
        std::env::var_os(name).map(OsString::into_vec)
    }

    /// Returns the command line, starting with the name of the program.
    pub(super) fn arguments() -> Vec<OsString> {
        std::env::args_os().collect()
    }

    /// Returns the current user and machine: `anna@workstation`.
    pub(super) fn user_at_machine(&self) -> String {
        let user = self.user.as_ref().map_or_else(
            || user_name_from_passwd().map_or("unknown".into(), Into::into),
            |user| user.to_string_lossy(),
        );
        let machine = rustix::system::uname();
        format!("{user}@{}", machine.nodename().to_string_lossy())
    }

    /// Returns the user's directory for caches.
    pub(super) fn cache_directory(&self) -> Option<PathBuf> {
        let directory = self.cache.clone().or_else(|| Some(self.home.as_ref()?.join(".cache")));
        directory.filter(|directory| directory.is_absolute())
    }

    /// Returns the socket of the SSH agent.
    pub(super) fn agent_socket(&self) -> Option<PathBuf> {
        self.agent_socket.clone()
    }

    pub(super) fn home(&self) -> Option<PathBuf> {
        self.home.clone()
    }

    /// Returns the style for standard output: colored on a terminal, and plain otherwise.
    pub(super) fn stdout_style(&self) -> Paint {
        Paint::new(!self.no_color && std::io::stdout().is_terminal())
    }

    /// Returns the style for standard error: colored on a terminal, and plain otherwise.
    pub(super) fn stderr_style(&self) -> Paint {
        Paint::new(!self.no_color && std::io::stderr().is_terminal())
    }

    /// Returns whether to show live progress, which requires standard output and standard error to be terminals.
    pub(super) fn shows_progress() -> bool {
        std::io::stderr().is_terminal() && std::io::stdout().is_terminal()
    }

    /// Returns whether a question can be asked on the terminal.
    pub(super) fn can_prompt_user() -> bool {
        std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
    }

    /// Starts the debug log on standard error.
    pub(super) fn start_log(&self, verbose: u8) {
        let level = match verbose {
            0 | 1 => "warn",
            2 => "mesos_iac=debug",
            _ => "mesos_iac=trace",
        };
        let filter = EnvFilter::try_from_env("MESOS_IAC_LOG").unwrap_or_else(|_| EnvFilter::new(level));
        let log = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_writer(std::io::stderr)
            .with_ansi(!self.no_color && std::io::stderr().is_terminal());
        // Initialization fails if a test has already installed a logger. In that case, keep the existing logger.
        let _already = log.without_time().try_init();
    }

    /// Writes a message to standard error.
    pub(super) fn print_to_stderr(text: &str) {
        // Ignore write errors, because there is nowhere else to report them.
        let _closed = print_above_live_lines(|| std::io::stderr().write_all(text.as_bytes()));
    }
}

/// Looks up the name of the current user in /etc/passwd. This is the fallback for containers, which often do not set
/// `USER`.
fn user_name_from_passwd() -> Option<String> {
    let id = rustix::process::getuid().as_raw().to_string();
    let accounts = std::fs::read_to_string("/etc/passwd").ok()?;
    let account = accounts.lines().find(|line| line.split(':').nth(2) == Some(&id))?;
    account.split(':').next().map(ToOwned::to_owned)
}
