use super::generate_registration;
use super::options::{Dialect, TemplateOptions};
use super::source::{LoadedTemplate, TemplateArg, load};
use super::syntax::is_reserved;
use crate::calling_crate::CallingCrate;
use crate::derive_input::{attributes_named, create_ident_at, named_fields};
use crate::errors::Errors;
use crate::names::unknown_name_hint;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt as _;
use syn::spanned::Spanned as _;
use syn::{DeriveInput, Field};

pub(crate) fn derive(input: TokenStream, calling_crate: &CallingCrate) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let Some(input) = errors.ok_or_record(syn::parse2::<DeriveInput>(input)) else {
        return (TokenStream::new(), errors);
    };
    // `named_fields` accepts a unit struct, which is useful for a template without variables.
    let fields: Vec<&Field> = named_fields(&input, "Template", &mut errors)
        .into_iter()
        .flatten()
        .collect();
    let has_valid_fields = errors.is_empty();
    let template = parse_template_attribute(&input, &mut errors);
    let loaded = template
        .as_ref()
        .and_then(|(template, options)| load(template, options, &input.ident.to_string(), calling_crate, &mut errors));
    let (Some((template, _)), Some(loaded)) = (template, loaded) else {
        return (generate_stub(&input), errors);
    };
    for ident in fields.iter().filter_map(|field| field.ident.as_ref()) {
        let name = ident.unraw().to_string();
        if loaded.dialect == Dialect::Plain && is_reserved(&name) {
            errors.add(
                ident,
                format!("field name `{name}` is reserved in templates: rename the field"),
            );
        }
    }
    if has_valid_fields {
        let names = field_names(&fields);
        let known: Vec<&str> = names.iter().map(String::as_str).collect();
        for variable in &loaded.variables {
            if !known.contains(&variable.name.as_str()) {
                let hint = unknown_name_hint(&variable.name, known.iter().copied(), "the struct has no fields");
                let message = format!(
                    "template `{}`, line {}: unknown field `{}` of `{}`: {hint}",
                    variable.template, variable.line, variable.name, input.ident
                );
                errors.add_at(template.span(), message);
            }
        }
    }
    if errors.is_empty() {
        (generate_impl(&input, &fields, &template, &loaded), errors)
    } else {
        (generate_stub(&input), errors)
    }
}

fn parse_template_attribute(input: &DeriveInput, errors: &mut Errors) -> Option<(TemplateArg, TemplateOptions)> {
    let mut attributes = attributes_named(&input.attrs, "template");
    let Some(attribute) = attributes.next() else {
        errors.add(
            &input.ident,
            "missing template: add `#[template(\"file.j2\")]` or `#[template(source = \"…\")]`",
        );
        return None;
    };
    for duplicate in attributes {
        errors.add(
            duplicate,
            "duplicate `#[template(…)]`: a struct is the context of a single template",
        );
    }
    errors.ok_or_record(attribute.parse_args_with(|input: syn::parse::ParseStream<'_>| {
        let (template, mut options) = (input.parse()?, TemplateOptions::default());
        while input.parse::<Option<syn::Token![,]>>()?.is_some() && options.parse_next(input)? {}
        Ok((template, options))
    }))
}

fn field_names(fields: &[&Field]) -> Vec<String> {
    fields
        .iter()
        .filter_map(|field| Some(field.ident.as_ref()?.unraw().to_string()))
        .collect()
}

fn generate_impl(
    input: &DeriveInput,
    fields: &[&Field],
    template: &TemplateArg,
    loaded: &LoadedTemplate,
) -> TokenStream {
    let ident = &input.ident;
    let (impl_generics, ty_generics, where_clause) = input.generics.split_for_impl();
    let source = &loaded.source;
    let names = field_names(fields);
    let values = fields.iter().zip(&names).map(|(field, name)| {
        let (this, member) = (create_ident_at("self", field.ty.span()), &field.ident);
        if loaded.dialect == Dialect::Ansible {
            return quote_spanned!(field.ty.span()=> (#name, {
                let value = &#this.#member;
                ::mesos_iac::__private::ansible_value(#name, value)?
            }));
        }
        quote_spanned!(field.ty.span()=> (#name, {
            let value = &#this.#member;
            ::mesos_iac::template_value(#name, value)?
        }))
    });
    let registration = generate_registration(template, &quote!(&[#(#names),*]));
    quote! {
        const _: () = {
            const SOURCE: ::mesos_iac::TemplateSource = #source;

            #[automatically_derived]
            impl #impl_generics ::mesos_iac::Template for #ident #ty_generics #where_clause {
                const SOURCE: ::mesos_iac::TemplateSource = SOURCE;

                fn context(
                    &self,
                ) -> ::mesos_iac::Result<
                    ::std::vec::Vec<(&'static ::core::primitive::str, ::mesos_iac::__private::serde_json::Value)>,
                > {
                    ::core::result::Result::Ok(::std::vec![#(#values),*])
                }
            }

            #registration
        };
    }
}

/// Generates a stub impl for a template whose derive has failed. Without the stub, code that uses the template would
/// cause more compiler errors.
fn generate_stub(input: &DeriveInput) -> TokenStream {
    let ident = &input.ident;
    let (impl_generics, ty_generics, where_clause) = input.generics.split_for_impl();
    quote! {
        #[automatically_derived]
        impl #impl_generics ::mesos_iac::Template for #ident #ty_generics #where_clause {
            const SOURCE: ::mesos_iac::TemplateSource = ::mesos_iac::TemplateSource {
                name: "",
                text: "",
                includes: &[],
            };

            fn context(
                &self,
            ) -> ::mesos_iac::Result<
                ::std::vec::Vec<(&'static ::core::primitive::str, ::mesos_iac::__private::serde_json::Value)>,
            > {
                ::core::unreachable!()
            }
        }
    }
}
