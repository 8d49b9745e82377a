//! The accounts and directories that every installation of a distribution family has.
//!
//! The accounts of Debian are those of its package `base-passwd`, and those of Red Hat are those of its package `setup`.

use super::{FileSystemNode, State};
use crate::model::{Account, Family, GroupEntry};
use crate::words::AbsPath;

/// The standard contents of a system. Each list is separated by white space.
struct Standard {
    /// Users other than root, each as `NAME:UID:GROUP:HOME`.
    users: &'static str,
    /// Groups other than root, each as `NAME:GID`.
    groups: &'static str,
    shell: &'static str,
    directories: &'static str,
}

const DIRECTORIES: &str = "/ /boot /etc /etc/cron.d /etc/cron.daily /etc/default /etc/init.d /etc/logrotate.d \
    /etc/pam.d /etc/profile.d /etc/security /etc/security/limits.d /etc/skel /etc/ssh /etc/sysctl.d /etc/systemd \
    /etc/systemd/system /etc/tmpfiles.d /home /media /mnt /opt /root /run /srv /tmp /usr /usr/bin /usr/lib /usr/local \
    /usr/local/bin /usr/local/etc /usr/local/lib /usr/local/sbin /usr/local/share /usr/local/src /usr/sbin /usr/share \
    /usr/src /var /var/cache /var/lib /var/log /var/opt /var/spool /var/tmp";

const DEBIAN: Standard = Standard {
    users: "daemon:1:daemon:/usr/sbin bin:2:bin:/bin sys:3:sys:/dev games:5:games:/usr/games man:6:man:/var/cache/man \
        lp:7:lp:/var/spool/lpd mail:8:mail:/var/mail news:9:news:/var/spool/news uucp:10:uucp:/var/spool/uucp \
        proxy:13:proxy:/bin www-data:33:www-data:/var/www backup:34:backup:/var/backups list:38:list:/var/list \
        irc:39:irc:/run/ircd _apt:42:nogroup:/nonexistent nobody:65534:nogroup:/nonexistent",
    groups: "daemon:1 bin:2 sys:3 adm:4 tty:5 disk:6 lp:7 mail:8 news:9 uucp:10 man:12 proxy:13 kmem:15 dialout:20 \
        fax:21 voice:22 cdrom:24 floppy:25 tape:26 sudo:27 audio:29 dip:30 www-data:33 backup:34 operator:37 list:38 \
        irc:39 src:40 shadow:42 utmp:43 video:44 sasl:45 plugdev:46 staff:50 games:60 users:100 nogroup:65534",
    shell: "/usr/sbin/nologin",
    directories: "/etc/apt /etc/apt/apt.conf.d /etc/apt/preferences.d /etc/apt/sources.list.d /etc/ssh/sshd_config.d \
        /var/backups /var/mail",
};

const RED_HAT: Standard = Standard {
    users: "bin:1:bin:/bin daemon:2:daemon:/sbin adm:3:adm:/var/adm lp:4:lp:/var/spool/lpd mail:8:mail:/var/spool/mail \
        operator:11:root:/root games:12:users:/usr/games ftp:14:ftp:/var/ftp nobody:65534:nobody:/",
    groups: "bin:1 daemon:2 sys:3 adm:4 tty:5 disk:6 lp:7 mem:8 kmem:9 wheel:10 cdrom:11 mail:12 man:15 dialout:18 \
        floppy:19 games:20 tape:33 video:39 ftp:50 lock:54 audio:63 users:100 nobody:65534",
    shell: "/sbin/nologin",
    directories: "/etc/dnf /etc/pki /etc/pki/rpm-gpg /etc/sysconfig /etc/yum.repos.d /var/spool/mail",
};

/// The part that SUSE and Photon have in common.
const OTHER_RPM: Standard = Standard {
    users: "nobody:65534:nobody:/",
    groups: "users:100 nobody:65534",
    shell: "/sbin/nologin",
    directories: "/etc/sysconfig",
};

impl Standard {
    /// A fake host of an unknown family gets the contents of Debian.
    const fn of(family: Option<Family>) -> &'static Self {
        match family {
            None | Some(Family::Debian) => &DEBIAN,
            Some(Family::RedHat) => &RED_HAT,
            Some(_) => &OTHER_RPM,
        }
    }

    fn groups(&self) -> impl Iterator<Item = (&'static str, GroupEntry)> {
        self.groups.split_whitespace().filter_map(|group| {
            let (name, gid) = group.split_once(':')?;
            let (gid, members) = (gid.parse().ok()?, Vec::new());
            Some((name, GroupEntry { gid, members }))
        })
    }

    fn users(&self) -> impl Iterator<Item = (&'static str, Account)> {
        self.users.split_whitespace().filter_map(|user| {
            let [name, uid, group, home] = user.split(':').collect::<Vec<_>>().try_into().ok()?;
            let account = Account {
                uid: uid.parse().ok()?,
                gid: self
                    .groups()
                    .find(|(name, _)| *name == group)
                    .map_or(0, |(_, group)| group.gid),
                group: group.to_owned(),
                comment: name.to_owned(),
                home: home.to_owned(),
                shell: self.shell.to_owned(),
                groups: Vec::new(),
            };
            Some((name, account))
        })
    }

    fn directories(&self) -> impl DoubleEndedIterator<Item = AbsPath> {
        let all = DIRECTORIES
            .split_whitespace()
            .chain(self.directories.split_whitespace());
        all.filter_map(|path| AbsPath::new(path).ok())
    }
}

impl State {
    /// Adds the standard contents of a family. Keeps the entries that already exist.
    pub(super) fn add_standard_contents(&mut self, family: Option<Family>) {
        let standard = Standard::of(family);
        for (name, group) in standard.groups() {
            self.machine.groups.entry(name.to_owned()).or_insert(group);
        }
        for (name, account) in standard.users() {
            self.machine.users.entry(name.to_owned()).or_insert(account);
        }
        for path in standard.directories() {
            self.nodes.entry(path).or_insert(FileSystemNode::Directory);
        }
    }

    /// Removes the standard contents of a family, except those that a test has changed or filled.
    pub(super) fn remove_standard_contents(&mut self, family: Option<Family>) {
        let standard = Standard::of(family);
        for (name, group) in standard.groups() {
            self.machine
                .groups
                .retain(|other, entry| other != name || *entry != group);
        }
        for (name, account) in standard.users() {
            self.machine
                .users
                .retain(|other, entry| other != name || *entry != account);
        }
        for path in standard.directories().rev() {
            let is_empty = !self.nodes.keys().any(|other| *other != path && other.is_within(&path));
            if is_empty && self.nodes.get(&path) == Some(&FileSystemNode::Directory) {
                self.nodes.remove(&path);
            }
        }
    }
}
