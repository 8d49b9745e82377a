use crate::arguments::{Call, Function, reading, typing};
use crate::error::{Result, invalid};
use crate::spelling::{self, JsonStyle, KeyOrder};
use crate::values::{as_text, dict, is_list, is_map, is_missing, item, items, list, pairs};
use crate::variables::Ordered;
use crate::yaml::{self, YamlStyle};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libyaml_safer::ScalarStyle;
use minijinja::Value;
use sha2::Digest;
use std::fmt::Write as _;

/// The namespace of the UUIDs that Ansible derives from names.
const UUID_NAMESPACE: &str = "361E6D51-FAEC-444A-9079-341386DA8E2E";

pub(super) const FILTERS: &[Function] = &[
    typing("to_json", "* indent sort_keys separators ensure_ascii", |c| {
        to_json(c, None).map(Value::from)
    }),
    typing("to_nice_json", "indent sort_keys * separators ensure_ascii", |c| {
        to_json(c, Some(4)).map(Value::from)
    }),
    reading("tojson", "indent", |c| {
        let escape = |json: String, c: char| json.replace(c, &format!("\\u{:04x}", u32::from(c)));
        Ok("<>&'".chars().fold(to_json(c, None)?, escape).into())
    }),
    reading("from_json", "", |c| {
        serde_json::from_str(c.input()?)
            .map(|Ordered(value)| value)
            .map_err(|error| invalid(format!("invalid JSON: {error}")))
    }),
    reading(
        "to_yaml",
        "* indent width sort_keys default_flow_style default_style explicit_start explicit_end",
        to_yaml,
    ),
    reading(
        "to_nice_yaml",
        "indent * width sort_keys default_flow_style default_style explicit_start explicit_end",
        to_yaml,
    ),
    reading("from_yaml", "", |c| {
        c.value.as_str().map_or_else(|| Ok(c.value.clone()), yaml::load)
    }),
    reading("from_yaml_all", "", |c| yaml::load_all(c.input()?).map(list)),
    reading("b64encode", "encoding urlsafe", |c| {
        check_encoding(c)?;
        let encoded = STANDARD.encode(c.spelled()?);
        Ok(if c.is_set("urlsafe") {
            encoded.replace('+', "-").replace('/', "_")
        } else {
            encoded
        }
        .into())
    }),
    reading("b64decode", "encoding urlsafe", |c| {
        check_encoding(c)?;
        let text = if c.is_set("urlsafe") {
            c.spelled()?.replace('-', "+").replace('_', "/")
        } else {
            c.spelled()?
        };
        let bytes = STANDARD.decode(text.replace(|c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c), ""));
        let text = String::from_utf8(bytes.map_err(|_| invalid("invalid Base64"))?);
        text.map(Value::from)
            .map_err(|_| invalid("the decoded bytes are not UTF-8 text"))
    }),
    reading("hash", "hashtype", |c| {
        hash(c.text_or("hashtype", "sha1")?, &c.spelled()?)
    }),
    reading("checksum sha1", "", |c| hash("sha1", &c.spelled()?)),
    reading("md5", "", |c| hash("md5", &c.spelled()?)),
    reading("to_uuid", "namespace", |c| {
        let namespace = u128::from_str_radix(&c.text_or("namespace", UUID_NAMESPACE)?.replace('-', ""), 16);
        let namespace = namespace
            .map_err(|_| invalid("invalid `namespace`: expected a UUID"))?
            .to_be_bytes();
        let mut bytes = sha1::Sha1::digest([&namespace, c.spelled()?.as_bytes()].concat());
        (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x50, bytes[8] & 0x3f | 0x80);
        Ok([0..4, 4..6, 6..8, 8..10, 10..16]
            .map(|range| hex(&bytes[range]))
            .join("-")
            .into())
    }),
    reading("urlencode", "", |c| {
        if !is_map(c.value) && !is_list(c.value) {
            return Ok(percent_encode(&c.spelled()?, "/").into());
        }
        let encode =
            |value: &Value| Ok::<_, minijinja::Error>(percent_encode(&spelling::text(value)?, " ").replace(' ', "+"));
        let entries = pairs(c.value)?
            .into_iter()
            .map(|(key, value)| Ok(format!("{}={}", encode(&key)?, encode(&value)?)));
        Ok(entries.collect::<Result<Vec<_>>>()?.join("&").into())
    }),
    reading("urlsplit", "query", |c| match c.text_or("query", "")? {
        "" => Ok(split_url(c.input()?)),
        name => Some(item(&split_url(c.input()?), &name.into())?)
            .filter(|part| !is_missing(part))
            .ok_or_else(|| invalid(format!("unknown part {name:?} of a URL"))),
    }),
];

fn to_json(c: &Call<'_>, default_indent: Option<usize>) -> Result<String> {
    let indent = match c.given("indent") {
        Some(indent) if indent.is_none() || indent.as_str().is_some() => indent.as_str().map(ToOwned::to_owned),
        Some(_) => Some(" ".repeat(c.size_or("indent", 0)?)),
        None => default_indent.map(|width| " ".repeat(width)),
    };
    let is_nice = default_indent.is_some();
    let separators = match c
        .optional("separators")
        .filter(|_| !is_nice)
        .map(items)
        .transpose()?
        .as_deref()
    {
        Some([item, key]) => [as_text(item)?, as_text(key)?].map(ToOwned::to_owned),
        Some(_) => return Err(invalid("invalid `separators`: expected two texts")),
        None => [if indent.is_some() || is_nice { "," } else { ", " }, ": "].map(ToOwned::to_owned),
    };
    let sorts_keys = c.flag_or("sort_keys", c.name != "to_json");
    JsonStyle {
        indent,
        separators,
        order: match c.name {
            _ if !sorts_keys => KeyOrder::Given,
            "tojson" => KeyOrder::ByValue,
            _ => KeyOrder::BySpelling,
        },
        is_ascii: c.flag_or("ensure_ascii", true),
    }
    .dump(c.value)
}

fn to_yaml(c: &Call<'_>) -> Result<Value> {
    let is_nice = c.name == "to_nice_yaml";
    let number =
        |name, default| Ok::<_, minijinja::Error>(i32::try_from(c.integer_or(name, default)?).unwrap_or(i32::MAX));
    let style = YamlStyle {
        is_flow: match c.given("default_flow_style") {
            Some(style) => (!style.is_none()).then(|| style.is_true()),
            None => is_nice.then_some(false),
        },
        scalars: match c.text_or("default_style", "")? {
            "'" => ScalarStyle::SingleQuoted,
            "\"" => ScalarStyle::DoubleQuoted,
            "|" => ScalarStyle::Literal,
            ">" => ScalarStyle::Folded,
            _ => ScalarStyle::Plain,
        },
        indent: number("indent", if is_nice { 4 } else { 2 })?,
        width: number("width", 80)?,
        sorts_keys: c.flag_or("sort_keys", true),
        markers: [c.is_set("explicit_start"), c.is_set("explicit_end")],
    };
    style.dump(c.value).map(Value::from)
}

fn check_encoding(c: &Call<'_>) -> Result<()> {
    match c.text_or("encoding", "utf-8")?.to_lowercase().as_str() {
        "utf-8" | "utf8" => Ok(()),
        other => Err(invalid(format!("unsupported encoding {other:?}: expected `utf-8`"))),
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        _ = write!(text, "{byte:02x}");
        text
    })
}

fn hash(algorithm: &str, text: &str) -> Result<Value> {
    Ok(Value::from(match algorithm.to_lowercase().as_str() {
        "md5" => hex(&md5::Md5::digest(text)),
        "sha1" => hex(&sha1::Sha1::digest(text)),
        "sha224" => hex(&sha2::Sha224::digest(text)),
        "sha256" => hex(&sha2::Sha256::digest(text)),
        "sha384" => hex(&sha2::Sha384::digest(text)),
        "sha512" => hex(&sha2::Sha512::digest(text)),
        _ => {
            return Err(invalid(format!(
                "unsupported algorithm {algorithm:?}: expected `md5`, `sha1` or one of SHA-2"
            )));
        }
    }))
}

fn percent_encode(text: &str, kept: &str) -> String {
    let is_kept = |c: char| c.is_ascii_alphanumeric() || "_.-~".contains(c) || kept.contains(c);
    let encode = |byte: u8| {
        if is_kept(byte.into()) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(encode).collect()
}

fn split_url(url: &str) -> Value {
    let (rest, fragment) = url.split_once('#').unwrap_or((url, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let is_scheme = |scheme: &str| {
        scheme.starts_with(char::is_alphabetic)
            && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    };
    let (scheme, rest) = rest
        .split_once(':')
        .filter(|(scheme, _)| is_scheme(scheme))
        .unwrap_or(("", rest));
    let (location, path) = rest
        .strip_prefix("//")
        .map_or(("", rest), |rest| rest.split_at(rest.find('/').unwrap_or(rest.len())));
    let (login, server) = location
        .rsplit_once('@')
        .map_or((None, location), |(login, server)| (Some(login), server));
    let (host, port) = server
        .rsplit_once(':')
        .filter(|(_, port)| !port.contains(']'))
        .unwrap_or((server, ""));
    let host = Some(host.trim_matches(['[', ']']).to_lowercase()).filter(|host| !host.is_empty());
    dict([
        ("fragment", Value::from(fragment)),
        ("hostname", host.into()),
        ("netloc", location.into()),
        (
            "password",
            login.and_then(|login| Some(login.split_once(':')?.1)).into(),
        ),
        ("path", path.into()),
        ("port", port.parse::<u16>().ok().into()),
        ("query", query.into()),
        ("scheme", scheme.to_lowercase().into()),
        ("username", login.and_then(|login| login.split(':').next()).into()),
    ])
}
