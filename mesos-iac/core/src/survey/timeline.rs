//! The times at which the installation, the package manager and runs wrote to a host.

use super::database::{Database, Window};
use super::disk::{Disk, Kind, SECOND, Stat, Time};
use crate::state::STATE_DIRECTORY;
use crate::state::history::RunRecord;

/// The file in which the lab lists the lines that it has added to `/etc/hosts` and to files of keys. It is written last.
pub(super) const LAB_LINES: &str = "/var/lib/mesos-iac-lab.lines";

/// Paths that an installer writes at its end.
const INSTALLER_LOGS: [&str; 4] = [
    "/var/log/installer",
    "/var/log/anaconda",
    "/root/anaconda-ks.cfg",
    "/var/log/YaST2",
];

/// Paths that only a running system writes.
const SIGNS_OF_LIFE: [&str; 5] = [
    "/var/lib/systemd/linger",
    "/var/lib/systemd/random-seed",
    "/var/lib/systemd/timers",
    "/var/lib/systemd/timesync",
    STATE_DIRECTORY,
];

/// Time from the first account to the end of an ordinary installation.
const INSTALLATION_LENGTH: Time = 30 * 60 * SECOND;

/// Time in which the scripts of a package may run after its files are unpacked, if no log says more.
const UNLOGGED_LENGTH: Time = 300 * SECOND;

/// Times of files lag behind the clock by up to one tick of the kernel.
const TICK: Time = 10;

#[derive(Debug, Default)]
pub(super) struct Timeline {
    /// End of the installation.
    pub(super) installed: Time,
    /// The latest time at which an installation without further changes of its image would have ended.
    pub(super) usual_end: Time,
    /// Start and end of the lab's setup.
    lab: Option<(Time, Time)>,
    packages: Vec<Window>,
    runs: Vec<(Time, Time)>,
    /// True if the host ran before it got its machine ID.
    pub(super) is_clone: bool,
    /// True if the files have been copied, so that only their times of modification are left.
    pub(super) is_restored: bool,
}

fn contains((start, end): (Time, Time), time: Time) -> bool {
    (start.saturating_sub(TICK)..=end).contains(&time)
}

impl Timeline {
    pub(super) fn read(disk: &Disk, database: &Database, runs: &[RunRecord]) -> Self {
        let first_account = disk.modified("/etc/.pwd.lock").or_else(|| disk.modified("/etc/passwd"));
        let usual_end = first_account.unwrap_or_default() + INSTALLATION_LENGTH;
        let identified = disk.modified("/etc/machine-id").unwrap_or(usual_end);
        let lab = disk.modified(LAB_LINES).map(|end| (end - 10 * SECOND, end));
        let lab = lab.map(|(start, end)| (identified.min(end).max(start) - 100, end));
        let first_life = find_first_life(disk).unwrap_or(Time::MAX);
        // The first boot can write its first files shortly before its ID.
        let has_lived = |path| {
            disk.modified(path)
                .is_some_and(|time| first_life < time && time < identified)
        };
        let is_clone =
            first_life < identified - 120 * SECOND || ["/etc/passwd", super::dpkg::STATUS].into_iter().any(has_lived);
        let installer = INSTALLER_LOGS.iter().filter_map(|path| disk.modified(path)).max();
        let installer = installer.filter(|end| *end < first_life && *end < identified + 24 * 3600 * SECOND);
        let mut timeline = Self {
            installed: if is_clone {
                first_life
            } else {
                identified.max(installer.unwrap_or_default())
            },
            usual_end,
            lab,
            packages: database.windows.clone(),
            is_clone,
            ..Self::default()
        };
        // rpm has a record of each transaction.
        for package in database.packages.iter().filter(|_| database.tool == "dpkg") {
            let time = package.unpacked;
            if time > timeline.installed && timeline.package_activity(time).is_none() {
                timeline.packages.push(Window {
                    possible: (time - SECOND, time + UNLOGGED_LENGTH),
                    certain: (time, time),
                });
            }
        }
        for run in runs.iter().filter(|run| !run.changes.is_empty()) {
            let [start, end] = [run.started, run.ended.unwrap_or(run.started)].map(u64::cast_signed);
            timeline.runs.push((start, end));
        }
        timeline.is_restored = timeline.has_lost_change_times(disk, database);
        timeline
    }

    /// Returns whether many programs have changed since the package manager wrote them.
    fn has_lost_change_times(&self, disk: &Disk, database: &Database) -> bool {
        let programs = disk.list("/usr/bin");
        let late = programs.iter().filter(|(path, stat)| {
            let unpacked = database
                .paths
                .get(path)
                .map(|owned| database.packages[owned.package].unpacked);
            stat.kind == Kind::File
                && stat.changed > unpacked.unwrap_or_default().max(self.installed) + SECOND
                && self.package_activity(stat.changed).is_none()
        });
        late.count() * 10 > programs.len()
    }

    /// Returns the time of the latest change of an entry. Unlike the time of modification, no archive can set it.
    pub(super) const fn written(&self, stat: &Stat) -> Time {
        if self.is_restored { stat.modified } else { stat.changed }
    }

    /// Like [`written`](Self::written), but ignores a package that has only set the permissions of a person's file.
    pub(super) fn authored(&self, stat: &Stat) -> Time {
        let is_of_person = |time| time > self.installed && self.package_activity(time).is_none();
        let written = self.written(stat);
        match self.package_activity(written) {
            Some(_) if is_of_person(stat.modified) && is_of_person(self.created(stat)) => stat.modified,
            _ => written,
        }
    }

    pub(super) fn created(&self, stat: &Stat) -> Time {
        stat.created.filter(|_| !self.is_restored).unwrap_or(stat.modified)
    }

    pub(super) fn is_of_lab(&self, time: Time) -> bool {
        self.lab.is_some_and(|window| contains(window, time))
    }

    /// Returns whether access that was granted at this time came with the installation. The first boot of a clone is a guess.
    pub(super) const fn has_installed_access(&self, time: Time) -> bool {
        time <= self.installed && (!self.is_clone || time <= self.usual_end)
    }

    /// Returns `None` if the package manager did not run at this time, and otherwise whether that is certain.
    pub(super) fn package_activity(&self, time: Time) -> Option<bool> {
        let windows = self.packages.iter().filter(|window| contains(window.possible, time));
        windows.map(|window| contains(window.certain, time)).max()
    }

    pub(super) fn is_of_run(&self, time: Time) -> bool {
        self.runs.iter().any(|window| contains(*window, time))
    }
}

/// Returns the earliest time at which the system is known to have run.
fn find_first_life(disk: &Disk) -> Option<Time> {
    const SECONDS_IN_RECORD: std::ops::Range<usize> = 340..344;
    let journals = disk.list("/var/log/journal").into_iter().map(|(_, stat)| stat);
    let signs = SIGNS_OF_LIFE.iter().filter_map(|path| disk.stat(path)).chain(journals);
    let logins = ["/var/log/wtmp", "/var/log/wtmp.1"].into_iter().filter_map(|path| {
        let bytes = disk.read(path, 64 << 20)?;
        let seconds = u32::from_ne_bytes(bytes.get(SECONDS_IN_RECORD)?.try_into().ok()?);
        // The record has no fraction, and must not predate the files of the first boot.
        (seconds > 1_000_000_000).then(|| (Time::from(seconds) + 1) * SECOND)
    });
    let times = signs.map(|stat| stat.created.unwrap_or(Time::MAX).min(stat.modified));
    times.chain(logins).min()
}
