//! `#[derive(Template)]` and `template!`. Both check templates at compile time and embed them in the program.

mod ansible;
mod call;
mod derive;
mod filters;
mod options;
mod scan;
mod source;
mod syntax;
mod variables;

pub(crate) use call::expand_call;
pub(crate) use derive::derive;
pub(crate) use syntax::{BUILT_INS, is_reserved};

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use source::TemplateArg;

/// Generates code that registers the template in the program's list of templates. `fields` are the variable names that
/// the template may use. The generated code requires a constant `SOURCE` in scope.
fn generate_registration(template: &TemplateArg, fields: &TokenStream) -> TokenStream {
    let location = quote_spanned!(template.span()=> file: ::core::file!(), line: ::core::line!());
    crate::unless_agent(quote! {
        ::mesos_iac::__private::inventory::submit! {
            ::mesos_iac::TemplateRegistration { source: SOURCE, fields: #fields, #location }
        }
    })
}
