//! Rejects unclear phrases, unclear openings of doc comments and overlong function names in the sources and docs.

use crate::support::repository;
use std::fs;
use std::path::{Path, PathBuf};

/// Paths that are not checked for wording. The copy of the last release's programs must not change.
const EXEMPT_PATHS: [&str; 4] = [
    "tests/stored/programs/examples",
    "tests/stored/programs/manual",
    "tests/it/repository/wording.rs",
    "target",
];

/// Phrases that always have a plainer alternative.
const REJECTED_PHRASES: [&str; 70] = [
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

/// Words that must not begin a doc comment. A doc comment should start by stating what the item is or does.
const UNCLEAR_OPENINGS: [&str; 19] = [
    "What", "Whether", "Who", "Whom", "Whose", "Whoever", "Whatever", "How", "Where", "Why", "That", "Those", "Such",
    "So", "Says", "Say", "Tells", "Tell", "Told",
];

/// Maximum length of a function's name. If a name needs more characters, move the details to a comment.
const MAX_NAME_LENGTH: usize = 60;

/// Recursively lists the Rust and Markdown files in `directory`. The paths are sorted and relative to `root`.
fn list_text_files(root: &Path, directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root.join(directory)).unwrap() {
        let name = entry.unwrap().file_name();
        let path = directory.join(&name);
        let is_hidden = name.to_str().unwrap().starts_with('.');
        if is_hidden || EXEMPT_PATHS.iter().any(|exempt| path.starts_with(exempt)) {
            continue;
        }
        if root.join(&path).is_dir() {
            files.extend(list_text_files(root, &path));
        } else if path
            .extension()
            .is_some_and(|extension| extension == "rs" || extension == "md")
        {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// Returns each unclear phrase, unclear opening word and overlong function name, as ``FILE:LINE: `TEXT` ``.
fn scan_file(file: &Path, content: &str) -> Vec<String> {
    let is_page = file.extension().is_some_and(|extension| extension == "md");
    let mut is_in_doc_comment = false;
    let mut findings = Vec::new();
    for (line, number) in content.lines().map(str::trim_start).zip(1..) {
        let mut found = if is_page || line.starts_with("//") {
            find_phrases(line)
        } else {
            scan_code(line)
        };
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"));
        if let (Some(comment), false) = (comment, is_in_doc_comment) {
            let opening = first_word(comment.trim_start());
            if UNCLEAR_OPENINGS.contains(&opening) {
                found.push(opening.to_owned());
            }
        }
        is_in_doc_comment = comment.is_some();
        findings.extend(
            found
                .iter()
                .map(|text| format!("{}:{number}: `{text}`", file.display())),
        );
    }
    findings
}

/// Checks the string literals and the function name in a line of code.
fn scan_code(line: &str) -> Vec<String> {
    // Split the line at `"`, so that every second piece is a string literal. Escaped quotes would break that pattern,
    // so replace them first. Skip literals without spaces, which are identifiers rather than prose.
    let line = line.replace(r"\\", "/").replace(r#"\""#, "'");
    let strings = line.split('"').skip(1).step_by(2).filter(|string| string.contains(' '));
    let mut found: Vec<_> = strings.flat_map(find_phrases).collect();
    let name = line.split_once("fn ").map_or("", |(_, rest)| first_word(rest));
    if name.len() > MAX_NAME_LENGTH {
        found.push(name.to_owned());
    }
    found
}

/// Returns the rejected phrases that occur in a text.
fn find_phrases(text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let found = REJECTED_PHRASES.iter().filter(|phrase| contains_words(&text, phrase));
    found.map(|phrase| (*phrase).to_owned()).collect()
}

/// Returns whether a text contains a phrase as whole words.
fn contains_words(text: &str, phrase: &str) -> bool {
    text.match_indices(phrase).any(|(start, phrase)| {
        !text[..start].ends_with(is_word_character) && !text[start + phrase.len()..].starts_with(is_word_character)
    })
}

fn first_word(text: &str) -> &str {
    text.split(|c| !is_word_character(c)).next().unwrap()
}

fn is_word_character(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[test]
fn texts_are_in_plain_english() {
    let files = list_text_files(repository(), Path::new(""));
    assert!(files.len() > 500, "{} files", files.len());
    let scan = |file: &PathBuf| scan_file(file, &fs::read_to_string(repository().join(file)).unwrap());
    let findings: Vec<String> = files.iter().flat_map(scan).collect();
    assert!(findings.is_empty(), "use plainer phrases:\n{}", findings.join("\n"));
}

#[test]
fn unclear_wording_is_rejected() {
    let name = "n".repeat(MAX_NAME_LENGTH + 1);
    let code = format!("/// Whether it runs.\n/// That is all.\nfn {name}() {{\nb(\"\\\"it was told\", \"owed\");\n}}");
    assert_eq!(
        scan_file(Path::new("a.rs"), &code),
        ["a.rs:1: `Whether`", &format!("a.rs:3: `{name}`"), "a.rs:4: `was told`"]
    );
}
