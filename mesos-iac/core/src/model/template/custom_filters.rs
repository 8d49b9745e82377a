//! Filters that users write in Rust.

use super::{FILTER_OWNER, TemplateSource};
use crate::model::Result;
use mesos_iac_jinja::CustomFilter;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// A filter in the option `filters(…)` of a template.
#[derive(Debug)]
pub struct FilterRegistration {
    /// The place of the template in the source code.
    pub owner: &'static str,
    /// The name of the filter in the template.
    pub name: &'static str,
    /// The function.
    pub call: CustomFilter,
}

inventory::collect!(FilterRegistration);

pub(in crate::model) fn of_template(source: &TemplateSource) -> Vec<(&'static str, CustomFilter)> {
    let filters = inventory::iter::<FilterRegistration>.into_iter();
    let own = filters.filter(|filter| source.includes.contains(&(FILTER_OWNER, filter.owner)));
    own.map(|filter| (filter.name, filter.call)).collect()
}

/// A function that a template can use as a filter.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a filter",
    label = "expected a function such as `fn(String, u32) -> Result<String>`",
    note = "a filter has one to four owned parameters that implement `Deserialize`, and its result implements `Serialize`"
)]
pub trait FilterFunction<Parameters> {
    /// Calls the function with the value and the arguments of the filter.
    ///
    /// # Errors
    /// The arguments do not fit the parameters, or the function fails.
    fn call_with(&self, arguments: &[Json]) -> std::result::Result<Json, String>;
}

/// Converts an argument. A missing one counts as null, so that an `Option` makes a parameter optional.
fn convert<T: DeserializeOwned>(arguments: &[Json], index: usize) -> std::result::Result<T, String> {
    T::deserialize(arguments.get(index).unwrap_or(&Json::Null)).map_err(|error| match index {
        0 => format!("invalid value: {error}"),
        _ if index >= arguments.len() => format!("missing argument {index}"),
        _ => format!("invalid argument {index}: {error}"),
    })
}

macro_rules! filter_functions {
    ($($last:literal: ($($parameter:ident $index:literal),+))*) => {$(
        impl<F, R, $($parameter),+> FilterFunction<($($parameter,)+)> for F
        where
            F: Fn($($parameter),+) -> Result<R>,
            R: Serialize,
            $($parameter: DeserializeOwned),+
        {
            fn call_with(&self, arguments: &[Json]) -> std::result::Result<Json, String> {
                if arguments.len() > $last + 1 {
                    return Err(format!("too many arguments: expected at most {}", $last));
                }
                let result = self($(convert(arguments, $index)?),+).map_err(|error| error.to_string())?;
                mesos_iac_jinja::to_ordered_json(&result).map(Json::from).map_err(|error| error.to_string())
            }
        }
    )*};
}

filter_functions!(0: (A 0) 1: (A 0, B 1) 2: (A 0, B 1, C 2) 3: (A 0, B 1, C 2, D 3));
