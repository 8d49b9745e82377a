//! Finds names that two files of one program both define.

use crate::lint::{LintCx, RenderedFile};
use crate::lint_rule;
use crate::model::{Level, Lint};
use std::collections::HashMap;

/// Two files define the same log or the same alias of sudo.
pub static DEFINED_TWICE: Lint = Lint {
    name: "defined-twice",
    level: Level::Warning,
    summary: "two files rotate the same log, or define the same alias of sudo",
    page: include_str!("../pages/defined-twice.md"),
};

lint_rule!(check_duplicates => [&DEFINED_TWICE]);

fn check_duplicates(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let mut owners = HashMap::new();
        for file in host.files() {
            for name in defined_names(file) {
                if let Some(first) = owners
                    .insert(name.clone(), file.path)
                    .filter(|first| *first != file.path)
                {
                    let finding = DEFINED_TWICE.finding(format!("{first} and {} both define {name}", file.path));
                    cx.report(finding.on(host.name()).of(file.id).hint("keep it in one of the files"));
                }
            }
        }
    }
}

fn defined_names(file: &RenderedFile<'_>) -> Vec<String> {
    let lines = file.text.lines().map(str::trim);
    if file.path.starts_with("/etc/logrotate.d/") && !file.text.contains("ignoreduplicates") {
        let headers = lines
            .filter_map(|line| line.strip_suffix('{'))
            .filter(|line| line.starts_with(['/', '"']));
        let paths = headers.flat_map(|line| match line.contains('"') {
            true => line.split('"').collect::<Vec<_>>(),
            false => line.split(' ').collect(),
        });
        paths
            .filter(|path| path.starts_with('/'))
            .map(|path| format!("the rotation of {path}"))
            .collect()
    } else if file.path.starts_with("/etc/sudoers.d/") {
        let aliases = lines.filter_map(|line| line.split_once('=')?.0.split_once("_Alias "));
        aliases
            .filter(|(kind, _)| !kind.starts_with('#'))
            .map(|(kind, name)| format!("`{kind}_Alias {}`", name.trim()))
            .collect()
    } else {
        Vec::new()
    }
}
