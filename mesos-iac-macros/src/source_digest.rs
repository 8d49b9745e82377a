//! Computes a digest of the source files that the calling crate contributes to the agent.

use crate::agent_sources::list_agent_sources;
use proc_macro2::TokenStream;
use quote::quote;
use std::path::Path;
use std::{fs, io};

/// The crates `mesos-iac-jinja` and `mesos-iac-macros`, as seen from `mesos-iac-core` in the repository. They shape the
/// agent too, but cannot call this macro. In a registry, the version covers them.
const HELPER_CRATES: [&str; 2] = ["../jinja", "../../mesos-iac-macros"];

/// Hashes the source files of the crate in `directory`, and generates an expression that evaluates to the digest.
pub(crate) fn expand(directory: &Path) -> io::Result<TokenStream> {
    // The controller searches the bytes of an agent executable for this digest. The leading `~` is rare in executables,
    // which makes that search fast.
    let digest = format!("~sources:{}", crate_digest(directory)?);
    let files = list_agent_sources(&directory.join("src"))?;
    let paths = files.iter().filter_map(|path| path.to_str());
    // The digest must be recomputed whenever a source file changes, but Cargo ignores the files of modules that `cfg`
    // disables. `include_bytes!` makes Cargo watch every file.
    Ok(quote!({
        #(const _: &[u8] = ::core::include_bytes!(#paths);)*
        #digest
    }))
}

/// Returns a hexadecimal digest of the version, and of the agent's sources in a crate and its helpers.
/// The same files must give the same digest with every Rust release, so this function uses FNV-1a instead of the
/// standard library's hasher.
fn crate_digest(directory: &Path) -> io::Result<String> {
    let mut digest: u64 = 0xcbf2_9ce4_8422_2325;
    let mut add = |bytes: &[u8]| {
        for byte in bytes {
            digest = (digest ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    };
    add(env!("CARGO_PKG_VERSION").as_bytes());
    let helpers = HELPER_CRATES.map(|helper| directory.join(helper).join("src"));
    let helpers = helpers.into_iter().filter(|source| source.is_dir());
    for source in [directory.join("src")].into_iter().chain(helpers) {
        for path in list_agent_sources(&source)? {
            let name = path.strip_prefix(&source).unwrap_or(&path);
            let content = fs::read(&path)?;
            add(format!("{} {}\n", name.display(), content.len()).as_bytes());
            add(&content);
        }
    }
    Ok(format!("{digest:016x}"))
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

    #[test]
    fn digest_omits_only_modules_that_no_agent_has() {
        for (declaration, is_hashed) in [
            ("#[cfg(feature = \"controller\")]\npub mod part;", false),
            (
                "#[cfg(any(test, feature = \"roles\"))]\n#[doc(hidden)]\nmod part;",
                false,
            ),
            ("#[cfg(not(feature = \"controller\"))]\nmod part;", true),
            ("#[cfg(any(test, unix))]\nmod part;", true),
            ("#[cfg(feature = \"unknown\")]\nmod part;", true),
            ("#[cfg(test)]\nuse other;\nmod part;", true),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let source = directory.path().join("src");
            fs::create_dir_all(source.join("part")).unwrap();
            fs::write(source.join("lib.rs"), declaration).unwrap();

            for file in ["part.rs", "part/script.sh"] {
                let before = crate_digest(directory.path()).unwrap();
                fs::write(source.join(file), "").unwrap();
                let after = crate_digest(directory.path()).unwrap();
                assert_eq!(after != before, is_hashed, "{file} after {declaration}");
            }
        }
    }

    #[test]
    fn digest_of_the_core_covers_its_helper_crates() {
        let top = tempfile::tempdir().unwrap();
        let mut digests = std::collections::BTreeSet::new();
        for name in ["mesos-iac/core", "mesos-iac/jinja", "mesos-iac-macros"] {
            let source = top.path().join(name).join("src");
            fs::create_dir_all(&source).unwrap();
            fs::write(source.join("lib.rs"), "").unwrap();
            assert!(digests.insert(crate_digest(&top.path().join("mesos-iac/core")).unwrap()));
        }
    }
}
