use super::{GrammarError, RoleName, Scalar, Value, attributes};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::__private::OrderBy as _;
use serde_json::{Value as Json, json};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// Resources that an agent offers. If `cpus`, `mem`, `disk`, `gpus` or `ports` is not listed, the agent detects that
/// resource automatically.
///
/// `Display` writes the list in the text syntax of Mesos. If any disk has a [`DiskSource`], it writes JSON instead.
///
/// ```
/// use mesos_iac::kinds::mesos_agent::{AgentResource, DiskSource, Resources};
///
/// let resources = Resources::from([
///     AgentResource::cpus(3.5),
///     AgentResource::mem(8192),
///     AgentResource::ports([31000..=32000]).role("prod".parse()?),
/// ]);
/// assert_eq!(resources.to_string(), "cpus:3.5;mem:8192;ports(prod):[31000-32000]");
///
/// let ssd = AgentResource::disk(100_000).source(DiskSource::Mount("/mnt/ssd".into()));
/// assert!(Resources::from([ssd]).to_string().starts_with(r#"[{"disk":{"source":{"mount":{"root":"/mnt/ssd"}"#));
/// # Ok::<(), mesos_iac::kinds::mesos_agent::GrammarError>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Resources(Vec<AgentResource>);

/// A resource that a Mesos agent offers, such as CPUs, memory or ports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentResource {
    name: String,
    role: Option<RoleName>,
    value: Result<Value, GrammarError>,
    source: Option<DiskSource>,
}

/// Location of an additional disk, outside the agent's work directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DiskSource {
    /// Directory whose space several frameworks can share.
    Path(String),
    /// Mount point of a file system. Its whole space is offered to a single framework.
    Mount(String),
    /// Block device.
    Block,
    /// Storage that is not yet set up as a file system or block device.
    Raw,
}

impl AgentResource {
    /// Creates a resource with the given name and value.
    #[must_use]
    pub fn new(name: impl Into<String>, value: impl Into<Value>) -> Self {
        Self {
            name: name.into(),
            role: None,
            value: Ok(value.into()),
            source: None,
        }
    }

    fn scalar(name: &str, number: f64) -> Self {
        let value = Scalar::new(number).map(Value::Scalar);
        let invalid = || GrammarError::new(format!("invalid amount {number}: expected a non-negative number"));
        Self {
            value: value.ok_or_else(invalid),
            ..Self::new(name, 0)
        }
    }

    /// Creates the resource `cpus`. Fractions are rounded to three decimals.
    #[must_use]
    pub fn cpus(cpus: f64) -> Self {
        Self::scalar("cpus", cpus)
    }

    /// Creates the resource `mem`: memory in MB. 1 MB is 1024 × 1024 bytes.
    #[must_use]
    pub fn mem(megabytes: u32) -> Self {
        Self::new("mem", megabytes)
    }

    /// Creates the resource `disk`: disk space in MB. 1 MB is 1024 × 1024 bytes.
    #[must_use]
    pub fn disk(megabytes: u32) -> Self {
        Self::new("disk", megabytes)
    }

    /// Creates the resource `gpus`.
    #[must_use]
    pub fn gpus(gpus: u32) -> Self {
        Self::new("gpus", gpus)
    }

    /// Creates the resource `ports`: the ports that the agent can assign to tasks.
    #[must_use]
    pub fn ports(ranges: impl IntoIterator<Item = RangeInclusive<u16>>) -> Self {
        let ranges = ranges
            .into_iter()
            .map(|range| u64::from(*range.start())..=u64::from(*range.end()));
        Self {
            value: Value::ranges(ranges),
            ..Self::new("ports", 0)
        }
    }

    /// Reserves the resource for a Mesos role.
    #[must_use]
    pub fn role(mut self, role: RoleName) -> Self {
        self.role = Some(role);
        self
    }

    /// Sets the location of the disk that this resource offers.
    #[must_use]
    pub fn source(mut self, source: DiskSource) -> Self {
        self.source = Some(source);
        self
    }

    /// Returns the name, such as `cpus`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the role that the resource is reserved for. `None` means the agent's `--default_role`.
    #[must_use]
    pub const fn reserved_for(&self) -> Option<&RoleName> {
        self.role.as_ref()
    }

    /// Returns the value, or `None` if it is invalid.
    #[must_use]
    pub fn value(&self) -> Option<&Value> {
        self.value.as_ref().ok()
    }

    /// Returns the location of the disk that this resource offers, if a location was set.
    #[must_use]
    pub const fn disk_source(&self) -> Option<&DiskSource> {
        self.source.as_ref()
    }

    /// Returns `NAME(ROLE)`, or only the name if the resource has no role.
    fn key(&self) -> String {
        match &self.role {
            Some(role) => format!("{}({role})", self.name),
            None => self.name.clone(),
        }
    }

    fn check(&self) -> Result<&Value, GrammarError> {
        let invalid = |reason: &str| GrammarError::new(format!("invalid resource `{}`: {reason}", self.key()));
        let is_forbidden = |c: char| "():;[]{},".contains(c) || c.is_whitespace() || c.is_control();
        if self.name.is_empty() || self.name.contains(is_forbidden) {
            return Err(invalid(
                "the name cannot contain white space or any of the characters `():;[]{},`",
            ));
        }
        let value = self.value.as_ref().map_err(|error| invalid(&error.to_string()))?;
        value.check_round_trip().map_err(|error| invalid(&error.to_string()))?;
        match value {
            Value::Text(text) => Err(invalid(&format!(
                "expected a number, ranges or a set, found the text `{text}`"
            ))),
            Value::Scalar(number) if self.name == "gpus" && !number.is_whole() => {
                Err(invalid("expected a whole number"))
            }
            value if matches!(self.name.as_str(), "cpus" | "mem" | "disk" | "gpus") && value.kind() != "scalar" => {
                Err(invalid("expected a number"))
            }
            value if self.name == "ports" && value.kind() != "ranges" => {
                Err(invalid("expected ranges, such as `[31000-32000]`"))
            }
            Value::Ranges(ranges)
                if self.name == "ports" && ranges.iter().any(|(_, end)| *end > u64::from(u16::MAX)) =>
            {
                Err(invalid("expected ports up to 65535"))
            }
            _ if self.source.is_some() && self.name != "disk" => Err(invalid("only disks can have a source")),
            value => match &self.source {
                Some(DiskSource::Path(root) | DiskSource::Mount(root)) if !root.starts_with('/') => {
                    Err(invalid(&format!("expected an absolute path, found `{root}`")))
                }
                _ => Ok(value),
            },
        }
    }

    fn to_json(&self, value: &Value) -> Json {
        let mut item = json!({"name": self.name});
        match value {
            Value::Scalar(number) => {
                #[expect(clippy::cast_precision_loss, reason = "a scalar is below 2⁵³ thousandths")]
                let decimal = number.thousandths() as f64 / 1000.0;
                item["type"] = json!("SCALAR");
                item["scalar"] = json!({"value": decimal});
            }
            Value::Ranges(ranges) => {
                let range = |(begin, end): &(u64, u64)| json!({"begin": begin, "end": end});
                item["type"] = json!("RANGES");
                item["ranges"] = json!({"range": ranges.iter().map(range).collect::<Vec<_>>()});
            }
            Value::Set(items) => {
                item["type"] = json!("SET");
                item["set"] = json!({"item": items});
            }
            Value::Text(text) => item["text"] = json!(text),
        }
        if let Some(role) = &self.role {
            item["role"] = json!(role.as_str());
        }
        if let Some(source) = &self.source {
            item["disk"] = json!({"source": match source {
                DiskSource::Path(root) => json!({"type": "PATH", "path": {"root": root}}),
                DiskSource::Mount(root) => json!({"type": "MOUNT", "mount": {"root": root}}),
                DiskSource::Block => json!({"type": "BLOCK"}),
                DiskSource::Raw => json!({"type": "RAW"}),
            }});
        }
        item
    }

    /// Parses `name(role):value`.
    fn parse(item: &str) -> Result<Self, GrammarError> {
        let invalid = |reason: &str| GrammarError::new(format!("invalid resource `{item}`: {reason}"));
        let (key, value) = match item.split(':').collect::<Vec<_>>()[..] {
            [key, value] => (key.trim(), value),
            _ => return Err(invalid("expected `name:value` with a single `:`")),
        };
        let (name, role) = match key.split_once('(') {
            None => (key, None),
            Some((name, rest)) => {
                let role = rest
                    .strip_suffix(')')
                    .ok_or_else(|| invalid("expected `)` after the role"))?;
                (
                    name,
                    Some(
                        role.parse()
                            .map_err(|error: GrammarError| invalid(&error.to_string()))?,
                    ),
                )
            }
        };
        let resource = Self {
            role,
            value: Value::read(value),
            ..Self::new(name, 0)
        };
        // Mesos rejects overlapping ranges in a resource, but merges them in an attribute. `Value::read` always merges
        // them, so check the original text for overlaps.
        reject_overlaps(value).map_err(|reason| invalid(&reason))?;
        resource.check()?;
        Ok(resource)
    }

    fn parse_json(item: &Json) -> Result<Self, GrammarError> {
        let invalid = |reason: &str| GrammarError::new(format!("invalid resource {item}: {reason}"));
        let fields = item.as_object().ok_or_else(|| invalid("expected a JSON object"))?;
        let known = ["name", "type", "scalar", "ranges", "set", "role", "disk"];
        if let Some(field) = fields.keys().find(|field| !known.contains(&field.as_str())) {
            return Err(invalid(&format!(
                "the field `{field}` is not supported; set the flag `resources` with `unchecked`"
            )));
        }
        let text = |pointer: &str| item.pointer(pointer).and_then(Json::as_str);
        let name = text("/name").ok_or_else(|| invalid("missing `name`"))?;
        let value = match text("/type") {
            Some("SCALAR") => item
                .pointer("/scalar/value")
                .and_then(Json::as_f64)
                .and_then(Scalar::new)
                .map(Value::Scalar),
            Some("RANGES") => item
                .pointer("/ranges/range")
                .and_then(Json::as_array)
                .and_then(|ranges| {
                    let bound = |range: &Json, name: &str| range.get(name).and_then(Json::as_u64);
                    let ranges = ranges
                        .iter()
                        .map(|range| Some(bound(range, "begin")?..=bound(range, "end")?));
                    Value::ranges(ranges.collect::<Option<Vec<_>>>()?).ok()
                }),
            Some("SET") => item.pointer("/set/item").and_then(Json::as_array).and_then(|items| {
                let items = items.iter().map(|item| item.as_str().map(ToOwned::to_owned));
                Some(Value::Set(items.collect_tree::<Option<_>>()?))
            }),
            _ => return Err(invalid("expected SCALAR, RANGES or SET as `type`")),
        };
        let value = value.ok_or_else(|| invalid("the value does not match `type`"))?;
        let role = text("/role").map(str::parse).transpose();
        let root = |kind: &str| {
            let root = text(&format!("/disk/source/{kind}/root")).map(ToOwned::to_owned);
            root.ok_or_else(|| invalid("missing `root` of the disk source"))
        };
        let source = match text("/disk/source/type") {
            Some("PATH") => Some(DiskSource::Path(root("path")?)),
            Some("MOUNT") => Some(DiskSource::Mount(root("mount")?)),
            Some("BLOCK") => Some(DiskSource::Block),
            Some("RAW") => Some(DiskSource::Raw),
            Some(_) => return Err(invalid("expected PATH, MOUNT, BLOCK or RAW as disk source")),
            None => None,
        };
        let resource = Self {
            role: role.map_err(|error: GrammarError| invalid(&error.to_string()))?,
            source,
            ..Self::new(name, value)
        };
        resource.check()?;
        Ok(resource)
    }
}

/// Returns an error if the text is a list of ranges and some of them overlap.
fn reject_overlaps(text: &str) -> Result<(), String> {
    let compact = text.replace(' ', "");
    let Some(content) = compact.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) else {
        return Ok(());
    };
    let number = |text: &str| text.parse::<u64>().unwrap_or(0);
    let ranges = content.split(',').filter_map(|range| range.split_once('-'));
    let mut ranges: Vec<(u64, u64)> = ranges.map(|(begin, end)| (number(begin), number(end))).collect();
    ranges.order();
    match ranges.windows(2).find(|pair| pair[1].0 <= pair[0].1) {
        Some(pair) => Err(format!(
            "the ranges {}-{} and {}-{} overlap",
            pair[0].0, pair[0].1, pair[1].0, pair[1].1
        )),
        None => Ok(()),
    }
}

impl Resources {
    /// Rejects the kinds of disks that only a resource provider can offer.
    #[cfg(feature = "roles")]
    pub(crate) fn check_disk_sources(&self) -> Result<(), GrammarError> {
        let is_provided = |one: &AgentResource| matches!(one.disk_source(), Some(DiskSource::Block | DiskSource::Raw));
        match self.iter().any(is_provided) {
            true => Err(GrammarError::new(
                "invalid disk source of a Mesos agent: expected `PATH` or `MOUNT`, not `BLOCK` or `RAW`".to_owned(),
            )),
            false => Ok(()),
        }
    }

    /// Creates an empty list. An agent with an empty list detects all resources itself.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a resource. Call [`check`](Self::check) to find resources that Mesos would reject.
    #[must_use]
    pub fn with(mut self, resource: AgentResource) -> Self {
        self.0.push(resource);
        self
    }

    /// Returns the resources in order.
    pub fn iter(&self) -> impl Iterator<Item = &AgentResource> {
        self.0.iter()
    }

    /// Returns whether there are no resources.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Checks that Mesos accepts the resources.
    ///
    /// # Errors
    /// A name is invalid, a value has the wrong type, or `gpus` is not a whole number. It is also an error if a
    /// resource other than a disk has a [`DiskSource`], or if two resources with the same name have values of different
    /// types.
    pub fn check(&self) -> Result<(), GrammarError> {
        for (index, resource) in self.0.iter().enumerate() {
            let value = resource.check()?;
            let mut same_name = self.0[..index].iter().filter(|other| other.name == resource.name);
            let conflict = same_name.find_map(|other| other.value().filter(|other| other.kind() != value.kind()));
            if let Some(other) = conflict {
                return Err(GrammarError::new(format!(
                    "conflicting resources `{}`: expected values of one type, found {} and {}",
                    resource.name,
                    other.kind(),
                    value.kind()
                )));
            }
        }
        Ok(())
    }

    /// Returns a file name and file content for each resource. The files belong in a directory such as
    /// `/etc/mesos-slave/resources`, where the init scripts of the Mesos packages read them.
    ///
    /// # Errors
    /// [`check`](Self::check) fails, or a disk has a [`DiskSource`], which only JSON can express. It is also an error
    /// if a file name contains `/` or starts with `.`, because the init scripts would not find the file.
    pub fn files(&self) -> Result<Vec<(String, String)>, GrammarError> {
        self.check()?;
        let file = |resource: &AgentResource| match &resource.source {
            Some(_) => Err(GrammarError::new(
                "a disk with a source requires JSON: write a single file `resources` instead of the directory",
            )),
            None => attributes::to_file_name_and_content(&resource.key(), resource.check()?),
        };
        self.0.iter().map(file).collect()
    }
}

impl<const N: usize> From<[AgentResource; N]> for Resources {
    fn from(resources: [AgentResource; N]) -> Self {
        Self(resources.into())
    }
}

impl FromIterator<AgentResource> for Resources {
    fn from_iter<I: IntoIterator<Item = AgentResource>>(resources: I) -> Self {
        Self(resources.into_iter().collect())
    }
}

impl fmt::Display for Resources {
    /// Formats the resources for Mesos. Resources with an invalid value are left out; use [`check`](Self::check) to
    /// find them.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let valid = || self.0.iter().filter_map(|resource| Some((resource, resource.value()?)));
        if self.0.iter().any(|resource| resource.source.is_some()) {
            let items: Vec<Json> = valid().map(|(resource, value)| resource.to_json(value)).collect();
            return Json::Array(items).fmt(f);
        }
        let items: Vec<String> = valid()
            .map(|(resource, value)| format!("{}:{value}", resource.key()))
            .collect();
        f.write_str(&items.join(";"))
    }
}

impl FromStr for Resources {
    type Err = GrammarError;

    /// Parses either a JSON array or a `;`-separated list of `name(role):value` items.
    fn from_str(text: &str) -> Result<Self, GrammarError> {
        let resources: Self = match serde_json::from_str::<Json>(text) {
            Ok(Json::Array(items)) => items.iter().map(AgentResource::parse_json).collect::<Result<_, _>>()?,
            _ => {
                let items = text.split(';').filter(|item| !item.trim().is_empty());
                items.map(AgentResource::parse).collect::<Result<_, _>>()?
            }
        };
        resources.check()?;
        Ok(resources)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_round_trip_through_text() {
        for text in [
            "cpus:4;mem:1024;ports:[31000-32000]",
            "cpus(prod/web):0.5",
            "bugs:{a,b}",
            r#"[{"disk":{"source":{"path":{"root":"/data"},"type":"PATH"}},"name":"disk","role":"prod","scalar":{"value":10.5},"type":"SCALAR"}]"#,
        ] {
            assert_eq!(text.parse::<Resources>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn rejects_the_same_resources_as_mesos() {
        for text in [
            "cpus",
            "cpus:four",
            "cpus:-1",
            "cpus:1:2",
            "cpus(:1",
            "cpus():1",
            "gpus:0.5",
            "ports:31000",
            "ports:[65535-65536]",
            "ports:[1-3,2-4]",
            "ports:[3-1]",
            "mem:[1-2]",
            "a:1;a(prod):{x}",
            r#"[{"name":"cpus"}]"#,
            r#"[{"name":"cpus","type":"SCALAR","scalar":{"value":-1}}]"#,
            r#"[{"name":"disk","type":"SCALAR","scalar":{"value":1},"disk":{"source":{"type":"MOUNT"}}}]"#,
            r#"[{"name":"cpus","type":"SCALAR","scalar":{"value":1},"shared":{}}]"#,
        ] {
            assert!(text.parse::<Resources>().is_err(), "{text}");
        }
        assert!(Resources::from([AgentResource::cpus(-1.0)]).check().is_err());
        assert!(Resources::from([AgentResource::cpus(f64::NAN)]).check().is_err());
        assert!(Resources::from([AgentResource::new("x", "text")]).check().is_err());
        let source = DiskSource::Mount("mnt".into());
        assert!(
            Resources::from([AgentResource::disk(1).source(source)])
                .check()
                .is_err()
        );
        assert!(
            Resources::from([AgentResource::mem(1).source(DiskSource::Raw)])
                .check()
                .is_err()
        );
    }

    #[test]
    fn creates_one_file_per_resource() {
        let role: RoleName = "prod".parse().unwrap();
        let resources = Resources::from([AgentResource::cpus(2.0).role(role), AgentResource::ports([80..=80])]);
        let names: Vec<_> = resources.files().unwrap().into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["cpus(prod)", "ports"]);
        let raw = Resources::from([AgentResource::disk(1).source(DiskSource::Raw)]);
        assert!(raw.files().is_err());
        let nested = Resources::from([AgentResource::cpus(1.0).role("a/b".parse().unwrap())]);
        assert!(nested.files().is_err());
    }
}
