//! Divides the description of a host into the blocks of a snapshot.

use super::omissions::omit_defaults;
use super::values::{format_declaration, format_resource, format_value};
use super::{HostDescription, Link, UpdateDescription};
use crate::model::run::updates::UpdateSettings;
use crate::model::{
    Adjustment, AfterFailure, Anchor, DeclaredFacts, Kind as _, Reason, Retry, Subscription, Timing, short_role_name,
};
use crate::words::{ResourceId, visible};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Stands for the address of the host in a rolling update. It is from the range that RFC 6666 reserves for discarding.
const OWN_ADDRESS: &str = "100::5e1f:5e1f";

/// The subject of a block. A snapshot has its blocks in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Heading<'c> {
    /// A block without a body, such as `os debian 12`.
    Property(String),
    Update(String),
    Resource(&'c ResourceId),
    Order,
}

/// The body of a block on one host. Most hosts share it, so its JSON is printed only once.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Body {
    variants: String,
    updates: Vec<String>,
    /// The finished lines, each with its line feed.
    lines: String,
}

impl Body {
    fn push(&mut self, line: &str) {
        self.lines.push_str(line);
        self.lines.push('\n');
    }

    pub(super) fn to_lines(&self, heading: &Heading<'_>) -> serde_json::Result<Vec<String>> {
        let mut finished: Vec<String> = self.lines.lines().map(str::to_owned).collect();
        for update in &self.updates {
            finished.extend(format_update(update)?);
        }
        let (Heading::Resource(id), false) = (heading, self.variants.is_empty()) else {
            return Ok(finished);
        };

        let (mut lines, mut links) = (Vec::new(), Some(finished));
        for (condition, resource) in serde_json::from_str::<Vec<(Option<String>, Value)>>(&self.variants)? {
            let [properties, content] = format_declaration(id, resource);
            if let Some(condition) = condition {
                lines.extend(links.take().into_iter().flatten());
                lines.push(format!("if {}", visible(&condition)));
            }
            lines.extend([properties, links.take().unwrap_or_default(), content].concat());
        }
        Ok(lines)
    }
}

/// Returns the blocks of a host, without its address and its roles.
pub(super) fn divide<'c>(
    host: HostDescription<'c>,
    adjustments: &'c [Adjustment],
) -> serde_json::Result<Vec<(Heading<'c>, Body)>> {
    let HostDescription {
        facts,
        mut settings,
        declarations,
        links,
        updates,
        drains,
    } = host;
    let DeclaredFacts { os, arch, address } = facts;
    settings.remove("address");
    settings.extend(os.iter().map(|os| ("os".to_owned(), os.to_string())));
    settings.extend(arch.iter().map(|arch| ("arch".to_owned(), arch.to_string())));

    let mut blocks = Blocks::default();
    for (name, value) in settings {
        blocks.of(Heading::Property(visible(&format!("{name} {value}"))));
    }
    for (entry, variants) in declarations {
        blocks.of_resource(&entry.id).variants = variants;
    }
    for one in adjustments.iter().filter(|one| one.is_amendment()) {
        blocks.of_resource(&one.resource).push(&visible(&one.to_string()));
    }
    links.into_iter().try_for_each(|link| blocks.add_link(link))?;

    for (name, update, resources) in updates {
        resources
            .iter()
            .for_each(|id| blocks.of_resource(id).push(&format!("in the {name}")));
        blocks
            .of(Heading::Update(name))
            .updates
            .push(serialize_update(&update, *address)?);
    }
    for (name, target, drained) in drains {
        let lines = format_resource(&drained.id, serde_json::to_value(&drained.resource)?).concat();
        let body = blocks.of(Heading::Update(name));
        body.push(&format!("during the turn of {target}: {}", drained.id));
        lines.iter().for_each(|line| body.push(line));
    }
    Ok(blocks.0.into_iter().collect())
}

#[derive(Default)]
struct Blocks<'c>(BTreeMap<Heading<'c>, Body>);

impl<'c> Blocks<'c> {
    fn of(&mut self, heading: Heading<'c>) -> &mut Body {
        self.0.entry(heading).or_default()
    }

    fn of_resource(&mut self, id: &'c ResourceId) -> &mut Body {
        self.of(Heading::Resource(id))
    }

    fn add_link(&mut self, Link(id, content, after, triggers, retry): Link<'c>) -> serde_json::Result<()> {
        let (mut step, mut own) = (id.to_string(), Body::default());
        if is_anchor(id) {
            step = format!("({})", id.key);
        } else if let Some(content) = content {
            self.of_resource(id).variants = serde_json::to_string(&[((), content)])?;
        }

        for edge in after {
            let reason = match edge.because {
                Reason::Refresh if triggers.iter().any(|trigger| trigger.on == edge.on) => continue,
                Reason::Declared => String::new(),
                other => format!(" ({other})"),
            };
            // An anchor has no block, so that a new resource of its role changes no second block.
            match (is_anchor(id), is_anchor(&edge.on)) {
                (true, true) => step = format!("{step} after {}{reason}", name_of(&edge.on)),
                (true, false) => self
                    .of_resource(&edge.on)
                    .push(&format!("before {}{reason}", shorten_roles(&id.key))),
                (false, _) => own.push(&format!("after {}{reason}", name_of(&edge.on))),
            }
        }
        retry.into_iter().for_each(|retry| own.push(&format_retry(retry)));
        triggers
            .iter()
            .for_each(|trigger| own.push(&format_trigger(trigger, &name_of(&trigger.on))));

        if !own.lines.is_empty() {
            self.of_resource(id).lines += &own.lines;
        }
        self.of(Heading::Order).push(&step);
        Ok(())
    }
}

pub(crate) fn format_retry(Retry { times, pause }: Retry) -> String {
    format!("tried again {times} times, {pause} apart")
}

/// Describes a trigger. `watched` is the name of its resource.
pub(crate) fn format_trigger(trigger: &Subscription, watched: &str) -> String {
    let Subscription {
        on: _,
        action,
        timing,
        after_failure,
        is_implied: _,
    } = trigger;
    let when = match timing {
        Timing::Delayed => "",
        Timing::Immediate => ", at once",
    };
    let policy = match after_failure {
        AfterFailure::HoldIfNeeded => "",
        AfterFailure::Deliver => ", despite failures",
        AfterFailure::Hold => ", unless anything failed",
    };
    format!("{action} on {watched}{when}{policy}")
}

fn is_anchor(id: &ResourceId) -> bool {
    id.kind.as_str() == Anchor::KIND
}

/// Names a dependency. The order of a run has the full name of each anchor.
fn name_of(id: &ResourceId) -> String {
    if !is_anchor(id) {
        return id.to_string();
    }

    let name = shorten_roles(&id.key);
    match name.strip_prefix("wait of ").and_then(|rest| rest.split_once(" for ")) {
        Some((waiting, awaited)) => format!("{awaited} (with all of {waiting})"),
        None => name.strip_prefix("end of ").unwrap_or(&name).to_owned(),
    }
}

fn shorten_roles(text: &str) -> String {
    let mut previous = "";
    let words = text
        .split(' ')
        .map(|word| match std::mem::replace(&mut previous, word) {
            "role" => short_role_name(word),
            _ => word,
        });
    words.collect::<Vec<_>>().join(" ")
}

/// Serializes a rolling update. `address` is that of the host, which would make the rules differ on each host.
fn serialize_update(update: &UpdateDescription<'_>, address: Option<IpAddr>) -> serde_json::Result<String> {
    let UpdateDescription(environment, group, after, rules) = update;
    let json = serde_json::to_string(&(environment, group, after, rules))?;

    Ok(match address {
        // Inside of a longer text, the quotes would be escaped.
        Some(own) => json.replace(&format!(":\"{own}\""), &format!(":\"{OWN_ADDRESS}\"")),
        None => json,
    })
}

fn format_update(json: &str) -> serde_json::Result<Vec<String>> {
    let [environment, group, after, rules]: [Value; 4] = serde_json::from_str(json)?;
    let mut fields = omit_defaults::<UpdateSettings>(&rules);

    for (name, value) in [("environment", environment), ("group", group), ("after", after)] {
        if !value.is_null() && value != json!([]) {
            fields[name] = value;
        }
    }
    Ok(format_value(&fields, true)
        .iter()
        .map(|line| line.replace(OWN_ADDRESS, "that of the host"))
        .collect())
}
