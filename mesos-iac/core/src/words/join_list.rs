use std::fmt::Display;

/// Maximum number of items that `join_list` shows. Further items are only counted.
const MAX_ITEMS: usize = 5;

/// Joins items for messages, and shortens long lists: `a, b, c, d, e and 2,995 more`. Do not use this function for
/// machine-readable output.
pub fn join_list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items = items.into_iter();
    let first: Vec<String> = items.by_ref().take(MAX_ITEMS).map(|item| item.to_string()).collect();
    let first = first.join(", ");
    match items.count() {
        0 => first,
        remaining => format!("{first} and {} more", format_with_thousands_separators(remaining)),
    }
}

/// Formats a number with thousands separators: `2,995`.
fn format_with_thousands_separators(number: usize) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortens_long_lists() {
        assert_eq!(join_list([1, 2]), "1, 2");
        assert_eq!(join_list(1..=5), "1, 2, 3, 4, 5");
        assert_eq!(join_list(1..=6), "1, 2, 3, 4, 5 and 1 more");
        assert_eq!(join_list(1..=3000), "1, 2, 3, 4, 5 and 2,995 more");
    }

    #[test]
    fn inserts_thousands_separators() {
        for (number, text) in [(7, "7"), (999, "999"), (1000, "1,000"), (12_345_678, "12,345,678")] {
            assert_eq!(format_with_thousands_separators(number), text);
        }
    }
}
