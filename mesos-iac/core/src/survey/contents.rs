//! Adds to the items what a declaration needs: contents, permissions, and the services that read them.

use super::disk::{Kind, Stat};
use super::files::MAX_COPIED_BYTES;
use super::item::{ActiveService, Answer, Body, Change, Contents, Details, Item, Node, NodeKind, Sort, State};
use super::jobs::{JobFiles, has_settings_ending};
use super::known::UNITS;
use super::names::{ancestors, file_name, is_listed, is_within, parent};
use super::surveyor::{Surveyor, ask};
use super::{known, secrets};
use crate::model::define::ignore::Subject;
use crate::model::password_clues::find_passwords;
use crate::words::program_state::find_writer;

/// Limit on all contents of a host.
const MAX_TOTAL_BYTES: u64 = 16 << 20;

/// Paths that describe the hardware or the network of one machine.
const OF_THIS_MACHINE: &str = "/boot /etc/NetworkManager/system-connections /etc/crypttab /etc/mdadm /etc/netplan /etc/network/interfaces \
    /etc/network/interfaces.d /etc/resolv.conf /etc/sysconfig/network-scripts /etc/systemd/network";

/// Paths whose programs demand or suggest a strict mode. Only their content can make them secret.
const CLOSED_BY_CUSTOM: &str = "/etc/audit /etc/crontab \
    /etc/ssh/sshd_config /etc/ssh/sshd_config.d /etc/sudoers /etc/sudoers.d /root/.bashrc /root/.profile /root/.vimrc";

/// Files of packages that are closed to others and have only settings.
const CLOSED_SETTINGS: &str = "pg_hba.conf pg_ident.conf after.rules after6.rules before.rules before6.rules user.rules user6.rules \
    redis.conf rules.v4 rules.v6";

/// Files in which the jobs of root and of services find their passwords.
const LOGINS: &str = ".msmtprc .my.cnf .netrc .pgpass";

/// Sources of packages whose services read their files by themselves, or must not restart.
const WITHOUT_READERS: &str = "apt cron cronie dbus glibc ifupdown pam systemd util-linux";

/// Paths that a program must process after a change, and that program's command line.
const COMMANDS: [(&str, &str); 7] = [
    ("/etc/aliases", "newaliases"),
    ("/etc/default/grub.d /etc/default/grub", "update-grub"),
    ("/etc/default/ufw /etc/ufw", "ufw reload"),
    ("/etc/ld.so.conf /etc/ld.so.conf.d", "ldconfig"),
    ("/etc/pki/ca-trust/source", "update-ca-trust"),
    ("/etc/tmpfiles.d", "systemd-tmpfiles --create"),
    ("/usr/local/share/ca-certificates", "update-ca-certificates"),
];

/// Paths that a unit of systemd reads at its start.
const BOOT_UNITS: [(&str, &str); 3] = [
    ("/etc/modules /etc/modules-load.d", "systemd-modules-load.service"),
    ("/etc/sysctl.conf /etc/sysctl.d", "systemd-sysctl.service"),
    (
        "/etc/systemd/journald.conf /etc/systemd/journald.conf.d",
        "systemd-journald.service",
    ),
];

impl Surveyor<'_> {
    pub(super) fn add_contents(&mut self) {
        let services = self.find_services();
        let (mut items, mut room) = (std::mem::take(&mut self.survey.items), MAX_TOTAL_BYTES);
        let downloadable = self.find_downloadable(&items);
        let answers = super::debconf::read_answers(self.disk);

        // With `--rust`, a person has chosen each item.
        let is_import = !matches!(self.request.contents, Contents::Selected(_));
        let jobs = is_import.then(|| self.find_job_files(&items));
        if let Some(jobs) = &jobs {
            self.add_job_files(jobs, &mut items);
        }

        for item in &mut items {
            let Some(mut details) = item.details.take() else {
                continue;
            };
            let is_path = item.sort.subject() == Subject::Path && item.sort != Sort::Diversion;
            if is_path && item.change != Change::Removed {
                let checked = jobs.as_ref().map_or(Ok(()), |jobs| self.separate_data(item, jobs));
                details.state = checked
                    .and_then(|()| self.read_paths(item, &mut room))
                    .map_or_else(State::LeftOver, State::Paths);
            }
            if is_path && item.sort != Sort::Sudo {
                details.readers = self.find_readers(&item.name, &services);
                details.command = self.find_command(&item.name);
            }
            if item.sort == Sort::Package && item.change == Change::Added {
                self.complete_package(&item.name, &mut details, downloadable.as_deref(), &answers);
            }
            item.details = Some(details);
        }
        if is_import {
            self.survey.named_paths = self.find_named_paths(&items);
            self.survey.locales = self.find_locales();
        }
        self.survey.items = items;
        self.survey.services = services.into_iter().map(|(service, _)| service).collect();
    }

    /// Marks a tree that programs may write as data. For such a file or link, returns the reason to leave it over.
    fn separate_data(&self, item: &mut Item, jobs: &JobFiles) -> Result<(), String> {
        let path = item.name.as_str();
        if let Some((_, program)) = find_writer(path) {
            return Err(format!("{program} writes it; restore it from a backup"));
        }

        match item.sort {
            _ if item.change == Change::Permissions => {}
            Sort::Directory if !known::is_skipped(path) && self.has_data(path, jobs) => item.sort = Sort::Data,
            Sort::Directory | Sort::Data => {}
            _ => self.require_setting(path, jobs, is_within("/boot /lib /usr", path))?,
        }
        Ok(())
    }

    fn has_data(&self, directory: &str, jobs: &JobFiles) -> bool {
        self.disk.list(directory).iter().any(|(path, stat)| match stat.kind {
            _ if known::is_litter(path) => false,
            Kind::Directory => self.has_data(path, jobs),
            _ => self.require_setting(path, jobs, false).is_err(),
        })
    }

    /// Returns the reason why a program may write a file. `is_among_programs` is true in a directory of the system.
    fn require_setting(&self, path: &str, jobs: &JobFiles, is_among_programs: bool) -> Result<(), &'static str> {
        let configures_package =
            is_within("/etc", path) && has_settings_ending(path) && self.database.find_provider(path).is_some();

        if jobs.written.contains(path) {
            Err("a job writes it")
        } else if jobs.read.contains(path)
            || self.database.paths.contains_key(path)
            || is_within(CLOSED_BY_CUSTOM, path)
            || is_listed(LOGINS, file_name(path)) && !is_within("/home", path)
        {
            Ok(())
        } else if !known::is_place_of_settings(path) && !is_among_programs {
            Err("it may be data; restore it from a backup, or declare it with `unmanaged --rust`")
        } else if self.belongs_to_daemon(path) && !configures_package {
            Err("its owner is a service, which may write it; if it does not, declare it with `unmanaged --rust`")
        } else {
            Ok(())
        }
    }

    fn find_locales(&self) -> Vec<(String, bool)> {
        let (list, settings) = (self.disk.text("/etc/locale.gen"), self.disk.text("/etc/default/locale"));
        let default = settings
            .lines()
            .find_map(|line| Some(line.strip_prefix("LANG=")?.trim_matches('"')));
        let names = list.lines().filter_map(|line| line.split_whitespace().next());
        let names = names.filter(|name| !name.starts_with('#') && self.database.index_of("locales").is_some());
        names.map(|name| (name.to_owned(), default == Some(name))).collect()
    }

    /// Returns the lines of apt about the versions that the repositories offer. Returns `None` if that is unknown.
    fn find_downloadable(&self, items: &[Item]) -> Option<String> {
        let packages = items
            .iter()
            .filter(|item| item.sort == Sort::Package && item.details.is_some());
        let mut words = vec![
            "apt-cache",
            "-oDir::Cache::pkgcache=",
            "-oDir::Cache::srcpkgcache=",
            "madison",
            "dpkg",
        ];
        words.extend(packages.map(|item| item.name.as_str()));
        ask(self.disk, self.system, &words).filter(|answer| !answer.trim().is_empty())
    }

    fn complete_package(
        &self,
        name: &str,
        details: &mut Details,
        downloadable: Option<&str>,
        given: &[(String, Answer)],
    ) {
        if downloadable.is_some_and(|answer| {
            !answer
                .lines()
                .any(|line| line.split('|').next().is_some_and(|first| first.trim() == name))
        }) {
            details.state =
                State::LeftOver("no repository has this package; install its file with `.from_file(…)`".to_owned());
        }
        if let State::Package { data, answers, .. } = &mut details.state {
            let added_for = |owner| self.added_package_of(self.database.index_of(owner)?);
            let own = given
                .iter()
                .filter(|(owner, _)| added_for(owner).as_deref() == Some(name));
            answers.extend(own.map(|(_, answer)| answer.clone()));
            let own = self
                .data_directories
                .iter()
                .filter(|(package, _)| self.added_package_of(*package).as_deref() == Some(name));
            data.extend(
                own.filter(|(_, path)| self.has_written_file(path, 6))
                    .map(|(_, path)| path.clone()),
            );
        }
    }

    /// Returns whether a daemon has written a file below a directory.
    fn has_written_file(&self, directory: &str, depth: usize) -> bool {
        self.disk
            .list(directory)
            .iter()
            .take(1000)
            .any(|(path, stat)| match stat.kind {
                Kind::Directory => depth > 0 && self.has_written_file(path, depth - 1),
                _ => {
                    stat.size > 0
                        && directory != "/var/lib/logrotate"
                        && (stat.uid != 0 || self.timeline.package_activity(stat.modified).is_none())
                }
            })
    }

    /// Returns the services that run or can start by themselves, each with the package of its unit.
    fn find_services(&self) -> Vec<(ActiveService, Option<usize>)> {
        let words = [
            "systemctl",
            "show",
            "--state=loaded",
            "--property=Id,UnitFileState,CanReload,ActiveState,TriggeredBy,Type,RemainAfterExit",
            "*.service",
            "*.timer",
            "*.socket",
            "*.path",
        ];
        let answer = ask(self.disk, self.system, &words).unwrap_or_default();
        let services = answer.split("\n\n").filter_map(|block| {
            let has = |line: &str| block.lines().any(|own| own == line);
            let property = |name| block.lines().find_map(|line| line.strip_prefix(name));
            let (unit, is_enabled) = (property("Id=")?, has("UnitFileState=enabled"));
            let starts_on_demand = !is_enabled && property("TriggeredBy=").is_some_and(|units| !units.is_empty());

            // A restart would run a job again, or end one connection of a socket.
            let is_job = has("Type=oneshot") && has("RemainAfterExit=no")
                || starts_on_demand && (unit.contains('@') || !property("TriggeredBy=")?.contains(".socket"));
            if is_job || !is_enabled && !starts_on_demand && !has("ActiveState=active") {
                return None;
            }

            let package = self.packaged_unit(unit).map(|(_, package)| package);
            let service = ActiveService {
                unit: unit.to_owned(),
                package: package.and_then(|index| self.added_package_of(index)),
                is_enabled,
                starts_on_demand,
                is_stopped: !has("ActiveState=active"),
                can_reload: has("CanReload=yes"),
            };
            Some((service, package))
        });
        services.collect()
    }

    /// Returns the services whose unit, package or directory has this file.
    fn find_readers(&self, path: &str, services: &[(ActiveService, Option<usize>)]) -> Vec<String> {
        let source = |package: usize| self.database.packages[package].source.as_str();
        let own = self.database.find_provider(path).map(source);
        let own = own.filter(|source| is_within("/etc", path) && !is_listed(WITHOUT_READERS, source));
        let readers = services.iter().filter(|(service, package)| {
            let unit = &service.unit;
            let is_of_unit = [Some(unit.clone()), crate::model::unit_template(unit)]
                .into_iter()
                .flatten()
                .any(|name| parent(path) == format!("{UNITS}/{name}.d") || known::unit_of_file(path) == Some(name));
            let daemon = unit
                .strip_suffix(".service")
                .filter(|_| service.is_enabled || service.starts_on_demand);
            let is_of_daemon = |name| package.map(source) == own || parent(path).split('/').any(|part| part == name);
            let is_of_boot = BOOT_UNITS
                .iter()
                .any(|(paths, own)| own == unit && is_within(paths, path));
            is_of_unit || is_of_boot || own.is_some() && daemon.is_some_and(is_of_daemon)
        });
        readers.map(|(service, _)| service.unit.clone()).collect()
    }

    fn find_command(&self, path: &str) -> Option<String> {
        if is_within("/etc/postfix", path) && !path.contains(' ') && !self.disk.lacks(&format!("{path}.db")) {
            return Some(format!("postmap {path}"));
        }
        let (_, line) = COMMANDS.iter().find(|(paths, _)| is_within(paths, path))?;
        let program = line.split(' ').next()?;
        let is_in = |directory: &&str| self.disk.stat(&format!("{directory}/{program}")).is_some();
        ["/usr/sbin", "/usr/bin", "/sbin", "/bin"]
            .iter()
            .any(is_in)
            .then(|| (*line).to_owned())
    }

    fn read_paths(&mut self, item: &Item, room: &mut u64) -> Result<Vec<Node>, String> {
        let path = &item.name;
        if is_within(OF_THIS_MACHINE, path) {
            return Err("it describes the hardware or the network of this machine".to_owned());
        }
        let mut nodes = Vec::new();
        for above in ancestors(path).take_while(|above| self.is_new_directory(above)) {
            nodes.insert(
                0,
                self.read_node(above, &self.disk.stat(above).ok_or("it has vanished")?, false, room)?,
            );
        }
        let closed =
            ancestors(path).find_map(|above| Some((above, self.disk.stat(above).filter(|stat| stat.mode & 1 == 0)?)));
        let is_closed = closed.is_some();
        let stat = self
            .disk
            .stat(path)
            .ok_or("it has vanished, or its name is not UTF-8")?;
        if item.change == Change::Permissions && stat.kind == Kind::File {
            nodes.push(self.node_of(path, &stat, NodeKind::File(Body::Packaged)));
            return Ok(nodes);
        }
        // Only the mode of this directory protects the file, so the project must have that mode too.
        if let Some((above, own)) = closed.filter(|(above, _)| stat.mode & 4 != 0 && *above != "/root") {
            nodes.insert(0, self.read_node(above, &own, false, room)?);
        }
        nodes.push(Node {
            replaces_entry: self.may_replace_entry(item, stat.kind),
            ..self.read_node(path, &stat, is_closed, room)?
        });
        if item.sort == Sort::Directory && item.change == Change::Added && !known::is_skipped(path) {
            self.read_tree(path, is_closed || stat.mode & 1 == 0, &mut nodes, room)?;
        }
        Ok(nodes)
    }

    /// Returns whether a package may put another type of entry at the path of an item. `sed -i` turns a link into a file.
    fn may_replace_entry(&self, item: &Item, kind: Kind) -> bool {
        let (path, database) = (item.name.as_str(), self.database);
        let is_among_links = || {
            let siblings = self.disk.list(parent(path));
            let links = siblings.iter().filter(|(_, stat)| stat.kind == Kind::Link);
            parent(path).ends_with("-enabled") || links.count() * 2 > siblings.len()
        };
        match kind {
            _ if path == "/etc/localtime" => true,
            Kind::Link => item.change == Change::Edited,
            Kind::File => match database.paths.get(path) {
                Some(owned) => owned.digest.is_none(),
                None => {
                    database.scripted_links.contains_key(path)
                        || self.fresh().is_some_and(|fresh| fresh.links.contains(&item.name))
                        || is_within("/etc", path) && !is_within(UNITS, path) && is_among_links()
                }
            },
            Kind::Directory | Kind::Special => false,
        }
    }

    pub(super) fn is_new_directory(&self, path: &str) -> bool {
        let is_made_by_package =
            |stat: Stat| self.timeline.package_activity(self.timeline.created(&stat)) == Some(true);
        let is_given = self.database.paths.contains_key(path)
            || self.database.has_paths_below(path)
            || path == UNITS
            || self.coverage.cover_of(path, true, self.system).is_some()
            || self.database.work_directories.contains(path)
            || known::is_frame(path)
            || self.accounts.is_home(path);
        !is_given && !self.disk.stat(path).is_some_and(is_made_by_package)
    }

    fn read_tree(
        &mut self,
        directory: &str,
        is_closed: bool,
        nodes: &mut Vec<Node>,
        room: &mut u64,
    ) -> Result<(), String> {
        for (path, stat) in self.disk.list(directory) {
            if known::is_litter(&path)
                || self.examined_paths.contains(&path)
                || stat.kind == Kind::Special
                || stat.kind == Kind::File && is_listed("log pid", path.rsplit('.').next().unwrap_or_default())
                || self.find_rule(Subject::Path, &path).is_some()
            {
                continue;
            }
            nodes.push(self.read_node(&path, &stat, is_closed, room)?);
            if stat.kind == Kind::Directory && file_name(&path) != ".git" {
                self.read_tree(&path, is_closed || stat.mode & 1 == 0, nodes, room)?;
            }
        }
        Ok(())
    }

    /// `is_closed` is true below a directory that other users cannot enter.
    fn read_node(&self, path: &str, stat: &Stat, is_closed: bool, room: &mut u64) -> Result<Node, String> {
        if path.contains(|c: char| c == char::REPLACEMENT_CHARACTER || c.is_control()) {
            return Err("a name is not UTF-8, or has a control character".to_owned());
        }
        let kind = match stat.kind {
            Kind::Directory if file_name(path) == ".git" => NodeKind::Repository,
            Kind::Directory => NodeKind::Directory,
            Kind::Link => match self.disk.target(path).ok_or("it has vanished")? {
                target if find_passwords(&target).is_empty() => NodeKind::Link(target),
                _ => return Err("the target of a link contains a secret".to_owned()),
            },
            Kind::File | Kind::Special => {
                let content = self
                    .disk
                    .read(path, MAX_COPIED_BYTES)
                    .ok_or("it is larger than 1 MiB; use a package or `download`")?;
                *room = room
                    .checked_sub(stat.size)
                    .ok_or("the files of the host exceed 16 MiB")?;
                let is_custom = is_within(CLOSED_BY_CUSTOM, path)
                    || is_within("/etc", path) && is_listed(CLOSED_SETTINGS, file_name(path));
                if !secrets::is_text(&content) {
                    let public = secrets::judge_binary(path, &content);
                    let body = public.ok_or("it is not text, so it may be data or secret; restore it from a backup")?;
                    return Ok(self.node_of(path, stat, NodeKind::File(body)));
                }

                let is_hidden = is_closed && !content.starts_with(b"#!") || stat.mode & 4 == 0;
                let is_closed = is_hidden && !is_custom || secrets::is_named_secret(path, &content);
                NodeKind::File(secrets::judge(&content, is_closed, &self.request.contents))
            }
        };
        Ok(self.node_of(path, stat, kind))
    }

    fn node_of(&self, path: &str, stat: &Stat, kind: NodeKind) -> Node {
        Node {
            path: path.to_owned(),
            permissions: self.accounts.permissions(stat),
            kind,
            has_extra_rights: self.disk.has_extra_rights(path),
            replaces_entry: false,
        }
    }
}
