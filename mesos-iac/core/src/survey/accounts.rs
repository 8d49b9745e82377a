//! Finds local users and groups, with their passwords, keys and crontabs.

use super::disk::{Disk, Kind, SECOND, Stat, Time};
use super::item::{Change, Contents, Explanation, Item, Permissions, Sort, State, UserState};
use super::names::{file_name, is_listed, is_within};
use super::surveyor::Surveyor;
use crate::kinds::{
    CRONTAB_DIRECTORIES, ListedKey, crontab_effect, key_list_effect, membership_effect, parse_home_mode,
};
use crate::model::Effect;
use crate::model::define::ignore::Subject;
use crate::words::Mode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The IDs that tools give to people.
const IDS_OF_PEOPLE: Range<u32> = 1000..60_000;

/// Accounts that distributions create without a script or a list that names them.
const STOCK_NAMES: &str = "_apt _ssh adm at audio bin cdrom clock crontab daemon dialout dip disk floppy ftp games gnats halt input kmem \
    kvm lock lp mail man mem messagebus netdev nobody nogroup operator render root sgx shadow shutdown ssh ssh_keys sshd sync \
    sys systemd-resolve systemd-timesync tape tty users utempter utmp video wheel";

/// Groups whose members can become root.
const POWERFUL_GROUPS: &str = "admin disk docker lxd root shadow sudo wheel";

const DAY: Time = 86_400 * SECOND;

pub(super) struct User {
    pub(super) name: String,
    /// The hash, or `x` if `/etc/shadow` has it.
    password: String,
    pub(super) uid: u32,
    gid: u32,
    comment: String,
    pub(super) home: String,
    shell: String,
}

pub(super) struct Group {
    pub(super) name: String,
    gid: u32,
    members: Vec<String>,
}

pub(super) struct Accounts {
    pub(super) users: Vec<User>,
    pub(super) groups: Vec<Group>,
    /// The names that the distribution brings, and the shells of such users.
    stock: BTreeMap<String, Option<String>>,
    /// The mode of a new home.
    home_mode: u32,
}

fn rows(text: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = text.lines().filter(|line| !line.starts_with(['#', '+', '-']));
    lines.map(|line| line.split(':').collect())
}

impl Accounts {
    pub(super) fn read(disk: &Disk) -> Self {
        let user = |row: Vec<&str>| {
            let [name, password, uid, gid, comment, home, shell] = row[..] else {
                return None;
            };
            Some(User {
                name: name.to_owned(),
                password: password.to_owned(),
                uid: uid.parse().ok()?,
                gid: gid.parse().ok()?,
                comment: comment.to_owned(),
                home: home.to_owned(),
                shell: shell.to_owned(),
            })
        };
        let group = |row: Vec<&str>| {
            let [name, _, gid, members] = row[..] else { return None };
            Some(Group {
                name: name.to_owned(),
                gid: gid.parse().ok()?,
                members: members
                    .split(',')
                    .filter(|name| !name.is_empty())
                    .map(str::to_owned)
                    .collect(),
            })
        };
        let mut stock = BTreeMap::new();
        stock.extend(STOCK_NAMES.split_whitespace().map(|name| (name.to_owned(), None)));
        for (path, _) in disk.list("/usr/lib/sysusers.d") {
            let text = disk.text(&path);
            let names = text
                .lines()
                .filter(|line| line.starts_with(['u', 'g']))
                .filter_map(|line| line.split_whitespace().nth(1));
            stock.extend(names.map(|name| (name.to_owned(), None)));
        }
        for name in ["group", "passwd"] {
            let text = disk.text(&format!("/usr/share/base-passwd/{name}.master"));
            stock.extend(rows(&text).map(|row| (row[0].to_owned(), row.get(6).map(|shell| (*shell).to_owned()))));
        }
        Self {
            home_mode: parse_home_mode(&disk.text("/etc/login.defs")).map_or(0o755, Mode::bits),
            users: rows(&disk.text("/etc/passwd")).filter_map(user).collect(),
            groups: rows(&disk.text("/etc/group")).filter_map(group).collect(),
            stock,
        }
    }

    fn group_name(&self, gid: u32) -> String {
        let group = self.groups.iter().find(|group| group.gid == gid);
        group.map_or_else(|| gid.to_string(), |group| group.name.clone())
    }

    pub(super) fn permissions(&self, stat: &Stat) -> Permissions {
        let owner = self.users.iter().find(|user| user.uid == stat.uid);
        Permissions {
            owner: owner.map_or_else(|| stat.uid.to_string(), |user| user.name.clone()),
            group: self.group_name(stat.gid),
            mode: stat.mode,
        }
    }

    pub(super) fn is_home(&self, path: &str) -> bool {
        is_within("/home /root", path) && path != "/home" && self.users.iter().any(|user| user.home == path)
    }
}

/// Returns whether an ID is in the range for people.
pub(super) fn is_person(id: u32) -> bool {
    IDS_OF_PEOPLE.contains(&id)
}

fn can_log_in(shell: &str) -> bool {
    !is_listed("false halt nologin shutdown sync true", file_name(shell))
}

impl Surveyor<'_> {
    pub(super) fn find_accounts(&mut self) {
        let (accounts, patterns) = (self.accounts, self.key_file_patterns());
        let shadow = self.disk.text("/etc/shadow");
        let shadow: BTreeMap<&str, Vec<&str>> = rows(&shadow).fold(BTreeMap::new(), |mut all, row| {
            all.insert(row[0], row);
            all
        });
        let mut origins = BTreeMap::new();
        for user in &accounts.users {
            let origin = self.find_origin(user);
            let row = shadow.get(user.name.as_str());
            let expires = row.and_then(|row| row.get(7)).is_some_and(|day| !day.is_empty());
            self.find_user(user, origin.clone(), expires);
            match row {
                _ if user.password != "x" => self.find_password(user, &["", &user.password], "/etc/passwd"),
                Some(row) => self.find_password(user, row, "/etc/shadow"),
                None => {}
            }
            if origin.is_some() || self.coverage.has(&Effect::User(user.name.clone())) {
                self.find_primary_group(user);
            }
            self.find_keys(user, &patterns, origin.is_some());
            origins.insert(user.name.as_str(), origin);
        }
        for group in &accounts.groups {
            self.find_group(group, &origins);
        }
        self.find_crontabs();
    }

    fn is_packaged(&self, name: &str, id: u32) -> bool {
        !is_person(id) && (self.accounts.stock.contains_key(name) || self.database.account_words.contains_key(name))
    }

    /// Returns the explanation of a file of accounts that has not changed since the installation.
    fn explain_table(&self, path: &str) -> Option<Explanation> {
        self.explain_access(self.disk.modified(path)?)
    }

    fn find_origin(&self, user: &User) -> Option<Explanation> {
        // A person can use the name of a system account that this distribution lacks.
        let is_opened = self.accounts.stock.get(&user.name) == Some(&None) && can_log_in(&user.shell);
        if self.is_packaged(&user.name, user.uid) && (user.uid != 0 && !is_opened || user.name == "root") {
            return Some(Explanation::Packages);
        }
        if self.fresh().is_some_and(|fresh| fresh.users.contains(&user.name)) {
            return Some(Explanation::FreshHost);
        }
        // The files in a new home have the age of their user. The home itself is younger in an overlay.
        let home = self
            .disk
            .stat(&user.home)
            .filter(|stat| stat.uid == user.uid && is_person(user.uid));
        let files = home
            .iter()
            .flat_map(|_| self.disk.list(&user.home))
            .map(|(_, stat)| stat);
        let is_dated = |stat: &Stat| !self.timeline.is_restored || stat.kind == Kind::Directory;
        let created = files
            .chain(home)
            .filter(is_dated)
            .map(|stat| self.timeline.created(&stat))
            .min();
        let is_datable = self.timeline.is_restored || home.is_some_and(|stat| stat.created.is_some());
        let created = created.filter(|_| is_datable);
        created
            .and_then(|time| self.explain_access(time))
            .or_else(|| self.explain_table("/etc/passwd"))
    }

    /// Finds a powerful group that does not list a user, because it is the user's primary group.
    fn find_primary_group(&mut self, user: &User) {
        let group = self.accounts.group_name(user.gid);
        let is_usual = group == user.name || user.gid == 0 && !can_log_in(&user.shell);
        if is_listed(POWERFUL_GROUPS, &group) && !is_usual && !self.coverage.names_group(&user.name, &group) {
            let item = Item::new(
                Sort::Membership,
                format!("{group}/{}", user.name),
                Change::Added,
                "primary group",
            );
            let state = State::LeftOver("it is a primary group; declare `user(…).group(…)`".to_owned());
            self.add_with(item.explained(self.explain_table("/etc/passwd")), state, None);
        }
    }

    fn find_user(&mut self, user: &User, origin: Option<Explanation>, expires: bool) {
        let part = Effect::User(user.name.clone());
        if self.coverage.has(&part) {
            return;
        }
        let stock_shell = self.accounts.stock.get(&user.name).and_then(Option::as_deref);
        let is_opened = stock_shell
            .is_some_and(|shell| !can_log_in(shell) || user.uid == 0 && file_name(shell) != file_name(&user.shell));
        let item = match origin {
            Some(Explanation::Packages) if is_opened && can_log_in(&user.shell) => {
                Item::new(Sort::User, &user.name, Change::Edited, "another shell")
                    .explained(self.explain_table("/etc/passwd"))
            }
            // An account of the system that came with the installation grants no access.
            Some(Explanation::Installation) if !is_person(user.uid) && !can_log_in(&user.shell) => return,
            origin => {
                let evidence = format!("ID {}", user.uid);
                Item::new(Sort::User, &user.name, Change::Added, evidence)
                    .explained(self.explain_orphan(&part).or(origin))
            }
        };
        let group = self.accounts.group_name(user.gid);
        let home = self.disk.stat(&user.home).filter(|_| is_within("/home", &user.home));
        let mode = home.filter(|stat| stat.kind == Kind::Directory).map(|stat| stat.mode);
        let state = UserState {
            expires,
            home_mode: mode.filter(|mode| *mode != self.accounts.home_mode),
            uid: user.uid,
            own_gid: (group == user.name && !self.is_packaged(&group, user.gid)).then_some(user.gid),
            group,
            comment: Some(user.comment.clone())
                .filter(|text| super::secrets::find_secrets(text).is_empty())
                .unwrap_or_default(),
            home: user.home.clone(),
            has_own_home: is_within("/home", &user.home) && !self.disk.lacks(&user.home),
            shell: user.shell.clone(),
        };
        let first = self.accounts.users.iter().find(|other| other.uid == user.uid);
        let state = match first.filter(|first| first.name != user.name) {
            Some(first) => State::LeftOver(format!("it shares its ID with {}", first.name)),
            None => State::User(state),
        };
        self.add_with(item, state, None);
    }

    fn find_password(&mut self, user: &User, row: &[&str], table: &str) {
        let hash = row.get(1).copied().unwrap_or("*");
        if hash.starts_with(['!', '*']) || self.coverage.has_password(&user.name) {
            return;
        }
        // The table has only the day of the latest change.
        let day = row
            .get(2)
            .and_then(|day| day.parse::<u16>().ok())
            .filter(|day| *day > 0);
        let explanation = day.and_then(|day| self.explain_access((Time::from(day) + 1) * DAY));
        let (evidence, state) = match self.request.contents {
            _ if hash.is_empty() => ("empty", State::LeftOver("the password is empty".to_owned())),
            Contents::WithSecrets => ("", State::PasswordHash(hash.to_owned())),
            _ => ("", State::LeftOver(super::secrets::WITHHELD_REASON.to_owned())),
        };
        let item = Item::new(Sort::Password, &user.name, Change::Added, evidence);
        let provider = self.database.account_words.get(&user.name).copied();
        self.add_with(
            item.explained(explanation.or_else(|| self.explain_table(table))),
            state,
            provider,
        );
    }

    /// Returns the usual files of keys, and those that the settings of sshd name.
    fn key_file_patterns(&self) -> BTreeSet<String> {
        let mut patterns = BTreeSet::from([".ssh/authorized_keys".to_owned(), ".ssh/authorized_keys2".to_owned()]);
        let files = self
            .disk
            .list("/etc/ssh/sshd_config.d")
            .into_iter()
            .map(|(path, _)| path);
        for path in files.chain(["/etc/ssh/sshd_config".to_owned()]) {
            for line in self.disk.text(&path).lines() {
                let mut words = line.split([' ', '\t', '=', '"']).filter(|word| !word.is_empty());
                if words
                    .next()
                    .is_some_and(|word| word.eq_ignore_ascii_case("AuthorizedKeysFile"))
                {
                    patterns.extend(
                        words
                            .take_while(|word| !word.starts_with('#'))
                            .map(|word| word.replace("%h/", "")),
                    );
                }
            }
        }
        patterns
    }

    fn find_keys(&mut self, user: &User, patterns: &BTreeSet<String>, is_original: bool) {
        let (home, name) = (user.home.trim_end_matches('/'), &user.name);
        if self.disk.is_foreign(home) && !super::known::is_skipped(home) {
            self.add_gap(format!("the keys of {name} are on another file system"));
        }
        for pattern in patterns {
            let own = pattern.replace("%u", name).replace("%U", &user.uid.to_string());
            let is_shared = own == *pattern && own.starts_with('/');
            let path = if own.starts_with('/') {
                own
            } else {
                format!("{home}/{own}")
            };
            let Some(stat) = self.disk.stat(&path) else { continue };
            if !self.examined_paths.insert(path.clone()) && is_shared {
                continue;
            }
            let file = (pattern != ".ssh/authorized_keys").then(|| path.clone());
            let files = [None, Some(path.as_str())]
                .into_iter()
                .skip(usize::from(file.is_some()));
            for line in self.disk.text(&path).lines().take(10_000) {
                let Some(key) = ListedKey::parse(line) else { continue };
                let parts = || files.clone().map(|file| key.effect(name, file));
                let is_declared = |file| {
                    self.coverage.has(&key.effect(name, file)) || self.coverage.has(&key_list_effect(name, file))
                };
                if files.clone().any(is_declared) || self.coverage.has_line(&path, line, self.system) {
                    continue;
                }
                let is_of_lab = is_original && self.lab_lines.lines().any(|own| own == line);
                let is_dated = stat.kind == Kind::File && !self.timeline.is_restored;
                let explanation = is_of_lab.then_some(Explanation::Lab);
                let explanation = explanation.or_else(|| parts().find_map(|part| self.explain_orphan(&part)));
                let explanation = explanation.or_else(|| self.explain_access(stat.changed).filter(|_| is_dated));
                let explanation =
                    explanation.or_else(|| self.find_rule(Subject::Key, &format!("{name}/{}", key.fingerprint)));
                let is_private = key.comment.contains('"') || !super::secrets::find_secrets(&key.comment).is_empty();
                let label = if key.comment.is_empty() || is_private {
                    &key.fingerprint
                } else {
                    &key.comment
                };
                let place = file.as_ref().map(|file| format!(" in {file}")).unwrap_or_default();
                let item = Item::new(
                    Sort::Key,
                    format!("{name}/{label}"),
                    Change::Added,
                    key.fingerprint.clone() + &place,
                );
                let state = State::Key {
                    line: line.trim().to_owned(),
                    file: file.clone(),
                };
                let state = super::secrets::withhold_line(line, state);
                let provider = self.database.account_words.get(name).copied();
                self.add_with(item.explained(explanation), state, provider);
            }
        }
    }

    fn find_group(&mut self, group: &Group, origins: &BTreeMap<&str, Option<Explanation>>) {
        let (name, part) = (&group.name, Effect::Group(group.name.clone()));
        let is_personal = self
            .accounts
            .users
            .iter()
            .any(|user| user.name == *name && user.gid == group.gid);
        let is_packaged =
            self.is_packaged(name, group.gid) || self.fresh().is_some_and(|fresh| fresh.groups.contains(name));
        let unchanged = self.explain_table("/etc/group");
        if !is_personal && !is_packaged && !self.coverage.has(&part) {
            let item = Item::new(Sort::Group, name, Change::Added, format!("ID {}", group.gid));
            let explanation = self.explain_orphan(&part).or_else(|| unchanged.clone());
            self.add_with(item.explained(explanation), State::Group(group.gid), None);
        }
        for member in &group.members {
            let part = membership_effect(name, member);
            let origin = origins.get(member.as_str()).cloned().flatten();
            let is_powerful = is_listed(POWERFUL_GROUPS, name);
            let scripts = [name, member].map(|word| self.database.account_words.contains_key(word));
            let explanation = match origin {
                _ if self.coverage.has(&part) => continue,
                // Packages add their users to the groups of other packages.
                Some(Explanation::Packages) if is_packaged && !is_powerful && scripts == [true; 2] => {
                    Some(Explanation::Packages)
                }
                // Installers add the first user to the groups of devices.
                Some(Explanation::Installation)
                    if is_listed("audio bluetooth cdrom dip floppy netdev plugdev users video", name) =>
                {
                    origin
                }
                _ => self.explain_orphan(&part).or_else(|| unchanged.clone()),
            };
            let provider = [name, member].into_iter().find_map(|word| {
                let package = self.database.account_words.get(word).copied();
                package.filter(|package| self.installed_for.contains_key(package))
            });
            let item = Item::new(Sort::Membership, format!("{name}/{member}"), Change::Added, "");
            self.add_with(item.explained(explanation), State::Plain, provider);
        }
    }

    fn find_crontabs(&mut self) {
        for (path, stat) in CRONTAB_DIRECTORIES
            .iter()
            .flat_map(|directory| self.disk.list(directory))
        {
            let (name, text) = (file_name(&path), self.disk.text(&path));
            let part = crontab_effect(name);
            let mut jobs = text
                .lines()
                .filter(|line| !line.trim().is_empty() && !line.trim().starts_with('#'));
            if stat.kind != Kind::File
                || self.coverage.has(&part)
                || !self.accounts.users.iter().any(|user| user.name == name)
                || jobs.all(|line| self.coverage.has_line(&path, line, self.system))
            {
                continue;
            }
            let explanation = self.explain_orphan(&part).or_else(|| {
                self.explain_by_run(name, self.timeline.written(&stat))
                    .filter(|_| !self.coverage.has_edits(&path))
            });
            let item = Item::new(Sort::Crontab, name, Change::Added, "").explained(explanation);
            let body = super::secrets::judge(
                crate::kinds::without_cron_header(&self.disk.read(&path, 64 << 20).unwrap_or_default()),
                false,
                &self.request.contents,
            );
            let cron = ["cron", "cronie"].iter().find_map(|name| self.database.index_of(name));
            self.add_with(item, State::Crontab(body), cron);
        }
    }
}
