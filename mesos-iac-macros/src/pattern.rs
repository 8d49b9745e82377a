//! Validation of host patterns, such as `web-[1-3]`, at compile time. `HostPattern` in `mesos-iac` applies the same
//! rules again at run time.

/// Maximum number of hosts per pattern.
const MAX_HOSTS: u64 = 65_536;

/// Checks that the pattern is valid for declaring hosts. The wildcards `*` and `?` are rejected, because they can match
/// existing hosts but cannot name new ones.
pub(crate) fn check(pattern: &str) -> Result<(), String> {
    if pattern.is_empty() {
        return Err("expected a host name or pattern".into());
    }
    if pattern.starts_with(['-', '.']) {
        return Err("a host name cannot start with `-` or `.`".into());
    }
    let mut hosts = 1_u64;
    let mut rest = pattern;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        match c {
            '[' => {
                let (numbers, after) = rest.split_once(']').ok_or("missing `]`")?;
                hosts = hosts.saturating_mul(count_numbers(numbers)?);
                rest = after;
            }
            ']' => return Err("unexpected `]`".into()),
            '*' | '?' => return Err(format!("`{c}` can select hosts, but not declare them")),
            c if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.') => {}
            c => return Err(format!("invalid character {c:?}")),
        }
    }
    if hosts > MAX_HOSTS {
        return Err(format!("expected at most {MAX_HOSTS} hosts"));
    }
    Ok(())
}

/// Counts the numbers in one pair of brackets of a host pattern. For example, `1,3-5` gives 4.
fn count_numbers(bracket: &str) -> Result<u64, String> {
    let parse = |text: &str| -> Result<u64, String> {
        let is_number = !text.is_empty() && text.len() <= 18 && text.bytes().all(|b| b.is_ascii_digit());
        let number = is_number.then(|| text.parse().ok()).flatten();
        number.ok_or_else(|| format!("expected numbers and ranges such as `[1,3-5]`, found `[{bracket}]`"))
    };
    let is_padded = |text: &str| text.len() > 1 && text.starts_with('0');
    let mut count = 0_u64;
    for item in bracket.split(',') {
        let (first, last) = item.split_once('-').unwrap_or((item, item));
        let (start, end) = (parse(first)?, parse(last)?);
        if (is_padded(first) || is_padded(last)) && first.len() != last.len() {
            return Err(format!(
                "the numbers in range `{item}` have leading zeros, but different lengths"
            ));
        }
        if start > end {
            return Err(format!("range `{item}` is reversed"));
        }
        count = count.saturating_add(end - start + 1);
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn accepts_names_and_numbered_patterns() {
        for valid in [
            "db",
            "backend-0-[0-4]",
            "web[08-11]",
            "zk[1,3,7-9].example.org",
            "rack[1-2]-[01-40]",
            "a[0-65535]",
        ] {
            assert_eq!(check(valid), Ok(()), "{valid}");
        }
    }

    #[test]
    fn rejects_invalid_patterns() {
        for (pattern, reason) in [
            ("", "expected a host name"),
            ("a[1-", "missing `]`"),
            ("a]", "unexpected `]`"),
            ("a[]", "expected numbers"),
            ("a[x-z]", "expected numbers"),
            ("a[5-1]", "reversed"),
            ("a[01-3]", "different lengths"),
            ("a[1-2-3]", "expected numbers"),
            ("a b", "invalid character"),
            ("é", "invalid character"),
            ("a-*", "can select"),
            ("zk?", "can select"),
            ("-a", "cannot start"),
            ("a[0-65536]", "at most"),
            ("a[0-999999999999999999][0-999999999999999999]", "at most"),
        ] {
            let error = check(pattern).unwrap_err();
            assert!(error.contains(reason), "{pattern}: {error}");
        }
    }
}
