//! Generates the method that sets a field.

use super::field::{Param, Role, Shape, is_plain, type_name};
use crate::derive_input::{attributes_named, doc_text};
use crate::reference::Method;
use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{Ident, Type, Visibility};

/// The parts of a setter that depend on the type of its value.
#[derive(Default)]
struct Input {
    generics: TokenStream,
    arguments: Vec<(Ident, TokenStream)>,
    value: TokenStream,
    /// `true` if `value` is a `Result`.
    can_fail: bool,
}

impl Input {
    fn single(param: &Param<'_>, of: &Type) -> Self {
        let kind = type_name(of);
        let fallback = if kind == "AbsPath" {
            format_ident!("path")
        } else {
            param.method.clone()
        };
        let name = param.argument.clone().unwrap_or(fallback);
        let (into, text) = (
            quote!(::core::convert::Into),
            quote!(::mesos_iac::Text::as_text(&#name)),
        );
        let as_text = |value| (quote!(<D>), quote!(impl ::mesos_iac::Text<D>), value, true);
        let (generics, argument, value, can_fail) = match (kind.as_str(), &param.parse) {
            (_, Some(parse)) => as_text(quote!((#parse)(#text))),
            ("AbsPath", _) => as_text(quote!(::mesos_iac::AbsPath::new(#text))),
            ("CommandLine", _) => (
                quote!(<W: #into<::std::string::String>>),
                quote!(impl ::mesos_iac::Words<W>),
                quote!(::mesos_iac::CommandLine::new(::mesos_iac::Words::into_words(#name))),
                true,
            ),
            ("Mode", _) => (
                quote!(<M: ::core::convert::TryInto<#of, Error: #into<::mesos_iac::Error>>>),
                quote!(M),
                quote!(::core::convert::TryInto::try_into(#name)),
                true,
            ),
            ("ContentSource", _) => {
                let value = quote!(::mesos_iac::IntoContent::into_content(#name));
                (quote!(), quote!(impl ::mesos_iac::IntoContent), value, false)
            }
            _ if is_plain(of) => (quote!(), quote!(#of), quote!(#name), false),
            _ => (quote!(), quote!(impl #into<#of>), quote!(#into::into(#name)), false),
        };
        Self {
            generics,
            arguments: vec![(name, argument)],
            value,
            can_fail,
        }
    }

    fn list(param: &Param<'_>, item: &Type) -> Self {
        let name = param.argument.clone().unwrap_or_else(|| param.name.clone());
        let items = quote!(::core::iter::IntoIterator::into_iter(#name));
        if type_name(item) == "AbsPath" {
            let arguments = vec![(
                name,
                quote!(impl ::core::iter::IntoIterator<Item: ::core::convert::AsRef<::core::primitive::str>>),
            )];
            let paths = quote!(::core::iter::Iterator::map(#items, ::mesos_iac::AbsPath::new));
            let value =
                quote!(::core::iter::Iterator::collect::<::core::result::Result<::std::vec::Vec<_>, _>>(#paths));
            return Self {
                arguments,
                value,
                can_fail: true,
                ..Self::default()
            };
        }
        let (generics, item, value) = match is_plain(item) {
            true => (quote!(), quote!(#item), items),
            false => (
                quote!(<W: ::core::convert::Into<#item>>),
                quote!(W),
                quote!(::core::iter::Iterator::map(#items, ::core::convert::Into::into)),
            ),
        };
        let arguments = vec![(name, quote!(impl ::core::iter::IntoIterator<Item = #item>))];
        Self {
            generics,
            arguments,
            value,
            can_fail: false,
        }
    }

    fn entry(key: &Type, value: &Type) -> Self {
        let argument = |name: &str, of: &Type| match is_plain(of) {
            true => (format_ident!("{name}"), quote!(#of)),
            false => (format_ident!("{name}"), quote!(impl ::core::convert::Into<#of>)),
        };
        Self {
            arguments: vec![argument("name", key), argument("value", value)],
            value: quote!((::core::convert::Into::into(name), ::core::convert::Into::into(value))),
            ..Self::default()
        }
    }
}

/// Returns the setter of a field and its entry in the reference. `position` is that of the field in the resource, or
/// `None` for a standalone builder.
pub(super) fn generate(param: &Param<'_>, position: Option<usize>, vis: &Visibility) -> Option<(TokenStream, Method)> {
    if param.is_named_on {
        return Some(generate_named_on(vis));
    }
    let (name, method, shape) = (param.name, &param.method, Shape::of(&param.field.ty));
    let (owner, touch) = match position {
        None => (quote!(self), quote!()),
        Some(position) => (quote!(self.resource), quote!(self.initial_options.touch(#position);)),
    };
    let fixed = |value| Input {
        value,
        ..Input::default()
    };
    let input = match (&param.role, shape, &param.value) {
        (Role::Argument | Role::Computed(_) | Role::Skipped, ..) => return None,
        (_, _, Some(value)) => fixed(quote!(#value)),
        (_, Shape::Single(of), _) if type_name(of) == "bool" && param.parse.is_none() => fixed(quote!(true)),
        (Role::Setter, Shape::List(item), _) => Input::list(param, item),
        (_, Shape::Single(of) | Shape::Optional(of) | Shape::List(of), _) => Input::single(param, of),
        (_, Shape::Map(key, value), _) => Input::entry(key, value),
    };
    let some = quote!(::core::option::Option::Some);
    let assign = |value: &TokenStream| match (&param.role, shape) {
        (Role::Each, _) => quote!(::core::iter::Extend::extend(&mut #owner.#name, [#value]);),
        (_, Shape::List(_)) => quote!(::core::iter::Extend::extend(&mut #owner.#name, #value);),
        (_, Shape::Optional(_)) => quote!(#owner.#name = #some(#value);),
        _ => quote!(#owner.#name = #value;),
    };
    let Input {
        generics,
        arguments,
        value,
        can_fail,
    } = input;
    let body = match can_fail {
        true => {
            let assignment = assign(&quote!(value));
            quote!(if let #some(value) = self.deferred_error.catch(#value) { #assignment })
        }
        false => assign(&value),
    };
    let is_const = !can_fail && matches!(shape, Shape::Single(of) | Shape::Optional(of) if is_plain(of));
    let constness = is_const.then(|| quote!(const));
    let docs = attributes_named(&param.field.attrs, "doc");
    let (names, types): (Vec<_>, Vec<_>) = arguments.into_iter().unzip();
    let setter = quote! {
        #(#docs)*
        #vis #constness fn #method #generics(mut self, #(#names: #types),*) -> Self {
            #touch
            #body
            self
        }
    };
    Some((setter, Method::new(method, &names, &doc_text(&param.field.attrs))))
}

fn generate_named_on(vis: &Visibility) -> (TokenStream, Method) {
    const DOC: &str = "Sets a different name for hosts of the given operating system families.\n\n\
                       To select the name, every host with this resource must declare its operating system.";
    let setter = quote! {
        #[doc = #DOC]
        #vis fn named_on(
            mut self,
            families: impl ::core::convert::AsRef<[::mesos_iac::Family]>,
            name: impl ::core::convert::Into<::std::string::String>,
        ) -> Self {
            self.names = self.names.on(families, ::core::convert::Into::into(name));
            self
        }
    };
    let arguments = [format_ident!("families"), format_ident!("name")];
    (setter, Method::new(&format_ident!("named_on"), &arguments, DOC))
}
