//! Runs the test macros. `programs/macros.rs` uses all other macros, and `catalogs.rs` pins their results.

use super::programs::macros;
use mesos_iac::testing::snapshot_text;
use std::fs;

#[test]
fn idempotence_macro_accepts_both_forms() {
    macros::assert_idempotent();
}

/// Users keep their snapshots in files with these names. The test uses temporary files, which `insta` may rewrite.
#[test]
fn snapshot_macro_finds_existing_files() {
    let directory = tempfile::tempdir().unwrap();
    let compiled = macros::cluster().unwrap().compile().unwrap();
    for host in &compiled.hosts {
        let path = directory.path().join(format!("macros__{}.snap", host.name()));
        fs::write(path, format!("---\nsource: main.rs\n---\n{}", snapshot_text(host))).unwrap();
    }
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(directory.path());
    settings.set_prepend_module_to_snapshot(false);
    settings.bind(macros::assert_snapshots);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), compiled.hosts.len());
}
