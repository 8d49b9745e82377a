//! Reads the host's proxy settings.

use super::root::Root;
use crate::model::{PROXY_FILE, SystemError, parse_proxies};
use crate::words::AbsPath;

/// Reads the proxy variables from `PROXY_FILE`, as pairs of name and value.
///
/// # Errors
/// The proxy file can't be read.
pub(super) fn read_proxy_variables(root: &Root) -> Result<Vec<(String, String)>, SystemError> {
    let path = AbsPath::new(PROXY_FILE).map_err(|error| SystemError::Other(error.to_string()))?;
    let text = root.read(&path)?.unwrap_or_default();
    Ok(parse_proxies(&String::from_utf8_lossy(&text)))
}
