//! Paths whose role on a host is known.

use super::names::{file_name, is_listed, is_within, parent};
use crate::words::glob::matches_glob;

/// Directories that a survey does not enter: volatile data, documentation, and the records of the package managers.
const SKIPPED: &str = "/dev /lost+found /proc /run /snap /sys /tmp /usr/share/doc /usr/share/info /usr/share/lintian \
    /usr/share/locale /usr/share/man /usr/lib/sysimage /var/backups /var/cache /var/crash /var/lib/apt /var/lib/dpkg \
    /var/lib/mesos-iac /var/lib/private /var/lib/rpm /var/lib/systemd /var/lib/ucf /var/lock /var/log /var/mail /var/run \
    /var/snap /var/spool /var/tmp";

/// Directories that every host has, although no package may own them.
const FRAME: &str = "/boot /etc /etc/opt /home /media /mnt /opt /root /srv /usr /usr/local /usr/local/bin /usr/local/etc \
    /usr/local/games /usr/local/include /usr/local/lib /usr/local/libexec /usr/local/man /usr/local/sbin /usr/local/share \
    /usr/local/share/man /usr/local/src /var /var/backups /var/cache /var/lib /var/local /var/log /var/mail /var/opt /var/spool";

/// Paths that the system writes again and again, that differ on each machine, or that a survey reads as records.
const GENERATED: &str = "/.autorelabel /.dockerenv /boot/efi /boot/grub /boot/grub2 /boot/loader /etc/.etckeeper /etc/.git \
    /etc/.gitignore /etc/.pwd.lock /etc/.updated \
    /etc/adjtime /etc/aliases.db /etc/alternatives /etc/apparmor.d/cache /etc/apt/apt.conf.d/01autoremove-kernels \
    /etc/blkid.tab /etc/ca-certificates.conf /etc/console-setup /etc/dnf/plugins/versionlock.list \
    /etc/yum/pluginconf.d/versionlock.list /etc/zypp/locks /etc/fstab /etc/group /etc/gshadow /etc/hostname /etc/hosts \
    /etc/ld.so.cache /etc/lvm/archive /etc/lvm/backup /etc/machine-id /etc/mailcap /etc/mtab /etc/passwd \
    /etc/pki/ca-trust/extracted /etc/security/opasswd /etc/selinux/targeted /etc/shadow /etc/shells \
    /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/java /etc/ssl/certs/ssl-cert-snakeoil.pem \
    /etc/ssl/private/ssl-cert-snakeoil.key /etc/subgid /etc/subuid /etc/udev/hwdb.bin /initrd.img /initrd.img.old \
    /usr/lib/locale/locale-archive /usr/lib/udev/hwdb.bin /usr/local/sbin/mesos-iac-agent /var/.updated \
    /var/lib/mesos-iac-lab.lines /var/lib/shells.state /var/lock /var/run /vmlinuz /vmlinuz.old";

/// The same, as patterns.
const GENERATED_PATTERNS: &str = "/boot/initr* /etc/group- /etc/gshadow- /etc/nginx/modules-enabled/*.removed \
    /etc/passwd- /etc/rc?.d /etc/shadow- /etc/sub?id- \
    /etc/ssh/ssh_host_*_key /etc/ssh/ssh_host_*_key.pub \
    /etc/systemd/system/mesos-iac-pull* /etc/systemd/system/mesos-iac-undo* /usr/lib/modules/*/modules.*";

/// Names that tools leave anywhere.
const LITTER: &str = "__pycache__ lost+found *.dpkg-* *.ucf-* *.rpmnew *.rpmorig *.rpmsave .*.sw? *~ .mesos-iac-*";

/// Names that shells and tools leave in a home.
const HOME_LITTER: &str = ".*_history .ansible .bash_logout .cache .lesshst .motd_shown .pki .rnd .selected_editor \
    .sudo_as_admin_successful .viminfo .wget-hsts known_hosts known_hosts.old";

/// The places in which people work. Elsewhere, the time of a file is enough to explain it.
const PLACES_OF_PEOPLE: &str = "/etc /home /media /mnt /opt /root /srv /usr/local /var/local /var/opt /var/www";

/// The places whose files grant access or run as root. The time of an installation of packages does not explain them.
const SENSITIVE: &str = "/etc/cron.d /etc/cron.daily /etc/cron.hourly /etc/cron.monthly /etc/cron.weekly /etc/profile.d \
    /etc/ssh /etc/sudoers /etc/sudoers.d /etc/systemd/system /usr/local/bin /usr/local/sbin";

/// The places of logs, backups, queues and caches. A survey lists their directories, but no files.
pub(super) const WORK_PLACES: &str = "/var/backups /var/cache /var/log /var/mail /var/spool";

/// The directories there that programs of the system create when they first run.
pub(super) const WORK_OF_SYSTEM: &str = "/var/backups/mesos-iac /var/cache/PackageKit /var/cache/app-info /var/cache/ldconfig \
    /var/cache/libdnf5 /var/cache/man /var/cache/mesos-iac /var/cache/private /var/cache/swcatalog /var/cache/yum /var/cache/zypp \
    /var/log/journal /var/log/private /var/spool/cron";

/// The places in which people keep settings and scripts. Elsewhere, a program may write any file.
const PLACES_OF_SETTINGS: &str = "/bin /etc /lib/systemd /sbin /usr/bin /usr/lib/systemd /usr/local/bin /usr/local/etc \
    /usr/local/lib/systemd /usr/local/sbin /usr/local/share/ca-certificates /usr/sbin /usr/share/keyrings /var/lib/systemd/linger";

pub(crate) const UNITS: &str = "/etc/systemd/system";

/// The directories in which people put units.
const UNIT_DIRECTORIES: &str =
    "/etc/systemd/system /lib/systemd/system /usr/lib/systemd/system /usr/local/lib/systemd/system";

pub(crate) const SUDO: &str = "/etc/sudoers /etc/sudoers.d";

fn matches_any(patterns: &str, text: &str) -> bool {
    patterns.split_whitespace().any(|pattern| {
        // Most names fail this cheap test.
        let mut literals = pattern.split(['*', '?']);
        literals.all(|literal| text.contains(literal)) && matches_glob(pattern, text)
    })
}

pub(super) fn is_skipped(path: &str) -> bool {
    static TOPS: std::sync::LazyLock<Vec<&str>> = std::sync::LazyLock::new(|| SKIPPED.split_whitespace().collect());
    TOPS.iter().any(|top| super::names::is_at_or_below(top, path))
}

pub(super) fn is_in_work_place(path: &str) -> bool {
    path.starts_with("/var/") && is_within(WORK_PLACES, parent(path))
}

pub(super) fn is_frame(path: &str) -> bool {
    is_listed(FRAME, path)
}

pub(super) fn is_generated(path: &str) -> bool {
    is_within(GENERATED, path) || matches_any(GENERATED_PATTERNS, path) || is_litter(path)
}

pub(super) fn is_litter(path: &str) -> bool {
    matches_any(LITTER, file_name(path)) && !is_within(SUDO, path)
}

pub(super) fn is_home_litter(path: &str) -> bool {
    matches_any(HOME_LITTER, file_name(path))
}

pub(super) fn is_place_of_people(path: &str) -> bool {
    is_within(PLACES_OF_PEOPLE, path)
        || is_listed("/ /var /var/lib", parent(path))
        || !is_within("/boot /usr /var", path)
}

pub(super) fn is_place_of_settings(path: &str) -> bool {
    is_within(PLACES_OF_SETTINGS, path)
}

/// Returns whether a client of ACME may renew a file.
pub(crate) fn is_certificate(path: &str) -> bool {
    is_listed("cer crt key pem", path.rsplit('.').next().unwrap_or_default())
        && !is_within(
            "/etc/apt /etc/pki/ca-trust /usr/local/share/ca-certificates /usr/share/keyrings",
            path,
        )
}

pub(super) fn is_sensitive(path: &str) -> bool {
    is_within(SENSITIVE, path)
}

/// Returns the unit that a file defines. systemd makes a unit from each script in `/etc/init.d`.
pub(crate) fn unit_of_file(path: &str) -> Option<String> {
    match parent(path) {
        "/etc/init.d" => Some(format!("{}.service", file_name(path))),
        directory => is_listed(UNIT_DIRECTORIES, directory).then(|| file_name(path).to_owned()),
    }
}
