//! Builds Debian packages with `dpkg-deb`.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Builds the package `NAME_VERSION.deb` in `directory`. `fields` contains extra lines for the package's control file.
pub(crate) fn build(directory: &Path, name: &str, version: &str, fields: &str, compression: &str) {
    let temporary = tempfile::tempdir().unwrap();
    let tree = temporary.path().join("tree");
    for directory in [directory, &tree.join("DEBIAN"), &tree.join("opt")] {
        fs::create_dir_all(directory).unwrap();
    }
    let control =
        format!("Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: x\n{fields}Description: x\n");
    fs::write(tree.join("DEBIAN/control"), control).unwrap();
    // Make the file large enough that an uncompressed package is uploaded in several parts.
    fs::write(tree.join("opt").join(name), version.repeat(50_000)).unwrap();
    let output = Command::new("dpkg-deb")
        .args(["--root-owner-group", &format!("-Z{compression}"), "--build"])
        .args([tree, directory.join(format!("{name}_{version}.deb"))])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
