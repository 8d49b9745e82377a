//! The knowledge that all parts of a survey share, and the rules that explain an item.

use super::accounts::Accounts;
use super::coverage::Coverage;
use super::database::Database;
use super::disk::{Disk, Time};
use super::item::{Contents, Details, Explanation, FreshHost, Item, Sort, State, Survey, SurveyRequest};
use super::names::is_within;
use super::timeline::{LAB_LINES, Timeline};
use super::{dpkg, known, rpm};
use crate::model::define::ignore::{Subject, covers_path};
use crate::model::define::survey_rules::SurveyRules;
use crate::model::{Catalog, Effect, Ended, IgnoreRule, ReadSystem, invoke};
use crate::state::history::{HistoryDirectory, HistoryItem, HistoryQuery, RunFilter, RunRecord};
use crate::state::{HostIdentity, STATE_DIRECTORY, Store, Takeover};
use crate::system::local::LocalSystem;
use crate::words::AbsPath;
use crate::words::glob::matches_glob;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Instant;

/// Limit on the items of one host, apart from those that grant access.
const MAX_ITEMS: usize = 10_000;

pub(super) struct Surveyor<'s> {
    pub(super) disk: &'s Disk,
    pub(super) system: &'s dyn ReadSystem,
    pub(super) request: &'s SurveyRequest,
    pub(super) database: &'s Database,
    pub(super) accounts: &'s Accounts,
    pub(super) timeline: &'s Timeline,
    pub(super) coverage: &'s Coverage<'s>,
    rules: &'s [IgnoreRule],
    /// Lines that the lab has written.
    pub(super) lab_lines: String,
    /// For each package that did not come with the installation, the added package that has brought it.
    pub(super) installed_for: BTreeMap<usize, usize>,
    /// Files of SSH keys, links of units, and swap files. The walk skips them.
    pub(super) examined_paths: BTreeSet<String>,
    /// Directories with the data of packages.
    pub(super) data_directories: Vec<(usize, String)>,
    /// Number of files that were added to the image long after its installation.
    pub(super) late_image_files: usize,
    pub(super) survey: Survey,
}

pub(super) fn run(disk: &Disk, catalog: &Catalog, request: &SurveyRequest) -> Result<Survey, String> {
    let system = &LocalSystem::new().map_err(|error| error.to_string())?;
    let database = &read_database(disk, system)?;
    let (state, runs) = (Path::new(STATE_DIRECTORY), read_runs());
    let identity = HostIdentity {
        cluster: catalog.cluster.clone(),
        host: catalog.host.clone(),
        machine: Some(disk.text("/etc/machine-id").trim().to_owned()).filter(|id| !id.is_empty()),
    };
    // The runs of another cluster explain nothing.
    let runs: Vec<RunRecord> = runs.into_iter().filter(|run| run.cluster == catalog.cluster).collect();
    let ledger = Store::look(state, &identity, &Takeover::default()).unwrap_or_default();
    let mut surveyor = Surveyor {
        disk,
        system,
        request,
        database,
        accounts: &Accounts::read(disk),
        timeline: &Timeline::read(disk, database, &runs),
        coverage: &Coverage::new(catalog, &ledger, &runs),
        rules: SurveyRules::of(catalog).map_or(&[], |settings| &settings.rules),
        lab_lines: disk.text(LAB_LINES),
        installed_for: BTreeMap::new(),
        examined_paths: BTreeSet::new(),
        data_directories: Vec::new(),
        late_image_files: 0,
        survey: Survey::default(),
    };
    surveyor.find_packages();
    surveyor.find_accounts();
    surveyor.find_settings();
    surveyor.find_files();
    if request.contents != Contents::Nothing {
        surveyor.add_contents();
    }
    Ok(surveyor.finish())
}

pub(super) fn read_database(disk: &Disk, system: &dyn ReadSystem) -> Result<Database, String> {
    if disk.stat(dpkg::STATUS).is_some_and(|stat| stat.size > 0) {
        return Ok(dpkg::read(disk));
    }
    let answer = ask(disk, system, &rpm::QUERY).filter(|answer| !answer.is_empty());
    let answer = answer.ok_or("cannot list the packages: expected a database of dpkg or rpm")?;
    Ok(rpm::parse(disk, &answer))
}

/// Returns the output of a program that succeeds.
pub(super) fn ask(disk: &Disk, system: &dyn ReadSystem, words: &[&str]) -> Option<String> {
    disk.progress.record("");
    let remaining = disk.deadline.saturating_duration_since(Instant::now());
    let invocation = invoke(words.to_vec())
        .ok()?
        .timeout(remaining.max(super::ACCESS_TIME_LIMIT));
    let output = system.capture(&invocation, 512 << 20).ok()?;
    (output.ended == Ended::Exit(0)).then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

fn read_runs() -> Vec<RunRecord> {
    let items = HistoryDirectory::new(Path::new(STATE_DIRECTORY), true).read(&HistoryQuery::Runs(RunFilter::default()));
    let runs = items.into_iter().filter_map(|item| match item {
        HistoryItem::Run(run) => Some(*run),
        HistoryItem::Secret(_) | HistoryItem::Damage(_) => None,
    });
    runs.collect()
}

impl<'s> Surveyor<'s> {
    pub(super) fn fresh(&self) -> Option<&'s FreshHost> {
        self.request.fresh.as_ref()
    }

    /// Returns the rule that ignores an item, and records its use.
    pub(super) fn find_rule(&mut self, subject: Subject, name: &str) -> Option<Explanation> {
        let mut matching = self
            .rules
            .iter()
            .filter(|rule| rule.items.matches(subject, name))
            .peekable();
        let first = (*matching.peek()?).clone();
        self.survey.used_rules.extend(matching.cloned());
        Some(Explanation::Ignored(first))
    }

    pub(super) fn add(&mut self, item: Item) {
        self.add_with(item, State::Plain, None);
    }

    /// Adds an item with its state, and with the package that it belongs to.
    pub(super) fn add_with(&mut self, mut item: Item, state: State, provider: Option<usize>) {
        if item.is_imported() {
            item.explanation = self.find_rule(item.sort.subject(), &item.name).or(item.explanation);
        }
        let is_wanted =
            item.is_imported() || matches!(item.explanation, Some(Explanation::Ignored(_) | Explanation::Orphan));
        if !is_wanted && !self.request.lists_all {
            return;
        }
        if self.survey.items.len() >= MAX_ITEMS && !item.sort.is_access() {
            return self.add_gap(format!("the list ends after {MAX_ITEMS} items"));
        }
        let is_selected = match &self.request.contents {
            Contents::Nothing => false,
            Contents::Selected(patterns) => {
                item.explanation.is_none() && patterns.iter().any(|pattern| selects(pattern, &item))
            }
            Contents::WithoutSecrets | Contents::WithSecrets => true,
        };
        if is_selected && item.is_imported() {
            item.details = Some(Box::new(Details {
                state,
                package: provider.and_then(|index| self.added_package_of(index)),
                readers: Vec::new(),
                command: None,
            }));
        }
        self.survey.items.push(item);
    }

    pub(super) fn added_package_of(&self, package: usize) -> Option<String> {
        Some(self.database.packages[*self.installed_for.get(&package)?].name.clone())
    }

    pub(super) fn add_gap(&mut self, text: String) {
        if self.survey.gaps.len() < 20 && !self.survey.gaps.contains(&text) {
            self.survey.gaps.push(text);
        }
    }

    pub(super) fn explain_orphan(&self, part: &Effect) -> Option<Explanation> {
        self.coverage.is_orphaned(part).then_some(Explanation::Orphan)
    }

    /// Returns the explanation of access that was granted at this time. Neither packages nor commands of runs explain access.
    pub(super) fn explain_access(&self, time: Time) -> Option<Explanation> {
        if self.timeline.is_of_lab(time) && !self.timeline.is_clone {
            return Some(Explanation::Lab);
        }
        (self.fresh().is_none() && self.timeline.has_installed_access(time)).then_some(Explanation::Installation)
    }

    /// Returns the explanation of a path that was written at this time. `is_expected` is true if a package would write it.
    pub(super) fn explain_path(&self, path: &str, time: Time, is_expected: bool) -> Option<Explanation> {
        let (timeline, is_of_people) = (self.timeline, known::is_place_of_people(path));
        if let Some(explanation) = AbsPath::new(path)
            .ok()
            .and_then(|path| self.explain_orphan(&Effect::Path(path)))
        {
            return Some(explanation);
        }
        if timeline.is_of_lab(time) {
            return Some(Explanation::Lab);
        }
        let is_sudo = is_within(known::SUDO, path);
        // Archives bring old times of modification, but rarely to /etc.
        let is_trusted = !is_of_people || self.fresh().is_none() && (!timeline.is_restored || is_within("/etc", path));
        if time <= timeline.installed {
            return if is_sudo {
                self.explain_access(time)
            } else {
                is_trusted.then_some(Explanation::Installation)
            };
        }
        let is_plausible = |is_certain: bool| {
            !is_of_people || (is_certain || is_expected) && !known::is_sensitive(path) || self.database.mentions(path)
        };
        if !is_sudo
            && timeline.package_activity(time).is_some_and(is_plausible)
            && !self.coverage.is_no_longer_managed(path)
        {
            return Some(Explanation::Packages);
        }
        self.explain_by_run(path, time).filter(|_| !is_sudo)
    }

    pub(super) fn explain_by_run(&self, name: &str, time: Time) -> Option<Explanation> {
        (self.timeline.is_of_run(time) && !self.coverage.is_no_longer_managed(name)).then_some(Explanation::Run)
    }

    fn finish(mut self) -> Survey {
        let timeline = self.timeline;
        let doubts = [
            (
                timeline.is_clone,
                "it ran before it got its machine ID, as a clone does".to_owned(),
            ),
            (
                timeline.is_restored,
                "many of its files are copies, as after a restore".to_owned(),
            ),
            (
                self.late_image_files > 0 && !timeline.is_clone,
                "its image was changed long after the installation".to_owned(),
            ),
        ];
        self.survey
            .doubts
            .extend(doubts.into_iter().filter_map(|(is_true, text)| is_true.then_some(text)));
        self.survey.installed = (timeline.installed / 1000).try_into().unwrap_or_default();
        let is_named = |(point, _): &(&String, &String)| {
            !known::is_skipped(point)
                && !known::is_generated(point)
                && !is_within("/var/lib/docker /var/lib/kubelet", point)
        };
        let foreign = self.disk.foreign.iter().filter(is_named).take(100);
        self.survey.not_examined.truncate(100);
        self.survey
            .not_examined
            .extend(foreign.map(|(point, kind)| format!("{point} ({kind})")));
        let mut sorted = BTreeMap::new();
        for item in self.survey.items {
            sorted
                .entry((item.sort, item.name.clone(), item.evidence.clone()))
                .or_insert(item);
        }
        self.survey.items = sorted.into_values().collect();
        self.survey
    }
}

/// Returns whether a pattern of `--rust` selects an item. The name of a user also selects its keys, groups and file of `sudo`.
fn selects(pattern: &str, item: &Item) -> bool {
    match item.sort {
        _ if matches_glob(pattern, &item.name) => true,
        Sort::Key => item.name.split('/').next() == Some(pattern),
        Sort::Sudo if item.name.strip_prefix("/etc/sudoers.d/") == Some(pattern) => true,
        Sort::Membership => item.name.rsplit('/').next() == Some(pattern),
        sort => sort.subject() == Subject::Path && pattern.starts_with('/') && covers_path(pattern, &item.name),
    }
}
