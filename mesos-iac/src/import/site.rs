//! Generates the struct `Site`, which declares the attributes of a generated program.

use super::code::{MethodChain, make_unique_name, to_identifier};
use super::program::Program;
use crate::model::registry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Words that are reserved in Rust or in templates.
const RESERVED_WORDS: &str = "abstract as async await become box break const continue crate do dyn else enum extern false final fn \
    for gen if impl in let loop macro match mod move mut override priv pub ref return self static struct super trait true try \
    type typeof unsafe unsized use virtual where while yield \
    and caller cluster cycler debug dict field fields host is joiner namespace none not or range read";

/// Type of an attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AttributeType {
    /// A boolean that is false by default.
    Flag,
    Bool,
    Number,
    Address,
    Text,
    List,
    Secret,
    /// Any value, such as a map.
    Free,
}

impl AttributeType {
    const fn rust_type(self) -> &'static str {
        match self {
            Self::Flag | Self::Bool => "bool",
            Self::Number => "u32",
            Self::Address => "std::net::IpAddr",
            Self::Text => "String",
            Self::List => "Vec<String>",
            Self::Secret => "Secret",
            Self::Free => "FreeValue",
        }
    }
}

/// Returns whether a program can declare an attribute with this name.
pub(super) fn is_name_available(name: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && word
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
    };
    name.split('.').all(is_word) && !BUILTIN_ATTRIBUTE_NAMES.iter().any(|taken| taken == name)
}

/// Attribute names that the built-in roles already use.
static BUILTIN_ATTRIBUTE_NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let all = registry::attributes().unwrap_or_default().into_values();
    all.filter(registry::AttributeSpec::is_own)
        .map(|spec| spec.name)
        .collect()
});

/// Returns the Rust expression for a value of `AttributeType::List`.
pub(super) fn list_expression(items: &[&str]) -> String {
    if items.is_empty() {
        "Vec::<String>::new()".into()
    } else {
        format!("{items:?}")
    }
}

/// Appends a `.set(KEY, VALUE)` call to `code` for each pair in `values`.
pub(super) fn append_set_calls(code: MethodChain, values: Vec<[String; 2]>) -> MethodChain {
    values
        .iter()
        .fold(code, |code, arguments| code.append_call("set", arguments))
}

/// Fields of the struct `Site`, which declares the attributes in the generated program. Maps each attribute name from
/// the imported files to the name and type of its Rust field.
#[derive(Debug, Default)]
pub(super) struct SiteFields {
    /// The field and the type of each attribute, by its imported name.
    attributes: BTreeMap<String, (String, AttributeType)>,
    fields: BTreeSet<String>,
}

impl SiteFields {
    pub(super) fn declare(&mut self, name: &str, of_type: AttributeType) {
        let mut field = to_identifier(name, "_");
        if RESERVED_WORDS.split(' ').any(|word| word == field) {
            field.push_str("_value");
        }
        let field = make_unique_name(&field, |field| self.fields.contains(field));
        self.fields.insert(field.clone());
        self.attributes.insert(name.to_owned(), (field, of_type));
    }

    pub(super) fn type_of(&self, name: &str) -> Option<AttributeType> {
        self.attributes.get(name).map(|(_, of_type)| *of_type)
    }

    pub(super) fn field_name(&self, name: &str) -> &str {
        self.attributes.get(name).map_or("", |(field, _)| field)
    }

    pub(super) fn attribute_key_expression(&self, name: &str) -> String {
        format!("Site::{}", self.field_name(name).to_uppercase())
    }

    /// Inserts the declaration of `struct Site` at the start of the generated program, if the program uses attributes
    /// or templates.
    pub(super) fn add_to_program(&self, program: &mut Program) {
        if self.attributes.is_empty() && !program.declarations.iter().any(|code| code.contains("template!(")) {
            return;
        }
        let mut lines = vec!["#[derive(Attributes)]\nstruct Site {".to_owned()];
        for (name, (field, of_type)) in &self.attributes {
            // An attribute whose name is not available takes the name of its field, unless another attribute has that
            // name.
            let is_taken =
                |other: &str| self.attributes.contains_key(other) || other != field && self.fields.contains(other);
            let own = if name == field || is_name_available(name) {
                name.clone()
            } else {
                make_unique_name(field, is_taken)
            };
            let mut options = Vec::from_iter((own != *field).then(|| format!("name = {own:?}")));
            options.extend((*of_type == AttributeType::Flag).then(|| "default = false".to_owned()));
            if !options.is_empty() {
                lines.push(format!("    #[attr({})]", options.join(", ")));
            }
            lines.push(format!("    {field}: {},", of_type.rust_type()));
        }
        program.declarations.insert(0, lines.join("\n") + "\n}");
    }
}
