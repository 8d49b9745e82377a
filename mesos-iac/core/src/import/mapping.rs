//! Assigns imported variables to the attributes of a cluster.

use super::Variable;
use super::ansible::vault::aliased_secret;
use super::convert::{ConvertedValue, convert_to_attribute_type};
use super::secret_sources::check_sources;
use super::source::{add_problem_within_limit, error_at, imported_host_name};
use crate::collect::CollectTree as _;
use crate::model::variables::unused_key_problem;
use crate::model::{
    Assignment, AttributeSpec, AttributeValue, Cluster, Code, Hosts, ImportTarget, Key, Origin, Problem, Problems,
    Result, UnappliedImport, nearest, registry,
};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The part of a cluster to which imported variables apply.
#[derive(Debug, Clone, Copy)]
pub(super) enum Target<'a> {
    Global,
    Environment(&'a str),
    Host(&'a str),
    ApplianceOrHost(&'a str),
}

/// The variables of one target, from lowest to highest precedence.
#[derive(Debug, Clone)]
pub(super) struct TargetVariables<'a> {
    pub(super) target: Target<'a>,
    pub(super) at: &'a Location,
    pub(super) variables: Vec<&'a Variable>,
}

/// Policy for an imported variable that is not mapped to an attribute.
pub(super) enum UnmappedPolicy {
    /// The variable must be mapped to an attribute, so a missing mapping is an error.
    Attribute,
    /// The variable needs no mapping, because the importer already handles it (such as `ansible_host`), or because it
    /// has no effect on a run.
    Builtin,
    /// The variable is rejected. The string is a hint that tells the user what to use instead.
    Replaced(&'static str),
}

/// A mapping of imported variables to attributes.
///
/// A variable sets the attribute with the same name, unless [`Mapping::named`] selects another attribute. It is an
/// error if a variable matches no attribute, or if an imported host is not in the cluster. Skip such variables with
/// `.ignore(…)`, and such hosts with `.ignore_hosts(…)`.
#[derive(Debug, Clone)]
#[must_use = "a mapping has no effect until `.apply_to(cluster)` is called"]
pub struct Mapping<'a> {
    sections: Vec<TargetVariables<'a>>,
    usage: fn(&Variable) -> UnmappedPolicy,
    warnings: &'a Problems,
    encrypted_files: &'a [Location],
    named: BTreeMap<String, Vec<AttributeSpec>>,
    address: Option<(String, Location)>,
    ignored: Vec<glob::Pattern>,
    pub(super) allowed_sources: Vec<glob::Pattern>,
    pub(super) ignored_hosts: BTreeSet<String>,
    ignores_other_hosts: bool,
    sets_attributes: bool,
    /// The separator of the table that the variables come from.
    separator: Option<char>,
    problems: Problems,
}

impl<'a> Mapping<'a> {
    pub(super) fn new(
        sections: Vec<TargetVariables<'a>>,
        usage: fn(&Variable) -> UnmappedPolicy,
        warnings: &'a Problems,
        encrypted_files: &'a [Location],
    ) -> Self {
        Self {
            sections,
            usage,
            warnings,
            encrypted_files,
            named: BTreeMap::new(),
            address: None,
            ignored: Vec::new(),
            allowed_sources: Vec::new(),
            ignored_hosts: BTreeSet::new(),
            ignores_other_hosts: false,
            sets_attributes: true,
            separator: None,
            problems: Problems::new(),
        }
    }

    /// Maps a variable to an attribute whose name differs from the variable's name. One variable can set several
    /// attributes.
    #[track_caller]
    pub fn named<T: AttributeValue>(mut self, variable: impl Into<String>, key: Key<T>) -> Self {
        let spec = AttributeSpec::from_key(key, Location::caller());
        self.named.entry(variable.into()).or_default().push(spec);
        self
    }

    /// Uses a variable as the [address](crate::model::Host::addr) of each host that has no address yet. Pass
    /// `inventory_hostname` to use the host's name as its address. The controller's SSH target for the host does not
    /// change.
    #[track_caller]
    pub fn address_from(mut self, variable: impl Into<String>) -> Self {
        self.address = Some((variable.into(), Location::caller()));
        self
    }

    /// Excludes the named variables from the import. A name may contain the wildcard `*`, as in `ec2_*`. A wildcard
    /// never skips a variable that was passed to [`Mapping::named`].
    #[track_caller]
    pub fn ignore<S: AsRef<str>>(mut self, variables: impl IntoIterator<Item = S>) -> Self {
        self.ignored.extend(parse_patterns(variables, &mut self.problems));
        self
    }

    /// Lets the output of an inventory command or script choose these sources of secrets, such as
    /// `age:secrets.yaml.age#*` or `file:keys/*.pem`. By default, it can choose only `env:` and `vault:`. The wildcard
    /// `*` matches neither `/` nor the leading dot of a name.
    #[track_caller]
    pub fn allow_secret_sources<S: AsRef<str>>(mut self, sources: impl IntoIterator<Item = S>) -> Self {
        self.allowed_sources.extend(parse_patterns(sources, &mut self.problems));
        self
    }

    /// Skips the given hosts and their variables, for example `host("old-1")` or `inventory.group("retired")`.
    pub fn ignore_hosts(mut self, hosts: impl Into<Hosts>) -> Self {
        let hosts = hosts.into();
        self.ignored_hosts
            .extend(hosts.hosts.iter().map(|host| host.name().to_string()));
        self.problems.extend(hosts.problems);
        self
    }

    /// Skips all hosts and appliances that are not in the cluster.
    pub fn ignore_other_hosts(mut self) -> Self {
        self.ignores_other_hosts = true;
        self
    }

    /// Skips the files that are encrypted with Ansible Vault.
    pub fn ignore_encrypted_files(mut self) -> Self {
        self.encrypted_files = &[];
        self
    }

    /// Sets the attributes of `cluster` from the imported variables. If several values are set at the same scope, such
    /// as on the same host, the definition overrides imports, and a later import overrides an earlier one. `--set` and
    /// `--inputs` override all of these values.
    ///
    /// # Errors
    /// Returns all problems at once. Examples are a variable that matches no attribute, a host that is not in the
    /// cluster, a value of the wrong type, a Jinja template, and a file that was not decrypted.
    pub fn apply_to(self, cluster: Cluster) -> Result<Cluster> {
        let hosts = cluster.hosts().iter().zip(0..);
        let appliances: Vec<String> = cluster.appliances().map(str::to_owned).collect();
        let mut import = ImportState {
            appliances: &appliances,
            hosts: hosts.map(|(host, index)| (host.name().to_string(), index)).collect(),
            cluster,
            mapping: &self,
            converted: HashMap::new(),
            unused: BTreeSet::new(),
            problems: self.problems.clone(),
            warnings: self.warnings.clone(),
        };
        import.register_mapped_attributes();
        if self.sets_attributes {
            import.warn_about_unknown_variables();
        }
        for at in self.encrypted_files {
            add_problem_within_limit(&mut import.problems, encrypted_file_problem(at));
        }
        for section in &self.sections {
            import.mark_applied(section);
            match import.resolve_target(section) {
                Ok(Some(owner)) => import.apply_variables_to_target(section, owner),
                Ok(None) => {}
                Err(problem) => add_problem_within_limit(&mut import.problems, problem),
            }
        }
        import.cluster.import_warnings.extend(import.warnings);
        Ok(import.problems.into_result(import.cluster)?)
    }

    /// Declares that the variables are read in another way, so that `apply_to` checks only the hosts, their
    /// connections and their addresses. `sections` gets the name of the variable with the address.
    pub(super) fn without_attributes(
        mut self,
        sections: impl FnOnce(Option<&str>) -> Vec<TargetVariables<'a>>,
    ) -> Self {
        self.sections = sections(self.address.as_ref().map(|(name, _)| name.as_str()));
        self.sets_attributes = false;
        self
    }

    /// Marks `hosts` as having variables that are not yet imported. [`Mapping::apply_to`] clears the mark. If the
    /// definition never calls that method, the lint `unapplied-import` finds the mark and reports it.
    pub(super) fn mark_unapplied(&self, mut hosts: Hosts) -> Hosts {
        let mut variables = BTreeMap::new();
        for variable in self.sections.iter().flat_map(|section| &section.variables) {
            if !variables.contains_key(&variable.name) && !matches!((self.usage)(variable), UnmappedPolicy::Builtin) {
                variables.insert(variable.name.clone(), variable.at.clone());
            }
        }
        let import = Arc::new(UnappliedImport {
            variables,
            encrypted_files: self.encrypted_files.to_vec(),
            warnings: self.warnings.clone(),
        });
        for host in &mut hosts.hosts {
            host.unapplied_import = Some(Arc::clone(&import));
        }
        hosts
    }

    pub(super) fn is_ignored(&self, variable: &str) -> bool {
        self.ignored.iter().any(|pattern| pattern.matches(variable))
    }
}

pub(super) fn encrypted_file_problem(at: &Location) -> Problem {
    error_at(at, "cannot read a file that is encrypted with Ansible Vault")
        .hint("set ANSIBLE_VAULT_PASSWORD_FILE, and read the inventory with `ansible::read_encrypted`")
}

#[track_caller]
pub(super) fn parse_patterns<S: AsRef<str>>(
    texts: impl IntoIterator<Item = S>,
    problems: &mut Problems,
) -> Vec<glob::Pattern> {
    let mut patterns = Vec::new();
    for text in texts {
        let text = text.as_ref();
        match glob::Pattern::new(text) {
            Ok(pattern) => patterns.push(pattern),
            Err(error) => problems.push(error_at(
                &Location::caller(),
                format!("invalid pattern {text:?}: {}", error.msg),
            )),
        }
    }
    patterns
}

/// Name of Ansible's built-in variable that contains the name of the host.
const HOST_NAME_VARIABLE: &str = "inventory_hostname";

/// Working state of one call to [`Mapping::apply_to`].
struct ImportState<'a> {
    mapping: &'a Mapping<'a>,
    cluster: Cluster,
    appliances: &'a [String],
    hosts: HashMap<String, usize>,
    /// Cached conversion results, keyed by variable and attribute name. The cache avoids converting a group's variable
    /// again for each host in the group.
    converted: HashMap<(*const Variable, String), Result<ConvertedValue, Problem>>,
    /// Names of the unmapped variables that have already been reported.
    unused: BTreeSet<&'a str>,
    problems: Problems,
    warnings: Problems,
}

impl<'a> ImportState<'a> {
    fn register_mapped_attributes(&mut self) {
        for spec in self.mapping.named.values().flatten() {
            let known = self
                .cluster
                .keys
                .entry(spec.name.clone())
                .or_insert_with(|| spec.clone());
            if !known.has_same_type(spec) {
                self.problems.push(registry::conflicting_types_problem(known, spec));
            }
        }
    }

    /// Warns if `.named(…)` or `.address_from(…)` names a variable that no imported file sets. The name is probably
    /// misspelled, and `.ignore(["*"])` would silently skip the intended variable.
    fn warn_about_unknown_variables(&mut self) {
        let variables = self.mapping.sections.iter().flat_map(|section| &section.variables);
        let known: BTreeSet<&str> = variables.map(|variable| variable.name.as_str()).collect_tree();
        let named = self.mapping.named.iter().map(|(name, specs)| (name, &specs[0].at));
        let address = self
            .mapping
            .address
            .iter()
            .filter(|(name, _)| name != HOST_NAME_VARIABLE);
        for (name, at) in named.chain(address.map(|(name, at)| (name, at))) {
            if !known.contains(name.as_str()) {
                let problem = Problem::new(
                    Code::UnknownName,
                    format!("no imported file sets the variable `{name}`"),
                );
                self.warnings.push(problem.at("used", at.clone()).hint(nearest(
                    name,
                    known.iter().copied(),
                    "remove it from the mapping",
                )));
            }
        }
    }

    /// Clears the mark that [`Mapping::mark_unapplied`] set on the host whose variables are in `section`. Keeps the
    /// mark if the host was declared by a different file, because that file's variables may still need importing.
    fn mark_applied(&mut self, section: &TargetVariables<'_>) {
        if let Target::Host(name) = section.target
            && let Some(&index) = self.hosts.get(&imported_host_name(name))
            && self.cluster.hosts[index].declared_at() == section.at
        {
            self.cluster.hosts[index].unapplied_import = None;
        }
    }

    /// Finds the part of the cluster to which the variables in `section` apply. Returns `None` if that target is
    /// ignored.
    fn resolve_target(&self, section: &TargetVariables<'a>) -> Result<Option<ImportTarget<'a>>, Problem> {
        let unknown = |message: String| Problem::new(Code::UnknownName, message).at("found", section.at.clone());
        let (name, kind) = match section.target {
            Target::Global => return Ok(Some(ImportTarget::Cluster)),
            Target::Environment(name) => {
                return match self
                    .cluster
                    .hosts()
                    .iter()
                    .any(|host| host.environment_name() == Some(name))
                {
                    true => Ok(Some(ImportTarget::Environment(name))),
                    false => Err(unknown(format!("no host is in the environment `{name}`"))
                        .hint(format!("assign it to hosts with `.environment({name:?})`"))),
                };
            }
            Target::ApplianceOrHost(name) if self.cluster.appliances().any(|known| known == name) => {
                return Ok(Some(ImportTarget::Appliance(name)));
            }
            // If no host has this exact name, try the name in lower case, because Stacki stores host names in lower
            // case.
            Target::ApplianceOrHost(name) if !self.hosts.contains_key(name) => {
                let host = name.to_lowercase();
                let similar = self.appliances.iter().find(|known| known.eq_ignore_ascii_case(name));
                if let Some(appliance) = similar.filter(|_| !self.hosts.contains_key(&host)) {
                    return Ok(Some(ImportTarget::Appliance(appliance)));
                }
                (host, "appliance or host")
            }
            Target::ApplianceOrHost(name) | Target::Host(name) => (imported_host_name(name), "host"),
        };
        match self.hosts.get(&name) {
            _ if self.mapping.ignored_hosts.contains(&name) => Ok(None),
            Some(index) => Ok(Some(ImportTarget::Host(*index))),
            None if self.mapping.ignores_other_hosts => Ok(None),
            None => Err(
                unknown(format!("imported {kind} `{name}` is not in the cluster")).hint(format!(
                    "add it to the cluster, or skip it with `.ignore_hosts(host({name:?}))` or `.ignore_other_hosts()`"
                )),
            ),
        }
    }

    fn apply_variables_to_target(&mut self, section: &TargetVariables<'a>, owner: ImportTarget<'a>) {
        let mut assignments = Vec::new();
        let mut names = BTreeSet::new();
        let mut setters = BTreeMap::new();
        let aliased = |variable: &Variable| aliased_secret(variable, &section.variables);
        let aliased_names: BTreeSet<_> = section
            .variables
            .iter()
            .filter_map(|variable| Some(&aliased(variable)?.name))
            .collect_tree();
        for &variable in section.variables.iter().rev() {
            let is_effective = names.insert(&variable.name);
            let keys = self.attributes_set_by(&variable.name);
            if keys.is_empty() && is_effective && !aliased_names.contains(&variable.name) {
                self.report_unmapped_variable(variable);
            }
            let is_only_taker = keys.len() == 1;
            for key in keys {
                if is_effective && let Some(other) = setters.insert(key.clone(), variable) {
                    let message = format!(
                        "variables `{}` and `{}` both set the attribute `{key}`",
                        variable.name, other.name
                    );
                    let problem = error_at(&variable.at, message).at("found", other.at.clone());
                    add_problem_within_limit(
                        &mut self.problems,
                        problem.hint("map only one of them, and ignore the other"),
                    );
                }
                let effective = aliased(variable).unwrap_or(variable);
                let Some(assignment) = self.convert_to_assignment(effective, key, is_effective) else {
                    continue;
                };
                if is_effective && is_only_taker {
                    self.warn_about_skipped_keys(effective, &assignment.key);
                }
                match check_sources(variable, &assignment.value, &self.mapping.allowed_sources) {
                    Ok(()) => assignments.push(assignment),
                    Err(problem) if is_effective => add_problem_within_limit(&mut self.problems, problem),
                    Err(_) => {}
                }
            }
        }
        assignments.reverse();
        self.cluster.import_assignments(owner, assignments, section.at);
        if let ImportTarget::Host(index) = owner
            && let Err(problem) = self.set_address_if_missing(section, index)
        {
            add_problem_within_limit(&mut self.problems, problem);
        }
    }

    /// Returns the names of the attributes that a variable sets.
    fn attributes_set_by(&self, variable: &str) -> Vec<String> {
        let attribute = registry::current_name(variable);
        match self.mapping.named.get(variable) {
            _ if !self.mapping.sets_attributes => Vec::new(),
            Some(_) if self.mapping.ignored.iter().any(|name| name.as_str() == variable) => Vec::new(),
            Some(specs) => specs.iter().map(|spec| spec.name.clone()).collect(),
            None if self.cluster.keys.contains_key(attribute) && !self.mapping.is_ignored(variable) => {
                vec![attribute.to_owned()]
            }
            // The columns of a table may have any letter case.
            None if self.mapping.separator.is_some() && !self.mapping.is_ignored(variable) => {
                let similar: Vec<String> = self
                    .cluster
                    .keys
                    .keys()
                    .filter(|key| key.eq_ignore_ascii_case(variable))
                    .cloned()
                    .collect();
                if similar.len() == 1 { similar } else { Vec::new() }
            }
            None => Vec::new(),
        }
    }

    /// Converts a variable to an assignment of the attribute `key`. `is_effective` is false if another value overrides
    /// the variable. Conversion problems are then not reported, because an overridden value appears only in the output
    /// of `explain`.
    fn convert_to_assignment(&mut self, variable: &Variable, key: String, is_effective: bool) -> Option<Assignment> {
        self.cluster.note_name(&variable.name, &variable.at);
        let spec = self.cluster.keys.get(&key)?;
        let result = self.converted.entry((variable, key.clone())).or_insert_with(|| {
            convert_to_attribute_type(variable, spec).or_else(|problem| {
                // A spreadsheet separates cells with semicolons if it writes numbers with a decimal comma.
                let number = variable
                    .value
                    .text()
                    .filter(|_| self.mapping.separator == Some(';'))
                    .map(|text| text.replacen(',', ".", 1));
                let number = number
                    .filter(|text| text.parse::<f64>().is_ok())
                    .ok_or_else(|| problem.clone())?;
                convert_to_attribute_type(
                    &Variable::new(&variable.name, super::Data::Text(number), &variable.at),
                    spec,
                )
                .map_err(|_| problem)
            })
        });
        if is_effective && let Err(problem) = result {
            add_problem_within_limit(&mut self.problems, problem.clone());
        }
        let converted = result.as_ref().ok()?;
        if is_effective && let Some(difference) = &converted.difference {
            let message = format!(
                "attribute `{key}` takes the variable `{}` as written, but {difference}",
                variable.name
            );
            let hint = "put the value in quotes; on a host line of an INI file, use both kinds: `name=\"'1.10'\"`";
            add_problem_within_limit(&mut self.warnings, error_at(&variable.at, message).hint(hint));
        }
        Some(Assignment {
            key,
            value: converted.value.clone(),
            origin: Origin::Input(variable.at.to_string()),
        })
    }

    fn warn_about_skipped_keys(&mut self, variable: &Variable, key: &str) {
        let Some(Ok(converted)) = self.converted.get_mut(&(std::ptr::from_ref(variable), key.to_owned())) else {
            return;
        };
        for path in std::mem::take(&mut converted.skipped) {
            let at = variable.value.descend(&variable.at, &path).1;
            add_problem_within_limit(&mut self.warnings, unused_key_problem(&variable.name, &path, at));
        }
    }

    fn report_unmapped_variable(&mut self, variable: &'a Variable) {
        let name = variable.name.as_str();
        let is_address = self
            .mapping
            .address
            .as_ref()
            .is_some_and(|(address, _)| address == name);
        if is_address || self.unused.contains(name) || self.mapping.is_ignored(name) {
            return;
        }
        let skip = format!("skip it with `.ignore([{name:?}])`");
        let (message, hint) = match (self.mapping.usage)(variable) {
            UnmappedPolicy::Builtin => return,
            UnmappedPolicy::Attribute if !self.mapping.sets_attributes => return,
            UnmappedPolicy::Replaced(replacement) => (
                format!("unsupported variable `{name}`"),
                format!("{skip}, and {replacement}"),
            ),
            UnmappedPolicy::Attribute => {
                let known = self.cluster.keys.keys().chain(self.mapping.named.keys());
                let similar = nearest(name, known.map(String::as_str), "");
                (
                    format!("no attribute takes the variable `{name}`"),
                    format!("{similar} map it with `.named({name:?}, KEY)`, or {skip}"),
                )
            }
        };
        self.unused.insert(name);
        let problem = Problem::new(Code::UnknownAttribute, message).at("found", variable.at.clone());
        add_problem_within_limit(&mut self.problems, problem.hint(hint.trim_start()));
    }

    fn set_address_if_missing(&mut self, section: &TargetVariables<'_>, index: usize) -> Result<(), Problem> {
        let host = &mut self.cluster.hosts[index];
        let (Some((name, _)), None) = (&self.mapping.address, host.address()) else {
            return Ok(());
        };
        let (address, at) = match section.variables.iter().rfind(|variable| variable.name == *name) {
            Some(variable) => (variable.require_text()?.to_owned(), &variable.at),
            None if name == HOST_NAME_VARIABLE => (host.name().to_string(), section.at),
            None => return Ok(()),
        };
        host.set_imported_address(address)
            .map_err(|message| error_at(at, message))
    }
}

impl Mapping<'_> {
    pub(super) const fn of_table(mut self, separator: char) -> Self {
        self.separator = Some(separator);
        self
    }
}
