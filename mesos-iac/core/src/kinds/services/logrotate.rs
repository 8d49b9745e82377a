use crate::kinds::files::rendered::{RenderedFile, declare_rendered_file};
use crate::kinds::prelude::*;
use crate::model::warnings::{DECIMAL_MODE, decimal_mode_finding, warn};

/// Directives that start a script.
const SCRIPT_DIRECTIVES: [&str; 5] = ["prerotate", "postrotate", "firstaction", "lastaction", "preremove"];

/// Directives whose value starts with a number. `check` tests them, because a new host may get logrotate after the file.
const NUMERIC_DIRECTIVES: [&str; 8] = [
    "maxage",
    "maxsize",
    "minage",
    "minsize",
    "rotate",
    "shredcycles",
    "size",
    "start",
];

/// Ensures that log files are rotated. Declares the [`File`](crate::kinds::File) `/etc/logrotate.d/NAME`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("logrotate"));
/// cx.add(
///     logrotate("app")
///         .path("/var/log/app/*.log")
///         .frequency("daily")
///         .rotate(14)
///         .compress()
///         .postrotate("systemctl kill --signal HUP app.service"),
/// );
/// # Ok(())
/// # }
/// ```
///
/// The configuration file always contains `missingok` and `sharedscripts`. With `sharedscripts`, each script runs once
/// for all log files. A later directive overrides an earlier one. Other defaults come from `/etc/logrotate.conf`. This
/// resource does not install logrotate.
///
/// If logrotate is installed, it tests the new file first. An invalid value fails the change, and so does a log that
/// another file lists too.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(logrotate, standalone)]
pub struct LogrotateBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the configuration file does not exist.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    paths: Vec<String>,
    #[param(skip, default = vec!["missingok".to_owned(), "sharedscripts".to_owned()])]
    directives: Vec<String>,
    #[param(skip)]
    new_file_mode: Option<Mode>,
    deferred_error: DeferredError,
}

#[reference]
impl LogrotateBuilder {
    /// Adds a log file, or a pattern with `*`.
    pub fn path<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        let is_valid = path.starts_with('/') && !path.contains(|c: char| c.is_control() || "\"\\{}".contains(c));
        self.paths.push(format!("\"{path}\""));
        self.defer_error_unless(
            is_valid,
            "log path",
            path,
            "an absolute path without quotes, braces and backslashes",
        )
    }

    /// Sets the interval: `hourly`, `daily`, `weekly`, `monthly` or `yearly`.
    pub fn frequency<D>(self, frequency: impl Text<D>) -> Self {
        let frequency = frequency.as_text();
        let is_valid = ["hourly", "daily", "weekly", "monthly", "yearly"].contains(&frequency);
        let expected = "`hourly`, `daily`, `weekly`, `monthly` or `yearly`";
        self.defer_error_unless(is_valid, "frequency", frequency, expected)
            .directive(frequency)
    }

    /// Sets the number of old files to keep.
    pub fn rotate(self, count: u32) -> Self {
        self.directive(&format!("rotate {count}"))
    }

    /// Rotates a log file early if it grows larger than `size`, such as `100M`.
    pub fn maxsize<D>(self, size: impl Text<D>) -> Self {
        let size = size.as_text();
        let bytes = parse_size(size);
        self.defer_error_unless(
            bytes.is_some(),
            "log size",
            size,
            "a number with a unit, such as `100M`",
        )
        .directive(&format!("maxsize {}k", bytes.unwrap_or_default() / 1024))
    }

    /// Compresses old files.
    pub fn compress(self) -> Self {
        self.directive("compress")
    }

    /// Compresses old files except the newest one, because a program may still write to that file.
    pub fn delaycompress(self) -> Self {
        self.compress().directive("delaycompress")
    }

    /// Copies and truncates the file instead of renaming it, for programs that cannot reopen their log.
    pub fn copytruncate(self) -> Self {
        self.directive("copytruncate")
    }

    /// Does not rotate empty files.
    pub fn notifempty(self) -> Self {
        self.directive("notifempty")
    }

    /// Creates the new log file with this mode, owner and group.
    pub fn create<M: TryInto<Mode, Error: Into<Error>>>(
        mut self,
        mode: M,
        user: impl AsRef<str>,
        group: impl AsRef<str>,
    ) -> Self {
        let (user, group) = (user.as_ref(), group.as_ref());
        let mode = self.deferred_error.catch(mode.try_into()).unwrap_or(Mode::FILE);
        self.new_file_mode = Some(mode);
        self.add_user_and_group_directive(&format!("create {mode}"), user, group)
    }

    /// Rotates the files as this user and group. logrotate requires this setting if users other than root can write to
    /// the directory.
    pub fn su<D, E>(self, user: impl Text<D>, group: impl Text<E>) -> Self {
        let user = user.as_text();
        let group = group.as_text();
        self.add_user_and_group_directive("su", user, group)
    }

    /// Sets a shell script that runs before the rotation.
    pub fn prerotate<D>(self, script: impl Text<D>) -> Self {
        let script = script.as_text();
        self.add_script("prerotate", script)
    }

    /// Sets a shell script that runs after the rotation.
    pub fn postrotate<D>(self, script: impl Text<D>) -> Self {
        let script = script.as_text();
        self.add_script("postrotate", script)
    }

    /// Adds any other single-line directive, such as `dateext` or `maxage 30`.
    pub fn directive<D>(mut self, line: impl Text<D>) -> Self {
        let line = line.as_text();
        self.directives.extend(
            self.deferred_error
                .catch(validate_single_line("logrotate directive", line)),
        );
        let word = line.split_whitespace().next().unwrap_or_default();
        let value = line.split_whitespace().nth(1).unwrap_or_default();
        let lacks_number = NUMERIC_DIRECTIVES.contains(&word) && value.starts_with(|c: char| c.is_ascii_alphabetic());
        self = self.defer_error_unless(!lacks_number, "logrotate directive", line, "a number as its value");
        let is_valid = word.starts_with(|c: char| c.is_ascii_lowercase()) && word != "endscript";
        let expected = "a directive that neither starts nor ends a script";
        self.defer_error_unless(
            is_valid && !SCRIPT_DIRECTIVES.contains(&word),
            "logrotate directive",
            line,
            expected,
        )
    }

    fn add_user_and_group_directive(mut self, directive: &str, user: &str, group: &str) -> Self {
        self.deferred_error.catch(check_word("user", user, "_-.@$"));
        self.deferred_error.catch(check_word("group", group, "_-.@$"));
        self.directive(&format!("{directive} {user} {group}"))
    }

    fn add_script(mut self, directive: &str, script: &str) -> Self {
        // Do not indent the lines of the script, because indentation would change its here-documents.
        self.directives
            .push(format!("{directive}\n{}\n    endscript", script.trim_end()));
        let is_valid = !script.lines().any(|line| line.trim_start().starts_with("endscript"));
        self.defer_error_unless(
            is_valid,
            "logrotate script",
            script,
            "no line that starts with `endscript`",
        )
    }

    fn defer_error_unless(mut self, is_valid: bool, label: &str, value: &str, expected: &str) -> Self {
        if !is_valid {
            self.deferred_error
                .catch(Err::<(), _>(invalid_error(label, value, expected)));
        }
        self
    }
}

declare_rendered_file!(LogrotateBuilder);

impl RenderedFile for LogrotateBuilder {
    fn path(&self) -> Result<AbsPath> {
        // Reject dots in the name, because logrotate ignores files that end in `.bak`, `.disabled` and many other
        // extensions.
        validate_config_file_name("logrotate", &self.name, "-_")?;
        Ok(AbsPath::new(format!("/etc/logrotate.d/{}", self.name))?)
    }

    fn is_present(&self) -> bool {
        self.present
    }

    fn render_content(self) -> Result<String> {
        self.deferred_error.check()?;
        if self.paths.is_empty() {
            return Err(Error::message(format!(
                "incomplete log rotation {:?}: `.path(…)` is required",
                self.name
            )));
        }
        if let Some(mode) = self.new_file_mode.filter(|mode| mode.is_ambiguous()) {
            warn(decimal_mode_finding(&DECIMAL_MODE, "a new log file", mode));
        }
        Ok(format!(
            "{} {{\n    {}\n}}\n",
            self.paths.join(" "),
            self.directives.join("\n    ")
        ))
    }
}
