//! Finds the settings that are no whole files: states of units, mounts, host names, alternatives and diversions.

use super::disk::{Kind, unescape};
use super::item::{Change, Explanation, Item, Sort, State};
use super::known::UNITS;
use super::names::{file_name, is_listed, parent};
use super::surveyor::{Surveyor, ask};
use crate::model::Effect;
use crate::words::AbsPath;
use std::collections::BTreeSet;

const ENABLED_BY_PACKAGES: &str = "/var/lib/systemd/deb-systemd-helper-enabled";
const MASKED_BY_PACKAGES: &str = "/var/lib/systemd/deb-systemd-helper-masked";

/// Mount points that installers write to `/etc/fstab`.
const SYSTEM_MOUNTS: &str = "/ /boot /boot/efi /home /media/cdrom0 /proc /usr /var /var/log none swap";

fn lines_of(text: &str) -> impl Iterator<Item = (&str, Vec<String>)> {
    let words = |line: &str| {
        line.split_whitespace()
            .take_while(|word| !word.starts_with('#'))
            .map(str::to_owned)
            .collect()
    };
    text.lines().map(move |line| (line, words(line)))
}

impl Surveyor<'_> {
    pub(super) fn find_settings(&mut self) {
        self.find_unit_links();
        self.find_enabled_scripts();
        self.find_disabled_units();
        self.find_mounts();
        self.find_host_names();
        self.find_alternatives();
        for (path, to) in &self.database.local_diversions {
            if !self.coverage.is_whole(to, self.system) {
                let item = Item::new(Sort::Diversion, path, Change::Added, "dpkg");
                self.add_with(item, State::Fields(vec![to.clone()]), self.database.find_provider(path));
            }
        }
    }

    /// Returns the file of a unit that a package owns, with that package.
    pub(super) fn packaged_unit(&self, unit: &str) -> Option<(String, usize)> {
        let name = crate::model::unit_template(unit).unwrap_or_else(|| unit.to_owned());
        ["/usr/lib", "/lib"].iter().find_map(|top| {
            let path = format!("{top}/systemd/system/{name}");
            let package = self.database.paths.get(&path)?.package;
            Some((path, package))
        })
    }

    fn add_unit(&mut self, item: Item) {
        if !self.coverage.has_unit(&item.name) && !item.name.starts_with("mesos-iac-") {
            let explanation = self
                .explain_orphan(&Effect::Unit(item.name.clone()))
                .or(item.explanation.clone());
            let (file, provider) = self.packaged_unit(&item.name).unzip();
            let is_alias = file.is_some_and(|file| self.disk.target(&file).is_some());
            let state = match item.change {
                Change::Masked if is_alias => State::MaskedAlias,
                _ => State::Plain,
            };
            self.add_with(item.explained(explanation), state, provider);
        }
    }

    fn find_unit_links(&mut self) {
        let disk = self.disk;
        for (top, stat) in disk.list(UNITS) {
            let is_wanted =
                stat.kind == Kind::Directory && is_listed("wants requires", top.rsplit('.').next().unwrap_or_default());
            let links = if is_wanted {
                disk.list(&top)
            } else {
                vec![(top.clone(), stat)]
            };
            for (link, stat) in links.into_iter().filter(|(_, stat)| stat.kind == Kind::Link) {
                let (unit, target) = (file_name(&link), disk.target(&link).unwrap_or_default());
                let has_state = |top: &str| disk.stat(&link.replacen(UNITS, top, 1)).is_some();
                let (is_masked, is_own) = (
                    target == "/dev/null",
                    has_state(ENABLED_BY_PACKAGES) || has_state(MASKED_BY_PACKAGES),
                );
                let is_alias = !is_wanted
                    && !is_masked
                    && (is_own
                        || disk
                            .text(&link)
                            .lines()
                            .any(|line| line.starts_with("Alias=") && line.contains(unit)));
                if !is_wanted && !is_masked && !is_alias {
                    continue;
                }
                self.examined_paths.insert(link.clone());
                if is_alias
                    || is_own && (!is_masked || has_state(MASKED_BY_PACKAGES))
                    || self.coverage.is_whole(&link, self.system)
                {
                    continue;
                }
                // A link without a unit has no effect.
                if !is_masked && disk.resolve(&link).is_none() {
                    continue;
                }
                let time = self.timeline.written(&stat);
                let is_on_fresh_host = self.fresh().is_some_and(|fresh| fresh.paths.contains_key(&link));
                let explanation = match self.explain_path(&link, time, false) {
                    _ if is_on_fresh_host => Some(Explanation::FreshHost),
                    // The scripts of Debian's packages leave a record, and those of rpm obey the presets.
                    Some(Explanation::Packages) if self.timeline.package_activity(time) != Some(true) => {
                        self.explain_by_run(unit, time)
                    }
                    explanation => explanation,
                };
                let is_preset = self.database.tool == "rpm" && !is_masked && self.is_preset(unit);
                let change = if is_masked { Change::Masked } else { Change::Enabled };
                self.add_unit(
                    Item::new(Sort::Unit, unit, change, "")
                        .explained(explanation.or(is_preset.then_some(Explanation::Packages))),
                );
            }
            if is_wanted && disk.list(&top).iter().all(|(_, stat)| stat.kind == Kind::Link) {
                self.examined_paths.insert(top);
            }
        }
    }

    /// Finds the init scripts of people that start at boot.
    fn find_enabled_scripts(&mut self) {
        for (link, stat) in self.disk.list("/etc/rc3.d") {
            let name = file_name(&link).strip_prefix('S').and_then(|rest| rest.get(2..));
            let script = format!("/etc/init.d/{}", name.unwrap_or_default());
            if let Some(name) = name.filter(|_| !self.database.paths.contains_key(&script) && !self.disk.lacks(&script))
            {
                let explanation = self.explain_path(&script, self.timeline.written(&stat), false);
                self.add_unit(
                    Item::new(Sort::Unit, format!("{name}.service"), Change::Enabled, "").explained(explanation),
                );
            }
        }
    }

    /// Returns whether the presets of the distribution enable a unit of a package.
    fn is_preset(&self, unit: &str) -> bool {
        let files = self.disk.list("/usr/lib/systemd/system-preset");
        let presets: String = files.iter().map(|(path, _)| self.disk.text(path) + "\n").collect();
        let rule = lines_of(&presets).find(|(_, words)| {
            words
                .get(1)
                .is_some_and(|pattern| crate::words::glob::matches_glob(pattern, unit))
        });
        self.packaged_unit(unit).is_some() && rule.is_some_and(|(_, words)| words[0] == "enable")
    }

    fn find_disabled_units(&mut self) {
        let (disk, mut disabled) = (self.disk, BTreeSet::new());
        let directories = disk
            .list(ENABLED_BY_PACKAGES)
            .into_iter()
            .filter(|(_, stat)| stat.kind == Kind::Directory);
        for (record, _) in directories.flat_map(|(directory, _)| disk.list(&directory)) {
            let link = record.replacen(ENABLED_BY_PACKAGES, UNITS, 1);
            if disk.lacks(&link) && self.packaged_unit(file_name(&link)).is_some() {
                disabled.insert((file_name(&link).to_owned(), parent(&link).to_owned()));
            }
        }
        let scripted = self.database.scripted_units.iter();
        for unit in scripted.filter(|unit| !unit.contains('@') && self.database.tool == "dpkg") {
            let text = self.packaged_unit(unit).map(|(path, _)| disk.text(&path));
            let target = text
                .iter()
                .flat_map(|text| text.lines())
                .find_map(|line| line.strip_prefix("WantedBy="));
            disabled.extend(target.map(|target| (unit.clone(), format!("{UNITS}/{target}.wants"))));
        }
        if self.database.tool == "rpm" {
            let words = [
                "systemctl",
                "list-unit-files",
                "--state=disabled",
                "--no-legend",
                "--type=service,timer,socket",
            ];
            for (_, words) in lines_of(&ask(disk, self.system, &words).unwrap_or_default()) {
                if words
                    .first()
                    .is_some_and(|unit| !unit.contains("@.") && self.is_preset(unit))
                {
                    disabled.insert((words[0].clone(), format!("{UNITS}/multi-user.target.wants")));
                }
            }
        }
        for (unit, directory) in disabled {
            let is_enabled = self
                .examined_paths
                .iter()
                .any(|link| file_name(link) == unit && link.starts_with(UNITS));
            let changed = disk
                .modified(&directory)
                .or_else(|| disk.modified(UNITS))
                .unwrap_or_default();
            let is_unchanged = changed <= self.timeline.installed && self.fresh().is_none();
            let is_by_script = self.timeline.package_activity(changed).is_some()
                && (self.packaged_unit(&unit))
                    .is_some_and(|(_, package)| self.database.packages[package].disables_units);
            if !is_enabled {
                let is_recorded = self.database.tool == "dpkg" && !self.database.scripted_units.contains(&unit);
                let explanation = is_unchanged.then_some(Explanation::Installation);
                let item = Item::new(Sort::Unit, unit, Change::Disabled, "");
                let item = if is_recorded { item } else { item.likely() };
                self.add_unit(item.explained(explanation.or(is_by_script.then_some(Explanation::Packages))));
            }
        }
    }

    /// Returns the explanation for all lines of a file.
    fn explain_lines(&self, path: &str) -> Option<Explanation> {
        let time = self.timeline.written(&self.disk.stat(path)?);
        self.explain_path(path, time, false)
            .filter(|explanation| matches!(explanation, Explanation::Installation | Explanation::Lab))
    }

    fn find_mounts(&mut self) {
        const FSTAB: &str = "/etc/fstab";
        for (line, fields) in lines_of(&self.disk.text(FSTAB)).filter(|(_, fields)| fields.len() >= 3) {
            let [source, point] = [0, 1].map(|index| unescape(&fields[index]));
            let is_swap_file = fields[2] == "swap" && source.starts_with('/') && !source.starts_with("/dev/");
            let part = match AbsPath::new(&point) {
                Ok(path) if fields[2] != "swap" => Effect::Mount(path),
                _ => Effect::Setting(format!("content of {source}")),
            };
            if is_swap_file {
                self.examined_paths.insert(source.clone());
            }
            if self.coverage.has(&part) || self.coverage.has_line(FSTAB, line, self.system) {
                continue;
            }
            let is_usual = is_listed(SYSTEM_MOUNTS, &point) && !is_swap_file && !source.contains(":/");
            let explanation = self.explain_orphan(&part).or_else(|| self.explain_lines(FSTAB));
            let item = Item::new(
                Sort::Mount,
                if fields[2] == "swap" { source } else { point },
                Change::Added,
                fields[2].clone(),
            );
            let fields = fields.iter().map(|field| unescape(field)).collect();
            self.add_with(
                item.explained(explanation.or(is_usual.then_some(Explanation::Installation))),
                super::secrets::withhold_line(line, State::Fields(fields)),
                None,
            );
        }
    }

    fn find_host_names(&mut self) {
        const HOSTS: &str = "/etc/hosts";
        let own = self.disk.text("/etc/hostname");
        let own = own.trim().split('.').next().unwrap_or_default();
        let Ok(file) = AbsPath::new(HOSTS) else { return };
        for (line, fields) in lines_of(&self.disk.text(HOSTS)).filter(|(_, fields)| fields.len() >= 2) {
            let is_usual = |name: &String| {
                name.trim_end_matches(['4', '6'])
                    .trim_end_matches(".localdomain")
                    .trim_end_matches(['4', '6'])
                    == "localhost"
                    || name.starts_with("ip6-")
                    || name.starts_with("ipv6-")
                    || name.split('.').next() == Some(own)
                        && fields.iter().any(|it| it == own || it.starts_with("127."))
            };
            let label = format!(
                "host {}{}",
                fields[1],
                if fields[0].contains(':') { " (IPv6)" } else { "" }
            );
            let part = Effect::FilePart(file.clone(), label);
            let is_of_lab = self.lab_lines.lines().any(|own| own == line);
            if fields[1..].iter().all(is_usual)
                || is_of_lab
                || self.coverage.has(&part)
                || self.coverage.has_line(HOSTS, line, self.system)
            {
                continue;
            }
            let explanation = self.explain_orphan(&part).or_else(|| self.explain_lines(HOSTS));
            let name = fields[1..].iter().find(|name| !is_usual(name)).unwrap_or(&fields[1]);
            let item = Item::new(Sort::HostsEntry, name, Change::Added, "").explained(explanation);
            self.add_with(item, State::Fields(fields), None);
        }
    }

    fn find_alternatives(&mut self) {
        let directories = [
            "/var/lib/dpkg/alternatives",
            "/var/lib/alternatives",
            "/var/lib/rpm/alternatives",
        ];
        for (record, _) in directories.iter().flat_map(|directory| self.disk.list(directory)) {
            let (name, link) = (file_name(&record), format!("/etc/alternatives/{}", file_name(&record)));
            let (Some(stat), Some(target)) = (self.disk.stat(&link), self.disk.target(&link)) else {
                continue;
            };
            let text = self.disk.text(&record);
            let owner = self
                .disk
                .resolve(&target)
                .and_then(|path| self.database.paths.get(&path));
            let is_registered_by_hand = match owner {
                Some(owned) => text.starts_with("manual") && !self.database.packages[owned.package].has_alternatives,
                None => super::names::is_within("/opt /usr/local", &target),
            };
            if (text.starts_with("manual") || is_registered_by_hand) && !self.coverage.is_whole(&link, self.system) {
                let explanation = self
                    .explain_path(&link, self.timeline.written(&stat), false)
                    .filter(|explanation| *explanation != Explanation::Packages);
                let item = Item::new(Sort::Alternative, name, Change::Edited, "").explained(explanation);
                let provider = self
                    .disk
                    .resolve(&target)
                    .and_then(|path| self.database.find_provider(&path));
                let generic = text.lines().nth(1).filter(|_| is_registered_by_hand).map(str::to_owned);
                self.add_with(
                    item,
                    State::Fields([target].into_iter().chain(generic).collect()),
                    provider,
                );
            }
        }
    }
}
