//! Tests the commands `cargo hosts NAME` in the manual and in `tests/README.md`.

use crate::support::repository;
use std::fs;
use std::path::PathBuf;

pub(super) fn commands_name_existing_tests() {
    let mut names = Vec::new();
    for (area, groups) in crate::AREAS {
        for group in groups() {
            names.extend(
                group
                    .tests
                    .iter()
                    .map(|test| format!("[{area}] {}::{}", group.name, test.name)),
            );
        }
    }
    let mut count = 0;
    let list = |directory: PathBuf| fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let parts = list(repository().join("docs")).filter(|part| part.is_dir());
    for page in parts.flat_map(list).chain([repository().join("tests/README.md")]) {
        // The manual also has pictures.
        let text = String::from_utf8_lossy(&fs::read(page).unwrap()).into_owned();
        for rest in text.split("`cargo hosts ").skip(1) {
            let mut words = rest
                .strip_prefix('\'')
                .map_or(rest.split(&[' ', '`'][..]), |quoted| quoted.split(&['\''][..]));
            let filter = words.next().unwrap();
            assert!(
                names.iter().any(|name| name.contains(filter)),
                "no test matches {filter}"
            );
            count += 1;
        }
    }
    assert!(count > 10, "{count} commands");
}
