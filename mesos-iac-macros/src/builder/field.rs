//! Parses `#[param(…)]`, and chooses the type of the argument that sets a field.

use crate::derive_input::attributes_named;
use crate::names::unknown_name_hint;
use proc_macro2::{Span, TokenStream};
use quote::quote;
use syn::meta::ParseNestedMeta;
use syn::{Expr, ExprLit, Field, GenericArgument, Ident, Lit, PathArguments, Type, parenthesized, parse_quote};

const KEYS: [&str; 11] = [
    "absent", "argument", "computed", "default", "each", "map", "method", "named_on", "parse", "skip", "value",
];

/// Methods that every builder has.
const DECLARE_METHODS: [&str; 8] = [
    "after",
    "before",
    "build",
    "identity",
    "reload_on",
    "rerun_on",
    "restart_on",
    "retry",
];

/// The way in which a field gets its value.
pub(super) enum Role {
    Setter,
    /// A setter that adds one item to a collection.
    Each,
    Argument,
    /// The result of the named method of the resource.
    Computed(Ident),
    Skipped,
}

/// A field with its options.
pub(super) struct Param<'a> {
    pub(super) field: &'a Field,
    pub(super) name: &'a Ident,
    pub(super) role: Role,
    pub(super) method: Ident,
    /// Name of the setter's argument.
    pub(super) argument: Option<Ident>,
    pub(super) is_named_on: bool,
    pub(super) default: Option<Expr>,
    map: Option<Expr>,
    pub(super) parse: Option<Expr>,
    /// Value that a setter without an argument assigns.
    pub(super) value: Option<Expr>,
}

impl<'a> Param<'a> {
    pub(super) fn parse(field: &'a Field) -> syn::Result<Self> {
        let name = (field.ident.as_ref()).ok_or_else(|| syn::Error::new_spanned(field, "missing field name"))?;
        let mut param = Self {
            field,
            name,
            role: if name == "deferred_error" {
                Role::Skipped
            } else {
                Role::Setter
            },
            method: name.clone(),
            argument: None,
            is_named_on: false,
            default: None,
            map: None,
            parse: None,
            value: None,
        };
        if let Some(attribute) = attributes_named(&field.attrs, "builder").next() {
            return Err(syn::Error::new_spanned(
                attribute,
                "`#[builder(…)]` belongs on the struct: write `#[param(…)]`",
            ));
        }
        for attribute in attributes_named(&field.attrs, "param") {
            attribute.parse_nested_meta(|meta| param.parse_key(&meta))?;
        }
        match param.find_problem() {
            Some(problem) => Err(syn::Error::new(name.span(), problem)),
            None => Ok(param),
        }
    }

    fn parse_key(&mut self, meta: &ParseNestedMeta<'_>) -> syn::Result<()> {
        let key = meta.path.require_ident()?.to_string();
        let role = match key.as_str() {
            "argument" => Some(Role::Argument),
            "computed" => Some(Role::Computed(meta.value()?.parse()?)),
            "each" => Some(Role::Each),
            "skip" => Some(Role::Skipped),
            _ => None,
        };
        if let Some(role) = role
            && !matches!(std::mem::replace(&mut self.role, role), Role::Setter)
        {
            return Err(meta.error("expected only one of `argument`, `computed`, `each` and `skip`"));
        }
        match key.as_str() {
            "absent" => {
                self.method = Ident::new("absent", self.name.span());
                (self.default, self.value) = (Some(parse_quote!(true)), Some(parse_quote!(false)));
            }
            "each" | "method" => {
                self.method = meta.value()?.parse()?;
                if meta.input.peek(syn::token::Paren) {
                    let argument;
                    parenthesized!(argument in meta.input);
                    self.argument = Some(argument.parse()?);
                }
            }
            "default" => self.default = Some(meta.value()?.parse()?),
            "map" => self.map = Some(meta.value()?.parse()?),
            "named_on" => self.is_named_on = true,
            "parse" => self.parse = Some(meta.value()?.parse()?),
            "value" => self.value = Some(meta.value()?.parse()?),
            "argument" | "computed" | "skip" => {}
            _ => {
                let hint = unknown_name_hint(&key, KEYS, "");
                return Err(meta.error(format!("unknown key `{key}` of `#[param(…)]`: {hint}")));
            }
        }
        Ok(())
    }

    fn find_problem(&self) -> Option<&'static str> {
        let (shape, is_argument) = (Shape::of(&self.field.ty), matches!(self.role, Role::Argument));
        let has_setter = matches!(self.role, Role::Setter | Role::Each);
        Some(
            if !has_setter && (self.method != *self.name || self.value.is_some() || self.parse.is_some()) {
                "`absent`, `method`, `parse` and `value` need a setter, but this field has none"
            } else if !is_argument && self.map.is_some() {
                "`map` needs `argument`; a setter takes `parse`"
            } else if has_setter && DECLARE_METHODS.iter().any(|name| self.method == name) {
                "this setter would hide a method of `Declare`: rename it with `#[param(method = name)]`"
            } else if matches!(self.role, Role::Setter)
                && self.default.is_none()
                && type_name(&self.field.ty) == "AbsPath"
            {
                "a path has no default: add `#[param(argument)]` or `#[param(default = \"/path\")]`, or use `Option<AbsPath>`"
            } else if is_argument && self.default.is_some() {
                "an argument cannot have a default"
            } else if self.is_named_on && !(is_argument && type_name(&self.field.ty) == "String") {
                "`named_on` needs an argument of the type `String`"
            } else if matches!(self.role, Role::Each) && !matches!(shape, Shape::List(_) | Shape::Map(..)) {
                "`each` needs a `Vec`, a set or a map"
            } else if matches!(self.role, Role::Setter) && matches!(shape, Shape::Map(..)) {
                "a map needs `each = method` or `skip`"
            } else if self.parse.is_some()
                && matches!(
                    (&self.role, shape),
                    (Role::Setter, Shape::List(_)) | (_, Shape::Map(..))
                )
            {
                "`parse` needs a single value, or a list with `each`"
            } else {
                return None;
            },
        )
    }

    /// Returns the declaration of the function's argument, if the field is one.
    pub(super) fn argument(&self) -> Option<TokenStream> {
        let (name, of) = (self.name, &self.field.ty);
        matches!(self.role, Role::Argument).then(|| match type_name(of).as_str() {
            "AbsPath" => quote!(#name: impl ::core::convert::Into<::std::string::String>),
            _ if is_plain(of) => quote!(#name: #of),
            _ => quote!(#name: impl ::core::convert::Into<#of>),
        })
    }

    /// Returns the value of the field in a new builder. `errors` names the variable that takes an invalid path.
    pub(super) fn initial_value(&self, errors: &TokenStream) -> TokenStream {
        let (name, is_path) = (self.name, type_name(&self.field.ty) == "AbsPath");
        let into = |value: TokenStream| match is_path {
            true => quote! {
                #errors.catch(::mesos_iac::AbsPath::new(::core::convert::Into::<::std::string::String>::into(#value)))
                    .unwrap_or_else(::mesos_iac::AbsPath::root)
            },
            false => quote!(::core::convert::Into::into(#value)),
        };
        match (&self.role, &self.default) {
            (Role::Argument, _) => {
                let value = into(quote!(#name));
                self.map
                    .as_ref()
                    .map_or_else(|| value.clone(), |map| quote!((#map)(#value)))
            }
            (_, Some(text @ Expr::Lit(ExprLit { lit: Lit::Str(_), .. }))) => into(quote!(#text)),
            (_, Some(default)) => quote!(#default),
            (_, None) => quote_default(name.span()),
        }
    }
}

/// Returns the call of `Default::default`. The span makes the error for a type without a default point to the field.
fn quote_default(span: Span) -> TokenStream {
    quote::quote_spanned!(span=> <_ as ::core::default::Default>::default())
}

/// The container around the values of a field.
#[derive(Clone, Copy)]
pub(super) enum Shape<'a> {
    Single(&'a Type),
    Optional(&'a Type),
    List(&'a Type),
    Map(&'a Type, &'a Type),
}

impl<'a> Shape<'a> {
    pub(super) fn of(field: &'a Type) -> Self {
        if let Type::Group(group) = field {
            return Self::of(&group.elem);
        }
        let Type::Path(path) = field else {
            return Self::Single(field);
        };
        let Some(PathArguments::AngleBracketed(list)) = path.path.segments.last().map(|last| &last.arguments) else {
            return Self::Single(field);
        };
        let mut types = list.args.iter().filter_map(|argument| match argument {
            GenericArgument::Type(inner) => Some(inner),
            _ => None,
        });
        match (type_name(field).as_str(), types.next(), types.next()) {
            ("Option", Some(inner), None) => Self::Optional(inner),
            ("Vec" | "BTreeSet" | "HashSet", Some(item), None) => Self::List(item),
            ("BTreeMap" | "HashMap", Some(key), Some(value)) => Self::Map(key, value),
            _ => Self::Single(field),
        }
    }
}

/// Returns the last segment of the path of a type, without its arguments.
pub(super) fn type_name(of: &Type) -> String {
    match of {
        Type::Path(path) => path
            .path
            .segments
            .last()
            .map(|last| last.ident.to_string())
            .unwrap_or_default(),
        Type::Group(group) => type_name(&group.elem),
        _ => String::new(),
    }
}

/// Returns whether a type is passed as it is. With `impl Into`, a literal number would have no type.
pub(super) fn is_plain(of: &Type) -> bool {
    const PLAIN: &str = "bool char f32 f64 i8 i16 i32 i64 i128 isize u8 u16 u32 u64 u128 usize Duration";
    let name = type_name(of);
    PLAIN.split(' ').any(|plain| plain == name)
}
