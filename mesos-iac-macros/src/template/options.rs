//! The options after the name of a template: `dialect = "…"` and `filters(…)`.

use crate::calling_crate::{CallingCrate, display_path};
use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::ext::IdentExt as _;
use syn::parse::{Parse, ParseStream};
use syn::spanned::Spanned as _;
use syn::{Ident, LitStr, Path, Token};

const EXPECTED_DIALECT: &str = "expected \"ansible\" or \"plain\"";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Dialect {
    #[default]
    Plain,
    Ansible,
}

impl Dialect {
    fn from_name(name: &str) -> Option<Self> {
        match name {
            "plain" => Some(Self::Plain),
            "ansible" => Some(Self::Ansible),
            _ => None,
        }
    }

    /// Reads `template-dialect` in the table `package.metadata.mesos-iac` of the calling crate.
    fn of_crate(calling_crate: &CallingCrate, span: Span) -> syn::Result<Self> {
        let Some(path) = calling_crate.manifest() else {
            return Ok(Self::Plain);
        };
        let manifest = std::fs::read_to_string(&path)
            .ok()
            .filter(|text| text.contains("metadata"));
        let manifest = manifest.and_then(|text| toml::from_str::<toml::Value>(&text).ok());
        let keys = ["package", "metadata", "mesos-iac", "template-dialect"];
        let Some(name) = manifest
            .as_ref()
            .and_then(|manifest| keys.iter().try_fold(manifest, |table, key| table.get(key)))
        else {
            return Ok(Self::Plain);
        };
        name.as_str().and_then(Self::from_name).ok_or_else(|| {
            syn::Error::new(
                span,
                format!(
                    "invalid `template-dialect` in {}: {EXPECTED_DIALECT}",
                    display_path(&path)
                ),
            )
        })
    }
}

/// A filter of the user: `function`, or `name = function`. A name with dots is in quotes.
#[derive(Debug, Clone)]
struct Filter {
    name: String,
    function: Path,
}

impl Parse for Filter {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        if !input.peek2(Token![=]) {
            let function: Path = input.parse()?;
            let name = function
                .segments
                .last()
                .map(|last| last.ident.unraw().to_string())
                .unwrap_or_default();
            return Ok(Self { name, function });
        }
        let name = match input.peek(LitStr) {
            true => input.parse::<LitStr>()?.value(),
            false => Ident::parse_any(input)?.unraw().to_string(),
        };
        input.parse::<Token![=]>()?;
        Ok(Self {
            name,
            function: input.parse()?,
        })
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct TemplateOptions {
    dialect: Option<Dialect>,
    filters: Vec<Filter>,
    /// Set by `..`: the template reads all variables of its host.
    pub(crate) has_all_variables: bool,
}

impl TemplateOptions {
    /// Parses the next argument if it is an option. Returns whether it is one.
    pub(crate) fn parse_next(&mut self, input: ParseStream<'_>) -> syn::Result<bool> {
        if !input.peek(Ident) || !input.peek2(Token![=]) && !input.peek2(syn::token::Paren) {
            return Ok(false);
        }
        let option: Ident = input.parse()?;
        if option == "dialect" {
            input.parse::<Token![=]>()?;
            let name: LitStr = input.parse()?;
            let unknown = || {
                syn::Error::new(
                    name.span(),
                    format!("unknown dialect {:?}: {EXPECTED_DIALECT}", name.value()),
                )
            };
            self.dialect = Some(Dialect::from_name(&name.value()).ok_or_else(unknown)?);
        } else if option == "filters" {
            let list;
            syn::parenthesized!(list in input);
            self.filters.extend(list.parse_terminated(Filter::parse, Token![,])?);
        } else {
            let message = format!("unknown option `{option}`: expected `dialect = \"ansible\"` or `filters(…)`");
            return Err(syn::Error::new(option.span(), message));
        }
        Ok(true)
    }

    pub(crate) fn dialect(&self, calling_crate: &CallingCrate, span: Span) -> syn::Result<Dialect> {
        match (self.has_all_variables, self.dialect) {
            (true, Some(Dialect::Plain)) => Err(syn::Error::new(
                span,
                "`..` needs Ansible's dialect: remove `dialect = \"plain\"`",
            )),
            (true, _) => Ok(Dialect::Ansible),
            (false, dialect) => dialect.map_or_else(|| Dialect::of_crate(calling_crate, span), Ok),
        }
    }

    pub(crate) fn has_filter(&self, name: &str) -> bool {
        self.filters.iter().any(|filter| filter.name == name)
    }

    /// Generates the entries of `TemplateSource::includes` that hold the options. A template that renders on its
    /// host is stored in that form, and catalogs have its digest.
    pub(crate) fn generate_entries(&self, dialect: Dialect, span: Span) -> Vec<TokenStream> {
        let owner = quote_spanned! {span=>
            ::core::concat!(::core::module_path!(), ":", ::core::line!(), ":", ::core::column!())
        };
        let mut entries =
            Vec::from_iter((dialect == Dialect::Ansible).then(|| quote!(::mesos_iac::__private::ANSIBLE_DIALECT)));
        let registrations = self.filters.iter().map(|Filter { name, function }| {
            let call = quote_spanned!(function.span()=> ::mesos_iac::__private::FilterFunction::call_with(&#function, arguments));
            let arguments = quote_spanned!(function.span()=> arguments);
            quote! {
                ::mesos_iac::__private::inventory::submit! {
                    ::mesos_iac::__private::FilterRegistration { owner: #owner, name: #name, call: |#arguments| #call }
                }
            }
        });
        if !self.filters.is_empty() {
            entries.push(quote!({ #(#registrations)* (::mesos_iac::__private::FILTER_OWNER, #owner) }));
        }
        entries
    }
}
