//! Decides which content is secret. The host decides, so that no secret leaves it without a request.

use super::item::{Body, Contents, State};
use crate::model::password_clues::{find_passwords, is_secret_name, is_standard_path};
use crate::sort::OrderBy as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::ops::Range;

pub(crate) const WITHHELD_REASON: &str = "it is secret, and stays on the host";

/// Length from which a word of mixed letters and digits counts as a token.
const TOKEN_LENGTH: usize = 20;

/// The same, for a word that changes often between letters and digits.
const SHORT_TOKEN_LENGTH: usize = 12;

/// Returns whether the name of a file suggests that its only line is a secret.
pub(super) fn is_named_secret(path: &str, content: &[u8]) -> bool {
    let name = super::names::file_name(path);
    let is_one_line = !content.trim_ascii().contains(&b'\n');
    is_secret_name(name) && is_one_line
}

/// Returns whether a text has a block of PEM that is not known to be public.
fn has_private_block(text: &str) -> bool {
    let is_public = |line: &str| {
        ["CERTIFICATE", "CRL", "PARAMETERS", "PUBLIC", "SIGN"]
            .iter()
            .any(|word| line.contains(word))
    };
    text.lines()
        .any(|line| line.trim_start().starts_with("-----BEGIN") && !is_public(line))
}

/// Returns whether content may be text in any encoding.
pub(super) fn is_text(content: &[u8]) -> bool {
    !content.contains(&0) || content.starts_with(b"\xff\xfe") || content.starts_with(b"\xfe\xff")
}

/// Returns binary content if it is known to be public: the keyring of a repository, or a time zone.
pub(super) fn judge_binary(path: &str, content: &[u8]) -> Option<Body> {
    let starts_with_public_key = matches!(content, [0x98..=0x9a | 0xc6, ..]) || content.get(8..12) == Some(b"KBXf");
    let is_keyring =
        starts_with_public_key && super::names::is_within("/etc/apt /etc/pki/rpm-gpg /usr/share/keyrings", path);
    (is_keyring || content.starts_with(b"TZif")).then(|| Body::Public(BASE64.encode(content)))
}

/// Judges the content of a file. `is_closed` is true if a person has hidden the file from other users.
pub(super) fn judge(content: &[u8], is_closed: bool, contents: &Contents) -> Body {
    let (encoded, text) = (BASE64.encode(content), std::str::from_utf8(content));
    let body = match text {
        _ if content.is_empty() => return Body::Public(encoded),
        _ if is_closed || memchr::memmem::find(content, b"PRIVATE KEY").is_some() => Body::Secret(encoded),
        Ok(text) if has_private_block(text) => Body::Secret(encoded),
        Ok(text) if !find_secrets(text).is_empty() => Body::WithSecrets(encoded),
        Ok(_) => return Body::Public(encoded),
        // The clues cannot judge other encodings.
        Err(_) => Body::Secret(encoded),
    };
    if *contents == Contents::WithSecrets {
        body
    } else {
        Body::Withheld
    }
}

/// Returns `state`, unless the line that it describes has a secret.
pub(super) fn withhold_line(line: &str, state: State) -> State {
    let words: Vec<&str> = line
        .split([' ', ','])
        .filter(|word| !word.starts_with("AAAA"))
        .collect();
    match find_secrets(&words.join(" ")).is_empty() {
        true => state,
        false => State::LeftOver("its options contain a secret".to_owned()),
    }
}

/// Returns the sorted places of the passwords and tokens in a text. They may overlap.
pub(crate) fn find_secrets(text: &str) -> Vec<Range<usize>> {
    let mut found = find_passwords(text);
    found.retain(|range| {
        let line = text[..range.start].rsplit('\n').next().unwrap_or_default().trim_start();
        let value = &text[range.clone()];
        // Comments have prose and examples, but sometimes an earlier password too.
        let rest = text[range.end..].split('\n').next().unwrap_or_default();
        let is_last_word = !rest.starts_with(' ') || !rest.trim_start().starts_with(char::is_alphabetic);
        let is_assigned = line.trim_end().ends_with('=') && is_last_word || line.ends_with([':', '"', '\'']);
        let looks_chosen = (value.len() >= 6 || is_assigned)
            && !value.contains(' ')
            && (value.contains(|c: char| c.is_ascii_digit()) || is_assigned);
        let is_rule_of_sudo = line.trim_end().trim_end_matches(':').ends_with("PASSWD");
        let is_path = is_standard_path(value.trim_end_matches([';', ',']).trim_start_matches("hash:"));
        let is_setting =
            is_path || value.len() < 4 && value.bytes().all(|byte| byte.is_ascii_digit()) || is_keyword(value);
        !is_rule_of_sudo && !is_setting && (looks_chosen || !line.starts_with(['#', ';']) && !line.starts_with("//"))
    });
    for range in &mut found {
        if let Some(quote) = open_quote(&text[..range.start]) {
            let inner = text[range.clone()]
                .trim_end_matches([';', ',', ')'])
                .strip_suffix(quote);
            range.end = inner
                .filter(|inner| !inner.is_empty() && !inner.contains(quote))
                .map_or(range.end, |inner| range.start + inner.len());
        }
    }

    let (mut start, mut is_in_armor) = (0, false);
    for line in text.split_inclusive('\n') {
        is_in_armor = line.starts_with("-----BEGIN") || is_in_armor && !line.starts_with("-----END");
        let is_public =
            is_in_armor || line.contains(" AAAA") || line.contains("http") && line.trim_start().starts_with(['#', ';']);
        if !is_public {
            found.extend(find_tokens(line).map(|range| start + range.start..start + range.end));
        }
        start += line.len();
    }
    found.order_by_key(|range| range.start);
    found
}

/// Returns the quote that is open at the end of a text.
fn open_quote(text: &str) -> Option<char> {
    let quotes = text.rsplit('\n').next()?.chars().filter(|c| matches!(c, '"' | '\''));
    quotes.fold(None, |open, quote| open.or(Some(quote)).filter(|_| open != Some(quote)))
}

/// Returns whether a secret is one word or one quoted string, so that a new value leaves the syntax of its file intact.
#[cfg(feature = "controller")]
pub(crate) fn is_one_value(text: &str, range: &Range<usize>) -> bool {
    let value = &text[range.clone()];
    let is_quoted = |quote| {
        value
            .strip_prefix(quote)
            .and_then(|rest| rest.strip_suffix(quote))
            .is_some_and(|inner| !inner.contains(quote))
    };
    let fills_quotes = |quote| text[range.end..].starts_with(quote) && !value.contains(quote);

    !value.contains([' ', '\t', '\n', '"', '\''])
        || ['"', '\''].into_iter().any(is_quoted)
        || open_quote(&text[..range.start]).is_some_and(fills_quotes)
}

/// Returns the places of the values that may be secret, if a closed file has only a few lines of the form `KEY=value`.
#[cfg(feature = "controller")]
pub(crate) fn find_values(text: &str, host: &str) -> Option<Vec<Range<usize>>> {
    let (mut found, mut start) = (Vec::new(), 0);
    for line in text.split_inclusive('\n') {
        let end = start + line.trim_end().len();
        start += line.len();
        let line = line.trim();
        let section = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let is_name =
            |name: &str| name.len() <= 40 && name.chars().all(|c| c.is_ascii_alphabetic() || "_.-".contains(c));
        if line.is_empty() || section.is_some_and(is_name) || is_prose(line) {
            continue;
        }
        let (key, value) = line.trim_start_matches("export ").split_once('=')?;
        let (key, value) = (key.trim_end(), value.trim_start());
        // The padding of Base64 is no assignment.
        if !is_name(key) || value.is_empty() || value.starts_with('=') {
            return None;
        }
        let plain = value.trim_matches(['"', '\'']);
        let is_setting = plain.len() < 6 && plain.bytes().all(|byte| byte.is_ascii_digit())
            || is_keyword(plain)
            || super::names::is_listed(
                "debug error false info localhost no prod production root staging true warn warning yes",
                plain,
            )
            || is_standard_path(plain)
            || plain.parse::<std::net::IpAddr>().is_ok()
            || plain == host;
        if !is_setting || is_secret_name(key) || key.to_lowercase().ends_with("pin") {
            found.push(end - value.len()..end);
        }
    }
    (1..=20).contains(&found.len()).then_some(found)
}

/// Returns whether a line is a comment of ordinary words, none of which announces a secret.
#[cfg(feature = "controller")]
fn is_prose(line: &str) -> bool {
    let words = || line.trim_start_matches(['#', ';']).split_whitespace();
    let is_ordinary = |word: &str| {
        let word = word.trim_end_matches(['.', ',', ';']);
        let mut rest = word.chars().skip(1);
        word.starts_with(char::is_alphabetic)
            && word.len() <= 14
            && rest.all(char::is_lowercase)
            && !is_secret_name(word)
    };
    line.starts_with(['#', ';']) && words().count() >= 3 && words().all(is_ordinary)
}

fn is_keyword(value: &str) -> bool {
    let keywords = "always auto basic bearer default digest disabled enabled internal ldap login md5 never none null off on pam \
        peer plain prohibit-password scram-sha-256 superuser trust without-password";
    let value = value
        .split(" #")
        .next()
        .unwrap_or_default()
        .trim()
        .trim_end_matches(';');
    super::names::is_listed(keywords, &value.to_lowercase())
}

/// Finds long words that change often between digits, small letters and capitals.
fn find_tokens(line: &str) -> impl Iterator<Item = Range<usize>> {
    let is_in_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"+_-".contains(byte);
    let mut start = 0;
    line.as_bytes()
        .chunk_by(move |one, two| is_in_word(one) == is_in_word(two))
        .filter_map(move |word| {
            start += word.len();
            let class = |byte: &u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
            let is_random = |part: &[u8]| {
                let pairs = || part.windows(2).map(|pair| (class(&pair[0]), class(&pair[1])));
                let changes = pairs().filter(|(one, two)| one != two).count();
                let digit_changes = pairs().filter(|(one, two)| one.0 != two.0).count();
                part.len() >= TOKEN_LENGTH && digit_changes > 0 && changes * 4 >= part.len()
                    || part.len() >= SHORT_TOKEN_LENGTH && digit_changes >= 5
            };
            let before = line[..start - word.len()].trim_end_matches('"');
            let is_device = before.ends_with("UUID=") || before.ends_with("uuid/");
            (is_in_word(&word[0]) && !is_device && word.split(|byte| b"_-".contains(byte)).any(is_random))
                .then(|| start - word.len()..start)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_found_by_name_and_by_form() {
        for (text, secret) in [
            ("db_password=hunter-two\n", "hunter-two"),
            ("proxy_set_header X-Gate \"open5c1d9e0b\";\n", "open5c1d9e0b"),
            ("define( 'DB_PASSWORD', 'hunter' );\n", "hunter"),
            ("smtp.login(\"shop\", \"hunter\")\n", "hunter"),
            ("$db = new PDO($source, 'shop', 'hunter');\n", "hunter"),
            ("$cfg['db']['password'] = 'hunter';\n", "hunter"),
            ("Environment=\"DB_PASSWORD=a b c\"\n", "a b c"),
            ("<add key=\"DbPassword\" value=\"hunter\"/>\n", "hunter"),
            ("# see https://bob:pw@a.test/\n", "pw"),
            ("db:\n  password:\n    hunter\n", "hunter"),
            ("token: >-\n  open sesame\n", "open sesame"),
            ("env[SMTP_PASS] = hunter\n", "hunter"),
            ("fastcgi_param DB_PASSWORD hunter;\n", "hunter"),
            ("SetEnv DB_PASSWORD hunter\n", "hunter"),
            ("anna@a.test:{PLAIN}hunter::::\n", "hunter"),
            (
                "server { proxy_set_header Authorization \"Basic YWRtaW46\"; }\n",
                "YWRtaW46",
            ),
            ("lftp -u anna,hunter a.test\n", "hunter"),
            ("openssl enc -aes-256-cbc -k hunter\n", "hunter"),
            ("user anna on +@all >hunter\n", "hunter"),
            ("#password = word\n", "word"),
            ("a.test : PSK \"hunter\"\n", "hunter"),
            ("anna:{SHA}abcdef=\n", "{SHA}abcdef="),
            ("# old password: hunter2\n", "hunter2"),
            ("0 3 * * * mysqldump -uroot -phunter shop\n", "hunter"),
            (
                "curl -H 'X-Hook: ghp_9fQ2xLm4Tz8Rb1Vc7Kd3Wn5Y' a.test\n",
                "ghp_9fQ2xLm4Tz8Rb1Vc7Kd3Wn5Y",
            ),
            (
                "anna:$apr1$abcdefgh$0123456789abcdefghijk\n",
                "$apr1$abcdefgh$0123456789abcdefghijk",
            ),
        ] {
            let found: Vec<&str> = find_secrets(text).into_iter().map(|range| &text[range]).collect();
            assert!(found.contains(&secret), "{text}: {found:?}");
        }
    }

    #[test]
    fn closing_quote_is_no_part_of_a_secret() {
        for text in [
            "Environment=\"MAIL_PASS=word\"\n",
            "run -e 'DB_PASSWORD=word'\n",
            "putenv(\"TOKEN=word\");\n",
        ] {
            let mut found = find_secrets(text);
            found.dedup();

            assert_eq!(
                found.iter().map(|range| &text[range.clone()]).collect::<Vec<_>>(),
                ["word"],
                "{text}"
            );
            assert!(is_one_value(text, &found[0]), "{text}");
        }
        assert!(!is_one_value("PASS=a; run \"b\"", &(5..15)));
    }

    #[test]
    fn closed_file_shows_only_keys_and_plain_settings() {
        let values = |text: &'static str| {
            let found = find_values(text, "web")?;
            Some(found.into_iter().map(|at| &text[at]).collect::<Vec<_>>())
        };
        assert_eq!(
            values(
                "# Settings of the shop.\n[shop]\nnode=web\nport = 80\n\nexport GATE='open sesame' \nDB_PASS=1234\n"
            ),
            Some(vec!["'open sesame'", "1234"])
        );
        for text in [
            "a=b\n# was: hunter\n",
            "a=b\n# the password is hunter\n",
            "aHVudGVy==\n",
            "hunter\n",
            "port=80\n",
            "h4x0r=b\n",
        ] {
            assert_eq!(values(text), None, "{text}");
        }
    }

    #[test]
    fn ordinary_settings_have_no_secrets() {
        for text in [
            "%deployers ALL=(root) NOPASSWD: /usr/bin/systemctl restart shop\n",
            "anna ALL=(ALL) NOPASSWD:ALL\n",
            ";odbc.default_pw    =  Not yet implemented\nsmtp_sasl_password_maps = hash:/etc/postfix/sasl_passwd\n",
            "PasswordAuthentication no\nPermitRootLogin prohibit-password\nPermitEmptyPasswords no\n",
            "# requirepass foobared\n# Use a strong password: it protects the data.\n",
            "ssl_ciphers ECDHE-ECDSA-AES128-GCM-SHA256;\nssl_certificate_key /etc/ssl/private/a.key;\n",
            "UUID=3f9a1c2e-7b4d-4e8f-9a0b-1c2d3e4f5a6b /srv ext4\n",
            "password_encryption = scram-sha-256\nPASS_MAX_DAYS 90\nPREVENT_NO_AUTH superuser\n",
        ] {
            assert!(find_secrets(text).is_empty(), "{text}");
        }
    }
}
