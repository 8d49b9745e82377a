use crate::model::Content;
use crate::roles::Version;
use serde_json::{Map, Value as Json, json};

/// Access control lists for the `--acls` flag. Mesos' local authorizer enforces these rules.
///
/// Mesos applies the first rule that matches the action, the principal and the object. If no rule matches,
/// [`permissive`](Self::permissive) determines whether the action is allowed.
///
/// ```
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::mesos::{AclAction, Acls, Entities};
///
/// let acls = Acls::new()
///     .permissive(false)
///     .rule(AclAction::RegisterFrameworks, Entities::some(["marathon"]), Entities::some(["prod"]))
///     .rule(AclAction::RunTasks, Entities::Any, Entities::none());
/// let json = acls.json(Version::new(1, 11, 0));
/// assert_eq!(json["register_frameworks"][0]["principals"]["values"][0], "marathon");
/// assert_eq!(json["run_tasks"][0]["users"]["type"], "NONE");
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acls {
    permissive: bool,
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rule {
    action: AclAction,
    principals: Entities,
    objects: Entities,
}

/// An action that an ACL rule allows or denies. Each action applies to its own kind of objects, such as roles or users.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AclAction {
    /// Register frameworks under the given roles.
    RegisterFrameworks,
    /// Run tasks as the given users of the host.
    RunTasks,
    /// Tear down frameworks that belong to the given principals. Before Mesos 0.27, the action was called
    /// `shutdown_frameworks`.
    TeardownFrameworks,
    /// Any other action. Set the action's name, such as `reserve_resources`, and the JSON field that lists its objects,
    /// such as `roles`. `check` reports names that the release of Mesos does not have.
    Other {
        /// Name of the action.
        action: String,
        /// Name of the field that lists the objects, such as `roles`.
        objects: String,
    },
}

impl AclAction {
    /// Creates [`AclAction::Other`].
    pub fn other(action: impl Into<String>, objects: impl Into<String>) -> Self {
        Self::Other {
            action: action.into(),
            objects: objects.into(),
        }
    }

    /// Returns the name of the action, and the name of the field that lists its objects.
    fn action_and_field_names(&self, version: Version) -> (&str, &str) {
        match self {
            Self::RegisterFrameworks => ("register_frameworks", "roles"),
            Self::RunTasks => ("run_tasks", "users"),
            Self::TeardownFrameworks if version < Version::new(0, 27, 0) => {
                ("shutdown_frameworks", "framework_principals")
            }
            Self::TeardownFrameworks => ("teardown_frameworks", "framework_principals"),
            Self::Other { action, objects } => (action, objects),
        }
    }
}

/// The set of principals or objects that an ACL rule matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entities {
    /// Matches the listed names. An empty list is written as Mesos' type `NONE`, which makes the rule deny the action.
    Some(Vec<String>),
    /// All principals or objects.
    Any,
}

impl Entities {
    /// Creates a set that matches the given names.
    #[must_use]
    pub fn some<N: Into<String>>(names: impl IntoIterator<Item = N>) -> Self {
        Self::Some(names.into_iter().map(Into::into).collect())
    }

    /// Creates an empty list of names. A rule that has this list as its objects denies the action.
    #[must_use]
    pub const fn none() -> Self {
        Self::Some(Vec::new())
    }

    fn to_json(&self) -> Json {
        match self {
            Self::Any => json!({"type": "ANY"}),
            Self::Some(names) if names.is_empty() => json!({"type": "NONE"}),
            Self::Some(names) => json!({"values": names}),
        }
    }
}

impl Default for Acls {
    fn default() -> Self {
        Self {
            permissive: true,
            rules: Vec::new(),
        }
    }
}

impl Acls {
    /// Creates access control lists that have no rules and therefore allow everything.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets whether actions without a matching rule are allowed. Defaults to `true`.
    #[must_use]
    pub const fn permissive(mut self, permissive: bool) -> Self {
        self.permissive = permissive;
        self
    }

    /// Appends a rule that allows `principals` to perform `action` on `objects`.
    ///
    /// The rule does not deny the action on other objects. To deny the action on them, append a second rule with
    /// [`Entities::none`] as its objects, or set [`permissive`](Self::permissive) to `false`.
    #[must_use]
    pub fn rule(mut self, action: AclAction, principals: Entities, objects: Entities) -> Self {
        self.rules.push(Rule {
            action,
            principals,
            objects,
        });
        self
    }

    /// Renders the rules as the JSON value of `--acls` for the given version of Mesos.
    #[must_use]
    pub fn json(&self, version: Version) -> Json {
        let mut acls = Map::new();
        acls.insert("permissive".to_owned(), json!(self.permissive));
        for rule in &self.rules {
            let (action, objects) = rule.action.action_and_field_names(version);
            let entry = acls.entry(action).or_insert_with(|| json!([]));
            if let Json::Array(rules) = entry {
                rules.push(json!({"principals": rule.principals.to_json(), objects: rule.objects.to_json()}));
            }
        }
        Json::Object(acls)
    }

    /// Renders the rules as the content of a file for `--acls=file://…`.
    #[must_use]
    pub fn content(&self, version: Version) -> Content {
        Content::text(format!("{:#}\n", self.json(version)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_keep_their_order() {
        let acls = Acls::new()
            .rule(AclAction::RunTasks, Entities::some(["a"]), Entities::Any)
            .rule(AclAction::RunTasks, Entities::Any, Entities::none());
        let json = acls.json(Version::new(1, 0, 0));
        assert_eq!(
            json,
            json!({
                "permissive": true,
                "run_tasks": [
                    {"principals": {"values": ["a"]}, "users": {"type": "ANY"}},
                    {"principals": {"type": "ANY"}, "users": {"type": "NONE"}},
                ],
            })
        );
        let content = acls.content(Version::new(1, 0, 0)).to_string();
        assert_eq!(serde_json::from_str::<Json>(&content).unwrap(), json);
    }

    #[test]
    fn teardown_action_has_old_name_before_0_27() {
        let acls = Acls::new().rule(AclAction::TeardownFrameworks, Entities::Any, Entities::Any);
        assert!(acls.json(Version::new(0, 26, 2)).get("shutdown_frameworks").is_some());
        assert!(acls.json(Version::new(0, 27, 0)).get("teardown_frameworks").is_some());
        let other = AclAction::Other {
            action: "view_roles".into(),
            objects: "roles".into(),
        };
        let json = Acls::new()
            .rule(other, Entities::Any, Entities::none())
            .json(Version::new(1, 4, 0));
        assert_eq!(json["view_roles"][0]["roles"]["type"], "NONE");
    }
}
