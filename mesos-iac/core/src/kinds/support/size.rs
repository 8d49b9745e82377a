//! Parses and formats sizes with binary units.

/// Parses a size with a binary unit, such as `512M` or `2GiB`, into bytes.
pub(in crate::kinds) fn parse_size(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let shift = match unit.strip_suffix("iB").unwrap_or(unit) {
        "k" | "K" => 10,
        "m" | "M" => 20,
        "g" | "G" => 30,
        "t" | "T" => 40,
        _ => return None,
    };
    number
        .parse::<u64>()
        .ok()?
        .checked_mul(1 << shift)
        .filter(|size| *size > 0)
}

/// Formats a size in the largest unit that keeps it exact.
pub(in crate::kinds) fn format_size(bytes: u64) -> String {
    let units = [(40, "T"), (30, "G"), (20, "M"), (10, "K")];
    let unit = units
        .iter()
        .find(|(shift, _)| bytes > 0 && bytes.trailing_zeros() >= *shift);
    unit.map_or_else(
        || format!("{bytes} bytes"),
        |(shift, unit)| format!("{}{unit}", bytes >> shift),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_need_a_unit() {
        assert_eq!(parse_size("2GiB"), Some(2 << 30));
        assert_eq!(parse_size("1536m").map(format_size).unwrap(), "1536M");
        for text in ["2", "0G", "G", "1.5G", "-1G", "2GB", "99999999999T"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
    }
}
