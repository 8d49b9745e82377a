//! Opens and uses the data that each release has stored. `README.md` describes the files.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod backups;
mod both_releases;
mod formats;
mod release_0_1_0;
mod release_0_1_1;
mod release_0_1_2;
mod release_0_1_3;
mod release_0_1_4;
mod restored;
#[expect(dead_code, reason = "shared with the other tests")]
#[path = "../it/support.rs"]
mod support;
mod whole_files;
