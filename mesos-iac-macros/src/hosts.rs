use crate::derive_input::{attributes_named, reject_generics};
use crate::errors::Errors;
use crate::pattern;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::parse::{Parse, ParseStream};
use syn::{Data, DeriveInput, Ident, LitStr, Token, Variant};

/// Arguments of `#[host("pattern", method(arguments), …)]`.
struct HostArgs {
    pattern: LitStr,
    calls: Vec<(Ident, TokenStream)>,
}

impl Parse for HostArgs {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        if !input.peek(LitStr) {
            return Err(input.error("expected a host name or pattern in quotes, such as \"web-[1-3]\""));
        }
        let pattern = input.parse()?;
        let mut calls = Vec::new();
        while !input.is_empty() {
            input.parse::<Token![,]>()?;
            if input.is_empty() {
                break;
            }
            let method: Ident = input.parse()?;
            if !input.peek(syn::token::Paren) {
                let message = format!("expected a method call of `mesos_iac::Hosts`: `{method}(…)`");
                return Err(syn::Error::new(method.span(), message));
            }
            let arguments;
            syn::parenthesized!(arguments in input);
            calls.push((method, arguments.parse()?));
        }
        Ok(Self { pattern, calls })
    }
}

pub(crate) fn derive(input: TokenStream) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let Some(input) = errors.ok_or_record(syn::parse2::<DeriveInput>(input)) else {
        return (TokenStream::new(), errors);
    };
    let Data::Enum(data) = &input.data else {
        errors.add(
            &input.ident,
            "`#[derive(Hosts)]` requires an enum: each variant names one or more hosts",
        );
        return (generate_stub(&input), errors);
    };
    reject_generics(&input, "an enum of hosts cannot be generic", &mut errors);
    if data.variants.is_empty() {
        errors.add(
            &input.ident,
            "missing hosts: add a variant, such as `#[host(\"web-[1-3]\")] Web`",
        );
    }
    let variants: Vec<(&Ident, HostArgs)> = data
        .variants
        .iter()
        .filter_map(|variant| Some((&variant.ident, parse_variant(variant, &mut errors)?)))
        .collect();
    if errors.is_empty() {
        (generate_impl(&input, &variants), errors)
    } else {
        (generate_stub(&input), errors)
    }
}

fn parse_variant(variant: &Variant, errors: &mut Errors) -> Option<HostArgs> {
    if !variant.fields.is_empty() {
        errors.add(&variant.fields, "a variant that names hosts cannot have fields");
    }
    let mut attributes = attributes_named(&variant.attrs, "host");
    let Some(attribute) = attributes.next() else {
        errors.add(
            &variant.ident,
            "missing host name or pattern: add `#[host(\"web-[1-3]\")]`",
        );
        return None;
    };
    for duplicate in attributes {
        errors.add(duplicate, "duplicate `#[host(…)]`: add another variant for these hosts");
    }
    let args: HostArgs = errors.ok_or_record(attribute.parse_args())?;
    let pattern = args.pattern.value();
    if let Err(reason) = pattern::check(&pattern) {
        errors.add(&args.pattern, format!("invalid host pattern \"{pattern}\": {reason}"));
    }
    Some(args)
}

fn generate_impl(input: &DeriveInput, variants: &[(&Ident, HostArgs)]) -> TokenStream {
    let (ident, vis) = (&input.ident, &input.vis);
    let names: Vec<&Ident> = variants.iter().map(|(name, _)| *name).collect();
    let patterns = variants.iter().map(|(_, args)| &args.pattern);
    let declarations = variants.iter().map(|(_, args)| {
        let pattern = &args.pattern;
        // Give each generated call the span of the attribute argument that it comes from. `mesos-iac` then reports that
        // argument as the source location of the host or setting.
        let hosts = quote_spanned!(pattern.span()=> ::mesos_iac::hosts(#pattern));
        args.calls.iter().fold(
            hosts,
            |hosts, (method, arguments)| quote_spanned!(method.span()=> #hosts.#method(#arguments)),
        )
    });
    let all = names
        .split_first()
        .map(|(first, rest)| quote!(Self::#first.hosts() #(.and(Self::#rest.hosts()))*));
    quote! {
        #[automatically_derived]
        #[allow(dead_code)]
        impl #ident {
            /// Returns the hosts of all variants, in the order of the variants.
            #vis fn all() -> ::mesos_iac::Hosts {
                #all
            }

            /// Returns the hosts of this variant.
            #vis fn hosts(&self) -> ::mesos_iac::Hosts {
                match self {
                    #(Self::#names => #declarations,)*
                }
            }

            /// Returns the pattern that names the hosts of this variant.
            #[must_use]
            #vis const fn pattern(&self) -> &'static ::core::primitive::str {
                match self {
                    #(Self::#names => #patterns,)*
                }
            }
        }

        const _: () = {
            #[automatically_derived]
            impl ::core::convert::From<#ident> for ::mesos_iac::Hosts {
                fn from(hosts: #ident) -> Self {
                    hosts.hosts()
                }
            }

            #[automatically_derived]
            impl ::mesos_iac::IntoHostPattern for #ident {
                fn into_host_pattern(self) -> ::core::result::Result<::mesos_iac::HostPattern, ::mesos_iac::PatternError> {
                    ::mesos_iac::HostPattern::new(self.pattern())
                }
            }
        };
    }
}

/// Generates stub methods and impls for a type whose derive has failed. Without the stubs, code that uses the type
/// would cause more compiler errors.
fn generate_stub(input: &DeriveInput) -> TokenStream {
    let (ident, vis) = (&input.ident, &input.vis);
    let (impl_generics, ty_generics, where_clause) = input.generics.split_for_impl();
    quote! {
        #[automatically_derived]
        #[allow(dead_code)]
        impl #impl_generics #ident #ty_generics #where_clause {
            #vis fn all() -> ::mesos_iac::Hosts {
                ::core::unreachable!()
            }

            #vis fn hosts(&self) -> ::mesos_iac::Hosts {
                ::core::unreachable!()
            }

            #vis const fn pattern(&self) -> &'static ::core::primitive::str {
                ""
            }
        }

        #[automatically_derived]
        impl #impl_generics ::core::convert::From<#ident #ty_generics> for ::mesos_iac::Hosts #where_clause {
            fn from(_: #ident #ty_generics) -> Self {
                ::core::unreachable!()
            }
        }

        #[automatically_derived]
        impl #impl_generics ::mesos_iac::IntoHostPattern for #ident #ty_generics #where_clause {
            fn into_host_pattern(self) -> ::core::result::Result<::mesos_iac::HostPattern, ::mesos_iac::PatternError> {
                ::core::unreachable!()
            }
        }
    }
}
