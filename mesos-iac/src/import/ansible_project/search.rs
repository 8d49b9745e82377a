//! Finds the files that tasks name.

use super::tree::{Tree, child, file_name, is_encrypted, is_listed, join, parent};
use super::yaml::is_template;
use crate::import::Data;
use crate::words::Location;
use std::collections::BTreeMap;

/// The place from which a task searches.
#[derive(Clone, Copy)]
pub(super) struct Search<'s> {
    /// Directory of the role or of the playbook.
    pub(super) directory: &'s str,
    pub(super) at: &'s Location,
    /// The usual folder, such as `vars`.
    pub(super) folder: &'s str,
}

/// Splits `{{ role_path }}/vars/a.yml` into the variable and the rest.
pub(super) fn split_anchor(name: &str) -> (&str, &str) {
    let parts = name.strip_prefix("{{").and_then(|rest| rest.split_once("}}/"));
    let parts = parts.map(|(variable, rest)| (variable.trim(), rest));
    parts
        .filter(|(variable, _)| is_listed("playbook_dir role_path", variable))
        .unwrap_or(("", name))
}

impl Search<'_> {
    /// Returns Ansible's order: the role, the place of the task, and then the playbook.
    fn directories(&self, tree: &Tree, anchor: &str) -> Vec<String> {
        let (own, beside) = (child(self.directory, self.folder), parent(&self.at.file));
        let playbook = tree.playbook_directory.as_str();
        let of_playbook = child(playbook, self.folder);

        let all = match (anchor, self.folder) {
            ("role_path", _) => vec![self.directory],
            ("playbook_dir", _) => vec![playbook],
            (_, "tasks") => vec![beside, &own, self.directory, playbook],
            _ => vec![&own, self.directory, beside, &of_playbook, playbook],
        };
        all.into_iter().map(str::to_owned).collect()
    }

    /// Finds a file whose name has no expression.
    pub(super) fn find(&self, tree: &Tree, name: &str) -> Option<String> {
        let (anchor, name) = split_anchor(name);
        if is_listed(". ..", file_name(name)) || name.is_empty() || is_template(name) {
            return None;
        }

        let mut paths = self
            .directories(tree, anchor)
            .into_iter()
            .filter_map(|directory| join(&directory, name));
        paths.find(|path| tree.is_file(path) || self.folder == "files" && !path.is_empty() && tree.is_directory(path))
    }

    /// Returns each value that a name with expressions may have, with its file.
    pub(super) fn find_all(&self, tree: &mut Tree, name: &str) -> BTreeMap<String, String> {
        let (anchor, rest) = split_anchor(name);
        let Some((start, end)) = rest
            .find('{')
            .zip(rest.rfind('}'))
            .map(|(start, end)| (&rest[..start], &rest[end + 1..]))
        else {
            return self
                .find(tree, name)
                .map(|path| (rest.to_owned(), path))
                .into_iter()
                .collect();
        };
        let fixed = &start[..start.rfind('/').map_or(0, |slash| slash + 1)];

        let mut found = BTreeMap::new();
        for directory in self.directories(tree, anchor) {
            // At the top of a role or project, `{{ name }}.yml` would match every file.
            let is_narrow = |top: &String| !fixed.is_empty() || top.split('/').any(|part| part == self.folder);
            let Some(top) = join(&directory, fixed) else { continue };
            let paths = match is_narrow(&top) && !top.is_empty() {
                true => tree.files(&top),
                false if !start.is_empty() => tree.list(&top),
                false if self.folder == "vars" && top == self.directory => {
                    let has_variables = |tree: &Tree, path: &str| match tree.peek_yaml(path) {
                        Ok(data) => matches!(data, Data::Map(_)),
                        Err(_) => tree.load(path).is_ok_and(|(content, _)| is_encrypted(&content)),
                    };
                    tree.list(&top)
                        .into_iter()
                        .filter(|path| has_variables(tree, path))
                        .collect()
                }
                false => continue,
            };

            for path in paths {
                let value = format!("{fixed}{}", path[top.len()..].trim_start_matches('/'));
                if value.starts_with(start)
                    && value.ends_with(end)
                    && !file_name(&path).starts_with('.')
                    && tree.is_file(&path)
                {
                    found.entry(value).or_insert(path);
                }
            }
        }
        found
    }
}
