//! Reads the types that derive the traits of serde from the sources, with the names that serde gives to their members.

use crate::support::repository;
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};
use syn::{Attribute, Fields, Item, Meta, UseTree};

/// A field or a variant.
#[derive(Clone)]
pub(super) struct Member {
    /// Names in the stored data, each after a slash. Empty for the content of a type that only wraps another one.
    pub(super) path: String,
    pub(super) is_required: bool,
    /// Identifiers in the type of the member.
    words: Vec<String>,
    /// Cached result of [`Types::resolve`].
    types: OnceLock<Vec<usize>>,
}

#[derive(Clone)]
pub(super) struct Type {
    pub(super) name: String,
    /// Path below `mesos-iac`.
    pub(super) file: String,
    /// Name of the resource kind, if the type is one.
    pub(super) kind: Option<String>,
    /// False for a type that is only written, or that has a handwritten reader.
    pub(super) is_readable: bool,
    pub(super) members: Vec<Member>,
}

impl Type {
    fn readable(name: String, file: &str, members: Vec<Member>) -> Self {
        Self {
            name,
            file: file.to_owned(),
            kind: None,
            is_readable: true,
            members,
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Types {
    pub(super) all: Vec<Type>,
    /// Path from which each file imports each name.
    imports: BTreeMap<(String, String), Vec<String>>,
    /// Identifiers in the definition of each alias, and in the default of each type parameter.
    aliases: BTreeMap<(String, String), Vec<String>>,
}

impl Types {
    pub(super) fn read() -> Self {
        static TYPES: LazyLock<Types> = LazyLock::new(Types::parse_sources);
        TYPES.clone()
    }

    fn parse_sources() -> Self {
        let mut types = Self::default();
        for directory in ["core/src", "src"] {
            types.read_path(&repository().join("mesos-iac").join(directory));
        }
        types
    }

    fn read_path(&mut self, path: &Path) {
        if path.file_stem().is_some_and(|name| name == "tests") {
        } else if path.is_dir() {
            let mut paths: Vec<_> = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()).collect();
            paths.sort();
            paths.iter().for_each(|path| self.read_path(path));
        } else if let Some(text) = fs::read_to_string(path)
            .ok()
            .filter(|text| text.contains("Deserialize") || path.ends_with("mod.rs"))
        {
            let file = path
                .strip_prefix(repository().join("mesos-iac"))
                .unwrap()
                .to_str()
                .unwrap();
            if path.extension().is_some_and(|extension| extension == "rs") {
                syn::parse_file(&text)
                    .unwrap()
                    .items
                    .iter()
                    .for_each(|item| self.read_item(file, item));
            }
        }
    }

    fn read_item(&mut self, file: &str, item: &Item) {
        let (name, attributes, mut members) = match item {
            Item::Struct(it) => (&it.ident, &it.attrs, read_fields(&it.fields, &it.attrs, "")),
            Item::Enum(it) => (&it.ident, &it.attrs, read_variants(it)),
            Item::Use(it) => return self.read_import(file, Vec::new(), &it.tree),
            Item::Type(it) => {
                let key = (file.to_owned(), it.ident.to_string());
                return drop(self.aliases.insert(key, words_of_type(&it.ty)));
            }
            // Such a type is stored as one text, or through another type that is listed as a format.
            Item::Impl(it)
                if it
                    .trait_
                    .as_ref()
                    .is_some_and(|of| of.0.segments.last().unwrap().ident == "Deserialize") =>
            {
                return self
                    .all
                    .push(Type::readable(words_of_type(&it.self_ty).remove(0), file, Vec::new()));
            }
            Item::Macro(it) if it.mac.path.is_ident("facts") => return self.all.push(read_facts(file, &it.mac.tokens)),
            Item::Macro(it) => {
                let inner = syn::parse2::<syn::File>(it.mac.tokens.clone()).map_or(Vec::new(), |inner| inner.items);
                return inner.iter().for_each(|item| self.read_item(file, item));
            }
            _ => return,
        };
        let is_readable = option(attributes, "derive", "Deserialize").is_some();
        if !is_readable && option(attributes, "derive", "Serialize").is_none() {
            return;
        }
        if let Item::Struct(it) = item {
            for parameter in it.generics.type_params() {
                let key = (file.to_owned(), parameter.ident.to_string());
                self.aliases.extend(
                    parameter
                        .default
                        .as_ref()
                        .map(|(_, default)| (key, words_of_type(default))),
                );
            }
        }
        if let Some(stored) = option(attributes, "serde", "try_from") {
            members = vec![wrapped(words_of_type(&syn::parse_str(&stored).unwrap()))];
        }
        if let Some(tag) = option(attributes, "serde", "tag") {
            members.push(Member {
                path: format!("/{tag}"),
                is_required: true,
                words: Vec::new(),
                types: OnceLock::new(),
            });
        }
        self.all.push(Type {
            kind: option(attributes, "resource", "kind"),
            is_readable,
            ..Type::readable(name.to_string(), file, members)
        });
    }

    fn read_import(&mut self, file: &str, mut path: Vec<String>, tree: &UseTree) {
        match tree {
            UseTree::Path(it) => {
                path.push(it.ident.to_string());
                self.read_import(file, path, &it.tree);
            }
            UseTree::Group(it) => it
                .items
                .iter()
                .for_each(|tree| self.read_import(file, path.clone(), tree)),
            UseTree::Name(it) => drop(self.imports.insert((file.to_owned(), it.ident.to_string()), path)),
            UseTree::Rename(it) => {
                let key = (file.to_owned(), it.rename.to_string());
                self.aliases.insert(key, vec![it.ident.to_string()]);
            }
            UseTree::Glob(_) => {}
        }
    }

    pub(super) fn find(&self, file: &str, name: &str) -> usize {
        let found = self
            .all
            .iter()
            .position(|it| it.file.ends_with(file) && it.name == name);
        found.unwrap_or_else(|| panic!("missing type {name} in {file}; if it has moved, correct its place in FORMATS"))
    }

    /// Returns the types that a member of the type `owner` contains.
    pub(super) fn resolve<'m>(&self, owner: usize, member: &'m Member) -> &'m [usize] {
        member.types.get_or_init(|| self.resolve_words(owner, member))
    }

    fn resolve_words(&self, owner: usize, member: &Member) -> Vec<usize> {
        let file = &self.all[owner].file;
        let expand = |word: &String| {
            let exported = || {
                self.aliases
                    .iter()
                    .find(|((file, name), _)| file.ends_with("/mod.rs") && name == word)
            };
            let own = self.aliases.get(&(file.clone(), word.clone()));
            own.or_else(|| Some(exported()?.1)).cloned()
        };
        let words = member
            .words
            .iter()
            .flat_map(|word| expand(word).unwrap_or_else(|| vec![word.clone()]));
        words.filter_map(|word| self.resolve_name(file, &word)).collect()
    }

    /// Chooses between types of the same name by the import, without following re-exports.
    fn resolve_name(&self, file: &str, name: &str) -> Option<usize> {
        let mut named: Vec<_> = (0..self.all.len())
            .filter(|index| self.all[*index].is_readable && self.all[*index].name == name)
            .collect();
        // A generic type can have several handwritten readers.
        named.dedup_by_key(|index| &self.all[*index].file);
        if let Some(own) = named.iter().find(|index| self.all[**index].file == file) {
            return Some(*own);
        }
        let import = self
            .imports
            .get(&(file.to_owned(), name.to_owned()))
            .map_or(&[][..], Vec::as_slice);
        let place = match import.split_first() {
            Some((first, rest)) if first == "super" => {
                format!("{}/{}", file.rsplit_once('/').unwrap().0, rest.join("/"))
            }
            Some((first, rest)) if first == "crate" && file.starts_with("src/") && !rest.is_empty() => {
                format!("src/{}", rest.join("/"))
            }
            Some((first, rest)) if first == "crate" || first.starts_with("mesos_iac") => {
                format!("core/src/{}", rest.join("/"))
            }
            Some((first, _)) if first == "std" || first.starts_with("serde") => return None,
            _ => file.to_owned(),
        };
        // The crate `mesos-iac` re-exports the items of the core.
        let nearness = |index: &usize| {
            let other = &self.all[*index].file;
            let common = other
                .trim_end_matches(".rs")
                .split('/')
                .zip(place.split('/'))
                .take_while(|(a, b)| a == b);
            (common.count(), other.contains("/model/") || other.contains("/words/"))
        };
        let nearest = named.iter().map(nearness).max()?;
        let candidates: Vec<_> = named.into_iter().filter(|index| nearness(index) == nearest).collect();
        assert_eq!(
            candidates.len(),
            1,
            "ambiguous type {name} in {file}; import it from its own module"
        );
        Some(candidates[0])
    }
}

fn wrapped(words: Vec<String>) -> Member {
    Member {
        path: String::new(),
        is_required: false,
        words,
        types: OnceLock::new(),
    }
}

fn read_variants(item: &syn::ItemEnum) -> Vec<Member> {
    let mut members = Vec::new();
    for variant in &item.variants {
        let path = format!("/{}", stored_name(&variant.ident, &variant.attrs, &item.attrs));
        members.extend(read_fields(&variant.fields, &variant.attrs, &path));
        members.push(Member {
            path,
            is_required: false,
            words: Vec::new(),
            types: OnceLock::new(),
        });
    }
    members
}

/// `outer` has the attributes of the struct or variant.
fn read_fields(fields: &Fields, outer: &[Attribute], prefix: &str) -> Vec<Member> {
    let is_wrapper =
        matches!(fields, Fields::Unnamed(_) if fields.len() == 1) || option(outer, "serde", "transparent").is_some();
    let stored = fields
        .iter()
        .enumerate()
        .filter(|(_, field)| option(&field.attrs, "serde", "skip").is_none());
    let describe = |(position, field): (usize, &syn::Field)| {
        let words = words_of_type(&field.ty);
        let has_default = [outer, &field.attrs]
            .iter()
            .any(|list| option(list, "serde", "default").is_some());
        let name = field
            .ident
            .as_ref()
            .map_or_else(|| position.to_string(), |name| stored_name(name, &field.attrs, outer));
        Member {
            path: if is_wrapper {
                prefix.to_owned()
            } else {
                format!("{prefix}/{name}")
            },
            is_required: !is_wrapper && !has_default && words.first().is_none_or(|word| word != "Option"),
            words,
            types: OnceLock::new(),
        }
    };
    stored.map(describe).collect()
}

/// Reads the entries `NAME: TYPE => …;` from which the macro `facts!` makes the struct of saved facts.
fn read_facts(file: &str, tokens: &TokenStream) -> Type {
    let is_comment = |token: &TokenTree| matches!(token, TokenTree::Group(it) if it.delimiter() == Delimiter::Bracket);
    let text: String = tokens
        .clone()
        .into_iter()
        .filter(|token| !is_comment(token))
        .map(|token| token.to_string())
        .collect();
    let fields: Vec<_> = text
        .split(';')
        .filter_map(|entry| Some(entry.split_once("=>")?.0.replace('#', "")))
        .collect();
    let item: syn::ItemStruct = syn::parse_str(&format!("struct FactValues {{ {} }}", fields.join(","))).unwrap();
    Type::readable(item.ident.to_string(), file, read_fields(&item.fields, &[], ""))
}

fn stored_name(name: &syn::Ident, own: &[Attribute], outer: &[Attribute]) -> String {
    let name = name.to_string().trim_start_matches("r#").to_owned();
    let separated = |separator: &str| {
        let letters = name.chars().enumerate().map(|(index, letter)| match letter {
            '_' => separator.to_owned(),
            'A'..='Z' if index > 0 => format!("{separator}{}", letter.to_ascii_lowercase()),
            _ => letter.to_ascii_lowercase().to_string(),
        });
        letters.collect::<String>()
    };
    option(own, "serde", "rename").unwrap_or_else(|| match option(outer, "serde", "rename_all").as_deref() {
        None => name.clone(),
        Some("lowercase") => name.to_lowercase(),
        Some("snake_case") => separated("_"),
        Some("kebab-case") => separated("-"),
        Some(rule) => format!("{rule}({name})"),
    })
}

/// Returns the value of `key` in `#[attribute(key = "value")]`, or an empty text if the key has no value.
fn option(attributes: &[Attribute], attribute: &str, key: &str) -> Option<String> {
    let lists = attributes.iter().filter_map(|it| match &it.meta {
        Meta::List(list) if list.path.is_ident(attribute) => Some(list.tokens.clone()),
        _ => None,
    });
    let tokens: Vec<_> = lists.flatten().map(|token| token.to_string()).collect();
    let position = tokens.iter().position(|token| token == key)?;
    Some(match tokens.get(position + 1..position + 3) {
        Some([sign, value]) if sign == "=" => value.trim_matches('"').to_owned(),
        _ => String::new(),
    })
}

fn words_of_type(of: &syn::Type) -> Vec<String> {
    match of {
        syn::Type::Path(it) => {
            let last = it.path.segments.last().unwrap();
            let mut words = vec![last.ident.to_string()];
            if let syn::PathArguments::AngleBracketed(arguments) = &last.arguments {
                for argument in &arguments.args {
                    if let syn::GenericArgument::Type(inner) = argument {
                        words.extend(words_of_type(inner));
                    }
                }
            }
            words
        }
        syn::Type::Tuple(it) => it.elems.iter().flat_map(words_of_type).collect(),
        syn::Type::Array(it) => words_of_type(&it.elem),
        syn::Type::Slice(it) => words_of_type(&it.elem),
        _ => Vec::new(),
    }
}
