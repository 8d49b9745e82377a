use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use crate::kinds::{File, file};
use crate::model::warnings::{SUDO_PATTERN, warn};

/// Ensures that users may run commands with `sudo`. Declares the [`File`] `/etc/sudoers.d/NAME`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(sudo_rule("deploy").user("deploy").command("/usr/bin/systemctl restart app").no_password());
/// cx.add(sudo_rule("ops").group("ops").run_as("ALL").command("ALL"));
/// cx.add(sudo_rule("defaults").line("Defaults use_pty"));
/// # Ok(())
/// # }
/// ```
///
/// `visudo` checks the new file before it is put in place, so a syntax error never reaches `sudo`. `name` may contain
/// only letters, digits, `-` and `_`. `sudo` reads the files in the order of their names, and the last matching rule
/// applies.
///
/// The rule takes effect only if `/etc/sudoers` contains `@includedir /etc/sudoers.d` or `#includedir /etc/sudoers.d`.
/// The resource neither checks nor adds that line.
#[derive(Debug, Clone, Default, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(sudo_rule, standalone)]
pub struct SudoRuleBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the file with this rule does not exist.
    #[param(method = absent)]
    is_absent: bool,
    #[param(skip)]
    users: Vec<String>,
    /// Allows the commands to run as this user, or as any user with `ALL`. The default is root.
    #[param(each = run_as(user), parse = |user| format_account("", user))]
    run_as: Vec<String>,
    #[param(skip)]
    tags: Vec<&'static str>,
    /// Adds an allowed command, given as an absolute path or as `ALL`. If the command is given without arguments, any
    /// arguments are allowed. `*` matches any text; sudo-rs accepts it only as the whole last argument. Write a space
    /// in the path of the program as `\ `.
    #[param(each = command, parse = escape_command)]
    commands: Vec<String>,
    /// The items of `commands` whose characters have an explicit meaning.
    #[param(skip)]
    unambiguous: Vec<String>,
    /// Adds a raw `sudoers` line, such as a `Defaults` entry or an alias definition. The line is written before the
    /// rule.
    #[param(each = line, parse = |line| validate_single_line("sudoers line", line))]
    lines: Vec<String>,
    deferred_error: DeferredError,
}

#[reference]
impl SudoRuleBuilder {
    /// Adds a user to whom the rule applies.
    pub fn user<D>(mut self, user: impl Text<D>) -> Self {
        let user = user.as_text();
        self.users.extend(self.deferred_error.catch(format_account("", user)));
        self
    }

    /// Applies the rule to the members of a group.
    pub fn group<D>(mut self, group: impl Text<D>) -> Self {
        let group = group.as_text();
        self.users.extend(self.deferred_error.catch(format_account("%", group)));
        self
    }

    /// Adds an allowed command with exactly these arguments, or with none. No character is a wildcard.
    pub fn exact_command<D>(self, command: impl Text<D>) -> Self {
        self.add_unambiguous(escape_exact_command(command.as_text()))
    }

    /// Adds allowed commands with the wildcards `*`, `?` and `[…]`, or with `^…$` as a regular expression for the
    /// arguments.
    pub fn command_pattern<D>(self, pattern: impl Text<D>) -> Self {
        self.add_unambiguous(escape_command(pattern.as_text()))
    }

    fn add_unambiguous(mut self, escaped: Result<String>) -> Self {
        let escaped = self.deferred_error.catch(escaped);
        self.unambiguous.extend(escaped.clone());
        self.commands.extend(escaped);
        self
    }

    /// Allows the commands without a password (`NOPASSWD`).
    pub fn no_password(mut self) -> Self {
        self.tags.push("NOPASSWD: ");
        self
    }

    /// Lets the user set environment variables for the commands (`SETENV`).
    pub fn set_env(mut self) -> Self {
        self.tags.push("SETENV: ");
        self
    }

    fn path(&self) -> Result<String> {
        validate_config_file_name("sudo rule", &self.name, "-_")?;
        Ok(format!("/etc/sudoers.d/{}", self.name))
    }
}

/// Formats a user or group name for `sudoers`. Quotes the name if it has special characters, which can occur in names
/// from a directory service such as LDAP.
fn format_account(prefix: &str, name: &str) -> Result<String> {
    validate_account_name(name)?;
    if name.contains(['"', '\\']) || name.starts_with(['%', '#', '!']) {
        return Err(Error::message(format!(
            "invalid name {name:?} in a sudo rule: expected a user or group without a prefix, quotes or backslashes; \
             use `.group(…)` for a group, and `.line(…)` for other syntax"
        )));
    }
    match name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c)) {
        true => Ok(format!("{prefix}{name}")),
        false => Ok(format!("\"{prefix}{name}\"")),
    }
}

/// Escapes the characters that end a command in `sudoers`, so that an argument cannot add a second command to the rule.
fn escape_command(command: &str) -> Result<String> {
    let command = validate_single_line("sudo command", command)?;
    if command != "ALL" && !command.starts_with('/') && !command.starts_with("sudoedit /") {
        return Err(Error::message(format!(
            "invalid sudo command {command:?}: expected an absolute path, `sudoedit PATH` or `ALL`"
        )));
    }
    let (mut escaped, mut characters) = (String::new(), command.chars().peekable());
    let first_argument = command.replace(r"\ ", "").split_whitespace().nth(1).map(str::to_owned);
    let is_regex = first_argument.is_some_and(|word| word.starts_with('^')) && command.ends_with('$');
    let mut is_program = true;
    while let Some(c) = characters.next() {
        match c {
            '\\' if is_program && characters.next_if_eq(&' ').is_some() => escaped.push_str(r"\ "),
            '\\' if is_program => {
                return Err(invalid_error(
                    "sudo command",
                    &command,
                    "a program with backslashes only before spaces; use `.line(…)` for other syntax",
                ));
            }
            // sudo keeps the backslashes of a regular expression. Each keeps its next character from being syntax.
            '\\' if is_regex => escaped.extend(std::iter::once('\\').chain(characters.next())),
            // sudo removes one level of backslashes when it reads the file, and another when it matches the pattern.
            '\\' => match characters.next_if(|next| "*?[] ".contains(*next) || *next == '\\') {
                Some(next) if next != '\\' => escaped.extend(['\\', '\\', next]),
                _ => escaped.push_str(r"\\\\"),
            },
            ',' | ':' | '=' | '#' => escaped.extend(['\\', c]),
            c => {
                is_program &= c != ' ';
                escaped.push(c);
            }
        }
    }
    Ok(escaped)
}

/// Splits a command at its first space without a backslash.
fn split_program(command: &str) -> (&str, &str) {
    let mut spaces = command.match_indices(' ').map(|(index, _)| index);
    let end = spaces.find(|index| !command[..*index].ends_with('\\'));
    let (program, arguments) = command.split_at(end.unwrap_or(command.len()));
    (program, arguments.trim())
}

/// Escapes a command so that sudo matches nothing else.
fn escape_exact_command(command: &str) -> Result<String> {
    let command = validate_single_line("sudo command", command)?;
    let (program, arguments) = split_program(&command);
    let is_editor = program == "sudoedit" && arguments.starts_with('/');
    let is_one_program = program.starts_with('/') && !program.ends_with('/') && !program.contains(['*', '?', '[', ']']);
    require_valid(
        is_editor || is_one_program,
        "sudo command",
        &command,
        "the absolute path of one program, without wildcards, or `sudoedit PATH`",
    )?;
    let mut escaped = if is_editor {
        program.to_owned()
    } else {
        escape_command(program)?
    };
    escaped.push_str(if arguments.is_empty() { " \"\"" } else { " " });
    for c in arguments.chars() {
        escaped.push_str(match c {
            '\\' => r"\\\",
            '*' | '?' | '[' | ']' | '^' | '"' => r"\\",
            ',' | ':' | '=' | '#' | '\t' => r"\",
            ' ' if escaped.ends_with(' ') => r"\",
            _ => "",
        });
        escaped.push(c);
    }
    Ok(escaped)
}

/// Returns whether an escaped command has other pattern syntax than `*`.
fn has_pattern(escaped: &str) -> bool {
    let unquoted = with_sample_values(escaped)
        .replace(r"\\\\", "")
        .replace(r"\\?", "")
        .replace(r"\\[", "");
    unquoted.contains(['?', '[']) || split_program(escaped).1.starts_with('^')
}

impl Declare for SudoRuleBuilder {
    type Out = File;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.file", self.path()?)?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<File> {
        let path = self.path()?;
        self.deferred_error.check()?;
        if self.is_absent {
            return file(path).absent().build(host);
        }
        for command in &self.commands {
            if has_pattern(command) && !self.unambiguous.contains(command) {
                let message = format!("sudo reads `{command}` as a pattern, which allows other commands");
                warn(
                    SUDO_PATTERN
                        .finding(message)
                        .hint("use `.exact_command(…)`, or `.command_pattern(…)` for a pattern"),
                );
            }
        }
        let has_rule = self.users.len() + self.commands.len() + self.run_as.len() + self.tags.len() > 0;
        if has_rule || self.lines.is_empty() {
            if self.users.is_empty() || self.commands.is_empty() {
                return Err(Error::message(format!(
                    "incomplete sudo rule {}: `.command(…)` and either `.user(…)` or `.group(…)` are required",
                    self.name
                )));
            }
            if self.run_as.is_empty() {
                self.run_as.push("root".to_owned());
            }
            let [users, run_as, commands] = [self.users, self.run_as, self.commands].map(|list| list.join(", "));
            let tags = self.tags.concat();
            self.lines.push(format!("{users} ALL=({run_as}) {tags}{commands}"));
        }
        root_owned_file(&path)
            .mode(0o440)
            .content(self.lines.join("\n") + "\n")
            .verify(["visudo", "-c", "-f", "{}"])
            .build(host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Removes one level of backslashes. Returns `None` if a character of `syntax` has no backslash.
    fn unescape(text: &str, syntax: &str) -> Option<String> {
        let (mut plain, mut characters) = (String::new(), text.chars());
        while let Some(c) = characters.next() {
            plain.push(match c {
                '\\' => characters.next()?,
                c => Some(c).filter(|c| !syntax.contains(*c))?,
            });
        }
        Some(plain)
    }

    proptest::proptest! {
        /// sudo removes backslashes when it reads the file, and again when it matches the arguments.
        #[test]
        fn sudo_matches_the_declared_argument(argument in r#"(\\?[,:=#a"'!%ü]){1,8}"#) {
            let command = format!("/bin/echo {argument}");
            let pattern = unescape(&escape_command(&command).unwrap(), ",:=#").unwrap();
            assert_eq!(unescape(&pattern, "").unwrap(), command);
        }
    }
}
