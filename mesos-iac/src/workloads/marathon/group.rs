use super::app::App;
use super::checks::id_error;
use crate::model::{Code, Problem, Problems};
use crate::roles::Version;
use crate::words::Location;
use crate::workloads::json::ObjectBuilder;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Group of apps with a common path and common dependencies.
///
/// ```
/// use mesos_iac::workloads::marathon::{app, app_group};
///
/// let shop = app_group("/shop")
///     .app(app("db").cmd("./db"))
///     .group(app_group("front").depends_on("/shop/db").app(app("web").cmd("./web")));
/// let apps: Vec<String> = shop.apps().iter().map(|app| app.id().to_owned()).collect();
/// assert_eq!(apps, ["/shop/db", "/shop/front/web"]);
/// ```
#[derive(Debug, Clone)]
#[must_use = "a group has no effect until it is added to a cluster with `.workload(…)`"]
pub struct AppGroup {
    id: String,
    location: Location,
    apps: Vec<App>,
    groups: Vec<Self>,
    dependencies: Vec<String>,
}

/// ID of the root group, which contains all other groups.
const ROOT_GROUP_ID: &str = "/";

/// Creates a group of apps. `id` is an absolute path such as `/shop`, or a name relative to the parent group. The root
/// group has the ID `/`.
#[track_caller]
pub fn app_group(id: impl Into<String>) -> AppGroup {
    AppGroup {
        id: id.into(),
        location: Location::caller(),
        apps: Vec::new(),
        groups: Vec::new(),
        dependencies: Vec::new(),
    }
}

impl AppGroup {
    /// Adds an app. An ID without a leading `/` is relative to the group.
    pub fn app(mut self, app: App) -> Self {
        self.apps.push(app);
        self
    }

    /// Adds a group. An ID without a leading `/` is relative to this group.
    pub fn group(mut self, group: Self) -> Self {
        self.groups.push(group);
        self
    }

    /// Deploys this group after the app or group with the absolute ID `id`. That app or group must be declared in the
    /// same cluster.
    pub fn depends_on(mut self, id: impl Into<String>) -> Self {
        self.dependencies.push(id.into());
        self
    }

    /// Returns the ID.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the source location where the group is declared.
    #[must_use]
    pub const fn declared_at(&self) -> &Location {
        &self.location
    }

    /// Returns the apps of this group and its subgroups. Each returned app has an absolute ID and inherits the
    /// dependencies of its groups.
    #[must_use]
    pub fn apps(&self) -> Vec<App> {
        let mut apps = Vec::new();
        self.collect_apps("", &[], &mut apps);
        apps
    }

    fn collect_apps(&self, parent: &str, inherited: &[String], apps: &mut Vec<App>) {
        let id = absolute_id(parent, &self.id);
        let dependencies: Vec<String> = inherited.iter().chain(&self.dependencies).cloned().collect();
        for app in &self.apps {
            let mut app = app.clone();
            app.id = absolute_id(&id, &app.id);
            let mut seen = BTreeSet::new();
            app.dependencies = dependencies
                .iter()
                .chain(&app.dependencies)
                // If the app depends on a group that contains it, drop that dependency, because the app would wait for
                // itself. But keep a direct dependency of the app on itself, so that validation reports the mistake.
                .filter(|dependency| !is_within(&app.id, dependency) || **dependency == app.id)
                .filter(|dependency| seen.insert(*dependency))
                .cloned()
                .collect();
            apps.push(app);
        }
        for group in &self.groups {
            group.collect_apps(&id, &dependencies, apps);
        }
    }

    /// Returns all reasons why this version of Marathon would reject the group or one of its apps.
    #[must_use]
    pub fn problems(&self, version: Version) -> Problems {
        let mut problems = Problems::new();
        self.check_ids_and_dependencies("", &mut problems);
        for app in self.apps() {
            problems.extend(app.problems(version));
        }
        problems
    }

    /// Reports invalid IDs and invalid dependencies in this group and its subgroups.
    pub(super) fn check_ids_and_dependencies(&self, parent: &str, problems: &mut Problems) {
        let id = absolute_id(parent, &self.id);
        let mut report = |message: String, hint: &str| {
            let problem = Problem::new(Code::InvalidWorkload, format!("group `{id}`: {message}"));
            problems.push(problem.at("declared", self.location.clone()).hint(hint));
        };
        if let Some(reason) = id_error(&id).filter(|_| id != ROOT_GROUP_ID) {
            report(format!("invalid ID: {reason}"), "use a path such as `/shop`");
        }
        for dependency in &self.dependencies {
            if let Some(reason) = id_error(dependency) {
                let message = format!("invalid dependency {dependency:?}: {reason}");
                report(message, "use an absolute ID, such as `/shop/db`");
            } else if is_within(&id, dependency) {
                report(
                    format!("the group depends on `{dependency}`, which contains it"),
                    "use an app or group outside of it",
                );
            }
        }
        let apps = self.apps.iter().map(|app| (app.id(), app.declared_at()));
        let groups = self.groups.iter().map(|group| (group.id(), group.declared_at()));
        for (member, location) in apps.chain(groups) {
            if member.starts_with('/') && !is_within(member, &id) {
                let message = format!("`{member}` is not below the ID of its group `{id}`");
                problems.push(
                    Problem::new(Code::InvalidWorkload, message)
                        .at("declared", location.clone())
                        .hint("remove the leading `/` to make the ID relative to the group"),
                );
            }
        }
        for group in &self.groups {
            group.check_ids_and_dependencies(&id, problems);
        }
    }

    /// Returns the JSON of the whole group for this version of Marathon.
    ///
    /// # Errors
    /// This version of Marathon would reject the group. See [`AppGroup::problems`].
    pub fn render(&self, version: Version) -> Result<Json, Problems> {
        self.problems(version).into_result(())?;
        Ok(self.to_json("", version))
    }

    fn to_json(&self, parent: &str, version: Version) -> Json {
        let id = absolute_id(parent, &self.id);
        let mut object = ObjectBuilder::new();
        object.set("id", id.as_str());
        object.set_list("dependencies", self.dependencies.iter().map(|id| id.as_str().into()));
        object.set_list(
            "apps",
            self.apps.iter().map(|app| {
                let mut app = app.clone();
                app.id = absolute_id(&id, &app.id);
                app.to_json(version)
            }),
        );
        object.set_list("groups", self.groups.iter().map(|group| group.to_json(&id, version)));
        object.build()
    }
}

fn absolute_id(group: &str, id: &str) -> String {
    if id.starts_with('/') || group.is_empty() {
        id.to_owned()
    } else {
        format!("{}/{id}", group.trim_end_matches('/'))
    }
}

/// Returns whether `id` is equal to `group` or below it.
pub(crate) fn is_within(id: &str, group: &str) -> bool {
    let group = if group == ROOT_GROUP_ID { "" } else { group };
    id.strip_prefix(group)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::super::app;
    use super::*;

    #[test]
    fn root_group_contains_all_apps() {
        let root = app_group("/")
            .app(app("web").cmd("x"))
            .app(app("/db").cmd("x"))
            .group(app_group("shop").app(app("cart").cmd("x").depends_on("/db")));
        let version = Version::new(1, 5, 15);
        assert!(root.problems(version).is_empty(), "{}", root.problems(version));
        let apps: Vec<String> = root.apps().iter().map(|app| app.id().to_owned()).collect();
        assert_eq!(apps, ["/web", "/db", "/shop/cart"]);
        assert_eq!(root.render(version).unwrap()["id"], "/");
        let reason = app("/").cmd("x").problems(version).to_string();
        assert!(reason.contains("`/` is the root group"), "{reason}");
    }
}
