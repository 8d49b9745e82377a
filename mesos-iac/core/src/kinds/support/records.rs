//! Stores facts that a host does not keep itself, such as the URL of a downloaded file.

use crate::kinds::prelude::*;
use sha2::{Digest as _, Sha256};

fn record_path(resource: &dyn Resource) -> Result<AbsPath> {
    let name = hex(&Sha256::digest(resource.id()?.to_string())[..16]);
    Ok(AbsPath::new(format!("/var/lib/mesos-iac/records/{name}"))?)
}

/// Returns whether the record of a resource is `text`, or `None` if the resource has no record.
pub(in crate::kinds) fn has_record(
    resource: &dyn Resource,
    text: &str,
    system: &dyn ReadSystem,
) -> Result<Option<bool>> {
    Ok(system
        .read(&record_path(resource)?)?
        .map(|record| record == hex(&Sha256::digest(text)).as_bytes()))
}

/// Sets the record of a resource. Only a digest is stored, because the text may hold a token.
pub(in crate::kinds) fn write_record(resource: &dyn Resource, text: &str, system: &dyn System) -> Result<()> {
    let path = record_path(resource)?;
    create_parents(system, &path)?;
    Ok(system.write_file(&path, &FileWrite::new(hex(&Sha256::digest(text)).as_bytes()))?)
}
