//! Helpers for files whose content is generated on the host. A [`File`] resource without declared content manages the
//! owner, group and mode of such a file.

use super::existing_entry::require_lasting_target;
use super::file::resolve_location;
use crate::kinds::File;
use crate::kinds::prelude::*;

/// Names of the diff properties whose differences can be fixed without generating new content.
const ATTRIBUTE_PROPERTIES: [&str; 4] = ["mode", "owner", "group", "real path"];

/// Adds the differences in owner, group and mode to `diff`. The caller has already put the differences in content into
/// `diff`.
pub(in crate::kinds) fn add_attribute_differences(
    file: &File,
    mut diff: Diff,
    system: &dyn ReadSystem,
) -> Result<Check> {
    if let Check::Change(own) = file.check(system)? {
        diff.changes
            .extend(own.changes.into_iter().filter(|change| change.property != "content"));
    }
    if needs_new_content(&diff) {
        let target = system.resolve(file.path())?;
        if resolve_location(system, file.path(), false)?.as_ref() != Some(&target) {
            require_lasting_target(file.path(), &target, "")?;
        }
        system.require_changeable(&target, PathChange::Write)?;
    }
    Ok(diff.into())
}

pub(in crate::kinds) fn needs_new_content(diff: &Diff) -> bool {
    diff.changes
        .iter()
        .any(|change| !ATTRIBUTE_PROPERTIES.contains(&change.property.as_str()))
}

/// Returns a request to write `content` with the owner, group and mode of `file`.
pub(in crate::kinds) const fn write_request<'a>(file: &'a File, content: &'a [u8]) -> FileWrite<'a> {
    FileWrite {
        content,
        attributes: file.attributes(),
        verify: None,
    }
}

/// Sets the owner, group and mode of the file, without changing its content.
pub(in crate::kinds) fn set_attributes(file: &File, system: &dyn System) -> Result<()> {
    Ok(system.set_attributes(&system.resolve(file.path())?, file.attributes())?)
}

/// Defines the common methods of `Converge` for a resource whose field `file` is a [`File`].
macro_rules! converge_methods {
    () => {
        fn work(&self, _: &crate::model::Diff) -> crate::model::Work {
            crate::model::Work::Beside
        }

        fn makes(&self, diff: &crate::model::Diff) -> Option<&crate::words::AbsPath> {
            crate::kinds::files::generated::needs_new_content(diff).then(|| self.file.path())
        }

        fn image(&self, system: &dyn crate::model::ReadSystem) -> crate::model::Result<Option<String>> {
            self.file.image(system)
        }

        fn location(
            &self,
            system: &dyn crate::model::ReadSystem,
        ) -> crate::model::Result<Option<crate::words::AbsPath>> {
            self.file.location(system)
        }
    };
}
pub(in crate::kinds) use converge_methods;
