use super::generate_registration;
use super::options::{Dialect, TemplateOptions};
use super::source::{LoadedTemplate, TemplateArg, load};
use super::syntax::BUILT_INS;
use super::variables::Variable;
use crate::calling_crate::CallingCrate;
use crate::derive_input::create_ident_at;
use crate::errors::Errors;
use proc_macro2::{Span, TokenStream};
use quote::{ToTokens as _, quote, quote_spanned};
use syn::ext::IdentExt as _;
use syn::parse::{Parse, ParseStream};
use syn::spanned::Spanned as _;
use syn::{Expr, Ident, Token, Type};

/// Arguments of `template!("file.j2", Lab, Mail, .., item = site)`.
struct CallArgs {
    template: TemplateArg,
    attributes: Vec<Type>,
    /// The arguments `name = value`.
    values: Vec<(Ident, Expr)>,
    options: TemplateOptions,
}

impl Parse for CallArgs {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let template: TemplateArg = input.parse()?;
        let missing_struct = || {
            let message = "missing attribute struct: add it after the template, as in `template!(\"file.j2\", Lab)`, \
                           or add `..` for all variables of the host";
            syn::Error::new(template.span(), message)
        };
        if input.is_empty() {
            return Err(missing_struct());
        }
        input.parse::<Token![,]>()?;
        let (mut attributes, mut values, mut options) = (Vec::new(), Vec::new(), TemplateOptions::default());
        while !input.is_empty() {
            let name = input
                .fork()
                .call(Ident::parse_any)
                .ok()
                .filter(|_| input.peek2(Token![=]));
            if input.parse::<Option<Token![..]>>()?.is_some() {
                options.has_all_variables = true;
            } else if name.is_some_and(|name| name != "dialect") {
                let name = input.call(Ident::parse_any)?.unraw();
                if values.iter().any(|(known, _)| *known == name) {
                    return Err(syn::Error::new(name.span(), format!("duplicate value `{name}`")));
                }
                input.parse::<Token![=]>()?;
                values.push((name, input.parse()?));
            } else if !options.parse_next(input)? {
                attributes.push(input.parse()?);
            }
            if !input.is_empty() {
                input.parse::<Token![,]>()?;
            }
        }
        if attributes.is_empty() && values.is_empty() && !options.has_all_variables {
            return Err(missing_struct());
        }
        Ok(Self {
            template,
            attributes,
            values,
            options,
        })
    }
}

pub(crate) fn expand_call(input: TokenStream, calling_crate: &CallingCrate) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let loaded = errors.ok_or_record(syn::parse2::<CallArgs>(input)).and_then(|args| {
        let loaded = load(&args.template, &args.options, "inline", calling_crate, &mut errors)?;
        for (name, _) in args.values.iter().filter(|_| !args.options.has_all_variables) {
            let is_used = loaded.variables.iter().any(|variable| *name == variable.name);
            if !is_used && !loaded.optional_variables.contains(&name.to_string()) {
                errors.add(
                    name,
                    format!("unused value `{name}`: the template has no such variable, and no option has this name"),
                );
            }
        }
        Some((args, loaded))
    });
    match loaded {
        Some((args, loaded)) if errors.is_empty() => (generate_attribute_template(&args, &loaded), errors),
        _ => (generate_stub(), errors),
    }
}

fn generate_attribute_template(args: &CallArgs, loaded: &LoadedTemplate) -> TokenStream {
    let CallArgs {
        template, attributes, ..
    } = args;
    let (source, span) = (&loaded.source, template.span());
    let is_ansible = loaded.dialect == Dialect::Ansible;
    let is_given = |name: &str| args.values.iter().any(|(given, _)| given == name);
    let is_built_in = |variable: &&Variable| !is_ansible && BUILT_INS.contains(&variable.name.as_str());
    // Released programs may have an attribute named `facts`, which therefore overrides the built-in variable.
    let (facts, variables): (Vec<&Variable>, Vec<_>) = loaded
        .variables
        .iter()
        .filter(|variable| !is_built_in(variable) && !is_given(&variable.name))
        .partition(|variable| !is_ansible && variable.name == "facts");
    let has_optional_fields = is_ansible || !facts.is_empty() || attributes.is_empty();
    // This macro cannot see the fields of the attribute structs. For each template variable, it therefore generates a
    // compile-time assertion that exactly one struct has a field of that name.
    let structs: Vec<String> = attributes
        .iter()
        .map(|one| format!("`{}`", one.to_token_stream()))
        .collect();
    let checks = variables.iter().filter(|_| !args.options.has_all_variables || attributes.len() > 1).map(|variable| {
        let Variable { template, line, name } = variable;
        let place = format!("template `{template}`, line {line}");
        let unknown = match &structs[..] {
            [] => format!("{place}: unknown variable `{name}`: pass `{name} = …`, an attribute struct, or `..`"),
            _ => format!("{place}: unknown field `{name}` of {}", structs.join(" or ")),
        };
        let unknown = match args.options.has_all_variables {
            true => quote!({}),
            false => quote_spanned!(span=> ::core::panic!(#unknown)),
        };
        let ambiguous = format!(
            "{place}: ambiguous field `{name}`: more than one of {} has it; rename one field, and keep the name of its \
             attribute with `#[attr(name = \"{name}\")]`",
            structs.join(" and ")
        );
        quote_spanned! {span=>
            const _: () = match ::mesos_iac::__private::count_structs_with(STRUCTS, #name) {
                0 => #unknown,
                1 => {}
                _ => ::core::panic!(#ambiguous),
            };
        }
    });
    let mut names: Vec<&str> = variables
        .iter()
        .chain(&facts)
        .map(|variable| variable.name.as_str())
        .collect();
    names.extend(loaded.optional_variables.iter().map(String::as_str));
    names.retain(|name| !is_given(name) && (!attributes.is_empty() || !is_ansible));
    names.sort_unstable();
    names.dedup();
    let fields = attributes
        .iter()
        .map(|one| quote_spanned!(one.span()=> <#one as ::mesos_iac::Attributes>::FIELDS));
    // The generated code wraps `read` in a closure, so that `#[track_caller]` reports the location of the `template!`
    // call. A plain pointer to `Attributes::field` would report the location of `#[derive(Attributes)]`.
    let (host, field) = (create_ident_at("host", span), create_ident_at("field", span));
    let form = create_ident_at("form", span);
    let reads = attributes.iter().enumerate().map(|(index, one)| {
        let read = quote_spanned!(span=> <#one as ::mesos_iac::Attributes>::field(#host, #field, #form));
        match index + 1 == attributes.len() && !has_optional_fields {
            true => read,
            false => quote!(if STRUCTS[#index].contains(&#field) { return #read; }),
        }
    });
    let absent = has_optional_fields.then(|| quote!(::mesos_iac::__private::absent_field(#host, #field, #form)));
    let used = quote!(&[#(#names),*]);
    let given: Vec<String> = args.values.iter().map(|(name, _)| name.to_string()).collect();
    let available = if attributes.len() == 1 && !has_optional_fields && given.is_empty() {
        quote!(STRUCTS[0])
    } else {
        quote!(&[#(#names,)* #(#given),*])
    };
    let registration = generate_registration(template, &available);
    let struct_list = (!attributes.is_empty() || !args.options.has_all_variables && !variables.is_empty())
        .then(|| quote!(const STRUCTS: &[&[&::core::primitive::str]] = &[#(#fields),*];));
    let template = quote! {
        {
            #struct_list
            const SOURCE: ::mesos_iac::TemplateSource = #source;
            #(#checks)*
            #registration
            ::mesos_iac::AttributeTemplate {
                source: SOURCE,
                fields: #used,
                field: |#host, #field, #form| { #(#reads)* #absent },
            }
        }
    };
    if given.is_empty() {
        return template;
    }
    let own = Ident::new("template", Span::mixed_site());
    let values = args.values.iter().zip(&given).map(|((_, value), name)| {
        quote_spanned!(value.span()=> ::mesos_iac::__private::given_value(&#own.source, #name, &(#value)))
    });
    quote! {
        {
            let #own = #template;
            ::mesos_iac::__private::with_values(#own, ::std::vec![#(#values),*])
        }
    }
}

/// Generates a stub `AttributeTemplate` for a `template!` call that has failed. Without the stub, the surrounding code
/// would cause more compiler errors.
fn generate_stub() -> TokenStream {
    quote! {
        ::mesos_iac::AttributeTemplate {
            source: ::mesos_iac::TemplateSource { name: "", text: "", includes: &[] },
            fields: &[],
            field: |_, _, _| ::core::unreachable!(),
        }
    }
}
