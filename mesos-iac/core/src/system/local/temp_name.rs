use rustix::io::Errno;

/// Suffix of temporary files. The suffix ends in `~`, because logrotate, apt, sudo, sysctl and cron ignore such files
/// as editor backups.
const SUFFIX: &str = ".mesos-iac~";

/// Suffix of a temporary file that a command verifies. Some programs expand a path with `~` as a pattern, and
/// `unbound-checkconf` 1.17 then crashes. logrotate ignores this suffix too, and the others ignore a name with these dots.
const PLAIN_SUFFIX: &str = ".mesos-iac.swp";

/// Maximum length of file names on Linux.
const MAX_LENGTH: usize = 255;

/// Returns an unpredictable name for a temporary file next to the file `name`.
pub(super) fn temp_name(name: &str) -> Result<String, Errno> {
    name_with_suffix(name, SUFFIX)
}

/// Like [`temp_name`], for a file that a command verifies.
pub(super) fn plain_temp_name(name: &str) -> Result<String, Errno> {
    name_with_suffix(name, PLAIN_SUFFIX)
}

fn name_with_suffix(name: &str, suffix: &str) -> Result<String, Errno> {
    let random = crate::random::bytes()?;
    let rest = format!(".{:016x}{suffix}", u64::from_ne_bytes(random));
    let mut length = name.len().min(MAX_LENGTH - 1 - rest.len());
    while !name.is_char_boundary(length) {
        length -= 1;
    }
    Ok(format!(".{}{rest}", name.get(..length).unwrap_or_default()))
}

/// Returns whether `name` has the form that [`temp_name`] or [`plain_temp_name`] generates.
pub(super) fn is_temp_name(name: &str) -> bool {
    name.starts_with('.') && (name.ends_with(SUFFIX) || name.ends_with(PLAIN_SUFFIX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn temp_names_are_unique_dotfiles() {
        let (first, second) = (temp_name("zoo.cfg").unwrap(), temp_name("zoo.cfg").unwrap());
        assert!(first.starts_with(".zoo.cfg.") && first.ends_with('~'), "{first}");
        assert!(is_temp_name(&first) && !is_temp_name("zoo.cfg~"));
        assert!(is_temp_name(&plain_temp_name("zoo.cfg").unwrap()));
        assert_ne!(first, second);
    }

    #[test]
    fn shortens_long_names_at_character_boundary() {
        for name in ["a".repeat(255), "ä".repeat(127)] {
            let temp = temp_name(&name).unwrap();
            assert!((254..=255).contains(&temp.len()), "{}", temp.len());
        }
    }
}
