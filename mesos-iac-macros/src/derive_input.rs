//! Helpers to parse the input of the derive macros.

use crate::errors::Errors;
use crate::names::unknown_name_hint;
use proc_macro2::Span;
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::{Attribute, Data, DeriveInput, Expr, ExprLit, Field, Fields, Ident, Lit, Meta, Token};

/// Parser for `#[attribute(key = value, …)]`. It rejects unknown and duplicate keys, even if the duplicates are in
/// separate attributes on the same item.
pub(crate) struct KeyValueParser {
    attribute: &'static str,
    known: &'static [&'static str],
    seen: Vec<Ident>,
}

impl KeyValueParser {
    pub(crate) const fn new(attribute: &'static str, known: &'static [&'static str]) -> Self {
        Self {
            attribute,
            known,
            seen: Vec::new(),
        }
    }

    /// Parses one attribute. `parse_value` is called for each valid key and parses the tokens after `=`.
    pub(crate) fn parse(
        &mut self,
        attribute: &Attribute,
        errors: &mut Errors,
        mut parse_value: impl FnMut(&str, ParseStream<'_>) -> syn::Result<()>,
    ) {
        let parsed =
            attribute.parse_args_with(|input: ParseStream<'_>| self.parse_args(input, errors, &mut parse_value));
        errors.ok_or_record(parsed);
    }

    fn parse_args(
        &mut self,
        input: ParseStream<'_>,
        errors: &mut Errors,
        parse_value: &mut impl FnMut(&str, ParseStream<'_>) -> syn::Result<()>,
    ) -> syn::Result<()> {
        while !input.is_empty() {
            let key: Ident = input.parse()?;
            let name = key.to_string();
            let is_known = self.known.contains(&name.as_str());
            if !is_known {
                let hint = unknown_name_hint(&name, self.known.iter().copied(), "");
                errors.add(
                    &key,
                    format!("unknown key `{name}` of `#[{}(…)]`: {hint}", self.attribute),
                );
                if input.is_empty() || input.peek(Token![,]) {
                    parse_separator(input)?;
                    continue;
                }
            }
            input.parse::<Token![=]>()?;
            if is_known && self.seen.contains(&key) {
                errors.add(&key, format!("duplicate key `{name}`"));
                input.parse::<Expr>()?;
            } else if is_known {
                parse_value(&name, input)?;
                self.seen.push(key);
            } else {
                input.parse::<Expr>()?;
            }
            parse_separator(input)?;
        }
        Ok(())
    }
}

/// Parses the comma after an argument. The comma is optional after the last argument.
fn parse_separator(input: ParseStream<'_>) -> syn::Result<()> {
    if !input.is_empty() {
        input.parse::<Token![,]>()?;
    }
    Ok(())
}

/// Creates an identifier for generated code, such as `self` or `host`. Compiler errors about the identifier point to
/// `location`.
///
/// The identifier takes only its source position from `location`, and is resolved where the derive is written.
/// Otherwise, if the user's tokens came through a `macro_rules!`, the compiler would look for `host` in that macro's
/// caller. The downside is that errors about the identifier get an extra note that mentions the derive. Where an error
/// is likely, avoid the note by first binding the value to a local variable that has the user's span.
pub(crate) fn create_ident_at(name: &str, location: Span) -> Ident {
    Ident::new(name, Span::call_site().located_at(location))
}

/// Returns the attributes whose path is `name`, such as all `#[role(…)]` attributes for `"role"`.
pub(crate) fn attributes_named<'a>(attributes: &'a [Attribute], name: &'a str) -> impl Iterator<Item = &'a Attribute> {
    attributes
        .iter()
        .filter(move |attribute| attribute.path().is_ident(name))
}

/// Returns the named fields of a struct, or `None` if the type has no named fields. Also reports an error for a tuple
/// struct, an enum or a union, but not for a unit struct.
pub(crate) fn named_fields<'a>(
    input: &'a DeriveInput,
    derive: &str,
    errors: &mut Errors,
) -> Option<&'a Punctuated<Field, Token![,]>> {
    match &input.data {
        Data::Struct(data) => match &data.fields {
            Fields::Named(fields) => return Some(&fields.named),
            Fields::Unit => return None,
            Fields::Unnamed(fields) => {
                errors.add(
                    fields,
                    format!("`#[derive({derive})]` requires a struct with named fields"),
                );
            }
        },
        Data::Enum(data) => errors.add(
            data.enum_token,
            format!("`#[derive({derive})]` requires a struct, not an enum"),
        ),
        Data::Union(data) => errors.add(
            data.union_token,
            format!("`#[derive({derive})]` requires a struct, not a union"),
        ),
    }
    None
}

/// Adds `message` to `errors` if the type is generic. Returns whether the type is generic.
pub(crate) fn reject_generics(input: &DeriveInput, message: &str, errors: &mut Errors) -> bool {
    let is_generic = !input.generics.params.is_empty();
    if is_generic {
        errors.add(&input.generics, message);
    }
    is_generic
}

/// Returns the text of the doc comments.
pub(crate) fn doc_text(attributes: &[Attribute]) -> String {
    let line = |attribute: &Attribute| match &attribute.meta {
        Meta::NameValue(pair) => match &pair.value {
            Expr::Lit(ExprLit {
                lit: Lit::Str(text), ..
            }) => Some(text.value()),
            _ => None,
        },
        _ => None,
    };
    let lines: Vec<String> = attributes_named(attributes, "doc")
        .filter_map(line)
        .map(|line| line.strip_prefix(' ').unwrap_or(&line).trim_end().to_owned())
        .collect();
    lines.join("\n")
}
