//! Builds the manual with mdBook, and reads it in Chromium.

use crate::reports::{TOOLS, output_of};
use crate::support::repository;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// Directory of the built book. The build also installs mdBook.
static BOOK: LazyLock<PathBuf> = LazyLock::new(|| {
    output_of(&mut Command::new(repository().join("docs/book/build.sh")));
    repository().join("target/book")
});

#[test]
#[ignore = "installs tools"]
fn searches_lead_to_the_right_pages() {
    let screenshots = Path::new(env!("CARGO_TARGET_TMPDIR")).join("book");
    let mut node = Command::new(TOOLS.join("node"));
    node.arg(repository().join("tests/tools/book/browser.js"))
        .args([&*BOOK, &screenshots]);
    print!("{}", output_of(node.env("NODE_PATH", TOOLS.join("node_modules"))));
}

/// Builds a copy of the manual in which a page has additional text. Returns the errors if the build fails.
fn build_with(page: &str, addition: &str) -> Option<String> {
    LazyLock::force(&BOOK);
    let copy = tempfile::tempdir().unwrap();
    output_of(
        Command::new("cp")
            .arg("-r")
            .arg(repository().join("docs"))
            .arg(copy.path()),
    );
    for entry in fs::read_dir(repository()).unwrap() {
        let name = entry.unwrap().file_name();
        if name != "docs" && name != "target" {
            symlink(repository().join(&name), copy.path().join(&name)).unwrap();
        }
    }
    // Share the installed mdBook, but not the output.
    fs::create_dir(copy.path().join("target")).unwrap();
    symlink(repository().join("target/checks"), copy.path().join("target/checks")).unwrap();

    let page = copy.path().join("docs").join(page);
    let text = fs::read_to_string(&page).unwrap_or_default();
    fs::write(page, format!("{text}\n{addition}\n")).unwrap();
    let output = Command::new(copy.path().join("docs/book/build.sh")).output().unwrap();
    (!output.status.success()).then(|| String::from_utf8(output.stderr).unwrap())
}

#[test]
#[ignore = "installs tools"]
fn faults_in_the_manual_stop_the_build() {
    const PAGE: &str = "guide/lab.md";
    assert_eq!(build_with(PAGE, "[a](../../LICENSE-MIT) `<NAME>` {{#include a}}"), None);
    for (page, addition, error) in [
        (PAGE, "[a](missing.md)", "docs/guide/lab.md: broken link missing.md"),
        (
            PAGE,
            "[a](../../examples/missing.rs)",
            "broken link ../../examples/missing.rs",
        ),
        (PAGE, "[a](facts.md#missing)", "broken anchor facts.html#missing"),
        (PAGE, "[a]\n\n[a]: missing.md", "broken link missing.html"),
        (PAGE, "![a](https://example.invalid/a.png)", "loaded from the network"),
        (PAGE, "Run lab up <NAME> first.", "unclosed HTML tag"),
        (
            "guide/new.md",
            "# New",
            "docs/guide/new.md: missing from docs/SUMMARY.md",
        ),
        ("SUMMARY.md", "- [Missing](guide/missing.md)", "guide/missing.md"),
    ] {
        let errors = build_with(page, addition).unwrap_or_else(|| panic!("the build accepts {addition}"));
        assert!(errors.contains(error), "{addition}: {errors}");
    }
}
