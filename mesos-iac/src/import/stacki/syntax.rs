//! Parser for the Python expressions in Stacki's conditions.
//!
//! The parser distinguishes two errors. Text that Python would certainly reject is a syntax error, and Stacki 5 treats
//! such a condition as false. Text that the parser cannot read but that may be valid Python is reported as unsupported,
//! because Stacki might evaluate it as true.

use super::cond::{CondError, DOT_PLACEHOLDER, Release};
use super::python::Value;

/// Maximum number of tokens in a condition. Together with `MAX_BRACKET_DEPTH`, it limits the recursion depth of parsing
/// and evaluation.
const MAX_TOKENS: usize = 500;
const MAX_BRACKET_DEPTH: usize = 20;

const KEYWORDS: [&str; 26] = [
    "and", "as", "assert", "break", "class", "continue", "def", "del", "elif", "else", "except", "finally", "from",
    "global", "if", "import", "in", "is", "not", "or", "pass", "raise", "return", "try", "while", "with",
];
const UNSUPPORTED_WORDS: [&str; 7] = ["__debug__", "async", "await", "for", "lambda", "nonlocal", "yield"];
const UNSUPPORTED_SYMBOLS: [&str; 4] = ["**", "<<", ">>", ":="];
const SYMBOLS: [&str; 24] = [
    "==", "!=", "<=", ">=", "<>", "<", ">", "(", ")", "[", "]", ",", ":", "+", "-", "*", "%", "&", "|", "=", "!", ";",
    "$", "?",
];

/// Binary operators, from the lowest to the highest precedence.
const OPERATORS: [&[&str]; 4] = [&["|"], &["&"], &["+", "-"], &["*", "%"]];

type Result<T> = std::result::Result<T, CondError>;

#[derive(Debug, Clone)]
pub(super) enum Expr {
    Constant(Value),
    /// An attribute name, such as `os.version`. Its dots are not replaced by placeholders.
    Name(String),
    List(Vec<Self>),
    Tuple(Vec<Self>),
    Not(Box<Self>),
    And(Box<[Self; 2]>),
    Or(Box<[Self; 2]>),
    /// A conditional expression: the test, the value if the test is true, and the value otherwise.
    If(Box<[Self; 3]>),
    Compare(Box<Self>, Vec<(&'static str, Self)>),
    Binary(&'static str, Box<[Self; 2]>),
    Index(Box<[Self; 2]>),
    /// A slice `sequence[start:end]`, with the three operands in that order.
    Slice(Box<[Self; 3]>),
    /// A function call. Evaluating a call always fails, because Stacki makes no functions available to conditions.
    Call,
}

/// A parsed expression and the names of the attributes that it reads.
#[derive(Debug, Clone)]
pub(super) struct ParsedExpr {
    pub(super) expr: Expr,
    pub(super) names: Vec<String>,
    pub(super) has_call: bool,
}

#[derive(Debug, Clone, PartialEq)]
enum Token {
    Name(String),
    Constant(Value),
    Text(String),
    Symbol(&'static str),
}

/// Parses a condition. First applies the text substitutions of the given Stacki release, such as `&&` to `and`. As in
/// Stacki, they also affect quoted strings.
pub(super) fn parse(text: &str, release: Release) -> Result<ParsedExpr> {
    let mut text = match release {
        _ if text.is_empty() => "1".to_owned(),
        Release::Rocks => text.to_owned(),
        _ => text.replace('.', DOT_PLACEHOLDER),
    };
    if release == Release::Stacki4 {
        text = text
            .replace("&&", " and ")
            .replace("||", " or ")
            .replace("!=", " is not ");
    }
    let mut tokens = tokenize(&text, release)?;
    tokens.reverse();
    let mut parser = Parser {
        tokens,
        names: Vec::new(),
        has_call: false,
    };
    let expr = parser.parse_expression_or_tuple()?;
    match parser.tokens.is_empty() {
        true => Ok(ParsedExpr {
            expr,
            names: parser.names,
            has_call: parser.has_call,
        }),
        false => Err(CondError::Syntax),
    }
}

fn tokenize(text: &str, release: Release) -> Result<Vec<Token>> {
    let mut rest = text.trim_end_matches('\n');
    let mut tokens = Vec::new();
    let mut depth = 0_usize;
    while let Some(first) = rest.chars().next() {
        let word_length = rest
            .bytes()
            .take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.'))
            .count();
        if matches!(first, ' ' | '\t') || first == '\n' && depth > 0 {
            rest = &rest[1..];
        } else if first == '\n' && !tokens.is_empty() && rest.trim_start().starts_with(|c| c != '#') {
            return Err(CondError::Syntax);
        } else if first == '#' {
            rest = rest.trim_start_matches(|c| c != '\n');
        } else if matches!(first, '\'' | '"') {
            tokens.push(read_string(&mut rest, first)?);
        } else if word_length > 0 {
            let word;
            (word, rest) = rest.split_at(word_length);
            if rest.starts_with(['\'', '"']) && word.chars().all(|c| "bfruBFRU".contains(c)) {
                return Err(CondError::unsupported("a prefix of a string"));
            }
            tokens.push(read_word(word, release)?);
        } else if let Some(symbol) = UNSUPPORTED_SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
            return Err(CondError::unsupported(format!("`{symbol}`")));
        } else if let Some(symbol) = SYMBOLS.into_iter().find(|symbol| rest.starts_with(symbol)) {
            rest = &rest[symbol.len()..];
            match symbol {
                "(" | "[" => depth += 1,
                ")" | "]" => depth = depth.saturating_sub(1),
                _ => {}
            }
            let is_unequal = symbol == "<>" && release != Release::Stacki5;
            tokens.push(Token::Symbol(if is_unequal { "!=" } else { symbol }));
        } else {
            return Err(CondError::unsupported(format!("the character {first:?}")));
        }
        if tokens.len() > MAX_TOKENS || depth > MAX_BRACKET_DEPTH {
            return Err(CondError::unsupported("an expression of this size"));
        }
    }
    Ok(tokens)
}

fn read_word(word: &str, release: Release) -> Result<Token> {
    // Accept a word with a dot only if it is a floating-point number. Such words occur only in Rocks conditions,
    // because `parse` replaces each dot in a Stacki condition with `DOT_PLACEHOLDER`.
    if word.contains('.') {
        let number = word
            .parse()
            .map_err(|_| CondError::unsupported(format!("the dot in `{word}`")))?;
        return Ok(Token::Constant(Value::Float(number)));
    }
    if let Ok(boolean) = word.to_lowercase().parse() {
        // Rocks evaluates conditions with Python 2, where `True` and `False` are ordinary names, not keywords. Rocks
        // looks up every name as a host attribute. No attribute is named `True` or `False`, so both evaluate to `None`.
        return Ok(Token::Constant(if release == Release::Rocks {
            Value::None
        } else {
            Value::Bool(boolean)
        }));
    }
    if word.starts_with(|c: char| c.is_ascii_digit()) {
        return match word.parse() {
            Ok(number) if number == 0 || !word.starts_with('0') => Ok(Token::Constant(Value::Int(number))),
            Ok(_) if release == Release::Stacki5 => Err(CondError::Syntax),
            _ if word.contains(DOT_PLACEHOLDER) => Err(CondError::Syntax),
            _ => Err(CondError::unsupported(format!("the number `{word}`"))),
        };
    }
    if UNSUPPORTED_WORDS.contains(&word) || release != Release::Stacki5 && matches!(word, "exec" | "print") {
        return Err(CondError::unsupported(format!("`{word}`")));
    }
    let keyword = KEYWORDS.into_iter().find(|keyword| *keyword == word);
    Ok(keyword.map_or_else(|| Token::Name(word.replace(DOT_PLACEHOLDER, ".")), Token::Symbol))
}

fn read_string(rest: &mut &str, quote: char) -> Result<Token> {
    if rest.starts_with("'''") || rest.starts_with("\"\"\"") {
        return Err(CondError::unsupported("a string in triple quotes"));
    }
    let mut characters = rest[1..].chars();
    let mut text = String::new();
    loop {
        text.push(match characters.next() {
            None | Some('\n' | '\r' | '\0') => return Err(CondError::Syntax),
            Some(character) if character == quote => break,
            Some('\\') => match characters.next() {
                Some(escaped @ ('\\' | '\'' | '"')) => escaped,
                Some('n') => '\n',
                Some('t') => '\t',
                _ => return Err(CondError::unsupported("this escape sequence")),
            },
            Some(character) => character,
        });
    }
    *rest = characters.as_str();
    Ok(Token::Text(text))
}

struct Parser {
    /// Remaining tokens, in reverse order.
    tokens: Vec<Token>,
    names: Vec<String>,
    has_call: bool,
}

impl Parser {
    fn peek(&self, symbols: &[&str]) -> Option<&'static str> {
        match self.tokens.last() {
            Some(Token::Symbol(symbol)) if symbols.contains(symbol) => Some(symbol),
            _ => None,
        }
    }

    fn accept_any(&mut self, symbols: &[&str]) -> Option<&'static str> {
        let symbol = self.peek(symbols)?;
        self.tokens.pop();
        Some(symbol)
    }

    fn accept(&mut self, symbol: &str) -> bool {
        self.accept_any(&[symbol]).is_some()
    }

    fn require(&mut self, symbol: &str) -> Result<()> {
        self.accept(symbol).then_some(()).ok_or(CondError::Syntax)
    }

    /// Parses one expression, or a tuple without brackets.
    fn parse_expression_or_tuple(&mut self) -> Result<Expr> {
        let first = self.parse_expression()?;
        match self.accept(",") {
            true => Ok(Expr::Tuple([vec![first], self.parse_items()?].concat())),
            false => Ok(first),
        }
    }

    fn parse_items(&mut self) -> Result<Vec<Expr>> {
        let mut items = Vec::new();
        while !self.tokens.is_empty() && self.peek(&[")", "]"]).is_none() {
            items.push(self.parse_expression()?);
            if !self.accept(",") {
                break;
            }
        }
        Ok(items)
    }

    fn parse_expression(&mut self) -> Result<Expr> {
        let value = self.parse_disjunction()?;
        if !self.accept("if") {
            return Ok(value);
        }
        let test = self.parse_disjunction()?;
        self.require("else")?;
        Ok(Expr::If(Box::new([test, value, self.parse_expression()?])))
    }

    fn parse_disjunction(&mut self) -> Result<Expr> {
        let mut left = self.parse_conjunction()?;
        while self.accept("or") {
            left = Expr::Or(Box::new([left, self.parse_conjunction()?]));
        }
        Ok(left)
    }

    fn parse_conjunction(&mut self) -> Result<Expr> {
        let mut left = self.parse_negation()?;
        while self.accept("and") {
            left = Expr::And(Box::new([left, self.parse_negation()?]));
        }
        Ok(left)
    }

    fn parse_negation(&mut self) -> Result<Expr> {
        match self.accept("not") {
            true => Ok(Expr::Not(Box::new(self.parse_negation()?))),
            false => self.parse_comparison(),
        }
    }

    fn parse_comparison(&mut self) -> Result<Expr> {
        let first = self.parse_binary(0)?;
        let mut chain = Vec::new();
        while let Some(symbol) = self.accept_any(&["==", "!=", "<", "<=", ">", ">=", "in", "is", "not"]) {
            let operator = match symbol {
                "not" => self.require("in").map(|()| "not in")?,
                "is" if self.accept("not") => "is not",
                other => other,
            };
            chain.push((operator, self.parse_binary(0)?));
        }
        Ok(if chain.is_empty() {
            first
        } else {
            Expr::Compare(Box::new(first), chain)
        })
    }

    fn parse_binary(&mut self, level: usize) -> Result<Expr> {
        let Some(operators) = OPERATORS.get(level) else {
            return self.parse_operand();
        };
        let mut left = self.parse_binary(level + 1)?;
        while let Some(operator) = self.accept_any(operators) {
            left = Expr::Binary(operator, Box::new([left, self.parse_binary(level + 1)?]));
        }
        Ok(left)
    }

    fn parse_operand(&mut self) -> Result<Expr> {
        if let Some(sign) = self.accept_any(&["+", "-"]) {
            return Ok(Expr::Binary(
                sign,
                Box::new([Expr::Constant(Value::Int(0)), self.parse_operand()?]),
            ));
        }
        let mut value = self.parse_atom()?;
        while let Some(bracket) = self.accept_any(&["(", "["]) {
            value = if bracket == "(" {
                self.parse_call()?
            } else {
                self.parse_subscript(value)?
            };
        }
        Ok(value)
    }

    fn parse_call(&mut self) -> Result<Expr> {
        self.has_call = true;
        self.parse_items()?;
        if self.accept("=") {
            return Err(CondError::unsupported("a keyword argument"));
        }
        self.require(")").map(|()| Expr::Call)
    }

    fn parse_subscript(&mut self, sequence: Expr) -> Result<Expr> {
        let start = self.parse_slice_index(&[":"])?;
        let expr = match self.accept(":") {
            true => Expr::Slice(Box::new([sequence, start, self.parse_slice_index(&[":", ",", "]"])?])),
            false => Expr::Index(Box::new([sequence, start])),
        };
        if self.peek(&[":", ","]).is_some() {
            return Err(CondError::unsupported("an extended slice"));
        }
        self.require("]").map(|()| expr)
    }

    /// Parses the start or end index of a slice. A slice may omit an index, as in `[:2]`. If one of `symbols` comes
    /// next instead of an index, returns Python's `None`.
    fn parse_slice_index(&mut self, symbols: &[&str]) -> Result<Expr> {
        match self.peek(symbols) {
            Some(_) => Ok(Expr::Constant(Value::None)),
            None => self.parse_expression(),
        }
    }

    fn parse_atom(&mut self) -> Result<Expr> {
        Ok(match self.tokens.pop().ok_or(CondError::Syntax)? {
            Token::Constant(value) => Expr::Constant(value),
            Token::Text(mut text) => {
                while let Some(Token::Text(next)) = self.tokens.pop_if(|token| matches!(token, Token::Text(_))) {
                    text.push_str(&next);
                }
                Expr::Constant(Value::Text(text))
            }
            Token::Name(name) if name == "None" => Expr::Constant(Value::None),
            Token::Name(name) => {
                self.names.push(name.clone());
                Expr::Name(name)
            }
            Token::Symbol("(") if self.accept(")") => Expr::Tuple(Vec::new()),
            Token::Symbol("(") => {
                let inner = self.parse_expression_or_tuple()?;
                self.require(")")?;
                inner
            }
            Token::Symbol("[") => {
                let items = self.parse_items()?;
                self.require("]")?;
                Expr::List(items)
            }
            Token::Symbol("*") => return Err(CondError::unsupported("unpacking with `*`")),
            Token::Symbol(_) => return Err(CondError::Syntax),
        })
    }
}
