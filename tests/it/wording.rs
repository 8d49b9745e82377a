//! Rejects phrases that need a second reading.

use crate::support::repository;
use std::fs;
use std::path::{Path, PathBuf};

/// Paths to skip. They include the programs of the first release, which must not change.
const EXEMPT: [&str; 3] = ["tests/released/programs", "tests/it/wording.rs", "target"];

/// Phrases that have a plainer alternative.
const PHRASES: [&str; 70] = [
    "whoever",
    "is told",
    "are told",
    "was told",
    "were told",
    "be told",
    "been told",
    "is said",
    "are said",
    "was said",
    "were said",
    "be said",
    "said of",
    "said to",
    "said so",
    "in the making",
    "at the making",
    "and its kin",
    "and their kin",
    "done with",
    "at work on",
    "without a word",
    "says nothing",
    "says so",
    "says which",
    "says what",
    "says who",
    "says how",
    "says where",
    "says that",
    "tells what",
    "tells of",
    "tells that",
    "tells which",
    "tells how",
    "tells people",
    "tells nobody",
    "left the definition",
    "broke off",
    "passed over",
    "passes over",
    "comes to owe",
    "came to owe",
    "owes",
    "owed",
    "brings along",
    "bring along",
    "brings to",
    "brought along",
    "brought by",
    "stands in",
    "stands on",
    "stands at",
    "stands there",
    "stands beside",
    "stands by",
    "stood",
    "all the same",
    "has to do with",
    "heed",
    "a thing",
    "of ours",
    "of one's own",
    "looked for by",
    "looks for by",
    "at the least",
    "at the most",
    "makes it so",
    "make it so",
    "in the end",
];

/// Words that must not begin a doc comment, which should state what the item is or does.
const UNCLEAR_OPENINGS: [&str; 19] = [
    "What", "Whether", "Who", "Whom", "Whose", "Whoever", "Whatever", "How", "Where", "Why", "That", "Those", "Such",
    "So", "Says", "Say", "Tells", "Tell", "Told",
];

/// Maximum length of a function's name. A longer name is a sentence, which belongs in a comment.
const MAX_NAME_LENGTH: usize = 60;

/// Returns the Rust sources and pages below a directory.
fn collect_text_files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let relative = path.strip_prefix(repository()).unwrap();
        let is_hidden = path.file_name().unwrap().to_str().unwrap().starts_with('.');
        if is_hidden || EXEMPT.iter().any(|exempt| relative.starts_with(exempt)) {
            continue;
        }
        if path.is_dir() {
            collect_text_files(&path, found);
        } else if path
            .extension()
            .is_some_and(|extension| extension == "rs" || extension == "md")
        {
            found.push(path);
        }
    }
}

/// Returns the unclear phrases in a file, each with its place.
fn unclear_phrases(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap();
    let is_page = path.extension().is_some_and(|extension| extension == "md");
    let mut in_doc_comment = false;
    let mut found = Vec::new();
    for (index, line) in text.lines().map(str::trim_start).enumerate() {
        let mut phrases: Vec<&str> = Vec::new();
        if is_page || line.starts_with("//") {
            phrases.extend(phrases_in(line));
        } else {
            // Splitting at quotes makes every second part a string literal. Skip literals without spaces, which are
            // identifiers.
            let strings = line.split('"').skip(1).step_by(2).filter(|string| string.contains(' '));
            phrases.extend(strings.flat_map(phrases_in));
            phrases.extend(function_name(line).filter(|name| name.len() > MAX_NAME_LENGTH));
        }
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"));
        if let (Some(comment), false) = (comment, in_doc_comment) {
            phrases.extend(
                comment
                    .split_whitespace()
                    .next()
                    .filter(|word| UNCLEAR_OPENINGS.contains(word)),
            );
        }
        in_doc_comment = comment.is_some();
        let relative = path.strip_prefix(repository()).unwrap().display();
        found.extend(
            phrases
                .into_iter()
                .map(|phrase| format!("{relative}:{}: `{phrase}`", index + 1)),
        );
    }
    found
}

/// Returns the unclear phrases in a text. Matches whole words only.
fn phrases_in<'p>(text: &str) -> Vec<&'p str> {
    let text = text.to_lowercase();
    let is_word = |phrase: &str, start: usize| {
        let neighbours = (
            text[..start].chars().next_back(),
            text[start + phrase.len()..].chars().next(),
        );
        ![neighbours.0, neighbours.1]
            .into_iter()
            .flatten()
            .any(|c| c.is_alphanumeric() || c == '_')
    };
    let contains = |phrase: &str| text.match_indices(phrase).any(|(start, _)| is_word(phrase, start));
    PHRASES.into_iter().filter(|phrase| contains(phrase)).collect()
}

fn function_name(line: &str) -> Option<&str> {
    let (_, name) = line.split_once("fn ")?;
    name.split(|c: char| !c.is_alphanumeric() && c != '_').next()
}

#[test]
fn texts_contain_no_unclear_phrases() {
    let mut files = Vec::new();
    collect_text_files(repository(), &mut files);
    assert!(files.len() > 500, "{} files", files.len());
    let found: Vec<String> = files.iter().flat_map(|file| unclear_phrases(file)).collect();
    assert!(found.is_empty(), "use plainer phrases:\n{}", found.join("\n"));
}

#[test]
fn unclear_phrases_are_found() {
    let directory = tempfile::tempdir_in(repository().join("target")).unwrap();
    let file = directory.path().join("example.rs");
    fs::write(
        &file,
        "/// Whether it runs.\nfn a() {\n    b(\"nobody was told\", \"x\");\n}\n",
    )
    .unwrap();
    let found = unclear_phrases(&file);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(
        found[0].ends_with(":1: `Whether`") && found[1].ends_with(":3: `was told`"),
        "{found:?}"
    );
}
