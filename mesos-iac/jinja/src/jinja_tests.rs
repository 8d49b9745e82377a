//! The tests of Jinja and Ansible, as in `x is defined`.

use crate::arguments::{self, Call, Function, moving, probing, reading, typing};
use crate::error::{Result, invalid};
use crate::filters::{self, short_name};
use crate::methods::has_case;
use crate::operators::{compare, operate, order, position_of};
use crate::values::{as_text, check_public, is_list, is_map, is_missing, items, list, type_name};
use crate::{pattern, secrets, spelling};
use minijinja::Value;

const TESTS: &[Function] = &[
    probing("defined", "", |c| Ok((!is_missing(c.value)).into())),
    probing("undefined", "", |c| Ok(is_missing(c.value).into())),
    typing("none", "", |c| has_type(c, &["NoneType"])),
    typing("boolean", "", |c| has_type(c, &["bool"])),
    typing("integer", "", |c| has_type(c, &["int"])),
    typing("float", "", |c| has_type(c, &["float"])),
    typing("number", "", |c| has_type(c, &["int", "float", "bool"])),
    typing("string", "", |c| has_type(c, &["str"])),
    typing("mapping", "", |c| has_type(c, &["dict"])),
    typing("iterable sequence", "", |c| {
        has_type(c, &["str", "list", "tuple", "dict"])
    }),
    typing("true false", "", |c| {
        secrets::check_known_type(c.value, &format_args!("test `{}`", c.name))?;
        Ok((type_name(c.value) == "bool" && c.value.is_true() == (c.name == "true")).into())
    }),
    typing("sameas", "other", |c| {
        let other = c.required("other")?;
        secrets::check_known_type(c.value, &"test `sameas`")?;
        Ok((type_name(c.value) == type_name(other) && compare(c.value, "==", other)?).into())
    }),
    typing("eq == equalto", "other", |c| holds(c, "==")),
    typing("ne !=", "other", |c| holds(c, "!=")),
    moving("lt < lessthan", "other", |c| holds(c, "<")),
    moving("le <=", "other", |c| holds(c, "<=")),
    typing("gt > greaterthan", "other", |c| holds(c, ">")),
    moving("ge >=", "other", |c| holds(c, ">=")),
    typing("in", "other", |c| holds(c, "in")),
    moving("contains", "item", |c| {
        compare(c.required("item")?, "in", c.value).map(Value::from)
    }),
    reading("odd even", "", |c| {
        Ok((operate(c.value, "%", &2.into())? == Value::from(i32::from(c.name == "odd"))).into())
    }),
    reading("divisibleby", "num", |c| {
        Ok((!operate(c.value, "%", c.required("num")?)?.is_true()).into())
    }),
    reading("lower upper", "", |c| {
        Ok(has_case(&c.spelled()?, c.name == "upper").into())
    }),
    reading("filter", "", |c| Ok(filters::find(c.input()?).is_some().into())),
    reading("test", "", |c| Ok(find(c.input()?).is_some().into())),
    reading("any", "", |c| Ok(c.items()?.iter().any(Value::is_true).into())),
    reading("all", "", |c| Ok(c.items()?.iter().all(Value::is_true).into())),
    typing("truthy falsy", "convert_bool", |c| {
        if c.is_set("convert_bool") || !secrets::is_filled(c.value) {
            check_public(c.value, &format_args!("test `{}`", c.name))?;
        }
        let word = c
            .value
            .as_str()
            .filter(|_| c.is_set("convert_bool"))
            .map(|text| text.trim().to_lowercase());
        let is_denial = word.is_some_and(|word| ["n", "no", "off", "0", "false", "f"].contains(&word.as_str()));
        Ok(((c.value.is_true() && !is_denial) == (c.name == "truthy")).into())
    }),
    reading("subset issubset", "other", |c| is_subset(c.value, c.required("other")?)),
    reading("superset issuperset", "other", |c| {
        is_subset(c.required("other")?, c.value)
    }),
    reading("abs is_abs", "", |c| Ok(c.input()?.starts_with('/').into())),
    reading(
        "match search regex",
        "pattern ignorecase multiline match_type",
        matches_pattern,
    ),
    reading(
        "version version_compare",
        "version operator strict version_type",
        compare_versions,
    ),
    reading("ip ip_address ipv4 ipv4_address ipv6 ipv6_address", "", |c| {
        let text = c.spelled()?;
        let network = text
            .parse::<ipnet::IpNet>()
            .ok()
            .filter(|_| !c.name.ends_with("address"));
        let network = network.filter(|network| network.addr() == network.network());
        let address = text.parse().ok().or(network.map(|network| network.addr()));
        Ok(address
            .is_some_and(|address: std::net::IpAddr| !c.name.contains(if address.is_ipv4() { '6' } else { '4' }))
            .into())
    }),
];

pub(crate) fn find(name: &str) -> Option<&'static Function> {
    arguments::find(TESTS, short_name(name))
}

/// Returns the names of all tests, without the names of their collections.
pub fn jinja_test_names() -> impl Iterator<Item = &'static str> {
    TESTS.iter().flat_map(|test| test.names.split(' '))
}

fn has_type(c: &Call<'_>, types: &[&str]) -> Result<Value> {
    if !["none", "mapping"].contains(&c.name) {
        secrets::check_known_type(c.value, &format_args!("test `{}`", c.name))?;
    }
    let name = type_name(c.value).split(' ').next().unwrap_or_default();
    Ok(types.contains(&name).into())
}

fn holds(c: &Call<'_>, operator: &str) -> Result<Value> {
    compare(c.value, operator, c.required("other")?).map(Value::from)
}

fn is_subset(part: &Value, whole: &Value) -> Result<Value> {
    let whole = items(whole)?;
    let found = items(part)?
        .iter()
        .map(|item| position_of(item, &whole))
        .collect::<Result<Vec<_>>>()?;
    Ok(found.iter().all(Option::is_some).into())
}

fn matches_pattern(c: &Call<'_>) -> Result<Value> {
    if is_list(c.value) || is_map(c.value) {
        as_text(c.value)?;
    }
    let pattern = filters::pattern_with_flags(c)?;
    // Global flags must stay at the start.
    let flags = pattern.split_inclusive(')').take_while(|group| {
        group
            .strip_prefix("(?")
            .and_then(|flags| flags.strip_suffix(')'))
            .is_some_and(|flags| flags.chars().all(|flag| flag.is_ascii_lowercase()))
    });
    let (flags, body) = pattern.split_at(flags.map(str::len).sum());
    let pattern = match c.text_or("match_type", c.name)? {
        "match" => format!(r"{flags}\A(?:{body})"),
        "fullmatch" => format!(r"{flags}\A(?:{body})\Z"),
        "search" | "regex" => pattern.clone(),
        other => {
            return Err(invalid(format!(
                "unknown `match_type` {other:?}: expected `match`, `fullmatch` or `search`"
            )));
        }
    };
    Ok(pattern::compile_pattern(&pattern)
        .map_err(invalid)?
        .is_match(&c.spelled()?)
        .map_err(invalid)?
        .into())
}

fn compare_versions(c: &Call<'_>) -> Result<Value> {
    let scheme = c.text_or("version_type", if c.is_set("strict") { "strict" } else { "loose" })?;
    let parse = |value: &Value| {
        let text = spelling::text(value)?;
        let key = match scheme {
            _ if !value.is_true() => None,
            "loose" => Some(loose_version(&text)),
            "strict" => strict_version(&text),
            "semver" | "semantic" => semantic_version(&text),
            _ => {
                return Err(invalid(format!(
                    "unsupported `version_type` {scheme:?}: expected `loose`, `strict` or `semver`"
                )));
            }
        };
        key.ok_or_else(|| invalid(format!("invalid {scheme} version {text:?}")))
    };
    let ordering = order(&parse(c.value)?, &parse(c.required("version")?)?)?;
    Ok(Value::from(match c.text_or("operator", "eq")? {
        "==" | "=" | "eq" => ordering.is_eq(),
        "!=" | "<>" | "ne" => ordering.is_ne(),
        "<" | "lt" => ordering.is_lt(),
        "<=" | "le" => ordering.is_le(),
        ">" | "gt" => ordering.is_gt(),
        ">=" | "ge" => ordering.is_ge(),
        other => {
            return Err(invalid(format!(
                "unknown operator {other:?}: expected one such as `>=`"
            )));
        }
    }))
}

fn number_or_text(part: &str) -> Value {
    let number = part.parse::<u64>().ok().filter(|_| !part.starts_with('+'));
    number.map_or_else(|| part.into(), Value::from)
}

/// Splits a version into numbers, words and other text. Dots only separate.
pub(crate) fn loose_version(text: &str) -> Value {
    let class = |c: &char| (c.is_ascii_digit(), c.is_ascii_lowercase());
    list(text.split('.').flat_map(|part| {
        let characters: Vec<char> = part.chars().collect();
        let runs = characters.chunk_by(|one, two| class(one) == class(two));
        runs.map(|run| number_or_text(&String::from_iter(run)))
            .collect::<Vec<_>>()
    }))
}

/// Parses `1.2`, `1.2.3` or `1.2.3b4`.
fn strict_version(text: &str) -> Option<Value> {
    let (release, stage) = text.split_at(text.find(['a', 'b']).unwrap_or(text.len()));
    let mut key: Vec<u64> = release
        .split('.')
        .map(|part| part.parse().ok())
        .collect::<Option<_>>()?;
    (2..=3).contains(&key.len()).then(|| key.resize(3, 0))?;
    match stage.split_at_checked(1) {
        Some((letter, number)) => key.extend([u64::from(letter == "b"), number.parse().ok()?]),
        None => key.push(2),
    }
    Some(list(key))
}

fn semantic_version(text: &str) -> Option<Value> {
    let text = text.split('+').next()?;
    let (release, stage) = text.split_once('-').unwrap_or((text, ""));
    let numbers: Vec<u64> = release
        .split('.')
        .map(|part| part.parse().ok())
        .collect::<Option<_>>()?;
    // A release follows its pre-releases, and a number precedes a word.
    let labels = stage
        .split('.')
        .map(number_or_text)
        .map(|label| list([label.as_str().is_some().into(), label]));
    (numbers.len() == 3).then(|| list([list(numbers), stage.is_empty().into(), list(labels)]))
}
