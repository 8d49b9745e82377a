//! Finds and replaces secret values in text, even if the text contains only a fragment of a value.

use super::digests::{DigestScanner, SecretDigests};
use super::passwords::find_passwords;
use super::private_key::find_non_secret_ranges;
use crate::collect::CollectTree as _;
use crate::model::SecretForm;
use crate::sort::OrderBy as _;
use crate::words::{SecretSource, SecretText};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt;
use std::ops::Range;

/// Removes the values of secrets from all text that a host sends.
///
/// Resources never print their secrets. But a secret may appear in the old content of a file or in the output of a
/// tool, so every text is searched before it is sent.
///
/// The search finds the whole value, with or without surrounding white space. It also finds each line and each
/// embedded password of at least four bytes, and any fragment of at least eight bytes. Values that were escaped once or
/// twice with a [`SecretForm`](crate::model::SecretForm) are found too. Shorter fragments and other encodings, such as
/// base64, are not found.
///
/// In a private key, only the secret numbers are redacted. The other parts of the key are public, because they also
/// occur in its certificate. In a line such as `db_password=…`, a fragment of the name alone is not redacted either.
///
/// Creating a redactor processes every byte of all values, so create it once and reuse it.
#[derive(Debug, Clone, Default)]
pub struct Redactor(SecretIndex);

impl Redactor {
    /// Creates a redactor that hides the values in `secrets`.
    #[must_use]
    pub fn new(secrets: &BTreeMap<SecretSource, SecretText>) -> Self {
        Self(SecretIndex::new(secrets))
    }

    /// Replaces each secret value in the text with the name of its source, such as `«env:TOKEN»`.
    #[must_use]
    pub fn text(&self, text: String) -> String {
        self.0.replace_secrets(&text).unwrap_or(text)
    }

    /// Also hides earlier secrets. One search must cover both, because a replaced fragment of the current value would
    /// make the rest of a similar earlier value unrecognizable.
    pub(super) fn with_earlier(mut self, digests: &[&SecretDigests]) -> Self {
        let digests = digests.iter().filter(|digests| !digests.is_empty());
        self.0.earlier = digests.map(|digests| digests.scanner()).collect();
        self
    }

    /// Replaces each match for which `is_public` is false. Returns `None` if there is none.
    pub(crate) fn replace_unless(&self, text: &str, is_public: impl Fn(&str) -> bool) -> Option<String> {
        let mut matches = self.0.find_secrets(text, &|_| false);
        matches.retain(|(range, _)| !is_public(&text[range.clone()]));
        self.0.replace_matches(text, matches)
    }

    /// Replaces each word that contains a secret, because the rest of a URL or name can give the gap away. Keeps the
    /// lines for which `is_public` is true, and the mere fragments for which `is_public_part` is true. Returns `None` if
    /// nothing is replaced.
    pub(crate) fn replace_words(
        &self,
        text: &str,
        is_public: impl Fn(&str) -> bool,
        is_public_part: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let mut matches = self.0.find_secrets(text, &is_public);
        matches.retain(|(range, owner)| {
            let part = &text[range.clone()];
            *owner == self.0.values.len()
                || !is_public_part(part)
                || self.0.whole.iter().any(|(whole, _)| whole == part)
        });

        matches.order_by_key(|(range, _)| range.start);
        let is_space = |c: char| c.is_ascii_whitespace();
        let mut word = 0..0;
        for (range, _) in &mut matches {
            if range.end > word.end {
                let start = text[..range.start].rfind(is_space).map_or(0, |space| space + 1);
                let rest = if text[..range.end].ends_with(is_space) {
                    ""
                } else {
                    &text[range.end..]
                };
                word = start..range.end + rest.find(is_space).unwrap_or(rest.len());
            }
            range.clone_from(&word);
        }
        self.0.replace_matches(text, matches)
    }

    /// Returns whether there are no secrets.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The minimum length in bytes that a fragment of a secret must have to be redacted. Fragments occur when output is
/// truncated.
const MIN_FRAGMENT_BYTES: usize = 8;

/// The minimum length in bytes that one line of a multi-line secret must have to be redacted on its own. Shorter lines
/// often contain only brackets.
const MIN_LINE_BYTES: usize = 4;

/// The length in bytes above which a value counts as long. To limit memory use, only some fragments of a long value are
/// indexed.
const LONG_VALUE_BYTES: usize = 64 * 1024;

/// The distance in bytes between the indexed fragments of a value that is longer than [`LONG_VALUE_BYTES`].
const FRAGMENT_STRIDE: usize = 8;

const MAX_PIECES_PER_VALUE: usize = 8192;

const EARLIER_SECRET: &str = "«earlier secret»";

/// The byte range of a secret in a text, with its index in [`SecretIndex::values`]. An earlier secret has the index
/// after the last one.
type Match = (Range<usize>, usize);

/// The search index of a [`Redactor`]: the secret values, their lines and their fragments.
#[derive(Clone, Default)]
pub(super) struct SecretIndex {
    /// Each secret value with the text that replaces it.
    values: Vec<(String, String)>,
    /// Strings that are redacted only on a full match: each secret value, its trimmed form and each of its lines. Each
    /// string is paired with the index of its secret in `values`.
    whole: Vec<(String, usize)>,
    /// Maps each fragment to two numbers: the index of its secret in `values`, and the offset at which it first occurs
    /// in that secret.
    pieces: HashMap<[u8; MIN_FRAGMENT_BYTES], (usize, usize)>,
    earlier: Vec<DigestScanner>,
}

impl SecretIndex {
    pub(in crate::model) fn new(secrets: &BTreeMap<SecretSource, SecretText>) -> Self {
        let mut index = Self::default();
        for (source, value) in secrets.iter().filter(|(source, _)| source.is_secret()) {
            let text = String::from_utf8_lossy(value.expose()).into_owned();
            // Such a number or boolean occurs in most texts, so its replacement would give it away.
            let is_common = text.len() < 4 || ["True", "False"].contains(&text.as_str());
            if is_common && matches!(source, SecretSource::Derived { is_text: false, .. }) {
                continue;
            }
            let names = text.lines().filter_map(|line| Some(split_setting(line)?.0));
            let names = names
                .flat_map(|name| name.as_bytes().windows(MIN_FRAGMENT_BYTES))
                .collect();
            // Also index the escaped spellings of the secret. An error message may quote an API request or a line of a
            // configuration file, and the secret appears there in escaped form.
            for spelling in escaped_spellings(&text)
                .into_iter()
                .filter(|spelling| *spelling != text)
            {
                index.add(spelling, format!("«{source}»"), &names);
            }
            index.add(text.clone(), format!("«{source}»"), &names);
        }
        index
    }

    /// Indexes a spelling of a secret, except for the fragments in `names`.
    fn add(&mut self, text: String, replacement: String, names: &HashSet<&[u8]>) {
        let owner = self.values.len();
        let public = find_non_secret_ranges(&text);
        let lines = secret_lines(&text, &public);
        let mut whole = vec![text.as_str(), text.trim()];
        whole.extend(lines.iter().copied().chain(embedded_passwords(&lines)));
        whole.retain(|pattern| !pattern.is_empty());
        whole.order();
        whole.dedup();
        self.whole
            .extend(whole.into_iter().map(|pattern| (pattern.to_owned(), owner)));
        let stride = if text.len() > LONG_VALUE_BYTES {
            FRAGMENT_STRIDE
        } else {
            1
        };
        for (position, piece) in text.as_bytes().windows(MIN_FRAGMENT_BYTES).enumerate().step_by(stride) {
            if names.contains(piece)
                || public
                    .iter()
                    .any(|part| part.start < position + MIN_FRAGMENT_BYTES && position < part.end)
            {
                continue;
            }
            if let Ok(piece) = <[u8; MIN_FRAGMENT_BYTES]>::try_from(piece) {
                self.pieces.entry(piece).or_insert((owner, position));
            }
        }
        self.values.push((text, replacement));
    }

    pub(in crate::model) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.earlier.is_empty()
    }

    /// Returns `text` with all secrets replaced, or `None` if `text` contains no secret. Overlapping matches are
    /// replaced as one.
    pub(super) fn replace_secrets(&self, text: &str) -> Option<String> {
        self.replace_matches(text, self.find_secrets(text, &|_| false))
    }

    fn replace_matches(&self, text: &str, mut matches: Vec<Match>) -> Option<String> {
        if matches.is_empty() {
            return None;
        }
        // If several matches start at the same position, the longest one wins.
        matches.order_by_key(|(range, owner)| (range.start, usize::MAX - range.end, *owner));
        let mut clean = String::with_capacity(text.len());
        let mut position = 0;
        let mut matches = matches.into_iter().peekable();
        while let Some((range, owner)) = matches.next() {
            let mut end = range.end;
            while let Some((next, _)) = matches.next_if(|(next, _)| next.start < end) {
                end = end.max(next.end);
            }
            clean.push_str(&text[position..range.start]);
            clean.push_str(self.values.get(owner).map_or(EARLIER_SECRET, |(_, name)| name));
            position = end;
        }
        clean.push_str(&text[position..]);
        Some(clean)
    }

    /// Finds current and earlier secrets, except in the lines for which `is_public` is true.
    fn find_secrets(&self, text: &str, is_public: &dyn Fn(&str) -> bool) -> Vec<Match> {
        if self.is_empty() {
            return Vec::new();
        }
        let mut matches = self.find_current_secrets(text);
        let mut is_exempt = vec![false; text.len() + 1];
        let mut start = 0;
        for line in text.split('\n') {
            if is_public(line) {
                is_exempt[start..=start + line.len()].fill(true);
            } else {
                let found = self.earlier.iter().flat_map(|scanner| scanner.find(line));
                matches.extend(found.map(|range| (start + range.start..start + range.end, self.values.len())));
            }
            start += line.len() + 1;
        }
        // Text can pass a redactor twice, and the name of a secret can contain the value of one.
        for (start, _) in text.match_indices('«') {
            let mut names = self
                .values
                .iter()
                .map(|(_, name)| name.as_str())
                .chain([EARLIER_SECRET]);
            if let Some(name) = names.find(|name| text[start..].starts_with(name)) {
                is_exempt[start..start + name.len()].fill(true);
            }
        }
        matches.retain(|(range, _)| is_exempt[range.clone()].contains(&false));
        matches
    }

    fn find_current_secrets(&self, text: &str) -> Vec<Match> {
        let mut matches = Vec::new();
        for (pattern, owner) in &self.whole {
            matches.extend(
                text.match_indices(pattern.as_str())
                    .map(|(start, _)| (start..start + pattern.len(), *owner)),
            );
        }
        let bytes = text.as_bytes();
        let mut position = 0;
        while let Some(window) = bytes.get(position..position + MIN_FRAGMENT_BYTES) {
            let known = <[u8; MIN_FRAGMENT_BYTES]>::try_from(window)
                .ok()
                .and_then(|piece| self.pieces.get(&piece));
            let Some((owner, offset)) = known else {
                position += 1;
                continue;
            };
            let range = self.extend_match(bytes, position, *owner, *offset);
            position = range.end.saturating_sub(MIN_FRAGMENT_BYTES - 1).max(position + 1);
            matches.push((align_to_characters(text, range), *owner));
        }
        matches
    }

    /// Extends a matched fragment in both directions for as long as `text` keeps matching the secret. Returns the
    /// extended range.
    fn extend_match(&self, text: &[u8], position: usize, owner: usize, offset: usize) -> Range<usize> {
        let value = self.values[owner].0.as_bytes();
        let same = |(one, other): &(&u8, &u8)| one == other;
        let before = text[..position]
            .iter()
            .rev()
            .zip(value[..offset].iter().rev())
            .take_while(same)
            .count();
        let after = text[position..].iter().zip(&value[offset..]).take_while(same).count();
        position - before..position + after
    }
}

impl fmt::Debug for SecretIndex {
    /// Lists the sources of the secrets without their values.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.values.iter().map(|(_, replacement)| replacement))
            .finish()
    }
}

/// Returns the trimmed lines of a secret, except for short ones and those in the `public` ranges.
fn secret_lines<'t>(text: &'t str, public: &[Range<usize>]) -> Vec<&'t str> {
    let mut end = 0;
    let lines = text.split_inclusive('\n').filter_map(|line| {
        let start = end;
        end += line.len();
        let line = line.trim();
        let is_public = public
            .iter()
            .any(|part| part.start <= start && start + line.len() <= part.end);
        (line.len() >= MIN_LINE_BYTES && !is_public).then_some(line)
    });
    lines.collect()
}

fn embedded_passwords<'t>(lines: &[&'t str]) -> Vec<&'t str> {
    let passwords = lines.iter().copied().flat_map(find_passwords);
    passwords.filter(|password| password.len() >= MIN_LINE_BYTES).collect()
}

/// Splits a line such as `db_password="VALUE"` into the text before the value, and the value. A name has no digits and
/// only one case, unlike the start of a random password.
fn split_setting(line: &str) -> Option<(&str, &str)> {
    let (name, rest) = line.split_once(['=', ':'])?;
    let value = rest.trim_start_matches([' ', '\t', '"', '\'']);
    let name = name.trim_start_matches("export ");
    let consists_of = |is_letter: fn(&char) -> bool| name.chars().all(|c| is_letter(&c) || "_-.\" \t".contains(c));
    let is_name = consists_of(char::is_ascii_lowercase) || consists_of(char::is_ascii_uppercase);
    (is_name && value.contains(|c| c != '=')).then(|| {
        let end = line.len() - value.len();
        (&line[..end], value.trim_end_matches(['"', '\'', ',', ';']))
    })
}

/// Returns the texts by which a secret is recognized after its value is gone: its lines, its passwords, the values of
/// its settings, and their escaped spellings. The most important ones come first.
pub(super) fn recognizable_pieces(text: &str) -> Vec<String> {
    let lines = secret_lines(text, &find_non_secret_ranges(text));
    let values = lines.iter().filter_map(|line| Some(split_setting(line)?.1));
    let plain = lines
        .iter()
        .copied()
        .chain(embedded_passwords(&lines))
        .chain(values.filter(|value| value.len() >= MIN_FRAGMENT_BYTES));
    let may_be_escaped = |piece: &&str| piece.contains(|c: char| !c.is_alphanumeric());
    let escaped = plain.clone().filter(may_be_escaped).flat_map(escaped_spellings);
    let mut seen = HashSet::new();
    let pieces = plain.map(str::to_owned).chain(escaped);
    pieces
        .filter(|piece| seen.insert(piece.clone()))
        .take(MAX_PIECES_PER_VALUE)
        .collect()
}

/// Returns all escaped spellings of the text, including doubly escaped ones such as JSON inside a shell variable.
fn escaped_spellings(text: &str) -> BTreeSet<String> {
    let forms = || SecretForm::ALL.iter();
    let mut spellings: BTreeSet<String> = forms().filter_map(|form| form.try_escape(text)).collect_tree();
    let nested: Vec<String> = spellings
        .iter()
        .flat_map(|once| forms().filter_map(move |form| form.try_escape(once)))
        .collect();
    spellings.extend(nested);
    // Errors of kinds quote text with `{:?}`, which escapes control characters unlike JSON.
    let quoted = format!("{text:?}");
    spellings.extend(quoted.get(1..quoted.len() - 1).map(str::to_owned));
    spellings
}

/// Expands a byte range of `text` to the nearest character boundaries.
fn align_to_characters(text: &str, range: Range<usize>) -> Range<usize> {
    let (mut start, mut end) = (range.start, range.end);
    while !text.is_char_boundary(start) {
        start -= 1;
    }
    while !text.is_char_boundary(end) {
        end += 1;
    }
    start..end
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::Secret;

    fn index_secrets(values: &[(&str, &str)]) -> SecretIndex {
        let secrets = values.iter().map(|(name, value)| {
            let value = SecretText::new(value.as_bytes().to_vec());
            (SecretSource::Environment((*name).to_owned()), value)
        });
        SecretIndex::new(&secrets.collect())
    }

    #[track_caller]
    fn assert_redacted(values: &[(&str, &str)], text: &str, expected: &str) {
        let clean = index_secrets(values).replace_secrets(text);
        assert_eq!(clean.as_deref().unwrap_or(text), expected);
    }

    #[test]
    fn replaces_secret_nested_in_another_secret() {
        assert_redacted(
            &[("A", "hunter"), ("B", "hunter2")],
            "x hunter2 hunter",
            "x «env:B» «env:A»",
        );
    }

    #[test]
    fn short_derived_number_is_not_replaced() {
        let replace = |value: &str, is_text| {
            let source = SecretSource::Derived {
                expression: "length".to_owned(),
                sources: Vec::new(),
                is_text,
            };
            let index = SecretIndex::new(&[(source, SecretText::new(value.as_bytes().to_vec()))].into());
            index.replace_secrets("listen 8080")
        };
        assert_eq!(replace("8", false), None);
        assert_eq!(replace("8080", false).as_deref(), Some("listen «length»"));
        assert!(replace("8", true).is_some());
    }

    #[test]
    fn public_fragment_hides_no_word() {
        let redactor = Redactor(index_secrets(&[
            ("MAIL", "[mx.shop.example]:587 shop:hunter-two\n"),
            ("DB", "postgres"),
        ]));
        let replace =
            |text| redactor.replace_words(text, |_| false, |part| "/shop.example/1.pem postgres".contains(part));

        assert_eq!(replace("/shop.example/2.pem"), None);
        assert_eq!(replace("shop:hunter-two@shop.example").unwrap(), "«env:MAIL»");
        assert_eq!(replace("password postgres").unwrap(), "password «env:DB»");
    }

    #[test]
    fn replaces_overlapping_secrets() {
        assert_redacted(&[("A", "abc123"), ("B", "123xyz")], "see abc123xyz.", "see «env:A».");
        assert_redacted(&[("A", "123xyz"), ("B", "abc123")], "see abc123xyz.", "see «env:B».");
    }

    #[test]
    fn finds_trimmed_secrets() {
        for value in ["hunter2 ", " hunter2", "hunter2\n", "hunter2\r\n", "\thunter2\n\n"] {
            assert_redacted(&[("A", value)], "is:hunter2", "is:«env:A»");
        }
    }

    #[test]
    fn finds_single_lines_of_secrets() {
        let key = [("KEY", "line one\nab1\n4321\nlast\n")];
        assert_redacted(&key, "> line one", "> «env:KEY»");
        assert_redacted(&key, ">  4321 <", ">  «env:KEY» <");
        assert_redacted(&key, "- last", "- «env:KEY»");
    }

    #[test]
    fn finds_fragments_of_long_secrets() {
        let secret: String = (0..40_000_u32).map(|n| char::from(b'!' + (n * n % 89) as u8)).collect();
        for value in [&secret[..100], &secret] {
            let index = index_secrets(&[("A", value)]);
            for (from, to) in [
                (0, value.len() - 3),
                (5, value.len()),
                (30, 60),
                (41, 41 + MIN_FRAGMENT_BYTES + FRAGMENT_STRIDE),
            ] {
                let text = format!("§{}§", &value[from..to]);
                assert_eq!(
                    index.replace_secrets(&text).as_deref(),
                    Some("§«env:A»§"),
                    "{from}..{to} of {}",
                    value.len()
                );
            }
        }
    }

    #[test]
    fn finds_fragments_of_very_long_secrets() {
        let mut state = 7_u64;
        let secret: String = std::iter::repeat_with(|| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            char::from(b'a' + ((state >> 33) % 26) as u8)
        })
        .take(3 * LONG_VALUE_BYTES)
        .collect();
        assert_redacted(&[("A", &secret)], &format!("§{}", &secret[100_001..]), "§«env:A»");
        assert_redacted(
            &[("A", &secret)],
            &format!("§{}", &secret[77_777..77_777 + MIN_FRAGMENT_BYTES + FRAGMENT_STRIDE]),
            "§«env:A»",
        );
    }

    #[test]
    fn redaction_keeps_utf8_characters_whole() {
        assert_redacted(&[("A", "größenwahn")], "ö größenwahn ö", "ö «env:A» ö");
        let text = "ößenwahn€";
        assert_redacted(&[("A", "größenwahn")], text, "«env:A»€");
    }

    #[test]
    fn finds_doubly_escaped_secrets() {
        let value = "p'a\"$\\";
        let secret = Secret::<String>::from_env("A");
        let mut checked = 0;
        for inner in SecretForm::ALL {
            for outer in SecretForm::ALL {
                let formed = inner.of(&secret).within(*outer);
                let Ok(written) = formed.written(&SecretText::new(value.into())) else {
                    continue;
                };
                let text = format!("§{}§", String::from_utf8(written).unwrap());
                let shown = index_secrets(&[("A", value)]).replace_secrets(&text);
                assert_eq!(shown.as_deref(), Some("§«env:A»§"), "{inner:?} {outer:?}");
                checked += 1;
            }
        }
        assert!(checked > SecretForm::ALL.len(), "{checked} pairs of forms");
    }

    #[test]
    fn debug_output_hides_secrets() {
        assert_eq!(format!("{:?}", index_secrets(&[("A", "hunter2")])), r#"["«env:A»"]"#);
    }

    #[test]
    fn text_without_secrets_is_unchanged() {
        assert_redacted(
            &[("A", "hunter2"), ("B", "")],
            "hunter 2 and brackets {}",
            "hunter 2 and brackets {}",
        );
    }

    const EC_KEY: &str = "\
-----BEGIN EC PRIVATE KEY-----
MHcCAQEEIO6lSaHC4JwEDMyulUsmEVgSr1Kkw1l6lhOQTNhdtQe2oAoGCCqGSM49
AwEHoUQDQgAET8qduJfS7Xa6+xwq21/a6LrtUBKmckWT/1zJ4q4Dg84ZQnW5F58h
8i4FbJgIY3c1dGD6cohWXfBeh+ymyyyA9w==
-----END EC PRIVATE KEY-----
";
    const CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBbTCCAROgAwIBAgIUVYewynUEgu0+AanCo96mgdUJqRUwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBYjAeFw0yNjEyMTgxNzUzMjNaFw0yNjEyMjcxNzUzMjNaMAwx
CjAIBgNVBAMMAWIwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAARPyp24l9Ltdrr7
HCrbX9rouu1QEqZyRZP/XMnirgODzhlCdbkXnyHyLgVsmAhjdzV0YPpyiFZd8F6H
7KbLLID3o1MwUTAdBgNVHQ4EFgQU3rRnypR+iQyb64A9jDoK+uqrUxcwHwYDVR0j
BBgwFoAU3rRnypR+iQyb64A9jDoK+uqrUxcwDwYDVR0TAQH/BAUwAwEB/zAKBggq
hkjOPQQDAgNIADBFAiEAoPJELGJXvVl6pO+1uAnQyu0eS8JYubIQViOEvoCrjvsC
IHPaQNOKQgw4g+heMn/6so9nxRl0Xmp5ppHrMpJ79jSJ
-----END CERTIFICATE-----
";
    const SSH_KEY: &str = "\
-----BEGIN OPENSSH PRIVATE KEY-----
b3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQAAAAAAAAABAAAAMwAAAAtzc2gtZW
QyNTUxOQAAACDd2+u9C4YrI+rB7rR2Ao9xOhnVmvCp0aUAMdyex1wepgAAAJDT3sY7097G
OwAAAAtzc2gtZWQyNTUxOQAAACDd2+u9C4YrI+rB7rR2Ao9xOhnVmvCp0aUAMdyex1wepg
AAAEBXNQPtJ6mvHo+FAAnmcqM/oiQiFLlQldiBh70IjzIWed3b670Lhisj6sHutHYCj3E6
GdWa8KnRpQAx3J7HXB6mAAAACWFubmFAY29ycAECAwQ=
-----END OPENSSH PRIVATE KEY-----
";

    #[test]
    fn public_parts_of_keys_are_not_redacted() {
        let bundle = format!("{CERTIFICATE}{EC_KEY}");
        for secret in [EC_KEY, &bundle] {
            assert_redacted(&[("KEY", secret)], CERTIFICATE, CERTIFICATE);
            let json = serde_json::Value::from(CERTIFICATE).to_string();
            assert_redacted(&[("KEY", secret)], &json, &json);
        }
        let public = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIN3b670Lhisj6sHutHYCj3E6GdWa8KnRpQAx3J7HXB6m anna@corp";
        assert_redacted(&[("KEY", SSH_KEY)], public, public);
    }

    #[test]
    fn finds_secret_parts_of_keys() {
        for (key, line, secret) in [(EC_KEY, 1, 10..50), (SSH_KEY, 4, 8..40)] {
            let line = key.lines().nth(line).unwrap();
            let fragment = &line[secret];
            assert_redacted(&[("KEY", key)], &format!("§{fragment}§"), "§«env:KEY»§");
            assert_redacted(&[("KEY", key)], &format!("§{key}§"), "§«env:KEY»§");
        }
    }

    #[test]
    fn short_value_of_any_secret_name_is_redacted() {
        let redact = |name: &str| {
            let secret = format!("port = 6379\n{name} = Xk3vq8T\n");
            index_secrets(&[("A", &secret)]).replace_secrets("rejected:Xk3vq8T.")
        };

        for name in [
            "masterauth",
            "psk",
            "credential",
            "wpa_psk2",
            "rocommunity",
            "Kennwort",
            "AUTH_SALT",
            "smtpAuth",
            "password_old",
            "passphrase",
            "CLIENTSECRET",
            "token",
            "key",
            "pin",
        ] {
            assert_eq!(redact(name).as_deref(), Some("rejected:«env:A»."), "{name}");
        }
        for name in ["user", "password_file", "credential_type"] {
            assert_eq!(redact(name), None, "{name}");
        }
    }
}
