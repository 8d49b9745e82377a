//! Derive macros of `mesos-iac`. Use them through that crate, which re-exports them.
//!
//! Each macro is implemented in its own module, by a function that turns the input tokens into generated tokens and
//! errors. This file only converts between `proc_macro` and `proc_macro2` tokens. The generated code calls public items
//! of `mesos-iac` by absolute paths. Users can therefore write the same code by hand instead of using a derive.

mod agent_sources;
mod attributes;
mod builder;
mod calling_crate;
mod condition;
mod declared;
mod derive_input;
mod errors;
#[cfg(test)]
mod expand;
mod hosts;
mod names;
mod pattern;
mod reference;
mod resource;
mod role;
mod source_digest;
mod template;

use crate::calling_crate::CallingCrate;
use crate::errors::Errors;
use proc_macro::TokenStream;
use quote::quote;

#[doc = include_str!("../docs/attributes.md")]
#[proc_macro_derive(Attributes, attributes(attributes, attr))]
pub fn derive_attributes(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(attributes::derive(input.into()))
}

#[doc = include_str!("../docs/role.md")]
#[proc_macro_derive(Role, attributes(role, resource, include, defaults, expose, after))]
pub fn derive_role(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(role::derive(input.into(), &CallingCrate::from_env()))
}

#[doc = include_str!("../docs/resource.md")]
#[proc_macro_derive(Resource, attributes(resource))]
pub fn derive_resource(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(resource::derive(input.into()))
}

#[doc = include_str!("../docs/builder.md")]
#[proc_macro_derive(Builder, attributes(builder, param))]
pub fn derive_builder(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(builder::derive(input.into()))
}

/// Adds hand-written parts of a builder to the output of the command `list kinds`.
///
/// Put it on an `impl` block to list its `pub` methods, or on a function that returns a builder.
#[proc_macro_attribute]
pub fn reference(arguments: TokenStream, input: TokenStream) -> TokenStream {
    join_tokens_and_errors(reference::expand(&arguments.into(), &input.into()))
}

#[doc = include_str!("../docs/hosts.md")]
#[proc_macro_derive(Hosts, attributes(host))]
pub fn derive_hosts(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(hosts::derive(input.into()))
}

#[doc = include_str!("../docs/template_derive.md")]
#[proc_macro_derive(Template, attributes(template))]
pub fn derive_template(input: TokenStream) -> TokenStream {
    join_tokens_and_errors(template::derive(input.into(), &CallingCrate::from_env()))
}

#[doc = include_str!("../docs/template.md")]
#[proc_macro]
pub fn template(input: TokenStream) -> TokenStream {
    let (tokens, errors) = template::expand_call(input.into(), &CallingCrate::from_env());
    // `template!` must expand to a single expression, so put the compile errors and the generated code into one block.
    quote!({ #errors #tokens }).into()
}

/// Expands to its input, except in a build of the agent. This macro is internal to mesos-iac.
#[doc(hidden)]
#[proc_macro]
pub fn omit_from_agent(input: TokenStream) -> TokenStream {
    unless_agent(input.into()).into()
}

/// Drops a registration in a build of the agent. The linker would keep it, with the strings of the definition that it
/// reaches.
fn unless_agent(registration: proc_macro2::TokenStream) -> proc_macro2::TokenStream {
    match std::env::var_os("MESOS_IAC_BUILDS_AGENT") {
        Some(_) => proc_macro2::TokenStream::new(),
        None => registration,
    }
}

/// Expands to a digest of the agent's source files in the calling crate, as a `&'static str`.
/// This macro is internal to mesos-iac.
#[doc(hidden)]
#[proc_macro]
pub fn source_digest(_input: TokenStream) -> TokenStream {
    let directory = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
    match source_digest::expand(directory.as_ref()) {
        Ok(digest) => digest.into(),
        Err(error) => {
            let message = format!("cannot read the sources of this crate: {error}");
            quote!(::core::compile_error!(#message)).into()
        }
    }
}

fn join_tokens_and_errors((tokens, errors): (proc_macro2::TokenStream, Errors)) -> TokenStream {
    quote!(#tokens #errors).into()
}
