//! Tests that a parser returns a value or an error for input that was cut and changed. `PROPTEST_CASES` sets the number
//! of inputs for each parser.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{TestError, TestRunner};
use std::fmt::Debug;

/// Characters of each length in UTF-8, some of which are white space or change their length with their case. Also
/// delimiters, and numbers at the limits of integer types.
const INSERTS: &str = "é € 🦀 İ ß ٣ \u{a0} \u{2028} \u{feff} \0 \t \n \r \" ' \\ [ ] { } ( ) % $ # * - , . / : = | \
    0 255 65536 4294967295 9223372036854775807 18446744073709551616";

#[derive(Debug, Clone)]
enum Damage {
    Truncate,
    Remove(usize),
    Insert(Vec<u8>),
    /// Keeps the offsets of a binary format.
    Overwrite(Vec<u8>),
    /// Inserts another part of the input, which has the words of its format.
    Copy(Index, usize),
}

impl Damage {
    fn apply(&self, input: &mut Vec<u8>, place: Index) {
        let range = |place: Index, length: usize| {
            let start = place.index(input.len() + 1);
            start..input.len().min(start + length)
        };
        let (removed, added) = match self {
            Self::Truncate => (input.len(), Vec::new()),
            Self::Remove(length) => (*length, Vec::new()),
            Self::Insert(bytes) => (0, bytes.clone()),
            Self::Overwrite(bytes) => (bytes.len(), bytes.clone()),
            Self::Copy(source, length) => (0, input[range(*source, *length)].to_vec()),
        };

        let removed = range(place, removed);
        input.splice(removed, added);
    }
}

fn damage_one_of(samples: Vec<Vec<u8>>) -> impl Strategy<Value = Vec<u8>> {
    let bytes = prop_oneof![
        3 => select(INSERTS.split(' ').map(Vec::from).collect::<Vec<Vec<u8>>>()),
        1 => select(vec![vec![b' '], vec![0; 4], vec![0xff; 4]]),
        1 => prop::collection::vec(any::<u8>(), 1..4),
    ]
    .boxed();
    let damage = prop_oneof![
        1 => Just(Damage::Truncate),
        2 => (1..12_usize).prop_map(Damage::Remove),
        3 => bytes.clone().prop_map(Damage::Insert),
        4 => bytes.prop_map(Damage::Overwrite),
        2 => (any::<Index>(), 1..24_usize).prop_map(|(source, length)| Damage::Copy(source, length)),
    ];

    let damages = prop::collection::vec((damage, any::<Index>()), 1..4);
    (select(samples), damages).prop_map(|(mut input, damages)| {
        for (damage, place) in damages {
            damage.apply(&mut input, place);
        }
        input
    })
}

/// Asserts that `parse` accepts each sample, and that no damaged sample makes it panic.
pub(crate) fn check_bytes<T, E: Debug>(samples: &[impl AsRef<[u8]>], parse: impl Fn(&[u8]) -> Result<T, E>) {
    let samples = samples.iter().map(|sample| sample.as_ref().to_vec()).collect();
    run(samples, &|input| parse(input).err().map(|error| format!("{error:?}")));
}

/// Checks a parser of text, like [`check_bytes`].
pub(crate) fn check_text<T, E: Debug>(samples: &[impl AsRef<[u8]>], parse: impl Fn(&str) -> Result<T, E>) {
    check_bytes(samples, |input| parse(&String::from_utf8_lossy(input)));
}

// Without type parameters, the runner is compiled only once.
fn run(samples: Vec<Vec<u8>>, find_error: &dyn Fn(&[u8]) -> Option<String>) {
    for sample in &samples {
        assert_eq!(find_error(sample), None, "sample b\"{}\"", sample.escape_ascii());
    }

    let mut runner = TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::default()
    });
    let result = runner.run(&damage_one_of(samples), |input| {
        find_error(&input);
        Ok(())
    });
    match result {
        Err(TestError::Fail(reason, input)) => panic!("input b\"{}\": {reason}", input.escape_ascii()),
        other => other.unwrap(),
    }
}
