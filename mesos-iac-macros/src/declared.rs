//! Repeats the options of built-in builders on `Declared`, so that an option may follow `.after(…)`.

use crate::calling_crate::CallingCrate;
use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{FnArg, ImplItem, ImplItemFn, ItemImpl, ReturnType, Type, Visibility};

/// Generates the options for a block `impl Builder { … }`. Only the crate that defines `Declared` can add methods to it,
/// so other crates get nothing.
pub(crate) fn repeat_options(block: &TokenStream) -> Option<TokenStream> {
    if CallingCrate::from_env().name() != "mesos_iac_core" {
        return None;
    }
    let block: ItemImpl = syn::parse2(block.clone()).ok()?;
    let (builder, (generics, _, bounds)) = (&block.self_ty, block.generics.split_for_impl());
    let options = block.items.iter().filter_map(|item| match item {
        ImplItem::Fn(method) => repeat_option(method, builder),
        _ => None,
    });
    Some(quote! {
        #[doc(hidden)]
        #[allow(dead_code, deprecated, clippy::wrong_self_convention, clippy::should_implement_trait)]
        impl #generics ::mesos_iac::Declared<#builder> #bounds { #(#options)* }
    })
}

/// Returns `None` unless the method is public, and both takes and returns the builder.
fn repeat_option(method: &ImplItemFn, builder: &Type) -> Option<TokenStream> {
    let signature = &method.sig;
    let receiver = signature.receiver().map(|receiver| quote!(#receiver).to_string())?;
    let is_self = |ty: &Type| matches!(ty, Type::Path(ty) if ty.path.is_ident("Self"));
    let returns_self = matches!(&signature.output, ReturnType::Type(_, ty) if is_self(ty));
    if !matches!(method.vis, Visibility::Public(_)) || !returns_self || receiver.contains('&') {
        return None;
    }
    let types = signature.inputs.iter().filter_map(|input| match input {
        FnArg::Typed(typed) if is_self(&typed.ty) => Some(builder),
        FnArg::Typed(typed) => Some(&*typed.ty),
        FnArg::Receiver(_) => None,
    });
    let names: Vec<_> = (0..types.clone().count())
        .map(|index| format_ident!("value{index}"))
        .collect();
    let attributes = method.attrs.iter();
    let attributes = attributes.filter(|attribute| {
        ["cfg", "deprecated", "track_caller"]
            .iter()
            .any(|name| attribute.path().is_ident(name))
    });
    let (name, generics, bounds) = (&signature.ident, &signature.generics, &signature.generics.where_clause);
    Some(quote! {
        #(#attributes)*
        #[inline]
        pub fn #name #generics(mut self, #(#names: #types),*) -> Self #bounds {
            self.inner = self.inner.#name(#(#names),*);
            self
        }
    })
}
