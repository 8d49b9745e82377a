//! Reads the database of rpm, through one query.

use super::database::{Database, Origin, Package, Window};
use super::disk::{Disk, SECOND, Time};
use super::dpkg::parse_time;
use super::item::Permissions;
use super::known::is_skipped;
use super::names::{file_name, is_listed};
use crate::words::glob::matches_glob;
use std::collections::{BTreeMap, BTreeSet};

/// Control characters separate the packages, their parts and the files, because scripts and names have line breaks.
pub(super) const QUERY: [&str; 4] = [
    "rpm",
    "--query",
    "--all",
    "--queryformat=%{NAME} %{INSTALLTID} %{INSTALLTIME} %{SOURCERPM}\x1f[%{REQUIRENAME} ]\x1f[%{PROVIDENAME} ]\x1f\
     %{PREIN}\n%{POSTIN}\n%{POSTTRANS}\x1f[%{FILEMODES}\t%{FILEUSERNAME}\t%{FILEGROUPNAME}\t%{FILEFLAGS}\t%{FILESTATES}\t\
     %{FILEVERIFYFLAGS}\t%{FILEDIGESTS}\t%{FILELINKTOS}\t%{FILENAMES}\x1d]\x1e",
];

/// The packages that every installation has, and those that installers and images add.
const ESSENTIAL: &str =
    "*-release basesystem bash coreutils dnf dnf5 filesystem gpg-pubkey rpm setup systemd tdnf yum zypper";
const USUAL: &str = "*-firmware NetworkManager* audit authselect* chrony cloud-* cronie dracut* e2fsprogs efibootmgr firewalld \
    grub2* grubby hostname initscripts* iproute* iputils irqbalance kbd kernel* kexec-tools langpacks-* less lshw lsscsi lvm2 \
    man-db microcode_ctl openssh* parted passwd patterns-* policycoreutils prefixdevname procps* python3-libselinux rootfiles \
    rpm-plugin-* rsyslog selinux-policy* sg3_utils* shadow* shim* sssd-* sudo tuned util-linux vim-minimal xfsprogs";

const CONFIGURATION: u32 = 1;
const MAY_BE_MISSING: u32 = 1 << 3;
const GHOST: u32 = 1 << 6;
const VERIFIES_DIGEST: u32 = 1;
/// The flags for owner, group and mode.
const VERIFIES_PERMISSIONS: u32 = 1 << 3 | 1 << 4 | 1 << 6;

/// Time for the scripts and triggers after the last package of a transaction, if no record has its end.
const AFTERMATH: Time = 60 * SECOND;

pub(super) fn parse(disk: &Disk, answer: &str) -> Database {
    let (mut database, mut transactions) = (Database::new("rpm"), BTreeMap::<Time, Time>::new());
    for record in answer.split('\x1e') {
        let parts: Vec<&str> = record.split('\x1f').collect();
        let [head, requires, provides, scripts, files] = parts[..] else {
            continue;
        };
        let [name, transaction, unpacked, source] = head.split(' ').collect::<Vec<_>>()[..] else {
            continue;
        };
        let [transaction, unpacked] =
            [transaction, unpacked].map(|text| Time::from(text.parse::<u32>().unwrap_or(0)) * SECOND);
        let end = transactions.entry(transaction).or_default();
        *end = unpacked.max(*end);
        let is_in = |list: &str| list.split_whitespace().any(|pattern| matches_glob(pattern, name));
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        let index = database.packages.len();
        database.packages.push(Package {
            name: name.to_owned(),
            source: source.rsplitn(3, '-').last().unwrap_or(name).to_owned(),
            is_essential: is_in(ESSENTIAL),
            is_usual: is_in(USUAL),
            unpacked: unpacked + SECOND,
            depends: words(requires),
            provides: words(provides),
            ..Package::default()
        });
        for file in files.split('\x1d') {
            add_file(&mut database, disk, index, file);
        }
        database.add_script(index, scripts);
    }
    database.add_scripted_copies();
    let ends = find_ends(disk);
    database.windows.extend(transactions.into_iter().map(|(start, last)| {
        let recorded = ends.range(last..last + 10 * AFTERMATH).next();
        Window {
            possible: (start, recorded.copied().unwrap_or(last + AFTERMATH)),
            certain: (start + SECOND, last),
        }
    }));
    database
}

/// Returns the times at which transactions have ended. The database has only the latest.
fn find_ends(disk: &Disk) -> BTreeSet<Time> {
    let files = ["/var/lib/rpm", "/usr/lib/sysimage/rpm"]
        .into_iter()
        .flat_map(|directory| disk.list(directory));
    let files = files.filter(|(path, _)| is_listed("Packages Packages.db rpmdb.sqlite", file_name(path)));
    let mut ends = BTreeSet::from_iter(files.map(|(_, stat)| stat.modified).max());
    for (path, _) in disk.list("/var/log") {
        if path.starts_with("/var/log/dnf.log") || path.starts_with("/var/log/dnf5.log") {
            ends.extend(disk.text(&path).lines().filter_map(parse_end));
        }
    }
    ends
}

/// Returns the end of the second in which a line of dnf reports the end of its work.
fn parse_end(line: &str) -> Option<Time> {
    if !line.ends_with(" Complete!") && !line.ends_with(" DNF5 finished") {
        return None;
    }
    let zone: Time = line.get(19..24).and_then(|zone| zone.parse().ok()).unwrap_or(0);
    Some(parse_time(line)? - (zone / 100 * 60 + zone % 100) * 60 * SECOND + SECOND)
}

fn add_file(database: &mut Database, disk: &Disk, package: usize, line: &str) {
    let fields: Vec<&str> = line.splitn(9, '\t').collect();
    let [mode, owner, group, flags, state, verified, digest, target, path] = fields[..] else {
        return;
    };
    if super::known::is_in_work_place(path) {
        database.work_directories.insert(path.to_owned());
    }
    // Other states mean that another file has replaced this one, or that it was never installed.
    if state != "0" || path == "/" || is_skipped(path) {
        return;
    }
    let number = |text: &str| {
        text.parse::<i64>()
            .map_or(0, |number| u32::try_from(number & 0xffff).unwrap_or(0))
    };
    let (flags, verified) = (number(flags), number(verified));
    let owned = database.own(disk, path, package);
    owned.is_optional = flags & (GHOST | MAY_BE_MISSING) != 0;
    if flags & GHOST != 0 {
        owned.origin = Origin::Ghost;
        return;
    }
    if flags & CONFIGURATION != 0 {
        owned.origin = Origin::Configuration;
    }
    owned.digest = (!digest.is_empty() && verified & VERIFIES_DIGEST != 0).then(|| digest.to_owned());
    owned.target = (!target.is_empty()).then(|| target.to_owned());
    owned.permissions = (verified & VERIFIES_PERMISSIONS == VERIFIES_PERMISSIONS).then(|| Permissions {
        owner: owner.to_owned(),
        group: group.to_owned(),
        mode: number(mode) & 0o7777,
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_dnf_is_read_in_its_time_zone() {
        for time in ["01:00:09+0100", "05:30:09+0530", "00:00:09Z"] {
            assert_eq!(
                parse_end(&format!("1970-01-01T{time} INFO Complete!")),
                Some(10 * SECOND)
            );
        }
        assert_eq!(parse_end("1970-01-01T00:00:09+0000 INFO Running transaction"), None);
    }
}
