use super::NameError;
use super::escape::is_unsafe_to_display;

/// Checks the name of an existing user or group. The check accepts names from directory services, such as `CORP\anna`,
/// `anna@corp.example` and `domain users`.
///
/// # Errors
/// The name consists only of digits, contains a character that would break a line of `/etc/passwd` or `/etc/group`, or
/// could be mistaken for a command-line option.
pub(crate) fn check_account_name(name: &str) -> Result<(), NameError> {
    let is_valid = name.len() <= 256
        && name.trim() == name
        && !name.starts_with(['-', '+'])
        && !name.contains([':', ','])
        && !name.contains(is_unsafe_to_display)
        && !name.bytes().all(|byte| byte.is_ascii_digit());
    if is_valid {
        return Ok(());
    }
    let reason = "expected a name without `:`, `,` and control characters, not starting with `-` or `+`, and not only \
                  digits";
    Err(NameError::new("user or group name", name, reason))
}

/// Checks the name of a new user or group against the rules of Debian's `useradd`.
///
/// # Errors
/// The name fails [`check_account_name`], has more than 32 bytes, contains white space or `/`, starts with `~`, or is
/// `.` or `..`.
pub(crate) fn check_new_account_name(name: &str) -> Result<(), NameError> {
    check_account_name(name)?;
    let is_valid = name.len() <= 32
        && !name.starts_with('~')
        && !name.contains(|c: char| c.is_whitespace() || c == '/')
        && !matches!(name, "." | "..");
    if is_valid {
        return Ok(());
    }
    let reason = "expected at most 32 bytes without white space and `/`, not starting with `~`";
    Err(NameError::new("user or group name", name, reason))
}

/// Checks the name of a Debian package: `name` or `name:architecture`.
///
/// # Errors
/// The name or the architecture is invalid. A name has at least two characters, starts with a letter or digit, and
/// contains only lower-case letters, digits, `+`, `-` and `.`. An architecture contains only lower-case letters, digits
/// and `-`.
pub(crate) fn check_package_name(name: &str) -> Result<(), NameError> {
    let is_word = |word: &str, more: &[u8]| {
        word.len() >= 2
            && word.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
            && word
                .bytes()
                .all(|byte| is_lowercase_or_digit(byte) || more.contains(&byte))
    };
    let (word, architecture) = name.split_once(':').unwrap_or((name, "all"));
    if is_word(word, b"+-.") && is_word(architecture, b"-") && !architecture.ends_with('-') {
        return Ok(());
    }
    let reason = "expected at least two lower-case letters, digits, `+`, `-` and `.`, starting with a letter or digit, and \
                  optionally `:architecture`";
    Err(NameError::new("package name", name, reason))
}

/// Checks the version of a Debian package. A trailing `-` is invalid: dpkg rejects it as an empty revision, and apt-get
/// reads it as a request to remove the package.
///
/// # Errors
/// The version is invalid. A valid version contains only letters, digits, `.`, `+`, `~`, `:` and `-`. It starts with a
/// letter or digit and does not end in `-`.
pub(crate) fn check_package_version(version: &str) -> Result<(), NameError> {
    let is_valid = version.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !version.ends_with('-')
        && version
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b".+~:-".contains(&byte));
    if is_valid {
        return Ok(());
    }
    let reason =
        "expected letters, digits, `.`, `+`, `~`, `:` and `-`, starting with a letter or digit and not ending in `-`";
    Err(NameError::new("package version", version, reason))
}

/// Checks a name that identifies an rpm package. This may be a package name (`ImageMagick`, `glibc.i686`), or something
/// that a package provides: a capability (`perl(JSON)`) or a file (`/usr/bin/dig`).
///
/// # Errors
/// The name is invalid, or a package manager could mistake it for an option, a pattern, a group, a package file or a
/// version comparison.
pub(crate) fn check_rpm_name(name: &str) -> Result<(), NameError> {
    let reason = if name.starts_with('@') {
        "groups and modules are not supported; declare each package"
    } else if name.contains(['*', '?', '[']) {
        "patterns are not supported; declare each package"
    } else if name.rsplit_once('.').is_some_and(|(_, suffix)| suffix == "rpm") {
        "package files are not supported; put the file into a repository"
    } else if is_rpm_capability(name) || is_rpm_path(name) {
        return Ok(());
    } else {
        "expected letters, digits, `+`, `-`, `.` and `_`, starting with a letter, digit or `_`; or a capability such as \
         `perl(JSON)`; or an absolute path"
    };
    Err(NameError::new("package name", name, reason))
}

/// Returns whether the text is a name followed by zero or more parenthesized arguments, such as `libc.so.6()(64bit)`.
fn is_rpm_capability(text: &str) -> bool {
    let mut parts = text.split('(');
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && parts
            .next()
            .is_some_and(|name| has_only_alphanumeric_or_listed_bytes(name, b"+-._"))
        && parts.all(|part| {
            part.strip_suffix(')')
                .is_some_and(|argument| has_only_alphanumeric_or_listed_bytes(argument, b"+-._:/"))
        })
}

fn is_rpm_path(text: &str) -> bool {
    let is_name =
        |name: &str| !matches!(name, "" | "." | "..") && has_only_alphanumeric_or_listed_bytes(name, b"+-._@");
    text.strip_prefix('/').is_some_and(|path| path.split('/').all(is_name))
}

/// Checks the version of an rpm package: `[EPOCH:]VERSION[-RELEASE]`.
///
/// # Errors
/// The epoch is not a number, or the version or release is invalid. Version and release must start with a letter or
/// digit, and contain only letters, digits, `.`, `_`, `+`, `~` and `^`. The text must not end in `.rpm`, because
/// package managers would mistake it for a file name.
pub(crate) fn check_rpm_version(version: &str) -> Result<(), NameError> {
    let (epoch, rest) = version.split_once(':').unwrap_or(("0", version));
    let is_part = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric()) && has_only_alphanumeric_or_listed_bytes(part, b"._+~^")
    };
    let is_valid = !epoch.starts_with('+')
        && epoch.parse::<u32>().is_ok()
        && rest.splitn(2, '-').all(is_part)
        && rest.rsplit_once('.').is_none_or(|(_, suffix)| suffix != "rpm");
    if is_valid {
        return Ok(());
    }
    let reason =
        "expected `[EPOCH:]VERSION[-RELEASE]` of letters, digits, `.`, `_`, `+`, `~` and `^`, such as `2.4.57-5.el9`";
    Err(NameError::new("package version", version, reason))
}

fn has_only_alphanumeric_or_listed_bytes(text: &str, others: &[u8]) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || others.contains(&byte))
}

/// Checks the name of a systemd unit. The type suffix, such as `.service`, is optional.
///
/// # Errors
/// The name is invalid. A valid name has at most 255 characters and starts with a letter, digit or `_`. It contains
/// only ASCII letters, digits, `:`, `-`, `_`, `.`, `\` and `@`.
pub(crate) fn check_unit_name(name: &str) -> Result<(), NameError> {
    let is_valid = name.len() <= 255
        && name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b":-_.\\@".contains(&byte));
    if is_valid {
        return Ok(());
    }
    let reason =
        "expected at most 255 letters, digits, `:`, `-`, `_`, `.`, `\\` and `@`, starting with a letter, digit or `_`";
    Err(NameError::new("unit name", name, reason))
}

const fn is_lowercase_or_digit(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn account_names_exclude_options_and_separators() {
        for name in [
            "mesos",
            "_apt",
            "www-data",
            "first.last",
            "Admin",
            "host1$",
            "1a",
            "jürgen",
        ] {
            assert!(check_account_name(name).is_ok(), "{name}");
            assert!(check_new_account_name(name).is_ok(), "{name}");
        }
        // Directory services such as Active Directory allow the names below. These names are valid for an existing
        // account, but not for a new one.
        for name in ["CORP\\domain users", "domain users@corp.example", &"a".repeat(33)] {
            assert!(check_account_name(name).is_ok(), "{name}");
            assert!(check_new_account_name(name).is_err(), "{name}");
        }
        for name in ["", "-o", "+nis", "a:b", "a,b", " a", "a\n", "1000", "a\u{202e}b"] {
            assert!(check_account_name(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn unit_names_follow_systemd_rules() {
        for name in ["ssh", "getty@tty1.service", "_a", "dev-disk\\x2d1.swap", "a:b-c.timer"] {
            assert!(check_unit_name(name).is_ok(), "{name}");
        }
        for name in ["", "-x", ".a", "@a", "a b", "a/b", "ä", &"a".repeat(256)] {
            assert!(check_unit_name(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn package_names_follow_debian_policy() {
        for name in [
            "g++",
            "cron-",
            "libc6:i386",
            "zookeeperd",
            "0ad",
            "lib32gcc-s1",
            "python3.11",
        ] {
            assert!(check_package_name(name).is_ok(), "{name}");
        }
        for name in [
            "", "a", "-y", "+x", "CRON", "Foo", "x_y", "a b", "a=1", "a/b", "a*", "^a", "a:", "aa:-b", "aa:b-",
            "./x.deb", "aa:bb:cc",
        ] {
            assert!(check_package_name(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn rpm_name_may_be_a_capability_or_a_path() {
        for name in [
            "ImageMagick",
            "R",
            "device_mapper",
            "gcc-c++",
            "glibc.i686",
            "389-ds-base",
            "rpm",
            "perl(JSON::PP)",
            "libc.so.6()(64bit)",
            "golang(golang.org/x/net)",
            "/usr/bin/x",
        ] {
            assert!(check_rpm_name(name).is_ok(), "{name}");
        }
        for name in [
            "",
            "-y",
            "+a",
            "!a",
            "@core",
            "a*",
            "a?",
            "a[bc]",
            "a.rpm",
            "/tmp/a.rpm",
            "./a",
            "a/b",
            "/",
            "/a/../b",
            "a b",
            "a>1",
            "a=1",
            "pattern:a",
            "(a)",
            "a(b",
            "a(b)c",
            "a\n",
            "ä",
        ] {
            assert!(check_rpm_name(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn rpm_version_may_have_an_epoch_and_a_release() {
        for version in [
            "2.4.57",
            "2.4.57-5.el9_3",
            "3:24.0.7-1.el9",
            "1.0~rc1^git2",
            "svn1-2.module+el8",
        ] {
            assert!(check_rpm_version(version).is_ok(), "{version}");
        }
        for version in [
            "", "-1", "1-", "1-2-3", ":1", "a:1", "+1:1", "1:2:3", "1.*", "1 2", ">1", "1-1.rpm",
        ] {
            assert!(check_rpm_version(version).is_err(), "{version:?}");
        }
    }

    #[test]
    fn rejects_invalid_debian_package_versions() {
        for version in ["1:1.11.0~rc1-2+b1", "3.0pl1-162", "12.2.0-14+deb12u1+"] {
            assert!(check_package_version(version).is_ok(), "{version}");
        }
        for version in ["", "-1", "1 2", "1;2", "~1", "1_2", "5.2.15-2+b8-"] {
            assert!(check_package_version(version).is_err(), "{version:?}");
        }
    }
}
