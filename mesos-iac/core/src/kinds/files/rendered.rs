//! Builders for resources that are a single configuration file with a fixed format and location.

use super::file::{FileBuilder, file};
use crate::kinds::File;
use crate::kinds::prelude::*;

/// A builder that generates the entire content of one root-owned file.
pub(in crate::kinds) trait RenderedFile: Sized {
    /// Returns the path of the file.
    ///
    /// # Errors
    /// The name given to the builder is not allowed as a file name in the target directory.
    fn path(&self) -> Result<AbsPath>;

    /// Returns `false` if the file must not exist.
    fn is_present(&self) -> bool;

    /// Returns the declaration in the form that the programs of `host` need.
    fn adapted_to(self, _host: &HostView<'_>) -> Self {
        self
    }

    /// Renders the content of the file.
    ///
    /// # Errors
    /// A setting is invalid or missing.
    fn render_content(self) -> Result<String>;
}

/// Implements `Declare` for a [`RenderedFile`]. A blanket implementation is not possible, because it would conflict
/// with the blanket implementation for all resources.
macro_rules! declare_rendered_file {
    ($builder:ty) => {
        impl crate::model::Declare for $builder {
            type Out = crate::kinds::File;
            crate::amendable!();

            fn identity(&self) -> crate::model::Result<crate::words::ResourceId> {
                let path = crate::kinds::files::rendered::RenderedFile::path(self)?;
                Ok(crate::words::ResourceId::new("core.file", path.as_str())?)
            }

            fn build(self, host: &crate::model::HostView<'_>) -> crate::model::Result<crate::kinds::File> {
                crate::kinds::files::rendered::build_file(self, host)
            }
        }
    };
}
pub(in crate::kinds) use declare_rendered_file;

pub(in crate::kinds) fn build_file(rendered: impl RenderedFile, host: &HostView<'_>) -> Result<File> {
    let path = rendered.path()?;
    if rendered.is_present() {
        root_owned_file(path.as_str())
            .content(rendered.adapted_to(host).render_content()?)
            .build(host)
    } else {
        file(path.as_str()).absent().build(host)
    }
}

/// Creates the builder of a root-owned, world-readable file. Daemons reject or distrust a configuration file that other
/// users can write to.
pub(in crate::kinds) fn root_owned_file(path: &str) -> FileBuilder {
    file(path).owner("root").group("root").mode(0o644)
}
