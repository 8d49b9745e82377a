use super::{shell, unit};
use crate::kinds::Command;
use crate::lint::LintHost;
use crate::words::ResourceId;

/// A command that runs on a host.
#[derive(Debug)]
pub(crate) struct HostCommand<'c> {
    /// ID of the resource in which the command appears, such as a script file.
    pub(crate) id: &'c ResourceId,
    /// Location of the command as shown in lint messages, such as `line 3 of /etc/cron.d/x`.
    pub(crate) location: String,
    pub(crate) words: Vec<String>,
    pub(crate) runner: CommandRunner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandRunner {
    Cron,
    /// A systemd unit or an Upstart job runs the command.
    Init,
    Script,
    /// mesos-iac itself runs the command, because the definition declares it as a `Command` resource.
    Definition,
}

impl HostCommand<'_> {
    /// Returns the program and its arguments, without wrappers such as `sudo`.
    pub(crate) fn program_and_arguments(&self) -> &[String] {
        shell::skip_wrappers(&self.words)
    }
}

/// Returns all commands that a host runs from cron jobs, units, Upstart jobs, scripts and `Command` resources.
pub(crate) fn read_commands<'c>(host: &LintHost<'c>) -> Vec<HostCommand<'c>> {
    let mut result = Vec::new();
    let mut add = |id: &'c ResourceId, location: &str, commands: Vec<Vec<String>>, runner: CommandRunner| {
        let commands = commands.iter().flat_map(|words| shell::unwrap_shell(words));
        result.extend(commands.map(|words| HostCommand {
            id,
            location: location.to_owned(),
            words,
            runner,
        }));
    };
    for file in host.files() {
        let Some(table) = CronTableKind::from_path(file.path) else {
            continue;
        };
        for (index, line) in file.text.lines().enumerate() {
            if let Some(command) = cron_command(line, table) {
                let location = format!("line {} of {}", index + 1, file.path);
                add(file.id, &location, shell::split_commands(command), CommandRunner::Cron);
            }
        }
    }
    for unit in unit::read_units(host) {
        for line in unit
            .lines
            .iter()
            .filter(|line| line.section == "Service" && line.key.starts_with("Exec"))
        {
            let location = format!("`{}` in {}", line.key, unit.name);
            // Treat the line as a single command. systemd uses no shell, so `;` and `|` don't separate commands.
            add(
                unit.file.id,
                &location,
                vec![shell::split_words(&line.value)],
                CommandRunner::Init,
            );
        }
    }
    for file in host.files() {
        let is_upstart_job = file.path.starts_with("/etc/init/") && file.path.strip_suffix(".conf").is_some();
        let is_script = file
            .text
            .lines()
            .next()
            .is_some_and(|first| first.starts_with("#!") && first.contains("sh"));
        if is_script || is_upstart_job {
            let runner = if is_upstart_job {
                CommandRunner::Init
            } else {
                CommandRunner::Script
            };
            for (number, line) in join_continued_lines(&file.text) {
                let location = format!("line {number} of {}", file.path);
                add(file.id, &location, shell::split_commands(&line), runner);
            }
        }
    }
    for entry in host.catalog().resources() {
        let resource: &dyn std::any::Any = &*entry.resource;
        if let Some(command) = resource.downcast_ref::<Command>() {
            let command = &command.invocation().command;
            let arguments = command.arguments().iter().map(String::as_str);
            let words = std::iter::once(command.program()).chain(arguments).map(str::to_owned);
            add(
                &entry.id,
                "the command",
                vec![words.collect()],
                CommandRunner::Definition,
            );
        }
    }
    result
}

#[derive(Clone, Copy)]
enum CronTableKind {
    /// System-wide table, in which each line also names the user who runs the job.
    System,
    User,
}

impl CronTableKind {
    fn from_path(path: &str) -> Option<Self> {
        if path == "/etc/crontab" || path.starts_with("/etc/cron.d/") {
            Some(Self::System)
        } else if path.starts_with("/var/spool/cron/") {
            Some(Self::User)
        } else {
            None
        }
    }
}

/// Returns the command in a line of a cron table. Returns `None` for comments and variables.
fn cron_command(line: &str, table: CronTableKind) -> Option<&str> {
    let line = line.trim();
    let time_fields = match line.chars().next()? {
        '@' => 1,
        '*' | '0'..='9' => 5,
        _ => return None,
    };
    let fields = match table {
        CronTableKind::System => time_fields + 1,
        CronTableKind::User => time_fields,
    };
    let mut rest = line;
    for _ in 0..fields {
        rest = rest.split_once(char::is_whitespace)?.1.trim_start();
    }
    Some(rest)
}

/// Joins lines that end in `\` with the next line. Returns each joined line with the number of its first line.
fn join_continued_lines(text: &str) -> Vec<(usize, String)> {
    let mut joined = Vec::new();
    let mut lines = text.lines().enumerate();
    while let Some((index, line)) = lines.next() {
        let mut whole = line.to_owned();
        while let Some(start) = whole.strip_suffix('\\') {
            let next = lines.next().map_or("", |(_, line)| line);
            whole = format!("{start} {next}");
        }
        joined.push((index + 1, whole));
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_command_of_a_cron_job() {
        assert_eq!(cron_command("* * * * * root a  b", CronTableKind::System), Some("a  b"));
        assert_eq!(cron_command("@reboot root a b", CronTableKind::System), Some("a b"));
        assert_eq!(cron_command("*/5 0 * * 1 a b", CronTableKind::User), Some("a b"));
        assert_eq!(cron_command("# * * * * * root a", CronTableKind::System), None);
        assert_eq!(cron_command("MAILTO=root", CronTableKind::System), None);
    }

    #[test]
    fn joins_continued_lines() {
        assert_eq!(
            join_continued_lines("a \\\nb\nc"),
            [(1, "a  b".to_owned()), (3, "c".to_owned())]
        );
    }
}
