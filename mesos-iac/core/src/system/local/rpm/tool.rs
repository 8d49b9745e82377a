//! Builds the command lines for the package managers that use rpm.

use super::version::without_epoch;
use crate::collect::CollectTree as _;
use crate::model::{Ended, Output, PackageOptions, PackageRequest};
use crate::system::local::convert::path;
use crate::system::local::root::Root;
use crate::words::AbsPath;

const ARCHITECTURES: [&str; 9] = [
    "noarch", "x86_64", "i386", "i586", "i686", "aarch64", "ppc64le", "s390x", "riscv64",
];

/// Option that makes tdnf reject unsigned packages. Without this option, tdnf installs them despite `gpgcheck=1`.
pub(super) const TDNF_REQUIRE_SIGNATURES: &str = "--rpmdefine=_pkgverify_level signature";

/// Options that old releases of tdnf reject.
pub(super) const NEWER_TDNF_OPTIONS: [&str; 2] = [TDNF_REQUIRE_SIGNATURES, "--noautoremove"];

/// A package manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tool {
    Dnf4,
    Dnf5,
    Tdnf,
    Yum,
    Zypper,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Install,
    /// Downgrades the given packages. Used only for yum, because the other tools downgrade with `install`.
    Downgrade,
    Reinstall,
    Remove,
    /// Upgrades the given packages.
    Upgrade,
    /// Upgrades all packages except the given ones. zypper cannot exclude packages, so it upgrades the given ones too
    /// unless they are held.
    UpgradeAll,
    /// Removes unused dependencies. Used only in dry runs, to list those dependencies, and never with zypper.
    Autoremove,
}

/// A single package manager call that changes packages.
#[derive(Debug, Clone, Copy)]
pub(super) struct Operation<'a> {
    pub(super) verb: Verb,
    pub(super) packages: &'a [PackageRequest],
    pub(super) options: &'a PackageOptions,
}

impl<'a> Operation<'a> {
    pub(super) const fn new(verb: Verb, packages: &'a [PackageRequest], options: &'a PackageOptions) -> Self {
        Self {
            verb,
            packages,
            options,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RunMode {
    DryRun,
    /// A dry run that may remove packages to resolve conflicts.
    DryRunWithRemovals,
    Real,
}

impl Verb {
    pub(super) const fn subcommand(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::Downgrade => "downgrade",
            Self::Reinstall => "reinstall",
            Self::Remove => "remove",
            Self::Upgrade | Self::UpgradeAll => "upgrade",
            Self::Autoremove => "autoremove",
        }
    }
}

impl Tool {
    /// Detects the package manager of a host. Resolves `/usr/bin/dnf`, because that path is often a link to dnf 5 or
    /// tdnf.
    pub(super) fn find(root: &Root) -> Option<Self> {
        let is_installed = |tool: &Self| root.has_content(&format!("/usr/bin/{}", tool.program()));
        let target_of_dnf = path("/usr/bin/dnf").and_then(|dnf| root.resolve(&dnf));
        let dnf = match target_of_dnf.as_ref().map(AbsPath::file_name) {
            Ok("dnf5") => Self::Dnf5,
            Ok("tdnf") => Self::Tdnf,
            _ => Self::Dnf4,
        };
        // A host that builds images can have both dnf and zypper installed, but only the host's own package manager has
        // repositories. So prefer zypper only if it has repositories.
        let repositories = path(Self::Zypper.repository_directory()).and_then(|directory| root.list(&directory));
        let uses_zypper = matches!(repositories, Ok(Some(files)) if !files.is_empty());
        let preferred = if uses_zypper { Self::Zypper } else { dnf };
        [preferred, dnf, Self::Dnf5, Self::Tdnf, Self::Zypper, Self::Yum]
            .into_iter()
            .find(is_installed)
    }

    pub(super) const fn program(self) -> &'static str {
        match self {
            Self::Dnf4 => "dnf",
            Self::Dnf5 => "dnf5",
            Self::Tdnf => "tdnf",
            Self::Yum => "yum",
            Self::Zypper => "zypper",
        }
    }

    pub(super) const fn repository_directory(self) -> &'static str {
        match self {
            Self::Zypper => "/etc/zypp/repos.d",
            _ => "/etc/yum.repos.d",
        }
    }

    /// Builds a command from `arguments` and the options that every call needs. These options override host settings
    /// that would make the tool hide output, skip or remove packages, or wait forever for a lock.
    pub(super) fn command(self, arguments: &str) -> Vec<String> {
        let options = match self {
            Self::Dnf4 => {
                "--color=never --setopt=debuglevel=2 --setopt=exit_on_lock=True --setopt=strict=True \
                 --setopt=install_weak_deps=False --setopt=clean_requirements_on_remove=False --setopt=installonly_limit=0"
            }
            Self::Dnf5 => {
                "--setopt=skip_broken=False --setopt=skip_unavailable=False --setopt=install_weak_deps=False \
                 --setopt=clean_requirements_on_remove=False --setopt=installonly_limit=0"
            }
            Self::Yum => {
                "--color=never --debuglevel=2 --setopt=exit_on_lock=True --setopt=skip_missing_names_on_install=False \
                 --setopt=skip_broken=False --setopt=clean_requirements_on_remove=False --setopt=installonly_limit=0 \
                 --setopt=autosavets=False --setopt=alwaysprompt=True"
            }
            Self::Tdnf => "",
            Self::Zypper => "--non-interactive --xmlout",
        };
        let parts = [self.program(), options, arguments];
        parts
            .into_iter()
            .flat_map(str::split_whitespace)
            .map(str::to_owned)
            .collect()
    }

    pub(super) fn operation_command(self, operation: Operation<'_>, mode: RunMode) -> Vec<String> {
        let arguments = match self {
            Self::Zypper => zypper_arguments(operation.verb, mode),
            _ => self.yum_style_arguments(operation.verb, mode),
        };
        let mut words = self.command(&arguments);
        let sources = operation
            .packages
            .iter()
            .filter_map(|package| operation.options.sources.get(&package.name));
        for source in sources
            .filter(|_| operation.verb != Verb::Remove)
            .collect_tree::<std::collections::BTreeSet<_>>()
        {
            match self {
                Self::Zypper => drop(words.splice(1..1, ["--plus-content".to_owned(), source.clone()])),
                _ => words.insert(1, format!("--enablerepo={source}")),
            }
        }
        if operation.options.recommends_option_for(operation.packages) == Some(true) {
            for word in &mut words {
                match word.as_str() {
                    "--setopt=install_weak_deps=False" => "--setopt=install_weak_deps=True".clone_into(word),
                    "--no-recommends" => "--recommends".clone_into(word),
                    _ => {}
                }
            }
        }
        words.extend(operation.packages.iter().filter_map(|package| {
            match (operation.verb, operation.options.files.get(&package.name)) {
                (Verb::UpgradeAll, _) => (self != Self::Zypper).then(|| format!("--exclude={}", package.name)),
                (Verb::Remove, _) | (_, None) => Some(self.package_argument(package)),
                (_, Some(file)) => Some(file.to_string()),
            }
        }));
        words
    }

    fn yum_style_arguments(self, verb: Verb, mode: RunMode) -> String {
        let answer = match (mode, self) {
            (RunMode::Real, Self::Tdnf) => "--assumeyes",
            (RunMode::Real, _) => "--assumeyes --setopt=assumeno=False",
            _ => "--assumeno",
        };
        let options = match (self, verb, mode) {
            (Self::Tdnf, Verb::Remove, _) => "--disablerepo=* --noautoremove",
            (Self::Yum, Verb::Remove, _) => "--disablerepo=*",
            (Self::Yum, ..) | (_, Verb::Remove, _) => "",
            (_, _, RunMode::DryRunWithRemovals) => "--allowerasing",
            // Do not let the cached metadata expire, so that the transaction uses the same metadata as its dry run.
            (Self::Dnf4 | Self::Dnf5, _, RunMode::Real) => "--setopt=*.metadata_expire=-1",
            _ => "",
        };
        format!("{answer} {} {options}", verb.subcommand())
    }

    /// Returns the command that downloads the metadata of `repository`, or of all repositories if it is `None`.
    pub(super) fn refresh_command(self, repository: Option<&str>) -> Vec<String> {
        let selection = match (self, repository) {
            (_, None) => String::new(),
            (Self::Zypper, Some(id)) => format!("--force -- {id}"),
            (Self::Tdnf, Some(id)) => format!("--disablerepo=* --enablerepo={id}"),
            (_, Some(id)) => {
                format!("--disablerepo=* --enablerepo={id} --setopt=*.skip_if_unavailable=False")
            }
        };
        self.command(&match self {
            Self::Zypper => format!("refresh {selection}"),
            Self::Yum => format!("--assumeyes {selection} --setopt=*.metadata_expire=0 makecache fast"),
            _ => format!("--assumeyes {selection} --refresh makecache"),
        })
    }

    /// Returns the command that lists all versions of a package.
    pub(super) fn list_versions_command(self, name: &str) -> Vec<String> {
        self.command(&match self {
            Self::Zypper if name.starts_with('/') => format!("--no-refresh search --file-list --match-exact {name}"),
            Self::Zypper => format!("--no-refresh search --details --match-exact --type package {name}"),
            Self::Tdnf => format!("list {name}"),
            _ => format!("--cacheonly list --showduplicates {name}"),
        })
    }

    pub(super) fn package_argument(self, package: &PackageRequest) -> String {
        let name = &package.name;
        // Drop the epoch for yum, which accepts an epoch only together with an architecture. A wrong epoch is still
        // detected, because the dry run's result is compared with the full requested version.
        let version = package.version.as_deref();
        let version = if self == Self::Yum {
            version.map(without_epoch)
        } else {
            version
        };
        match (version, name.rsplit_once('.')) {
            (None, _) => name.clone(),
            (Some(version), _) if self == Self::Zypper => format!("{name}={version}"),
            (Some(version), Some((name, arch))) if ARCHITECTURES.contains(&arch) => {
                // With an architecture, the argument must have the form `NAME-VERSION-RELEASE.ARCH`. Use `*` if no
                // release is given. tdnf knows no `*` there, and needs no release.
                let any_release = if version.contains('-') || self == Self::Tdnf {
                    ""
                } else {
                    "-*"
                };
                format!("{name}-{version}{any_release}.{arch}")
            }
            (Some(version), _) => format!("{name}-{version}"),
        }
    }

    pub(super) fn has_succeeded(self, output: &Output) -> bool {
        // Accept zypper's informational exit codes: updates available, reboot needed, repository skipped, script
        // failed.
        output.ended == Ended::Exit(0)
            || self == Self::Zypper && matches!(output.ended, Ended::Exit(100..=103 | 106 | 107))
    }
}

fn zypper_arguments(verb: Verb, mode: RunMode) -> String {
    let (global, options) = match mode {
        RunMode::DryRun => ("", "--dry-run"),
        RunMode::DryRunWithRemovals => ("", "--dry-run --force-resolution"),
        RunMode::Real => ("--no-refresh", ""),
    };
    // With `--download in-advance`, zypper downloads all packages even in a dry run. `as-needed` avoids that.
    let download = if mode == RunMode::Real {
        "in-advance"
    } else {
        "as-needed"
    };
    let install =
        format!("{global} install {options} --download {download} --no-recommends --oldpackage --allow-downgrade");
    match verb {
        Verb::Install | Verb::Downgrade => install,
        Verb::Reinstall => format!("{install} --force"),
        Verb::Remove | Verb::Autoremove => format!("--disable-repositories remove {options} --no-clean-deps"),
        Verb::Upgrade | Verb::UpgradeAll => format!("{global} update {options} --download {download} --no-recommends"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_the_tool_through_symlinks() {
        let find = |program: &str, links: &[&str]| {
            let directory = tempfile::tempdir().unwrap();
            let bin = directory.path().join("usr/bin");
            std::fs::create_dir_all(&bin).unwrap();
            std::fs::write(bin.join(program), "program").unwrap();
            for link in links {
                std::os::unix::fs::symlink(program, bin.join(link)).unwrap();
            }
            Tool::find(&Root::below(directory.path()).unwrap())
        };
        assert_eq!(find("dnf-3", &["dnf", "yum"]), Some(Tool::Dnf4));
        assert_eq!(find("dnf5", &["dnf", "yum"]), Some(Tool::Dnf5));
        assert_eq!(find("tdnf", &["dnf", "yum"]), Some(Tool::Tdnf));
        assert_eq!(find("yum", &[]), Some(Tool::Yum));
        assert_eq!(find("zypper", &[]), Some(Tool::Zypper));
        assert_eq!(find("microdnf", &[]), None);
    }

    #[test]
    fn package_argument_has_version_and_arch() {
        for (tool, name, version, operand) in [
            (Tool::Dnf4, "python3.11", "3.11.7", "python3.11-3.11.7"),
            (Tool::Yum, "glibc.i686", "2.17-1.el7", "glibc-2.17-1.el7.i686"),
            (Tool::Yum, "openssl", "1:1.0.2k-26.el7", "openssl-1.0.2k-26.el7"),
            (Tool::Dnf5, "glibc.i686", "2.40", "glibc-2.40-*.i686"),
            (Tool::Zypper, "glibc.i586", "2.38", "glibc.i586=2.38"),
        ] {
            let (name, version) = (name.to_owned(), Some(version.to_owned()));
            assert_eq!(tool.package_argument(&PackageRequest { name, version }), operand);
        }
    }
}
