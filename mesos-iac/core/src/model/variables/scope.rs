//! Resolves the names of a template or an expression.

use super::definitions::{Definition, HostDefinitions, Rank, Viewpoint};
use super::evaluation::{Memos, Reads, Results, Validity, ViewKey, collecting_reads, record, restrict_to};
use crate::model::template::{
    Answer, FieldReader, HostVariables, JsonForm, TemplateSource, absent_field, describe_failure, is_absent, to_node,
};
use crate::model::{Cluster, HostView, Result};
use mesos_iac_jinja::{Context, Expression, FileLookup, Node, Scope, SharedFilter, Stop, is_host_variable};
use serde_json::Value as Json;
use std::sync::Arc;

// The values of minijinja cannot borrow, and a copy of `hostvars` for each host would take quadratic time.
scoped_tls::scoped_thread_local!(static CLUSTER: Cluster);

/// Variables that Ansible always defines. If they were undefined, `default(…)` would silently give another value.
const UNSUPPORTED_SETTINGS: [&str; 12] = [
    "ansible_play_batch",
    "ansible_play_role_names",
    "ansible_role_names",
    "ansible_version",
    "inventory_file",
    "role_names",
    "template_destpath",
    "template_fullpath",
    "template_host",
    "template_path",
    "template_run_date",
    "template_uid",
];

/// The variables and files that a template or an expression can read. It works only within [`Self::enter`].
#[derive(Debug, Clone)]
pub(in crate::model) struct VariableScope(pub(super) Arc<Settings>);

#[derive(Debug)]
pub(super) struct Settings {
    /// The index of the host. `None` if the template is rendered without one.
    host: Option<usize>,
    /// The fields and values that the template gets. They override all variables.
    given: Vec<(String, Node)>,
    /// The template, which has the files that its lookups name.
    pub(super) source: Option<TemplateSource>,
    /// The reader of the template's attribute structs, for `hostvars`.
    field: FieldReader,
    pub(super) viewpoint: Viewpoint,
    /// `None` if the scope has only the given values and the built-in variables.
    pub(super) memos: Option<Memos>,
}

impl VariableScope {
    /// Creates a scope that has the given values, and the inventory and facts of `host`.
    pub(in crate::model) fn of_fields(
        host: Option<&HostView<'_>>,
        source: &TemplateSource,
        given: Vec<(String, Node)>,
        field: FieldReader,
    ) -> Self {
        Self(Arc::new(Settings {
            host: host.map(HostView::index),
            given,
            source: Some(*source),
            field,
            viewpoint: Viewpoint::Play,
            memos: None,
        }))
    }

    /// Creates a scope that also has all variables of a host, as the role of Ansible with this name sees them.
    pub(in crate::model) fn of_host(
        host: &HostView<'_>,
        role: Option<&str>,
        source: Option<&TemplateSource>,
        given: Vec<(String, Node)>,
    ) -> Self {
        let viewpoint = host.viewpoint(role, source.is_some());
        Self::from_viewpoint(host, viewpoint, source.copied(), given)
    }

    pub(super) fn from_viewpoint(
        host: &HostView<'_>,
        viewpoint: Viewpoint,
        source: Option<TemplateSource>,
        given: Vec<(String, Node)>,
    ) -> Self {
        let definitions = host.host().variables.as_ref();
        let view = ViewKey {
            class: definitions.map_or(0, |definitions| Arc::as_ptr(&definitions.class).addr()),
            viewpoint: viewpoint.clone(),
            given: given.iter().map(|(name, _)| name.clone()).collect(),
        };
        Self(Arc::new(Settings {
            host: Some(host.index()),
            given,
            source,
            field: absent_field,
            viewpoint,
            memos: Some(Memos::new(Results::of(host.cluster()), host.index(), view)),
        }))
    }

    /// Returns a scope with further values.
    pub(super) fn with(&self, values: Vec<(String, Node)>) -> Self {
        let Settings { source, viewpoint, .. } = &*self.0;
        let given = [self.0.given.clone(), values].concat();
        let open = |host: HostView<'_>| Self::from_viewpoint(&host, viewpoint.clone(), *source, given.clone());
        self.0
            .memos
            .as_ref()
            .and_then(|_| self.on_host(open))
            .unwrap_or_else(|| {
                Self(Arc::new(Settings {
                    given,
                    viewpoint: Viewpoint::Play,
                    memos: None,
                    ..*self.0
                }))
            })
    }

    /// Runs `work`, in which the scopes of `host` and of the other hosts can be used.
    pub(in crate::model) fn enter<T>(host: &HostView<'_>, work: impl FnOnce() -> T) -> T {
        CLUSTER.set(host.cluster(), work)
    }

    pub(super) fn on_host<T>(&self, work: impl FnOnce(HostView<'_>) -> T) -> Option<T> {
        let index = self.0.host.filter(|_| CLUSTER.is_set())?;
        Some(CLUSTER.with(|cluster| work(HostView::new(cluster, index))))
    }

    pub(super) fn definitions(&self) -> Option<Arc<HostDefinitions>> {
        self.0.memos.as_ref()?;
        self.on_host(|host| host.host().variables.clone())?
    }

    pub(in crate::model) fn has_all_variables(&self) -> bool {
        self.0.memos.is_some()
    }

    pub(in crate::model) fn context(&self) -> Context {
        let mut context = Context::default();
        context.scope = Some(Arc::new(self.clone()));
        context.indents_secrets = self.0.memos.is_some();
        context
    }

    /// Returns the text of a template. Calls `render` unless another host of the class has had the same text.
    pub(in crate::model) fn share<E>(
        &self,
        source: &TemplateSource,
        render: impl FnOnce() -> std::result::Result<String, E>,
    ) -> std::result::Result<String, E> {
        let Some(memos) = &self.0.memos else { return render() };
        let subject = [
            source.text.as_ptr().addr(),
            source.includes.as_ptr().addr() ^ source.text.len(),
        ];
        if let Some(Node::Scalar(text)) = memos.recall(subject) {
            return Ok(text.to_string());
        }
        let (text, reads) = collecting_reads(render);
        record(reads);
        if let (Ok(text), Validity::Class) = (&text, reads.validity) {
            memos.store(subject, &Node::Scalar(text.as_str().into()), reads);
        }
        text
    }

    /// Returns the value of a definition, and records that it is read.
    pub(super) fn read(definition: &Definition) -> Node {
        record(Reads {
            validity: if definition.rank == Rank::Host {
                Validity::Host
            } else {
                Validity::Class
            },
            is_untrusted: definition.is_untrusted,
        });
        definition.value.clone()
    }

    /// Finds a variable that is not given.
    pub(super) fn find(&self, host: &HostView<'_>, name: &str) -> Option<Found> {
        if let ("play_hosts" | "ansible_play_hosts" | "ansible_play_hosts_all", Viewpoint::Position(now)) =
            (name, &self.0.viewpoint)
        {
            return Some(Found::Value(
                host.host().variables.as_ref()?.play_at(*now).hosts.clone(),
            ));
        }

        let built_in = |name: &str| self.get_built_in(host, &[name]).map(Found::Value);
        let is_fact = is_host_variable(name) && name.starts_with("ansible_") && name != "ansible_host";
        let Some(memos) = self
            .0
            .memos
            .as_ref()
            .filter(|_| name.starts_with("ansible_") || !is_host_variable(name))
        else {
            return is_host_variable(name).then(|| built_in(name))?;
        };
        let definitions = host.host().variables.as_deref();
        let attribute = definitions.map_or_else(
            || crate::model::registry::current_name(name),
            |definitions| definitions.attribute_of(name),
        );
        let spec = host.cluster().attributes().get(attribute);
        let attribute_value = || {
            // Another import, or the computation of a default, may have taken the value from a host.
            record(Reads {
                validity: Validity::Class,
                is_untrusted: true,
            });
            answer(host.attribute_by_name(attribute, JsonForm::Ansible)).map(Found::Value)
        };
        if spec.is_some() {
            if memos.results.varying_attributes.contains(attribute) {
                restrict_to(Validity::Host);
            }
            let is_set_by_role =
                !self.0.viewpoint.is_inventory() && !host.effective_role_defaults(attribute).is_empty();
            if is_set_by_role || !host.cluster().assignments(host.index(), attribute).is_empty() {
                return attribute_value();
            }
        }
        if is_fact {
            restrict_to(Validity::Host);
        }
        let winner = host.find_winner(name, &self.0.viewpoint);
        if let Some(winner) =
            winner.filter(|one| one.definition.rank > Rank::Host || !is_fact || !host.has_saved_facts())
        {
            return Some(
                winner
                    .value
                    .map_or_else(|| Found::Definition(Arc::clone(winner.definition)), Found::Value),
            );
        }
        if let Some(spec) = spec.filter(|spec| !spec.is_own() && !self.0.viewpoint.is_inventory()) {
            restrict_to(if spec.computed.is_some() {
                Validity::Host
            } else {
                Validity::Class
            });
            return attribute_value();
        }
        match self.get_setting(definitions, name) {
            Some(value) => Some(Found::Value(value)),
            None => name.starts_with("ansible_").then(|| built_in(name))?,
        }
    }

    /// Returns a variable that Ansible sets for a play or a role.
    fn get_setting(&self, definitions: Option<&HostDefinitions>, name: &str) -> Option<Node> {
        let role = || definitions?.role(&self.0.viewpoint);
        let text = |path: &std::path::Path| path.display().to_string().into();
        let is_in_play = !self.0.viewpoint.is_inventory();
        let is_in_step = matches!(self.0.viewpoint, Viewpoint::Position(_));
        Some(Node::Scalar(match name {
            _ if is_in_play && UNSUPPORTED_SETTINGS.contains(&name) || name == "ansible_play_name" && is_in_step => {
                return Some(Node::failed(format!(
                    "unsupported variable `{name}`, which only Ansible sets: give it a value with `.extra(…)`"
                )));
            }
            "vars" if is_in_play => return Some(Node::Lazy(Arc::default())),
            "ansible_local" => return Some(Node::Map(Arc::default())),
            "ansible_check_mode" | "ansible_diff_mode" => false.into(),
            "ansible_managed" if is_in_play => "Ansible managed".into(),
            "role_name" | "ansible_role_name" => role()?.name.as_str().into(),
            "role_path" => text(&role()?.directory),
            "playbook_dir" => text(&definitions?.class.set.root),
            "inventory_dir" => text(definitions?.class.set.inventory_directory.as_ref()?),
            _ => return None,
        }))
    }

    /// Returns a part of the inventory or of the facts.
    fn get_built_in(&self, host: &HostView<'_>, path: &[&str]) -> Option<Node> {
        let is_about_others = matches!(path.first(), Some(&("groups" | "hostvars")));
        let name = path.get(if path.first() == Some(&"hostvars") { 2 } else { 0 });
        record(Reads {
            validity: match is_about_others && !host.cluster().has_environments() {
                true => Validity::Class,
                false => Validity::Host,
            },
            is_untrusted: name.is_some_and(|name| name.starts_with("ansible_")),
        });
        let inventory = self.inventory(host);
        let from_inventory = || match inventory.get(path) {
            Ok(Answer::Undefined) if path == ["hostvars", "localhost"] && self.has_all_variables() => {
                Some(Node::failed(
                    "unsupported `hostvars.localhost`, which only Ansible adds: list `localhost` in the inventory",
                ))
            }
            Ok(Answer::Undefined) => None,
            Ok(Answer::Map) => Some(Node::Lazy(path.iter().map(|key| (*key).to_owned()).collect())),
            Ok(Answer::Value(json)) => Some(to_node(&json)),
            Err(error) => Some(Node::failed(error.to_string())),
        };
        let ["hostvars", other, name] = path else {
            return self.get_missing_fact(host, path).or_else(from_inventory);
        };
        let other = inventory
            .find_host(other)
            .filter(|other| other.host().variables.is_some());
        // Ansible sets its default only for the host of the task.
        let lacks = |other: HostView<'_>| {
            let mut definitions = other.host().variables.iter();
            definitions.all(|definitions| definitions.find(name, &Viewpoint::Inventory).is_none())
        };
        if *name == "ansible_host" && self.has_all_variables() && other.is_some_and(lacks) {
            return None;
        }
        let from_files = || other.and_then(|other| self.get_from_other_host(&other, name));
        read_elsewhere(|| match self.0.memos {
            Some(_) => from_files().or_else(from_inventory),
            None => from_inventory().or_else(from_files),
        })
    }

    /// Returns the variable that replaces a fact that only Ansible gathers, such as `ansible_virtualization_type`.
    fn get_missing_fact(&self, host: &HostView<'_>, path: &[&str]) -> Option<Node> {
        let ["ansible_facts", fact] = path else { return None };
        let name = format!("ansible_{fact}");
        let definitions = host
            .host()
            .variables
            .as_ref()
            .filter(|_| self.has_all_variables() && !is_host_variable(&name))?;
        let definition = definitions
            .find(&name, &self.0.viewpoint)
            .map(|found| Found::Definition(Arc::clone(found)).read_untyped());
        definition.or_else(|| self.get_setting(None, &name).filter(|_| *fact == "local"))
    }

    fn of_other_host(&self, other: &HostView<'_>) -> Self {
        let shares_plays = || {
            let both = self.definitions().zip(other.host().variables.as_ref());
            both.is_some_and(|(own, other)| Arc::ptr_eq(&own.class.set, &other.class.set))
        };
        let viewpoint = match self.0.viewpoint {
            Viewpoint::Position(now) | Viewpoint::InventoryAt(now) if shares_plays() => Viewpoint::InventoryAt(now),
            _ => Viewpoint::Inventory,
        };
        Self::from_viewpoint(other, viewpoint, None, Vec::new())
    }

    fn get_from_other_host(&self, other: &HostView<'_>, name: &str) -> Option<Node> {
        if is_host_variable(name) && name != "ansible_host" && !other.host().variables.as_ref()?.own.contains_key(name)
        {
            return None;
        }
        let scope = self.of_other_host(other);
        let node = match scope.find(other, name)?.read_untyped() {
            Node::Expression(expression) => scope.evaluate(&expression),
            node => node,
        };
        Some(relocate(&node, other))
    }

    fn evaluate_on_other_host(&self, other: &HostView<'_>, expression: &Arc<Expression>) -> Node {
        let scope = self.of_other_host(other);
        relocate(&read_elsewhere(|| scope.evaluate(expression)), other)
    }

    fn inventory<'w>(&self, host: &HostView<'w>) -> HostVariables<'w> {
        HostVariables {
            host: *host,
            field: self.0.field,
        }
    }

    pub(super) fn given(&self, name: &str) -> Option<Node> {
        let (_, value) = self.0.given.iter().rfind(|(given, _)| given == name)?;
        // The role may have taken the value from a host or an inventory command.
        record(Reads {
            validity: Validity::Scope,
            is_untrusted: true,
        });
        Some(value.clone())
    }
}

/// The source of the value of a variable.
pub(super) enum Found {
    Definition(Arc<Definition>),
    Value(Node),
}

impl Found {
    fn read_untyped(self) -> Node {
        match self {
            Self::Definition(definition) => {
                definition.uses.record_untyped();
                VariableScope::read(&definition)
            }
            Self::Value(value) => value,
        }
    }
}

fn answer(value: Result<Option<Json>>) -> Option<Node> {
    match value {
        Ok(json) => json.filter(|json| !is_absent(json)).map(|json| to_node(&json)),
        Err(error) => Some(Node::failed(error.to_string())),
    }
}

/// Reads the variables of another host, which are the same for each host that asks.
fn read_elsewhere<T>(work: impl FnOnce() -> T) -> T {
    let (result, reads) = collecting_reads(work);
    record(Reads {
        validity: Validity::Class,
        ..reads
    });
    result
}

/// Makes the facts and expressions in the value of another host refer to that host. The expressions stay unevaluated,
/// because an unused one may lead to all further hosts.
fn relocate(node: &Node, other: &HostView<'_>) -> Node {
    match node {
        Node::Expression(expression) if expression.elsewhere.is_none() => {
            Node::Expression(Arc::new(Expression::on_host(other.index(), expression)))
        }
        Node::Lazy(path) if path.first().is_none_or(|first| first.starts_with("ansible_")) => {
            let host = ["hostvars".to_owned(), other.label().to_string()];
            Node::Lazy(host.into_iter().chain(path.iter().cloned()).collect())
        }
        Node::List(items) => Node::List(items.iter().map(|item| relocate(item, other)).collect()),
        Node::Map(entries) => Node::Map(
            entries
                .iter()
                .map(|(key, item)| (key.clone(), relocate(item, other)))
                .collect(),
        ),
        other => other.clone(),
    }
}

/// Adds the place of an expression to the description of its failure, so that a message has the chain of references.
pub(super) fn with_origin(node: Node, origin: &str) -> Node {
    let extend = |text: &str| format!("{text}; in {origin}");
    match node {
        Node::Undefined(description) => Node::Undefined(extend(&description).into()),
        Node::Failed(Stop::Variable(message)) => Node::failed(extend(&message)),
        Node::Failed(Stop::Limit(message)) if !message.contains("; in ") => Node::Failed(Stop::Limit(extend(&message))),
        node => node,
    }
}

impl Scope for VariableScope {
    fn get(&self, path: &[String]) -> Option<Node> {
        if let [name] = path {
            return self
                .given(name)
                .or_else(|| self.on_host(|host| self.find(&host, name).map(Found::read_untyped))?);
        }
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        self.on_host(|host| self.get_built_in(&host, &path))?
    }

    fn keys(&self, path: &[String]) -> std::result::Result<Vec<String>, String> {
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let keys = self.on_host(|host| {
            self.get_built_in(&host, &path);
            self.inventory(&host).keys(&path).map_err(|error| error.to_string())
        });
        keys.unwrap_or_else(|| Ok(Vec::new()))
    }

    fn evaluate(&self, expression: &Arc<Expression>) -> Node {
        if let Some((index, original)) = &expression.elsewhere {
            let evaluate =
                |host: HostView<'_>| self.evaluate_on_other_host(&HostView::new(host.cluster(), *index), original);
            let without_host = || Node::failed(format!("cannot evaluate {} without a host", original.origin));
            return self.on_host(evaluate).unwrap_or_else(without_host);
        }
        let compute = || {
            let node = match expression.program() {
                Ok(program) => {
                    mesos_iac_jinja::evaluate(program, self.context()).unwrap_or_else(|error| describe_failure(&error))
                }
                Err(error) => Node::failed(&error.reason),
            };
            with_origin(node, &expression.origin)
        };
        match &self.0.memos {
            Some(memos) => memos.evaluate(expression, compute),
            None => compute(),
        }
    }

    fn look_up(&self, lookup: FileLookup<'_>) -> Option<Node> {
        self.look_up_file(lookup)
    }

    fn filter(&self, name: &str) -> Option<SharedFilter> {
        self.0.memos.as_ref()?;
        self.on_host(|host| host.host().variables.as_ref()?.class.set.filters.get(name).cloned())?
    }
}
