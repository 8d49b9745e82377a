//! Reads the database and the logs of dpkg.

use super::database::{Database, Origin, Package, Window};
use super::disk::{Disk, MD5_LENGTH, SECOND, Time};
use super::known::{is_in_work_place, is_skipped};
use super::names::{file_name, is_listed, parent};
use crate::words::date::days_since_1970;
use crate::words::glob::matches_glob;
use std::collections::{HashMap, HashSet};

pub(super) const STATUS: &str = "/var/lib/dpkg/status";
const INFO: &str = "/var/lib/dpkg/info";

/// The packages that installers and images add, although their priority is low.
const USUAL: &str = "acpi-support-base acpid amd64-microcode busybox cloud-* console-setup cryptsetup* discover efibootmgr \
    firmware-* grub* initramfs-tools* installation-report intel-microcode keyboard-configuration laptop-detect linux-* lvm2 \
    mdadm openssh-server os-prober shim-* task-* ubuntu-* usbutils zstd";

/// Time zones differ from UTC by multiples of this time.
const ZONE_STEP: Time = 900 * SECOND;

/// The number of logs that logrotate keeps.
const KEPT_LOGS: usize = 12;

pub(super) fn read(disk: &Disk) -> Database {
    let mut database = Database::new("dpkg");
    for stanza in disk.text(STATUS).split("\n\n") {
        add_package(&mut database, disk, stanza);
    }
    let diversions = disk.text("/var/lib/dpkg/diversions");
    for diversion in diversions.lines().collect::<Vec<_>>().chunks_exact(3) {
        let paths = [0, 1].map(|index| database.real_path(disk, diversion[index]));
        if diversion[2] == ":" {
            database
                .local_diversions
                .insert(diversion[0].to_owned(), diversion[1].to_owned());
            // A person's file may now have the path.
            database.paths.remove(&paths[0]);
            database.diverted.insert(paths[1].clone());
        } else {
            database.diverted.extend(paths);
        }
    }
    add_ucf_files(&mut database, disk);
    // The script of sshd passes a person's settings to ucf as its own.
    if let Some(model) = database.paths.get("/usr/share/openssh/sshd_config").cloned()
        && let Some(settings) = database.paths.get_mut("/etc/ssh/sshd_config")
    {
        settings.digest = model.digest;
    }
    add_links_of_apache(&mut database, disk);
    add_links_of_php(&mut database, disk);
    database.add_scripted_copies();
    mark_excluded_paths(&mut database, disk);
    add_logs(&mut database, disk);
    database
}

pub(super) fn field<'s>(stanza: &'s str, name: &str) -> &'s str {
    let values = stanza
        .lines()
        .filter_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    values.into_iter().next().unwrap_or_default()
}

fn names_in(relations: &str) -> Vec<String> {
    let names = relations
        .split([',', '|'])
        .filter_map(|one| one.trim().split([' ', ':']).next());
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

fn add_package(database: &mut Database, disk: &Disk, stanza: &str) {
    let (name, status) = (field(stanza, "Package"), field(stanza, "Status"));
    if name.is_empty() || status.ends_with(" not-installed") {
        return;
    }
    let qualified = format!("{INFO}/{name}:{}", field(stanza, "Architecture"));
    let info = match disk.stat(&format!("{qualified}.list")) {
        Some(_) => qualified,
        None => format!("{INFO}/{name}"),
    };
    // dpkg also rewrites a list if another package takes over one of its paths.
    let listed = disk.modified(&format!("{info}.list")).unwrap_or_default();
    let unpacked = disk
        .stat(&format!("{info}.md5sums"))
        .map_or(listed, |digests| digests.changed.min(listed));
    let (index, priority) = (database.packages.len(), field(stanza, "Priority"));
    let is_removed = status.ends_with(" config-files");
    let source = field(stanza, "Source")
        .split(' ')
        .next()
        .filter(|source| !source.is_empty());
    database.packages.push(Package {
        // A removed package only explains its remaining files.
        name: if is_removed { String::new() } else { name.to_owned() },
        source: source.unwrap_or(name).to_owned(),
        is_essential: priority == "required" || field(stanza, "Essential") == "yes" || name == "apt",
        is_usual: is_listed("important standard", priority)
            || USUAL.split_whitespace().any(|usual| matches_glob(usual, name)),
        is_held: status.starts_with("hold "),
        unpacked,
        depends: [field(stanza, "Depends"), field(stanza, "Pre-Depends")]
            .map(names_in)
            .concat(),
        recommends: names_in(field(stanza, "Recommends")),
        provides: names_in(field(stanza, "Provides")),
        ..Package::default()
    });
    let list = disk.text(&format!("{info}.list"));
    let work = list.lines().filter(|path| is_in_work_place(path));
    database.work_directories.extend(work.map(str::to_owned));
    for path in list.lines().filter(|path| *path != "/." && !is_skipped(path)) {
        database.own(disk, path, index).is_optional = is_removed;
    }
    for line in disk.text(&format!("{info}.md5sums")).lines() {
        let Some((digest, path)) = line.split_once("  ") else {
            continue;
        };
        let path = format!("/{}", path.trim_start_matches("./"));
        if !is_skipped(&path) {
            let path = database.real_path(disk, &path);
            // Another package may have taken over the path.
            if let Some(owned) = database.paths.get_mut(&path).filter(|owned| owned.package == index) {
                owned.digest = Some(digest.to_owned());
            }
        }
    }
    let conffiles = stanza.lines().skip_while(|line| *line != "Conffiles:").skip(1);
    for line in conffiles.map_while(|line| line.strip_prefix(' ')) {
        let plain = line
            .trim_end_matches(" remove-on-upgrade")
            .trim_end_matches(" obsolete");
        let Some((path, digest)) = plain.rsplit_once(' ') else {
            continue;
        };
        let owned = database.own(disk, path, index);
        let is_current = plain == line && !is_removed;
        if is_current || owned.digest.is_none() {
            (owned.package, owned.origin, owned.is_optional) = (index, Origin::Configuration, !is_current);
            owned.digest = (digest.len() == MD5_LENGTH).then(|| digest.to_owned());
        }
    }
    for script in ["preinst", "postinst"] {
        database.add_script(index, &disk.text(&format!("{info}.{script}")));
    }
}

fn add_ucf_files(database: &mut Database, disk: &Disk) {
    let registry = disk.text("/var/lib/ucf/registry");
    let split = |line| str::split_once(line, char::is_whitespace).map(|(first, path)| (path.trim(), first));
    let owners: HashMap<&str, &str> = registry.lines().filter_map(split).collect();
    let digests = disk.text("/var/lib/ucf/hashfile");
    for (digest, path) in digests.lines().filter_map(|line| line.split_once(char::is_whitespace)) {
        let path = path.trim();
        let package = owners.get(path).and_then(|name| database.index_of(name));
        if let Some(index) = package
            .or_else(|| database.find_provider(path))
            .or(database.index_of("ucf"))
        {
            let owned = database.own(disk, path, index);
            (owned.digest, owned.origin) = (Some(digest.to_owned()), Origin::Copied);
            owned.is_optional = package.is_none();
        }
    }
}

/// Adds the links that `a2dismod`, `a2dissite` and `a2disconf` have removed.
fn add_links_of_apache(database: &mut Database, disk: &Disk) {
    let Some(package) = database.index_of("apache2") else {
        return;
    };
    for (sort, directory) in [("module", "mods"), ("site", "sites"), ("conf", "conf")] {
        for (record, _) in disk.list(&format!("/var/lib/apache2/{sort}/disabled_by_admin")) {
            for ending in ["conf", "load"] {
                let path = |state| format!("/etc/apache2/{directory}-{state}/{}.{ending}", file_name(&record));
                database
                    .scripted_links
                    .insert(path("enabled"), (path("available"), package));
            }
        }
    }
}

/// Adds the links that `phpdismod` has removed.
fn add_links_of_php(database: &mut Database, disk: &Disk) {
    let Some(package) = database.index_of("php-common") else {
        return;
    };
    let versions = disk.list("/var/lib/php/modules");
    for (server, _) in versions.iter().flat_map(|(version, _)| disk.list(version)) {
        for (record, _) in disk.list(&format!("{server}/disabled_by_admin")) {
            let (version, module) = (file_name(parent(&server)), file_name(&record));
            let target = format!("/etc/php/{version}/mods-available/{module}.ini");
            let text = disk.text(&target);
            let priority = text
                .lines()
                .find_map(|line| line.strip_prefix("; priority="))
                .unwrap_or("20");
            let link = format!(
                "/etc/php/{version}/{}/conf.d/{priority}-{module}.ini",
                file_name(&server)
            );
            database.scripted_links.insert(link, (target, package));
        }
    }
}

/// Marks the paths that the settings of dpkg keep off the disk.
fn mark_excluded_paths(database: &mut Database, disk: &Disk) {
    for (file, _) in disk.list("/etc/dpkg/dpkg.cfg.d") {
        for pattern in disk
            .text(&file)
            .lines()
            .filter_map(|line| line.strip_prefix("path-exclude"))
        {
            let pattern = pattern.trim_start_matches(['=', ' ']);
            let start = pattern.split(['*', '?', '[']).next().unwrap_or_default();
            for (path, owned) in &mut database.paths {
                owned.is_optional |= path.starts_with(start) && matches_glob(pattern, path);
            }
        }
    }
}

/// One run of dpkg, in local time.
#[derive(Debug, Default)]
struct LoggedRun {
    start: Time,
    end: Time,
    /// Each action with its package and time.
    actions: Vec<(String, String, Time)>,
    /// The time of the log file, if this run is its last.
    written: Option<Time>,
}

/// Converts `2024-05-01 12:00:00` to a time, as if it were in UTC.
pub(super) fn parse_time(text: &str) -> Option<Time> {
    let numbers = text
        .get(..19)?
        .split(['-', ' ', 'T', ':'])
        .map(|part| part.parse::<u16>().ok().map(Time::from));
    let [year, month, day, hour, minute, second] = numbers.collect::<Option<Vec<_>>>()?.try_into().ok()?;
    let days = days_since_1970(year, month, day)?;
    Some((((days * 24 + hour) * 60 + minute) * 60 + second) * SECOND)
}

fn parse_log(text: &str, runs: &mut Vec<LoggedRun>) {
    for line in text.lines() {
        let Some(time) = parse_time(line) else { continue };
        let words: Vec<&str> = line.split(' ').skip(2).collect();
        let pause = runs.last().map_or(Time::MAX, |run| (time - run.end).abs());
        let is_new = match words[..] {
            ["startup", _, "configure" | "triggers-only"] => pause > 2 * SECOND,
            ["startup", ..] => true,
            _ => pause > ZONE_STEP,
        };
        if is_new {
            runs.push(LoggedRun {
                start: time,
                ..LoggedRun::default()
            });
        }
        let Some(run) = runs.last_mut() else { continue };
        run.end = time;
        if let [action @ ("install" | "upgrade" | "remove"), package, old_version, ..] = words[..] {
            // apt removes some packages for a moment when it upgrades the system.
            let action = if action == "install" && old_version != "<none>" {
                "upgrade"
            } else {
                action
            };
            let name = package.split(':').next().unwrap_or(package);
            run.actions.push((action.to_owned(), name.to_owned(), time));
        }
    }
}

/// Returns the files of a log, oldest first.
fn log_files(disk: &Disk, directory: &str, name: &str) -> Vec<(String, Time)> {
    let mut files = std::collections::BTreeSet::new();
    for (path, stat) in disk.list(directory) {
        if file_name(&path).starts_with(name) {
            files.insert((stat.modified, path));
        }
    }
    files.into_iter().map(|(time, path)| (path, time)).collect()
}

/// Returns the offset of the time zone if `local` and `real` are nearly the same moment.
fn find_offset(local: Time, real: Time, tolerance: Time) -> Option<Time> {
    let offset = (local - real + ZONE_STEP / 2).div_euclid(ZONE_STEP) * ZONE_STEP;
    (offset.abs() <= 56 * ZONE_STEP && (local - real - offset).abs() <= tolerance).then_some(offset)
}

fn add_logs(database: &mut Database, disk: &Disk) {
    let (files, mut runs) = (log_files(disk, "/var/log", "dpkg.log"), Vec::new());
    for (path, written) in &files {
        parse_log(&disk.text(path), &mut runs);
        if let Some(run) = runs.last_mut() {
            run.written = run.written.or(Some(*written));
        }
    }
    let history = log_files(disk, "/var/log/apt", "history.log");
    let history: String = history.iter().map(|(path, _)| disk.text(path)).collect();
    let removals = history
        .lines()
        .filter(|line| line.starts_with("Commandline:") && (line.contains("remove") || line.contains("purge")));
    let named: HashSet<&str> = removals.flat_map(|line| line.split([' ', '\''])).collect();
    let indices: HashMap<String, usize> = database.packages.iter().map(|it| it.name.clone()).zip(0..).collect();
    // The log has local times. The file list of a package shows the true time of its latest entry.
    let (mut offset, mut seen) = (0, HashSet::new());
    for run in runs.iter().rev() {
        let unpacked = run.actions.iter().filter(|(_, name, _)| seen.insert(name.as_str()));
        let unpacked: Vec<_> = unpacked
            .filter_map(|(_, name, time)| Some((*time, database.packages[*indices.get(name)?].unpacked)))
            .collect();
        let by_log = run
            .written
            .and_then(|written| find_offset(run.end, written, 2 * SECOND));
        let by_list = unpacked
            .iter()
            .find_map(|(local, real)| find_offset(*local, *real, 60 * SECOND));
        offset = by_log.or(by_list).unwrap_or(offset);
        let (start, end) = (run.start - offset, run.end - offset);
        let first_list = unpacked
            .iter()
            .map(|(_, real)| *real)
            .filter(|real| *real >= start)
            .min();
        let exact_end = run.written.filter(|_| by_log.is_some());
        database.windows.push(Window {
            possible: (start, exact_end.unwrap_or(end + SECOND)),
            certain: (
                first_list.unwrap_or(Time::MAX).min(start + SECOND),
                exact_end.unwrap_or(end),
            ),
        });
        for (action, name, time) in run.actions.iter().rev() {
            match (
                action.as_str(),
                indices.get(name).map(|index| &mut database.packages[*index]),
            ) {
                ("install", Some(package)) => package.added = package.added.or(Some(time - offset + SECOND)),
                ("upgrade", Some(package)) => package.is_older_than_log = files.len() <= KEPT_LOGS,
                ("remove", None) if named.contains(name.as_str()) => {
                    database.removed.entry(name.clone()).or_insert(time - offset + SECOND);
                }
                // A person has only tried the package.
                ("install", None) => drop(database.removed.remove(name)),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::disk::Progress;
    use super::*;
    use crate::damaged_input::check_text;

    #[test]
    fn times_of_the_log_match_those_of_date() {
        assert_eq!(parse_time("1970-01-01 00:00:01 x"), Some(SECOND));
        assert_eq!(parse_time("2024-02-29 23:59:59"), Some(1_709_251_199 * SECOND));
        assert_eq!(parse_time("2026-12-30 11:00"), None);
    }

    #[test]
    fn offset_is_that_of_a_time_zone() {
        let real = 1_709_251_199 * SECOND;
        assert_eq!(
            find_offset(real + 19_800 * SECOND - 400, real, SECOND),
            Some(19_800 * SECOND)
        );
        assert_eq!(
            find_offset(real - 28_800 * SECOND, real, SECOND),
            Some(-28_800 * SECOND)
        );
        assert_eq!(find_offset(real + 300 * SECOND, real, SECOND), None);
        assert_eq!(find_offset(real + 86_400 * SECOND, real, SECOND), None);
    }

    fn disk_without_packages() -> Disk {
        Disk {
            foreign: ["/etc", "/var"].map(|path| (path.to_owned(), "nfs".to_owned())).into(),
            progress: Progress::new(),
            deadline: std::time::Instant::now(),
        }
    }

    #[test]
    fn damaged_status_causes_no_panic() {
        let stanza = "Package: shop\nStatus: hold ok installed\nArchitecture: all\nSource: größe (1.0)\n\
            Depends: a:any (>= 1) | b, c\nConffiles:\n /etc/shop/é 0123456789abcdef0123456789abcdef obsolete\n";
        let disk = disk_without_packages();

        check_text(&[stanza], |stanza| {
            let mut database = Database::new("dpkg");
            add_package(&mut database, &disk, stanza);
            database.paths.into_keys().next().ok_or("missing conffile")
        });
    }

    #[test]
    fn damaged_log_causes_no_panic() {
        let log = "2024-02-29 23:59:59 startup archives unpack\n2024-03-01 00:00:00 install shop:all <none> 1.0\n";
        check_text(&[log], |log| {
            let mut runs = Vec::new();
            parse_log(log, &mut runs);
            runs.pop().and_then(|mut run| run.actions.pop()).ok_or("missing action")
        });
    }

    #[test]
    fn overlong_path_does_not_overflow_the_stack() {
        let path = "/etc".repeat(100_000);
        assert_eq!(Database::new("dpkg").real_path(&disk_without_packages(), &path), path);
    }
}
