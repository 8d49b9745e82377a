//! Updates the package lists of a single repository.

use super::root::Root;
use crate::model::{PackageSource, SystemError};
use crate::words::AbsPath;

type Result<T> = std::result::Result<T, SystemError>;

/// Directory of the package lists.
const LISTS_DIRECTORY: &str = "/var/lib/apt/lists";

/// The variable `$(ARCH)` as apt encodes it in the file names of package lists.
const ENCODED_ARCH_VARIABLE: &str = "%24(ARCH)";

/// File name suffixes of downloaded package lists. After `apt-get update`, each repository has a file with one of these
/// suffixes. An unsigned repository may have only `Packages`.
const LIST_SUFFIXES: [&str; 3] = ["InRelease", "Release", "Packages"];

/// Returns whether apt has downloaded the package lists for every suite of the repository `source`.
///
/// `architecture` replaces the variable `$(ARCH)` in repository URLs.
pub(super) fn has_downloaded_lists(root: &Root, source: &PackageSource, architecture: &str) -> Result<bool> {
    let directory = AbsPath::new(LISTS_DIRECTORY).map_err(|error| SystemError::Other(error.to_string()))?;
    let names = root.list(&directory)?.unwrap_or_default();
    let is_downloaded = |list: &String| {
        let list = list.replace(ENCODED_ARCH_VARIABLE, architecture);
        let mut suffixes = names.iter().filter_map(|name| name.strip_prefix(list.as_str()));
        suffixes.any(|rest| {
            // A repository without a `Release` file has only lists with names such as `main_binary-amd64_Packages`.
            // Strip the component and the architecture from such a name, which leaves `Packages`.
            let rest = match rest.split_once("_binary-") {
                Some((component, list)) if !component.contains('_') => list.split('_').nth(1).unwrap_or(rest),
                _ => rest,
            };
            // Accept any file extension, because `Packages` files may be compressed.
            LIST_SUFFIXES
                .iter()
                .any(|end| rest == *end || rest.starts_with(&format!("{end}.")))
        })
    };
    Ok(source.lists.iter().all(is_downloaded))
}

/// Returns the arguments that make apt-get update only the repository `source`. apt-get then keeps the package lists of
/// other repositories, and reports all errors.
pub(super) fn update_arguments(source: &PackageSource) -> Vec<String> {
    let options = [
        format!("Dir::Etc::sourcelist={}", source.file),
        "Dir::Etc::sourceparts=-".to_owned(),
        "APT::Get::List-Cleanup=0".to_owned(),
        "APT::Update::Error-Mode=any".to_owned(),
    ];
    let options = options.into_iter().flat_map(|option| ["-o".to_owned(), option]);
    options.chain(["update".to_owned()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_lists_of_each_suite() {
        let directory = tempfile::tempdir().unwrap();
        let lists = directory.path().join("var/lib/apt/lists");
        std::fs::create_dir_all(&lists).unwrap();
        for name in [
            "h_debian_dists_sid_InRelease",
            "h_amd64_Packages.lz4",
            "h_trusted_dists_sid_main_binary-amd64_Packages",
            "h_stable_dists_stable_updates_InRelease",
        ] {
            std::fs::write(lists.join(name), "").unwrap();
        }
        let root = Root::below(directory.path()).unwrap();
        let is_read = |lists: &[&str]| {
            let source = PackageSource {
                file: AbsPath::new("/etc/apt/sources.list.d/x.sources").unwrap(),
                lists: lists.iter().map(|list| (*list).to_owned()).collect(),
            };
            has_downloaded_lists(&root, &source, "amd64").unwrap()
        };
        assert!(is_read(&[
            "h_debian_dists_sid_",
            "h_%24(ARCH)_",
            "h_trusted_dists_sid_"
        ]));
        assert!(!is_read(&["h_debian_dists_sid_", "h_debian_dists_bookworm_"]));
        assert!(!is_read(&["h_stable_dists_stable_"]));
    }
}
