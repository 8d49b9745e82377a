//! Builds the arguments of apt-get and parses its output.

use crate::model::{Output, PackageChange, PackageRequest, SystemError};
use crate::sort::OrderBy as _;
use crate::words::{check_package_name, check_package_version};

/// Returns the apt-get argument that names a package and its requested version, if any.
///
/// If a version such as `1.0+` isn't available, apt-get drops the trailing `+` and installs `1.0` instead.
/// [`super::apt::Apt::install`] detects the wrong version afterwards.
pub(super) fn package_operand(package: &PackageRequest) -> Result<String, SystemError> {
    let name = name_operand(&package.name)?;
    let Some(version) = &package.version else {
        return Ok(name);
    };
    check_package_version(version)
        .map_err(|error| SystemError::Other(format!("invalid version of {}: {error}", package.name)))?;
    Ok(format!("{name}={version}"))
}

/// Returns the apt-get argument that names a package but no version. Rejects invalid names, because apt-get would read
/// a name with a leading `-` as an option.
///
/// Appends `:native` to a name that ends in `+` or `-`. Otherwise, if no package has that name, apt-get would read
/// `NAME+` as "install `NAME`" and `NAME-` as "remove `NAME`".
pub(super) fn name_operand(name: &str) -> Result<String, SystemError> {
    check_package_name(name).map_err(|error| SystemError::Other(error.to_string()))?;
    Ok(match name.ends_with(['+', '-']) {
        true => format!("{name}:native"),
        false => name.to_owned(),
    })
}

/// Parses the output of `apt-get --simulate`.
pub(super) fn parse_simulation(output: &[u8]) -> Vec<PackageChange> {
    String::from_utf8_lossy(output)
        .lines()
        .filter_map(parse_simulation_line)
        .collect()
}

/// Parses lines such as `Inst zookeeper [3.8.0-10] (3.8.0-11 Debian:12.8/stable [all])` and `Remv zookeeperd
/// [3.8.0-11]`.
fn parse_simulation_line(line: &str) -> Option<PackageChange> {
    let mut words = line.split_whitespace();
    let (verb, name) = (words.next()?, words.next()?);
    let installs = match verb {
        "Inst" => true,
        "Remv" | "Purg" => false,
        _ => return None,
    };
    let rest: Vec<&str> = words.collect();
    let from = rest
        .first()
        .and_then(|word| word.strip_prefix('['))
        .map(|word| word.trim_end_matches(']').to_owned());
    let to = rest.iter().find_map(|word| word.strip_prefix('(')).filter(|_| installs);
    Some(PackageChange {
        name: name.to_owned(),
        from,
        to: to.map(|word| word.trim_end_matches(')').to_owned()),
    })
}

/// Returns whether apt-get failed with an error that outdated package lists can cause: a missing package, version or
/// dependency, or a failed download.
pub(super) fn lists_may_be_stale(output: &Output) -> bool {
    const STALE_LIST_MESSAGES: [&str; 10] = [
        "is invalid for APT::Default-Release",
        "Unable to locate package",
        "has no installation candidate",
        "was not found",
        "Failed to fetch",
        "Unable to fetch some archives",
        "Hash Sum mismatch",
        "Unable to correct problems",
        "Unmet dependencies",
        "Unable to satisfy dependencies",
    ];
    let stderr = String::from_utf8_lossy(&output.stderr);
    stderr
        .lines()
        .any(|line| line.starts_with("E: ") && STALE_LIST_MESSAGES.iter().any(|message| line.contains(*message)))
}

/// Returns whether apt-get failed because the package lists or archives are locked. apt-get does not wait for these
/// locks.
pub(super) fn is_lock_failure(output: &Output) -> bool {
    String::from_utf8_lossy(&output.stderr).contains("Could not get lock")
}

/// Extracts the download errors from the output of `apt-get update`. The exit status is not enough: despite failed
/// downloads, the command succeeds as long as apt has at least one package list, even an old one.
pub(super) fn download_errors(output: &Output) -> Vec<String> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let failures = stderr.lines().filter_map(|line| {
        line.strip_prefix("E: ").or_else(|| {
            line.strip_prefix("W: ")
                .filter(|text| text.starts_with("Failed to fetch"))
        })
    });
    let mut errors: Vec<&str> = failures.filter(|text| !text.starts_with("Some index files")).collect();
    // The error "is not signed" does not say why apt rejected the signature, so add the warnings that give the reason.
    // These warnings start with different words in apt 2 and apt 3.
    if errors.iter().any(|text| text.ends_with("is not signed.")) {
        let warnings = stderr.lines().filter_map(|line| line.strip_prefix("W: "));
        errors.extend(warnings.filter(|text| text.starts_with("GPG error") || text.starts_with("OpenPGP signature")));
    }
    errors.into_iter().map(str::to_owned).collect()
}

/// Returns the names of the packages for which apt-get could not find the requested version.
pub(super) fn packages_with_missing_version(output: &Output) -> Vec<String> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    // Parse lines such as: E: Version '1.0-1' for 'mesos' was not found
    let names = stderr.lines().filter_map(|line| {
        let rest = line.strip_prefix("E: Version '")?.strip_suffix("' was not found")?;
        rest.split_once("' for '").map(|(_, name)| name.to_owned())
    });
    names.collect()
}

/// Returns the versions in the output of `apt-cache madison`, newest first.
pub(super) fn parse_madison_versions(output: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(output);
    let versions = text.lines().filter_map(|line| line.split('|').nth(1));
    let mut versions: Vec<String> = versions.map(|version| version.trim().to_owned()).collect();
    versions.dedup();
    versions
}

/// Returns the held packages that apt-get would have to change.
pub(super) fn held_packages_to_change(output: &Output) -> Vec<String> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let mut lines = stdout.lines();
    lines.find(|line| *line == "The following held packages will be changed:");
    let names = lines.take_while(|line| line.starts_with("  "));
    names.flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// Splits apt-get's report of unmet dependencies into words. The result includes package names, versions and other
/// text.
pub(super) fn unmet_dependency_words(output: &Output) -> Vec<String> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let mut lines = stdout.lines();
    lines.find(|line| *line == "The following packages have unmet dependencies:");
    lines.flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// Returns the virtual packages that apt-get refused to install. Each name is paired with the names of its providers.
pub(super) fn virtual_packages(output: &Output) -> Vec<(String, Vec<String>)> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let mut lines = stdout.lines();
    let mut found = Vec::new();
    while let Some(line) = lines.next() {
        let name = line
            .strip_prefix("Package ")
            .and_then(|line| line.strip_suffix(" is a virtual package provided by:"));
        if let Some(name) = name {
            let providers = lines.by_ref().take_while(|line| line.starts_with("  "));
            let providers = providers.filter_map(|line| line.split_whitespace().next());
            let mut providers: Vec<String> = providers.map(str::to_owned).collect();
            providers.order();
            providers.dedup();
            found.push((name.to_owned(), providers));
        }
    }
    found
}

/// Returns the standard error of apt-get, followed by a line with the most important errors.
pub(super) fn stderr_with_summary(output: &Output) -> String {
    let (stderr, stdout) = (
        String::from_utf8_lossy(&output.stderr),
        String::from_utf8_lossy(&output.stdout),
    );
    let mut summary: Vec<String> = Vec::new();
    let mut lines = stderr.lines().peekable();
    while let Some(line) = lines.next() {
        if line.starts_with("dpkg: error") {
            let reason = lines
                .peek()
                .filter(|next| next.starts_with(' '))
                .map_or("", |next| next.trim());
            summary.push(format!("{line} {reason}").trim_end().to_owned());
        }
    }
    let depends = stdout.lines().filter(|line| {
        let relations = ["Depends:", "Breaks:", "Conflicts:", "PreDepends:"];
        relations
            .iter()
            .any(|relation| line.contains(&format!(" : {relation} ")))
    });
    summary.extend(depends.map(|line| line.trim().to_owned()));
    let errors = stderr.lines().filter_map(|line| line.strip_prefix("E: "));
    // Omit the generic "Sub-process /usr/bin/dpkg returned an error code" if there are more specific errors.
    summary.extend(
        errors
            .filter(|line| summary.is_empty() || !line.starts_with("Sub-process"))
            .map(str::to_owned)
            .collect::<Vec<_>>(),
    );
    summary.dedup();
    format!("{}\n{}", stderr.trim_end(), summary.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Ended;

    fn request(name: &str, version: Option<&str>) -> PackageRequest {
        PackageRequest {
            name: name.into(),
            version: version.map(str::to_owned),
        }
    }

    #[test]
    fn operand_requires_a_valid_name_and_version() {
        for name in ["libc6:i386", "zookeeperd", "0ad", "lib32gcc-s1", "python3.11"] {
            assert_eq!(package_operand(&request(name, None)).unwrap(), name);
        }
        assert_eq!(
            package_operand(&request("mesos", Some("1:1.11.0~rc1-2+b1"))).unwrap(),
            "mesos=1:1.11.0~rc1-2+b1"
        );
        let error = package_operand(&request("a b", None)).unwrap_err().to_string();
        assert!(error.contains("\"a b\""), "{error}");
        let error = package_operand(&request("mesos", Some("1-"))).unwrap_err().to_string();
        assert!(error.starts_with("invalid version of mesos: "), "{error}");
    }

    #[test]
    fn adds_the_architecture_to_ambiguous_names() {
        for name in ["g++", "cron-", "cron+"] {
            assert_eq!(package_operand(&request(name, None)).unwrap(), format!("{name}:native"));
            assert_eq!(name_operand(name).unwrap(), format!("{name}:native"));
        }
        assert_eq!(
            package_operand(&request("g++", Some("4:12.2.0-3"))).unwrap(),
            "g++:native=4:12.2.0-3"
        );
    }

    #[test]
    fn parses_simulations() {
        let text = "Reading package lists...\nThe following packages will be REMOVED:\n  zookeeperd\n\
            Remv zookeeperd [3.8.0-11+deb12u2]\nRemv libfoo:i386 [1.0] [libbar:i386 ]\n\
            Inst zookeeper [3.8.0-10] (3.8.0-11 Debian:12.8/stable [all])\nInst cowsay (3.03 Debian:12.8/stable [all])\n\
            Conf cowsay (3.03 Debian:12.8/stable [all])\n";
        let change = |name: &str, from: Option<&str>, to: Option<&str>| PackageChange {
            name: name.into(),
            from: from.map(str::to_owned),
            to: to.map(str::to_owned),
        };
        let expected = [
            change("zookeeperd", Some("3.8.0-11+deb12u2"), None),
            change("libfoo:i386", Some("1.0"), None),
            change("zookeeper", Some("3.8.0-10"), Some("3.8.0-11")),
            change("cowsay", None, Some("3.03")),
        ];
        assert_eq!(parse_simulation(text.as_bytes()), expected);
    }

    #[test]
    fn puts_the_main_error_last() {
        let output = |stdout: &str, stderr: &str| Output {
            ended: Ended::Exit(100),
            stdout: stdout.into(),
            stderr: stderr.into(),
        };
        let summary = |output: &Output| stderr_with_summary(output).lines().last().unwrap().to_owned();
        let failed = output(
            "",
            "dpkg: error processing package x (--configure):\n installed x package post-installation script subprocess \
             returned error exit status 1\nErrors were encountered while processing:\n x\n\
             E: Sub-process /usr/bin/dpkg returned an error code (1)\n",
        );
        assert_eq!(
            summary(&failed),
            "dpkg: error processing package x (--configure): installed x package post-installation script subprocess \
             returned error exit status 1"
        );
        assert!(!lists_may_be_stale(&failed));
        let unmet = output(
            "The following packages have unmet dependencies:\n a : Depends: b (= 1) but 2 is to be installed\n",
            "E: Unable to correct problems, you have held broken packages.\n",
        );
        assert!(
            summary(&unmet).starts_with("a : Depends: b (= 1)"),
            "{}",
            summary(&unmet)
        );
        let lists = output(
            "",
            "W: Failed to fetch http://a/InRelease  Could not resolve 'a'\nW: Some index files cannot download.\n",
        );
        assert_eq!(
            download_errors(&lists),
            ["Failed to fetch http://a/InRelease  Could not resolve 'a'"]
        );
        let held = output(
            "The following held packages will be changed:\n  libmesos mesos\nThe following packages will be upgraded:\n  x\n",
            "E: Held packages were changed and -y was used without --allow-change-held-packages.\n",
        );
        assert_eq!(held_packages_to_change(&held), ["libmesos", "mesos"]);
        assert_eq!(held_packages_to_change(&unmet), [""; 0]);
        assert!(unmet_dependency_words(&unmet).contains(&"b".to_owned()));
        let version = output("", "E: Version '1.0-1' for 'mesos' was not found\n");
        assert_eq!(packages_with_missing_version(&version), ["mesos"]);
        assert_eq!(
            parse_madison_versions(
                b" mesos | 1:2-1 | file:/a ./ Packages\n mesos | 1:2-1 | file:/b ./ Packages\n mesos | 1 | x\n"
            ),
            ["1:2-1", "1"]
        );
        let unclear = output(
            "Package system-log-daemon is a virtual package provided by:\n  rsyslog 8.2\n  busybox-syslogd 1 (= )\n\n",
            "E: Package 'system-log-daemon' has no installation candidate\n",
        );
        let providers = vec!["busybox-syslogd".to_owned(), "rsyslog".to_owned()];
        assert_eq!(
            virtual_packages(&unclear),
            [("system-log-daemon".to_owned(), providers)]
        );
        let unknown = output("", "E: Unable to locate package nosuch\n");
        assert_eq!(summary(&unknown), "Unable to locate package nosuch");
        assert!(lists_may_be_stale(&unknown));
    }
}
