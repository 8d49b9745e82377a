//! Pins the texts and names that only a real host gets, such as `policy-rc.d` and the paths of records. No sandbox shows
//! them, so the test looks for them in the sources. Each must be a whole string literal, or a whole included file.

use crate::pins::assert_kept;
use crate::support::repository;
use proc_macro2::{TokenStream, TokenTree};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

#[test]
fn sources_keep_the_texts_for_real_hosts() {
    assert_kept("cf2cff53/pins/literals.txt", &TEXTS_IN_SOURCES);
}

pub(crate) static TEXTS_IN_SOURCES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let mut texts = Vec::new();
    for directory in ["mesos-iac/src", "mesos-iac/core/src"] {
        collect_texts(&repository().join(directory), &mut texts);
    }
    let quoted = |text: &String| serde_json::to_string(&without_placeholder_names(text)).unwrap();
    texts.iter().map(quoted).collect()
});

/// Collects the string literals of the Rust files below a directory, except those of unit tests, and all other files.
fn collect_texts(path: &Path, texts: &mut Vec<String>) {
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            collect_texts(&entry.unwrap().path(), texts);
        }
    } else if let Ok(content) = fs::read_to_string(path) {
        match path.extension().is_some_and(|extension| extension == "rs") {
            true => {
                let code = content.split("\n#[cfg(test)]\nmod tests").next().unwrap();
                collect_literals(code.parse().unwrap(), texts);
            }
            false => texts.push(content),
        }
    }
}

fn collect_literals(tokens: TokenStream, texts: &mut Vec<String>) {
    for token in tokens {
        match token {
            TokenTree::Group(group) => collect_literals(group.stream(), texts),
            TokenTree::Literal(literal) => {
                if let syn::Lit::Str(text) = syn::Lit::new(literal) {
                    texts.push(text.value());
                }
            }
            TokenTree::Ident(_) | TokenTree::Punct(_) => {}
        }
    }
}

/// Replaces each `{name}` by `{}`, so that the variables of a format string can be renamed.
fn without_placeholder_names(text: &str) -> String {
    let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let parts = text.split_inclusive('}').map(|part| match part.rsplit_once('{') {
        Some((before, name)) if name.strip_suffix('}').is_some_and(is_name) => format!("{before}{{}}"),
        _ => part.to_owned(),
    });
    parts.collect()
}
