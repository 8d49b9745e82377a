//! Tests the commands `cargo hosts NAME` in the manual.

use crate::support::repository;
use std::fs;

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
    let parts = fs::read_dir(repository().join("docs")).unwrap();
    for page in parts.flat_map(|part| fs::read_dir(part.unwrap().path()).unwrap()) {
        // The manual also has pictures.
        let text = String::from_utf8_lossy(&fs::read(page.unwrap().path()).unwrap()).into_owned();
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
