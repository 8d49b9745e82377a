use super::{CheckedFlag, Facts, Flag, FlagValue, Program, Written, check};
use crate::model::{Content, Problems};
use crate::roles::Version;
use crate::words::Location;
use std::fmt;
use std::marker::PhantomData;

/// Flags of a program, with their values.
///
/// The setters do not validate their arguments. [`checked`](Self::checked) validates all flags against a version of the
/// program and reports all errors together. Setting a flag twice is an error. To add values that other settings may
/// override, use [`with_defaults`](Self::with_defaults).
///
/// ```
/// use mesos_iac::roles::flags::{Flags, Master, master};
/// use mesos_iac::roles::Version;
/// use std::time::Duration;
///
/// let flags = Flags::<Master>::new()
///     .set(master::OFFER_TIMEOUT, Duration::from_secs(120))
///     .set(master::MAX_AGENT_PING_TIMEOUTS, 20_u32)
///     .set_text("hostname_lookup", "false");
///
/// // The name of a flag can depend on the version.
/// let arguments = |version| -> Vec<String> {
///     let checked = flags.checked(version).unwrap();
///     checked.iter().flat_map(|flag| flag.words().unwrap()).collect()
/// };
/// assert_eq!(
///     arguments(Version::new(1, 11, 0)),
///     ["--no-hostname_lookup", "--max_agent_ping_timeouts=20", "--offer_timeout=2mins"]
/// );
/// assert_eq!(arguments(Version::new(0, 28, 3))[1], "--max_slave_ping_timeouts=20");
///
/// let invalid = Flags::<Master>::new().set_text("offer_timeout", "2m").set_text("quorom", "2");
/// let problems = invalid.checked(Version::new(1, 4, 0)).unwrap_err();
/// let hints: Vec<_> = problems.iter().filter_map(|problem| problem.hint.as_deref()).collect();
/// assert_eq!(hints, ["write `--offer_timeout=2mins`", "did you mean `quorum`?"]);
/// ```
#[must_use = "flags have no effect until they are checked and written"]
pub struct Flags<P> {
    pub(super) entries: Vec<UnvalidatedFlag>,
    program: PhantomData<fn() -> P>,
}

/// One flag as the user set it, before validation: its name, its value and the source location of the call.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct UnvalidatedFlag {
    pub(super) named: FlagName,
    /// Value of the flag, or `None` if the flag was unset with [`Flags::unset`].
    pub(super) value: Option<Written>,
    pub(super) location: Location,
}

/// Reference to a flag: either its typed constant or its name as a string.
#[derive(Debug, Clone)]
pub(super) enum FlagName {
    Typed(&'static Facts),
    Text(String),
    Unchecked(String),
}

impl PartialEq for FlagName {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Typed(a), Self::Typed(b)) => a.name == b.name,
            (Self::Text(a), Self::Text(b)) | (Self::Unchecked(a), Self::Unchecked(b)) => a == b,
            _ => false,
        }
    }
}

impl FlagName {
    pub(super) fn as_str(&self) -> &str {
        match self {
            Self::Typed(facts) => facts.name,
            Self::Text(name) | Self::Unchecked(name) => name,
        }
    }

    /// Returns the newest name of the flag, even if the definition uses an older one. Comparing these names shows
    /// whether two entries set the same flag.
    pub(super) fn newest_name<'a>(&'a self, flags: &mut dyn Iterator<Item = &'static Facts>) -> &'a str {
        match self {
            Self::Typed(facts) => facts.name,
            Self::Text(name) | Self::Unchecked(name) => {
                let mut matches = flags.filter(|facts| facts.names().any(|known| known == name));
                matches.next().map_or(name, |facts| facts.name)
            }
        }
    }
}

impl<P> Clone for Flags<P> {
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            program: PhantomData,
        }
    }
}

impl<P> Default for Flags<P> {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            program: PhantomData,
        }
    }
}

impl<P> PartialEq for Flags<P> {
    /// Returns whether `self` and `other` contain the same flags and values in the same order. Source locations are
    /// ignored.
    fn eq(&self, other: &Self) -> bool {
        let is_same = |(a, b): (&UnvalidatedFlag, &UnvalidatedFlag)| a.named == b.named && a.value == b.value;
        self.entries.len() == other.entries.len() && self.entries.iter().zip(&other.entries).all(is_same)
    }
}

impl<P> fmt::Debug for Flags<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.entries).finish()
    }
}

impl<P: Program> Flags<P> {
    /// Creates an empty set of flags.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets a flag through its typed constant, such as `master::QUORUM`. If the flag was renamed,
    /// [`checked`](Self::checked) picks the name that the target version of the program uses.
    #[track_caller]
    pub fn set<V: FlagValue>(self, flag: Flag<P, V>, value: impl Into<V>) -> Self {
        self.set_at(flag, value, Location::caller())
    }

    /// Sets a flag to a value that the definition gave at `location`.
    pub(crate) fn set_at<V: FlagValue>(self, flag: Flag<P, V>, value: impl Into<V>, location: Location) -> Self {
        self.add(FlagName::Typed(flag.facts), Some(value.into().written()), location)
    }

    /// Sets a flag from strings. `name` has no leading dashes and must be the name used by the program version that you
    /// deploy. `value` uses the syntax of the program; for a boolean flag, it is `true` or `false`.
    ///
    /// Name and value are validated like those of typed flags.
    #[track_caller]
    pub fn set_text(self, name: impl Into<String>, value: impl Into<String>) -> Self {
        let value = Written::Text(value.into());
        self.add(FlagName::Text(name.into()), Some(value), Location::caller())
    }

    /// Sets a flag that mesos-iac does not know, such as a flag of a Mesos module. **Neither the name nor the value is
    /// validated.** [`CheckedFlag::is_unchecked`] returns true for the flag.
    #[track_caller]
    pub fn unchecked(self, name: impl Into<String>, value: impl Into<String>) -> Self {
        let value = Written::Text(value.into());
        self.add(FlagName::Unchecked(name.into()), Some(value), Location::caller())
    }

    /// Leaves a flag out, even if [`with_defaults`](Self::with_defaults) adds a value for it.
    #[track_caller]
    pub fn unset<V>(self, flag: Flag<P, V>) -> Self {
        self.add(FlagName::Typed(flag.facts), None, Location::caller())
    }

    /// Adds each flag of `defaults` that `self` does not already contain. The old and the new name of a renamed flag
    /// count as the same flag.
    pub fn with_defaults(mut self, defaults: Self) -> Self {
        let identity = |entry: &UnvalidatedFlag| entry.named.newest_name(&mut P::KNOWN.flags()).to_owned();
        let present: Vec<String> = self.entries.iter().map(identity).collect();
        let defaults = defaults.entries.into_iter();
        self.entries
            .extend(defaults.filter(|entry| !present.contains(&identity(entry))));
        self
    }

    /// Adds all flags of `others`. If `self` and `others` set the same flag, [`checked`](Self::checked) reports an
    /// error.
    pub fn merge(mut self, others: Self) -> Self {
        self.entries.extend(others.entries);
        self
    }

    /// Returns whether the flag has a value.
    #[must_use]
    pub fn has<V>(&self, flag: Flag<P, V>) -> bool {
        self.entries
            .iter()
            .any(|entry| entry.value.is_some() && entry.named.newest_name(&mut P::KNOWN.flags()) == flag.facts.name)
    }

    /// Validates all flags against a version of the program, and returns them sorted by name.
    ///
    /// # Errors
    /// A flag does not exist in this version or has another name there, a value is invalid, a flag is set twice (even
    /// under different names), or the program rejects a combination of flags. All problems are returned together.
    /// Missing flags are not reported; use [`missing`](Self::missing) to find them.
    pub fn checked(&self, version: Version) -> Result<Vec<CheckedFlag>, Problems> {
        check::validate_flags(P::KNOWN, &self.entries, version)
    }

    /// Returns a problem for each missing flag that the program needs in order to start.
    #[must_use]
    pub fn missing(&self, version: Version) -> Problems {
        check::find_missing_flags(P::KNOWN, &self.entries, version)
    }

    /// Returns the value of the named flag as text. Returns `None` if the flag is not set, or is a switch or a secret.
    pub(in crate::roles) fn value_as_text(&self, name: &str) -> Option<&str> {
        match self.value(name)? {
            Written::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the value of the named flag as file content. Unlike `value_as_text`, this also returns secret values.
    pub(in crate::roles) fn value_as_content(&self, name: &str) -> Option<Content> {
        match self.value(name)? {
            Written::Secret(content) => Some(content.clone()),
            _ => self.value_as_text(name).map(Content::text),
        }
    }

    /// Returns whether the named boolean flag is explicitly set to true.
    pub(in crate::roles) fn is_on(&self, name: &str) -> bool {
        self.value(name) == Some(&Written::Switch(true)) || matches!(self.value_as_text(name), Some("" | "true" | "1"))
    }

    fn value(&self, name: &str) -> Option<&Written> {
        let entry = self.entries.iter().find(|entry| entry.named.as_str() == name)?;
        entry.value.as_ref()
    }

    fn add(mut self, named: FlagName, value: Option<Written>, location: Location) -> Self {
        self.entries.push(UnvalidatedFlag { named, value, location });
        self
    }
}
