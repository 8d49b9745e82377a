//! Finds the packages that people have added, held or removed.

use super::database::Package;
use super::disk::{Kind, Time};
use super::item::{Change, Explanation, Item, Sort, State};
use super::surveyor::Surveyor;
use crate::model::Effect;

impl Surveyor<'_> {
    pub(super) fn find_packages(&mut self) {
        let (database, installed) = (self.database, self.timeline.installed);
        let indexed = || {
            database
                .packages
                .iter()
                .enumerate()
                .filter(|(_, package)| !package.name.is_empty())
        };
        let essential: Vec<usize> = indexed()
            .filter(|(_, it)| it.is_essential)
            .map(|(index, _)| index)
            .collect();
        let essential = database.with_dependencies(&essential, false);
        self.disk.progress.record("");
        let is_manual = |(_, it): &(usize, &Package)| !self.system.package_is_automatic(&it.name).unwrap_or(false);
        let manual: Vec<_> = indexed().filter(is_manual).collect();
        let all_manual: Vec<usize> = manual.iter().map(|(index, _)| *index).collect();
        let required = database.with_dependencies(&all_manual, false);
        let mut added = Vec::new();
        for (index, package) in manual.into_iter().filter(|(index, _)| !essential.contains_key(index)) {
            let (name, time) = (&package.name, self.first_installation(package));
            self.survey
                .manual_packages
                .extend((time > installed || !package.is_usual).then(|| name.clone()));
            let explanation = match self.fresh() {
                Some(fresh) if fresh.packages.contains(name) => Some(Explanation::FreshHost),
                Some(_) if time > installed || !package.is_usual => None,
                _ => (time <= installed).then_some(Explanation::Installation),
            };
            if explanation.is_none() {
                added.push(index);
            }
            if self.covers_package(package) {
                continue;
            }
            let part = Effect::Package(name.clone());
            let explanation = explanation
                .or_else(|| self.explain_orphan(&part))
                .or_else(|| self.explain_by_run(name, time));
            let item = match package.added {
                Some(_) => Item::new(Sort::Package, name, Change::Added, "log"),
                None => Item::new(Sort::Package, name, Change::Added, "time").likely(),
            };
            let uses_recommends = database.tool == "rpm" || {
                let brought = database.with_dependencies(&[index], true);
                brought
                    .keys()
                    .any(|other| !required.contains_key(other) && database.packages[*other].unpacked > installed)
            };
            let state = State::Package {
                uses_recommends,
                data: Vec::new(),
                answers: Vec::new(),
            };
            self.add_with(item.explained(explanation), state, None);
        }
        self.installed_for = database.with_dependencies(&added, true);
        let installed_for = std::mem::take(&mut self.installed_for).into_iter();
        let is_new = |(index, root): &(usize, usize)| {
            index == root
                || !essential.contains_key(index) && self.first_installation(&database.packages[*index]) > installed
        };
        let installed_for: Vec<_> = installed_for.filter(is_new).collect();
        self.installed_for.extend(installed_for);

        self.disk.progress.record("");
        let is_held = |name| self.system.package_is_held(name).ok().flatten() == Some(true);
        let held: Vec<_> = indexed()
            .filter(|(_, it)| it.is_held || database.tool == "rpm" && is_held(&it.name))
            .collect();
        for (_, package) in held {
            if !self.coverage.has_hold(&package.name) {
                self.add(Item::new(Sort::Hold, &package.name, Change::Added, database.tool));
            }
        }
        for (name, time) in database.removed.iter().filter(|(_, time)| **time > installed) {
            if !self.coverage.has(&Effect::Package(name.clone())) {
                let explanation = self.timeline.is_of_run(*time).then_some(Explanation::Run);
                self.add(Item::new(Sort::Package, name, Change::Removed, "log").explained(explanation));
            }
        }
    }

    fn covers_package(&self, package: &Package) -> bool {
        let mut names = package.provides.iter().chain([&package.name]);
        names.any(|name| self.coverage.has(&Effect::Package(name.clone())))
    }

    /// Returns the time of the first installation, or 0 for a package that has probably always been there.
    fn first_installation(&self, package: &Package) -> Time {
        let installed = self.timeline.installed;
        match package.added {
            // The log has only seconds.
            Some(added) => added.min(package.unpacked),
            None if package.unpacked <= installed => package.unpacked,
            None if package.is_older_than_log || package.is_usual => 0,
            // An upgrade replaces the files of a package, but not its directories.
            None => {
                let stats =
                    ["doc", "licenses"].map(|top| self.disk.stat(&format!("/usr/share/{top}/{}", package.name)));
                let directories = stats.into_iter().flatten().filter(|stat| stat.kind == Kind::Directory);
                let created = directories
                    .filter_map(|stat| stat.created)
                    .filter(|time| *time <= installed);
                created.min().unwrap_or(package.unpacked)
            }
        }
    }
}
