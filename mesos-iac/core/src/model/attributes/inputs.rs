use crate::collect::CollectTree as _;
use crate::model::define::connection_settings::{InvalidConnectionSetting, check_address, check_login, check_port};
use crate::model::registry::current_name;
use crate::model::{Assignment, AttributeSpec, Cluster, Code, Host, HostSelection, Origin, Problem, Problems, nearest};
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Attribute values and connection settings from the command line and from `--inputs` files.
///
/// Inputs override the definition. Before the inputs are applied, they are validated against the definition's
/// attributes and hosts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Inputs {
    /// Attributes for all hosts.
    pub attributes: Vec<InputValue>,
    /// Values for the hosts that match a name or pattern.
    pub hosts: Vec<HostInput>,
}

/// The value of an attribute, before it is parsed.
#[derive(Debug, Clone, PartialEq)]
pub struct InputValue {
    /// The attribute's name.
    pub key: String,
    /// The value of the attribute.
    pub value: RawValue,
    /// The origin of the value, as shown in error messages: a command-line option, or a file and line such as
    /// `lab.toml:3`.
    pub origin: String,
}

/// An input value that is not yet converted to the type of its attribute.
#[derive(Debug, Clone, PartialEq)]
pub enum RawValue {
    /// Text from the command line.
    Text(String),
    /// Data from a file.
    Data(Json),
}

/// Connection settings and attribute values for the hosts that match a pattern.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HostInput {
    /// The host name, or a selection as in `--limit`.
    pub pattern: String,
    /// The host's own address. If it is set, the pattern must match only one host.
    pub address: Option<String>,
    /// The address that the controller connects to.
    pub connect: Option<String>,
    /// The login user.
    pub user: Option<String>,
    /// The port of the SSH server.
    pub port: Option<u16>,
    /// The attribute values for the matching hosts.
    pub attributes: Vec<InputValue>,
    /// The command-line option or file that the values come from. Two `[host.…]` sections of the same file must not
    /// contradict each other.
    pub origin: String,
    /// The line of the file where this `[host.…]` section starts.
    pub line: Option<usize>,
}

impl HostInput {
    /// Returns the location of this `[host.…]` section, such as `lab.toml:3`.
    #[must_use]
    pub fn place(&self) -> String {
        let origin = &self.origin;
        self.line
            .map_or_else(|| origin.clone(), |line| format!("{origin}:{line}"))
    }
}

/// The parsed pattern and attributes of one `[host.…]` section.
struct HostSection<'a> {
    input: &'a HostInput,
    pattern: HostSelection,
    /// The indices of the selected hosts, sorted.
    hosts: Vec<usize>,
    assignments: Vec<Assignment>,
}

impl Cluster {
    /// Applies inputs to the cluster. The inputs override the definition.
    ///
    /// A later file or option overrides an earlier one. Within one file, a section for an exact host name overrides
    /// sections for patterns. It is an error if two patterns in one file set different values for the same field of a
    /// host.
    ///
    /// # Errors
    /// An attribute is unknown or has a value of the wrong type. An address, login or port is invalid. A pattern
    /// matches no host or contradicts another pattern. All problems are returned together.
    pub fn with_inputs(mut self, inputs: &Inputs) -> Result<Self, Problems> {
        self.inventory = crate::model::Inventory::default();
        let mut problems = Problems::new();
        let of_hosts = inputs.hosts.iter().flat_map(|host| &host.attributes);
        for input in inputs.attributes.iter().chain(of_hosts) {
            self.note_name(&input.key, &input.origin);
        }
        let variables = if *inputs == Inputs::default() {
            HashSet::new()
        } else {
            self.settable_variables()
        };
        for input in &inputs.attributes {
            if variables.contains(&input.key) {
                self.override_variable(input, &(0..self.hosts.len()).collect::<Vec<_>>());
                continue;
            }
            match self.parse_assignment(input) {
                Ok(assignment) => self.inputs.push(assignment),
                Err(problem) => problems.push(problem),
            }
        }
        let by_name: HashMap<String, usize> = self.hosts.iter().map(|host| host.name().to_string()).zip(0..).collect();
        for source in inputs.hosts.chunk_by(|one, next| one.origin == next.origin) {
            let sections: Vec<HostSection<'_>> = source
                .iter()
                .filter_map(|input| self.parse_section(input, &by_name, &variables, &mut problems))
                .collect();

            let (exact, patterns): (Vec<_>, Vec<_>) = sections
                .iter()
                .partition(|one| by_name.contains_key(&one.input.pattern));
            for section in patterns.into_iter().chain(exact) {
                for input in section
                    .input
                    .attributes
                    .iter()
                    .filter(|input| variables.contains(&input.key))
                {
                    self.override_variable(input, &section.hosts);
                }
            }

            let mut by_host = BTreeMap::<usize, Vec<&HostSection<'_>>>::new();
            for section in &sections {
                for index in &section.hosts {
                    by_host.entry(*index).or_default().push(section);
                }
            }
            for (index, sections) in by_host {
                apply_sections(&mut self.hosts[index], sections, &mut problems);
            }
        }
        // A selection may have used the cluster before the values of its hosts were set.
        self.inventory = crate::model::Inventory::default();
        problems.extend(self.compute_connections());
        problems.into_result(self)
    }

    fn parse_assignment(&self, input: &InputValue) -> Result<Assignment, Problem> {
        let InputValue { key, value, origin } = input;
        let Some(spec) = self.keys.get(current_name(key)) else {
            let problem = Problem::new(Code::UnknownAttribute, format!("{origin}: unknown attribute `{key}`"));
            return Err(problem.hint(nearest(
                key,
                self.keys
                    .keys()
                    .chain(self.variable_definitions().iter().map(|one| &one.name))
                    .map(String::as_str),
                match self.variable_definitions().is_empty() {
                    true => "run `list attributes --all` to see all attributes",
                    false => {
                        "run `list attributes --all` to see all attributes; give a new variable a default in a file"
                    }
                },
            )));
        };
        let parsed = match value {
            RawValue::Text(text) => spec.parse(text),
            RawValue::Data(json) => spec.from_json(json.clone()),
        };
        let value = parsed.map_err(|reason| {
            let message = format!(
                "{origin}: invalid value for attribute `{key}` of type {}: {reason}",
                spec.type_name()
            );
            Problem::new(Code::WrongType, message)
                .at("declared", spec.at.clone())
                .hint(invalid_value_hint(spec, value))
        })?;
        Ok(Assignment {
            key: spec.name.clone(),
            value,
            origin: Origin::Input(origin.clone()),
        })
    }

    /// Parses and checks a `[host.…]` section. Returns `None` if its host pattern is invalid.
    fn parse_section<'a>(
        &self,
        input: &'a HostInput,
        by_name: &HashMap<String, usize>,
        variables: &HashSet<String>,
        problems: &mut Problems,
    ) -> Option<HostSection<'a>> {
        let origin = input.place();
        let pattern = match HostSelection::parse(&input.pattern) {
            Ok(pattern) => pattern,
            Err(error) => {
                problems.push(Problem::new(Code::InvalidValue, format!("{origin}: {error}")));
                return None;
            }
        };
        let mut assignments = Vec::new();
        for attribute in input.attributes.iter().filter(|one| !variables.contains(&one.key)) {
            match self.parse_assignment(attribute) {
                Ok(assignment) => assignments.push(assignment),
                Err(problem) => problems.push(problem),
            }
        }
        let hosts = by_name
            .get(&input.pattern)
            .map_or_else(|| pattern.select_with_pools(self), |index| Ok(vec![*index]));
        let hosts = hosts.unwrap_or_else(|error| {
            problems.push(error.into_problem(&format!("{origin}: "), &self.hosts));
            Vec::new()
        });
        let matched = hosts.iter().filter(|index| !self.hosts[**index].is_pool()).count();
        if matched == 0
            && !hosts.is_empty()
            && let Some((field, _)) = section_fields(input).find(|(field, _)| !field.starts_with("set."))
        {
            let message = format!("{origin}: `{pattern}` matches only pools, which have no `{field}`");
            problems.push(Problem::new(Code::InvalidInPool, message).hint("set only attributes in this section"));
        }
        if matched > 1 && input.address.is_some() {
            let message = format!("{origin}: `{pattern}` matches {matched} hosts, but an address belongs to one host");
            problems.push(
                Problem::new(Code::InvalidValue, message)
                    .hint("give each host its own section, and set the address there"),
            );
        }
        let check_text = |check: fn(&str) -> Result<(), InvalidConnectionSetting>, text: &Option<String>| {
            text.as_deref().map_or(Ok(()), check)
        };
        for (field, result) in [
            ("address", check_text(check_address, &input.address)),
            ("connect", check_text(check_address, &input.connect)),
            ("user", check_text(check_login, &input.user)),
            ("port", input.port.map_or(Ok(()), check_port)),
        ] {
            if let Err(error) = result {
                let message = format!("{origin}: `host.{pattern}.{field}`: {}", error.message);
                problems.push(Problem::new(Code::InvalidValue, message));
            }
        }
        Some(HostSection {
            input,
            pattern,
            hosts,
            assignments,
        })
    }
}

/// Returns a hint for an invalid value in an inputs file, if adding quotes, removing quotes or wrapping the value in a
/// list would make it valid.
///
/// The hint does not repeat the value, which may be a secret.
fn quoting_or_list_hint(spec: &AttributeSpec, json: &Json) -> Option<&'static str> {
    let is_valid = |value: Json| spec.from_json(value).is_ok();
    let (other_spelling, hint) = match json {
        Json::String(text) => (serde_json::from_str(text).ok(), "write the value without quotes"),
        Json::Number(_) | Json::Bool(_) => (Some(Json::String(json.to_string())), "write the value in quotes"),
        _ => (None, ""),
    };
    if other_spelling.is_some_and(is_valid) {
        return Some(hint);
    }
    is_valid(Json::Array(vec![json.clone()])).then_some("write a list, with the value in square brackets")
}

/// Returns a hint for an invalid attribute value. The hint suggests different quoting or a list, if that would make the
/// value valid. Otherwise, it shows the attribute's default. If the default is missing or long, it shows the
/// attribute's description.
fn invalid_value_hint(spec: &AttributeSpec, invalid: &RawValue) -> String {
    if let RawValue::Data(json) = invalid
        && let Some(hint) = quoting_or_list_hint(spec, json)
    {
        return hint.to_owned();
    }
    let default = spec
        .default
        .as_ref()
        .filter(|default| default.to_json().is_ok_and(|json| !json.is_null()));
    let default = default.and_then(|default| match invalid {
        RawValue::Text(_) => Some(default.to_string()),
        RawValue::Data(_) => default.to_json().ok().map(|json| json.to_string()),
    });
    match default.filter(|text| !text.is_empty() && text.len() < 60 && !text.contains(char::is_control)) {
        Some(default) => format!("use a value like the default, `{default}`"),
        None if !spec.doc.is_empty() => format!("description of the attribute: {}", spec.summary()),
        None => "run `list attributes --all` to see its type".to_owned(),
    }
}

/// Applies the matching `[host.…]` sections of one file or option to `host`. A section for the exact host name
/// overrides sections for patterns.
fn apply_sections(host: &mut Host, sections: Vec<&HostSection<'_>>, problems: &mut Problems) {
    let (own, others): (Vec<_>, Vec<_>) = sections
        .into_iter()
        .partition(|section| section.input.pattern == host.name().as_str());
    let own_fields: BTreeMap<String, RawValue> = own
        .iter()
        .flat_map(|section| section_fields(section.input))
        .collect_tree();
    let mut first_values = BTreeMap::<String, (RawValue, &HostSection<'_>)>::new();
    for section in &others {
        for (field, value) in section_fields(section.input) {
            match first_values.get(&field) {
                Some((first, first_section)) if *first != value && !own_fields.contains_key(&field) => {
                    let describe =
                        |section: &HostSection<'_>| format!("`{}` ({})", section.pattern, section.input.place());
                    let message = format!(
                        "{} and {} set different values for `{field}`",
                        describe(first_section),
                        describe(section)
                    );
                    problems.push(Problem::new(Code::InvalidValue, message).on(host.name()).hint(format!(
                        "set the value in only one of these sections, or override it for this host: `[host.\"{}\"]`",
                        host.name()
                    )));
                }
                Some(_) => {}
                None => {
                    first_values.insert(field, (value, section));
                }
            }
        }
    }
    for section in others.iter().chain(&own) {
        if !host.is_pool() {
            host.override_connection(section.input);
        }
        for assignment in &section.assignments {
            host.inputs.push(assignment.clone());
        }
    }
}

/// Returns the name and value of each field that a `[host.…]` section sets. The names are those used in the inputs
/// file.
fn section_fields(input: &HostInput) -> impl Iterator<Item = (String, RawValue)> {
    let connection = [
        ("address", input.address.clone()),
        ("connect", input.connect.clone()),
        ("user", input.user.clone()),
        ("port", input.port.map(|port| port.to_string())),
    ];
    let connection = connection
        .into_iter()
        .filter_map(|(field, value)| Some((field.to_owned(), RawValue::Text(value?))));
    let attributes = input
        .attributes
        .iter()
        .map(|attribute| (format!("set.{}", current_name(&attribute.key)), attribute.value.clone()));
    connection.chain(attributes)
}
