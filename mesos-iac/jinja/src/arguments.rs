//! Filters, tests, methods and functions, and the binding of their arguments.

use crate::error::{Result, check_text_size, invalid};
use crate::runtime::Runtime;
use crate::spelling;
use crate::values::{as_integer, as_text, check_public, check_readable, is_blank, is_missing, items};
use minijinja::Value;

/// The part of its arguments that a function reads.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Access {
    /// Everything, so no argument may contain a secret.
    Content,
    /// The structure of lists and maps. Their items and the further arguments may be secrets.
    Structure,
    /// The type of the value, which may therefore be a secret.
    Type,
    /// The presence of the value, which may therefore be undefined.
    Presence,
}

pub(crate) struct Function {
    /// The name and its aliases, separated by spaces.
    pub(crate) names: &'static str,
    /// The parameters after the value, separated by spaces. `*` accepts further arguments, and `**` further names.
    parameters: &'static str,
    access: Access,
    run: Run,
}

type Run = fn(&Call<'_>) -> Result<Value>;

/// Declares a function that reads all of its arguments.
pub(crate) const fn reading(names: &'static str, parameters: &'static str, run: Run) -> Function {
    Function {
        names,
        parameters,
        access: Access::Content,
        run,
    }
}

/// Declares a function that only moves the items of lists and maps, or checks those that it reads.
pub(crate) const fn moving(names: &'static str, parameters: &'static str, run: Run) -> Function {
    Function {
        names,
        parameters,
        access: Access::Structure,
        run,
    }
}

/// Declares a function that also accepts a secret as its value.
pub(crate) const fn typing(names: &'static str, parameters: &'static str, run: Run) -> Function {
    Function {
        names,
        parameters,
        access: Access::Type,
        run,
    }
}

/// Declares a function that also accepts undefined arguments.
pub(crate) const fn probing(names: &'static str, parameters: &'static str, run: Run) -> Function {
    Function {
        names,
        parameters,
        access: Access::Presence,
        run,
    }
}

/// Returns the function that has `name` as one of its names.
pub(crate) fn find<'f>(functions: impl IntoIterator<Item = &'f Function>, name: &str) -> Option<&'f Function> {
    functions
        .into_iter()
        .find(|function| function.names.split(' ').any(|known| known == name))
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Arguments {
    pub(crate) positional: Vec<Value>,
    pub(crate) named: Vec<(String, Value)>,
}

impl Arguments {
    pub(crate) fn values(&self) -> impl Iterator<Item = &Value> {
        self.positional.iter().chain(self.named.iter().map(|(_, value)| value))
    }

    /// Returns the arguments as minijinja passes them.
    pub(crate) fn for_minijinja(&self) -> Vec<Value> {
        let named: minijinja::value::Kwargs = self.named.iter().cloned().collect();
        self.positional
            .iter()
            .cloned()
            .chain((!self.named.is_empty()).then(|| named.into()))
            .collect()
    }
}

pub(crate) struct Call<'a> {
    pub(crate) runtime: &'a Runtime,
    pub(crate) name: &'a str,
    pub(crate) value: &'a Value,
    bound: Vec<(&'static str, Value)>,
    /// The arguments for `*` and `**`.
    pub(crate) rest: Arguments,
}

impl Function {
    /// Calls the function. `category` is the word for it in messages, such as `filter`.
    pub(crate) fn call(
        &self,
        runtime: &Runtime,
        category: &str,
        name: &str,
        value: &Value,
        arguments: Arguments,
    ) -> Result<Value> {
        let operation = format_args!("{category} `{name}`").to_string();
        for (index, argument) in [value].into_iter().chain(arguments.values()).enumerate() {
            match self.access {
                Access::Presence => {}
                _ if is_missing(argument) && !is_blank(argument) => return Ok(argument.clone()),
                Access::Content => check_readable(argument, &operation)?,
                Access::Structure if index == 0 => check_public(argument, &operation)?,
                Access::Structure | Access::Type => {}
            }
        }
        let blank = (is_blank(value) && self.access != Access::Presence).then(|| Value::from(""));
        let call = Call {
            runtime,
            name,
            value: blank.as_ref().unwrap_or(value),
            bound: Vec::new(),
            rest: arguments,
        };
        self.bind(call)
            .and_then(|call| (self.run)(&call))
            .map_err(|error| match error.detail() {
                Some(detail) => minijinja::Error::new(error.kind(), format!("{operation}: {detail}")),
                None => error,
            })
    }

    fn bind<'a>(&self, mut call: Call<'a>) -> Result<Call<'a>> {
        let parameters: Vec<_> = self.parameters.split_whitespace().collect();
        let positional = parameters.iter().take_while(|name| !name.starts_with('*')).count();
        let given = call.rest.positional.drain(..positional.min(call.rest.positional.len()));
        call.bound.extend(parameters.iter().copied().zip(given));
        if !call.rest.positional.is_empty() && !parameters.contains(&"*") {
            return Err(invalid(format!("too many arguments: expected at most {positional}")));
        }
        for (name, value) in std::mem::take(&mut call.rest.named) {
            match parameters.iter().find(|known| **known == name) {
                Some(known) => call.bound.push((known, value)),
                None if parameters.contains(&"**") => call.rest.named.push((name, value)),
                None => return Err(invalid(format!("unknown argument `{name}`"))),
            }
        }
        Ok(call)
    }
}

impl Call<'_> {
    /// Returns an argument, which may be `None`.
    pub(crate) fn given(&self, name: &str) -> Option<&Value> {
        self.bound
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, value)| value)
    }

    /// Returns an argument, unless it is `None`.
    pub(crate) fn optional(&self, name: &str) -> Option<&Value> {
        self.given(name).filter(|value| !value.is_none())
    }

    pub(crate) fn required(&self, name: &str) -> Result<&Value> {
        self.given(name)
            .ok_or_else(|| invalid(format!("missing argument `{name}`")))
    }

    pub(crate) fn text(&self, name: &str) -> Result<&str> {
        as_text(self.required(name)?)
    }

    pub(crate) fn text_or<'a>(&'a self, name: &str, default: &'a str) -> Result<&'a str> {
        self.optional(name).map_or(Ok(default), as_text)
    }

    pub(crate) fn integer_or(&self, name: &str, default: i128) -> Result<i128> {
        self.optional(name).map_or(Ok(default), as_integer)
    }

    /// Returns a width or a number of repetitions. A negative number counts as 0.
    pub(crate) fn size_or(&self, name: &str, default: usize) -> Result<usize> {
        let size = usize::try_from(self.integer_or(name, default as i128)?.max(0)).unwrap_or(usize::MAX);
        check_text_size(size).map(|()| size)
    }

    /// Returns a maximum number of operations. A negative number means no limit.
    pub(crate) fn limit(&self, name: &str) -> Result<usize> {
        Ok(usize::try_from(self.integer_or(name, -1)?).unwrap_or(usize::MAX - 1))
    }

    pub(crate) fn is_set(&self, name: &str) -> bool {
        self.flag_or(name, false)
    }

    pub(crate) fn flag_or(&self, name: &str, default: bool) -> bool {
        self.given(name).map_or(default, Value::is_true)
    }

    /// Returns the value, which must be text.
    pub(crate) fn input(&self) -> Result<&str> {
        as_text(self.value)
    }

    /// Returns the value, converted to text.
    pub(crate) fn spelled(&self) -> Result<String> {
        spelling::text(self.value)
    }

    pub(crate) fn items(&self) -> Result<Vec<Value>> {
        items(self.value)
    }
}
