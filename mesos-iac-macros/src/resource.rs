use crate::derive_input::{KeyValueParser, attributes_named, create_ident_at, reject_generics};
use crate::errors::Errors;
use crate::names::{is_kind_name, unknown_name_hint};
use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote, quote_spanned};
use syn::ext::IdentExt as _;
use syn::spanned::Spanned as _;
use syn::{Data, DataStruct, DeriveInput, Fields, LitInt, LitStr, Member};

/// Arguments of `#[resource(…)]`. A field is `None` if its argument is missing or invalid.
#[derive(Default)]
struct ResourceArgs {
    kind: Option<LitStr>,
    key: Option<Member>,
    version: Option<u32>,
    keep: Option<LitStr>,
}

pub(crate) fn derive(input: TokenStream) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let Some(input) = errors.ok_or_record(syn::parse2::<DeriveInput>(input)) else {
        return (TokenStream::new(), errors);
    };
    let Data::Struct(data) = &input.data else {
        errors.add(&input.ident, "`#[derive(Resource)]` requires a struct");
        return (TokenStream::new(), errors);
    };
    let message = "a kind of resource cannot be generic: it is registered under a single name";
    if reject_generics(&input, message, &mut errors) {
        // Return only the error. If an impl were generated for a generic type, `typetag` would reject it with a second
        // error.
        return (TokenStream::new(), errors);
    }
    let args = parse_args(&input, data, &mut errors);
    (generate_impl(&input, &args), errors)
}

/// Returns the name of the key field. Ignores invalid arguments, which `#[derive(Resource)]` reports.
pub(crate) fn key_field(input: &DeriveInput) -> Option<syn::Ident> {
    let Data::Struct(data) = &input.data else { return None };
    match parse_args(input, data, &mut Errors::default()).key? {
        Member::Named(name) => Some(name),
        Member::Unnamed(_) => None,
    }
}

fn parse_args(input: &DeriveInput, data: &DataStruct, errors: &mut Errors) -> ResourceArgs {
    let mut args = ResourceArgs::default();
    let mut keys = KeyValueParser::new("resource", &["kind", "key", "version", "keep"]);
    let (mut has_kind, mut has_key) = (false, false);
    for attribute in attributes_named(&input.attrs, "resource") {
        let mut invalid_versions = Vec::new();
        keys.parse(attribute, errors, |key, value| {
            match key {
                "kind" => {
                    has_kind = true;
                    args.kind = Some(value.parse()?);
                }
                "key" => {
                    has_key = true;
                    args.key = Some(value.parse()?);
                }
                "keep" => args.keep = Some(value.parse()?),
                _ => {
                    let number: LitInt = value.parse()?;
                    match number.base10_parse() {
                        Ok(version) if version > 0 => args.version = Some(version),
                        _ => invalid_versions.push(number),
                    }
                }
            }
            Ok(())
        });
        for version in invalid_versions {
            errors.add(
                &version,
                format!("invalid version `{version}`: expected a positive number"),
            );
        }
    }
    if let Some(kind) = &args.kind
        && !is_kind_name(&kind.value())
    {
        let message = format!(
            "invalid kind `{}`: expected `owner.kind` in lower case, such as `hdfs.dir`",
            kind.value()
        );
        errors.add(kind, message);
        args.kind = None;
    }
    if let Some(key) = &args.key
        && !data.fields.members().any(|member| member == *key)
    {
        errors.add(key, unknown_field_message(key, &data.fields));
        args.key = None;
    }
    if !has_kind {
        errors.add(
            &input.ident,
            "missing kind: add `#[resource(kind = \"owner.kind\", key = field)]`",
        );
    } else if !has_key {
        errors.add(
            &input.ident,
            "missing key: add the field that identifies a resource of this kind: `#[resource(…, key = field)]`",
        );
    }
    args
}

fn unknown_field_message(key: &Member, fields: &Fields) -> String {
    let name = |member: &Member| match member {
        Member::Named(ident) => ident.unraw().to_string(),
        Member::Unnamed(index) => index.index.to_string(),
    };
    let names: Vec<String> = fields.members().map(|member| name(&member)).collect();
    let hint = unknown_name_hint(&name(key), names.iter().map(String::as_str), "the struct has no fields");
    format!("unknown field `{}`: {hint}", name(key))
}

/// Generates the `Kind` and `Resource` impls, using placeholders for invalid arguments. Without the impls, code that
/// uses the resource type would cause more compiler errors.
fn generate_impl(input: &DeriveInput, args: &ResourceArgs) -> TokenStream {
    let ident = &input.ident;
    let kind = args
        .kind
        .clone()
        .unwrap_or_else(|| LitStr::new("invalid.kind", ident.span()));
    let version = args.version.unwrap_or(1);
    let key = match &args.key {
        Some(key) => {
            let this = create_ident_at("self", key.span());
            quote_spanned!(key.span()=> { let key = &#this.#key; ::std::string::ToString::to_string(key) })
        }
        None => quote!(::std::string::String::new()),
    };
    // `behavior` names the variable that holds `self` as `&dyn Converge` in the generated code. Give it the span of the
    // struct's name, so that the error for a missing `impl Converge` points to the struct.
    let behavior = quote_spanned!(ident.span()=> kind);
    let kind = kind.to_token_stream();
    let keep = args.keep.iter();
    quote! {
        const _: () = {
            // Import `typetag`, because the expansion of `#[typetag::serde]` refers to that crate by name.
            use ::mesos_iac::__private::typetag;

            #[automatically_derived]
            impl ::mesos_iac::Kind for #ident {
                const KIND: &'static ::core::primitive::str = #kind;
            }

            #[typetag::serde(name = #kind)]
            #[automatically_derived]
            impl ::mesos_iac::Resource for #ident {
                fn id(&self) -> ::core::result::Result<::mesos_iac::ResourceId, ::mesos_iac::NameError> {
                    ::mesos_iac::ResourceId::new(#kind, #key)
                }

                fn behavior(&self) -> &dyn ::mesos_iac::Converge {
                    let #behavior = self;
                    #behavior
                }
            }

            ::mesos_iac::__private::inventory::submit! {
                ::mesos_iac::KindRegistration::new::<#ident>(#kind, #version, (::core::file!(), ::core::line!()))
                    #(.with_reason_to_keep(#keep))*
            }
        };
    }
}
