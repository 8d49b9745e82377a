//! Reads the description and the reservations that a Mesos agent has stored in its work directory. The files hold
//! Protocol Buffers messages, each after its length.

use super::{AgentDescription, AgentResource, Attributes, DiskSource, Resources, RoleName, Scalar, Value};
use crate::model::{ReadSystem, Result};
use crate::words::AbsPath;
use mesos_iac_core::__private::CollectTree as _;

/// A message, as its fields with their numbers.
#[derive(Default)]
struct Message<'a>(Vec<(u64, Field<'a>)>);

#[derive(Clone, Copy)]
enum Field<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let length = bytes.iter().take(10).position(|byte| byte & 0x80 == 0)? + 1;
    let digits = bytes.split_off(..length)?.iter().rev();
    Some(digits.fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

impl<'a> Message<'a> {
    fn parse(mut bytes: &'a [u8]) -> Option<Self> {
        let mut fields = Vec::new();
        while !bytes.is_empty() {
            let tag = take_varint(&mut bytes)?;
            let field = match tag & 7 {
                0 => Field::Number(take_varint(&mut bytes)?),
                1 => Field::Number(u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?)),
                2 => {
                    let length = usize::try_from(take_varint(&mut bytes)?).ok()?;
                    Field::Bytes(bytes.split_off(..length)?)
                }
                5 => Field::Bytes(bytes.split_off(..4)?),
                _ => return None,
            };
            fields.push((tag >> 3, field));
        }
        Some(Self(fields))
    }

    fn parse_file(mut bytes: &'a [u8]) -> Option<Vec<Self>> {
        let mut messages = Vec::new();
        while !bytes.is_empty() {
            let length = u32::from_ne_bytes(bytes.split_off(..4)?.try_into().ok()?);
            messages.push(Self::parse(bytes.split_off(..usize::try_from(length).ok()?)?)?);
        }
        Some(messages)
    }

    fn number(&self, number: u64) -> Option<u64> {
        self.0.iter().find_map(|field| match field {
            (own, Field::Number(value)) if *own == number => Some(*value),
            _ => None,
        })
    }

    fn all(&self, number: u64) -> impl Iterator<Item = &'a [u8]> {
        self.0.iter().filter_map(move |field| match field {
            (own, Field::Bytes(bytes)) if *own == number => Some(*bytes),
            _ => None,
        })
    }

    fn text(&self, number: u64) -> Option<&'a str> {
        str::from_utf8(self.all(number).next()?).ok()
    }

    fn children(&self, number: u64) -> impl Iterator<Item = Self> {
        self.all(number).filter_map(Self::parse)
    }

    fn child(&self, number: u64) -> Option<Self> {
        self.children(number).next()
    }

    /// Returns the value of a resource or an attribute. Both have their type in field 2.
    fn value(&self) -> Option<Value> {
        match self.number(2)? {
            0 => Scalar::new(f64::from_bits(self.child(3)?.number(1)?)).map(Value::Scalar),
            1 => {
                let ranges = self.child(4)?;
                let ranges = ranges
                    .children(1)
                    .map(|range| Some(range.number(1)?..=range.number(2)?));
                Value::ranges(ranges.collect::<Option<Vec<_>>>()?).ok()
            }
            2 => {
                let set = self.child(5)?;
                let items = set.all(1).map(|item| String::from_utf8_lossy(item).into_owned());
                Some(Value::Set(items.collect_tree()))
            }
            _ => self.child(5)?.text(1).map(Value::from),
        }
    }

    /// Returns a resource as the agent's flags declare it, without dynamic reservations and volumes.
    fn static_resource(&self) -> Option<AgentResource> {
        const STATIC: u64 = 1;
        // Mesos stores a stack of reservations in field 13, or else a role in field 6 that field 8 marks as dynamic.
        let role = match self.child(13) {
            Some(first) => first.text(3).filter(|_| first.number(4) == Some(STATIC)),
            None => self.text(6).filter(|_| self.child(8).is_none()),
        };
        let role = role.map_or(Ok(RoleName::any()), str::parse).ok()?;
        let resource = AgentResource::new(self.text(1)?, self.value()?).role(role);
        let Some(source) = self.child(7).and_then(|disk| disk.child(3)) else {
            return Some(resource);
        };
        let root = |number| Some(source.child(number)?.text(1)?.to_owned());
        Some(resource.source(match source.number(1)? {
            1 => DiskSource::Path(root(2)?),
            2 => DiskSource::Mount(root(3)?),
            3 => DiskSource::Block,
            _ => DiskSource::Raw,
        }))
    }
}

/// Reads the description with which the agent got its current ID. The description includes the resources that the
/// agent detected. Returns `None` if the agent has no ID, or if the file is invalid.
pub(super) fn read_description(system: &dyn ReadSystem, work_dir: &AbsPath) -> Result<Option<AgentDescription>> {
    Ok(read_info(system, work_dir)?.and_then(|bytes| parse_description(&bytes)))
}

/// Reads the current ID of the agent.
pub(in crate::kinds) fn read_stored_id(system: &dyn ReadSystem, work_dir: &AbsPath) -> Result<Option<String>> {
    Ok(read_info(system, work_dir)?.and_then(|bytes| parse_id(&bytes)))
}

fn read_info(system: &dyn ReadSystem, work_dir: &AbsPath) -> Result<Option<Vec<u8>>> {
    Ok((system.read(&work_dir.join("meta/slaves/latest/slave.info")?).ok()).flatten())
}

fn parse_id(bytes: &[u8]) -> Option<String> {
    Some(Message::parse_file(bytes)?.pop()?.child(6)?.text(1)?.to_owned())
}

fn parse_description(bytes: &[u8]) -> Option<AgentDescription> {
    let info = Message::parse_file(bytes)?.pop()?;
    let mut attributes = Attributes::new();
    for attribute in info.children(5) {
        attributes = attributes.with(attribute.text(1)?, attribute.value()?);
    }
    let domain = info
        .child(10)
        .and_then(|domain| domain.child(1))
        .and_then(|domain| Some(format_domain(domain.child(1)?.text(1)?, domain.child(2)?.text(1)?)));
    Some(AgentDescription {
        hostname: info.text(1)?.to_owned(),
        port: u16::try_from(info.number(8).unwrap_or(5051)).ok()?,
        domain,
        attributes,
        resources: info
            .children(3)
            .map(|resource| resource.static_resource())
            .collect::<Option<Resources>>()?,
        default_role: None,
    })
}

fn format_domain(region: &str, zone: &str) -> String {
    format!("region {region}, zone {zone}")
}

/// Converts the value of `--domain` to the form that [`read_description`] returns. Returns `None` if the value is not
/// JSON, such as a reference to a file.
pub(super) fn normalize_domain(flag: &str) -> Option<String> {
    let json: serde_json::Value = serde_json::from_str(flag).ok()?;
    let name = |part: &str| json["fault_domain"][part]["name"].as_str();
    Some(format_domain(name("region")?, name("zone")?))
}

/// A dynamic reservation or a persistent volume. Both outlive the ID of the agent.
pub(super) struct Reservation {
    /// Resource of the agent that the reservation takes.
    pub(super) resource: AgentResource,
    /// Description for messages, such as ``the reservation of 200 for the role `web` ``.
    pub(super) label: String,
}

/// Reads the dynamic reservations and persistent volumes of the agent. Ignores an invalid file.
pub(super) fn read_reservations(system: &dyn ReadSystem, work_dir: &AbsPath) -> Result<Vec<Reservation>> {
    let read = |name: &str| Result::<_>::Ok(system.read(&work_dir.join(&format!("meta/resources/{name}"))?)?);
    let parse = |resources: Vec<Message<'_>>| resources.iter().filter_map(parse_reservation).collect();
    // Since Mesos 1.8, the first file replaces the second one.
    if let Some(bytes) = read("resources_and_operations.state")? {
        let state = Message::parse_file(&bytes).and_then(|mut messages| messages.pop());
        return Ok(parse(state.unwrap_or_default().children(2).collect()));
    }
    let bytes = read("resources.info")?.unwrap_or_default();
    Ok(parse(Message::parse_file(&bytes).unwrap_or_default()))
}

fn parse_reservation(message: &Message<'_>) -> Option<Reservation> {
    let resource = message.static_resource()?;
    let refined = message.children(13).last().and_then(|last| last.text(3));
    let role = refined.or_else(|| message.text(6))?;
    let label = match message.child(7).and_then(|disk| disk.child(1)?.text(1)) {
        Some(id) => format!("the volume {id:?} of {} MB for the role {role:?}", resource.value()?),
        None => format!("the reservation of {} for the role {role:?}", resource.value()?),
    };
    Some(Reservation { resource, label })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::FakeSystem;
    use base64::Engine as _;

    // Files that Mesos 1.11.0 wrote, in Base64.
    const INFO: &str = "0AAAAAoCYTEaFgoEY3B1cxAAGgkJAAAAAAAAAEAyASoaGQoEY3B1cxAAGgkJAAAAAAAA8D8yBHByb2QaFQoDbWVtEAAaCQkAAAAAAACA\
        QDIBKhoWCgRkaXNrEAAaCQkAAAAAAABZQDIBKhoUCgVwb3J0cxABIgYKBAhQEFoyASoqEgoDZ2VuEAAaCQkAAAAAAAAAQCoOCgRyYWNrEAMqBAoCcjEy\
        KQonMGE4YjAyMjYtYTA5Yi00ZmY4LTljMDYtMWFiM2I5OTI2Nzc5LVMwOAFAuyc=";
    const RESOURCES: &str =
        "FwAAAAoFcG9ydHMQASIGCgQIVRBWMgJkYkIAKgAAAAoEZGlzaxAAGgkJAAAAAAAATkAyAmRiOg8KBgoEZGF0YRIFCgFkGAFCAA==";
    const STATE: &str =
        "SQAAABIZCgVwb3J0cxABIgYKBAhVEFZqBhoCZGIgAhIsCgRkaXNrEAAaCQkAAAAAAABOQDoPCgYKBGRhdGESBQoBZBgBagYaAmRiIAI=";

    fn decode(text: &str) -> Vec<u8> {
        base64::engine::general_purpose::STANDARD.decode(text).unwrap()
    }

    #[test]
    fn description_of_real_agent_is_read() {
        let bytes = decode(INFO);
        let agent = parse_description(&bytes).unwrap();
        assert_eq!((agent.hostname.as_str(), agent.port), ("a1", 5051));
        assert_eq!(agent.attributes.to_string(), "gen:2;rack:r1");
        let expected = "cpus(*):2;cpus(prod):1;mem(*):512;disk(*):100;ports(*):[80-90]";
        assert_eq!(agent.resources, expected.parse().unwrap());
        assert_eq!(parse_id(&bytes).unwrap(), "0a8b0226-a09b-4ff8-9c06-1ab3b9926779-S0");
        assert!((0..bytes.len()).all(|length| parse_description(&bytes[..length]).is_none()));
    }

    #[test]
    fn reservations_are_read_in_both_formats() {
        for (name, content) in [("resources.info", RESOURCES), ("resources_and_operations.state", STATE)] {
            let path = AbsPath::new(format!("/w/meta/resources/{name}")).unwrap();
            let system = (FakeSystem::new().with_directories_of([&path])).with_file(&path, decode(content));
            let found = read_reservations(&system, &AbsPath::new("/w").unwrap()).unwrap();
            assert_eq!(
                found.iter().map(|one| one.label.as_str()).collect::<Vec<_>>(),
                [
                    "the reservation of [85-86] for the role \"db\"",
                    "the volume \"data\" of 60 MB for the role \"db\""
                ]
            );
        }
    }
}
