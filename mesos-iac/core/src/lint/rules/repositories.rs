use crate::kinds::{AptRepository, YumRepository};
use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Level, Lint};
use crate::words::ResourceId;

/// Lint for a repository whose packages are installed without a signature check.
pub static UNSIGNED_REPOSITORY: Lint = Lint {
    name: "unsigned-repository",
    level: Level::Warning,
    summary: "packages from a repository are installed without checking signatures",
    page: include_str!("../pages/unsigned-repository.md"),
};

lint_rule!(check_repositories => [&UNSIGNED_REPOSITORY]);

fn check_repositories(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let apt = host.catalog().all::<AptRepository>().map(|(name, repository)| {
            let file = repository.is_present().then(|| repository.sources());
            ("core.apt-repository", name, file)
        });
        let yum = host.catalog().all::<YumRepository>().map(|(name, repository)| {
            let file = repository.is_present().then(|| repository.definition());
            ("core.yum-repository", name, file)
        });
        let declared = apt.chain(yum).filter_map(|(kind, name, file)| {
            let id = ResourceId::new(kind, name).ok()?;
            Some((id, file?.path().to_string(), file?.text()?))
        });
        let files = host
            .files()
            .iter()
            .map(|file| (file.id.clone(), file.path.to_owned(), file.text.clone()));
        for (id, path, text) in declared.chain(files.filter(|(_, path, _)| is_repository_file(path))) {
            // A local repository needs no signature, because its packages do not cross the network.
            let is_local = text.contains("file:/") && !text.contains("http");
            // A repository under `mirror::MIRRORS_DIRECTORY` comes from a `Mirror`. Such a repository needs no
            // signature, because the host verifies each package against its digest in a local index.
            let is_locked = text.contains(crate::mirror::MIRRORS_DIRECTORY);
            let line = text
                .lines()
                .enumerate()
                .find(|(_, line)| disables_signature_checks(line));
            if let Some((number, line)) = line.filter(|_| !is_local && !is_locked) {
                let message = format!(
                    "line {} of {path} disables signature checks: `{}`",
                    number + 1,
                    line.trim()
                );
                let finding = UNSIGNED_REPOSITORY.finding(message).on(host.name()).of(&id);
                cx.report(finding.hint("sign the repository and declare its key: `.signed_by(…)`"));
            }
        }
    }
}

fn is_repository_file(path: &str) -> bool {
    let directories = [
        "/etc/apt/",
        "/etc/yum.repos.d/",
        "/etc/dnf/",
        "/etc/tdnf/",
        "/etc/zypp/",
    ];
    directories.iter().any(|directory| path.starts_with(directory)) || path == "/etc/yum.conf"
}

fn disables_signature_checks(line: &str) -> bool {
    let line: String = line.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ");
    if line.starts_with(['#', ';']) || line.starts_with("//") {
        return false;
    }
    let has_source_option = line.starts_with("deb")
        && ["trusted=yes", "allow-insecure=yes"]
            .iter()
            .any(|option| line.contains(option));
    let has_source_field = matches!(line.as_str(), "trusted: yes" | "allow-insecure: yes");
    let apt = line.contains("allowunauthenticated") && ["true", "\"1\"", "yes"].iter().any(|on| line.contains(on));
    let yum = matches!(
        line.replace(' ', "").as_str(),
        "gpgcheck=0" | "gpgcheck=no" | "gpgcheck=false" | "gpgcheck=off"
    );
    has_source_option || has_source_field || apt || yum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_lines_that_disable_signature_checks() {
        for line in [
            "deb [trusted=yes] http://apt.lan x main",
            "Trusted: yes",
            "APT::Get::AllowUnauthenticated \"true\";",
            "gpgcheck = 0",
        ] {
            assert!(disables_signature_checks(line), "{line}");
        }
        for line in [
            "deb [signed-by=/etc/apt/keyrings/x.asc] http://apt.lan x main",
            "# Trusted: yes",
            "gpgcheck=1",
        ] {
            assert!(!disables_signature_checks(line), "{line}");
        }
    }
}
