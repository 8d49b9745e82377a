//! Converts the secrets of a Marathon app, and the fields for which `App` has no builder method.

use crate::import::code::{Built, call};
use crate::import::json::{Node, child_pointer};
use crate::import::passwords::PASSWORD_PLACEHOLDER;
use crate::import::program::Program;
use crate::roles::Version;
use crate::workloads::marathon::{App, is_within};
use serde_json::Value as Json;

/// Paths of valid Marathon fields for which `App` has no builder method. The paths omit list indices. The importer
/// passes these fields to `.unchecked_json(…)`. Other unknown fields in a handwritten file are probably mistakes, and
/// are not converted.
const FIELDS_WITHOUT_BUILDER_METHOD: [&str; 33] = [
    "/backoffFactor",
    "/backoffSeconds",
    "/check",
    "/container/appc",
    "/container/docker/credential",
    "/container/docker/pullConfig",
    "/container/linuxInfo",
    "/container/portMappings/networkNames",
    "/container/volumes/external",
    "/container/volumes/persistent",
    "/container/volumes/secret",
    "/env/secret",
    "/executor",
    "/executorResources",
    "/fetch/cache",
    "/fetch/destPath",
    "/fetch/executable",
    "/fetch/extract",
    "/fetch/outputFile",
    "/healthChecks/ignoreHttp1xx",
    "/healthChecks/ipProtocol",
    "/networks/labels",
    "/readinessChecks/httpStatusCodesForReady",
    "/readinessChecks/name",
    "/readinessChecks/preserveLastResponse",
    "/readinessChecks/protocol",
    "/residency",
    "/resourceLimits",
    "/role",
    "/secrets",
    "/storeUrls",
    "/tty",
    "/unreachableStrategy",
];

/// Paths and default values of Marathon fields. The generated program omits a field that has its default value.
const FIELD_DEFAULTS: [(&str, &str); 6] = [
    ("/fetch/cache", "false"),
    ("/fetch/executable", "false"),
    ("/healthChecks/ignoreHttp1xx", "false"),
    ("/healthChecks/ipProtocol", "IPv4"),
    ("/readinessChecks/preserveLastResponse", "false"),
    ("/readinessChecks/protocol", "HTTP"),
];

/// A partly converted app, together with its original JSON.
pub(super) struct ImportedApp<'a> {
    pub(super) app: Built<App>,
    pub(super) file: &'a str,
    pub(super) node: &'a Node,
    pub(super) version: Version,
    /// `true` if the JSON comes from a running Marathon. Marathon has then accepted every field, so a field that the
    /// importer does not know is not a mistake.
    pub(super) is_from_server: bool,
}

impl ImportedApp<'_> {
    /// Adds the secrets and the fields that have no builder method, and returns the finished app.
    pub(super) fn add_secrets_and_remaining_fields(mut self, program: &mut Program) -> Built<App> {
        let node = self.node;
        let variables = node.get("env").and_then(Node::fields).unwrap_or_default();
        for variable in variables.iter().filter(|variable| variable.is_secret) {
            let name = format!("{} {}", self.app.value.id(), variable.name);
            let secret = program.add_secret(&name, &self.describe_secret_origin(self.relative_pointer(variable)));
            self.app = call!(self.app, env_secret(variable.name.as_str(), secret));
            variable.mark_converted();
        }
        node.children
            .iter()
            .for_each(|field| self.add_remaining_fields_as_json(field));
        let (rendered, original) = (self.app.value.to_json(self.version), node.to_json());
        for (pointer, value) in collect_strings(&rendered, "") {
            if value == PASSWORD_PLACEHOLDER {
                let secret = program.add_secret(
                    &format!("{} {pointer}", self.app.value.id()),
                    &self.describe_secret_origin(&pointer),
                );
                self.app = call!(self.app, secret_at(pointer, secret));
            } else if self.is_from_server && !pointer.starts_with("/env/") && lacks_field(&original, &pointer) {
                // The conversion has added a field that the running app lacks, such as the default network `HOST`.
                // Marathon would treat that as a change to the app, even though the value is the default. Remove the
                // field by setting it to `null`.
                self.app = call!(self.app, unchecked_json(pointer, "null"));
            }
        }
        if self.is_from_server {
            call!(self.app, adopted())
        } else {
            self.app
        }
    }

    fn describe_secret_origin(&self, pointer: &str) -> String {
        format!("the value at {pointer} (app {} in {})", self.app.value.id(), self.file)
    }

    /// Returns the JSON pointer of `node` relative to the app.
    fn relative_pointer<'n>(&self, node: &'n Node) -> &'n str {
        &node.pointer[self.node.pointer.len()..]
    }

    /// Returns the JSON pointer of `node` without list indices and environment variable names. For example,
    /// `/fetch/0/cache` becomes `/fetch/cache`. `FIELDS_WITHOUT_BUILDER_METHOD` and `FIELD_DEFAULTS` use this form.
    fn path_without_indices(&self, node: &Node) -> String {
        let mut names: Vec<&str> = self.relative_pointer(node).split('/').collect();
        if let ["", "env", _, ..] = names[..] {
            names.remove(2);
        }
        names.retain(|name| name.parse::<usize>().is_err());
        names.join("/")
    }

    fn add_remaining_fields_as_json(&mut self, node: &Node) {
        // Add the entries of `env` and `labels` one by one. Setting the whole map would override the entries that
        // `.env(…)` and `.label(…)` have added.
        let is_map = matches!(self.relative_pointer(node), "/env" | "/labels") && node.fields().is_some();
        if node.is_partly_handled() || is_map && !node.leaves().iter().any(|leaf| leaf.is_empty()) {
            return node
                .children
                .iter()
                .for_each(|child| self.add_remaining_fields_as_json(child));
        }
        if node.is_empty()
            || FIELD_DEFAULTS.contains(&(&self.path_without_indices(node), &node.text().unwrap_or_default()))
        {
            return node.mark_converted();
        }
        let is_known = |leaf: &&Node| {
            FIELDS_WITHOUT_BUILDER_METHOD
                .iter()
                .any(|known| is_within(&self.path_without_indices(leaf), known))
        };
        if self.is_from_server || node.leaves().iter().any(is_known) {
            let json = node.to_json().to_string();
            let changed = call!(
                self.app.clone(),
                unchecked_json(self.relative_pointer(node), json.as_str())
            );
            if changed.value.problems(self.version).is_empty() {
                self.app = changed;
                node.mark_converted();
            }
        }
    }
}

/// Returns whether the field at `pointer` is missing or `null` in its parent object. Returns `false` if there is no
/// such parent object.
fn lacks_field(json: &Json, pointer: &str) -> bool {
    let parent = pointer.rsplit_once('/').and_then(|(parent, _)| json.pointer(parent));
    parent.is_some_and(Json::is_object) && json.pointer(pointer).is_none_or(Json::is_null)
}

/// Returns every string nested in `json`, together with its JSON pointer.
fn collect_strings<'j>(json: &'j Json, pointer: &str) -> Vec<(String, &'j str)> {
    match json {
        Json::String(text) => vec![(pointer.to_owned(), text)],
        Json::Array(items) => items
            .iter()
            .enumerate()
            .flat_map(|(index, item)| collect_strings(item, &format!("{pointer}/{index}")))
            .collect(),
        Json::Object(fields) => fields
            .iter()
            .flat_map(|(name, value)| collect_strings(value, &child_pointer(pointer, name)))
            .collect(),
        _ => Vec::new(),
    }
}
