//! Explains what a role reads, includes and declares on a host.

use super::explain::Explanation;
use super::explain_value::{effective_value, values_by_scope};
use super::explain_variable::shorten;
use crate::cli::error::CliError;
use crate::cli::session::Session;
use crate::collect::CollectTree as _;
use crate::model::attributes::role_defaults::RoleDefault;
use crate::model::{AttributeSpec, RoleOrigin, RoleRegistration, is_role_named, short_role_name};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Serialize)]
struct RolePage<'s> {
    role: &'s str,
    summary: String,
    reads: Vec<ReadAttribute<'s>>,
    defaults: BTreeMap<&'s str, String>,
    /// The lists and maps among `defaults` to which the role only adds.
    #[serde(skip)]
    extended: BTreeSet<&'s str>,
    includes: Vec<&'s str>,
    declares: BTreeSet<String>,
    left_out: Vec<String>,
}

#[derive(Serialize)]
struct ReadAttribute<'s> {
    attribute: &'s str,
    /// The other fields are `None` for a handwritten key that the definition does not know.
    r#type: Option<String>,
    value: Option<String>,
    origin: Option<String>,
    summary: Option<String>,
}

/// Explains the role with this name, or all its instances.
pub(super) fn explain_role(session: &Session<'_>, host: usize, name: &str) -> Result<Explanation, CliError> {
    let compiled = &session.compiled.hosts[host];
    let roles = || compiled.provenance.roles.iter();
    let named = roles().filter(|origin| is_role_named(&origin.role, name));
    let pages: Vec<_> = named.map(|origin| RolePage::new(session, host, origin)).collect();

    if pages.is_empty() {
        let names: Vec<&str> = roles().map(|origin| short_role_name(&origin.role)).collect();
        let error = CliError::usage(format!("{} has no role `{name}`", compiled.name()));
        return Err(error.with_hint(match names.is_empty() {
            true => "choose a host with roles".to_owned(),
            false => format!("choose from {}", names.join(", ")),
        }));
    }
    Ok(Explanation {
        lines: pages.iter().flat_map(RolePage::to_lines).collect(),
        json: serde_json::json!({ "host": compiled.name(), "roles": pages }),
    })
}

impl<'s> RolePage<'s> {
    fn new(session: &'s Session<'_>, host: usize, origin: &'s RoleOrigin) -> Self {
        let (role, compiled) = (origin.role.as_str(), &session.compiled.hosts[host]);
        let contents = session
            .compiled
            .roles
            .get(compiled.name())
            .and_then(|roles| roles.get(role));
        let reads = session.compiled.usage.0.iter().flat_map(|usage| usage.reads_on(host));
        let reads: BTreeSet<&str> = reads
            .filter(|it| it.role == role)
            .map(|it| &*it.attribute)
            .collect_tree();

        let defaults = session.cluster.role_defaults();
        let defaults = defaults.get(&host).into_iter().flatten().filter(|it| it.role == role);
        let defaults: Vec<_> = defaults.rev().collect();
        let join_parts = |parts: &[&RoleDefault]| {
            let values: Vec<String> = parts.iter().map(|it| it.value.to_string()).collect();
            (parts[0].attribute, values.join(", "))
        };
        let left_out = compiled
            .provenance
            .left_out
            .iter()
            .filter(|it| it.role == short_role_name(role));
        let left_out = left_out.map(|it| {
            let subject = it
                .resource
                .as_ref()
                .map_or_else(|| format!("the block at {}", it.at), ToString::to_string);
            format!("{subject}, because `{}` is false", it.condition)
        });

        Self {
            role,
            summary: RoleRegistration::summary_of(role),
            reads: reads
                .into_iter()
                .map(|name| ReadAttribute::new(session, host, name))
                .collect(),
            defaults: defaults
                .chunk_by(|one, next| one.attribute == next.attribute)
                .map(join_parts)
                .collect_tree(),
            extended: defaults
                .iter()
                .filter(|it| it.value.is_entry())
                .map(|it| it.attribute)
                .collect_tree(),
            includes: contents
                .iter()
                .flat_map(|it| &it.includes)
                .map(|it| short_role_name(it))
                .collect(),
            declares: contents
                .iter()
                .flat_map(|it| &it.resources)
                .map(ToString::to_string)
                .collect_tree(),
            left_out: left_out.collect(),
        }
    }

    fn to_lines(&self) -> Vec<String> {
        let (name, of_crate) = (
            short_role_name(self.role),
            self.role.split('.').next().unwrap_or_default(),
        );
        let colon = if self.summary.is_empty() { "" } else { ": " };
        let mut lines = vec![format!("{name} (crate {of_crate}){colon}{}", self.summary)];

        let parts: [(&str, Vec<String>); 5] = [
            ("reads", self.reads.iter().flat_map(ReadAttribute::to_lines).collect()),
            (
                "defaults",
                self.defaults
                    .iter()
                    .map(|(name, value)| {
                        let operator = if self.extended.contains(name) { "+=" } else { "=" };
                        format!("{name} {operator} {}", shorten(value))
                    })
                    .collect(),
            ),
            ("includes", self.includes.iter().map(ToString::to_string).collect()),
            ("declares", self.declares.iter().cloned().collect()),
            ("omits", self.left_out.clone()),
        ];
        for (mut label, items) in parts {
            lines.extend(
                items
                    .iter()
                    .map(|item| format!("  {:8}  {item}", std::mem::take(&mut label))),
            );
        }
        lines
    }
}

impl<'s> ReadAttribute<'s> {
    fn new(session: &Session<'_>, host: usize, attribute: &'s str) -> Self {
        let spec = session.cluster.attributes().get(attribute);
        let values = spec
            .map(|spec| values_by_scope(&session.cluster, host, spec))
            .unwrap_or_default();

        Self {
            attribute,
            r#type: spec.map(AttributeSpec::type_name),
            value: effective_value(&values),
            origin: values.first().map(|first| format!("{}, {}", first.scope, first.origin)),
            summary: spec.map(AttributeSpec::summary).filter(|text| !text.is_empty()),
        }
    }

    fn to_lines(&self) -> impl Iterator<Item = String> {
        let details = match (&self.r#type, self.value.as_ref().zip(self.origin.as_ref())) {
            (Some(name), Some((value, origin))) => format!(": {name} = {}  ({origin})", shorten(value)),
            (Some(name), None) => format!(": {name}  (not set)"),
            (None, _) => String::new(),
        };

        let summary = self.summary.iter().map(|text| format!("  {text}"));
        [format!("{}{details}", self.attribute)].into_iter().chain(summary)
    }
}
