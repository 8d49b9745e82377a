//! `#[derive(Builder)]`: the function, the builder and the setters of a kind of resource.

mod field;
mod setter;

use crate::declared::repeat_options;
use crate::derive_input::{attributes_named, doc_text, named_fields, reject_generics};
use crate::errors::Errors;
use crate::names::unknown_name_hint;
use crate::reference::{Method, register};
use field::{Param, Role};
use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::{DeriveInput, Field, Ident, Token, parenthesized};

/// Arguments of `#[builder(…)]`.
#[derive(Default)]
struct BuilderArgs {
    function: Option<Ident>,
    /// `true` if the struct is the builder itself, and not the resource.
    is_standalone: bool,
    has_finish: bool,
    check: Option<Ident>,
    /// Fields that the builder has in addition to the resource.
    fields: Vec<Field>,
}

impl BuilderArgs {
    fn parse(&mut self, input: ParseStream<'_>) -> syn::Result<()> {
        self.function = Some(input.parse()?);
        while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
            let key: Ident = input.parse()?;
            match key.to_string().as_str() {
                "standalone" => self.is_standalone = true,
                "finish" => self.has_finish = true,
                "check" => self.check = Some(input.parse::<Token![=]>().and_then(|_| input.parse())?),
                "fields" => {
                    let list;
                    parenthesized!(list in input);
                    let fields = Punctuated::<_, Token![,]>::parse_terminated_with(&list, Field::parse_named)?;
                    self.fields.extend(fields);
                }
                name => {
                    let hint = unknown_name_hint(name, ["check", "fields", "finish", "standalone"], "");
                    let message = format!("unknown key `{name}` of `#[builder(…)]`: {hint}");
                    return Err(syn::Error::new(key.span(), message));
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn derive(input: TokenStream) -> (TokenStream, Errors) {
    let mut errors = Errors::default();
    let Some(input) = errors.ok_or_record(syn::parse2::<DeriveInput>(input)) else {
        return (TokenStream::new(), errors);
    };
    reject_generics(&input, "a builder cannot be derived for a generic type", &mut errors);
    let mut args = BuilderArgs::default();
    for attribute in attributes_named(&input.attrs, "builder") {
        errors.ok_or_record(attribute.parse_args_with(|input: ParseStream<'_>| args.parse(input)));
    }
    let fields = named_fields(&input, "Builder", &mut errors).into_iter().flatten();
    let params: Vec<Param<'_>> = fields
        .filter_map(|field| errors.ok_or_record(Param::parse(field)))
        .collect();
    let Some(function) = &args.function else {
        if errors.is_empty() {
            errors.add(&input.ident, "missing function: add `#[builder(name_of_the_function)]`");
        }
        return (TokenStream::new(), errors);
    };
    let key = crate::resource::key_field(&input).filter(|_| !args.is_standalone);
    let builder = Builder {
        input: &input,
        args: &args,
        function,
        key: params.iter().find(|param| Some(param.name) == key.as_ref()),
        params: &params,
    };
    builder.validate(&mut errors);
    let tokens = errors.is_empty().then(|| builder.generate());
    (tokens.unwrap_or_default(), errors)
}

struct Builder<'a> {
    input: &'a DeriveInput,
    args: &'a BuilderArgs,
    function: &'a Ident,
    params: &'a [Param<'a>],
    /// Field that identifies the resource.
    key: Option<&'a Param<'a>>,
}

impl Builder<'_> {
    fn validate(&self, errors: &mut Errors) {
        let BuilderArgs {
            is_standalone,
            has_finish,
            check,
            fields,
            ..
        } = self.args;
        if *is_standalone && (*has_finish || check.is_some() || !fields.is_empty()) {
            errors.add(
                self.function,
                "`standalone` excludes `check`, `finish` and `fields`: write `impl Declare`",
            );
        } else if !is_standalone && self.key.is_none() && errors.is_empty() {
            let message = "missing key: add `#[resource(kind = \"owner.kind\", key = field)]`, or `standalone`";
            errors.add(&self.input.ident, message);
        }
        let has_errors = !is_standalone || self.params.iter().any(|param| param.name == "deferred_error");
        let has_path = |param: &&Param<'_>| field::type_name(&param.field.ty) == "AbsPath";
        if let Some(path) = self.params.iter().find(has_path).filter(|_| !has_errors) {
            errors.add(
                path.name,
                "a path can be invalid: add the field `deferred_error: DeferredError`, and check it in `build`",
            );
        }
        for attribute in attributes_named(&self.input.attrs, "param") {
            errors.add(attribute, "`#[param(…)]` belongs on a field");
        }
        for param in self.params {
            let is_key = self.key.is_some_and(|key| key.name == param.name);
            if is_key && param.default.is_none() && !matches!(param.role, Role::Argument | Role::Computed(_)) {
                errors.add(param.name, "the key has no value: add `#[param(argument)]`");
            }
            if !is_key && (param.is_named_on || matches!(param.role, Role::Computed(_))) {
                errors.add(
                    param.name,
                    "`named_on` and `computed` apply only to the key of a resource",
                );
            }
        }
    }

    fn name(&self) -> Ident {
        match self.args.is_standalone {
            true => self.input.ident.clone(),
            false => format_ident!("{}Builder", self.input.ident),
        }
    }

    fn generate(&self) -> TokenStream {
        let (name, visibility) = (self.name(), &self.input.vis);
        let setters = self.params.iter().enumerate().filter_map(|(position, param)| {
            setter::generate(param, (!self.args.is_standalone).then_some(position), visibility)
        });
        let (setters, methods): (Vec<TokenStream>, Vec<Method>) = setters.unzip();
        let doc = doc_text(&self.input.attrs);
        let reference = register(&name, Some((self.function, &doc)), &methods);
        let function = self.generate_function();
        let builder = self.key.map(|key| self.generate_builder(key));
        let setters = quote!(impl #name { #(#setters)* });
        let repeated = repeat_options(&setters);
        quote! {
            #function
            #builder
            #[allow(dead_code)]
            #setters
            #repeated
            #reference
        }
    }

    fn generate_function(&self) -> TokenStream {
        let (name, function) = (self.name(), self.function);
        let DeriveInput { ident, vis, attrs, .. } = self.input;
        let docs = attributes_named(attrs, "doc");
        let arguments = self.params.iter().filter_map(Param::argument);
        let values = self.params.iter().map(|param| {
            let is_key = self.key.is_some_and(|key| key.name == param.name);
            let (field, errors) = (
                param.name,
                if is_key {
                    quote!(key_error)
                } else {
                    quote!(deferred_error)
                },
            );
            match field == "deferred_error" {
                true => quote!(),
                false => {
                    let value = param.initial_value(&errors);
                    quote!(#field: #value,)
                }
            }
        });
        let default = quote!(::core::default::Default::default());
        let value = if self.args.is_standalone {
            let errors = self.params.iter().any(|param| param.name == "deferred_error");
            let errors = errors.then(|| quote!(deferred_error));
            quote!(#ident { #(#values)* #errors })
        } else {
            let fields = self.args.fields.iter().map(|field| &field.ident);
            let names = self.is_named_on().then(|| quote!(names: ::mesos_iac::by_family(),));
            let options = self.params.iter().map(|param| match param.role {
                Role::Argument | Role::Computed(_) => String::new(),
                Role::Setter | Role::Each | Role::Skipped => param.name.to_string(),
            });
            quote! {
                let resource = #ident { #(#values)* };
                let initial_options = ::mesos_iac::__private::InitialOptions::new(&resource, &[#(#options),*]);
                #name { resource, initial_options, deferred_error, key_error, #names #(#fields: #default),* }
            }
        };
        quote! {
            #(#docs)*
            #[allow(unused_mut, unused_variables)]
            #vis fn #function(#(#arguments),*) -> #name {
                let (mut deferred_error, mut key_error): (::mesos_iac::DeferredError, ::mesos_iac::DeferredError) = #default;
                #value
            }
        }
    }

    fn is_named_on(&self) -> bool {
        self.key.is_some_and(|key| key.is_named_on)
    }

    /// Generates the struct of the builder and its `impl Declare`.
    fn generate_builder(&self, key: &Param<'_>) -> TokenStream {
        let (name, field, fields) = (self.name(), key.name, &self.args.fields);
        let DeriveInput { ident, vis, .. } = self.input;
        let doc = format!("Builder for [`{ident}`]; see [`{}()`].", self.function);
        let (result, ok) = (quote!(::mesos_iac::Result), quote!(::core::result::Result::Ok));
        let id =
            |key: TokenStream| quote!(#ok(::mesos_iac::ResourceId::new(<#ident as ::mesos_iac::Kind>::KIND, #key)?));
        let (identity, compute) = match &key.role {
            Role::Computed(compute) => {
                let value = quote!(#ident::#compute(&self.resource));
                (id(value.clone()), quote!(self.resource.#field = #value;))
            }
            _ => (quote!(#ok(::mesos_iac::Resource::id(&self.resource)?)), quote!()),
        };
        let (names, identity_on, rename) = match key.is_named_on {
            false => Default::default(),
            true => {
                let renamed = id(quote!(name));
                (
                    quote!(names: ::mesos_iac::ByFamily<::std::string::String>,),
                    quote! {
                        fn identity_on(&self, host: &::mesos_iac::HostView<'_>) -> #result<::mesos_iac::ResourceId> {
                            self.names.get(host)?.map_or_else(|| ::mesos_iac::Declare::identity(self), |name| #renamed)
                        }
                    },
                    quote!(self.resource.#field = self.names.get(host)?.unwrap_or(self.resource.#field);),
                )
            }
        };
        let finish = if self.args.has_finish {
            quote!(self.finish(host)?)
        } else {
            quote!(self.resource)
        };
        let check = self.args.check.iter();
        quote! {
            #[doc = #doc]
            #[derive(::core::fmt::Debug, ::core::clone::Clone)]
            #[must_use = "a declaration has no effect until it is passed to `cx.add`"]
            #vis struct #name {
                resource: #ident,
                initial_options: ::mesos_iac::__private::InitialOptions<#ident>,
                deferred_error: ::mesos_iac::DeferredError,
                key_error: ::mesos_iac::DeferredError,
                #names
                #(#fields),*
            }

            #[automatically_derived]
            impl ::mesos_iac::Declare for #name {
                type Out = #ident;
                ::mesos_iac::amendable!();

                fn initial_options(&self) -> ::core::option::Option<&::mesos_iac::__private::InitialOptions<#ident>> {
                    ::core::option::Option::Some(&self.initial_options)
                }

                fn identity(&self) -> #result<::mesos_iac::ResourceId> {
                    ::core::clone::Clone::clone(&self.key_error).check()?;
                    #identity
                }

                #identity_on

                #[allow(unused_variables)]
                fn build(mut self, host: &::mesos_iac::HostView<'_>) -> #result<#ident> {
                    ::core::mem::take(&mut self.key_error).check()?;
                    #rename
                    ::core::mem::take(&mut self.deferred_error).check()?;
                    #compute
                    let resource = #finish;
                    #(#ident::#check(&resource)?;)*
                    #ok(resource)
                }
            }
        }
    }
}
