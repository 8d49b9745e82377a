//! Checks the wording of the sources and docs. Some phrases are rejected everywhere. Others are only discouraged, and
//! may occur a limited number of times in each folder.

use crate::support::repository;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fmt, fs};

/// Paths that are not checked for wording. The programs of earlier releases are exempt because they must not change.
const EXEMPT_PATHS: [&str; 4] = [
    "tests/released/programs",
    "tests/released/cf2cff53/examples",
    "tests/it/wording.rs",
    "target",
];

/// Maximum number of findings (uses of discouraged wording) in each folder. Folders that are not listed allow none.
/// Never raise a maximum.
const MAX_FINDINGS_BY_FOLDER: &[(&str, usize)] = &[
    (".", 1),
    ("docs", 11),
    ("mesos-iac-macros/docs", 1),
    ("mesos-iac-macros/src", 1),
    ("mesos-iac/core/src", 14),
    ("mesos-iac/src/bridge", 1),
    ("mesos-iac/src/roles", 5),
    ("tests/it", 1),
    ("tests/released", 1),
    ("tests/sshd", 1),
    ("tests/testbed", 1),
    ("tests/testbed/machines", 3),
];

/// Depth at which findings are grouped by folder. For example, a finding in `a/b/c/d` is counted under `a/b/c`.
const FOLDER_DEPTH: usize = 3;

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

/// Phrases that are discouraged but not rejected, because they are sometimes the plainest choice. Each use counts
/// toward the folder's maximum number of findings. The words `is no` before a noun count too, but are matched
/// separately.
const DISCOURAGED_PHRASES: [&str; 37] = [
    "nobody",
    "owe",
    "say nothing",
    "say so",
    "say which",
    "say what",
    "say who",
    "say how",
    "say where",
    "say when",
    "say that",
    "says when",
    "tell what",
    "tell of",
    "tell that",
    "tell which",
    "tell how",
    "tell people",
    "doesn't have any more",
    "is none",
    "bring to",
    "brought to",
    "stand in",
    "stand on",
    "stand at",
    "stand there",
    "stand beside",
    "stand by",
    "stand for",
    "stands for",
    "word for",
    "words for",
    "of your own",
    "look at by",
    "looks at by",
    "looked at by",
    "look for by",
];

/// Words that must not begin a doc comment. A doc comment should start by stating what the item is or does.
const UNCLEAR_OPENINGS: [&str; 19] = [
    "What", "Whether", "Who", "Whom", "Whose", "Whoever", "Whatever", "How", "Where", "Why", "That", "Those", "Such",
    "So", "Says", "Say", "Tells", "Tell", "Told",
];

/// Maximum length of a function's name. If a name needs more characters, move the details to a comment.
const MAX_NAME_LENGTH: usize = 60;

/// Function names longer than this count toward the folder's maximum number of findings.
const PREFERRED_NAME_LENGTH: usize = 45;

#[derive(Clone, Copy, PartialEq)]
enum Severity {
    /// Fails the test in every folder.
    Rejected,
    /// Counts toward the folder's maximum number of findings.
    Discouraged,
}

/// Occurrence of an unclear phrase, an unclear opening word or an overlong function name.
struct Finding {
    /// Path from the root of the checkout.
    file: PathBuf,
    line: usize,
    text: String,
    severity: Severity,
}

impl Finding {
    fn folder(&self) -> String {
        let folder: PathBuf = self.file.parent().unwrap().iter().take(FOLDER_DEPTH).collect();
        match folder.to_str().unwrap() {
            "" => ".".to_owned(),
            folder => folder.to_owned(),
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}: `{}`", self.file.display(), self.line, self.text)
    }
}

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

fn scan_checkout(root: &Path) -> Vec<Finding> {
    let files = list_text_files(root, Path::new(""));
    assert!(!files.is_empty(), "{} has no sources or pages", root.display());
    let scan = |file: &PathBuf| scan_file(file, &fs::read_to_string(root.join(file)).unwrap());
    files.iter().flat_map(scan).collect()
}

fn scan_file(file: &Path, content: &str) -> Vec<Finding> {
    let is_page = file.extension().is_some_and(|extension| extension == "md");
    let mut is_in_doc_comment = false;
    let mut findings = Vec::new();
    for (index, line) in content.lines().map(str::trim_start).enumerate() {
        let mut found = if is_page || line.starts_with("//") {
            find_phrases(line)
        } else {
            scan_code(line)
        };
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"));
        if let (Some(comment), false) = (comment, is_in_doc_comment) {
            let opening = first_word(comment.trim_start());
            if UNCLEAR_OPENINGS.contains(&opening) {
                found.push((opening.to_owned(), Severity::Rejected));
            }
        }
        is_in_doc_comment = comment.is_some();
        findings.extend(found.into_iter().map(|(text, severity)| Finding {
            file: file.to_owned(),
            line: index + 1,
            text,
            severity,
        }));
    }
    findings
}

/// Checks the string literals and the function name in a line of code.
fn scan_code(line: &str) -> Vec<(String, Severity)> {
    // Split the line at `"`, so that every second piece is a string literal. Escaped quotes would break that pattern,
    // so replace them first. Skip literals without spaces, which are identifiers rather than prose.
    let line = line.replace(r"\\", "/").replace(r#"\""#, "'");
    let strings = line.split('"').skip(1).step_by(2).filter(|string| string.contains(' '));
    let mut found: Vec<_> = strings.flat_map(find_phrases).collect();
    let name = line.split_once("fn ").map_or("", |(_, rest)| first_word(rest));
    if name.len() > MAX_NAME_LENGTH {
        found.push((name.to_owned(), Severity::Rejected));
    } else if name.len() > PREFERRED_NAME_LENGTH {
        found.push((name.to_owned(), Severity::Discouraged));
    }
    found
}

/// Returns each occurrence of a rejected or discouraged phrase.
fn find_phrases(text: &str) -> Vec<(String, Severity)> {
    let text = text.to_lowercase();
    let rejected = REJECTED_PHRASES.iter().map(|phrase| (*phrase, Severity::Rejected));
    let discouraged = DISCOURAGED_PHRASES
        .iter()
        .map(|phrase| (*phrase, Severity::Discouraged));
    let mut found = Vec::new();
    for (phrase, severity) in rejected.chain(discouraged) {
        found.extend(text_after(&text, phrase).map(|_| (phrase.to_owned(), severity)));
    }
    for rest in text_after(&text, "is no") {
        let word = rest.strip_prefix(' ').map_or("", first_word);
        if word.starts_with(char::is_alphabetic) && !["longer", "more", "such"].contains(&word) {
            found.push((format!("is no {word}"), Severity::Discouraged));
        }
    }
    found
}

/// Returns the rest of the text after each occurrence of a phrase. Matches whole words only.
fn text_after<'t>(text: &'t str, phrase: &'t str) -> impl Iterator<Item = &'t str> {
    text.match_indices(phrase).filter_map(|(start, phrase)| {
        let (before, after) = (&text[..start], &text[start + phrase.len()..]);
        (!before.ends_with(is_word_character) && !after.starts_with(is_word_character)).then_some(after)
    })
}

fn first_word(text: &str) -> &str {
    text.split(|c| !is_word_character(c)).next().unwrap()
}

fn is_word_character(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn group_by_folder(findings: &[Finding]) -> BTreeMap<String, Vec<String>> {
    let mut folders: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for finding in findings {
        folders.entry(finding.folder()).or_default().push(finding.to_string());
    }
    folders
}

/// Returns a message for each folder whose number of findings differs from its maximum.
fn compare_with_maxima(findings: &[Finding], maxima: &[(&str, usize)]) -> Vec<String> {
    let mut folders = group_by_folder(findings);
    let maxima: BTreeMap<&str, usize> = maxima.iter().copied().collect();
    for folder in maxima.keys() {
        folders.entry((*folder).to_owned()).or_default();
    }
    let mut messages = Vec::new();
    for (folder, places) in folders {
        let (count, maximum) = (places.len(), maxima.get(folder.as_str()).copied().unwrap_or(0));
        if count > maximum {
            let places = places.join("\n");
            messages.push(format!(
                "{folder}: found {count}, expected at most {maximum}; reword some of these places:\n{places}"
            ));
        } else if count < maximum {
            messages.push(format!(
                "{folder}: found {count}, expected {maximum}; lower the maximum in tests/it/wording.rs"
            ));
        }
    }
    messages
}

fn format_findings_with_severity(findings: &[Finding], severity: Severity) -> Vec<String> {
    let selected = findings.iter().filter(|finding| finding.severity == severity);
    selected.map(Finding::to_string).collect()
}

#[test]
fn texts_are_in_plain_english() {
    let file_count = list_text_files(repository(), Path::new("")).len();
    assert!(file_count > 500, "{file_count} files");
    let findings = scan_checkout(repository());
    let rejected = format_findings_with_severity(&findings, Severity::Rejected);
    assert!(rejected.is_empty(), "use plainer phrases:\n{}", rejected.join("\n"));
    let messages = compare_with_maxima(&findings, MAX_FINDINGS_BY_FOLDER);
    assert!(messages.is_empty(), "{}", messages.join("\n"));
}

#[test]
#[ignore = "prints a report on this checkout, or on the one in WORDING_CHECKOUT"]
fn print_counts_by_folder() {
    let root = env::var_os("WORDING_CHECKOUT").map_or_else(|| repository().to_owned(), PathBuf::from);
    let findings = scan_checkout(&root);
    for (folder, places) in group_by_folder(&findings) {
        println!("{:6} {folder}", places.len());
    }
    println!("{:6} in total", findings.len());
}

#[test]
fn unclear_wording_is_rejected() {
    let name = "n".repeat(MAX_NAME_LENGTH + 1);
    let code = format!("/// Whether it runs.\n/// That is all.\nfn {name}() {{\nb(\"\\\"it was told\", \"owed\");\n}}");
    assert_eq!(
        format_findings_with_severity(&scan_file(Path::new("a.rs"), &code), Severity::Rejected),
        ["a.rs:1: `Whether`", &format!("a.rs:3: `{name}`"), "a.rs:4: `was told`"]
    );
}

#[test]
fn doubtful_wording_is_discouraged() {
    let name = "n".repeat(PREFERRED_NAME_LENGTH + 1);
    let code = format!(
        "// Nobody, nobody.\n// It is no error.\n// It is no longer lower, and this is not.\nfn {name}()\nfn {}()",
        &name[1..]
    );
    let findings = scan_file(Path::new("a.rs"), &code);
    assert_eq!(
        format_findings_with_severity(&findings, Severity::Discouraged),
        [
            "a.rs:1: `nobody`",
            "a.rs:1: `nobody`",
            "a.rs:2: `is no error`",
            &format!("a.rs:4: `{name}`")
        ]
    );
    assert_eq!(findings.len(), 4);
}

#[test]
fn finding_counts_must_equal_the_maxima() {
    let files = ["top.md", "a/b/c/one.md", "a/b/c/d/two.md"];
    let findings: Vec<_> = files
        .iter()
        .flat_map(|file| scan_file(Path::new(file), "nobody"))
        .collect();
    assert!(compare_with_maxima(&findings, &[(".", 1), ("a/b/c", 2)]).is_empty());
    assert_eq!(
        compare_with_maxima(&findings, &[("a/b/c", 3), ("clean", 1)]),
        [
            ".: found 1, expected at most 0; reword some of these places:\ntop.md:1: `nobody`",
            "a/b/c: found 2, expected 3; lower the maximum in tests/it/wording.rs",
            "clean: found 0, expected 1; lower the maximum in tests/it/wording.rs",
        ]
    );
}
