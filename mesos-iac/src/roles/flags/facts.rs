use super::{FlagValue, Form};
use crate::roles::Version;
use std::fmt;
use std::marker::PhantomData;

/// Flag of the program `P` with a value of type `V`.
pub struct Flag<P, V> {
    pub(super) facts: &'static Facts,
    types: PhantomData<fn(V) -> P>,
}

impl<P, V> Clone for Flag<P, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P, V> Copy for Flag<P, V> {}

impl<P, V> fmt::Debug for Flag<P, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Flag({})", self.facts.name)
    }
}

impl<P, V> Flag<P, V> {
    pub(super) const fn new(facts: &'static Facts) -> Self {
        Self {
            facts,
            types: PhantomData,
        }
    }

    /// Returns the names, versions, defaults and limits of the flag.
    #[must_use]
    pub const fn facts(self) -> &'static Facts {
        self.facts
    }

    /// Returns the name that the flag has in the latest version.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.facts.name
    }
}

/// Metadata of a flag: its names, the versions that have it, its defaults and the limits of its value.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    pub(super) name: &'static str,
    pub(super) spans: Spans,
    pub(super) form: Form,
    pub(super) former: Option<(&'static str, Spans)>,
    pub(super) alias: Option<(&'static str, Spans)>,
    pub(super) likely: Spans,
    pub(super) off: Option<&'static str>,
    pub(super) off_since: &'static str,
    pub(super) default: Option<&'static str>,
    pub(super) defaults: &'static [(&'static str, Option<&'static str>)],
    pub(super) choices: &'static [(&'static str, &'static [&'static str])],
    pub(super) members: &'static [&'static str],
    pub(super) ignores_case: bool,
    pub(super) special_items: VersionDependentItems,
    pub(super) min: Option<&'static str>,
    pub(super) max: Option<&'static str>,
    pub(super) build_option: Option<&'static str>,
    pub(super) deprecated: Option<&'static str>,
    pub(super) linux: bool,
}

/// Version-dependent items of a flag whose value is a list. Each tuple holds an item, a range of versions, and the
/// item's meaning in those versions.
type VersionDependentItems = &'static [(&'static str, &'static str, ItemMeaning)];

/// Meaning of one item in a flag's comma-separated value. For example, the item `cgroups` of `--isolation` is a
/// deprecated alias for `cgroups/cpu,cgroups/mem`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ItemMeaning {
    /// The item is valid.
    Member,
    /// The item is a deprecated alias. The string lists the equivalent items, separated by commas. The alias cannot be
    /// combined with other items.
    AliasOf(&'static str),
    /// The item is deprecated. The string names the flag to use instead. The item cannot be combined with other items.
    ReplacedBy(&'static str),
    /// The item is no longer supported. The string gives the reason.
    Removed(&'static str),
}

/// Builder methods for the flag definitions in the `table` module.
impl Facts {
    pub(super) const fn new(name: &'static str, spans: &'static str) -> Self {
        Self {
            name,
            spans: Spans::new(spans),
            form: Form::Text,
            former: None,
            alias: None,
            likely: Spans(""),
            off: None,
            off_since: "",
            default: None,
            defaults: &[],
            choices: &[],
            members: &[],
            ignores_case: false,
            special_items: &[],
            min: None,
            max: None,
            build_option: None,
            deprecated: None,
            linux: false,
        }
    }

    /// Takes the flag's value format from the type `V`. If `V` is an enum of fixed words, those words become the flag's
    /// allowed values.
    pub(super) const fn with_type<V: FlagValue>(mut self) -> Self {
        self.form = V::FORM;
        if self.choices.is_empty() && !V::CHOICES.is_empty() {
            self.choices = const { &[("0.0", V::CHOICES)] };
        }
        self
    }

    /// Sets the name that the flag had before it was renamed, and the versions that know only that old name.
    pub(super) const fn formerly(mut self, name: &'static str, spans: &'static str) -> Self {
        self.former = Some((name, Spans::new(spans)));
        self
    }

    /// Sets an old name of the flag, and the versions that still accept the old name with a deprecation warning.
    pub(super) const fn alias(mut self, name: &'static str, spans: &'static str) -> Self {
        self.alias = Some((name, Spans::new(spans)));
        self
    }

    /// Sets the versions that probably have the flag: their documentation lists it, but their source code was not
    /// checked.
    pub(super) const fn likely(mut self, spans: &'static str) -> Self {
        self.likely = Spans::new(spans);
        self
    }

    /// Sets the name of the negating flag, which turns this switch off. The argument `since` is the first version that
    /// has the negating flag.
    pub(super) const fn off(mut self, name: &'static str, since: &'static str) -> Self {
        self.off = Some(name);
        self.off_since = since;
        self
    }

    /// Sets a default value that applies in all versions.
    pub(super) const fn default(mut self, value: &'static str) -> Self {
        self.default = Some(value);
        self
    }

    /// Sets the default values. Each entry pairs a version with the default that applies from that version on.
    pub(super) const fn defaults(mut self, defaults: &'static [(&'static str, Option<&'static str>)]) -> Self {
        self.defaults = defaults;
        self
    }

    /// Restricts the flag's value to a fixed set of words. Each entry pairs a version with the words that are allowed
    /// from that version on.
    pub(super) const fn choices(mut self, choices: &'static [(&'static str, &'static [&'static str])]) -> Self {
        self.choices = choices;
        self
    }

    /// Sets the built-in items that a list flag accepts. If any built-in item contains a `/`, like `cgroups/cpu`, an
    /// unknown item without a `/` counts as the name of a Mesos module.
    pub(super) const fn members(mut self, members: &'static [&'static str]) -> Self {
        self.members = members;
        self
    }

    /// Accepts the built-in items in upper and lower case.
    pub(super) const fn any_case(mut self) -> Self {
        self.ignores_case = true;
        self
    }

    /// Sets the list items whose meaning depends on the version.
    pub(super) const fn special_items(mut self, items: VersionDependentItems) -> Self {
        self.special_items = items;
        self
    }

    /// Sets the smallest value that the flag accepts.
    pub(super) const fn min(mut self, value: &'static str) -> Self {
        self.min = Some(value);
        self
    }

    /// Sets the largest value that the flag accepts.
    pub(super) const fn max(mut self, value: &'static str) -> Self {
        self.max = Some(value);
        self
    }

    /// Sets the Mesos build option that this flag requires.
    pub(super) const fn needs_build(mut self, option: &'static str) -> Self {
        self.build_option = Some(option);
        self
    }

    /// Sets the first version in which the flag is deprecated. For a flag that was only renamed, use `alias`.
    pub(super) const fn deprecated(mut self, since: &'static str) -> Self {
        self.deprecated = Some(since);
        self
    }

    /// Marks the flag as available only on Linux.
    pub(super) const fn linux(mut self) -> Self {
        self.linux = true;
        self
    }
}

impl Facts {
    /// Returns the name that the flag has in the latest version.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the format of the value.
    #[must_use]
    pub const fn form(&self) -> Form {
        self.form
    }

    /// Returns the versions that have the flag under its newest name.
    #[must_use]
    pub const fn spans(&self) -> Spans {
        self.spans
    }

    /// Returns the name that the flag had before it was renamed, and the versions that know only that old name.
    #[must_use]
    pub const fn former(&self) -> Option<(&'static str, Spans)> {
        self.former
    }

    /// Returns the deprecated name and the versions that still accept it.
    #[must_use]
    pub const fn deprecated_name(&self) -> Option<(&'static str, Spans)> {
        self.alias
    }

    /// Returns the flag's default value in `version`. Returns `None` if the flag has no default, or if the default
    /// depends on the host.
    #[must_use]
    pub fn default_in(&self, version: Version) -> Option<&'static str> {
        value_in_version(self.defaults, version).unwrap_or(self.default)
    }

    /// Returns the values that the flag accepts in `version`. The result is empty if the flag is not limited to a fixed
    /// set of values.
    #[must_use]
    pub fn choices_in(&self, version: Version) -> &'static [&'static str] {
        value_in_version(self.choices, version).unwrap_or_default()
    }

    /// Returns the smallest and the largest value that the flag accepts.
    #[must_use]
    pub const fn range(&self) -> (Option<&'static str>, Option<&'static str>) {
        (self.min, self.max)
    }

    /// Returns the build option that this flag requires, if any.
    #[must_use]
    pub const fn build_option(&self) -> Option<&'static str> {
        self.build_option
    }

    /// Returns whether the flag exists only on Linux.
    #[must_use]
    pub const fn is_linux_only(&self) -> bool {
        self.linux
    }

    /// Returns whether the flag is deprecated in `version`. A flag that was only renamed does not count as deprecated.
    #[must_use]
    pub fn is_deprecated_in(&self, version: Version) -> bool {
        self.deprecated
            .and_then(|since| since.parse().ok())
            .is_some_and(|since: Version| since <= version)
    }

    /// Returns the meaning that `item`, an element of this flag's list value, has in `version`. Returns `None` if
    /// `special_items` has no entry for that item and version.
    pub(super) fn item_meaning(&self, item: &str, version: Version) -> Option<ItemMeaning> {
        let mut items = self.special_items.iter();
        let (_, _, meaning) = items.find(|(special, spans, _)| *special == item && Spans(spans).contains(version))?;
        Some(*meaning)
    }

    /// Returns whether the value is deprecated: this version accepts it, but logs a warning.
    pub(super) fn is_deprecated_value(&self, value: &str, version: Version) -> bool {
        matches!(
            self.item_meaning(value, version),
            Some(ItemMeaning::AliasOf(_) | ItemMeaning::ReplacedBy(_))
        )
    }

    /// Returns the name of the flag that turns this switch off in `version`.
    pub(super) fn negating_flag_in(&self, version: Version) -> Option<&'static str> {
        let since: Version = self.off_since.parse().ok()?;
        self.off.filter(|_| since <= version)
    }

    /// Returns all names of the flag, including the one that turns it off.
    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> {
        [
            Some(self.name),
            self.former.map(|(name, _)| name),
            self.alias.map(|(name, _)| name),
            self.off,
        ]
        .into_iter()
        .flatten()
    }

    /// Returns the flag's name in `version`, and how certain it is that this version has the flag. Returns `None` if
    /// the version lacks the flag.
    pub(super) fn name_in_version(&self, version: Version, known: &[Version]) -> Option<(&'static str, Presence)> {
        let newest = self.spans.estimate_presence(version, known);
        let likely = match self.likely.estimate_presence(version, known) {
            Presence::No => Presence::No,
            _ => Presence::Likely,
        };
        let former = self
            .former
            .map_or(Presence::No, |(_, spans)| spans.estimate_presence(version, known));
        match (newest.max(likely), former, self.former) {
            (newest, former, Some((name, _))) if former > newest => Some((name, former)),
            (Presence::No, _, _) => None,
            (newest, _, _) => Some((self.name, newest)),
        }
    }
}

/// Returns the value that applies in `version`. Each entry pairs a version with the value that applies from that
/// version on. The entries are sorted by version.
fn value_in_version<T: Copy>(entries: &[(&str, T)], version: Version) -> Option<T> {
    let applies = |(since, _): &&(&str, T)| since.parse::<Version>().is_ok_and(|since| since <= version);
    entries.iter().rev().find(applies).map(|(_, value)| *value)
}

/// Half-open version ranges, separated by spaces, such as `0.20..1.5 1.5.2..`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spans(&'static str);

/// Range of versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// First version of the range.
    pub from: Version,
    /// First version after the range. `None` if the range has no end.
    pub before: Option<Version>,
}

/// Certainty that a version has a flag. The variants are ordered from absent to certainly present.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presence {
    No,
    /// The version probably has the flag. Its source code was not checked, but the flag appears in its documentation or
    /// in the source code of a neighboring version.
    Likely,
    Yes,
}

impl Spans {
    /// Wraps the text form of version ranges. Panics on an invalid character, so a typo in the constant flag tables is
    /// a compile error.
    const fn new(text: &'static str) -> Self {
        let bytes = text.as_bytes();
        let mut index = 0;
        while index < bytes.len() {
            assert!(
                bytes[index].is_ascii_digit() || bytes[index] == b'.' || bytes[index] == b' ',
                "expected version ranges such as `0.20..1.5 1.5.2..`"
            );
            index += 1;
        }
        Self(text)
    }

    /// Returns the ranges in ascending order.
    pub fn iter(self) -> impl Iterator<Item = Span> {
        self.0.split_whitespace().filter_map(|span| {
            let (from, before) = span.split_once("..")?;
            Some(Span {
                from: from.parse().ok()?,
                before: match before {
                    "" => None,
                    version => Some(version.parse().ok()?),
                },
            })
        })
    }

    /// Returns whether there are no ranges.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    fn contains(self, version: Version) -> bool {
        self.iter()
            .any(|span| span.from <= version && span.before.is_none_or(|before| version < before))
    }

    /// Estimates whether `version` lies in these ranges, which were verified only for the versions in `known`. For any
    /// other version, checks the nearest older and the nearest newer known version. The result is `Yes` if both lie in
    /// the ranges, `Likely` if one does, and `No` otherwise.
    pub(super) fn estimate_presence(self, version: Version, known: &[Version]) -> Presence {
        let below = known.iter().rev().find(|known| **known <= version);
        let above = known.iter().find(|known| **known >= version);
        match (below.map(|v| self.contains(*v)), above.map(|v| self.contains(*v))) {
            (Some(true), Some(true)) => Presence::Yes,
            (None | Some(false), None | Some(false)) => Presence::No,
            _ => Presence::Likely,
        }
    }
}

impl fmt::Display for Spans {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Agent, Marathon, Master, facts};
    use super::*;

    #[test]
    fn special_items_have_valid_version_ranges() {
        let all = facts::<Agent>().chain(facts::<Master>()).chain(facts::<Marathon>());
        let items: Vec<_> = all.flat_map(|facts| facts.special_items).collect();
        assert!(!items.is_empty());
        for (item, spans, _) in items {
            assert!(Spans(spans).iter().count() > 0, "{item}: {spans:?}");
        }
    }

    #[test]
    fn presence_is_inferred_from_nearest_versions() {
        let known: Vec<Version> = ["0.19", "1.0", "1.4.3", "1.5.0", "1.5.2"]
            .map(|v| v.parse().unwrap())
            .into();
        let spans = Spans::new("1.0..1.5 1.5.2..");
        let presence = |text: &str| spans.estimate_presence(text.parse().unwrap(), &known);
        assert_eq!(presence("0.19.0"), Presence::No);
        assert_eq!(presence("0.18.0"), Presence::No);
        assert_eq!(presence("0.28.0"), Presence::Likely);
        assert_eq!(presence("1.0.0"), Presence::Yes);
        assert_eq!(presence("1.2.0"), Presence::Yes);
        assert_eq!(presence("1.4.9"), Presence::Likely);
        assert_eq!(presence("1.5.0"), Presence::No);
        assert_eq!(presence("1.5.2"), Presence::Yes);
        assert_eq!(presence("1.9.0"), Presence::Likely);
    }
}
