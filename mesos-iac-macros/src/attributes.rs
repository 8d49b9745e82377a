use crate::derive_input::{KeyValueParser, attributes_named, create_ident_at, doc_text, named_fields, reject_generics};
use crate::errors::Errors;
use crate::template::{BUILT_INS, is_reserved};
use proc_macro2::{Span, TokenStream};
use quote::{ToTokens as _, format_ident, quote, quote_spanned};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use syn::ext::IdentExt as _;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{Attribute, Data, DeriveInput, Expr, ExprArray, ExprLit, Field, Ident, Lit, LitStr, Type};

/// A host attribute, parsed from one field of the struct and the field's `#[attr(…)]`.
struct AttributeSpec<'a> {
    ident: &'a Ident,
    ty: &'a Type,
    docs: Vec<&'a Attribute>,
    doc: String,
    /// Name of the field, used in templates.
    field: String,
    /// Name of the attribute, used by `--set` and `explain`.
    name: LitStr,
    /// Name of the generated `Key` constant, such as `ZOOKEEPER_IP`.
    key: Ident,
    default: Option<DefaultValue>,
    /// Default as the documentation shows it.
    shown_default: String,
    is_shared: bool,
    former: Vec<FormerName>,
    deprecation: Option<&'a Attribute>,
}

/// A name in `was = …`.
struct FormerName {
    /// Name of the attribute, with its prefix.
    name: LitStr,
    /// Name of the field. `None` if the struct still has such a field.
    field: Option<Ident>,
}

impl AttributeSpec<'_> {
    /// Returns whether the attribute is an `Option` without a default. Its key has the default `None`.
    fn is_optional(&self) -> bool {
        self.default.is_none() && is_option(self.ty)
    }

    fn former_fields(&self) -> impl Iterator<Item = &Ident> {
        self.former.iter().filter_map(|former| former.field.as_ref())
    }

    /// Generates the key for templates and the registry, which distinguish an unset attribute from `None`. `owner` is
    /// the struct.
    fn declared_key(&self, owner: &Ident) -> TokenStream {
        let Self { name, key, ty, .. } = self;
        match self.is_optional() {
            true => quote!(::mesos_iac::Key::new(#name)),
            false => quote_spanned!(ty.span()=> #owner::#key),
        }
    }
}

fn is_option(ty: &Type) -> bool {
    match ty {
        Type::Path(path) => {
            let last = path.path.segments.last();
            last.is_some_and(|last| last.ident == "Option" && !last.arguments.is_none())
        }
        Type::Group(group) => is_option(&group.elem),
        _ => false,
    }
}

/// Expression for the default of an attribute.
enum DefaultValue {
    /// An expression of the attribute's type.
    Valid(TokenStream),
    /// An expression that converts the default to the attribute's type. The conversion may fail at run time, in which
    /// case `mesos-iac` reports the error.
    Fallible(TokenStream),
    /// A function that computes the default for a host.
    Computed(TokenStream),
}

pub(crate) fn derive(input: TokenStream) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let Some(input) = errors.ok_or_record(syn::parse2::<DeriveInput>(input)) else {
        return (TokenStream::new(), errors);
    };
    let is_generic = reject_generics(
        &input,
        "an attribute struct cannot be generic: its attributes are registered under fixed names",
        &mut errors,
    );
    let prefix = parse_prefix(&input, &mut errors);
    let Some(fields) = named_fields(&input, "Attributes", &mut errors) else {
        if errors.is_empty() {
            errors.add(
                &input.ident,
                "`#[derive(Attributes)]` requires a struct with named fields",
            );
        }
        return (generate_stub(&input), errors);
    };
    let mut specs: Vec<AttributeSpec<'_>> = fields
        .iter()
        .filter_map(|field| parse_field(field, prefix.as_ref(), &mut errors))
        .collect();
    reject_duplicates(&specs, &mut errors);
    let mut taken: BTreeSet<String> = specs.iter().map(|spec| spec.key.to_string()).collect();
    for former in specs.iter_mut().flat_map(|spec| &mut spec.former) {
        former
            .field
            .take_if(|field| !taken.insert(field.unraw().to_string().to_uppercase()));
    }
    if is_generic {
        return (generate_stub(&input), errors);
    }
    let keys = generate_keys(&input, &specs);
    let rest = if errors.is_empty() {
        generate_impl(&input, &specs)
    } else {
        generate_stub(&input)
    };
    // A crate may forbid this lint, so allow it only where needed.
    let allow = specs
        .iter()
        .any(|spec| spec.deprecation.is_some())
        .then(|| quote!(#[allow(deprecated)]));
    (quote!(#allow #keys #allow #rest), errors)
}

fn parse_prefix(input: &DeriveInput, errors: &mut Errors) -> Option<LitStr> {
    let mut prefix: Option<LitStr> = None;
    let mut keys = KeyValueParser::new("attributes", &["prefix"]);
    for attribute in attributes_named(&input.attrs, "attributes") {
        keys.parse(attribute, errors, |_, value| {
            prefix = Some(value.parse()?);
            Ok(())
        });
    }
    check_name(prefix, "prefix", errors)
}

/// Returns `name` if it is a valid attribute name or prefix, and otherwise records an error. A valid name works in
/// `--set NAME=VALUE` and as a TOML key.
fn check_name(name: Option<LitStr>, label: &str, errors: &mut Errors) -> Option<LitStr> {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && word
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-')
    };
    let literal = name?;
    let text = literal.value();
    if text.split('.').all(is_word) {
        return Some(literal);
    }
    let message = format!(
        "invalid {label} `{text}`: expected words of letters, digits, `-` and `_`, separated by dots and not starting with a \
         digit or `-`"
    );
    errors.add(&literal, message);
    None
}

fn parse_field<'a>(field: &'a Field, prefix: Option<&LitStr>, errors: &mut Errors) -> Option<AttributeSpec<'a>> {
    let ident = field.ident.as_ref()?;
    let mut explicit_name: Option<LitStr> = None;
    let (mut default, mut computed): (Option<Expr>, Option<Expr>) = (None, None);
    let (mut is_shared, mut former) = (false, Vec::new());
    let mut keys = KeyValueParser::new("attr", &["default", "default_with", "name", "shared", "was"]);
    for attribute in attributes_named(&field.attrs, "attr") {
        keys.parse(attribute, errors, |key, value| {
            match key {
                "default" => default = Some(value.parse()?),
                "default_with" => computed = Some(value.parse()?),
                "shared" => is_shared = value.parse::<syn::LitBool>()?.value,
                "was" => former = parse_names(value)?,
                _ => explicit_name = Some(value.parse()?),
            }
            Ok(())
        });
    }
    if let (Some(_), Some(computed)) = (&default, &computed) {
        errors.add(computed, "duplicate default: remove `default` or `default_with`");
    }
    let name = ident.unraw().to_string();
    if BUILT_INS.contains(&name.as_str()) || is_reserved(&name) {
        let message = format!(
            "field name `{name}` is reserved in templates: rename the field, and keep the name of the attribute with \
             `#[attr(name = \"{name}\")]`"
        );
        errors.add(ident, message);
    }
    let explicit_name = check_name(explicit_name, "name", errors);
    let full_name = explicit_name.as_ref().map_or_else(|| name.clone(), LitStr::value);
    let full_name = match prefix {
        Some(prefix) => format!("{}.{full_name}", prefix.value()),
        None => full_name,
    };
    let Ok(key) = syn::parse_str::<Ident>(&name.to_uppercase()) else {
        errors.add(
            ident,
            format!("invalid field name `{name}`: its upper-case form cannot name a constant"),
        );
        return None;
    };
    Some(AttributeSpec {
        ident,
        ty: &field.ty,
        docs: attributes_named(&field.attrs, "doc").collect(),
        doc: doc_text(&field.attrs),
        field: name,
        name: LitStr::new(&full_name, explicit_name.map_or(ident.span(), |name| name.span())),
        key: Ident::new(&key.to_string(), ident.span()),
        shown_default: match (&default, &computed) {
            (Some(default), _) => format_as_code(default),
            (None, Some(_)) => "computed for each host".to_owned(),
            (None, None) if is_option(&field.ty) => "`None`".to_owned(),
            (None, None) => "none, so a definition must set it".to_owned(),
        },
        default: match computed {
            Some(function) => Some(DefaultValue::Computed(quote!(#function))),
            None => default.and_then(|expr| parse_default(&field.ty, &expr, errors)),
        },
        is_shared,
        former: former
            .iter()
            .map(|name| parse_former_name(name, prefix))
            .filter(|former| check_name(Some(former.name.clone()), "name", errors).is_some())
            .collect(),
        deprecation: attributes_named(&field.attrs, "deprecated").next(),
    })
}

/// Parses `"a"` or `["a", "b"]`.
fn parse_names(input: ParseStream<'_>) -> syn::Result<Vec<LitStr>> {
    if !input.peek(syn::token::Bracket) {
        return Ok(vec![input.parse()?]);
    }

    let list;
    syn::bracketed!(list in input);
    Ok(list
        .parse_terminated(<LitStr as Parse>::parse, syn::Token![,])?
        .into_iter()
        .collect())
}

/// Completes a former name. A name with a dot has its own prefix, and one that starts with a dot had none.
fn parse_former_name(literal: &LitStr, prefix: Option<&LitStr>) -> FormerName {
    let text = literal.value();
    let name = match prefix.filter(|_| !text.contains('.')) {
        Some(prefix) => format!("{}.{text}", prefix.value()),
        None => text.trim_start_matches('.').to_owned(),
    };

    let field = name.rsplit('.').next().unwrap_or_default().replace('-', "_");
    let is_free = !BUILT_INS.contains(&field.as_str()) && !is_reserved(&field);
    let ident = syn::parse_str(&field).or_else(|_| syn::parse_str(&format!("r#{field}")));
    FormerName {
        name: LitStr::new(&name, literal.span()),
        field: ident.ok().filter(|_| is_free),
    }
}

/// Formats an expression as inline code of Markdown.
fn format_as_code(expr: &Expr) -> String {
    let code = quote!(#expr).to_string().replace('\n', " ");
    let code = match code.contains('"') {
        true => code,
        false => code.replace(" :: ", "::").replace("- ", "-").replace("! [", "!["),
    };

    let fence = "`".repeat(code.matches('`').count() + 1);
    format!("{fence}{code}{fence}")
}

/// Returns the note in `#[deprecated = "…"]` or `#[deprecated(note = "…")]`.
fn deprecation_note(attribute: &Attribute) -> TokenStream {
    if let syn::Meta::NameValue(pair) = &attribute.meta {
        return pair.value.to_token_stream();
    }

    let pairs = attribute.parse_args_with(Punctuated::<syn::MetaNameValue, syn::Token![,]>::parse_terminated);
    let note = pairs.into_iter().flatten().find(|pair| pair.path.is_ident("note"));
    note.map_or_else(|| quote!(""), |pair| pair.value.to_token_stream())
}

fn reject_duplicates(specs: &[AttributeSpec<'_>], errors: &mut Errors) {
    let (mut keys, mut names) = (BTreeMap::new(), BTreeMap::new());
    for spec in specs {
        if let Some(first) = keys.insert(spec.key.to_string(), spec.ident) {
            errors.add(
                spec.ident,
                format!(
                    "duplicate key `{}`: generated for the fields `{first}` and `{}`",
                    spec.key, spec.ident
                ),
            );
        }
        for name in [&spec.name]
            .into_iter()
            .chain(spec.former.iter().map(|former| &former.name))
        {
            if let Some(first) = names.insert(name.value(), spec.ident) {
                let message = format!(
                    "duplicate attribute name `{}`: already used by the field `{first}`",
                    name.value()
                );
                errors.add(name, message);
            }
        }
    }
}

fn parse_default(ty: &Type, expr: &Expr, errors: &mut Errors) -> Option<DefaultValue> {
    match expr {
        Expr::Lit(ExprLit {
            lit: Lit::Str(text), ..
        }) => match parse_default_literal(ty, text) {
            ParsedLiteral::Value(value) => Some(DefaultValue::Valid(value)),
            ParsedLiteral::Invalid(reason) => {
                errors.add(
                    text,
                    format!("invalid default for `{}`: {reason}", type_name(ty).unwrap_or_default()),
                );
                None
            }
            ParsedLiteral::UnknownType => Some(DefaultValue::Fallible(generate_conversion(ty, expr))),
        },
        Expr::Array(ExprArray { elems, .. }) if elems.is_empty() => Some(DefaultValue::Valid(
            quote_spanned!(expr.span()=> ::core::convert::From::from([])),
        )),
        Expr::Array(_) => Some(DefaultValue::Fallible(generate_conversion(ty, expr))),
        _ => Some(DefaultValue::Valid(quote!(#expr))),
    }
}

fn generate_conversion(ty: &Type, expr: &Expr) -> TokenStream {
    quote_spanned!(expr.span()=> ::mesos_iac::IntoValue::<#ty>::into_value(#expr))
}

/// Result of parsing a string literal as a value of the attribute's type.
enum ParsedLiteral {
    Value(TokenStream),
    Invalid(String),
    /// The macro does not know the type, so the literal is parsed at run time.
    UnknownType,
}

/// Parses a default that is given as a string literal. Strings, booleans, integers and IP addresses are parsed at
/// compile time, so that an invalid default is a compile error.
fn parse_default_literal(ty: &Type, text: &LitStr) -> ParsedLiteral {
    let Some(type_name) = type_name(ty) else {
        return ParsedLiteral::UnknownType;
    };
    let (value, span) = (text.value(), text.span());
    macro_rules! number {
        ($number:ty) => {
            match value.parse::<$number>() {
                Ok(number) => Ok(quote_spanned!(span=> #number)),
                Err(error) => Err(error.to_string()),
            }
        };
    }
    let parsed = match type_name.as_str() {
        "String" => Ok(quote_spanned!(span=> ::core::convert::From::from(#text))),
        "bool" => number!(bool),
        "u8" => number!(u8),
        "u16" => number!(u16),
        "u32" => number!(u32),
        "u64" => number!(u64),
        "i8" => number!(i8),
        "i16" => number!(i16),
        "i32" => number!(i32),
        "i64" => number!(i64),
        "IpAddr" => value
            .parse()
            .map(|address| generate_address(&address, span, true))
            .map_err(|error| error.to_string()),
        "Ipv4Addr" => value
            .parse()
            .map(|v4| generate_address(&IpAddr::V4(v4), span, false))
            .map_err(|error| error.to_string()),
        "Ipv6Addr" => value
            .parse()
            .map(|v6| generate_address(&IpAddr::V6(v6), span, false))
            .map_err(|error| error.to_string()),
        _ => return ParsedLiteral::UnknownType,
    };
    match parsed {
        Ok(value) => ParsedLiteral::Value(value),
        Err(reason) => ParsedLiteral::Invalid(reason),
    }
}

/// Generates an expression for `address`. The expression's type is `IpAddr` if `is_ip_addr` is set, and otherwise
/// `Ipv4Addr` or `Ipv6Addr`.
fn generate_address(address: &IpAddr, span: Span, is_ip_addr: bool) -> TokenStream {
    let (version, tokens) = match address {
        IpAddr::V4(v4) => {
            let octets = v4.octets();
            (
                format_ident!("V4", span = span),
                quote_spanned!(span=> ::core::net::Ipv4Addr::new(#(#octets),*)),
            )
        }
        IpAddr::V6(v6) => {
            let segments = v6.segments();
            (
                format_ident!("V6", span = span),
                quote_spanned!(span=> ::core::net::Ipv6Addr::new(#(#segments),*)),
            )
        }
    };
    if is_ip_addr {
        quote_spanned!(span=> ::core::net::IpAddr::#version(#tokens))
    } else {
        tokens
    }
}

/// Returns the last segment of a type path, such as `IpAddr` for `std::net::IpAddr`. Returns `None` if that segment has
/// generic arguments.
fn type_name(ty: &Type) -> Option<String> {
    let Type::Path(path) = ty else { return None };
    let last = path.path.segments.last()?;
    (path.qself.is_none() && last.arguments.is_none()).then(|| last.ident.to_string())
}

/// Generates a `Key` constant for each attribute, plus a hidden alias spelled like the field: `IS_MASTER` and
/// `is_master`. `when = …` conditions use the alias, so that compiler errors show the name that the user wrote.
fn generate_keys(input: &DeriveInput, specs: &[AttributeSpec<'_>]) -> TokenStream {
    let (ident, vis) = (&input.ident, &input.vis);
    let constants = specs.iter().map(|spec| {
        let AttributeSpec {
            ident,
            ty,
            docs,
            name,
            key,
            deprecation,
            ..
        } = spec;
        let facts = format!(" Name for `--set`: `{}`. Default: {}.", name.value(), spec.shown_default);
        // Create the `||` with `quote!`, so that clippy treats the closures below as macro-generated code. If the `||`
        // had the span of the user's expression, clippy would report `default = Vec::new()` as a redundant closure.
        let bars = quote!(||);
        let default = spec.default.as_ref().map(|default| match default {
            DefaultValue::Valid(value) => quote_spanned!(value.span()=> .default(#bars #value)),
            DefaultValue::Fallible(value) => quote_spanned!(value.span()=> .try_default(#bars #value)),
            DefaultValue::Computed(function) => quote_spanned!(function.span()=> .default_with(#function)),
        });
        let default = default.or_else(|| {
            spec.is_optional()
                .then(|| quote!(.default(|| ::core::option::Option::None)))
        });
        let alias = (key != *ident).then(|| {
            quote! {
                #[doc(hidden)]
                #deprecation
                #vis const #ident: ::mesos_iac::Key<#ty> = Self::#key;
            }
        });
        let former = spec.former_fields().map(|field| {
            let former_key = format_ident!("{}", field.unraw().to_string().to_uppercase());
            let (doc, note) = (format!(" Former name of [`Self::{key}`]."), format!("renamed to `{key}`"));
            let alias_note = format!("renamed to `{ident}`");
            let alias = (former_key != *field).then(|| {
                quote!(#[doc(hidden)] #[deprecated = #alias_note] #vis const #field: ::mesos_iac::Key<#ty> = Self::#key;)
            });
            quote!(#[doc = #doc] #[deprecated = #note] #vis const #former_key: ::mesos_iac::Key<#ty> = Self::#key; #alias)
        });
        quote! {
            #(#docs)*
            #[doc = ""]
            #[doc = #facts]
            #deprecation
            #vis const #key: ::mesos_iac::Key<#ty> = ::mesos_iac::Key::new(#name) #default;
            #alias
            #(#former)*
        }
    });
    quote! {
        #[automatically_derived]
        #[allow(dead_code, non_upper_case_globals)]
        impl #ident {
            #(#constants)*
        }
    }
}

fn generate_impl(input: &DeriveInput, specs: &[AttributeSpec<'_>]) -> TokenStream {
    let ident = &input.ident;
    let former = specs
        .iter()
        .flat_map(AttributeSpec::former_fields)
        .map(|field| field.unraw().to_string());
    let fields = specs.iter().map(|spec| spec.field.clone()).chain(former);
    let idents: Vec<&Ident> = specs.iter().map(|spec| spec.ident).collect();
    let reads = specs.iter().map(|spec| {
        let AttributeSpec { ident, key, ty, .. } = spec;
        let checked_type = generate_checked_type(ty);
        let (host, this) = (create_ident_at("host", ty.span()), create_ident_at("Self", ty.span()));
        quote_spanned!(ty.span()=> #ident: ::mesos_iac::HostView::get::<#checked_type>(#host, #this::#key)?)
    });
    let arms = specs.iter().map(|spec| {
        let AttributeSpec { field, ty, .. } = spec;
        let checked_type = generate_checked_type(ty);
        let (host, this) = (create_ident_at("host", ty.span()), create_ident_at("Self", ty.span()));
        let (key, form) = (spec.declared_key(&this), create_ident_at("form", ty.span()));
        let value = quote_spanned!(ty.span()=> ::mesos_iac::attribute_json::<#checked_type>(#host, #key, #form));
        let former = spec.former_fields().map(|field| field.unraw().to_string());
        quote! {
            #field => #value,
            #(#former => {
                ::mesos_iac::__private::warn_about_former_field(field, #field);
                #value
            })*
        }
    });
    let helper_trait = generate_helper_trait();
    let unknown_field = format!("unknown field `{{}}` of `{ident}`");
    let registrations = specs.iter().map(|spec| generate_registration(ident, spec));
    quote! {
        const _: () = {
            #helper_trait

            #[automatically_derived]
            impl ::mesos_iac::Attributes for #ident {
                const FIELDS: &'static [&'static ::core::primitive::str] = &[#(#fields),*];

                #[track_caller]
                fn read(host: &::mesos_iac::HostView<'_>) -> ::mesos_iac::Result<Self> {
                    let attributes = Self { #(#reads),* };
                    // Read every field once. Otherwise a field that is used only through a template or its `Key`
                    // constant would cause a dead-code warning.
                    let _ = (#(&attributes.#idents,)*);
                    ::core::result::Result::Ok(attributes)
                }

                #[track_caller]
                fn field(
                    host: &::mesos_iac::HostView<'_>,
                    field: &::core::primitive::str,
                    form: ::mesos_iac::__private::JsonForm,
                ) -> ::mesos_iac::Result<::mesos_iac::__private::serde_json::Value> {
                    match field {
                        #(#arms)*
                        other => ::core::result::Result::Err(::mesos_iac::Error::message(::std::format!(#unknown_field, other))),
                    }
                }
            }

            #(#registrations)*
        };
    }
}

/// Generates the trait `__Attribute`, which every valid attribute type implements. The generated code accesses field
/// types only through this trait, so an invalid type causes one compiler error instead of many.
fn generate_helper_trait() -> TokenStream {
    quote! {
        #[diagnostic::on_unimplemented(
            message = "`{Self}` is not an attribute type",
            label = "not an attribute type",
            note = "use `AbsPath` for a path, `mesos_iac::HumanDuration` for a time, `f64` for a fraction, `Vec` for a set, and `BTreeMap<String, _>` for a map",
            note = "for a type of your own crate, derive Debug, Clone, PartialEq, Serialize and Deserialize, and add an empty `impl AttributeValue`"
        )]
        #[allow(dead_code)]
        trait __Attribute: ::core::marker::Sized {
            type Type: ::mesos_iac::AttributeValue;
        }

        #[diagnostic::do_not_recommend]
        impl<T: ::mesos_iac::AttributeValue> __Attribute for T {
            type Type = T;
        }
    }
}

/// Generates `<ty as __Attribute>::Type`. If `ty` is a valid attribute type, this path resolves to `ty`. Otherwise the
/// path causes a compile error. For a list, an option or a map, checks the type of the items instead, because users can
/// implement `AttributeValue` only for that type.
fn generate_checked_type(ty: &Type) -> TokenStream {
    let mut container = ty.clone();
    if let Type::Path(path) = &mut container
        && let Some(last) = path.path.segments.last_mut()
        && ["Vec", "Option", "BTreeMap"].iter().any(|name| last.ident == name)
        && let syn::PathArguments::AngleBracketed(arguments) = &mut last.arguments
        && let Some(syn::GenericArgument::Type(item)) = arguments.args.last_mut()
    {
        *item = Type::Verbatim(generate_checked_type(item));
        return quote!(#container);
    }
    quote_spanned!(ty.span()=> <#ty as __Attribute>::Type)
}

fn generate_registration(ident: &Ident, spec: &AttributeSpec<'_>) -> TokenStream {
    let AttributeSpec { ty, name, doc, key, .. } = spec;
    let location = quote_spanned!(spec.ident.span()=> (::core::file!(), ::core::line!()));
    let checked_type = generate_checked_type(ty);
    let new = quote_spanned!(ty.span()=> ::mesos_iac::AttributeRegistration::new::<#checked_type>);
    let declared = spec.declared_key(ident);
    let default = quote_spanned!(ty.span()=> || ::mesos_iac::__private::default_of::<#checked_type>(#declared));
    let computed = matches!(spec.default, Some(DefaultValue::Computed(_)))
        .then(|| quote_spanned!(ty.span()=> .computed(|host| ::mesos_iac::__private::Computation::of::<#checked_type>(#ident::#key, host))));
    let shared = spec.is_shared.then(|| quote!(.shared()));
    let former = spec.former.iter().map(|former| &former.name);
    let former = (!spec.former.is_empty()).then(|| quote!(.formerly(&[#(#former),*])));
    let note = spec.deprecation.map(deprecation_note).into_iter();
    let check = matches!(spec.default, Some(DefaultValue::Fallible(_)))
        .then(|| quote!(.checked(|| #ident::#key.default_error())));
    crate::unless_agent(quote! {
        ::mesos_iac::__private::inventory::submit! {
            #new(
                #name,
                #doc,
                #default,
                ::core::module_path!(),
                #location,
            ) #check #computed #shared #former #(.deprecated(#note))*
        }
    })
}

/// Generates a stub impl for a struct whose derive has failed. Without the stub, code that uses the attributes would
/// cause more compiler errors.
fn generate_stub(input: &DeriveInput) -> TokenStream {
    let ident = &input.ident;
    let (impl_generics, ty_generics, where_clause) = input.generics.split_for_impl();
    let fields = match &input.data {
        Data::Struct(data) => data
            .fields
            .iter()
            .filter_map(|field| Some(field.ident.as_ref()?.unraw().to_string()))
            .collect(),
        _ => Vec::new(),
    };
    quote! {
        #[automatically_derived]
        impl #impl_generics ::mesos_iac::Attributes for #ident #ty_generics #where_clause {
            const FIELDS: &'static [&'static ::core::primitive::str] = &[#(#fields),*];

            fn read(_: &::mesos_iac::HostView<'_>) -> ::mesos_iac::Result<Self> {
                ::core::unreachable!()
            }

            fn field(
                _: &::mesos_iac::HostView<'_>,
                _: &::core::primitive::str,
                _: ::mesos_iac::__private::JsonForm,
            ) -> ::mesos_iac::Result<::mesos_iac::__private::serde_json::Value> {
                ::core::unreachable!()
            }
        }
    }
}
