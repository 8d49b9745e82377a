//! Turns the HTTP errors of a store into messages.

use super::StoreError;
use crate::pull::format::ObjectKind;

/// Converts an HTTP error. Only the code of the page is shown, because the rest can repeat the signed request.
/// `region` is the header `x-amz-bucket-region`.
pub(super) fn status_error(action: &str, name: &str, status: u16, page: &[u8], region: &str) -> StoreError {
    let page = String::from_utf8_lossy(page);
    let is_word = |text: &&str| {
        (1..64).contains(&text.len())
            && text
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
    };
    let element = |tag: &str| Some(page.split_once(tag)?.1.split_once('<')?.0).filter(is_word);
    let code = element("<Code>").unwrap_or_default();
    let message = format!("cannot {action} {name} in the store: HTTP status {status} {code}")
        .trim_end()
        .to_owned();
    let is_about_region = status == 301 || code.starts_with("Authorization") || code.starts_with("IllegalLocation");
    if let Some(region) = element("<Region>")
        .or(Some(region).filter(is_word))
        .filter(|_| is_about_region)
    {
        return StoreError::WrongRegion(message, region.to_owned());
    }
    match (status, code) {
        (_, "NoSuchBucket") | (501, _) => StoreError::Other(message),
        // A lifecycle rule has archived the object.
        (_, "InvalidObjectState") => ObjectKind::new("object", 0).error(message).into(),
        (_, "RequestTimeTooSkewed") => StoreError::WrongClock(message),
        (_, "ExpiredToken" | "TokenRefreshRequired" | "InvalidToken") => StoreError::Expired(message),
        (_, "RequestTimeout" | "ConditionalRequestConflict" | "OperationAborted" | "KMS.ThrottlingException")
        | (408 | 429 | 500.., _) => StoreError::Unavailable(message),
        (400 | 403, _) if page.contains("kms:") || code.starts_with("KMS.") => StoreError::Denied(format!(
            "{message}; the bucket has a KMS key, for which the login needs kms:Decrypt and kms:GenerateDataKey"
        )),
        (401 | 403 | 405, _) => StoreError::Denied(message),
        (404, _) => StoreError::Missing(name.to_owned()),
        (412, _) => StoreError::Conflict(name.to_owned()),
        (300..=399, _) => StoreError::Other(format!("{message}; redirects are not followed")),
        _ => StoreError::Other(message),
    }
}
