use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;

/// A program and its arguments. They are passed as a list and never interpreted by a shell.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandLine(Vec<String>);

/// An invalid command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandLineError {
    /// The command is empty, so it names no program.
    Empty,
    /// The program's name is empty or starts with `-`.
    Program(String),
    /// An argument contains a NUL byte, which cannot be passed to a program.
    Nul(String),
}

impl fmt::Display for CommandLineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("empty command: expected a program"),
            Self::Program(name) => write!(
                f,
                "invalid program {name:?}: expected a name that does not start with `-`"
            ),
            Self::Nul(argument) => write!(f, "invalid argument {argument:?}: it contains a NUL byte"),
        }
    }
}

impl std::error::Error for CommandLineError {}

impl CommandLine {
    /// Creates a command from the program and its arguments.
    ///
    /// # Errors
    /// The program name is missing or starts with `-`, or the name or an argument contains a NUL byte.
    pub fn new<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Result<Self, CommandLineError> {
        let words: Vec<String> = words.into_iter().map(Into::into).collect();
        let program = words.first().ok_or(CommandLineError::Empty)?;
        if program.is_empty() || program.starts_with('-') {
            return Err(CommandLineError::Program(program.clone()));
        }
        if let Some(word) = words.iter().find(|w| w.contains('\0')) {
            return Err(CommandLineError::Nul(word.clone()));
        }
        Ok(Self(words))
    }

    /// Returns the program.
    #[must_use]
    pub fn program(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }

    /// Returns the arguments, without the program.
    #[must_use]
    pub fn arguments(&self) -> &[String] {
        self.0.get(1..).unwrap_or_default()
    }
}

impl fmt::Display for CommandLine {
    /// Quotes the command for a POSIX shell, so that users can copy it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, word) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str(" ")?;
            }
            f.write_str(&super::shell::quote_if_needed(word))?;
        }
        Ok(())
    }
}

impl fmt::Debug for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for CommandLine {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CommandLine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::new(Vec::<String>::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_quoted_when_displayed() {
        let line = CommandLine::new(["echo", "a b", "it's", "", "--x=/y"]).unwrap();
        assert_eq!(line.to_string(), r"echo 'a b' 'it'\''s' '' --x=/y");
    }

    #[test]
    fn rejects_empty_and_option_like_programs() {
        assert_eq!(CommandLine::new::<&str>([]), Err(CommandLineError::Empty));
        assert!(CommandLine::new(["-rf"]).is_err());
        assert!(CommandLine::new([""]).is_err());
        assert!(CommandLine::new(["a", "b\0c"]).is_err());
    }
}
