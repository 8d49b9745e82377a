//! Finds the files that units and jobs run, read or write. Outside of the places of settings, an import takes no others.

use super::accounts::is_person;
use super::disk::Kind;
use super::files::MAX_COPIED_BYTES;
use super::item::{Change, Details, Item, Sort, State};
use super::known::{self, UNITS};
use super::named_paths::paths_in;
use super::names::{ancestors, file_name, is_listed, is_within};
use super::surveyor::Surveyor;
use crate::kinds::CRONTAB_DIRECTORIES;
use crate::model::define::ignore::Subject;
use std::collections::{BTreeSet, HashMap};

const SCRIPT_ENDINGS: &str = "bash js php pl py rb sh";
const SETTINGS_ENDINGS: &str = "cfg cnf conf ini properties toml yaml yml";

/// Limit on the files that are followed.
const MAX_FILES: usize = 2000;

#[derive(Default)]
pub(super) struct JobFiles {
    /// Programs and their settings.
    pub(super) read: BTreeSet<String>,
    pub(super) written: BTreeSet<String>,
}

/// Returns the paths to which a line of a shell sends output.
fn outputs_in(line: &str) -> impl Iterator<Item = &str> {
    let markers = [">", " tee ", " tee -a ", " -o ", " -O ", " --output ", " -out "];
    let rests = markers.into_iter().flat_map(|marker| line.split(marker).skip(1));
    let copies = line.split([';', '&', '|']).filter(|command| {
        command
            .split_whitespace()
            .any(|word| is_listed("cp install ln mv rsync scp sponge", file_name(word)))
    });

    let targets = copies.filter_map(|command| command.split_whitespace().rfind(|word| !word.contains('>')));
    // The expression of sed may contain each separator, so all later paths count.
    let edits = line.split("sed ").skip(1).filter(|rest| {
        rest.split(' ').any(|word| {
            ["-i", "-Ei", "-ri", "--in-place"]
                .iter()
                .any(|option| word.starts_with(option))
        })
    });
    let edited = edits
        .flat_map(str::split_whitespace)
        .filter(|word| word.starts_with('/'));
    rests
        .chain(targets)
        .chain(edited)
        .filter_map(|rest| paths_in(rest.split_whitespace().next()?).next())
}

/// Replaces the variables of a shell that hold a path, as in `OUT=$DIR/list`, and drops double quotes.
fn expand_paths(script: &str) -> String {
    let (mut paths, mut expanded) = (HashMap::<String, String>::new(), String::new());
    for line in script.lines() {
        let mut parts = line.split('$');
        let mut line = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part
                .find(|c: char| !c.is_alphanumeric() && c != '_')
                .unwrap_or(part.len());
            let (name, rest) = part
                .strip_prefix('{')
                .and_then(|part| part.split_once('}'))
                .unwrap_or_else(|| part.split_at(end));
            line.extend(paths.get(name).map_or(["$", part], |path| [path, rest]));
        }
        line.retain(|c| c != '"');

        for (name, value) in line.split([' ', '\t', ';']).filter_map(|word| word.split_once('=')) {
            let path = value.rsplit(":-").next().unwrap_or(value).trim_matches(['\'', '}']);
            paths.extend((path.starts_with('/') && path.len() < 256).then(|| (name.to_owned(), path.to_owned())));
        }
        expanded.extend([&line, "\n"]);
    }
    expanded
}

impl Surveyor<'_> {
    pub(super) fn find_job_files(&self, items: &[Item]) -> JobFiles {
        let (mut files, mut open) = (JobFiles::default(), Vec::new());
        for item in items.iter().filter(|item| item.details.is_some()) {
            let path = item.name.as_str();
            match item.sort {
                Sort::Crontab => open.extend(CRONTAB_DIRECTORIES.map(|top| (format!("{top}/{path}"), path))),
                Sort::Link if is_within("/etc", path) => {
                    let target = self.disk.resolve(path).filter(|target| self.is_plain_file(target));
                    open.extend(target.clone().filter(|_| is_job(path)).map(|target| (target, "root")));
                    files.read.extend(target.filter(|target| {
                        !known::is_certificate(target) && !self.is_deployed(target) && !self.belongs_to_daemon(target)
                    }));
                }
                Sort::File if is_job(path) => open.push((path.to_owned(), "root")),
                _ => {}
            }
        }

        let (mut followed, mut of_daemons) = (BTreeSet::new(), BTreeSet::new());
        while let Some((source, user)) = open.pop().filter(|_| followed.len() < MAX_FILES) {
            let text = expand_paths(&self.read_with_home(&source, user));
            let is_daemon =
                of_daemons.contains(&source) || text.contains("[Service]") && !text.contains("Type=oneshot");
            for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
                files.written.extend(outputs_in(line).map(str::to_owned));
                for path in paths_in(line).filter(|path| self.is_plain_file(path)) {
                    let ending = file_name(path).rsplit_once('.').unwrap_or_default().1;
                    let is_setting =
                        has_settings_ending(path) && !self.belongs_to_daemon(path) && !self.is_deployed(path);
                    if line.starts_with("EnvironmentFile") || ending == "env" || is_setting {
                        files.read.insert(path.to_owned());
                    } else if self.is_program(path, ending)
                        && !self.is_deployed(path)
                        && followed.insert(path.to_owned())
                    {
                        files
                            .read
                            .extend((!self.is_application(path, is_daemon)).then(|| path.to_owned()));
                        of_daemons.extend(is_daemon.then(|| path.to_owned()));
                        open.push((path.to_owned(), user));
                    }
                }
            }
        }
        files
    }

    fn read_with_home(&self, path: &str, user: &str) -> String {
        let content = self
            .disk
            .read(path, MAX_COPIED_BYTES)
            .filter(|content| !content.contains(&0));
        let text = String::from_utf8_lossy(&content.unwrap_or_default()).into_owned();

        let account = self.accounts.users.iter().find(|account| account.name == user);
        let home = format!("{}/", account.map_or("~", |account| &account.home));
        ["~/", "$HOME/", "${HOME}/"]
            .iter()
            .fold(text, |text, short| text.replace(short, &home))
    }

    /// Returns whether a file belongs to no package, and its path has no link, such as the `current` of a deployment.
    fn is_plain_file(&self, path: &str) -> bool {
        self.disk.stat(path).is_some_and(|stat| stat.kind == Kind::File)
            && self.disk.resolve(path).as_deref() == Some(path)
            && !self.database.paths.contains_key(path)
            && !is_within("/run /tmp /var/tmp", path)
    }

    fn is_program(&self, path: &str, ending: &str) -> bool {
        let starts_program = |content: Vec<u8>| content.starts_with(b"#!") || content.starts_with(b"\x7fELF");
        is_listed(SCRIPT_ENDINGS, ending) || self.disk.read(path, MAX_COPIED_BYTES).is_some_and(starts_program)
    }

    /// Returns whether a deployment may replace a program. Among applications, only the shell scripts of jobs are settings.
    fn is_application(&self, path: &str, is_daemon: bool) -> bool {
        let text = self.read_with_home(path, "");
        let interpreter = text
            .lines()
            .next()
            .filter(|line| line.starts_with("#!"))
            .unwrap_or(path);
        let is_shell = interpreter
            .split([' ', '/', '.'])
            .any(|word| is_listed("bash dash sh", word));
        !known::is_place_of_settings(path) && !is_within("/root", path) && (is_daemon || !is_shell)
    }

    /// Returns whether Git or the package manager of a language replaces a file.
    fn is_deployed(&self, path: &str) -> bool {
        let is_project = |above| {
            let markers = [".git", "composer.json", "package.json", "pyvenv.cfg"];
            markers
                .iter()
                .any(|name| self.disk.stat(&format!("{above}/{name}")).is_some())
        };
        !is_within("/etc", path) && ancestors(path).any(is_project)
    }

    /// Adds an item for each file of a job that lies in a tree, or in a place that no survey enters.
    pub(super) fn add_job_files(&mut self, files: &JobFiles, items: &mut Vec<Item>) {
        for path in &files.read {
            let is_new = !known::is_place_of_settings(path) && items.iter().all(|item| item.name != *path);
            if is_new && self.find_rule(Subject::Path, path).is_none() {
                let details = Details {
                    state: State::Plain,
                    package: None,
                    readers: Vec::new(),
                    command: None,
                };
                items.push(Item {
                    details: Some(Box::new(details)),
                    ..Item::new(Sort::File, path, Change::Added, "")
                });
            }
        }
    }

    pub(super) fn belongs_to_daemon(&self, path: &str) -> bool {
        self.disk
            .stat(path)
            .is_some_and(|stat| stat.uid != 0 && !is_person(stat.uid) && stat.mode & 0o200 != 0)
    }
}

pub(super) fn has_settings_ending(path: &str) -> bool {
    path.rsplit_once('.')
        .is_some_and(|(_, ending)| is_listed(SETTINGS_ENDINGS, ending))
}

fn is_job(path: &str) -> bool {
    path.starts_with("/etc/cron")
        || path == "/etc/rc.local"
        || is_within(UNITS, path)
        || known::unit_of_file(path).is_some()
}

#[cfg(test)]
mod tests {
    #[test]
    fn outputs_are_found_through_variables() {
        for script in [
            "OUT=/etc/a/list\ndate > \"$OUT\"",
            "readonly DIR='/etc/a'\nOUT=\"$DIR\"/list\ninstall -m644 $TMP ${OUT}",
            "DIR=${1:-/etc/a}\nsed -E -i \"s|a|$IP|\" ${DIR}/list",
        ] {
            let text = super::expand_paths(script);
            assert_eq!(
                text.lines().flat_map(super::outputs_in).collect::<Vec<_>>(),
                ["/etc/a/list"],
                "{script}"
            );
        }
    }
}
