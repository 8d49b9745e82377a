//! Helpers shared by the builders of the built-in resource kinds.

use crate::model::{Diff, Error, PathAttributes, PathEntry, ReadSystem, Result, SystemError};
use crate::words::{HumanDuration, check_account_name, check_new_account_name};
use std::time::Duration;

/// The error for the first invalid value passed to a builder. Builder methods return the builder, not a `Result`, so
/// the error is reported when the resource is built.
#[derive(Debug, Clone, Default)]
pub(in crate::kinds) struct DeferredError(Option<Error>);

impl DeferredError {
    /// Returns the value of `result`, or `None` if `result` is an error. Stores the error unless an earlier one is
    /// already stored.
    pub(in crate::kinds) fn catch<T>(&mut self, result: Result<T, impl Into<Error>>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(error) => {
                self.0.get_or_insert(error.into());
                None
            }
        }
    }

    /// Returns the stored error, if there is one.
    pub(in crate::kinds) fn check(self) -> Result<()> {
        self.0.map_or(Ok(()), Err)
    }
}

/// Checks that a time limit or an interval is between 1 millisecond and 24 hours.
pub(in crate::kinds) fn validate_time_limit(noun: &str, duration: Duration) -> Result<HumanDuration> {
    match (Duration::from_millis(1)..=Duration::from_secs(24 * 3600)).contains(&duration) {
        true => Ok(HumanDuration(duration)),
        false => Err(Error::message(format!(
            "invalid {noun} {duration:?}: expected 1ms to 24h"
        ))),
    }
}

/// Validates the name of an existing user or group.
pub(in crate::kinds) fn validate_account_name(name: &str) -> Result<String> {
    check_account_name(name)?;
    Ok(name.to_owned())
}

/// Validates the name of a user or group that a resource creates.
pub(in crate::kinds) fn validate_new_account_name(name: &str) -> Result<()> {
    Ok(check_new_account_name(name)?)
}

/// Returns the error for a missing user. In a sandbox, the error marks the result as unknown instead of failed, because
/// the user may exist on the real host.
pub(in crate::kinds) fn missing_account_error(system: &dyn ReadSystem, user: &str) -> SystemError {
    match system.needs_accounts() {
        true => SystemError::Missing {
            what: "user".to_owned(),
            name: user.to_owned(),
        },
        false => SystemError::Unknowable {
            system: "a sandbox".to_owned(),
            what: format!("the account of user {user}"),
        },
    }
}

/// Validates the owner or group of a path: a name or a numeric ID.
pub(in crate::kinds) fn validate_owner_or_group(name: &str) -> Result<String> {
    if parse_numeric_id(name).is_some() {
        return Ok(name.to_owned());
    }
    validate_account_name(name)
}

/// Validates the owner and the group of a path.
pub(in crate::kinds) fn validate_ownership(attributes: &PathAttributes) -> Result<()> {
    attributes
        .owner
        .iter()
        .chain(&attributes.group)
        .try_for_each(|name| validate_owner_or_group(name).map(drop))
}

/// Returns the user or group ID from `declared`, or else parses it from `observed`. Until the value has been read from
/// a host, `observed` holds a placeholder, which yields `None`.
pub(in crate::kinds) fn account_id(declared: Option<u32>, observed: Option<&str>) -> Option<u32> {
    declared.or_else(|| observed?.parse().ok())
}

/// Rejects a merged account that has both a declared and an observed ID.
pub(in crate::kinds) fn require_one_id(declared: Option<u32>, observed: Option<&str>) -> Result<()> {
    match declared.is_some() && observed.is_some() {
        true => Err(Error::message("the numeric ID")),
        false => Ok(()),
    }
}

fn parse_numeric_id(name: &str) -> Option<u32> {
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    // Reject `u32::MAX`, which `chown` interprets as "leave unchanged".
    name.parse().ok().filter(|id| is_number && *id != u32::MAX)
}

/// Compares the current and desired values of each managed attribute, and adds any difference to the diff. An unknown
/// current value counts as different.
///
/// Two owners or groups are the same if their numeric IDs are equal, because several names can have the same ID.
///
/// # Errors
/// The user or group database cannot be read.
pub(in crate::kinds) fn compare_attributes(
    diff: &mut Diff,
    current: Option<&PathEntry>,
    desired: &PathAttributes,
    system: &dyn ReadSystem,
) -> Result<()> {
    let uid = |name: &str| Ok(system.user(name)?.map(|user| user.uid));
    let gid = |name: &str| group_id(system, name);
    diff.compare("mode", current.and_then(|entry| entry.mode), desired.mode);
    let (owner, group) = (
        current.and_then(|entry| entry.owner.as_deref()),
        current.and_then(|entry| entry.group.as_deref()),
    );
    if !is_same_account(owner, desired.owner.as_deref(), uid)? {
        diff.push("owner", owner.map(ToOwned::to_owned), desired.owner.clone());
    }
    if !is_same_account(group, desired.group.as_deref(), gid)? {
        diff.push("group", group.map(ToOwned::to_owned), desired.group.clone());
    }
    Ok(())
}

/// Returns the ID of a group, or `None` if there is no such group.
pub(in crate::kinds) fn group_id(system: &dyn ReadSystem, name: &str) -> std::result::Result<Option<u32>, SystemError> {
    Ok(system.group(name)?.map(|group| group.gid))
}

/// Returns whether the current account matches the desired name or ID. Returns `true` if `desired` is `None`.
fn is_same_account(
    current: Option<&str>,
    desired: Option<&str>,
    find: impl Fn(&str) -> std::result::Result<Option<u32>, SystemError>,
) -> Result<bool> {
    let (Some(current), Some(desired)) = (current, desired) else {
        return Ok(desired.is_none());
    };
    if current == desired {
        return Ok(true);
    }
    let id = |name: &str| Ok::<_, SystemError>(find(name)?.or_else(|| parse_numeric_id(name)));
    let desired = id(desired)?;
    Ok(desired.is_some() && desired == id(current)?)
}

/// Defines `Converge::merged_with`. Each field names the method of [`Merge`](crate::model::Merge) that combines it, so
/// a new field does not compile until it is classified. The closure checks the result; the default is `validate`.
macro_rules! merge_method {
    ({ $($field:ident: $method:ident),+ $(,)? }) => {
        $crate::kinds::support::builder::merge_method!({ $($field: $method),+ }, |merged, _host| merged.validate().map(|()| merged));
    };
    ({ $($field:ident: $method:ident),+ $(,)? }, |$merged:ident, $host:ident| $check:expr) => {
        fn merged_with(
            &self,
            other: &dyn crate::model::Resource,
            $host: &crate::model::HostView<'_>,
        ) -> Option<crate::model::Result<Box<dyn crate::model::Resource>>> {
            let other: &Self = (other as &dyn std::any::Any).downcast_ref()?;
            let mut merge = crate::model::Merge::default();
            let $merged = Self {
                $($field: merge.$method(stringify!($field), &self.$field, &other.$field)),+
            };
            let checked: crate::model::Result<Self> = merge.finish().and_then(|()| $check);
            Some(checked.map(|merged| Box::new(merged) as _))
        }
    };
}
pub(in crate::kinds) use merge_method;

/// Defines the builder methods `podman` and `socket`. The builder needs the fields `engine` and `deferred_error`.
macro_rules! engine_methods {
    () => {
        /// Uses Podman instead of Docker. Podman runs as root, and the systemd unit `podman.socket` must be active.
        pub fn podman(mut self) -> Self {
            self.engine.is_podman = true;
            self
        }

        /// Sets the Unix socket of Docker or Podman, such as the socket of a rootless engine. Defaults to the
        /// system-wide socket.
        pub fn socket<D>(mut self, path: impl crate::words::Text<D>) -> Self {
            let path = path.as_text();
            self.engine.socket = self.deferred_error.catch(crate::words::AbsPath::new(path));
            self
        }
    };
}
pub(in crate::kinds) use engine_methods;

/// Defines the builder methods `mode`, `owner` and `group`. The builder needs the fields `attributes` and
/// `deferred_error`.
macro_rules! attribute_methods {
    () => {
        /// Sets the permission bits, such as `0o640`. Unmanaged by default.
        pub fn mode<M: TryInto<crate::words::Mode, Error: Into<crate::model::Error>>>(mut self, mode: M) -> Self {
            self.attributes.mode = self.deferred_error.catch(mode.try_into());
            self
        }

        /// Sets the owner, by name or numeric ID. Unmanaged by default.
        pub fn owner<D>(mut self, user: impl crate::words::Text<D>) -> Self {
            let user = user.as_text();
            self.attributes.owner = self
                .deferred_error
                .catch(crate::kinds::support::builder::validate_owner_or_group(user));
            self
        }

        /// Sets the group, by name or numeric ID. Unmanaged by default.
        pub fn group<D>(mut self, group: impl crate::words::Text<D>) -> Self {
            let group = group.as_text();
            self.attributes.group = self
                .deferred_error
                .catch(crate::kinds::support::builder::validate_owner_or_group(group));
            self
        }
    };
}
pub(in crate::kinds) use attribute_methods;

/// Defines the builder methods `mode`, `owner` and `group`. They forward to the `FileBuilder` in the builder's field
/// `file`.
macro_rules! file_methods {
    () => {
        /// Sets the permission bits, such as `0o640`.
        pub fn mode<M: TryInto<crate::words::Mode, Error: Into<crate::model::Error>>>(mut self, mode: M) -> Self {
            self.file = self.file.mode(mode);
            self
        }

        /// Sets the owner, by name or numeric ID. Unmanaged by default.
        pub fn owner<D>(mut self, user: impl crate::words::Text<D>) -> Self {
            let user = user.as_text();
            self.file = self.file.owner(user);
            self
        }

        /// Sets the group, by name or numeric ID. Unmanaged by default.
        pub fn group<D>(mut self, group: impl crate::words::Text<D>) -> Self {
            let group = group.as_text();
            self.file = self.file.group(group);
            self
        }
    };
}
pub(in crate::kinds) use file_methods;

/// Defines the methods that certificates and certificate requests share. The builder needs the fields `profile`, `key`
/// and `deferred_error`.
macro_rules! profile_methods {
    () => {
        /// Sets the path of the private key on the host.
        pub fn key<D>(mut self, path: impl crate::words::Text<D>) -> Self {
            let path = path.as_text();
            self.key = self.deferred_error.catch(crate::words::AbsPath::new(path));
            self
        }

        /// Adds host names and IP addresses as subject alternative names.
        pub fn names<N: Into<String>>(mut self, names: impl IntoIterator<Item = N>) -> Self {
            self.profile.names.extend(names.into_iter().map(Into::into));
            self
        }

        /// Sets the common name of the subject. Defaults to the first name passed to `.names(…)`.
        pub fn common_name(mut self, name: impl Into<String>) -> Self {
            self.profile.common_name = Some(name.into());
            self
        }

        /// Adds a field to the subject: `C`, `ST`, `L`, `O`, `OU` or `emailAddress`.
        pub fn subject<D>(mut self, field: impl crate::words::Text<D>, value: impl Into<String>) -> Self {
            let field = field.as_text();
            self.profile.fields.push((field.to_owned(), value.into()));
            self
        }

        /// Allows the key to sign certificates. By default, the key authenticates TLS servers and clients.
        pub const fn authority(mut self) -> Self {
            self.profile.is_authority = true;
            self
        }
    };
}
pub(in crate::kinds) use profile_methods;

/// Defines the method `verify` for the builder of a file edit. The builder needs the field `options`.
macro_rules! verify_method {
    () => {
        /// Sets a command that validates the edited file before the old file is replaced. `{}` is the path of the new
        /// file: `.verify(["visudo", "-cf", "{}"])`.
        pub fn verify<W: Into<String>>(mut self, command: impl crate::words::Words<W>) -> Self {
            let command = crate::words::CommandLine::new(command.into_words());
            self.options.verify = self.options.deferred_error.catch(command);
            self
        }
    };
}
pub(in crate::kinds) use verify_method;

/// Defines the method `create` for the builder of a file edit. The builder needs the field `options`.
macro_rules! create_method {
    () => {
        /// Creates the file if it is missing. The new file belongs to root and has mode 0644, or 0600 if this edit
        /// contains a secret.
        pub const fn create(mut self) -> Self {
            self.options.create = true;
            self
        }
    };
}
pub(in crate::kinds) use create_method;

/// Defines the methods that choose where an edit inserts new lines. The builder needs the fields `options` and `rule`.
macro_rules! position_methods {
    () => {
        /// Adds new lines after the last line that matches a regular expression. If no line matches, adds them at the
        /// end of the file.
        pub fn insert_after<D>(mut self, pattern: impl crate::words::Text<D>) -> Self {
            let pattern = pattern.as_text();
            self.rule.position = crate::kinds::edits::text::Position::After(self.options.parse_pattern(pattern));
            self
        }

        /// Adds new lines before the first line that matches a regular expression. If no line matches, adds them at the
        /// end of the file.
        pub fn insert_before<D>(mut self, pattern: impl crate::words::Text<D>) -> Self {
            let pattern = pattern.as_text();
            self.rule.position = crate::kinds::edits::text::Position::Before(self.options.parse_pattern(pattern));
            self
        }

        /// Adds new lines at the start of the file instead of the end.
        pub fn insert_at_start(mut self) -> Self {
            self.rule.position = crate::kinds::edits::text::Position::Start;
            self
        }
    };
}
pub(in crate::kinds) use position_methods;

/// Defines the methods that the builders of directory trees share. The builder needs the fields `options` (a
/// `TreeOptions`) and `deferred_error`.
macro_rules! tree_methods {
    () => {
        /// Sets the owner of all files and directories, by name or numeric ID.
        pub fn owner<D>(mut self, user: impl crate::words::Text<D>) -> Self {
            let user = user.as_text();
            self.options.owner = self
                .deferred_error
                .catch(crate::kinds::support::builder::validate_owner_or_group(user));
            self
        }

        /// Sets the group of all files and directories, by name or numeric ID.
        pub fn group<D>(mut self, group: impl crate::words::Text<D>) -> Self {
            let group = group.as_text();
            self.options.group = self
                .deferred_error
                .catch(crate::kinds::support::builder::validate_owner_or_group(group));
            self
        }

        /// Sets the mode of all files, such as `0o640`.
        pub fn file_mode<M: TryInto<crate::words::Mode, Error: Into<crate::model::Error>>>(mut self, mode: M) -> Self {
            self.options.file_mode = self.deferred_error.catch(mode.try_into());
            self
        }

        /// Sets the mode of all directories, such as `0o750`.
        pub fn directory_mode<M>(mut self, mode: M) -> Self
        where
            M: TryInto<crate::words::Mode, Error: Into<crate::model::Error>>,
        {
            self.options.directory_mode = self.deferred_error.catch(mode.try_into());
            self
        }

        /// Ignores the files and directories that match a pattern, including everything in those directories. A pattern
        /// without `/`, such as `*.log`, matches names at any depth. Other patterns, such as `/cache` and `a/b`, match
        /// paths relative to the top directory.
        pub fn excluding<W: Into<String>>(mut self, patterns: impl IntoIterator<Item = W>) -> Self {
            self.options
                .excluding
                .extend(patterns.into_iter().map(Into::into));
            self
        }
    };
}
pub(in crate::kinds) use tree_methods;

/// Defines the builder method `named_on`. The builder needs the field `names`.
macro_rules! named_on_method {
    ($noun:literal) => {
        /// Sets a different name or path for hosts of the given operating system families.
        ///
        #[doc = concat!("To select the ", $noun, ", every host with this resource must declare its operating system.")]
        pub fn named_on(mut self, families: impl AsRef<[crate::model::Family]>, name: impl Into<String>) -> Self {
            self.names = self.names.on(families, name.into());
            self
        }
    };
}
pub(in crate::kinds) use named_on_method;
