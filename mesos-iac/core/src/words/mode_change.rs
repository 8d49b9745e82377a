//! Symbolic modes, as `chmod` reads them.

use super::Mode;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A symbolic mode, such as `go-w` or `u=rwX,go=rX`. Each clause must name its users, so no umask applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ModeChange(String);

impl ModeChange {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let change = Self(text.to_owned());
        change.try_apply(0, false).map(|_| change)
    }

    /// Returns the mode that the change gives every file and directory, if it is the same for all.
    pub(super) fn absolute(&self) -> Option<Mode> {
        let results = [
            self.try_apply(0, false)?,
            self.try_apply(0o777, false)?,
            self.try_apply(0, true)?,
        ];
        (results[0] <= 0o7777 && results == [results[0]; 3]).then(|| Mode::from_bits(results[0]))
    }

    pub(crate) fn apply(&self, mode: Mode, is_directory: bool) -> Mode {
        self.try_apply(mode.bits(), is_directory)
            .and_then(|bits| Mode::new(bits).ok())
            .unwrap_or(mode)
    }

    /// Returns whether a second application never changes the result of the first.
    pub(crate) fn is_stable(&self) -> bool {
        (0..=0o777).all(|bits| {
            let once = self.try_apply(bits, false);
            once == once.and_then(|once| self.try_apply(once, false))
        })
    }

    fn try_apply(&self, mut bits: u32, is_directory: bool) -> Option<u32> {
        for clause in self.0.split(',') {
            let (users, mut actions) = clause.split_at(clause.find(['+', '-', '=']).filter(|start| *start > 0)?);
            let mask = |user| Some([0o4700, 0o2070, 0o1007, 0o7777]["ugoa".find(user)?]);
            let users = users.chars().try_fold(0, |all, user| Some(all | mask(user)?))?;
            while let Some((operator, rest)) = actions.split_at_checked(1) {
                let letters;
                (letters, actions) = rest.split_at(rest.find(['+', '-', '=']).unwrap_or(rest.len()));
                let search = if is_directory || bits & 0o111 != 0 { 0o111 } else { 0 };
                let right = |letter| Some([0o444, 0o222, 0o111, search, 0o6000, 0o1000]["rwxXst".find(letter)?]);
                let rights = users
                    & match ["o", "g", "u"].iter().zip(0..).find(|(user, _)| **user == letters) {
                        Some((_, index)) => (bits >> (3 * index) & 7) * 0o111,
                        None => letters.chars().try_fold(0, |all, letter| Some(all | right(letter)?))?,
                    };
                bits = match operator {
                    "+" => bits | rights,
                    "-" => bits & !rights,
                    // As with `chmod`, a directory keeps its set-ID bits.
                    _ => bits & !(users & if is_directory { 0o1777 } else { 0o7777 }) | rights,
                };
            }
        }
        Some(bits)
    }
}

impl fmt::Display for ModeChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn changes_agree_with_chmod() {
        let directory = tempfile::tempdir().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        for text in [
            "go-w",
            "u=rwX,go=rX",
            "a+X",
            "g=u,o=",
            "u+s,o+t",
            "ug+x-r",
            "a=r",
            "u=,g=o",
        ] {
            for (path, is_directory) in [(file.path(), false), (directory.path(), true)] {
                for bits in [0o644, 0o700, 0o2777] {
                    std::fs::set_permissions(path, std::fs::Permissions::from_mode(bits)).unwrap();
                    assert!(
                        std::process::Command::new("chmod")
                            .arg(text)
                            .arg(path)
                            .status()
                            .unwrap()
                            .success()
                    );
                    let expected = path.metadata().unwrap().permissions().mode() & 0o7777;
                    let actual = ModeChange::parse(text)
                        .unwrap()
                        .apply(Mode::new(bits).unwrap(), is_directory);
                    assert_eq!(actual.bits(), expected, "{text} on {bits:o}");
                }
            }
        }
    }

    #[test]
    fn only_a_complete_change_is_a_mode() {
        assert_eq!("u=rw,g=r,o=".parse(), Mode::new(0o640));
        for text in ["go-w", "u=rw,g=r", "a=rX", "+x", "u=rw,", "u=é"] {
            assert!(text.parse::<Mode>().is_err(), "{text}");
        }
    }
}
