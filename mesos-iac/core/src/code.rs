//! Pairs a value with the Rust source code that creates the value.
//!
//! The macros `built!` and `call!` execute a call and record its source text for the generated program. Every generated
//! call is thus also real code in this crate, where the compiler checks it. The importers also get the value that the
//! call returns, and can validate it.

#![expect(
    missing_docs,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only the importers use this module"
)]

use std::fmt;

/// Maximum length of an expression that is printed on one line.
const MAX_LINE_WIDTH: usize = 88;

/// Source code of a method chain: the first expression, followed by its method calls.
#[derive(Debug, Clone)]
pub struct MethodChain(Vec<String>);

impl MethodChain {
    pub fn new(start: impl Into<String>) -> Self {
        Self(vec![start.into()])
    }

    pub fn append_call(mut self, method: &str, arguments: &[String]) -> Self {
        self.0.push(format!(".{}", format_call(method, arguments)));
        self
    }

    /// Returns the code without the line breaks between its calls.
    pub(crate) fn on_one_line(&self) -> String {
        self.0.concat()
    }
}

impl fmt::Display for MethodChain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.0.concat();
        match self.0.split_first() {
            Some((start, calls)) if line.len() > MAX_LINE_WIDTH && !calls.is_empty() => {
                write!(f, "{start}\n{}", indent(&calls.join("\n")))
            }
            _ => f.write_str(&line),
        }
    }
}

pub fn format_call(function: &str, arguments: &[String]) -> String {
    let line = arguments.join(", ");
    match line.contains('\n') || arguments.len() > 1 && line.len() > MAX_LINE_WIDTH {
        true => format!("{function}(\n{},\n)", indent(&arguments.join(",\n"))),
        false => format!("{function}({line})"),
    }
}

pub fn indent(code: &str) -> String {
    code.lines()
        .map(|line| format!("    {line}"))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Converts any text to comment lines. Escapes the characters that terminals or the compiler treat specially.
pub fn format_as_comment(text: &str) -> String {
    let escape = |c: char| match c.is_ascii_graphic() || c == '\t' {
        true => c.to_string(),
        false => c.escape_debug().to_string(),
    };
    let line = |line: &str| {
        format!("// {}", line.chars().map(escape).collect::<String>())
            .trim_end()
            .to_owned()
    };
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Converts `text` to a lower-case identifier by joining its ASCII alphanumeric words with `separator`. Adds the prefix
/// `imported` if the result would not start with a letter.
pub fn to_identifier(text: &str, separator: &str) -> String {
    let mut words: Vec<&str> = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    if words
        .first()
        .is_none_or(|word| word.starts_with(|c: char| c.is_ascii_digit()))
    {
        words.insert(0, "imported");
    }
    words.join(separator).to_lowercase()
}

/// Returns `name` unchanged if it is not taken. Otherwise appends the lowest number, starting at 2, that makes the name
/// unique.
pub fn make_unique_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut candidate = name.to_owned();
    let mut number = 1;
    while is_taken(&candidate) {
        number += 1;
        candidate = format!("{name}{number}");
    }
    candidate
}

/// A value and the code that creates it.
#[derive(Debug, Clone)]
pub struct Built<T> {
    pub value: T,
    pub code: MethodChain,
}

impl<T> Built<T> {
    pub fn new(value: T, code: impl Into<String>) -> Self {
        Self {
            value,
            code: MethodChain::new(code),
        }
    }
}

/// An argument for the macros `built!` and `call!`. Provides both a value and the source code for that value.
pub trait Argument {
    type Value;

    /// Appends the source code of this argument to `arguments`, and returns the argument's value.
    fn record_source_code(self, arguments: &mut Vec<String>) -> Self::Value;
}

impl<T> Argument for Built<T> {
    type Value = T;

    fn record_source_code(self, arguments: &mut Vec<String>) -> T {
        arguments.push(self.code.to_string());
        self.value
    }
}

impl<'a, T> Argument for &'a Built<T> {
    type Value = &'a T;

    fn record_source_code(self, arguments: &mut Vec<String>) -> &'a T {
        arguments.push(format!("&{}", self.code));
        &self.value
    }
}

macro_rules! literals {
    ($($type:ty),*) => { $(
        impl Argument for $type {
            type Value = Self;

            fn record_source_code(self, arguments: &mut Vec<String>) -> Self {
                arguments.push(format!("{self:?}"));
                self
            }
        }
    )* };
}

literals!(
    &str,
    String,
    bool,
    u8,
    u16,
    u32,
    u64,
    usize,
    f64,
    Vec<String>,
    [&str; 1],
    [&str; 2],
    [u32; 1]
);

/// Evaluates a function call or a constant. Returns a `Built` with the value and the source code.
#[doc(hidden)]
#[macro_export]
macro_rules! __built {
    ($($path:ident)::+ ($($argument:expr),*)) => {{
        let arguments = &mut Vec::new();
        let value = $($path)::+($($crate::internal::code::Argument::record_source_code($argument, arguments)),*);
        let code = $crate::internal::code::format_call(&[$(stringify!($path)),+].join("::"), arguments);
        $crate::internal::code::Built::new(value, code)
    }};
    ($($path:ident)::+) => {
        $crate::internal::code::Built::new($($path)::+, [$(stringify!($path)),+].join("::"))
    };
}

/// Calls a method on the value of a `Built`. Returns a new `Built` whose source code includes the call.
#[doc(hidden)]
#[macro_export]
macro_rules! __call {
    ($receiver:expr, $method:ident($($argument:expr),*)) => {{
        let (receiver, arguments) = ($receiver, &mut Vec::new());
        let value = receiver.value.$method($($crate::internal::code::Argument::record_source_code($argument, arguments)),*);
        $crate::internal::code::Built { value, code: receiver.code.append_call(stringify!($method), arguments) }
    }};
}

pub use crate::{__built as built, __call as call};
