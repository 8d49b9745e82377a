//! Registers the documentation of builders, which the command `list kinds` prints.

use crate::declared::repeat_options;
use crate::derive_input::{attributes_named, doc_text};
use crate::errors::Errors;
use proc_macro2::TokenStream;
use quote::quote;
use syn::ext::IdentExt as _;
use syn::{FnArg, Ident, ImplItem, Item, Pat, ReturnType, Type, Visibility};

/// A method of a builder.
pub(crate) struct Method {
    /// The call, such as `.mode(mode)`.
    call: String,
    /// The first paragraph of its documentation.
    summary: String,
}

impl Method {
    pub(crate) fn new(name: &Ident, arguments: &[Ident], doc: &str) -> Self {
        let arguments: Vec<String> = arguments.iter().map(|name| name.unraw().to_string()).collect();
        Self {
            call: format!(".{name}({})", arguments.join(", ")),
            summary: doc.split("\n\n").next().unwrap_or_default().to_owned(),
        }
    }
}

/// Generates the registration of methods of `builder`, and of the function that returns it, with its documentation.
pub(crate) fn register(builder: &Ident, function: Option<(&Ident, &str)>, methods: &[Method]) -> TokenStream {
    let builder = builder.to_string();
    let (function, doc) = function.map(|(name, doc)| (name.to_string(), doc)).unwrap_or_default();
    let methods = methods.iter().map(|Method { call, summary }| quote!((#call, #summary)));
    quote!(::mesos_iac::__register_reference!(#builder, #function, #doc, [#(#methods),*]);)
}

/// Expands `#[reference]`.
pub(crate) fn expand(arguments: &TokenStream, input: &TokenStream) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    if !arguments.is_empty() {
        errors.add(arguments, "`#[reference]` takes no arguments");
    }
    let registration = syn::parse2(input.clone()).ok().and_then(|item| register_item(&item));
    if registration.is_none() {
        let message = "`#[reference]` needs the `impl` block of a builder, or a function that returns a builder";
        errors.add_at(proc_macro2::Span::call_site(), message);
    }
    let repeated = repeat_options(input);
    (quote!(#input #registration #repeated), errors)
}

fn register_item(item: &Item) -> Option<TokenStream> {
    match item {
        Item::Fn(function) => {
            let ReturnType::Type(_, builder) = &function.sig.output else {
                return None;
            };
            let doc = doc_text(&function.attrs);
            Some(register(name_of(builder)?, Some((&function.sig.ident, &doc)), &[]))
        }
        Item::Impl(block) if block.trait_.is_none() => {
            let methods: Vec<Method> = block.items.iter().filter_map(public_method).collect();
            Some(register(name_of(&block.self_ty)?, None, &methods))
        }
        _ => None,
    }
}

fn public_method(item: &ImplItem) -> Option<Method> {
    let ImplItem::Fn(method) = item else { return None };
    let arguments = method.sig.inputs.iter().filter_map(|argument| match argument {
        FnArg::Typed(typed) => match &*typed.pat {
            Pat::Ident(name) => Some(name.ident.clone()),
            _ => None,
        },
        FnArg::Receiver(_) => None,
    });
    let arguments: Vec<Ident> = arguments.collect();
    let is_hidden = attributes_named(&method.attrs, "doc")
        .any(|attribute| attribute.parse_args::<Ident>().is_ok_and(|word| word == "hidden"));
    (matches!(method.vis, Visibility::Public(_)) && !is_hidden)
        .then(|| Method::new(&method.sig.ident, &arguments, &doc_text(&method.attrs)))
}

fn name_of(builder: &Type) -> Option<&Ident> {
    match builder {
        Type::Path(path) => Some(&path.path.segments.last()?.ident),
        Type::Group(group) => name_of(&group.elem),
        _ => None,
    }
}
