//! Finds the cause of a failure in the messages of a package manager.

use crate::model::PackageFailure;

/// Maximum number of output lines to include in an error.
const MAX_LINES: usize = 8;

/// zypper's message for a file whose digest does not match the repository's index.
const WRONG_DIGEST: &str = "digest verification failed";

/// Causes of failure, each with the lower-case phrases that identify it in the output of any package manager. The first
/// matching cause wins.
const FAILURE_PHRASES: [(PackageFailure, &[&str]); 10] = [
    (
        PackageFailure::Locked,
        &[
            "can't create transaction lock",
            "already locked by",
            "system management is locked",
            "holding the yum lock",
            "failed to obtain rpm transaction lock",
        ],
    ),
    (
        PackageFailure::DiskFull,
        &[
            "more space",
            "no space left",
            "mb on the ",
            "insufficient space",
            "insufficient disk space",
        ],
    ),
    (
        PackageFailure::Script,
        &[
            "scriptlet failed",
            "scriptlet in rpm package",
            "script warning in",
            "script error in",
        ],
    ),
    (
        PackageFailure::Signature,
        &[
            "gpg check failed",
            "is not signed",
            "public key for",
            "signature verification failed",
            "not correct for this package",
            "does not verify",
            "gpg key retrieval failed",
            "signature verification error",
            "rpm not signed",
            "failed to match with known keys",
            "public key is unavailable",
            "gpgkey entry is missing",
            "is unsigned",
        ],
    ),
    (
        PackageFailure::Download,
        &[
            "error downloading packages",
            "failed to download packages",
            ".rpm' not found",
            ".rpm: [errno",
            "cannot download packages",
            "404 when downloading",
            WRONG_DIGEST,
        ],
    ),
    (
        PackageFailure::Excluded,
        &[
            "filtered out by",
            "only excluded packages",
            "only packages excluded",
            "remove lock",
            "is locked",
        ],
    ),
    (
        PackageFailure::Conflict,
        &[
            "problem: ",
            "problem 1: ",
            "nothing provides",
            "conflicts with",
            "error: package: ",
            "protected",
            "solv general runtime error",
        ],
    ),
    (
        PackageFailure::NotFound,
        &[
            "unable to find a match",
            "no match for argument",
            "no provider of",
            "no matching packages",
            "no package ",
            "not found in package names",
            ") not available",
        ],
    ),
    (
        PackageFailure::Repository,
        &[
            "failed to download metadata",
            "errors during downloading metadata",
            "failed to synchronize cache",
            "cannot find a valid baseurl",
            "repomd.xml",
            "' is invalid",
            "skipping repository",
            "no enabled repo",
        ],
    ),
    (PackageFailure::Database, &["rpmdb open failed", "cannot open packages"]),
];

pub(super) fn classify(messages: &[String]) -> Option<PackageFailure> {
    // tdnf and zypper print the same download and checksum errors for repository metadata as for packages. Skip the
    // lines about metadata, so that they are not mistaken for a failed package download.
    let is_about_metadata = |line: &&String| {
        line.contains(" when downloading ") && line.contains("/repodata/")
            || contains_any(line, &[WRONG_DIGEST]) && !line.contains(".rpm")
    };
    let messages: Vec<&String> = messages.iter().filter(|line| !is_about_metadata(line)).collect();
    let has_match = |phrases| messages.iter().any(|line| contains_any(line, phrases));
    FAILURE_PHRASES
        .iter()
        .find(|(_, phrases)| has_match(phrases))
        .map(|(cause, _)| *cause)
}

/// Returns the lines of `messages` that describe `cause`, together with their indented continuation lines. If `cause`
/// is `None`, returns the last lines.
pub(super) fn extract_details(messages: &[String], cause: Option<PackageFailure>) -> String {
    let mut lines: Vec<&str> = Vec::new();
    match FAILURE_PHRASES.iter().find(|(known, _)| Some(*known) == cause) {
        Some((_, phrases)) => {
            let mut is_relevant = false;
            let is_match = |index: usize| messages.get(index).is_some_and(|line| contains_any(line, phrases));
            for (index, line) in messages.iter().enumerate() {
                // An indented line continues the previous message. There are two exceptions: progress lines, which
                // contain ` : `, and the solutions that zypper proposes.
                let is_continuation = line.starts_with(' ') && !line.contains(" : ") && !line.starts_with(" Solution");
                let is_script_output =
                    cause == Some(PackageFailure::Script) && is_match(index + 1) && !line.starts_with(' ');
                is_relevant = is_match(index) || is_script_output || is_relevant && is_continuation;
                lines.extend(is_relevant.then_some(line.as_str()));
            }
        }
        None => lines.extend(
            messages
                .iter()
                .skip(messages.len().saturating_sub(MAX_LINES))
                .map(String::as_str),
        ),
    }
    lines.dedup();
    let lines = lines.iter().take(MAX_LINES).map(|line| {
        line.trim_start_matches([' ', '-'])
            .trim_start_matches("Error: ")
            .trim_end_matches(['.', ':'])
    });
    lines.collect::<Vec<_>>().join("; ")
}

/// Returns a hint on how to fix a failure with this cause.
pub(super) const fn hint(cause: PackageFailure) -> &'static str {
    match cause {
        PackageFailure::Locked => "try again when the other program has finished",
        PackageFailure::DiskFull => "free some space on the host",
        PackageFailure::Signature => "declare the key that signed the packages with `yum_repository(…).signed_by(…)`",
        PackageFailure::Script => "inspect the script with `rpm --query --scripts`",
        PackageFailure::Download => "check that the mirror is complete and reachable",
        PackageFailure::Excluded => {
            "remove the lock or the `exclude` setting, or enable the module stream of the package"
        }
        PackageFailure::Conflict => {
            "declare conflicting packages with `.absent()`, or add a repository with the missing dependencies"
        }
        PackageFailure::Repository => "correct the repository, or disable it",
        PackageFailure::NotFound => "check the name and version, or add a repository with `yum_repository(…)`",
        PackageFailure::Database => "repair the database with `rpm --rebuilddb`",
    }
}

fn contains_any(line: &str, phrases: &[&str]) -> bool {
    let line = line.to_lowercase();
    phrases.iter().any(|phrase| line.contains(phrase))
}

/// Returns whether tdnf skipped a repository that it cannot read. It still reports success.
pub(super) fn has_skipped_repository(messages: &[String]) -> bool {
    messages
        .iter()
        .any(|line| contains_any(line, &["failed to synchronize cache"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tests only the messages of yum and tdnf, because the tests on real hosts cover dnf and zypper.
    #[test]
    fn classifies_messages_of_yum_and_tdnf() {
        for (message, cause) in [
            ("Error(1301) : Solv general runtime error", PackageFailure::Conflict),
            (
                "Error: 404 when downloading http://mirror/web.rpm",
                PackageFailure::Download,
            ),
            ("No package web available.", PackageFailure::NotFound),
            ("Error(1011) : No matching packages", PackageFailure::NotFound),
            ("Error: Package: web-1-1.el7.x86_64 (base)", PackageFailure::Conflict),
            (
                "Cannot find a valid baseurl for repo: base/7/x86_64",
                PackageFailure::Repository,
            ),
            (
                "Error: Failed to synchronize cache for repo 'Updates'",
                PackageFailure::Repository,
            ),
            (
                "Another app is currently holding the yum lock; exiting",
                PackageFailure::Locked,
            ),
            (
                "Public key for web-1-1.el7.x86_64.rpm is not installed",
                PackageFailure::Signature,
            ),
            (
                "installing package web-1-1.x86_64 needs 9MB on the / filesystem",
                PackageFailure::DiskFull,
            ),
        ] {
            assert_eq!(classify(&[message.to_owned()]), Some(cause), "{message}");
        }
    }

    #[test]
    fn details_omit_unrelated_lines() {
        let text = "Loaded plugins: x\nError: Package: web-1-1 (base)\n    Requires: data\nUploading report";
        let messages: Vec<String> = text.lines().map(str::to_owned).collect();
        assert_eq!(
            extract_details(&messages, classify(&messages)),
            "Package: web-1-1 (base); Requires: data"
        );
    }

    #[test]
    fn finds_repository_that_tdnf_skipped() {
        assert!(has_skipped_repository(&[
            "Error: Failed to synchronize cache for repo 'Updates'".to_owned()
        ]));
        assert!(!has_skipped_repository(&[
            "Refreshing metadata for: 'Updates'".to_owned()
        ]));
    }
}
