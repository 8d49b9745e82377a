//! Tests the table in `capabilities.md`. Every row must either name existing files and tests, or state what is not
//! supported. Every row must also say how its tests show the feature.

use crate::support::repository;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Expected size of the table in `capabilities.md`, which lists the features of five published clusters. Each pair is
/// `(cluster number, row count)`.
const ROW_COUNTS: [(u32, u32); 5] = [(1, 9), (2, 12), (3, 6), (4, 9), (5, 10)];

/// Numbers of the rows in `capabilities.md` whose features are not supported.
const UNSUPPORTED_ROWS: [&str; 0] = [];

/// Numbers of the table rows whose features are only partly supported. Each of these rows must name the missing part.
const PARTLY_SUPPORTED_ROWS: [&str; 2] = ["4.5", "5.9"];

/// Text that precedes an unsupported feature in a table cell of `capabilities.md`.
const UNSUPPORTED_PREFIX: &str = "not supported: ";

/// Appends the content of all Rust files below a directory to `text`.
fn read_sources(directory: &Path, text: &mut String) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_sources(&path, text);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            text.push_str(&fs::read_to_string(path).unwrap());
        }
    }
}

#[test]
fn every_supported_feature_names_its_tests() {
    let table = fs::read_to_string(repository().join("tests/it/roles/capabilities.md")).unwrap();
    let mut tests = String::new();
    read_sources(&repository().join("tests/it"), &mut tests);
    read_sources(&repository().join("mesos-iac/src"), &mut tests);
    read_sources(&repository().join("mesos-iac/core/src"), &mut tests);
    read_sources(&repository().join("tests/tools"), &mut tests);
    // The table may also name tests from `tests/hosts`. Those test functions take a `&Bed` or a `&Host`, so `is_a_test`
    // accepts more signatures.
    read_sources(&repository().join("tests/hosts"), &mut tests);
    let is_a_test = |name: &str| {
        ["()", "(bed: &Bed) {", "(bed: &Bed) -> String"]
            .iter()
            .chain(&["(host: &Host<'_>) {", "(first: &Host<'_>) {"])
            .any(|form| tests.contains(&format!("fn {name}{form}")))
    };
    let (mut seen, mut supported, mut unsupported, mut partly) = (BTreeSet::new(), 0, Vec::new(), Vec::new());
    let (mut real, mut fake, mut in_part) = (0, 0, 0);
    for line in table
        .lines()
        .filter(|line| line.starts_with('|') && line.contains(|c: char| c.is_ascii_digit()))
    {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let (row, place, test) = (cells[1], cells[3], cells[4]);
        assert!(seen.insert(row.to_owned()), "duplicate row {row}");

        let shown = cells[5];
        match shown.split_once(": ").unwrap_or((shown, "")) {
            ("real", _) => real += 1,
            ("fake", _) => fake += 1,
            ("in part", gap) if !gap.is_empty() => in_part += 1,
            _ => panic!("row {row}: invalid cell {shown:?}: expected `real`, `fake` or `in part: WHAT IS NOT SHOWN`"),
        }

        let names: Vec<&str> = test
            .split(", ")
            .map(|name| name.trim_matches('`'))
            .filter(|name| !name.is_empty())
            .collect();
        if names.is_empty() {
            assert!(place.starts_with(UNSUPPORTED_PREFIX), "row {row} names no tests");
            unsupported.push(row.to_owned());
            continue;
        }
        supported += 1;
        if let Some((implemented, missing)) = place.split_once(UNSUPPORTED_PREFIX) {
            let is_complete = implemented.contains('`') && missing.contains(", for ");
            assert!(
                is_complete,
                "row {row} must name the supported and the unsupported part"
            );
            partly.push(row.to_owned());
        }
        assert!(
            !place.ends_with(" not supported"),
            "row {row} must state its unsupported part after {UNSUPPORTED_PREFIX:?}"
        );
        for name in names {
            assert!(is_a_test(name), "row {row}: unknown test {name}");
        }
        for word in place
            .split('`')
            .skip(1)
            .step_by(2)
            .filter(|word| word.contains('/') && !word.starts_with('/') && !word.contains(' '))
        {
            let known = ["", "mesos-iac/src", "mesos-iac/core/src"]
                .iter()
                .any(|above| repository().join(above).join(word).exists());
            assert!(known, "row {row}: unknown file {word}");
        }
    }
    let all: BTreeSet<String> = ROW_COUNTS
        .iter()
        .flat_map(|(of, last)| (1..=*last).map(move |row| format!("{of}.{row}")))
        .collect();
    assert_eq!(seen, all);
    assert_eq!(unsupported, UNSUPPORTED_ROWS);
    assert_eq!(partly, PARTLY_SUPPORTED_ROWS);
    println!(
        "capabilities: {supported} of {} features are supported and tested, {} of them partly; {} are not supported",
        all.len(),
        partly.len(),
        unsupported.len()
    );
    println!("capabilities shown: {real} real, {fake} fake, {in_part} in part");
}
