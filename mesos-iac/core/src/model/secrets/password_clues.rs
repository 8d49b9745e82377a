//! Detects passwords in imported text and in the files of hosts. A password is recognized by its context, such as the name of a variable or the
//! surrounding command.

use crate::sort::OrderBy as _;
use regex::bytes::Regex;
use std::ops::Range;
use std::sync::LazyLock;

/// Placeholder that replaces a password in the comments of the generated program.
pub const PASSWORD_PLACEHOLDER: &str = "<hidden>";

/// Substrings that indicate a secret if they occur anywhere in a name.
const SECRET_SUBSTRINGS: [&str; 24] = [
    "password",
    "passwort",
    "kennwort",
    "passcode",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "credential",
    "apikey",
    "accesskey",
    "privatekey",
    "rootpw",
    "bindpw",
    "requirepass",
    "masterauth",
    "pgpass",
    "authorization",
    "dbpass",
    "storepass",
    "keypass",
    "rocommunity",
    "rwcommunity",
    "snmpcommunity",
];

/// Abbreviations that indicate a secret if a word ends with them, as in `adminpw`.
const ABBREVIATIONS: [&str; 4] = ["pass", "pw", "pwd", "psk"];

/// Texts before an abbreviation that give it another meaning, as in `proxy_pass`.
const HARMLESS_PREFIXES: &str = "ask fastcgi grpc proxy scgi uwsgi";

/// Words that end like an abbreviation.
const ORDINARY_WORDS: &str = "bypass compass multipass";

/// Words before `key` that make it a name or an index, as in `SORT_KEY`.
const PLAIN_KEYS: &str = "cache dedup foreign group idempotency index label lookup order partition primary pub range routing row \
    shard sort tag topology";

/// Last words that only distinguish several values of one sort, as in `signing_key_old`.
const VARIANT_WORDS: &str = "b base current dev hex new next old previous prod production staging test v";

/// Name endings that indicate a harmless setting, even if the name mentions a secret, as in `password_file`.
const HARMLESS_ENDINGS: [&str; 13] = [
    "file",
    "path",
    "dir",
    "uri",
    "url",
    "ttl",
    "timeout",
    "length",
    "enabled",
    "authentication",
    "tokens",
    "publickey",
    "proxypass",
];

/// Configuration keywords that are never treated as passwords. Examples are `files` in the line `passwd: files` of
/// `nsswitch.conf`, and `required` in PAM's `password required …`.
const HARMLESS_VALUES: [&str; 14] = [
    "builtin",
    "yes",
    "no",
    "true",
    "false",
    "all",
    "files",
    "compat",
    "required",
    "requisite",
    "sufficient",
    "optional",
    "include",
    "substack",
];

/// Regular expressions that find passwords. The capture group `value` is the password. If a pattern also has a capture
/// group called `name`, the match counts only if the captured name indicates a secret.
///
/// Two placeholders are replaced before a pattern is compiled. `VALUE` becomes the capture group `value`, which matches
/// one word or a quoted string. `ARGUMENTS` matches a command's arguments, including lines continued with `\`.
const PASSWORD_PATTERNS: [&str; 39] = [
    r"(?s)(?<value>-----BEGIN [A-Z ]*PRIVATE KEY.*?(-----END [A-Z ]*-----|\z))",
    r"(?<value>\$([1256y]|2[aby]|apr1)\$[\w./$=]{8,})",
    r"://[^\s/:@]*:(?<value>[^\s/]+)@",
    r#"(?<name>[\w.-]+)["']?[ \t]*(=>|[=!]=|[=:])[ \t]*VALUE"#,
    r#"(?m)^[ \t]*(?<name>[\w.-]+)([ \t]*[=:][ \t]*|[ \t]+)(?<value>[^\s"'=:].*)"#,
    r#"(?m)(^[ \t]*|\s--?)(?<name>[\w.-]+)[ \t]+(?<value>"[^"\n]*"|'[^'\n]*'|[^\s=:]\S*)"#,
    r"(<|&lt;)(?<name>[\w.-]+)(>|&gt;)(?<value>[^<\n]+?)(<|&lt;)/",
    r"(?<name>[\w.-]+)(<|&lt;)/name(>|&gt;)\s*(<|&lt;)value(>|&gt;)(?<value>[^<\n]+?)(<|&lt;)/",
    r#"(attr|key|name)=["']?(?<name>[\w.-]+)["']? +value=VALUE"#,
    r"(echo|printf) +(?<value>[^\n]+?) *\|[^|\n]*(passwd|--password-stdin|kinit)",
    r"(echo|printf) +(?<value>[^\n]+?) *(>|&gt;)+ *(?<name>[\w./-]+)",
    r"(identified by +|password *\(|(with|encrypted|mysqladmin.*|login \S+) password +|\bbearer +|authorization: basic +)VALUE",
    r"(\bmysql\w*\bARGUMENTS(?-i:-p)|\b(sshpass|ipmitool|useradd|usermod|login)\bARGUMENTS-p *)VALUE",
    r#"(\bcurl\bARGUMENTS(-u|--user)|stats auth)[ =]*["']?[^\s:]+:VALUE"#,
    r"(htpasswd +-\w*b\w* +\S+ +\S+|set password +\d+|chpasswd +(<|&lt;){3}) +VALUE",
    r"chpasswd.*(<|&lt;){2}.*\n(?<value>.+:.+(\n.+:.+)*)",
    r"(\bldap\w+ARGUMENTS(?-i:-w)|\bredis-cliARGUMENTS-a|\b(add_user|change_password) +\S+|\binsecure-password) +VALUE",
    r#"\s(?-i:-U) *["']?[^\s%]+%VALUE"#,
    r"\b(set|add)( \w+)? attr( +\S+)?? +(?<name>[\w.-]*(pass|secret|token|pw)[\w.-]*) +VALUE",
    r#""(name|key)": *"(?<name>[\w.-]+)",\s*"value": *VALUE"#,
    r#""auth": *(?<value>"[^"\n]+")"#,
    r"\w:(?<value>\S+)@(tcp|unix)\(",
    r#"["'](?<name>[\w.-]+)["']\] *= *(?<value>"[^"\n]*"|'[^'\n]*')"#,
    r#"Environment="(?<name>\w+)=(?<value>[^"\n]+)""#,
    r"(?m)^[ \t-]*(?<name>[\w.-]+):[ \t]*([|>][+-]?)?\r?\n[ \t]+(?<value>[^\s:#{\[-][^:\r\n]*)\r?$",
    r"\w\[(?<name>[\w.-]+)\][ \t]*=[ \t]*VALUE",
    r#"\w[ \t]+(?-i:(?<name>[A-Z][A-Z0-9_]+))[ \t]+(?<value>"[^"\n]*"|'[^'\n]*'|[^\s;=]+)(?m:[ \t]*(;|$))"#,
    r"\{(PLAIN|CLEAR|CLEARTEXT|[\w-]*(CRYPT|MD5))\}(?<value>[^\s:]+)",
    r#"["']Basic +(?<value>[\w+/=]{8,})["']"#,
    r#"\blftpARGUMENTS-u *["']?[^\s,]+,VALUE"#,
    r"\bopensslARGUMENTS((?-i:-k) +|-pass\w* +pass:)VALUE",
    r"(?m)^user +\S+ +on\b.* >(?<value>\S+)",
    r": (PSK|EAP|XAUTH) +VALUE",
    r"(?<value>\{S?SHA\d*\}[\w+/=]+)",
    r"https?://(?<value>[\w-]{20,})@",
    r"hooks\.slack\.com/services/(?<value>[\w/]+)",
    r#"\( *["'](?<name>[\w.-]+)["'] *, *(?<value>"[^"\n]*"|'[^'\n]*')"#,
    r#"(login|auth|cred\w*)[ =:]*[(\[] *["'][^"'\n]+["'] *, *(?<value>"[^"\n]*"|'[^'\n]*')"#,
    r#"(mysqli?(_connect)?|pdo) *\([^,\n]+,[^,\n]+, *(?<value>"[^"\n]*"|'[^'\n]*')"#,
];

static COMPILED_PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let value = r#"(?<value>"(\\.|[^"\n])*"|'[^'\n]*'|\S+)"#;
    let compile = |pattern: &&str| {
        let pattern = pattern
            .replace("VALUE", value)
            .replace("ARGUMENTS", r"(\\\n|.)*?([ \t]|\\\n)");
        Regex::new(&format!("(?i-u){pattern}")).ok()
    };
    PASSWORD_PATTERNS.iter().filter_map(compile).collect()
});

/// Returns whether a variable, field or file with this name usually contains a secret.
#[must_use]
pub fn is_secret_name(name: &str) -> bool {
    let is_in = |list: &str, word: &str| list.split(' ').any(|listed| listed == word);
    let name = separate_camel_case(name).to_lowercase();
    let mut words: Vec<&str> = name
        .split(|c: char| !c.is_ascii_alphabetic())
        .filter(|word| !word.is_empty())
        .collect();
    let joined = words.concat();
    let is_setting = matches!(words[..], [_, .., last] if is_in(SETTING_WORDS, last))
        || joined.ends_with("dialog")
        || HARMLESS_ENDINGS.iter().any(|ending| joined.ends_with(ending));
    while matches!(words[..], [_, .., last] if is_in(VARIANT_WORDS, last)) {
        words.pop();
    }
    let has_last_word = match words[..] {
        [.., before, "key"] => !is_in(PLAIN_KEYS, before),
        // Most lists of keys, such as `ssh_keys`, hold public ones.
        [.., before, "keys"] => is_in("encryption recovery signing unseal", before),
        // apt pins packages, and browsers pin certificates.
        [.., before, "pin"] => is_in("admin card db hsm sim so user", before),
        [_, .., "auth"] | [.., "salt" | "shadow"] => true,
        _ => false,
    };
    let has_abbreviation = words.iter().enumerate().any(|(index, word)| {
        match ABBREVIATIONS.iter().find_map(|end| word.strip_suffix(end)) {
            // As the first of several words, `pass` is a verb.
            Some("") if index == 0 => *word != "pass" || words.len() == 1,
            Some("") => !is_in(HARMLESS_PREFIXES, words[index - 1]),
            Some(start) => !is_in(HARMLESS_PREFIXES, start) && !is_in(ORDINARY_WORDS, word),
            None => false,
        }
    });
    !is_setting && (has_last_word || has_abbreviation || SECRET_SUBSTRINGS.iter().any(|part| joined.contains(part)))
}

/// Returns whether a name suggests that its value is a secret. For names such as `ROUTING_KEY` and `TOKEN_URI`, that
/// depends on whether a part of the value looks random.
fn suggests_secret(name: &str, value: &[u8]) -> bool {
    let lower = separate_camel_case(name).to_lowercase();
    let is_ambiguous = match lower.rsplit_once(['_', '-', '.']) {
        Some((start, "key")) => !start.ends_with("pub") && !start.ends_with("public"),
        Some((start, "uri")) => is_secret_name(start),
        _ => false,
    };
    let is_random = |part: &[u8]| part.len() >= 16 && part.iter().any(u8::is_ascii_digit);
    is_secret_name(name) || is_ambiguous && value.split(|byte| !byte.is_ascii_alphanumeric()).any(is_random)
}

/// Converts `apiKey` to `api_Key`. A keyword that starts with a capital, such as `HostKey`, stays one word.
fn separate_camel_case(name: &str) -> String {
    let mut separated = String::new();
    for (index, c) in name.char_indices() {
        let starts_word = separated.ends_with(char::is_lowercase) || name[index..].starts_with("Key");
        if c.is_uppercase() && starts_word && name.starts_with(char::is_lowercase) {
            separated.push('_');
        }
        separated.push(c);
    }
    separated
}

/// Returns whether `value` is a secret: either `name` suggests one, or `value` contains a password.
#[must_use]
pub fn is_secret(name: &str, value: &str) -> bool {
    let is_setting = value.is_empty()
        || is_standard_path(value)
        || is_plain_url(value)
        || HARMLESS_VALUES.contains(&value.to_lowercase().as_str());
    suggests_secret(name, value.as_bytes()) && !is_setting || !find_passwords(value).is_empty()
}

/// Returns whether a value is a path below a standard directory such as `/etc`. Such a value may name a key file, but
/// is not a secret itself.
pub(crate) fn is_standard_path(value: &str) -> bool {
    [
        "/bin/", "/sbin/", "/etc/", "/home/", "/opt/", "/root/", "/run/", "/usr/", "/var/", "~/.",
    ]
    .iter()
    .any(|start| value.starts_with(start))
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "/._-~".contains(c))
}

/// Returns whether `value` is a configuration keyword, a path, a shell variable or an XML entity, and therefore not a
/// password.
fn is_harmless(value: &str) -> bool {
    let entity = value.strip_prefix('&').and_then(|rest| rest.strip_suffix(';'));
    // A password can also start with `$`, so count the value as a shell variable only if it looks like `${name}`,
    // `$NAME` or `$password`.
    let variable = value
        .strip_prefix('$')
        .filter(|rest| rest.starts_with('{') || !rest.contains(char::is_lowercase) || is_secret_name(rest))
        .map(|rest| rest.trim_matches(['{', '}']));
    let is_name = |name: &str| {
        name.chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.'))
    };
    let first_word = value.split_whitespace().next();
    let is_column_type = ["varchar(", "char("]
        .iter()
        .any(|start| value.to_lowercase().starts_with(start));
    entity.or(variable).is_some_and(is_name)
        || is_column_type
        || is_plain_url(value)
        || is_standard_path(value)
        || first_word.is_none_or(|word| HARMLESS_VALUES.contains(&word.to_lowercase().as_str()))
}

/// Returns the byte ranges of the passwords in `text`, sorted and without overlaps.
#[must_use]
pub fn find_passwords(text: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for expression in COMPILED_PATTERNS.iter() {
        let mut start = 0;
        while let Some(captures) = expression.captures_at(text.as_bytes(), start) {
            let Some(value) = captures.name("value") else { break };
            // The program `sshpass` has its own pattern.
            let is_program = |name: &str| name == "sshpass" && value.as_bytes().starts_with(b"-");
            if let Some(name) = captures.name("name").filter(|name| {
                !suggests_secret(&text[name.range()], value.as_bytes()) || is_program(&text[name.range()])
            }) {
                // The name does not indicate a secret. Resume the search right after the name, because the value may
                // contain a secret setting, as in `OPTIONS=-Dpassword=…`.
                start = name.end();
                continue;
            }
            start = value.end();
            let range = match value.as_bytes() {
                [b'"', .., b'"'] | [b'\'', .., b'\''] => value.start() + 1..value.end() - 1,
                b"|" | b"|-" | b">" | b">-" | b"&gt;" | b"&gt;-" => find_yaml_block(text, value.end()),
                _ => value.range(),
            };
            if text.get(range.clone()).is_some_and(|value| !is_harmless(value)) {
                found.push(range);
            }
        }
    }
    merge_overlapping_ranges(found)
}

/// Returns the byte range of an indented YAML block. `position` is the end of the line that opens the block.
fn find_yaml_block(text: &str, position: usize) -> Range<usize> {
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let (before, after) = text.split_at(position);
    let outer = before.lines().next_back().map_or(0, indentation);
    let lines = after
        .split_inclusive('\n')
        .take_while(|line| *line == "\n" || indentation(line) > outer);
    let block = after[..lines.map(str::len).sum()].trim_end();
    position + indentation(block)..position + block.len()
}

pub(crate) fn merge_overlapping_ranges(mut found: Vec<Range<usize>>) -> Vec<Range<usize>> {
    found.order_by_key(|range| range.start);
    found.dedup_by(|next, previous| {
        let overlaps = next.start <= previous.end;
        if overlaps {
            previous.end = previous.end.max(next.end);
        }
        overlaps
    });
    found
}

/// Replaces each password in `text` with a placeholder, without changing the number of lines.
#[must_use]
pub fn hide_passwords(text: &str) -> String {
    hide_ranges(text, find_passwords(text))
}

/// Replaces the given byte ranges of `text` with placeholders, without changing the number of lines.
#[must_use]
pub fn hide_ranges(text: &str, ranges: Vec<Range<usize>>) -> String {
    let mut hidden = text.to_owned();
    for range in merge_overlapping_ranges(ranges).into_iter().rev() {
        let lines = text[range.clone()].split('\n').map(|line| {
            if line.trim().is_empty() {
                line
            } else {
                PASSWORD_PLACEHOLDER
            }
        });
        hidden.replace_range(range, &lines.collect::<Vec<_>>().join("\n"));
    }
    hidden
}

/// The last words of settings about secrets, such as `password_max_days`.
const SETTING_WORDS: &str = "age algorithm audience command count days encryption endpoint expiration expiry format \
    history hours interval issuer len lifetime max method min minutes name policy port program region retries scope seconds \
    size type";

/// Returns whether a value is a URL without a login, a query, or a part that is long enough to be a token.
fn is_plain_url(value: &str) -> bool {
    let is_plain = |part: &str| part.len() < 20 && part.chars().all(|c| c.is_ascii_alphanumeric() || "-_:".contains(c));
    value
        .strip_prefix("https://")
        .or_else(|| value.strip_prefix("http://"))
        .is_some_and(|rest| rest.split(['/', '.']).all(is_plain))
}
