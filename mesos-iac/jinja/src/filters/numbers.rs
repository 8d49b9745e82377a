use crate::arguments::{Call, Function, reading};
use crate::error::{Result, invalid};
use crate::large_integers;
use crate::values::{as_float, as_integer, as_text, integer, list, wrong_type};
use minijinja::Value;
use rand_mt::Mt;
use sha2::{Digest as _, Sha512};

pub(crate) const MISSING_SEED: &str =
    "missing `seed`: each run must render the same text, so add `seed=inventory_hostname`";

const UNITS: &str = "KMGTPEZY";

pub(super) const FILTERS: &[Function] = &[
    reading("bool", "", |c| {
        Ok(Value::from(match c.value.as_str() {
            Some(text) => ["yes", "on", "true", "1"].contains(&text.to_lowercase().as_str()),
            None => as_float(c.value).is_ok_and(|number| number.total_cmp(&1.0).is_eq()),
        }))
    }),
    reading("int", "default base", |c| {
        let exact = match c.value.as_str() {
            Some(text) => parse_integer(text, c.integer_or("base", 10)?),
            None if large_integers::is_large(c.value) => Some(c.value.clone()),
            None => as_integer(c.value).ok().map(integer),
        };
        let truncated = || large_integers::parse(&format!("{:.0}", to_float(c.value)?.trunc()), 10);
        Ok(exact
            .or_else(truncated)
            .or_else(|| c.given("default").cloned())
            .unwrap_or_else(|| 0.into()))
    }),
    reading("float", "default", |c| {
        if large_integers::is_large(c.value) {
            return Err(wrong_type(c.value, "a smaller number"));
        }
        Ok(to_float(c.value)
            .map(Value::from)
            .or_else(|| c.given("default").cloned())
            .unwrap_or_else(|| 0.0.into()))
    }),
    reading("abs", "", |c| match as_integer(c.value) {
        Ok(number) => Ok(integer(number.saturating_abs())),
        Err(_) => Ok(as_float(c.value)?.abs().into()),
    }),
    reading("round", "precision method", round),
    reading("pow", "exponent", |c| {
        Ok(as_float(c.value)?.powf(as_float(c.required("exponent")?)?).into())
    }),
    reading("root", "base", |c| {
        Ok(as_float(c.value)?
            .powf(c.optional("base").map_or(Ok(2.0), as_float)?.recip())
            .into())
    }),
    reading("log", "base", |c| {
        Ok(Value::from(match c.optional("base") {
            Some(base) if *base == Value::from(10) => as_float(c.value)?.log10(),
            Some(base) => as_float(c.value)?.ln() / as_float(base)?.ln(),
            None => as_float(c.value)?.ln(),
        }))
    }),
    reading("human_readable", "isbits unit", |c| {
        let size = as_float(c.value)?;
        let power = match c.optional("unit") {
            Some(unit) => power_of_unit(as_text(unit)?).unwrap_or(0),
            None => largest_power(size, 1024.0),
        };
        let unit = if c.is_set("isbits") { "bits" } else { "Bytes" };
        let unit = unit_prefix(power).map_or_else(|| unit.to_owned(), |prefix| format!("{prefix}{}", &unit[..1]));
        Ok(format!("{:.2} {unit}", size / 1024_f64.powi(power)).into())
    }),
    reading("human_to_bytes", "default_unit isbits", |c| {
        let text = c.spelled()?;
        let (digits, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
        let unit = if unit.is_empty() {
            c.text_or("default_unit", "B")?
        } else {
            unit.trim()
        };
        let suffixes = if c.is_set("isbits") {
            ["b", "bit"]
        } else {
            ["B", "byte"]
        };
        let is_valid =
            unit.len() == 1 || unit.get(1..) == Some(suffixes[0]) || unit.to_lowercase().contains(suffixes[1]);
        let size = digits
            .trim()
            .parse::<f64>()
            .ok()
            .zip(power_of_unit(unit).filter(|_| is_valid));
        let bytes = size.and_then(|(number, power)| truncate((number * 1024_f64.powi(power)).round_ties_even()));
        bytes
            .map(integer)
            .ok_or_else(|| invalid(format!("invalid size {text:?}: expected one such as `10 MB`")))
    }),
    reading("filesizeformat", "binary", |c| {
        let size = to_float(c.value).ok_or_else(|| wrong_type(c.value, "a number"))?;
        let (base, infix) = if c.is_set("binary") {
            (1024.0, "i")
        } else {
            (1000.0, "")
        };
        let power = largest_power(size, base);
        Ok(Value::from(match unit_prefix(power) {
            Some('K') if infix.is_empty() => format!("{:.1} kB", size / base),
            Some(prefix) => format!("{:.1} {prefix}{infix}B", size / base.powi(power)),
            None if size.total_cmp(&1.0).is_eq() => "1 Byte".to_owned(),
            None => format!("{} Bytes", size.trunc()),
        }))
    }),
    reading("random", "start step seed", |c| {
        let mut random = seeded(c)?;
        let Ok(end) = as_integer(c.value) else {
            let items = c.items()?;
            return Ok(items[usize::try_from(below(&mut random, items.len() as i128)?).map_err(invalid)?].clone());
        };
        let (start, step) = (c.integer_or("start", 0)?, c.integer_or("step", 1)?.max(1));
        Ok(integer(
            start + step * below(&mut random, end.saturating_sub(start).saturating_add(step - 1) / step)?,
        ))
    }),
    reading("shuffle", "seed", |c| {
        let (mut random, mut items) = (seeded(c)?, c.items()?);
        for index in (1..items.len()).rev() {
            items.swap(
                index,
                below(&mut random, index as i128 + 1)?.try_into().map_err(invalid)?,
            );
        }
        Ok(list(items))
    }),
];

/// Removes the underscores of a number. Each must be between two digits.
fn without_separators(text: &str) -> Option<String> {
    text.trim()
        .split('_')
        .map(|part| (!part.is_empty()).then_some(part))
        .collect()
}

fn parse_integer(text: &str, base: i128) -> Option<Value> {
    let text = without_separators(text)?.to_lowercase();
    let prefix = [(2, "0b"), (8, "0o"), (16, "0x")]
        .into_iter()
        .find(|(radix, prefix)| [0, *radix].contains(&base) && text.trim_start_matches(['+', '-']).starts_with(prefix));
    let (radix, prefix) = prefix.unwrap_or((if base == 0 { 10 } else { base }, ""));
    large_integers::parse(
        &text.replacen(prefix, "", 1),
        u32::try_from(radix).ok().filter(|radix| (2..=36).contains(radix))?,
    )
}

fn to_float(value: &Value) -> Option<f64> {
    value
        .as_str()
        .map_or_else(|| as_float(value).ok(), |text| without_separators(text)?.parse().ok())
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the range is checked, and the fraction is dropped on purpose"
)]
fn truncate(number: f64) -> Option<i128> {
    (number.abs() < 1e38).then_some(number as i128)
}

fn round(c: &Call<'_>) -> Result<Value> {
    let number = as_float(c.value)?;
    let digits = i32::try_from(c.integer_or("precision", 0)?.clamp(-38, 300)).map_err(invalid)?;
    let scale = 10_f64.powi(digits);
    let rounded = match (c.text_or("method", "common")?, usize::try_from(digits)) {
        // Adding zero removes the sign of -0.0.
        ("ceil", _) => return Ok(((number * scale).ceil() / scale + 0.0).into()),
        ("floor", _) => return Ok(((number * scale).floor() / scale).into()),
        // Formatting rounds the exact binary value, as Python does.
        ("common", Ok(digits)) => format!("{number:.digits$}").parse().map_err(invalid)?,
        ("common", Err(_)) => (number / 10_f64.powi(-digits)).round_ties_even() * 10_f64.powi(-digits),
        (other, _) => {
            return Err(invalid(format!(
                "unknown method {other:?}: expected `common`, `ceil` or `floor`"
            )));
        }
    };
    Ok(match as_integer(c.value) {
        Ok(exact) if digits >= 0 => integer(exact),
        Ok(_) => truncate(rounded).map(integer).into(),
        Err(_) => rounded.into(),
    })
}

fn largest_power(size: f64, base: f64) -> i32 {
    (1..=8).rev().find(|power| size >= base.powi(*power)).unwrap_or(0)
}

fn unit_prefix(power: i32) -> Option<char> {
    UNITS
        .chars()
        .zip(1..)
        .find(|(_, known)| *known == power)
        .map(|(prefix, _)| prefix)
}

fn power_of_unit(unit: &str) -> Option<i32> {
    let prefix = unit.chars().next()?.to_ascii_uppercase();
    "B".chars()
        .chain(UNITS.chars())
        .zip(0..)
        .find(|(known, _)| *known == prefix)
        .map(|(_, power)| power)
}

/// Returns the generator that Python's `random.Random(seed)` creates.
fn seeded(c: &Call<'_>) -> Result<Mt> {
    let seed = c.optional("seed").ok_or_else(|| invalid(MISSING_SEED))?;
    let bytes = match seed.as_str() {
        Some(text) => [text.as_bytes(), &Sha512::digest(text)].concat(),
        None => as_integer(seed)?.unsigned_abs().to_be_bytes().to_vec(),
    };
    let mut key: Vec<u32> = bytes
        .rchunks(4)
        .map(|word| word.iter().fold(0, |sum, byte| sum << 8 | u32::from(*byte)))
        .collect();
    key.truncate(key.iter().rposition(|word| *word != 0).unwrap_or(0) + 1);
    Ok(Mt::new_with_key(key))
}

/// Draws an integer from 0 to `end`, exclusive, as Python does.
fn below(random: &mut Mt, end: i128) -> Result<i128> {
    if end <= 0 {
        return Err(invalid("there is nothing to choose from"));
    }
    let bits = end.ilog2() + 1;
    loop {
        let words = (0..bits)
            .step_by(32)
            .map(|shift| i128::from(random.next_u32() >> (shift + 32).saturating_sub(bits)) << shift);
        if let Some(number) = Some(words.sum()).filter(|number| *number < end) {
            return Ok(number);
        }
    }
}
