use super::finding;
use super::read::mesos::started_programs_named;
use super::read::release;
use crate::kinds::Package;
use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::Os;
use crate::roles::framework::HasJava;
use crate::words::ResourceId;

lints! {
    MISSING_JRE = Warning "missing-jre": "a daemon needs Java, but nothing installs it on the host";
    JAVA_VERSION = Warning "java-version": "Marathon or Chronos runs on a Java version that it wasn't built for";
}

lint_rule!(check_missing_java => [&MISSING_JRE]);
lint_rule!(check_java_versions => [&JAVA_VERSION]);

/// Packages that need Java but don't install it.
const PACKAGES_NEEDING_JAVA: [&str; 5] = [
    "marathon",
    "chronos",
    "mesosphere-zookeeper",
    "zookeeper-server",
    "exhibitor",
];

/// Packages that install Java as a dependency, but whose names do not contain `jre`, `jdk` or a similar word.
const PACKAGES_INSTALLING_JAVA: [&str; 4] = ["zookeeperd", "zookeeper", "tomcat9", "tomcat10"];

fn check_missing_java(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let package = PACKAGES_NEEDING_JAVA
            .iter()
            .find(|name| release::find_installed_package(host, &[name]).is_some());
        let service = started_programs_named(host, &["java", "zkServer.sh", "marathon", "chronos"])
            .into_iter()
            .next();
        let dependent = match (package, &service) {
            (Some(package), _) => format!("the package `{package}`"),
            (None, Some(service)) => service.source.clone(),
            (None, None) => continue,
        };
        let contains_java = |name: &str| {
            let name = name.to_lowercase();
            PACKAGES_INSTALLING_JAVA.contains(&name.as_str())
                || ["jre", "jdk", "java", "temurin", "corretto", "zulu"]
                    .iter()
                    .any(|part| name.contains(part))
        };
        let has_package = host
            .catalog()
            .all::<Package>()
            .any(|(name, package)| package.is_present() && contains_java(name));
        // Java may also be installed without a package. Assume that Java is present if a resource's path contains a
        // word such as `java` or `jdk`, or if a file sets `JAVA_HOME`.
        let has_files = host.catalog().resources().any(|entry| {
            let key = &entry.id.key;
            ["/jvm/", "/jdk", "/jre", "java"].iter().any(|part| key.contains(part))
        }) || host.files().iter().any(|file| file.text.contains("JAVA_HOME="));
        let is_declared_by_layout = host.endpoints::<HasJava>().next().is_some();
        if !has_package && !has_files && !is_declared_by_layout {
            let message = format!("{dependent} needs Java, but nothing installs it");
            let package_id = package.and_then(|package| ResourceId::new("core.package", *package).ok());
            let id = package_id.as_ref().or(service.as_ref().map(|service| service.id));
            cx.report(finding(&MISSING_JRE, host, id, message).hint(
                "declare a package such as `default-jre-headless`; for Marathon or Chronos, call \
                 `.java(\"PACKAGE\")` on the layout; if Java is already installed, call `.java_is_present()` instead",
            ));
        }
    }
}

/// Reports hosts that install an unsuitable version of Java for Marathon or Chronos. Even the last releases of both
/// programs were built for Java 8, so the check rejects any newer Java. It also rejects an older Java for Marathon 0.11
/// and later.
fn check_java_versions(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let installed = host
            .catalog()
            .all::<Package>()
            .filter(|(_, package)| package.is_present());
        let versions: Vec<(&str, u32)> = installed
            .filter_map(|(name, _)| Some((name, java_version(name, host.view().os())?)))
            .collect();
        let marathon =
            release::marathon_release(host).filter(|_| release::find_installed_package(host, &["marathon"]).is_some());
        let is_java_8_required = marathon.is_some_and(|release| release.is_at_least(0, 11));
        let daemon = match (marathon, release::find_installed_package(host, &["chronos"])) {
            (Some(release), _) => format!("Marathon {release}"),
            (None, Some(_)) => "Chronos".to_owned(),
            (None, None) => continue,
        };
        let is_suitable = |version: u32| version == 8 || version < 8 && !is_java_8_required;
        let Some((package, version)) = versions.first() else {
            continue;
        };
        if versions.iter().any(|(_, version)| is_suitable(*version)) {
            continue;
        }
        let id = ResourceId::new("core.package", *package).ok();
        let message = format!("{daemon} was built for Java 8, but `{package}` installs Java {version}");
        cx.report(finding(&JAVA_VERSION, host, id.as_ref(), message).hint(
            "select a Java 8 package with `.java(\"PACKAGE\")` on the layout; if Java 8 is already installed, call \
             `.java_is_present()` instead",
        ));
    }
}

/// Returns the major version of Java that a package installs, if it is known.
fn java_version(package: &str, os: Option<&Os>) -> Option<u32> {
    if matches!(
        package,
        "default-jre" | "default-jre-headless" | "default-jdk" | "default-jdk-headless"
    ) {
        let os = os?;
        return match (os.id.as_str(), release::parse_os_version(os)?.0) {
            ("debian", 8) | ("ubuntu", 14) => Some(7),
            ("debian", 9) | ("ubuntu", 16) => Some(8),
            ("debian", 10 | 11) | ("ubuntu", 18 | 20 | 22) => Some(11),
            ("debian", 12) => Some(17),
            ("debian", 13) | ("ubuntu", 24) => Some(21),
            _ => None,
        };
    }
    let prefixes = [
        "openjdk-",
        "openjdk",
        "openjre",
        "java-1_",
        "java-1.",
        "java-",
        "temurin-",
        "zulu-",
        "zulu",
        "adoptopenjdk-",
    ];
    let rest = prefixes.iter().find_map(|prefix| package.strip_prefix(prefix))?;
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    rest[..digits].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_java_versions() {
        for (package, version) in [
            ("openjdk-8-jre-headless", Some(8)),
            ("java-1.8.0-openjdk", Some(8)),
            ("java-17-openjdk-headless", Some(17)),
            ("temurin-11-jre", Some(11)),
            ("default-jre-headless", Some(17)),
            ("java-1_8_0-openjdk-headless", Some(8)),
            ("openjdk11-jre", Some(11)),
            ("openjre8", Some(8)),
            ("java-common", None),
            ("marathon", None),
        ] {
            assert_eq!(java_version(package, Some(&Os::debian("12"))), version, "{package}");
        }
        assert_eq!(java_version("default-jre", None), None);
    }
}
