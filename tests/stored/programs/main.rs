//! Compiles a copy of the examples and of the Rust blocks in the manual of release 0.1.4. `../README.md` has the rules.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

// The copy names these crates.
extern crate self as cache;
extern crate self as company;
extern crate self as third_party_exporters;

#[allow(warnings, clippy::all, reason = "a copy")]
#[deny(deprecated, reason = "a warning fails the programs that deny warnings")]
#[rustfmt::skip]
mod examples;
#[allow(warnings, clippy::all, reason = "a copy")]
#[deny(deprecated, reason = "a warning fails the programs that deny warnings")]
#[rustfmt::skip]
mod manual;

use examples::published_role::cache::{Cache, Memcached};
use examples::published_role::company::SessionCache;
use sha2::{Digest as _, Sha256};
use std::path::Path;

const MARK: &str = "Upgrade step: ";

/// Returns the reason why a file of the copy may not have this text.
fn find_fault(text: &str, released_digest: &str, changelog: &str) -> Option<String> {
    let digest: Vec<_> = Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect();
    if digest.concat() == released_digest {
        return None;
    }

    let titles: Vec<_> = text.lines().filter_map(|line| Some(line.split_once(MARK)?.1)).collect();
    if titles.is_empty() {
        return Some(format!("edited without a comment `{MARK}TITLE`"));
    }
    let is_step = |title: &&&str| changelog.contains(&format!(". **{title}**"));
    let unknown = titles.iter().find(|title| !is_step(title));
    unknown.map(|title| format!("the changelog has no upgrade step `{title}`"))
}

#[test]
fn each_edit_of_the_copy_names_its_upgrade_step() {
    let read = |file| std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    let changelog = read("../../../CHANGELOG.md");
    for line in include_str!("released.sha256").lines() {
        let (digest, file) = line.split_once("  ").unwrap();
        assert_eq!(find_fault(&read(file), digest, &changelog), None, "{file}");
    }
}

#[test]
fn edit_without_an_upgrade_step_is_noticed() {
    let passes = |text| find_fault(text, "another digest", "1. **Rename `a`.** Write `b`.").is_none();
    assert!(passes("b(); // Upgrade step: Rename `a`."));
    assert!(!passes("b(); // Upgrade step: Rename `c`."));
    assert!(!passes("b();"));
}
