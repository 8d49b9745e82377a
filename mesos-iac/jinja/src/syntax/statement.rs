//! Translates statements, and tracks the names that they define.

use super::lexer::Token;
use super::{Include, Result, Translation, Translator, quote};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum ScopeKind {
    #[default]
    Plain,
    /// A branch of an `if`. Its names may exist after it.
    Branch,
    /// The body of a macro or block.
    Deferred,
    /// The body of a `set`, `filter` or `call` block.
    Captured,
}

#[derive(Debug, Default)]
pub(super) struct Scope {
    kind: ScopeKind,
    certain: BTreeSet<String>,
    possible: BTreeSet<String>,
}

impl Translator {
    pub(super) fn statement(&mut self) -> Result<String> {
        // Jinja allows a colon at the end, as in Python.
        if self.tokens.first() == Some(&Token::Symbol(":")) {
            self.tokens.remove(0);
        }
        let keyword = self.name()?;
        let rest = match keyword.as_str() {
            "if" | "elif" | "else" => self.branch(&keyword)?,
            "for" => self.for_loop()?,
            "set" => self.assignment()?,
            "with" => self.with_block()?,
            "do" => return Ok(format!("set _ = {}", self.tuple()?)),
            "macro" => {
                let name = self.name()?;
                self.define(&name);
                self.open(ScopeKind::Deferred, &["caller"]);
                name + &self.parameters()?
            }
            "call" => {
                self.open(ScopeKind::Captured, &[]);
                let parameters = if self.peek(0) == Some("(") {
                    self.parameters()?
                } else {
                    String::new()
                };
                format!("{parameters} {}", self.macro_call()?)
            }
            "filter" => {
                let first = self.filter()?;
                self.open(ScopeKind::Captured, &[]);
                self.filters_and_tests(first)?[1..].to_owned() + "|_text %}{% with"
            }
            "block" => {
                self.open(ScopeKind::Deferred, &["super"]);
                let name = self.name()?;
                self.accept("scoped");
                name
            }
            // Without `with`, the variables that the included template sets would stay.
            "include" => {
                return Ok(format!(
                    "with %}}{{% include {} %}}{{% endwith",
                    self.include(&keyword)?
                ));
            }
            "extends" | "import" | "from" => self.include(&keyword)?,
            // The body is inside a `with`, so that its variables end with it.
            "endset" | "endfilter" => {
                self.close();
                return Ok(format!("endwith %}}{{% {keyword}"));
            }
            "endif" | "endfor" | "endwith" | "endmacro" | "endcall" | "endblock" => {
                if keyword == "endblock" {
                    self.tokens.clear();
                }
                self.close();
                String::new()
            }
            _ => return Err(self.error(format!("unknown statement `{keyword}`"))),
        };
        Ok(format!("{keyword} {rest}"))
    }

    fn branch(&mut self, keyword: &str) -> Result<String> {
        let kind = if keyword == "if" {
            ScopeKind::Branch
        } else {
            self.close()
        };
        let condition = if keyword == "else" {
            String::new()
        } else {
            self.tuple()? + "|_condition"
        };
        self.open(kind, &[]);
        Ok(condition)
    }

    fn for_loop(&mut self) -> Result<String> {
        let mut names = Vec::new();
        let targets = self.targets(&mut names)?;
        self.expect("in")?;
        let mut translated = format!("{targets} in {}|_iterate", self.tuple_of(Self::disjunction)?);
        self.open(ScopeKind::Plain, &["loop"]);
        names.iter().for_each(|name| self.define(name));
        if self.accept("if") {
            translated = format!("{translated} if {}|_condition", self.expression()?);
        }
        Ok(translated + if self.accept("recursive") { " recursive" } else { "" })
    }

    fn assignment(&mut self) -> Result<String> {
        let mut names = Vec::new();
        let targets = self.targets(&mut names)?;
        let is_block = !self.accept("=");
        let value = if is_block {
            self.filters_and_tests(String::new())? + " %}{% with"
        } else {
            format!(" = {}", self.tuple()?)
        };
        names.iter().for_each(|name| self.define(name));
        if is_block {
            self.open(ScopeKind::Captured, &[]);
        }
        Ok(targets + &value)
    }

    fn with_block(&mut self) -> Result<String> {
        let (mut names, mut targets, mut values) = (Vec::new(), Vec::new(), Vec::new());
        while !self.tokens.is_empty() {
            targets.push(format!("({})", self.targets(&mut names)?));
            self.expect("=")?;
            values.push(self.expression()?);
            self.accept(",");
        }
        self.open(ScopeKind::Plain, &[]);
        names.iter().for_each(|name| self.define(name));
        // One assignment evaluates all values before it sets a variable.
        Ok(match values.len() {
            0 => String::new(),
            1 => format!("{} = {}", targets[0], values[0]),
            _ => format!("({}) = [{}]", targets.join(","), values.join(",")),
        })
    }

    /// Parses the left side of an assignment, and adds the variables that it sets to `names`.
    fn targets(&mut self, names: &mut Vec<String>) -> Result<String> {
        let mut targets = Vec::new();
        while targets.is_empty() || self.accept(",") {
            if self.accept("(") {
                targets.push(format!("({})", self.nested(|this| this.targets(names))?));
                self.expect(")")?;
                continue;
            }
            let name = self.name()?;
            if self.accept(".") {
                self.read_variable(&name);
                targets.push(format!("{name}.{}", self.name()?));
            } else {
                targets.push(name.clone());
                names.push(name);
            }
        }
        Ok(targets.join(","))
    }

    fn parameters(&mut self) -> Result<String> {
        self.expect("(")?;
        let parameters = self.separated(")", |this| {
            let name = this.name()?;
            let default = if this.accept("=") {
                format!("={}", this.expression()?)
            } else {
                String::new()
            };
            this.define(&name);
            Ok(name + &default)
        })?;
        Ok(format!("({})", parameters.join(",")))
    }

    fn include(&mut self, keyword: &str) -> Result<String> {
        let computed = self.error(format!(
            "`{keyword}` requires a name in quotes: templates with computed names cannot be embedded"
        ));
        let literal = |this: &mut Self| match this.tokens.pop() {
            Some(Token::Text(name))
                if matches!(
                    this.tokens.last(),
                    None | Some(Token::Name(_) | Token::Symbol("," | "]"))
                ) && this.peek(0) != Some("if") =>
            {
                Ok(name)
            }
            _ => Err(computed.clone()),
        };
        let is_list = keyword == "include" && self.accept("[");
        let names = if is_list {
            self.separated("]", literal)?
        } else {
            vec![literal(self)?]
        };
        let quoted = names.iter().map(|name| quote(name)).collect::<Vec<_>>().join(",");
        let may_be_missing = self.accept("ignore") && self.accept("missing");
        self.result.includes.push(Include {
            line: self.line,
            names,
            may_be_missing,
        });
        // All templates see the variables, so `with context` and `without context` have no effect.
        if self.tokens.first() == Some(&Token::Name("context".into())) && self.tokens.len() > 1 {
            self.tokens.drain(..2);
        }
        Ok(match keyword {
            "include" => format!("[{quoted}]{}", if may_be_missing { " ignore missing" } else { "" }),
            "import" => {
                self.expect("as")?;
                let alias = self.name()?;
                self.define(&alias);
                format!("{quoted} as {alias}")
            }
            "from" => format!("{quoted} import {}", self.imported_names()?),
            _ => quoted,
        })
    }

    fn imported_names(&mut self) -> Result<String> {
        self.expect("import")?;
        let mut imports = Vec::new();
        while imports.is_empty() || self.accept(",") && !self.tokens.is_empty() {
            let name = self.name()?;
            let alias = if self.accept("as") { self.name()? } else { name.clone() };
            self.define(&alias);
            imports.push(format!("{name} as {alias}"));
        }
        Ok(imports.join(","))
    }

    fn open(&mut self, kind: ScopeKind, names: &[&str]) {
        self.scopes.push(Scope {
            kind,
            ..Scope::default()
        });
        names.iter().for_each(|name| self.define(name));
    }

    fn close(&mut self) -> ScopeKind {
        let is_nested = self.scopes.len() > 1;
        let closed = self.scopes.pop_if(|_| is_nested).unwrap_or_default();
        if let Some(outer) = self.scopes.last_mut().filter(|_| closed.kind == ScopeKind::Branch) {
            outer.possible.extend(closed.certain.into_iter().chain(closed.possible));
        }
        closed.kind
    }

    fn define(&mut self, name: &str) {
        self.result.definitions.insert(name.to_owned());
        if let Some(scope) = self.scopes.last_mut() {
            scope.certain.insert(name.to_owned());
        }
    }

    pub(super) fn is_defined(&self, name: &str) -> bool {
        self.scopes.iter().any(|scope| scope.certain.contains(name))
    }

    pub(super) fn is_in_macro(&self) -> bool {
        self.scopes.iter().any(|scope| scope.kind == ScopeKind::Deferred)
    }

    /// Returns whether printed text becomes a value, instead of a part of the output.
    pub(super) fn is_captured(&self) -> bool {
        self.is_in_macro() || self.scopes.iter().any(|scope| scope.kind == ScopeKind::Captured)
    }

    pub(super) fn read_variable(&mut self, name: &str) {
        if self.is_defined(name) {
            return;
        }
        if self.scopes.iter().any(|scope| scope.possible.contains(name)) {
            self.result.optional_variables.insert(name.to_owned());
        } else if self.is_in_macro() {
            self.late_variables.push(self.usage(name));
        } else {
            self.result.variables.push(self.usage(name));
        }
    }

    pub(super) fn finish(mut self) -> Translation {
        for usage in self.late_variables {
            if self
                .scopes
                .iter()
                .any(|scope| scope.certain.contains(&usage.name) || scope.possible.contains(&usage.name))
            {
                self.result.optional_variables.insert(usage.name);
            } else {
                self.result.variables.push(usage);
            }
        }
        let mut seen = BTreeSet::new();
        self.result.variables.sort_by_key(|usage| usage.line);
        self.result.variables.retain(|usage| seen.insert(usage.name.clone()));
        self.result
    }
}
