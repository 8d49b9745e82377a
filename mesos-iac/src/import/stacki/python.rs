//! Evaluates expressions by the rules of Python 2 (Rocks, Stacki 1 to 4) or Python 3 (Stacki 5).

use super::cond::{CondError, CondValue, DOT_PLACEHOLDER, Release};
use super::syntax::Expr;
use std::cmp::Ordering;

type Result<T> = std::result::Result<T, CondError>;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Value {
    None,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    List(Vec<Self>),
    Tuple(Vec<Self>),
}

/// Parses Stacki's spellings of true and false.
pub(super) fn parse_bool(text: &str) -> Option<bool> {
    match text.to_lowercase().as_str() {
        "on" | "true" | "yes" | "y" => Some(true),
        "off" | "false" | "no" | "n" => Some(false),
        _ => None,
    }
}

impl Value {
    fn is_truthy(&self) -> bool {
        match self {
            Self::Text(text) => !text.is_empty(),
            Self::List(items) | Self::Tuple(items) => !items.is_empty(),
            other => other.as_float().is_some_and(|number| number != 0.0),
        }
    }

    fn as_int(&self) -> Option<i64> {
        match self {
            Self::Bool(truth) => Some(i64::from(*truth)),
            Self::Int(number) => Some(*number),
            _ => None,
        }
    }

    #[expect(
        clippy::cast_precision_loss,
        reason = "two integers are compared without this conversion"
    )]
    fn as_float(&self) -> Option<f64> {
        match self {
            Self::Float(number) => Some(*number),
            other => other.as_int().map(|number| number as f64),
        }
    }

    fn compare_numbers(&self, other: &Self) -> Option<Ordering> {
        match self.as_int().zip(other.as_int()) {
            Some((left, right)) => Some(left.cmp(&right)),
            None => self.as_float()?.partial_cmp(&other.as_float()?),
        }
    }

    fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::List(left), Self::List(right)) | (Self::Tuple(left), Self::Tuple(right)) => {
                left.len() == right.len() && left.iter().zip(right).all(|(left, right)| left.equals(right))
            }
            _ => self == other || self.compare_numbers(other) == Some(Ordering::Equal),
        }
    }

    /// Evaluates Python's operator `is`. Equal values are certainly the same object only if Python interns them:
    /// `None`, booleans, small integers, and string literals that look like identifiers. Attribute values count as
    /// literals, because Stacki passes them to Python in that form. Returns an error for other equal values.
    fn is_same_object(&self, other: &Self) -> Result<bool> {
        let is_name =
            |text: &str| !text.contains(DOT_PLACEHOLDER) && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        match self {
            _ if self != other => Ok(false),
            Self::None | Self::Bool(_) | Self::Int(-5..=256) => Ok(true),
            Self::Text(text) if is_name(text) => Ok(true),
            _ => Err(CondError::unsupported("the identity of these equal values")),
        }
    }

    fn contains(&self, item: &Self) -> Result<bool> {
        match (self, item) {
            (Self::Text(text), Self::Text(part)) => Ok(text.contains(part.as_str())),
            (Self::List(items) | Self::Tuple(items), _) => Ok(items.iter().any(|other| other.equals(item))),
            _ => Err(CondError::Exception),
        }
    }

    /// Returns the sort rank of the value's type. Python 2 compares values of different types by this fixed order.
    fn type_rank(&self) -> u8 {
        match self {
            Self::None => 0,
            Self::Bool(_) | Self::Int(_) | Self::Float(_) => 1,
            Self::List(_) => 2,
            Self::Text(_) => 3,
            Self::Tuple(_) => 4,
        }
    }

    fn length(&self) -> Result<usize> {
        match self {
            Self::Text(text) if text.is_ascii() => Ok(text.len()),
            Self::Text(_) => Err(CondError::unsupported("an index into text that is not ASCII")),
            Self::List(items) | Self::Tuple(items) => Ok(items.len()),
            _ => Err(CondError::Exception),
        }
    }

    /// Converts a Python index to an offset from the start. A negative index counts from the end. Returns `None` if the
    /// index points before the start.
    fn resolve_index(&self, index: &Self) -> Result<Option<usize>> {
        let index = index.as_int().ok_or(CondError::Exception)?;
        let distance = usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX);
        let length = self.length()?;
        Ok(if index < 0 {
            length.checked_sub(distance)
        } else {
            Some(distance.min(length))
        })
    }

    fn item_at(&self, index: &Self) -> Result<Self> {
        let item = self.resolve_index(index)?.and_then(|position| match self {
            Self::Text(text) => text.chars().nth(position).map(|c| Self::Text(c.into())),
            Self::List(items) | Self::Tuple(items) => items.get(position).cloned(),
            _ => None,
        });
        item.ok_or(CondError::Exception)
    }

    fn slice(&self, start: &Self, end: &Self) -> Result<Self> {
        let bound = |index: &Self, default| match index {
            Self::None => Ok(default),
            index => self.resolve_index(index).map(Option::unwrap_or_default),
        };
        let start = bound(start, 0)?;
        let range = start..bound(end, self.length()?)?.max(start);
        match self {
            Self::Text(text) => Ok(Self::Text(text[range].to_owned())),
            Self::List(items) => Ok(Self::List(items[range].to_vec())),
            Self::Tuple(items) => Ok(Self::Tuple(items[range].to_vec())),
            _ => Err(CondError::Exception),
        }
    }
}

fn apply_binary_operator(operator: &str, left: Value, right: Value) -> Result<Value> {
    use Value::{Bool, Float, Int, List, Text, Tuple};
    let unsupported = || CondError::unsupported(format!("`{operator}` with these values"));
    let integers = left.as_int().zip(right.as_int());
    match (operator, left, right) {
        ("&", Bool(left), Bool(right)) => Ok(Bool(left && right)),
        ("|", Bool(left), Bool(right)) => Ok(Bool(left || right)),
        ("+", Text(left), Text(right)) => Ok(Text(left + &right)),
        ("+", List(left), List(right)) => Ok(List([left, right].concat())),
        ("+", Tuple(left), Tuple(right)) => Ok(Tuple([left, right].concat())),
        ("%", Text(format), right) if format.contains('%') || matches!(right, List(_) | Tuple(_)) => Err(unsupported()),
        ("*", Text(_) | List(_) | Tuple(_), Bool(_) | Int(_))
        | ("*", Bool(_) | Int(_), Text(_) | List(_) | Tuple(_))
        | (_, Float(_), _)
        | (_, _, Float(_)) => Err(unsupported()),
        _ => {
            let (left, right) = integers.ok_or(CondError::Exception)?;
            let result = match operator {
                "&" => Some(left & right),
                "|" => Some(left | right),
                "+" => left.checked_add(right),
                "-" => left.checked_sub(right),
                "*" => left.checked_mul(right),
                _ if right == 0 => return Err(CondError::Exception),
                // In Python, the result of `%` has the sign of the divisor.
                _ => left
                    .checked_rem_euclid(right)
                    .map(|rest| if rest > 0 && right < 0 { rest + right } else { rest }),
            };
            result.map(Int).ok_or_else(unsupported)
        }
    }
}

/// Interpreter that evaluates conditions with the attributes of one host.
pub(super) struct Interpreter<'a> {
    pub(super) release: Release,
    pub(super) attribute: &'a dyn Fn(&str) -> Option<CondValue>,
}

impl Interpreter<'_> {
    pub(super) fn holds(&self, expr: &Expr) -> Result<bool> {
        Ok(self.evaluate(expr)?.is_truthy())
    }

    fn evaluate(&self, expr: &Expr) -> Result<Value> {
        let all = |items: &[Expr]| items.iter().map(|item| self.evaluate(item)).collect::<Result<_>>();
        match expr {
            Expr::Constant(value) => Ok(value.clone()),
            Expr::Name(name) => self.read_attribute(name),
            Expr::List(items) => all(items).map(Value::List),
            Expr::Tuple(items) => all(items).map(Value::Tuple),
            Expr::Not(inner) => Ok(Value::Bool(!self.holds(inner)?)),
            Expr::And(parts) | Expr::Or(parts) => {
                let left = self.evaluate(&parts[0])?;
                let is_decided = left.is_truthy() == matches!(expr, Expr::Or(_));
                if is_decided { Ok(left) } else { self.evaluate(&parts[1]) }
            }
            Expr::If(parts) => self.evaluate(if self.holds(&parts[0])? { &parts[1] } else { &parts[2] }),
            Expr::Compare(first, chain) => self.evaluate_comparison_chain(first, chain).map(Value::Bool),
            Expr::Binary(operator, parts) => {
                apply_binary_operator(operator, self.evaluate(&parts[0])?, self.evaluate(&parts[1])?)
            }
            Expr::Index(parts) => self.evaluate(&parts[0])?.item_at(&self.evaluate(&parts[1])?),
            Expr::Slice(parts) => self
                .evaluate(&parts[0])?
                .slice(&self.evaluate(&parts[1])?, &self.evaluate(&parts[2])?),
            Expr::Call => Err(CondError::Exception),
        }
    }

    fn read_attribute(&self, name: &str) -> Result<Value> {
        let escaped = |text: &String| Value::Text(text.replace('.', DOT_PLACEHOLDER));
        Ok(match ((self.attribute)(name), self.release) {
            (None, _) => Value::None,
            (Some(CondValue::List(items)), Release::Stacki5) => Value::List(items.iter().map(escaped).collect()),
            (Some(CondValue::List(_)), Release::Rocks | Release::Stacki4) => return Err(CondError::Exception),
            (Some(CondValue::Text(text)), Release::Stacki5) => {
                parse_bool(&text).map_or_else(|| escaped(&text), Value::Bool)
            }
            (Some(CondValue::Text(text)), Release::Rocks | Release::Stacki4) => {
                let number = text
                    .trim()
                    .parse()
                    .map(Value::Int)
                    .or_else(|_| text.trim().parse().map(Value::Float));
                number
                    .ok()
                    .or(parse_bool(&text).map(Value::Bool))
                    .unwrap_or(Value::Text(text))
            }
        })
    }

    fn evaluate_comparison_chain(&self, first: &Expr, chain: &[(&str, Expr)]) -> Result<bool> {
        let is_computed = |expr: &Expr| !matches!(expr, Expr::Constant(_) | Expr::Name(_));
        let has_computed = is_computed(first) || chain.iter().any(|(_, expr)| is_computed(expr));
        let mut left = self.evaluate(first)?;
        for (operator, expr) in chain {
            let right = self.evaluate(expr)?;
            let holds = match *operator {
                "==" => left.equals(&right),
                "!=" => !left.equals(&right),
                "in" => right.contains(&left)?,
                "not in" => !right.contains(&left)?,
                "is" | "is not" if has_computed && left == right && matches!(left, Value::Text(_)) => {
                    return Err(CondError::unsupported("the identity of a computed text"));
                }
                "is" => left.is_same_object(&right)?,
                "is not" => !left.is_same_object(&right)?,
                _ => self.compare_values(&left, &right)?.is_some_and(|order| match order {
                    Ordering::Less => operator.contains('<'),
                    Ordering::Equal => operator.contains('='),
                    Ordering::Greater => operator.contains('>'),
                }),
            };
            if !holds {
                return Ok(false);
            }
            left = right;
        }
        Ok(true)
    }

    fn compare_values(&self, left: &Value, right: &Value) -> Result<Option<Ordering>> {
        match (left, right) {
            (Value::Text(left), Value::Text(right)) => Ok(Some(left.cmp(right))),
            (Value::List(left), Value::List(right)) | (Value::Tuple(left), Value::Tuple(right)) => {
                match left.iter().zip(right).find(|(left, right)| !left.equals(right)) {
                    Some((left, right)) => self.compare_values(left, right),
                    None => Ok(Some(left.len().cmp(&right.len()))),
                }
            }
            _ if left.as_float().is_some() && right.as_float().is_some() => Ok(left.compare_numbers(right)),
            _ if self.release != Release::Stacki5 => Ok(Some(left.type_rank().cmp(&right.type_rank()))),
            _ => Err(CondError::Exception),
        }
    }
}
