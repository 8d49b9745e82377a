use crate::model::SystemError;
use crate::words::AbsPath;
use rustix::io::Errno;
use std::io;

/// Returns the reason for an I/O error in lower case and without the error number.
pub(super) fn reason(error: &io::Error) -> String {
    let text = error.to_string();
    match text.rsplit_once(" (os error ") {
        Some((words, _)) => {
            let mut letters = words.chars();
            letters
                .next()
                .map_or_else(String::new, |first| first.to_lowercase().chain(letters).collect())
        }
        None => text,
    }
}

/// Creates the error for a system call that failed with `error` while performing `action` on `path`.
pub(super) fn kernel_error(action: &str, path: &AbsPath, error: Errno) -> SystemError {
    path_error(action, path, reason(&error.into()))
}

/// Creates an error with the message `cannot ACTION PATH: REASON`.
pub(super) fn path_error(action: &str, path: &AbsPath, reason: impl Into<String>) -> SystemError {
    SystemError::Path {
        action: action.to_owned(),
        path: path.clone(),
        why: reason.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_lower_case_without_numbers() {
        let path = AbsPath::new("/etc/a").unwrap();
        assert_eq!(
            kernel_error("open", &path, Errno::ACCESS).to_string(),
            "cannot open /etc/a: permission denied"
        );
    }
}
