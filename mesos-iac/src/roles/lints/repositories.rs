use super::finding;
use super::read::framework::read_frameworks;
use super::read::release::find_installed_package;
use crate::kinds::{AptRepository, YumRepository};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::Family;
use crate::roles::mesos::clusterd;
use crate::words::ResourceId;
use mesos_iac_core::internal::Url;

lints! {
    REPOSITORY_GONE = Warning "repository-gone": "packages come from a repository that no longer exists";
    MISSING_JAVA_BINDINGS = Error "missing-java-bindings": "Marathon or Chronos shares a host with ClusterD, whose library has no Java bindings";
    MISSING_SOURCE = Warning "missing-source": "a role installs Mesos, Marathon or Chronos, but its package has no declared source";
}

lint_rule!(check_repositories => [&REPOSITORY_GONE, &MISSING_SOURCE, &MISSING_JAVA_BINDINGS]);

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
        let repositories: Vec<_> = declared.chain(files).collect();
        let candidates = repositories.iter().filter(|(.., text)| may_have_mesos(text));
        check_sources(cx, host, &candidates.map(|(id, ..)| &*id.key).collect::<Vec<_>>());
        check_java_bindings(cx, host);

        for (id, path, text) in repositories {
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

/// Reports the packages of roles that no distribution has, unless one of the host's `repositories` may have them.
fn check_sources(cx: &LintCx<'_>, host: &LintHost<'_>, repositories: &[&str]) {
    for name in ["mesos", clusterd::PACKAGE, "marathon", "chronos"] {
        let Ok(id) = ResourceId::new("core.package", name) else {
            continue;
        };
        let roles = ["mesos-master", "mesos-agent", "marathon", "chronos"];
        let is_of_role = host
            .declaration(&id)
            .is_some_and(|own| roles.iter().any(|role| own.role == *role));
        let has_source = repositories
            .iter()
            .any(|own| *own != clusterd::REPOSITORY || name == clusterd::PACKAGE)
            || name == "mesos" && host.view().family() == Some(Family::Photon);

        if is_of_role && !has_source && find_installed_package(host, &[name]).is_some() {
            let message = format!("the distribution has no package `{name}`, and no repository is declared for it");
            let hint = match name {
                "mesos" => "use `MesosLayout::clusterd(…)`, or set `.source(…)` of the layout",
                _ => "set `.source(…)` of the layout, with a mirror or an archive",
            };
            cx.report(finding(&MISSING_SOURCE, host, Some(&id), message).hint(hint));
        }
    }
}

/// Returns whether a list of repositories has one that belongs neither to Docker nor to a distribution.
fn may_have_mesos(list: &str) -> bool {
    let domains = [".docker.com", ".debian.org", ".ubuntu.com", ".fedoraproject.org"];
    let mut urls = list.split_whitespace().filter(|word| word.contains(":/"));
    urls.any(|word| Url::parse(word).is_none_or(|url| domains.iter().all(|domain| !url.server.ends_with(domain))))
}

fn check_java_bindings(cx: &LintCx<'_>, host: &LintHost<'_>) {
    if host.endpoints::<clusterd::Clusterd>().next().is_none()
        || host
            .files()
            .iter()
            .any(|file| file.text.contains("MESOS_NATIVE_JAVA_LIBRARY"))
    {
        return;
    }

    for framework in read_frameworks(host) {
        let message = format!(
            "{} needs the Java bindings of `libmesos`, which ClusterD does not build",
            framework.name
        );
        let hint = "run it on a host without ClusterD, or set `MESOS_NATIVE_JAVA_LIBRARY` in a drop-in of its unit";
        cx.report(finding(&MISSING_JAVA_BINDINGS, host, None, message).hint(hint));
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
