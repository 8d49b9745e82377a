use proc_macro2::Span;
use std::env;
use std::path::{Path, PathBuf};

/// The crate in which a macro is called.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallingCrate {
    name: String,
    manifest_dir: Option<PathBuf>,
}

impl CallingCrate {
    /// Reads the crate's name and directory from the environment variables that Cargo sets.
    pub(crate) fn from_env() -> Self {
        let name = env::var("CARGO_CRATE_NAME")
            .or_else(|_| env::var("CARGO_PKG_NAME").map(|name| name.replace('-', "_")))
            .unwrap_or_else(|_| "program".to_owned());
        Self {
            name,
            manifest_dir: env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from),
        }
    }

    #[cfg(test)]
    pub(crate) fn for_test(name: &str, manifest_dir: impl Into<PathBuf>) -> Self {
        Self {
            name: name.to_owned(),
            manifest_dir: Some(manifest_dir.into()),
        }
    }

    /// Returns the name of the crate as it appears in Rust paths, with `_` instead of `-`.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the path of the crate's `Cargo.toml`, if that file exists.
    pub(crate) fn manifest(&self) -> Option<PathBuf> {
        Some(self.manifest_dir.as_ref()?.join("Cargo.toml")).filter(|path| path.is_file())
    }

    pub(crate) fn root(&self) -> Option<PathBuf> {
        std::path::absolute(self.manifest_dir.as_ref()?).ok()
    }

    /// Returns the directories that may hold templates for the macro call at `call`, in search order.
    pub(crate) fn template_dirs(&self, call: Span) -> Vec<PathBuf> {
        let mut dirs = Vec::new();
        let mut push = |dir: PathBuf| {
            // Make the path absolute, because `include_str!` would resolve a relative path against the directory of the
            // source file.
            let dir = std::path::absolute(&dir).unwrap_or(dir);
            if !dirs.contains(&dir) {
                dirs.push(dir);
            }
        };
        if let Some(dir) = source_file(call).as_deref().and_then(Path::parent) {
            push(dir.join("templates"));
        }
        if let Some(dir) = &self.manifest_dir {
            for subdir in ["templates", "src/templates", "examples/templates"] {
                push(dir.join(subdir));
            }
        }
        dirs
    }
}

/// Returns the source file that contains `span`. The result may be `None` if a language server expands the macro.
fn source_file(span: Span) -> Option<PathBuf> {
    proc_macro::is_available().then(|| span.unwrap().local_file())?
}

/// Formats a path for a message, relative to the working directory of the compiler if possible.
pub(crate) fn display_path(path: &Path) -> String {
    let working_dir = env::current_dir().ok();
    let relative = working_dir.and_then(|dir| path.strip_prefix(dir).ok().map(Path::to_owned));
    relative.as_deref().unwrap_or(path).display().to_string()
}
