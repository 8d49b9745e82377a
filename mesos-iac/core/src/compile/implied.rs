//! Adds the triggers that running services need without saying so.

use crate::kinds::{Directory, Edit, File, Package, Service};
use crate::model::hooks::{Compilation, Prediction};
use crate::model::{
    AfterFailure, Effect, Effects, Entry, Kind as _, RefreshAction, Subscription, Timing, UnitSettings, unit_template,
};
use crate::words::{AbsPath, ResourceId};
use std::collections::BTreeMap;

/// Units whose restart ends all sessions.
const NEVER_RESTARTED: &str =
    "dbus dbus-broker systemd-logind getty@ serial-getty@ user@ display-manager gdm gdm3 lightdm sddm xdm";

/// Settings of a unit whose paths only a start reads.
const PROGRAM_SETTINGS: [&str; 3] = ["EnvironmentFile", "LoadCredential", "WorkingDirectory"];

/// Lets each running service follow its unit, its package and its files. The triggers add no edge, because they take
/// effect at the end of a run.
pub(super) fn add_triggers(entries: &mut [Entry], effects: &[Effects]) {
    let is_running = |entry: &Entry| {
        entry
            .as_kind::<Service>()
            .is_some_and(|it| it.is_running() == Some(true))
    };
    if !entries.iter().any(is_running) {
        return;
    }

    let list_installed = |entry: &Entry| {
        entry
            .resource
            .behavior()
            .compilation()
            .map(Compilation::installed_paths)
    };
    let installed: Vec<_> = entries
        .iter()
        .map(|entry| list_installed(entry).unwrap_or_default())
        .collect();
    let mut sources = Sources {
        entries,
        writers: BTreeMap::new(),
        installed: &installed,
        packages: BTreeMap::new(),
        upgrade: entries.iter().position(|entry| {
            entry
                .resource
                .behavior()
                .prediction()
                .is_some_and(Prediction::upgrades_packages)
        }),
    };
    for (index, Effects { writes, provides, .. }) in effects.iter().enumerate() {
        let entry = &sources.entries[index];
        if entry.as_kind::<Package>().is_some() {
            for effect in provides {
                let Effect::Unit(unit) = effect else { continue };
                sources.packages.entry(unit).or_default().push(index);
            }
        } else if entry.as_kind::<Directory>().is_none() && entry.as_kind::<Service>().is_none() {
            for effect in writes {
                let (Effect::Path(path) | Effect::FilePart(path, _)) = effect else {
                    continue;
                };
                sources.writers.entry(path.as_str()).or_default().push(index);
            }
            for path in &installed[index] {
                sources.writers.entry(path.as_str()).or_default().push(index);
            }
        }
    }

    let services = sources
        .entries
        .iter()
        .enumerate()
        .filter(|(_, entry)| is_running(entry));
    let found: Vec<_> = services
        .map(|(index, entry)| (index, sources.find_missing_triggers(entry)))
        .collect();
    for (index, inputs) in found {
        subscribe(&mut entries[index].refresh_on, inputs);
    }
}

/// The way in which a service depends on a resource. A later variant overrides an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Input {
    /// A file in the directory of the service, which a reload reads.
    Configuration,
    /// A file that the command line names. Only the definition can know that a reload reads it.
    Argument,
    /// The unit, the program or its environment, which only a start reads.
    Program,
}

fn subscribe(subscriptions: &mut Vec<Subscription>, inputs: Vec<(ResourceId, RefreshAction)>) {
    if inputs.is_empty() {
        return;
    }
    subscriptions.extend(inputs.into_iter().map(|(on, action)| Subscription {
        on,
        action,
        timing: Timing::Delayed,
        after_failure: AfterFailure::default(),
        is_implied: true,
    }));
    subscriptions.sort();
}

/// The resources that a service can depend on, as indices of `entries`.
struct Sources<'s> {
    entries: &'s [Entry],
    /// By the path whose content they write.
    writers: BTreeMap<&'s str, Vec<usize>>,
    /// The paths into which each entry installs programs, without owning them.
    installed: &'s [Vec<AbsPath>],
    /// By the units that they provide.
    packages: BTreeMap<&'s String, Vec<usize>>,
    upgrade: Option<usize>,
}

impl Sources<'_> {
    fn at(&self, path: &str) -> Vec<usize> {
        self.writers.get(path).cloned().unwrap_or_default()
    }

    fn below(&self, directory: &str) -> Vec<usize> {
        let (start, end) = (format!("{directory}/"), format!("{directory}0"));
        let after = self
            .writers
            .range::<str, _>((std::ops::Bound::Included(&*start), std::ops::Bound::Excluded(&*end)));
        after.flat_map(|(_, writers)| writers).copied().collect()
    }

    /// Returns the owner of a path or of the nearest tree or link above it, and all that install programs in between.
    fn containing(&self, path: &str) -> Vec<usize> {
        let places = std::iter::successors(Some(path.trim_end_matches('/')), |path| Some(path.rsplit_once('/')?.0));
        let mut found = Vec::new();
        for writers in places.filter_map(|place| self.writers.get(place)) {
            found.extend(writers);
            if writers.iter().any(|writer| self.installed[*writer].is_empty()) {
                break;
            }
        }
        found
    }

    fn find_missing_triggers(&self, service: &Entry) -> Vec<(ResourceId, RefreshAction)> {
        let declared = &service.refresh_on;
        let select = |(source, input): (usize, Input)| {
            let on = &self.entries[source].id;
            let from_first = declared[declared.partition_point(|own| own.on < *on)..].iter();
            let action = match (
                input,
                from_first.take_while(|own| own.on == *on).map(|own| own.action).max(),
            ) {
                (Input::Configuration, None) => RefreshAction::Reload,
                (Input::Argument | Input::Program, None) | (Input::Program, Some(RefreshAction::Reload)) => {
                    RefreshAction::Restart
                }
                (_, Some(_)) => return None,
            };
            Some((on.clone(), action))
        };
        self.find_inputs(service).into_iter().filter_map(select).collect()
    }

    fn find_inputs(&self, entry: &Entry) -> BTreeMap<usize, Input> {
        let unit = crate::model::full_unit_name(&entry.id.key);
        let name = unit
            .strip_suffix(".service")
            .map(|name| name.split_inclusive('@').next().unwrap_or(name));
        let mut inputs = BTreeMap::new();
        let stem = name.or_else(|| unit.strip_suffix(".socket"));
        if NEVER_RESTARTED.split(' ').any(|name| stem == Some(name))
            || [".mount", ".swap", ".target", ".slice"]
                .iter()
                .any(|end| unit.ends_with(end))
        {
            return inputs;
        }
        let mut add = |sources: Vec<usize>, input: Input| {
            for source in sources {
                inputs
                    .entry(source)
                    .and_modify(|own: &mut Input| *own = input.max(*own))
                    .or_insert(input);
            }
        };

        let unit_files = self.find_unit_files(&unit);
        let texts = unit_files.iter().filter_map(|index| {
            let entry = &self.entries[*index];
            entry
                .as_kind()
                .and_then(File::text)
                .or_else(|| entry.as_kind::<Edit>()?.content()?.redacted())
        });
        let settings = UnitSettings::parse(&texts.collect::<Vec<_>>().join("\n"));
        add(unit_files, Input::Program);
        let Some(name) = name.map(|name| name.trim_end_matches('@')) else {
            return inputs;
        };

        add(self.packages.get(&unit).cloned().unwrap_or_default(), Input::Program);
        let packages = entry.after.iter().filter(|edge| edge.on.kind.as_str() == Package::KIND);
        add(
            packages
                .filter_map(|edge| self.entries.iter().position(|entry| entry.id == edge.on))
                .collect(),
            Input::Argument,
        );
        add(Vec::from_iter(self.upgrade), Input::Argument);
        for directory in ["/etc/default", "/etc/sysconfig", "/etc/init.d"] {
            add(self.at(&format!("{directory}/{name}")), Input::Program);
        }
        for (path, input) in list_named_paths(&settings, &unit) {
            add(self.containing(&path), input);
        }

        let directory = format!("/etc/{}", if name == "sshd" { "ssh" } else { name });
        let files = [
            self.at(&directory),
            self.below(&directory),
            self.at(&format!("{directory}.conf")),
            self.below(&format!("{directory}.d")),
        ];
        let mut files = files.concat();
        let others = self.list_other_instances(name, &unit);
        files.retain(|index| {
            !self.entries[*index]
                .id
                .key
                .split(['/', '.', ':'])
                .any(|part| others.contains(&part))
        });
        add(files, Input::Configuration);
        inputs
    }

    /// Returns the other declared instances of the template of `unit`. A file with such a name is theirs.
    fn list_other_instances(&self, template: &str, unit: &str) -> Vec<&str> {
        let Some((_, own)) = unit.trim_end_matches(".service").split_once('@') else {
            return Vec::new();
        };
        let services = self.entries.iter().filter(|entry| entry.as_kind::<Service>().is_some());
        let instances = services.filter_map(|entry| entry.id.key.trim_end_matches(".service").split_once('@'));
        instances
            .filter(|(name, other)| *name == template && *other != own)
            .map(|(_, other)| other)
            .collect()
    }

    /// Returns the unit file, the file of its template, and their drop-ins.
    fn find_unit_files(&self, unit: &str) -> Vec<usize> {
        let (mut files, mut drop_ins) = (Vec::new(), Vec::new());
        for unit in unit_template(unit).into_iter().chain([unit.to_owned()]) {
            for directory in ["/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc"] {
                files.extend(self.at(&format!("{directory}/systemd/system/{unit}")));
                drop_ins.extend(self.below(&format!("{directory}/systemd/system/{unit}.d")));
            }
        }
        [files, drop_ins].concat()
    }
}

/// Returns the absolute paths in the command line and in the environment of a unit.
fn list_named_paths(settings: &UnitSettings, unit: &str) -> Vec<(String, Input)> {
    let instance = unit
        .split_once('@')
        .and_then(|(_, rest)| rest.strip_suffix(".service"))
        .unwrap_or_default();
    let mut paths = Vec::new();
    for (_, key, value) in settings.lines().filter(|(section, ..)| *section == "Service") {
        let is_program = PROGRAM_SETTINGS.contains(&key);
        if !is_program && !["ExecStart", "Environment"].contains(&key) {
            continue;
        }
        let words = value
            .split(|c: char| c.is_whitespace() || "\"'=:,;".contains(c))
            .filter(|word| !word.is_empty());
        for (position, word) in words
            .map(|word| word.trim_start_matches(['-', '@', '+', '!']))
            .enumerate()
        {
            let input = if is_program || key == "ExecStart" && position == 0 {
                Input::Program
            } else {
                Input::Argument
            };
            paths.extend(word.starts_with('/').then(|| (word.replace("%i", instance), input)));
        }
    }
    paths
}
