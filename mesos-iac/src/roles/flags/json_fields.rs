//! Checks the value of a JSON flag against the fields that a Mesos release has. Mesos ignores unknown fields and words.
//! That is an error if a restriction of access may then not be in force, and a warning otherwise.

use super::FormError;
use super::form::find_closest_word;
use crate::roles::Version;
use serde_json::{Map, Value as Json};

const TABLE: &str = include_str!("json_fields.txt");

/// A field of an object, or a word that a type allows.
#[derive(Clone, Copy)]
struct Member {
    name: &'static str,
    /// Type of a field. Empty for a word.
    value_type: &'static str,
    is_required: bool,
    is_list: bool,
}

/// Returns the members that a type has in `version`.
fn members_of(type_name: &'static str, version: Version) -> Vec<Member> {
    if let Some((_, field)) = type_name.strip_suffix(')').and_then(|rule| rule.split_once('(')) {
        let entity = |name| Member {
            name,
            value_type: "ACL.Entity",
            is_required: true,
            is_list: false,
        };
        return vec![entity("principals"), entity(field)];
    }
    let mut paragraphs = TABLE.split("\n\n").filter_map(|paragraph| paragraph.split_once('\n'));
    let members = paragraphs.find(|(name, _)| *name == type_name);
    let parse = |text: &'static str| {
        let (text, releases) = text.split_once('@').unwrap_or((text, ".."));
        let (from, before) = releases.split_once("..")?;
        let is_reached = |limit: &str| limit.parse::<Version>().ok().map(|limit| limit <= version);
        let (name, value_type) = text.split_once(':').unwrap_or((text, ""));
        (is_reached(from) != Some(false) && is_reached(before) != Some(true)).then(|| Member {
            name,
            value_type: value_type.trim_start_matches(['!', '*']),
            is_required: value_type.starts_with('!'),
            is_list: value_type.starts_with('*'),
        })
    };
    let members = members.into_iter().flat_map(|(_, members)| members.split_whitespace());
    members.filter_map(parse).collect()
}

/// Checks `value` against a type of the table. `path` locates the value in messages, and is empty for the whole flag.
/// Returns the fields and words that Mesos ignores without harm.
pub(super) fn check(
    value: &Json,
    type_name: &'static str,
    version: Version,
    path: &str,
) -> Result<Vec<FormError>, FormError> {
    let require = |is_valid: bool, expected: &str| match is_valid {
        true => Ok(Vec::new()),
        false => Err(FormError::new(format!(
            "invalid value of `{path}`: expected {expected}"
        ))),
    };
    // Mesos also reads numbers and switches from strings.
    let unquoted = value.as_str().and_then(|text| serde_json::from_str::<Json>(text).ok());
    let unquoted = unquoted.as_ref().unwrap_or(value);
    let members = match type_name {
        "text" => return require(value.is_string(), "a string"),
        "number" => return require(unquoted.is_number(), "a number"),
        "switch" => return require(unquoted.is_boolean(), "`true` or `false`"),
        "map" => return require(value.is_object(), "an object"),
        _ => members_of(type_name, version),
    };
    let has_words = members.iter().all(|member| member.value_type.is_empty());
    match value {
        Json::String(word) if has_words => {
            let is_known = members.iter().any(|member| member.name == word);
            let subject = format!("value {word:?} of `{path}`");
            let error = (!is_known).then(|| unknown_member_error(&subject, word, &members, version));
            // Mesos before 1.5 exits for any unknown word. Later releases still exit for an unknown network mode, and an
            // ACL entity with an unknown type matches nothing.
            let is_harmless = version >= Version::new(1, 5, 0)
                && type_name != "ACL.Entity.Type"
                && !type_name.ends_with(".NetworkMode");
            match error {
                Some(error) if !is_harmless => Err(error),
                error => Ok(error.into_iter().collect()),
            }
        }
        Json::Object(fields) if !has_words => check_object(fields, type_name, &members, version, path),
        _ => require(false, if has_words { "a string" } else { "an object" }),
    }
}

fn check_object(
    fields: &Map<String, Json>,
    type_name: &str,
    members: &[Member],
    version: Version,
    path: &str,
) -> Result<Vec<FormError>, FormError> {
    let path_of = |name: &str| match path {
        "" => name.escape_debug().to_string(),
        path => format!("{path}.{}", name.escape_debug()),
    };
    let mut ignored = Vec::new();
    for (name, value) in fields {
        let path = path_of(name);
        let Some(member) = members.iter().find(|member| member.name == name) else {
            let error = unknown_member_error(&format!("field `{path}`"), name, members, version);
            if may_restrict_access(fields, type_name, members, name) {
                return Err(error);
            }
            ignored.push(error);
            continue;
        };
        match value {
            Json::Null => {}
            Json::Array(items) if member.is_list => {
                for (index, item) in items.iter().enumerate() {
                    ignored.extend(check(item, member.value_type, version, &format!("{path}[{index}]"))?);
                }
            }
            // Mesos reads a single value as a list of one item.
            value => {
                let mut found = check(value, member.value_type, version, &path)?;
                // If Mesos ignores the word of a required field, it misses the field and exits.
                if let Some(error) = found.pop_if(|_| member.is_required && value.is_string()) {
                    return Err(error);
                }
                ignored.extend(found);
            }
        }
    }
    let is_missing = |member: &&Member| member.is_required && fields.get(member.name).is_none_or(Json::is_null);
    if let Some(member) = members.iter().find(is_missing) {
        return Err(FormError::new(format!("missing field `{}`", path_of(member.name))));
    }
    match members.last().filter(|_| type_name.starts_with("AllOrNone")) {
        Some(objects) if !matches!(fields[objects.name]["type"].as_str(), Some("ANY" | "NONE")) => {
            Err(FormError::new(format!(
                "invalid value of `{}`: expected the type `ANY` or `NONE`, because this action has no single objects",
                path_of(objects.name)
            )))
        }
        _ => Ok(ignored),
    }
}

/// Returns whether the unknown field `name` of an object may be meant to restrict access. In ACLs and firewall rules,
/// that holds for every field except comments, lists of grants, and fields of ACLs that deny by default.
fn may_restrict_access(fields: &Map<String, Json>, type_name: &str, members: &[Member], name: &str) -> bool {
    let names: Vec<&str> = members.iter().map(|member| member.name).collect();
    if fields[name].is_string() && matches!(name.trim_start_matches('_'), "comment" | "description") {
        return false;
    }
    match type_name {
        // Without its rules, an action is denied to all or allowed to all. Only the type `NONE` denies.
        "ACLs" => {
            let denies_by_default = fields
                .get("permissive")
                .is_some_and(|own| *own == false || own == "false");
            let denies = fields[name].to_string().to_uppercase().contains("\"NONE\"");
            let has_only_grants =
                fields[name].is_array() && !denies && find_closest_word(name, &names) != Some("permissive");
            !denies_by_default && !has_only_grants
        }
        "ACL.Entity" | "Firewall" | "Firewall.DisabledEndpointsRule" => true,
        _ => false,
    }
}

fn unknown_member_error(subject: &str, name: &str, members: &[Member], version: Version) -> FormError {
    let names: Vec<&str> = members.iter().map(|member| member.name).collect();
    FormError::new(match find_closest_word(name, &names) {
        Some(close) => format!("unknown {subject} in Mesos {version}: did you mean `{close}`?"),
        None => format!(
            "unknown {subject} in Mesos {version}: expected one of {}",
            names.join(", ")
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn table_defines_every_type_that_it_uses() {
        let types: Vec<&str> = TABLE
            .split("\n\n")
            .skip(1)
            .filter_map(|text| text.lines().next())
            .collect();
        for version in [Version::new(0, 24, 0), Version::new(1, 12, 0)] {
            for member in types.iter().flat_map(|name| members_of(name, version)) {
                let is_plain = matches!(member.value_type, "" | "text" | "number" | "switch" | "map");
                let is_known = is_plain || member.value_type.ends_with(')') || types.contains(&member.value_type);
                assert!(is_known, "{}", member.value_type);
            }
        }
    }

    #[test]
    fn actions_depend_on_the_release() {
        let acls = json!({"drain_agents": [{"principals": {"type": "ANY"}, "agents": {"type": "ANY"}}]});
        assert_eq!(check(&acls, "ACLs", Version::new(1, 9, 0), ""), Ok(Vec::new()));
        let error = check(&acls, "ACLs", Version::new(1, 8, 1), "").unwrap().remove(0);
        assert!(
            error.why().starts_with("unknown field `drain_agents` in Mesos 1.8.1"),
            "{error}"
        );
    }
}
