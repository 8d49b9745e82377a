//! Translates expressions. Each result is an operand to which a further `|filter` can be appended.

use super::lexer::Token;
use super::{Lookup, Result, Translator, Usage, quote};
use crate::{SyntaxError, filters, functions};

const MAX_DEPTH: usize = 40;

/// Limit on the tokens between two commas. minijinja needs space on the stack for each operator of such a chain.
const MAX_CHAIN: usize = 2000;

/// Binary operators, from the lowest precedence to the highest.
const OPERATORS: [&[&str]; 4] = [&["+", "-"], &["~"], &["*", "/", "//", "%"], &["**"]];

/// The translated arguments of a call.
#[derive(Default)]
struct Arguments {
    positional: Vec<String>,
    named: Vec<(String, String)>,
    /// The operands of `*` and `**`.
    spread: [Option<String>; 2],
}

impl Arguments {
    /// Returns the arguments of a helper filter: a list, and a map that keeps the order of the names.
    fn for_helper(&self) -> String {
        let named: Vec<_> = self
            .named
            .iter()
            .map(|(name, value)| format!("{},{value}", quote(name)))
            .collect();
        let [list, map] = self.spread.each_ref().map(|rest| {
            rest.as_ref()
                .map(|rest| format!("|_spread({rest})"))
                .unwrap_or_default()
        });
        format!("[{}]{list},[{}]|_dict{map}", self.positional.join(","), named.join(","))
    }

    fn for_macro(&self) -> String {
        let mut words: Vec<_> = self.positional.iter().map(|value| format!("{value}|_pass")).collect();
        words.extend(self.spread[0].iter().map(|rest| format!("*{rest}")));
        words.extend(self.named.iter().map(|(name, value)| format!("{name}={value}|_pass")));
        words.extend(self.spread[1].iter().map(|rest| format!("**{rest}")));
        words.join(",")
    }

    /// Returns the positional argument at `index` if it is a string literal.
    fn literal(&self, index: usize) -> Option<String> {
        serde_json::from_str(self.positional.get(index)?).ok()
    }
}

fn has_long_chain(tokens: &[Token]) -> bool {
    let (mut length, mut outer) = (0, Vec::new());
    tokens.iter().any(|token| {
        length += 1;
        match token {
            Token::Symbol("(" | "[" | "{") => outer.push(length),
            Token::Symbol(")" | "]" | "}") => length = outer.pop().unwrap_or_default(),
            Token::Symbol(",") => length = outer.last().copied().unwrap_or_default(),
            _ => {}
        }
        length > MAX_CHAIN && outer.len() <= MAX_DEPTH
    })
}

impl Translator {
    pub(super) fn parse_tag(
        &mut self,
        mut tokens: Vec<Token>,
        parse: fn(&mut Self) -> Result<String>,
    ) -> Result<String> {
        if has_long_chain(&tokens) {
            return Err(self.error(format!(
                "an expression has more than the allowed {MAX_CHAIN} terms and operators"
            )));
        }

        tokens.reverse();
        self.tokens = tokens;
        let translated = parse(self)?;
        match self.tokens.is_empty() {
            true => Ok(translated),
            false => Err(self.unexpected("the end of the tag")),
        }
    }

    pub(super) const fn error(&self, reason: String) -> SyntaxError {
        SyntaxError {
            line: self.line,
            reason,
        }
    }

    pub(super) fn unexpected(&self, expected: &str) -> SyntaxError {
        let found = match self.tokens.last() {
            Some(Token::Name(word) | Token::Number(word)) => format!("`{word}`"),
            Some(Token::Symbol(symbol)) => format!("`{symbol}`"),
            Some(Token::Text(_)) => "string".to_owned(),
            None => "end of the tag".to_owned(),
        };
        self.error(format!("unexpected {found}: expected {expected}"))
    }

    pub(super) fn usage(&self, name: &str) -> Usage {
        Usage {
            line: self.line,
            name: name.to_owned(),
        }
    }

    /// Returns the name or symbol that follows after `offset` other tokens.
    pub(super) fn peek(&self, offset: usize) -> Option<&str> {
        match self.tokens.iter().rev().nth(offset)? {
            Token::Name(name) => Some(name),
            Token::Symbol(symbol) => Some(symbol),
            Token::Text(_) | Token::Number(_) => None,
        }
    }

    pub(super) fn accept(&mut self, word: &str) -> bool {
        self.peek(0) == Some(word) && self.tokens.pop().is_some()
    }

    fn accept_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        words.iter().copied().find(|word| self.accept(word))
    }

    pub(super) fn expect(&mut self, word: &str) -> Result<()> {
        self.accept(word)
            .then_some(())
            .ok_or_else(|| self.unexpected(&format!("`{word}`")))
    }

    pub(super) fn name(&mut self) -> Result<String> {
        match self.tokens.pop_if(|token| matches!(token, Token::Name(_))) {
            Some(Token::Name(name)) => Ok(name),
            _ => Err(self.unexpected("a name")),
        }
    }

    /// Parses items that are separated by commas, up to and including `end`.
    pub(super) fn separated<T>(&mut self, end: &str, mut parse: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = Vec::new();
        while !self.accept(end) {
            items.push(parse(self)?);
            if self.peek(0) != Some(end) && !self.accept(",") {
                return Err(self.unexpected(&format!("`,` or `{end}`")));
            }
        }
        Ok(items)
    }

    pub(super) fn nested(&mut self, parse: impl FnOnce(&mut Self) -> Result<String>) -> Result<String> {
        if self.depth == MAX_DEPTH {
            return Err(self.error(format!("an expression has more than the allowed {MAX_DEPTH} levels")));
        }
        self.depth += 1;
        let result = parse(self);
        self.depth -= 1;
        result
    }

    /// Parses an expression, or several that commas join to a tuple.
    pub(super) fn tuple(&mut self) -> Result<String> {
        self.tuple_of(Self::expression)
    }

    pub(super) fn tuple_of(&mut self, parse: fn(&mut Self) -> Result<String>) -> Result<String> {
        let mut items = vec![parse(self)?];
        if self.peek(0) != Some(",") {
            return Ok(items.concat());
        }
        while self.accept(",") && !self.tokens.is_empty() && self.peek(0) != Some(")") {
            items.push(parse(self)?);
        }
        Ok(format!("[{}]|_tuple", items.join(",")))
    }

    pub(super) fn expression(&mut self) -> Result<String> {
        self.nested(|this| {
            let mut value = this.disjunction()?;
            while this.accept("if") {
                let condition = this.disjunction()?;
                let other = if this.accept("else") {
                    this.expression()?
                } else {
                    "0|_blank".to_owned()
                };
                value = format!("({value} if {condition}|_condition else {other})");
            }
            Ok(value)
        })
    }

    pub(super) fn disjunction(&mut self) -> Result<String> {
        self.logical("or", |this| this.logical("and", Self::negation))
    }

    fn logical(&mut self, operator: &str, parse: fn(&mut Self) -> Result<String>) -> Result<String> {
        let mut operands = vec![parse(self)?];
        while self.accept(operator) {
            operands.push(parse(self)?);
        }
        Ok(match &operands[..] {
            [only] => only.clone(),
            _ => format!("({})", operands.join(&format!("|_condition {operator} "))),
        })
    }

    fn negation(&mut self) -> Result<String> {
        match self.accept("not") {
            true => Ok(self.nested(Self::negation)? + "|_not"),
            false => self.comparison(),
        }
    }

    fn comparison(&mut self) -> Result<String> {
        let first = self.binary(0)?;
        let mut rest = Vec::new();
        loop {
            let is_negated = self.peek(1) == Some("in") && self.accept("not");
            let Some(operator) = self.accept_any(&["==", "!=", "<", "<=", ">", ">=", "in"]) else {
                break;
            };
            rest.extend([quote(if is_negated { "not in" } else { operator }), self.binary(0)?]);
        }
        Ok(if rest.is_empty() {
            first
        } else {
            format!("{first}|_compare([{}])", rest.join(","))
        })
    }

    fn binary(&mut self, level: usize) -> Result<String> {
        let Some(operators) = OPERATORS.get(level) else {
            let operand = self.signed()?;
            return self.filters_and_tests(operand);
        };
        let mut value = self.binary(level + 1)?;
        while let Some(operator) = self.accept_any(operators) {
            value = format!("{value}|_operate({},{})", quote(operator), self.binary(level + 1)?);
        }
        Ok(value)
    }

    fn signed(&mut self) -> Result<String> {
        match self.accept_any(&["-", "+"]) {
            Some(sign) => Ok(format!("0|_operate({},{})", quote(sign), self.nested(Self::signed)?)),
            None => self.operand(),
        }
    }

    /// Parses a primary expression with its attributes, subscripts and calls.
    fn operand(&mut self) -> Result<String> {
        let mut value = self.primary()?;
        while let Some(symbol) = self.accept_any(&[".", "[", "("]) {
            let suffix = match symbol {
                "." => self.member()?,
                "[" => self.subscript()?,
                _ => format!("|_call({})", self.arguments()?.for_helper()),
            };
            value += &suffix;
        }
        Ok(value)
    }

    fn member(&mut self) -> Result<String> {
        if let Some(Token::Number(index)) = self.tokens.pop_if(|token| matches!(token, Token::Number(_))) {
            return Ok(format!("|_item({index})"));
        }
        let name = self.name()?;
        if !self.accept("(") {
            return Ok(format!("|_item({})", quote(&name)));
        }
        self.result.methods.push(self.usage(&name));
        Ok(format!("|_method({},{})", quote(&name), self.arguments()?.for_helper()))
    }

    fn subscript(&mut self) -> Result<String> {
        let mut parts = Vec::new();
        while parts.is_empty() || parts.len() < 3 && self.accept(":") {
            let is_omitted = self.peek(0) == Some(":") || !parts.is_empty() && self.peek(0) == Some("]");
            parts.push(if is_omitted { "none".to_owned() } else { self.tuple()? });
        }
        self.expect("]")?;
        Ok(match &parts[..] {
            [key] => format!("|_item({key})"),
            _ => format!("|_slice([{}])", parts.join(",")),
        })
    }

    fn primary(&mut self) -> Result<String> {
        let is_value = |token: &mut Token| !matches!(token, Token::Symbol(symbol) if !"([{".contains(*symbol));
        match self.tokens.pop_if(is_value) {
            Some(Token::Name(name)) => self.named_value(&name),
            Some(Token::Number(number)) => Ok(number),
            Some(Token::Text(mut text)) => {
                while let Some(Token::Text(more)) = self.tokens.pop_if(|token| matches!(token, Token::Text(_))) {
                    text += &more;
                }
                Ok(quote(&text))
            }
            Some(Token::Symbol("(")) if self.accept(")") => Ok("[]|_tuple".to_owned()),
            Some(Token::Symbol("(")) => self.tuple().and_then(|value| self.expect(")").map(|()| value)),
            Some(Token::Symbol("[")) => Ok(format!("[{}]|_list", self.separated("]", Self::expression)?.join(","))),
            Some(Token::Symbol(_)) => {
                let entries = self.separated("}", |this| {
                    let key = this.expression()?;
                    this.expect(":")?;
                    Ok(format!("{key},{}", this.expression()?))
                })?;
                Ok(format!("[{}]|_dict", entries.join(",")))
            }
            None => Err(self.unexpected("a value")),
        }
    }

    fn named_value(&mut self, name: &str) -> Result<String> {
        if ["true", "false", "none", "True", "False", "None"].contains(&name) {
            return Ok(name.to_lowercase());
        }
        if ["varargs", "kwargs"].contains(&name) && !self.is_defined(name) && self.is_in_macro() {
            // minijinja rejects a call with further arguments, so there are none.
            return Ok(if name == "kwargs" { "[]|_dict" } else { "[]|_tuple" }.to_owned());
        }
        // minijinja recognizes a call of a block only in its plain form.
        if name == "self" && self.accept(".") {
            let block = self.name()?;
            self.expect("(")?;
            return self.expect(")").map(|()| format!("self.{block}()"));
        }
        if !self.accept("(") {
            self.read_variable(name);
            return Ok(format!("{name}|_variable({})", quote(name)));
        }
        let arguments = self.arguments()?;
        if self.is_defined(name) || !functions::is_function(name) {
            self.read_variable(name);
            return Ok(format!("{name}({})", arguments.for_macro()));
        }
        functions::check_call(name).map_err(|reason| self.error(reason))?;
        if ["lookup", "query", "q"].contains(&name) {
            let has = |option| arguments.named.iter().any(|(name, _)| name == option);
            self.result.lookups.push(Lookup {
                line: self.line,
                arguments: (0..arguments.positional.len())
                    .map(|index| arguments.literal(index))
                    .collect(),
                may_be_missing: has("errors"),
                has_variables: has("template_vars"),
            });
        }
        Ok(format!("{}|_function({})", quote(name), arguments.for_helper()))
    }

    /// Parses the call in a `call` tag, to which minijinja adds the argument `caller`.
    pub(super) fn macro_call(&mut self) -> Result<String> {
        let name = self.dotted_name()?;
        self.read_variable(name.split('.').next().unwrap_or_default());
        self.expect("(")?;
        Ok(format!("{name}({})", self.arguments()?.for_macro()))
    }

    /// Parses the arguments after an opening parenthesis.
    fn arguments(&mut self) -> Result<Arguments> {
        let mut arguments = Arguments::default();
        self.separated(")", |this| {
            if let Some(stars) = this.accept_any(&["*", "**"]) {
                arguments.spread[stars.len() - 1] = Some(this.expression()?);
            } else if this.peek(1) == Some("=") {
                let name = this.name()?;
                this.expect("=")?;
                arguments.named.push((name, this.expression()?));
            } else {
                arguments.positional.push(this.expression()?);
            }
            Ok(())
        })?;
        Ok(arguments)
    }

    fn dotted_name(&mut self) -> Result<String> {
        let mut name = self.name()?;
        while self.accept(".") {
            name = format!("{name}.{}", self.name()?);
        }
        Ok(name)
    }

    pub(super) fn filters_and_tests(&mut self, mut value: String) -> Result<String> {
        while let Some(symbol) = self.accept_any(&["|", "is"]) {
            let word = self.peek(usize::from(self.peek(0) == Some("not")));
            if matches!(word, Some("default" | "d" | "defined" | "undefined"))
                && let Some((name, _)) = value.split_once("|_variable(")
            {
                self.result.guarded_variables.insert(name.to_owned());
            }
            value += &if symbol == "|" { self.filter()? } else { self.test()? };
        }
        Ok(value)
    }

    pub(super) fn filter(&mut self) -> Result<String> {
        let name = self.dotted_name()?;
        let arguments = if self.accept("(") {
            self.arguments()?
        } else {
            Arguments::default()
        };
        self.result.filters.push(self.usage(&name));
        let used = |index| arguments.literal(index).map(|name| self.usage(&name));
        match filters::short_name(&name) {
            "map" => self.result.filters.extend(used(0)),
            "select" | "reject" => self.result.tests.extend(used(0)),
            "selectattr" | "rejectattr" => self.result.tests.extend(used(1)),
            "random" | "shuffle" if arguments.named.iter().all(|(name, _)| name != "seed") => {
                return Err(self.error(format!("filter `{name}`: {}", filters::MISSING_SEED)));
            }
            _ => {}
        }
        Ok(format!("|_filter({},{})", quote(&name), arguments.for_helper()))
    }

    fn test(&mut self) -> Result<String> {
        let negation = if self.accept("not") { "|_not" } else { "" };
        let name = self.dotted_name()?;
        let mut arguments = Arguments::default();
        match self.tokens.last() {
            Some(Token::Symbol("(")) => {
                self.expect("(")?;
                arguments = self.arguments()?;
            }
            Some(Token::Name(word)) if ["if", "else", "or", "and"].contains(&word.as_str()) => {}
            Some(Token::Name(_) | Token::Text(_) | Token::Number(_) | Token::Symbol("[" | "{")) => {
                arguments.positional.push(self.operand()?);
            }
            _ => {}
        }
        self.result.tests.push(self.usage(&name));
        Ok(format!("|_test({},{}){negation}", quote(&name), arguments.for_helper()))
    }
}
