//! The result of `import hosts`.

use crate::host_import::{Difference, LeftOverItem, Project};
use crate::words::{fold_names, visible};
use serde_json::{Value, json};

pub(crate) struct ImportReport<'r> {
    pub(crate) project: &'r Project,
    pub(crate) warnings: &'r [String],
    pub(crate) differences: &'r [Difference],
}

impl ImportReport<'_> {
    pub(crate) fn to_text(&self) -> String {
        let project = self.project;
        let roles = project.roles.iter().map(|(name, count)| format!("{name} ({count})"));
        let templates = project.files.iter().filter(|file| file.path.starts_with("templates/"));
        let mut lines = vec![
            format!("roles and their resources: {}", roles.collect::<Vec<_>>().join(", ")),
            format!("templates: {}; secrets: {}", templates.count(), project.secrets.len()),
        ];
        for LeftOverItem { hosts, name, reason } in &project.left_over {
            lines.push(format!("left over on {}: {name}: {reason}", fold_names(hosts)));
        }
        if !project.restarts_nothing.is_empty() {
            let paths = project
                .restarts_nothing
                .iter()
                .map(String::as_str)
                .collect::<Vec<_>>()
                .join(", ");
            lines.push(format!(
                "these files restart nothing; add `.restart_on(…)` to a service that reads one: {paths}"
            ));
        }
        lines.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        for Difference { host, text, .. } in self.differences {
            lines.push(format!("plan of {host}: {text}"));
        }
        lines.push(format!("differences in the plan: {}", self.differences.len()));
        lines.iter().map(|line| visible(line) + "\n").collect()
    }

    pub(crate) fn to_json(&self) -> Value {
        let (roles, plan) = (self.project.roles.iter(), self.differences.iter());
        let roles: Vec<_> = roles
            .map(|(name, count)| json!({ "name": name, "resources": count }))
            .collect();
        let plan: Vec<_> = plan
            .map(|it| json!({ "host": it.host, "difference": it.text }))
            .collect();
        json!({
            "roles": roles, "left_over": self.project.left_over, "restarts_nothing": self.project.restarts_nothing,
            "warnings": self.warnings, "plan": plan,
        })
    }
}
