//! Finds the files, links and directories that people have added, changed or removed.

use super::accounts::is_person;
use super::coverage::{PathCover, original_of};
use super::database::{Origin, OwnedPath};
use super::disk::{Kind, MAX_NAMES, MD5_LENGTH, SECOND, Stat, digest_of_bytes};
use super::fresh::read_path_state;
use super::item::{Change, Explanation, Item, Sort, State};
use super::known;
use super::names::{ancestors, file_name, is_within, parent};
use super::surveyor::Surveyor;
use crate::model::define::ignore::Subject;
use crate::sort::OrderBy as _;
use std::collections::{BTreeSet, HashSet};

const MAX_DEPTH: usize = 64;

/// Number of entries after which a new tree is no longer counted.
const MAX_COUNTED: u64 = 20_000;

/// Number of new entries from which a directory outside of `/etc` becomes one item.
const MAX_SIBLINGS: usize = 50;

/// The same, for a directory that the definition declares without its entries.
const MAX_DECLARED_SIBLINGS: usize = 5;

/// Size from which a tree counts as data.
pub(super) const MAX_COPIED_BYTES: u64 = 1 << 20;

/// The surroundings of an entry.
#[derive(Clone, Copy, Default)]
struct Place {
    depth: usize,
    /// True in a directory that a script of a package has made.
    is_generated: bool,
    is_in_home: bool,
    /// The system user for whom the definition declares the directory.
    service_user: Option<u32>,
}

#[derive(Default)]
struct Visited {
    /// The paths of packages that exist.
    packaged_paths: HashSet<String>,
    /// The directories that were read to their end.
    directories: HashSet<String>,
}

#[derive(Default)]
struct TreeSize {
    entries: u64,
    files: u64,
    bytes: u64,
    /// True if packages or the installation have put something into the tree.
    has_old_entry: bool,
}

impl TreeSize {
    fn describe(&self) -> String {
        let size = match self.bytes {
            ..1024 => format!("{} B", self.bytes),
            1024..1_048_576 => format!("{} KiB", self.bytes >> 10),
            _ => format!("{} MiB", self.bytes >> 20),
        };
        match self.files {
            _ if self.entries >= MAX_COUNTED => format!("at least {} files, {size}", self.files),
            0 => "no files".to_owned(),
            1 => format!("1 file, {size}"),
            files => format!("{files} files, {size}"),
        }
    }
}

fn path_item(path: &str, kind: Kind, change: Change, evidence: impl Into<String>) -> Item {
    let sort = match kind {
        Kind::Directory => Sort::Directory,
        _ if is_within(known::SUDO, path) => Sort::Sudo,
        Kind::Link => Sort::Link,
        Kind::File | Kind::Special => Sort::File,
    };
    Item::new(sort, path, change, evidence)
}

impl Surveyor<'_> {
    pub(super) fn find_files(&mut self) {
        let mut visited = Visited::default();
        // The places that matter most come first, in case the time runs out.
        let mut tops = self.disk.list("/");
        tops.order_by_key(|(path, _)| !is_within("/etc /root /usr", path));
        visited.directories.insert("/".to_owned());
        self.visit_entries("/", tops, Place::default(), &mut visited);
        self.find_removed_files(&visited);
        self.find_work_directories();
        self.find_opened_paths();
        for (path, stat) in self.disk.list("/var/lib/systemd/linger") {
            let explanation = self.explain_path(&path, stat.modified, false);
            if !self.coverage.is_whole(&path, self.system) {
                self.add_path(Item::new(Sort::File, path, Change::Added, "linger").explained(explanation));
            }
        }
        for (path, dangerous_bits) in [
            ("/etc/group", 0o22),
            ("/etc/gshadow", 0o27),
            ("/etc/passwd", 0o22),
            ("/etc/shadow", 0o27),
        ] {
            let is_open = |stat: Stat| stat.kind == Kind::File && (stat.uid != 0 || stat.mode & dangerous_bits != 0);
            if self.disk.stat(path).is_some_and(is_open) && self.coverage.cover_of(path, false, self.system).is_none() {
                self.add_path(Item::new(Sort::File, path, Change::Permissions, "unusual"));
            }
        }
    }

    /// Finds the directories that people have made for logs, backups, queues and caches. A service may not start without them.
    fn find_work_directories(&mut self) {
        let (disk, database) = (self.disk, self.database);
        let logs = database
            .work_directories
            .iter()
            .filter(|path| is_within("/var/log", path));
        let tops = logs.map(String::as_str).chain(known::WORK_PLACES.split(' '));
        for (path, stat) in tops.flat_map(|top| disk.list(top)) {
            let is_of_package = match parent(&path) {
                "/var/backups" | "/var/mail" => false,
                "/var/cache" | "/var/spool" => self.is_state_of_package(&path),
                _ => self.timeline.is_restored && database.words.contains_key(&path),
            };
            if stat.kind == Kind::Directory
                && !is_of_package
                && !is_within(known::WORK_OF_SYSTEM, &path)
                && !database.work_directories.contains(&path)
                && self.coverage.cover_of(&path, true, self.system).is_none()
                && !self.coverage.has_paths_below(&path)
            {
                let explanation = self.explain_path(&path, self.timeline.created(&stat), false);
                let mut owners = database.packages.iter().map(|it| format!("/var/log/{}", it.name));
                let owner = self.accounts.permissions(&stat).owner;
                let of_owner = database.account_words.get(&owner).copied().filter(|_| stat.uid != 0);
                let provider = owners.position(|own| own == parent(&path)).or(of_owner);
                let item = Item::new(Sort::Directory, path, Change::Added, "not entered");
                self.add_with(item.explained(explanation), State::Plain, provider);
            }
        }
    }

    /// Finds managed paths whose owner or mode no resource sets, and that give more access than a run would.
    fn find_opened_paths(&mut self) {
        for (path, declared) in self.coverage.permissions() {
            let Some(stat) = self.disk.stat(path).filter(|stat| stat.kind != Kind::Link) else {
                continue;
            };
            let is_open = stat.mode & 0o1002 == 2 || stat.kind == Kind::File && stat.mode & 0o6000 != 0;
            let is_given_away = declared.owner.is_none() && is_person(stat.uid)
                || declared.group.is_none() && is_person(stat.gid) && stat.mode & 0o20 != 0;
            let is_at_home = ancestors(path).chain([path]).any(|above| self.accounts.is_home(above))
                || self
                    .accounts
                    .users
                    .iter()
                    .any(|user| user.uid == stat.uid && user.home == path);
            if declared.mode.is_none() && is_open || is_given_away && !is_at_home {
                let explanation = self.explain_by_run(path, stat.changed);
                self.add_path(path_item(path, stat.kind, Change::Permissions, "unusual").explained(explanation));
            }
        }
    }

    fn add_path(&mut self, item: Item) {
        let provider = self.database.find_provider(&item.name);
        self.add_with(item, State::Plain, provider);
    }

    fn visit_entries(&mut self, directory: &str, entries: Vec<(String, Stat)>, place: Place, visited: &mut Visited) {
        let first = self.survey.items.len();
        if entries.len() >= MAX_NAMES {
            self.add_gap(format!("{directory} has more than {MAX_NAMES} entries"));
        }
        let mut added = Vec::new();
        for (path, stat) in entries {
            if self.disk.is_late() {
                visited.directories.remove(directory);
                return self.add_gap("the time limit has ended the survey before it had read all files".to_owned());
            }
            let owned = self.database.paths.get(&path);
            if owned.is_some() {
                visited.packaged_paths.insert(path.clone());
            }
            if stat.kind == Kind::Directory {
                added.extend(self.visit_directory(&path, &stat, place, visited));
            } else if let Some(item) = self.judge_file(&path, &stat, owned, place) {
                match item.change {
                    Change::Added if item.explanation.is_none() => added.push(item),
                    _ => self.add_path(item),
                }
            }
        }
        added.retain_mut(|item| match self.find_rule(Subject::Path, &item.name) {
            Some(explanation) if self.survey.items.len() < first + MAX_SIBLINGS => {
                self.add_path(item.clone().explained(Some(explanation)));
                false
            }
            explanation => explanation.is_none(),
        });
        let is_declared = matches!(
            self.coverage.cover_of(directory, true, self.system),
            Some(PathCover::Entry)
        );
        if added.len()
            > if is_declared {
                MAX_DECLARED_SIBLINGS
            } else {
                MAX_SIBLINGS
            }
            && directory != "/"
            && !is_within("/etc /usr/local/bin /usr/local/sbin", directory)
        {
            added = vec![Item::new(
                Sort::Data,
                directory,
                Change::Added,
                format!("{} new entries", added.len()),
            )];
        }
        added.into_iter().for_each(|item| self.add_path(item));
    }

    fn is_exempt(&self, path: &str, place: Place) -> bool {
        let is_table_of_postfix = |source: &str| is_within("/etc/postfix", source) && !self.disk.lacks(source);
        known::is_generated(path)
            || path.strip_suffix(".db").is_some_and(is_table_of_postfix)
            || self.examined_paths.contains(path)
            || place.is_in_home && known::is_home_litter(path)
            || path.rsplit('.').next() == Some("log") && is_within("/home /opt /srv /var", path)
    }

    /// Enters a directory, or returns it as one item if it is new as a whole.
    fn visit_directory(&mut self, path: &str, stat: &Stat, mut place: Place, visited: &mut Visited) -> Option<Item> {
        let (owned, cover) = (
            self.database.paths.get(path),
            self.coverage.cover_of(path, true, self.system),
        );
        if known::is_skipped(path) || self.is_exempt(path, place) || matches!(cover, Some(PathCover::Whole)) {
            return None;
        }
        if let Some(explanation) = self.find_rule(Subject::Path, path) {
            self.add_path(Item::new(Sort::Directory, path, Change::Added, "not entered").explained(Some(explanation)));
            return None;
        }
        let is_home = self.accounts.is_home(path);
        let is_on_fresh_host = self.fresh().is_some_and(|fresh| fresh.paths.contains_key(path));
        let is_given = owned.is_some() || is_on_fresh_host || known::is_frame(path);
        let explanation = self.explain_path(path, self.timeline.created(stat), place.is_generated);
        if parent(path) == "/var/lib"
            && (is_given || cover.is_some() || explanation.is_some() || self.is_state_of_package(path))
        {
            let name = file_name(path);
            let by_name = || {
                self.database
                    .index_of(name)
                    .or_else(|| Some(self.packaged_unit(&format!("{name}.service"))?.1))
            };
            let package = by_name().or_else(|| self.database.find_provider(path));
            self.data_directories
                .extend(package.map(|package| (package, path.to_owned())));
            return None;
        }
        place.is_generated = !is_given && explanation == Some(Explanation::Packages);
        place.is_in_home = is_home || place.is_in_home && file_name(path) == ".ssh";
        if cover.is_some() {
            let service_user = Some(stat.uid).filter(|uid| *uid != 0 && !is_person(*uid));
            if service_user.is_some() && service_user != place.service_user {
                let owner = self.accounts.permissions(stat).owner;
                self.survey.not_examined.push(format!("{path} (files of {owner})"));
            }
            place.service_user = service_user;
        } else if is_given {
            if let Some(item) = self.judge_permissions(path, stat, owned) {
                self.add_path(item);
            }
        } else if !place.is_in_home && !self.coverage.has_paths_below(path) {
            match explanation {
                _ if place.service_user == Some(stat.uid) => return None,
                Some(Explanation::Run) => {
                    self.add_path(path_item(path, stat.kind, Change::Added, "").explained(explanation));
                    return None;
                }
                Some(_) => {}
                None => {
                    let mut size = TreeSize::default();
                    self.measure(path, place.depth, &mut size);
                    if !size.has_old_entry && (size.entries == 0 || !is_within("/etc", path) || size.entries > 1000) {
                        let is_data =
                            size.bytes > MAX_COPIED_BYTES || size.entries >= 5000 || is_within("/var/lib", path);
                        let sort = if is_data { Sort::Data } else { Sort::Directory };
                        return Some(Item::new(sort, path, Change::Added, size.describe()));
                    }
                }
            }
        }
        place.depth += 1;
        if place.depth > MAX_DEPTH || path.contains(char::REPLACEMENT_CHARACTER) {
            self.add_gap(format!("{path} is nested too deeply, or its name is not UTF-8"));
            return None;
        }
        visited.directories.insert(path.to_owned());
        self.visit_entries(path, self.disk.list(path), place, visited);
        None
    }

    /// Returns whether a daemon of a package keeps its data in this directory of `/var/lib`.
    fn is_state_of_package(&self, path: &str) -> bool {
        let (database, name) = (self.database, file_name(path));
        database.words.contains_key(path)
            || database
                .packages
                .iter()
                .any(|package| package.name == name || package.source == name)
            || self.packaged_unit(&format!("{name}.service")).is_some()
            || is_within(
                "/var/lib/cloud /var/lib/dbus /var/lib/dhcp /var/lib/dnf /var/lib/sudo /var/lib/zypp",
                path,
            )
    }

    fn measure(&mut self, directory: &str, depth: usize, size: &mut TreeSize) {
        for (path, stat) in self.disk.list(directory) {
            if size.entries >= MAX_COUNTED || size.has_old_entry || self.disk.is_late() {
                return;
            }
            if known::is_litter(&path) || self.find_rule(Subject::Path, &path).is_some() {
                continue;
            }
            size.entries += 1;
            if stat.kind == Kind::Directory {
                if depth < MAX_DEPTH {
                    self.measure(&path, depth + 1, size);
                }
                continue;
            }
            (size.files, size.bytes) = (size.files + 1, size.bytes.saturating_add(stat.size));
            let explanation = self.explain_path(&path, self.timeline.written(&stat), false);
            size.has_old_entry = matches!(explanation, Some(Explanation::Installation | Explanation::Lab))
                || self.examined_paths.contains(&path) && is_within("/etc", &path);
        }
    }

    fn judge_file(&mut self, path: &str, stat: &Stat, owned: Option<&OwnedPath>, place: Place) -> Option<Item> {
        let time = self.timeline.written(stat);
        // Nothing has touched most files since the package manager wrote them.
        let is_untouched = owned.is_some_and(|owned| {
            let unpacked = self.database.packages[owned.package].unpacked;
            owned.origin == Origin::Unpacked
                && stat.changed <= unpacked
                && self.fresh().is_none()
                && !self.timeline.is_restored
        });
        if is_untouched
            || stat.kind == Kind::Special
            || self.is_exempt(path, place)
            || self.database.diverted.contains(path)
        {
            return None;
        }
        let cover = self.coverage.cover_of(path, false, self.system);
        if matches!(cover, Some(PathCover::Whole)) || place.service_user == Some(stat.uid) {
            return None;
        }
        let mut item = match owned.filter(|owned| owned.origin != Origin::Ghost) {
            Some(owned) => self.judge_packaged_file(path, stat, owned)?,
            None => self.judge_other_file(path, stat, place)?,
        };
        if item.explanation == Some(Explanation::Installation)
            && time > self.timeline.usual_end
            && known::is_place_of_people(path)
        {
            self.late_image_files += usize::from(time < self.timeline.installed - 600 * SECOND);
        }
        if self.fresh().is_some_and(|fresh| {
            fresh.paths.get(path) == Some(&read_path_state(self.disk, self.accounts, path, stat, owned.is_some()))
        }) && item.change != Change::Edited
            || self.is_edited_as_on_fresh_host(path, stat, &item)
        {
            item.explanation = Some(Explanation::FreshHost);
        }
        if item.change == Change::Permissions {
            return cover.is_none().then_some(item);
        }
        if self.coverage.has_edits(path) && stat.kind == Kind::File {
            return self.judge_edited_file(path, stat, owned, item);
        }
        if cover.is_some() {
            item.change = Change::PartlyManaged;
            // A change of the permissions does not explain the content.
            item.explanation = self
                .explain_path(path, stat.modified, false)
                .filter(|_| item.explanation.is_some());
        }
        Some(item)
    }

    fn is_edited_as_on_fresh_host(&self, path: &str, stat: &Stat, item: &Item) -> bool {
        let fresh = self.fresh().and_then(|fresh| fresh.paths.get(path));
        item.change == Change::Edited && fresh == Some(&read_path_state(self.disk, self.accounts, path, stat, false))
    }

    fn judge_packaged_file(&self, path: &str, stat: &Stat, owned: &OwnedPath) -> Option<Item> {
        let (time, tool) = (self.timeline.authored(stat), self.database.tool);
        let is_edited = match (&owned.digest, &owned.target, stat.kind) {
            (Some(digest), _, Kind::File) => self.disk.digest(path, digest.len())? != *digest,
            (_, Some(target), Kind::Link) => self.disk.target(path)? != *target,
            (Some(_), ..) | (_, Some(_), _) => true,
            // dpkg has no record of the target of a link, and some packages have no digests.
            _ if stat.modified > self.database.packages[owned.package].unpacked + SECOND => {
                let item = path_item(path, stat.kind, Change::Edited, "time").likely();
                return Some(item.explained(self.explain_path(path, time, true)));
            }
            _ => false,
        };
        if !is_edited {
            return self.judge_permissions(path, stat, Some(owned));
        }
        // A script may change its own file, but a person can be as fast as the log is coarse.
        let is_scripted = self.timeline.package_activity(time) == Some(true)
            && !known::is_sensitive(path)
            && self.database.mentions(path);
        let explanation = self
            .explain_path(path, time, false)
            .filter(|explanation| *explanation != Explanation::Packages || is_scripted);
        let explanation = explanation.or_else(|| self.explain_unowned_change(path, stat, owned));
        Some(path_item(path, stat.kind, Change::Edited, format!("digest of {tool}")).explained(explanation))
    }

    /// Explains a package's file that a run has written, unless a person had changed it before.
    fn explain_unowned_change(&self, path: &str, stat: &Stat, owned: &OwnedPath) -> Option<Explanation> {
        let original = original_of(self.disk, path).zip(owned.digest.as_ref());
        let was_edited =
            original.is_some_and(|(copy, digest)| self.disk.digest(&copy, digest.len()).as_ref() != Some(digest));
        self.explain_by_run(path, stat.modified)
            .filter(|_| !was_edited && !is_within(known::SUDO, path))
    }

    fn judge_permissions(&self, path: &str, stat: &Stat, owned: Option<&OwnedPath>) -> Option<Item> {
        if stat.kind == Kind::Link || is_within("/var/lib /root", path) {
            return None;
        }
        let (item, time) = (
            |evidence| path_item(path, stat.kind, Change::Permissions, evidence),
            stat.changed,
        );
        let recorded = owned
            .and_then(|owned| owned.permissions.as_ref())
            .map(|it| (it, "record of rpm"));
        let fresh = self
            .fresh()
            .and_then(|fresh| fresh.paths.get(path))
            .map(|it| (&it.permissions, "fresh host"));
        let explanation = self
            .explain_path(path, time, true)
            .filter(|_| !self.timeline.is_restored);
        if let Some((expected, evidence)) = fresh.or(recorded) {
            let explanation =
                explanation.filter(|explanation| stat.kind == Kind::File || *explanation != Explanation::Packages);
            return (*expected != self.accounts.permissions(stat)).then(|| item(evidence).explained(explanation));
        }
        // dpkg has no record of permissions. No package gives its files to a person, or to everyone.
        if is_person(stat.uid) || is_person(stat.gid) || stat.mode & 0o1002 == 2 {
            return Some(
                item("unusual").explained(explanation.filter(|explanation| *explanation != Explanation::Packages)),
            );
        }
        let is_plain_directory = stat.kind == Kind::Directory && (stat.uid, stat.mode & 0o757) == (0, 0o755);
        let is_explained = explanation.is_some() || owned.is_some() && self.timeline.package_activity(time).is_some();
        let is_late = time > stat.modified + SECOND && !self.timeline.is_restored && !is_explained;
        (is_late && !is_plain_directory).then(|| item("time").likely())
    }

    fn judge_other_file(&self, path: &str, stat: &Stat, place: Place) -> Option<Item> {
        let target = (stat.kind == Kind::Link).then(|| self.disk.target(path)).flatten();
        let is_managed_link = |target: &String| {
            is_within(
                "/etc/alternatives /run/NetworkManager /run/resolvconf /run/systemd",
                target.trim_start_matches('.'),
            ) || parent(path) == "/etc/ssl/certs"
                || target.starts_with("private/")
        };
        let is_generated_resolver =
            path == "/etc/resolv.conf" && (stat.size == 0 || self.disk.text(path).to_lowercase().contains("generated"));
        if target.as_ref().is_some_and(is_managed_link)
            || is_generated_resolver
            || place.is_in_home && self.is_from_skeleton(path, stat)
        {
            return None;
        }
        let real = target.and_then(|_| self.disk.resolve(path));
        let is_expected = place.is_generated
            || real.is_some_and(|real| self.database.paths.contains_key(&real))
            || self.database.paths.contains_key(path);
        // dnf stores checksums in the attributes of the files of a local repository.
        let time = match path.rsplit('.').next() {
            Some("rpm") => stat.modified,
            _ => self.timeline.authored(stat),
        };
        let explanation = self.explain_path(path, time, is_expected);
        let is_known =
            self.database.words.contains_key(path) || self.fresh().is_some_and(|fresh| fresh.paths.contains_key(path));
        let is_made_by_package =
            || self.timeline.package_activity(stat.modified) == Some(true) && (is_expected || is_known);
        Some(match explanation {
            None if stat.kind == Kind::File && is_made_by_package() => {
                path_item(path, stat.kind, Change::Permissions, "time").likely()
            }
            _ if is_known || place.is_generated && self.timeline.created(stat) < stat.modified - SECOND => {
                path_item(path, stat.kind, Change::Edited, "time")
                    .likely()
                    .explained(explanation)
            }
            _ => path_item(path, stat.kind, Change::Added, "").explained(explanation),
        })
    }

    fn is_from_skeleton(&self, path: &str, stat: &Stat) -> bool {
        let name = file_name(path);
        let models = [format!("/etc/skel/{name}"), format!("/usr/share/base-files/dot{name}")];
        let mut digests = models
            .iter()
            .filter_map(|model| self.disk.digest(model, MD5_LENGTH))
            .peekable();
        // An upgrade changes the model, but a copy keeps the time of its model.
        digests.peek().is_some() && stat.modified <= self.timeline.installed
            || digests.any(|digest| Some(digest) == self.disk.digest(path, MD5_LENGTH))
    }

    /// Judges a file in which resources manage some lines. `item` is its finding without these resources.
    fn judge_edited_file(&self, path: &str, stat: &Stat, owned: Option<&OwnedPath>, item: Item) -> Option<Item> {
        let (disk, partly) = (
            self.disk,
            Item {
                change: Change::PartlyManaged,
                ..item
            },
        );
        let edit = |content| self.coverage.edit(path, content, self.system);
        let copy = original_of(disk, path);
        let before = copy.as_ref().and_then(|copy| disk.read(copy, MAX_COPIED_BYTES));
        let is_only_edited = match (
            edit(before.clone().unwrap_or_default()),
            disk.read(path, MAX_COPIED_BYTES).and_then(edit),
        ) {
            (Some(expected), Some(current)) if expected == current => true,
            // An edit with a secret cannot be repeated here, and neither can one that has changed since.
            (None, _) => self.timeline.is_of_run(stat.modified),
            _ => {
                return Some(
                    partly.clone().explained(
                        partly
                            .explanation
                            .filter(|explanation| copy.is_none() || *explanation != Explanation::Run),
                    ),
                );
            }
        };
        if !is_only_edited {
            return Some(partly);
        }
        let (before, modified) = before.zip(copy.and_then(|copy| disk.modified(&copy)))?;
        let explanation = match owned.and_then(|owned| owned.digest.as_ref()) {
            Some(digest) if digest_of_bytes(&before, digest.len()).as_ref() == Some(digest) => return None,
            Some(_) => self
                .explain_path(path, modified, false)
                .filter(|explanation| matches!(explanation, Explanation::Installation | Explanation::Lab)),
            None => self.explain_path(path, modified, true),
        };
        Some(partly.explained(explanation))
    }

    fn find_removed_files(&mut self, visited: &Visited) {
        let (seen, entered) = (&visited.packaged_paths, &visited.directories);
        let (database, disk) = (self.database, self.disk);
        let mut missing = BTreeSet::new();
        for (path, owned) in &database.paths {
            let is_essential = owned.digest.is_some() || owned.target.is_some() || is_within("/etc", path);
            if is_essential && !owned.is_optional && !seen.contains(path) && !database.diverted.contains(path) {
                missing.insert((path, true));
            }
        }
        let scripted = database.scripted_links.iter().filter(|(link, (target, package))| {
            !database.packages[*package].name.is_empty() && entered.contains(parent(link)) && !disk.lacks(target)
        });
        match self.fresh() {
            Some(fresh) => missing.extend(fresh.links.iter().map(|link| (link, false))),
            None => missing.extend(scripted.map(|(link, _)| (link, false))),
        }
        let mut reported = HashSet::<&str>::new();
        for (path, is_listed) in missing {
            let Some(directory) = ancestors(path).find(|above| !disk.lacks(above)).or(Some("/")) else {
                continue;
            };
            let is_below_reported = ancestors(path).any(|above| reported.contains(above));
            if !entered.contains(directory)
                || is_below_reported
                || known::is_generated(path)
                || !disk.lacks(path)
                || self.coverage.is_whole(path, self.system)
            {
                continue;
            }
            reported.insert(path);
            // A removal changes the time of the directory, and so does each later entry.
            let changed = disk.modified(directory).unwrap_or_default();
            let is_old = changed <= self.timeline.installed || self.timeline.is_of_lab(changed);
            let lacks_on_fresh_host = self
                .fresh()
                .map(|fresh| fresh.paths.contains_key(directory) && !fresh.paths.contains_key(path));
            let explanation = match lacks_on_fresh_host {
                Some(lacks) => lacks.then_some(Explanation::FreshHost),
                None => is_old.then_some(Explanation::Installation),
            };
            let has_digest = database.paths.get(path).is_some_and(|owned| owned.digest.is_some());
            let is_directory = !has_digest && database.paths.keys().any(|other| parent(other) == path);
            let item = match (is_listed, is_directory) {
                (true, true) => path_item(path, Kind::Directory, Change::Removed, database.tool),
                (true, false) => path_item(
                    path,
                    if has_digest { Kind::File } else { Kind::Link },
                    Change::Removed,
                    database.tool,
                ),
                (false, _) => path_item(path, Kind::Link, Change::Removed, "script of its package").likely(),
            };
            self.add_path(item.explained(explanation));
        }
    }
}
