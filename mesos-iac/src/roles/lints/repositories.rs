use super::finding;
use crate::kinds::{AptRepository, YumRepository};
use crate::lint::LintCx;
use crate::lint_rule;
use crate::words::ResourceId;
use mesos_iac_core::internal::Url;

lints! {
    REPOSITORY_GONE = Warning "repository-gone": "packages come from a repository that no longer exists";
}

lint_rule!(check_repositories => [&REPOSITORY_GONE]);

/// Repositories that no longer exist, as pairs of host name and path prefix.
const DISCONTINUED_REPOSITORIES: [(&str, &str); 5] = [
    ("repos.mesosphere.io", ""),
    ("repos.mesosphere.com", ""),
    ("downloads.mesosphere.io", ""),
    ("ppa.launchpad.net", "webupd8team/"),
    ("ppa.launchpadcontent.net", "webupd8team/"),
];

fn check_repositories(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let apt = host.catalog().all::<AptRepository>().map(|(name, repository)| {
            let file = Some(repository.sources()).filter(|_| repository.is_present());
            ("core.apt-repository", name, file)
        });
        let yum = host.catalog().all::<YumRepository>().map(|(name, repository)| {
            let file = Some(repository.definition()).filter(|_| repository.is_present());
            ("core.yum-repository", name, file)
        });
        let declared = apt.chain(yum).filter_map(|(kind, name, file)| {
            let (id, file) = (ResourceId::new(kind, name).ok()?, file?);
            Some((id, file.path().to_string(), file.text()?))
        });
        let files = host.files().iter().filter(|file| is_repository_list(file.path));
        let files = files.map(|file| (file.id.clone(), file.path.to_owned(), file.text.clone()));
        for (id, path, text) in declared.chain(files) {
            let line = text
                .lines()
                .enumerate()
                .find(|(_, line)| contains_discontinued_repository(line));
            if let Some((index, line)) = line {
                let message = format!(
                    "line {} of {path} has a repository that no longer exists: `{}`",
                    index + 1,
                    line.trim()
                );
                cx.report(
                    finding(&REPOSITORY_GONE, host, Some(&id), message)
                        .hint("declare a mirror of the packages, or use another `Source`"),
                );
            }
        }
    }
}

fn is_repository_list(path: &str) -> bool {
    path.starts_with("/etc/apt/sources.list") || path.starts_with("/etc/yum.repos.d/") || path == "/etc/yum.conf"
}

fn contains_discontinued_repository(line: &str) -> bool {
    if line.trim_start().starts_with(['#', ';']) {
        return false;
    }
    line.split_whitespace()
        .filter_map(Url::parse)
        // The finding quotes the line, so it must have no password.
        .filter(|url| url.login.is_none())
        .any(|url| {
            let (host, path) = (url.server, url.path.strip_prefix('/').unwrap_or_default());
            DISCONTINUED_REPOSITORIES
                .iter()
                .any(|(closed, prefix)| host.eq_ignore_ascii_case(closed) && path.starts_with(prefix))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_discontinued_repos_but_not_mirrors() {
        for line in [
            "deb http://repos.mesosphere.io/debian wheezy main",
            "URIs: https://repos.mesosphere.com/debian/",
            "baseurl=http://repos.mesosphere.io/el/7/x86_64/",
            "deb [arch=amd64] http://ppa.launchpad.net/webupd8team/java/ubuntu trusty main",
        ] {
            assert!(contains_discontinued_repository(line), "{line}");
        }
        for line in [
            "# deb http://repos.mesosphere.io/debian wheezy main",
            "deb http://mirror.lan/repos.mesosphere.io/debian wheezy main",
            "deb http://ppa.launchpad.net/openjdk-r/ppa/ubuntu trusty main",
        ] {
            assert!(!contains_discontinued_repository(line), "{line}");
        }
    }
}
