//! Tables of flags, with one row per flag.

/// Defines a typed constant for each flag, and a constant `ALL` that lists the metadata of all these flags.
///
/// Each row has the form `CONSTANT: Type = "flag_name" in "versions", method(…), …;` and is preceded by a doc comment.
/// `flag_name` is the flag's newest name, and `versions` are the versions that use that name. Each `method(…)` calls a
/// builder method of `Facts`, such as `default("1")`. The macro extends the row's doc comment with the flag's name, its
/// versions, and one sentence per method call.
macro_rules! flags {
    ($program:ty; $(
        $(#[$doc:meta])*
        $name:ident: $value:ident $(<$inner:ty>)? = $flag:literal in $spans:tt $(, $method:ident $arguments:tt)*;
    )+) => {
        $(
            $(#[$doc])*
            #[doc = ""]
            #[doc = concat!("`--", $flag, "`", unit!($value), ".", fact!(versions $spans))]
            $(#[doc = fact!($method $arguments)])*
            pub const $name: Flag<$program, $value $(<$inner>)?> = {
                const FACTS: &Facts = &Facts::new($flag, $spans)$(.$method $arguments)*.with_type::<$value $(<$inner>)?>();
                Flag::new(FACTS)
            };
        )+

        pub(in crate::roles::flags) const ALL: &[&Facts] = &[$($name.facts),+];
    };
}

/// Expands to the text that states a flag's time unit in its documentation, such as `, in seconds` for the type
/// `Seconds`. The text is empty for types other than `Seconds` and `Milliseconds`.
macro_rules! unit {
    (Milliseconds) => {
        ", in milliseconds"
    };
    (Seconds) => {
        ", in seconds"
    };
    ($value:ident) => {
        ""
    };
}

/// Expands a `Facts` builder call, such as `min("1")`, to a sentence for the flag's documentation.
macro_rules! fact {
    (versions "") => { "" };
    (versions $spans:literal) => { concat!(" Versions: `", $spans, "`.") };
    (likely ("0.0..")) => { "Probably exists in all versions, but the sources of its library were not read." };
    (likely ($spans:literal)) => { concat!("Probably also in versions `", $spans, "`, whose sources were not read.") };
    (formerly ($name:literal, $spans:literal)) => { concat!("Called `--", $name, "` in versions `", $spans, "`.") };
    (alias ($name:literal, $spans:literal)) => { concat!("Deprecated name: `--", $name, "` in versions `", $spans, "`.") };
    (off ($name:literal, $since:literal)) => { concat!("Turned off by `--", $name, "` since ", $since, ".") };
    (default ("")) => { "Default: empty." };
    (default ($value:literal)) => { concat!("Default: `", $value, "`.") };
    (defaults (&[($since:literal, $kind:ident $($value:tt)?) $(, ($later:literal, $later_kind:ident $($later_value:tt)?))*])) => {
        concat!(
            "Default: ", fact!(value $($value)?), " since ", $since,
            $(", ", fact!(value $($later_value)?), " since ", $later,)* "."
        )
    };
    (value) => { "none" };
    (value ("")) => { "empty" };
    (value ($value:literal)) => { concat!("`", $value, "`") };
    (choices (&[$(($since:literal, &[$first:literal $(, $word:literal)*])),+ $(,)?])) => {
        concat!($("Values since ", $since, ": `", $first, "`" $(, ", `", $word, "`")*, ". "),+)
    };
    (members (&[$first:literal $(, $member:literal)* $(,)?])) => {
        concat!("Built-in items: `", $first, "`" $(, ", `", $member, "`")*, ".")
    };
    (special_items $items:tt) => { "" };
    (min ($value:literal)) => { concat!("Minimum: `", $value, "`.") };
    (max ($value:literal)) => { concat!("Maximum: `", $value, "`.") };
    (needs_build ("ClusterD")) => { "Only ClusterD has this flag." };
    (needs_build ($option:literal)) => { concat!("Requires a build with `", $option, "`.") };
    (deprecated ($since:literal)) => { concat!("Deprecated since ", $since, ".") };
    (any_case ()) => { "The case of the items is ignored." };
    (linux ()) => { "Linux only." };
}

pub mod agent;
pub mod chronos;
pub mod marathon;
pub mod master;
