//! Simplified parser for shell code. It finds the programs that a script starts, with their arguments.

/// Splits shell code into commands, and each command into words.
///
/// Commands end at `;`, `&`, `|` and line breaks outside of quotes. Quotes and comments are removed. `$(…)` and
/// backticks remain part of their word. The operator of a redirection (`>`, `2>>`) is a separate word, followed by its
/// target.
pub(crate) fn split_commands(text: &str) -> Vec<Vec<String>> {
    let mut splitter = CommandSplitter::default();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next() {
                Some('\n') | None => {}
                Some(next) => splitter.push(next),
            },
            '\'' => {
                splitter.start_word();
                chars.by_ref().take_while(|c| *c != '\'').for_each(|c| splitter.push(c));
            }
            '"' => {
                splitter.start_word();
                while let Some(c) = chars.next().filter(|c| *c != '"') {
                    match (c, chars.peek()) {
                        ('\\', Some('"' | '\\' | '`')) => splitter.push_all(chars.next()),
                        _ => splitter.push(c),
                    }
                }
            }
            '`' => {
                splitter.push('`');
                chars.by_ref().take_while(|c| *c != '`').for_each(|c| splitter.push(c));
                splitter.push('`');
            }
            '$' if chars.peek() == Some(&'(') => {
                splitter.push('$');
                let mut depth = 0;
                for c in chars.by_ref() {
                    splitter.push(c);
                    depth += match c {
                        '(' => 1,
                        ')' => -1,
                        _ => 0,
                    };
                    if depth == 0 {
                        break;
                    }
                }
            }
            '#' if splitter.word.is_none() => {
                while chars.peek().is_some_and(|c| *c != '\n') {
                    chars.next();
                }
            }
            '>' => {
                // Digits directly before `>` are a file descriptor, as in `2>`. Make them part of the operator.
                let descriptor = splitter
                    .word
                    .take_if(|word| word.bytes().all(|byte| byte.is_ascii_digit()));
                splitter.end_word();
                descriptor
                    .into_iter()
                    .for_each(|digits| splitter.push_all(digits.chars()));
                splitter.push('>');
                while let Some(next) = chars.next_if(|c| matches!(c, '>' | '&' | '|')) {
                    splitter.push(next);
                }
                splitter.end_word();
            }
            ';' | '&' | '|' | '\n' => splitter.end_command(),
            c if c.is_whitespace() => splitter.end_word(),
            c => splitter.push(c),
        }
    }
    splitter.end_command();
    splitter.commands
}

/// Splits a single command into words.
pub(crate) fn split_words(text: &str) -> Vec<String> {
    split_commands(text).concat()
}

/// If the command has the form `sh -c SCRIPT`, with any common shell, returns the commands in the script. Otherwise
/// returns the command itself.
pub(crate) fn unwrap_shell(words: &[String]) -> Vec<Vec<String>> {
    let [program, arguments @ ..] = skip_wrappers(words) else {
        return Vec::new();
    };
    let script = match program_name(program) {
        "sh" | "bash" | "dash" | "ash" => arguments.windows(2).find_map(|pair| match pair {
            [option, script] if option.starts_with('-') && option.ends_with('c') => Some(script),
            _ => None,
        }),
        _ => None,
    };
    match script {
        Some(script) => split_commands(script)
            .iter()
            .flat_map(|words| unwrap_shell(words))
            .collect(),
        None => vec![words.to_vec()],
    }
}

/// Skips the words that precede the program name. These words are variable assignments, wrappers such as `sudo` and
/// `env`, and the options of the wrappers.
pub(crate) fn skip_wrappers(words: &[String]) -> &[String] {
    let mut words = words;
    while let [first, rest @ ..] = words {
        let precedes_program = matches!(
            program_name(first),
            "sudo" | "exec" | "env" | "nohup" | "nice" | "ionice" | "then" | "do" | "else" | "if" | "!"
        ) || (first.starts_with('-') && !rest.is_empty() && !first.contains('/'))
            || is_assignment(first);
        if !precedes_program {
            break;
        }
        words = rest;
    }
    words
}

/// Returns the name of a program without its directory and without the prefixes that systemd allows, such as `-` and
/// `@`.
pub(crate) fn program_name(word: &str) -> &str {
    let word = word.trim_start_matches(['-', '@', '+', '!', ':']);
    word.rsplit('/').next().unwrap_or(word)
}

fn is_assignment(word: &str) -> bool {
    word.split_once('=').is_some_and(|(name, _)| is_variable_name(name))
}

fn is_variable_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

#[derive(Default)]
struct CommandSplitter {
    word: Option<String>,
    words: Vec<String>,
    commands: Vec<Vec<String>>,
}

impl CommandSplitter {
    /// Starts a word without adding a character. This lets empty quotes (`""`) produce an empty word.
    fn start_word(&mut self) {
        self.word.get_or_insert_default();
    }

    fn push(&mut self, c: char) {
        self.word.get_or_insert_default().push(c);
    }

    fn push_all(&mut self, chars: impl IntoIterator<Item = char>) {
        chars.into_iter().for_each(|c| self.push(c));
    }

    fn end_word(&mut self) {
        self.words.extend(self.word.take());
    }

    fn end_command(&mut self) {
        self.end_word();
        if !self.words.is_empty() {
            self.commands.push(std::mem::take(&mut self.words));
        }
    }
}

/// A variable in a file such as `/etc/default/mesos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Variable {
    pub(crate) name: String,
    /// Value without quotes. References to other variables, such as `$X`, are not replaced.
    pub(crate) value: String,
}

/// Returns the variables assigned in a shell script or a systemd environment file. Recognizes lines such as
/// `NAME=value` and `export NAME=value`.
pub(crate) fn parse_variables(text: &str) -> impl Iterator<Item = Variable> {
    text.lines().filter_map(|line| {
        let line = line.trim();
        let line = line.strip_prefix("export ").unwrap_or(line).trim_start();
        let (name, value) = line.split_once('=')?;
        is_variable_name(name).then(|| Variable {
            name: name.to_owned(),
            value: unquote(value),
        })
    })
}

fn unquote(value: &str) -> String {
    let value = value.trim();
    for quote in ['"', '\''] {
        if let Some(rest) = value.strip_prefix(quote)
            && let Some((inner, _)) = rest.split_once(quote)
        {
            return inner.to_owned();
        }
    }
    // Strip a trailing comment. Only a `#` after a space starts a comment; a `#` within a word is part of the value.
    match value.split_once(" #") {
        Some((value, _)) => value.trim_end().to_owned(),
        None => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_commands_and_words() {
        assert_eq!(
            split_commands("a 'b c' \"d $(e f)\" g\\ h; i | j && k # l"),
            [vec!["a", "b c", "d $(e f)", "g h"], vec!["i"], vec!["j"], vec!["k"]]
        );
        assert_eq!(
            split_words("x --y=$(cat /etc/z w) `q r`"),
            ["x", "--y=$(cat /etc/z w)", "`q r`"]
        );
        assert_eq!(split_words("a \\\n  b ''"), ["a", "b", ""]);
        assert_eq!(split_words("a#b #c"), ["a#b"]);
    }

    #[test]
    fn redirections_are_separate_words() {
        assert_eq!(
            split_words("make >/etc/x 2>>/var/log/y 3"),
            ["make", ">", "/etc/x", "2>>", "/var/log/y", "3"]
        );
        assert_eq!(split_words("make >&2"), ["make", ">&", "2"]);
    }

    #[test]
    fn skips_wrappers_before_the_program() {
        let program = |line: &str| skip_wrappers(&split_words(line)).join(" ");
        assert_eq!(program("sudo -n A=b /sbin/iptables -F"), "/sbin/iptables -F");
        assert_eq!(program("exec /usr/bin/marathon"), "/usr/bin/marathon");
        assert_eq!(program_name("-/usr/bin/rm"), "rm");
        assert_eq!(program_name("@rm"), "rm");
    }

    #[test]
    fn extracts_commands_from_inline_shell_script() {
        let words = split_words("/bin/bash -c \"rm -f /x && exec /usr/sbin/mesos-slave --ip=$(hostname -i)\"");
        let commands = unwrap_shell(&words);
        assert_eq!(commands[0], ["rm", "-f", "/x"]);
        assert_eq!(commands[1], ["exec", "/usr/sbin/mesos-slave", "--ip=$(hostname -i)"]);
        assert_eq!(unwrap_shell(&split_words("/usr/bin/x -c y")).len(), 1);
    }

    #[test]
    fn parses_variable_assignments() {
        let text =
            "# PORT=1\nPORT=5050\nexport ULIMIT=\"-n 8192\"\nZK=`cat /etc/mesos/zk`\nX='a b' # c\n[ -z $Y ] && Y=1\n";
        let result: Vec<_> = parse_variables(text).map(|v| (v.name, v.value)).collect();
        let expected = [
            ("PORT", "5050"),
            ("ULIMIT", "-n 8192"),
            ("ZK", "`cat /etc/mesos/zk`"),
            ("X", "a b"),
        ];
        assert_eq!(
            result,
            expected.map(|(name, value)| (name.to_owned(), value.to_owned()))
        );
    }
}
