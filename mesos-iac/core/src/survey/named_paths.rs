//! Finds the directories and logs that imported files name. A daemon may not start without them, although their content
//! is data.

use super::disk::{Kind, Stat};
use super::files::MAX_COPIED_BYTES;
use super::item::{Body, Change, Details, Item, Node, NodeKind, Sort, State};
use super::names::{ancestors, is_within};
use super::surveyor::Surveyor;
use crate::kinds::CRONTAB_DIRECTORIES;
use crate::model::define::ignore::Subject;
use std::collections::BTreeSet;

const PLACES: &str = "/home /opt /srv /var";

/// Limit on the paths that are examined.
const MAX_PATHS: usize = 2000;

/// Returns the absolute paths in the lines of a text that are no comments.
pub(crate) fn paths_in(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    let words = lines.flat_map(|line| line.split([' ', '\t', '=', ';', ':', ',', '>', '"', '\'']));
    let paths = words.map(|word| word.trim_start_matches(['-', '@', '+', '!']).trim_end_matches('/'));
    paths.filter(|path| path.starts_with('/'))
}

impl Surveyor<'_> {
    pub(super) fn find_named_paths(&mut self, items: &[Item]) -> Vec<Item> {
        let mut named = BTreeSet::new();
        for (item, details) in items.iter().filter_map(|item| Some((item, item.details.as_ref()?))) {
            let files = match (&details.state, item.sort) {
                (State::Crontab(_), _) => CRONTAB_DIRECTORIES.map(|top| format!("{top}/{}", item.name)).to_vec(),
                (State::Paths(_), Sort::File) => vec![item.name.clone()],
                (State::User(user), _) if !is_within("/home", &user.home) => {
                    named.insert(user.home.clone());
                    continue;
                }
                _ => continue,
            };
            for content in files.iter().filter_map(|path| self.disk.read(path, MAX_COPIED_BYTES)) {
                named.extend(paths_in(&String::from_utf8_lossy(&content)).map(str::to_owned));
            }
        }
        let is_plain = |path: &&String| is_within(PLACES, path) && !path.contains("/.") && !path.contains("//");
        // The directory of a program is of no use without the program.
        let is_program = |stat: Stat| stat.kind != Kind::Directory && stat.mode & 0o111 != 0;
        let named = named.iter().filter(is_plain).take(MAX_PATHS);
        let named = named.filter(|path| !self.disk.stat(path).is_some_and(is_program));
        let paths: BTreeSet<&str> = named.flat_map(|path| ancestors(path).chain([path.as_str()])).collect();
        paths
            .into_iter()
            .filter_map(|path| self.describe_named_path(path))
            .collect()
    }

    fn describe_named_path(&mut self, path: &str) -> Option<Item> {
        let is_directory = |above| {
            self.disk
                .stat(above)
                .is_some_and(|stat: Stat| stat.kind == Kind::Directory)
        };
        let stat = self.disk.stat(path).filter(|_| ancestors(path).all(is_directory))?;
        let (sort, kind) = match stat.kind {
            Kind::Directory => (Sort::Directory, NodeKind::Directory),
            // Only root can create a log there.
            Kind::File if super::names::parent(path) == "/var/log" && stat.uid != 0 => {
                (Sort::File, NodeKind::File(Body::Packaged))
            }
            _ => return None,
        };
        let is_old = self.timeline.created(&stat) <= self.timeline.installed && !self.timeline.is_restored;
        if is_old || !self.is_new_directory(path) || self.find_rule(Subject::Path, path).is_some() {
            return None;
        }
        let node = Node {
            path: path.to_owned(),
            permissions: self.accounts.permissions(&stat),
            kind,
            has_extra_rights: false,
            replaces_entry: false,
        };
        // The owner may be a user that a package creates.
        let of_owner = self
            .database
            .account_words
            .get(&node.permissions.owner)
            .copied()
            .filter(|_| stat.uid != 0);
        let mut providers = of_owner.into_iter().chain(self.database.find_provider(path));
        let details = Details {
            package: providers.find_map(|index| self.added_package_of(index)),
            state: State::Paths(vec![node]),
            readers: Vec::new(),
            command: None,
        };
        Some(Item {
            details: Some(Box::new(details)),
            ..Item::new(sort, path, Change::Added, "")
        })
    }
}
