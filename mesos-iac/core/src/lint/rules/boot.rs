use crate::kinds::{Directory, File, Symlink};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::{Entry, Level, Lint};
use crate::words::AbsPath;
use std::any::Any;

/// Lint for a file or directory that disappears at the next boot.
pub static LOST_AT_BOOT: Lint = Lint {
    name: "lost-at-boot",
    level: Level::Warning,
    summary: "a file or directory disappears at the next boot",
    page: include_str!("../pages/lost-at-boot.md"),
};

lint_rule!(check_volatile_paths => [&LOST_AT_BOOT]);

/// Directories that are stored in memory, and therefore lose their content at each boot.
const VOLATILE_DIRECTORIES: [&str; 4] = ["/dev/shm/", "/run/", "/var/lock/", "/var/run/"];

fn created_path(entry: &Entry) -> Option<&AbsPath> {
    let resource: &dyn Any = &*entry.resource;
    if let Some(file) = resource.downcast_ref::<File>() {
        return file.is_present().then(|| file.path());
    }
    if let Some(directory) = resource.downcast_ref::<Directory>() {
        return directory.is_present().then(|| directory.path());
    }
    let link = resource.downcast_ref::<Symlink>()?;
    link.target().map(|_| link.path())
}

/// Returns whether a file in `/etc/tmpfiles.d` creates the path at every boot.
fn is_recreated_at_boot(host: &LintHost<'_>, path: &AbsPath) -> bool {
    let path = path
        .as_str()
        .replace("/var/run/", "/run/")
        .replace("/var/lock/", "/run/lock/");
    let mut files = host.files_in("/etc/tmpfiles.d");
    files.any(|(_, file)| file.text.split_whitespace().any(|word| word == path))
}

fn check_volatile_paths(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for entry in host.catalog().resources() {
            let is_lost = |path: &&AbsPath| {
                VOLATILE_DIRECTORIES
                    .iter()
                    .any(|directory| path.as_str().starts_with(directory))
                    && !is_recreated_at_boot(host, path)
            };
            let Some(path) = created_path(entry).filter(is_lost) else {
                continue;
            };
            let finding = LOST_AT_BOOT
                .finding(format!("{path} disappears at the next boot"))
                .on(host.name())
                .of(&entry.id);
            cx.report(finding.hint(
                "let systemd create the path: set `RuntimeDirectory=` in the service's unit, or add a file to \
                 /etc/tmpfiles.d",
            ));
        }
    }
}
