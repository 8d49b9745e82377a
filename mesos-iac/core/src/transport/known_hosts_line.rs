//! Parser for a line of a known-hosts file: `[@marker] hosts type base64 [comment]`.

use base64::Engine as _;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha1::Sha1;

use super::host_key::HostKey;
use crate::model::BASE64_ANY_PADDING;

/// The optional marker at the start of a known-hosts line, such as `@revoked`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Marker {
    /// The line has no marker and lists an ordinary host key.
    None,
    /// A key that signs host certificates.
    CertAuthority,
    /// A key that must be rejected.
    Revoked,
    /// A marker other than `@cert-authority` and `@revoked`.
    Unknown,
}

/// The result of matching a host name against a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Match {
    /// A pattern matches, and no negated pattern does.
    Yes,
    /// No pattern matches.
    No,
    /// A negated pattern matches, which overrides all other patterns.
    Excluded,
    /// The list of hosts is malformed.
    Unreadable,
}

/// An entry of a known-hosts file, split into its marker, its host patterns and its unparsed key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Line<'a> {
    pub(super) marker: Marker,
    hosts: &'a [u8],
    key: &'a [u8],
}

/// The parsed key of a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum LineKey {
    Key(HostKey),
    /// A key in the numeric format of SSH protocol 1. Today's servers don't have such keys.
    Obsolete,
}

impl<'a> Line<'a> {
    /// Splits a line into marker, hosts and key. Returns `None` for blank lines and comment lines. A `#` starts a
    /// comment only at the beginning of a line.
    pub(super) fn split(line: &'a [u8]) -> Option<Self> {
        let (first, rest) = split_first_word(line);
        if first.is_empty() || first.starts_with(b"#") {
            return None;
        }
        if !first.starts_with(b"@") {
            return Some(Self {
                marker: Marker::None,
                hosts: first,
                key: rest,
            });
        }
        let (hosts, key) = split_first_word(rest);
        Some(Self {
            marker: match first {
                b"@cert-authority" => Marker::CertAuthority,
                b"@revoked" => Marker::Revoked,
                _ => Marker::Unknown,
            },
            hosts,
            key,
        })
    }

    /// Matches the line's host patterns against `name`. The name is a lowercase host name or address, optionally
    /// written as `[name]:port`.
    pub(super) fn matches(&self, name: &str) -> Match {
        let mut result = Match::No;
        for pattern in self.hosts.split(|&byte| byte == b',') {
            if pattern.starts_with(b"|") {
                match matches_hash(pattern, name) {
                    Some(true) => result = Match::Yes,
                    Some(false) => {}
                    None => return Match::Unreadable,
                }
            } else if let Some(negated) = pattern.strip_prefix(b"!") {
                if matches_glob(negated, name.as_bytes()) {
                    return Match::Excluded;
                }
            } else if matches_glob(pattern, name.as_bytes()) {
                result = Match::Yes;
            }
        }
        result
    }

    /// Parses the key.
    ///
    /// # Errors
    /// The key is missing or invalid. The error text gives the reason.
    pub(super) fn parse_key(&self) -> Result<LineKey, &'static str> {
        let (key_type, rest) = split_first_word(self.key);
        let (base64, _comment) = split_first_word(rest);
        if key_type.is_empty() || base64.is_empty() {
            return Err("missing key");
        }
        let is_number = |text: &[u8]| text.iter().all(u8::is_ascii_digit);
        if is_number(key_type) && is_number(base64) {
            return Ok(LineKey::Obsolete);
        }
        let blob = BASE64_ANY_PADDING
            .decode(base64)
            .map_err(|_| "the key is not valid base64")?;
        let key = HostKey::from_blob(&blob).ok_or("not an SSH public key")?;
        if key.key_type().as_bytes() == key_type {
            Ok(LineKey::Key(key))
        } else {
            Err("the key does not have the type that the line states")
        }
    }
}

/// Splits a line after its first word.
fn split_first_word(line: &[u8]) -> (&[u8], &[u8]) {
    let is_blank = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\r');
    let start = line.iter().position(|byte| !is_blank(byte)).unwrap_or(line.len());
    let line = &line[start..];
    line.split_at(line.iter().position(is_blank).unwrap_or(line.len()))
}

/// Returns whether a hashed name, `|1|salt|hash`, matches `name`. Returns `None` if the hashed name is malformed.
fn matches_hash(pattern: &[u8], name: &str) -> Option<bool> {
    let mut parts = pattern.strip_prefix(b"|1|")?.split(|&byte| byte == b'|');
    let (salt, hash, rest) = (parts.next()?, parts.next()?, parts.next());
    let salt = BASE64_ANY_PADDING.decode(salt).ok()?;
    let hash = BASE64_ANY_PADDING.decode(hash).ok()?;
    if rest.is_some() || salt.len() != 20 || hash.len() != 20 {
        return None;
    }
    let mut mac = Hmac::<Sha1>::new_from_slice(&salt).ok()?;
    mac.update(name.as_bytes());
    Some(mac.verify_slice(&hash).is_ok())
}

/// Returns whether a pattern matches a host name, in any case.
fn matches_glob(pattern: &[u8], name: &[u8]) -> bool {
    crate::words::glob::matches_glob_with(pattern, name, u8::eq_ignore_ascii_case)
}

#[cfg(test)]
mod tests {
    use super::super::host_key::tests::key;
    use super::*;

    fn match_hosts(hosts: &str, name: &str) -> Match {
        let line = format!("{hosts} ssh-ed25519 AAAA");
        Line::split(line.as_bytes()).unwrap().matches(name)
    }

    #[test]
    fn patterns_match_as_in_openssh() {
        use Match::{Excluded, No, Yes};
        for (hosts, name, expected) in [
            ("zk1", "zk1", Yes),
            ("ZK1.Example.ORG", "zk1.example.org", Yes),
            ("zk1", "zk1.example.org", No),
            ("zk1.example.org", "zk1", No),
            ("zk?", "zk1", Yes),
            ("zk?", "zk", No),
            ("zk?", "zk12", No),
            ("*", "anything", Yes),
            ("*", "[anything]:2222", Yes),
            ("*.example.org", "a.b.example.org", Yes),
            ("*.example.org", "example.org", No),
            ("10.1.*", "10.1.255.254", Yes),
            ("10.1.*", "110.1.2.3", No),
            ("a,b,c", "b", Yes),
            ("a,b,c", "d", No),
            ("*.example.org,!zk1.example.org", "zk1.example.org", Excluded),
            ("!zk1.example.org,*.example.org", "zk1.example.org", Excluded),
            ("*.example.org,!zk1.example.org", "zk2.example.org", Yes),
            ("!zk1", "zk2", No),
            ("[zk1]:2222", "[zk1]:2222", Yes),
            ("[zk1]:2222", "zk1", No),
            ("[*]:2222", "[zk1]:2222", Yes),
            ("[zk1]:*", "[zk1]:2222", Yes),
            ("zk1", "[zk1]:2222", No),
            ("::1", "::1", Yes),
            ("[::1]:2222", "[::1]:2222", Yes),
            ("a*b*c", "axxbyyc", Yes),
            ("a*b*c", "axxbyy", No),
            ("**", "x", Yes),
            (",,", "x", No),
            (",", "x", No),
            ("!", "x", No),
            ("!!x", "x", No),
        ] {
            assert_eq!(match_hosts(hosts, name), expected, "{hosts:?} and {name:?}");
        }
    }

    /// A search that tries each length for each `*` would never end.
    #[test]
    fn long_patterns_do_not_hang() {
        let pattern = "*a".repeat(20_000);
        let name = "a".repeat(250);
        let (sender, result) = std::sync::mpsc::channel();
        std::thread::spawn(move || sender.send(match_hosts(&format!("{pattern}b"), &name)));
        assert_eq!(result.recv_timeout(std::time::Duration::from_secs(300)), Ok(Match::No));
    }

    #[test]
    fn hashed_name_matches_only_its_own_host() {
        // Output of `ssh-keygen -H` for "zk1.example.org".
        let hosts = "|1|QmdQjp9gDasY0aH5AeUJ7BcFIyY=|zaQiqatBItcru0UBNwpBCHGGadA=";
        let computed = {
            use base64::prelude::BASE64_STANDARD;
            let salt = [9; 20];
            let mut mac = Hmac::<Sha1>::new_from_slice(&salt).unwrap();
            mac.update(b"zk1.example.org");
            let hash = BASE64_STANDARD.encode(mac.finalize().into_bytes());
            format!("|1|{}|{hash}", BASE64_STANDARD.encode(salt))
        };
        assert_eq!(match_hosts(&computed, "zk1.example.org"), Match::Yes);
        assert_eq!(match_hosts(&computed, "zk2.example.org"), Match::No);
        assert_eq!(match_hosts(hosts, "zk1.example.org"), Match::Yes);
        assert_eq!(match_hosts(hosts, "zk2.example.org"), Match::No);
    }

    #[test]
    fn malformed_hashes_are_unreadable() {
        for hosts in [
            "|",
            "|1|",
            "|1|abc",
            "|1|abc|def",
            "|2|QmdQjp9gDasY0aH5AeUJ7BcFIyY=|zaQiqatBItcru0UBNwpBCHGGadA=",
            "|1|!!!!|zaQiqatBItcru0UBNwpBCHGGadA=",
            "|1|QmdQjp9gDasY0aH5AeUJ7BcFIyY=|zaQiqatBItcru0UBNwpBCHGGadA=|x",
        ] {
            assert_eq!(match_hosts(hosts, "zk1"), Match::Unreadable, "{hosts:?}");
        }
    }

    #[test]
    fn skips_blank_lines_and_comments() {
        for line in [
            "",
            " ",
            "\t",
            "\r",
            "#",
            "# a comment",
            "  # a comment",
            "#a ssh-ed25519 AAAA",
        ] {
            assert_eq!(Line::split(line.as_bytes()), None, "{line:?}");
        }
    }

    #[test]
    fn parses_markers() {
        for (line, marker) in [
            ("a ssh-rsa AAAA", Marker::None),
            ("@cert-authority a ssh-rsa AAAA", Marker::CertAuthority),
            ("@revoked\ta ssh-rsa AAAA", Marker::Revoked),
            (" @revoked  a ssh-rsa AAAA", Marker::Revoked),
            ("@Revoked a ssh-rsa AAAA", Marker::Unknown),
            ("@revoked,x a ssh-rsa AAAA", Marker::Unknown),
            ("@ a ssh-rsa AAAA", Marker::Unknown),
        ] {
            let line = Line::split(line.as_bytes()).unwrap();
            assert_eq!(line.marker, marker);
            assert_eq!(line.matches("a"), Match::Yes);
        }
    }

    #[test]
    fn parses_keys() {
        let key = key("ssh-ed25519", 1);
        let base64 = key.base64();
        for line in [
            format!("a ssh-ed25519 {base64}"),
            format!("a ssh-ed25519 {base64} a comment # with a hash"),
            format!("a\tssh-ed25519\t{base64}\r"),
            format!("a ssh-ed25519 {}", base64.trim_end_matches('=')),
        ] {
            let line = Line::split(line.as_bytes()).unwrap();
            assert_eq!(line.parse_key(), Ok(LineKey::Key(key.clone())));
        }
        assert_eq!(
            Line::split(b"a 1024 35 1477").unwrap().parse_key(),
            Ok(LineKey::Obsolete)
        );
    }

    #[test]
    fn rejects_invalid_keys() {
        let other = key("ssh-rsa", 1).base64();
        for rest in [
            String::new(),
            "ssh-ed25519".to_owned(),
            "ssh-ed25519 ".to_owned(),
            "ssh-ed25519 !!!!".to_owned(),
            "ssh-ed25519 AAAA".to_owned(),
            "ssh-ed25519 /////w==".to_owned(),
            format!("ssh-ed25519 {other}"),
            format!("{other} ssh-ed25519"),
        ] {
            let line = format!("a {rest}");
            assert!(Line::split(line.as_bytes()).unwrap().parse_key().is_err(), "{rest:?}");
        }
        assert!(Line::split(b"a \xff\xfe \xff\xfe").unwrap().parse_key().is_err());
    }

    #[test]
    fn accepts_lines_with_invalid_utf_8() {
        let line = Line::split(b"\xff\xfe,zk1 ssh-ed25519 AAAA").unwrap();
        assert_eq!(line.matches("zk1"), Match::Yes);
        assert_eq!(line.matches("zk2"), Match::No);
        assert_eq!(Line::split(b"\0\0\0").unwrap().matches("zk1"), Match::No);
    }
}
