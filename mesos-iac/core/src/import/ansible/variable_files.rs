//! The builder that names the files with the variables of hosts.

use super::layers::{self, Layer, LayerSource};
use super::{Inventory, Step};
use crate::import::Mapping;
use crate::import::mapping::parse_patterns;
use crate::model::variables::Rank;
use crate::model::{
    AttributeValue, Cluster, FilterFunction, Hosts, Key, Problems, Result, is_absent, serialize_variable, to_node,
};
use crate::words::Location;
use mesos_iac_jinja::SharedFilter;
use serde::Serialize;
use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// The variables of an inventory, of roles and of plays, with Ansible's precedence. Created by
/// [`Inventory::variable_files`].
///
/// The files stay as they are. An expression such as `{{ domain }}` is evaluated for a host when a template with `..`, an
/// attribute or [`HostView::variables`](crate::HostView::variables) reads it. A value that the definition or `--set`
/// gives an attribute overrides the variable of that name.
///
/// ```no_run
/// use mesos_iac::import::ansible;
/// use mesos_iac::prelude::*;
///
/// let inventory = ansible::read("hosts/production")?.with_variables_from(".")?;
/// let cluster = Cluster::new("shop").hosts(inventory.group("all")).build()?;
/// let cluster = inventory
///     .variable_files()
///     .role("roles/common")
///     .role_for("web", "roles/nginx")
///     .extra("env", "production")
///     .apply_to(cluster)?;
/// # Ok::<(), mesos_iac::Error>(())
/// ```
#[must_use = "variables have no effect until `.apply_to(cluster)` is called"]
pub struct VariableFiles<'a> {
    pub(super) inventory: &'a Inventory,
    /// The settings that a mapping to attributes has too.
    pub(super) mapping: Mapping<'a>,
    pub(super) layers: Vec<Layer>,
    pub(super) renamed: Vec<(String, String)>,
    pub(super) unused: BTreeSet<String>,
    pub(super) filters: HashMap<String, SharedFilter>,
    pub(super) plain_keys: Vec<glob::Pattern>,
    pub(super) evaluates_command_output: bool,
    pub(super) ignores_encrypted_files: bool,
    pub(super) problems: Problems,
}

impl fmt::Debug for VariableFiles<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VariableFiles")
            .field("layers", &self.layers)
            .finish_non_exhaustive()
    }
}

impl<'a> VariableFiles<'a> {
    pub(super) fn new(inventory: &'a Inventory, mapping: Mapping<'a>) -> Self {
        Self {
            inventory,
            mapping,
            layers: Vec::new(),
            renamed: Vec::new(),
            unused: BTreeSet::new(),
            filters: HashMap::new(),
            plain_keys: Vec::new(),
            evaluates_command_output: false,
            ignores_encrypted_files: false,
            problems: Problems::new(),
        }
    }

    #[track_caller]
    fn add(mut self, hosts: &str, source: LayerSource) -> Self {
        self.layers.push(Layer {
            hosts: hosts.to_owned(),
            source,
            at: Location::caller(),
        });
        self
    }

    /// Gives some hosts the roles of a play. Each use of a role has its own variables, as in Ansible. `hosts` is a pattern
    /// as for [`Inventory::group`].
    #[track_caller]
    pub fn play(self, hosts: &str, steps: impl IntoIterator<Item = Step>) -> Self {
        self.add(hosts, LayerSource::Play(steps.into_iter().collect()))
    }

    /// Keeps the lint `unused-variable` from reporting these names. The variables stay readable.
    pub fn allow_unused<S: Into<String>>(mut self, variables: impl IntoIterator<Item = S>) -> Self {
        self.unused.extend(variables.into_iter().map(Into::into));
        self
    }

    /// Gives all hosts the `defaults` and `vars` of a role. A relative path starts at the current directory.
    #[track_caller]
    pub fn role(self, directory: impl AsRef<Path>) -> Self {
        self.role_for("all", directory)
    }

    /// Gives some hosts the `defaults` and `vars` of a role. `hosts` is a pattern as for [`Inventory::group`]. A later
    /// role overrides an earlier one, except in the templates of the earlier one.
    #[track_caller]
    pub fn role_for(self, hosts: &str, directory: impl AsRef<Path>) -> Self {
        self.add(hosts, LayerSource::Role(directory.as_ref().to_owned()))
    }

    /// Gives all hosts the variables of a file, as `vars_files` in a play does.
    #[track_caller]
    pub fn file(self, path: impl AsRef<Path>) -> Self {
        self.file_for("all", path)
    }

    /// Gives some hosts the variables of a file, as `vars_files` in a play does. They override those of the inventory.
    #[track_caller]
    pub fn file_for(self, hosts: &str, path: impl AsRef<Path>) -> Self {
        self.add(hosts, LayerSource::File(path.as_ref().to_owned(), Rank::PlayFile))
    }

    /// Gives some hosts the variables of a file, as `include_vars` does. They override the `vars` of roles.
    #[track_caller]
    pub fn included_file_for(self, hosts: &str, path: impl AsRef<Path>) -> Self {
        self.add(hosts, LayerSource::File(path.as_ref().to_owned(), Rank::IncludedFile))
    }

    /// Sets a variable for all hosts, as `--extra-vars` does. It overrides all files, and is never evaluated.
    #[track_caller]
    pub fn extra(mut self, name: &str, value: impl Serialize) -> Self {
        match serialize_variable(name, &value) {
            Ok(json) if is_absent(&json) => self,
            Ok(json) => self.add("all", LayerSource::Extra(name.to_owned(), to_node(&json))),
            Err(error) => {
                self.problems.extend(error.into_problems(None));
                self
            }
        }
    }

    /// Lets an attribute take a variable with another name.
    #[track_caller]
    pub fn named<T: AttributeValue>(mut self, variable: impl Into<String>, key: Key<T>) -> Self {
        let variable = variable.into();
        self.mapping = self.mapping.named(&variable, key);
        self.renamed.push((variable, key.name().to_owned()));
        self
    }

    /// Adds a filter for the expressions in variables. The function is of the kind that `filters(…)` takes.
    pub fn filter<P>(
        mut self,
        name: impl Into<String>,
        function: impl FilterFunction<P> + Send + Sync + 'static,
    ) -> Self {
        self.filters
            .insert(name.into(), Arc::new(move |arguments| function.call_with(arguments)));
        self
    }

    /// Declares that some keys of encrypted files are no secrets, such as `vault_users.*.name`. Their values then appear
    /// in plans and snapshots, and templates can compare them. The wildcard `*` also matches dots.
    #[track_caller]
    pub fn plain_text<S: AsRef<str>>(mut self, keys: impl IntoIterator<Item = S>) -> Self {
        self.plain_keys.extend(parse_patterns(keys, &mut self.problems));
        self
    }

    /// Evaluates the `{{ … }}` in the output of an inventory command or script. By default, it stays text. Its authors
    /// can then send each variable and each secret of the definition to their hosts.
    pub fn evaluate_command_output(mut self) -> Self {
        self.evaluates_command_output = true;
        self
    }

    /// Does what [`Mapping::address_from`] does. The variable must have no expression.
    #[track_caller]
    pub fn address_from(mut self, variable: impl Into<String>) -> Self {
        self.mapping = self.mapping.address_from(variable);
        self
    }

    /// Skips the named variables in all files. A name may contain the wildcard `*`.
    #[track_caller]
    pub fn ignore<S: AsRef<str>>(mut self, variables: impl IntoIterator<Item = S>) -> Self {
        self.mapping = self.mapping.ignore(variables);
        self
    }

    /// Does what [`Mapping::allow_secret_sources`] does, for secrets in the form `{"mesos_iac.secret": …}`.
    #[track_caller]
    pub fn allow_secret_sources<S: AsRef<str>>(mut self, sources: impl IntoIterator<Item = S>) -> Self {
        self.mapping = self.mapping.allow_secret_sources(sources);
        self
    }

    /// Skips the given hosts of the inventory.
    pub fn ignore_hosts(mut self, hosts: impl Into<Hosts>) -> Self {
        self.mapping = self.mapping.ignore_hosts(hosts);
        self
    }

    /// Skips the hosts of the inventory that are not in the cluster.
    pub fn ignore_other_hosts(mut self) -> Self {
        self.mapping = self.mapping.ignore_other_hosts();
        self
    }

    /// Skips the files that are encrypted with Ansible Vault.
    pub fn ignore_encrypted_files(mut self) -> Self {
        self.mapping = self.mapping.ignore_encrypted_files();
        self.ignores_encrypted_files = true;
        self
    }

    /// Reads the files, and gives the hosts of `cluster` their variables. No expression is evaluated yet.
    ///
    /// # Errors
    /// A file is missing, invalid or not decrypted, a pattern names an unknown group, or a host is not in the cluster.
    pub fn apply_to(self, cluster: Cluster) -> Result<Cluster> {
        layers::install(self, cluster)
    }
}
