use crate::model::{Content, SecretForm};
use crate::words::{AbsPath, Secret};
use serde::Serialize;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

/// Format of a flag's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Form {
    /// Any text.
    Text,
    /// Boolean flag, which is either on or off.
    Bool,
    /// [`MesosDuration`](super::MesosDuration), such as `5mins`.
    Duration,
    /// [`Bytes`](super::Bytes), such as `2GB`.
    Bytes,
    /// Whole number.
    Int,
    /// Whole number of at least 0.
    Uint,
    /// Duration as a whole number of milliseconds, without a unit.
    Milliseconds,
    /// Duration as a whole number of seconds, without a unit.
    Seconds,
    /// TCP port, 0 to 65535.
    Port,
    /// Decimal number.
    Double,
    /// Path of a file or directory on the host.
    Path,
    /// IP address.
    Ip,
    /// JSON object.
    Json,
    /// Comma-separated list.
    List,
    /// Comma-separated list of whole numbers of at least 0.
    UintList,
    /// [`Rate`](super::Rate), such as `1/10mins`.
    Rate,
    /// [`Percent`](super::Percent), such as `50%`.
    Percent,
    /// One word of a fixed set.
    Choice,
    /// ZooKeeper URL, or a `file://` URL of a file that contains the ZooKeeper URL.
    Zk,
    /// Address of the Mesos masters: a ZooKeeper URL, `host:port`, or a `file://` URL of a file that contains the
    /// address.
    Master,
    /// Mesos role, [`RoleName`](crate::roles::mesos::RoleName).
    Role,
    /// Agent attributes, [`Attributes`](crate::roles::mesos::Attributes).
    Attributes,
    /// Agent resources, [`Resources`](crate::roles::mesos::Resources).
    Resources,
    /// Secret. It must be set as a [`Secret`], not as text.
    Secret,
}

/// Value of a flag, serialized in the format that the program expects.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Written {
    /// Ordinary value, such as `5mins`. Switches and secrets have their own variants.
    Text(String),
    /// Value of a boolean flag: `true` for on, `false` for off.
    Switch(bool),
    /// Text that contains a secret. It may be written to a file or an environment variable, but not to a command line.
    Secret(Content),
    /// The value is invalid. The field contains the reason.
    Wrong(String),
}

/// Type that can be the value of a flag.
///
/// [`Flags::set`](super::Flags::set) accepts any value that converts into the flag's type. For example, a flag of type
/// [`MesosDuration`](super::MesosDuration) accepts a [`Duration`].
#[diagnostic::on_unimplemented(message = "`{Self}` cannot be the value of a flag")]
pub trait FlagValue {
    /// Format of the value.
    const FORM: Form;
    /// Allowed words. Empty if the value is not limited to a fixed set.
    const CHOICES: &'static [&'static str] = &[];

    /// Serializes the value in the format that the program expects.
    fn written(&self) -> Written;
}

impl FlagValue for bool {
    const FORM: Form = Form::Bool;

    fn written(&self) -> Written {
        Written::Switch(*self)
    }
}

/// Implements [`FlagValue`] for types that are serialized with their `Display` implementation.
macro_rules! values_via_display {
    ($($type:ty: $form:ident),+ $(,)?) => {$(
        impl FlagValue for $type {
            const FORM: Form = Form::$form;

            fn written(&self) -> Written {
                Written::Text(self.to_string())
            }
        }
    )+};
}

values_via_display!(String: Text, i64: Int, u32: Uint, u16: Port, f64: Double, IpAddr: Ip, Ipv4Addr: Ip, Ipv6Addr: Ip);

/// Path on the host, absolute or relative to the working directory of the daemon. Flags that name a program also accept
/// a name to look up in `PATH`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlagPath(String);

impl From<&str> for FlagPath {
    fn from(path: &str) -> Self {
        Self(path.to_owned())
    }
}

impl From<String> for FlagPath {
    fn from(path: String) -> Self {
        Self(path)
    }
}

impl From<&AbsPath> for FlagPath {
    fn from(path: &AbsPath) -> Self {
        Self(path.to_string())
    }
}

impl From<AbsPath> for FlagPath {
    fn from(path: AbsPath) -> Self {
        Self::from(&path)
    }
}

impl FlagValue for FlagPath {
    const FORM: Form = Form::Path;

    fn written(&self) -> Written {
        Written::Text(self.0.clone())
    }
}

/// JSON object, inline or in a file on the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Json(Written);

impl Json {
    /// Serializes a value to JSON. If serialization fails, the error is reported later, when the flags are checked.
    #[must_use]
    pub fn of(value: &impl Serialize) -> Self {
        Self(match serde_json::to_string(value) {
            Ok(text) => Written::Text(text),
            Err(error) => Written::Wrong(format!("cannot serialize the value: {error}")),
        })
    }

    /// Creates a value that refers to a file on the host. The daemon reads the JSON from that file.
    #[must_use]
    pub fn file(path: &AbsPath) -> Self {
        Self(Written::Text(format!("file://{path}")))
    }
}

impl From<serde_json::Value> for Json {
    fn from(value: serde_json::Value) -> Self {
        Self(Written::Text(value.to_string()))
    }
}

impl FlagValue for Json {
    const FORM: Form = Form::Json;

    fn written(&self) -> Written {
        self.0.clone()
    }
}

/// Comma-separated list. The order is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct List(Vec<String>);

impl<W: Into<String>, const N: usize> From<[W; N]> for List {
    fn from(items: [W; N]) -> Self {
        items.into_iter().collect()
    }
}

impl<W: Into<String>> From<Vec<W>> for List {
    fn from(items: Vec<W>) -> Self {
        items.into_iter().collect()
    }
}

impl<W: Into<String>> FromIterator<W> for List {
    fn from_iter<I: IntoIterator<Item = W>>(items: I) -> Self {
        Self(items.into_iter().map(Into::into).collect())
    }
}

impl FlagValue for List {
    const FORM: Form = Form::List;

    fn written(&self) -> Written {
        match self.0.iter().find(|item| item.contains(',')) {
            Some(item) => Written::Wrong(format!("invalid list item {item:?}: commas separate items")),
            None => Written::Text(self.0.join(",")),
        }
    }
}

/// Comma-separated list of whole numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UintList(Vec<u32>);

impl FromIterator<u32> for UintList {
    fn from_iter<I: IntoIterator<Item = u32>>(numbers: I) -> Self {
        Self(numbers.into_iter().collect())
    }
}

impl<const N: usize> From<[u32; N]> for UintList {
    fn from(numbers: [u32; N]) -> Self {
        Self(numbers.to_vec())
    }
}

impl FlagValue for UintList {
    const FORM: Form = Form::UintList;

    fn written(&self) -> Written {
        let numbers: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        Written::Text(numbers.join(","))
    }
}

impl FlagValue for Secret<String> {
    const FORM: Form = Form::Secret;

    fn written(&self) -> Written {
        Written::Secret(Content::secret(self.source().clone()))
    }
}

/// Secret of the form `NAME:PASSWORD`. A value without the colon would make every login fail, so mesos-iac rejects it
/// before changing any host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameAndPassword(Secret<String>);

impl From<Secret<String>> for NameAndPassword {
    fn from(secret: Secret<String>) -> Self {
        Self(secret)
    }
}

impl FlagValue for NameAndPassword {
    const FORM: Form = Form::Secret;

    fn written(&self) -> Written {
        Written::Secret(SecretForm::NameAndPassword.of(&self.0).into())
    }
}

/// Defines a duration type that is written as a plain number, such as a number of seconds. Marathon and Chronos expect
/// durations in this form.
macro_rules! unitless_duration {
    ($(#[$doc:meta])* $name:ident, $nanoseconds:literal, $unit:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(Duration);

        impl From<Duration> for $name {
            fn from(duration: Duration) -> Self {
                Self(duration)
            }
        }

        impl FlagValue for $name {
            const FORM: Form = Form::$name;

            fn written(&self) -> Written {
                match self.0.as_nanos() {
                    whole if whole.is_multiple_of($nanoseconds) => Written::Text((whole / $nanoseconds).to_string()),
                    _ => Written::Wrong(format!("invalid duration {:?}: expected whole {}", self.0, $unit)),
                }
            }
        }
    };
}

unitless_duration! {
    /// Duration, written as a whole number of milliseconds.
    Milliseconds, 1_000_000, "milliseconds"
}
unitless_duration! {
    /// Duration, written as a whole number of seconds.
    Seconds, 1_000_000_000, "seconds"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written_text(value: impl FlagValue) -> String {
        match value.written() {
            Written::Text(text) => text,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn writes_values_in_the_format_of_their_type() {
        assert_eq!(written_text(List::from(["docker", "mesos"])), "docker,mesos");
        assert_eq!(written_text(UintList::from([0, 2])), "0,2");
        assert_eq!(written_text(0.1), "0.1");
        assert_eq!(written_text(Milliseconds::from(Duration::from_secs(10))), "10000");
        assert_eq!(written_text(Seconds::from(Duration::from_secs(600))), "600");
        assert_eq!(written_text(Json::from(serde_json::json!({"a": 1}))), r#"{"a":1}"#);
        assert_eq!(true.written(), Written::Switch(true));
    }

    #[test]
    fn rejects_values_that_the_format_cannot_express() {
        assert!(matches!(List::from(["a,b"]).written(), Written::Wrong(_)));
        assert!(matches!(
            Seconds::from(Duration::from_millis(1)).written(),
            Written::Wrong(_)
        ));
        assert!(matches!(
            Milliseconds::from(Duration::from_micros(1)).written(),
            Written::Wrong(_)
        ));
    }

    #[test]
    fn secret_value_is_written_as_a_placeholder() {
        let written = Secret::from_env("TOKEN").written();
        assert_eq!(
            written,
            Written::Secret(Content::secret(Secret::from_env("TOKEN").source().clone()))
        );
    }
}
