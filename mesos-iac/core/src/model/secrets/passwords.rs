//! Finds the passwords in a secret that is a URL or a whole configuration file. A tool that reads such a secret may
//! print a password without the text around it.

use super::password_clues::is_secret_name;

/// Endings of names that [`is_secret_name`] accepts only after certain words. Inside a secret, they always count.
const AMBIGUOUS_ENDINGS: [&str; 5] = ["key", "pass", "pin", "pw", "pwd"];

/// Values of options such as `use_token`, which are no passwords.
const KEYWORDS: [&str; 4] = ["true", "false", "none", "null"];

/// Returns the passwords in the URLs and settings of a line.
pub(super) fn find_passwords(line: &str) -> Vec<&str> {
    let mut found: Vec<&str> = line.split("://").skip(1).filter_map(password_of_url).collect();
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    let mut rest = line;
    while let Some(start) = rest.find(is_in_name) {
        let word = &rest[start..];
        let (name, after) = word.split_at(word.find(|c| !is_in_name(c)).unwrap_or(word.len()));
        if let Some(value) = skip_separator(after)
            && is_password_name(name)
        {
            found.extend(read_value(value).into_iter().flatten());
        }
        rest = after;
    }
    found
}

fn is_password_name(name: &str) -> bool {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '_');
    let stem = stem.to_ascii_lowercase();
    AMBIGUOUS_ENDINGS.iter().any(|ending| stem.ends_with(ending)) || is_secret_name(name)
}

/// Returns the password in `USER:PASSWORD@HOST`.
fn password_of_url(rest: &str) -> Option<&str> {
    let (login, _) = rest.split_whitespace().next()?.rsplit_once('@')?;
    Some(login.split_once(':')?.1)
}

/// Skips to the value in text such as `=VALUE`, `": "VALUE"`, `', 'VALUE'` or `>VALUE<`.
fn skip_separator(after: &str) -> Option<&str> {
    let after = after.strip_prefix(['"', '\'']).unwrap_or(after);
    let value = after.trim_start_matches([' ', '\t', '=', ':', '>', ',', ']']);
    (value.len() < after.len()).then_some(value)
}

/// Returns the value at the start of a text. Without quotes, punctuation may end the value or belong to it, so the
/// result has both readings.
fn read_value(value: &str) -> Option<[&str; 2]> {
    let readings = if let Some(quote) = value.chars().next().filter(|c| ['"', '\''].contains(c)) {
        let quoted = &value[1..];
        let mut ends = quoted.match_indices(quote).map(|(end, _)| &quoted[..end]);
        [ends.find(|text| !text.ends_with('\\'))?; 2]
    } else {
        let word = value.split(char::is_whitespace).next()?;
        [word.split([';', '&', '<', ',', '}', ')']).next()?, word]
    };
    (!KEYWORDS.iter().any(|word| word.eq_ignore_ascii_case(readings[0]))).then_some(readings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_passwords_in_common_formats() {
        for line in [
            "S3_SECRET_KEY2=hunter2",
            "  dbPassword: hunter2 # rotated",
            r#"{"user":"app","password":"hunter2"}"#,
            "postgres://app:hunter2@db/app",
            "jdbc:mysql://db/app?user=app&password=hunter2&ssl=1",
            "Server=db;Pwd=hunter2;User=app",
            "machine db login app password hunter2",
            "<password>hunter2</password>",
            "define('DB_PASSWORD', 'hunter2');",
        ] {
            assert!(find_passwords(line).contains(&"hunter2"), "{line}");
        }
        assert!(find_passwords("db2_pass=a&b;c").contains(&"a&b;c"));
    }

    #[test]
    fn other_settings_have_no_password() {
        for line in [
            "token_ttl=3600",
            r#"{"use_token":true}"#,
            "url: https://example.org:8443/",
            "größe=é",
        ] {
            assert_eq!(find_passwords(line), [""; 0], "{line}");
        }
    }
}
