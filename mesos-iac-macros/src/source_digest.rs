//! Computes a digest of the calling crate's source files.

use proc_macro2::TokenStream;
use quote::quote;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Hashes the source files of the crate in `directory`, and generates an expression that evaluates to the digest.
pub(crate) fn expand(directory: &Path) -> io::Result<TokenStream> {
    // The controller searches the bytes of an agent executable for this digest. The leading `~` is rare in executables,
    // which makes that search fast.
    let digest = format!("~sources:{}", crate_digest(directory)?);
    let files = list_files(&directory.join("src"))?;
    let paths = files.iter().filter_map(|path| path.to_str());
    // The digest must be recomputed whenever a source file changes, but Cargo ignores the files of modules that `cfg`
    // disables. `include_bytes!` makes Cargo watch every file.
    Ok(quote!({
        #(const _: &[u8] = ::core::include_bytes!(#paths);)*
        #digest
    }))
}

/// Returns a hexadecimal digest of all files in a crate's `src` directory. The same files must give the same digest
/// with every Rust release, so this function uses FNV-1a instead of the standard library's hasher.
fn crate_digest(directory: &Path) -> io::Result<String> {
    let source = directory.join("src");
    let mut digest: u64 = 0xcbf2_9ce4_8422_2325;
    for path in list_files(&source)? {
        let name = path.strip_prefix(&source).unwrap_or(&path);
        let content = fs::read(&path)?;
        let header = format!("{} {}\n", name.display(), content.len());
        for byte in [header.into_bytes(), content].concat() {
            digest = (digest ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    Ok(format!("{digest:016x}"))
}

/// Returns a sorted list of the files below a directory. Skips temporary editor files.
fn list_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with(['.', '#']) || name.ends_with('~') {
            continue;
        }
        match entry.file_type()?.is_dir() {
            true => found.extend(list_files(&entry.path())?),
            false => found.push(entry.path()),
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_depends_on_file_names_and_content() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join("src").join(name);
        fs::create_dir_all(path("model")).unwrap();
        fs::write(path("lib.rs"), "mod model;").unwrap();
        fs::write(path("model/host.rs"), "struct Host;").unwrap();
        let digest = || crate_digest(directory.path()).unwrap();
        let first = digest();
        fs::write(path(".lib.rs.swp"), "unsaved").unwrap();
        assert_eq!(digest(), first);

        fs::write(path("model/host.rs"), "enum Host {}").unwrap();
        let edited = digest();
        assert_ne!(edited, first);

        fs::rename(path("model/host.rs"), path("model/mod.rs")).unwrap();
        assert_ne!(digest(), edited);
    }
}
