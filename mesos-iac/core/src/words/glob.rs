//! Matches names against patterns, in which `*` matches any text and `?` matches one symbol.

/// Returns whether a name matches a pattern, character by character.
pub(crate) fn matches_glob(pattern: &str, name: &str) -> bool {
    let (pattern, name): (Vec<char>, Vec<char>) = (pattern.chars().collect(), name.chars().collect());
    matches_glob_with(&pattern, &name, char::eq)
}

/// Returns whether a name matches a pattern, with symbols that `is_same` compares.
///
/// After a mismatch, the search backtracks only to the last `*`, which then matches one more symbol. The running time
/// is therefore at most proportional to the pattern's length times the name's length.
pub(crate) fn matches_glob_with<T: PartialEq + From<u8>>(
    pattern: &[T],
    name: &[T],
    is_same: fn(&T, &T) -> bool,
) -> bool {
    let (star, any) = (T::from(b'*'), T::from(b'?'));
    let (mut index, mut matched) = (0, 0);
    let mut last_star: Option<(usize, usize)> = None;
    while matched < name.len() {
        match pattern.get(index) {
            Some(symbol) if *symbol == star => {
                last_star = Some((index, matched));
                index += 1;
            }
            Some(symbol) if *symbol == any || is_same(symbol, &name[matched]) => {
                index += 1;
                matched += 1;
            }
            _ => match last_star {
                Some((place, end)) => {
                    last_star = Some((place, end + 1));
                    index = place + 1;
                    matched = end + 1;
                }
                None => return false,
            },
        }
    }
    pattern[index..].iter().all(|symbol| *symbol == star)
}
