//! Stores facts that a host does not keep itself, such as the URL of a downloaded file.

use crate::kinds::prelude::*;
use sha2::{Digest as _, Sha256};

pub(in crate::kinds) fn record_path(resource: &dyn Resource) -> Result<AbsPath> {
    let name = hex(&Sha256::digest(resource.id()?.to_string())[..16]);
    Ok(AbsPath::new(format!("/var/lib/mesos-iac/records/{name}"))?)
}

/// Returns whether the record of a resource has `text`, or `None` if the resource has no record.
pub(in crate::kinds) fn has_record(
    resource: &dyn Resource,
    text: &str,
    system: &dyn ReadSystem,
) -> Result<Option<bool>> {
    let digest = hex(&Sha256::digest(text));
    Ok(read_text(system, record_path(resource)?)?.map(|record| record.lines().any(|line| line == digest)))
}

/// Sets the record of a resource. Only a digest is stored, because the text may hold a token.
pub(in crate::kinds) fn write_record(resource: &dyn Resource, text: &str, system: &dyn System) -> Result<()> {
    write_records(resource, &[text], system)
}

/// Sets the record of a resource to several texts.
pub(in crate::kinds) fn write_records(resource: &dyn Resource, texts: &[&str], system: &dyn System) -> Result<()> {
    let digests: Vec<String> = texts.iter().map(|text| hex(&Sha256::digest(text))).collect();
    let path = record_path(resource)?;
    create_parents(system, &path)?;
    Ok(system.write_file(&path, &FileWrite::new(digests.join("\n").as_bytes()))?)
}
